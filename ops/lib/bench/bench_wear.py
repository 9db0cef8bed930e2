"""Whether a relay gets slower with what it has done: CPU time a message after many, against that of the first.

Each run takes a fresh relay and measures its first 5,000 messages and 5,000 more once --relayed have gone through it.
All are delivered to a sink before the next ones come, so nothing but what they leave behind differs.
"""

import argparse
import statistics
import sys

import holdfast_bench
from mail_run import Mail, deliver
from relays import Holdfast, to_sink


def one_run(options: argparse.Namespace) -> tuple[float, float]:
    """CPU us a message: of the first, and after the others."""
    measured = Mail(options.messages, options.bytes, options.sessions)
    between = Mail(options.relayed - options.messages, options.bytes, options.sessions)
    with holdfast_bench.Sink() as sink, Holdfast(options.nodes, to_sink(sink.port, options.connections_out)) as relay:
        first = deliver(relay, sink, measured).cpu_us_all
        deliver(relay, sink, between)
        return first, deliver(relay, sink, measured).cpu_us_all


def run(options: argparse.Namespace, machine: str) -> int:
    if options.relayed <= options.messages:
        print("bench: --relayed must be more than --messages", file=sys.stderr)
        return 2
    print(f"machine: {machine}")
    print(f"nodes: {options.nodes}; {options.bytes} bytes a message, {options.sessions} connections", flush=True)
    ratios = []
    for number in range(options.runs):
        first, last = one_run(options)
        ratios.append(last / first)
        print(f"run {number + 1}  CPU us a message: first {options.messages}: {first:.0f}   "
              f"after {options.relayed}: {last:.0f}   {100 * (last / first - 1):+.1f} %", flush=True)
    print(f"median of {options.runs}: {100 * (statistics.median(ratios) - 1):+.1f} %")
    return 0


if __name__ == "__main__":
    sys.exit("see ops/dev bench wear --help")
