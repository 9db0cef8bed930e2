"""Three real nodes in network namespaces, one of which loses its outbound path, its resolver or its secrets key, or its
link with one other node. Timeouts are the defaults, and mail that is deferred waits an hour.

  ops/dev run tests/e2e/outbound/partial_failures.py [--only NAME] [--drop]

With --drop the firewall discards packets instead of rejecting them, which takes some minutes longer.
"""

import concurrent.futures
import contextlib
import itertools
import pathlib
import re
import shutil
import smtplib
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable

import bench_links
import cases
import chaos_world
import delay_line
import dns_responder
import harness
import netns
import sink as sink_module
import smtp_client
import tools
from cases import Tier

KEY_FILE = "secrets.key"
CLOSED_PORT = 9
# Far above what the product needs, for a busy machine. The times that it took are printed.
PATIENCE = 120
POLICY = f"""
trusted_networks: "{netns.HUB}" postmaster_address: "postmaster@back.test"
routes {{ destination: "down.test" next_hop: "[{netns.HUB}]" port: {CLOSED_PORT} }}
routes {{ destination: ".dns.test" next_hop: "mx" }}
destinations {{ destination: "down.test" retry {{ expiry: "0s" }} }}
destinations {{ destination: "short.test" retry {{ expiry: "0s" }} }}
"""


def remove_faults(links: netns.Links) -> None:
    links.heal()
    for number in bench_links.NUMBERS:
        subprocess.run([*links.host(number).enter, "nft", "flush", "ruleset"], check=True)


class World:
    def __init__(self, cluster, sink, zone, drop):
        self.cluster, self.sink, self.zone, self.drop = cluster, sink, zone, drop
        self.numbers = itertools.count()

    def message(self, recipient="user@one.test"):
        identity = f"m{next(self.numbers)}"
        return identity, smtp_client.make_message(identity, bench_links.SENDER, recipient, 100)

    def send(self, number, recipients):
        sent = []
        for recipient in recipients:
            identity, content = self.message(recipient)
            reply = bench_links.offer(self.cluster.node(number), content, recipient).reply
            cases.expect(reply.startswith("250"), reply)
            sent.append(identity)
        return sent

    def wait_delivered(self, sent):
        cases.wait_until(lambda: all(self.sink.find(identity) for identity in sent), PATIENCE,
                         lambda: f"all mail is delivered:\n{self.cluster.node(2).log_tail(15)}")
        cases.expect_equal([notice.id for notice in self.sink.account_parts()[1] if notice.id in sent], [], "bounces")

    def wait_logged(self, number, text, since):
        """The time at which the node's log had `text`."""
        node = self.cluster.node(number)
        cases.wait_until(lambda: text in node.log_text()[since:], PATIENCE, lambda: f"{text}:\n{node.log_tail(10)}")
        return time.monotonic()

    def wait_leads_nothing(self, number):
        def moved():
            led = self.cluster.led(self.cluster.node(3))
            return not led.get(number) and not led.get(0)
        cases.wait_until(moved, PATIENCE, lambda: f"node {number} leads nothing: {self.cluster.led()}", poll=0.2)
        return time.monotonic()

    def wait_named(self, asked, text):
        node = self.cluster.node(asked)

        def overview():
            return " ".join(node.cli("overview", check=False).stdout.split())
        cases.wait_until(lambda: text in overview(), PATIENCE, lambda: f"`{text}` in {overview()}", poll=0.5)

    def block_port(self, number, port):
        if self.drop:  # The replies, because the kernel tells a sender that its datagram was dropped.
            self.firewall(number, "input", f"meta l4proto {{ tcp, udp }} th sport {port} drop")
        else:
            self.firewall(number, "output", f"tcp dport {port} reject with tcp reset; udp dport {port} reject")

    def firewall(self, number, hook, rules):
        table = f"table inet test {{ chain test {{ type filter hook {hook} priority 0; {rules}; }}\n}}\n"
        subprocess.run([*self.cluster.links.host(number).enter, "nft", "-f", "-"], input=table, text=True, check=True)

    def repair(self):
        """Removes all faults, and waits until every node leads its share again."""
        remove_faults(self.cluster.links)
        start = time.monotonic()
        self.cluster.settle()
        return time.monotonic() - start


def a_receiver_that_is_down_for_all_moves_nothing(world):
    """Its mail expires at the first failure, once another node has failed too."""
    since = [len(node.log_text()) for node in world.cluster.nodes]
    sent = {identity for number in bench_links.NUMBERS for identity in world.send(number, ["user@down.test"] * 2)}
    cases.wait_until(lambda: {notice.id for notice in world.sink.account_parts()[1]} >= sent, PATIENCE,
                     lambda: f"all of it bounces:\n{world.cluster.node(1).log_tail(10)}")
    for node, start in zip(world.cluster.nodes, since):
        moves = [line for line in node.log_text()[start:].splitlines()
                 if "event=cannot_lead" in line or ("event=hand_over " in line and "its home" not in line)]
        cases.expect_equal(moves, [], "hand-overs")


def fails_over(world, recipients, reason):
    """The other nodes are idle. Node 2 puts its mail into the groups that it leads."""
    since = len(world.cluster.node(2).log_text())
    sent = world.send(2, recipients)
    # An attempt whose packets are dropped is cancelled before it fails.
    event = "event=accepted" if world.drop else "event=deferred"
    failed = world.wait_logged(2, event, since)
    if not world.drop:
        # A group with deferred mail leaves for another reason before node 2 has found its fault.
        group = re.search(rf"{event} node=2 group=(\d+)", world.cluster.node(2).log_text()[since:])[1]
        world.cluster.transfer(int(group), 1)
    moved = world.wait_leads_nothing(2)
    world.wait_delivered(sent)
    delivered = time.monotonic()
    world.wait_named(1, reason)
    cases.expect(reason in " ".join(world.cluster.node(2).status()["warnings"]), "status warns on node 2")
    world.wait_delivered(world.send(2, recipients[:1]))
    start = "acceptance" if world.drop else "the first failed attempt"
    return (f"after {start}: groups moved in {moved - failed:.1f} s, mail delivered in "
            f"{delivered - failed:.1f} s; groups back {world.repair():.0f} s after the repair")


def a_node_without_port_25_hands_over(world):
    """With a single smarthost. Mail for short.test would expire at its first failure."""
    world.block_port(2, 25)
    return fails_over(world, ["user@one.test", "user@short.test"] * 6, f"no outbound path to {netns.HUB}:25")


def drain_under_load(world, leaving):
    """Drains and undrains a node. Returns the messages that the others accepted meanwhile."""
    sent = []

    def send(number):
        while not drain.done():
            sent.extend(world.send(number, ["user@one.test"]))

    def probe(number):
        """Only MAIL, because a client that waits for a commit can miss the election."""
        node = world.cluster.node(number)
        while not drain.done():
            with smtplib.SMTP(node.options.address, node.smtp_port, "client.test", PATIENCE) as client:
                client.ehlo()
                code, reply = client.mail(bench_links.SENDER)
            cases.expect_equal(code, 250, f"the reply {reply} of node {number}")

    others = [number for number in bench_links.NUMBERS if number != leaving]
    with concurrent.futures.ThreadPoolExecutor(5) as pool:
        drain = pool.submit(world.cluster.node(leaving).cli, "node", "drain")
        clients = [pool.submit(client, number) for client in (send, probe) for number in others]
    world.cluster.node(leaving).cli("node", "undrain")
    for task in (drain, *clients):
        task.result()
    cases.wait_until(lambda: all(world.cluster.status(node)["nodes"][leaving - 1]["state"] == "UP"
                                 for node in world.cluster.nodes), PATIENCE, "all know of the undrain", poll=0.2)
    return sent


def mail_is_accepted_while_all_groups_move(world):
    """Node 2 cannot lead, so a drain of node 1 or 3 leaves all groups without a leader for a round trip."""
    world.block_port(2, 25)
    sent = world.send(2, ["user@one.test"] * 12)
    world.wait_leads_nothing(2)
    with delay_line.between(world.cluster.links, bench_links.NUMBERS, 0.05):
        for leaving in (1, 3) * 3:
            sent += drain_under_load(world, leaving)
    world.wait_delivered(sent)
    return f"{len(sent)} messages"


def a_node_without_a_resolver_hands_over(world):
    """With many destinations."""
    domains = [f"d{number}.dns.test" for number in range(12)]
    for domain in domains:
        world.zone[domain] = dns_responder.Answer(((dns_responder.A, netns.HUB),))
    world.block_port(2, 53)
    return fails_over(world, [f"user@{domain}" for domain in domains], "no outbound path to")


def a_node_without_the_secrets_key_hands_over(world):
    first, second, _ = world.cluster.nodes
    record = first.cli_json("dkim", "add", "back.test")["key"]["records"][0]
    world.zone[record["name"]] = dns_responder.Answer(((dns_responder.TXT, record["value"]),))
    cases.wait_until(lambda: first.dkim_check("back.test")[0]["state"] == "signing", PATIENCE, "the key signs",
                     poll=0.3)
    first.cli("destination", "pause", "one.test", "--for", "1h", "--reason", "a test")
    sent = world.send(2, ["user@one.test"] * 8)
    (second.directory / KEY_FILE).unlink()
    lost = time.monotonic()
    cases.wait_until(lambda: not second.status()["ready"], PATIENCE, "node 2 notices")
    first.cli("destination", "resume", "one.test")
    moved = world.wait_leads_nothing(2)
    world.wait_delivered(sent)
    cases.expect(all(b"DKIM-Signature" in world.sink.find(identity)[0].content for identity in sent), "all is signed")
    world.wait_named(1, KEY_FILE)
    shutil.copy(first.directory / KEY_FILE, second.directory / KEY_FILE)
    return f"groups moved in {moved - lost:.1f} s, and were back {world.repair():.0f} s after the repair"


def all_accept(world):
    """Offers mail to all nodes until node 3 leads and none is refused. Returns the seconds until the last refusal."""
    start = time.monotonic()
    last_refusal = start
    sent = []

    def round_of_offers():
        nonlocal last_refusal
        for node in world.cluster.nodes:
            identity, content = world.message()
            offer = bench_links.offer(node, content)
            if offer.reply.startswith("250"):
                sent.append(identity)
            else:
                last_refusal = time.monotonic()
        led = world.cluster.led(world.cluster.node(3))
        return led == {3: 12} and time.monotonic() - last_refusal > 3

    cases.wait_until(round_of_offers, PATIENCE, lambda: f"all accept, and node 3 leads: {world.cluster.led()}",
                     poll=0.2)
    world.wait_delivered(sent)
    return last_refusal - start


def a_duplicate_is_recognized_across_the_cut(world):
    """The first reply is lost at node 1, which node 2 cannot hear, and the client tries node 2."""
    identity, content = world.message()
    first = world.cluster.node(1)
    with contextlib.closing(smtplib.SMTP(first.options.address, first.smtp_port, "client.test", PATIENCE)) as client:
        client.ehlo()
        client.mail(bench_links.SENDER, ["BODY=8BITMIME"])
        client.rcpt(bench_links.RECIPIENT)
        code, reply = client.data(content)
    cases.expect_equal(code, 250, "the first reply")
    again = bench_links.offer(world.cluster.node(2), content).reply
    cases.expect_equal(again.split()[-1], reply.decode().split()[-1], "the queue id of the duplicate")
    world.wait_delivered([identity])


def a_duplicate_waits_for_a_first_copy_behind_the_cut(world):
    """Node 3 leads everything and commits nothing for a while; only node 1 knows that a copy is under way."""
    content = bench_links.incompressible("twice", 900_000)
    world.cluster.links.slow(3, 300, ("tbf", "burst", "3k", "latency", "400ms", "rate"))
    replies = [bench_links.offer(world.cluster.node(1), content).reply]
    cases.expect(replies[0].startswith("451"), f"the first offer: {replies[0]}")
    for _ in range(2):
        replies.append(bench_links.offer(world.cluster.node(2), content).reply)
    world.cluster.links.slow(3, 1_000_000, bench_links.QUEUE)

    def accepted():
        replies.append(bench_links.offer(world.cluster.node(2), content).reply)
        return replies[-1].startswith("250")

    cases.wait_until(accepted, PATIENCE, lambda: f"250 for the duplicate: {replies}")
    world.wait_delivered(["twice"])
    cases.wait_until(world.cluster.node(3).queue_empty, PATIENCE, "the queue is empty")
    cases.expect_equal(len(world.sink.find("twice")), 1, f"copies delivered, after {replies}")


def all_accept_with_one_link_cut(world):
    world.cluster.links.block(1, 2)
    world.cluster.links.block(2, 1)
    seconds = all_accept(world)
    world.wait_named(3, "link")
    a_duplicate_is_recognized_across_the_cut(world)
    a_duplicate_waits_for_a_first_copy_behind_the_cut(world)
    return f"the last refusal came {seconds:.1f} s after the cut; groups back {world.repair():.0f} s after the repair"


def all_accept_while_one_node_cannot_connect_to_another(world):
    first = world.cluster.links.host(1).address
    world.firewall(2, "output", f"ip daddr {first} tcp dport {chaos_world.TRANSPORT_PORT} drop")
    seconds = all_accept(world)
    return f"the last refusal came {seconds:.1f} s after the cut; groups back {world.repair():.0f} s after the repair"


def on_own_cluster(case: Callable[[World], str | None], links: netns.Links, drop: bool) -> str | None:
    remove_faults(links)
    zone: dict[str, dns_responder.Answer] = {}
    options = harness.NodeOptions(
        routes={"*": f"[{netns.HUB}]:25"}, retry_waits=("1h",), expiry="5d", policy_extra=POLICY,
        node_extra=f'secrets_key_file: "{KEY_FILE}" resolver {{ forwarders: "{netns.HUB}" }}\n')
    with tempfile.TemporaryDirectory() as folder, \
            sink_module.Sink(sink_module.SinkOptions(address=netns.HUB), 25) as sink, \
            dns_responder.Responder(zone, netns.HUB, 53, ttl=1), \
            chaos_world.Cluster(3, options, links, pathlib.Path(folder)) as cluster:
        key = pathlib.Path(folder) / KEY_FILE
        tools.create_secrets_key(key)
        for node in cluster.nodes:
            shutil.copy(key, node.directory / KEY_FILE)
        cluster.start()
        return case(World(cluster, sink, zone, drop))


def main():
    parser = cases.make_parser(__doc__)
    parser.add_argument("--drop", action="store_true")
    arguments = parser.parse_args()
    netns.require()
    counter = cases.Cases(arguments.only)
    in_ci = (a_node_without_port_25_hands_over, a_node_without_a_resolver_hands_over, all_accept_with_one_link_cut)
    with netns.Links() as links:
        for case in (a_receiver_that_is_down_for_all_moves_nothing, a_node_without_port_25_hands_over,
                     a_node_without_a_resolver_hands_over, a_node_without_the_secrets_key_hands_over,
                     all_accept_with_one_link_cut, all_accept_while_one_node_cannot_connect_to_another,
                     mail_is_accepted_while_all_groups_move):
            counter.run(case.__name__.replace("_", " "), on_own_cluster, case, links, arguments.drop,
                        tier=Tier.CI if case in in_ci else Tier.ALL)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
