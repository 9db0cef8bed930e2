"""A 5xx that does not bounce at once is listed, and somebody gets the reply by mail.

Each case has its own nodes, with the default settings.
"""

import concurrent.futures
import contextlib
import shlex
import smtplib
import sys
import time
from collections.abc import Callable
from typing import Any

import cases
import cluster
import dns_responder
import harness
import netns
import scripted_smtp
import tools
from cases import expect, expect_equal, expect_within, wait_until
from dns_responder import MX, A, Answer

SECONDS = 90
SENDER, POSTMASTER = "app@corp.example", "ops@corp.example"
DMARC = "550 5.7.1 Email rejected per DMARC policy for corp.example"
# It may also concern SPF, which is a problem of the destination.
GMAIL = "550 5.7.26 Unauthenticated email from corp.example is not accepted due to domain's DMARC policy"
LISTED = "554 5.7.1 Service unavailable; client host blocked using zen.spamhaus.org"


def start(stack: contextlib.ExitStack, count: int, route: str, node_extra: str = "") -> list[harness.Node]:
    options = harness.NodeOptions(
        defaults=True, node_extra=node_extra,
        policy_extra=f'postmaster_address: "{POSTMASTER}" routes {{ destination: "*" {route} }}')
    world = stack.enter_context(cluster.Cluster(count, options) if count > 1 else harness.Node(options))
    world.start()
    nodes: list[harness.Node] = world.nodes if count > 1 else [world]
    return nodes


def start_with_refusals(stack: contextlib.ExitStack, count: int,
                        reply: str) -> tuple[list[harness.Node], scripted_smtp.Host]:
    """Returns the nodes, and the MX host of the sender and the postmaster."""
    home = stack.enter_context(scripted_smtp.Host("192.0.2.25"))
    far = stack.enter_context(scripted_smtp.Host("198.51.100.25", home.port, {"DOT": reply}))
    zone = {}
    for domain, host in (("corp.example", home), ("far.example", far)):
        zone[domain] = Answer(((MX, f"10 mx.{domain}"),))
        zone[f"mx.{domain}"] = Answer(((A, host.address),))
    dns = stack.enter_context(dns_responder.Responder(zone))
    resolver = f'resolver {{ forwarders: "127.0.0.1:{dns.port}" }}\n'
    return start(stack, count, f'next_hop: "mx" port: {home.port}', resolver), home


def send(node: harness.Node, recipient: str, *options: str) -> None:
    with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", SECONDS) as client:
        client.sendmail(SENDER, [recipient], f"From: {SENDER}\r\nSubject: Hello\r\n\r\nHello\r\n", (), options)


def listed(node: harness.Node, reply: str) -> list[dict[str, Any]]:
    return [one for one in node.cli_json("overview").get("concerns", []) if reply in one["text"]]


def the_sender_gets_one_delay_dsn(stack: contextlib.ExitStack, count: int, reply: str, kind: str) -> str:
    nodes, home = start_with_refusals(stack, count, reply)
    began = time.monotonic()
    for number in range(3):
        send(nodes[number % count], f"user{number}@far.example")
    concerns = expect_within(lambda: [one for one in listed(nodes[-1], reply) if "3 recipients" in one["text"]], 20,
                             lambda: nodes[-1].cli("overview", check=False).stdout, 0.5)
    shown = time.monotonic() - began
    expect_equal([one["kind"] for one in concerns], [kind], "problems that quote the reply")
    details = nodes[0].cli(*shlex.split(concerns[0]["command"])[1:]).stdout
    expect(reply.split()[-1] in details, details)
    expect_within(lambda: home.taken, began + SECONDS - time.monotonic(), "a delay DSN", 0.2)
    told = time.monotonic() - began
    text = " ".join(home.taken[0].content.decode().split())
    expect("Action: delayed" in text and reply in text and "infinite" not in text, text)

    # This report is due after the DSNs for the other two messages would have been.
    send(nodes[0], "quiet@far.example", "NOTIFY=NEVER")
    expect_within(lambda: POSTMASTER in home.delivered(), SECONDS, "a report to the postmaster", 0.2)
    expect_equal(home.delivered(), [SENDER, POSTMASTER], "the mail about four refusals")
    expect(reply in " ".join(home.taken[1].content.decode().split()), home.taken[1].content.decode())
    nodes[0].cli("queue", "remove", "--all", "--yes")
    wait_until(lambda: not listed(nodes[-1], reply), SECONDS, "the end of the problem", 1)
    return f"listed after {shown:.1f} s, DSN after {told:.0f} s"


def the_dsn_comes_from_the_postmaster(stack: contextlib.ExitStack, verb: str) -> str:
    provider = stack.enter_context(scripted_smtp.Host("198.51.100.1", keywords=("8BITMIME",)))
    refusal = "554 Transaction failed: Illegal address"
    provider.answers[verb] = lambda session: None if POSTMASTER in session.last["MAIL"] else refusal
    node, = start(stack, 1, f'next_hop: "{provider.hop}"')
    began = time.monotonic()
    send(node, "user@far.example")
    expect_within(lambda: provider.taken, SECONDS, node.log_tail, 0.2)
    told = time.monotonic() - began
    wait_until(node.queue_empty, SECONDS, node.log_tail, 0.5)
    expect_equal(provider.delivered(), [SENDER, SENDER], "recipients of the DSNs")
    for dsn, action in zip(provider.taken, ("delayed", "failed")):
        text = " ".join(dsn.content.decode().split())
        for part in (f"From: Mail Delivery System <{POSTMASTER}>", f"Action: {action}", refusal):
            expect(part in text, f"`{part}` is not in: {text}")
    expect_equal(sum("<>" in line for line in provider.said("MAIL")), 2, "attempts with the null sender")
    expect_equal(node.metric("holdfast_notices_lost_total"), 0, "lost DSNs")
    return f"delay DSN after {told:.0f} s, bounce after {time.monotonic() - began:.0f} s"


CASES: dict[str, tuple[Any, ...]] = {
    "a DMARC refusal on one node": (the_sender_gets_one_delay_dsn, 1, GMAIL, "destination_delays"),
    "a DMARC refusal on three nodes": (the_sender_gets_one_delay_dsn, 3, DMARC, "mail_refused"),
    "a block list on one node": (the_sender_gets_one_delay_dsn, 1, LISTED, "destination_delays"),
    "a smarthost refuses the null sender at MAIL": (the_dsn_comes_from_the_postmaster, "MAIL"),
    "a smarthost refuses the null sender after the content": (the_dsn_comes_from_the_postmaster, "DOT"),
}


def with_stack(case: Callable[..., str], *arguments: Any) -> str:
    with contextlib.ExitStack() as stack:
        return case(stack, *arguments)


def main() -> int:
    counter = cases.from_arguments(__doc__)
    netns.require()
    tools.must("ip", "link", "set", "lo", "up")
    for network in ("192.0.2.0/24", "198.51.100.0/24"):
        tools.must("ip", "route", "add", "local", network, "dev", "lo")
    with concurrent.futures.ThreadPoolExecutor(len(CASES)) as pool:
        for name, case in CASES.items():
            pool.submit(counter.run, name, with_stack, *case)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
