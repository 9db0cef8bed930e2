"""Received names the client's confirmed reverse DNS name, as a private Postfix does, in a network namespace.

In the tier `all`, SpamAssassin scores the same message behind both.
"""

import email.utils
import ipaddress
import os
import re
import smtplib
import subprocess
import sys
import tempfile
import time

import cases
import dns_responder
import harness
import netns
import postfix
import unpacked
from cases import Tier, expect, expect_equal, wait_until
from dns_responder import A, AAAA, PTR, SERVFAIL, Answer

SECONDS = 60
HELO = "out.far.test"
CONFIRMED, FORGED, NAMELESS, BROKEN, SILENT, OWN, OWN_SILENT = (f"203.0.113.{n}" for n in range(9, 16))
CONFIRMED_V6 = "2001:db8::9"
POLICY = f'relay_domains {{ domain: "shop.test" }} trusted_networks: ["{OWN}", "{OWN_SILENT}"]'
# Each resolves to its client's address.
ODD_NAMES = {f"203.0.113.{100 + n}": name for n, name in enumerate((
    "a) by evil (.test", "a\r\nbcc: b@evil.test", "a;b.test", "10.0.0.1", "[10.0.0.1]", "a\0b.test"))}


def pointer(address):
    return ipaddress.ip_address(address).reverse_pointer


ZONE = {**{pointer(one): Answer(((PTR, HELO),)) for one in (CONFIRMED, CONFIRMED_V6, FORGED)},
        HELO: Answer(((A, CONFIRMED), (AAAA, CONFIRMED_V6))),
        pointer(OWN): Answer(((PTR, "app.corp.test"),)), "app.corp.test": Answer(((A, OWN),)),
        pointer(BROKEN): Answer(rcode=SERVFAIL),
        pointer(SILENT): Answer(silent=True), pointer(OWN_SILENT): Answer(silent=True),
        **{pointer(one): Answer(((PTR, name),)) for one, name in ODD_NAMES.items()},
        **{name: Answer(((A, one),)) for one, name in ODD_NAMES.items()}}


def connect(port, client):
    return smtplib.SMTP("::1" if ":" in client else "127.0.0.1", port, HELO, SECONDS, (client, 0))


def new_message():
    identity = email.utils.make_msgid(domain="far.test")
    return identity, (f"From: Anna <anna@far.test>\r\nTo: ben@shop.test\r\nDate: {email.utils.formatdate()}\r\n"
                      f"Message-ID: {identity}\r\nSubject: Lunch\r\n\r\nShall we meet at noon?\r\n")


def arrived(sink, identity):
    return wait_until(lambda: [one.content for one in sink.records() if identity.encode() in one.content],
                      SECONDS, f"{identity} arrives")[0].decode()


def relay(sink, port, client):
    identity, text = new_message()
    with connect(port, client) as session:
        session.sendmail("anna@far.test", ["ben@shop.test"], text)
    return arrived(sink, identity)


def first_line(message):
    return message.partition("\r\n")[0]


def names_what_postfix_names(node, old, sink):
    for client, name in ((CONFIRMED, f"{HELO} "), (OWN, "app.corp.test "), (FORGED, ""), (NAMELESS, ""), (BROKEN, "")):
        expected = f"Received: from {HELO} ({name}[{client}])"
        expect_equal(first_line(relay(sink, old.port, client)).replace("(unknown ", "("), expected, "Postfix")
        for connection in ("first", "second"):
            expect_equal(first_line(relay(sink, node.smtp_port, client)), expected, f"the {connection} connection")
    expect(f"client_name={HELO}" in node.log_text(), node.log_tail())


def names_an_ipv6_client(port, sink):
    expect_equal(first_line(relay(sink, port, CONFIRMED_V6)),
                 f"Received: from {HELO} ({HELO} [IPv6:{CONFIRMED_V6}])", "the field")


def a_name_stays_text(node, sink):
    for client, name in ODD_NAMES.items():
        message = relay(sink, node.smtp_port, client)
        expect_equal(first_line(message), f"Received: from {HELO} ([{client}])", repr(name))
        expect("evil" not in message, message)


def only_data_waits_for_silent_dns(node, sink):
    """With a deadline of seconds, against the resolver's twenty."""
    waits = []
    for client in (SILENT, SILENT, OWN_SILENT):
        identity, text = new_message()
        begin = time.monotonic()
        with connect(node.smtp_port, client) as session:
            session.ehlo()
            expect_equal([session.mail("anna@far.test")[0], session.rcpt("ben@shop.test")[0]], [250, 250], "envelope")
            before = time.monotonic() - begin
            expect_equal(session.docmd("DATA")[0], 354, "DATA")
            waits.append((before, time.monotonic() - begin))
            session.send(f"{text}.\r\n")
            expect_equal(session.getreply()[0], 250, "the message")
        expect_equal(first_line(arrived(sink, identity)), f"Received: from {HELO} ([{client}])", "the field")
    (envelope, first), (_, second), (_, own) = waits
    expect(envelope < 1.9 < first < 8 and second < 1.9 and own < 1.9, f"seconds until RCPT and DATA: {waits}")
    return f"354 after {first:.2f} s, {second:.2f} s on the next connection, {own:.2f} s for a trusted client"


def spam_status(message):
    """(score, rules) at a primary that knows the relay, 192.0.2.10, as its backup MX."""
    root = unpacked.find("holdfast-unpacked/spamassassin")
    trace = ("Received: from relay.shop.test (relay.shop.test [192.0.2.10])\r\n"
             f"\tby mail.shop.test (Postfix) with ESMTP id 4A1B2C3D4E; {email.utils.formatdate()}\r\n")
    with tempfile.TemporaryDirectory() as home:
        done = subprocess.run(
            ["perl", "-T", f"-I{root}/usr/share/perl5", f"{root}/usr/bin/spamassassin", "--local", "--nocreate-prefs",
             f"--configpath={root}/usr/share/spamassassin", f"--siteconfigpath={root}/etc/spamassassin",
             "--cf=trusted_networks 192.0.2.10", "--cf=internal_networks 192.0.2.10", "--cf=use_bayes 0",
             "--cf=report_safe 0"],
            input=trace + message, capture_output=True, text=True, timeout=300, check=False,
            env={"PATH": os.defpath, "HOME": home})
    status = re.sub(r"\s+", " ", email.message_from_string(done.stdout).get("X-Spam-Status", "")).replace(", ", ",")
    found = re.search(r"score=(\S+).* tests=(\S+)", status)
    expect(found, done.stdout + done.stderr)
    return found[1], found[2].split(",")


def spamassassin_scores_the_same(node, old, sink):
    scores = []
    for client in (CONFIRMED, FORGED, NAMELESS):
        score, rules = spam_status(relay(sink, node.smtp_port, client))
        expect_equal((score, rules), spam_status(relay(sink, old.port, client)), f"{client}: Holdfast and Postfix")
        expect_equal("RDNS_NONE" in rules, client != CONFIRMED, f"{client}: RDNS_NONE among {rules}")
        scores.append(f"{client} {score} {','.join(rules)}")
    return "; ".join(scores)


def main():
    netns.require()
    counter = cases.from_arguments(__doc__)
    for command in ("link set lo up", "route add local 0.0.0.0/0 dev lo", f"address add {CONFIRMED_V6} dev lo nodad"):
        subprocess.run(["ip", *command.split()], check=True)
    with tempfile.NamedTemporaryFile("w") as conf:
        conf.write("nameserver 127.0.0.1\n")
        conf.flush()
        os.chmod(conf.name, 0o644)
        subprocess.run(["mount", "--bind", conf.name, os.path.realpath("/etc/resolv.conf")], check=True)
    port_v6 = harness.free_port()
    with dns_responder.Responder(ZONE, port=53), harness.node_with_sink(
            listener_extra="roles: MX", node_extra=f'listeners {{ address: "[::1]:{port_v6}" roles: MX }}',
            policy_extra=POLICY) as (node, sink), \
            postfix.Postfix(sink.port, "relay_domains = shop.test\n") as old:
        counter.run("Received names what Postfix names", names_what_postfix_names, node, old, sink)
        counter.run("it names an IPv6 client", names_an_ipv6_client, port_v6, sink)
        counter.run("a name from DNS stays text", a_name_stays_text, node, sink)
        counter.run("only DATA waits for silent DNS, and briefly", only_data_waits_for_silent_dns, node, sink)
        counter.run("SpamAssassin scores the same behind both", spamassassin_scores_the_same, node, old, sink,
                    tier=Tier.ALL)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
