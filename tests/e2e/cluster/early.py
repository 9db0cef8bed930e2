"""What others hear from a node that does not take part yet: it forms a cluster, or waits to be let into one.

  ops/dev run tests/e2e/cluster/early.py
"""

import socket
import sys

import cases
import cluster as cluster_module
import harness
from cases import expect, expect_equal, wait_until

SECONDS = 30


def greeting(node: harness.Node) -> str:
    with socket.create_connection(("127.0.0.1", node.smtp_port), timeout=SECONDS) as client:
        return client.makefile().readline()


def each_door_says(node: harness.Node, reason: str) -> None:
    """The reason, to all who ask: nobody hangs."""
    wait_until(lambda: reason in node.http("/readyz")[1], SECONDS, lambda: f"{reason}: {node.http('/readyz')}")
    expect_equal(node.http("/readyz")[0], 503, "/readyz")
    expect_equal(node.http("/healthz"), (200, "ok\n"), "/healthz")
    expect_equal(node.http("/metrics")[0], 200, "/metrics")
    expect(reason in node.http("/status.json")[1], f"/status.json: {node.http('/status.json')}")
    said = greeting(node)
    expect(said.startswith("421 ") and reason in said, f"the greeting: {said}")
    for noun in ((), ("cluster",)):
        said = node.cli(*noun, "status").stdout
        expect(f"refuses mail: {reason}" in said, f"{noun} status: {said}")
    expect("feature level unknown while this node starts\n" in said, f"cluster status: {said}")
    [own] = node.cli_json("cluster", "status")["nodes"]
    expect_equal((own["feature_level_min"], own["feature_level"]), (1, harness.NEWEST_LEVEL), "levels of its build")
    asked = node.cli("queue", "list", check=False)
    expect(asked.returncode == 1 and reason in asked.stderr, f"queue list: {asked}")


def one_of_three_waits_for_the_others(cluster: cluster_module.Cluster) -> None:
    first, *others = cluster.nodes
    first.spawn()
    each_door_says(first, "this node waits for nodes 2,3")
    grow = first.cli("cluster", "grow", "--node", "4=localhost", "--ca", str(first.directory / "ca"), check=False)
    expect(grow.returncode == 1 and "this node is still starting" in grow.stderr, f"cluster grow: {grow}")
    for node in others:
        node.spawn()
    for node in cluster.nodes:
        wait_until(node.ready, SECONDS, node.log_tail, poll=0.001)
        expect_equal(greeting(node)[:4], "220 ", "the greeting as soon as /readyz is 200")


def one_that_joins_waits_to_be_let_in(cluster: cluster_module.Cluster) -> None:
    node = cluster.add(4)
    node.spawn()
    each_door_says(node, "this node is waiting to be added to its cluster")
    expect_equal(node.terminate(), 0, "the end of a node that waits")


def an_empty_directory_without_peers_begins_nothing(cluster: cluster_module.Cluster) -> None:
    """That is the node file of a node that has grown, and its disk was lost: the others may go on."""
    node = cluster.add(5)
    text = node.config.read_text()
    node.config.write_text(text[:text.index("cluster {")] + "cluster { address: \"127.0.0.1:"
                           f"{cluster.ports[5]}\" plain_text_on_loopback: true cluster_id: \"trial\" }}\n")
    node.spawn()
    expect_equal(node.wait(SECONDS), 2, "its exit code")
    expect("names no peers" in node.log_text(), node.log_tail())


def main() -> int:
    counter = cases.from_arguments(__doc__)
    with cluster_module.Cluster(3, harness.NodeOptions()) as cluster, counter.story():
        for case in (one_of_three_waits_for_the_others, one_that_joins_waits_to_be_let_in,
                     an_empty_directory_without_peers_begins_nothing):
            counter.run(case.__name__.replace("_", " "), case, cluster)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
