"""Follows docs/guides/users.md and dkim.md: their lines and commands as they stand on the page, on a machine of its
own, and each step is tried by a client. See follow.py for where all of it runs.

  ops/dev run tests/e2e/guides/users_and_keys.py
"""

import pathlib
import re
import shlex
import subprocess
import sys

import dkim
from aiosmtpd import smtp

import cases
import dns_responder
import guide_site
import guide_world
import harness
import netns
import npm
import tools
from cases import expect, expect_equal, wait_until

PAGES = harness.ROOT / "docs/guides"
BLOCK = re.compile(r"^```\n(.*?)^```", re.M | re.S)
CELL = re.compile(r"^\| [^|]+ \| `(holdfast [^`]+)`", re.M)  # "| you want | `holdfast ...` |"
ZONE_LINE = re.compile(r"^(\S+)\. IN (TXT|CNAME) (.*)$", re.M)
RELAY, COLLEAGUE, SHOP, GUESSER = "192.0.2.10", "192.0.2.50", "10.1.2.3", "198.51.100.9"
DOMAINS = 1000  # "A thousand domains".
SETUP = ("holdfast setup --role smarthost --hostname relay.example.com --postmaster admin@example.com "
         "--trust 192.0.2.0/24 --tls-file cert.pem key.pem --submission --yes")


class Handler(guide_world.Handler):
    async def handle_DATA(self, server, session, envelope) -> str:
        self._world.contents[envelope.rcpt_tos[0]] = envelope.content
        return await super().handle_DATA(server, session, envelope)


class World(guide_world.World):
    """With the records that somebody publishes, and the content of each recipient's last message."""

    def __init__(self, *arguments):
        self.zone: dict[str, dns_responder.Answer] = {}
        self.contents: dict[str, bytes] = {}
        super().__init__(*arguments)

    def get(self, name, default):
        if name in self.zone:
            return self.zone[name]
        # No mail server is made for those that are only signed for.
        return default if "_domainkey" in name or name.endswith(".customer.test") else super().get(name, default)

    def server(self, address, _port):
        return smtp.SMTP(Handler(self, address), hostname="world.test", tls_context=self._tls,
                         loop=self._loop, enable_SMTPUTF8=True)

    def publish(self, text: str) -> int:
        """The lines of a zone file that stand in it; returns how many."""
        lines = ZONE_LINE.findall(text)
        for name, kind, value in lines:
            data = (dns_responder.TXT, "".join(re.findall(r'"([^"]*)"', value))) if kind == "TXT" else \
                   (dns_responder.CNAME, value.rstrip("."))
            self.zone[name] = dns_responder.Answer((data,))
        return len(lines)


class Reader:
    """Who goes through the pages, block by block."""

    def __init__(self, place: guide_site.Place):
        self.place = place
        self.machine = place.machines[0]
        self.password = ""
        self._blocks = {page: BLOCK.findall((PAGES / f"{page}.md").read_text()) for page in ("users", "dkim")}

    @property
    def world(self) -> World:
        return self.place.world

    def block(self, page: str, words: str) -> str:
        """The one in which these words stand."""
        found = [text for text in self._blocks[page] if words in text]
        expect(found, f"{page}.md: no block has `{words}`")
        return str(found[0])

    def run(self, command: str) -> str:
        run = self.machine.run(command.replace("sudo ", ""))
        expect(run.returncode == 0, f"{command}: {run.stdout}{run.stderr}")
        return str(run.stdout)

    def add_to_policy(self, lines: str) -> None:
        (self.machine.folder / "etc/policy.textproto").write_text(self.run("holdfast policy show") + lines)
        self.run("holdfast policy apply /etc/holdfast/policy.textproto --comment guide")

    def swaks(self, source: str, *options: str) -> tuple[int, str]:
        """From one of the world's addresses: (exit code, what was said)."""
        subprocess.run(["ip", "addr", "add", f"{source}/32", "dev", "lo"], check=False, capture_output=True)
        run = subprocess.run(["swaks", "--local-interface", source, *options], stdin=subprocess.DEVNULL,
                             capture_output=True, text=True, timeout=60, check=False)
        return run.returncode, run.stdout + run.stderr

    def content(self, sender: str) -> bytes:
        """What arrives of a message from one of our own machines."""
        recipient = f"{sender.replace('@', '-')}@elsewhere.example"
        code, said = self.swaks(COLLEAGUE, "--server", f"{RELAY}:25", "--from", sender, "--to", recipient)
        expect_equal(code, 0, said)
        return bytes(wait_until(lambda: self.world.contents.pop(recipient, b""), guide_site.MAIL_SECONDS,
                                lambda: f"mail of {sender}:\n{self.place.said()[-1500:]}"))

    def expect_signed(self, sender: str, *signers: str) -> None:
        """Each signature verifies, by the records that were published."""
        content = self.content(sender)
        fields = [field for field in re.split(rb"\r\n(?![ \t])", content.split(b"\r\n\r\n")[0])
                  if field.startswith(b"DKIM-Signature:")]
        expect_equal([re.search(rb"d=([^;]+)", field).group(1).decode() for field in fields], list(signers), "signers")
        for number in range(len(fields)):
            expect(dkim.DKIM(content).verify(number, dnsfunc=self._record), f"signature {number}: {content!r}")

    def _record(self, name: bytes, timeout: int = 5) -> bytes:
        kind, value = self.world.zone[name.decode().rstrip(".")].records[0]
        return self._record(value.encode()) if kind == dns_responder.CNAME else value.encode()


# ---- users.md ----------------------------------------------------------------------------------


def a_user(reader: Reader) -> None:
    reader.password = reader.run(reader.block("users", "user add billing").splitlines()[0]).split()[-1]
    words = reader.block("users", "swaks --server").split()[1:]
    code, said = reader.swaks("198.51.100.7", *words, "--auth-password", reader.password)
    expect_equal(code, 0, said)
    wait_until(lambda: reader.world.contents.pop("you@example.com", b""), guide_site.MAIL_SECONDS, "mail of a user")


NODEMAILER = """const relay = require("nodemailer").createTransport({0});
relay.sendMail({{ from: "{1}", to: "{2}", text: "x" }}).catch((error) => {{ console.error(error); process.exit(1); }});
"""
SMTPLIB = """import smtplib
with smtplib.{0} as relay:
    relay.{1}
    relay.sendmail("{2}", "{3}", "Subject: x\\r\\n\\r\\nx")
"""


def programs_of_the_table(reader: Reader) -> None:
    """As the table has their settings, but for the password; each believes the node's certificate."""
    text = (PAGES / "users.md").read_text().replace("hf_7qm2...", reader.password)
    rows = {name: re.findall("`([^`]+)`", row) for name, row in re.findall(r"^\| ([^|]+) \| (.*) \|$", text, re.M)}
    certificate = str(reader.machine.folder / "cert.pem")
    sender, to = "news@shop.example", "{}@elsewhere.example"
    smtplib_words = rows["Python's smtplib"]
    msmtp = shlex.split(rows["msmtp"][0])
    commands = {
        "nodemailer": ["node", "-e", NODEMAILER.format(rows["nodemailer"][0], sender, to.format("nodemailer"))],
        "smtplib": [sys.executable, "-c", SMTPLIB.format(*smtplib_words, sender, to.format("smtplib"))],
        "msmtp": [*msmtp, "--file=/dev/null", f"--tls-trust-file={certificate}", f"--from={sender}",
                  f"--passwordeval=echo {reader.password}", "--", to.format("msmtp")]}
    for name, command in commands.items():
        tools.must(*command, input="Subject: x\n\nx\n",
                   env={**npm.environment(), "NODE_EXTRA_CA_CERTS": certificate})
        wait_until(lambda name=name: reader.world.contents.pop(to.format(name), b""), guide_site.MAIL_SECONDS, name)


def what_you_may_want(reader: Reader) -> str:
    text = (PAGES / "users.md").read_text()
    commands = CELL.findall(text)
    expect(len(commands) >= 6, f"the tables have {commands}")
    for command in [*commands, "holdfast user start billing",
                    *re.findall(r"^holdfast user change .*$", text, re.M)]:
        reader.run(command)
    return f"{len(commands)} commands"


def a_machine_without_password(reader: Reader) -> None:
    reader.add_to_policy(reader.block("users", "inbound {") + reader.block("users", "clients {"))
    for sender, wanted in (("a@shop.example", 0), ("a@other.example", 23)):
        code, said = reader.swaks(SHOP, "--server", f"{RELAY}:25", "--from", sender, "--to", "you@example.com")
        expect_equal(code, wanted, said)


def fail2ban_sees_who_guesses(reader: Reader) -> None:
    regex = re.search(r"^failregex = (.*)$", reader.block("users", "failregex"), re.M).group(1)
    code, said = reader.swaks(GUESSER, "--server", f"{RELAY}:587", "--tls", "--auth", "PLAIN", "--auth-user", "billing",
                              "--auth-password", "a guess", "--to", "you@example.com")
    expect(code != 0 and "535 5.7.8" in said, said)
    found = re.search(regex.replace("<ADDR>", r"(?P<ip>\S+)"), reader.place.said())
    expect_equal(found and found.group("ip"), GUESSER, "whom the filter names")


# ---- dkim.md -----------------------------------------------------------------------------------


def one_domain(reader: Reader) -> None:
    expect_equal(reader.world.publish(reader.run(reader.block("dkim", "dkim add example.com"))), 1, "records")
    said = reader.run(reader.block("dkim", "dkim check example.com"))
    expect(re.search(r"^example\.com +hf\d+ +signing", said, re.M), said)
    reader.expect_signed("anna@example.com", "example.com")


def a_thousand_domains(reader: Reader) -> None:
    """Which opendkim has signed for so far: their records are there."""
    folder = pathlib.Path("/etc/opendkim")
    folder.mkdir(exist_ok=True)
    tools.must("openssl", "genrsa", "-out", str(folder / "key"), "2048")
    public = "".join(tools.must("openssl", "rsa", "-in", str(folder / "key"), "-pubout").splitlines()[1:-1])
    names = [f"d{number}.customer.test" for number in range(DOMAINS)]
    (folder / "KeyTable").write_text("".join(f"{name} {name}:mail:{folder}/key\n" for name in names))
    for name in names:
        reader.world.publish(f'mail._domainkey.{name}. IN TXT "v=DKIM1; k=rsa; p={public}"')
    reader.run(reader.block("dkim", "dkim import"))
    listed = reader.run("holdfast dkim list")
    expect_equal(len(re.findall(r"^d\d+\.customer\.test +mail +signing", listed, re.M)), DOMAINS, "keys that sign")
    reader.expect_signed(f"news@{names[-1]}", names[-1])


def a_customer_publishes_once(reader: Reader) -> None:
    expect_equal(reader.world.publish(reader.run(reader.block("dkim", "--cname"))), 3, "records")
    reader.run("holdfast dkim check customer.example")
    reader.expect_signed("a@customer.example", "customer.example")


def more_signatures(reader: Reader) -> None:
    reader.world.publish(reader.run("holdfast dkim add relay.example"))
    reader.world.publish(reader.run(reader.block("dkim", "--ed25519")))
    reader.run("holdfast dkim check relay.example && holdfast dkim check example.com")
    reader.add_to_policy(reader.block("dkim", "also_sign_as"))
    reader.expect_signed("anna@example.com", "example.com", "example.com", "relay.example")


def new_keys(reader: Reader) -> None:
    """Old ones sign on until DNS shows the new."""
    reader.run(reader.block("dkim", "dkim rotate example.com"))
    expect("example.com  hf" in reader.run("holdfast dkim list example.com"), "no new key")
    reader.expect_signed("anna@example.com", "example.com", "example.com", "relay.example")


def main() -> int:
    counter = cases.from_arguments(__doc__)
    netns.require()
    guide_site.make_room()
    with guide_site.Place({"relay.example.com": RELAY}, make_world=World) as place, counter.story():
        place.setup(SETUP)
        reader = Reader(place)
        for case in (a_user, programs_of_the_table, what_you_may_want, a_machine_without_password,
                     fail2ban_sees_who_guesses, one_domain, a_thousand_domains, a_customer_publishes_once,
                     more_signatures, new_keys):
            counter.run(f"guide: {case.__name__.replace('_', ' ')}", case, reader)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
