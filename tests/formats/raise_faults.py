"""Faults that disturb the automatic raise of a sample from below the minimum feature level, for `past.py --faults`."""

import contextlib
from unittest import mock

import cases
import damage_world
import harness
import sample
import upgrades
from cluster import Cluster

LEVEL = harness.MINIMUM_LEVEL
IN_CI = ("0.1.0-3", "0.6.0-interrupted")


@contextlib.contextmanager
def before_the_first_start(fault):
    """Calls `fault` with the cluster, or the single node, that a sample starts first."""
    pending = [fault]

    def patched(kind):
        start = kind.start

        def disturbed(self, *arguments, **options):
            if pending:
                pending.pop()(self)
            return start(self, *arguments, **options)
        return mock.patch.object(kind, "start", disturbed)

    with patched(Cluster), patched(damage_world.World), patched(harness.Node):
        yield
    cases.expect(not pending, "the sample has started nothing")


def killed_during_the_raise(started):
    """When the control group has the entry, and again when the first queue groups follow."""
    nodes = getattr(started, "nodes", [started])
    for sign in (f"feature_level={LEVEL}", "event=raises_state_version|event=ready"):
        marks = [len(node.log_text()) if node.log.exists() else 0 for node in nodes]
        for node in nodes:
            node.spawn()
        cases.wait_until(lambda sign=sign, marks=marks: any(
            words in node.log_text()[mark:] for node, mark in zip(nodes, marks) for words in sign.split("|")),
            60, lambda sign=sign: f"{sign}:\n{nodes[0].log_tail()}", poll=0.002)
        for node in nodes:
            node.kill()


def a_node_returns_late(cluster):
    last = cluster.nodes.pop()
    cluster.start(settled=False)
    upgrades.wait_level(cluster, LEVEL)
    for node in cluster.nodes:
        node.terminate()
    cluster.nodes.append(last)


def a_node_never_returns(cluster):
    cluster.nodes.pop().__exit__(None, None, None)


def survives(fault, open_sample, its_cases):
    with before_the_first_start(fault), open_sample() as world:
        for case in its_cases:
            case(world)
    return f"{len(its_cases)} cases"


def run_all(counter, stores, separate, outside_ci):
    # The separate samples of three nodes have state that only one of them holds, so none of these may stay away.
    runs = [(one, fault) for one in stores + separate for fault, applies in (
        (killed_during_the_raise, True), (a_node_returns_late, one in stores and sample.read(one[0]).nodes > 1),
        (a_node_never_returns, one in stores and sample.read(one[0]).nodes > 1))
        if applies and sample.read(one[0]).level < LEVEL]
    for (name, open_sample, its_cases), fault in cases.of_this_shard(runs):
        counter.run(f"{name}: {fault.__name__.replace('_', ' ')}", survives, fault, open_sample, its_cases,
                    **({} if name in IN_CI else {"tier": outside_ci}))
