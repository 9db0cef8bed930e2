"""How mail ends without being delivered, and what is said about it: suppressed, expired, ended by people.

  ops/dev run tests/e2e/outbound/endings.py [PART OF A CASE'S NAME]
"""

import sys
import time
import typing

import cases
import cluster as cluster_module
import harness
import sink as sink_module
import smtp_client
import talk
from cases import expect, expect_equal, wait_until

SUPPRESSIONS = ('suppressions { address: "Left@Big.test" reason: "asked to be left alone" }\n'
                'suppressions { address: "@gone.test" reason: "the company is closed" }\n')


def send(node: harness.Node, recipients: typing.Sequence[str], identity: str, sender: str = "sender@back.test") -> str:
    """One message to all of them; its queue id."""
    with talk.Talk(node.smtp_port) as session:
        for line in ("EHLO client.test", f"MAIL FROM:<{sender}>", *(f"RCPT TO:<{one}>" for one in recipients)):
            reply = session.say(line)
            expect(reply.startswith("250"), f"{line}: {reply}")
        expect(session.say("DATA").startswith("354"), "no 354")
        session.write(smtp_client.stuff(smtp_client.make_message(identity, sender, recipients[0], 100)))
        reply = session.say(".")
        expect(reply.startswith("250"), f"not accepted: {reply}")
        session.say("QUIT")
    return next(word for word in reply.replace(",", " ").split() if len(word) == 16 and word.isalnum())


def recipients_of(node: harness.Node, identity: str) -> dict[str, dict[str, typing.Any]]:
    return {one["address"]: one for one in node.cli_json("queue", "show", identity)["recipients"]}


def wait_attempts(node: harness.Node, identity: str, count: int) -> None:
    wait_until(lambda: all(one["attempts"] >= count for one in recipients_of(node, identity).values()), 20,
               lambda: f"{count} attempts: {node.cli('queue', 'show', identity).stdout}")


def gone(node: harness.Node, identity: str) -> str:
    """What `queue show` says of a message that has left the queue; empty while it is there."""
    shown = node.cli("queue", "show", identity, check=False)
    return "" if shown.returncode == 0 else shown.stdout + shown.stderr


def notices_at(sink: sink_module.Sink) -> list[str]:
    return [record.content.decode("utf-8", "replace") for record in sink.records() if not record.sender]


def dead_end() -> str:
    return f"[127.0.0.1]:{harness.free_port()}"


def suppressed_by_one_node() -> None:
    """What is queued already, for an hour, and what comes later; the others of the same message go on."""
    with sink_module.Sink() as sink:
        routes = {"*": dead_end(), "back.test": f"[127.0.0.1]:{sink.port}"}
        with harness.Node(harness.NodeOptions(routes=routes, retry_waits=("1h",), expiry="2h")) as node:
            node.start()
            mixed = send(node, ["left@big.test", "stays@big.test"], "mixed")
            whole = send(node, ["any@gone.test"], "whole")
            for identity in (mixed, whole):
                wait_attempts(node, identity, 1)
            node.apply_policy(policy_extra=SUPPRESSIONS)
            wait_until(lambda: recipients_of(node, mixed)["left@big.test"]["outcome"] == "suppressed", 20,
                       lambda: f"suppressed: {node.cli('queue', 'show', mixed).stdout}")
            shown = recipients_of(node, mixed)
            expect_equal(shown["left@big.test"]["last_status"], "Suppressed by policy: asked to be left alone", "why")
            expect_equal(shown["stays@big.test"]["outcome"], "open", "the other one")
            expect("refused" in shown["stays@big.test"]["last_status"].lower(), "keeps its own answer")
            why = wait_until(lambda: gone(node, whole), 20, "all of the other message is suppressed")
            expect("any@gone.test" in why and "the company is closed" in why, f"what is said of it: {why}")

            node.apply_policy(policy_extra=SUPPRESSIONS, routes={"*": f"[127.0.0.1]:{sink.port}"})
            later = send(node, ['"left"@BIG.test', "new@big.test"], "later")
            node.cli("queue", "retry", "--all", check=False)
            wait_until(node.queue_empty, 20, lambda: f"queue empty: {node.queue()}")
            taken = sorted(copy.recipient for copy in sink.account_parts()[0])
            expect_equal(taken, ["new@big.test", "stays@big.test"], "recipients whose mail was sent")
            expect_equal(notices_at(sink), [], "notices")
            expect("asked to be left alone" in gone(node, later), "new mail is recorded alike")
            lines = [line for line in node.log_text().splitlines() if " event=suppressed " in line]
            expect_equal(len(lines), 3, "lines in the log")
            expect(all("Suppressed by policy: " in line for line in lines), f"with the reason: {lines}")
            expect_equal(node.metric("holdfast_recipients_suppressed_total"), 3, "metric")


def suppressed_by_three_nodes() -> None:
    """Whichever node leads the message's group, and whichever is asked."""
    with sink_module.Sink() as sink:
        options = harness.NodeOptions(routes={"*": dead_end()}, retry_waits=("1h",), expiry="2h")
        with cluster_module.Cluster(3, options) as cluster:
            cluster.start()
            queued = [send(node, ["any@gone.test", "user@other.test"], f"three-{number}-{place}")
                      for place, node in enumerate(cluster.nodes) for number in range(4)]
            cluster.nodes[1].apply_policy(policy_extra=SUPPRESSIONS)
            for place, identity in enumerate(queued):
                node = cluster.nodes[place % 3]
                wait_until(lambda node=node, identity=identity:
                           recipients_of(node, identity)["any@gone.test"]["outcome"] == "suppressed", 20,
                           lambda node=node, identity=identity: node.cli("queue", "show", identity).stdout)
            cluster.nodes[2].apply_policy(policy_extra=SUPPRESSIONS, routes={"*": f"[127.0.0.1]:{sink.port}"})
            cluster.nodes[0].cli("queue", "retry", "--all")
            wait_until(cluster.queue_empty, 20, "queue empty")
            taken = {copy.recipient for copy in sink.account_parts()[0]}
            expect_equal(taken, {"user@other.test"}, "recipients whose mail was sent")


def notices_to_the_suppressed() -> None:
    """A sender who is suppressed hears of no failure either."""
    with sink_module.Sink() as sink:
        options = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{sink.port}"}, policy_extra=SUPPRESSIONS)
        with harness.Node(options) as node:
            node.start()
            send(node, ["reject@one.test"], "refused", sender="left@big.test")
            wait_until(lambda: node.metric("holdfast_recipients_suppressed_total") == 1, 20, "a suppressed notice")
            wait_until(node.queue_empty, 20, "queue empty")
            expect_equal(notices_at(sink), [], "notices")


def expiry_follows_the_policy() -> None:
    """Mail that an outage has made too old is kept by a longer expiry, and returned by a shorter one."""
    with sink_module.Sink() as sink:
        routes = {"*": dead_end(), "back.test": f"[127.0.0.1]:{sink.port}"}
        with harness.Node(harness.NodeOptions(routes=routes, retry_waits=("1h",), expiry="5s")) as node:
            node.start()
            general, own = send(node, ["user@one.test"], "general"), send(node, ["user@own.test"], "own")
            sent = time.monotonic()
            for identity in (general, own):
                wait_attempts(node, identity, 1)
            longer = 'destinations { destination: "own.test" retry { expiry: "3h" } }\n'
            node.apply_policy(expiry="2h", policy_extra=longer)
            for identity, hours in ((general, 2), (own, 3)):
                shown = node.cli_json("queue", "show", identity)
                expect_equal(hours_between(shown["message"]["accepted"], shown["expires"]), hours, "hours to expiry")
            wait_until(lambda: time.monotonic() > sent + 5, 20, "the former expiry has passed")
            node.cli("queue", "retry", "--all")
            for identity in (general, own):
                wait_attempts(node, identity, 2)
            expect_equal({identity: one["outcome"] for identity in (general, own)
                          for one in recipients_of(node, identity).values()}, {general: "open", own: "open"}, "waiting")
            node.apply_policy(expiry="5s", policy_extra=longer)
            node.cli("queue", "retry", "--all")
            notice = wait_until(lambda: notices_at(sink), 20, "a notice")[0]
            expect("<user@one.test>" in notice and "without success" in notice, f"notice:\n{notice}")
            wait_attempts(node, own, 3)
            expect_equal(len(notices_at(sink)), 1, "notices: the destination's own expiry holds for the other one")


def hours_between(begin: str, end: str) -> float:
    def seconds(text: str) -> float:
        return time.mktime(time.strptime(text[:19], "%Y-%m-%dT%H:%M:%S"))
    return round((seconds(end) - seconds(begin)) / 3600, 2)


def a_postmaster_ends_it() -> None:
    with sink_module.Sink() as sink:
        routes = {"*": dead_end(), "back.test": f"[127.0.0.1]:{sink.port}"}
        with harness.Node(harness.NodeOptions(routes=routes, retry_waits=("1h",), expiry="2h",
                                              policy_extra='mail_name: "relay.test"\n')) as node:
            node.start()
            identity = send(node, ["user@one.test"], "ended")
            wait_attempts(node, identity, 1)
            node.cli("queue", "bounce", identity, "--reason", "that branch has closed")
            notice = " ".join(wait_until(lambda: notices_at(sink), 20, "a notice")[0].split())
            expect("the postmaster of relay.test cancelled its delivery" in notice, f"who ended it:\n{notice}")
            expect("Diagnostic-Code: x-holdfast; Cancelled by the postmaster: that branch has closed" in notice, "why")
            expect("refused" not in notice, f"the destination has refused nothing:\n{notice}")
            expect("that branch has closed" in gone(node, identity), "and the queue remembers it")


def running_is_not_in_doubt() -> None:
    """An attempt past its dot runs, until its node dies."""
    with sink_module.Sink(sink_module.SinkOptions(late_seconds=60)) as sink:
        options = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{sink.port}"}, in_doubt_wait="1h")
        with harness.Node(options) as node:
            node.start()
            identity = send(node, ["late@one.test"], "late")
            wait_until(sink.open_dots, 20, "an attempt past its dot")
            message = node.cli_json("queue", "show", identity)["message"]
            expect_equal((message["state"], message["state_reason"]), ("ACTIVE", "node 1 is sending it"), "state")
            expect_equal(node.cli_json("queue", "list", "--state", "in-doubt").get("messages", []), [], "in doubt")
            expect_equal((node.queue()["in_doubt_recipients"], node.metric("holdfast_queue_in_doubt")), (0, 0), "both")
            node.kill()
            node.start()
            message = node.cli_json("queue", "show", identity)["message"]
            expect_equal(message["state"], "IN_DOUBT", "after the node's death")
            expect("restarted" in message["state_reason"], f"and why: {message}")
            expect_equal((node.queue()["in_doubt_recipients"], node.metric("holdfast_queue_in_doubt")), (1, 1), "both")
            total = node.cli_json("queue", "summary", "--state", "in-doubt")["total"]
            expect_equal(int(total["total"]), 1, "in the summary of that state")
            expect_equal(int(node.cli_json("queue", "summary", "--state", "held")["total"].get("total", 0)), 0, "held")


def each_its_own_answer() -> None:
    """A deferral in unknown words does not stall the other recipients."""
    options = sink_module.SinkOptions(defer_tries=100, defer_reply="451 4.7.1 not now, come again")
    with sink_module.Sink(options) as sink:
        with harness.Node(harness.NodeOptions(routes={"*": f"[127.0.0.1]:{sink.port}"}, retry_waits=("1h",),
                                              expiry="2h")) as node:
            node.start()
            identity = send(node, ["defer@one.test", "user@one.test", "user@two.test"], "answers")
            for address, outcome in (("user@one.test", "delivered"), ("user@two.test", "delivered")):
                wait_until(lambda address=address, outcome=outcome:
                           recipients_of(node, identity)[address]["outcome"] == outcome, 20, f"{address}: {outcome}")
            listed = node.cli_json("queue", "list")["messages"][0]
            expect_equal(listed["last_status"], "451 4.7.1 not now, come again", "why it is still listed")
            shown = recipients_of(node, identity)
            expect(shown["user@one.test"]["last_status"].startswith("250"), f"the delivered one's: {shown}")


def nobody_is_told() -> None:
    """Others' bounces that fail are logged and counted, and fill no mailbox."""
    with sink_module.Sink() as sink:
        options = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{sink.port}"},
                                      policy_extra='postmaster_address: "ops@back.test"\n')
        with harness.Node(options) as node:
            node.start()
            send(node, ["reject@one.test"], "stranger", sender="")
            send(node, ["reject@one.test"], "lost", sender="reject@two.test")
            wait_until(lambda: node.metric("holdfast_notices_lost_total") == 1, 20, "our own notice failed")
            wait_until(node.queue_empty, 20, "queue empty")
            expect_equal(node.metric("holdfast_null_sender_lost_total"), 1, "others'")
            expect_equal(notices_at(sink), [], "reports to the postmaster")
            lines = [line for line in node.log_text().splitlines() if " event=nobody_to_tell " in line]
            expect_equal(len(lines), 2, "lines in the log")


CASES = (
    ("suppressed: queued and new mail, one node", suppressed_by_one_node),
    ("suppressed: three nodes", suppressed_by_three_nodes),
    ("suppressed: notices too", notices_to_the_suppressed),
    ("expiry follows the policy of the moment", expiry_follows_the_policy),
    ("a postmaster's bounce says so", a_postmaster_ends_it),
    ("what runs is not in doubt", running_is_not_in_doubt),
    ("each recipient has its own answer", each_its_own_answer),
    ("failed mail from the null sender", nobody_is_told),
)

if __name__ == "__main__":
    sys.exit(cases.main(__doc__, CASES))
