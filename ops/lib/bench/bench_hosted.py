"""What large tables of hosted domains and recipients cost: load time, memory, and CPU time for each message.

Three clusters take turns with the same mail from an untrusted client. The first has a wildcard in relay_domains and no
tables. The second hosts the domains, and the third also finds each recipient in its domain's list. The CPU time is that
of all nodes together, and includes delivery. The profile has `dsn: ALWAYS`, so that no cluster evaluates SPF.
"""

import argparse
import dataclasses
import pathlib
import sys
import time

import cases
import cpu
import holdfast_bench
from bench_queue import resident_mib
from mail_run import DRAIN_SECONDS, Mail, offer
from relays import Holdfast, to_sink

UNTRUSTED = 'trusted_networks: "192.0.2.0/24"\n'
PROFILE = 'domain_profiles { name: "bench" dsn: ALWAYS }'
SETTLE_SECONDS = 10


def memory(relay: Holdfast) -> str:
    return ", ".join(f"{resident_mib(pid):.0f}" for pid in relay.pids()) + " MiB resident"


def timed(relay: Holdfast, *arguments: str) -> float:
    begin = time.monotonic()
    relay.nodes[0].cli(*arguments, timeout=DRAIN_SECONDS)
    return time.monotonic() - begin


def load_domains(relay: Holdfast, domains: list[str], primary: str) -> None:
    file: pathlib.Path = relay.nodes[0].directory / "domains.txt"
    file.write_text("".join(f"{domain}\n" for domain in domains))
    seconds = timed(relay, "hosted", "load", str(file), "--primary", primary, "--profile", "bench")
    print(f"hosted load, {len(domains):,} domains: {seconds:.1f} s", flush=True)


def load_recipients(relay: Holdfast, domains: list[str], addresses: int) -> None:
    """The addresses are those that holdfast-bench sends to."""
    folder: pathlib.Path = relay.nodes[0].directory
    with open(folder / "addresses.txt", "w", encoding="ascii") as file:
        file.writelines(f"u{number}.0@{domains[number % len(domains)]}\n" for number in range(addresses))
    print(f"before the load: {memory(relay)}", flush=True)
    for title in (f"{addresses:,} addresses", "the same file again"):
        seconds = timed(relay, "recipients", "load", str(folder / "addresses.txt"))
        print(f"recipients load, {title}: {seconds:.1f} s; {memory(relay)}", flush=True)


def cpu_us(relay: Holdfast, sink: holdfast_bench.Sink, mail: Mail, domains: list[str]) -> dict[str, float]:
    """For each message, by part of the node."""
    goal = sink.arrived() + mail.messages
    with cpu.Meter(relay.pids) as meter:
        offer(relay, mail, None, *(word for domain in domains for word in ("--domain", domain)))
        cases.wait_until(lambda: sink.arrived() >= goal, DRAIN_SECONDS, "all mail has arrived", poll=0.02)
        cases.wait_until(relay.drained, DRAIN_SECONDS, "the queue is empty", poll=0.02)
    return {part: seconds * 1e6 / mail.messages for part, seconds in meter.seconds.items()}


def report(title: str, relay: Holdfast, runs: list[dict[str, float]]) -> float:
    """Prints the median run, and returns its total."""
    parts = sorted(runs, key=lambda one: sum(one.values()))[len(runs) // 2]
    total = sum(parts.values())
    shown = "  ".join(f"{part} {us:.0f}" for part, us in sorted(parts.items()) if us >= 1)
    print(f"{title}: {total:.0f} us of CPU time a message ({shown}); {memory(relay)}")
    return total


def run(options: argparse.Namespace, machine: str) -> int:
    cases.expect(options.messages <= options.addresses, "--messages must not exceed --addresses")
    print(f"machine: {machine}", flush=True)
    domains = [f"d{number}.hosted.test" for number in range(options.domains)]
    mail = Mail(options.messages, options.bytes, options.sessions)
    with holdfast_bench.Sink() as sink:
        def make(policy: str) -> Holdfast:
            base = to_sink(sink.port, options.connections_out)
            return Holdfast(options.nodes, dataclasses.replace(base, policy_extra=UNTRUSTED + policy))

        with make('relay_domains { domain: ".hosted.test" }') as plain, make(PROFILE) as hosted, \
                make(PROFILE) as listed:
            for relay in (hosted, listed):
                load_domains(relay, domains, f"[127.0.0.1]:{sink.port}")
            load_recipients(listed, domains, options.addresses)
            time.sleep(SETTLE_SECONDS)
            relays = {"without tables": plain, "with domains": hosted, "with domains and recipients": listed}
            # The first round only warms up.
            rounds = [{title: cpu_us(relay, sink, mail, domains) for title, relay in relays.items()}
                      for _ in range(options.runs + 1)][1:]
            none, some, full = (report(title, relay, [one[title] for one in rounds]) for title, relay in relays.items())
            print(f"cost of the recipients: {100 * (full / some - 1):+.1f} %; "
                  f"of domains and recipients: {100 * (full / none - 1):+.1f} %")
    return 0


if __name__ == "__main__":
    sys.exit("see ops/dev bench hosted --help")
