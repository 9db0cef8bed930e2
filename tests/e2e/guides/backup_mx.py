"""Follows docs/guides/backup-mx.md on three empty machines, with Postfix as the primary and Pebble as the CA.

Its reader makes three mistakes: a misspelt primary, no MX record, and a primary that refuses one node. Each must be
named before any mail is sent.

  ops/dev run tests/e2e/guides/backup_mx.py [--verbose]
"""

import contextlib
import ipaddress
import pathlib
import re
import shutil
import sys

import cases
import dns_zone
import guide
import guide_site
import harness
import hosted_world
import netns
import pebble
import sink
import ssh_machines
from cases import expect, expect_equal, wait_until
from tools import must

PAGE = harness.ROOT / "docs/guides/backup-mx.md"
WORDS_MAX = 3000
STEP = re.compile(r"[Oo]n (relay\d|the primary|another machine):\n\n```\n(.*?)```", re.S)
NODES = {f"relay{number}.example.com": f"10.231.0.{number}" for number in (1, 2, 3)}
USERS = tuple(f"{name}@example.com" for name in ("alice", "bob", "carol", "info", "postmaster"))
REFUSES_NODE_3 = "check_client_access inline:{10.231.0.3=REJECT}"
SECONDS = 120


class Primary(hosted_world.Primary):
    def __init__(self, mailbox_port):
        super().__init__(mailbox_port, (*USERS, "admin@example.org"), ("example.com", "example.org"),
                         f"inet_interfaces = all\nsmtpd_client_restrictions = {REFUSES_NODE_3}\n")
        master = self.directory / "config/master.cf"
        master.write_text(master.read_text().replace(f"127.0.0.1:{self.port}", f"{netns.HUB}:25"))

    def _listens(self):
        return bool(must("ss", "-Hltn", "sport = :25"))


class Reader:
    """Runs the page's commands in their order."""

    def __init__(self, stack, verbose):
        self.verbose = verbose
        self.site = ssh_machines.Site(stack, ttl=1)
        self.mailboxes = stack.enter_context(sink.Sink())
        self.primary = stack.enter_context(Primary(self.mailboxes.port))
        self.publish_hosts()
        ca = stack.enter_context(pebble.Pebble(self.site.home, 80, f"{netns.HUB}:53", netns.HUB))
        # The site has given this process its own /etc.
        pathlib.Path("/etc/ssl/certs/ca-certificates.crt").write_text(ca.authority.read_text() + ca.root().read_text())
        self.text = PAGE.read_text().replace(" --acme ", f" --acme --acme-directory {ca.directory} ")
        self.steps = [step for step in STEP.findall(self.text) if not step[1].startswith(USERS)]
        for number in (1, 2, 3):
            self.site.boot(number)
            must(*self.site.links.host(number).enter, "ip", "route", "add", "default", "via", netns.HUB)
        shutil.copy(self.site.package, self.site.folders[1] / "home/holdfast_0_all.deb")

    def publish(self, name, kind, value):
        dns_zone.Zone.add(self.site.zone, name, kind, value)

    def publish_hosts(self):
        for name, address in {**NODES, "mail.example.com": netns.HUB}.items():
            self.publish(name, "A", address)
            self.publish(name, "TXT", "v=spf1 a -all")
            self.publish(ipaddress.ip_address(address).reverse_pointer, "PTR", name)
        for domain in ("example.com", "example.org"):
            self.publish(domain, "MX", "10 mail.example.com")

    def run(self, script, place="relay1", code=0):
        if place == "the primary":
            {"systemctl stop postfix\n": self.primary.stop, "systemctl start postfix\n": self.primary.start}[script]()
            said = ""
        else:
            said = self.site.run(f"set -e\n{script}", int(place[-1]) if place.startswith("relay") else 0, code)
        if self.verbose:
            print(*(f"{place}# {line}" for line in script.splitlines()), said, sep="\n", flush=True)
        return said

    def follow(self, words, code=0, mistake=("", "")):
        """The next block of the page, which has these words."""
        place, script = self.steps.pop(0)
        expect(words in script, f"the next commands are others than `{words}`: {script}")
        return self.run(script.replace(*mistake), place, code)

    def shown(self, words):
        """The page's example of output, with blanks as in ` `.join(output.split())."""
        return " ".join(next(one for one in re.findall(r"```text\n(.*?)```", self.text, re.S) if words in one).split())

    def wait_for(self, script, words):
        def said():
            return " ".join(self.site.run(script, 1, None).split())
        wait_until(lambda: re.search(words, said()), SECONDS, lambda: f"{words!r} in: {said()}", poll=1)

    def the_page_is_short(self):
        words = len(PAGE.read_text().split())
        expect(words <= WORDS_MAX, f"{words} words")
        return f"{words} words"

    def setup_names_a_misspelt_primary_and_the_missing_record(self):
        said = self.follow("--role backup-mx", mistake=("mail.example.com", "mial.example.com"))
        for words in (r"FAIL example.com primary: .*mial\.example\.com", "FAIL example.com MX: no MX record",
                      r"Publish +example\.com\. IN MX 20 relay1\.example\.com\."):
            expect(re.search(words, said), f"{words!r} in: {said}")
        expect(not re.search(r"mial\S+ +up ", self.run("holdfast overview", code=None)), "the primary is called up")
        said = self.run("holdfast doctor --problems", code=1)
        expect_equal(re.findall(r"FAIL +(\S+)", said), ["MX", "primary"], f"the failures in {said}")
        expect("ok example.com primary" in self.follow("--next-hop mail.example.com"), "the corrected primary")

    def two_nodes_join(self):
        self.follow("cluster grow")
        self.wait_for("holdfast cluster status", "tolerates the failure of 1 of 3")
        (self.site.folders[1] / "etc/recipients.txt").write_text(guide.block(PAGE, USERS[0]))
        self.follow("recipients import")

    def the_check_names_the_refused_node_and_the_records(self):
        said = self.run("holdfast domain check example.com", code=1)
        expect(re.search(r"FAIL +primary .* refuses alice@example.com from relay3.example.com: 554 ", said), said)
        expect("SPF" not in said, said)
        advised = re.findall(r"publish +(\S+)\. IN MX (\d+) (\S+)\.", said)
        expect_equal(advised, guide.RECORD.findall(self.text)[1:], "the advised records, and those of the page")
        self.wait_for("holdfast overview", "example.com is not ready: .* refuses alice@example.com from relay3")
        expect_equal((self.mailboxes.records(), "queued as" in self.primary.log_text()), ([], False), "mail")
        for domain, preference, host in advised:
            self.publish(domain, "MX", f"{preference} {host}")
        self.primary.restart_with("smtpd_client_restrictions", "")

    def the_check_passes_after_the_repairs(self):
        self.wait_for("holdfast domain check example.com", "ok MX")
        expect_equal(" ".join(self.follow("domain check").split()), self.shown("ok     MX"), "the output")
        said = self.follow("doctor")
        expect(" 0 failures" in said and "not ready" not in said, said)

    def a_closed_port_is_named(self):
        firewall = (*self.site.links.host(3).enter, "nft")
        must(*firewall, "add rule inet faults in iifname eth0 tcp dport 25 reject with tcp reset")
        said = self.run("holdfast domain check example.com", code=1)
        must(*firewall, "flush chain inet faults in")
        expect(re.search("FAIL +port +cannot connect to port 25 of relay3.example.com at", said), said)
        self.run("holdfast domain check example.com")

    def arrived(self, subject):
        return [one for one in self.mailboxes.records() if f"Subject: {subject}\r\n".encode() in one.content]

    def the_nodes_answer_as_the_table_says(self):
        for number, promise in enumerate(guide.read_promises(self.text)):
            subject = f"row {number}"
            code, said = guide_site.swaks(promise.client, f"10.231.0.{number % 3 + 1}", promise.recipient, subject)
            expect((code != 0) == bool(promise.refused) and promise.refused in said, f"{promise}:\n{said}")
            if promise.goes_to:
                wait_until(lambda subject=subject: self.arrived(subject), SECONDS, f"{promise}")

    def the_rehearsal_delivers_the_message(self):
        for words in ("stop postfix", "swaks", "stop holdfastd"):
            self.follow(words)
        outage = re.escape(self.shown("is unreachable")).replace(re.escape("2027-01-15 12:37"), r"\S+ \S+")
        self.wait_for("holdfast hosted list --down", outage)
        self.follow("hosted list --down")
        self.follow("start postfix")
        wait_until(lambda: self.arrived("Rehearsal"), SECONDS, lambda: self.site.log(1)[-3000:])
        self.wait_for(self.steps[0][1], " delivered ")
        self.follow("trace")
        self.follow("start holdfastd")
        self.wait_for("holdfast cluster status", "tolerates the failure of 1 of 3")
        expect_equal((len(self.arrived("Rehearsal")), self.steps), (1, []), "copies, and commands that were not run")


def main():
    parser = cases.make_parser(__doc__)
    parser.add_argument("--verbose", action="store_true", help="print each command and its output")
    options = parser.parse_args()
    netns.require()
    counter = cases.Cases(options.only)
    with contextlib.ExitStack() as stack, counter.story():
        reader = Reader(stack, options.verbose)
        all(counter.run(step.__name__.replace("_", " "), step) for step in (
            reader.the_page_is_short, reader.setup_names_a_misspelt_primary_and_the_missing_record,
            reader.two_nodes_join, reader.the_check_names_the_refused_node_and_the_records,
            reader.the_check_passes_after_the_repairs, reader.a_closed_port_is_named,
            reader.the_nodes_answer_as_the_table_says, reader.the_rehearsal_delivers_the_message))
        if counter.failed:
            print(f"--- the log of relay1:\n{reader.site.log(1)[-4000:]}")
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
