"""Follows docs/first-steps.md as the user `nobody`, with `holdfastd` on a terminal, and tests when it creates a key.

HOLDFAST_TRANSCRIPT=1 prints each command and its output.
"""

import base64
import contextlib
import os
import pty
import re
import subprocess
import sys
import threading

import cases
import certs
import dns_responder
import guide
import harness
import installed
import netns
import scripted_smtp
import tools
from cases import HANG_SECONDS, expect, expect_equal, wait_until
from tools import must

PAGE = harness.ROOT / "docs/first-steps.md"
PROVIDER = "smtp.provider.example"


class Terminal(contextlib.AbstractContextManager):
    def __init__(self, command: list[str]):
        own, other = pty.openpty()
        self.text = ""
        self.process = subprocess.Popen(command, stdin=other, stdout=other, stderr=other)
        os.close(other)
        threading.Thread(target=self._read, args=(own,), daemon=True).start()

    def _read(self, own: int) -> None:
        with open(own, "rb", 0) as screen, contextlib.suppress(OSError):
            while more := screen.read(4096):
                self.text += more.decode(errors="replace")

    def wait_for(self, pattern: str) -> None:
        wait_until(lambda: re.search(pattern, self.text), HANG_SECONDS, lambda: f"{pattern}:\n{self.text}")

    def __exit__(self, *_: object) -> None:
        self.process.terminate()
        self.process.wait(HANG_SECONDS)


class Reader:
    """With a new clone, in which the programs are built."""

    def __init__(self, site: installed.Site, name: str):
        self.site, self.clone = site, site.home / name
        self.key = self.clone / "holdfast-secrets.key"
        for program in ("node/holdfastd", "ops/cli/holdfast"):
            link = self.clone / "build/bin" / program
            link.parent.mkdir(parents=True)
            link.symlink_to(installed.PROGRAMS / link.name)
        must("chown", "nobody", self.clone)
        self.certificate, self.certificate_key = certs.self_signed(self.clone, PROVIDER)

    def command(self, script: str) -> list[str]:
        return ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", "env", "-i", "-C", str(self.clone),
                f"PATH={os.defpath}", f"HOME={self.clone}", f"SSL_CERT_FILE={self.certificate}", *tools.CLOCK,
                "bash", "--norc", "-ec", f"{guide.block(PAGE, 'export PATH').splitlines()[0]}\n{script}"]

    def run(self, script: str, typed: str = "") -> str:
        run = subprocess.run(self.command(script), input=typed, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                             text=True, timeout=HANG_SECONDS, check=False)
        show(script, run.stdout)
        expect(run.returncode == 0 and "warning" not in run.stdout, f"{script}: {run.returncode}\n{run.stdout}")
        return run.stdout

    def follow(self, words: str, typed: str = "") -> str:
        return self.run(guide.block(PAGE, words), typed)

    def edit(self, words: str, added: str, typed: str = "") -> str:
        """Follows a block that opens an editor, and there replaces any route with the block that has `added`."""
        editor = self.clone / "editor"
        lines = guide.block(PAGE, added)
        editor.write_text(f"#!/bin/sh\nrest=$(sed /^routes/d $1)\ncat >$1 <<END\n{lines}$rest\nEND\n")
        editor.chmod(0o755)
        return self.run(f"export EDITOR={editor}\n{guide.block(PAGE, words)}", typed)

    def start(self) -> Terminal:
        line = guide.block(harness.ROOT / "README.md", "node/holdfastd").splitlines()[1]
        node = self.site.enter_context(Terminal(self.command(f"exec {line}")))
        node.wait_for("event=(not_)?ready .*\n")
        show(line, node.text)
        return node


def show(command: str, output: str) -> None:
    if os.environ.get("HOLDFAST_TRANSCRIPT"):
        print(f"$ {command.strip()}\n{output}", flush=True)


def the_first_output_is_short_and_its_command_works(reader: Reader) -> None:
    with reader.start() as node:
        banner = node.text.partition("ts=")[0]
        expect("127.0.0.1:2525" in banner and "http://127.0.0.1:7080/" in banner, node.text)
        expect("raises_state_version" not in node.text, node.text)
        expect("http://127.0.0.1:7080/#/login/" in reader.run(banner.strip().splitlines()[-1]), "a link")
        reader.run("holdfast admin add anna --role operator")
        expect("old devices" not in reader.run("holdfast doctor -o json"), "SMTP AUTH on loopback is a finding")
        with Terminal(reader.command("exec build/bin/node/holdfastd")) as second:
            second.wait_for("cannot listen")
            expect("Ctrl-C" not in second.text, second.text)
    usage = reader.run("holdfast || test $? = 2")
    expect(len(re.findall(r"^  \w+ ", usage, re.M)) == 12 and "`holdfast help`" in usage, usage)


def the_page_leads_to_signed_mail_at_a_provider(reader: Reader) -> None:
    zone = reader.site.zone
    zone[PROVIDER] = dns_responder.Answer(((dns_responder.A, netns.HUB),))
    tls = certs.server_context(reader.certificate, reader.certificate_key)
    with reader.start() as node, Terminal(reader.command("exec " + guide.block(PAGE, "aiosmtpd"))) as receiver, \
            scripted_smtp.Host(netns.HUB, 587, tls=tls, keywords=("AUTH PLAIN",)) as provider:
        reader.follow("holdfast console")
        name, value = re.findall(r"^(\S+)\. IN TXT (.*)", reader.follow("dkim add"), re.M)[0]
        zone[name] = dns_responder.Answer(((dns_responder.TXT, "".join(re.findall('"(.*?)"', value))),))
        wait_until(lambda: must("ss", "-Hlt", "sport = 2526"), HANG_SECONDS, "the receiver listens")
        reader.edit("policy edit", ':2526" }')
        expect("<-  235 " in reader.follow("swaks"), "the user has logged in")
        receiver.wait_for("To: you@example.org")
        node.wait_for("event=delivered")
        reader.follow("holdfast trace")
        reader.run("holdfast dkim check example.com")
        reader.edit("secret set", PROVIDER, typed="the provider's password\n")
        reader.follow("swaks")
        taken = wait_until(lambda: provider.taken, HANG_SECONDS, lambda: node.text)
        expect(b"DKIM-Signature:" in taken[0].content, f"{taken}")
        login = base64.b64decode(provider.said("AUTH")[-1].split()[2])
        expect_equal(login, b"\0apikey\0the provider's password", "AUTH")
        reader.edit("holdfast export", "services {")
        expect("start it again" in reader.run("! holdfast node restart"), "it has tried a service")
        expect("level=error" not in node.text, node.text)
    with reader.start() as node:
        expect("127.0.0.1:7025" in node.text and must("ss", "-Hlt", "sport = 7025"), node.text)
        reader.run("holdfast user key add shop")
        expect(must("ss", "-Hlt", "sport = 2525") and PROVIDER in reader.run("holdfast policy show"), "lost settings")


def a_lost_key_is_not_replaced(reader: Reader) -> None:
    with reader.start() as node:
        expect_equal(reader.key.stat().st_mode & 0o777, 0o600, "the key's mode")
        reader.run("holdfast secret set x; holdfast secret key rotate; holdfast secret renew", "a secret")
        node.process.kill()
    saved = reader.key.rename(reader.clone / "saved")
    with reader.start() as node:
        expect(not reader.key.exists(), "a new key was created")
        node.wait_for("event=no_secrets")
        expect("key create" not in reader.run("! holdfast dkim add b.example"), "a new key is advised")
        reader.run(f"holdfast secret key add {saved}")
        wait_until(lambda: "accepts mail" in reader.run("holdfast status | head -1"), HANG_SECONDS, "ready", poll=0.3)


def a_damaged_key_file_stays(reader: Reader) -> None:
    reader.key.write_text("damaged\n")
    with reader.start():
        expect_equal(reader.key.read_text(), "damaged\n", "the file")


def a_node_file_or_a_check_creates_no_key(reader: Reader) -> None:
    reader.run(f"""echo 'secrets_key_file: "{reader.key}"' > node; build/bin/node/holdfastd --check""")
    with Terminal(reader.command("exec build/bin/node/holdfastd --config node")) as node:
        node.wait_for("event=ready")
        expect("AUTH" not in reader.run("swaks --server 127.0.0.1:2525 --quit-after EHLO"), "AUTH without TLS")
    expect(not reader.key.exists(), "a key was created")


def an_installed_key_is_still_used(reader: Reader) -> None:
    must(installed.PROGRAMS / "holdfast", "secret", "key", "create", cwd=reader.clone)
    must("chown", "nobody", "/etc/holdfast/secrets.key")
    with reader.start():
        reader.run("holdfast user add shop --senders @example.com; holdfast secret key list")
    expect(not reader.key.exists(), "a second key was created")


def main() -> int:
    counter = cases.from_arguments(__doc__)
    netns.require()
    with installed.Site(local=True) as site:
        must("rm", "-r", "/etc/holdfast", "/var/lib/holdfast")  # Only in this process's overlay.
        for case in (the_first_output_is_short_and_its_command_works, the_page_leads_to_signed_mail_at_a_provider,
                     a_lost_key_is_not_replaced, a_damaged_key_file_stays, a_node_file_or_a_check_creates_no_key,
                     an_installed_key_is_still_used):
            counter.run(case.__name__.replace("_", " "), case, Reader(site, case.__name__))
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
