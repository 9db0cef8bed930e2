"""One host that accepts some mail and refuses the rest, as a primary and as the next hop of a route.

Retry intervals are the default ones, so mail that is deferred by mistake does not arrive within a case.
"""

import contextlib
import random
import smtplib
import sys

import account
import cases
import dns_responder
import postfix
import scripted_smtp
from cases import expect, expect_equal
from hosted_world import FORGED, SECONDS, SENDER, TRUSTED, World, message

CONTACT = "admin@outside.test"
AUTHENTIC = "sender@pass.test"
NO_RELAYING = "554 5.7.1 Relay access denied"
LISTED = "554 5.7.1 Service unavailable; Client host [127.0.0.1] blocked using zen.spamhaus.org"
SPF_FAILS = "550 5.7.23 Message rejected due to: SPF fail"
FULL = "552 5.2.2 Mailbox is full"
LOOKUP_FAILS = "451 4.3.0 Temporary lookup failure"
BAD_SENDER = "450 4.1.8 Sender address rejected: Domain not found"


class Host(scripted_smtp.Host):
    """`replies` has the reply to RCPT by recipient, domain or sender. Ids with "spam" are refused after the dot."""

    def __init__(self):
        self.replies = {}
        super().__init__(answers={"RCPT": self._rcpt, "DOT": self._dot})

    def _rcpt(self, session):
        sender, address = (scripted_smtp.path_of(session.last[verb]) for verb in ("MAIL", "RCPT"))
        return next(filter(None, map(self.replies.get, (address.partition("@")[2], sender, address))), None)

    def _dot(self, session):
        return "554 5.7.1 Message refused" if "spam" in account.find_id(session.content) else None

    @property
    def ids(self):
        return {account.find_id(one.content) for one in self.taken}

    def wait_for(self, identities, seconds=SECONDS):
        cases.expect_within(lambda: self.ids.issuperset(identities), seconds,
                            lambda: f"delivery of {sorted(set(identities) - self.ids)}")


@contextlib.contextmanager
def serving(users, profile="", replies=None):
    """A node that hosts the users' domains at the host, and routes .routed.test to it."""
    zone = {**FORGED, "pass.test": dns_responder.Answer(((dns_responder.TXT, "v=spf1 +all"),))}
    with Host() as host, World(
            profile=profile, domains=(), postfix_primary=False, dns=zone, routes={".routed.test": host.hop},
            retry_waits=("5m", "10m", "20m", "40m", "1h"), expiry="5d") as world:
        host.replies = replies or {}
        for domain in {user.partition("@")[2] for user in users}:
            world.host(domain, "--contact", CONTACT, primary=host.hop)
        world.load_recipients(users)
        yield world, host


def send(world, address, identity, sender=SENDER):
    """Returns the queue id."""
    source = TRUSTED if address.endswith(".routed.test") else "127.0.0.1"
    code, text = world.send([address], identity, sender=sender, source=source)
    expect_equal(code, 250, text)
    return text.split()[-1]


def wait_logged(world, event, count):
    cases.wait_until(lambda: world.node.log_text().count(f"event={event} ") >= count, SECONDS,
                     lambda: f"{count} times {event}:\n{world.node.log_tail(4)}")


def state(world, domain="a.test"):
    return world.node.cli_json("hosted", "show", domain)["state"].get("primary_state")


def waits_for_the_repair(domain, reply, sender, advice):
    """More messages than an automatic pause needs."""
    with serving(["ann@a.test", "eve@b.test"], 'probe_interval: "1s"') as (world, host):
        host.replies[domain] = reply
        queued = {f"m{number}": send(world, f"ann@{domain}", f"m{number}", sender) for number in range(25)}
        wait_logged(world, "deferred", len(queued))
        send(world, "eve@b.test", "other")
        host.wait_for(["other"])
        if advice:
            wait_logged(world, "next_hop_refuses_relay", 1)
            for command in (["queue", "why", queued["m0"]], ["overview"]):
                cases.wait_until(lambda command=command: advice in world.node.cli(*command, check=False).stdout,
                                 SECONDS, f"advice from {command}", 0.5)
        if advice and domain == "a.test":
            cases.wait_until(lambda: any(one.recipients == (CONTACT,) and b"exempt" in one.content
                                         for one in world.outside.records()), SECONDS, "a warning for the contact")
            expect_equal((state(world), state(world, "b.test")), ("refusing", "up"), "states")
        host.replies.clear()
        world.node.cli("queue", "retry", "--all")
        host.wait_for(queued)
        expect_equal([one for one in world.outside.records() if sender in one.recipients], [], "DSNs")


def other_refusals_are_final():
    with serving(["ann@a.test", "bob@a.test"]) as (world, host):
        host.replies = {"ann@a.test": FULL, "bob@a.test": SPF_FAILS}
        send(world, "ann@a.test", "reported", AUTHENTIC)
        send(world, "bob@a.test", "forged")
        wait_logged(world, "bounced", 2)


def refused_after_a_restart(spam, good, full):
    users = [f"user{number}@a.test" for number in range(30)]
    with serving([*users, "eve@b.test"], 'probe_interval: "1s"') as (world, host):
        host.close()
        host.replies = dict.fromkeys(users[:full], FULL)
        for number, kind in enumerate(["full"] * full + ["spam"] * spam + ["good"] * good):
            send(world, users[number], f"{kind}{number}", AUTHENTIC)
        cases.wait_until(lambda: state(world) == "unreachable", SECONDS, "a failed attempt", 0.2)
        host.open()
        wait_logged(world, "bounced", spam + full)
        send(world, "eve@b.test", "other")
        host.wait_for(["other", *(f"good{full + spam + number}" for number in range(good))])
        expect("event=primary_paused" not in world.node.log_text(), "the primary was paused")


def one_deferral_is_no_outage(reply):
    """A second primary, which fails later and for everybody, shows that `down_after` has passed."""
    with serving(["ann@a.test"], 'down_after: "2s"') as (world, host), Host() as broken:
        host.replies["ann@a.test"] = reply
        send(world, "ann@a.test", "waits")
        wait_logged(world, "deferred", 1)
        broken.replies["c.test"] = LOOKUP_FAILS
        world.host("c.test", primary=broken.hop)
        world.load_recipients(["joe@c.test", "kim@c.test"])
        send(world, "joe@c.test", "stalls")
        cases.wait_until(lambda: state(world, "c.test") == "down", SECONDS, "the broken primary is down", 0.2)
        expect_equal(state(world), "up", "the working primary")


def a_full_disk_is_an_outage(verb):
    users = ["ann@a.test", "bob@a.test", "eve@a.test"]
    with serving(users, 'down_after: "2s" probe_interval: "1s" return_guard: "1s"') as (world, host):
        host.answers = {verb: "552 5.3.1 Insufficient system storage"}
        for user in users:
            send(world, user, user[:3])
        cases.wait_until(lambda: state(world) == "down", SECONDS, "the primary is down", 0.2)
        host.answers = {}
        world.node.cli("queue", "retry", "--all")
        host.wait_for(["ann", "bob", "eve"])


def verification_reads_replies():
    expected = {"550 sorry, no mailbox here by that name (#5.1.1 - chkusr)": 550, "550 Unrouteable address": 550,
                "550 No such person at this address.": 550, "550 #5.1.0 Address rejected.": 550, "550 Wer?": 550,
                "550 5.1.2 Relay not allowed.": 451, "550 5.4.1 Relay Access Denied": 451,
                "552 5.1.1 Recipient overquota": 451}
    with serving(["ann@a.test"], "verify: ASK_PRIMARY", {"a.test": "550 5.1.1 User unknown"}) as (world, host):
        rule = 'reply_rules { match: "wer?" cause: "unknown_recipient" }'
        world.node.apply_policy(policy_extra=world.node.options.policy_extra + rule)
        for number, (reply, code) in enumerate(reversed(expected.items())):
            host.replies["a.test"] = reply
            # Beyond five probes a second the reply is 451 anyway, so the cases that expect it come first.
            cases.wait_until(lambda: world.rcpt(f"user{number}@a.test")[0] == code, SECONDS, f"{code} for {reply}", 0.2)


def like_postfix(seed):
    """What Postfix delivers at its first attempt arrives within two minutes, and repaired mail at its next retry."""
    chance = random.Random(seed)
    domains = ["a.test", "b.test", "c.test", "d.routed.test", "e.routed.test"]
    users = [f"user{number}@{domain}" for domain in domains for number in range(5)]
    unheard_of = " ".join("".join(chance.choices("aeqxz", k=6)) for _ in range(3))
    replies = [FULL, LOOKUP_FAILS, "452 4.2.2 Over quota", "550 5.1.1 User unknown", f"550 {unheard_of}",
               f"450 {unheard_of}"]
    faults = {user: chance.choice(replies) for user in chance.sample(users, 8)} | {"x@nowhere.test": BAD_SENDER}
    misconfigured = chance.choice(domains)
    mail = {f"{chance.choice(['spam', 'good', 'good'])}{number}":
            (chance.choice(users), chance.choice([SENDER, SENDER, AUTHENTIC, AUTHENTIC, "x@nowhere.test"]))
            for number in range(1 if seed % 5 == 0 else 40)}
    working = [user for user in users if user not in faults and not user.endswith(misconfigured)]
    mail["good-last"] = (chance.choice(working), SENDER)
    with serving(users[:15]) as (world, host), Host() as twin:
        host.replies = twin.replies = {**faults, misconfigured: chance.choice([NO_RELAYING, LISTED])}
        with postfix.Postfix(twin.port, "minimal_backoff_time = 1h\nmaximal_backoff_time = 1h\n") as reference:
            with smtplib.SMTP("127.0.0.1", reference.port, "client.test", timeout=SECONDS) as client:
                for identity, (address, sender) in mail.items():
                    client.sendmail(sender, [address], message(identity), rcpt_options=["NOTIFY=NEVER"])
            cases.wait_until(lambda: reference.log_text().count(" status=") >= len(mail), SECONDS, reference.log_text)
        expect("good-last" in twin.ids, "Postfix did not deliver to a working mailbox")
        for identity, (address, sender) in mail.items():
            send(world, address, identity, sender)
        host.wait_for(twin.ids, 120)
        host.replies = faults
        wanted = {identity for identity, ends in mail.items() if "good" in identity and faults.keys().isdisjoint(ends)}

        def retried():
            """A routed domain may be paused, and an attempt may still have had the old reply."""
            world.node.cli("destination", "resume", misconfigured, check=False)
            world.node.cli("queue", "retry", "--destination", misconfigured, check=False)
            return host.ids >= wanted
        cases.wait_until(retried, SECONDS, lambda: f"delivery of {sorted(wanted - host.ids)}", 1)
        return f"{len(twin.ids)} of {len(mail)} at once, {len(host.ids)} after the repair"


def main():
    parser = cases.make_parser(__doc__)
    parser.add_argument("--seed", type=int, default=1, help="the first one")
    parser.add_argument("--seeds", type=int, default=5)
    options = parser.parse_args()
    counter = cases.Cases(options.only)
    for name, *arguments in (("a route denies relaying", "d.routed.test", NO_RELAYING, SENDER, "permit this relay"),
                             ("a primary denies relaying", "a.test", NO_RELAYING, SENDER, "permit this relay"),
                             ("a primary refuses our address", "a.test", LISTED, SENDER, "request removal"),
                             ("a primary checks SPF", "a.test", SPF_FAILS, AUTHENTIC, "exempt this relay"),
                             ("a mailbox is full and no DSN is allowed", "a.test", FULL, SENDER, "")):
        counter.run(f"mail waits if {name}", waits_for_the_repair, *arguments)
    counter.run("a reported full mailbox and a forged sender bounce", other_refusals_are_final)
    counter.run("one spam after a restart pauses nothing", refused_after_a_restart, 1, 0, 0)
    counter.run("much spam after a restart pauses nothing", refused_after_a_restart, 22, 8, 0)
    counter.run("a full mailbox after a restart pauses nothing", refused_after_a_restart, 0, 0, 1)
    counter.run("a deferred sender is no outage", one_deferral_is_no_outage, BAD_SENDER)
    counter.run("one failed lookup is no outage", one_deferral_is_no_outage, LOOKUP_FAILS)
    for verb in ("MAIL", "RCPT", "DOT"):
        counter.run(f"a full disk at {verb} is an outage", a_full_disk_is_an_outage, verb)
    counter.run("verification refuses only unknown recipients", verification_reads_replies)
    for seed in range(options.seed, options.seed + options.seeds):
        counter.run(f"like Postfix, seed {seed}", like_postfix, seed)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
