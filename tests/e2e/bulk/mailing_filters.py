"""Milters and policy servers check each message of a mailing, and equal requests of providers' clients are all sent."""

import contextlib
import datetime
import email
import json
import random
import sys
import urllib.parse

import bulk_world
import cases
import harness
import mailings
import milter_kit
import policy_kit
from bulk_world import DOMAIN, SECONDS, SENDER, USER
from cases import expect, expect_equal, wait_until


def sendgrid(world, people, subject="x", **headers):
    return world.request("POST", "/v3/mail/send", {
        "personalizations": [{"to": [{"email": one}]} for one in people], "from": {"email": SENDER},
        "subject": subject, "content": [{"type": "text/plain", "value": "Hello."}], "headers": headers})


def mailgun(world, people, subject="x", as_mailing=True, **headers):
    form = {"from": SENDER, "to": ",".join(people), "subject": subject, "text": "Hello.",
            **{f"h:{name}": value for name, value in headers.items()}}
    if as_mailing:
        form["recipient-variables"] = json.dumps({one: {} for one in people})
    return world.request("POST", f"/v3/{DOMAIN}/messages", urllib.parse.urlencode(form).encode(),
                         headers={"Content-Type": "application/x-www-form-urlencoded"})


def own_api(world, people, subject="x", **headers):
    return world.request("POST", "/v1/mailings", {"from": SENDER, "subject": subject, "text": "Hello.",
                                                  "headers": headers, "recipients": people})


WAYS = (sendgrid, mailgun, own_api)


def pair(name):
    return [f"{name}{number}@people.test" for number in range(2)]


def expect_refused(answer, status, text):
    expect(answer.status == status and text.encode() in answer.body, f"{answer.status} {answer.body}")


def wait_finished(world):
    wait_until(lambda: all(one["state"] in ("finished", "draft", "cancelled") for one in
                           world.node.cli_json("mailing", "list").get("mailings", [])), SECONDS, "the mailings end")
    harness.wait_empty([world.node])


def expect_nothing_for(world, prefix):
    wait_finished(world)
    expect_equal(mailings.copies(world, prefix), {}, "deliveries")


@contextlib.contextmanager
def with_policy(world, lines):
    world.set_policy(lines)
    try:
        yield
    finally:
        world.set_policy("")


def with_milter(world, more=""):
    return with_policy(world, milter_kit.milter_line("a", world.milter.address, more))


def equal_requests_are_all_sent(world):
    subjects = ["db1 is DOWN", "db1 is UP", "db1 is DOWN"]
    for name, send in (("one", lambda *given: mailgun(world, *given, as_mailing=False)),
                       ("batch", lambda *given: mailgun(world, *given)),
                       ("grid", lambda *given: sendgrid(world, *given))):
        people = [f"{name}{number}@people.test" for number in range(10)]
        for subject in subjects:
            expect(send(people, subject).status in (200, 202), "the status")
        wait_finished(world)
        expect_equal(mailings.copies(world, name), dict.fromkeys(people, 3), "messages for each recipient")


def a_milter_rejects_a_mailing_on_every_way(world):
    with with_milter(world):
        answers = [way(world, pair("virus"), **{"X-Do": "a reject"}) for way in WAYS]
        run = world.node.cli(*mailings.arguments(world, mailings.list_of(pair("virus")), "x", "--header",
                                                 "X-Do: a reject"), check=False)
        expect_nothing_for(world, "virus")
        for answer in answers:
            expect_refused(answer, 403, "First line")
        expect(run.returncode != 0 and "First line" in run.stderr, run.stderr)


def a_milter_sees_the_values_of_each_recipient(world):
    rows = [f"row{number}@people.test,{'reject' if number == 37 else 'skip'}" for number in range(40)]
    with with_milter(world):
        run = world.node.cli(*mailings.arguments(world, "\n".join(["email,action", *rows]), "x", "--header",
                                                 "X-Do: a {{action}}"), check=False)
        expect_nothing_for(world, "row")
        expect("refuses the message for row37@people.test" in run.stderr, run.stderr)


def accepted_messages_have_the_milters_fields(world):
    with with_milter(world):
        for way in WAYS:
            people = pair(way.__name__)
            expect(way(world, people, **{"X-Do": "a add"}).status in (200, 202), way.__name__)
            arrived = [email.message_from_bytes(world.wait_for(one)[0].content) for one in people]
            expect_equal([(one["To"], one["X-Folded"].split()) for one in arrived],
                         [(one, ["one", "two", "three", "four"]) for one in people], "the fields")
            expect_equal(len({one["X-Seen-a"] for one in arrived}), 2, "different messages that the milter saw")


def what_a_mailing_cannot_do_refuses_it(world):
    with with_milter(world):
        for action, text in (("discard", "discards"), ("quarantine", "quarantines"), ("body", "changes the body"),
                             ("change", "the field Subject"), ("envelope", "changes the sender"),
                             ("redirect", "changes the recipients")):
            expect_refused(own_api(world, pair("odd"), **{"X-Do": f"a {action}"}), 403, text)
        expect_refused(own_api(world, pair("odd"), **{"X-Do": "a tempfail"}), 503, "defers")
        expect_nothing_for(world, "odd")


def a_milter_that_is_down_does_what_the_policy_says(world):
    address = f"127.0.0.1:{harness.free_port()}"
    with with_policy(world, milter_kit.milter_line("down", address)):
        expect_equal(own_api(world, pair("down")).status, 503, "the status")
    with with_policy(world, milter_kit.milter_line("down", address, "when_down: ACCEPT")):
        wait_until(lambda: own_api(world, pair("anyway")).status == 202, SECONDS, "the node is ready again", poll=0.3)
        world.wait_for(pair("anyway")[1])
    expect_nothing_for(world, "down")


def a_filter_for_untrusted_clients_does_not_apply(world):
    with with_milter(world, "for: UNTRUSTED"):
        expect_equal(sendgrid(world, pair("exempt"), **{"X-Do": "a reject"}).status, 202, "the status")
        expect(b"X-Seen-a" not in world.wait_for(pair("exempt")[0])[0].content, "the milter has seen it")


def a_policy_server_decides_on_each_recipient(world):
    with policy_kit.Scripted() as server, with_policy(world, policy_kit.server_line("p", server.address)):
        server.reset(marked="PREPEND X-Quota: 1", barred="REJECT not this one", later="DEFER")
        for way in WAYS:
            answer = way(world, ["marked@people.test", "barred@people.test"])
            expect(answer.status in (400, 422) and b"not this one" in answer.body, f"{answer.status} {answer.body}")
        expect_equal({(one["sasl_username"], one["sender"]) for one in server.requests}, {(USER, SENDER)}, "the sender")
        expect_refused(own_api(world, ["marked@people.test", "later@people.test"]), 503, "defers")
        expect_nothing_for(world, "marked")
        rows = mailings.list_of(["barred@people.test", "marked@people.test", "plain@people.test"])
        result = mailings.send(world, rows, "skipping", "--skip-invalid")
        expect_equal((result["valid"], result["invalid"]), (2, 1), "valid and invalid rows")
        expect_equal([email.message_from_bytes(world.wait_for(f"{name}@people.test")[0].content)["X-Quota"]
                      for name in ("marked", "plain")], ["1", None], "the policy server's field")
        expect_nothing_for(world, "barred")


def a_request_of_several_batches_names_and_skips_the_right_row(world):
    people = [f"many{number}@people.test" for number in range(1100)]
    body = {"from": SENDER, "subject": "x", "text": "x", "recipients": ["many0@people.test", *people],
            "start_at": (datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=1)).isoformat()}
    with policy_kit.Scripted() as server, with_policy(world, policy_kit.server_line("p", server.address)):
        server.reset(many1050="REJECT")
        expect_refused(world.request("POST", "/v1/mailings", body), 400, "/recipients/1051")
        mailing = world.request("POST", "/v1/mailings", {**body, "skip_invalid": True}).json()["mailing"]
        world.node.cli("mailing", "cancel", mailing["id"])
        expect_equal(mailing["counts"]["accepted"], 1099, "accepted recipients")


def an_attachment_of_several_chunks_passes_unchanged(world):
    content = random.Random(1).randbytes(3 << 20)
    (world.folder / "large.bin").write_bytes(content)
    with with_milter(world):
        mailings.send(world, mailings.list_of(pair("large")), "large", "--attach", str(world.folder / "large.bin"))
        message = email.message_from_bytes(world.wait_for(pair("large")[0])[0].content)
        expect(message["X-Seen-a"] and message.get_payload(1).get_payload(decode=True) == content, "the attachment")


def a_silent_policy_server_stores_nothing(world):
    with policy_kit.Scripted() as server, with_policy(world, policy_kit.server_line("p", server.address)):
        server.reset(silent=b"")
        rows = mailings.list_of(["silent@people.test", "waiting@people.test"])
        run = world.node.cli("--timeout", "4", *mailings.arguments(world, rows, "too slow"), check=False)
        expect("of 2 messages in time" in run.stderr, run.stderr)
        expect_nothing_for(world, "waiting")


def main():
    counter = cases.from_arguments(__doc__)
    with bulk_world.World() as world, milter_kit.PyMilter("a") as world.milter:
        for case in (equal_requests_are_all_sent, a_milter_rejects_a_mailing_on_every_way,
                     a_milter_sees_the_values_of_each_recipient, accepted_messages_have_the_milters_fields,
                     what_a_mailing_cannot_do_refuses_it, a_filter_for_untrusted_clients_does_not_apply,
                     a_policy_server_decides_on_each_recipient, a_silent_policy_server_stores_nothing,
                     a_request_of_several_batches_names_and_skips_the_right_row,
                     an_attachment_of_several_chunks_passes_unchanged,
                     a_milter_that_is_down_does_what_the_policy_says):
            counter.run(case.__name__.replace("_", " "), case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
