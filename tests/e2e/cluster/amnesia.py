"""A node's directory goes back to an earlier copy: it is found out by its peers before it votes, and stays out
if the policy turns rebuilds off.

  ops/dev run tests/e2e/cluster/amnesia.py [--only NAME]
"""

import shutil
import sys

import cases
import cluster
import cluster_world
import sink as sink_module
from cluster_world import Loads

EXIT_SECONDS = 60


def accept_some(world, prefix, nodes, count=30):
    loads = Loads(prefix, nodes, messages_max=count)
    loads.wait_for(count)
    loads.stop()
    return world.settle(loads.acknowledged(), prefix)


def refuses_with(node, words):
    node.spawn()
    code = node.wait(EXIT_SECONDS)
    said = node.said()
    cases.expect_equal(code, 1, f"exit code; it said: {said}")
    for word in words:
        cases.expect(word in said, f"'{word}' in: {said}")
    return said


def a_plain_restart_is_welcome(world):
    node = world.node(2)
    cases.expect_equal(node.terminate(), 0, "exit code of the stop")
    accept_some(world, "away", [world.node(1), world.node(3)])
    node.spawn()
    cases.wait_until(node.ready, 30, lambda: f"ready again:\n{node.log_tail()}")
    return "ready"


def an_old_copy_is_found_out(world):
    node = world.node(2)
    cases.expect_equal(node.terminate(), 0, "exit code of the stop")
    kept = node.directory / "kept"
    shutil.copytree(node.data, kept)
    node.spawn()
    cases.wait_until(node.ready, 30, lambda: f"ready again:\n{node.log_tail()}")
    accept_some(world, "forgotten", world.cluster.nodes)
    cases.expect_equal(node.terminate(), 0, "exit code of the stop")
    shutil.rmtree(node.data)
    shutil.move(kept, node.data)
    refuses_with(node, ["event=amnesia", "has lost data that the node had", "group ", "lost-node.md"])
    result = accept_some(world, "others", [world.node(1), world.node(3)])
    cases.expect_equal(result.duplicates, 0, "duplicates")
    return "exit 1"


def it_stays_out_when_the_others_have_forgotten(world):
    """What peers remember is in their memory: a finding must not depend on it twice."""
    for number in (1, 3):
        cases.expect_equal(world.node(number).terminate(), 0, "exit code of the stop")
        world.node(number).spawn()
        cases.wait_until(world.node(number).ready, 30, lambda: "ready after the restart")
    refuses_with(world.node(2), ["has lost data that the node had", "lost-node.md"])
    return "exit 1"


def main():
    counter = cases.from_arguments(__doc__)
    with cluster_world.started(counter, sink_module.SinkOptions(keep_content=False), in_doubt_wait="2s",
                               policy_extra=cluster.NO_REBUILDS) as world, counter.story():
        counter.run("a plain restart is welcome", a_plain_restart_is_welcome, world)
        counter.run("an old copy is found out", an_old_copy_is_found_out, world)
        counter.run("it stays out when the others have forgotten",
                    it_stays_out_when_the_others_have_forgotten, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
