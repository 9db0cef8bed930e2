"""Dead letters and digests: failed, removed and quarantined mail is reported, and can be recovered.

  ops/dev run tests/e2e/backup_mx/dead_letters.py [--only NAME]
"""

import json
import re
import shlex
import sys
import tempfile
import threading

import cases
import harness
import scripted_smtp
import smtp_auth
from cases import expect, expect_equal
from hosted_world import DOMAIN, FORGED, SECONDS, TRUSTED, World

ALICE, CONTACT, POSTMASTER = f"alice@{DOMAIN}", "contact@outside.test", "operator@outside.test"
SOON = 'dead_letters { digest_delay: "1s" digest_interval: "1s" }'
REFUSAL, SPAM = "554 5.6.0 Malformed message", "554 5.7.1 Spam message rejected"
TOO_BIG = "554 5.3.4 Message too big"  # It bounces mail even at a smarthost that accepts nothing.


def accept(world, recipient, identity, **more):
    """Returns the queue id."""
    def accepted():
        code, text = world.send([recipient], identity, **more)
        expect(code < 500, text)
        return code == 250 and re.search(r"\b[0-9A-Z]{16}\b", text).group()
    return cases.wait_until(accepted, SECONDS, f"{identity} is accepted", poll=0.5)


def copies(node, *selection):
    pages = node.cli("--output", "json", "kept", "list", *selection).stdout.splitlines()
    return [copy for page in pages for copy in json.loads(page).get("copies", [])]


def wait_copies(node, count, *selection):
    cases.wait_until(lambda: len(copies(node, *selection)) == count, SECONDS,
                     lambda: f"{count} of {selection}: {copies(node, *selection)}", poll=0.3)
    return copies(node, *selection)


def wait_output(node, command, text):
    def output():
        return node.cli(*command.split(), check=False).stdout
    cases.wait_until(lambda: re.search(text, output()), SECONDS, lambda: f"{text} in {output()}", poll=0.5)


def wait_digest(outside, address, *texts):
    def digests():
        return [one.content.decode() for one in outside.taken
                if address in " ".join(one.rcpts) and b"X-Holdfast-Digest" in one.content]
    return cases.wait_until(lambda: [one for one in digests() if all(text in one for text in texts)], SECONDS,
                            lambda: f"{texts} for {address} in {digests()}")[0]


def unreported_mail_is_recovered():
    answers = {"DOT": lambda session: SPAM if b"Subject: spam" in session.content else REFUSAL}
    with scripted_smtp.Host(answers=answers) as wrong, scripted_smtp.Host() as outside, World(
            3, policy=SOON, domains=(), postfix_primary=False, dns=FORGED,
            routes={"far.test": wrong.hop, "shop.test": wrong.hop, "*": wrong.hop,
                    "outside.test": outside.hop}) as world:
        node = world.nodes[1]
        world.host(DOMAIN, "--contact", CONTACT, primary=wrong.hop)
        world.load_recipients([ALICE])
        ids = {"withheld": accept(world, ALICE, "withheld"), "impossible": accept(world, ALICE, "null", sender=""),
               "failed": accept(world, "b@far.test", "lost-dsn", sender="no-reply@shop.test", source=TRUSTED)}
        spam, told = accept(world, ALICE, "spam"), accept(world, "c@far.test", "told", source=TRUSTED)
        digest = wait_digest(outside, POSTMASTER, "unreported=3 spam=1", *ids.values())
        expect(spam not in digest and told not in digest and REFUSAL in digest, digest)
        expect("far.test" not in wait_digest(outside, CONTACT, "unreported=2 spam=1"), "another domain is named")
        for dsn, queue_id in {**ids, "delivered": told}.items():
            wait_output(node, f"kept list {queue_id}", f"bounced +{dsn}")
        for one in world.nodes:
            wait_output(one, "status", "mail for 3 recipients has failed")
            cases.wait_until(lambda: one.metric('holdfast_unreported_recipients{kind="failed"}') == 3, SECONDS,
                             "the metric", 0.3)
        wait_output(node, "overview", "kept list --unreported")
        wait_output(node, "events --since 1h --types unreported", ids["failed"])
        expect("Subject: lost-dsn" in node.cli("queue", "cat", "--sender", "@shop.test").stdout, "queue cat")
        expect("several messages" in node.cli("queue", "cat", "--failed", check=False).stderr, "an ambiguous cat")
        exported = node.cli_json("queue", "export", "--unreported", "--maildir", str(node.directory / "out"))
        expect_equal(exported["kept"], "4", "exported messages")
        counted = node.cli_json("redeliver", "--failed", "--dry-run")
        expect_equal([counted["messages"], *(counted["skipped"][why] for why in ("told", "spam", "dsn"))],
                     ["3", "1", "1", "1"], "the dry run")

        job = node.cli_json("redeliver", "--failed")["job"]
        wait_output(node, "kept jobs", "done with failures +3 +0 +0 +3")
        wait_copies(node, 3, "--job", job)
        world.cluster.compare_replicas()
        world.nodes[0].terminate()
        answers["DOT"] = None
        node.cli(*re.search(r"holdfast (redeliver .*)\r", digest).group(1).split())
        wait_output(node, "kept jobs", "done +3 +0 +3 +0")
        expect_equal(sorted(wrong.delivered()), [ALICE, ALICE, "b@far.test"], "deliveries")
        expect_equal([copy["queue_id"] for copy in copies(node, "--unreported")], [spam], "what is left")


def removed_mail_is_restored():
    with World(domains=(), postfix_primary=False) as world:
        node = world.node
        node.cli("destination", "pause", "--all", "--for", "1h", "--reason", "a test")
        ids = [accept(world, f"{name}@far.test", name, source=TRUSTED) for name in ("purged", "a", "b", "c")]
        for command in ("queue remove --sender @outside.test --yes --recipient", "kept purge --all --yes --sender",
                        "redeliver --removed --domain", "redeliver --removed"):
            expect(node.cli(*command.split(), "", check=False).returncode != 0, f"{command} '' was accepted")
        node.cli("queue", "remove", ids[0], "--purge")
        expect("redeliver --removed" in node.cli("queue", "remove", "--all", "--reason", "oops").stderr, "the hint")
        expect_equal((copies(node), len(copies(node, "--removed", "--limit", "2"))), ([], 2), "copies")
        expect("erased 0" in node.cli("kept", "purge", "--all", "--yes").stdout, "a purge without --removed")
        expect("erased 1" in node.cli("kept", "purge", "--removed", ids[3], "--yes").stdout, "a purge by id")
        for option, error in (("--removed", "no dead letter"), ("--job", "there is no job")):
            expect(error in node.cli("redeliver", option, ids[3], check=False).stderr, f"{option} with an unknown id")
        for queued in (2, 0):
            expect(f"queued {queued} messages" in node.cli("redeliver", "--removed", "--since", "1h").stdout, queued)
        node.apply_policy(policy_extra=node.options.policy_extra + 'suppressions { address: "b@far.test" }')
        node.cli("destination", "resume", "--all")
        wait_output(node, "kept jobs", "done +2 +0 +1 +0 +1")
        expect_equal([list(record.recipients) for record in world.outside.records()], [["a@far.test"]], "deliveries")


def a_suspended_user_is_skipped():
    with tempfile.TemporaryDirectory() as directory, scripted_smtp.Host(answers={"DOT": TOO_BIG}) as wrong, \
            harness.Node(smtp_auth.secured_options(directory, wrong)) as node:
        node.start()
        node.wait_admin_service()
        node.cli("user", "add", "shop", "--password-stdin", input_text=smtp_auth.PASSWORD)
        with smtp_auth.session(node.smtp_port, "shop") as client:
            client.sendmail("a@shop.test", ["b@far.test"], b"From: a@shop.test\r\n\r\nx\r\n")
        wait_copies(node, 1, "--user", "shop", "--unreported")
        for verb, queued in (("stop", 0), ("start", 1)):
            node.cli("user", verb, "shop", "--reason", "a test")
            expect(f"queued {queued} message" in node.cli("redeliver", "--user", "shop").stdout, f"after {verb}")


def a_filter_releases_quarantine_only_on_request():
    milter = f'milters {{ name: "gone" address: "127.0.0.1:{harness.free_port()}" when_down: QUARANTINE }}'
    with World(policy=milter, postfix_primary=False) as world:
        node = world.node
        world.load_recipients([ALICE])
        first, second = accept(world, ALICE, "first"), accept(world, ALICE, "second", sender="other@far.test")
        found = node.cli_json("trace", "status:quarantined")["messages"]
        expect_equal({one["queue_id"] for one in found}, {first, second}, "found by search")
        for selection in ("--all", "--all --dry-run", "--state held", f"--recipient {ALICE}"):
            result = node.cli_json("queue", "release", *selection.split())
            expect_equal((result["queue_ids"], int(result["skipped_quarantined"])), ([], 2), selection)
        expect("skipped 2 messages in quarantine" in node.cli("queue", "release", "--all").stderr, "the note")
        for queue_id, selection in ((second, "--sender other@far.test --include-quarantined"),
                                    (first, "--quarantined")):
            expect_equal(node.cli_json("queue", "release", *selection.split())["queue_ids"], [queue_id], selection)


def quarantine_is_reported_and_expires():
    milter = f'milters {{ name: "gone" address: "127.0.0.1:{harness.free_port()}" when_down: QUARANTINE }}'
    with scripted_smtp.Host() as outside, World(policy=SOON + milter, postfix_primary=False,
                                                routes={"*": outside.hop}) as world:
        node = world.node
        world.load_recipients([ALICE])
        queue_id = accept(world, ALICE, "quarantined")
        wait_digest(outside, POSTMASTER, queue_id, "milter gone failed")
        wait_output(node, "queue list", "milter gone failed")
        wait_output(node, "status", "is quarantined")
        expect(queue_id in node.cli("queue", "list", "--quarantined").stdout, "it is listed")
        node.apply_policy(policy_extra=node.options.policy_extra.replace("digest_delay", "quarantine_expiry"))
        expect("milter gone failed" in wait_copies(node, 1, "--quarantined")[0]["reason"], "the reason")
        expect_equal(copies(node, "--failed"), [], "failed mail")
        node.cli("redeliver", "--quarantined", queue_id)
        world.wait_delivered("quarantined")


def expiry_is_announced_while_the_primary_works():
    answers = {"RCPT": lambda session: "452 4.2.2 Mailbox full" if ALICE in session.last["RCPT"] else None}
    with scripted_smtp.Host(answers=answers) as primary, scripted_smtp.Host() as outside, World(
            profile='expiry: "10m" expiry_warning: "599s"', domains=(), postfix_primary=False,
            routes={"*": outside.hop}) as world:
        world.host(DOMAIN, "--contact", CONTACT, primary=primary.hop)
        world.load_recipients([ALICE])
        queue_id = accept(world, ALICE, "waiting")
        for address in (CONTACT, POSTMASTER):
            wait_digest(outside, address, "expiring=1", queue_id)
        wait_output(world.node, "status", "expires soon")


def run_advised(node, text, command, *flags):
    """Runs the command line in `text` that begins with `command`."""
    return node.cli(*shlex.split(re.search(f"holdfast ({command}[^`\r\n]*)", text)[1]), *flags).stdout


def suppressed_recipients_are_counted():
    answers = {"RCPT": "550 5.1.1 User unknown"}
    with scripted_smtp.Host(answers=answers) as wrong, scripted_smtp.Host() as outside, World(
            policy='streams { name: "orders" }', domains=(), postfix_primary=False,
            routes={"*": wrong.hop, "outside.test": outside.hop}) as world:
        node = world.node
        for name in "abc":
            accept(world, f"{name}@far.test", name, source=TRUSTED,
                   content=f"X-Holdfast-Stream: orders\r\nSubject: {name}\r\n\r\nx\r\n".encode())
            wait_output(node, "suppression list", f"{name}@far.test")
        answers["RCPT"] = None
        node.apply_policy(policy_extra=node.options.policy_extra + 'suppressions { address: "c@far.test" }')
        redeliver = "redeliver --failed --domain far.test".split()
        for more in (["--dry-run"], []):
            said = node.cli(*redeliver, *more).stdout
            for text in (" 0 messages", "2 recipients: the address is suppressed", "1 recipient: the address is in"):
                expect(text in said, said)
        run_advised(node, said, "suppression remove")
        node.cli(*redeliver)
        cases.wait_until(lambda: sorted(wrong.delivered()) == ["a@far.test", "b@far.test"], SECONDS, "deliveries")


def a_domain_that_accepts_nothing_is_reported():
    answers = {"DOT": SPAM}
    with scripted_smtp.Host(answers=answers) as primary, scripted_smtp.Host() as outside, World(
            policy=SOON, domains=(), postfix_primary=False, routes={"*": outside.hop}) as world:
        node = world.node
        world.host(DOMAIN, "--contact", CONTACT, primary=primary.hop)
        users = [f"user{number}@{DOMAIN}" for number in range(10)]
        world.load_recipients(users)
        for number, user in enumerate(4 * users):
            accept(world, user, f"wanted{number}", sender=f"sender{number}@outside.test")
        for command in ("status", "overview"):
            wait_output(node, command, f"{DOMAIN} has refused the last 40")
        digest = wait_digest(outside, CONTACT, f"Refused as spam at {DOMAIN}: 40")
        expect("queue 40 messages" in run_advised(node, digest, "redeliver", "--dry-run"), digest)
        answers["DOT"] = None
        run_advised(node, node.cli("status", check=False).stdout, "redeliver")
        cases.wait_until(lambda: len(primary.delivered()) == 40, SECONDS, "deliveries")
        cases.wait_until(lambda: "has refused" not in node.cli("status", check=False).stdout, SECONDS,
                         "the warning ends", poll=0.5)


def the_advice_recovers_only_wanted_mail():
    replies = {"alice": "552 5.2.2 Quota exceeded", "guess": "550 5.1.1 User unknown", "left": REFUSAL}
    answers = {"RCPT": lambda session: replies.get(re.search(r"<(\w+)", session.last["RCPT"])[1])}
    with scripted_smtp.Host(answers=answers) as primary, scripted_smtp.Host() as outside, World(
            profile="verify: LIST_ONLY", policy=SOON, domains=(), postfix_primary=False, dns=FORGED,
            routes={"*": outside.hop}, retry_waits=("1h",)) as world:
        node = world.node
        world.host(DOMAIN, "--contact", CONTACT, primary=primary.hop)
        accept(world, ALICE, "full")
        for address in (CONTACT, POSTMASTER):
            digest = wait_digest(outside, address, "mailbox_full=1", f"<{ALICE}>: 1 queued", "raise the quota")
        for command in ("status", "overview"):
            wait_output(node, command, rf"such\s+as\s+{ALICE}")
        expect_equal(node.metric("holdfast_mailbox_full_recipients"), 1, "the metric")
        del replies["alice"]
        run_advised(node, digest, "queue retry")
        cases.wait_until(lambda: node.metric("holdfast_mailbox_full_recipients") == 0, SECONDS, "no warning", 0.3)

        for name in ("guess", "left"):
            accept(world, f"{name}@{DOMAIN}", name)
        said = run_advised(node, wait_digest(outside, POSTMASTER, "unreported=2"), "redeliver")
        expect("queued 1 message" in said and "--include never-known" in said, said)
        wait_output(node, "kept jobs", "done with failures")
        node.cli("redeliver", "--unreported", "--deliver-to", ALICE)
        wait_output(node, "kept list --failed", "bounced.*guess.*\n.*redirected.*left")
        expect_equal((len(copies(node, "--unreported")), primary.delivered()), (1, [ALICE, ALICE]), "in the end")
        said = node.cli("redeliver", "--failed", "--dry-run").stderr
        expect("1 recipient was redelivered before" in said, said)


def removal_during_the_final_dot_is_not_repeated():
    at_dot, removed = threading.Event(), threading.Event()

    def dot(_):
        at_dot.set()
        removed.wait(SECONDS)
    with scripted_smtp.Host(answers={"DOT": dot}) as slow, World(
            domains=(), postfix_primary=False, routes={"*": slow.hop}) as world:
        queue_id = accept(world, "a@far.test", "slow", source=TRUSTED)
        expect(at_dot.wait(SECONDS), "the final dot")
        world.node.cli("queue", "remove", queue_id)
        removed.set()
        said = world.node.cli("redeliver", "--removed").stdout
        expect("queued 0 messages" in said and "--include in-doubt" in said, said)
        wait_output(world.node, "kept list --removed", "in-doubt")
        expect("queued 1" in world.node.cli("redeliver", "--removed", "--include", "in-doubt").stdout, "on request")


def actions_say_how_they_end():
    with scripted_smtp.Host(answers={"RCPT": "554 5.7.1 Relay access denied"}) as wrong, \
            scripted_smtp.Host(answers={"MAIL": "421 4.3.2 Shutting down"}) as down, World(
            profile='down_after: "1s" probe_interval: "1s"', domains=(), postfix_primary=False,
            routes={"far.test": wrong.hop}) as world:
        node = world.node
        world.host(DOMAIN, primary=down.hop)
        accept(world, ALICE, "waiting")
        for number in range(5):
            accept(world, f"r{number}@far.test", f"refused{number}", source=TRUSTED)
        wait_output(node, "overview", r"far\.test +5 .*paused until a trial succeeds")
        wait_output(node, "action list", "outage")
        said = run_advised(node, node.cli("action", "list").stdout, "queue retry", "--dry-run")
        expect(" 1 message" in said, f"only the primary's mail: {said}")
        node.cli("queue", "remove", "--all", "--yes")
        wait_output(node, "action list", "next trial +with the next message")


if __name__ == "__main__":
    sys.exit(cases.main(__doc__, [
        ("unreported mail is recovered", unreported_mail_is_recovered),
        ("removed mail is restored", removed_mail_is_restored),
        ("the advice recovers only wanted mail", the_advice_recovers_only_wanted_mail),
        ("removal during the final dot is not repeated", removal_during_the_final_dot_is_not_repeated),
        ("suppressed recipients are counted", suppressed_recipients_are_counted),
        ("a domain that accepts nothing is reported", a_domain_that_accepts_nothing_is_reported),
        ("actions say how they end", actions_say_how_they_end),
        ("a suspended user is skipped", a_suspended_user_is_skipped),
        ("a filter releases quarantine only on request", a_filter_releases_quarantine_only_on_request),
        ("a quarantine is reported and expires", quarantine_is_reported_and_expires),
        ("expiry is announced while the primary works", expiry_is_announced_while_the_primary_works)]))
