"""Three (or more) real nodes on loopback, for the demo and for tests: harness.Node, several times.

with Cluster(3, harness.NodeOptions(routes=...)) as cluster:
    cluster.start()
    cluster.nodes[0].smtp_port ...
    cluster.nodes[1].kill()
"""

import dataclasses
import time

import cases
import harness

FORM_SECONDS = 60.0
# Groups stay away from a node that was overloaded for a moment (a busy machine is enough) until it was calm for a minute,
# and no group moves twice in a minute.
SPREAD_SECONDS = 180.0
COMPARE_SECONDS = 60.0
QUEUE_GROUPS = 12
BALANCE_SECONDS = 15.0  # By then the nodes have moved every group that they may move.
NO_REBUILDS = "rebuild { automatic: false }"  # For NodeOptions.policy_extra.


def host_name(number):
    """What node `number` says at EHLO."""
    return f"node{number}.test"


def direct(_number, _other, port):
    """Where node `number` reaches node `other`, which listens on `port`: there."""
    return port


def cluster_lines(number, port, peers, cluster_id, join=False):
    """`peers`: {node id: port} of the others."""
    text = "".join(f" peers {{ node_id: {other} address: \"127.0.0.1:{peer}\" }}" for other, peer in peers.items())
    return (f"node_id: {number}\nhostname: \"{host_name(number)}\"\ncluster {{ address: \"127.0.0.1:{port}\" "
            f"plain_text_on_loopback: true cluster_id: \"{cluster_id}\"{text}{' join: true' if join else ''} }}\n")


def is_steady(options: harness.NodeOptions) -> bool:
    return options.steady_leaders and not options.defaults


def with_steady_leaders(options: harness.NodeOptions) -> harness.NodeOptions:
    """A test's own timers and move interval stay."""
    return dataclasses.replace(options, overload=options.overload.replace('"12s"', '"1h"'),
                               timers={"election_min": "3s", "election_max": "6s", **options.timers})


class Cluster:
    """Nodes 1..count, each with its directory; nodes[i] has node_id i + 1. `via`: see direct() and proxy.py."""

    def __init__(self, count, options, cluster_id="trial", via=direct):
        self.options = options
        self.cluster_id = cluster_id
        self.via = via
        self.ports = {number: harness.free_port() for number in range(1, count + 1)}
        self.first = tuple(self.ports)
        self.nodes = [self._make(number, join=False) for number in range(1, count + 1)]

    def _make(self, number, join):
        # Who joins is told of later nodes by those that its file names.
        known = self.known_to_joiner() if join else self.ports
        others = {other: self.via(number, other, self.ports[other]) for other in known if other != number}
        extra = cluster_lines(number, self.ports[number], others, self.cluster_id, join)
        options = with_steady_leaders(self.options) if is_steady(self.options) else self.options
        return self.make_node(dataclasses.replace(options, node_extra=options.node_extra + extra))

    def known_to_joiner(self):
        """The nodes that the node file of one who joins names."""
        return self.first

    def make_node(self, options):
        return harness.Node(options)

    def add(self, number):
        """A node that wants to join: not started, and not announced to the others."""
        self.ports[number] = harness.free_port()
        node = self._make(number, join=True)
        self.nodes.append(node)
        return node

    def __enter__(self):
        return self

    def __exit__(self, *reason):
        for node in self.nodes:
            node.__exit__(*reason)

    def start(self, settled=True):
        """Starts all and waits until each accepts mail, and then for settle()."""
        for node in self.nodes:
            node.spawn()
        for node in self.nodes:
            cases.wait_until(node.ready, FORM_SECONDS, lambda node=node: f"ready; last log lines:\n{node.log_tail()}",
                             poll=0.02)
        if settled:
            self.settle()

    def print_logs(self):
        for node in self.nodes:
            print(f"--- {node.log}:\n{node.log_tail(25)}", flush=True)

    def running(self):
        return [node for node in self.nodes if node.process is not None and node.process.poll() is None]

    def status(self, node=None):
        """admin.ClusterStatusResponse as a dict, of one node's view."""
        return (node or self.running()[0]).cli_json("cluster", "status")

    def led(self, node=None):
        """{node id: queue groups it leads}, groups without a leader under 0."""
        counts = {}
        for group in self.status(node)["groups"]:
            if int(group.get("group", 0)) != 0:
                leader = int(group.get("leader_node_id", 0))
                counts[leader] = counts.get(leader, 0) + 1
        return counts

    def control_leader(self):
        """The id of the node that leads the control group; 0 if none does."""
        groups = self.status()["groups"]
        return next((int(group.get("leader_node_id", 0)) for group in groups if int(group.get("group", 0)) == 0), 0)

    def spread(self):
        """Every running node leads its even share, and somebody leads each group."""
        running = len(self.running())
        counts = self.led()
        return counts.get(0, 0) == 0 and len(counts) == running and \
            max(counts.values()) - min(counts.values()) <= 1

    def _away(self):
        """{queue group: its home node} for those that should have another leader. A group whose home node is stopped
        or drained may be at any node that is neither."""
        views = [self.status(node) for node in self.running()]
        able = {view["node_id"] for view in views for one in view["nodes"]
                if one["node_id"] == view["node_id"] and one["state"] != "DRAINING"}
        return {int(one["group"]): int(one["home_node_id"]) for one in views[0]["groups"][1:]
                if one["leader_node_id"] not in ({one["home_node_id"]} & able or able)}

    def _wait_placed(self):
        """With steady leaders, the nodes move a group only once, so a second move has to be requested."""
        request_from = time.monotonic() + BALANCE_SECONDS

        def placed():
            away = self._away()
            if is_steady(self.options) and time.monotonic() > request_from:
                for group, home in away.items():
                    self.running()[0].cli("cluster", "transfer", "--group", str(group), "--to", str(home), check=False)
            return not away
        cases.wait_until(placed, SPREAD_SECONDS, lambda: f"groups are at home: {self._away()}", poll=0.2)

    def settle(self) -> None:
        """Waits until each group is at home, unless that node is stopped or drained, and the running nodes agree on
        the leaders, have the cluster's level in all groups, and have applied and logged all that was committed."""
        running = self.running()
        self._wait_placed()
        committed = [(one["group"], int(one["commit_index"])) for node in running
                     for one in self.status(node)["groups"]]

        def unsettled() -> list[str]:
            views = [self.status(node) for node in running]
            level = max(view["feature_level"] for view in views)
            found = []
            for node, view in zip(running, views):
                applied = {one["group"]: int(one["applied_index"]) for one in node.cli_json("status")["groups"]}
                checks = {
                    "entries": all(applied[group] >= index for group, index in committed),
                    "level": all(one["state_version"] == level for one in view["groups"][1:]),
                    "leaders": all(one["members"] and one["leader_node_id"] == first["leader_node_id"]
                                   and one["leader_node_id"] in [other["node_id"] for other in views]
                                   for one, first in zip(view["groups"], views[0]["groups"]))}
                found += [f"{name} of node {view['node_id']}" for name, holds in checks.items() if not holds]
            return found
        cases.wait_until(lambda: not unsettled(), cases.HANG_SECONDS, lambda: f"settled: {unsettled()}", poll=0.2)
        for node in running:
            node.log_text()  # It waits for the thread that writes the log.

    def transfer(self, group, number, seconds=30):
        """The node leads the group: it is asked for again while the group has no leader or can't be handed over."""
        node, tries = self.nodes[number - 1], []

        def moved():
            tries.append(node.cli("cluster", "transfer", "--group", str(group), "--to", str(number), check=False))
            return tries[-1].returncode == 0

        cases.wait_until(moved, seconds, lambda: f"node {number} leads group {group}: {tries[-1].stderr}", poll=0.1)

    def members(self, node=None):
        """{node id: groups in which it votes}, the control group among them; learners under their negative id."""
        counts = {}
        for group in self.status(node)["groups"]:
            for member in group.get("members", []):
                number = int(member["node_id"]) * (-1 if member.get("learner") else 1)
                counts[number] = counts.get(number, 0) + 1
        return counts

    def all_led(self, node=None):
        return self.led(node).get(0, 0) == 0

    def queue_empty(self):
        """On every running node: all have applied the end of every message."""
        return all(node.queue_empty() for node in self.running())

    def compare_replicas(self):
        """Of each group all replicas, as soon as they have applied as much."""
        equal = {}  # Group -> rows.

        def all_compared():
            by_group = {}
            for node in self.nodes:
                for group in node.cli_json("cluster", "status", "--checksums")["groups"]:
                    mark = int(group.get("applied_index", 0)), int(group.get("applied_term", 0))
                    by_group.setdefault(int(group.get("group", 0)), []).append(
                        (mark, int(group.get("rows", 0)), group["checksum"]))
            for group, replicas in by_group.items():
                marks = {mark for mark, _, _ in replicas}
                cases.expect(len(set(replicas)) == len(marks),
                             f"group {group}: replicas that have applied as much differ: {replicas}")
                if len(marks) == 1 and len(replicas) == len(self.nodes):
                    equal[group] = replicas[0][1]
            return len(equal) == QUEUE_GROUPS + 1
        cases.wait_until(all_compared, COMPARE_SECONDS, lambda: f"all groups at rest; compared: {sorted(equal)}",
                         poll=0.5)
        return f"{len(equal)} groups, {sum(equal.values())} rows"
