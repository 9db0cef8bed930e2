"""How much opens and clicks delay mail and unsubscribe requests.

A tracked mailing of --recipients is delivered first. Each run then measures --seconds without requests, and as long
with --rate requests a second for its images and links. Each request has its own connection, without TLS, and is the
first of its recipient as long as there are enough. Meanwhile messages and unsubscribe requests alternate. A message is
timed from its request to its arrival at the receiver.

Real browsers take no CPU time from the nodes, so the process that plays them runs only on an otherwise idle core.
The result shows the rate that it reached.
"""

import argparse
import collections
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import os
import quopri
import re
import socket
import statistics
import sys
import time
from collections.abc import Iterator

import cases
import harness
import sink
from relays import SENDER_DOMAIN, Signing

POLICY = 'streams { name: "bulk" unsubscribe_url: "http://localhost" allow_tracking: true }'
HTML = '<a href="https://shop.example/offers?utm_source=newsletter&amp;reader={{email}}">Offers</a> {{unsubscribe_url}}'
SENDER = f"news@{SENDER_DOMAIN}"
PROBE_SECONDS = 0.02
REQUESTS_OPEN_MAX = 20
DELIVERY_SECONDS = 1800


class Sender(Signing):
    """Nodes with the HTTP API, and a user with a key."""

    def __init__(self, count: int, receiver: sink.Sink) -> None:
        routes = {"*": f"[127.0.0.1]:{receiver.port}"}
        super().__init__(count, harness.NodeOptions(routes=routes, policy_extra=POLICY, defaults=True))
        self.receiver, self.key = receiver, ""
        self.api_ports = [harness.free_port() for _ in self.nodes]
        for node, port in zip(self.nodes, self.api_ports):
            with open(node.config, "a", encoding="utf-8") as config:
                config.write(f'api {{ address: "127.0.0.1:{port}" }}\n')

    def configure(self) -> None:
        self.nodes[0].cli("user", "add", "shop", "--senders", SENDER)
        self.key = self.nodes[0].cli_json("user", "key", "add", "shop")["key"]

    def post(self, port: int, path: str, body: str, kind: str = "application/json") -> None:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
            connection.request("POST", path, body, {"Authorization": f"Bearer {self.key}", "Content-Type": kind})
            answer = connection.getresponse()
            cases.expect(answer.status < 300, f"{path}: {answer.status} {answer.read()!r}")


def request_all(ports: list[int], paths: list[str], rate: float) -> float:
    """Returns the requests a second that it reached."""
    os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
    begin = time.monotonic()
    clients: collections.deque[socket.socket] = collections.deque()
    for number, path in enumerate(paths):
        time.sleep(max(0.0, begin + number / rate - time.monotonic()))
        clients.append(socket.socket())
        clients[-1].connect(("127.0.0.1", ports[number % len(ports)]))
        clients[-1].sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
        while len(clients) > (REQUESTS_OPEN_MAX if number + 1 < len(paths) else 0):
            with clients.popleft() as client:
                cases.expect(client.recv(4096)[9:12] in (b"200", b"302"), "a request was refused")
    return len(paths) / (time.monotonic() - begin)


def deliver_mailing(relay: Sender, recipients: int) -> str:
    """Returns the text of all its messages."""
    for first in range(0, recipients, 10_000):
        people = [f"reader{number}@people.test" for number in range(first, min(recipients, first + 10_000))]
        mailing = {"from": SENDER, "subject": "News", "html": HTML, "recipients": people, "summary": False,
                   "track_opens": True, "track_clicks": True}
        relay.post(relay.api_ports[0], "/v1/mailings", json.dumps(mailing))
    cases.wait_until(lambda: relay.receiver.counts()["accepted"] >= recipients, DELIVERY_SECONDS, "its mail", poll=1)
    bodies = (one.content.partition(b"\r\n\r\n")[2] for one in relay.receiver.records())
    return "".join(quopri.decodestring(body).decode() for body in bodies)


def probe(relay: Sender, links: Iterator[str], seconds: float) -> tuple[list[float], list[float]]:
    """The seconds that each message and each unsubscribe request took."""
    sent: dict[str, float] = {}
    unsubscribes = []
    end = time.monotonic() + seconds
    for port in itertools.takewhile(lambda _: time.monotonic() < end, itertools.cycle(relay.api_ports)):
        address = f"reset{time.monotonic_ns()}@people.test"
        sent[address] = time.monotonic()
        message = {"from": SENDER, "to": address, "subject": "Password reset", "text": "Use this link."}
        relay.post(port, "/v1/messages", json.dumps(message))
        time.sleep(PROBE_SECONDS)
        begin = time.monotonic()
        relay.post(port, next(links), "List-Unsubscribe=One-Click", "application/x-www-form-urlencoded")
        unsubscribes.append(time.monotonic() - begin)
        time.sleep(PROBE_SECONDS)

    def arrivals() -> list[float]:
        return [one.at - sent[one.recipients[0]] for one in relay.receiver.records() if one.recipients[0] in sent]

    cases.wait_until(lambda: len(arrivals()) >= len(sent), DELIVERY_SECONDS, "all messages", poll=0.5)
    return arrivals(), unsubscribes


def total(relay: Sender, metric: str) -> int:
    return int(sum(node.metric(metric) for node in relay.nodes))


def run(options: argparse.Namespace, machine: str) -> int:
    print(f"machine: {machine}", flush=True)
    times: dict[str, list[list[float]]] = {"message": [[], []], "unsubscribe": [[], []]}
    with concurrent.futures.ProcessPoolExecutor(1) as browsers, sink.Sink(sink.SinkOptions()) as receiver, \
            Sender(options.nodes, receiver) as relay:
        text = deliver_mailing(relay, options.recipients)
        paths = itertools.cycle(re.findall(r"/track/\w+/\w+", text))
        links = itertools.cycle(re.findall(r"/unsubscribe/\w+", text))
        rates = []
        for _ in range(options.runs):
            cases.wait_until(lambda: total(relay, "holdfast_tracking_waiting") == 0, DELIVERY_SECONDS, "all counted")
            quiet = probe(relay, links, options.seconds)
            load = browsers.submit(request_all, relay.api_ports,
                                   list(itertools.islice(paths, options.rate * options.seconds)), options.rate)
            busy = probe(relay, links, options.seconds)
            rates.append(load.result())
            for (without, beside), new_without, new_beside in zip(times.values(), quiet, busy):
                without += new_without
                beside += new_beside
        dropped = total(relay, "holdfast_tracking_dropped_total")
    print(f"{statistics.median(rates):,.0f} requests a second; {dropped} were not counted")
    print(f"{'ms':18}{'without':>9}{'beside':>9}{'ratio':>7}")
    for (name, samples), percent in itertools.product(times.items(), (50, 95)):
        before, after = (1000 * statistics.quantiles(one, n=100)[percent - 1] for one in samples)
        print(f"{f'{name}, p{percent}':18}{before:9.1f}{after:9.1f}{after / before:7.2f}")
    return 0


if __name__ == "__main__":
    sys.exit("see ops/dev bench tracking --help")
