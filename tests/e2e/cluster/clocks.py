"""The wall clock of a real node jumps by days, in both directions, while it has deferred mail and history.

  ops/dev run tests/e2e/cluster/clocks.py [--only NAME]
"""

import contextlib
import smtplib
import sys

import cases
import chaos_world
import cluster as cluster_module
import harness
import membership
import sink as sink_module
import smtp_client

DAY = 86400
MESSAGES = 12  # To each node.
SENDER = "sender@back.test"


class Cluster(cluster_module.Cluster):
    def make_node(self, options):
        return chaos_world.Node(options, harness.find_binary("ops/chaos/fault_shim.so"))


def options_of(port):
    """Mail is retried every second while nothing listens on the port."""
    return harness.NodeOptions(routes={"*": f"[127.0.0.1]:{port}"}, retry_waits=("1s",), expiry="5d",
                               steady_leaders=False)


def send(node, name, count=MESSAGES, kind="defer"):
    with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test") as client:
        for number in range(count):
            recipient = f"{kind}.{name}.{number}@one.test"
            client.sendmail(SENDER, [recipient], smtp_client.make_message(f"{name}-{number}", SENDER, recipient, 100))


def listed(node):
    return node.cli_json("queue", "list", "--limit", "1000").get("messages", [])


def deferrals(node):
    return node.log_text().count(" event=deferred ")


def expect_all_deferred(nodes, count):
    for node in nodes:
        cases.expect_equal(node.log_text().count(" event=expired "), 0, "expired recipients")
    cases.expect_equal([message["sender"] for message in listed(nodes[0])], [SENDER] * count, "queued mail")


def expect_history(node, name):
    trace = node.cli("trace", "--to", f"defer.{name}.0@one.test").stdout
    cases.expect(" accepted " in trace, f"history of the first message:\n{trace}")


def ready_again(node):
    code, reason = node.http("/readyz")
    cases.expect("clock is 0 s" not in reason, reason)
    return code == 200


@contextlib.contextmanager
def jumped(node, days):
    node.faults.jump(days * DAY)
    try:
        yield
    finally:
        node.faults.jump(0)


def a_jump_of_one_node_changes_no_mail():
    with sink_module.Sink(sink_module.SinkOptions(defer_tries=10**6)) as sink, \
            Cluster(3, options_of(sink.port)) as cluster:
        cluster.start()
        for number, node in enumerate(cluster.nodes):
            send(node, f"node{number}")
        for node, days in zip(cluster.nodes[1:], (400, -6)):
            with jumped(node, days):
                cases.wait_until(lambda node=node: " event=clock_off " in node.log_text(), 30, "event=clock_off")
                expect_all_deferred(cluster.nodes, 3 * MESSAGES)
            cases.wait_until(lambda node=node: ready_again(node), 30, "ready with the right time")
            expect_history(node, "node0")

        def retried(message):
            event = f"queue_id={message['queue_id']} "
            return sum(node.log_text().count(event) for node in cluster.nodes)

        for message, before in [(message, retried(message)) for message in listed(cluster.nodes[0])]:
            cases.wait_until(lambda message=message, before=before: retried(message) > before, 30,
                             f"another attempt of {message}")
        expect_all_deferred(cluster.nodes, 3 * MESSAGES)


def dead_letters(node):
    return len(node.cli_json("kept", "list", "--failed").get("copies", []))


def a_jump_of_most_nodes_ends_no_mail():
    with sink_module.Sink(sink_module.SinkOptions(defer_tries=10**6)) as sink, \
            Cluster(3, options_of(sink.port)) as cluster:
        cluster.start()
        first, second, third = cluster.nodes
        for number, node in enumerate(cluster.nodes):
            send(node, f"node{number}")
            send(node, f"node{number}", 2, "reject")
        cases.wait_until(lambda: dead_letters(first) == 6, 20, "dead letters")

        def expect_no_change(stage, nodes):
            for node in nodes:
                cases.wait_until(lambda node=node: node.accepts() and node.log_text().rfind(" event=clock_jumped ") >
                                 node.log_text().rfind(" event=stopped"), 30, f"{stage}: the jump is noticed")
            wanted = sum(map(deferrals, nodes)) + 12 * MESSAGES
            cases.wait_until(lambda: sum(map(deferrals, nodes)) >= wanted or not listed(first), 30, "more attempts")
            expect_all_deferred(cluster.nodes, 3 * MESSAGES)
            cases.expect_equal(dead_letters(first), 6, f"{stage}: dead letters")
            delivered = len(sink.records()) + len(nodes)
            for number, node in enumerate(nodes):
                cases.expect("jumped forward by 720h" in node.cli("status", check=False).stdout, f"{stage}: warning")
                send(node, f"{stage}{number}", 1, "new")
            cases.wait_until(lambda: len(sink.records()) >= delivered, 30, f"{stage}: new mail is delivered")

        with jumped(first, 30), jumped(second, 30):
            expect_no_change("two", [first, second])
            with jumped(third, 30):
                expect_no_change("all", cluster.nodes)
                third.terminate()
                (third.data / "clock").unlink()  # Like a new node, it has only its peers to learn from.
                third.start()
                expect_no_change("newcomer", cluster.nodes)
                for node in cluster.nodes:
                    node.kill()
                cluster.start()
                expect_no_change("restart", cluster.nodes)
        cases.wait_until(lambda: "jumped" not in first.cli("status", check=False).stdout, 30, "the warning ends")
        expect_all_deferred(cluster.nodes, 3 * MESSAGES)


def postdated_mail_is_redelivered_and_retried():
    with sink_module.Sink(sink_module.SinkOptions(defer_tries=1)) as sink, Cluster(3, harness.NodeOptions(
            routes={"*": f"[127.0.0.1]:{sink.port}"}, retry_waits=("1h",), expiry="5d",
            steady_leaders=False)) as cluster:
        node = cluster.nodes[0]
        with jumped(node, 30), jumped(cluster.nodes[1], 30), jumped(cluster.nodes[2], 30):
            cluster.start()
            cases.wait_until(lambda: all(group.get("state_version") == harness.NEWEST_LEVEL
                                         for group in cluster.status()["groups"] if int(group.get("group", 0))),
                             30, "all groups keep dead letters", poll=0.2)
            send(node, "future", 3)
            send(node, "future", 3, "reject")
            cases.wait_until(lambda: dead_letters(node) == 3 and sum(map(deferrals, cluster.nodes)) >= 3, 20,
                             "the first attempts")
            for one in cluster.nodes:
                one.terminate()
        cluster.start()
        redeliver = "redeliver --failed --domain one.test --deliver-to found@one.test".split()
        for more in (["--dry-run", "--until", "2099-01-01T00:00Z"], ["--dry-run"], []):
            cases.expect_equal(int(node.cli_json(*redeliver, *more)["messages"]), 3, f"messages with {more}")
        cases.wait_until(node.queue_empty, 30, lambda: node.cli("queue", "list").stdout)
        cases.expect_equal(sum("found@one.test" in record.recipients for record in sink.records()), 3, "redeliveries")
        expect_history(node, "future")


def a_single_node_warns_and_keeps_its_time():
    shim = harness.find_binary("ops/chaos/fault_shim.so")
    with sink_module.Sink(sink_module.SinkOptions(defer_tries=10**6)) as sink, \
            chaos_world.Node(options_of(sink.port), shim) as node:
        node.start()
        send(node, "single")
        for days, words in ((400, "jumped forward by 9600h"), (-6, "jumped back by 144h")):
            with jumped(node, days):
                # Abseil interpolates the wall clock, so the node sees a jump up to two seconds late.
                cases.wait_until(lambda words=words: words in node.cli("status", check=False).stdout, 20,
                                 f"the warning `{words}` in the status")
                wanted = deferrals(node) + 2 * MESSAGES
                cases.wait_until(lambda wanted=wanted: deferrals(node) >= wanted, 20,
                                 lambda: f"attempts go on:\n{node.log_tail(5)}")
                expect_all_deferred([node], MESSAGES)
                expect_history(node, "single")


def the_last_voter_of_a_cluster_detects_a_jump():
    with sink_module.Sink(sink_module.SinkOptions(defer_tries=10**6)) as sink, \
            Cluster(3, options_of(sink.port)) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        for one in cluster.nodes:
            one.kill()
        done = membership.recover(node, "--accept-loss", typed=f"{cluster.cluster_id}\n")
        cases.expect(done.returncode == 0, done.stdout + done.stderr)
        node.start()
        # The voters are known, and the node has looked at them since.
        cases.wait_until(lambda: len(cluster.status(node)["nodes"]) == 1, 20, "one node in the cluster")
        send(node, "last", 1)
        cases.wait_until(lambda: deferrals(node) >= 3, 20, "three attempts, a second apart")
        with jumped(node, 6):
            cases.wait_until(lambda: " event=clock_jumped " in node.log_text(), 20, "event=clock_jumped")


def mail_from_the_future_is_listed_and_retried():
    """A node that was started with a wrong clock has nothing to compare it with."""
    shim = harness.find_binary("ops/chaos/fault_shim.so")
    with sink_module.Sink(sink_module.SinkOptions(defer_tries=2)) as sink, \
            chaos_world.Node(harness.NodeOptions(routes={"*": f"[127.0.0.1]:{sink.port}"}, retry_waits=("1h",),
                                                 expiry="5d"), shim) as node:
        with jumped(node, 6):
            node.start()
            send(node, "future", 3)
            cases.wait_until(lambda: deferrals(node) == 3, 20, "the first attempts")
            node.terminate()
        node.start()
        cases.wait_until(lambda: deferrals(node) == 6, 20, "a retry without an operator")
        cases.expect_equal(len(listed(node)), 3, "listed messages")
        node.cli("queue", "retry", "--all")
        cases.wait_until(node.queue_empty, 20, lambda: node.cli("queue", "list").stdout)


if __name__ == "__main__":
    sys.exit(cases.main(__doc__, [(case.__name__.replace("_", " "), case) for case in (
        a_jump_of_one_node_changes_no_mail, a_single_node_warns_and_keeps_its_time,
        a_jump_of_most_nodes_ends_no_mail, postdated_mail_is_redelivered_and_retried,
        the_last_voter_of_a_cluster_detects_a_jump, mail_from_the_future_is_listed_and_retried)]))
