"""Tests of what chaos draws, of how it sets stamps of a clock that jumped right, and of its check of a mailing."""

import collections
import errno
import pathlib
import random
import subprocess
import sys
import tempfile

import cases
import chaos_disks
import chaos_kinds
import chaos_mailing
import chaos_pairs
import chaos_world
from cases import expect, expect_equal


class FakeCluster:
    """Five nodes, of which the odd ones have small disks."""

    class links:
        can_lose = True

    shim = "fault_shim.so"
    in_namespaces = True
    small_disks = {1, 3, 5}

    def __init__(self, count=5):
        self.by_number = {number: None for number in range(1, count + 1)}

    def numbers(self):
        return sorted(self.by_number)

    def node(self, number):
        return self.by_number[number]


def draws_of(seed, cluster, count=200):
    rng = random.Random(seed)
    kinds, _ = chaos_kinds.possible_kinds(cluster)
    return [[fault.draw for fault in chaos_kinds.draw_faults(rng, cluster, kinds)] for _ in range(count)]


def a_seed_draws_the_same_again():
    expect_equal(draws_of(7, FakeCluster()), draws_of(7, FakeCluster()), "draws of one seed")
    expect(draws_of(7, FakeCluster()) != draws_of(8, FakeCluster()), "two seeds drew the same")
    kinds = {draw.kind for moment in draws_of(7, FakeCluster(), 1000) for draw in moment}
    expect_equal(kinds, set(chaos_kinds.KINDS), "kinds drawn")


def at_most_a_minority_is_harmed():
    for count, most in ((3, 1), (5, 2)):
        for moment in draws_of(3, FakeCluster(count), 500):
            victims = {draw.victim for draw in moment}
            expect(len(moment) == len(victims) <= most, f"{count} nodes: {moment}")
            expect(all(draw.other not in victims for draw in moment), f"who helps is harmed: {moment}")
            alone = [draw for draw in moment if chaos_kinds.KINDS[draw.kind][0].alone]
            expect(not alone or len(moment) == 1, f"not alone: {moment}")
            expect(all(draw.victim in FakeCluster.small_disks for draw in moment
                       if draw.kind in ("full disk", "backlog")), f"a large disk is filled: {moment}")


def what_a_machine_cannot_do_is_left_out():
    cluster = FakeCluster()
    cluster.shim, cluster.in_namespaces = None, False
    kinds, left_out = chaos_kinds.possible_kinds(cluster)
    expect_equal(left_out, ["slow disk", "full disk", "clock jump", "large clock jump", "slow storage", "power loss",
                            "backlog"], "left out")
    expect(not set(kinds) & set(left_out), "both possible and left out")


def a_jumped_stamp_is_set_right():
    with tempfile.TemporaryDirectory() as directory:
        faults = chaos_world.Faults(pathlib.Path(directory) / "faults")
        faults.jumps = [(0.0, 0.0), (100.0, 60.0), (200.0, 0.0)]
        expect_equal(faults.true_time(50.0), 50.0, "before")
        expect_equal(faults.true_time(210.0), 150.0, "a stamp from within the jump")
        expect_equal(faults.true_time(300.0), 300.0, "afterwards")
        faults.jump(-2.5)
        expect_equal((pathlib.Path(directory) / "faults").read_bytes()[:8],
                     (-2_500_000_000).to_bytes(8, sys.byteorder, signed=True), "what the shim reads")


WRITER = """
import os
for name, sync in (("old", os.fdatasync), ("new", os.fsync), ("unsynced", int)):
    with open(name, "ab", buffering=0) as file:
        file.write(b"b")
        sync(file.fileno())
        file.write(b"c")
os.rename("new", "renamed")
"""


def a_power_loss_keeps_only_synced_bytes():
    for mode, kept in ((chaos_disks.SyncMode.RECORDED, "b"), (chaos_disks.SyncMode.IGNORED, "")):
        with tempfile.TemporaryDirectory() as directory:
            faults, data = chaos_world.Faults(pathlib.Path(directory, "faults")), pathlib.Path(directory, "data")
            data.mkdir()
            (data / "old").write_text("a")
            cache = chaos_disks.WriteCache(data, faults, mode)
            run_preloaded(WRITER, data, faults)
            cache.discard()
            expect_equal({path.name: path.read_text() for path in data.iterdir()},
                         {"old": "a" + kept, "renamed": kept, "unsynced": ""}, mode.name)


def run_preloaded(script, data, faults):
    return subprocess.check_output([sys.executable, "-I", "-c", script], cwd=data, text=True,
                                   env={"LD_PRELOAD": chaos_world.find_shim(), "HOLDFAST_FAULTS": faults.path})


APPENDER = """
import contextlib, os
for name, mode in (("appended", "ab"), ("rewritten", "wb")):
    with open(name, mode, buffering=0) as file, contextlib.suppress(OSError):
        file.write(b"x")
        os.fsync(file.fileno())
"""


def a_later_sync_does_not_write_the_bytes_of_a_failed_one():
    with tempfile.TemporaryDirectory() as directory:
        faults, data = chaos_world.Faults(pathlib.Path(directory, "faults")), pathlib.Path(directory, "data").resolve()
        data.mkdir()
        cache = chaos_disks.WriteCache(data, faults, chaos_disks.SyncMode.RECORDED)
        for path in (data, data / "append"):  # The second is only the beginning of a name.
            faults.fail(chaos_disks.Operation.SYNC, errno.EIO, path)
            run_preloaded(APPENDER, data, faults)
        expect_equal((data / "appended").read_text(), "xx", "before the power loss")
        cache.discard()
        expect_equal({path.name: path.read_text() for path in data.iterdir()},
                     {"appended": "\0x", "rewritten": "x"}, "after it")


def pairs_put_each_fault_on_all_nodes_and_end_it():
    plans = [chaos_pairs.draw(seed) for seed in range(4711, 4751)]
    expect_equal(plans[0], chaos_pairs.draw(4711), "the same seed")
    expect_equal({begin.kind for plan in plans for begin in plan.begins if begin.nodes == chaos_pairs.NODES},
                 set(chaos_pairs.KINDS) - {"recover"}, "faults on all nodes")
    for plan in plans:
        expect_equal(sorted((end.kind, end.node) for end in plan.ends),
                     sorted((begin.kind, node) for begin in plan.begins for node in begin.nodes), "ends")


def a_wrong_mailing_is_reported():
    def found(copies="a b b", doubted="b", **changes):
        evidence = chaos_mailing.Evidence(["a", "b", "reject", "suppressed"], collections.Counter(copies.split()),
                                          collections.Counter(doubted.split()))
        counts = collections.Counter(accepted=4, delivered=2, bounced=1, suppressed=1, in_doubt=1)
        counts.update(changes)
        return "; ".join(evidence.discrepancies(counts))
    expect_equal(found(), "", "a correct mailing")
    for text, words in ((found(delivered=1), "do not add up"), (found(delivered=-1, expired=1), "expired is 1"),
                        (found(copies="b"), "not received: 1"), (found(copies="a b suppressed"), "wrongly received"),
                        (found(doubted="a"), "without an attempt in doubt"), (found(in_doubt=-1), "in_doubt is 0")):
        expect(words in text, f"`{words}` in `{text}`")


def main():
    counter = cases.from_arguments(__doc__)
    counter.run("a seed draws the same again", a_seed_draws_the_same_again)
    counter.run("at most a minority is harmed", at_most_a_minority_is_harmed)
    counter.run("what a machine can't do is left out", what_a_machine_cannot_do_is_left_out)
    counter.run("a jumped stamp is set right", a_jumped_stamp_is_set_right)
    counter.run("a power loss keeps only synced bytes", a_power_loss_keeps_only_synced_bytes)
    for case in (a_later_sync_does_not_write_the_bytes_of_a_failed_one, pairs_put_each_fault_on_all_nodes_and_end_it):
        counter.run(case.__name__.replace("_", " "), case)
    counter.run("a wrong mailing is reported", a_wrong_mailing_is_reported)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
