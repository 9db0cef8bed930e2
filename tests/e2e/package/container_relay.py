"""The image's single relay, run by its scripts in a network namespace, without a container."""

import contextlib
import ipaddress
import os
import pathlib
import smtplib
import ssl
import subprocess
import sys
import tempfile

import cases
import certs
import dns_responder
import forwarded_console
import harness
import netns
import scripted_smtp
import sink
import tools
from cases import expect, expect_equal

SCRIPTS = harness.ROOT / "ops/container"
NAME = "relay.example.com"
USER, PASSWORD = 'shop"\\x', 'a "secret" $(word) \\n'
NETWORK, RELAY, GATEWAY, NEIGHBOUR = "10.231.0.0/24", "10.231.0.7", netns.HUB, "10.231.0.253"
NETWORK6, RELAY6, GATEWAY6, NEIGHBOUR6 = "fd00:7::/64", "fd00:7::7", "fd00:7::fe", "fd00:7::ff"
CLIENTS = (GATEWAY, NEIGHBOUR, GATEWAY6, NEIGHBOUR6)


class Relay:
    """Variables are named without HOLDFAST_."""

    def __init__(self, stack):
        self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp")))
        self.data, self.log, self.process = self.folder / "data", self.folder / "log", None
        self.data.mkdir()
        self.enter = stack.enter_context(netns.Links()).host(7).enter
        tools.run_client(["ip", "-batch", "-"], stdin=f"""addr add {NEIGHBOUR}/24 dev hub
            addr add {GATEWAY6}/64 dev hub nodad
            addr add {NEIGHBOUR6}/64 dev hub nodad\n""".encode())
        tools.run_client([*self.enter, "ip", "-batch", "-"], stdin=f"""addr add {RELAY6}/64 dev eth0 nodad
            route add 0.0.0.0/0 via {GATEWAY}
            route add ::/0 via {GATEWAY6}\n""".encode())
        stack.enter_context(dns_responder.Responder({}, GATEWAY, 53))
        self.authority = certs.self_signed(self.folder, address=GATEWAY)
        self.accounts = {USER: PASSWORD}
        self.sink = stack.enter_context(sink.Sink(sink.SinkOptions(
            address=GATEWAY, tls=certs.server_context(*self.authority), accounts=self.accounts)))
        self.provider = {"RELAY_HOST": f"{GATEWAY}:{self.sink.port}", "RELAY_USER": USER}
        stack.callback(self.stop)

    def environment(self, variables):
        programs = [os.path.dirname(harness.find_binary(path)) for path in ("node/holdfastd", "ops/cli/holdfast")]
        node = (f'resolver {{ forwarders: "{GATEWAY}" trust_anchor_file: "off" }} '
                f"storage {{ disk_reserve_bytes: {16 << 20} }} {harness.NodeOptions.overload}")
        variables = {"DATA_DIR": self.data, "SOCKET": self.data / "admin.sock", "HOSTNAME": NAME, "NODE_CONFIG": node,
                     **variables}
        return {"PATH": ":".join([str(SCRIPTS), *programs, os.environ["PATH"]]),
                "SSL_CERT_FILE": str(self.authority[0]),
                **{f"HOLDFAST_{name}": str(value) for name, value in variables.items()}}

    def run(self, *words, stdin="", codes=(0,), **variables):
        run = subprocess.run([*self.enter, *words], input=stdin, env=self.environment(variables), text=True,
                             capture_output=True, timeout=90, check=False)
        expect(run.returncode in codes, f"{words} {variables} exited with {run.returncode}: {run.stdout}{run.stderr}")
        return run

    def expect_refused(self, text, **variables):
        said = self.run("holdfast-start", codes=(2,), **variables).stderr
        expect(text in said, f"{variables}: {said}")

    def start(self, **variables):
        """Returns the clients that may relay as soon as the port answers."""
        self.stop()
        with self.log.open("wb") as log:
            self.process = subprocess.Popen([*self.enter, "holdfast-start"], env=self.environment(variables),
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return {client for client in CLIENTS
                if cases.wait_until(lambda: self.final_reply(client), 120, self.log.read_text) == 250}

    def connect(self, client):
        return smtplib.SMTP(RELAY6 if ":" in client else RELAY, 2525, "client.test", 30, (client, 0))

    def final_reply(self, client):
        expect(self.process.poll() is None, self.log.read_text())
        with contextlib.suppress(OSError), self.connect(client) as session:
            session.ehlo()
            code = session.mail("app@example.com")[0]
            code = session.rcpt("anna@people.test")[0] if code == 250 else code
            return code if code // 100 != 4 else None

    def expect_delivery(self, client):
        before = len(self.sink.records())
        with self.connect(client) as session:
            session.sendmail("app@example.com", "anna@people.test", "From: app@example.com\r\n\r\nHello\r\n")
        cases.wait_until(lambda: len(self.sink.records()) > before, 60, self.log.read_text)

    def certificate(self, name):
        with self.connect(NEIGHBOUR) as session:
            session._host = name  # For SNI, which an address omits.
            session.starttls(context=certs.client_context())
            return ssl.DER_cert_to_PEM_cert(session.sock.getpeercert(True))

    def stop(self):
        if self.process:
            self.process.terminate()
            return self.process.wait(90)


def wrong_variables_are_named_and_change_nothing(relay):
    for name, value in (("HOSTNAME", ""), ("HOSTNAME", "relay"), ("POSTMASTER", 'a@example.com"\nmail_name: "b.test'),
                        ("TRUSTED_NETWORKS", "0.0.0.0/0"), ("TRUSTED_NETWORKS", "::/0"), ("TRUSTED_NETWORKS", "*"),
                        ("TRUSTED_NETWORKS", "0.0.0.0/1,128.0.0.0/1"), ("RELAY_HOST", "smtp.test:port"),
                        ("REWRITE_SENDER", "relay"), ("REDIRECT_TO", "qa@example.com,qa"), ("REDIRECT_TO", ","),
                        ("RELAY_USER", USER), ("RELAY_PASSWORD_FILE", relay.folder / "missing")):
        relay.expect_refused(f"HOLDFAST_{name}", **{name: value})
    expect_equal(list(relay.data.iterdir()), [], "files")


def exactly_the_forwarding_addresses_are_removed(relay):
    for written, network, removed in (("::ffff:10.0.0.0/104", "10.0.0.0/8", [GATEWAY, RELAY, "10.231.0.1"]),
                                      ("FC00::/7", "fc00::/7", [GATEWAY6, RELAY6, "fd00:7::1"]),
                                      ("127.0.0.0/8", "127.0.0.0/8", ["127.0.0.1"]),
                                      ("192.168.0.0/16", "192.168.0.0/16", ["192.168.65.1"])):
        printed = relay.run("holdfast-trusted-networks", written).stdout.split()
        parts, whole = list(map(ipaddress.ip_network, printed + removed)), ipaddress.ip_network(network)
        expect_equal((list(ipaddress.collapse_addresses(parts)), sum(part.num_addresses for part in parts)),
                     ([whole], whole.num_addresses), written)


def a_network_is_trusted_without_its_gateway(relay):
    variables = {"TRUSTED_NETWORKS": f"{NETWORK}, {NETWORK6}", "RELAY_PASSWORD": PASSWORD, **relay.provider}
    for applies in (True, False):
        expect_equal(relay.start(**variables), {NEIGHBOUR, NEIGHBOUR6}, "clients that may relay")
        expect_equal("applying the environment" in relay.log.read_text(), applies, "the variables are applied")
        relay.expect_delivery(NEIGHBOUR6)
        expect(f"{GATEWAY} is not trusted" in relay.log.read_text(), relay.log.read_text())
        expect_equal(relay.stop(), 0, "the exit code")
        expect_equal([path for path in relay.folder.rglob("*") if path.is_file() and b"$(word)" in path.read_bytes()],
                     [], "files with the password")


def changed_variables_take_effect(relay):
    relay.accounts[USER] = "another password"
    (relay.folder / "password").write_text("another password\n")
    expect_equal(relay.start(TRUSTED_NETWORKS=f"{GATEWAY} {GATEWAY6}/128", **relay.provider,
                             RELAY_PASSWORD_FILE=relay.folder / "password"), {GATEWAY, GATEWAY6}, "who may relay")
    relay.expect_delivery(GATEWAY)
    relay.expect_refused("another container")


def a_token_as_user_name_stays_out_of_the_policy(relay):
    token = 'api-t*ken&"'
    relay.accounts[token] = token
    relay.start(TRUSTED_NETWORKS=NETWORK, **{**relay.provider, "RELAY_USER": token, "RELAY_PASSWORD": token})
    relay.expect_delivery(NEIGHBOUR)
    shown = relay.run("holdfast", "policy", "show").stdout + relay.log.read_text()
    expect("api-t" not in shown, shown)


def the_sender_is_rewritten_and_mail_is_redirected(relay):
    with scripted_smtp.Host(GATEWAY) as host:
        relay.start(TRUSTED_NETWORKS=NETWORK, RELAY_HOST=host.hop, REWRITE_SENDER="relay@example.com",
                    REDIRECT_TO="dev@example.com, qa@example.com")
        with relay.connect(NEIGHBOUR) as session:
            session.sendmail("app@example.com", "anna@people.test", "From: Shop <app@example.com>\r\n\r\nHello\r\n")
        cases.wait_until(lambda: len(host.delivered()) >= 2, 60, relay.log.read_text)
        expect_equal(sorted(host.delivered()), ["dev@example.com", "qa@example.com"], "recipients")
        expect_equal(scripted_smtp.path_of(host.taken[0].mail), "relay@example.com", "MAIL FROM")
        expect(b"From: Shop <relay@example.com>" in host.taken[0].content, host.taken[0].content)


def withdrawn_variables_leave_only_the_operators_lines(relay):
    own = 'routes { destination: "own.test" next_hop: "[own.test]" }'
    relay.run("holdfast", "policy", "apply", "-", stdin=relay.run("holdfast", "policy", "show").stdout + own)
    relay.process.kill()
    expect_equal(relay.start(HOSTNAME="mx.example.org"), set(), "clients that may relay")
    expect_equal([line.partition("  #")[0] for line in relay.run("holdfast", "policy", "show").stdout.splitlines()],
                 ['postmaster_address: "postmaster@example.org"', "", own], "the policy")
    expect("password" not in relay.run("holdfast", "secret", "list").stdout, "the password is still stored")
    relay.run("swaks", "--server", "127.0.0.1:2525", "--ehlo", "client.test", "--from", "app@example.com",
              "--to", "anna@people.test", "--quit-after", "RCPT", codes=(24,))
    expect("DNS:mx.example.org" in relay.run("openssl", "x509", "-text", stdin=relay.certificate(RELAY)).stdout,
           "the certificate has the previous name")


def an_imported_certificate_outranks_the_self_signed_one(relay):
    issued = relay.run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes",
                       "-subj", "/CN=mx", "-addext", "subjectAltName=DNS:*.example.org", "-keyout", "-",
                       "-addext", "basicConstraints=CA:FALSE", "-CA", relay.authority[0],
                       "-CAkey", relay.authority[1]).stdout
    relay.run("holdfast", "tls", "import", "-", stdin=issued + relay.authority[0].read_text())
    for name in (RELAY, "mx.example.org"):
        cases.wait_until(lambda: relay.certificate(name) in issued, 30, f"it is presented for {name}", poll=0.3)


def the_console_accepts_logins_through_a_published_port(relay):
    forwarded_console.expect_login(relay.run("holdfast", "console").stdout, "https://127.0.0.1:7443/", f"{RELAY}:7443")
    own = ' console { address: "0.0.0.0:7444" url: "https://console.test/" }'
    relay.start(HOSTNAME="mx.example.org", NODE_CONFIG=relay.environment({})["HOLDFAST_NODE_CONFIG"] + own)
    cases.wait_until(lambda: relay.run("holdfast-ready", codes=(0, 1)).returncode == 0, 60, relay.log.read_text)
    forwarded_console.expect_login(relay.run("holdfast", "console").stdout, "https://console.test/", f"{RELAY}:7444")


def salvage_needs_no_volume_in_the_working_directory(relay):
    said = relay.run("env", "--chdir=/", "holdfast-entrypoint", "holdfastd", "salvage", "--data", relay.data,
                     "--into", relay.folder / "export", codes=(1,)).stderr
    expect("the node must be stopped" in said, said)


def a_lost_secrets_key_is_not_replaced(relay):
    relay.stop()
    moved = (relay.data / "relay/secrets.key").rename(relay.folder / "secrets.key")
    relay.expect_refused("secrets.key is missing")
    relay.start(HOSTNAME="mx.example.org", SECRETS_KEY_FILE=moved)


def memory_bounds_the_compilers_of_the_image_build(relay):
    for folder in ("proc", "sys/fs/cgroup"):
        (relay.folder / folder).mkdir(parents=True)
    for gib, limit, jobs in ((2, "max", 1), (8, "max", 2), (64, "max", 16), (64, 12 << 30, 4)):
        (relay.folder / "proc/meminfo").write_text(f"MemAvailable: {gib << 20} kB\n")
        (relay.folder / "sys/fs/cgroup/memory.max").write_text(f"{limit}\n")
        # nproc reports this variable's value.
        expect_equal(int(relay.run("env", "OMP_NUM_THREADS=16", "compile-jobs", relay.folder).stdout), jobs, "jobs")


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    with contextlib.ExitStack() as stack, counter.story():
        relay = Relay(stack)
        for case in (wrong_variables_are_named_and_change_nothing, exactly_the_forwarding_addresses_are_removed,
                     a_network_is_trusted_without_its_gateway, the_sender_is_rewritten_and_mail_is_redirected,
                     a_token_as_user_name_stays_out_of_the_policy,
                     changed_variables_take_effect, withdrawn_variables_leave_only_the_operators_lines,
                     an_imported_certificate_outranks_the_self_signed_one,
                     the_console_accepts_logins_through_a_published_port,
                     salvage_needs_no_volume_in_the_working_directory, a_lost_secrets_key_is_not_replaced,
                     memory_bounds_the_compilers_of_the_image_build):
            counter.run(case.__name__.replace("_", " "), case, relay)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
