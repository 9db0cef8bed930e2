"""Recipient verification at the primary: Postfix, Exim, and a scripted primary that counts its connections.

  ops/dev run tests/e2e/backup_mx/verification.py [--only NAME]
"""

import concurrent.futures
import itertools
import re
import sys
import tempfile
import time

import cases
import certs
import cluster
import dns_responder
import dovecot_lmtp
import emails
import exim
import harness
import hosted_world
import postfix
import scripted_smtp
import verify_world
from cases import expect, expect_equal
from verify_world import RATE_LIMITED, SECONDS, expect_reply, explanation, host, rcpt, state, transaction, wait_verified

DNS = dns_responder.Responder({})


def options(*arguments, **more):
    return verify_world.options(*arguments, node_extra=f'resolver {{ forwarders: "127.0.0.1:{DNS.port}" }}\n', **more)


def wait_reply(node, address, start):
    cases.wait_until(lambda: rcpt(node, address).startswith(start), SECONDS,
                     lambda: f"{start} for {address}: {explanation(node, address)}", 0.3)


def outlives(primary, port, known, unknown_words):
    """Known addresses pass after the primary and the node that asked it are stopped. Others have a limit."""
    with cluster.Cluster(3, options("unverified_per_hour_max: 4")) as three:
        three.start()
        first, *others = three.nodes
        with primary:
            host(three.nodes, "one.test", f"[127.0.0.1]:{port}")
            for address in known:
                expect_reply(first, address, "250")
            expect_reply(first, "nobody@one.test", "550 5.1.1")
            cases.wait_until(lambda: unknown_words in explanation(first, "nobody@one.test"), SECONDS,
                             lambda: f"the primary's words: {explanation(first, 'nobody@one.test')}", 0.3)
            wait_verified(three.nodes, len(known))
            log = primary.log_text()
        first.kill()
        replies = []
        for number in itertools.count():
            replies.append(rcpt(others[number % 2], f"new{number}@one.test"))
            # A 451 may also mean that the counting node was the killed one, and has no successor yet.
            if replies[-1].startswith("451") and all(
                    re.search("hour had [4-9]", explanation(node, "next@one.test")) for node in others):
                break
            expect(number < 40, f"the limit is not reached: {replies}")
        # One count may be lost or repeated when the counting node changes. Counts by node would allow eight.
        expect(3 <= sum(reply.startswith("250") for reply in replies) <= 5, f"unverified recipients: {replies}")
        expect(not any(reply.startswith("5") for reply in replies), f"refused for good: {replies}")
        for node in others:
            expect_reply(node, "another@one.test", "451 4.4.1")
            for address in known:
                expect_reply(node, address, "250")
            expect("confirmed the address" in explanation(node, known[0]), explanation(node, known[0]))
    return log


def with_postfix():
    known = ["ann@one.test", "Bob@one.test"]
    primary = postfix.Postfix(harness.free_port(), extra="mynetworks = 192.0.2.1\nrelay_domains = one.test\n"
                              "relay_recipient_maps = inline:{ann@one.test=x, bob@one.test=x}\n")
    log = outlives(primary, primary.port, known, "User unknown in relay recipient table")
    expect("from=<admin@relay.test>" in log and " data=" not in log, log)


def with_exim():
    """The primary accepts recipients only over TLS, so probes must use the route's TLS."""
    with tempfile.TemporaryDirectory() as directory:
        primary = exim.Exim(*certs.self_signed(directory), parts=exim.Parts(recipient="  deny !encrypted = *"))
        outlives(primary, primary.port, ["user1@one.test", "user2@one.test"], "Unrouteable address")


def unclear_refusals():
    """Postfix refuses our sender, lacks TLS or does not know the domain. None of this is about the address."""
    extra = ("mynetworks = 192.0.2.1\nrelay_domains = one.test, all.test, tls.test\n"
             "relay_recipient_maps = inline:{ann@one.test=x, @all.test=x, ann@tls.test=x}\n"
             "smtpd_relay_restrictions = reject_unauth_destination\n"
             "smtpd_sender_restrictions = check_sender_access inline:{banned@relay.test=REJECT}\n")
    profiles = ('domain_profiles { name: "banned" verify: ASK_PRIMARY verify_sender: "banned@relay.test" }\n'
                'domain_profiles { name: "tls" verify: ASK_PRIMARY tls: TLS_ENCRYPT unverified_per_hour_max: 0 }')
    with postfix.Postfix(harness.free_port(), extra=extra) as primary, harness.Node(options(policy=profiles)) as node:
        node.start()
        hop = f"[127.0.0.1]:{primary.port}"
        for domain, profile, words in (("one.test", "banned", "Sender address rejected"),
                                       ("foreign.test", "asks", "Relay access denied"),
                                       ("tls.test", "tls", "TLS is required")):
            node.cli("hosted", "add", "--no-check", domain, "--primary", hop, "--profile", profile)
            cases.wait_until(lambda: words in explanation(node, f"ann@{domain}"), SECONDS,
                             lambda: explanation(node, f"ann@{domain}"), 0.3)
            reply = rcpt(node, f"ann@{domain}")
            expect(reply.startswith("451") and words not in reply, reply)
        expect("refuses this node's probes" in node.cli("hosted", "show", "one.test").stdout, "no note")
        expect("event=primary_refuses_probes" in node.log_text(), "no warning")
        # The TLS requirement of one profile says nothing about the primary's other domains.
        host([node], "all.test", hop)
        expect_reply(node, "anything@all.test", "250")
        cases.wait_until(lambda: state(node, "all.test").get("primary_accepts_all"), SECONDS, "the catch-all", 0.3)
        expect_reply(node, "more@all.test", "250")
        expect("recipients import" in node.cli("hosted", "show", "all.test").stdout, "no advice")
        expect("event=primary_accepts_all" in node.log_text(), "no warning")
        wait_verified([node], 0, "all.test")


class Primary(scripted_smtp.Host):
    """Accepts only the local parts in `users`."""

    def __init__(self, users, port=0, **answers):
        self.users = set(users)
        super().__init__(port=port, answers={"RCPT": self._rcpt, **answers}, keywords=())

    def _rcpt(self, session):
        user = scripted_smtp.path_of(session.last["RCPT"]).partition("@")[0]
        return "250 ok" if user in self.users else "550 5.1.1 no such user"


def dictionary_run():
    """At most five probes a second, within the connection limit, and nothing of it in the table."""
    limit = 'next_hops { host: "127.0.0.1" connections_max: 2 }'
    with Primary(["ann"]) as primary, harness.Node(options(policy=limit, probe_interval="1h")) as node:
        node.start()
        host([node], "one.test", primary.hop)
        expect_reply(node, "ann@one.test", "250")
        cases.wait_until(lambda: "SMTPUTF8" in node.cli("hosted", "show", "one.test").stdout, SECONDS, "EHLO", 0.2)
        primary.peak = 0  # The connection that reads the reply to EHLO takes no permit.
        before, began = primary.connections, time.monotonic()
        replies = {}
        numbers = itertools.count()
        while sum(reply.startswith("550") for reply in replies.values()) < 15:
            expect(time.monotonic() - began < SECONDS, f"too few refusals among {len(replies)} replies")
            with transaction(node) as client:
                for user in [f"guess{next(numbers)}" for _ in range(3)]:
                    replies[user] = client.say(f"RCPT TO:<{user}@one.test>")
                expect(client.say("RCPT TO:<ann@one.test>").startswith("250"), "a known address is held up")
        probes, seconds = primary.connections - before, time.monotonic() - began
        expect(probes <= 5 * (seconds + 1), f"{probes} probes in {seconds:.1f} s")
        expect_equal({reply[:9] for reply in replies.values()}, {"550 5.1.1", RATE_LIMITED}, "replies")
        refused = next(user for user, reply in replies.items() if reply.startswith("550"))
        expect_reply(node, f"{refused}@one.test", "550")
        expect_equal(primary.said("RCPT").count(f"RCPT TO:<{refused}@one.test>"), 1, "probes for a refused address")
        wait_verified([node], 1)

        # `recipients check` asks again, and the confirmation ends the cached refusal.
        primary.users.add(refused)
        cases.wait_until(lambda: "accepts the address" in explanation(node, f"{refused}@one.test"), SECONDS,
                         "a new mailbox is found", 0.3)
        expect_reply(node, f"{refused}@one.test", "250")

        primary.answers["MAIL"] = lambda _: time.sleep(1.0)
        with concurrent.futures.ThreadPoolExecutor(5) as pool:
            list(pool.map(lambda number: expect_reply(node, f"slow{number}@one.test", "550"), range(5)))
        expect_equal(primary.peak, 2, "connections at once")


def silent_primary():
    """A primary that never greets delays one client by ten seconds, and the next one not at all."""
    with Primary([], GREETING=scripted_smtp.SILENCE) as primary, \
            harness.Node(options(drain_deadline="1s", probe_interval="1h")) as node:
        node.start()
        host([node], "one.test", primary.hop)
        began = time.monotonic()
        expect_reply(node, "ann@one.test", "250")
        expect(time.monotonic() - began < 20, "the probe has no deadline")
        expect_reply(node, "bob@one.test", "250")
        expect("holdfast_recipient_verifications_total{result=\"unverified\"} 2" in node.http("/metrics")[1], "metrics")
        expect(primary.connections <= 4, f"{primary.connections} connections")

        # The node stops cleanly while a probe is under way.
        with Primary([], GREETING=scripted_smtp.SILENCE) as other, transaction(node) as client:
            host([node], "two.test", other.hop)
            client.write(b"RCPT TO:<ann@two.test>\r\n")
            cases.wait_until(lambda: other.connections, SECONDS, "a probe")
            expect_equal(node.terminate(), 0, "exit code")


def learning_and_refresh():
    """Addresses are learned from deliveries, and forgotten when their mailbox is gone, but not after an outage."""
    port = harness.free_port()
    users = ["ann", "bob", "carl"]
    with harness.Node(options('verify_refresh: "2s" return_guard: "2s"')) as node:
        node.start()
        host([node], "one.test", f"[127.0.0.1]:{port}")
        emails.send(node.smtp_port, [f"{user}@one.test" for user in users], b"Subject: x\r\n\r\nx\r\n")
        with Primary(users, port) as primary:
            wait_verified([node], 3)
            expect_equal(sorted(primary.delivered()), [f"{user}@one.test" for user in users], "delivered")
            primary.users.remove("carl")
            wait_verified([node], 2)
            wait_reply(node, "carl@one.test", "550")
        emails.send(node.smtp_port, ["ann@one.test", "bob@one.test"], b"Subject: y\r\n\r\ny\r\n")
        cases.wait_until(lambda: state(node).get("primary_state") == "unreachable", SECONDS, lambda: state(node), 0.2)
        with Primary([], port):
            cases.wait_until(lambda: state(node).get("paused_reason"), SECONDS, lambda: state(node), 0.2)
            began = time.monotonic()
            while time.monotonic() - began < 4:  # Two refresh intervals.
                expect(not rcpt(node, "dora@one.test").startswith("5"), "refused on the word of an empty primary")
                expect_equal(int(state(node).get("verified_recipients", 0)), 2, "verified addresses")


def changing_primary():
    """It refuses the postmaster as a sender, has no address extensions, loses a mailbox, and then stalls."""
    def mail(session):
        return "553 5.7.1 Sender address rejected: not logged in" if "admin@" in session.last["MAIL"] else None
    policy = 'recipient_delimiter: "+"'
    with Primary(["ann", "bob"], MAIL=mail) as primary, harness.Node(options("verify_any_5xx: true", policy)) as node:
        node.start()
        host([node], "one.test", primary.hop)
        for user in primary.users:
            expect_reply(node, f"{user}@one.test", "250")
        wait_verified([node], 2)
        wait_reply(node, "ann+x@one.test", "550")
        expect_reply(node, "ann+x@one.test", "550")

        primary.users.remove("bob")
        emails.send(node.smtp_port, ["bob@one.test"], b"Subject: x\r\n\r\nx\r\n", sender="")
        wait_verified([node], 1)
        expect_reply(node, "bob@one.test", "550")
        cases.wait_until(lambda: 'holdfast_unreported_recipients{kind="failed"} 1' in node.http("/metrics")[1],
                         2 * SECONDS, "the mail for the deleted mailbox is reported as that of a known recipient", 0.3)

        primary.users.remove("ann")
        expect_reply(node, "ann@one.test", "250")
        expect("ended 1 confirmation" in node.cli("recipients", "remove", "Ann@one.test").stdout, "the removal")
        expect_reply(node, "ann@one.test", "550")

        primary.answers["RCPT"] = lambda session: "550 Wer?" if "+" in session.last["RCPT"] else scripted_smtp.SILENCE
        expect_reply(node, "nobody+x@one.test", "550")


def offer(world, recipients, content, *parameters, sender=hosted_world.SENDER):
    """The codes of the replies to each RCPT and, if any is accepted, to the content."""
    with world.connect() as client:
        cases.wait_until(lambda: client.mail(sender, parameters)[0] == 250, SECONDS, "MAIL", 0.3)
        codes = [client.rcpt(recipient)[0] for recipient in recipients]
        return [*codes, client.data(content)[0]] if 250 in codes else codes


def wait_learned(world, domain, words):
    cases.wait_until(lambda: words in world.node.cli("hosted", "show", domain).stdout, SECONDS, words, 0.2)


def size_limits():
    """Postfix has its default limit. Two other domains have a profile's limit, and none."""
    profiles = ('domain_profiles { name: "small" message_bytes_max: 2000 recipient_delimiter: "-" smtputf8: false }\n'
                'domain_profiles { name: "free" message_bytes_max: 0 }')
    with hosted_world.World(profile='probe_interval: "1s"', policy=profiles, domains=(), postfix_primary=False) \
            as world, hosted_world.Primary(world.mailboxes.port, extra="message_size_limit = 10240000\n") as primary:
        world.host(hosted_world.DOMAIN, primary=primary.address)
        alice, content = hosted_world.USERS[0], hosted_world.message("large", "text\r\n" * 500)
        for name in ("small", "free"):
            world.host(f"{name}.test", primary=f"[127.0.0.1]:{world.mailboxes.port}", profile=name)
        world.load_recipients(["ann@small.test"])
        wait_learned(world, hosted_world.DOMAIN, "messages over 10240000 bytes")
        primary.stop()
        expect_equal(offer(world, [alice, "eve@free.test"], content, "SIZE=11700000"), [552, 250, 250], "with SIZE")
        expect_equal(offer(world, ["ann-x@small.test", "ann+x@small.test"], content), [250, 550, 552], "without SIZE")
        expect_equal(offer(world, ["ann@small.test", alice], content), [250, 250, 250], "two primaries")
        expect_equal(offer(world, ["ann@small.test"], content, "SMTPUTF8", sender="jörg@outside.test"), [553], "UTF-8")


def without_smtputf8():
    with dovecot_lmtp.DovecotLmtp(["ann@one.test"]) as store, \
            hosted_world.World(profile='probe_interval: "1s"', domains=(), postfix_primary=False) as world:
        world.host("one.test", primary=store.primary)
        wait_learned(world, "one.test", "SMTPUTF8")
        subject = "Subject: Grüße".encode()
        expect_equal(offer(world, ["jörg@one.test", "ann@one.test"], subject + b"\r\n\r\nx\r\n", "SMTPUTF8"),
                     [553, 250, 250], "replies")
        cases.wait_until(lambda: any(subject in one for one in store.messages("ann@one.test").values()), SECONDS,
                         world.node.log_tail)


CASES = [("Postfix: known addresses outlive the primary and a node", with_postfix),
         ("Exim: known addresses outlive the primary and a node", with_exim),
         ("Postfix: unclear refusals and a catch-all", unclear_refusals),
         ("a refused sender, an extension, a deleted mailbox and a stalled probe", changing_primary),
         ("Postfix: size limits apply in the session", size_limits),
         ("Dovecot: a UTF-8 address is refused, and a UTF-8 header delivered", without_smtputf8),
         ("a dictionary run", dictionary_run),
         ("a silent primary", silent_primary),
         ("learning from deliveries, and refreshing", learning_and_refresh)]

if __name__ == "__main__":
    with DNS:
        sys.exit(cases.main(__doc__, CASES))
