"""A quiet cluster asks a second node about a refusal, instead of waiting for other mail.

Each case has its own three nodes, with the default settings. `ops/dev sim --floor refusals` covers hours of such mail,
and checks how long it waits.
"""

import contextlib
import smtplib
import sys

import cases
import harness
import refusal_world
import scripted_smtp
from cases import expect, expect_equal
from refusal_world import DISABLED, DOMAINS, SENDER, SOURCES, mailboxes, send, start_cluster, wait_delivered

SPAM = "554 5.7.1 Message rejected as spam"
UNKNOWN = "550 5.1.1 User unknown"


def refuse(hosts: scripted_smtp.Host, verb: str, reply: str, sources: tuple[str, ...] = SOURCES) -> list[str]:
    """Returns the list to which the source of each refusal is added. DSNs are accepted."""
    refused: list[str] = []

    def answer(session: scripted_smtp.Session) -> str | None:
        source = session.socket.getpeername()[0]
        if SENDER not in session.last["MAIL"] or source not in sources:
            return None
        refused.append(source)
        return reply
    hosts.answers[verb] = answer
    return refused


def expect_bounce(node: harness.Node, hosts: scripted_smtp.Host, recipient: str) -> None:
    send(node, [recipient])
    cases.wait_until(
        lambda: any(b"Action: failed" in one.content and recipient.encode() in one.content for one in hosts.taken),
        refusal_world.SECONDS, f"the bounce of {recipient}", 0.1)


def spam_bounces_after_two_nodes(stack: contextlib.ExitStack) -> None:
    nodes, hosts = start_cluster(stack)
    refused = refuse(hosts, "DOT", SPAM)
    expect_bounce(nodes[0], hosts, "spam@far0.example")
    expect(len(refused) == len(set(refused)) == 2, f"the content came from {refused}")
    # The list of waiting mail is refreshed periodically.
    cases.wait_until(lambda: not refusal_world.problems_with(nodes[0], "rejected as spam"), refusal_world.SECONDS,
                     lambda: f"no problem: {refusal_world.problems_with(nodes[0], 'rejected as spam')}", 0.5)


def mail_bounces_without_a_second_node(stack: contextlib.ExitStack) -> None:
    nodes, hosts = start_cluster(stack)
    refused = refuse(hosts, "DOT", SPAM)
    asked = set()

    def greet(session: scripted_smtp.Session) -> str | None:
        source = session.socket.getpeername()[0]
        asked.add(source)
        return None if source == SOURCES[0] else scripted_smtp.RESET
    hosts.answers["GREETING"] = greet
    expect_bounce(nodes[0], hosts, "spam@far0.example")
    expect_equal(sorted(asked), list(SOURCES), "the nodes that connected")
    expect_equal(refused, [SOURCES[0]], "transmissions of the content")


def mail_in_a_stream_takes_a_second_node(stack: contextlib.ExitStack) -> None:
    nodes, hosts = start_cluster(stack)
    refused = refuse(hosts, "DOT", DISABLED, SOURCES[:1])
    with smtplib.SMTP("127.0.0.1", nodes[0].smtp_port, "client.test", refusal_world.SECONDS) as client:
        client.sendmail(SENDER, ["reader@far0.example"], f"From: {SENDER}\r\nX-Holdfast-Stream: bulk\r\n\r\nNews\r\n")
    refusal_world.wait_without_bounces(nodes, lambda: refused, "a refusal")
    why = nodes[0].cli("queue", "why", nodes[0].cli_json("queue", "list")["messages"][0]["queue_id"]).stdout
    expect("bulk" in why, f"the message is in no stream: {why}")
    wait_delivered(nodes, hosts, ["reader@far0.example"])
    expect_equal(refused, [SOURCES[0]], "refusals")


def mail_leaves_an_intercepted_node(stack: contextlib.ExitStack) -> None:
    nodes, hosts = start_cluster(stack)
    refused = refuse(hosts, "DOT", DISABLED, SOURCES[1:2])
    sent = [one for node in nodes for one in send(node, mailboxes(25, DOMAINS[:2]))]
    refusal_world.wait_without_bounces(
        nodes, lambda: sum(one in sent for one in hosts.delivered()) >= len(sent), "delivery")
    expect(refused, "nothing was refused")
    wait_delivered(nodes, hosts, sent)
    refusal_world.expect_one_problem(nodes[0], "Outbound mail is disabled", SOURCES[1])


def a_known_mailbox_needs_two_nodes(stack: contextlib.ExitStack) -> None:
    nodes, hosts = start_cluster(stack)
    wait_delivered(nodes, hosts, send(nodes[0], ["anna@far0.example", "gone@far0.example"]))
    refused = refuse(hosts, "RCPT", UNKNOWN, SOURCES[1:2])
    send(nodes[1], ["anna@far0.example"])
    refusal_world.wait_without_bounces(nodes, lambda: hosts.delivered().count("anna@far0.example") == 2, "delivery")
    expect_equal(refused, [SOURCES[1]], "refusals of the mailbox that exists")
    refused = refuse(hosts, "RCPT", UNKNOWN)
    expect_bounce(nodes[1], hosts, "typo@far0.example")
    expect_equal(refused, [SOURCES[1]], "refusals of a mailbox that no node knows")
    expect_bounce(nodes[1], hosts, "gone@far0.example")
    expect(len(refused) == 3 and refused[1] != refused[2], f"refusals after the deletion of a mailbox: {refused[1:]}")


def a_node_for_which_all_recipients_are_unknown_is_named(stack: contextlib.ExitStack) -> None:
    """Forty domains share one host, which answers only that node so."""
    nodes, hosts = start_cluster(stack, shared=True)
    refuse(hosts, "RCPT", UNKNOWN, SOURCES[1:2])
    sent = send(nodes[1], mailboxes(45, DOMAINS))
    harness.wait_empty(nodes)
    lost = set(sent) - set(hosts.delivered())
    expect(len(lost) <= 20, f"{len(lost)} of {len(sent)} messages have bounced")
    cases.wait_until(lambda: any(SOURCES[1] in one for one in refusal_world.problems_with(nodes[0], "User unknown")),
                     refusal_world.SECONDS, lambda: nodes[0].cli("overview", check=False).stdout, 0.5)


CASES = {
    "spam bounces after two nodes": (spam_bounces_after_two_nodes,),
    "without a second node it bounces": (mail_bounces_without_a_second_node,),
    "mail in a stream takes a second node": (mail_in_a_stream_takes_a_second_node,),
    "mail for two domains leaves an intercepted node": (mail_leaves_an_intercepted_node,),
    "a known mailbox needs two nodes": (a_known_mailbox_needs_two_nodes,),
    "a node for which all recipients are unknown is named": (a_node_for_which_all_recipients_are_unknown_is_named,),
}

if __name__ == "__main__":
    sys.exit(refusal_world.run(__doc__, CASES))
