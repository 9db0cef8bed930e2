"""An application authenticates at any of three nodes, its message is signed with DKIM, and a provider that
requires SMTP AUTH accepts it.

Listeners, policy, commands and clients are the blocks of the guides, read from their pages. Only what a reader puts in
differs: names, addresses, ports and folders. The cluster is that of `holdfast setup` and `cluster grow`.

  ops/dev run tests/e2e/interop/end_to_end.py [--only NAME]
"""

import base64
import contextlib
import pathlib
import re
import shlex
import socket
import sys
import tempfile
import threading
from collections.abc import Iterator

import cases
import certs
import dkim_oracles
import dns_responder
import emails
import guide
import harness
import in_nodemailer
import installed
import netns
import npm
import sink as sink_module
import tools
from cases import expect, expect_equal, wait_until

PAGES = harness.ROOT / "docs/guides"
ACCOUNT, TOKEN = "apikey", "SG.some-token/with=signs"  # What SendGrid wants.
DOMAIN = "shop.example"
ZONE_LINE = re.compile(r"^(\S+)\. IN TXT (.*)$", re.M)


def put_in(text: str, own: dict[str, str]) -> str:
    """A reader's own names. Each of the page's must be there, so that none that has changed leads beyond loopback."""
    for example, name in own.items():
        expect(example in text, f"the guide has no `{example}` in:\n{text}")
        text = text.replace(example, name)
    return text


def block(page: str, words: str, own: dict[str, str] | None = None) -> str:
    return put_in(guide.block(PAGES / f"{page}.md", words), own or {})


class Reader:
    """Who has a folder in place of /etc/holdfast, with the relay's certificate in it."""

    def __init__(self, certificate: pathlib.Path, key: pathlib.Path) -> None:
        self.folder, self.certificate = certificate.parent, certificate
        self.tls = certs.server_context(certificate, key)

    def run(self, commands: str, node: harness.Node, typed: str = "") -> str:
        """As a shell on that node would."""
        program = [harness.find_binary("ops/cli/holdfast"), "--socket", str(node.socket)]
        commands = commands.replace(" policy.textproto", " /etc/holdfast/policy.textproto")
        script = f'holdfast() {{ {shlex.join(program)} "$@"; }}\n' + commands.replace("/etc/holdfast", str(self.folder))
        return str(tools.run_client(["bash", "-ec", script], typed.encode()))

    def send_by_nodemailer(self, host: str, port: int, password: str, recipient: str, starttls: bool = False,
                           codes: tuple[int, ...] = (0,)) -> str:
        program = block("users", "createTransport", {'"relay.example.com"': f'"{host}"',
                                                     "you@example.com": recipient})
        if starttls:
            other = re.search(r"write `(.+?)` in place of `(.+?)`", (PAGES / "users.md").read_text())
            expect(other, "users.md says nothing of STARTTLS")
            program = put_in(program, {other.group(2): other.group(1)})
        (self.folder / "send.js").write_text(put_in(program, {f"port: {587 if starttls else 465}": f"port: {port}"}))
        in_nodemailer.save_scram(self.folder)
        environment = {**npm.environment(), "NODE_EXTRA_CA_CERTS": str(self.certificate), "SMTP_PASSWORD": password}
        return str(tools.run_client(["node", str(self.folder / "send.js")], environment=environment, codes=codes))

    def send_by_msmtp(self, host: str, port: int, password: str, recipient: str) -> None:
        row = re.search(r"^\| msmtp \| `(.+?)` \|$", (PAGES / "users.md").read_text(), re.M)
        expect(row, "users.md has no row for msmtp")
        command = put_in(row.group(1), {"--host=relay.example.com": f"--host={host}", "--port=465": f"--port={port}"})
        tools.run_client([*shlex.split(command), "--file=/dev/null", f"--tls-trust-file={self.certificate}",
                          f"--passwordeval=printf %s '{password}'", f"--from=news@{DOMAIN}", "--", recipient],
                         stdin=f"From: News <news@{DOMAIN}>\nTo: {recipient}\nSubject: x\n\nGrüße\n".encode())


@contextlib.contextmanager
def new_reader() -> Iterator[Reader]:
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as directory:
        yield Reader(*certs.self_signed(directory))


# ---- The way -----------------------------------------------------------------------------------


def sign(reader: Reader, node: harness.Node, zone: dict) -> dict[str, str]:
    """dkim.md. Returns what it has published."""
    said = reader.run(block("dkim", "dkim add example.com", {"example.com": DOMAIN}), node)
    records = {name: "".join(re.findall(r'"([^"]*)"', value)) for name, value in ZONE_LINE.findall(said)}
    expect_equal(len(records), 1, f"lines of a zone file in {said}")
    zone.update({name: dns_responder.Answer(((dns_responder.TXT, value),)) for name, value in records.items()})
    said = reader.run(block("dkim", "dkim check example.com", {"example.com": DOMAIN}), node)
    expect(re.search(rf"^{DOMAIN} +hf\d+ +signing", said, re.M), said)
    return records


def use_provider(reader: Reader, node: harness.Node, provider: sink_module.Sink) -> None:
    """providers/sendgrid.md, below the policy of smarthost.md. There is no mail server of our own."""
    policy = re.sub(r"^routes .*\n", "", block("smarthost", "mail_name:"), flags=re.M)
    route = block("providers/sendgrid", "routes {",
                  {"[smtp.sendgrid.net]": "[127.0.0.1]", "port: 587": f"port: {provider.port}"})
    (reader.folder / "policy.textproto").write_text(policy + route)
    said = reader.run(block("providers/sendgrid", "holdfast "), node, typed=TOKEN + "\n")
    expect(provider.logins()["accepted"] > 0, f"nobody logged in at the provider: {said}")


def follow_the_guides(reader: Reader, site: installed.Site, provider: sink_module.Sink) -> str:
    first, second, third = site.nodes
    exported, count = re.subn(r"(?ms)^services \{.*?^\}", f'services {{\n{block("users", "listeners {")}}}',
                              first.cli("export").stdout)
    expect_equal(count, 1, exported)
    first.cli("apply", "-", input_text=exported)
    command, answer = block("users", "user add billing").splitlines()
    password = reader.run(command, first).split(answer.partition("hf_")[0])[1].split()[0]
    use_provider(reader, second, provider)
    records = sign(reader, third, site.zone)
    recipients = []
    for number, node in enumerate(site.nodes, 1):
        wait_until(lambda node=node: "billing" in node.cli("user", "list").stdout and
                   "signing" in node.cli("dkim", "list").stdout, emails.SECONDS, "user and key on each node")
        implicit, starttls, msmtp = (f"{way}{number}@far.example" for way in ("implicit", "starttls", "msmtp"))
        for said in (reader.send_by_nodemailer(node.name, 465, password, implicit),
                     reader.send_by_nodemailer(node.name, 587, password, starttls, starttls=True)):
            expect(said.startswith("250 "), f"nodemailer: {said}")
        reader.send_by_msmtp(node.name, 465, password, msmtp)
        recipients += [implicit, starttls, msmtp]
    wait_until(lambda: len(provider.records()) >= len(recipients), emails.SECONDS,
               lambda: f"{len(provider.records())} of {len(recipients)} messages; {first.status().get('warnings')}")
    expect_equal(sorted(one.recipients[0] for one in provider.records()), sorted(recipients), "what the provider got")
    contents = {one.recipients[0]: one.content for one in provider.records()}
    for recipient, content in contents.items():
        expect(b"with ESMTPSA" in content, f"{recipient}: no login inside TLS: {content[:1500]!r}")
    return str(dkim_oracles.verify(records, contents))


def from_login_to_login() -> str:
    with installed.Site() as site:
        reader, site.dns.ttl = Reader(site.certificate, site.key), 1
        site.setup(*site.tls, "--trust", "192.0.2.0/24")
        site.grow()
        site.share_loopback()
        with sink_module.Sink(sink_module.SinkOptions(tls=reader.tls, accounts={ACCOUNT: TOKEN})) as provider:
            return follow_the_guides(reader, site, provider)


# ---- A server that does not know the user ------------------------------------------------------


def challenge(text: str) -> str:
    return f"334 {base64.b64encode(text.encode()).decode()}"


def pretend(listener: socket.socket, offers: str, nonce: str, verdict: str, heard: list[str]) -> None:
    """One connection, on which all is welcome but DATA. In `nonce`, {} is the client's."""
    answers: list[str] = []
    with contextlib.suppress(OSError), listener.accept()[0] as connection:
        connection.sendall(b"220 pretender.test\r\n")
        for line in connection.makefile():
            heard.append(line.strip())
            if line.startswith("AUTH SCRAM-SHA-256 "):
                theirs = base64.b64decode(line.split()[2]).decode().partition(",r=")[2]
                answers = [challenge(f"r={nonce.format(theirs)},s=c2FsdA==,i=4096"), verdict, "235 welcome"]
            usual = {"EHLO": f"250-pretender.test\r\n250 {offers}", "AUTH": "235 welcome", "DATA": "554 enough"}
            connection.sendall(f"{answers.pop(0) if answers else usual.get(line[:4], '250 ok')}\r\n".encode())


def a_pretender_gets_nothing(offers: str, nonce: str, verdict: str, complaint: str) -> None:
    """No password and no mail, from the Nodemailer program of users.md."""
    heard: list[str] = []
    with new_reader() as reader, \
            reader.tls.wrap_socket(socket.create_server(("127.0.0.1", 0)), server_side=True) as listener:
        listener.settimeout(emails.SECONDS)
        server = threading.Thread(target=pretend, args=(listener, offers, nonce, verdict, heard), daemon=True)
        server.start()
        said = reader.send_by_nodemailer(*listener.getsockname(), "hf_secret", "you@far.example", codes=(1,))
        server.join(emails.SECONDS)
    expect_equal([line for line in heard if re.match("MAIL|AUTH (?!SCRAM)", line)], [], "what it has heard")
    expect(f"Error: {complaint}" in said, said)


def main() -> int:
    netns.require()
    logins, forged = "AUTH PLAIN LOGIN SCRAM-SHA-256", challenge(f"v={base64.b64encode(bytes(32)).decode()}")
    pretenders = {"a wrong signature": (logins, "{}x", forged, "the server's signature is wrong"),
                  "no signature": (logins, "{}x", "235 welcome", "SCRAM failed"),
                  "another nonce": (logins, "x", forged, "the server's nonce is wrong"),
                  "no offer of a login": ("8BITMIME", "{}x", forged, "the server's signature is wrong")}
    return int(cases.main(__doc__, [
        ("from login to login, signed", from_login_to_login),
        *((f"nodemailer leaves a server with {name}", lambda how=how: a_pretender_gets_nothing(*how))
          for name, how in pretenders.items())]))


if __name__ == "__main__":
    sys.exit(main())
