"""Node 3 has a smaller disk than the backlog. It stays up, and returns without an operator."""

import os
import shutil
import smtplib
import subprocess
import sys

import cases
import cluster as cluster_module
import disks
import harness
import netns
import rebuilds
import statements
from cases import expect, expect_equal, wait_until
from rebuilds import SECONDS

DISK_BYTES = 250 << 20
RESERVE_BYTES = 100 << 20
MESSAGES = 1500  # 300 MB.


def queue_backlog(cluster):
    """Every twentieth message stays, so each group has bodies that the follower must take in order to catch up."""
    first = cluster.nodes[0]
    for domain in (disks.DESTINATION, "stays.test"):
        first.cli("destination", "pause", domain, "--for", "1h", "--reason", "test")
    with smtplib.SMTP("127.0.0.1", first.smtp_port, "client.test", SECONDS) as client:
        def is_accepted(number):
            try:
                client.sendmail("a@back.test", f"b@{disks.DESTINATION if number % 20 else 'stays.test'}",
                                disks.message(number))
            except smtplib.SMTPResponseException:
                return False
            return True
        for number in range(MESSAGES):
            wait_until(lambda: is_accepted(number), SECONDS, first.log_tail, 0.2)
    expect_equal(statements.wait_for(first, "disk_full")["subject"], "node 3", "the full node")
    expect_equal(first.metric("holdfast_failures_tolerated"), 0, "tolerated failures")


def it_catches_up_when_the_backlog_is_gone(cluster, sink):
    first, _, small = cluster.nodes
    queue_backlog(cluster)
    first.cli("destination", "resume", disks.DESTINATION)
    rebuilds.wait_rebuilt(small, first, 0)
    wait_until(lambda: sink.messages >= MESSAGES * 0.95, SECONDS, "the deliveries")
    expect("event=no_space" not in small.log_text() and small.starts == 1, small.log_tail())
    first.cli("cluster", "scrub")
    return cluster.compare_replicas()


def it_starts_without_a_free_byte(cluster, _):
    first, _, small = cluster.nodes
    queue_backlog(cluster)
    small.kill()
    # As a release without the floor leaves it: the store has taken everything.
    with open(small.data / "store" / "ballast", "wb") as file:
        os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(small.data).free)
    small.spawn()
    first.cli("destination", "resume", disks.DESTINATION)
    rebuilds.wait_rebuilt(small, first, 1)
    expect("old_store=deleted" in small.said(), small.log_tail())
    first.cli("cluster", "scrub")


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    port = harness.free_port()
    options = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{port}"}, disk_reserve_bytes=RESERVE_BYTES, expiry="5d",
                                  steady_leaders=False)
    with disks.QuickSink(port) as sink, cluster_module.Cluster(3, options) as cluster, counter.story():
        cluster.nodes[2].data.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES}", "tmpfs", cluster.nodes[2].data], check=True)
        cluster.start()
        for case in (it_catches_up_when_the_backlog_is_gone, it_starts_without_a_free_byte):
            counter.run(case.__name__.replace("_", " "), case, cluster, sink)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
