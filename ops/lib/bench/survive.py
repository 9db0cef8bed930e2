"""What the others notice when one of three nodes is killed with kill -9: the longest gap between two accepts.

Two nodes are offered mail at a steady rate, the third one only a few messages. It is killed in the middle of each
run; for comparison, a run without a kill precedes every fourth one.
A run's gap is the longest time on either of the two, from the middle on, between
one 250 to a final dot and the next. `its mail` is the time from the kill until another node delivers something of a
group that the dead node led, as `ops/dev soak failover` measures it. Nothing may be lost.

Afterwards, a node that is delivering a backlog is killed --crashes times, and the duplicates are counted.
"""

import argparse
import contextlib
import math
import pathlib
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

import cases
import cluster as cluster_module
import crash_cost
import failover
import harness
import holdfast_bench
import sink as sink_module

DRAIN_SECONDS = 120
# A node that keeps crashing waits longer and longer for its groups.
RUNS_PER_CLUSTER = 4
# The load's own domain: the mail that waits for its node's death goes to another sink.
DOMAIN = "load.test"


def longest_gaps(record: str, since: float) -> dict[str, float]:
    """{target: seconds}, of those that ended after `since` (since 1970), in a record of `holdfast-bench load`.

    Infinite where nothing was accepted any more."""
    answered: dict[str, list[int]] = {}
    for line in record.splitlines():
        fields = line.split("\t")
        if fields[0] == "offer" and fields[7] == "accepted":
            answered.setdefault(fields[5], []).append(int(fields[4]))
    gaps = {}
    for target, times in answered.items():
        times.sort()
        gaps[target] = max((after - before for before, after in zip(times, times[1:]) if after > since * 1e6),
                           default=math.inf) / 1e6
    return gaps


class Trials:
    def __init__(self, room: Any, bulk: holdfast_bench.Sink, options: argparse.Namespace) -> None:
        self._room = room
        self._bulk = bulk
        self._options = options
        self._records: list[pathlib.Path] = []

    def run(self, kill: bool) -> tuple[float, float]:
        """(longest gap, seconds until the dead node's mail goes on or 0)."""
        cluster, options = self._room.cluster, self._options
        cluster.settle()
        victim, led = self._room.victim()
        ports = [node.smtp_port for number, node in enumerate(cluster.nodes, 1) if number != victim]
        self._records.append(self._bulk.directory / f"load{len(self._records)}.txt")
        judge: Callable[[], Any] = lambda: None  # noqa: E731
        with holdfast_bench.LoadInBackground(
                ports, self._records[-1], "--rate", str(options.rate), "--duration", f"{options.seconds}s", "--size",
                str(options.bytes), "--connections", str(options.sessions), "--domain", DOMAIN) as load:
            time.sleep(options.seconds / 2)
            middle = time.time()
            if kill:
                judge = self._room.kill_with_mail(victim, led, f"run{len(self._records)}")
            load.wait(DRAIN_SECONDS)
        if kill:
            cluster.nodes[victim - 1].start()
        cases.wait_until(cluster.queue_empty, DRAIN_SECONDS, "queue empty")
        trial = judge()
        gaps = longest_gaps(self._records[-1].read_text(), middle)
        return max(gaps.values()), trial.first if trial else 0.0

    def account(self) -> str:
        result = holdfast_bench.account(self._records, [self._bulk.record], clean=True)
        rate = result["accepted"] / self._options.seconds / len(self._records)
        return f"accepted {result['accepted']} ({rate:.0f} a second), delivered {result['delivered']}, nothing lost"


@contextlib.contextmanager
def started(options: argparse.Namespace) -> Iterator[Trials]:
    with holdfast_bench.Sink() as bulk, sink_module.Sink(sink_module.SinkOptions(keep_content=False)) as sink:
        routes = {"*": f"[127.0.0.1]:{sink.port}", DOMAIN: f"[127.0.0.1]:{bulk.port}"}
        node_options = harness.NodeOptions(routes=routes, connections_per_destination_max=50, steady_leaders=False)
        with cluster_module.Cluster(3, node_options) as cluster:
            cluster.start()
            yield Trials(failover.Room(cluster, sink), bulk, options)


def run(options: argparse.Namespace, machine: str) -> int:
    print(f"machine: {machine}")
    print(f"{options.rate} messages a second of {options.bytes} bytes to two of three nodes, {options.sessions} "
          f"connections, {options.seconds} s each", flush=True)
    calm, killed, late = [], [], []
    for begin in range(0, options.runs, RUNS_PER_CLUSTER):
        with started(options) as trials:
            calm.append(trials.run(kill=False)[0])
            for number in range(begin, min(begin + RUNS_PER_CLUSTER, options.runs)):
                gap, first = trials.run(kill=True)
                killed.append(gap)
                late.append(first)
                print(f"run {number + 1}: longest gap {calm[-1] * 1000:.0f} ms, with kill -9 {gap * 1000:.0f} ms; its "
                      f"mail after {first * 1000:.0f} ms", flush=True)
            print(trials.account())
    print(f"medians of {options.runs} runs: longest gap {statistics.median(calm) * 1000:.0f} ms, with kill -9 "
          f"{statistics.median(killed) * 1000:.0f} ms; its mail after {statistics.median(late) * 1000:.0f} ms "
          f"(slowest {max(late) * 1000:.0f} ms)", flush=True)
    crash_cost.run(options.crashes)
    return 0


if __name__ == "__main__":
    sys.exit("see ops/dev bench survive --help")
