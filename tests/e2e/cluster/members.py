"""Nodes come and go under load: a fourth node joins, takes over, a dead one is replaced, a living one leaves.

  ops/dev run tests/e2e/cluster/members.py [--only NAME]
"""

import shutil
import sys

import cases
import cluster_world
import harness
from membership import World, address, join, wait_votes

WAITING = 60  # Messages per node that wait in the queue while members change.


def lose_nothing(world, loads, prefix):
    loads.wait_for(30)
    loads.stop()
    return world.settle(loads.acknowledged(), prefix)


def expect_unlisted(world, by, number):
    """Without waiting: a script's next command must see the change."""
    listed = [int(node["node_id"]) for node in world.cluster.status(by)["nodes"]]
    cases.expect(number not in listed, f"node {number} is among {listed}")


def a_node_that_nobody_added_waits(world):
    """It says what to do, and changes nothing; then it is let in, and the mail that waits reaches it."""
    stranger = world.cluster.add(4)
    stranger.spawn()
    cases.wait_until(lambda: "event=joining" in stranger.log_text(), 20, lambda: stranger.log_tail())
    cases.expect("holdfast cluster join --node 4" in stranger.log_text(), stranger.log_tail())
    cases.expect(not (stranger.data / "store").exists(), "it made a store")
    # A node that has just started may not have heard yet who is in the groups of other leaders.
    wait_votes(world, (1, 2, 3), by=world.node(1))
    refused = world.node(1).cli("cluster", "join", "--node", "2", "--address", "127.0.0.1:1", "--reason", "x",
                                check=False)
    cases.expect(refused.returncode == 1 and "is a member already" in refused.stderr, refused.stderr)
    loads = cluster_world.Loads("join", [world.node(n) for n in (1, 2, 3)])
    loads.wait_for(20)
    out = world.node(2).cli("cluster", "join", "--node", "4", "--address", address(world, 4), "--reason", "more disk",
                            "--timeout", "120", timeout=130)
    cases.expect("node 4 is a voter of all 13 groups" in out.stdout, out.stdout + out.stderr)
    cases.wait_until(stranger.ready, 30, lambda: f"ready:\n{stranger.log_tail()}")
    result = lose_nothing(world, loads, "join")
    wait_votes(world, (1, 2, 3, 4))
    cases.expect_equal(result.duplicates, 0, "duplicates")
    world.cluster.settle()
    return f"{result.line()}; leaders {world.cluster.led()}"


def waiting_mail_reaches_who_joined(world):
    """Mail that waits for a dead destination when a node joins is on that node too: two of the old ones die."""
    world.sink.close()
    loads = cluster_world.Loads("wait", [world.node(n) for n in (1, 2, 3)], messages_max=WAITING)
    loads.wait_for(WAITING)
    loads.stop()
    node = join(world, world.node(1), 5)
    cases.expect(not node.queue_empty(), "the queue as node 5 sees it")
    for number in (2, 3):
        world.node(number).kill()
    world.sink.open()
    # Destinations that refused would rest for a minute. The verb waits for leaders, but not for ever.
    cases.wait_until(lambda: node.cli("queue", "retry", "--all", check=False).returncode == 0, 60, "all is due now")
    result = world.settle(loads.acknowledged(), "wait")
    for number in (2, 3):
        world.node(number).spawn()
    for number in (2, 3):
        cases.wait_until(world.node(number).ready, 30, lambda: world.node(2).log_tail())
    return result.line()


def a_dead_node_is_replaced(world):
    """One command, and the dead one does not come back."""
    world.cluster.settle()
    world.node(2).kill()
    loads = cluster_world.Loads("repl", [world.node(n) for n in (1, 3)])
    loads.wait_for(20)
    join(world, world.node(3), 6, "--replaces", "2")
    expect_unlisted(world, world.node(3), 2)
    result = lose_nothing(world, loads, "repl")
    wait_votes(world, (1, 3, 4, 5, 6), world.node(1))
    world.node(2).spawn()
    cases.wait_until(lambda: "was removed from this cluster" in world.node(2).log_text(), 30,
                     lambda: f"it is told why:\n{world.node(2).log_tail()}")
    removed = "This node was removed from the cluster. Stop it."
    cases.wait_until(lambda: removed in world.node(2).http("/readyz")[1], 20, lambda: world.node(2).http("/readyz"))
    cases.expect_equal(world.node(2).http("/readyz")[0], 503, "/readyz of a node that was replaced")
    world.node(2).wait_admin_service()
    for command in (("status",), ("cluster", "status"), ("overview",)):
        said = world.node(2).cli(*command, check=False).stdout
        cases.expect(removed in said, f"{command}: {said}")
    cases.wait_until((world.node(2).data / "removed").exists, 20, "the removal is recorded on disk")
    world.node(2).terminate()
    said = world.node(2).cli("cluster", "recover", "--config", str(world.node(2).config),
                             "--daemon", harness.find_binary("node/holdfastd")).stdout
    cases.expect("WARNING: this node (2) was removed" in said, said)
    return result.line()


def a_living_node_leaves(world):
    """Five become three again under load; the last that could not be spared is refused."""
    loads = cluster_world.Loads("leave", [world.node(n) for n in (1, 3)])
    for number in (5, 4):
        loads.wait_for(10)
        out = world.node(1).cli("cluster", "remove", "--node", str(number), "--reason", "retired", "--timeout", "90",
                                timeout=100)
        cases.expect(f"node {number} was removed from all groups" in out.stdout, out.stdout + out.stderr)
        expect_unlisted(world, world.node(1), number)
        cases.expect_equal(world.node(number).terminate(), 0, f"exit code of node {number}")
    result = lose_nothing(world, loads, "leave")
    wait_votes(world, (1, 3, 6), world.node(1))
    world.node(6).kill()
    cases.wait_until(lambda: any(int(node["node_id"]) == 6 and node["state"] == "SILENT"
                                 for node in world.cluster.status(world.node(1))["nodes"]), 20, lambda: "6 is silent")
    refused = world.node(1).cli("cluster", "remove", "--node", "3", "--reason", "x", check=False)
    cases.expect(refused.returncode == 1 and "not a quorum" in refused.stderr, refused.stderr)
    world.node(6).spawn()
    cases.wait_until(world.node(6).ready, 30, lambda: world.node(6).log_tail())
    return result.line()


def a_joined_directory_that_is_lost_stays_out(world):
    node = world.node(6)
    node.apply_policy(policy_extra="rebuild { automatic: false }")
    node.kill()
    shutil.rmtree(node.data)
    node.spawn()
    code = node.wait()
    cases.expect_equal(code, 2, f"exit code with an empty directory:\n{node.log_tail()}")
    cases.expect("has begun before" in node.log_text(), node.log_tail())
    world.cluster.nodes.remove(node)
    join(world, world.node(1), 7, "--replaces", "6")
    scrubbed = world.node(1).cli_json("cluster", "scrub", "--no-wait")["nodes"]
    cases.expect_equal([int(one["node_id"]) for one in scrubbed], [1, 3, 7], "the nodes of a scrub")
    wait_votes(world, (1, 3, 7), world.node(1))
    return "exit 2; its successor votes"


CASES = (
    ("a node that nobody added waits, then joins under load", a_node_that_nobody_added_waits),
    ("mail that waits reaches who joined", waiting_mail_reaches_who_joined),
    ("a dead node is replaced with one command", a_dead_node_is_replaced),
    ("living nodes leave, down to three", a_living_node_leaves),
    ("a joined directory that is lost stays out", a_joined_directory_that_is_lost_stays_out),
)


def main():
    counter = cases.from_arguments(__doc__)
    with cluster_world.started(counter, in_doubt_wait="2s") as world, counter.story():
        for name, function in CASES:
            counter.run(name, function, World(world.cluster, world.sink))
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
