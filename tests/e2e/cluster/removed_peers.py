"""Once a node's status omits a removed node, its commands no longer call that node. `setup --bundle` relies on this: it
waits for the status, and then runs `doctor`."""

import concurrent.futures
import json
import sys

import cases
import cluster_world
from membership import World, join


def called_once_unlisted(by, number):
    """The nodes that `debug` calls as soon as `number` has left the metrics, which follow the status."""
    cases.wait_until(lambda: f'holdfast_peer_heard{{node="{number}"}}' not in by.http("/metrics")[1], 130,
                     f"node {number} leaves the status", poll=0.02)
    lines = by.cli("debug", "--client", "192.0.2.7", "--for", "1s", "--output", "json").stdout.splitlines()
    return sorted({int(json.loads(line)["node_id"]) for line in lines})


def a_replaced_node_is_not_called(world):
    """Node 2 learns of each replacement only from the log."""
    for old, new in ((3, 4), (4, 5)):
        world.node(old).kill()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            called = pool.submit(called_once_unlisted, world.node(2), old)
            join(world, world.node(1), new, "--replaces", str(old))
        cases.expect_equal(called.result(), [1, 2, new], "the nodes that node 2 calls")


def main():
    counter = cases.from_arguments(__doc__)
    with cluster_world.started(counter) as world:
        counter.run("a replaced node is not called", a_replaced_node_is_not_called, World(world.cluster, world.sink))
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
