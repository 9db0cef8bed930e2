"""`holdfast stats` agrees with `holdfast events` on every node, also after a crash and a replacement."""

import collections
import contextlib
import json
import shutil
import smtplib
import sys
import threading

import cases
import cluster_world
import membership
import sink
from cases import expect, expect_equal, wait_until

SECONDS = 60
POLICY = 'keep_subjects: true streams { name: "news" }'
# A reply about one mailbox causes no backoff, whose deferrals would be counted too.
SINK = sink.SinkOptions(keep_content=False, defer_tries=1)


def send(node, recipient, fields=""):
    with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", SECONDS) as client:
        client.sendmail("shop@office.test", [recipient], f"From: shop@office.test\r\n{fields}\r\nHello\r\n")


@contextlib.contextmanager
def trickle(node):
    stop = threading.Event()

    def run():
        while not stop.wait(0.1):
            with contextlib.suppress(OSError):
                send(node, "anna@fine.test")

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


def from_events(node):
    counts = collections.Counter()
    lines = node.cli("--output", "json", "events", "--since", "1h", "--types", "accepted,delivered,deferred,bounced")
    for event in map(json.loads, lines.stdout.splitlines()):
        if not event.get("about"):
            counts.update((by, event.get(by, ""), event["type"]) for by in ("minute", "stream", "destination"))
    del counts["destination", "", "accepted"]
    return counts


def from_stats(node):
    counts = collections.Counter()
    rows = {by: node.cli_json("stats", "--by", by)["rows"] for by in ("stream", "destination")}
    rows["minute"] = node.cli_json("stats", "--since", "20m")["points"]
    for by, some in rows.items():
        for row in some:
            counts.update({(by, row.get("name", ""), kind): int(n) for kind, n in row.get("counts", {}).items()})
    return +counts


def wait_complete(node):
    def complete():
        total = node.cli_json("stats", "--since", "20m")["total"]
        return not total["incomplete"] and "queued" in total and total["counts"]["bounced"] == "12"

    wait_until(complete, SECONDS, lambda: node.cli("stats", "--since", "20m").stdout, poll=0.5)


def all_agree(world):
    wait_until(world.cluster.queue_empty, SECONDS, "the queue is empty")

    def final_events():
        """The history is written after the queue has changed."""
        counts = from_events(world.node(1))
        accepted, *ended = (counts["minute", "", kind] for kind in ("accepted", "delivered", "bounced"))
        return accepted <= sum(ended) and counts == from_stats(world.node(1)) and counts

    expected = wait_until(final_events, SECONDS,
                          lambda: f"{from_stats(world.node(1))} is {from_events(world.node(1))}", poll=0.5)
    for node in world.cluster.running():
        wait_complete(node)
        wait_until(lambda: from_stats(node) == expected, SECONDS, lambda: f"{from_stats(node)} is {expected}", poll=0.5)

        def overview_agrees():
            overview = node.cli_json("overview")
            return sum(overview["day"]["accepted"]) == expected["minute", "", "accepted"] and \
                {"kind": "DESTINATION", "name": "stale.test"} in [one["target"] for one in overview["concerns"]]

        wait_until(overview_agrees, SECONDS, lambda: node.cli("overview").stdout, poll=0.5)
    return f"{expected['minute', '', 'accepted']} messages"


def counts_each_outcome(world):
    for number in range(12):
        node = world.node(1 + number % 3)
        send(node, f"reject{number}@stale.test")
        send(node, f"defer{number}@fine.test", "X-Holdfast-Stream: news\r\n")
    result = all_agree(world)
    rows = [line.split() for line in world.node(2).cli("stats", "--by", "stream", "--since", "7d").stdout.splitlines()]
    expect(["news", "12", "12", "12", "0", "0"] in rows, f"{rows}")
    expect("kept for 30 days" in world.node(2).cli("stats", "--since", "90d").stderr, "no note on a long period")
    expect_equal([one["console_url"] for one in world.node(2).cli_json("overview")["nodes"]],
                 [f"http://127.0.0.1:{node.http_port}/" for node in world.cluster.nodes], "consoles")
    return result


def survives_a_crash(world):
    node = world.node(2)
    with trickle(world.node(1)):
        node.kill()
        # Now only its peers know the past.
        shutil.rmtree(node.data / "history")
        node.start()
        wait_complete(node)
    return all_agree(world)


def survives_a_replacement(world):
    counts_each_outcome(world)
    with trickle(world.node(1)):
        world.node(3).kill()
        wait_complete(membership.join(world, world.node(1), 4, "--replaces", "3"))
    return all_agree(world)


def lists_the_oldest_first(world):
    world.sink.refuse("stuck.test", "451 4.7.1 later")
    nodes = world.cluster.running()
    sent = [(f"user{number}@stuck.test", f"Order {number}") for number in range(24)]
    for number, (recipient, subject) in enumerate(sent):
        send(nodes[number % len(nodes)], recipient, f"Subject: {subject}\r\n")
    listed = nodes[0].cli_json("queue", "list", "--limit", "20")["messages"]
    expect(len({one["group"] for one in listed}) > 1, "all mail is in one group")
    expect_equal([(one.get("recipient"), one.get("subject")) for one in listed], sent[:20], "the list")


def counts_rejected_mail_by_reason(world):
    for node in world.cluster.nodes:
        with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", SECONDS, ("127.0.0.9", 0)) as client:
            client.ehlo()
            # Protocol errors refuse no mail.
            replies = [client.docmd(line)[0] for line in (
                "NONSENSE", "DATA", "MAIL FROM:<a@far.test> SIZE=99999999999", "MAIL FROM:<a@far.test>",
                "RCPT TO:<a@other.test>", "RCPT TO:<b@other.test>", "RCPT TO:<all@shop.test>")]
            expect_equal(replies, [500, 503, 552, 250, 550, 550, 450], "replies")
        with contextlib.suppress(smtplib.SMTPRecipientsRefused):
            send(node, "old@shop.test")

    def by_reason(node):
        stats = node.cli_json("stats", "--since", "20m")
        rows = {row["reason"]: (int(row["count"]), int(row["temporary"])) for row in stats["rejections"]}
        expect_equal(sum(int(point.get("rejected", 0)) for point in stats["points"]),
                     sum(count for count, _ in rows.values()), "the sum of the minutes")
        return rows, stats["rejections_incomplete"]

    def expected(nodes):
        return {"relay_denied": (2 * nodes, 0), "too_large": (nodes, 0), "inbound_check": (nodes, nodes),
                "rule": (nodes, 0)}, nodes < 3

    for node in world.cluster.nodes:
        expect_equal(by_reason(node), expected(3), "rejections")
        expect_equal(node.metric('holdfast_refused_total{reason="not_allowed"}'), 4, "the metric")
    for options in ((), ("--by", "reason", "--since", "7d")):
        rows = [line.split() for line in world.node(1).cli("stats", *options).stdout.splitlines()]
        expect(["relay_denied", "6", "0", "Relaying", "denied"] in rows and ["(total)", "15", "3"] in rows, f"{rows}")
    world.node(2).terminate()
    expect_equal(by_reason(world.node(1)), expected(2), "without a node")
    expect("are missing: it does not answer" in world.node(1).cli("stats").stderr, "no note on the missing node")
    world.node(2).start()
    wait_until(lambda: by_reason(world.node(1)) == expected(3), SECONDS, lambda: f"{by_reason(world.node(1))}")


def main():
    counter = cases.from_arguments(__doc__)
    with cluster_world.started(counter, SINK, policy_extra=POLICY) as world, counter.story():
        counter.run("every node counts each outcome", counts_each_outcome, world)
        counter.run("a crashed node copies what it has lost", survives_a_crash, world)
    counter.run("a new node has the same figures and warnings", lambda: cluster_world.on_own_cluster(
        survives_a_replacement, sink_options=SINK, policy_extra=POLICY))
    counter.run("rejected mail is counted by reason, also after a restart", lambda: cluster_world.on_own_cluster(
        counts_rejected_mail_by_reason, listener_extra="roles: MX",
        policy_extra='relay_domains { domain: "shop.test" } trusted_networks: "127.0.0.1/32" '
                     'rules { name: "old" recipients: "old@shop.test" reject: true } '
                     'inbound_checks { name: "list" recipients: "all@shop.test" action: DEFER }'))
    counter.run("the queue is listed oldest first, with subjects", lambda: cluster_world.on_own_cluster(
        lists_the_oldest_first, policy_extra="keep_subjects: true", steady_leaders=True))
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
