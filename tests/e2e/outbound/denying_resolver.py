"""The resolver that all nodes share denies every name for a while. The nodes have the default settings."""

import concurrent.futures
import contextlib
import smtplib
import sys
import time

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
KNOWN = [f"known{number}.test" for number in range(10)]
OTHERS = [f"other{number}.test" for number in range(10)]


def send(nodes: list[harness.Node], mailbox: str, domains: list[str]) -> list[str]:
    recipients = [f"{mailbox}@{domain}" for domain in domains]
    for number, recipient in enumerate(recipients):
        with smtplib.SMTP("127.0.0.1", nodes[number % len(nodes)].smtp_port, "client.test", SECONDS) as client:
            client.sendmail(SENDER, [recipient], f"From: {SENDER}\r\nSubject: {recipient}\r\n\r\nHello\r\n")
    return recipients


def logged(nodes: list[harness.Node], event: str) -> list[str]:
    return [line for node in nodes for line in node.log_text().splitlines() if f" event={event} " in line]


def dns_problems(node: harness.Node) -> list[str]:
    return [one["text"] for one in node.cli_json("overview").get("concerns", []) if one["kind"] == "resolver_denies"]


def no_mail_ends(count: int) -> str:
    with contextlib.ExitStack() as stack:
        host = stack.enter_context(scripted_smtp.Host("192.0.2.25"))
        records = {domain: Answer(((MX, "10 mx.test"),)) for domain in (*KNOWN, *OTHERS, "corp.example")}
        records["mx.test"] = Answer(((A, host.address),))
        zone = dict(records)
        # With this TTL, the nodes' caches would hide both the fault and its repair.
        dns = stack.enter_context(dns_responder.Responder(zone, ttl=3600))
        options = harness.NodeOptions(
            defaults=True, node_extra=f'resolver {{ forwarders: "127.0.0.1:{dns.port}" }}\n',
            policy_extra=f'routes {{ destination: "*" next_hop: "mx" port: {host.port} }}')
        world = stack.enter_context(cluster.Cluster(count, options) if count > 1 else harness.Node(options))
        world.start()
        nodes = world.nodes if count > 1 else [world]
        sent = send(nodes, "first", KNOWN)
        harness.wait_empty(nodes)

        zone.clear()
        sent += send(nodes, "second", OTHERS)
        wait_until(lambda: len(logged(nodes, "deferred") + logged(nodes, "bounced")) >= 2 * len(OTHERS), SECONDS,
                   "two attempts of each message", 0.5)
        expect_equal(logged(nodes, "bounced"), [], "bounces")
        problem = wait_until(lambda: dns_problems(nodes[0]), SECONDS, "a problem that names DNS", 1)[0]
        expect("DNS" in problem and "known" in problem, problem)

        zone.update(records)
        start = time.monotonic()
        wait_until(lambda: logged(nodes, "bounced") or len(host.delivered()) >= len(sent), SECONDS, "delivery", 0.5)
        expect_equal(sorted(host.delivered()), sorted(sent), "delivered mail")
        repaired = time.monotonic() - start
        wait_until(lambda: not dns_problems(nodes[0]), SECONDS, "the end of the problem", 1)

        start = time.monotonic()
        send(nodes, "third", ["typo.test"])
        wait_until(lambda: SENDER in host.delivered(), SECONDS, "the bounce for a mistyped domain", 0.1)
        return f"delivered {repaired:.0f} s after the repair; a typo bounced after {time.monotonic() - start:.1f} s"


def main() -> int:
    counter = cases.from_arguments(__doc__)
    netns.require()
    tools.must("ip", "link", "set", "lo", "up")
    tools.must("ip", "route", "add", "local", "192.0.2.0/24", "dev", "lo")
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        pool.submit(counter.run, "no mail ends on one node", no_mail_ends, 1)
        pool.submit(counter.run, "no mail ends on three nodes", no_mail_ends, 3)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
