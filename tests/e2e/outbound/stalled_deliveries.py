"""Three nodes in network namespaces, with receivers at which the deliveries of one node stall or break.

SMTP timeouts are the defaults, and deferred mail waits an hour. Each case has its own receiver, and all run
concurrently. No node fails at more than two receivers, because a third would pause its address everywhere.
"""

import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import shlex
import shutil
import subprocess
import sys
import tempfile
import threading
import time

import bench_links
import cases
import certs
import chaos_world
import harness
import netns
import scripted_smtp
import smtp_client
import tools
from cases import expect, expect_equal, wait_until

PATIENCE = 150
PORTS = {"mtu": 25, "tarpit": 2501, "auth": 2502, "dot": 2503, "slow": 2504, "expiry": 2505, "lmtp": 2506, "back": 2507,
         "nat": 2508, "nat-expiry": 2509, "greylist": 2510, "reset": 2511}
# An election on a busy machine would move a node's mail before the node is blamed, or restart its attempts.
ELECTION_TIMERS = {"election_min": "10s", "election_max": "15s"}
SHARED_ADDRESS = "172.17.0.2"
POLICY = f"""
trusted_networks: "{netns.HUB}" postmaster_address: "postmaster@back.test"
routes {{ destination: "auth.test" next_hop: "[{netns.HUB}]:{PORTS['auth']}"
         login {{ user: "relay" password_secret: "provider" }} }}
destinations {{ destination: "mtu.test" retry {{ waits: "5s" waits: "1h" }} }}
destinations {{ destination: "expiry.test" retry {{ expiry: "0s" }} }}
destinations {{ destination: "greylist.test" retry {{ expiry: "0s" }} }}
destinations {{ destination: "slow.test" connections_max: 1 }}
destinations {{ destination: "nat-expiry.test" retry {{ expiry: "0s" }} }}
"""


def node_of(session):
    return int(session.socket.getpeername()[0].rpartition(".")[2])


class World:
    def __init__(self, stack):
        self.links = stack.enter_context(netns.Links())
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.hosts = {name: stack.enter_context(scripted_smtp.Host(netns.HUB, port)) for name, port in PORTS.items()}
        certificate, key = certs.self_signed(folder, address=netns.HUB)
        os.environ["SSL_CERT_FILE"] = str(certificate)
        self.hosts["auth"].tls = certs.server_context(certificate, key)
        self.hosts["auth"].keywords += ("AUTH PLAIN",)
        routes = {f"{name}.test": host.hop for name, host in self.hosts.items() if name != "auth"}
        routes |= {"*": routes["mtu.test"], "lmtp.test": f"lmtp:{routes['lmtp.test']}"}
        options = harness.NodeOptions(routes=routes, retry_waits=("1h",), expiry="5d", policy_extra=POLICY,
                                      timers=ELECTION_TIMERS,
                                      node_extra='secrets_key_file: "secrets.key"\n')
        self.cluster = stack.enter_context(chaos_world.Cluster(3, options, self.links, folder))
        tools.create_secrets_key(folder / "secrets.key")
        for node in self.cluster.nodes:
            shutil.copy(folder / "secrets.key", node.directory)
        self.cluster.start()
        self.node = self.cluster.node(1)
        self.node.cli("secret", "set", "provider", input_text="password")
        wait_until(lambda: all(len(node.cli_json("pool", "list")["pools"][-1]["addresses"]) == 3
                               for node in self.cluster.nodes), PATIENCE, "each node knows all addresses", 0.5)
        self.numbers = itertools.count()

    def send(self, number, name, count=1, size=3000):
        """A node puts its mail into the groups that it leads. Returns the recipients."""
        recipients = [f"user{next(self.numbers)}@{name}.test" for _ in range(count)]
        for recipient in recipients:
            content = smtp_client.make_message(recipient.partition("@")[0], bench_links.SENDER, recipient, size)
            wait_until(lambda: bench_links.offer(self.cluster.node(number), content, recipient).reply.startswith("250"),
                       PATIENCE, "the message is accepted", 0.5)
        return recipients

    def wait_delivered(self, name, recipients):
        start, host = time.monotonic(), self.hosts[name]
        wait_until(lambda: set(recipients) <= set(host.delivered()), PATIENCE,
                   lambda: f"delivery to {sorted(set(recipients) - set(host.delivered()))}", 0.2)
        expect_equal(len(host.delivered()), len(set(host.delivered())), "deliveries, with duplicates")
        return f"{len(recipients)} messages in {time.monotonic() - start:.0f} s"

    def pauses(self, name):
        hop = f"{netns.HUB}:{PORTS[name]}".removesuffix(":25")
        return [one for one in self.node.cli_json("action", "list").get("actions", []) if one["subject"].endswith(hop)]

    def wait_blamed(self, number, name):
        def blamed():
            return [one for one in self.pauses(name) if f"deliveries from node {number} " in one["evidence"]]
        wait_until(blamed, PATIENCE, f"a pause of node {number}", 1)
        return blamed()[0]


def mail_leaves_a_node_whose_large_packets_vanish(world):
    """Content of 3 kB would fit into one write with its final dot."""
    sent = world.send(2, "mtu", 4) + world.send(2, "mtu", 2, 50_000) + world.send(2, "mtu", 1, 10)
    took = world.wait_delivered("mtu", sent)
    world.wait_blamed(2, "mtu")
    wait_until(lambda: any(one["subject"] == "node 2" and "stall or break" in one["text"]
                           for one in world.node.cli_json("overview").get("concerns", [])), PATIENCE, "overview", 1)
    return took


def mail_leaves_a_node_that_is_never_greeted(world):
    return world.wait_delivered("tarpit", world.send(2, "tarpit", 6))


def mail_with_smtp_auth_leaves_a_node_whose_connections_break(world):
    world.hosts["auth"].answers["RCPT"] = lambda session: scripted_smtp.RESET if node_of(session) == 3 else None
    took = world.wait_delivered("auth", world.send(3, "auth", 4))
    world.node.cli(*shlex.split(world.wait_blamed(3, "auth")["command"])[1:])
    wait_until(lambda: not world.pauses("auth"), PATIENCE, "the listed command ends the pause", 1)
    return took


def attempts_past_their_dot_go_on_while_other_mail_moves(world):
    release, waiting = threading.Event(), []

    def dot(session):
        if node_of(session) == 3:
            waiting.append(session)
            release.wait()
    world.hosts["dot"].answers["DOT"] = dot
    sent = world.send(3, "dot", 24)  # More than the limit of connections.
    wait_until(lambda: sent.extend(world.send(1, "dot")) or world.pauses("dot"), PATIENCE, "a pause", 3)
    wait_until(lambda: len(world.hosts["dot"].taken) + len(waiting) == len(sent), PATIENCE, "the rest arrives", 0.2)
    world.wait_blamed(3, "dot")
    expect(all(session.is_connected() for session in waiting), "an attempt was cancelled after its dot")
    release.set()
    world.wait_delivered("dot", sent)


def mail_leaves_a_node_that_is_reset_after_its_dots(world):
    world.hosts["reset"].answers["DOT"] = lambda session: scripted_smtp.RESET if node_of(session) == 1 else None
    sent = world.send(1, "reset", 3)
    wait_until(lambda: sent.extend(world.send(2, "reset")) or world.pauses("reset"), PATIENCE, "a pause", 3)
    return world.wait_delivered("reset", sent)


def a_receiver_that_is_slow_for_all_moves_nothing(world):
    host, never = world.hosts["slow"], threading.Event()
    host.answers["GREETING"] = lambda _: never.wait(25)
    world.wait_delivered("slow", world.send(1, "slow"))
    expect_equal(host.taken[0].connection, 1, "the connection that delivered")
    expect_equal(world.pauses("slow"), [], "pauses")
    expect_equal(host.peak, 2, "connections at once: the limit, and one probe")


def mail_expires_only_after_an_attempt_from_a_second_node(world):
    host, tried = world.hosts["expiry"], set()
    host.answers["DOT"] = lambda session: scripted_smtp.RESET if node_of(session) == 1 else None
    world.wait_delivered("expiry", world.send(1, "expiry"))
    host.answers["DOT"] = lambda session: tried.add(node_of(session)) or scripted_smtp.RESET
    lost = world.send(1, "expiry")[0].encode()
    wait_until(lambda: any(lost in one.content for one in world.hosts["back"].taken), PATIENCE, "a DSN", 0.2)
    expect_equal(len(tried), 2, "nodes that tried")


def a_greylisted_second_node_tries_again(world):
    seen = set()

    def dot(session):
        if node_of(session) == 1:
            return scripted_smtp.RESET
        return None if node_of(session) in seen else seen.add(node_of(session)) or "451 4.7.1 Greylisted"
    world.hosts["greylist"].answers["DOT"] = dot
    world.wait_delivered("greylist", world.send(1, "greylist"))
    expect_equal(world.pauses("greylist"), [], "pauses after one lost reply")


def lmtp_mail_leaves_a_refused_node(world):
    denied = "554 5.7.1 Relay access denied"
    world.hosts["lmtp"].answers["RCPT"] = lambda session: denied if node_of(session) == 1 else None
    world.wait_delivered("lmtp", world.send(1, "lmtp", 3))


def a_trial_ends_the_pause_after_the_repair(world):
    world.wait_blamed(2, "mtu")
    world.links.heal()
    wait_until(lambda: world.send(2, "mtu") and not world.pauses("mtu"), PATIENCE, "the end of the pause", 1)


def put_behind_nat(host):
    """Links.heal() and the faults of this host would remove the rule."""
    for command in (f"ip addr add {SHARED_ADDRESS}/32 dev eth0",
                    "nft add table ip behind_nat",
                    "nft 'add chain ip behind_nat out { type nat hook postrouting priority 100; }'",
                    f"nft add rule ip behind_nat out ip saddr {SHARED_ADDRESS} snat to {host.address}",
                    f"ip route add default via {netns.HUB} src {SHARED_ADDRESS}"):
        subprocess.run([*host.enter, *shlex.split(command)], check=True)


def nodes_with_the_same_local_address_are_told_apart(world):
    def holders(node):
        return [len(one["node_ids"]) for one in node.cli_json("pool", "list")["pools"][-1]["addresses"]]
    for number in world.cluster.numbers():
        put_behind_nat(world.links.host(number))
    wait_until(lambda: all(holders(node) == [3] for node in world.cluster.nodes), PATIENCE, "one address for all", 0.5)
    world.hosts["nat"].answers["RCPT"] = lambda session: scripted_smtp.RESET if node_of(session) == 2 else None
    world.hosts["nat-expiry"].answers["DOT"] = lambda session: scripted_smtp.RESET if node_of(session) == 1 else None
    sent = world.send(2, "nat", 4)
    world.wait_delivered("nat-expiry", world.send(1, "nat-expiry"))
    world.wait_delivered("nat", sent)
    pause = world.wait_blamed(2, "nat")
    expect(f"{SHARED_ADDRESS}@2" in pause["subject"], pause["subject"])
    world.node.cli(*shlex.split(pause["command"])[1:])
    wait_until(lambda: not world.pauses("nat"), PATIENCE, "the listed command ends the pause", 1)


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    together = (mail_leaves_a_node_whose_large_packets_vanish, mail_leaves_a_node_that_is_never_greeted,
                mail_with_smtp_auth_leaves_a_node_whose_connections_break, lmtp_mail_leaves_a_refused_node,
                attempts_past_their_dot_go_on_while_other_mail_moves, a_receiver_that_is_slow_for_all_moves_nothing,
                mail_expires_only_after_an_attempt_from_a_second_node, a_greylisted_second_node_tries_again,
                mail_leaves_a_node_that_is_reset_after_its_dots)
    with contextlib.ExitStack() as stack:
        world = World(stack)
        world.links.drop_large_to_port(2, PORTS["mtu"])
        world.links.tarpit(2, PORTS["tarpit"])
        with concurrent.futures.ThreadPoolExecutor(len(together)) as pool:
            for case, running in [(case, pool.submit(case, world)) for case in together]:
                counter.run(case.__name__.replace("_", " "), running.result)
        counter.run("a trial ends the pause after the repair", a_trial_ends_the_pause_after_the_repair, world)
        counter.run("nodes with the same local address are told apart",
                    nodes_with_the_same_local_address_are_told_apart, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
