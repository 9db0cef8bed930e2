"""The sample RELEASE-split: node 3 was recovered, although the other two still exist.

Node 3 has the file `recovered_from`. Node 1 has met it since, and has the file `superseded`. Node 2 knows nothing.
"""

import contextlib
import pathlib
import shutil
import smtplib
import tempfile
import time

import emails
import harness
import level_5
import membership
import released
import sample
import scripted_smtp
import statements
from cases import expect, expect_equal, wait_until

SECONDS = 90
ADDRESS, PORT = "127.0.0.45", 2534
RECIPIENT = "user@far.test"


@contextlib.contextmanager
def _prepared():
    """The nodes are not started."""
    options = harness.NodeOptions(routes={"*": f"[{ADDRESS}]:{PORT}"}, retry_waits=("1h",), expiry="5d",
                                  steady_leaders=False)
    with level_5.FixedCluster(3, options, sample.CLUSTER_ID) as cluster:
        yield cluster


def _start_fenced(node):
    node.spawn()
    wait_until(lambda: "recovered on node 3" in node.http("/readyz")[1], SECONDS, lambda: node.http("/readyz")[1])
    node.wait_admin_service()
    statements.wait_for(node, "cluster_split")


def make(release):
    """With the programs that HOLDFAST_BIN names."""
    with _prepared() as cluster, scripted_smtp.Host(ADDRESS, PORT, {"RCPT": "451 4.2.0 Later"}), \
            tempfile.TemporaryDirectory() as name:
        first, _, third = cluster.nodes
        cluster.start()
        emails.send(first.smtp_port, [RECIPIENT], b"Subject: Hello\r\n\r\nA message\r\n")
        wait_until(lambda: "451" in third.cli("queue", "list").stdout, SECONDS, "the mail is deferred", 0.2)
        cluster.compare_replicas()
        for node in cluster.nodes:
            node.kill()
        done = membership.recover(third, "--accept-loss", typed=f"{sample.CLUSTER_ID}\n")
        expect(done.returncode == 0, done.stdout + done.stderr)
        third.start()
        _start_fenced(first)
        wait_until((first.data / "superseded").exists, SECONDS, "node 1 has stored it")
        for number, node in enumerate(cluster.nodes, 1):
            node.kill()
            shutil.copytree(node.data, pathlib.Path(name, f"node{number}"),
                            ignore=shutil.ignore_patterns(node.socket.name))
        made = sample.Sample(release, time.time(), 3, [], [], [], released.RELEASES[release].level)
        sample.write(f"{release}-split", made, pathlib.Path(name))


@contextlib.contextmanager
def opened(name, later_seconds):
    with sample.clock_at(sample.read(name).made + later_seconds), _prepared() as cluster:
        for number, node in enumerate(cluster.nodes, 1):
            sample.unpack(name, f"node{number}", node.data)
        yield cluster


def a_fenced_node_stays_fenced_by_itself(cluster):
    try:
        _start_fenced(cluster.nodes[0])
    finally:
        cluster.nodes[0].kill()  # It would tell the next one.


def the_recovered_node_fences_another_and_delivers(cluster):
    _, second, third = cluster.nodes
    with scripted_smtp.Host(ADDRESS, PORT) as host:
        third.start()
        _start_fenced(second)
        third.cli("queue", "retry", "--all")
        wait_until(third.queue_empty, SECONDS, lambda: third.cli("queue", "list").stdout)
        expect_equal(host.delivered(), [RECIPIENT], "the copies")
    third.kill()


def the_old_nodes_accept_mail_only_after_its_removal(cluster):
    first = cluster.nodes[0]
    _start_fenced(first)
    wait_until(lambda: cluster.all_led(first), SECONDS, "the old nodes have a quorum", 0.2)
    with smtplib.SMTP("127.0.0.1", first.smtp_port, "client.test", SECONDS) as client:
        client.ehlo()
        expect_equal(client.mail("a@client.test")[0], 451, "the reply to MAIL")
    first.cli("cluster", "remove", "--node", "3", "--reason", "keeping the old side")
    wait_until(first.ready, SECONDS, first.log_tail)


CASES = (a_fenced_node_stays_fenced_by_itself, the_recovered_node_fences_another_and_delivers,
         the_old_nodes_accept_mail_only_after_its_removal)
