"""Nothing is attempted at a paused destination before the end: not mail that comes later, not by another node, not
after restarts. And then all of it goes.

  ops/dev run tests/e2e/outbound/pauses.py [--only NAME]
"""

import contextlib
import sys
import time

import cases
import cluster as cluster_module
import harness
import plain_mail
import sink as sink_module
from cases import expect, wait_until

SECONDS = 60
PAUSED, FREE = "one.test", "two.test"
SHOP = "shop.test"  # A sender's domain that is paused for itself.


def options_for(sink, **more):
    return harness.NodeOptions(**{"routes": {"*": f"[127.0.0.1]:{sink.port}"}, **more})


def arrived(sink, identities):
    """Waits for all of them."""
    wait_until(lambda: all(plain_mail.copies_of(sink, one) for one in identities), SECONDS,
               lambda: f"arrived: {[one for one in identities if not plain_mail.copies_of(sink, one)]}")


def expect_none(sink, identities):
    early = [one for one in identities if plain_mail.copies_of(sink, one)]
    expect(not early, f"sent in spite of the pause: {early}")


def send_to_all(cluster, sink, mark):
    """To each running node messages that wait, for their destination or their sender, and one that does not; returns
    those that wait, once the others are there: by then the schedulers have looked at all."""
    waiting, free = [], []
    for number, node in enumerate(cluster.running(), 1):
        for domain, sender, identities in ((PAUSED, "back.test", waiting), (FREE, SHOP, waiting),
                                           (FREE, "back.test", free)):
            identities.append(f"{mark}{number}{domain[:3]}{sender[:4]}")
            plain_mail.send(node, f"user@{domain}", identities[-1], f"news@{sender}")
    arrived(sink, free)
    return waiting


def held_by_all_nodes() -> None:
    with sink_module.Sink() as sink, cluster_module.Cluster(3, options_for(sink)) as cluster:
        cluster.start()
        first = cluster.nodes[0]
        wait_until(cluster.all_led, SECONDS, "each group has a leader")
        said = first.cli("destination", "pause", PAUSED, "--for", "1h", "--reason", "asked their postmaster").stdout
        expect(f"{PAUSED} is paused until " in said, said)
        said = first.cli("destination", "pause", "--sender", f"@{SHOP}", "--for", "1h", "--reason", "no SPF").stdout
        expect(f"mail from @{SHOP} is paused until " in said, said)
        for node in cluster.nodes:
            wait_until(lambda node=node: "\nholdfast_pauses 2" in node.http("/metrics")[1], SECONDS, "known to all")
        waiting = send_to_all(cluster, sink, "before")
        for node in cluster.nodes:
            said = node.cli("queue", "summary").stdout
            expect("asked their postmaster" in said and "no SPF" in said, said)
        cluster.nodes[1].kill()
        wait_until(lambda: cluster.led(first).get(2, 0) == 0 and cluster.all_led(first), SECONDS, "others lead")
        waiting += send_to_all(cluster, sink, "killed")
        expect_none(sink, waiting)
        for node in (first, cluster.nodes[2]):
            node.kill()
        cluster.start()
        waiting += send_to_all(cluster, sink, "again")
        first.cli("queue", "retry", "--all")
        waiting += send_to_all(cluster, sink, "asked")
        expect_none(sink, waiting)
        cluster.nodes[2].cli("destination", "resume", PAUSED)
        arrived(sink, [one for one in waiting if one.endswith("back")])
        expect_none(sink, [one for one in waiting if one.endswith("shop")])
        first.cli("destination", "resume", "--sender", f"@{SHOP}")
        arrived(sink, waiting)


def shown_where_people_look() -> None:
    with sink_module.Sink() as sink, harness.Node(options_for(sink)) as node:
        node.start()
        node.cli("destination", "pause", PAUSED, "--for", "90m", "--reason", "their disk is full")
        plain_mail.send(node, f"user@{PAUSED}", "shown")
        for verb in (("queue", "list"), ("queue", "summary"), ("destination", "list"), ("status",)):
            said = node.cli(*verb).stdout
            expect("their disk is full" in said, f"{verb}: {said}")
        identity = node.cli_json("queue", "list")["messages"][0]["queue_id"]
        said = node.cli("queue", "show", identity).stdout
        expect("their disk is full" in said, said)
        said = node.cli("queue", "why", identity).stdout
        expect("destination resume" in said and "queue retry" not in said, f"a retry ends no pause: {said}")
        again = node.cli("destination", "resume", FREE, check=False)
        expect(again.returncode != 0 and "is not paused" in again.stderr, f"{again}")
        for wrong in (("--for", "0s"), ("--for", "4 h"), ("--for", "31d")):
            refused = node.cli("destination", "pause", FREE, *wrong, "--reason", "x", check=False)
            expect(refused.returncode != 0 and "expected 1s to 30d" in refused.stderr, f"{wrong}: {refused}")
        expect(node.cli("destination", "pause", FREE, "--reason", "x", check=False).returncode != 0, "without an end")


def one_sender() -> None:
    """To one destination, alone or all that it sends; and everything."""
    with sink_module.Sink() as sink, harness.Node(options_for(sink)) as node:
        node.start()
        lifted = ("--for", "1h", "--reason", "they have no SPF")
        node.cli("destination", "pause", PAUSED, "--sender", f"News@{SHOP.upper()}", *lifted)
        for sender, domain in ((f"news@{SHOP}", PAUSED), (f"news@{SHOP}", FREE), (f"other@{SHOP}", PAUSED)):
            plain_mail.send(node, f"user@{domain}", f"{sender[:4]}{domain[:3]}", sender)
        arrived(sink, ["newstwo", "otheone"])
        expect_none(sink, ["newsone"])
        for verb in (("queue", "list"), ("queue", "summary"), ("destination", "list"), ("status",)):
            said = node.cli(*verb).stdout
            expect(f"sender news@{SHOP} at {PAUSED}" in said and "no SPF" in said, f"{verb}: {said}")
        wrong = node.cli("destination", "pause", "--sender", "shop", *lifted, check=False)
        expect(wrong.returncode != 0 and "invalid sender `shop`" in wrong.stderr, f"{wrong}")
        node.cli("destination", "pause", "--all", *lifted)
        node.cli("destination", "resume", PAUSED, "--sender", f"news@{SHOP}")
        plain_mail.send(node, f"user@{FREE}", "all")
        expect(node.cli("queue", "list").stdout.count("the end of the pause of") == 2, "the list: that all waits")
        expect_none(sink, ["newsone", "all"])
        node.cli("destination", "resume", "--all")
        arrived(sink, ["newsone", "all"])


def ends_by_itself() -> None:
    with sink_module.Sink() as sink, harness.Node(options_for(sink)) as node:
        node.start()
        begun = time.monotonic()
        node.cli("destination", "pause", "*", "--for", "4s", "--reason", "a moment")
        plain_mail.send(node, f"user@{PAUSED}", "later")
        arrived(sink, ["later"])
        expect(time.monotonic() - begun >= 4, "sent before the end")


def next_hop() -> None:
    """Whatever destinations are reached through it."""
    with sink_module.Sink() as sink, sink_module.Sink(sink_module.SinkOptions(address="127.0.0.2")) as other:
        routes = {"*": f"[127.0.0.1]:{sink.port}", FREE: f"[127.0.0.2]:{other.port}",
                  "named.test": f"[localhost]:{sink.port}"}
        with harness.Node(options_for(sink, routes=routes)) as node:
            node.start()
            for next_hop, warns in (("[127.0.0.1]", False), ("misspelt.test", True)):
                said = node.cli("destination", "pause", "--next-hop", next_hop, "--for", "1h", "--reason", "it moves")
                expect(("warning: no route" in said.stderr) == warns, f"{said}")
            for domain in ("a.test", "b.test", "named.test", FREE):
                plain_mail.send(node, f"user@{domain}", domain)
            arrived(other, [FREE])
            wait_until(lambda: "is paused" in node.cli("queue", "list", "--to", "@named.test", "-o", "json").stdout,
                       SECONDS, "a name that has the paused address")
            expect_none(sink, ["a.test", "b.test", "named.test"])
            expect("next hop 127.0.0.1" in node.cli("queue", "list").stdout, "the list does not say why")
            node.cli("destination", "resume", "--next-hop", "127.0.0.1")
            arrived(sink, ["a.test", "b.test", "named.test"])


def time_stands_still() -> None:
    """Mail whose time would have been over during the pause is tried, and tried again."""
    dead_end = f"[127.0.0.1]:{harness.free_port()}"
    options = harness.NodeOptions(routes={"*": dead_end}, retry_waits=("1s",), expiry="6s")
    with harness.Node(options) as node:
        node.start()
        node.cli("destination", "pause", PAUSED, "--for", "8s", "--reason", "longer than the expiry")
        plain_mail.send(node, f"user@{PAUSED}", "patient")
        wait_until(lambda: "event=expired" in node.log_text(), SECONDS, node.log_tail)
        deferred = node.log_text().partition("event=expired")[0].count("event=deferred")
        expect(deferred >= 2, f"given up after {deferred} attempts")


def one_domain_is_refused() -> None:
    """It is not authenticated: its mail waits, and that of others arrives."""
    count = 400
    with sink_module.Sink() as sink, harness.Node(options_for(sink, retry_waits=("1h",))) as node:
        node.start()
        sink.refuse(PAUSED, "550 5.7.26 This mail is unauthenticated", SHOP)
        plain_mail.send_many(node, PAUSED, count, SHOP)
        wait_until(lambda: f"rejects all mail from @{SHOP}" in node.cli("status").stdout, SECONDS, "a pause")
        plain_mail.send_many(node, PAUSED, 50)
        wait_until(lambda: len(sink.account_parts()[0]) >= 50, SECONDS, "others' mail arrives")
        wait_until(lambda: int(node.cli_json("status")["sessions"].get("outbound", 0)) == 0, SECONDS, "nothing runs")
        # The others' mail may still be counted: its outcomes are committed after the receiver has it.
        left = len(node.cli_json("queue", "list", "--sender", f"@{SHOP}", "--limit", "0")["messages"])
        expect(count - 100 < left <= count, f"{left} of {count} wait")
        sink.refuse(PAUSED, None, SHOP)
        node.cli("destination", "resume", PAUSED)
        node.cli("queue", "retry", "--all")
        wait_until(node.queue_empty, SECONDS, lambda: f"all delivered: {node.queue()}")
        expect(len(sink.account_parts()[0]) >= left + 50, "fewer arrived than waited")


def refused_whatever_the_mail() -> None:
    """A receiver turns against us in the middle of a mailing: a route names it, so all the mail waits."""
    count = 600
    with sink_module.Sink() as sink, harness.Node(options_for(sink, retry_waits=("1h",))) as node:
        node.start()
        sink.refuse(PAUSED, "550 5.7.25 Your address has no PTR record")
        plain_mail.send_many(node, PAUSED, count)
        wait_until(lambda: "event=refused_everywhere" in node.log_text(), SECONDS, node.log_tail)
        wait_until(lambda: "no reverse name" in node.cli("status").stdout, SECONDS, "a pause")
        wait_until(lambda: int(node.cli_json("status")["sessions"].get("outbound", 0)) == 0, SECONDS, "nothing runs")
        left = node.queue()["recipients"]
        expect(left == count, f"{left} of {count} wait")
        sink.refuse(PAUSED, None)
        node.cli("destination", "resume", PAUSED)
        node.cli("queue", "retry", "--all")
        wait_until(node.queue_empty, SECONDS, lambda: f"all delivered: {node.queue()}")
        expect(len(sink.account_parts()[0]) >= left, "fewer arrived than waited")


@contextlib.contextmanager
def node_with_a_refused_sender():
    with sink_module.Sink() as sink, harness.Node(options_for(sink, retry_waits=("1h",))) as node:
        node.start()
        sink.refuse(PAUSED, "550 5.7.26 This mail is unauthenticated", SHOP)
        for number in range(12):
            plain_mail.send(node, f"user{number}@{PAUSED}", f"refused{number}", f"news@{SHOP}")
        wait_until(lambda: f"rejects all mail from @{SHOP}" in node.cli("status").stdout, SECONDS, "a pause")
        yield node


def automatic_pause_has_one_time() -> None:
    """That of the next trial, and not that at which the pause would lapse."""
    with node_with_a_refused_sender() as node:
        def times():
            rows = node.cli_json("destination", "list")["destinations"] + node.cli_json("queue", "summary")["rows"]
            delay = node.cli_json("explain", PAUSED, "--sender", f"news@{SHOP}")["delay"]
            return [row["waits_until"] for row in rows if "pause of sender" in row["waits_for"]] + [delay["until"]]
        wait_until(lambda: len(found := times()) == 4 and len(set(found)) == 1, SECONDS, lambda: f"alike: {times()}")
        said = node.cli("status").stdout
        expect("(automatic)" in said, said)


def explain_keeps_senders_apart() -> None:
    with node_with_a_refused_sender() as node:
        said = node.cli("explain", f"user0@{PAUSED}", "--sender", "anna@back.test").stdout
        expect("none from @back.test" in said and "unauthenticated" not in said, said)
        said = node.cli("explain", PAUSED, "--user", "billing").stdout
        expect("none from user billing" in said and "unauthenticated" not in said, said)
        for options in ((), ("--sender", f"other@{SHOP}")):
            said = node.cli("explain", PAUSED, *options).stdout
            expect(f"is for mail from news@{SHOP}" in said and "\nlast answer" in said, said)


CASES = (
    ("shown where people look", shown_where_people_look),
    ("one sender's mail waits, and all", one_sender),
    ("a pause ends by itself", ends_by_itself),
    ("a next hop is paused", next_hop),
    ("time stands still meanwhile", time_stands_still),
    ("refused whatever the mail: it waits", refused_whatever_the_mail),
    ("one sender's domain is refused: it waits alone", one_domain_is_refused),
    ("an automatic pause has the same time in all commands", automatic_pause_has_one_time),
    ("explain keeps senders apart", explain_keeps_senders_apart),
    ("held by all nodes, after a crash and after restarts", held_by_all_nodes),
)

if __name__ == "__main__":
    sys.exit(cases.main(__doc__, CASES))
