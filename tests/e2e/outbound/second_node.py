"""A quiet cluster asks a second node about a refusal, instead of waiting for other mail.

Each case has its own three nodes, with the default settings. `ops/dev sim --floor refusals` covers hours of such mail.
"""

import contextlib
import smtplib
import sys
import time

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


def expect_bounce(node: harness.Node, hosts: scripted_smtp.Host, recipient: str, seconds: int) -> float:
    began = time.monotonic()
    send(node, [recipient])
    cases.expect_within(
        lambda: any(b"Action: failed" in one.content and recipient.encode() in one.content for one in hosts.taken),
        seconds, f"the bounce of {recipient}", 0.1)
    took = time.monotonic() - began
    print(f"{recipient} bounced after {took:.1f} s")
    return took


def spam_bounces_after_two_nodes(stack: contextlib.ExitStack) -> None:
    nodes, hosts = start_cluster(stack)
    refused = refuse(hosts, "DOT", SPAM)
    expect_bounce(nodes[0], hosts, "spam@far0.example", 30)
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
    seconds = expect_bounce(nodes[0], hosts, "spam@far0.example", 90)
    expect(seconds >= 60, f"the mail bounced after {seconds:.0f} s")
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
    began = time.monotonic()
    sent = [one for node in nodes for one in send(node, mailboxes(25, DOMAINS[:2]))]
    refusal_world.wait_without_bounces(
        nodes, lambda: sum(one in sent for one in hosts.delivered()) >= len(sent), "delivery")
    seconds = time.monotonic() - began
    print(f"the mail of the intercepted node arrived after {seconds:.1f} s")
    expect(refused, "nothing was refused")
    expect(seconds < 120, f"the mail took {seconds:.0f} s")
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
    expect_bounce(nodes[1], hosts, "typo@far0.example", 10)
    expect_equal(refused, [SOURCES[1]], "refusals of a mailbox that no node knows")
    expect_bounce(nodes[1], hosts, "gone@far0.example", 30)
    expect(len(refused) == 3 and refused[1] != refused[2], f"refusals after the deletion of a mailbox: {refused[1:]}")


CASES = {
    "spam bounces within 30 seconds": (spam_bounces_after_two_nodes,),
    "without a second node it bounces after a minute": (mail_bounces_without_a_second_node,),
    "mail in a stream takes a second node": (mail_in_a_stream_takes_a_second_node,),
    "mail for two domains leaves an intercepted node": (mail_leaves_an_intercepted_node,),
    "a known mailbox needs two nodes": (a_known_mailbox_needs_two_nodes,),
}

if __name__ == "__main__":
    sys.exit(refusal_world.run(__doc__, CASES))
