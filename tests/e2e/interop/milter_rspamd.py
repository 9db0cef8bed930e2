"""rspamd as a milter, with the settings in ops/rspamd: SPF, DKIM and DMARC results, the ARC seal, GTUBE.

  ops/dev run tests/e2e/interop/milter_rspamd.py [--only NAME]

Of Debian's configuration it reads only the files of the modules under test, because the others fetch lists from the
Internet. Its only name server is the test's.
"""

import contextlib
import email
import http.client
import json
import re
import smtplib
import sys

import dkim

import cases
import dns_responder
import emails
import harness
import installed
import milter_kit
import netns
from cases import expect, expect_equal
from rspamd_milter import GTUBE, SEALER, make_key, rspamd

GUIDE = harness.ROOT / "docs/guides/spam-filtering.md"


class World:
    def __init__(self, stack):
        site = stack.enter_context(installed.Site(local=True))
        site.add_clients(milter_kit.NAMED, milter_kit.FORGED)
        self.folder, self.sink = site.home, site.sink
        (self.folder / "arc").mkdir()
        self.texts = {f"arc._domainkey.{SEALER}": make_key(self.folder / "arc" / f"{SEALER}.arc.key"),
                      "one._domainkey.sender.example": make_key(self.folder / "sender.key"),
                      "sender.example": f"v=spf1 ip4:{milter_kit.NAMED} -all",
                      "_dmarc.sender.example": "v=DMARC1; p=quarantine"}
        answers = {name: dns_responder.Answer(((dns_responder.TXT, text),)) for name, text in self.texts.items()}
        site.zone.update({**milter_kit.DNS, **answers})
        self.dns = dns = stack.enter_context(dns_responder.Responder(site.zone))
        port = stack.enter_context(rspamd(self.folder, dns.port, "rspamd_proxy", harness.ROOT / "ops/rspamd"))
        self.node = site.setup("--domain", "one.test", "--next-hop", site.next_hop, role="backup-mx",
                               name="mx2.example.net")
        site.apply_policy(self.node.cli("policy", "show").stdout
                          + re.search("^milters .*", GUIDE.read_text(), re.M)[0].replace("11332", str(port)))

    def submit(self, client, body=b"Hello.\r\n", signed=True):
        """(id, reply)"""
        identity, content = milter_kit.message(body=body)
        content = content.replace(b"@back.test", b"@sender.example")
        if signed:
            content = dkim.sign(content, b"one", b"sender.example", (self.folder / "sender.key").read_bytes()) + content
        with smtplib.SMTP(netns.HUB, 25, "client.test", milter_kit.SECONDS, (client, 0)) as session:
            session.ehlo()
            return identity, milter_kit.transact(session, content, "sender@sender.example")

    def relayed(self, client, **arguments):
        identity, reply = self.submit(client, **arguments)
        milter_kit.queue_id_of(reply)
        return emails.arrived(self.sink, identity)[0].content

    def lookup(self, name, timeout=0):
        return self.texts[name.decode().rstrip(".")].encode()


def expect_results(content, *results):
    parsed = email.message_from_bytes(content)
    for name in ("Authentication-Results", "ARC-Authentication-Results"):
        for result in ("mx2.example.net", *results):
            expect(result in parsed.get(name, ""), f"{result} is not in {name}: {content[:3000]!r}")


def genuine_mail_is_sealed(world):
    for body in (b"Hello.\r\n", b"A line of a large message.\r\n" * 60_000):
        content = world.relayed(milter_kit.NAMED, body=body)
        expect_results(content, "spf=pass", "dkim=pass", "dmarc=pass")
        expect(dkim.verify(content, dnsfunc=world.lookup), "the sender's signature is intact")
        result, _, reason = dkim.arc_verify(content, dnsfunc=world.lookup)
        expect_equal(result, dkim.CV_Pass, f"the seal ({reason})")
        expect_equal(dkim.arc_verify(content + b"more\r\n", dnsfunc=world.lookup)[0], dkim.CV_Fail, "a changed copy")


def forged_mail_is_marked(world):
    content = world.relayed(milter_kit.FORGED, signed=False)
    expect_results(content, "spf=fail", "dkim=none", "dmarc=fail")
    expect_equal(dkim.arc_verify(content, dnsfunc=world.lookup)[0], dkim.CV_Pass, "the seal")


def gtube_is_refused(world):
    expect_equal(world.submit(milter_kit.NAMED, body=GTUBE)[1], "554 5.7.1 Gtube pattern", "the reply")


def conversion_breaks_the_seal(world):
    content = world.relayed(milter_kit.NAMED, body=b"x" * 2000 + b"\r\n", signed=False)
    expect_equal(dkim.arc_verify(content, dnsfunc=world.lookup)[0], dkim.CV_Fail, "the seal of converted content")
    cases.wait_until(lambda: "event=signature_broken" in world.node.log_text(), milter_kit.SECONDS, "the log line")


def the_guides_primary_trusts_the_relay(world):
    folder = world.folder / "primary"
    (folder / "local.d").mkdir(parents=True)
    for name, text in re.findall(r"On the primary, `/etc/rspamd/([^`]+)`:\n\n```\n(.*?)```", GUIDE.read_text(), re.S):
        (folder / name).write_text(text)
    content = world.relayed(milter_kit.NAMED)
    with rspamd(folder, world.dns.port, "normal", folder) as port:
        for hostname, want in (("mx2.example.net", {"R_SPF_ALLOW", "ARC_ALLOW_TRUSTED"}),
                               ("other.example", {"R_SPF_FAIL"})):
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
                connection.request("POST", "/checkv2", content,
                                   {"IP": "198.18.0.25", "Hostname": hostname, "From": "sender@sender.example"})
                symbols = set(json.load(connection.getresponse())["symbols"])
            expect(want <= symbols, f"mail from {hostname} has the symbols {symbols}")


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    with contextlib.ExitStack() as stack:
        world = World(stack)
        for case in (genuine_mail_is_sealed, forged_mail_is_marked, gtube_is_refused, conversion_breaks_the_seal,
                     the_guides_primary_trusts_the_relay):
            counter.run(f"rspamd: {case.__name__.replace('_', ' ')}", case, world)
        if counter.failed:
            print((world.folder / "log").read_text(errors="replace")[-6000:])
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
