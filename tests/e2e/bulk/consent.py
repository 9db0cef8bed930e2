"""Which mail an opt-out stops, mass failures, and controls on a user's mailings, on three nodes."""
import csv
import io
import itertools
import re
import sys
import urllib.parse

import bulk_world
import cases
import mailings
from bulk_world import SECONDS, SENDER
from cases import expect, expect_equal, wait_until

POLICY = """streams { name: "bulk" unsubscribe_url: "https://mail.shop.example" return_domain: "bounce.shop.example" }
streams { name: "orders" default_for: "shop" }
routes { destination: "typo.example.com" next_hop: "mx" }
"""
FORM = {"Content-Type": "application/x-www-form-urlencoded"}
UNKNOWN = "550 5.1.1 User unknown"
NUMBERS = itertools.count()


def eventually(read, expected):
    wait_until(lambda: read() == expected, SECONDS, lambda: f"{expected}, but it is {read()}", poll=0.3)


def settle(world):
    """Each node answers after it has applied the control group's log."""
    for node in world.running():
        node.cli("suppression", "show", "nobody@people.test")


def rows(world, domain):
    exported = csv.DictReader(io.StringIO(world.node.cli("suppression", "export").stdout))
    return sorted(row["reason"] for row in exported if row["address"].endswith(f"@{domain}"))


def suppress(world, address, *flags):
    world.node.cli("suppression", "import", "-", *flags, input_text=f"{address}\n")
    settle(world)


def start(world, people, key=None, headers=None, **fields):
    answer = world.request("POST", "/v1/mailings", {"from": SENDER, "subject": "News", "text": "Hello",
                                                    "summary": False, "recipients": people, **fields},
                           key, headers=headers)
    expect_equal(answer.status, 202, answer.body)
    return answer.json()["mailing"]["id"]


def ends(world, mailing):
    eventually(lambda: mailings.status(world.node, mailing)["counts"]["waiting"], 0)
    counts = mailings.status(world.node, mailing)["counts"]
    return {name: counts[name] for name in mailings.OUTCOMES if counts[name]}


def mailgun(world, people, fields=None, key=None, status=200):
    form = {"from": SENDER, "to": people, "subject": "News", "text": "Hello", "recipient-variables": "{}",
            **(fields or {})}
    answer = world.request("POST", "/v3/d/messages", urllib.parse.urlencode(form, True).encode(), key, headers=FORM)
    expect_equal(answer.status, status, answer.body)
    return answer.json().get("id", "")[1:17]


def campaign_id(world, name):
    only, = wait_until(lambda: [one["id"] for one in world.node.cli_json("mailing", "list")["mailings"]
                                if one["name"] == name], SECONDS, name, poll=0.2)
    return only


def sendgrid(world, people, key=None, **fields):
    return world.request("POST", "/v3/mail/send", {
        "personalizations": [{"to": [{"email": one}]} for one in people], "from": {"email": SENDER}, "subject": "Reset",
        "content": [{"type": "text/plain", "value": "Hello"}], **fields}, key)


def single(world, address, key=None, **fields):
    """How a single message ends."""
    answer = sendgrid(world, [address], key, **fields)
    expect_equal(answer.status, 202, answer.body)
    pattern = f"event=(delivered|bounced|suppressed) .*{answer.headers['X-Message-Id']}"
    return wait_until(lambda: re.search(pattern, "".join(node.said() for node in world.nodes)), SECONDS, pattern)[1]


def command(world, people, *flags):
    arguments = mailings.arguments(world, mailings.list_of(people), f"Issue {next(NUMBERS)}", "--no-summary", *flags)
    return world.node.cli(*arguments, check=False)


def unsubscribe(world, address):
    link = re.search(rb"/unsubscribe/[^>]+", world.wait_for(address)[0].content)[0].decode()
    expect_equal(world.request("POST", link, b"List-Unsubscribe=One-Click", "", headers=FORM).status, 200, link)
    wait_until(lambda: "unsubscribe" in rows(world, address.split("@")[1]), SECONDS, "the row", poll=0.2)
    settle(world)


def actions(world):
    return world.node.cli("action", "list").stdout


def an_opt_out_survives_changes_of_streams(world):
    start(world, ["a@leaves.test"])
    unsubscribe(world, "a@leaves.test")
    world.set_policy(POLICY + 'streams { name: "news" kind: BULK default_for: "shop" }')
    expect_equal(ends(world, start(world, ["a@leaves.test"])), {"suppressed": 1}, "in a new stream")
    suppress(world, "b@leaves.test", "--user", "shop", "--cause", "unsubscribe", "--stream", "news")
    expect_equal(ends(world, start(world, ["b@leaves.test"], stream="bulk")), {"delivered": 1}, "with --stream")
    world.set_policy(POLICY)
    expect_equal(ends(world, start(world, ["b@leaves.test"])), {"suppressed": 1}, "after that stream was removed")


def an_opt_out_stops_no_password_reset(world):
    person = "a@resets.test"
    suppress(world, person, "--user", "shop", "--cause", "unsubscribe")
    expect_equal(single(world, person), "delivered", "a single message")
    expect_equal(ends(world, mailgun(world, [person])), {"delivered": 1}, "one recipient with variables")
    for fields in ({"h:List-Unsubscribe": "<https://shop.example/u>"}, {"text": "%unsubscribe_url%"},
                   {"h:X-Holdfast-Campaign": "one"}, {"h:X-Holdfast-Stream": "bulk"}):
        expect_equal(ends(world, mailgun(world, [person], fields)), {"suppressed": 1}, fields)
    bulk = {"headers": {"X-Holdfast-Stream": "bulk"}}
    bypass = {"mail_settings": {"bypass_list_management": {"enable": True}}, **bulk}
    expect_equal([single(world, person, **one) for one in (bulk, bypass)], ["suppressed", "delivered"], "bypass")
    expect_equal(sendgrid(world, [person, "b@resets.test"], **bypass).status, 400, "bypass in a mailing")
    suppress(world, person, "--user", "shop", "--cause", "unknown_recipient")
    expect_equal(single(world, person, **bypass), "suppressed", "bypass after a hard bounce")


def hard_bounces_stop_api_mail_without_a_stream(world):
    key = world.add_user("plain")
    world.request("POST", "/v3/d/bounces", b"address=a@plain.test", key, headers=FORM)
    world.request("POST", "/v3/d/unsubscribes", b"address=b@plain.test", key, headers=FORM)
    settle(world)
    expect_equal([single(world, f"{name}@plain.test", key) for name in ("a", "b", "reject")],
                 ["suppressed", "delivered", "bounced"], "single messages")
    eventually(lambda: rows(world, "plain.test").count("unknown_recipient"), 2)
    expect_equal(ends(world, mailgun(world, ["b@plain.test"], key=key)), {"suppressed": 1}, "with variables")


def a_missing_domain_suppresses_after_repeats(world):
    for _ in range(3):
        expect_equal(ends(world, start(world, ["anna@typo.example.com"])), {"bounced": 1}, "a mailing")
    eventually(lambda: rows(world, "typo.example.com"), ["unknown_recipient"])


def a_sample_for_a_suppressed_address_is_reported(world):
    suppress(world, "a@sample.test", "--user", "shop", "--cause", "manual")
    suppress(world, "b@sample.test", "--user", "shop", "--cause", "unsubscribe")
    for flags, cause in ((("--user", "shop", "--test-to", "a@sample.test"), "manual"),
                         (("--test-to", "b@sample.test"), "unsubscribe")):
        done = command(world, ["c@sample.test"], *flags, "--no-wait")
        expect(done.returncode == 1 and f"is suppressed ({cause})" in done.stderr, done.stderr)


def a_list_over_the_limit_is_not_counted(world):
    key = world.add_user("limited", "--rate-limit", "250/1h")
    for flag in ("--dry-run", "--no-wait"):
        done = command(world, mailings.addresses("limited", 300), "--user", "limited", flag)
        expect(done.returncode == 1 and "allows 250" in done.stderr, done.stderr)
    expect_equal(single(world, "a@limited.test", key), "delivered", "a password reset")


def actions_on_a_user_cover_scheduled_mailings(world):
    world.add_user("stolen")
    mailing = mailings.send(world, "a@stolen.test", "Later", "--user", "stolen", "--at", "1h")["mailing"]["id"]
    expect(mailing in world.node.cli("queue", "list", "--user", "stolen").stderr, "queue list names it")
    for words, state in (("user pause stolen --hold-queued", "paused"), ("queue release --user stolen", "scheduled"),
                         ("queue remove --user stolen --dry-run", "scheduled"),
                         ("queue remove --user stolen --destination other.test --yes", "scheduled"),
                         ("queue remove --user stolen --yes", "cancelled")):
        world.node.cli(*words.split())
        expect_equal(mailings.status(world.node, mailing)["state"], state, words)
    ends(world, mailing)
    for flags, listed in (((), False), (("--removed",), True)):
        expect_equal("a@stolen.test" in world.node.cli("mailing", "failures", mailing, *flags).stdout, listed, flags)


def a_new_user_sees_nothing_of_a_former_one(world):
    key = world.add_user("client")
    again, campaign = {"Idempotency-Key": "first"}, {"h:X-Holdfast-Campaign": "weekly"}
    former = start(world, ["a@former.test", "reject@former.test"], key, again)
    ends(world, former)
    ends(world, mailgun(world, ["b@former.test"], campaign, key))
    world.node.cli("mailing", "cancel", campaign_id(world, "weekly"))
    mailgun(world, ["b@former.test"], campaign, key, status=400)
    later = mailings.send(world, "c@former.test", "Later", "--user", "client", "--at", "1h")["mailing"]["id"]
    world.node.cli("user", "pause", "client")
    world.node.cli("user", "remove", "client")
    expect_equal(mailings.status(world.node, later)["state"], "paused", "after the removal of a suspended user")
    expect(later in world.node.cli("user", "add", "client", check=False).stderr, "the name is refused")
    world.node.cli("mailing", "cancel", later)
    key = world.add_user("client")
    unsubscribe(world, "a@former.test")
    for path in ("v1/mailings", "v1/events", "v1/suppressions", "v3/d/events", "v3/d/bounces", "v3/d/unsubscribes"):
        answer = world.request("GET", f"/{path}", key=key)
        expect(answer.status == 200 and not re.search(f"former.test|{former}", answer.body.decode()), answer.body)
    for method, path in (("GET", f"/v1/mailings/{former}/failures"), ("DELETE", "/v1/suppressions/a@former.test"),
                         ("DELETE", "/v3/d/unsubscribes/a@former.test")):
        expect_equal(world.request(method, path, key=key).status, 404, path)
    expect_equal(ends(world, start(world, ["a@former.test"], key, again)), {"suppressed": 1}, "the former opt-out")
    expect_equal(ends(world, mailgun(world, ["d@former.test"], campaign, key)), {"delivered": 1}, "the same campaign")


def requests_with_one_campaign_are_one_mailing(world):
    campaign = {"h:X-Holdfast-Campaign": "May"}
    first = mailgun(world, ["a@may.test", "reject@may.test"], campaign)
    ends(world, first)
    world.node.cli("mailing", "pause", first)
    second = mailgun(world, ["b@may.test", "c@may.test"], campaign)
    expect_equal(mailings.status(world.node, second)["state"], "paused", "a later request")
    whole = campaign_id(world, "May")
    world.node.cli("mailing", "resume", whole)
    expect_equal(ends(world, whole), {"delivered": 3, "bounced": 1}, "the campaign")
    eventually(lambda: rows(world, "may.test"), ["unknown_recipient"])
    expect_equal(int(world.node.cli_json("suppression", "remove", "--mailing", whole)["rows"]), 1, "its rows")


def failed_and_removed_rows_can_be_sent_again(world):
    world.sink.refuse("again.test", "554 5.3.4 Message too big")
    world.sink.refuse("removed.test", "451 4.2.1 Try later")
    people = 'E-Mail;Code\n+a@again.test;"=1,""2"""\nb@removed.test;B\nc@fine.test;C\n'
    mailing = mailings.send(world, people, "Code", "--no-wait", text="{{code}}")["mailing"]["id"]
    eventually(lambda: mailings.status(world.node, mailing)["counts"]["waiting"], 1)
    world.node.cli("queue", "remove", "--destination", "removed.test", "--yes")
    ends(world, mailing)
    lists = [world.node.cli("mailing", "failures", mailing, *flags).stdout
             for flags in (("--list", str(world.folder / "list.csv"), "--removed"), ("--csv",))]
    world.sink.refuse("again.test", None)
    expect_equal(list(csv.reader(io.StringIO(lists[0]))),
                 [["E-Mail", "Code"], ["+a@again.test", '=1,"2"'], ["b@removed.test", "B"]], "the rows")
    expect_equal([mailings.send(world, one, "Again", "--no-wait")["valid"] for one in lists], [2, 1], "recipients")
    world.wait_for("+a@again.test", 2)


def a_bad_list_is_paused_and_stays_suppressed(world):
    ends(world, start(world, [f"reject{number}@bad.test" for number in range(10)]))
    ends(world, start(world, ["exists@bad.test"]))
    last = start(world, [f"reject{number}@bad.test" for number in range(10, 19)])
    wait_until(lambda: "19 of 20 recipients unknown" in actions(world), SECONDS, lambda: actions(world), poll=0.5)
    suppress(world, "left@bad.test", "--user", "shop", "--cause", "unsubscribe")
    for flags, count in (("--domain bad.test --dry-run", 19), ("--domain bad.test --until 1h", 0),
                         (f"--mailing {last} --since 1h", 9), ("@bad.test", 10), ("@bad.test --cause unsubscribe", 1)):
        expect_equal(int(world.node.cli_json("suppression", "remove", *flags.split())["rows"]), count, flags)
    for flags in ((), ("--user", "shop"), ("--domain", "", "--since", "1h")):
        expect_equal(world.node.cli("suppression", "remove", *flags, check=False).returncode, 2, flags)


def a_gateway_that_bounces_everybody_suppresses_nobody(world):
    people = [f"p{number}@gateway.test" for number in range(20)]
    ends(world, start(world, people))
    with world.smtp(None) as client:
        for person in people:
            client.sendmail("", [world.wait_for(person)[0].sender], "\r\n".join([
                "Content-Type: multipart/report; report-type=delivery-status; boundary=b", "", "--b",
                "Content-Type: message/delivery-status", "", "Reporting-MTA: dns; gateway.test", "",
                f"Final-Recipient: rfc822; {person}", "Action: failed", "Status: 5.1.1",
                f"Diagnostic-Code: smtp; {UNKNOWN}", "", "--b--", ""]))
    wait_until(lambda: "gateway.test" in actions(world), SECONDS, lambda: actions(world), poll=0.5)
    eventually(lambda: rows(world, "gateway.test"), [])


def a_broken_receiver_suppresses_nobody(world):
    world.sink.refuse("co.test", UNKNOWN)
    people = [f"p{number}@co.test" for number in range(20)]
    for mailing in [start(world, people[first:first + 5]) for first in (0, 5, 10)]:
        ends(world, mailing)
    eventually(lambda: len(rows(world, "co.test")), 15)
    world.nodes[wait_until(world.cluster.control_leader, SECONDS, "a leader") - 1].kill()
    wait_until(lambda: not world.node.cli_json("mailing", "list").get("late_groups") and
               world.node.cli("suppression", "list", check=False).returncode == 0, SECONDS, "new leaders", poll=0.3)
    start(world, people[15:])
    eventually(lambda: rows(world, "co.test"), [])
    wait_until(lambda: "co.test" in actions(world), SECONDS, lambda: actions(world), poll=0.5)
    settle(world)
    waiting = start(world, [*people, "a@elsewhere.test"])
    world.wait_for("a@elsewhere.test")
    eventually(lambda: "until a trial succeeds" in str(mailings.status(world.node, waiting)), True)
    world.sink.refuse("co.test", None)
    expect_equal(single(world, people[0]), "delivered", "transactional mail")
    world.node.cli("destination", "resume", "co.test", "--user", "shop", check=False)  # A trial may be first.
    expect_equal(ends(world, waiting), {"delivered": 21}, "after the repair")


def a_node_that_may_be_behind_adds_no_user(world):
    for node in world.running()[1:]:
        node.kill()
    said = world.node.cli("--timeout", "4", "user", "add", "late", check=False).stderr
    expect("mailings and webhooks of this name cannot be checked" in said, said)


def main():
    counter = cases.from_arguments(__doc__)
    with bulk_world.World(nodes=3, policy=POLICY, steady_leaders=False) as world:
        for case in (an_opt_out_survives_changes_of_streams, an_opt_out_stops_no_password_reset,
                     hard_bounces_stop_api_mail_without_a_stream, a_missing_domain_suppresses_after_repeats,
                     a_sample_for_a_suppressed_address_is_reported, a_list_over_the_limit_is_not_counted,
                     actions_on_a_user_cover_scheduled_mailings, a_new_user_sees_nothing_of_a_former_one,
                     requests_with_one_campaign_are_one_mailing, failed_and_removed_rows_can_be_sent_again,
                     a_bad_list_is_paused_and_stays_suppressed, a_gateway_that_bounces_everybody_suppresses_nobody,
                     a_broken_receiver_suppresses_nobody, a_node_that_may_be_behind_adds_no_user):
            counter.run(case.__name__.replace("_", " "), case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
