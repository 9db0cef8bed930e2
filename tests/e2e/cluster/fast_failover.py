"""After kill -9, the other nodes lead without an election timeout, and the restarted node settles its attempts.
It also does so after an orderly reboot.

  ops/dev run tests/e2e/cluster/fast_failover.py [--only NAME]
"""

import asyncio
import shutil
import smtplib
import subprocess
import sys
import threading

import cases
import cluster as cluster_module
import harness
import sink as sink_module
import smtp_client

ELECTION_SECONDS = 12
# Each has its own transaction. The node is killed at the second RCPT, so the first delivery is not yet recorded.
RECIPIENTS = ["user@one.test", "crash@one.test"]
POLICY = 'destinations { destination: "one.test" recipients_per_transaction_max: 1 }\n'


class Crash:
    """A sink that kills a node in the middle of an attempt, once."""

    def __init__(self):
        self._victims = []
        self.sink = sink_module.Sink(sink_module.SinkOptions(on_crash=self._kill))

    def _kill(self):
        if self._victims:
            self._victims.pop().kill()

    def options(self, **more):
        return harness.NodeOptions(routes={"*": f"[127.0.0.1]:{self.sink.port}"}, in_doubt_wait="1h",
                                   policy_extra=POLICY, **more, steady_leaders=False)

    def during_attempt(self, node):
        async def submit():
            connection = await smtp_client.Connection.open(node.smtp_port)
            await connection.send("s@load.test", RECIPIENTS, smtp_client.make_message("m", "s@load.test", "x@y", 500))
            await connection.close()

        self._victims.append(node)
        node.cli("destination", "pause", "one.test", "--for", "1h", "--reason", "until the client has its reply")
        asyncio.run(submit())
        node.cli("destination", "resume", "one.test", check=False)
        node.wait()
        cases.expect_equal(self.arrived(), RECIPIENTS[:1], "copies before the kill")

    def arrived(self):
        return [copy.recipient for copy in self.sink.account_parts()[0]]


def others_lead_and_the_restarted_node_settles():
    crash = Crash()
    timers = {"election_min": f"{ELECTION_SECONDS}s", "election_max": f"{2 * ELECTION_SECONDS}s"}
    with crash.sink, cluster_module.Cluster(3, crash.options(timers=timers)) as cluster:
        for node in cluster.nodes:
            node.spawn()
        cases.wait_until(lambda: all(node.ready() for node in cluster.nodes), 120, "ready", poll=0.5)
        cluster.settle()
        victim, *others = cluster.nodes
        crash.during_attempt(victim)

        def led():
            return sum(bool(group.get("leading")) for node in others
                       for group in (node.status() or {}).get("groups", []))

        # They led eight queue groups, and perhaps the control group.
        cases.expect_within(lambda: led() > 9, ELECTION_SECONDS - 1,
                            "new leaders before the election timeout")
        victim.start()
        cases.wait_until(cluster.queue_empty, 60, "the rest is delivered without the wait for mail in doubt")
        cases.expect_equal(crash.arrived(), RECIPIENTS, "copies")


def a_single_node_settles():
    crash = Crash()
    with crash.sink, harness.Node(crash.options()) as node:
        node.start()
        crash.during_attempt(node)
        node.start()
        cases.wait_until(lambda: crash.arrived() == RECIPIENTS and node.queue_empty(), 30, "one copy for each")


def restored_notes_are_not_trusted():
    crash = Crash()
    with crash.sink, harness.Node(crash.options()) as node:
        node.start()
        crash.during_attempt(node)
        notes = next(node.config.parent.rglob("dots.notes"))
        shutil.copy2(notes, notes.with_suffix(".copy")).replace(notes)
        node.start()
        cases.wait_until(lambda: "event=dot_notes_discarded" in node.log_text(), 30, "the notes are discarded")
        node.apply_policy(in_doubt_wait="1s")
        cases.wait_until(lambda: crash.arrived() == RECIPIENTS[:1] + RECIPIENTS, 30, "the whole attempt is repeated")


class SlowSink(sink_module.Sink):
    """Answers the final dot only when it may."""

    may_answer = threading.Event()

    def record(self, envelope, session):
        super().record(envelope, session)
        self.may_answer.wait(cases.HANG_SECONDS)


def with_boot_id(path):
    script = 'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"'
    return "unshare", "--mount", "sh", "-c", script, str(path)


def an_orderly_reboot_of_all_machines_repeats_nothing():
    with SlowSink() as sink, cluster_module.Cluster(3, harness.NodeOptions(
            routes={"*": f"[127.0.0.1]:{sink.port}"}, in_doubt_wait="30s", drain_deadline="6s")) as cluster:
        cluster.start()
        with smtplib.SMTP("127.0.0.1", cluster.nodes[0].smtp_port, "client.test", 60) as client:
            client.sendmail("s@load.test", RECIPIENTS[:1], smtp_client.make_message("m", "s@load.test", "x@y", 500))
        cases.wait_until(sink.records, 60, "the final dot")
        last = next(node for number, node in enumerate(cluster.nodes, 1)
                    if cluster_module.host_name(number) == sink.account_parts()[0][0].host)
        others = [node for node in cluster.nodes if node is not last]
        for node in others:
            node.process.terminate()
        cases.expect_equal([node.wait() for node in others], [0, 0], "exit codes")
        # A leader would append the outcome to its log, and could commit it after the reboot.
        cases.wait_until(lambda: not any(group.get("leading") for group in last.status()["groups"]), 60, "no leader")
        last.process.terminate()
        sink.may_answer.set()
        cases.expect_equal(last.wait(), 0, "the exit code")
        for node in cluster.nodes:
            (node.directory / "boot_id").write_text("second-boot\n")
            node.options.enter = with_boot_id(node.directory / "boot_id")
        cluster.start()
        cases.wait_until(lambda: len(sink.records()) > 1 or "event=attempt_recovered" in last.said(), 90, "an outcome")
        cases.wait_until(cluster.queue_empty, 90, "the queue is empty")
        cases.expect_equal(len(sink.records()), 1, "copies")


def main():
    counter = cases.from_arguments(__doc__)
    counter.run("others lead at once, and the restarted node settles", others_lead_and_the_restarted_node_settles)
    counter.run("a single node settles its attempt", a_single_node_settles)
    counter.run("restored notes are not trusted", restored_notes_are_not_trusted)
    reboot = "an orderly reboot of all machines repeats nothing"
    if subprocess.run([*with_boot_id("/dev/null"), "true"], capture_output=True, check=False).returncode == 0:
        counter.run(reboot, an_orderly_reboot_of_all_machines_repeats_nothing)
    else:
        counter.skip(reboot, "a mount namespace needs root")
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
