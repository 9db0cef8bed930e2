"""The sample RELEASE-stopped: three nodes with what only an orderly stop writes.

Each has saved its counts of rejected mail. The last one to stop got a 250 when the quorum had gone, so only its sealed
dot notes say that the message was delivered.
"""

import contextlib
import pathlib
import shutil
import tempfile
import threading
import time

import cluster as cluster_module
import emails
import harness
import level_3
import level_5
import released
import sample
import scripted_smtp
from cases import expect_equal, wait_until

SECONDS = 90
ADDRESS, PORT = "127.0.0.46", 2535


@contextlib.contextmanager
def _prepared():
    """The nodes are not started."""
    options = harness.NodeOptions(routes={"*": f"[{ADDRESS}]:{PORT}"}, expiry="5d", in_doubt_wait="1h",
                                  drain_deadline="6s", listener_extra="roles: MX", steady_leaders=False)
    with level_5.FixedCluster(3, options, sample.CLUSTER_ID) as cluster:
        yield cluster


def _stop_past_the_dot(cluster):
    senders, may_answer = [], threading.Event()

    def at_dot(session):
        senders.append(session.last["EHLO"].split()[1])
        may_answer.wait(SECONDS)
    with scripted_smtp.Host(ADDRESS, PORT, {"DOT": at_dot}):
        emails.send(cluster.nodes[0].smtp_port, ["user@far.test"], b"Subject: Hello\r\n\r\nA message\r\n")
        wait_until(lambda: senders, SECONDS, "the final dot")
        others = {cluster_module.host_name(number): node for number, node in enumerate(cluster.nodes, 1)}
        last = others.pop(senders[0])
        for node in others.values():
            node.process.terminate()
        expect_equal([node.wait() for node in others.values()], [0, 0], "exit codes")
        # A leader would append the outcome to its log.
        wait_until(lambda: not any(group.get("leading") for group in last.status()["groups"]), SECONDS, "no leader")
        last.process.terminate()
        may_answer.set()
        expect_equal(last.wait(), 0, "the exit code")


def make(release):
    """With the programs that HOLDFAST_BIN names."""
    with _prepared() as cluster, tempfile.TemporaryDirectory() as name:
        cluster.start()
        for node in cluster.nodes:
            with level_3.connect(node) as client:
                client.ehlo()
                client.mail(level_3.SENDER)
                expect_equal(client.rcpt("user@far.test")[0], 550, "the reply to an untrusted client")
        _stop_past_the_dot(cluster)
        for number, node in enumerate(cluster.nodes, 1):
            shutil.copytree(node.data, pathlib.Path(name, f"node{number}"))
        made = sample.Sample(release, time.time(), 3, [], [], [], released.RELEASES[release].level)
        sample.write(f"{release}-stopped", made, pathlib.Path(name))


@contextlib.contextmanager
def opened(name, later_seconds):
    with sample.clock_at(sample.read(name).made + later_seconds), _prepared() as cluster:
        for number, node in enumerate(cluster.nodes, 1):
            sample.unpack(name, f"node{number}", node.data)
        cluster.start()
        yield cluster


def the_sealed_notes_settle_the_attempt(cluster):
    """No host listens, so the mail cannot leave the queue in another way."""
    wait_until(lambda: any("event=attempt_recovered" in node.log_text() for node in cluster.nodes), SECONDS,
               lambda: cluster.nodes[0].cli("queue", "list").stdout, 0.2)
    wait_until(cluster.queue_empty, SECONDS, "the queue is empty")


def rejected_mail_is_still_counted(cluster):
    def counts():
        rows = cluster.nodes[0].cli_json("stats", "--since", "1h").get("rejections", [])
        return {row["reason"]: int(row["count"]) for row in rows}
    wait_until(lambda: counts() == {"relay_denied": 3}, SECONDS, lambda: f"one for each node: {counts()}", 0.3)


CASES = (the_sealed_notes_settle_the_attempt, rejected_mail_is_still_counted)
