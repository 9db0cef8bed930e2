"""What nodes use that have nothing to do, in per cent of one core.

They relay some mail first, for an idle relay has a past, and get some seconds for what they put off.
"""

import argparse
import sys
import time

import cpu
import holdfast_bench
from mail_run import Mail, deliver
from relays import Holdfast, to_sink

SETTLE_SECONDS = 20


def run(options: argparse.Namespace, machine: str) -> int:
    print(f"machine: {machine}", flush=True)
    with holdfast_bench.Sink() as sink, Holdfast(options.nodes, to_sink(sink.port, 20)) as relay:
        deliver(relay, sink, Mail(options.messages, 1024, 20))
        time.sleep(SETTLE_SECONDS)
        before = [cpu.by_part([pid]) for pid in relay.pids()]
        time.sleep(options.seconds)
        after = [cpu.by_part([pid]) for pid in relay.pids()]
    for number, (begin, end) in enumerate(zip(before, after), 1):
        shares = {part: 100 * (end[part] - begin[part]) / options.seconds for part in end}
        shown = sorted(((share, part) for part, share in shares.items() if share >= 0.005), reverse=True)
        print(f"node {number}: {sum(shares.values()):.2f} % of a core for {options.seconds} s: "
              f"{'  '.join(f'{part} {share:.2f}' for share, part in shown)}")
    return 0


if __name__ == "__main__":
    sys.exit("see ops/dev bench idle --help")
