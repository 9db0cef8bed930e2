"""Upgrades a cluster that the last release's `setup` and `grow` made, with its default settings, under load.

The cluster has rules, a route that is using its fallback, a node that has rebuilt its store, hosted domains, stored
templates, tracked links, and a mailing that its receiver throttles, from a pool with two addresses in warm-up. Each
node gets the new programs as from a package, one is downgraded once, and the feature level is raised. All features
are used after each step. Every message must arrive once, as the rules say.

  ops/dev run tests/e2e/release/upgrade_from_setup.py [--old DIR]
"""

import collections
import contextlib
import datetime
import pathlib
import shutil
import sys
import threading
import time

import cases
import dns_responder
import harness
import installed
import mailings
import netns
import released
import scripted_smtp
import upgrade_hosted
import upgrade_templates
import upgrades
from cases import expect, expect_equal
from upgrade_load import Client

RELEASE = released.PREVIOUS
READERS = [f"reader{number}@people.test" for number in range(2000)]
WARMING = ("10.231.0.2", "10.231.0.3")
FIRST_DAY = 5000
MESSAGES_PER_SECOND = 1  # What the mailing's receiver accepts from each address.
THROTTLED = "421 4.7.28 Unusual rate of mail from your IP address. Mail has been temporarily rate limited"
ARCHIVE = "journal@archive.test"
POLICY = """
rules {{ name: "as-relay" senders: "app@shop.example" rewrite_sender: "relay@shop.example" add_headers: "X-Via: rule" }}
rules {{ name: "archive" senders: "app@shop.example" copy_to: "{archive}" }}
rules {{ name: "closed" recipients: "closed.test" reject: true }}
routes {{ destination: "far.test" next_hop: "{first}" fallback {{ next_hop: "{second}" }} }}
routes {{ destination: "archive.test" next_hop: "{second}" }}
routes {{ destination: "example.org" next_hop: "{second}" }}
pools {{ name: "marketing" addresses {{ ip: "10.231.0.1" ehlo_name: "relay1.example.com" }} {warming} }}
streams {{ name: "news" kind: BULK pool: "marketing" unsubscribe_url: "https://relay.example.com" }}
"""


class Receiver(scripted_smtp.Host):
    """The MX host of the mailing. It limits the rate of each source address while `is_throttling`."""

    def __init__(self):
        self.is_throttling, self.refusals, self.sources = True, collections.Counter(), collections.Counter()
        self._accepted_at, self._lock = collections.defaultdict(list), threading.Lock()
        super().__init__(netns.HUB, 25, {"MAIL": self._limit, "DOT": self._count})

    def _limit(self, session):
        with self._lock:
            times, now = self._accepted_at[session.socket.getpeername()[0]], time.monotonic()
            if self.is_throttling and sum(now - at < 5 for at in times) >= 5 * MESSAGES_PER_SECOND:
                self.refusals[session.socket.getpeername()[0]] += 1
                return f"{THROTTLED}\n{scripted_smtp.HANG_UP}"
            return times.append(now)

    def _count(self, session):
        with self._lock:
            self.sources[session.socket.getpeername()[0]] += 1


def today():
    return datetime.datetime.now(datetime.timezone.utc).date()


class World:
    def __init__(self, stack, old):
        self.old, self.began, self.restarts = old, today(), 0
        site = self.site = stack.enter_context(installed.Site(programs=old))
        self.folder, self.nodes = site.home, site.nodes
        self.receiver = stack.enter_context(Receiver())
        self.first, self.second = (stack.enter_context(scripted_smtp.Host(netns.HUB)) for _ in range(2))
        self.first.close()
        site.zone["people.test"] = dns_responder.Answer(((dns_responder.MX, "10 mx.people.test"),))
        site.zone["mx.people.test"] = dns_responder.Answer(((dns_responder.A, netns.HUB),))
        self.client = Client(self.nodes, "app@shop.example", "user{}@far.test", "a@closed.test", 0.05)
        self.hosted = upgrade_hosted.HostedDomains(stack, self)
        self.templates = upgrade_templates.Templates(stack, self)

    def wait(self, condition, what):
        cases.wait_until(condition, 300, lambda: f"{what}:\n{self.node.cli('overview', check=False).stdout}", poll=0.5)

    def set_up(self):
        self.node = self.site.setup(*self.site.tls, "--submission", "--api", "--trust", netns.HUB, role="bulk")
        self.site.grow()
        warming = " ".join(f'addresses {{ ip: "{ip}" ehlo_name: "relay{ip[-1]}.example.com" '
                           f'warm_up {{ first_day: {FIRST_DAY} }} }}' for ip in WARMING)
        self.site.apply_policy(self.node.cli_json("policy", "show")["policy_text"] + POLICY.format(
            archive=ARCHIVE, first=self.first.hop, second=self.second.hop, warming=warming)
            + upgrade_hosted.POLICY + self.templates.policy)
        self.ports = [node.listening() for node in self.nodes]
        expect_equal(self.versions(), [RELEASE] * 3, "versions")

    def versions(self):
        return [one["version"] for one in self.node.cli_json("cluster", "status")["nodes"]]

    def rebuild(self):
        node = self.nodes[2]
        node.kill()
        for entry in node.data.iterdir():
            shutil.rmtree(entry) if entry.is_dir() else entry.unlink()
        node.spawn()
        self.wait(lambda: "event=rebuild_began" in node.log_text(), "the rebuild")
        self.site.wait_healthy()

    def start_mail(self):
        self.client.start()
        self.mailing = mailings.send(self, mailings.list_of(READERS), "News", "--stream", "news",
                                     "--no-wait")["mailing"]["id"]
        self.wait(lambda: self.receiver.refusals and set(WARMING) <= set(self.receiver.sources), "throttling")
        return self.mail_flows(self.node)

    def mail_flows(self, changed):
        """New mail reaches the fallback, the mailing continues, and hosted domains, templates and links work."""
        accepted, readers = len(self.client.accepted), len(self.receiver.taken)
        self.wait(lambda: set(self.client.accepted[accepted + 30:]) & set(self.second.delivered())
                  or self.client.refused, "new mail at the fallback")
        expect_equal(self.client.refused, [], "refusals")
        self.wait(lambda: len(self.receiver.taken) > readers, "the mailing continues")
        return (f"{len(self.client.accepted)} accepted; mailing at {len(self.receiver.taken)} of {len(READERS)}, "
                f"throttled {self.receiver.refusals.total()} times; {self.hosted.check(changed)}; "
                f"{self.templates.check()}")

    def restart(self, node):
        clients = (self.client, *self.hosted.clients)
        for client in clients:
            client.changing = node
        self.restarts += 1
        node.cli("node", "restart")
        self.site.wait_healthy()
        for client in clients:
            client.changing = None

    def install(self, number, programs):
        self.nodes[number - 1].install(programs)
        self.restart(self.nodes[number - 1])
        self.wait(lambda: (self.versions()[number - 1] == RELEASE) == (programs == self.old), "its version")
        expect_equal([node.listening() for node in self.nodes], self.ports, "open ports")
        return self.mail_flows(self.nodes[number - 1])

    def raise_level(self):
        upgrades.raised_by(self.node, *upgrades.UNRELEASED)
        upgrades.wait_level(self.site.cluster, harness.NEWEST_LEVEL)
        return self.mail_flows(self.node)

    def settings_are_unchanged(self):
        exported = self.node.cli("export").stdout
        self.node.cli("apply", "-", "--dry-run", input_text=exported)
        self.restart(self.nodes[1])
        expect_equal([node.listening() for node in self.nodes], self.ports, "open ports")
        expect_equal(self.node.cli("export").stdout, exported, "the cluster file")

    def relayed_mail_arrives_once(self):
        self.first.open()
        self.wait(lambda: self.first.taken, "mail returns to the first next hop")
        self.client.stop()
        expect_equal(self.client.refused, [], "refusals")
        expected = collections.Counter(self.client.accepted + [ARCHIVE] * len(self.client.accepted))

        def arrived():
            return collections.Counter(one for host in (self.first, self.second) for one in host.delivered()
                                       if not one.endswith("@example.org"))
        self.wait(lambda: not expected - arrived(), "all accepted mail")
        expect_equal(arrived() - expected, {}, "duplicates")
        for message in self.first.taken + self.second.taken:
            if "@far.test" in message.rcpts[0]:
                expect("<relay@shop.example>" in message.mail and message.content.count(b"X-Via: rule") == 1, message)
        return f"{len(self.client.accepted)} messages, each with its archive copy; no client was refused"

    def the_mailing_arrives_once(self):
        self.receiver.is_throttling = False
        self.node.cli("queue", "retry", "--all", check=False)  # Resets the adaptive limits, if mail is deferred.
        self.wait(lambda: mailings.status(self.node, self.mailing)["state"] == "finished", "the mailing's end")
        expect_equal(mailings.status(self.node, self.mailing)["counts"]["delivered"], len(READERS), "its counter")
        expect_equal(sorted(self.receiver.delivered()), sorted(READERS), "its recipients")
        for address in self.node.cli_json("pool", "list")["pools"][0]["addresses"]:
            if address["ip"] in WARMING and today() == self.began:
                [counted] = [one for one in address["receivers"] if "people.test" in one["receiver"]]
                expect_equal(int(counted["allowance_today"]), FIRST_DAY, address["ip"])
                # An attempt counts from its intent on, also if it is throttled or a restart ends it.
                undelivered = int(counted["sent_today"]) - self.receiver.sources[address["ip"]]
                expect(0 <= undelivered <= self.receiver.refusals[address["ip"]] + self.restarts,
                       f"{counted}: {self.receiver.sources} accepted, {self.receiver.refusals} refused")
        return f"from {dict(self.receiver.sources)}; equal replicas: {self.site.cluster.compare_replicas()}"


def main():
    parser = cases.make_parser(__doc__)
    parser.add_argument("--old", type=pathlib.Path, metavar="DIR",
                        help=f"has the programs of {RELEASE}, as build/bin does; by default they are built")
    options = parser.parse_args()
    old = options.old or released.programs(RELEASE)
    netns.require()
    counter = cases.Cases(options.only)
    with contextlib.ExitStack() as stack, counter.story():
        world = World(stack, old.absolute())
        steps = [(f"{RELEASE} sets up three nodes, with rules, a fallback and a pool", world.set_up),
                 ("it stores templates, and sends tracked links", world.templates.create),
                 ("node 3 rebuilds its store", world.rebuild),
                 ("it hosts two domains, and one primary is down", world.hosted.create),
                 ("mail takes the fallback, and the mailing is throttled", world.start_mail),
                 *((f"node {number} gets {RELEASE if programs else 'this version'}", world.install, number, programs)
                   for number, programs in ((3, None), (2, None), (3, world.old), (1, None), (3, None))),
                 ("the feature level is raised", world.raise_level),
                 ("settings and ports are unchanged", world.settings_are_unchanged),
                 ("relayed mail arrives once, as the rules say", world.relayed_mail_arrives_once),
                 ("the primary returns, and hosted mail arrives once", world.hosted.mail_arrives_once),
                 ("each click has one event, and an old link unsubscribes", world.templates.each_reader_counts_once),
                 ("the mailing arrives once, and the warm-up has counted it", world.the_mailing_arrives_once)]
        if not all(counter.run(*step) for step in steps):
            world.site.cluster.print_logs()
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
