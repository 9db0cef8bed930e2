"""The diagnostic commands work on every node, whichever leads: why mail waits, how it would be routed, what a message
contains, and who changed what.

  ops/dev run tests/e2e/admin/diagnostics.py [--only NAME]
"""

import base64
import getpass
import os
import re
import sys

import cases
import cluster as cluster_module
import harness
import plain_mail
import sink as sink_module
import smtp_client
import talk
from cases import expect, expect_equal, wait_until

SECONDS = 60
# Nobody listens there.
DEAD_END = f"[127.0.0.1]:{harness.free_port()}"


def send(node, identity, recipient="user@one.test", size=3000):
    """The queue id, and what was sent."""
    with talk.Talk(node.smtp_port) as session:
        expect(session.begin("sender@back.test", recipient).startswith("354"), "no 354")
        content = smtp_client.make_message(identity, "sender@back.test", recipient, size)
        session.write(smtp_client.stuff(content))
        reply = session.say(".")
        expect(reply.startswith("250"), f"not accepted: {reply}")
        session.say("QUIT")
    identities = [entry["queue_id"] for entry in node.cli_json("queue", "list", "--limit", "0")["messages"]
                  if entry["queue_id"] in reply]
    expect_equal(len(identities), 1, f"the queue id in {reply!r}")
    return identities[0], content


def lines(node, *options):
    return node.cli_json("audit", "list", *options).get("lines", [])


def content_and_audit_on_every_node() -> None:
    options = harness.NodeOptions(routes={"*": DEAD_END}, retry_waits=("1h",))
    with cluster_module.Cluster(3, options) as cluster:
        cluster.start()
        identity, content = send(cluster.nodes[0], "shown", size=700_000)
        for node in cluster.nodes:
            whole = base64.b64decode(node.cli_json("queue", "cat", identity, "--body")["content"])
            expect(whole.endswith(content) and whole.startswith(b"Received: "), f"{len(whole)}, {len(content)} bytes")
            header = node.cli_json("queue", "cat", identity, "--reason", "a complaint")
            expect_equal(base64.b64decode(header["content"]), whole[:whole.index(b"\r\n\r\n") + 4], "the header")
            expect("Message-ID" in [field["name"] for field in header["fields"]], f"{header['fields']}")
        first, second, third = cluster.nodes
        looks = lines(second, "--verb", "queue cat")
        expect_equal(len(looks), 6, f"a line for each look: {looks}")
        expect_equal((looks[0]["uid"], looks[0]["uid_name"]), (os.getuid(), getpass.getuser()), "who the kernel says")
        for number in range(12):
            send(first, f"many{number}", f"user{number}@two.test", 200)
        said = second.cli("queue", "hold", "--destination", "two.test", "--reason", "spam run")
        expect("held 12 messages (12 recipients)" in said.stdout and "by a quorum" in said.stderr, f"{said}")
        again = third.cli("queue", "hold", "--destination", "two.test", "--reason", "spam run").stdout
        expect("held 0 messages" in again, again)
        for node in cluster.nodes:
            held = lines(node, "--since", "1h", "--verb", "queue hold")
            expect_equal([(line["detail"], line["reason"]) for line in held],
                         [("--destination two.test: 12 messages, 12 recipients", "spam run")], "one line")
        first.cli("destination", "pause", "three.test", "--for", "1h", "--reason", "moves")
        verbs = [line["verb"] for line in lines(third)]
        expect_equal(verbs[-1], "destination pause", f"the newest at the end: {verbs}")
        expect_equal(lines(third, "--actor", "nobody-at-all"), [], "lines of somebody else")
        cluster.transfer(5, 2)
        third.cli("node", "drain")
        third.cli("node", "undrain")
        expect_equal([(line["verb"], line["detail"]) for line in lines(first)[-3:]],
                     [("cluster transfer", "group 5 to node 2"), ("node drain", "node 3"), ("node undrain", "node 3")],
                     "verbs on nodes")
        for node in cluster.nodes:
            wait_until(lambda node=node: "verb=\"destination pause\"" in node.log_text(), SECONDS, "an event on each")


def answer_lost_and_asked_again() -> None:
    """The call gives up before its answer comes; what was done has one line, however often it is asked for."""
    options = harness.NodeOptions(routes={"*": DEAD_END}, retry_waits=("1h",))
    with harness.Node(options) as node:
        node.start()
        for number in range(20):
            send(node, f"lost{number}", size=200)
        hold = ("queue", "hold", "--all", "--reason", "asked again")
        for timeout in ("0.02", "0.05", "10"):
            node.cli("--timeout", timeout, *hold, check=False)
        wait_until(lambda: node.queue()["held_messages"] == 20, SECONDS, "all are held")
        held = [line["detail"] for line in lines(node, "--verb", "queue hold")]
        expect(sum(int(count) for count in re.findall(r"(\d+) message", " ".join(held))) >= 20, f"{held}")
        node.cli(*hold)
        expect_equal([line["detail"] for line in lines(node, "--verb", "queue hold")], held, "asked once more")


def explained(node, *question):
    """Topic -> text with its advice."""
    answer = node.cli_json(*question)
    parts = answer.get("destinations", [answer])
    return {line["topic"]: f"{line['text']} | {line['advice']}" for part in parts for line in part["lines"]}


def expect_line(node, question, topic, *words):
    found = {}

    def said():
        found.update(explained(node, *question))
        return all(word in found.get(topic, "") for word in words)

    wait_until(said, SECONDS, lambda: f"{topic}: {words} in {found}")


def each_reason_for_waiting() -> None:
    policy = "\n".join([
        'routes { destination: "away.test" next_hop: "%s" }' % DEAD_END,
        'suppressions { address: "gone@one.test" reason: "asked to" }',
        'destinations { destination: "rate.test" message_rate: "1/1h" }',
        'destinations { destination: "full.test" connections_max: 1 }'])
    with sink_module.Sink() as sink:
        options = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{sink.port}"}, retry_waits=("30m",),
                                      policy_extra=policy, node_extra='hostname: "relay.test"')
        with harness.Node(options) as node:
            node.start()
            found = explained(node, "explain", "jane@one.test", "--from", "news@shop.test")
            for topic, words in (("route", "policy 1, line "), ("hosts", f"127.0.0.1:{sink.port}"), ("TLS", "offers"),
                                 ("from", "127.0.0.1 as relay.test"), ("DKIM", "shop.test has no active DKIM key"),
                                 ("limits", "one.test: 0 of 20 connections"), ("now", "attempted at once")):
                expect(words in found.get(topic, ""), f"{topic}: {words!r} in {found}")
            expect_line(node, ("explain", "gone@one.test"), "suppressed", "the recipient is suppressed: asked to")
            tried = node.cli("explain", "one.test", "--try").stdout
            expect("connected to" in tried and not sink.records(), tried)

            sink.refuse("google.test", "421 4.7.28 an unusual rate of unsolicited mail. a1b2 - gsmtp")
            slowed, _ = send(node, "slowed", "user@google.test")
            expect_line(node, ("queue", "why", slowed), "last answer", "Google rate-limits us", "send less")
            expect_line(node, ("queue", "why", slowed), "now", "attempt ", " at 20",
                        f"`holdfast queue retry {slowed}` would reset")

            away, _ = send(node, "away", "user@away.test")
            expect_line(node, ("queue", "why", away), "last answer", "refused")
            for number in range(3):  # Several in a row that reach nobody, and the place rests.
                send(node, f"away{number}", "user@away.test")
            expect_line(node, ("queue", "why", away), "waits", "waits for ", "until", "refused", "--test-route")
            expect_line(node, ("queue", "why", away), "now", f"queue retry {away}` to retry it now")

            node.cli("queue", "hold", slowed, "--reason", "look first")
            expect_line(node, ("queue", "why", slowed), "now", "held: look first", f"queue release {slowed}")

            node.cli("destination", "pause", "paused.test", "--for", "1h", "--reason", "their disk is full")
            paused, _ = send(node, "paused", "user@paused.test")
            expect_line(node, ("queue", "why", paused), "waits", "the end of the pause of paused.test until",
                        "their disk is full", "destination resume")

            for number in range(3):
                plain_mail.send(node, "user@rate.test", f"rate{number}")
            expect_line(node, ("explain", "user@rate.test"), "waits", "rate limit of rate.test until", "message_rate")

            sink.hold("relay.test")
            send(node, "first", "user@full.test")
            second, _ = send(node, "second", "user@full.test")
            expect_line(node, ("queue", "why", second), "waits", "the connection limit of full.test", "connections_max")
            sink.let_go("relay.test")


def a_throttled_sender() -> None:
    """The receiver is reachable, and accepts other mail."""
    with sink_module.Sink() as sink:
        with harness.Node(harness.NodeOptions(routes={"*": f"[127.0.0.1]:{sink.port}"}, retry_waits=("30m",))) as node:
            node.start()
            sink.refuse("one.test", "421 4.7.28 an unusual rate of unsolicited mail. a1b2 - gsmtp", "back.test")
            for number in range(8):
                slowed, _ = send(node, f"slowed{number}", f"user{number}@one.test")
            expect_line(node, ("queue", "why", slowed), "waits", "waits for next hop", "the limit adapts")
            wait_until(lambda: "4.7.28" in node.cli("queue", "summary").stdout, SECONDS, "the reason in the summary")


def any_node_may_be_asked_why() -> None:
    """Limits and silent hosts are known to the leader of the message's group alone."""
    options = harness.NodeOptions(routes={"*": DEAD_END}, retry_waits=("1h",))
    with cluster_module.Cluster(3, options) as cluster:
        cluster.start()
        identity, _ = send(cluster.nodes[0], "why")
        group = next(entry["group"] for entry in cluster.nodes[0].cli_json("queue", "list")["messages"])
        leader = next(int(one["leader_node_id"]) for one in cluster.status()["groups"] if one["group"] == group)
        for node in cluster.nodes:
            expect_line(node, ("queue", "why", identity), "last answer", "refused")
            answer = node.cli_json("queue", "why", identity)["destinations"][0]
            expect_equal(int(answer["node_id"]), leader, "who answers")


def without_a_majority() -> None:
    options = harness.NodeOptions(routes={"*": DEAD_END}, retry_waits=("1h",))
    with cluster_module.Cluster(3, options) as cluster:
        cluster.start()
        wait_until(cluster.all_led, SECONDS, "each group has a leader")
        first = cluster.nodes[0]
        cluster.nodes[2].kill()

        def missing(*words):
            said = first.cli("destination", "pause", "one.test", "--for", "1h", "--reason", "x", check=False)
            return all(word in said.stderr for word in words)

        wait_until(lambda: missing("by a quorum; node 3 (", ") is unreachable and will catch up"), SECONDS,
                   "who lacks it")
        cluster.nodes[1].kill()
        wait_until(lambda: missing("no quorum: 1 of 3 nodes is reachable", "lost-majority"), SECONDS, "advice")


CASES = (
    ("each reason for waiting has its sentence", each_reason_for_waiting),
    ("a throttled sender is not told to test the route", a_throttled_sender),
    ("an answer is lost, and it is asked again", answer_lost_and_asked_again),
    ("content and audit on every node", content_and_audit_on_every_node),
    ("any node may be asked why", any_node_may_be_asked_why),
    ("without a majority it says what to do", without_a_majority),
)

if __name__ == "__main__":
    sys.exit(cases.main(__doc__, CASES))
