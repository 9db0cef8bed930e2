"""The aliases of a hosted domain are expanded for every recipient, also for those that no client has named at RCPT."""

import contextlib
import dataclasses
import email
import json
import subprocess
import sys

import bulk_world
import cases
import harness
import mailings
import milter_kit
import sink
from bulk_world import DOMAIN, SECONDS, SENDER, TRUSTED
from cases import expect, expect_equal, wait_until

ANN, BOB, SALES, TEAM = (f"{name}@{DOMAIN}" for name in ("ann", "bob", "sales", "team"))
# The primary refuses it, as it does every alias that only the relay knows.
UNKNOWN = f"reject-info@{DOMAIN}"
ALIASES = f"{SALES} {ANN}\n{UNKNOWN} {ANN}\n{TEAM} {SALES}, {BOB}\n"


def host(world, domain, aliases):
    world.node.cli("hosted", "add", "--no-check", domain, "--primary", f"[127.0.0.1]:{world.primary.port}")
    load(world, aliases)


def load(world, aliases):
    (world.folder / "virtual").write_text(aliases)
    world.node.cli("recipients", "import", str(world.folder / "virtual"), "--aliases", "--force")


@contextlib.contextmanager
def with_policy(world, lines):
    world.set_policy(lines)
    try:
        yield
    finally:
        world.set_policy("")


def submit(world, subject, to, sender=SENDER, fields=""):
    with world.smtp(user=None, source=TRUSTED) as client:
        client.sendmail(sender, to, f"{fields}From: <{sender}>\r\nSubject: {subject}\r\n\r\nHello\r\n")


def at_primary(world, text):
    """The records that contain the text, once the queue is empty."""
    harness.wait_empty([world.node])
    return [record for record in world.primary.records() if text.encode() in record.content]


def mailboxes(world, text):
    return sorted(address for record in at_primary(world, text) for address in record.recipients)


def a_dsn_reaches_the_mailbox(world):
    submit(world, "to a wrong address", ["reject@people.test"], sender=UNKNOWN)
    expect_equal(mailboxes(world, "to a wrong address"), [ANN], "who gets the DSN")


def a_mailing_reaches_the_mailboxes(world):
    sent = mailings.send(world, mailings.list_of([UNKNOWN, TEAM, "cem@people.test"]), "the offer")
    counts = mailings.status(world.node, sent["mailing"]["id"])["counts"]
    expect_equal((counts["accepted"], counts["delivered"]), (4, 4), f"accepted and delivered of {counts}")
    copies = sorted((record.recipients, email.message_from_bytes(record.content)["To"])
                    for record in at_primary(world, "Subject: the offer\r\n") if record.sender)
    expect_equal(copies, [((ANN,), UNKNOWN), ((ANN,), TEAM), ((BOB,), TEAM)], "the recipients and their To fields")
    expect_equal(world.node.cli_json("suppression", "list").get("suppressions", []), [], "suppressions")


def a_mailings_summary_reaches_the_mailbox(world):
    arguments = mailings.arguments(world, mailings.list_of(["dora@people.test"]), "with a summary")
    world.node.cli(*(SALES if word == SENDER else word for word in arguments))
    expect_equal(mailboxes(world, "with a summary"), [ANN], "who gets the summary")


def a_suppressed_alias_stays_suppressed(world):
    world.node.cli("suppression", "add", TEAM)
    try:
        sent = mailings.send(world, mailings.list_of([TEAM, SALES]), "not for the team", "--yes")
        counts = mailings.status(world.node, sent["mailing"]["id"])["counts"]
        expect_equal((counts["suppressed"], counts["delivered"]), (2, 1), f"suppressed and delivered of {counts}")
    finally:
        world.node.cli("suppression", "remove", TEAM)


def the_policy_suppresses_an_alias(world):
    with with_policy(world, f'suppressions {{ address: "{TEAM}" }}'):
        submit(world, "for the stopped alias", [TEAM])
        submit(world, "for one of its targets", [BOB])
        expect_equal(mailboxes(world, "for the stopped alias"), [], "who gets the alias's mail")
        expect_equal(mailboxes(world, "for one of its targets"), [BOB], "who gets a target's own mail")


def rules_lead_to_the_mailboxes(world):
    with with_policy(world, f'rules {{ name: "moved" recipients: "old@people.test" redirect_to: "{TEAM}" }}\n'
                            f'rules {{ name: "archive" recipients: "seen@people.test" copy_to: "{SALES}" }}'):
        for name, expected in (("old", [ANN, BOB]), ("seen", [ANN])):
            submit(world, f"SMTP for {name}", [f"{name}@people.test"])
            expect_equal(mailboxes(world, f"SMTP for {name}"), expected, f"by SMTP to {name}")
            answer = world.request("POST", "/v1/mailings", {
                "from": SENDER, "subject": "x", "text": f"mailing for {name}", "recipients": [f"{name}@people.test"]})
            mailing = answer.json()["mailing"]["id"]
            wait_until(lambda: mailings.status(world.node, mailing)["state"] == "finished", SECONDS, "its end")
            expect_equal(mailboxes(world, f"mailing for {name}"), expected, f"in a mailing to {name}")


def the_postmasters_address_may_be_an_alias(world):
    text = world.node.cli("policy", "show").stdout
    world.node.cli("policy", "apply", "-", "--reason", "a test", input_text=text.replace("operator@outside.test", TEAM))
    try:
        with world.smtp(user=None) as client:
            client.sendmail("joe@people.test", ["postmaster"], "Subject: a complaint\r\n\r\nHello\r\n")
        expect_equal(mailboxes(world, "a complaint"), [ANN, BOB], "who gets it")
    finally:
        world.set_policy("")


def a_milter_adds_an_alias(world):
    host(world, "club.example", f"board@club.example {ANN}, {BOB}\n")
    with milter_kit.PyMilter("a") as milter, with_policy(world, milter_kit.milter_line("a", milter.address)):
        submit(world, "for the board", ["chair@club.example"], fields="X-Do: a redirect\r\n")
        expect_equal(mailboxes(world, "for the board"), [ANN, BOB], "who gets it")


def a_redelivery_reaches_the_mailboxes(world):
    submit(world, "second try", ["reject-again@people.test"], sender="app@people.test")
    harness.wait_empty([world.node])
    world.node.cli("redeliver", "--failed", "--recipient", "reject-again@people.test", "--include", "told",
                   "--deliver-to", TEAM)
    expect_equal(mailboxes(world, "second try"), [ANN, BOB], "who gets it")


def a_redelivery_follows_a_new_alias(world):
    left, other = f"reject-left@{DOMAIN}", f"reject-other@{DOMAIN}"
    submit(world, "for a former colleague", [left, other], sender="app@people.test")
    harness.wait_empty([world.node])
    load(world, f"{ALIASES}{left} {TEAM}\n")
    world.node.cli("redeliver", "--failed", "--domain", DOMAIN, "--include", "told")
    expect_equal(mailboxes(world, "for a former colleague"), [ANN, BOB], "who gets it")
    load(world, ALIASES)


def import_incoming(world, subject, recipients):
    """Imports a message that another cluster, which has no aliases, has accepted from an untrusted client."""
    export = world.folder / subject
    options = dataclasses.replace(harness.NodeOptions(), routes={"*": f"[127.0.0.1]:{harness.free_port()}"})
    with harness.Node(options) as source:
        source.start()
        content = f"From: <joe@people.test>\r\nSubject: {subject}\r\n\r\nHello\r\n".encode()
        milter_kit.queue_id_of(milter_kit.submit(source.smtp_port, content, sender="joe@people.test",
                                                 recipients=recipients))
        source.terminate()
        subprocess.run([harness.find_binary("node/holdfastd"), "salvage", "--data", source.data, "--into", export],
                       check=True, capture_output=True)
    path, = export.glob("messages/*.json")
    mail = json.loads(path.read_text())
    mail["envelope"]["standing"] = "STANDING_STRANGER"
    path.write_text(json.dumps(mail))
    world.node.cli("queue", "import", str(export))


def an_import_reaches_the_mailboxes(world):
    """A mailbox whose alias adds a copy was expanded when the message was accepted, so it must not be again."""
    load(world, f"{ALIASES}cem@{DOMAIN} cem@{DOMAIN}, boss@{DOMAIN}\n")
    import_incoming(world, "salvaged", (TEAM, BOB, f"cem@{DOMAIN}"))
    expect_equal(mailboxes(world, "salvaged"), [ANN, BOB, f"cem@{DOMAIN}"], "who gets it")


def outside_targets_get_an_srs_sender(world):
    world.node.cli("secret", "set", "srs", input_text="a secret that is long enough for SRS\n")
    world.set_policy('forwarding { domain: "fwd.example.net" secret: "srs" }\n'
                     'domain_profiles { name: "members" forward: true }')
    world.node.cli("hosted", "add", "--no-check", "members.example", "--primary", "none", "--profile", "members")
    load(world, f"chair@members.example {ANN}, eva@mail.example\n")
    import_incoming(world, "forwarded", ("chair@members.example", "reject-gone@people.test"))
    harness.wait_empty([world.node])
    world.node.cli("redeliver", "--failed", "--recipient", "reject-gone@people.test", "--include", "told",
                   "--deliver-to", "chair@members.example")
    expect_equal([record.sender for record in at_primary(world, "Subject: forwarded")], ["joe@people.test"] * 2,
                 "the senders at the primary")
    expect_equal([record.sender[:5] for record in world.wait_for("eva@mail.example", 2)], ["SRS0="] * 2,
                 "the senders of the import and of the redelivery")


def an_invalid_alias_is_an_invalid_row(world):
    host(world, "gone.example", f"{ALIASES}lost@{DOMAIN} somebody@gone.example\n")
    world.node.cli("hosted", "remove", "gone.example", "--force")
    answer = world.request("POST", "/v1/mailings", {"from": SENDER, "subject": "x", "text": "x",
                                                    "recipients": [f"lost@{DOMAIN}"]})
    expect(answer.status in (400, 422) and b"invalid alias" in answer.body and b"somebody" not in answer.body,
           f"{answer.status} {answer.body}")


def main():
    counter = cases.from_arguments(__doc__)
    with bulk_world.World() as world, sink.Sink() as world.primary:
        host(world, DOMAIN, ALIASES)
        for case in (a_dsn_reaches_the_mailbox, a_mailing_reaches_the_mailboxes, a_mailings_summary_reaches_the_mailbox,
                     a_suppressed_alias_stays_suppressed, the_policy_suppresses_an_alias, rules_lead_to_the_mailboxes,
                     the_postmasters_address_may_be_an_alias, a_milter_adds_an_alias,
                     a_redelivery_reaches_the_mailboxes, a_redelivery_follows_a_new_alias,
                     an_import_reaches_the_mailboxes,
                     an_invalid_alias_is_an_invalid_row, outside_targets_get_an_srs_sender):
            counter.run(case.__name__.replace("_", " "), case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
