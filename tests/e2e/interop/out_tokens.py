"""Next hops that want more than a password: Dovecot, with tokens of some seconds and with SCRAM, and a server that
asks for a certificate.

The token server goes away, gets another secret, and takes each refresh token once. Mail waits meanwhile, for a reason
that people can read, and nothing is returned.
"""

import asyncio
import json
import pathlib
import ssl
import tempfile

import cases
import certs
import cluster
import dovecot
import emails
import harness
import out_login
import postfix
import sasl
import sink as sink_module
import smtp_client
import token_server
from cases import expect, expect_equal

USER, PASSWORD = "relay@shop.test", "r1ght pass/w0rd="
SECRET = "hush~q8Q"


def options(directory: str, back: int, way: str) -> harness.NodeOptions:
    """`way`: the rest of the route for everybody's mail."""
    made = out_login.options(directory, 0, back)
    # Many connections, for each begins with a login.
    made.policy_extra = (f'routes {{ destination: "*" {way} }}\n'
                         'next_hops { host: "127.0.0.1" messages_per_connection_max: 3 }')
    return made


def oauth(port: int, tokens: token_server.TokenServer, more: str = "") -> str:
    return (f'next_hop: "[127.0.0.1]:{port}" login {{ user: "{USER}" oauth {{ provider: MICROSOFT tenant: "shop.test" '
            f'client_id: "us" client_secret: "m365" token_url: "{tokens.url}" {more} }} }}')


class Sender:
    """Sends one message after the other, and knows how many."""

    def __init__(self, node: harness.Node) -> None:
        self.node = node
        self.sent = 0

    def send(self, count: int = 1) -> None:
        load = smtp_client.Load(self.node.smtp_port, f"t{self.sent}", 1, smtp_client.LoadOptions(
            connections=2, messages_max=count, small_bytes_max=3000, local_parts=("user",), domains=("one.test",)))
        asyncio.run(load.run())
        expect_equal(len(load.acknowledged), count, f"accepted (refused: {load.refused[:2]})")
        self.sent += count


def expect_no_secrets(nodes: list[harness.Node], words: tuple[str, ...]) -> None:
    for node in nodes:
        seen = [node.log_text(), node.http("/metrics")[1]]
        seen += [node.cli(*verb, check=False).stdout for verb in (("audit",), ("status",), ("policy", "show"))]
        for word in (*words, "eyJ"):  # Each token of the server begins so.
            expect(not any(word in place for place in seen), f"{word} is readable")


def by_tokens(directory: str, back: sink_module.Sink) -> str:
    certificate, key = certs.self_signed(directory)
    with sink_module.Sink() as behind, token_server.TokenServer(USER, seconds=12, secret=SECRET) as tokens, \
            dovecot.Dovecot(behind.port, certificate, key,
                            whose_token=f"http://127.0.0.1:{tokens.port}/whose?access_token=") as next_hop, \
            out_login.running(options(directory, back.port, oauth(next_hop.port, tokens))) as node:
        node.cli("secret", "set", "m365", input_text=SECRET + "\n")
        sender = Sender(node)

        def all_there() -> bool:
            return len(behind.records()) == sender.sent and node.queue_empty()

        def waits_for(word: str) -> bool:
            sender.send()
            return word in " ".join(out_login.warnings(node))

        def waiting() -> str:
            return f"{len(behind.records())} of {sender.sent}; {out_login.warnings(node)}; {next_hop.log_text()[-800:]}"
        sender.send(50)
        cases.wait_until(all_there, emails.SECONDS, waiting)
        cases.wait_until(lambda: sender.send() or tokens.asked("given") >= 2, emails.SECONDS, "renewed tokens")
        cases.wait_until(all_there, emails.SECONDS, waiting)
        expect_equal(out_login.warnings(node), [], "warnings")

        tokens.set(away=True)
        cases.wait_until(lambda: waits_for("503 without a token"), emails.SECONDS, "mail that waits for a token")
        listed = node.cli("queue", "list", "--limit", "3").stdout
        expect("503 without a token" in listed, f"the list does not say what mail waits for: {listed}")
        tokens.set(away=False)
        said = node.cli("route", "test", "one.test").stdout
        expect("a token from" in said and "logged in with the secret m365" in said, said)
        cases.wait_until(all_there, emails.SECONDS, waiting)

        tokens.set(secret="another")
        cases.wait_until(lambda: waits_for("AADSTS7000215"), emails.SECONDS, "mail that waits for a secret")
        run = node.cli("route", "test", "one.test", check=False)
        expect(run.returncode != 0 and "holdfast secret set m365" in run.stdout, f"{run.stdout}{run.stderr}")
        in_vain = tokens.asked("refused")
        # Three attempts at most, each with the secret in the form and then by HTTP Basic.
        expect(in_vain <= 2 * 3, f"{in_vain} questions with a wrong secret")
        node.cli("secret", "set", "m365", input_text="another")
        cases.wait_until(all_there, emails.SECONDS, waiting)
        expect_equal([record for record in back.records() if not record.sender], [], "notices")
        expect_equal(next_hop.log_text().count("oauth2 failed"), 0, "logins in vain")
        expect_no_secrets([node], (SECRET,))
        return f"{sender.sent} messages, {tokens.asked('given')} tokens"


def by_refresh_tokens(directory: str, back: sink_module.Sink) -> str:
    """Three nodes, and a server that replaces the refresh token at each use: whoever comes late has the next one."""
    certificate, key = certs.self_signed(directory)
    with sink_module.Sink() as behind, \
            token_server.TokenServer(USER, seconds=12, secret=SECRET, refresh_token="first-0ne") as tokens, \
            dovecot.Dovecot(behind.port, certificate, key,
                            whose_token=f"http://127.0.0.1:{tokens.port}/whose?access_token=") as next_hop, \
            cluster.Cluster(3, options(directory, back.port, oauth(next_hop.port, tokens, 'refresh_token: "user"'))
                            ) as nodes:
        nodes.start()
        nodes.nodes[0].cli("secret", "set", "m365", input_text=SECRET)
        nodes.nodes[1].cli("secret", "set", "user", input_text="first-0ne")
        senders = [Sender(node) for node in nodes.nodes]

        def go_on() -> bool:
            for sender in senders:
                sender.send(5)
            return tokens.asked("given") >= 5
        cases.wait_until(go_on, 60, "refresh tokens that were replaced")
        sent = sum(sender.sent for sender in senders)
        cases.wait_until(lambda: len(behind.records()) >= sent and nodes.queue_empty(), 60,
                         lambda: f"{len(behind.records())} of {sent}; {list(map(out_login.warnings, nodes.nodes))}")
        expect_equal([record for record in back.records() if not record.sender], [], "notices")
        listed = json.loads(nodes.nodes[2].cli("secret", "list", "--output", "json").stdout)
        actors = {one["name"]: one["actor"] for one in listed["secrets"]}
        expect(actors["user"].startswith("token"), f"who set the refresh token last: {actors}")
        expect_no_secrets(nodes.nodes, (SECRET, "first-0ne"))
        return f"{sent} messages, {tokens.asked('given')} tokens, {tokens.asked('refused')} questions too late"


def by_scram(directory: str, back: sink_module.Sink) -> None:
    """The next hop never hears the password, and a wrong one is not tried in another way."""
    certificate, key = certs.self_signed(directory)
    with sink_module.Sink() as behind:
        for mechanism in ("scram-sha-256", "scram-sha-1"):
            way = 'next_hop: "[127.0.0.1]:{}" login {{ user: "' + USER + '" password_secret: "provider" }}'
            with dovecot.Dovecot(behind.port, certificate, key, password=(USER, PASSWORD),
                                 mechanisms=f"plain {mechanism}") as next_hop, \
                    out_login.running(options(directory, back.port, way.format(next_hop.port))) as node:
                out_login.set_password(node, "wrong")
                Sender(node).send(3)
                cases.wait_until(lambda: out_login.warnings(node), emails.SECONDS, "a warning")
                out_login.set_password(node, PASSWORD)
                cases.wait_until(node.queue_empty, emails.SECONDS,
                                 lambda: f"an empty queue: {out_login.warnings(node)}")
                log = next_hop.log_text()
                expect(f"method={mechanism.upper()}" in log and "method=PLAIN" not in log, log[-1500:])


def by_cyrus(directory: str, back: sink_module.Sink) -> None:
    """Postfix with libsasl2, which offers SCRAM also where nobody has set it up."""
    certificate, key = certs.self_signed(directory)
    tls = f"smtpd_tls_security_level = may\nsmtpd_tls_cert_file = {certificate}\nsmtpd_tls_key_file = {key}\n"
    with sink_module.Sink() as behind:
        next_hop = postfix.Postfix(behind.port, tls + sasl.CYRUS)
        sasl.store(next_hop.directory / "config", USER, PASSWORD)
        way = f'next_hop: "[127.0.0.1]:{next_hop.port}" login {{ user: "{USER}" password_secret: "provider" }}'
        with next_hop, out_login.running(options(directory, back.port, way)) as node:
            out_login.set_password(node, PASSWORD)
            Sender(node).send(5)
            cases.wait_until(lambda: len(behind.records()) == 5, emails.SECONDS,
                             lambda: f"mail: {out_login.warnings(node)}; {next_hop.log_text()[-800:]}")
            expect("sasl_method=SCRAM-SHA-256" in next_hop.log_text(), next_hop.log_text()[-1500:])


def by_certificate(directory: str, back: sink_module.Sink) -> None:
    """A server that lets in whoever shows this certificate, as a connector of Microsoft's does."""
    certificate, key = certs.self_signed(directory)
    context = certs.server_context(certificate, key)
    context.load_verify_locations(certificate)
    context.verify_mode = ssl.CERT_REQUIRED
    with sink_module.Sink(sink_module.SinkOptions(tls=context)) as sink, \
            out_login.running(options(directory, back.port,
                                      f'next_hop: "[127.0.0.1]:{sink.port}" client_certificate: "ours"')) as node:
        sender = Sender(node)
        sender.send()
        cases.wait_until(lambda: "holdfast secret set ours" in node.cli("queue", "list").stdout, emails.SECONDS,
                         lambda: f"the reason: {node.cli('queue', 'list').stdout}")
        node.cli("secret", "set", "ours", input_text=certificate.read_text() + key.read_text())
        expect("TLS" in node.cli("route", "test", "one.test").stdout, "the route's test")
        cases.wait_until(lambda: len(sink.records()) == 1, emails.SECONDS,
                         lambda: f"the message: {node.cli('queue', 'list').stdout}")
        expect(sink.records()[0].tls, "no TLS")


def run(counter: cases.Cases) -> None:
    for name, function in (("tokens", by_tokens), ("refresh tokens", by_refresh_tokens), ("SCRAM", by_scram),
                           ("Postfix with libsasl2", by_cyrus), ("a certificate", by_certificate)):
        reason = (postfix.available() if function is by_cyrus else
                  "" if function is by_certificate else dovecot.available() or token_server.available())
        if reason:
            counter.fail(f"login: {name}", reason)
            continue
        with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as directory, \
                sink_module.Sink() as back:
            pathlib.Path(directory).chmod(0o755)
            counter.run(f"login: {name}", function, directory, back)
