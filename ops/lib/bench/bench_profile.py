"""Where the time goes: CPU time a message by part of the work, system calls, Raft entries, syncs and frames.

Once for accepting, with a next hop that is away, and once for relaying end to end. The mail goes through twice. The
first time nothing disturbs it: that gives the CPU time of all nodes together, and what they count themselves. The
second time perf looks on, and counts system calls; its samples share the time of each thread out over the parts
(ops/lib/bench/cpu_parts.py says what belongs to which).

perf comes with `ops/dev setup profile` and wants root. Without it there are threads instead of parts, and no system
calls.
"""

import argparse
import contextlib
import sys
from collections.abc import Callable

import cpu_parts
import harness
import holdfast_bench
import node_work
import perf
from mail_run import Mail, Passed, accept, deliver, warm_up
from relays import Holdfast, to_sink

THREADS_SHOWN = 4
UNKNOWN_SHOWN = 8


def print_parts(passed: Passed, samples: list[cpu_parts.Sample]) -> None:
    parts = cpu_parts.spread(passed.cpu_us, cpu_parts.count(samples))
    print(f"{'CPU us a message':28}{passed.cpu_us_all:8.1f}")
    for part, threads in sorted(parts.items(), key=lambda item: -sum(item[1].values())):
        shown = sorted(((us, thread) for thread, us in threads.items() if us >= 0.5), reverse=True)[:THREADS_SHOWN]
        print(f"  {part:26}{sum(threads.values()):8.1f}   {', '.join(f'{thread} {us:.0f}' for us, thread in shown)}")
    unknown = cpu_parts.unknown(samples, UNKNOWN_SHOWN)
    if unknown:
        names = "; ".join(f"{name} {100 * found / len(samples):.1f} %" for name, found in unknown)
        print(f"  most of `{cpu_parts.OTHER}`, of all samples: {names}")


def print_threads(passed: Passed) -> None:
    print(f"{'CPU us a message':28}{passed.cpu_us_all:8.1f}")
    for thread, us in sorted(passed.cpu_us.items(), key=lambda item: -item[1]):
        print(f"  {thread:26}{us:8.1f}")


def print_counts(title: str, counts: dict[str, int], messages: int) -> None:
    if not counts:
        return
    print(title)
    for name, count in sorted(counts.items(), key=lambda item: -item[1]):
        if count >= messages / 200:
            print(f"  {name:26}{count / messages:8.2f}")


def profile(title: str, relay: Holdfast, messages: int, send: Callable[[], Passed]) -> None:
    before = node_work.read(relay.nodes)
    passed = send()
    work = node_work.since(before, node_work.read(relay.nodes))
    rate = passed.deliver_rate or passed.accept_rate
    print(f"\n== {title}, {relay.title}: {rate:.0f} messages a second", flush=True)
    if perf.missing(perf.STACKS):
        print_threads(passed)
    else:
        with contextlib.ExitStack() as watched:
            stacks = watched.enter_context(perf.Stacks(relay.pids()))
            calls = None if perf.missing(perf.CALLS) else watched.enter_context(perf.SystemCalls(relay.pids()))
            send()
        print_parts(passed, list(cpu_parts.read_samples(stacks.text)))
        if calls:
            print_counts("system calls a message", calls.counts, messages)
    print_counts("a message", work, messages)
    sys.stdout.flush()


def run(options: argparse.Namespace, machine: str) -> int:
    mail = Mail(options.messages, options.bytes, options.sessions)
    print(f"machine: {machine}")
    print(f"mail: {mail.messages} messages of {mail.bytes} bytes over {mail.sessions} connections, passed on over at "
          f"most {options.connections_out}")
    if perf.missing(perf.STACKS):
        print(f"bench: {perf.missing(perf.STACKS)}; there are threads instead of parts, and no system calls",
              file=sys.stderr)
    elif perf.missing(perf.CALLS):
        print(f"bench: {perf.missing(perf.CALLS)}; there are no system calls", file=sys.stderr)
    away = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{harness.free_port()}"}, retry_waits=("1h",), expiry="5d")
    with Holdfast(options.nodes, away) as relay:
        profile("accept", relay, mail.messages, lambda: accept(relay, mail))
    with holdfast_bench.Sink() as sink, Holdfast(options.nodes, to_sink(sink.port, options.connections_out)) as relay:
        warm_up(relay, sink, mail)
        profile("relay end to end", relay, mail.messages, lambda: deliver(relay, sink, mail))
    return 0


if __name__ == "__main__":
    sys.exit("see ops/dev bench profile --help")
