"""Streams and priority, campaigns by SMTP and FUTURERELEASE, as swaks and smtplib see them."""

import datetime
import re
import sys
import time

import cases
import tools
from bulk_world import PASSWORD, SECONDS, SENDER, USER, World
from cases import expect, expect_equal

QUEUE_ID = re.compile(r"queued as ([0-9A-Z]{16})")
NEWS = f'streams {{ name: "news" kind: BULK users: "{USER}" }}'
OTHER_POLICY = f'{NEWS}\nstreams {{ name: "codes" expiry: "1s" }}\nrelay_domains {{ domain: "inbound.test" }}'
BACKLOG = 240


def swaks(world, recipient, *fields, user=USER, node=None, codes=(0,)):
    """Returns the transcript."""
    login = ["--tls", "--auth", "PLAIN", "--auth-user", user, "--auth-password", PASSWORD] if user else []
    added = [word for field in fields for word in ("--add-header", field)]
    return tools.run_client(["swaks", "--server", f"127.0.0.1:{(node or world.node).smtp_port}", "--from", SENDER,
                             "--to", recipient, *login, *added], codes=codes)


def message(*fields):
    return "".join(f"{field}\r\n" for field in (f"From: {SENDER}", "Subject: test", *fields)) + "\r\nText\r\n"


def why(world, queue_id):
    return world.node.cli("queue", "why", queue_id).stdout


def wait_why(world, queue_id, text):
    cases.wait_until(lambda: text in why(world, queue_id), SECONDS, lambda: why(world, queue_id), 0.2)


def newsletters(world):
    return {record.recipients[0] for record in world.sink.records() if record.recipients[0].startswith("reader")}


def overtakes(world, name):
    """Sends a password reset to each node. In arrival order it would come after every newsletter."""
    for number, node in enumerate(world.running()):
        address = f"{name}{number}@people.test"
        # A node that has just lost a peer may ask the client to come again.
        cases.wait_until(lambda node=node, address=address: QUEUE_ID.search(
            swaks(world, address, node=node, codes=range(30))), SECONDS, "accepted", 0.3)
        world.wait_for(address)
    expect(len(newsletters(world)) < BACKLOG * 0.75, f"{len(newsletters(world))} newsletters came first")


def priority():
    with World(nodes=3, policy=f'{NEWS}\ndestinations {{ destination: "people.test" message_rate: "60/1m" }}',
               steady_leaders=False) as world:
        for number, node in enumerate(world.nodes):
            with world.smtp(node=node) as client:
                for reader in range(number, BACKLOG, 3):
                    client.sendmail(SENDER, f"reader{reader}@people.test", message("X-Holdfast-Stream: news"))
        overtakes(world, "reset")
        world.nodes[0].kill()
        overtakes(world, "later")
        world.set_policy(NEWS)
        cases.wait_until(lambda: len(newsletters(world)) == BACKLOG, SECONDS, lambda: f"{len(newsletters(world))} came")
        expect(not any(b"x-holdfast" in record.content.lower() for record in world.sink.records()), "a field remained")


def refusals(world):
    world.add_user("other")
    for user, fields, reply in (
            (USER, ["X-Holdfast-Stream: nwes"], "550 5.6.0 the stream `nwes` does not exist"),
            ("other", ["X-Holdfast-Stream: news"], "550 5.7.1 the stream `news` is only for"),
            (USER, [f"X-Holdfast-Campaign: {'x' * 201}"], "550 5.6.0 the header field X-Holdfast-Campaign")):
        said = swaks(world, "nobody@people.test", *fields, user=user, codes=(26,))
        expect(reply in said, f"`{reply}` in:\n{said}")
    expect(not world.arrived("nobody@people.test") and world.node.queue_empty(), "refused mail was queued")


def untrusted_mail_is_unchanged(world):
    swaks(world, "anna@inbound.test", "X-Holdfast-Stream: nwes", user=None)
    expect(b"X-Holdfast-Stream: nwes\r\n" in world.wait_for("anna@inbound.test")[0].content, "the field was removed")


def large_mail_keeps_its_bytes(world):
    body = "".join(f"{line:076}\r\n" for line in range(20_000))
    with world.smtp() as client:
        client.sendmail(SENDER, "large@people.test", message("X-Holdfast-Stream: news", "X-Last: 1") + body)
    record = world.wait_for("large@people.test")[0]
    expect(b"Subject: test\r\nX-Last: 1\r\n" in record.content, "the header section was damaged")
    expect(record.content.endswith(f"\r\n\r\nText\r\n{body}".encode()), "the body was damaged")
    expect_equal([word for word in record.options if word.startswith("SIZE=")], [f"SIZE={len(record.content)}"], "SIZE")


def limits_of_a_stream(world):
    """The user's default has a rate and a ceiling, and cannot be removed while it has mail."""
    world.add_user("slow")
    swaks(world, "slow0@d0.test", user="slow")
    world.wait_for("slow0@d0.test")
    cases.wait_until(world.node.queue_empty, SECONDS, "the first has left")
    ids = [QUEUE_ID.search(swaks(world, f"slow{number}@d{number}.test", user="slow")).group(1) for number in (1, 2)]
    said = swaks(world, "slow3@d3.test", user="slow", codes=(26,))
    expect("452 4.3.1 the stream `drip` has no room" in said, said)
    swaks(world, "fast@d1.test")
    world.wait_for("fast@d1.test")
    wait_why(world, ids[1], "waits for the rate limit of stream drip")
    expect("drip, transactional; 1 messages in 1h" in why(world, ids[1]), why(world, ids[1]))
    try:
        world.set_policy(OTHER_POLICY)
        raise AssertionError("the stream was removed")
    except cases.CaseFailed as error:
        expect("`drip` cannot be removed, because it has queued recipients (2)" in str(error), str(error))
    expect(not world.arrived("slow1@d1.test") + world.arrived("slow2@d2.test"), "the rate was exceeded")
    world.set_policy(f'{OTHER_POLICY}\nstreams {{ name: "drip" }}')
    cases.wait_until(world.node.queue_empty, SECONDS, "without the rate, the mail leaves")
    world.set_policy(OTHER_POLICY)


def expiry_of_a_stream(world):
    world.sink.refuse("full.test", "452 4.2.2 Mailbox full")
    kept = QUEUE_ID.search(swaks(world, "kept@full.test")).group(1)
    swaks(world, "code@full.test", "X-Holdfast-Stream: codes")
    notice = world.wait_for(SENDER)[0].content
    expect(b"code@full.test" in notice and b"Action: failed" in notice, notice.decode())
    world.node.cli("queue", "remove", kept, "--reason", "it did not expire")


def campaign(world):
    with world.smtp() as client:
        client.sendmail(SENDER, "first@people.test", message("X-Holdfast-Campaign: May sale"))
    expect(b"X-Holdfast" not in world.wait_for("first@people.test")[0].content, "the field remained")
    mailing = cases.wait_until(lambda: re.search(r"\bZ[0-9A-Z]{15}\b", world.node.cli("mailing", "list").stdout),
                               SECONDS, "the campaign has reached its home group", poll=0.1).group(0)
    world.node.cli("mailing", "pause", mailing)
    paused = QUEUE_ID.search(swaks(world, "second@people.test", "X-Holdfast-Campaign: May sale")).group(1)
    wait_why(world, paused, f"the mailing {mailing} is paused")
    expect("bulk, bulk: other mail goes first" in why(world, paused), why(world, paused))
    swaks(world, "third@people.test", "X-Holdfast-Campaign: June sale")
    world.wait_for("third@people.test")
    expect(not world.arrived("second@people.test"), "paused mail was delivered")
    world.node.cli("mailing", "resume", mailing)
    world.wait_for("second@people.test")


def future_release(world):
    def utc(**ahead):
        return (datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(**ahead)).strftime("%FT%TZ")

    with world.smtp() as client:
        expect(not client.has_extn("futurerelease"), "it is offered by default")
        expect_equal(client.mail(SENDER, ["HOLDFOR=60"])[0], 555, "while it is not offered")
    policy = world.node.cli("policy", "show").stdout.replace("limits {", 'limits { future_release_max: "1d"')
    world.node.cli("policy", "apply", "-", input_text=policy)
    with world.smtp() as client:
        expect(re.fullmatch(r"86400 [-\d]{10}T[:\d]{8}Z", client.esmtp_features["futurerelease"]), client.ehlo_resp)
        for bad in ("HOLDFOR=86401", "HOLDFOR=0", "HOLDFOR=x", "HOLDUNTIL=tomorrow", f"HOLDUNTIL={utc(days=2)}",
                    f"HOLDFOR=1 HOLDUNTIL={utc(hours=1)}"):
            expect_equal(client.mail(SENDER, bad.split())[0], 501, bad)
        start = time.monotonic()
        client.sendmail(SENDER, "soon@people.test", message(), ["HOLDFOR=2"])
        client.sendmail(SENDER, "late@people.test", message("X-Holdfast-Stream: news"), [f"HOLDUNTIL={utc(hours=1)}"])
        client.sendmail(SENDER, "past@people.test", message(), [f"HOLDUNTIL={utc(hours=-1)}"])
    world.wait_for("past@people.test")
    expect(world.wait_for("soon@people.test")[0].at - start >= 1.9, "it was released early")
    expect(not world.arrived("late@people.test"), "it was released early")
    with world.smtp(user=None) as client:
        expect_equal(client.mail(SENDER, ["HOLDFOR=60"])[0], 530, "without authentication")
    world.node.cli("queue", "remove", "--sender", SENDER, "--reason", "not needed")


def on_one_node(counter):
    drip = 'streams { name: "drip" default_for: "slow" message_rate: "1/1h" queued_recipients_max: 2 }'
    with World(policy=f"{OTHER_POLICY}\n{drip}") as world:
        for name, case in (("unknown and forbidden streams are refused", refusals),
                           ("the mail of an untrusted client keeps the fields", untrusted_mail_is_unchanged),
                           ("a large message loses only the field", large_mail_keeps_its_bytes),
                           ("rate, ceiling and removal of a stream", limits_of_a_stream),
                           ("a stream has its own expiry", expiry_of_a_stream),
                           ("a campaign by SMTP is paused and resumed", campaign),
                           ("FUTURERELEASE holds a message", future_release)):
            counter.run(name, case, world)


def main():
    counter = cases.from_arguments(__doc__)
    on_one_node(counter)
    counter.run("priority: password resets overtake a newsletter, also after a node is killed", priority)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
