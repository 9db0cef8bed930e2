"""Address rewriting as in docs/guides/rules.md. Python's email package judges the fields that Holdfast writes."""

import email
import email.policy
import itertools
import os
import random
import smtplib
import subprocess
import sys

import dkim

import cases
import guide
import harness
import netns
import scripted_smtp
from bulk_world import SECONDS, SENDER
from cases import expect, expect_equal, wait_until
from installed_world import TRUSTED, World

RECIPE = guide.block(harness.ROOT / "docs/guides/rules.md", '"masquerade"')
OWN, NEIGHBOUR, UNTRUSTED = "192.0.2.10", "192.0.2.11", netns.HUB  # In the test's own network namespace.
HOST, RELAY = "relay1.shop.example", "relay@shop.example"
COMMON = 'trusted_networks: "192.0.2.0/24" relay_domains { domain: "in.example" }\n'
REST = "Date: Thu, 31 Dec 2026 10:00:00 +0000\r\nsubject:\t odd \r\n  fold\r\n"
# As written, and the name that is meant.
FORMS = [("{}", ""), ("<{}>", ""), ("{} (Cron (daily))", ""), ('"(Cron Daemon)" <{}>', "(Cron Daemon)"),
         ("Anacron <{}>", "Anacron"), ("Berg, Bo <{}>", "Berg, Bo"), ("p@lan.example <{}>", "p@lan.example"),
         ("J. Doe\r\n\t<{}>", "J. Doe"), (r'"A \"B\"" <{}>', 'A "B"'), ("=?utf-8?q?B=C3=BCro?= <{}>", "Büro"),
         ("Müller, Jörg <{}>", "Müller, Jörg"), ("[UPS]: low <{}>", "[UPS]: low"), ("Open <{}", "Open"),
         ("<@route.example:{}>", ""), ("{};", ""), ("{} (open", "")]
NUMBERS = itertools.count()
Mailboxes = list[tuple[str, str]]


def relay(world: World, headers: list[str], sender: str = SENDER, source: str = TRUSTED) -> list:
    """Sends one message for each header, and returns the sink's records."""
    recipients = [f"n{next(NUMBERS)}@in.example" for _ in headers]
    with world.smtp(None, source=source) as client:
        for header, recipient in zip(headers, recipients):
            client.sendmail(sender, recipient, f"{header}\r\n{REST}\r\nTo: root\r\n".encode())
    records = [world.wait_for(recipient)[0] for recipient in recipients]
    for one in records:
        expect(REST.encode() in one.content and one.content.endswith(b"\r\n\r\nTo: root\r\n"), one.content)
    return records


def mailboxes(content: bytes, name: str) -> Mailboxes:
    fields = email.message_from_bytes(content, policy=email.policy.default).get_all(name, [])
    expect(not any(field.defects for field in fields), f"{name} is malformed: {content!r}")
    return [(one.display_name, one.addr_spec) for field in fields for one in field.addresses]


def expect_fields(content: bytes, **wanted: Mailboxes) -> None:
    expect_equal({name: mailboxes(content, name.replace("_", "-")) for name in wanted}, wanted, repr(content))


def each_address_is_matched_on_its_own(world: World) -> None:
    world.set_policy(COMMON + RECIPE)
    inner = "www@web1.shop.example"
    got, = relay(world, [f"From:  billing@shop.example\r\nReply-To: W <{inner}>\r\nTo: a@far.example, {inner}"], inner)
    expect(got.sender == "www@shop.example" and b"\nFrom:  billing@shop.example\r" in got.content, got)
    expect_fields(got.content, reply_to=[("W", got.sender)], to=[("", "a@far.example"), ("", got.sender)])
    hidden, form, cron = relay(world, [f"From: {inner}", "From: Pat <pat@free.example>", "From: root@nas.lan (Cron)"])
    expect_fields(hidden.content, From=[("", "www@shop.example")], reply_to=[])
    expect_fields(form.content, From=[("Pat", RELAY)], reply_to=[("Pat", "pat@free.example")])
    expect_fields(cron.content, From=[("Alerts", RELAY)], reply_to=[])
    expect_fields(relay(world, ["X-No: From"], "root@nas.lan")[0].content, From=[("Alerts", RELAY)])
    expect_equal(form.sender, SENDER, "MAIL FROM")
    wait_until(lambda: "forms" in world.node.cli("trace", "--to", form.recipients[0], check=False).stdout, SECONDS,
               "the trace names the rule", poll=0.2)
    explained = " ".join(world.node.cli("explain", "a@far.example", "--from", inner).stdout.split())
    expect("in MAIL FROM, From, Sender, Reply-To to @shop.example" in explained, explained)


def odd_forms_keep_their_name_and_address(world: World) -> None:
    whole = 'rules { name: "r" rewrite_sender: "@shop.example" }'
    for rules, old, new in ((RECIPE, "bo@lan.example", RELAY), (RECIPE, "bo", "bo@shop.example"),
                            (whole, "bo@lan.example", "bo@shop.example"), (whole, "bo", "bo@shop.example"),
                            ("", "bo", f"bo@{HOST}")):
        world.set_policy(COMMON + rules)
        for (form, name), got in zip(FORMS, relay(world, [f"From: {form.format(old)}" for form, _ in FORMS])):
            if not rules and "@" in form:
                expect(f"From: {form.format(old)}\r\n".encode() in got.content, "an ambiguous author stays")
                continue
            if rules == whole and old == "bo" and form in ("{}", "{};", "{} (open"):
                name = form.format(old)  # Such a rule takes text without an address for a name.
            expect_fields(got.content, From=[(name, new)], reply_to=[(name, old)] if "@" in old else [])


def any_field_is_unchanged_or_well_formed(world: World) -> None:
    draw = random.Random(86)
    parts = [*'@<>"\\(),:;.[] ', "bo", "\r\n x", '"B, o"', "(c)", *[f" a@{HOST}", f"<b@{HOST}>", ", c@far.example"] * 3]
    values = ["".join(draw.choices(parts, k=draw.randint(1, 7))) for _ in range(300)]
    world.set_policy(COMMON + RECIPE)
    changed = 0
    for value, got in zip(values, relay(world, [f"From: {value}\r\nCc: {value}" for value in values])):
        mailboxes(got.content, "Reply-To")
        for name in ("From", "Cc"):
            if f"\n{name}: {value}\r\n".encode() not in got.content:
                expect(mailboxes(got.content, name), got.content)
                changed += 1
    expect(changed > len(values), f"only {changed} fields were written")


def signed_fields_and_untrusted_mail_are_not_repaired(world: World) -> None:
    keys = world.add_dkim()
    signed = f"DKIM-Signature: d=client.example; h=From:To:X-Mailer\r\nFrom: {SENDER}\r\nTo: root\r\nX-Mailer: x\r\n"
    world.set_policy(COMMON)
    expect(f"{signed}Cc: root@{HOST}\r\n".encode() in relay(world, [signed + "Cc: root"])[0].content, "only Cc changes")
    world.set_policy(COMMON + RECIPE + 'rules { name: "r" remove_headers: "X-Mailer" }')
    content = relay(world, [signed + "Cc: root"])[0].content
    expect(b"client.example" not in content, content)
    expect(dkim.verify(content, dnsfunc=lambda name, **_: keys[name.decode().rstrip(".")].encode()), "our signature")
    header = f"From: root (Cron)\r\nTo: root, a@{HOST}\r\nX-Mailer: x\r\nCc: root"
    expect(f"{header}\r\n".encode() in relay(world, [header], source=UNTRUSTED)[0].content, "untrusted mail stays")


def the_apis_and_mailings_follow_the_same_rules(world: World) -> None:
    world.set_policy(COMMON + RECIPE)
    mail = {"from": "Web <root@nas.lan>", "reply_to": "desk@pc.shop.example", "subject": "x", "text": "y"}
    for way, more in (("messages", {"to": ["messages@pc.shop.example"]}),
                      ("mailings", {"recipients": [{"email": "mailings@pc.shop.example"}]})):
        answer = world.request("POST", f"/v1/{way}", {**mail, **more})
        expect(answer.status < 300, answer.body)
        got = world.wait_for(f"{way}@pc.shop.example")[0]
        expect_equal(got.sender, RELAY, "MAIL FROM")
        expect_fields(got.content, From=[("Alerts", RELAY)], reply_to=[("", "desk@shop.example")],
                      to=[("", f"{way}@shop.example")])


def a_rewrite_lets_no_other_sender_or_huge_header_pass(world: World) -> None:
    world.set_policy(COMMON + RECIPE.splitlines()[1])
    for header, code in ((f"From: a@{HOST}, x@bank.example", 553), ('From: "x@bank.example"', 553),
                         (f"From: x@bank.example <{SENDER}>", 553), ("To: " + ("a," * 400 + "\r\n ") * 200 + "a", 552)):
        with world.smtp() as client:
            client.mail(SENDER)
            client.rcpt("a@far.example")
            expect_equal(client.data(f"{header}\r\n\r\nx\r\n")[0], code, header[:60])


def a_header_within_the_limit_passes_the_edits_of_earlier_releases(world: World) -> None:
    names = "To: " + ("a," * 400 + "\r\n ") * 200 + "a"
    world.set_policy(COMMON)
    expect(names.encode() in relay(world, [names])[0].content, "the names are too many for a domain, and have changed")
    world.set_policy(COMMON + f'rules {{ name: "r" rewrite_sender: "{RELAY}" }}')
    author = "From: a@b.c\r\n"
    filler = "X-A: " + ("a" * 61 + "\r\n ") * ((1 << 14) - 3) + "a"
    filler += "a" * ((1 << 20) - len(f"{author}{filler}\r\n{REST}\r\n"))
    expect_fields(relay(world, [author + filler])[0].content, From=[("", RELAY)])


def policy_check_names_the_rules_of_an_old_import(world: World) -> None:
    path = world.folder / "old.textproto"
    for more in ("", 'rewrite_in: "From"'):
        path.write_text(f'postmaster_address: "{RELAY}"\n'
                        f'rules {{ name: "smtp_generic_maps_2" senders: "pc.lan" rewrite_sender: "{RELAY}" {more} }}')
        result = world.node.cli("policy", "check", str(path))
        expect_equal("smtp_generic_maps_2;" in result.stdout + result.stderr, not more, str(result))


def local_sendmail_matches_loopback(world: World) -> None:
    world.set_policy(COMMON + 'rules { name: "r" clients: ["127.0.0.0/8", "::1"] redirect_to: "ops@shop.example" }')
    socket, settings = world.folder / "sendmail.sock", world.folder / "sendmail.conf"
    settings.write_text(f'node: "{OWN}:25"')
    signed = b"DKIM-Signature: h=from:to\r\nTo: root\r\n"
    with subprocess.Popen([harness.find_binary("ops/sendmail/mail-keeper"), "--outbox", world.folder / "outbox",
                           "--settings", settings, "--node-file", world.node.config, "--socket", socket],
                          stderr=subprocess.DEVNULL) as spooler:
        try:
            wait_until(lambda: cases.is_listening(socket), SECONDS, "the spooler")
            subprocess.run([harness.find_binary("ops/sendmail/sendmail"), "jane@far.example"], check=True,
                           input=signed + b"Cc: root\r\n\r\nx\r\n",
                           env={**os.environ, "HOLDFAST_SENDMAIL_SOCKET": str(socket)})
            content = world.wait_for("ops@shop.example")[0].content
            expect(OWN.encode() in content and signed + b"Cc: root@" in content, content)
        finally:
            spooler.terminate()
    with smtplib.SMTP(OWN, 25, "client.test", SECONDS, (NEIGHBOUR, 0)) as client:
        client.sendmail(SENDER, "john@far.example", "x")
    world.wait_for("john@far.example")


def the_primary_does_not_verify_an_address_with_its_own_route(world: World) -> None:
    with scripted_smtp.Host(answers={"RCPT": lambda _: "550 5.1.1 No such user"}) as primary, \
            scripted_smtp.Host() as helpdesk:
        world.set_policy(COMMON + f'routes {{ destination: "tickets@hosted.example" next_hop: "{helpdesk.hop}" }}')
        world.node.cli("hosted", "add", "--no-check", "hosted.example", "--primary", primary.hop, "--profile", "backup")
        with world.smtp(None, source=UNTRUSTED) as client:
            refused = client.sendmail("a@far.example", ["tickets@hosted.example", "nobody@hosted.example"], "x")
        expect_equal(list(refused), ["nobody@hosted.example"], "refused")
        wait_until(helpdesk.delivered, SECONDS, "the ticket")


def main() -> int:
    counter = cases.from_arguments(__doc__)
    netns.require()
    with World(role="smarthost") as world:
        world.site.add_clients(OWN, NEIGHBOUR)
        for case in (each_address_is_matched_on_its_own, odd_forms_keep_their_name_and_address,
                     any_field_is_unchanged_or_well_formed, signed_fields_and_untrusted_mail_are_not_repaired,
                     the_apis_and_mailings_follow_the_same_rules, a_rewrite_lets_no_other_sender_or_huge_header_pass,
                     a_header_within_the_limit_passes_the_edits_of_earlier_releases,
                     policy_check_names_the_rules_of_an_old_import, local_sendmail_matches_loopback,
                     the_primary_does_not_verify_an_address_with_its_own_route):
            counter.run(case.__name__.replace("_", " "), case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
