"""How long transactional mail takes while a mailing waits for the same receiver.

A mailing of --queued recipients at one domain is expanded behind a rate limit. Then --messages single messages for that
domain are submitted by SMTP, ten a second and to each node in turn. The time runs from the client's connection to the
receiver's final dot. It is measured twice: with the rate limit, and without it, when the mailing uses every connection.
"""

import argparse
import math
import smtplib
import sys
import time

import cases
import harness
import sink
from relays import Holdfast

DOMAIN = "people.test"
SENDER = "news@shop.example"
LIMIT = f'destinations {{ destination: "{DOMAIN}" message_rate: "6000/1m" }}'
INTERVAL_SECONDS = 0.1
TARGET_SECONDS = 2.0
ARRIVAL_SECONDS = 120
MAILING_SECONDS = 3600


def queued(node: harness.Node) -> int:
    return int((node.queue() or {}).get("messages", 0))


def start_mailing(node: harness.Node, receiver: sink.Sink, recipients: int) -> None:
    """Returns when every recipient is in the queue or delivered."""
    people, text = node.directory / "people.csv", node.directory / "news.txt"
    people.write_text("email\n" + "".join(f"reader{number}@{DOMAIN}\n" for number in range(recipients)))
    text.write_text("This is the newsletter.\n" * 40)
    node.cli("mailing", "send", "--list", str(people), "--text", str(text), "--subject", "News", "--from", SENDER,
             "--no-wait", timeout=MAILING_SECONDS)
    cases.wait_until(lambda: queued(node) + receiver.counts()["accepted"] >= recipients, MAILING_SECONDS,
                     "the mailing is expanded", poll=1)


def latencies(relay: Holdfast, receiver: sink.Sink, name: str, count: int) -> list[float]:
    """In seconds, ascending."""
    sent: dict[str, float] = {}
    for number in range(count):
        address = f"{name}{number}@{DOMAIN}"
        sent[address] = time.monotonic()
        with smtplib.SMTP("127.0.0.1", relay.ports[number % len(relay.ports)], "client.test") as client:
            client.sendmail(SENDER, address, "Subject: Password reset\r\n\r\nUse this link.\r\n")
        time.sleep(max(0.0, sent[address] + INTERVAL_SECONDS - time.monotonic()))

    def arrivals() -> dict[str, float]:
        return {one.recipients[0]: one.at for one in reversed(receiver.records()) if one.recipients[0] in sent}

    cases.wait_until(lambda: len(arrivals()) == count, ARRIVAL_SECONDS, "all transactional mail arrives", poll=1)
    return sorted(at - sent[address] for address, at in arrivals().items())


def measure(relay: Holdfast, receiver: sink.Sink, name: str, count: int) -> bool:
    """Prints one row. True if 99 % arrived within the target."""
    start, before = time.monotonic(), receiver.counts()["accepted"]
    seconds = latencies(relay, receiver, name, count)
    bulk_rate = (receiver.counts()["accepted"] - before - count) / (time.monotonic() - start)
    median, p90, p99, worst = (seconds[math.ceil(part * count) - 1] for part in (0.5, 0.9, 0.99, 1))
    figures = "".join(f"{value * 1000:9.0f}" for value in (median, p90, p99, worst))
    print(f"{name:10}{figures}{bulk_rate:9.0f}{queued(relay.nodes[0]):13}", flush=True)
    return p99 <= TARGET_SECONDS


def run(options: argparse.Namespace, machine: str) -> int:
    print(f"machine: {machine}")
    print(f"nodes: {options.nodes}; {options.queued} bulk and twice {options.messages} other messages", flush=True)
    with sink.Sink(sink.SinkOptions(keep_content=False)) as receiver:
        routes = {"*": f"[127.0.0.1]:{receiver.port}"}
        node_options = harness.NodeOptions(routes=routes, expiry="1d", policy_extra=LIMIT)
        with Holdfast(options.nodes, node_options) as relay:
            start_mailing(relay.nodes[0], receiver, options.queued)
            print(f"{'':10}{'p50 ms':>9}{'p90 ms':>9}{'p99 ms':>9}{'max ms':>9}{'bulk/s':>9}{'still queued':>13}")
            met = measure(relay, receiver, "limited", options.messages)
            relay.nodes[0].apply_policy(policy_extra="")
            met = measure(relay, receiver, "unlimited", options.messages) and met
    print(f"99 % within {TARGET_SECONDS:.0f} s: {'yes' if met else 'NO'}")
    return 0 if met else 1


if __name__ == "__main__":
    sys.exit("see ops/dev bench priority --help")
