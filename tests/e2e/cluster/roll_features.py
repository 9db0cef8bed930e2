"""A mailing, a hosted domain and a webhook that the old build of roll.py sets up, and all builds continue."""

import collections
import dataclasses
import http.client
import pathlib
import re
import smtplib
import tempfile
from contextlib import closing

import harness
import mailings
import reports_world
import sink
from cases import expect, expect_equal, wait_for_end, wait_until

SECONDS = 90
PEOPLE = [f"reader{number}@people.test" for number in range(5000)]
RATE = 'message_rate: "5/1s"'
# Each step uses one on each of three nodes: the start, five changes of a build, and the raise of the level.
OLD_LINKS = 3 * 7
HOSTED = "customer.test"
ALICE = f"alice@{HOSTED}"
POLICY = f"""trusted_networks: "127.0.0.1" postmaster_address: "operator@people.test"
domain_profiles {{ name: "listed" verify: LIST_ONLY keep_delivered: "7d" }}
streams {{ name: "news" kind: BULK unsubscribe_url: "https://mail.shop.example" {RATE} }}
"""


class Features:
    """Its servers run until `stack` is closed."""

    def __init__(self, stack):
        self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.sink = stack.enter_context(sink.Sink())
        self._hop = f"[127.0.0.1]:{self.sink.port}"
        self._webhook = stack.enter_context(reports_world.Receiver())
        self._unsubscribed, self._hosted_messages = set(), 0

    def configure(self, options):
        return dataclasses.replace(options, routes={**options.routes, "people.test": self._hop},
                                   policy_extra=options.policy_extra + POLICY,
                                   node_extra=f'secrets_key_file: "{self.folder}/secrets.key"\n')

    def prepare(self, nodes):
        """Before they start."""
        self.nodes, self.node = nodes, nodes[0]
        self.node.cli("secret", "key", "create", "--file", str(self.folder / "secrets.key"))
        for node in nodes:
            node.api_port = harness.free_port()
            node.config.write_text(node.config.read_text() + f'api {{ address: "127.0.0.1:{node.api_port}" }}\n')

    def start(self):
        self._secret = self.node.cli_json("webhook", "add", "crm", self._webhook.url)["secret"]
        self.node.cli("hosted", "add", HOSTED, "--primary", self._hop, "--profile", "listed")
        (self.folder / "recipients").write_text(f"{ALICE}\n")
        self.node.cli("recipients", "load", str(self.folder / "recipients"))
        self._mailing = self._send(PEOPLE)
        self._wait_for_more(OLD_LINKS)
        self._old_mail = [one for one in self.sink.records() if one.recipients[0] in PEOPLE]
        return self.verify_and_pause()

    def resume(self):
        self.node.cli("mailing", "resume", self._mailing)

    def verify_and_pause(self):
        """Replicas can be compared only while the mailing is paused."""
        for node in self.nodes:
            self._receive(node)
            self._unsubscribe(node)
        self._wait_for_more(3)
        self.node.cli("mailing", "pause", self._mailing)
        self._wait_reported("unsubscribed", self._unsubscribed)
        return f"mailing at {len(self._copies())} of {len(PEOPLE)}"

    def finish(self):
        self.node.apply_policy(policy_extra=self.node.options.policy_extra.replace(RATE, ""))
        self.resume()
        wait_for_end(lambda: len(PEOPLE) - len(self._copies()), "the mailing", poll=0.5)
        expect_equal(self._final_counts(self._mailing)["delivered"], len(PEOPLE), "the mailing's counter")
        expect_equal(self._final_counts(self._send(self._unsubscribed))["suppressed"], len(self._unsubscribed),
                     "suppressed in the next mailing")
        expect_equal(self._copies() - collections.Counter(PEOPLE), {}, "repeated")
        self._wait_reported("delivered", {*PEOPLE, ALICE})
        expect_equal(reports_world.verify(self._secret, self._webhook.taken()), {"ok"}, "the webhook's signatures")
        self._redeliver()
        return (f"{len(PEOPLE)} delivered once and reported, {len(self._unsubscribed)} old unsubscribe links worked, "
                f"{self._hosted_messages} kept copies redelivered")

    def _send(self, people):
        return mailings.send(self, mailings.list_of(people), "News", "--stream", "news", "--no-wait")["mailing"]["id"]

    def _copies(self):
        return mailings.copies(self, "reader")

    def _wait_for_more(self, count):
        goal = len(self._copies()) + count
        wait_until(lambda: len(self._copies()) >= goal, SECONDS, "the mailing continues", poll=0.2)

    def _final_counts(self, mailing):
        wait_until(lambda: mailings.status(self.node, mailing)["state"] == "finished", SECONDS,
                   lambda: str(mailings.status(self.node, mailing)), poll=0.5)
        return mailings.status(self.node, mailing)["counts"]

    def _wait_reported(self, kind, addresses):
        def missing():
            return addresses - {address for event in self._webhook.events() if event["type"] == kind
                                for address in event["recipients"]}
        wait_until(lambda: not missing(), SECONDS, lambda: f"{kind} events for {sorted(missing())[:5]}", poll=1)

    def _unsubscribe(self, node):
        record = self._old_mail.pop()
        with closing(http.client.HTTPConnection("127.0.0.1", node.api_port, timeout=SECONDS)) as connection:
            connection.request("POST", re.search(rb"/unsubscribe/\w+", record.content)[0].decode(),
                               "List-Unsubscribe=One-Click", {"Content-Type": "application/x-www-form-urlencoded"})
            expect_equal(connection.getresponse().status, 200, "the answer to an old link")
        self._unsubscribed.update(record.recipients)

    def _at_primary(self, count):
        wait_until(lambda: mailings.copies(self, ALICE)[ALICE] == count, SECONDS, f"{count} at the primary", poll=0.2)
        return [one.content for one in self.sink.records() if ALICE in one.recipients]

    def _receive(self, node):
        self._hosted_messages += 1
        with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", SECONDS, ("127.0.0.9", 0)) as client:
            refused = client.sendmail("a@people.test", [ALICE, f"nobody@{HOSTED}"],
                                      f"Subject: {self._hosted_messages}\r\n\r\nx\r\n")
        expect_equal([code for code, _ in refused.values()], [550], "refusals")
        self._at_primary(self._hosted_messages)

    def _redeliver(self):
        count = self._hosted_messages
        self.node.cli("redeliver", "--domain", HOSTED, "--since", "5h", "--partial", "--reason", "a test")
        contents = self._at_primary(2 * count)
        expect(sorted(contents[:count]) == sorted(contents[count:]), "redelivered mail differs")
