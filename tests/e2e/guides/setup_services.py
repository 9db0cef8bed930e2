"""The service options of `holdfast setup` on one node without systemd, on their real ports in a network namespace.
`ops/dev soak install` covers ACME, systemd and clusters.
"""

import contextlib
import json
import re
import socket
import subprocess
import sys

import cases
import certs
import harness
import netns
import sink
import tools
from cases import expect, expect_equal, wait_until

NAME = "relay.example.com"
SECONDS = 60


class Machine:
    def __init__(self, stack: contextlib.ExitStack):
        self.sink = stack.enter_context(sink.Sink())
        self.node = stack.enter_context(harness.Node(harness.NodeOptions()))
        self.node.smtp_port, self.node.http_port = 25, 7080
        folder = self.node.directory
        for name, text in (("hosts", f"127.0.0.1 localhost {NAME}\n"), ("passwd", "root:x:0:0::/root:/bin/sh\n")):
            (folder / name).write_text(text)
            tools.must("mount", "--bind", folder / name, f"/etc/{name}")
        self.certificate, key = certs.self_signed(folder, NAME)
        self.command = [harness.find_binary("ops/cli/holdfast"), "setup", "--yes", "--directory", str(folder)]
        self.tls = ("--tls-file", str(self.certificate), str(key))
        self.services = (*self.tls, "--submission", "--console", "--dkim", "example.com",
                         "--unsubscribe-url", f"https://{NAME}")
        self.key = ""
        self.node.config.unlink()
        (folder / "policy.textproto").unlink()
        first = ("--role", "smarthost", "--hostname", NAME, "--postmaster", "ops@example.org", "--next-hop",
                 f"127.0.0.1:{self.sink.port}", "--data", str(self.node.data))
        files = set(folder.iterdir())
        expect(self.changes(*first, "--dry-run") and set(folder.iterdir()) == files, "the first dry run")
        self.setup(*first)
        with open(self.node.config, "a") as file:
            file.write(f"{self.node.options.overload}storage {{ disk_reserve_bytes: {16 << 20} }}\n")
        self.node.start()

    def setup(self, *options: str, code: int = 0, says: str = "") -> str:
        said = tools.run_client([*self.command, *options], codes=(code,))
        expect(says in said, f"{options}: {said}")
        return said

    def changes(self, *options: str) -> bool:
        lines = self.setup(*options, "--output", "json").splitlines()
        return json.loads(next(one for one in lines if one.startswith("{")))["changed"]

    def curl(self, *arguments: str) -> None:
        tools.must("curl", "-sS", "--noproxy", "*", "--fail-with-body", "--cacert", self.certificate, *arguments)

    def credentials_without_a_port_get_a_note(self) -> None:
        run = self.node.cli("user", "add", "shop", "--networks", "127.0.0.0/8", "--password-stdin",
                            input_text="a long password\n")
        expect("`holdfast setup --submission`" in run.stderr, run.stderr)
        run = self.node.cli("user", "key", "add", "shop")
        expect("`holdfast setup --api`" in run.stderr, run.stderr)
        self.key = run.stdout.strip()

    def what_cannot_work_changes_nothing(self) -> None:
        before = self.node.config.read_text()
        with socket.create_server(("127.0.0.1", 443)):
            for options, words in (
                    (("--submission",), "--submission needs a TLS certificate"),
                    (("--acme-directory", "https://127.0.0.1:1/"), "needs --accept-terms"),
                    (("--tls-file", "absent.pem"), "absent.pem"),
                    ((*self.tls, "--dkim", "a@b"), "invalid --dkim"),
                    ((*self.tls, "--unsubscribe-url", f"http://{NAME}"), "expected an https URL"),
                    ((*self.tls, "--console-address", 'x" }'), "would be invalid"),
                    ((*self.tls, "--api"), "0.0.0.0:443")):
                self.setup(*options, code=1, says=words)
        expect_equal(self.node.config.read_text(), before, "the node file")

    def a_dry_run_changes_nothing(self) -> None:
        def state() -> list:
            return [self.node.config.read_text(), self.node.cli("export").stdout,
                    self.node.cli_json("tls", "list")["certificates"], self.node.cli_json("dkim", "list")["keys"],
                    self.node.cli_json("acme", "status")["enabled"]]
        before = state()
        said = self.setup(*self.services, "--trust", "192.0.2.0/24", "--remote-admin", "--accept-terms",
                          "--acme-directory", "https://127.0.0.1:1/", "--dry-run")
        for action in ("store", "change", "be imported", "order", "create a key", "open the admin port"):
            expect(f"would {action}" in said, said)
        expect_equal(state(), before, "the node")

    def only_the_first_run_reports_a_change(self) -> None:
        for options in (("--dkim", "example.net"), ("--trust", "198.51.100.0/24")):
            expect_equal([self.changes(*options, *more) for more in (["--dry-run"], []) * 2],
                         [True, True, False, False], f"changed by {options}")
        self.setup("--dkim", "example.org", says="`holdfast domain check example.org`")

    def kill_after(self, step: str) -> None:
        with subprocess.Popen([*self.command, *self.services], stdout=subprocess.PIPE, text=True) as process:
            for line in process.stdout:
                if line.startswith(step):
                    process.kill()

    def a_killed_setup_is_repeated(self) -> None:
        self.kill_after("Name")
        self.setup(*self.services, says="stored for its next start")
        self.node.terminate()
        self.node.start()
        for step in ("Certificate", "DKIM", "Submission"):
            self.kill_after(step)
        self.setup(*self.services, says=f"https://{NAME}:7443/")
        expect(not self.changes(*self.services) and not self.changes(*self.services, "--dry-run"), "a further change")
        expect_equal(len(self.node.cli_json("dkim", "list")["keys"]), 1, "DKIM keys")
        self.node.cli("admin", "add", "anna", "--role", "viewer")
        self.curl("--oauth2-bearer", self.node.cli_json("admin", "token", "anna")["token"], "--json", "{}",
                  f"https://{NAME}:7443/rpc/holdfast.admin.Admin/Status")
        self.curl("--user", f"shop:{self.key}", f"https://{NAME}/v1/messages", "--json",
                  '{"from": "a@example.com", "to": ["b@example.org"], "subject": "s", "text": "t", "stream": "bulk"}')
        wait_until(lambda: any(f"<https://{NAME}/".encode() in one.content for one in self.sink.records()), SECONDS,
                   "a message with an unsubscribe link")
        link = re.search(f"<(https://{NAME}/[^>]+)>".encode(), b"".join(one.content for one in self.sink.records()))
        assert link is not None
        self.curl("--data", "List-Unsubscribe=One-Click", link[1].decode())
        notes = self.node.cli("user", "add", "other").stderr + self.node.cli("user", "key", "add", "other").stderr
        expect("cannot be used" not in notes, notes)

    def mutt_works_with_its_defaults(self) -> None:
        for scheme, port in (("smtp", 587), ("smtps", 465)):
            (self.node.directory / ".muttrc").write_text(
                f'set smtp_url="{scheme}://shop@{NAME}:{port}" smtp_pass="a long password" from="a@example.com"\n'
                f'set ssl_ca_certificates_file="{self.certificate}"\n')
            tools.run_client(["env", *tools.CLOCK, "mutt", "-s", "x", "mutt@example.org"], b"x\n",
                             {"HOME": str(self.node.directory), "PATH": "/usr/bin:/bin"})
        wait_until(lambda: sum(b"with ESMTPSA" in one.content for one in self.sink.records()) == 2, SECONDS,
                   "two authenticated messages")

    def later_options_keep_the_earlier_ones(self) -> None:
        self.setup("--return-domain", "bounce.example.com", says="stored for its next start")
        self.node.terminate()
        self.node.start()
        self.setup("--return-domain", "bounce.example.com", says="needs MX and SPF")
        self.setup("--trust", "192.0.2.0/24")
        both = self.node.config.read_text() + self.node.cli("export").stdout
        for part in (':25"', ':587"', "disk_reserve_bytes", '"192.0.2.0/24"',
                     "return_domain", "unsubscribe_url", "next_hop"):
            expect_equal(both.count(part), 1, f"{part} in {both}")
        socket.create_connection(("127.0.0.2", 25), SECONDS).close()

    def a_stopped_node_refuses_what_is_in_its_store(self) -> None:
        def files() -> list[bytes]:
            return [(self.node.directory / name).read_bytes()
                    for name in ("node.textproto", "node.services", "policy.textproto")]
        self.node.terminate()
        before = files()
        for options in 2 * (("--trust", "10.1.0.0/16"), ("--next-hop", "127.0.0.1:9"), ("--postmaster", "b@c.test")):
            self.setup(*options, code=1, says="the node is stopped")
        expect_equal(files(), before, "the files")
        (self.node.directory / "other").mkdir()
        other = tuple(map(str, certs.self_signed(self.node.directory / "other", "other.example")))
        for options in 2 * (("--dkim", "example.com,other.example"), ("--tls-file", *other), ("--remote-admin",),
                            ("--return-domain", "other.example"), ("--unsubscribe-url", "https://other.example")):
            self.setup(*options, code=1, says=f"a stopped node cannot store {options[0]}.")
        expect_equal(files(), before, "the files")
        expect("again" not in self.setup("--submission", says="stored for its next start"), "ports need one run")
        self.setup("--listen", "127.0.0.1:26", says="stored for its next start")
        for _ in range(2):
            self.node.start()
            socket.create_connection(("127.0.0.1", 26), SECONDS).close()
            wait_until(lambda: not (self.node.data / "member.pending").exists(), SECONDS, "the cluster has the port")
            self.node.terminate()
        self.node.start()

    def a_stopped_node_accepts_what_it_has(self) -> None:
        acme = ("--accept-terms", "--acme-directory", "https://127.0.0.1:1/", "--shared-name", "mail.example.com")
        self.node.cli("acme", "enable", *acme)
        self.node.cli("dkim", "add", "late.example")
        self.node.cli("dkim", "remove", "example.net", "--force")
        self.node.cli("policy", "apply", "-",
                      input_text=self.node.cli("policy", "show").stdout.replace("ops@example.org", "new@example.org"))
        self.node.kill()  # The last changes are then only in the log.
        for options in (self.services, ("--dkim", "late.example"), ("--return-domain", "bounce.example.com"), acme,
                        ("--trust", "198.51.100.0/24"), ("--postmaster", "new@example.org")):
            said = self.setup(*options)
            expect("again" not in said and "not compared" not in said, said)
        self.setup(*self.services, "--dkim", "example.net", code=1, says="cannot store --dkim.")
        self.setup(*acme, "--shared-name", "other.example", code=1, says="cannot store --acme.")
        self.node.start()
        self.node.cli("acme", "disable")

    def a_running_node_records_its_options(self) -> None:
        self.setup("--listen", "127.0.0.1:25")
        self.setup("--trust", "10.3.0.0/16")
        expect("127.0.0.1:25" in self.node.cli("export").stdout, "--listen was forgotten")
        expect("198.51." not in (self.node.directory / "policy.textproto").read_text(), "the file has the old network")
        expect("policy file" not in self.node.cli("doctor", check=False).stdout, "the file counts as edited")
        self.setup("--role", "bulk", says="applied")

    def all_ports_have_ipv6(self) -> None:
        for port in (25, 443, 465, 587, 7443):
            socket.create_connection(("::1", port), SECONDS).close()


def a_stopped_backup_mx_takes_no_new_domain() -> None:
    with harness.Node(harness.NodeOptions()) as node:
        node.smtp_port, node.http_port = 25, 7080
        node.config.unlink()
        (node.directory / "policy.textproto").unlink()
        setup = [harness.find_binary("ops/cli/holdfast"), "setup", "--yes", "--directory", str(node.directory)]
        first = [*setup, "--role", "backup-mx", "--hostname", NAME, "--postmaster", "ops@example.org", "--domain",
                 "a.example", "--next-hop", "127.0.0.1:9", "--data", str(node.data)]
        tools.run_client(first)
        node.start()
        tools.run_client(first)
        node.terminate()
        before = node.config.read_text()
        for options in 2 * (("--domain", "b.example"), ("--next-hop", "127.0.0.1:10")):
            said = tools.run_client([*setup, *options], codes=(1,))
            expect("the node is stopped" in said, said)
        expect_equal(node.config.read_text(), before, "the node file")
        tools.run_client(first)


def main() -> int:
    netns.require()
    tools.must("ip", "link", "set", "lo", "up")
    counter = cases.from_arguments(__doc__)
    with contextlib.ExitStack() as stack, counter.story():
        machine = Machine(stack)
        for case in (machine.credentials_without_a_port_get_a_note, machine.what_cannot_work_changes_nothing,
                     machine.a_dry_run_changes_nothing, machine.a_killed_setup_is_repeated,
                     machine.mutt_works_with_its_defaults, machine.later_options_keep_the_earlier_ones,
                     machine.only_the_first_run_reports_a_change):
            counter.run(case.__name__.replace("_", " "), case)
        if tools.must("ip", "-6", "addr"):
            counter.run("all ports have IPv6", machine.all_ports_have_ipv6)
        else:
            counter.skip("all ports have IPv6", "this machine has no IPv6")
        for case in (machine.a_stopped_node_refuses_what_is_in_its_store, machine.a_stopped_node_accepts_what_it_has,
                     machine.a_running_node_records_its_options):
            counter.run(case.__name__.replace("_", " "), case)
    counter.run("a stopped backup MX takes no new domain", a_stopped_backup_mx_takes_no_new_domain)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
