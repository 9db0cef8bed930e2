"""A cluster under SMTP load, and the check that every acknowledged message reached the sink."""

import asyncio
import contextlib
import threading
import time
from collections.abc import Callable
from typing import Any

import account
import cases
import cluster as cluster_module
import doubts as doubts_module
import harness
import sink as sink_module
import smtp_client

CONNECTIONS = 4


class Loads:
    """One load at each of some nodes, in threads. `load`: makes one, as smtp_client.Load does."""

    def __init__(self, prefix, nodes, messages_max=1_000_000, load=smtp_client.Load, **more):
        options = smtp_client.LoadOptions(connections=CONNECTIONS, messages_max=messages_max, **more)
        self.loads = [load(node.smtp_port, f"{prefix}n{place}", place, options) for place, node in enumerate(nodes)]
        self._threads = [threading.Thread(target=lambda load=load: asyncio.run(load.run()), daemon=True)
                         for load in self.loads]
        for thread in self._threads:
            thread.start()

    def acknowledged(self):
        return [entry for load in self.loads for entry in load.acknowledged]

    def wait_for(self, more):
        """Until each load that still runs got so many more acknowledgements."""
        before = [len(load.acknowledged) for load in self.loads]
        cases.wait_until(lambda: all(len(load.acknowledged) >= have + more or not thread.is_alive()
                                     for load, have, thread in zip(self.loads, before, self._threads)),
                         60, lambda: f"{more} more messages at each node")

    def stop(self):
        for load in self.loads:
            load.stop()
        for thread in self._threads:
            thread.join(cases.HANG_SECONDS)
            cases.expect(not thread.is_alive(), "a load did not end")


class World:
    def __init__(self, cluster, sink):
        self.cluster = cluster
        self.sink = sink

    def node(self, number):
        return self.cluster.nodes[number - 1]

    def heal(self):
        """For the next case, whatever this one did."""
        for node in self.cluster.nodes:
            if node.process.poll() is not None:
                node.spawn()
        for node in self.cluster.nodes:
            cases.wait_until(node.ready, 30, lambda node=node: f"ready again:\n{node.log_tail()}")
        self.cluster.settle()

    def settle(self, acknowledged, prefix):
        """Waits for the empty queue; the account, whose only faults are duplicates of what was in doubt."""
        harness.wait_empty(self.cluster.running())
        copies, notices = self.sink.account_parts()
        result = account.account(acknowledged, [copy for copy in copies if copy.id.startswith(prefix)],
                                 [notice for notice in notices if notice.id.startswith(prefix)])
        faults = result.faults()
        cases.expect(not faults, "; ".join(faults) + f" ({result.line()})")
        rejected = sum(1 for entry in acknowledged if entry.recipient.startswith("reject"))
        cases.expect(result.bounced == rejected, f"{result.bounced} bounces for {rejected} refused recipients")
        unexplained = self.doubts().unexplained(result.repeated, time.time() - time.monotonic())
        cases.expect(not unexplained, f"{len(unexplained)} duplicates that no event=in_doubt explains, for example "
                                      f"{unexplained[:3]} ({result.line()})")
        return result

    def doubts(self):
        return doubts_module.Doubts(node.log_text() for node in self.cluster.nodes)


async def mail_reply(port):
    connection = await smtp_client.Connection.open(port)
    try:
        await connection.command(b"MAIL FROM:<a@b.example>", b"2")
    except smtp_client.Refused as refused:
        return str(refused)
    finally:
        await connection.close()
    return "accepted"


@contextlib.contextmanager
def started(counter, sink_options=None, make=cluster_module.Cluster, via=cluster_module.direct, **options):
    """The World of three ready nodes with these NodeOptions. Prints their logs at the end if a case has failed.
    Its scripts test failover, so leaders are not steady."""
    options.setdefault("steady_leaders", False)
    with sink_module.Sink(sink_options or sink_module.SinkOptions(keep_content=False, defer_tries=1)) as sink, \
            make(3, harness.NodeOptions(routes={"*": f"[127.0.0.1]:{sink.port}"}, **options), via=via) as cluster:
        cluster.start()
        yield World(cluster, sink)
        if counter.failed:
            cluster.print_logs()


def on_own_cluster(case: Callable[..., str | None], *arguments: object, **options: Any) -> str | None:
    """Runs case(world, *arguments) on a new, settled cluster. `options`: as for started()."""
    with started(cases.Cases(), **options) as world:
        return case(world, *arguments)
