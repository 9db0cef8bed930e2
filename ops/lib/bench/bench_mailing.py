"""What a large mailing costs: the time to accept it and to deliver its first message, disk space, and memory.

The targets, for a million recipients of a 50 KiB template on three nodes: accepted within a minute, the first delivery
within 5 s of the start, and under 2 KiB for each recipient on each node. The stream is slow, so that nearly all
recipients are queued when the disk is measured. That figure includes logs that the store has not reclaimed yet.
"""

import argparse
import json
import subprocess
import sys
import time
from collections.abc import Iterable

import cases
import dns_responder
import harness
import sink
from bench_queue import resident_mib
from relays import Holdfast

ACCEPT_SECONDS = 3600
POLICY = 'streams { name: "bulk" message_rate: "20/1s" }\n'
PARAGRAPH = "<p>The quick brown fox jumps over the lazy dog, and the shop has a new offer for it.</p>\n"


def disk_bytes(relay: Holdfast) -> list[int]:
    # Without the space that the store has only reserved. A file may vanish while du reads the directory.
    runs = [subprocess.run(["du", "-sb", str(node.data)], capture_output=True, text=True, check=False)
            for node in relay.nodes]
    return [int(run.stdout.split()[0]) for run in runs]


def memory(relay: Holdfast) -> str:
    return ", ".join(f"{resident_mib(pid):.0f}" for pid in relay.pids()) + " MiB resident"


def send_arguments(node: harness.Node, addresses: Iterable[str], template_bytes: int) -> list[str]:
    people, html = node.directory / "people.csv", node.directory / "news.html"
    with open(people, "w", encoding="ascii") as file:
        file.write("email,name,code\n")
        file.writelines(f"{address},Person {number},{number * 7919:012}\n"
                        for number, address in enumerate(addresses))
    html.write_text("<p>Dear {{name}}, your code is {{code}}.</p>\n" + PARAGRAPH * (template_bytes // len(PARAGRAPH)))
    return ["mailing", "send", "--list", str(people), "--html", str(html), "--subject", "Hello {{name}}",
            "--from", "news@shop.example", "--no-wait"]


def unexpanded(node: harness.Node, mailing_id: str) -> int:
    """Recipients count at their receiver once they are queued as messages."""
    mailing = node.cli_json("mailing", "status", mailing_id)["mailing"]
    return int(mailing["counts"]["waiting"] - sum(one["waiting"] for one in mailing["receivers"]))


def run(options: argparse.Namespace, machine: str) -> int:
    print(f"machine: {machine}", flush=True)
    with sink.Sink() as receiver, dns_responder.Responder({}) as dns:
        resolver = f'resolver {{ forwarders: "127.0.0.1:{dns.port}" }}\n'  # For the check of the sending domain.
        settings = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{receiver.port}"}, expiry="5h", policy_extra=POLICY,
                                       node_extra=resolver)
        with Holdfast(options.nodes, settings) as relay:
            measure(relay, receiver, options)
    return 0


def measure(relay: Holdfast, receiver: sink.Sink, options: argparse.Namespace) -> None:
    node = relay.nodes[0]
    addresses = (f"person.{number}@d{number % 50}.example" for number in range(options.recipients))
    arguments = send_arguments(node, addresses, options.bytes)
    empty = disk_bytes(relay)
    print(f"before the mailing: {memory(relay)}", flush=True)
    begin = time.monotonic()
    mailing = json.loads(node.cli("--output", "json", *arguments, timeout=ACCEPT_SECONDS).stdout)["mailing"]
    started = time.monotonic()
    cases.expect_equal(mailing["counts"]["accepted"], options.recipients, "accepted recipients")
    print(f"accepted {options.recipients:,} recipients of {options.bytes:,} bytes in {started - begin:.1f} s; "
          f"{memory(relay)}", flush=True)
    first = cases.wait_until(receiver.records, ACCEPT_SECONDS, "the first delivery")[0]
    print(f"first delivery: {max(0.0, first.at - started):.2f} s after the command returned", flush=True)
    for one in relay.nodes:
        cases.wait_for_end(lambda: unexpanded(one, mailing["id"]), "all recipients are queued", poll=0.5)
    print(f"all recipients queued after {time.monotonic() - started:.1f} s; {memory(relay)}")
    stored = ", ".join(f"{(now - before) / options.recipients:,.0f}" for now, before in zip(disk_bytes(relay), empty))
    print(f"on disk: {stored} bytes for each recipient")


if __name__ == "__main__":
    sys.exit("see ops/dev bench mailing --help")
