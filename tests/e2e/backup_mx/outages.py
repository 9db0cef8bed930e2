"""Outages of a primary: warnings, quotas, the gentle return, the guard against an empty primary, and ETRN.

  ops/dev run tests/e2e/backup_mx/outages.py [--only NAME] [--messages N]

Retries are an hour apart unless a case says otherwise, so mail arrives only if the return makes it due.
"""

import concurrent.futures
import email
import os
import re
import shlex
import sys
import tempfile

import cases
import harness
import sink
import tools
import unpacked
from cases import expect, expect_equal
from hosted_world import DOMAIN, SECONDS, SENDER, World, message

SECOND = "second.test"
CONTACT = "admin@outside.test"
USERS = [f"user{number}@{domain}" for number in range(15) for domain in (DOMAIN, SECOND)]
# With ALWAYS, each final refusal would show as a bounce at the sink `outside`.
QUICK = 'dsn: ALWAYS down_after: "2s" probe_interval: "1s" ramp_interval: "1s"'
HOURLY = ("1h",)
# Every address is accepted, and no probe for one reaches the primary.
UNVERIFIED = "verify: LIST_ONLY "


def queue_mail(world, count, recipients=USERS, prefix="m"):
    """Returns the ids. Each connection sends a share of the messages, to one node."""
    connections = min(count, 2 * len(world.nodes))

    def send(first):
        with world.connect(world.nodes[first % len(world.nodes)]) as client:
            for number in range(first, count, connections):
                client.sendmail(SENDER, [recipients[number % len(recipients)]], message(f"{prefix}-{number}"))
    with concurrent.futures.ThreadPoolExecutor(connections) as pool:
        list(pool.map(send, range(connections)))
    return {f"{prefix}-{number}" for number in range(count)}


def shown(node, domain=DOMAIN):
    return node.cli_json("hosted", "show", domain)


def wait_state(world, word, domain=DOMAIN):
    for node in world.nodes:
        if node.process.poll() is None:
            cases.wait_until(lambda node=node: shown(node, domain)["state"].get("primary_state") == word, SECONDS,
                             lambda node=node: f"{word}: {shown(node, domain)}\n{node.log_tail(10)}", 0.2)


def wait_hosted(world, domain):
    for node in world.nodes:
        cases.wait_until(lambda node=node: node.cli("hosted", "show", domain, check=False).returncode == 0, SECONDS,
                         f"{domain} on every node")


def told(world, contact=CONTACT):
    """The subjects of the contact's messages up to their colon. A message that was delivered twice counts once."""
    found = [email.message_from_bytes(record.content) for record in world.outside.records()
             if record.recipients == (contact,)]
    return [subject.partition(":")[0] for subject in {one["Message-ID"]: one["Subject"] for one in found}.values()]


def wait_told(world, subjects, contact=CONTACT):
    cases.wait_until(lambda: len(told(world, contact)) >= len(subjects), SECONDS,
                     lambda: f"{subjects}, not only {told(world, contact)}\n{world.node.log_tail(10)}")
    expect_equal(sorted(told(world, contact)), sorted(subjects), f"messages to {contact}")


def wait_warned(world, words):
    cases.wait_until(lambda: words in world.node.cli("status", check=False).stdout, SECONDS,
                     f"`status` says: {words}", 0.3)


def bounces(world):
    return [record for record in world.outside.records() if record.recipients == (SENDER,)]


def arrived(world):
    return {copy.id for copy in world.mailboxes.account_parts()[0]}


def wait_arrived(world, identities):
    cases.wait_for_end(lambda: len(identities - arrived(world)),
                       lambda: f"{len(bounces(world))} bounces; {shown(world.node)}\n{world.node.log_tail(10)}",
                       poll=0.2)


def resume_as_advised(world, domain=DOMAIN):
    """Runs the command that `hosted show` gives, once the pause is recorded."""
    advice = cases.wait_until(lambda: re.search(r"run: holdfast (.*)", "\n".join(shown(world.node, domain)["notes"])),
                              SECONDS, "the advice to resume", 0.2)
    world.node.cli(*advice.group(1).split())


def control_leader(world):
    return world.nodes[cases.wait_until(world.cluster.control_leader, SECONDS, "a leader of the control group") - 1]


def etrn(world, argument, node=None):
    with world.connect(node) as client:
        expect(client.has_extn("etrn"), "EHLO offers ETRN")
        code, text = client.docmd("ETRN", argument)
        return code, text.decode()


def empty_primary(count):
    """The whole outage on three nodes, of which the coordinating one is killed. The pause ends by itself."""
    with World(nodes=3, profile=QUICK, domains=(DOMAIN, SECOND), users=USERS, contact=CONTACT,
               retry_waits=HOURLY, steady_leaders=False) as world:
        world.load_recipients(USERS)
        world.host("third.test", "--contact", "other@outside.test")
        world.host("flowing.test", "--contact", "calm@outside.test", primary=f"[127.0.0.1]:{world.mailboxes.port}")
        wait_hosted(world, "flowing.test")
        world.primary.stop()
        identities = queue_mail(world, count)
        wait_told(world, ["Mail server down"])
        warning = next(record.content for record in world.outside.records() if record.recipients == (CONTACT,))
        expect(DOMAIN.encode() in warning and SECOND.encode() in warning and b"third" not in warning, warning.decode())
        for node in world.nodes:
            def down(node=node):
                return node.cli_json("hosted", "list", "--down").get("domains", [])
            cases.wait_until(lambda: sum(int(one.get("waiting_messages", 0)) for one in down()) == count, SECONDS, down)
            expect_equal([one["settings"]["domain"] for one in down()], [DOMAIN, SECOND, "third.test"], "down")
            expect(down()[0]["down_since"] < down()[0]["first_expiry"], down())
            expect_equal(node.metric('holdfast_primaries{state="down"}'), 1, "primaries that are down")

        wait_warned(world, f"the primary {world.primary_address} is down")
        control_leader(world).kill()
        world.primary.empty()
        world.primary.start()
        wait_state(world, "paused")
        wait_told(world, ["Mail server down", "Delivery paused"])
        world.send(["someone@flowing.test"], "flows")
        world.wait_delivered("flows")
        wait_told(world, ["Mail server down", "Delivery paused"], "other@outside.test")
        wait_warned(world, "does not answer")
        world.primary.repair()
        wait_arrived(world, identities)
        for contact in (CONTACT, "other@outside.test"):
            wait_told(world, ["Mail server down", "Delivery paused", "Mail server recovered"], contact)
        harness.wait_empty(world.cluster.running())
        expect_equal((len(bounces(world)), told(world, "calm@outside.test")), (0, []), "bounces, and false warnings")
        expect_equal(world.node.cli_json("hosted", "list", "--down").get("domains", []), [], "down")
        return f"{count} messages, {world.primary.log_text().count('User unknown')} refusals"


def short_outage():
    """Neither the threshold nor a probe is reached, and the node restarts. A resumption comes too early."""
    with World(profile='dsn: ALWAYS probe_interval: "1h"', users=USERS, domains=(DOMAIN, SECOND),
               contact=CONTACT) as world:
        world.load_recipients(USERS)
        world.primary.stop()
        identities = queue_mail(world, 30)
        cases.wait_until(lambda: "event=deferred" in world.node.log_text(), SECONDS, "a failed attempt", 0.01)
        world.node.kill()
        world.primary.empty()
        world.primary.start()
        world.nodes[0].start()
        wait_state(world, "paused")
        resume_as_advised(world)
        cases.wait_until(lambda: world.node.log_text().count("event=primary_paused") == 2, SECONDS,
                         lambda: f"a second pause:\n{world.node.log_tail()}")
        wait_state(world, "paused")
        world.primary.repair()
        expect_equal(etrn(world, DOMAIN)[0], 250, "ETRN")
        cases.wait_until(lambda: world.node.cli("destination", "resume", "127.0.0.1", check=False).returncode == 0,
                         SECONDS, "the host's name alone resumes the primary", 0.2)
        wait_arrived(world, identities)
        wait_told(world, ["Delivery paused", "Mail server recovered"])
        expect_equal(len(bounces(world)), 0, "bounces")


def one_domain_lost():
    """Only that domain is paused. A mailbox that was deleted in the other one bounces, at its second refusal."""
    with World(profile=QUICK, users=USERS, domains=(DOMAIN, SECOND), contact=CONTACT, retry_waits=HOURLY) as world:
        deleted = f"deleted@{DOMAIN}"
        intact = [user for user in USERS if user.endswith(DOMAIN)]
        world.load_recipients([*USERS, deleted])
        world.primary.stop()
        good = queue_mail(world, 15, intact, "good")
        lost = queue_mail(world, 4, [user for user in USERS if user not in intact], "lost")
        world.send([deleted], "deleted")
        wait_state(world, "down")
        world.primary.set_users(intact)
        world.primary.start()
        wait_arrived(world, good)
        wait_state(world, "paused", SECOND)
        cases.wait_until(lambda: world.primary.log_text().count(f"to=<{deleted}>") > 0, SECONDS, "a refusal")

        def bounced():
            world.node.cli("queue", "retry", "--destination", DOMAIN, check=False)
            return bounces(world)
        cases.wait_until(bounced, SECONDS, lambda: f"a bounce: {shown(world.node)}", 0.5)
        expect(world.primary.log_text().count(f"to=<{deleted}>") >= 2, "it bounced at the first refusal")
        world.primary.repair()
        wait_arrived(world, lost)
        expect_equal([deleted.encode() in one.content for one in bounces(world)], [True], "bounces")


def lost_without_an_outage():
    """Postfix loses the users of one domain between two messages. Later, one mailbox is really deleted."""
    with World(profile=QUICK.replace('"2s"', '"1h"'), users=USERS, domains=(DOMAIN, SECOND), contact=CONTACT,
               retry_waits=HOURLY) as world:
        world.load_recipients([*USERS, f"deleted@{DOMAIN}"])
        world.primary.set_users(USERS[::2])
        lost = queue_mail(world, 12, USERS[1::2], "lost")
        wait_state(world, "paused", SECOND)
        wait_told(world, ["Delivery paused"])
        world.send([f"deleted@{DOMAIN}"], "deleted")
        cases.wait_until(lambda: bounces(world), SECONDS, lambda: f"a bounce: {world.node.log_tail(10)}")
        wait_arrived(world, queue_mail(world, 1, USERS[:1], "good"))
        world.primary.repair()
        wait_arrived(world, lost)
        wait_told(world, ["Delivery paused", "Mail server recovered"])
        expect_equal([b"deleted@" in one.content for one in bounces(world)], [True], "bounces")


def forgotten_domain():
    """Postfix denies relaying for one of two domains."""
    with World(profile=UNVERIFIED + QUICK.replace('"2s"', '"1h"'), users=USERS, retry_waits=HOURLY) as world:
        said = world.node.cli("hosted", "add", SECOND, "--primary", world.primary_address, "--contact", USERS[0]).stderr
        expect("is on the same primary" in said, f"no note about the contact: {said}")
        world.host(SECOND, "--contact", CONTACT)
        waiting = queue_mail(world, 12, USERS[1::2])
        wait_state(world, "refusing", SECOND)
        wait_arrived(world, queue_mail(world, 1, USERS[:1], "good"))
        down = world.node.cli_json("hosted", "list", "--down")["domains"]
        expect_equal([one["settings"]["domain"] for one in down], [SECOND], "down")
        wait_warned(world, f"refuses mail for {SECOND}")
        wait_told(world, ["Mail refused"])
        world.primary.set_domains([DOMAIN, SECOND])
        wait_arrived(world, waiting)
        wait_told(world, ["Mail refused", "Mail server recovered"])


def only_spam_waits():
    """The primary refuses all that waits, but a probe shows that it has its mailboxes."""
    with World(profile=f"{QUICK} verify: ASK_PRIMARY", contact=CONTACT, retry_waits=HOURLY) as world:
        world.load_recipients([f"alice@{DOMAIN}"])
        world.primary.stop()
        world.send([f"first@{DOMAIN}"], "first")
        wait_state(world, "down")
        queue_mail(world, 25, [f"nobody{number}@{DOMAIN}" for number in range(25)])
        world.primary.start()
        wait_told(world, ["Mail server down", "Mail server recovered"])


def gentle_return():
    """Three nodes share the first two connections, the oldest mail goes first, and the limit doubles."""
    profile = UNVERIFIED + 'down_after: "1s" probe_interval: "1s" ramp_interval: "{}"'
    with World(nodes=3, profile=profile.format("1h"), postfix_primary=False, retry_waits=HOURLY,
               steady_leaders=False) as world:
        wait_hosted(world, DOMAIN)
        world.mailboxes.close()
        old = queue_mail(world, 6, [f"late@{DOMAIN}"], "old")
        new = queue_mail(world, 240, [f"late@{DOMAIN}"], "new")
        wait_state(world, "down")
        world.mailboxes.open()
        cases.wait_until(lambda: arrived(world), SECONDS, "a delivery")
        world.mailboxes.take_connections_peak()  # It includes the probe.
        wait_arrived(world, old)
        cases.wait_until(lambda: len(arrived(world)) >= 12, SECONDS, "12 deliveries")
        # A connection that says QUIT may stand beside its successor.
        first = world.mailboxes.take_connections_peak()
        expect(first <= 4 and len(arrived(world)) < 150, f"{first} connections for {len(arrived(world))} messages")
        policy = world.node.options.policy_extra.replace(profile.format("1h"), profile.format("1s"))
        world.node.apply_policy(policy_extra=policy)
        wait_arrived(world, new)
        later = world.mailboxes.take_connections_peak()
        expect(later > 4, f"at most {later} connections")
        return f"{first} connections, then {later}"


def fetchmail(world, domain):
    program = str(unpacked.find("holdfast-unpacked/fetchmail/usr/bin/fetchmail"))
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as home:
        return tools.run_client(
            [program, "--verbose", "--protocol", "ETRN", "--service", str(world.node.smtp_port), "--fetchdomains",
             domain, "--pidfile", f"{home}/pid", "127.0.0.1"],
            environment={**os.environ, "FETCHMAILHOME": home, "HOME": home, "LC_ALL": "C"}, codes=(0, 1))


def etrn_by_fetchmail():
    """No probe is due within the test, so only ETRN can make the mail arrive."""
    with sink.Sink() as other, World(profile=UNVERIFIED + 'probe_interval: "1h"', retry_waits=HOURLY) as world:
        world.host(SECOND, primary=f"[127.0.0.1]:{other.port}")
        world.host("idle.test")
        code, text = etrn(world, "idle.test")
        idle = (code, text.replace("idle.test", DOMAIN))
        for argument in ("foreign.test", f"@{DOMAIN}", "#queue"):
            expect_equal(etrn(world, argument)[0], 459, f"ETRN {argument}")
        world.primary.stop()
        world.send([f"alice@{DOMAIN}"], "first")
        wait_state(world, "unreachable")
        world.primary.start()
        said = fetchmail(world, DOMAIN)
        expect(f"Queuing for {DOMAIN} started" in said, said)
        world.wait_delivered("first")

        world.primary.stop()
        other.close()
        world.send([f"alice@{DOMAIN}"], "waits")
        world.send([f"bob@{SECOND}"], "second")
        wait_state(world, "unreachable")
        wait_state(world, "unreachable", SECOND)
        world.primary.start()
        other.open()
        expect_equal(etrn(world, DOMAIN), idle, "the reply while mail waits")
        etrn(world, SECOND)
        cases.wait_until(lambda: other.find("second"), SECONDS, "the other domain's mail")
        wait_state(world, "returning", SECOND)
        expect_equal(shown(world.node)["state"]["primary_state"], "unreachable", "after a second ETRN in the interval")


def new_primary():
    with sink.Sink() as other, World(profile='probe_interval: "1h"', postfix_primary=False,
                                     retry_waits=HOURLY) as world:
        world.mailboxes.close()
        world.send([f"alice@{DOMAIN}"], "moved")
        wait_state(world, "unreachable")
        world.node.cli("destination", "pause", "--next-hop", world.primary_address, "--for", "1h", "--reason", "a test")
        said = world.node.cli("destination", "resume", DOMAIN, check=False).stderr
        advice = re.search(r"its primary is; run: holdfast (.*)", said)
        expect(advice, said)
        world.node.cli(*shlex.split(advice.group(1)))
        world.host(DOMAIN, primary=f"[127.0.0.1]:{other.port}")
        cases.wait_until(lambda: other.find("moved"), SECONDS, "the deferred mail at the new primary")
        world.mailboxes.open()  # The world stops it at the end.


def empty_replacement():
    """No address is known, and most of the mail has had no attempt."""
    with sink.Sink() as other, World(profile='dsn: ALWAYS probe_interval: "1s"', postfix_primary=False) as world:
        world.mailboxes.close()
        recipients = [user for user in USERS if user.endswith(DOMAIN)]
        identities = queue_mail(world, 3, recipients, "first")
        wait_state(world, "unreachable")
        identities |= queue_mail(world, 30, recipients)
        other.refuse(DOMAIN, "550 5.1.1 User unknown")
        world.host(DOMAIN, primary=f"[127.0.0.1]:{other.port}")
        cases.wait_until(lambda: other.counts()["rejected"] >= 10, SECONDS, "refusals")
        other.refuse(DOMAIN, None)
        world.mailboxes.open()  # The world stops it at the end.
        cases.wait_until(lambda: bounces(world) or identities <= {one.id for one in other.account_parts()[0]}, SECONDS,
                         lambda: f"all mail: {shown(world.node)}\n{world.node.log_tail(10)}", poll=0.2)
        expect_equal(len(bounces(world)), 0, "bounces")


def quota_and_expiry():
    profile = f'{QUICK} queue_bytes_max: 20000 expiry: "1h" expiry_warning: "2h"'
    with World(profile=profile, domains=(DOMAIN, SECOND), users=USERS, contact=CONTACT, retry_waits=HOURLY) as world:
        world.primary.stop()
        world.send([USERS[0]], "large", content=message("large", "0123456789abcdefgh\r\n" * 1100))
        cases.wait_until(lambda: world.rcpt(USERS[0])[0] == 452, SECONDS, lambda: shown(world.node), 0.2)
        expect(world.rcpt(USERS[0])[1].startswith("4.2.2 ") and shown(world.node)["state"]["over_quota"], "4.2.2")
        expect_equal(world.rcpt(USERS[1])[0], 250, "RCPT for the other domain")
        wait_told(world, ["Mail server down", "Mail server still down"])
        world.primary.start()
        world.wait_delivered("large")
        cases.wait_until(lambda: world.rcpt(USERS[0])[0] == 250, SECONDS, lambda: shown(world.node), 0.2)
        wait_told(world, ["Mail server down", "Mail server still down", "Mail server recovered"])


def main():
    parser = cases.make_parser(__doc__)
    parser.add_argument("--messages", type=int, default=150, help="that wait for the empty primary")
    options = parser.parse_args()
    counter = cases.Cases(options.only)
    counter.run("an empty primary causes no bounce, across a leader change", empty_primary, options.messages)
    counter.run("a short outage is guarded too", short_outage)
    counter.run("one domain has lost its mailboxes", one_domain_lost)
    counter.run("a domain loses its mailboxes without an outage", lost_without_an_outage)
    counter.run("the primary forgets a domain", forgotten_domain)
    counter.run("spam alone pauses nothing", only_spam_waits)
    counter.run("the return is gentle", gentle_return)
    counter.run("fetchmail sends ETRN", etrn_by_fetchmail)
    counter.run("a new primary gets the deferred mail at once", new_primary)
    counter.run("a replacement without mailboxes causes no bounce", empty_replacement)
    counter.run("quota and expiry warning", quota_and_expiry)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
