"""Three real nodes on loopback: forming, fail-over, quorum loss, rolling restart, with an account each time.

  ops/dev run tests/e2e/cluster/three_nodes.py [--only NAME] [--rounds N]
"""

import asyncio
import concurrent.futures
import functools
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time

import cases
import cluster as cluster_module
import harness
import node_work
import sink as sink_module
import talk
from cluster_world import Loads, World, mail_reply, on_own_cluster


def ready_means_mail(cluster):
    """Fresh nodes: who waits for `event=ready` and sends at once hears no 451."""
    for node in cluster.nodes:
        node.spawn()
    for node in cluster.nodes:
        cases.wait_until(lambda node=node: "event=ready" in node.said(), 30, node.log_tail, poll=0.005)
        with talk.Talk(node.smtp_port) as client:
            client.say("EHLO client.test")
            cases.expect_equal(client.say("MAIL FROM:<a@back.test>")[:3], "250", "MAIL just after `event=ready`")
    for node in cluster.nodes:
        cases.wait_until(node.ready, 10, node.log_tail)


def forms_and_spreads(world):
    counts = {1: 4, 2: 4, 3: 4}
    # For good only once they are at home: a slow node may be late, and lead one less until then.
    cases.wait_until(lambda: world.cluster.led() == counts, 60, lambda: f"leaders at home: {world.cluster.led()}")
    ids = {world.cluster.status(node)["cluster_id"] for node in world.cluster.nodes}
    cases.expect_equal(ids, {"trial"}, "cluster ids")
    return f"leaders {counts}"


def any_node_accepts(world):
    loads = Loads("any", world.cluster.nodes, messages_max=60)
    loads.wait_for(60)
    loads.stop()
    result = world.settle(loads.acknowledged(), "any")
    cases.expect_equal(result.accepted, 180, "acknowledged")
    work = node_work.read(world.cluster.nodes)
    cases.expect(all(work.get(title) for title in node_work.METRICS.values()), f"the nodes count their work: {work}")
    cases.expect_equal(result.duplicates, 0, "duplicates without any fault")
    return result.line()


def a_follower_forwards(world):
    """A node that leads nothing (drained of leadership by a transfer of all its groups) still takes mail."""
    def leads_nothing():
        # As node 1 sees it, which hears a moment later, and may be elected again where a busy machine is slow.
        for group in world.cluster.status(world.node(1))["groups"]:
            if int(group.get("leader_node_id", 0)) == 1:
                world.cluster.transfer(group.get("group", 0), 2)
        return world.cluster.led(world.node(1)).get(1, 0) == 0

    cases.wait_until(leads_nothing, 30, lambda: f"node 1 leads nothing: {world.cluster.led(world.node(1))}")
    loads = Loads("fwd", [world.node(1)], messages_max=100)
    loads.wait_for(100)
    loads.stop()
    result = world.settle(loads.acknowledged(), "fwd")
    cases.expect_equal(result.accepted, 100, f"acknowledged (refused: {loads.loads[0].refused[:2]})")
    cases.expect_equal(result.duplicates, 0, "duplicates without any fault")
    return result.line()


def a_transfer_to_the_leader_keeps_the_group(world):
    """Both groups have their home on node 1. Group 4 comes later, so group 1 would return no later than it."""
    node = world.node(2)
    for group in (1, 4):
        world.cluster.transfer(group, 1)
        world.cluster.transfer(group, 2)
    since = len(node.log_text())

    def group_4_is_home():
        world.cluster.transfer(1, 2)
        groups = world.cluster.status(node)["groups"]
        return (4, 1) in [(int(one["group"]), int(one["leader_node_id"])) for one in groups]

    cases.wait_until(group_4_is_home, cluster_module.SPREAD_SECONDS, "group 4 returns", poll=1)
    cases.expect('group=1 to=1 reason="its home' not in node.log_text()[since:], f"group 1 left:\n{node.log_tail()}")


def any_node_administers(world):
    node = world.node(3)
    before = int(node.cli_json("policy", "show")["version"]["version"])
    text = node.cli_json("policy", "show")["policy_text"] + "\n# changed by node 3\n"
    path = node.directory / "changed.textproto"
    path.write_text(text + 'destinations { destination: "slow.test" connections_max: 1 }\n')
    node.cli("policy", "apply", str(path))
    cases.wait_until(lambda: all(int(one.cli_json("policy", "show")["version"]["version"]) == before + 1
                                 for one in world.cluster.nodes), 10, lambda: "the policy on all nodes")
    for number in (1, 2, 3):
        refused = world.node(number).cli("queue", "remove", "01AAAAAAAAAAAA10", "--reason", "test", check=False)
        cases.expect_equal(refused.returncode, 1, "exit code for an unknown message")
    return f"policy version {before + 1} everywhere"


def one_dies(world, number, round_name):
    """kill -9 of one node under load at all of them: nothing is lost, the others go on."""
    loads = Loads(round_name, world.cluster.nodes)
    loads.wait_for(20)
    killed_at = time.monotonic()
    world.node(number).kill()
    loads.wait_for(40)
    loads.stop()
    others = [load for place, load in enumerate(loads.loads, 1) if place != number]
    cases.wait_until(lambda: all(world.cluster.all_led(node) for node in world.cluster.running()), 20,
                     lambda: "a leader for every group")
    result = world.settle(loads.acknowledged(), round_name)
    # Units whose intent was open at the kill may have been delivered: they alone may come twice, each once more.
    for key, times in result.repeated.items():
        cases.expect(len(times) == 2 and times[0] < killed_at + 1.0,
                     f"a duplicate that the kill does not explain: {key}, seconds after it: "
                     f"{[round(at - killed_at, 2) for at in times]}")
    refused = [text for load in others for text in load.refused]
    cases.expect(not any(text.startswith("5") for text in refused), f"refused for good: {refused[:3]}")
    world.heal()
    return f"{result.line()}; refused for a moment {len(refused)}"


def without_a_majority(world):
    """Two of three away: 451 at MAIL, not ready; back: it works again. Nothing that was acknowledged is lost."""
    loads = Loads("maj", world.cluster.nodes, messages_max=30)
    loads.wait_for(30)
    loads.stop()
    world.node(1).kill()
    world.node(2).kill()
    last = world.node(3)
    cases.wait_until(lambda: last.http("/readyz")[0] == 503, 15, lambda: "not ready without a majority")
    reply = asyncio.run(mail_reply(last.smtp_port))
    cases.expect(reply.startswith("451 4.3.2 "), f"reply to MAIL: {reply}")
    world.heal()
    result = world.settle(loads.acknowledged(), "maj")
    # Two nodes' attempts at once are cut short here: each duplicate has been held against this list by settle().
    in_doubt = sum(len(times) for identity, times in world.doubts().settled.items() if identity.startswith("maj"))
    return f"{reply}; {result.line()}, settled in doubt {in_doubt}"


def restart_by_command(node):
    """`holdfast node restart` with a systemctl that leaves the work to this function."""
    with tempfile.TemporaryDirectory(prefix="holdfast-") as name, concurrent.futures.ThreadPoolExecutor(1) as pool:
        folder = pathlib.Path(name)
        systemctl = folder / "systemctl"
        systemctl.write_text(f"#!/bin/sh\n>{folder}/asked\nuntil [ -e {folder}/done ]; do sleep 0.05; done\n")
        systemctl.chmod(0o700)
        command = pool.submit(
            subprocess.run, [harness.find_binary("ops/cli/holdfast"), "--socket", str(node.socket), "node", "restart"],
            env={**os.environ, "PATH": f"{folder}:{os.environ['PATH']}"}, capture_output=True, text=True, check=False)
        cases.wait_until(lambda: (folder / "asked").exists() or command.done(), 60, "the node is drained")
        if not command.done():
            cases.expect_equal(node.terminate(), 0, "exit code of the stop")
            node.spawn()
            cases.wait_until(node.ready, 30, lambda: "ready after the restart")
            (folder / "done").touch()
        run = command.result()
        cases.expect(run.returncode == 0 and "accepts mail" in run.stdout, f"node restart: {run.stdout}{run.stderr}")


def rolling_restart(world):
    """All nodes in turn, gracefully, under load at the others: no failed transaction, no repeat, no loss. Two of them
    are stopped and started by hand, the third as an operator would do it."""
    acknowledged = []
    for number in (1, 2, 3):
        others = [node for place, node in enumerate(world.cluster.nodes, 1) if place != number]
        loads = Loads(f"roll{number}", others)
        loads.wait_for(10)
        if number == 3:
            restart_by_command(world.node(number))
        else:
            cases.expect_equal(world.node(number).terminate(), 0, "exit code of the stop")
            loads.wait_for(10)
            world.node(number).spawn()
            cases.wait_until(world.node(number).ready, 30, lambda: "ready after the restart")
        world.cluster.settle()
        loads.stop()
        for load in loads.loads:
            cases.expect(not load.refused and not load.broken,
                         f"transactions failed while node {number} restarted: {load.refused[:3]}, broken {load.broken}")
        acknowledged += loads.acknowledged()
    result = world.settle(acknowledged, "roll")
    cases.expect_equal(result.duplicates, 0, "duplicates")
    return result.line()


def drain_and_return(world):
    node = world.node(2)
    out = node.cli("node", "drain", "--deadline", "20")
    cases.expect("drained" in out.stdout, out.stdout + out.stderr)
    cases.expect_equal(world.cluster.led(node).get(2, 0), 0, "groups led by a drained node")
    cases.expect_equal(node.http("/readyz")[0], 503, "/readyz of a drained node")
    node.cli("node", "undrain")
    world.cluster.settle()
    return f"leaders {world.cluster.led()}"


def a_lost_directory_does_not_return(world):
    node = world.node(3)
    node.apply_policy(policy_extra=f"{node.options.policy_extra} {cluster_module.NO_REBUILDS}")
    node.terminate()
    kept = node.directory / "kept"
    shutil.move(node.data, kept)
    node.spawn()
    code = node.wait()
    said = node.said()
    shutil.rmtree(node.data)
    shutil.move(kept, node.data)
    cases.expect_equal(code, 2, "exit code with an empty directory")
    cases.expect("rebuild.automatic off" in said, f"it said: {said}")
    world.heal()
    return "exit 2"


def main():
    parser = cases.make_parser(__doc__)
    parser.add_argument("--rounds", type=int, default=3, help="of kill -9")
    options = parser.parse_args()
    counter = cases.Cases(options.only)
    with sink_module.Sink(sink_module.SinkOptions(keep_content=False, defer_tries=1)) as sink:
        node_options = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{sink.port}"}, in_doubt_wait="2s",
                                           steady_leaders=False)
        with cluster_module.Cluster(3, node_options) as cluster:
            if counter.run("fresh nodes take mail when they say ready", ready_means_mail, cluster) is None:
                cluster.start()
            world = World(cluster, sink)
            counter.run("forms and spreads its leaders", forms_and_spreads, world)
            counter.run("any node accepts", any_node_accepts, world)
            counter.run("a node that leads nothing forwards", a_follower_forwards, world)
            counter.run("any node administers", any_node_administers, world)
            counter.run("drain and return", drain_and_return, world)
            counter.run("a transfer to the leader keeps the group", a_transfer_to_the_leader_keeps_the_group, world)
            if counter.failed:
                cluster.print_logs()
    alone = functools.partial(on_own_cluster, in_doubt_wait="2s")
    for number in range(options.rounds):
        counter.run(f"kill -9 of one node, round {number + 1}", alone, one_dies, number % 3 + 1, f"kill{number}x")
    counter.run("without a majority", alone, without_a_majority)
    counter.run("rolling restart", alone, rolling_restart)
    counter.run("a lost directory does not return", alone, a_lost_directory_does_not_return)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
