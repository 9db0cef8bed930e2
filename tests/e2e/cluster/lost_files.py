"""A running node restores the files that another program deletes, renames or truncates, before kill -9 could lose them.

  ops/dev run tests/e2e/cluster/lost_files.py [--only NAME]
"""

import contextlib
import os
import shutil
import sys

import cases
import cluster as cluster_module
import damage_world
import harness
import rebuilds
import sink as sink_module
import statements
from cases import Tier, expect, expect_equal, wait_until

SECONDS = 60


@contextlib.contextmanager
def with_mail(count):
    """Half of the mail is in tables and blob files, and half only in the write-ahead log."""
    with contextlib.ExitStack() as stack:
        sink = stack.enter_context(sink_module.Sink())
        options = harness.NodeOptions(defaults=True, routes={"*": f"[127.0.0.1]:{sink.port}"},
                                      overload="overload { cpu_wait_percent_max: 0 }\n",
                                      environment={"HOLDFAST_SUPERVISED": "1"})
        nodes = ([stack.enter_context(harness.Node(options))] if count == 1
                 else stack.enter_context(cluster_module.Cluster(count, options)).nodes)
        world = damage_world.World(nodes, sink)
        world.start()
        wait_until(lambda: nodes[0].cli("destination", "pause", damage_world.DESTINATION, "--for", "12h", "--reason",
                                        "test", check=False).returncode == 0, SECONDS, "the pause", 0.3)
        world.send(5)
        kill_and_start(world)
        world.send(5)
        expect(not any("event=store_file_lost" in node.log_text() for node in nodes), "a false alarm")
        yield world


def kill_and_start(world):
    for node in world.nodes:
        node.process.kill()
    for node in world.nodes:
        node.process.wait()
    world.start()


def truncate(path):
    os.truncate(path, 0)


def rotate(path):
    path.rename(f"{path}.1")
    path.touch()


def wait_restored(node, paths):
    lines = [f" file={path} result=restored" for path in paths]
    expect(lines, "no such files")
    wait_until(lambda: all(line in node.said() for line in lines), SECONDS, lambda: f"{lines}\n{node.log_tail()}")


def change(node, pattern, how):
    paths = [path for path in node.data.glob(pattern) if how is not truncate or path.stat().st_size]
    for path in paths:
        how(path)
    wait_restored(node, paths)


def the_logs_of_all_nodes_are_deleted():
    with with_mail(3) as world:
        for node in world.nodes:
            change(node, "store/*.log", os.unlink)
        change(world.nodes[1], "**/forming", os.unlink)
        wait_until(lambda: len(statements.of_kind(world.nodes[0], "store_file_lost")) == 3, SECONDS, "three problems")
        expect("has restored them" in statements.wait_for(world.nodes[0], "store_file_lost")["text"], "its text")
        world.send(2)
        kill_and_start(world)
        world.deliver(world.nodes[0])


def a_single_node_loses_one_kind_of_file_after_another():
    with with_mail(1) as world:
        node = world.nodes[0]
        for pattern, how in (("*.blob", os.unlink), ("*.sst", rotate), ("MANIFEST-*", truncate), ("*.log", rotate),
                             ("*.log", truncate), ("CURRENT", os.unlink)):
            world.send(1)
            change(node, f"store/{pattern}", how)
            statements.wait_for(node, "store_file_lost")
            kill_and_start(world)
        world.deliver(node)


def the_data_directory_is_deleted():
    with with_mail(1) as world:
        node = world.nodes[0]
        paths = [path for kind in ("*.log", "*.sst", "*.blob", "[CM]*") for path in node.data.glob(f"store/{kind}")]
        shutil.rmtree(node.data.rename(node.directory / "gone"))
        wait_restored(node, paths)
        wait_until(lambda: "restored" in node.cli("status", check=False).stdout, SECONDS, "status")
        world.send(2)
        kill_and_start(world)
        world.deliver(node)


def what_cannot_be_restored_comes_from_the_other_nodes():
    with with_mail(3) as world:
        first, second, third = world.nodes
        for path in third.data.glob("store/*.blob"):
            truncate(path)
        wait_until(lambda: third.metric("holdfast_scrub_repaired_total") == 5, SECONDS, third.log_tail)
        expect("could not restore 1: it was truncated" in statements.wait_for(first, "store_file_lost")["text"], "text")
        truncate(max(second.data.glob("store/*.sst"), key=lambda path: path.stat().st_size))
        rebuilds.wait_rebuilt(second, first, 1)
        expect_equal(rebuilds.finished(first), 1, "rebuilds")
        world.deliver(first)


def main():
    counter = cases.from_arguments(__doc__)
    for case in (the_logs_of_all_nodes_are_deleted, a_single_node_loses_one_kind_of_file_after_another,
                 the_data_directory_is_deleted):
        counter.run(case.__name__.replace("_", " "), case)
    counter.run("what cannot be restored comes from the other nodes",
                what_cannot_be_restored_comes_from_the_other_nodes, tier=Tier.ALL)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
