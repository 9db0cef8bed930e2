"""What nodes count of their own work: entries of their groups' logs, syncs, frames and questions to each other.

before = read(nodes)
...
work = since(before, read(nodes))      # {ENTRIES: 4012, "syncs of the log": 380, ...}
"""

import sys
from collections.abc import Iterable
from typing import Any

ENTRIES = "Raft entries"  # Of the cluster: each is one, on however many nodes.
# Of all nodes together, as metrics.
METRICS = {"holdfast_log_syncs_total": "syncs of the log", "holdfast_peer_frames_total": "frames between nodes",
           "holdfast_peer_calls_total": "questions between nodes"}


def sum_metrics(texts: Iterable[str]) -> dict[str, int]:
    """Of Prometheus' texts: those of METRICS, of all nodes and labels together. What no text has is left out."""
    sums: dict[str, int] = {}
    for line in "\n".join(texts).splitlines():
        name, _, value = line.rpartition(" ")
        title = METRICS.get(name.partition("{")[0])
        if title:
            sums[title] = sums.get(title, 0) + int(float(value))
    return sums


def count_entries(statuses: Iterable[dict[str, Any]]) -> int:
    """Of /status.json of the nodes: what the furthest replica of each group has applied, added up."""
    applied: dict[int, int] = {}
    for status in statuses:
        for group in status["groups"]:
            number = int(group.get("group", 0))
            applied[number] = max(applied.get(number, 0), int(group.get("applied_index", 0)))
    return sum(applied.values())


def read(nodes: Iterable[Any]) -> dict[str, int]:
    """`nodes`: of harness.Node, all running."""
    nodes = list(nodes)
    return {ENTRIES: count_entries(node.status() for node in nodes),
            **sum_metrics(node.http("/metrics")[1] for node in nodes)}


def since(before: dict[str, int], after: dict[str, int]) -> dict[str, int]:
    return {title: count - before.get(title, 0) for title, count in after.items()}


if __name__ == "__main__":
    sys.exit("this is a library; see ops/dev help")
