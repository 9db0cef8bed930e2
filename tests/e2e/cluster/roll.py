"""`ops/dev soak roll`: a cluster of the previous release is upgraded under load, with that release's own programs.

Node by node gets today's build, as docs/runbooks/upgrade.md has it; one goes back to the release and forth again; then
the feature level is raised. A part of the mail waits from the first step to the last, so that each build reads what the
other wrote. After each step all replicas must be equal, whoever built their nodes. At the end nothing that was accepted
may be missing, changed or there twice. A mailing, a hosted domain, a webhook, the unsubscribe links that the release
has sent, dead letters, pauses, certificates and sealed history files are in use during each step. With --first-level
the cluster is at feature level 1 and has none of these, and the first new node must raise it to the minimum.

No client may be refused. The clients are mail servers to whom the nodes are hosts of one domain, all alike. Before it
has taken MAIL, the node whose build changes may send them on to another one: by 4yz, by hanging up or by taking no
connection. Everything else counts as a refusal: the same from any other node, 5yz, whatever is no success between RCPT
and the answer to the final dot, and no node that takes MAIL within 10 seconds.

  ops/dev run tests/e2e/cluster/roll.py [--first-level] [--old DIR]
"""

import asyncio
import collections
import contextlib
import dataclasses
import functools
import pathlib
import subprocess
import sys
import time

import account
import cases
import cluster as cluster_module
import cluster_world
import harness
import released
import roll_features
import roll_records
import sink as sink_module
import smtp_client
import upgrades

PATIENCE_SECONDS = 10.0
PAUSE_SECONDS = 0.15  # Of each client after a message; there are twelve.
MESSAGES_PER_CONNECTION = 15
SETTLE_SECONDS = 180
# Nothing listens where its mail goes, until the end.
WAITING = "waiting.test"
SUPPRESSED = "nobody@one.test"
SUPPRESSION = f'suppressions {{ address: "{SUPPRESSED}" reason: "asked us to" }}\n'


@dataclasses.dataclass(frozen=True)
class Build:
    name: str
    daemon: str
    client: str
    level: int  # The highest that it speaks.


TODAY = Build("today's build", upgrades.TODAY, "ops/cli/holdfast", harness.NEWEST_LEVEL)


def install(node, build):
    """For its next start."""
    node.program, node.client = build.daemon, build.client


class Client(smtp_client.Load):
    """Several connections, each to a node by chance; see the text above for what they take as a refusal.

    `changing`: port of the node whose build changes, or None."""

    def __init__(self, ports, changing, port, prefix, seed, options):
        super().__init__(port, prefix, seed, options)
        self.sent_on = collections.Counter()  # Why a node was left for another one -> times.
        self._ports = ports
        self._changing = changing

    async def _work(self):
        port = connection = None
        try:
            while self._more():
                for _ in range(MESSAGES_PER_CONNECTION):
                    identity, sender, recipient, content = self._take_message()
                    port, connection = await self._begin(port, connection, sender)
                    await connection.command(f"RCPT TO:<{recipient}>".encode(), b"2")
                    await connection.command(b"DATA", b"3")
                    await connection.command(smtp_client.stuff(content) + b".", b"2")
                    self.acknowledged.append(
                        account.Acknowledged(identity, sender, recipient, smtp_client.digest(content)))
                    await asyncio.sleep(self.options.pause_seconds)
                    if not self._more():
                        break
                await connection.quit()
                await connection.close()
                connection = None
        except (smtp_client.Refused, OSError, EOFError) as error:
            self.refused.append(f"by the node at port {port}: {error!r}")
        finally:
            if connection is not None:
                await connection.close()

    async def _begin(self, port, connection, sender):
        """(port, connection) where a node has taken MAIL: those given if it still does."""
        deadline = time.monotonic() + PATIENCE_SECONDS
        while True:
            try:
                if connection is None:
                    port = self._random.choice(self._ports)
                    connection = await smtp_client.Connection.open(port)
                await connection.command(f"MAIL FROM:<{sender}>".encode(), b"2")
                return port, connection
            except (smtp_client.Refused, OSError, EOFError) as error:
                if port != self._changing or str(error).startswith("5") or time.monotonic() > deadline:
                    raise
                self.sent_on[str(error) if isinstance(error, smtp_client.Refused) else "no connection"] += 1
            if connection is not None:
                await connection.close()
                connection = None
            await asyncio.sleep(0.05)


class World(cluster_world.World):
    def __init__(self, cluster, sink, features):
        super().__init__(cluster, sink)
        self.features = features  # None at feature level 1.
        self.acknowledged = []
        self.sent_on = collections.Counter()
        self._steps = 0

    def clients(self, changing=None):
        """At all nodes, until they are given to done(). `changing`: the node whose build changes."""
        self._steps += 1
        if self.features:
            self.features.resume()
        ports = [node.smtp_port for node in self.cluster.nodes]
        load = functools.partial(Client, ports, changing.smtp_port if changing else None)
        return cluster_world.Loads(f"roll{self._steps}x", self.cluster.nodes, load=load,
                                   domains=("one.test", "two.test", "three.test", "four.test", WAITING),
                                   large_every=100, small_bytes_max=10_000, pause_seconds=PAUSE_SECONDS)

    def done(self, clients):
        """They end, and nobody refused them; what it was, in words."""
        features = f"; {self.features.verify_and_pause()}" if self.features else ""
        clients.stop()
        refused = [text for load in clients.loads for text in load.refused]
        if refused:
            warnings = [[line for line in node.log_text().splitlines() if " level=info " not in line][-20:]
                        for node in self.cluster.nodes]
            raise cases.CaseFailed("\n".join([f"{len(refused)} clients were refused, for example: {refused[:3]}",
                                              *sorted(line for lines in warnings for line in lines)]))
        sent_on = sum((load.sent_on for load in clients.loads), collections.Counter())
        self.acknowledged += clients.acknowledged()
        self.sent_on += sent_on
        return f"{len(clients.acknowledged())} messages accepted, clients sent on {sent_on.total()} times{features}"


def operate(node):
    """Verbs of an operator, who asks this node: builds of both kinds must apply what it proposes."""
    waiting = node.cli_json("queue", "list", "--destination", WAITING, "--limit", "3")["messages"]
    ids = [entry["queue_id"] for entry in waiting]
    node.cli("queue", "hold", *ids, "--reason", "a test")
    node.cli("queue", "release", *ids, "--reason", "a test")
    node.cli("queue", "reroute", ids[0], "--to", "one.test", "--reason", "a test")
    node.cli("queue", "retry", *ids[1:])
    path = node.directory / "next.textproto"
    path.write_text(node.cli_json("policy", "show")["policy_text"] + f"# by {node.program}\n")
    node.cli("policy", "apply", str(path), "--comment", "a test")
    asyncio.run(send_to_suppressed(node.smtp_port))
    node.cli("destination", "pause", "two.test", "--for", "1h", "--reason", "a test")
    node.cli("destination", "resume", "two.test")


async def send_to_suppressed(port):
    connection = await smtp_client.Connection.open(port)
    for number in range(3):
        await connection.send("", [SUPPRESSED], smtp_client.make_message(f"nobody-{number}", "", SUPPRESSED, 300))
    await connection.quit()
    await connection.close()


def change_build(world, number, build):
    node = world.node(number)
    clients = world.clients(changing=node)
    clients.wait_for(20)
    out = node.cli("node", "drain", "--deadline", "20")
    cases.expect("drained" in out.stdout, out.stdout + out.stderr)
    cases.expect_equal(node.terminate(), 0, "exit code of the stop")
    clients.wait_for(5)
    install(node, build)
    node.spawn()
    cases.wait_until(node.ready, upgrades.READY_SECONDS, lambda: f"ready with {build.name}:\n{node.log_tail()}")
    cases.wait_until(lambda: upgrades.hear_each_other(world.cluster, number, build.level), 20,
                     lambda: f"all nodes know that node {number} speaks {build.level}")
    upgrades.wait_level(world.cluster, harness.MINIMUM_LEVEL)
    world.cluster.settle()
    operate(node)
    clients.wait_for(20)
    text = world.done(clients)
    upgrades.wait_whole(world.cluster)
    return f"{text}; equal replicas: {world.cluster.compare_replicas()}"


def raise_the_level(world):
    clients = world.clients()
    clients.wait_for(20)
    upgrades.raised_by(world.node(2), *upgrades.UNRELEASED)
    upgrades.wait_level(world.cluster, harness.NEWEST_LEVEL)
    operate(world.node(1))
    clients.wait_for(20)
    text = world.done(clients)
    return f"{text}; equal replicas: {world.cluster.compare_replicas()}"


def all_has_arrived(world):
    """What waited, too."""
    node = world.node(1)
    waited = collections.Counter(entry.recipient.endswith(WAITING) for entry in world.acknowledged)[True]
    path = node.directory / "last.textproto"
    path.write_text(harness.policy_text(harness.NodeOptions(
        routes={"*": f"[127.0.0.1]:{world.sink.port}"}, expiry="5h",
        policy_extra=roll_features.POLICY if world.features else "")))
    node.cli("policy", "apply", str(path))
    node.cli("queue", "retry", "--all")
    cases.wait_until(world.cluster.queue_empty, SETTLE_SECONDS,
                     lambda: f"queue empty: {node.cli('queue', 'summary').stdout}")
    copies, notices = world.sink.account_parts()
    result = account.account(world.acknowledged, [copy for copy in copies if copy.id.startswith("roll")], notices)
    cases.expect(not result.faults(), f"{'; '.join(result.faults())} ({result.line()})")
    cases.expect_equal((result.duplicates, result.unacknowledged), (0, 0), "copies too many, and without a 250")
    rejected = sum(1 for entry in world.acknowledged if entry.recipient.startswith("reject"))
    cases.expect_equal(result.bounced, rejected, "bounces of refused recipients")
    return f"{result.line()}; clients refused 0; {waited} messages had waited"


def start_at_first_level(cluster):
    """A new cluster notes the level at which it begins in a file, and raises it after the first election."""
    for node in cluster.nodes:
        node.spawn()
    for node in cluster.nodes:
        cases.wait_until((node.data / "first-level").exists, 60, node.log_tail, poll=0.002)
        (node.data / "first-level").unlink()
    for node in cluster.nodes:
        node.kill()
    cluster.start()
    upgrades.wait_level(cluster, 1)


def run(counter, old, first_level):
    with contextlib.ExitStack() as stack:
        sink = stack.enter_context(sink_module.Sink(sink_module.SinkOptions(keep_content=False, defer_tries=1)))
        features = None if first_level else roll_records.Features(stack)
        closed = harness.free_port()
        options = harness.NodeOptions(
            routes={"*": f"[127.0.0.1]:{sink.port}", WAITING: f"[127.0.0.1]:{closed}"}, expiry="5h",
            policy_extra=f'{SUPPRESSION}destinations {{ destination: "{WAITING}" retry {{ waits: "1h" }} }}\n',
            steady_leaders=False)
        if features:
            options = features.configure(options)
        with cluster_module.Cluster(3, options, cluster_id="roll") as cluster, counter.story():
            world = World(cluster, sink, features)
            for node in cluster.nodes:
                install(node, old)
            if features:
                features.prepare(cluster.nodes)
            (start_at_first_level if first_level else cluster_module.Cluster.start)(cluster)
            steps = [(f"node {number} gets {build.name}", change_build, world, number, build)
                     for number, build in ((1, TODAY), (2, TODAY), (1, old), (3, TODAY), (1, TODAY))]
            steps += [("the feature level is raised", raise_the_level, world)]
            if features:
                steps = [(f"{old.name} starts a mailing, a hosted domain and a webhook", features.start), *steps,
                         ("the mailing, the kept copies and the webhook's events are complete", features.finish)]
            steps += [("all mail has arrived, once", all_has_arrived, world)]
            for name, step, *arguments in steps:
                if not counter.run(name, step, *arguments):
                    cluster.print_logs()
                    break
            for why, times in world.sent_on.most_common():
                print(f"sent on {times} times: {why}", flush=True)


def main():
    parser = cases.make_parser(__doc__, prog="ops/dev soak roll")
    parser.add_argument("--first-level", action="store_true", help="the cluster is at feature level 1 at first")
    parser.add_argument("--old", type=pathlib.Path, metavar="DIR",
                        help="has the release's programs, as build/bin does; default: they are built from the history "
                             "of this clone")
    options = parser.parse_args()
    try:
        folder = options.old.absolute() if options.old else released.programs(released.PREVIOUS)
    except (released.NotThere, subprocess.CalledProcessError) as error:
        sys.exit(f"ops/dev soak roll: {error}")
    counter = cases.Cases(options.only)
    run(counter, Build(str(options.old or f"release {released.PREVIOUS}"), str(folder / "node/holdfastd"),
                       str(folder / "ops/cli/holdfast"), harness.MINIMUM_LEVEL), options.first_level)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
