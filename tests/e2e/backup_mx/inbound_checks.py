"""Inbound checks on three nodes, with the policy of docs/guides/inbound-checks.md, in a network namespace."""

import ipaddress
import smtplib
import sys

import bulk_world
import cases
import guide
import harness
import installed_world
import netns
from cases import expect, expect_equal, wait_until
from dns_responder import A, AAAA, MX, PTR, SERVFAIL, TXT, Answer

GUIDE = harness.ROOT / "docs/guides/inbound-checks.md"
BASE = 'relay_domains { domain: "example.com" recipients: ["anna", "all"] }\n'
RECORDING = guide.block(GUIDE, "record_only")
LISTS = guide.block(GUIDE, "ALLOW")
POLICY = BASE + LISTS + RECORDING.replace("record_only: true", "")
GOOD, NAMELESS, BROKEN, PARTNER, FORGER = (f"10.0.0.{number}" for number in range(1, 6))
OK, DENIED, NO_DNS = "250 2.1.5", "550 5.7.1", "451 4.4.3"


def reverse(address):
    return ipaddress.ip_address(address).reverse_pointer


ZONE = {
    **{reverse(one): Answer(((PTR, "mx.good.test"),)) for one in (GOOD, "203.0.113.7")},
    **{reverse(one): Answer(((PTR, "mx.partner.example"),)) for one in (PARTNER, FORGER)},
    **{reverse(one).replace("in-addr.arpa", "bl.test"): Answer(((A, "127.0.0.2"),)) for one in (GOOD, PARTNER, BROKEN)},
    reverse(BROKEN): Answer(rcode=SERVFAIL), "broken.test": Answer(rcode=SERVFAIL), "silent.test": Answer(silent=True),
    "mx.good.test": Answer(((A, GOOD),)), "mx.partner.example": Answer(((A, PARTNER),)),
    "good.test": Answer(((MX, "10 mx.good.test"),)), "six.test": Answer(((AAAA, "2001:db8::1"),)),
    "null.test": Answer(((MX, "0 ."),)), "text.test": Answer(((TXT, "x"),)),
}


def ask(node, expected, client=GOOD, helo="mx.good.test", sender="a@good.test", to="anna@example.com"):
    with smtplib.SMTP(node.address, node.smtp_port, helo, 60, (client, 0)) as session:
        session.ehlo()
        session.docmd(f"MAIL FROM:<{sender}>")
        code, text = session.rcpt(to)
    expect(f"{code} {text.decode()}".startswith(expected), f"{client} {helo} {sender} {to}: {code} {text}")


def matches(node, check, result):
    return node.metric(f'holdfast_inbound_check_matches_total{{check="{check}",result="{result}"}}')


def nothing_is_checked_by_default(world):
    ask(world.node, OK, NAMELESS, "pc", "a@nowhere.test")
    expect_equal({"pc", "nowhere.test"} & set(world.dns.asked()), set(), "lookups")


def recording_refuses_nothing(world):
    world.set_policy(BASE + LISTS.replace(" }", " record_only: true }") + RECORDING)
    ask(world.node, OK, "203.0.113.9", "pc", "a@spam.example", "all@example.com")
    ask(world.node, OK, sender="a@broken.test")
    for check in ("networks", "senders", "internal", "helo", "sender", "rdns"):
        expect_equal(matches(world.node, check, "recorded"), 1, check)
    expect_equal(matches(world.node, "sender", "dns_failure"), 1, "failed lookups")
    line = "event=inbound_check_recorded node=1 check=rdns client=203.0.113.9 helo=pc from=a@spam.example"
    wait_until(lambda: line in world.node.said(), 30, world.node.log_tail)


def every_node_enforces_the_requirements(world):
    world.set_policy(POLICY)
    for node in world.nodes:
        ask(node, DENIED, helo="pc")
        ask(node, "550 5.7.25", NAMELESS)
        ask(node, "550 5.7.27", sender="a@null.test")
        for sender in ("a@nowhere.test", "a@text.test", "a@localhost"):
            ask(node, "550 5.1.8", sender=sender)
        for sender in ("", "a@six.test", "a@mx.good.test"):
            ask(node, OK, helo="[10.0.0.1]", sender=sender)
        expect_equal(node.metric('holdfast_refused_total{reason="not_allowed"}'), 6, "refusals")


def postmaster_and_own_clients_are_exempt(world):
    world.set_policy(POLICY)
    ask(world.node, OK, NAMELESS, "pc", to="Postmaster@example.com")
    ask(world.node, OK, installed_world.TRUSTED, "pc", "a@spam.example")
    with world.smtp(source="203.0.113.9") as client:
        client.sendmail("offers@shop.example", ["all@example.com"], "From: offers@shop.example\r\n\r\nHello.\r\n")


def lists_block_and_allow_but_never_permit_relaying(world):
    world.set_policy(POLICY)
    node = world.node
    ask(node, f"{DENIED} Access denied (check networks)", "203.0.113.9")
    ask(node, OK, "203.0.113.7")
    for sender in ("a@SPAM.example", "a@x.y.spam.example", '"Offers+1"@shop.example'):
        ask(node, DENIED, sender=sender)
    ask(node, f"{DENIED} This list is internal", to="all+x@example.com")
    ask(node, DENIED, FORGER, "pc")
    for client in ("192.0.2.1", PARTNER):
        ask(node, OK, client, "pc", "a@spam.example")
        ask(node, f"{DENIED} Relaying denied", client, to="a@good.test")
        ask(node, "550 5.1.1", client, to="nobody@example.com")


def a_hosted_domain_has_its_own_delimiter(world):
    world.set_policy('domain_profiles { name: "default" recipient_delimiter: "-" }\n'
                     'inbound_checks { name: "internal" recipients: "all@" }')
    world.node.cli("hosted", "add", "--no-check", "hosted.test", "--primary", f"[127.0.0.1]:{world.sink.port}")
    ask(world.node, OK, to="anna-x@hosted.test")
    ask(world.node, f"{DENIED} Access denied", to="all-x@hosted.test")


def an_allow_list_can_skip_dns_blocklists(world):
    blocklist = 'blocklists { name: "bl" zone: "bl.test" timeout: "20s" }\n'
    world.set_policy(BASE + blocklist + LISTS)
    ask(world.node, "554", PARTNER)
    world.set_policy(BASE + blocklist + LISTS.replace("ALLOW", "ALLOW skip_blocklists: true"))
    for client, reply in ((PARTNER, OK), (GOOD, "554"), (BROKEN, NO_DNS)):
        ask(world.node, reply, client)


def smtputf8_can_be_turned_off(world):
    world.set_policy(BASE + "inbound { smtputf8: false }")
    with world.smtp(user=None) as client:
        expect(not client.has_extn("smtputf8"), "it is offered")
        expect_equal(client.docmd("MAIL FROM:<a@good.test> SMTPUTF8")[0], 555, "MAIL")
    answer = world.request("POST", "/v1/messages",
                           {"from": bulk_world.SENDER, "to": ["jörg@people.test"], "subject": "x", "text": "y"})
    expect(answer.status < 300, answer.body)


def a_dns_failure_gives_451(world):
    world.set_policy(POLICY)
    ask(world.node, NO_DNS, BROKEN)
    ask(world.node, NO_DNS, BROKEN, sender="a@spam.example")  # It may be a partner.
    ask(world.node, NO_DNS, sender="a@broken.test")
    ask(world.node, NO_DNS, sender="a@silent.test")


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    with installed_world.World(3, BASE, "backup-mx", "customer.test") as world:
        world.site.add_clients(GOOD, NAMELESS, BROKEN, PARTNER, FORGER, "192.0.2.1", "203.0.113.7", "203.0.113.9")
        world.zone.update(ZONE)
        for case in (nothing_is_checked_by_default, recording_refuses_nothing, every_node_enforces_the_requirements,
                     postmaster_and_own_clients_are_exempt, lists_block_and_allow_but_never_permit_relaying,
                     a_hosted_domain_has_its_own_delimiter, an_allow_list_can_skip_dns_blocklists,
                     smtputf8_can_be_turned_off, a_dns_failure_gives_451):
            counter.run(case.__name__.replace("_", " "), case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
