"""The same calls of sendmail go to Postfix and to Holdfast, and the next hop must get the same envelopes from both.

  ops/dev run tests/e2e/interop/sendmail_like_postfix.py [PART OF A CASE'S NAME]
"""

import contextlib
import dataclasses
import os
import pathlib
import smtplib
import subprocess
import sys
import tempfile
from collections.abc import Iterator

import cases
import emails
import harness
import postfix as postfix_module
import scripted_smtp
import smtp_auth
import tools
from cases import expect, expect_equal, is_listening, wait_until

SENDER = "app@corp.example"
POSTMASTER = "admin@far.example"
# root is an alias, and other local names do not exist.
POSTFIX_SETTINGS = f"""mydestination = $myhostname, localhost
virtual_alias_maps = inline:{{ root={POSTMASTER} }}
local_transport = error:5.1.1 unknown user
notify_classes =
"""
BOUNCE = f"<> <{SENDER}>"


def next_hop() -> scripted_smtp.Host:
    """Offers DSN, which the sink does not."""
    return scripted_smtp.Host(keywords=("8BITMIME", "DSN"))


def path_with_dsn(command: str) -> str:
    path, *parameters = command.split(":", 1)[1].split()
    return " ".join([path, *sorted(one for one in parameters if one.startswith(("RET=", "ENVID=", "NOTIFY=")))])


@dataclasses.dataclass
class Mailer:
    name: str
    command: list[str]
    hop: scripted_smtp.Host
    environment: dict[str, str]

    def call(self, arguments: list[str], text: str) -> str:
        return tools.run_client([*self.command, *arguments], text.encode(), {**os.environ, **self.environment})

    def envelopes(self, subject: str) -> list[str]:
        return sorted(f"{path_with_dsn(taken.mail)} {path_with_dsn(rcpt)}" for taken in self.hop.taken
                      for rcpt in taken.rcpts if f"Subject: {subject}\r\n".encode() in taken.content)

    def expect_envelopes(self, subject: str, wanted: list[str]) -> None:
        wait_until(lambda: len(self.envelopes(subject)) >= len(wanted), emails.SECONDS,
                   lambda: f"{self.name}: {wanted}, and not only {self.envelopes(subject)}")
        expect_equal(self.envelopes(subject), sorted(wanted), f"envelopes from {self.name}")


@dataclasses.dataclass(frozen=True)
class Call:
    subject: str
    arguments: list[str]
    envelopes: list[str]
    header: str = ""
    body: str = "text\n"

    def text(self) -> str:
        return f"{self.header}Subject: {self.subject}\n\n{self.body}"


def plain(recipient: str) -> str:
    return f"<{SENDER}> <{recipient}>"


CALLS = [
    Call("a name among the recipients", ["-t"], [plain("jane@far.example"), BOUNCE],
         header="To: Undisclosed Recipients\nBcc: jane@far.example\n"),
    Call("a mistyped address", ["-t"], [plain("jane@far.example"), BOUNCE],
         header="To: jane@far.example, john@far..example\n"),
    Call("NUL in the body", ["jane@far.example"], [plain("jane@far.example")], body="a\0b\n"),
    Call("root at localhost", ["root@localhost"], [plain(POSTMASTER)]),
    Call("DSN options", ["-N", "success,delay,failure", "-R", "hdrs", "-V", "order=7", "jane@far.example"],
         [f"<{SENDER}> ENVID=order+3D7 RET=HDRS <jane@far.example> NOTIFY=SUCCESS,FAILURE,DELAY"]),
    Call("no bounce wanted", ["-N", "never", "john@far..example", "jane@far.example"],
         [plain("jane@far.example") + " NOTIFY=NEVER"]),
    Call("invalid DSN options", ["-N", "always", "-R", "all", "jane@far.example"], [plain("jane@far.example")]),
    Call("VERP", ["-XV", "jane@far.example", "john@near.example"],
         ["<app+jane=far.example@corp.example> <jane@far.example>",
          "<app+john=near.example@corp.example> <john@near.example>"]),
    Call("VERP with other delimiters", ["-XV-=", "jane@far.example"],
         ["<app-jane=far.example@corp.example> <jane@far.example>"]),
]


def dialogue(subject: str) -> str:
    return (f"EHLO app.test\r\nMAIL FROM:<{SENDER}>\r\nRCPT TO:<jane@far.example> NOTIFY=NEVER\r\n"
            f"RCPT TO:<john@far.example>\r\nDATA\r\nSubject: {subject}\r\n\r\ntext\r\n.\r\nQUIT\r\n")


DIALOGUE_ENVELOPES = [f"<{SENDER}> <jane@far.example> NOTIFY=NEVER", f"<{SENDER}> <john@far.example>"]


def same_envelopes(call: Call, mailers: list[Mailer]) -> None:
    for mailer in mailers:
        mailer.call(["-i", "-f", SENDER, *call.arguments], call.text())
        mailer.expect_envelopes(call.subject, call.envelopes)


def nothing_came_later(mailers: list[Mailer], node: harness.Node) -> None:
    """Such as a bounce in spite of `-N never`."""
    wait_until(lambda: not list((node.directory / "outbox").glob("*.mail")), emails.SECONDS, "an empty outbox")
    for mailer in mailers:
        for call in CALLS:
            expect(mailer.envelopes(call.subject) in ([], sorted(call.envelopes)), f"{mailer.name}: {call.subject}")


def smtp_on_standard_streams(mailers: list[Mailer]) -> None:
    for mailer in mailers:
        mailer.call(["-bs"], dialogue("by -bs"))
        mailer.expect_envelopes("by -bs", DIALOGUE_ENVELOPES)


def options_wait_with_the_message(ours: Mailer, node: harness.Node) -> None:
    node.kill()
    try:
        said = ours.call(["-bs"], dialogue("by -bs, kept"))
        verp = dataclasses.replace(next(call for call in CALLS if call.subject == "VERP"), subject="VERP, kept")
        ours.call(["-f", SENDER, *verp.arguments], verp.text())
    finally:
        node.start()
    expect("250 2.0.0 Ok: spooled on this machine" in said, said)
    ours.expect_envelopes("by -bs, kept", DIALOGUE_ENVELOPES)
    ours.expect_envelopes(verp.subject, verp.envelopes)


def smtp_on_standard_streams_with_a_login() -> None:
    """The node refuses clients without SMTP AUTH. The caller of sendmail knows nothing of the login."""
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as directory, next_hop() as hop, \
            harness.Node(smtp_auth.secured_options(directory, hop, "roles: SUBMISSION")) as node:
        node.start()
        node.cli("user", "add", "web1", "--senders", SENDER, "--password-stdin", input_text="simple one")
        settings = f'node: "127.0.0.1:{node.smtp_port}" user: "web1" password: "simple one"'
        with spooler(node, settings, {"SSL_CERT_FILE": f"{directory}/cert.pem"}) as socket:
            ours = Mailer("Holdfast", [harness.find_binary("ops/sendmail/sendmail")], hop,
                          {"HOLDFAST_SENDMAIL_SOCKET": str(socket)})
            ours.call(["-bs"], dialogue("by -bs, with a login"))
            ours.expect_envelopes("by -bs, with a login", DIALOGUE_ENVELOPES)
        expect(b"with ESMTPSA" in hop.taken[0].content, f"{hop.taken[0]}")


def root_at_localhost_over_smtp(mailers: list[Mailer], ports: list[int]) -> None:
    for mailer, port in zip(mailers, ports):
        with smtplib.SMTP("127.0.0.1", port, "app.test", emails.SECONDS) as client:
            client.sendmail(SENDER, ["root@localhost"], b"Subject: root by SMTP\r\n\r\ntext\r\n")
        mailer.expect_envelopes("root by SMTP", [plain(POSTMASTER)])


@contextlib.contextmanager
def spooler(node: harness.Node, text: str = "", environment: dict[str, str] | None = None) -> Iterator[pathlib.Path]:
    """Yields its socket."""
    socket, settings = node.directory / "sendmail.sock", node.directory / "sendmail.conf"
    settings.write_text(text)
    command = [harness.find_binary("ops/sendmail/mail-keeper"), "--outbox", node.directory / "outbox",
               "--settings", settings, "--node-file", node.config, "--socket", socket]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                          stderr=subprocess.DEVNULL, env={**os.environ, **(environment or {})}) as process:
        try:
            wait_until(lambda: is_listening(socket), emails.SECONDS, "the spooler's socket")
            yield socket
        finally:
            process.terminate()


def main() -> int:
    counter = cases.from_arguments(__doc__)
    with contextlib.ExitStack() as stack:
        their_hop, our_hop = stack.enter_context(next_hop()), stack.enter_context(next_hop())
        postfix = stack.enter_context(postfix_module.Postfix(their_hop.port, POSTFIX_SETTINGS))
        node = stack.enter_context(harness.Node(harness.NodeOptions(
            routes={"*": f"[127.0.0.1]:{our_hop.port}"}, node_extra='hostname: "relay.corp.example"\n',
            policy_extra=f'postmaster_address: "{POSTMASTER}"\nroot_to_postmaster: true\n')))
        node.start()
        ours = Mailer("Holdfast", [harness.find_binary("ops/sendmail/sendmail")], our_hop,
                      {"HOLDFAST_SENDMAIL_SOCKET": str(stack.enter_context(spooler(node)))})
        mailers = [Mailer("Postfix", postfix_module.command("sendmail"), their_hop,
                          {"MAIL_CONFIG": str(postfix.directory / "config")}), ours]
        for call in CALLS:
            counter.run(f"sendmail: {call.subject}", same_envelopes, call, mailers)
        counter.run("sendmail: -bs", smtp_on_standard_streams, mailers)
        counter.run("sendmail: -bs with a login", smtp_on_standard_streams_with_a_login)
        counter.run("SMTP: root at localhost", root_at_localhost_over_smtp, mailers, [postfix.port, node.smtp_port])
        counter.run("sendmail: options wait with the message", options_wait_with_the_message, ours, node)
        counter.run("sendmail: nothing came later", nothing_came_later, mailers, node)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
