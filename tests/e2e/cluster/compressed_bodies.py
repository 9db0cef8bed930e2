"""Bodies are stored compressed on every node, and each reader gets the original bytes and size.

  ops/dev run tests/e2e/cluster/compressed_bodies.py [--only NAME]
"""

import base64
import random
import smtplib
import sys

import campaign_workload
import cases
import cluster as cluster_module
import harness
import sink as sink_module
from cases import expect, expect_equal

HEADER = b"From: <a@back.test>\r\nMessage-ID: <1@back.test>\r\nDate: Thu, 01 Jan 2026 00:00:00 +0000\r\n"
# Several chunks, of which some in the middle do not compress.
MIXED = (HEADER + campaign_workload.content(2_000_000, 1)
         + base64.encodebytes(random.Random(1).randbytes(1_000_000)).replace(b"\n", b"\r\n")
         + campaign_workload.content(2_000_000, 2))


def send(node, recipient, content):
    with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test") as client:
        client.sendmail("a@back.test", recipient, content, ["RET=FULL"])


def stored_bytes(node):
    return sum(path.stat().st_size for path in (node.data / "store").glob("*.log"))


def queued_copy(node):
    cases.wait_until(lambda: node.queue()["messages"] == 1, 60, "the node has the message")
    queue_id = node.cli_json("queue", "list")["messages"][0]["queue_id"]
    return base64.b64decode(node.cli_json("queue", "cat", queue_id, "--body")["content"])


def replicas_are_small_and_complete():
    with sink_module.Sink() as sink, \
            cluster_module.Cluster(3, harness.NodeOptions(routes={"*": f"[127.0.0.1]:{sink.port}"})) as cluster:
        cluster.start()
        first = cluster.nodes[0]
        first.cli("destination", "pause", "one.test", "--for", "1h", "--reason", "test")
        send(first, "user@one.test", MIXED)
        for node in cluster.nodes:
            copy = queued_copy(node)
            expect(copy.endswith(MIXED), "queue cat shows other bytes")
            expect_equal(int(node.cli_json("queue", "list")["messages"][0]["bytes"]), len(copy), "its size")
            expect(0.3 < stored_bytes(node) / len(MIXED) < 0.7, f"{stored_bytes(node)} of {len(MIXED)} bytes")
        first.cli("destination", "resume", "one.test")
        harness.wait_empty(cluster.nodes)
        expect([record.content for record in sink.records()] == [copy], "other bytes have arrived")


def a_bounce_returns_the_original():
    content = HEADER + campaign_workload.content(20_000, 3)
    with harness.node_with_sink() as (node, sink):
        send(node, "reject@one.test", content)
        expect(content in cases.wait_until(sink.records, 60, "the bounce")[0].content, "it has other bytes")


def compression_can_be_disabled():
    with harness.Node(harness.NodeOptions(routes={"*": f"[127.0.0.1]:{harness.free_port()}"})) as node:
        node.config.write_text(node.config.read_text().replace("storage {", "storage { compress_bodies: false"))
        node.start()
        send(node, "user@one.test", MIXED)
        expect(queued_copy(node).endswith(MIXED) and stored_bytes(node) > len(MIXED), f"{stored_bytes(node)} bytes")


if __name__ == "__main__":
    sys.exit(cases.main(__doc__, [
        ("replicas are small and complete", replicas_are_small_and_complete),
        ("a bounce returns the original", a_bounce_returns_the_original),
        ("compression can be disabled", compression_can_be_disabled),
    ]))
