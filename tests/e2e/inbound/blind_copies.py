"""Bcc and Resent-Bcc reach no recipient of our own clients' mail, on any way in. Incoming mail keeps its header."""

import random
import smtplib
import sys
import urllib.parse

import bulk_world
import cases
import dkim_oracles
import harness
from bulk_world import SENDER
from cases import expect, expect_equal

POLICY = ('relay_domains { domain: "hosted.test" }\n'
          'rules { name: "marked" senders: "marked@shop.example" add_headers: "X-Marked: yes" }\n')
HIDDEN = "hidden-boss@people.test"
KEPT = (f"From: {SENDER}", "To: ann@people.test", "Subject: Bcc: is a word", "Date: Thu, 01 Jan 2026 00:00:00 +0000",
        "X-Bcc: stays@people.test", "Bcc-Count: 1")
BLIND = (f"Bcc: {HIDDEN}", f"BCC:<{HIDDEN}>", f"bcc: a@people.test,\r\n\tThe Boss <{HIDDEN}>", f"Bcc : {HIDDEN}",
         f"Resent-Bcc: {HIDDEN}", f"RESENT-BCC: board: {HIDDEN};", "Bcc: hidden-boss")
BODY = "Bcc: text@people.test\r\n"
SIGNATURE = "DKIM-Signature: v=1; a=rsa-sha256; d=client.test; s=s; h={}; bh=AA==; b=AA=="
DRAWS = 8


def text(fields):
    return "".join(f"{line}\r\n" for line in [*fields, ""]).encode() + BODY.encode()


def by_smtp(connect, sender=SENDER):
    def send(to, content):
        with connect() as client:
            client.sendmail(sender, [to], content)
    return send


def by_api(world):
    def send(to, content):
        answer = world.request("POST", f"/v1/messages?from={SENDER}&to={to}", content,
                               headers={"Content-Type": "message/rfc822"})
        expect_equal(answer.status, 202, answer.body)
    return send


def by_mailgun(world):
    def send(to, content):
        answer = world.request("POST", f"/v3/{bulk_world.DOMAIN}/messages.mime",
                               urllib.parse.urlencode({"to": to, "message": content}).encode(),
                               headers={"Content-Type": "application/x-www-form-urlencoded"})
        expect_equal(answer.status, 200, answer.body)
    return send


def only_blind_copies_are_removed(name, send, arrival):
    draw = random.Random(name)
    for number in range(DRAWS):
        fields = [*KEPT, f"Message-ID: <{name}{number}@shop.example>", BLIND[number % len(BLIND)],
                  *draw.sample(BLIND, draw.randrange(3))]
        draw.shuffle(fields)
        send(f"{name}{number}@people.test", text(fields))
        content = arrival(f"{name}{number}@people.test")
        expect(b"hidden-boss" not in content, f"a blind copy is visible in {content}")
        expect(content.endswith(text(one for one in fields if one not in BLIND)), f"other fields changed: {content}")


def on_a_bare_node():
    with harness.node_with_sink(defaults=True) as (node, sink):
        def arrival(to):
            def found():
                return [record.content for record in sink.records() if to in record.recipients]
            cases.wait_until(found, bulk_world.SECONDS, f"mail for {to}")
            return found()[0]

        only_blind_copies_are_removed("bare", by_smtp(lambda: smtplib.SMTP("127.0.0.1", node.smtp_port)), arrival)


def in_a_mailing(world):
    answer = world.request("POST", "/v3/mail/send", {
        "from": {"email": SENDER}, "subject": "News", "content": [{"type": "text/plain", "value": "Hello."}],
        "headers": {"Resent-Bcc": HIDDEN},
        "personalizations": [{"to": [{"email": "first@people.test"}]},
                             {"to": [{"email": "second@people.test"}], "headers": {"resent-bcc": HIDDEN}}]})
    expect_equal(answer.status, 202, answer.body)
    for to in ("first@people.test", "second@people.test"):
        content = world.wait_for(to)[0].content
        expect(b"hidden-boss" not in content, f"a blind copy is visible in {content}")


def signatures_stay_valid(world, keys):
    send = by_smtp(world.smtp)
    broken, intact = SIGNATURE.format("from:bcc"), SIGNATURE.format("from:to")
    send("signed@people.test", text([broken, intact, *KEPT, BLIND[0]]))
    content = world.wait_for("signed@people.test")[0].content
    expect_equal([one.encode() in content for one in (broken, intact)], [False, True], "the client's signatures")
    dkim_oracles.verify(keys, {"signed": content.replace(f"{intact}\r\n".encode(), b"")})
    send("oversigned@people.test", text([broken, *KEPT]))
    expect(broken.encode() in world.wait_for("oversigned@people.test")[0].content, "a signature over no Bcc is gone")


def incoming_mail_is_unchanged(world):
    content = text([SIGNATURE.format("from:bcc"), *KEPT[1:], "From: joe@far.test", *BLIND])
    by_smtp(lambda: world.smtp(None), "joe@far.test")("ann@hosted.test", content)
    arrived = world.wait_for("ann@hosted.test")[0].content
    expect(arrived.endswith(content), f"the header changed: {arrived}")


def main():
    counter = cases.from_arguments(__doc__)
    counter.run("a node without a policy", on_a_bare_node)
    with bulk_world.World(policy=POLICY, defaults=True) as world:
        keys = world.add_dkim()
        ways = {"user": by_smtp(world.smtp),
                "trusted": by_smtp(lambda: world.smtp(None, source=bulk_world.TRUSTED)),
                "rule": by_smtp(world.smtp, "marked@shop.example"),
                "api": by_api(world),
                "mailgun": by_mailgun(world)}
        for name, send in ways.items():
            counter.run(f"way in: {name}", only_blind_copies_are_removed, name, send,
                        lambda to: world.wait_for(to)[0].content)
        counter.run("way in: mailing", in_a_mailing, world)
        counter.run("only a signature over a removed field is removed", signatures_stay_valid, world, keys)
        counter.run("an untrusted client's mail keeps its header and signature", incoming_mail_is_unchanged, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
