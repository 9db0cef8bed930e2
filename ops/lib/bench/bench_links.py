"""`ops/dev bench links`: one large, incompressible message over narrow links between three nodes.

Each node runs in a network namespace of its own, with TLS between them and an uplink limited by `tc tbf`. The message
goes to node 1, while every node gets a small one every half second. Mail is not delivered, so the uplink carries
replication alone. Printed are the time to the 250, the time that the uplink needs for one copy per follower, the bytes
that node 1 sent per follower and byte of the message, and the longest wait of a small message.
"""

import argparse
import concurrent.futures
import contextlib
import dataclasses
import itertools
import json
import pathlib
import random
import smtplib
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator

import cases
import chaos_world
import delay_line
import harness
import netns
import smtp_client

NUMBERS = (1, 2, 3)
FOLLOWERS = len(NUMBERS) - 1
SENDER, RECIPIENT = "sender@back.test", "user@one.test"
QUEUE = ("tbf", "burst", "64k", "latency", "50ms", "rate")
SMALL_EVERY_SECONDS = 0.5
REPLY_SECONDS = 360
CATCH_UP_SECONDS = 120


@dataclasses.dataclass(frozen=True)
class Offer:
    reply: str
    seconds: float


@dataclasses.dataclass(frozen=True)
class Transfer:
    large: Offer
    small: list[Offer]
    copies: float  # Bytes that node 1 sent, per follower and byte of the message.


def incompressible(identity: str, size: int) -> bytes:
    """A message of about `size` bytes whose lines are random octets."""
    octets = random.Random(identity).randbytes(size).translate(bytes.maketrans(b"\0\r\n", b"abc"))
    lines = [octets[at:at + 900] for at in range(0, size * 900 // 902, 900)]
    return bytes(smtp_client.make_message(identity, SENDER, RECIPIENT, 0)) + b"\r\n".join([*lines, b""])


def offer(node: harness.Node, content: bytes, recipient: str = RECIPIENT) -> Offer:
    """The last reply of one transaction, and the time from its MAIL command."""
    with smtplib.SMTP(node.options.address, node.smtp_port, "client.test", REPLY_SECONDS) as client:
        client.ehlo()
        start = time.monotonic()
        code, text = client.mail(SENDER, ["BODY=8BITMIME"])
        if code == 250:
            code, text = client.rcpt(recipient)
        if code == 250:
            code, text = client.data(content)
        return Offer(f"{code} {text.decode(errors='replace')}", time.monotonic() - start)


@contextlib.contextmanager
def three_nodes() -> Iterator[chaos_world.Cluster]:
    """Started, with leaders spread. Their next hop is a closed port on each node's own loopback."""
    options = harness.NodeOptions(routes={"*": "[127.0.0.1]:9"}, retry_waits=("1h",), expiry="5d",
                                  policy_extra=f'trusted_networks: "{netns.HUB}" postmaster_address: "{RECIPIENT}"')
    with netns.Links() as links, tempfile.TemporaryDirectory() as folder, \
            chaos_world.Cluster(len(NUMBERS), options, links, pathlib.Path(folder)) as cluster:
        cluster.start()
        yield cluster


def bytes_sent(host: netns.Host) -> int:
    shown = subprocess.run([*host.enter, "tc", "-s", "-j", "qdisc", "show", "dev", "eth0"], check=True,
                           capture_output=True)
    return int(json.loads(shown.stdout)[0]["bytes"])


def caught_up(cluster: chaos_world.Cluster) -> bool:
    return all(int(member["entries_behind"]) == 0 for group in cluster.status()["groups"]
               for member in group["members"])


def transfer(cluster: chaos_world.Cluster, name: str, mbit: int, size: int) -> Transfer:
    content = incompressible(name, size)
    for number in NUMBERS:
        cluster.links.slow(number, mbit * 1000, QUEUE)
    before = bytes_sent(cluster.links.host(1))
    answered = threading.Event()

    def small_mail(number: int) -> list[Offer]:
        offers: list[Offer] = []
        while not answered.wait(SMALL_EVERY_SECONDS):
            small = smtp_client.make_message(f"{name}-{number}-{len(offers)}", SENDER, RECIPIENT, 1000)
            offers.append(offer(cluster.by_number[number], small))
        return offers

    with concurrent.futures.ThreadPoolExecutor(len(NUMBERS)) as pool:
        beside = pool.map(small_mail, NUMBERS)
        try:
            large = offer(cluster.by_number[1], content)
        finally:
            answered.set()
        small = list(itertools.chain(*beside))
    cases.wait_until(lambda: caught_up(cluster), CATCH_UP_SECONDS, "both followers have all entries", poll=0.2)
    return Transfer(large, small, (bytes_sent(cluster.links.host(1)) - before) / FOLLOWERS / len(content))


def transfers(cluster: chaos_world.Cluster, options: argparse.Namespace) -> Iterator[tuple[int, int, Transfer]]:
    for round_trip in options.round_trip:
        with contextlib.ExitStack() as delay:
            if round_trip > 1:
                delay.enter_context(delay_line.between(cluster.links, NUMBERS, round_trip / 2000))
                # New connections: for ten seconds, BBR would size the old ones' windows for the old round trip.
                for node in cluster.nodes:
                    node.kill()
                cluster.start()
            for turn, mbit in enumerate(options.mbit):
                yield round_trip, mbit, transfer(cluster, f"large-{turn}-{round_trip}", mbit, options.bytes)


def run(options: argparse.Namespace, machine: str) -> int:
    if not netns.inside():
        why = netns.impossible()
        cases.expect(not why, f"this measurement needs network namespaces: {why}")
        netns.enter(sys.argv)
    print(f"{machine}\n\nMbit/s  round trip  reply  seconds  uplink needs  copies  small: refused  slowest", flush=True)
    refused = 0
    with three_nodes() as cluster:
        for round_trip, mbit, result in transfers(cluster, options):
            small_refused = sum(not one.reply.startswith("250") for one in result.small)
            refused += small_refused + (not result.large.reply.startswith("250"))
            needed = options.bytes * FOLLOWERS * 8 / (mbit * 1e6)
            print(f"{mbit:6}  {round_trip:7} ms  {result.large.reply[:3]:>5}  {result.large.seconds:7.1f}  "
                  f"{needed:10.1f} s  {result.copies:6.2f}  {small_refused:7} of {len(result.small):3}  "
                  f"{max((one.seconds for one in result.small), default=0):5.2f} s", flush=True)
    return 1 if refused else 0
