"""A next hop refuses the relay, or all receivers refuse one node, in words that suggest another cause.

Each case has its own nodes, with the default settings. `ops/dev sim --floor refusals` tries generated replies.
"""

import contextlib
import sys
from typing import Any

import cases
import harness
import scripted_smtp
from cases import expect, expect_equal
from refusal_world import (DISABLED, DOMAINS, SENDER, SOURCES, expect_one_problem, mailboxes, problems_with, run, send,
                           start_cluster, start_mx_hosts, wait_delivered, wait_without_bounces)

SUSPENDED = '550 Outgoing mail from "corp.example" has been suspended.'
QUOTA = "550 User has exceeded outgoing email quota"
HOUR_LIMIT = "550 send spam mail rejected: exceeded hour limit"
S3150 = ("550 5.7.1 Unfortunately, messages from [192.0.2.1] weren't sent. Please contact your Internet service "
         "provider since part of their network is on our block list (S3150).")
LISTED = "554 5.7.1 Service unavailable; client host blocked using zen.spamhaus.org"


def start_node(stack: contextlib.ExitStack, options: harness.NodeOptions) -> harness.Node:
    node: harness.Node = stack.enter_context(harness.Node(options))
    node.start()
    return node


def start_smarthost(stack: contextlib.ExitStack, route: str = "",
                    policy: str = "") -> tuple[harness.Node, scripted_smtp.Host]:
    """Returns a node and its provider, which has accepted a message."""
    provider = stack.enter_context(scripted_smtp.Host("198.51.100.1"))
    node = start_node(stack, harness.NodeOptions(
        defaults=True, policy_extra=f'routes {{ destination: "*" next_hop: "{provider.hop}" {route} }} {policy}'))
    wait_delivered([node], provider, send(node, ["first@far0.example"]))
    return node, provider


def all_mail_takes_the_fallback(stack: contextlib.ExitStack, verb: str, reply: str) -> None:
    fallback = stack.enter_context(scripted_smtp.Host("198.51.100.2"))
    node, provider = start_smarthost(stack, f'fallback {{ next_hop: "{fallback.hop}" }}')
    provider.answers[verb] = reply
    wait_delivered([node], fallback, send(node, mailboxes(12, DOMAINS[:4])))
    expect_one_problem(node, reply[-18:], provider.address)


def all_mail_waits_for_the_provider(stack: contextlib.ExitStack) -> None:
    node, provider = start_smarthost(stack)
    provider.answers["RCPT"] = QUOTA
    sent = send(node, mailboxes(12, DOMAINS[:4]))
    wait_without_bounces([node], lambda: "next_hop_pause" in node.cli("action", "list").stdout, "a pause")
    expect_one_problem(node, "outgoing email quota", provider.address)
    provider.answers.clear()
    wait_delivered([node], provider, sent)


def only_the_blocking_domain_takes_the_fallback(stack: contextlib.ExitStack) -> None:
    fallback = stack.enter_context(scripted_smtp.Host("198.51.100.2"))
    options, hosts = start_mx_hosts(stack, f'fallback {{ next_hop: "{fallback.hop}" }}')
    hosts.answers["MAIL"] = lambda session: S3150 if session.address == "198.18.0.25" else None
    node = start_node(stack, options)
    wait_delivered([node], hosts, send(node, ["first@far1.example"]))
    wait_delivered([node], fallback, send(node, mailboxes(12, DOMAINS[:1])))
    wait_delivered([node], hosts, send(node, mailboxes(3, DOMAINS[1:])))
    expect_one_problem(node, "Unfortunately, messages from", DOMAINS[0])


def the_sender_soon_has_the_reason(stack: contextlib.ExitStack, reply: str) -> None:
    node, provider = start_smarthost(stack, policy='retry { waits: "2s" }')
    reason, refused = reply.split()[-1], []

    def answer(session: scripted_smtp.Session) -> str | None:
        if SENDER not in session.last["MAIL"]:
            return None
        refused.append(session.number)
        return reply

    def has_bounced() -> bool:
        expect(len(refused) <= 2, f"the content was sent {len(refused)} times")
        return any(b"Action: failed" in one.content and reason.encode() in one.content for one in provider.taken)
    provider.answers["DOT"] = answer
    send(node, ["user@far0.example"])
    cases.expect_within(has_bounced, 120, "a DSN with the reason", 0.5)
    expect_equal(len(refused), 2, "transmissions of the content")
    expect_equal(problems_with(node, provider.address), [], "problems of a provider that works")


def mail_leaves_through_the_other_nodes(stack: contextlib.ExitStack) -> None:
    nodes, hosts = start_cluster(stack)
    hosts.answers["DOT"] = lambda session: (
        DISABLED if session.socket.getpeername()[0] == SOURCES[1] else None)
    recipients = mailboxes(47, DOMAINS)
    sent = [one for node in nodes for one in send(node, recipients)]
    wait_without_bounces(nodes, lambda: sum(one in sent for one in hosts.delivered()) >= len(sent), "delivery")
    wait_delivered(nodes, hosts, sent)
    expect_one_problem(nodes[0], "Outbound mail is disabled", SOURCES[1])


def why_and_explain_agree(stack: contextlib.ExitStack, reply: str) -> None:
    node, provider = start_smarthost(stack)
    provider.answers["DOT"] = reply
    send(node, ["user@far0.example"])
    wait_without_bounces([node], lambda: "event=deferred" in node.log_text(), "a deferral")
    queue_id = node.cli_json("queue", "list", "--destination", "far0.example")["messages"][0]["queue_id"]
    why = " ".join(node.cli("queue", "why", queue_id).stdout.split())
    explained = node.cli_json("explain", "--reply", reply, "--stage", "data", "--configured")
    for part in (f"outcome rule {explained['outcome_rule']}", explained["action"].partition(";")[0]):
        expect(part in why, f"`{part}` is not in: {why}")


CASES: dict[str, tuple[Any, ...]] = {
    "a suspended account takes the fallback": (all_mail_takes_the_fallback, "RCPT", SUSPENDED),
    "a used quota waits for the provider": (all_mail_waits_for_the_provider,),
    "an hourly limit that says spam takes the fallback": (all_mail_takes_the_fallback, "DOT", HOUR_LIMIT),
    "only a blocking domain takes the fallback": (only_the_blocking_domain_takes_the_fallback,),
    "a quiet smarthost refuses unsolicited mail": (the_sender_soon_has_the_reason, "550 5.7.1 Refused as unsolicited"),
    "a quiet smarthost refuses a loop": (the_sender_soon_has_the_reason, "554 5.4.6 Routing loop detected"),
    "port 25 of one node is intercepted": (mail_leaves_through_the_other_nodes,),
    "why and explain agree on an unclear reply": (why_and_explain_agree, "554 Transaction failed"),
    "why and explain agree on a block list": (why_and_explain_agree, LISTED),
}


if __name__ == "__main__":
    sys.exit(run(__doc__, CASES))
