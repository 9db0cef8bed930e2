"""A hosting company's worst week, on three nodes, with the commands of the guides.

  ops/dev run tests/e2e/backup_mx/backup_mx_scenario.py [--domains N] [--messages N]

Dovecot is the primary and rspamd the filter. The primary stops, mail and spam arrive, and a node is killed. The primary
returns without its mailboxes, is repaired, and is later restored from a backup. In the end every message must be in its
mailbox, and no bounce may have left. Senders pass SPF, so that a bounce would be sent if there were one.
"""

import concurrent.futures
import contextlib
import datetime
import re
import shlex
import shutil
import smtplib
import subprocess
import sys
import time

import cases
import dns_responder
import dovecot_lmtp
import guide
import harness
import hosted_world
import installed_world
import netns
import rspamd_milter
from cases import expect, expect_equal

GUIDES = ("backup-mx-hosting", "primary-outages", "../runbooks/recover-mail")
CONTACT = "noc@outside.test"
CLIENTS = 12
SPAM_EVERY = 100
LINES_SHOWN = 6
DATE = b"Date: Mon, 04 Jan 2027 02:00:00 +0000\r\n"  # With it, a resubmission is recognized.
PROFILE = 'keep_delivered: "7d" down_after: "5s" probe_interval: "2s" ramp_interval: "2s"'
ZONE = {"outside.test": dns_responder.Answer(((dns_responder.TXT, f"v=spf1 ip4:{netns.HUB} -all"),))}


class Scenario:
    def __init__(self, stack, domains, messages):
        self.began, self.messages = time.monotonic(), messages
        self.seconds = 120 + messages / 50
        self.users = [f"info@customer{number}.test" for number in range(domains)]
        self.expected = set()
        self.world = stack.enter_context(installed_world.World(3, role="backup-mx", hosted="hosting.test"))
        self.world.zone.update(ZONE)
        self.folder = self.world.folder
        (self.folder / "arc").mkdir()
        rspamd_milter.make_key(self.folder / "arc" / f"{rspamd_milter.SEALER}.arc.key")
        dns = stack.enter_context(dns_responder.Responder(ZONE))
        port = stack.enter_context(
            rspamd_milter.rspamd(self.folder, dns.port, "rspamd_proxy", harness.ROOT / "ops/rspamd"))
        self.store = stack.enter_context(dovecot_lmtp.DovecotLmtp(self.users))
        self.world.set_policy(f'routes {{ destination: "*" next_hop: "[127.0.0.1]:{self.world.sink.port}" }}\n'
                              f'domain_profiles {{ name: "test" {PROFILE} }}\n'
                              f'milters {{ name: "rspamd" address: "127.0.0.1:{port}" for: UNTRUSTED }}\n')

    def say(self, text):
        print(f"[{time.monotonic() - self.began:4.0f} s] {text}", flush=True)

    def holdfast(self, *arguments):
        expect_equal(guide.undocumented(arguments, harness.ROOT / "docs/guides", GUIDES), [], "not in the guides")
        output = self.world.node.cli(*arguments, timeout=self.seconds).stdout
        lines = output.splitlines()
        shown = lines if len(lines) <= LINES_SHOWN else [*lines[:LINES_SHOWN - 2], "...", lines[-1]]
        self.say(f"$ holdfast {shlex.join(arguments)}" + "".join(f"\n    {line}" for line in shown))
        return output

    def load_lists(self):
        domains, recipients = self.folder / "domains.csv", self.folder / "recipients.txt"
        domains.write_text("domain,primary,profile,contact\n" + "".join(
            f"{user.partition('@')[2]},{self.store.primary},test,{CONTACT}\n" for user in self.users))
        recipients.write_text("".join(f"{user}\n" for user in self.users))
        self.holdfast("hosted", "import", str(domains))
        self.holdfast("recipients", "import", str(recipients))

    def offer(self, client, number):
        """True once the message has its final reply."""
        user, is_spam = self.users[number % len(self.users)], number % SPAM_EVERY == SPAM_EVERY - 1
        body = rspamd_milter.GTUBE.decode() if is_spam else "A line of text.\r\n" * 20
        try:
            client.sendmail(hosted_world.SENDER, [user], DATE + hosted_world.message(f"m{number}", body))
        except smtplib.SMTPDataError as refusal:
            expect(is_spam or refusal.smtp_code < 500, f"message {number} is refused: {refusal}")
            return refusal.smtp_code >= 500
        expect(not is_spam, f"spam {number} is accepted")
        self.expected.add((user, f"m{number}"))
        return True

    def send_share(self, first, numbers):
        """Like a sending server, it tries the next MX host after any temporary failure."""
        pending, turn = list(reversed(numbers)), [first]

        def all_sent():
            turn[0] += 1
            with contextlib.suppress(OSError), \
                    smtplib.SMTP(self.world.nodes[turn[0] % 3].address, 25, "client.test", 60) as client:
                while pending and self.offer(client, pending[-1]):
                    pending.pop()
            return not pending
        cases.wait_until(all_sent, self.seconds, lambda: f"{len(pending)} more messages are accepted", poll=0.2)

    def send(self, numbers, halfway=lambda: None):
        half = len(self.expected) + len(numbers) // 2
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            shares = [pool.submit(self.send_share, client, numbers[client::CLIENTS]) for client in range(CLIENTS)]
            cases.wait_until(lambda: len(self.expected) >= half or all(share.done() for share in shares), self.seconds,
                             "half of the messages are accepted")
            halfway()
            for share in shares:
                share.result()

    def kill_node(self):
        self.world.nodes[0].kill()
        self.say("node 1 is killed")

    def wait_empty(self):
        cases.wait_until(self.world.node.queue_empty, self.seconds, "the queue is empty", poll=1)

    def stored(self):
        return [(user, re.search(rb"^X-Holdfast-Id: (\w+)", content, re.M)[1].decode())
                for user in self.users for content in self.store.messages(user).values()]

    def expect_all_stored(self):
        self.wait_empty()
        stored = self.stored()
        expect_equal(sorted(set(stored) ^ self.expected)[:5], [], "messages that are missing or unexpected")
        self.say(f"all {len(self.expected)} messages are in their mailboxes, {len(stored) - len(self.expected)} twice")

    def back_up(self):
        """Returns a time between the backup and all later deliveries."""
        subprocess.run(["cp", "-a", "mail", "backup"], cwd=self.store.directory, check=True)
        moment = int(time.time()) + 1
        cases.wait_until(lambda: time.time() > moment, 5, "the next second")
        return datetime.datetime.fromtimestamp(moment, datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")

    def outage(self):
        self.store.stop()
        self.say("the primary stops")
        before = len(self.expected)
        offered = self.messages + self.messages // (SPAM_EVERY - 1)
        self.send(range(SPAM_EVERY, SPAM_EVERY + offered), self.kill_node)
        accepted = len(self.expected) - before
        self.say(f"{accepted} messages are accepted, and {offered - accepted} refused as spam")
        cases.wait_until(self.world.sink.records, self.seconds, "the contact is notified")
        self.holdfast("hosted", "list", "--down")

    def empty_return(self):
        self.store.set_users([])
        self.store.start()
        self.say("the primary returns without its mailboxes")
        cases.wait_until(
            lambda: re.search(r"holdfast (destination resume[^`\n]*)",
                              self.world.node.cli("hosted", "show", "customer0.test").stdout),
            self.seconds, "the primary is paused", poll=0.5)
        self.holdfast("hosted", "list", "--down")
        self.store.stop()
        self.store.set_users(self.users)
        self.store.start()
        self.say("the primary is repaired")
        self.expect_all_stored()

    def restore(self, since):
        self.store.stop()
        shutil.rmtree(self.store.directory / "mail")
        (self.store.directory / "backup").rename(self.store.directory / "mail")
        self.store.start()
        self.say(f"the primary is restored from its backup, and has {len(self.stored())} messages")
        self.holdfast("redeliver", "--primary", self.store.primary, "--since", since, "--dry-run")
        self.holdfast("redeliver", "--primary", self.store.primary, "--since", since, "--reason", "restored")
        self.expect_all_stored()

    def run(self):
        self.load_lists()
        self.send(range(SPAM_EVERY))
        self.expect_all_stored()
        since = self.back_up()
        self.outage()
        self.empty_return()
        self.restore(since)
        sent = [one for one in self.world.sink.records() if one.recipients != ("operator@outside.test",)]
        expect_equal({record.recipients for record in sent}, {(CONTACT,)}, "the recipients of all other mail")
        subjects = [re.search(rb"^Subject: (.*)\r", record.content, re.M)[1].decode() for record in sent]
        self.say(f"no bounce has left; the contact got: {'; '.join(subjects)}")


def run_scenario(domains, messages):
    with contextlib.ExitStack() as stack:
        Scenario(stack, domains, messages).run()


def main():
    parser = cases.make_parser(__doc__)
    parser.add_argument("--domains", type=int, default=40)
    parser.add_argument("--messages", type=int, default=400)
    options = parser.parse_args()
    netns.require()
    counter = cases.Cases(options.only)
    counter.run("outage, empty return and restore", run_scenario, options.domains, options.messages)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
