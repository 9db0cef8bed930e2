"""The second part of `ops/dev bench survive`: the duplicates that kill -9 of a busy node causes.

One of three nodes is delivering a backlog to four domains, whose server answers each final dot after 0.1 s. It is
killed halfway and restarted after 5 s. Nothing may be lost, and each duplicate must be of an attempt in doubt.
"""

import asyncio
import statistics
import time
from typing import Any

import account
import cases
import cluster as cluster_module
import doubts as doubts_module
import failover
import harness
import sink as sink_module

CLIENTS = 8
MESSAGES = 400
REPLY_SECONDS = 0.1
DOWN_SECONDS = 5


async def submit_backlog(port: int, prefix: str) -> list[Any]:
    parts = await asyncio.gather(*(failover.submit(port, f"{prefix}-{client}", MESSAGES // CLIENTS, "late")
                                   for client in range(CLIENTS)))
    return [entry for part in parts for entry in part]


def crash_once(room: Any, prefix: str) -> dict[str, float]:
    room.cluster.settle()
    victim, _ = room.victim()
    node, host = room.cluster.nodes[victim - 1], cluster_module.host_name(victim)
    room.tails.read()
    room.sink.hold(host)
    acknowledged = asyncio.run(submit_backlog(node.smtp_port, prefix))
    room.sink.let_go(host)
    cases.wait_until(lambda: len(room.copies(prefix)) >= MESSAGES / 2, 60, "half of the backlog", poll=0.02)
    connections, killed_at = room.sink.connections().get(host, 0), time.monotonic()
    node.kill()
    time.sleep(DOWN_SECONDS)
    node.start()
    cases.wait_until(room.cluster.queue_empty, 120, "queue empty")
    logs, copies = room.tails.read(), room.copies(prefix)
    doubts = doubts_module.Doubts(logs)
    result = account.account(acknowledged, copies, [])
    unexplained = doubts.unexplained(result.repeated, time.time() - time.monotonic())
    cases.expect(not result.faults() and not unexplained, f"{result.line()}; not in doubt: {unexplained}")
    first = min(copy.at for copy in copies if copy.host != host and copy.at > killed_at)
    return {"connections": connections, "duplicates": result.duplicates, "in doubt": len(doubts.settled),
            "settled from notes": logs[victim - 1].count("event=attempt_recovered"),
            "ms to the first delivery": (first - killed_at) * 1000}


def run(crashes: int) -> None:
    rows = []
    with sink_module.Sink(sink_module.SinkOptions(keep_content=False, late_seconds=REPLY_SECONDS)) as sink:
        options = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{sink.port}"}, in_doubt_wait=f"{2 * DOWN_SECONDS}s",
                                      steady_leaders=False)
        with cluster_module.Cluster(3, options) as cluster:
            cluster.start()
            room = failover.Room(cluster, sink)
            for number in range(1, crashes + 1):
                rows.append(crash_once(room, f"crash{number}"))
                print(f"crash {number}: " + ", ".join(f"{value:.0f} {name}" for name, value in rows[-1].items()),
                      flush=True)
    medians = ", ".join(f"{statistics.median(row[name] for row in rows):.0f} {name}" for name in rows[0])
    print(f"medians of {crashes} crashes during a backlog of {MESSAGES} messages: {medians}; nothing lost")
