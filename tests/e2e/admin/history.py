"""What became of mail: every node knows it of all mail, also after it has left, and after the node was replaced. A
program that follows the events loses none over the deaths of leaders.

  ops/dev run tests/e2e/admin/history.py [--only NAME]
"""

import json
import shutil
import sys

import cases
import cluster as cluster_module
import cluster_world
import harness
import membership
import plain_mail
import sink as sink_module
from cases import expect, expect_equal, wait_until

SECONDS = 60


def trace(node, *criteria):
    """{queue id: events} of all pages."""
    found, page = {}, ()
    while True:
        answer = node.cli_json("trace", *criteria, "--rows", "500", *page)
        for message in answer["messages"]:
            found[message["queue_id"]] = message["events"]
        if not answer["next_page_token"]:
            return found, answer
        page = ("--page", answer["next_page_token"])


def all_mail(node):
    return trace(node, "--client", "127.0.0.1")[0]


def whole(node):
    """Nothing is missing at the node any more."""
    return not node.cli_json("trace", "--client", "127.0.0.1")["missing"]


def left(world):
    """A message that has left is found by all that people know of it, on each node."""
    sent = plain_mail.send(world.node(1), "jane@big.test", "left")
    queue_id = sent.split()[-1]
    refused = plain_mail.send(world.node(1), "rejected@big.test", "refused").split()[-1]
    wait_until(world.cluster.queue_empty, SECONDS, "the queue is empty")
    for node in world.cluster.nodes:
        for criteria in ((queue_id.lower(),), ("--to", "Jane <JANE@big.test>"),
                         ("--to", "jane@big.test", "--since", "1h")):
            found = trace(node, *criteria)[0]
            expect_equal([event["type"] for event in found.get(queue_id, [])], ["accepted", "delivered"], f"{criteria}")
        said = node.cli("trace", queue_id).stdout
        expect("client 127.0.0.1:" in said and "node 1" in said and "sent from 127.0.0.1" in said, said)
        events = trace(node, refused)[0][refused]
        bounced = [event for event in events if event["type"] == "bounced"]
        expect_equal([event["bounce_class"] for event in bounced], ["unknown_user"], "why it came back")
        expect(any(event["about"] == refused for event in events), f"the notice about it: {events}")
        nothing = node.cli("trace", "--to", "nobody@big.test")
        expect("no matching message was found" in nothing.stdout, nothing.stdout)
        bounces = {event["queue_id"] for event in events if event["about"] == refused}
        for criteria, expected in ((("--recipient", "@BIG.test"), {queue_id, refused}), (("--sender", "<>"), bounces),
                                   (("--client", "127.0.0.0/8", "--from", "@back.test"), {queue_id, refused}),
                                   (("--client", "10.0.0.0/8"), set())):
            expect_equal(set(trace(node, *criteria)[0]), expected, f"{criteria}")
    gone = world.node(2).cli("queue", "show", queue_id, check=False)
    expect(f"holdfast trace {queue_id}" in gone.stderr, gone.stderr)
    complaint = world.node(1).directory / "complaint.eml"
    content = next(record.content for record in world.sink.records() if b"jane@big.test" in record.content)
    complaint.write_bytes(b"Message-ID: <angry@big.test>\nSubject: Fwd\n\n" + content.replace(b"\r\n", b"\n> "))
    said = world.node(3).cli("trace", "--headers", str(complaint)).stdout
    expect(queue_id in said and "delivered" in said, said)
    line = next(line for line in world.node(1).log_text().splitlines()
                if "event=accepted" in line and queue_id in line)
    expect("from_address=" in line and "listener=127.0.0.1:" in line and "ehlo=" in line, line)


def replaced(world):
    """A node in the place of a dead one answers as the others do."""
    loads = cluster_world.Loads("before", world.cluster.running(), messages_max=100)
    loads.wait_for(100)
    loads.stop()
    wait_until(world.cluster.queue_empty, SECONDS, "the queue is empty")
    world.node(3).kill()
    node = membership.join(world, world.node(1), 4, "--replaces", "3")
    wait_until(lambda: whole(node), SECONDS, lambda: f"gaps are filled:\n{node.log_tail()}")
    expected = all_mail(world.node(1))
    expect(len(expected) >= 300, f"only {len(expected)} messages")
    expect_equal(all_mail(node), expected, "what the new node knows")
    # A store that somebody deleted comes back in the same way.
    node.kill()
    shutil.rmtree(node.data / "history")
    node.start()
    wait_until(lambda: whole(node), SECONDS, lambda: f"gaps are filled:\n{node.log_tail()}")
    expect_equal(all_mail(node), expected, "what it knows after its history was deleted")
    return f"{len(expected)} messages"


class Consumer:
    """Takes events from whoever is there, and goes on behind the last one that it has."""

    def __init__(self, node):
        first = node.cli("--output", "json", "events", "--since", "1h").stdout.splitlines()
        self.cursor = json.loads(first[-1])["cursor"]
        self.ids = set()

    def take(self, node):
        said = node.cli("--output", "json", "events", "--types", "delivered,bounced", "--after", self.cursor,
                        check=False)
        events = [json.loads(line) for line in said.stdout.splitlines()]
        for event in events:
            expect(event["type"] != "missing", f"something is missing: {event}")
            if event["sender"]:  # Notices have no client, by which trace is asked for the others.
                self.ids.add(event["id"])
            self.cursor = event["cursor"]
        return len(events)


def followed(world):
    """Leaders die three times while a program follows, each time at another node; its events are those of trace."""
    nodes = world.cluster.running()
    plain_mail.send(nodes[0], "first@big.test", "first")
    before = set(wait_until(lambda: all_mail(nodes[0]), SECONDS, "the first event"))
    consumer = Consumer(nodes[0])
    loads = cluster_world.Loads("follow", nodes)
    for place, node in enumerate(nodes):
        loads.wait_for(20)
        consumer.take(node)
        node.kill()
        consumer.take(nodes[place - 1])
        node.start()
    loads.wait_for(20)
    loads.stop()
    wait_until(world.cluster.queue_empty, SECONDS, "the queue is empty")
    for node in nodes:
        wait_until(lambda node=node: whole(node), SECONDS, lambda node=node: f"gaps are filled:\n{node.log_tail()}")
        while consumer.take(node):
            pass
        expected = {event["id"] for queue_id, events in all_mail(node).items() if queue_id not in before
                    for event in events if event["type"] in ("delivered", "bounced")}
        expect_equal(consumer.ids ^ expected, set(), f"events that only one of both has, of {len(expected)}")
    return f"{len(consumer.ids)} events"


def main():
    counter = cases.from_arguments(__doc__)
    with sink_module.Sink() as sink:
        options = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{sink.port}"}, steady_leaders=False)
        with cluster_module.Cluster(3, options) as cluster, counter.story():
            cluster.start()
            wait_until(cluster.all_led, SECONDS, "each group has a leader")
            world = cluster_world.World(cluster, sink)
            counter.run("a message that has left is known on every node", left, world)
            counter.run("a node that was replaced answers as the others do", replaced, world)
    counter.run("a consumer loses nothing when leaders die", cluster_world.on_own_cluster, followed)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
