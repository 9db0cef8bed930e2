"""Changes the members of a cluster with `cluster join` and `cluster recover`."""

import subprocess

import cases
import cluster as cluster_module
import cluster_world
import harness

ALL_GROUPS = cluster_module.QUEUE_GROUPS + 1


def address(world, number):
    return f"127.0.0.1:{world.cluster.ports[number]}"


def wait_votes(world, numbers, by=None):
    """Every group has these voters and no other member; each node hears of the others' groups once a second."""
    want = {number: ALL_GROUPS for number in numbers}
    cases.wait_until(lambda: world.cluster.members(by) == want, 30, lambda: f"votes: {world.cluster.members(by)}")


def join(world, by, number, *more):
    node = world.cluster.add(number)
    node.spawn()
    out = by.cli("cluster", "join", "--node", str(number), "--address", address(world, number), "--reason", "a test",
                 "--timeout", "120", *more, timeout=130)
    cases.expect(f"node {number} is a voter of all {ALL_GROUPS} groups" in out.stdout, out.stdout + out.stderr)
    cases.wait_until(node.ready, 30, lambda: f"ready:\n{node.log_tail()}")
    return node


class World(cluster_world.World):
    def node(self, number):
        """By node id; nodes are not in the order of their ids any more."""
        for node in self.cluster.nodes:
            if f"node_id: {number}\n" in node.config.read_text():
                return node
        raise cases.CaseFailed(f"there is no node {number}")


def recover(node, *arguments, typed=""):
    """`holdfast cluster recover` of a stopped node, as an operator runs it."""
    return subprocess.run(
        [harness.find_binary("ops/cli/holdfast"), "cluster", "recover", "--config", str(node.config), "--daemon",
         harness.find_binary("node/holdfastd"), *arguments],
        capture_output=True, text=True, input=typed, timeout=60, check=False)
