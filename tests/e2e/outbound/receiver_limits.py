"""Three nodes with default settings find the limits of receivers whose names they do not know.

The first of retry.waits is five minutes, and a case fails after a minute without an arrival. Mail that arrives has
therefore not waited for its retry schedule. Each case has a receiver of its own.
"""

import collections
import re
import sys

import cases
import internet_model as model
import internet_network
import netns
from cases import expect, expect_equal
from internet_load import Load
from internet_model import Domain, Limit, Receiver
from internet_senders import Nodes
from internet_servers import Servers

SUBMIT_RATE = 250
# The second line keeps a busy test machine from moving groups, and from leaving them away from home.
SETTINGS = """attempts { connect_timeout: "3s" }
overload { event_loop_lag_max: "0s" sync_latency_max: "0s" cpu_wait_percent_max: 0 move_interval: "12s" }
"""
AFTER_ELECTION = "its home node is available again"


def described(name, domains=1, dot=0.1, **fields):
    names = [f"{name}{number}.example" for number in range(domains)]
    return Receiver(name, 100, [Domain(one, (f"mx.{one}",)) for one in names], 0.005, (dot, 2 * dot), **fields)


# A node uses other addresses only after two seconds of backlog, so the backlog must last much longer.
SLOW = described("slow", dot=1.0)
HOSTER = described("hoster", 100, addresses=2, connections=Limit(5, "greeting", "421 4.3.2 Alle Leitungen sind belegt"))
PACED = described("paced", rate=Limit(3, "MAIL", "451 4.7.1 Rate limit exceeded for {ip}, try again later"))
BRIEF = described("brief", dot=0.05, messages=Limit(3, "MAIL", "421 4.7.0 Das war genug, auf Wiedersehen"))
SILENT = [described("old-mx", silent_first_mx=True), described("no-ipv6", silent_ipv6=True)]


class World:
    def __init__(self, nodes, servers):
        self.nodes, self.servers = nodes, servers

    def submit(self, receivers, count, prefix="person", stream="bulk"):
        """By SMTP, to the first node."""
        mail = model.draw(receivers, count, 1, prefix, unknown=False)
        with Load(self.nodes.targets, mail, SUBMIT_RATE, stream) as load:
            load.wait()
        return mail

    def mailing(self, receivers, count):
        mail = model.draw(receivers, count, 1, unknown=False)
        self.nodes.send_mailing(mail)
        return mail

    def missing(self, mail):
        return sum(address not in self.servers.arrived for address in mail)

    def refusals(self, mail):
        names = {receiver.name for receiver in mail.values()}
        return sum(name in names for _, name, _, _ in self.servers.refusals.copy())

    def timeouts(self):
        """Connections of attempts that were not answered, by node, source address and remote address."""
        found = collections.Counter()
        for number, log in enumerate(self.nodes.logs(), 1):
            sources = dict(re.findall(r"event=attempt .* queue_id=(\w+) .* local=(\S+)", log))
            for queue_id, address in re.findall(r"event=next_host .* queue_id=(\w+) .*connect to \[?(\S+?)]?:25:", log):
                found[number, sources[queue_id], address] += 1
        return found

    def expect_delivered(self, mail, refusals_max=0):
        def account():
            return f"{len(mail) - self.missing(mail)} of {len(mail)} arrived, {self.refusals(mail)} throttling replies"

        def left():
            missing = self.missing(mail)
            expect(self.refusals(mail) <= refusals_max, f"{account()}; at most {refusals_max} are allowed")
            return missing

        cases.wait_for_end(left, account)
        expect_equal(self.nodes.bounced() & mail.keys(), set(), "bounces")
        expect_equal(sum(self.servers.tallies[one.name].duplicates for one in set(mail.values())), 0, "duplicates")
        return account()


def mail_submitted_to_one_node_leaves_from_all_addresses(world):
    world.expect_delivered(world.submit([SLOW], 240))
    sent = [world.servers.tallies[SLOW.name].messages[source] for source in internet_network.NODE_SOURCES]
    expect(min(sent) >= 24, f"each address sends a tenth or more: {sent}")
    return f"by address: {sent}"


def names_with_the_same_addresses_share_a_connection_limit(world):
    before = world.nodes.hand_overs()
    account = world.expect_delivered(world.mailing([HOSTER], 240), refusals_max=30)
    expect_equal(set(world.nodes.hand_overs() - before) - {AFTER_ELECTION}, set(), "reasons of leadership transfers")
    return account


def bulk_and_transactional_mail_pass_a_rate_limit(world):
    # The bursts of the three addresses cover 90 messages.
    mail = world.submit([PACED], 140)
    cases.wait_until(lambda: world.refusals(mail) or not world.missing(mail), cases.HANG_SECONDS, "a refusal")
    return world.expect_delivered(mail | world.submit([PACED], 10, "order", stream=""), refusals_max=75)


def a_limit_of_messages_per_connection_is_learned(world):
    def refusals_after(prefix):
        mail = world.submit([BRIEF], 200, prefix)
        # Every open connection may be refused before the first refusal is known.
        world.expect_delivered(mail, world.refusals(mail) + len(mail) // BRIEF.messages.allowed)
        cases.wait_until(world.nodes.queue_empty, cases.HANG_SECONDS, "all attempts have ended")
        refusals = world.servers.refusals.copy()
        return collections.Counter(source for _, name, source, _ in refusals if name == BRIEF.name)

    # Each node learns for itself, from two refusals. One that led few groups at first may learn only later.
    learned = {source: count for source, count in refusals_after("person").items() if count >= 2}
    expect(learned, "a node has met the limit twice")
    later = refusals_after("later")
    expect_equal({source: later[source] for source in learned}, learned, "refusals of the nodes that had learned")
    return f"refusals by address: {dict(later)}"


def only_the_first_connections_wait_for_a_silent_address(world):
    def is_idle():
        return not any(one.sessions for (at, _), one in world.servers.allowances.copy().items() if at in SILENT)

    # Through each node, so that each meets both addresses.
    first = model.draw(SILENT, 60, 1, unknown=False)
    with Load([(node.options.address, node.smtp_port) for node in world.nodes.nodes], first, SUBMIT_RATE, "bulk"):
        world.expect_delivered(first)
    cases.wait_until(is_idle, cases.HANG_SECONDS, "idle connections are closed")
    tried = {address for _, address in internet_network.silent_connections()}
    expect_equal(len(tried), len(SILENT), "the silent addresses that were tried")
    waited = world.timeouts()
    expect_equal({address for *_, address in waited}, tried, "the addresses in the logs")
    world.expect_delivered(world.submit(SILENT, 60, "later"))
    cases.wait_until(world.nodes.queue_empty, cases.HANG_SECONDS, "all attempts have ended")
    # A node learns for each source address apart, and may use that of another node only now.
    later = world.timeouts() - waited
    expect_equal({path: later[path] for path in later if path in waited}, {}, "later connections to silent addresses")
    return f"{waited.total()} waited, and {later.total()} on a new path"


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    with internet_network.network() as links, Servers([SLOW, HOSTER, PACED, BRIEF, *SILENT]) as servers, \
            Nodes(links, node_extra=SETTINGS) as nodes:
        for case in (mail_submitted_to_one_node_leaves_from_all_addresses,
                     names_with_the_same_addresses_share_a_connection_limit,
                     bulk_and_transactional_mail_pass_a_rate_limit, a_limit_of_messages_per_connection_is_learned,
                     only_the_first_connections_wait_for_a_silent_address):
            counter.run(case.__name__.replace("_", " "), case, World(nodes, servers))
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
