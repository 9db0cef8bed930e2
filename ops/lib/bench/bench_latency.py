"""How long a client waits for its 250 when the relay has little to do: at a quarter of the rate that it can accept.

Each run takes a fresh relay, finds out how many messages a second it accepts at most, and offers it a quarter of that
for some seconds, while it passes everything on to a sink. `dot to 250` is what the relay needs to make a message safe;
`whole` has the transaction's other answers too.
"""

import argparse
import statistics
import sys

import cases
import holdfast_bench
from mail_run import DRAIN_SECONDS, Mail, deliver, offer
from relays import Holdfast, to_sink

SHARE = 0.25
FIGURES = {"dot to 250": "dot_to_250", "whole": "connect_to_250"}
PERCENTILES = ("p50_us", "p99_us")


def one_run(options: argparse.Namespace) -> tuple[float, dict[str, list[float]]]:
    """(messages a second at most, {figure: milliseconds of each percentile})."""
    with holdfast_bench.Sink() as sink, Holdfast(options.nodes, to_sink(sink.port, options.connections_out)) as relay:
        highest = deliver(relay, sink, Mail(options.messages, options.bytes, options.sessions)).accept_rate
        rate = highest * SHARE
        paced = Mail(max(1, int(rate * options.seconds)), options.bytes, options.sessions)
        report = offer(relay, paced, None, "--rate", f"{rate:.1f}")
        cases.wait_until(relay.drained, DRAIN_SECONDS, "queue empty")
        return highest, {name: [report[key][percentile] / 1000 for percentile in PERCENTILES]
                         for name, key in FIGURES.items()}


def run(options: argparse.Namespace, machine: str) -> int:
    print(f"machine: {machine}")
    print(f"nodes: {options.nodes}; {options.bytes} bytes a message, {options.sessions} connections", flush=True)
    runs = []
    for number in range(options.runs):
        highest, found = one_run(options)
        runs.append(found)
        shown = "   ".join(f"{name} {of[0]:.1f} ms, p99 {of[1]:.1f}" for name, of in found.items())
        print(f"run {number + 1}  at {highest * SHARE:.0f} of {highest:.0f}/s:  {shown}", flush=True)
    print(f"\n{'':12}{'median ms':>10}{'p99 ms':>10}   medians of {options.runs} runs")
    for name in FIGURES:
        medians = [statistics.median(column) for column in zip(*(found[name] for found in runs))]
        print(f"{name:12}{medians[0]:10.1f}{medians[1]:10.1f}")
    return 0


if __name__ == "__main__":
    sys.exit("see ops/dev bench latency --help")
