"""A reply has the same consequences in an attempt, in a DSN, in a plain-text bounce and in `explain --reply`."""

import hashlib
import itertools
import json
import os
import pathlib
import re
import sys

import bulk_world
import cases
import reports_world as reports
from cases import expect, expect_equal

FIELD_MANUAL = pathlib.Path(os.environ.get("HOLDFAST_ORACLE", "/nonexistent"), "smtp-field-manual", "replies.jsonl")
# Model-labelled, by the start of their SHA-256: the permanent replies of the SMTP Field Manual
# (ActiveCampaign/smtp-field-manual) which say that the address does not exist or is invalid.
NO_SUCH_ADDRESS = set("""
0d959b4d 15ed245d 1dffae5c 1fba8f87 29483308 2b47d0ef 42cbd4a1 43cd705a 55c6cf62 5d312dd1 674a7c52 7b5f2cb5 7dd3d727
7eabb3f8 9aef679b 9e7a6088 a1bee2fa a9179f6d ae4b4b63 b2436f72 b36ab59d b94e9b6e c3a24775 c52e10a7 fe2a969b
""".split())
CLASSES = {
    "550 5.1.1 User unknown": "unknown_user",
    "550 sorry, no mailbox here by that name (#5.1.1)": "unknown_user",
    "554 5.7.1 Refused: Invalid-Recipient": "unknown_user",
    "501 5.1.0 Invalid Sender": "policy",
    "552 5.1.1 Recipient overquota": "full",
    "550 5.1.0 - Unknown address error 554-'5.7.1 Message rejected'": "policy",
    "550 mailbox unavailable, due to policy restrictions": "policy",
    "550 5.2.1 Mailbox temporarily disabled": "other",
    "550 5.7.1 Return address not found": "policy",
    "550 5.1.1 Directory lookup failed": "other",
    "550 There is no user by that name": "unknown_user",
}
RULES = """
reply_rules { match: "wer ist das" cause: "unknown_recipient" }
reply_rules { match: "5.1.1 kein platz" cause: "mailbox_full" }
reply_rules { match: "5.1.1 falsche route" cause: "relaying" }
"""
NUMBERS = itertools.count()


def explained(world, reply, *flags):
    return world.node.cli_json("explain", "--reply", reply, *flags)


def text_bounce(address, reply, header="From: MAILER-DAEMON@people.test\r\nSubject: failure notice"):
    return f"{header}\r\n\r\n<{address}>:\r\nRemote host said: {reply}\r\n".encode()


def has_class(world, reply, bounce_class):
    number = next(NUMBERS)
    addresses = [f"now@d{number}.test", f"dsn{number}@people.test", f"text{number}@people.test"]
    world.sink.refuse(f"d{number}.test", reply)
    reports.send_news(world, addresses)
    for address, report in zip(addresses[1:], (reports.dsn, text_bounce)):
        reports.send_report(world, world.wait_for(address)[0].sender, report(address, reply))
    expected = (bounce_class, bounce_class == "unknown_user")
    for address in addresses:
        event = reports.wait_event(world, "bounced", address)
        expect_equal((event["bounce_class"], event["suppresses"]), expected, f"the event for {address}")
    answer = explained(world, reply)
    expect_equal((answer["bounce_class"], answer.get("suppresses", False)), expected, "explain --reply")
    if bounce_class == "unknown_user":
        reports.wait_suppressed(world, *addresses)
    else:
        expect(reports.suppressed(world).isdisjoint(addresses), "an existing address is suppressed")


def rules_set_the_cause(world):
    run = world.node.cli("policy", "apply", "-", check=False, input_text='\n\nreply_rules { match: "x" cause: "no" }')
    expect(run.returncode != 0 and re.search(r"\b3\b.*`no` is not a cause", run.stdout + run.stderr), run)
    world.set_policy(reports.STREAM + RULES)
    has_class(world, "550 5.7.1 Wer ist das?", "unknown_user")
    has_class(world, "550 5.1.1 Kein Platz", "full")
    world.sink.refuse("routed.test", "550 5.1.1 Falsche Route")
    reports.send_news(world, ["ann@routed.test"])
    queue_id = reports.wait_event(world, "deferred", "ann@routed.test")["queue_id"]
    expect("permit this relay" in world.node.cli("queue", "why", queue_id).stdout, "advice from `queue why`")
    cases.wait_until(lambda: "permit this relay" in world.node.cli("overview", check=False).stdout, reports.SECONDS,
                     "a finding for a single message", 0.5)
    expect("number 3" in explained(world, "550 5.1.1 Falsche Route")["rule"], "the rule is not named")


def explain_takes_the_context(world):
    denied = "550 5.4.1 Relay Access Denied"
    expect_equal([explained(world, denied, *flags).get("bounce_class", "") for flags in ([], ["--configured"])],
                 ["policy", ""], "from an MX host and from a route")
    expect_equal(explained(world, "550 5.1.1 User unknown", "--stage", "mail")["bounce_class"], "policy", "at MAIL")
    expect_equal(explained(world, "550-No such\r\n550 user")["cause"], "unknown_recipient", "two lines")
    ended = explained(world, "550 Your subscription has ended", "--stage", "data", "--configured")
    expect("the mail is deferred until" in ended["action"], ended)
    basic = explained(world, "550 5.7.30 Basic authentication is not supported", "--stage", "auth")
    expect("oauth" in basic["advice"], basic)
    for flags in ([], ["--reply", "250 Ok"], ["--reply", ""], ["--reply", "550 x", "--stage", "y"],
                  ["a.test", "--reply", "550 x"]):
        run = world.node.cli("explain", *flags, check=False)
        expect(run.returncode > 0 and run.stderr, run)


def an_automatic_reply_is_no_bounce(world):
    address = "away@people.test"
    reports.send_news(world, [address])
    content = text_bounce(address, "550 5.1.1 User unknown", f"From: {address}\r\nSubject: Out of office")
    reports.send_report(world, world.wait_for(address)[0].sender, content)
    event = reports.wait_event(world, "unclassified", address)
    expect("Out of office" in event["text"] and "host said" in event["text"] and not event["suppresses"], event)
    expect("Out of office" not in world.node.log_text(), "the log has the content of a message")


def an_html_notice_with_the_null_sender_is_a_bounce(world):
    address = "html@people.test"
    reports.send_news(world, [address])
    header = "From: noreply@people.test\r\nSubject: Notice\r\nContent-Type: text/html"
    reports.send_report(world, world.wait_for(address)[0].sender,
                        text_bounce(address, "<b>550 5.1.1 User unknown</b>", header))
    expect(reports.wait_event(world, "bounced,unclassified", address)["suppresses"], "it does not suppress")


def field_manual(world):
    suppressing = {}
    for line in FIELD_MANUAL.read_text().splitlines():
        text = json.loads(line)["response"]
        if explained(world, re.search(r"\b[45]\d\d[ -].*", text, re.S)[0]).get("suppresses"):
            suppressing[hashlib.sha256(text.encode()).hexdigest()[:8]] = text
    expect_equal([text for key, text in suppressing.items() if key not in NO_SUCH_ADDRESS], [], "wrong suppressions")
    expect(len(suppressing) >= 0.85 * len(NO_SUCH_ADDRESS), f"only {len(suppressing)} replies suppress")
    return f"{len(suppressing)} of {len(NO_SUCH_ADDRESS)} replies about unknown addresses suppress, and no other"


def main():
    counter = cases.from_arguments(__doc__)
    with bulk_world.World(policy=reports.STREAM) as world:
        # At the route for "*", most refusals would first be deferred.
        world.set_policy(f'{reports.STREAM}routes {{ destination: ".test" next_hop: "[127.0.0.1]:{world.sink.port}" }}')
        for reply, bounce_class in CLASSES.items():
            counter.run(f"{bounce_class}: {reply}", has_class, world, reply, bounce_class)
        counter.run("explain --reply takes the stage and the kind of host", explain_takes_the_context, world)
        counter.run("an automatic reply is no bounce, and keeps an excerpt", an_automatic_reply_is_no_bounce, world)
        counter.run("an HTML notice is a bounce", an_html_notice_with_the_null_sender_is_a_bounce, world)
        if FIELD_MANUAL.exists():
            counter.run("the SMTP Field Manual", field_manual, world)
        else:
            counter.skip("the SMTP Field Manual", "it needs `ops/dev test --all --oracle DIR`")
        counter.run("reply rules set the cause", rules_set_the_cause, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
