"""Providers' control fields by SMTP and HTTP."""

import email
import email.utils
import json
import smtplib
import sys
import time

import cases
import reports_world as reports
from bulk_world import DOMAIN, SECONDS, SENDER, TRUSTED, World
from cases import expect, expect_equal, wait_until

POLICY = 'relay_domains { domain: "ours.test" } streams { name: "news" kind: BULK }'
BATCH = 'X-Mailgun-Recipient-Variables: {"a@p.example": {"code": "A"},\r\n "b@p.example": {"code": "B"}}'
UUID = "2e7e4b51-f31b-418a-a120-e41800cb689f"


def submit(world, address, *fields, body="x", options=(), **client):
    """Returns the refusal, or an empty text."""
    with world.smtp(**client) as session:
        try:
            session.sendmail(SENDER, address, "\r\n".join([*fields, f"From: {SENDER}", "", body, ""]), options)
        except smtplib.SMTPDataError as error:
            return f"{error.smtp_code} {error.smtp_error.decode()}"
    return ""


def mailing(world, address, **content):
    return world.request("POST", "/v1/mailings", {"from": SENDER, "subject": "x", "text": "x", "summary": False,
                                                  "recipients": [{"email": address}], **content})


def labels_reach_events_and_not_recipients(world):
    fields = ("X-Mailgun-Tag: one", 'X-Mailgun-Variables: {"order":\r\n 7}', "X-Mailgun-Track: yes", "X-PM-Tag: two",
              "X-Holdfast-Stream: news")
    expect_equal(submit(world, "user@people.test", *fields, body="large\r\n" * 300_000), "", "a user's message")
    expect_equal(submit(world, "host@people.test", *fields, user=None, source=TRUSTED), "", "a trusted client's")
    world.request("POST", "/v1/messages", {
        "from": SENDER, "to": "http@people.test", "text": "x", "tags": ["one"], "metadata": {"order": "7"},
        "headers": {"X-SMTPAPI": '{"category": ["one", "two"], "unique_args": {"order": 8}}'}})
    for address in ("user@people.test", "host@people.test", "http@people.test"):
        record, event = world.wait_for(address)[0], reports.wait_event(world, "delivered", address)
        expect(b"\nX-" not in record.content and f"SIZE={len(record.content)}" in record.options, record.content[:900])
        expect_equal((event["tags"], json.loads(event["metadata"])), (["one", "two"], {"order": "7"}), address)


def a_mailing_takes_its_labels(world):
    address = "mailing@people.test"
    answer = mailing(world, address, tags=["one"], metadata={"a": "1"}, headers={
        "X-PM-Tag": "two", "X-Mailgun-Track": "yes", "X-Mailgun-Variables": '{"a": 2, "b": 3}'})
    expect_equal(answer.status, 202, answer.body)
    content, event = world.wait_for(address)[0].content, reports.wait_event(world, "delivered", address)
    expect(b"X-PM-" not in content and b"X-Mailgun-" not in content, content)
    expect_equal((event["tags"], json.loads(event["metadata"])), (["one", "two"], {"a": "1", "b": "3"}), "the labels")


def refusals_name_the_field(world):
    for field in (BATCH, "X-Mailgun-Template-Name: a", 'X-SMTPAPI: {"asm_group_id": 1}', 'X-MC-MergeVars: {"a": 1}'):
        name, value = field.replace("\r\n", "").split(": ", 1)
        reply = submit(world, "refused@people.test", field)
        expect(reply.startswith(f"550 5.6.0 {name}: "), f"{field}: {reply}")
        single = {"from": SENDER, "to": "refused@people.test", "text": "x", "headers": {name: value}}
        for answer in (mailing(world, single["to"], headers={name: value}),
                       world.request("POST", "/v1/messages", single)):
            expect(answer.status in (400, 422) and name in answer.body.decode(), f"{field}: {answer}")
    expect_equal(world.arrived("refused@people.test"), [], "refused mail")


def a_dropped_message_is_not_delivered(world):
    expect_equal(submit(world, "dropped@people.test", "X-Mailgun-Drop-Message: yes"), "", "the reply")
    reports.wait_event(world, "suppressed", "dropped@people.test")

    def outcomes():
        page = world.request("GET", f"/v3/{DOMAIN}/events?recipient=dropped@people.test&event=NOT+accepted").json()
        return [(one["event"], one["delivery-status"]["code"]) for one in page["items"]]
    wait_until(outcomes, SECONDS, "the event", poll=0.3)
    expect_equal((outcomes(), world.arrived("dropped@people.test"), world.arrived(SENDER)),
                 ([("delivered", 650)], [], []), "Mailgun's events, the mail and a DSN")


def scheduled_mail_waits_and_has_that_date(world):
    policy = world.folder / "release.textproto"
    policy.write_text(world.node.cli("policy", "show").stdout.replace("limits {", 'limits { future_release_max: "1h"'))
    world.node.cli("policy", "apply", str(policy), "--reason", "a test")
    start, release = time.monotonic(), int(time.time()) + 5
    stamp, date = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(release)), email.utils.formatdate(release)
    own = "Thu, 13 Oct 2011 18:02:00 +0000"
    submit(world, "hold@later.test", options=[f"HOLDUNTIL={stamp}"])
    submit(world, "mailgun@later.test", f"X-Mailgun-Deliver-By: {date}")
    submit(world, "sendgrid@later.test", f'X-SMTPAPI: {{"send_at": {release}}}')
    for name, headers in (("json", {}), ("own", {"date": own})):
        world.request("POST", "/v1/messages",
                      {"from": SENDER, "to": f"{name}@later.test", "text": "x", "send_at": stamp, "headers": headers})
    world.request("POST", f"/v1/messages?from={SENDER}&to=mime@later.test&send_at={stamp}",
                  f"From: {SENDER}\n\nDate: text\n".encode(), headers={"Content-Type": "message/rfc822"})
    dates = {}
    for name in ("hold", "mailgun", "sendgrid", "json", "own", "mime"):
        record = world.wait_for(f"{name}@later.test")[0]
        expect(record.at - start > 3.9, f"{name} came early")
        dates[name], = email.message_from_bytes(record.content).get_all("Date")
    expect_equal(dates["own"], own, "the client's own date")
    for name in ("hold", "mailgun", "sendgrid", "json", "mime"):
        expect(email.utils.parsedate_to_datetime(dates[name]).timestamp() >= release, f"{name}: {dates[name]}")


def a_password_reset_passes_an_unsubscribe(world):
    address = "left@people.test"
    world.node.cli("suppression", "add", address, "--user", "shop", "--cause", "unsubscribe")
    submit(world, address, "X-Holdfast-Stream: news")
    reports.wait_event(world, "suppressed", address)
    bypass = 'X-SMTPAPI: {"filters": {"bypass_list_management": {"settings": {"enable": 1}}}}'
    expect("bypass_list_management" in submit(world, address, "X-Holdfast-Campaign: a", bypass), "in a campaign")
    submit(world, address, "X-Holdfast-Stream: news", bypass)
    world.wait_for(address)


def fields_for_others_are_left_alone(world):
    world.set_policy(f'{POLICY}\nroutes {{ destination: "relay.test" next_hop: "[127.0.0.1]:{world.sink.port}" '
                     "keep_provider_fields: true }")
    fields = f"{BATCH}\r\nX-Mailgun-Drop-Message: yes\r\nX-Mailgun-Tag: one"
    for address, more, client in (("stranger@ours.test", [], {"user": None}), ("next@relay.test", [], {}),
                                  ("forwarded@people.test", ["X-Mailgun-Sid: WyIxIl0="], {})):
        expect_equal(submit(world, address, fields, *more, **client), "", address)
        expect(fields.encode() in world.wait_for(address)[0].content, f"the fields for {address}")
        expect(not reports.wait_event(world, "delivered", address).get("tags"), f"tags for {address}")


def listmonk_learns_its_campaign(world):
    with reports.Receiver() as listmonk:
        world.node.cli("webhook", "add", "lists", listmonk.url, "--format", "listmonk", input_text="api:token")
        for name, more in (("plain", []), ("bulk", ["X-Holdfast-Stream: news"]), ("own", ["X-Holdfast-Campaign: own"])):
            submit(world, f"reject-{name}@people.test", f"X-Listmonk-Campaign: {UUID}", *more)

        def posts():
            return {(one["meta"]["stream"], one.get("campaign_uuid"), bool(one["meta"]["mailing"]))
                    for one in (json.loads(post.body) for post in listmonk.taken())}
        wait_until(lambda: len(posts()) == 3, SECONDS, lambda: f"three bounces: {posts()}")
        expect_equal(posts(), {("", UUID, False), ("news", UUID, True), ("bulk", None, True)}, "the posts")


def main():
    counter = cases.from_arguments(__doc__)
    with World(policy=POLICY) as world:
        for case in (labels_reach_events_and_not_recipients, a_mailing_takes_its_labels, refusals_name_the_field,
                     a_dropped_message_is_not_delivered, scheduled_mail_waits_and_has_that_date,
                     a_password_reset_passes_an_unsubscribe, fields_for_others_are_left_alone,
                     listmonk_learns_its_campaign):
            counter.run(case.__name__.replace("_", " "), case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
