"""No automatic step erases what may be the only copy of a message: unmounted disks, restored images and clones."""

import concurrent.futures
import contextlib
import os
import shutil
import smtplib
import subprocess
import sys

import cases
import chaos_world
import cluster as cluster_module
import damage_world
import harness
import netns
import rebuilds
import sink as sink_module
import statements
import tools
from cases import expect, expect_equal, wait_until
from rebuilds import SECONDS


@contextlib.contextmanager
def prepared():
    with sink_module.Sink() as sink:
        options = harness.NodeOptions(defaults=True, routes={"*": f"[127.0.0.1]:{sink.port}"},
                                      overload="overload { cpu_wait_percent_max: 0 }\n")
        with cluster_module.Cluster(3, options) as cluster:
            for node in cluster.nodes:
                node.options.environment = {"HOLDFAST_SUPERVISED": "1"}
            yield cluster, damage_world.World(cluster.nodes, sink)


def change(node, *command):
    """With the default timers, a busy machine may cause an election at any time."""
    wait_until(lambda: node.cli(*command, check=False).returncode == 0, SECONDS, f"{command}", 0.3)


def start_with_mail(world, count):
    world.start()
    change(world.nodes[0], "destination", "pause", damage_world.DESTINATION, "--for", "12h", "--reason", "test")
    world.send(count)


def kill_all(nodes):
    for node in nodes:
        node.process.kill()
    for node in nodes:
        node.process.wait()


def wait_says(node, words):
    def says():
        rebuilds.supervise(node)
        return words in node.http("/readyz")[1]
    wait_until(says, SECONDS, lambda: f"{words} in {node.http('/readyz')}\n{node.log_tail(8)}", 0.3)


def wait_refusal(node, *words):
    def found():
        return any(all(word in one["text"] for word in words) for one in statements.of_kind(node, "node_refused"))
    node.wait_admin_service()
    wait_until(found, SECONDS, lambda: f"{words} in {statements.concerns(node)}", 0.5)


def give_disk(node):
    for name in ("disk", "data", "record"):
        (node.directory / name).mkdir()
    node.options.environment["HOLDFAST_MOUNT_RECORD"] = str(node.directory / "record")
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=8g", "tmpfs", node.directory / "disk"], check=True)
    mount(node)


def mount(node):
    subprocess.run(["mount", "--bind", node.directory / "disk", node.data], check=True)


def start_without_disks(nodes):
    kill_all(nodes)
    for node in nodes:
        subprocess.run(["umount", node.data], check=True)
        node.spawn()


def expect_waits_for_disks(world):
    for node in world.nodes:
        give_disk(node)
    start_with_mail(world, 12)
    start_without_disks(world.nodes)
    for node in world.nodes:
        wait_says(node, "is not mounted")
        expect_equal(smtplib.SMTP(timeout=SECONDS).connect("127.0.0.1", node.smtp_port)[0], 421, "the greeting")
    for node in world.nodes:
        expect_equal(os.listdir(node.data), [node.socket.name], "the files below the mount point")
        mount(node)
    world.deliver(world.nodes[0])


def all_nodes_wait_for_their_disks():
    with prepared() as (_, world):
        expect_waits_for_disks(world)


def a_single_node_waits_for_its_disk():
    with sink_module.Sink() as sink, harness.Node(harness.NodeOptions(
            defaults=True, routes={"*": f"[127.0.0.1]:{sink.port}"}, environment={"HOLDFAST_SUPERVISED": "1"})) as node:
        expect_waits_for_disks(damage_world.World([node], sink))
        # Nor does it use a store that was left below the mount point.
        node.kill()
        subprocess.run(["umount", node.data], check=True)
        shutil.copytree(node.directory / "disk" / "store", node.data / "store")
        wait_says(node, "is not mounted")
        (node.directory / "record" / "own-file-system").unlink()
        wait_until(node.ready, SECONDS, node.log_tail)


def two_formations_refuse_each_other():
    """Without mount records. The disks are mounted over the running nodes of the second formation."""
    with prepared() as (_, world):
        first, second, third = world.nodes
        for node in world.nodes:
            give_disk(node)
            del node.options.environment["HOLDFAST_MOUNT_RECORD"]
        start_with_mail(world, 12)
        for node in world.nodes:
            node.terminate()
        start_without_disks(world.nodes)
        for node in world.nodes:
            wait_until(node.ready, SECONDS, node.log_tail)
        mount(first)
        change(second, "destination", "pause", "two.test", "--for", "1h", "--reason", "a write on all nodes")
        expect_equal(first.wait(SECONDS), 1, "the exit code")
        first.spawn()
        for node in (first, second):
            wait_refusal(node, "messages: 12)", "messages: 0)", "(since 20", "holdfastd salvage")
        # Nor is a store rebuilt from the other formation when it asks for that.
        first.terminate()
        (first.data / "amnesiac").write_text("a test")
        wait_says(first, "two-clusters.md")
        (first.data / "amnesiac").unlink()
        kill_all(world.nodes)
        mount(second)
        mount(third)
        world.start()
        world.deliver(first)
        expect(not any("event=rebuild_began" in node.log_text() for node in world.nodes), "a rebuild began")


def expect_deletion_is_questioned(owner, other):
    kept = owner.data / "kept-before-rebuild-1"
    words = "(messages that are not imported: 12, damaged messages: 1)"
    for node, option in ((owner, ()), (other, ("--node", "1"))):
        code, output = tools.on_terminal(node, "n\n", "node", "delete-store", kept.name, "--reason", "test", *option)
        expect(code != 0 and words in output and "[y/N]" in output and kept.exists(), f"{code}: {output}")
        copy = shutil.copytree(kept, owner.directory / "copy").rename(owner.data / "kept-before-rebuild-9")
        script = node.cli("node", "delete-store", copy.name, "--reason", "test", *option)
        expect("warning" in script.stderr and words in script.stderr and not copy.exists(), f"{script}")


def delete_slowly(node, faults):
    """As on_terminal(). The node looks at its kept stores every two seconds, and must not export this one again."""
    for number in range(150):
        (node.data / f"kept-before-rebuild-1/unconfirmed/padding-{number}").touch()
    faults.slow_syncs(0.04)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        deletion = pool.submit(tools.on_terminal, node, "y\n", "node", "delete-store", "kept-before-rebuild-1",
                               "--reason", "test")
        while not concurrent.futures.wait([deletion], timeout=0.5).done:
            for concern in statements.of_kind(node, "old_store"):
                expect("export has failed" not in concern["text"], concern["text"])
    return deletion.result()


def mail_that_restored_nodes_lack_is_kept_and_imported():
    with prepared() as (_, world):
        first, second, third = world.nodes
        faults = chaos_world.Faults(first.directory / "faults")
        first.options.environment |= {"LD_PRELOAD": harness.find_binary("ops/chaos/fault_shim.so"),
                                      "HOLDFAST_FAULTS": str(faults.path)}
        start_with_mail(world, 6)
        kill_all(world.nodes)
        for node in (second, third):
            shutil.copytree(node.data, node.directory / "image", ignore=shutil.ignore_patterns("*.sock"))
        world.start()
        world.send(13)
        kill_all(world.nodes)
        damage_world.damage(first, "m6", "*.log")
        for node in (second, third):
            shutil.rmtree(node.data)
            (node.directory / "image").rename(node.data)
            node.spawn()
        newer = [f"m{number}" for number in range(6, 19)]
        world.deliver(second, but=newer)  # So the old store also has mail that has left the cluster's queue.
        rebuilds.wait_rebuilt(first, second, 1)
        concern = statements.wait_for(second, "old_store")
        expect("(messages: 12, damaged: 1," in concern["text"] and "duplicates" in concern["text"], concern["text"])
        wait_until(lambda: any('kind=old_store subject="node 1"' in node.log_text() for node in world.nodes), SECONDS,
                   "the announcement", 0.5)
        expect_deletion_is_questioned(first, second)
        for node in (second, first):
            statements.paste(node, concern)
        wait_until(lambda: first.queue()["held_messages"] == 12, SECONDS, lambda: f"held: {first.queue()}")
        change(first, "queue", "release", "--all")
        world.deliver(first, but=["m6"])
        for name in ("store", "..", "kept-before-rebuild-1/.."):
            refused = first.cli("node", "delete-store", name, "--reason", "test", check=False)
            expect(refused.returncode != 0 and "it has kept-before-rebuild-1" in refused.stderr, f"{refused}")
        wait_until(lambda: "node delete-store" in statements.wait_for(second, "old_store")["command"], SECONDS,
                   "the problem advises the deletion")
        code, output = delete_slowly(first, faults)
        expect(code == 0 and "(damaged messages: 1)" in output, f"{code}: {output}")
        statements.wait_gone(second, "old_store")
        expect_equal(list(first.data.glob("*before-rebuild-*")), [], "old stores")


def a_clone_and_a_fourth_old_store_need_a_command():
    with prepared() as (cluster, world):
        first, second, _ = world.nodes
        start_with_mail(world, 3)
        second.kill()
        with harness.Node(second.options) as clone:
            clone.config.write_text(clone.config.read_text().replace(
                f'"127.0.0.1:{cluster.ports[2]}"', f'"127.0.0.1:{harness.free_port()}"'))
            clone.spawn()
            wait_says(clone, "do not reach this process")
        for number in (1, 2, 3):
            shutil.copytree(second.data / "store", second.data / f"kept-before-rebuild-{number}" / "store")
        shutil.rmtree(second.data / "store")
        unreadable = second.data / "kept-before-rebuild-3" / "store" / "000999.log"
        unreadable.symlink_to(unreadable)
        wait_says(second, "already has 3 old stores")
        second.cli("node", "rebuild")
        rebuilds.wait_rebuilt(second, first, 1)
        expect_equal(len(list(second.data.glob("kept-*/store"))), 3, "kept stores")
        concern = statements.wait_for(second, "old_store")
        expect("symbolic links" in concern["text"] and "delete-store" not in concern["command"], f"{concern}")
        unreadable.unlink()
        damage_world.restart(second)
        concern = statements.wait_for(second, "old_store")
        expect("node delete-store" in concern["command"], f"{concern}")
        statements.paste(second, concern)
        expect_equal(len(list(second.data.glob("kept-*"))), 2, "kept stores")
        expect_equal(tools.on_terminal(second, "", "node", "delete-store", "kept-before-rebuild-1", "--reason", "test"),
                     (0, "the old store is deleted\r\n"), "a store without unconfirmed mail")


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for case in (all_nodes_wait_for_their_disks, a_single_node_waits_for_its_disk, two_formations_refuse_each_other,
                 mail_that_restored_nodes_lack_is_kept_and_imported, a_clone_and_a_fourth_old_store_need_a_command):
        counter.run(case.__name__.replace("_", " "), case)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
