"""Nodes with their own source addresses and scripted MX hosts, in a network namespace, for tests of refused mail."""

import concurrent.futures
import contextlib
import dataclasses
import smtplib
from collections.abc import Callable
from typing import Any

import cases
import cluster
import dns_responder
import harness
import netns
import scripted_smtp
import tools
from cases import expect, expect_equal, wait_until
from dns_responder import MX, A, Answer

SECONDS = 180
SENDER = "app@corp.example"
SOURCES = ("192.0.2.1", "192.0.2.2", "192.0.2.3")
DOMAINS = [f"far{number}.example" for number in range(40)]
DISABLED = "554 5.7.1 Outbound mail is disabled for this server"


def mailboxes(count: int, domains: list[str]) -> list[str]:
    return [f"user{number}@{domains[number % len(domains)]}" for number in range(count)]


def send(node: harness.Node, recipients: list[str]) -> list[str]:
    with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", SECONDS) as client:
        for recipient in recipients:
            client.sendmail(SENDER, [recipient], f"From: {SENDER}\r\nSubject: {recipient}\r\n\r\nHello\r\n")
    return recipients


def wait_without_bounces(nodes: list[harness.Node], condition: Callable[[], Any], what: str) -> Any:
    def holds() -> Any:
        result = condition()
        bounces = [line for node in nodes for line in node.log_text().splitlines() if "event=bounced" in line]
        expect(not bounces, f"{len(bounces)} bounces instead of {what}: {bounces[:1]}")
        return result
    return wait_until(holds, SECONDS, lambda: f"{what}:\n{nodes[0].cli('overview', check=False).stdout}", 1)


def wait_delivered(nodes: list[harness.Node], host: scripted_smtp.Host, recipients: list[str]) -> None:
    wait_without_bounces(nodes, lambda: set(recipients) <= set(host.delivered()), f"delivery to {host.hop}")
    expect_equal(sorted(one for one in host.delivered() if one in recipients), sorted(recipients), "copies")


def problems_with(node: harness.Node, words: str) -> list[str]:
    problems = [f"{one['kind']}: {one['subject']}: {one['text']}" for one in node.cli_json("overview")["concerns"]]
    return [one for one in problems if words in one]


def expect_one_problem(node: harness.Node, words: str, place: str) -> None:
    """Exactly one problem quotes these words of the reply, and it names the place."""
    wait_without_bounces([node], lambda: [place in one for one in problems_with(node, words)] == [True],
                         f"one problem with `{words}`, about {place}")


def start_mx_hosts(stack: contextlib.ExitStack, route: str = "",
                   shared: bool = False) -> tuple[harness.NodeOptions, scripted_smtp.Host]:
    """One server plays all MX hosts. That of DOMAINS[N] has its own name, and the address 198.18.N.25, unless they
    have one `shared` host."""
    hosts = stack.enter_context(scripted_smtp.Host("0.0.0.0"))
    zone = {}
    for number, domain in enumerate([*DOMAINS, "corp.example"]):
        zone[domain] = Answer(((MX, f"10 mx.{DOMAINS[0] if shared and domain in DOMAINS else domain}"),))
        zone[f"mx.{domain}"] = Answer(((A, f"198.18.{number}.25"),))
    dns = stack.enter_context(dns_responder.Responder(zone))
    return harness.NodeOptions(
        defaults=True, node_extra=f'resolver {{ forwarders: "127.0.0.1:{dns.port}" }}\n',
        policy_extra=f'routes {{ destination: "*" next_hop: "mx" port: {hosts.port} {route} }}'), hosts


class Nodes(cluster.Cluster):
    def __init__(self, options: harness.NodeOptions) -> None:
        self.sources = iter(SOURCES)
        super().__init__(len(SOURCES), options)

    def make_node(self, options: harness.NodeOptions) -> harness.Node:
        options.node_extra += f'attempts {{ source_addresses: "{next(self.sources)}" }}\n'
        return harness.Node(options)


def start_cluster(stack: contextlib.ExitStack, shared: bool = False) -> tuple[list[harness.Node], scripted_smtp.Host]:
    options, hosts = start_mx_hosts(stack, shared=shared)
    # The load of the test machine must not move a node's groups.
    three = stack.enter_context(Nodes(
        dataclasses.replace(options, overload=options.overload.replace("12s", "10s"))))
    three.start()
    return three.nodes, hosts


def with_stack(case: Callable[..., None], *arguments: str) -> None:
    with contextlib.ExitStack() as stack:
        case(stack, *arguments)


def run(description: str, table: dict[str, tuple[Any, ...]]) -> int:
    counter = cases.from_arguments(description)
    netns.require()
    tools.must("ip", "link", "set", "lo", "up")
    for network in ("192.0.2.0/24", "198.51.100.0/24", "198.18.0.0/16"):
        tools.must("ip", "route", "add", "local", network, "dev", "lo")
    with concurrent.futures.ThreadPoolExecutor(len(table)) as pool:
        for name, case in table.items():
            pool.submit(counter.run, name, with_stack, *case)
    return counter.finish()
