"""Which mail a manual suppression, an opt-out and the pause of a sender stop: docs/guides/suppression.md."""
import contextlib
import itertools
import re
import sys
import urllib.parse

import bulk_world
import cases
import mailings
from bulk_world import SECONDS, SENDER, TRUSTED
from cases import expect, expect_equal, wait_until

POLICY = """recipient_delimiter: "+-"
relay_domains { domain: "ours.test" }
streams { name: "bulk" unsubscribe_url: "https://mail.shop.example" }
streams { name: "orders" }
suppressions { address: "jane@listed.test" }
"""
FORM = {"Content-Type": "application/x-www-form-urlencoded"}
NUMBERS = itertools.count()


class Level7World(bulk_world.World):
    def add_api(self, node):
        node.program = "node/holdfastd_previous"
        super().add_api(node)


def end_of(world, queue_id):
    pattern = f"event=(delivered|bounced|suppressed) .*{queue_id}"
    return wait_until(lambda: re.search(pattern, world.node.said()), SECONDS, pattern)[1]


def submit(world, to, user="shop", source="", sender=SENDER, fields=""):
    with world.smtp(user, source=source) as client:
        client.mail(sender)
        expect_equal(client.rcpt(to)[0], 250, "RCPT")
        code, text = client.data(f"{fields}From: {sender or SENDER}\r\nSubject: Hello\r\n\r\nHello.\r\n")
    expect_equal(code, 250, text)
    return re.search(r"\b[0-9A-Z]{16}\b", text.decode())[0]


def smtp(world, to, **options):
    return end_of(world, submit(world, to, **options))


def mailgun(world, to, text, fields=None, key=None):
    """Returns the id of the message or mailing."""
    form = {"from": SENDER, "to": to, "subject": "Hello", "text": text, **(fields or {})}
    answer = world.request("POST", "/v3/d/messages", urllib.parse.urlencode(form).encode(), key, headers=FORM)
    expect_equal(answer.status, 200, answer.body)
    return answer.json()["id"][1:17]


def end_of_mailing(world, mailing):
    """The outcome of its only recipient."""
    def ended():
        counts = mailings.status(world.node, mailing)["counts"]
        return next((name for name in ("delivered", "suppressed", "bounced") if counts[name]), None)

    return wait_until(ended, SECONDS, f"the end of {mailing}", poll=0.1)


def mailing(world, to, *flags):
    answer = mailings.send(world, f"email\n{to}\n", f"Issue {next(NUMBERS)}", "--no-summary", "--no-wait", *flags)
    return end_of_mailing(world, answer["mailing"]["id"])


def unsubscribe(world, address):
    content = world.wait_for(address)[-1].content.replace(b"=\r\n", b"")
    link = re.search(rb"/unsubscribe/\w+", content)[0].decode()
    expect_equal(world.request("POST", link, b"List-Unsubscribe=One-Click", "", headers=FORM).status, 200, link)
    wait_until(lambda: world.node.cli_json("suppression", "show", address).get("entries"), SECONDS, "the row", poll=0.1)


def a_manual_row_stops_mail_outside_streams(world):
    said = world.node.cli("suppression", "add", "jane@far.test").stdout
    expect_equal([smtp(world, "jane@far.test"), smtp(world, "jane@far.test", user=None, source=TRUSTED)],
                 ["suppressed"] * 2, "the mail of a user and of a trusted client")
    expect_equal(said, "jane@far.test is now suppressed for everybody\n", "the answer")
    expect("suppressed: manual" in world.node.cli("explain", "jane@far.test", check=False).stdout, "explain")
    world.request("POST", "/v1/suppressions", {"suppressions": [{"address": "own@far.test"}]})
    expect_equal([smtp(world, "own@far.test"), smtp(world, "own@far.test", user="twin")], ["suppressed", "delivered"],
                 "the mail of the row's user and of another")
    world.node.cli("suppression", "add", "orders@far.test", "--stream", "orders")
    expect_equal(smtp(world, "orders@far.test"), "delivered", "a row for one stream")


def a_manual_row_stops_no_dsn_and_no_incoming_mail(world):
    for address in ("ann@ours.test", "bounces@shop.example"):
        world.node.cli("suppression", "add", address)
    expect_equal(smtp(world, "ann@ours.test", user=None, sender="jo@far.test"), "delivered", "incoming mail")
    expect_equal(smtp(world, "ann@ours.test", sender=""), "delivered", "a client's DSN")
    expect_equal(smtp(world, "reject@far.test", sender="bounces@shop.example"), "bounced", "a message")
    expect_equal(world.wait_for("bounces@shop.example")[0].sender, "", "the sender of its DSN")


def an_import_needs_a_cause_and_an_export_keeps_the_scope(world):
    done = world.node.cli("suppression", "import", "-", input_text="new@import.test\n", check=False)
    expect(done.returncode == 2 and "--cause" in done.stderr, done.stdout + done.stderr)
    earlier = ("address,hash,owner,stream,reason,since,until,note,forgotten,only_stream\n"
               "old@import.test,,*,,manual,2025-01-02T03:04:05Z,,,,\n")
    world.node.cli("suppression", "import", "-", input_text=earlier)
    world.node.cli("suppression", "import", "-", "--cause", "manual", input_text="new@import.test\n")
    exported = world.node.cli("suppression", "export", "--domain", "import.test").stdout
    world.node.cli("suppression", "import", "-", input_text=exported.replace("@import.test", "@copy.test"))
    for domain in ("import.test", "copy.test"):
        expect_equal([smtp(world, f"{name}@{domain}") for name in ("new", "old")], ["suppressed", "delivered"], domain)
    expect_equal(smtp(world, "old@import.test", fields="X-Holdfast-Stream: orders\r\n"), "suppressed", "in a stream")
    world.node.cli("suppression", "import", "-", "--cause", "manual", input_text=earlier)
    expect_equal(smtp(world, "old@import.test"), "suppressed", "with an explicit cause")


def a_message_with_a_link_obeys_opt_outs(world):
    person, text = "jane@link.test", "Leave: %unsubscribe_url%"
    expect_equal(end_of(world, mailgun(world, person, text)), "delivered", "the first message")
    unsubscribe(world, person)
    orders = {"h:X-Holdfast-Stream": "orders"}
    for fields in ({}, orders):
        expect_equal(end_of(world, mailgun(world, person, text, fields)), "suppressed", f"with a link, {fields}")
        expect_equal(end_of(world, mailgun(world, person, "Reset", fields)), "delivered", f"a password reset, {fields}")
    expect_equal(end_of_mailing(world, mailgun(world, person, "Reset", {**orders, "recipient-variables": "{}"})),
                 "delivered", "a password reset with variables")
    expect_equal(smtp(world, person), "delivered", "a password reset by SMTP")


def an_opt_out_stops_queued_mail_with_a_link_or_its_field(world):
    person, field = "jane@queued.test", "List-Unsubscribe: <https://shop.example/u>\r\n"
    world.node.cli("destination", "pause", "queued.test", "--for", "1h")
    queued = [mailgun(world, person, "%unsubscribe_url%"), submit(world, person, fields=field),
              submit(world, person, fields=field + 'X-SMTPAPI: {"filters": {"bypass_list_management": '
                     '{"settings": {"enable": 1}}}}\r\n'), submit(world, person, user="twin", fields=field)]
    world.node.cli("suppression", "add", person, "--user", "shop", "--cause", "unsubscribe")
    world.node.cli("destination", "resume", "queued.test")
    expect_equal([end_of(world, one) for one in queued], ["suppressed", "suppressed", "delivered", "delivered"],
                 "a link, a field, a bypass, and another user's message")


def a_mailing_obeys_every_opt_out_from_its_sender(world):
    expect_equal(mailing(world, "jane@mailing.test", "--user", "shop"), "delivered", "the first mailing")
    unsubscribe(world, "jane@mailing.test")
    for flags in ((), ("--user", "twin"), ("--user", "shop", "--stream", "orders")):
        expect_equal(mailing(world, "jane@mailing.test", *flags), "suppressed", flags)
    world.node.cli("suppression", "add", "bo@mailing.test", "--trusted-clients", "--cause", "complaint")
    expect_equal(mailing(world, "bo@mailing.test", "--user", "shop"), "suppressed", "an opt-out without a user")


def an_opt_out_from_another_sender_stops_no_mailing(world):
    world.node.cli("user", "add", "elsewhere", "--senders", "@elsewhere.test")
    world.node.cli("suppression", "add", "a@others.test", "--user", "elsewhere", "--cause", "unsubscribe")
    expect_equal(mailing(world, "a@others.test"), "delivered", "its user may not send from this address")
    world.node.cli("user", "add", "anywhere")
    key = world.node.cli_json("user", "key", "add", "anywhere")["key"]
    mailgun(world, "b@others.test", "%unsubscribe_url%", {"from": "news@anywhere.test"}, key)
    unsubscribe(world, "b@others.test")
    expect_equal(mailing(world, "b@others.test", "--user", "shop"), "delivered", "the link of another domain")


def a_suppression_covers_extensions(world):
    world.node.cli("suppression", "add", "jane@table.test")
    for domain in ("listed.test", "table.test"):
        expect_equal([smtp(world, f"{name}@{domain}") for name in ("jane+shop", "jane-marie")],
                     ["suppressed", "delivered"], domain)
        expect(f"jane@{domain}" in world.node.cli("suppression", "show", f"jane+shop@{domain}").stdout, domain)


def the_pause_of_a_sender_covers_extensions(world):
    world.node.cli("destination", "pause", "--sender", "list@shop.example", "--for", "1h")
    held = [submit(world, "a@paused.test", sender=f"list{extension}@shop.example") for extension in ("+x", "-x")]
    expect_equal(smtp(world, "b@paused.test", sender="lists@shop.example"), "delivered", "another sender")
    expect_equal(len(world.arrived("a@paused.test")), 0, "messages that arrived during the pause")
    for queue_id in held:
        expect("list@shop.example" in world.node.cli("queue", "why", queue_id, check=False).stdout, "it is paused")
    world.node.cli("destination", "resume", "--sender", "list@shop.example")
    expect_equal([end_of(world, one) for one in held], ["delivered"] * 2, "after the pause")


@contextlib.contextmanager
def started(kind):
    with kind(policy=POLICY) as world:
        world.add_user("twin", senders=SENDER)
        yield world


def main():
    counter = cases.from_arguments(__doc__)
    at_level_7 = (a_manual_row_stops_mail_outside_streams, a_message_with_a_link_obeys_opt_outs,
                  a_mailing_obeys_every_opt_out_from_its_sender)
    with started(bulk_world.World) as world:
        for case in (*at_level_7, a_manual_row_stops_no_dsn_and_no_incoming_mail,
                     an_import_needs_a_cause_and_an_export_keeps_the_scope,
                     an_opt_out_stops_queued_mail_with_a_link_or_its_field,
                     an_opt_out_from_another_sender_stops_no_mailing, a_suppression_covers_extensions,
                     the_pause_of_a_sender_covers_extensions):
            counter.run(case.__name__.replace("_", " "), case, world)
    with started(Level7World) as world:
        for case in at_level_7:
            counter.run(f"{case.__name__.replace('_', ' ')}, at feature level 7", case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
