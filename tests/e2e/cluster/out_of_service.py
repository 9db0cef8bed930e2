"""A node that is out says why on the other nodes. Under a supervisor it stays up, and is not ready."""

import pathlib
import shutil
import smtplib
import sys
import tempfile

import cases
import damage_world
import netns
import statements
from cases import expect, expect_equal, wait_until
from statements import SECONDS


def expect_reported(world, kind, words):
    for other in world.nodes[1:]:
        found = wait_until(lambda: [one for one in statements.of_kind(other, kind) if words in one["text"]], SECONDS,
                           lambda: f"{words} in {statements.concerns(other)}\n{world.nodes[0].log_tail(5)}", 0.3)
        expect_equal((found[0]["subject"], found[0]["mood"]), ("node 1", "TROUBLE"), "the concern")
        for command in ("status", "cluster status"):
            expect(words in " ".join(other.cli(*command.split(), check=False).stdout.split()), command)
    return found[0]


def expect_waits(world, words):
    node = world.nodes[0]
    starts = node.starts

    def supervise():
        if node.process.poll() is not None:
            node.spawn()
        return words in node.http("/readyz")[1]
    wait_until(supervise, SECONDS, node.log_tail, 0.2)
    expect_reported(world, "store_unusable", words)
    concern = expect_reported(world, "store_unusable", "rebuild.automatic")
    expect("holdfast node rebuild" in concern["command"], "the remedy")
    expect_equal((node.http("/healthz")[0], node.http("/readyz")[0]), (200, 503), "the probes")
    code, text = smtplib.SMTP(timeout=SECONDS).connect(node.options.address, node.smtp_port)
    expect(code == 421 and b"/" not in text, f"{code} {text}")
    expect(node.starts <= starts + 2, f"{node.starts - starts} starts")
    expect_equal(node.terminate(), 0, "the exit code")


def an_empty_disk(world):
    shutil.rmtree(world.nodes[0].data, ignore_errors=True)  # The directory itself is a mount point.
    expect_waits(world, "this empty one")


def a_missing_store(world):
    shutil.rmtree(world.nodes[0].data / "store")
    expect_waits(world, "store is missing")


def a_disk_that_is_mounted_late(world):
    node = world.nodes[0]
    (node.data / "store").rename(node.data / "away")
    node.spawn()
    wait_until(lambda: "store is missing" in node.http("/readyz")[1], SECONDS, node.log_tail, 0.2)
    (node.data / "away").rename(node.data / "store")
    expect_equal(node.wait(SECONDS), 75, "the exit code, for a restart")
    expect("start it again" in node.log_tail(1), node.log_tail(3))


def damaged_tables(world):
    for path in world.nodes[0].data.glob("store/*.sst"):
        damage_world.flip(path, 20)
    expect_waits(world, ".sst")


def without_a_supervisor_it_exits(world):
    node = world.nodes[0]
    node.options.environment["HOLDFAST_SUPERVISED"] = ""
    damage_world.flip(max(node.data.glob("store/MANIFEST-*")), 20)
    node.spawn()
    expect_equal(node.wait(SECONDS), 1, "the exit code")


def a_full_disk(world):
    node = world.nodes[0]
    (node.data / "filler").write_bytes(bytes(shutil.disk_usage(node.data).free - (8 << 20)))
    node.spawn()
    expect_reported(world, "disk_full", "is full")


def a_wrong_clock_at_the_start(world):
    node = world.nodes[0]
    node.faults.jump(600)
    node.spawn()
    expect_reported(world, "node_refused", "NTP")


def the_problem_ends_with_the_repair(world):
    world.nodes[0].start()
    statements.expect_cleared(world.nodes[1], 1, SECONDS)
    world.nodes[0].terminate()
    statements.wait_for(world.nodes[1], "node_silent")


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    with netns.Links() as links, damage_world.started(links, 3) as world, tempfile.TemporaryDirectory() as folder:
        node, intact = world.nodes[0], pathlib.Path(folder) / "data"
        world.send(8)
        node.terminate()
        shutil.copytree(node.data, intact, ignore=shutil.ignore_patterns("*.sock"))
        for case in (an_empty_disk, a_missing_store, a_disk_that_is_mounted_late, without_a_supervisor_it_exits,
                     a_full_disk, a_wrong_clock_at_the_start, the_problem_ends_with_the_repair, damaged_tables):
            node.options.environment["HOLDFAST_SUPERVISED"] = "1"
            node.faults.jump(0)
            counter.run(case.__name__.replace("_", " "), case, world)
            if case is not the_problem_ends_with_the_repair:  # After which the copy is out of date.
                node.kill()
                shutil.rmtree(node.data, ignore_errors=True)
                shutil.copytree(intact, node.data, dirs_exist_ok=True)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
