"""A node whose store is lost, damaged or out of date gets a new one from its peers, unless that is not safe."""

import shutil
import sys

import cases
import cluster_world
import damage_world
import harness
import rebuilds
import statements
from cases import Tier, expect, expect_equal, wait_until
from rebuilds import SECONDS

ANY_TIME = 'rebuild { interval_min: "0s" }'


def copy_aside(node):
    shutil.copytree(node.data, node.directory / "image", ignore=shutil.ignore_patterns("*.sock"))


def wipe(node):
    node.kill()
    shutil.rmtree(node.data)


def roll_back(node):
    wipe(node)
    shutil.move(node.directory / "image", node.data)


def wait_in_sync(node, nodes):
    """Until the store names the current processes of its peers. Otherwise a damaged one would be kept."""
    record = node.data / "store" / "in-sync"
    started = max(one.socket.stat().st_mtime for one in nodes)
    wait_until(lambda: record.exists() and record.stat().st_mtime > started, SECONDS, "the store is in sync", 0.3)


def rebuild(world, node, fault):
    """With queued mail, and under load."""
    witness = next(one for one in world.cluster.nodes if one is not node)
    count = rebuilds.finished(witness) + 1
    witness.cli("destination", "pause", "one.test", "--for", "1h", "--reason", "test")
    loads = cluster_world.Loads(f"r{count}", [witness], pause_seconds=0.8, local_parts=("user",))
    try:
        loads.wait_for(8)
        if node.process.poll() is None and node.ready():
            wait_in_sync(node, world.cluster.nodes)
        fault()
        seen = rebuilds.wait_rebuilt(node, witness, count)
    finally:
        loads.stop()
    expect(any(one["kind"] == "rebuilding" for one in seen), f"the progress in {seen}")
    expect_equal(damage_world.scrub(node)[0], 0, "the scrub of all bodies")
    witness.cli("destination", "resume", "one.test")
    wait_until(lambda: not list(node.data.glob("before-rebuild-*")), SECONDS, "the old store is compared")
    expect_equal(list(node.data.glob("kept-*")), [], f"kept stores, after\n{node.log_tail(5)}")
    return world.settle(loads.acknowledged(), f"r{count}").line()


def wait_obstacle(node, witness, words):
    def found():
        rebuilds.supervise(node)
        return [one for one in statements.of_kind(witness, "store_unusable") if words in one["text"]]
    return wait_until(found, SECONDS, lambda: f"{words} in {statements.concerns(witness)}\n{node.log_tail(8)}", 0.3)[0]


def a_young_store_without_its_log(world):
    node = world.node(3)

    def fault():
        node.kill()
        expect_equal(list(node.data.glob("store/*.sst")), [], "tables")
        for log in node.data.glob("store/*.log"):
            log.unlink()
        node.spawn()
        wait_until(lambda: "to watch it holdfast overview" in world.node(1).cli("action", "list", check=False).stdout
                   or node.process.poll() is not None, SECONDS, node.log_tail, 0.3)
        expect_equal(node.process.poll(), None, f"the exit code after {node.log_tail(1)}")
    return rebuild(world, node, fault)


def a_wiped_disk(world):
    node = world.node(2)

    def fault():
        node.kill()
        copy_aside(node)
        wipe(node)
    line = rebuild(world, node, fault)
    logs = "".join(one.log_text() for one in world.cluster.nodes)
    expect('kind=node_rebuild subject="node 2" reason="its disk may be failing' in logs, "the announcement")
    return line


def the_old_disk_returns_on_the_same_day(world):
    node = world.node(2)
    roll_back(node)
    concern = wait_obstacle(node, world.node(1), "already rebuilt within 24h")
    expect((node.data / "store").exists(), "the store was moved")
    return rebuild(world, node, lambda: statements.paste(node, concern))


def an_old_image(world):
    node = world.node(3)
    node.apply_policy(policy_extra=ANY_TIME)
    wait_in_sync(node, world.cluster.nodes)
    node.terminate()
    copy_aside(node)
    node.start()
    return rebuild(world, node, lambda: roll_back(node))


def the_scrub_finds_a_damaged_table(world):
    node = world.node(1)
    damage_world.restart(node)

    def fault():
        for table in node.data.glob("store/*.sst"):
            damage_world.flip(table, table.stat().st_size - 1)  # Only the scrub reads the footer of an open table.
        node.cli("cluster", "scrub", "--node", "1", "--no-wait")
    starts = node.starts
    line = rebuild(world, node, fault)
    expect_equal(node.starts, starts, "starts by the supervisor")
    return line


def a_clone_with_an_empty_disk_evicts_nobody(world):
    count = rebuilds.finished(world.node(1))
    with harness.Node(world.node(3).options) as clone:
        own = f'address: "127.0.0.1:{world.cluster.ports[3]}"'
        clone.config.write_text(clone.config.read_text().replace(own, f'address: "127.0.0.1:{harness.free_port()}"'))
        clone.spawn()
        statements.wait_for(world.node(1), "duplicate_node")
        expect(statements.claims_tolerance(world.node(1), 12), f"{statements.concerns(world.node(1))}")
        expect(not (clone.data / "store").exists(), "the clone has a store")
    expect_equal(rebuilds.finished(world.node(1)), count, "rebuilds")
    return world.cluster.compare_replicas()


def two_wiped_nodes_change_nothing(world):
    first, *others = world.cluster.nodes
    others[0].kill()
    statements.wait_for(first, "node_silent")
    refused = first.cli("node", "rebuild", check=False)
    expect(refused.returncode == 1 and "node 2 (node2.test) is down" in refused.stderr, refused.stderr)
    for node in others:
        wipe(node)
    for node, other in zip(others, (3, 2)):
        wait_obstacle(node, first, f"node {other} is down or out of service; if its store is lost too, see docs/")
        expect(not (node.data / "store").exists(), "it has made a store")


def main():
    counter = cases.from_arguments(__doc__)
    # The cases of a tuple share a cluster, because each needs the rebuilds before it.
    for story in ((a_young_store_without_its_log, an_old_image), (a_wiped_disk, the_old_disk_returns_on_the_same_day),
                  (the_scrub_finds_a_damaged_table,), (a_clone_with_an_empty_disk_evicts_nobody,),
                  (two_wiped_nodes_change_nothing,)):
        in_ci = story[0] in (a_wiped_disk, the_scrub_finds_a_damaged_table, two_wiped_nodes_change_nothing)
        if not counter.includes(", ".join(case.__name__.replace("_", " ") for case in story),
                                Tier.CI if in_ci else Tier.ALL):
            continue
        with cluster_world.started(counter, environment={"HOLDFAST_SUPERVISED": "1"}) as world, counter.story():
            world.cluster.settle()
            for case in story:
                counter.run(case.__name__.replace("_", " "), case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
