"""Drains and restarts never stop mail, and say so if stopping the node would.

`ops/dev test sim/maintenance` draws many more combinations.
"""

import concurrent.futures
import sys

import cases
import cluster_world
import talk
import tools
from cases import expect, expect_equal, wait_until
from cluster_world import Loads, World

SECONDS = 60


def a_drained_node_with_the_newest_log_leads(world: World) -> None:
    one, two, three = world.cluster.nodes
    two.cli("node", "drain")
    expect_equal(one.terminate(), 0, "exit code of the stop")
    loads = Loads("newest", [three])
    loads.wait_for(60)
    loads.stop()
    three.kill()
    one.start()
    wait_until(lambda: world.cluster.led(one) == {1: 12}, SECONDS, lambda: f"node 1 leads: {world.cluster.led(one)}")
    world.settle(loads.acknowledged(), "newest")
    expect(not two.ready(), "node 2 is no longer drained")


def simultaneous_drains_leave_a_node(world: World) -> None:
    nodes = world.cluster.nodes
    with concurrent.futures.ThreadPoolExecutor(len(nodes)) as pool:
        runs = list(pool.map(lambda node: node.cli("node", "drain", check=False), nodes))
    refused = [node for node, run in zip(nodes, runs) if run.returncode != 0]
    expect_equal(len(refused), 1, f"refusals among {runs}")
    loads = Loads("left", refused)
    loads.wait_for(10)
    loads.stop()
    world.settle(loads.acknowledged(), "left")


def a_drain_warns_if_the_quorum_needs_the_node(world: World) -> None:
    """The node has died a moment ago, so its last heartbeat is still fresh."""
    world.node(3).kill()
    node = world.node(2)
    code, shown = tools.on_terminal(node, "n\n", "node", "drain")
    expect(code != 0 and "[y/N]" in shown and "stopping node 2 stops all mail" in shown, shown)
    expect(node.cli_json("cluster", "status")["nodes"][1]["state"] != "DRAINING", "the node is drained after a no")
    run = node.cli("node", "drain")
    expect("stopping node 2 stops all mail" in run.stdout + run.stderr and "[y/N]" not in run.stderr, f"{run}")


def a_silent_client_does_not_stop_a_drain(world: World) -> None:
    node = world.node(1)
    with talk.Talk(node.smtp_port) as after_mail, talk.Talk(node.smtp_port) as in_content:
        after_mail.say("EHLO client.test")
        expect_equal(after_mail.say("MAIL FROM:<a@back.test>")[:3], "250", "the reply to MAIL")
        expect_equal(in_content.begin("a@back.test", "b@far.test")[:3], "354", "the reply to DATA")
        in_content.write(b"Subject: unfinished\r\n")
        node.cli("node", "drain", "--deadline", "3")
        expect_equal([after_mail.reply()[:3], in_content.reply()[:3]], ["421", "421"], "the last replies")
    expect(world.cluster.queue_empty(), "the unfinished message is queued")


def main() -> int:
    counter = cases.from_arguments(__doc__)
    for case in (a_drained_node_with_the_newest_log_leads, simultaneous_drains_leave_a_node,
                 a_drain_warns_if_the_quorum_needs_the_node, a_silent_client_does_not_stop_a_drain):
        counter.run(case.__name__.replace("_", " "), lambda case=case: cluster_world.on_own_cluster(
            case, in_doubt_wait="2s"))
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
