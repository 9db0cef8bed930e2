"""Signed, encrypted, full-size mail to many domains, through Holdfast and through Postfix with OpenDKIM in turns.

Each message is HTML for one recipient. 40, 15 and 8 % go to three providers, 17 % to domains that two of them host, and
20 % to domains with their own hosts. Hosts are found by MX records. They are in another network namespace, offer
STARTTLS with a P-256 certificate, and answer 20 ms late, the final dot another 30 ms late. Every relay syncs a message
before its 250 and signs it with RSA-2048. The mailing has five variables, and goes to the HTTP API in twelve batches.

The time runs from the first submission to the last arrival. A run counts only if every message arrived once, signed and
inside TLS, and none was deferred. CPU, memory and bytes are totals of all the relay's processes. Memory is
Holdfast's peak resident size, and Postfix's proportional size at the end. It needs root and `ops/dev setup`.
"""

import argparse
import contextlib
import dataclasses
import math
import os
import pathlib
import resource
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator

import bench_pair
import bench_profile
import bench_rows
import campaign_workload
import cases
import cpu
import cpu_parts
import dns_responder
import holdfast_bench
import mail_run
import netns
import perf
from bench_rows import Row
from campaign_relays import POSTFIX, Nodes, SigningPostfix, Survivors
from relays import DNS_TTL_SECONDS, proc_numbers

BODIES = 64
BAD_PERCENT = 5
MISTYPED_DOMAINS = 200
BAD_MAILING_RECIPIENTS = 999  # A larger mailing with so many bad addresses pauses itself.
WARM_UP_MESSAGES = 100
REASONS_SHOWN = 5
WIDTH = 32
HEADER = (f"{'':{WIDTH}}  messages/s  CPU us/message  memory MiB  peer KiB/message  disk KiB/message  handshakes  "
          "resumed  deferred  busiest apply us")

Relay = Nodes | SigningPostfix


@dataclasses.dataclass(frozen=True)
class Figures:
    rate: float
    cpu_us: float
    memory_mib: float
    peer_kib: float
    disk_kib: float
    handshakes: float
    resumed: float
    deferred: float
    apply_us: float  # Of the node whose apply thread is busiest. That thread limits the cluster.

    def row(self, title: str) -> str:
        return (f"{title:{WIDTH}}  {self.rate:10.0f}  {self.cpu_us:14.0f}  {self.memory_mib:10.0f}  "
                f"{self.peer_kib:16.1f}  {self.disk_kib:16.1f}  {self.handshakes:10.0f}  {self.resumed:7.0f}  "
                f"{self.deferred:8.0f}  {self.apply_us:16.0f}")


@dataclasses.dataclass(frozen=True)
class Result:
    figures: Figures
    threads: dict[str, float]  # CPU microseconds for each message.
    faults: list[str]  # Why the run does not count.
    stacks: str


class Campaign:
    """The workload's files, and one run of it at a time."""

    def __init__(self, options: argparse.Namespace, folder: pathlib.Path, receivers: netns.Host) -> None:
        self._folder, self._receivers = folder, receivers
        self._mail = mail_run.Mail(options.messages, options.bytes, options.sessions)
        domains = campaign_workload.Domains(options.domains)
        self.zone = domains.zone()
        drawn = domains.draw(options.messages)
        self._bad_percent = BAD_PERCENT if options.bad_addresses else 0
        self._mistyped = range(0, len(drawn) if options.bad_addresses else 0, 100 // BAD_PERCENT)
        for number, place in enumerate(self._mistyped):
            drawn[place] = f"mistyped{number % MISTYPED_DOMAINS}.test"
        # As holdfast-bench names them.
        self._addresses = [f"u{number}.0@{domain}" for number, domain in enumerate(drawn)]
        self._template = campaign_workload.template(options.bytes)
        (folder / "domains").write_text("\n".join(drawn))
        for seed in range(BODIES):
            (folder / f"body{seed}").write_bytes(campaign_workload.content(options.bytes, seed))
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-subj", "/CN=mx.test", "-keyout", folder / "mx.pem", "-out", folder / "mx.pem"],
                       check=True, capture_output=True)

    def _sink(self, reject_percent: int = 0) -> holdfast_bench.Sink:
        # Its one thread stands for all receivers. If it got too little CPU time, the nodes would probe them for stalls.
        enter = (*self._receivers.enter, "nice", "-n", "-10")
        return holdfast_bench.Sink("--listen", "0.0.0.0:25", "--certificate", str(self._folder / "mx.pem"), "--latency",
                                   "20", "--delay", "30", "--connections-max", "10000",
                                   "--reject-percent", str(reject_percent), enter=enter)

    def _submit(self, candidate: Row[Relay], relay: Relay, record: pathlib.Path) -> None:
        if candidate.name == bench_rows.MAILING and isinstance(relay, Nodes):
            size = BAD_MAILING_RECIPIENTS if self._mistyped else len(self._addresses)
            size = math.ceil(len(self._addresses) / math.ceil(len(self._addresses) / size))
            for first in range(0, len(self._addresses), size):
                relay.send_mailing(self._template, self._addresses[first:first + size])
        else:
            mail_run.offer(relay, self._mail, record, "--domain-file", str(self._folder / "domains"),
                           "--content", *(str(self._folder / f"body{seed}") for seed in range(BODIES)))

    def _warm_up(self, relay: Relay) -> None:
        with self._sink():
            mail_run.offer(relay, dataclasses.replace(self._mail, messages=WARM_UP_MESSAGES), None,
                           "--domain", campaign_workload.WARM_UP_DOMAIN)
            cases.wait_until(relay.drained, 120, "the warm-up mail is delivered")

    def _waiting(self, relay: Relay, sink: holdfast_bench.Sink) -> int:
        missing: int = max(0, self._mail.messages - sink.arrived())
        # The sink does not see every bounce. Asking the relay costs it time, so that is left for the end.
        if missing < 3 * len(self._mistyped) and isinstance(relay, Nodes):
            return relay.mailings_waiting()
        return missing

    def measure(self, candidate: Row[Relay], profile: bool = False) -> Result:
        count = self._mail.messages
        with candidate.make() as relay:
            self._warm_up(relay)
            bench_pair.exchange()
            with self._sink(self._bad_percent) as sink:
                load = sink.directory / "load.txt"
                sent, written = relay.peer_bytes(), proc_numbers(relay.pids(), "io", "write_bytes")
                applied = apply_seconds(relay)
                with contextlib.ExitStack() as watches:
                    stacks = watches.enter_context(perf.Stacks(relay.pids())) if profile else None
                    meter = watches.enter_context(cpu.Meter(relay.pids))
                    begin = time.monotonic()
                    self._submit(candidate, relay, load)
                    cases.wait_for_end(lambda: self._waiting(relay, sink),
                                       lambda: f"all mail has arrived; deferred: {relay.deferrals()}", poll=0.02)
                    seconds = time.monotonic() - begin
                    cases.wait_until(relay.drained, 120, "the queue is empty")
                written = proc_numbers(relay.pids(), "io", "write_bytes") - written
                busiest = max(now - before for now, before in zip(apply_seconds(relay), applied))
                threads = {part: spent * 1e6 / count for part, spent in meter.seconds.items()}
                counts, deferrals = sink.stop(), relay.deferrals()
                figures = Figures(count / seconds, sum(threads.values()), relay.memory_mib(),
                                  (relay.peer_bytes() - sent) / count / 1024, written / count / 1024,
                                  counts["handshakes"], counts["resumed"], deferrals.total(), busiest * 1e6 / count)
                # Mail for a mistyped domain is deferred until a second node agrees.
                faults = [f"{times} deferred: {why}" for why, times in deferrals.most_common()
                          if "mistyped" not in why][:REASONS_SHOWN]
                faults += arrival_faults(self._addresses, sink.record.read_text(), counts,
                                         len(self._mistyped) + counts["rejected"])
                if counts["bytes"] < 0.9 * counts["messages"] * self._mail.bytes:
                    faults.append("messages were too short")
                if load.exists() and not holdfast_bench.account([load], [sink.record])["clean"]:
                    faults.append("messages were lost or changed")
        return Result(figures, threads, faults, stacks.text if stacks else "")


def apply_seconds(relay: Relay) -> list[float]:
    """For each process, so far."""
    return [cpu.by_part([pid]).get("hf-apply", 0.0) for pid in relay.pids()]


def arrival_faults(addresses: list[str], record: str, counts: dict[str, int], bad: int = 0) -> list[str]:
    """Compares the sink's record and counters with what was sent, of which `bad` cannot arrive."""
    arrived = [line.split("\t")[2] for line in record.splitlines() if line.startswith("copy\t")]
    wrong = {"did not arrive": len(set(addresses) - set(arrived)) - bad,
             "arrived again": len(arrived) - len(set(arrived)),
             "had no signature": counts["messages"] - counts["signed"],
             "came without TLS": counts["messages"] - counts["encrypted"]}
    return [f"{number} {what}" for what, number in wrong.items() if number]


@contextlib.contextmanager
def network(options: argparse.Namespace) -> Iterator[Campaign]:
    with netns.Links() as links, tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as name:
        host, resolver = links.host(1), pathlib.Path(name) / "resolv.conf"
        resolver.write_text("nameserver 127.0.0.1\n")
        for command in ([*host.enter, "ip", "route", "add", "local", str(campaign_workload.RECEIVERS), "dev", "lo"],
                        ["ip", "route", "add", str(campaign_workload.RECEIVERS), "via", host.address],
                        ["mount", "--bind", str(resolver), "/etc/resolv.conf"]):
            subprocess.run(command, check=True)
        campaign = Campaign(options, pathlib.Path(name), host)
        with dns_responder.Responder(campaign.zone, port=53, ttl=DNS_TTL_SECONDS):
            yield campaign


def candidates(options: argparse.Namespace, zone: dict[str, dns_responder.Answer]) -> list[Row[Relay]]:
    rows: list[Row[Relay]] = [Row("one", "one node", lambda: Nodes(1, zone)),
                              Row("three", "three nodes", lambda: Nodes(3, zone)),
                              Row(bench_rows.MAILING, "three nodes, mailing", lambda: Nodes(3, zone))]
    if options.bad_addresses:
        return bench_rows.select(rows[-1:], options)
    if options.peer_tls:
        rows += [Row("peer-tls", "three nodes, peer TLS", lambda: Nodes(3, zone, peer_tls=True)),
                 Row("one-down", "two of three, peer TLS", lambda: Survivors(3, zone, peer_tls=True))]
    if options.uncompressed:
        rows += [Row("one-uncompressed", "one node, uncompressed", lambda: Nodes(1, zone, compress=False)),
                 Row("three-uncompressed", "three nodes, uncompressed", lambda: Nodes(3, zone, compress=False))]
    if not options.profile:
        rows.append(Row(bench_rows.POSTFIX, "Postfix", SigningPostfix))
    return bench_rows.select(rows, options)


def print_medians(counted: dict[str, list[Result]]) -> None:
    medians = {title: Figures(*[statistics.median(column)
                                for column in zip(*(dataclasses.astuple(run.figures) for run in runs))])
               for title, runs in counted.items()}
    threads = {title: [run.threads for run in runs] for title, runs in counted.items()}
    print(f"\nmedians\n{HEADER}  runs{'  times Postfix' if 'Postfix' in medians else ''}")
    for title, figures in medians.items():
        ratio = f"  {figures.rate / medians['Postfix'].rate:13.2f}" if "Postfix" in medians else ""
        print(f"{figures.row(title)}  {len(counted[title]):4}{ratio}")
        print(f"  by thread: {bench_rows.threads_text(bench_rows.median_threads(threads[title]))}")
    bench_rows.print_release_ratios(threads)
    plain, encrypted = medians.get("three nodes"), medians.get("three nodes, peer TLS")
    if plain and encrypted:
        print(f"TLS between the nodes changes CPU per message by {encrypted.cpu_us / plain.cpu_us - 1:+.1%} "
              f"and the rate by {encrypted.rate / plain.rate - 1:+.1%}")


def compare(options: argparse.Namespace, campaign: Campaign) -> int:
    counted: dict[str, list[Result]] = {}
    exit_code = 0
    for number in range(1 if options.profile else options.runs):
        print(f"\nrun {number + 1}\n{HEADER}")
        for candidate in candidates(options, campaign.zone):
            result = campaign.measure(candidate)
            print(result.figures.row(candidate.title))
            print(f"  by thread: {bench_rows.threads_text(result.threads)}", flush=True)
            for fault in result.faults:
                print(f"  this run does not count: {fault}")
                exit_code = 1
            if not result.faults:
                counted.setdefault(candidate.title, []).append(result)
            if options.profile:
                # perf slows the nodes down, so its samples only divide the time of the undisturbed run.
                samples = cpu_parts.read_samples(campaign.measure(candidate, profile=True).stacks)
                bench_profile.print_parts(mail_run.Passed(0, result.figures.rate, result.threads), list(samples))
    print_medians(counted)
    return exit_code


def run(options: argparse.Namespace, machine: str) -> int:
    if not netns.inside():
        reason = netns.impossible() or (options.profile and perf.missing(perf.STACKS))
        cases.expect(not reason, reason)
        bench_rows.prepare(candidates(options, {}))
        # A system configuration that prefers P-384 would add milliseconds to each handshake.
        os.environ["OPENSSL_CONF"] = "/dev/null"
        os.environ.setdefault("HOLDFAST_BIN", str(pathlib.Path(holdfast_bench.program()).parents[2]))
        netns.enter(sys.argv)
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    print(f"machine: {machine}")
    print(f"mail: {options.messages} messages of {options.bytes} bytes over {options.sessions} connections, "
          f"to 3 providers and up to {options.domains} other domains")
    print(f"Postfix: {'; '.join(POSTFIX.splitlines())}", flush=True)
    with network(options) as campaign:
        return compare(options, campaign)
