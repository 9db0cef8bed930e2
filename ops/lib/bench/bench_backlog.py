"""How fast a deep queue drains: this tree, the last release and Postfix, in alternating runs.

Mail for many domains is queued while its one next hop is down. Once the relay is idle, the next hop starts. The time
runs from `holdfast queue retry --all` to the last arrival. For Postfix it runs from `postqueue -f` until 99.5 % have
arrived, because Postfix may defer a few messages again. The mail is unsigned and in plain text. The mailing is queued
with `holdfast mailing send`. A run fails unless every message arrives exactly once.

CPU time and memory are totals of all the relay's processes. Memory is Holdfast's peak resident size since its start,
and Postfix's proportional size at the end. With --profile, the figures of this tree include the cost of perf.
"""

import argparse
import contextlib
import dataclasses
import json
import math
import pathlib
import statistics
import tempfile
import time

import bench_mailing
import bench_pair
import bench_rows
import cases
import cpu
import dns_responder
import harness
import holdfast_bench
import mail_run
import perf
import relays
from bench_rows import Row
from mail_run import DRAIN_SECONDS

IDLE_CORES = 0.1
IDLE_POLL_SECONDS = 0.5
IDLE_SECONDS_MAX = 60
RETRY_SECONDS = 3600
WARNINGS_SHOWN = 10
THREADS_SHOWN = 3
SYMBOLS_SHOWN = 30
WIDTH = 26
HEADER = f"{'':{WIDTH}}  messages/s  times Postfix  memory MiB  CPU us/message  by thread"

# `postqueue -f` overrides defer_transports. Nothing else starts a delivery.
POSTFIX = """defer_transports = smtp
minimal_backoff_time = 5h
maximal_backoff_time = 5h
queue_run_delay = 5h
in_flow_delay = 0s
default_destination_concurrency_limit = {connections}
initial_destination_concurrency = {connections}
smtp_connection_cache_destinations = static:all
"""


class Nodes(relays.Holdfast):
    timed_share = 1.0

    def __init__(self, count: int, port: int, connections: int, dns_port: int) -> None:
        resolver = f'resolver {{ forwarders: "127.0.0.1:{dns_port}" }}\n'  # A mailing checks its sending domain.
        super().__init__(count, dataclasses.replace(relays.to_sink(port, connections), retry_waits=("5h",),
                                                    expiry="5d", node_extra=resolver))
        self.add_limits(f"connections_per_next_hop_max: {connections}")

    def __exit__(self, *reason: object) -> None:
        """After a failure, prints the last warnings and errors: the end of a log shows only deliveries."""
        if reason[0] is not None:
            for number, node in enumerate(self.nodes, 1):
                warnings = [line for line in node.log_text().splitlines() if " level=info " not in line]
                print(f"--- last warnings of node {number}:", *warnings[-WARNINGS_SHOWN:], sep="\n", flush=True)
        super().__exit__(None)

    def queue_mailing(self, addresses: list[str], size: int) -> None:
        node = self.nodes[0]
        arguments = bench_mailing.send_arguments(node, addresses, size)
        mailing = json.loads(node.cli("--output", "json", *arguments, timeout=DRAIN_SECONDS).stdout)["mailing"]
        cases.wait_for_end(lambda: bench_mailing.unexpanded(node, mailing["id"]), "all recipients are queued", poll=0.5)

    def retry_all(self) -> None:
        self.nodes[0].cli("--timeout", str(RETRY_SECONDS), "queue", "retry", "--all", timeout=RETRY_SECONDS)


class Postfix(relays.Postfix):
    timed_share = 0.995

    def wait_for_queue_manager(self) -> None:
        cases.wait_until(lambda: self._postfix.queue_empty(("incoming", "active")), DRAIN_SECONDS,
                         "Postfix has delivered or deferred all mail", poll=0.2)

    def retry_all(self) -> None:
        self._postfix.flush()


Relay = Nodes | Postfix


@dataclasses.dataclass(frozen=True)
class Drain:
    rate: float
    memory_mib: float
    threads: bench_rows.Threads


def candidates(connections: int, dns_port: int) -> list[Row[Relay]]:
    """Postfix is first, so that each later row can be compared with it at once."""
    return [Row(bench_rows.POSTFIX, Postfix.title, lambda port: Postfix(port, POSTFIX.format(connections=connections))),
            Row("one", "one node", lambda port: Nodes(1, port, connections, dns_port)),
            Row("three", "three nodes", lambda port: Nodes(3, port, connections, dns_port)),
            Row(bench_rows.MAILING, "one node, mailing", lambda port: Nodes(1, port, connections, dns_port))]


def wait_idle(relay: Relay) -> None:
    """Keeps the deferrals and compactions that follow the filling out of the measurement."""
    if isinstance(relay, Postfix):
        relay.wait_for_queue_manager()
    deadline = time.monotonic() + IDLE_SECONDS_MAX
    while time.monotonic() < deadline:
        with cpu.Meter(relay.pids) as meter:
            time.sleep(IDLE_POLL_SECONDS)
        if sum(meter.seconds.values()) < IDLE_CORES * IDLE_POLL_SECONDS:
            return
    print(f"  {relay.title}: still busy {IDLE_SECONDS_MAX} s after the last message was queued")


def drain(relay: Relay, sink: holdfast_bench.Sink, queued: int) -> Drain:
    goal = math.ceil(queued * relay.timed_share)
    with cpu.Meter(relay.pids) as meter:
        early, begin = sink.arrived(), time.monotonic()
        cases.expect(early <= queued // 10, f"{relay.title}: {early} messages arrived before the retry")
        relay.retry_all()
        cases.wait_for_end(lambda: max(0, goal - sink.arrived()), f"{relay.title}: all arrived", poll=0.02)
        count, seconds = sink.arrived() - early, time.monotonic() - begin
        if isinstance(relay, Nodes):
            # The followers' work counts too. They are asked last, because answering costs them time.
            harness.wait_empty(relay.nodes)
    if isinstance(relay, Postfix):
        relay.wait_for_queue_manager()
        relay.retry_all()
        cases.wait_until(relay.drained, cases.STILL_SECONDS, "Postfix has delivered the rest")
    threads = {name: spent * 1e6 / count for name, spent in meter.seconds.items()}
    return Drain(count / seconds, relay.memory_mib(), threads)


def check_arrivals(addresses: list[str], record: str) -> None:
    arrived = [line.split("\t")[2] for line in record.splitlines() if line.startswith("copy\t")]
    cases.expect_equal(len(set(addresses).difference(arrived)), 0, "messages that did not arrive")
    cases.expect_equal(len(arrived), len(addresses), "copies that arrived")


def measure(row: Row[Relay], options: argparse.Namespace) -> tuple[Drain, perf.Symbols | None]:
    domains = [f"d{number}.test" for number in range(options.domains)]
    # As holdfast-bench names them.
    addresses = [f"u{number}.0@{domains[number % len(domains)]}" for number in range(options.queued)]
    port = harness.free_port()
    relay = row.make(port)
    with relay, tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as folder:
        load, domain_file = pathlib.Path(folder, "load.txt"), pathlib.Path(folder, "domains")
        if row.name == bench_rows.MAILING and isinstance(relay, Nodes):
            relay.queue_mailing(addresses, options.bytes)
        else:
            domain_file.write_text("\n".join(domains))
            mail_run.offer(relay, mail_run.Mail(options.queued, options.bytes, options.sessions), load,
                           "--domain-file", str(domain_file), "--answer-timeout", "10m")
        wait_idle(relay)
        bench_pair.exchange()
        profiled = (options.profile or options.stacks) and isinstance(relay, Nodes) and not row.of_release
        with holdfast_bench.Sink("--listen", f"127.0.0.1:{port}") as sink:
            profile = perf.Symbols(relay.pids(), options.stacks) if profiled else None
            with profile or contextlib.nullcontext():
                result = drain(relay, sink, options.queued)
            check_arrivals(addresses, sink.record.read_text())
            if load.exists():
                holdfast_bench.account([load], [sink.record], clean=True)
    return result, profile


def print_profile(profile: perf.Symbols, threads: bench_rows.Threads) -> None:
    for thread in bench_rows.busiest(threads)[:THREADS_SHOWN]:
        samples = profile.samples[thread]
        print(f"  {thread}: {samples.total()} samples")
        for symbol, count in samples.most_common(SYMBOLS_SHOWN):
            share = count / samples.total()
            print(f"    {share:6.1%} {share * threads[thread]:6.1f} us  {symbol:.160}")
    print(f"  all samples: perf report -i {profile.file}", flush=True)


def print_row(title: str, results: dict[str, list[Drain]]) -> None:
    """The medians of a row's runs."""
    rates = {name: statistics.median(run.rate for run in runs) for name, runs in results.items()}
    ratio = f"{rates[title] / rates[Postfix.title]:.2f}" if Postfix.title in rates else "-"
    memory = statistics.median(run.memory_mib for run in results[title])
    threads = [run.threads for run in results[title]]
    print(f"{title:{WIDTH}}  {rates[title]:10.0f}  {ratio:>13}  {memory:10.0f}  "
          f"{bench_rows.median_total(threads):14.0f}  {bench_rows.threads_text(bench_rows.median_threads(threads))}",
          flush=True)


def print_release_ratios(results: dict[str, list[Drain]]) -> None:
    bench_rows.print_release_ratios({title: [run.threads for run in runs] for title, runs in results.items()})


def compare(rows: list[Row[Relay]], options: argparse.Namespace) -> None:
    results: dict[str, list[Drain]] = {}
    for number in range(options.runs):
        print(f"\nrun {number + 1}\n{HEADER}", flush=True)
        this_run = {}
        for row in rows:
            result, profile = measure(row, options)
            results.setdefault(row.title, []).append(result)
            this_run[row.title] = [result]
            print_row(row.title, this_run)
            if profile:
                print_profile(profile, result.threads)
        print_release_ratios(this_run)
    if options.runs > 1:
        print(f"\nmedians\n{HEADER}")
        for title in results:
            print_row(title, results)
        print_release_ratios(results)


def run(options: argparse.Namespace, machine: str) -> int:
    reason = (options.profile or options.stacks) and perf.missing(perf.STACKS)
    cases.expect(not reason, reason)
    with dns_responder.Responder({}) as dns:
        rows = bench_rows.select(candidates(options.connections_out, dns.port), options)
        bench_rows.prepare(rows)
        print(f"machine: {machine}")
        print(f"mail: {options.queued} messages of {options.bytes} bytes for {options.domains} domains, through one "
              f"next hop over at most {options.connections_out} connections")
        print(f"Postfix: {'; '.join(POSTFIX.format(connections=options.connections_out).splitlines())}")
        compare(rows, options)
    return 0
