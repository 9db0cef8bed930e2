"""Observes rebuilds of a node's store, and plays the supervisor of its process."""

import cases
import statements

SECONDS = 150


def finished(witness):
    entries = witness.cli("audit", "list", "--verb", "node rebuild", check=False).stdout
    return entries.count("finished")


def supervise(node):
    if node.process.poll() is not None:
        node.spawn()


def wait_rebuilt(node, witness, count):
    """Until the cluster has finished `count` rebuilds, and tolerates a failure. Returns the concerns meanwhile."""
    seen = []

    def is_done():
        supervise(node)
        seen.extend(statements.concerns(witness))
        return finished(witness) == count and node.http("/readyz")[0] == 200 and \
            witness.metric("holdfast_failures_tolerated") == 1
    cases.wait_until(is_done, SECONDS, lambda: f"rebuild {count}: {seen[-3:]}\n{node.log_tail(15)}", poll=0.5)
    return seen
