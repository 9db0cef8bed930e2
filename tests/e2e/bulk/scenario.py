"""A shop's newsletter, on three nodes, with the commands of the guides.

  ops/dev run tests/e2e/bulk/scenario.py [--recipients N]

A list in a CSV file gets a signed mailing while a node is killed. Password resets overtake it, and it is paused and
resumed. Bounces, a complaint and an unsubscribe come back and reach a webhook, and a second mailing skips those people.
The counters must equal the receiver's record.
"""

import collections
import contextlib
import email
import re
import shlex
import sys
import time

import bulk_world
import cases
import dkim_oracles
import guide
import harness
import reports_world
from cases import expect, expect_equal

GUIDES = ("mailings", "webhooks")
UNKNOWN_EVERY = 100  # Below the 5 % at which a mailing pauses itself.
RESETS = 20
SECOND_LIST_MAX = 2000
LINES_SHOWN = 14
# The mailing lasts at least this long, so that each step happens while it is in progress.
SECONDS_MIN = 30


def address(number):
    return f"{'reject' if number % UNKNOWN_EVERY == 7 else 'reader'}{number}@people{number % 5}.test"


class Scenario:
    def __init__(self, stack, recipients):
        self.began, self.seconds = time.monotonic(), 180 + recipients / 50
        self.addresses = [address(number) for number in range(recipients)]
        self.unknown = {one for one in self.addresses if one.startswith("reject")}
        self.hook = stack.enter_context(reports_world.Receiver())
        self.world = stack.enter_context(bulk_world.World(3, (
            f'streams {{ name: "news" kind: BULK users: "shop" message_rate: "{recipients // SECONDS_MIN}/1s" '
            f'return_domain: "{reports_world.RETURN_DOMAIN}" unsubscribe_url: "https://mail.shop.example" }}\n'
            'streams { name: "account" default_for: "shop" }'), steady_leaders=False))
        self.keys = self.world.add_dkim()
        self.id = self.secret = ""
        self.sent_at = {}

    def say(self, text):
        print(f"[{time.monotonic() - self.began:4.0f} s] {text}", flush=True)

    def holdfast(self, *arguments, shown=LINES_SHOWN):
        expect_equal(guide.undocumented(arguments, harness.ROOT / "docs/guides", GUIDES), [], "not in the guides")
        output = self.world.node.cli(*arguments, timeout=self.seconds).stdout
        command = shlex.join(arguments).replace(f"{self.world.folder}/", "")
        self.say(f"$ holdfast {command}" + "".join(f"\n    {line}" for line in output.splitlines()[:shown]))
        return output

    def send_mailing(self, name, addresses):
        people, page = self.world.folder / f"{name}.csv", self.world.folder / "news.html"
        people.write_text("Email;Name\r\n" + "".join(f"{one};Zoë {one.split('@')[0]}\r\n" for one in addresses),
                          encoding="utf-8-sig")
        page.write_text('<p>Dear {{Name}},</p><p>Here is the news.</p><a href="{{unsubscribe_url}}">Unsubscribe</a>\n')
        output = self.holdfast("mailing", "send", "--list", str(people), "--html", str(page), "--subject",
                               f"{name} for {{{{Name}}}}", "--from", bulk_world.SENDER, "--user", "shop", "--stream",
                               "news", "--no-wait")
        self.id = re.search(r"mailing (\w{16})", output, re.I)[1]

    def counts(self):
        run = self.world.node.cli_json("mailing", "status", self.id)
        return collections.Counter({name: int(count) for name, count in run["mailing"]["counts"].items()})

    def wait_received(self, count):
        cases.wait_until(lambda: self.world.sink.counts()["accepted"] >= count, self.seconds, f"{count} deliveries")

    def wait_finished(self):
        cases.wait_until(lambda: self.counts()["waiting"] == 0, self.seconds, lambda: f"{self.counts()}", poll=3)

    def mailed(self, name):
        return [record for record in self.world.sink.records()
                if record.sender.endswith(reports_world.RETURN_DOMAIN) and record.at >= self.sent_at[name]]

    def reset_password(self, to):
        """Returns the seconds from the 202 to the arrival."""
        body = {"from": f"account@{bulk_world.DOMAIN}", "to": [to], "subject": "Your password", "text": "A link."}
        seen = len(self.world.sink.records())
        cases.wait_until(lambda: self.world.request("POST", "/v1/messages", body,
                                                    headers={"Idempotency-Key": f"{to}{seen}"}).status == 202,
                         self.seconds, "the password reset is accepted", poll=0.5)
        accepted = time.monotonic()
        found = cases.wait_until(lambda: [one for one in self.world.sink.records()[seen:] if one.recipients == (to,)
                                          and b"Subject: Your password" in one.content], self.seconds, f"mail to {to}")
        return max(0, found[0].at - accepted)

    def kill_node(self):
        self.wait_received(len(self.addresses) // 20)
        self.world.nodes[0].kill()
        self.say(f"node 1 is killed after {self.world.sink.counts()['accepted']} deliveries")
        cases.wait_until(self.world.cluster.all_led, self.seconds, "all groups have a leader", poll=0.3)

    def overtake(self):
        waits = [self.reset_password(f"customer{number}@people{number % 5}.test") for number in range(RESETS)]
        waiting = self.counts()["waiting"]
        expect(waiting > 0, "the mailing ended before the password resets")
        self.say(f"{RESETS} password resets overtook {waiting} waiting recipients; the slowest took {max(waits):.2f} s")

    def pause_and_resume(self):
        self.holdfast("mailing", "pause", self.id)
        # Attempts that had an intent may finish, and those of the dead node are in doubt.
        cases.wait_until(lambda: self.world.node.queue()["in_doubt_recipients"] == 0, self.seconds, "no open intent")
        before = len(self.mailed("first"))
        for number in range(RESETS):
            self.reset_password(f"paused{number}@people{number % 5}.test")
        expect_equal(len(self.mailed("first")), before, "deliveries during the pause")
        self.say(f"the receiver stayed at {before} messages of the mailing while {RESETS} more resets arrived")
        self.holdfast("mailing", "resume", self.id)

    def give_feedback(self):
        """Returns the three readers."""
        late, angry, leaving = self.mailed("first")[:3]
        reports_world.send_report(self.world, late.sender, reports_world.dsn(late.recipients[0]))
        reports_world.send_report(self.world, reports_world.FEEDBACK_ADDRESS, reports_world.arf(angry.content))
        field = email.message_from_bytes(leaving.content)["List-Unsubscribe"]
        path = re.search(r"<https://[^/]+(/[^>]+)>", field)[1]
        answer = self.world.request("POST", path, b"List-Unsubscribe=One-Click", key="",
                                    headers={"Content-Type": "application/x-www-form-urlencoded"})
        expect_equal(answer.status, 200, "the answer to the one-click POST")
        readers = [record.recipients[0] for record in (late, angry, leaving)]
        self.say("a late bounce, a complaint and an unsubscribe came back for " + ", ".join(readers))
        return readers

    def expect_webhook(self, readers):
        wanted = {("bounced", one) for one in self.unknown}
        wanted |= set(zip(("bounced", "complained", "unsubscribed"), readers))

        def got():
            return {(event["type"], event["recipients"][0]) for event in self.hook.events()}
        cases.wait_until(lambda: got() >= wanted, self.seconds, lambda: f"{sorted(wanted - got())[:5]}", poll=0.5)
        expect_equal(got(), wanted, "the webhook's events")
        expect_equal(reports_world.verify(self.secret, self.hook.taken()), {"ok"}, "the webhook's signatures")
        self.say(f"the webhook got {dict(collections.Counter(kind for kind, _ in sorted(wanted)))}, correctly signed")

    def expect_account(self, name, addresses, skipped):
        records, counts = self.mailed(name), self.counts()
        received = collections.Counter(record.recipients[0] for record in records)
        expect_equal(sorted(set(received) ^ (set(addresses) - self.unknown - skipped))[:5], [], "missing or unexpected")
        expect_equal((counts["accepted"], counts["delivered"], counts["bounced"], counts["suppressed"]),
                     (len(addresses), len(received), len(self.unknown & set(addresses) - skipped), len(skipped)),
                     "accepted, delivered, bounced and suppressed")
        verdict = dkim_oracles.verify(self.keys, {"first": records[0].content, "last": records[-1].content})
        expect(all(record.content.startswith(b"DKIM-Signature:") for record in records), "a message is unsigned")
        self.holdfast("mailing", "status", self.id)
        self.say(f"the receiver has {len(received)} recipients, {len(records) - len(received)} of them twice; "
                 f"all are signed (two samples: {verdict})")

    def run(self):
        output = self.holdfast("webhook", "add", "crm", self.hook.url, "--types", "bounced,complained,unsubscribed",
                               shown=0)
        self.secret = re.search(r"whsec_\S+", output)[0]
        self.sent_at["first"] = time.monotonic()
        self.send_mailing("first", self.addresses)
        self.kill_node()
        self.overtake()
        self.pause_and_resume()
        readers = self.give_feedback()
        self.wait_finished()
        self.expect_webhook(readers)
        self.expect_account("first", self.addresses, set())
        counts = self.counts()
        expect_equal([counts[name] for name in ("late_bounces", "complaints", "unsubscribes")], [1, 1, 1], "feedback")
        second = list(dict.fromkeys(readers + self.addresses[:min(SECOND_LIST_MAX, len(self.addresses) // 5)]))
        skipped = set(readers) | self.unknown & set(second)
        reports_world.wait_suppressed(self.world, *skipped)
        self.sent_at["second"] = time.monotonic()
        self.send_mailing("second", second)
        self.wait_finished()
        self.expect_account("second", second, skipped)
        self.reset_password(readers[2])
        self.say("the reader who unsubscribed still gets a password reset")


def run_scenario(recipients):
    with contextlib.ExitStack() as stack:
        Scenario(stack, recipients).run()


def main():
    parser = cases.make_parser(__doc__)
    parser.add_argument("--recipients", type=int, default=1500)
    options = parser.parse_args()
    counter = cases.Cases(options.only)
    counter.run("a mailing through a crash, a pause and feedback", run_scenario, options.recipients)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
