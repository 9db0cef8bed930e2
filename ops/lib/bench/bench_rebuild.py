"""The time from the start of a node with a wiped disk until it votes in all groups, with a backlog and under load."""

import argparse
import concurrent.futures
import shutil
import sys
import threading
import time

import cases
import holdfast_bench
from mail_run import Mail, offer
from relays import Holdfast, to_sink

SECONDS_MAX = 600
BACKLOG_DOMAIN = "backlog.test"


def keep_offering(port: int, rate: int, done: threading.Event) -> int:
    accepted = 0
    while not done.is_set():
        report = holdfast_bench.load([port], None, "--messages", str(2 * rate), "--rate", str(rate), "--connections",
                                     "10", seconds=SECONDS_MAX)
        accepted += report["messages_accepted"]
    return accepted


def run(options: argparse.Namespace, machine: str) -> int:
    print(f"machine: {machine}", flush=True)
    with holdfast_bench.Sink() as sink, Holdfast(3, to_sink(sink.port, 20)) as relay, \
            concurrent.futures.ThreadPoolExecutor() as pool:
        first, _, wiped = relay.nodes
        first.cli("destination", "pause", BACKLOG_DOMAIN, "--for", "1h", "--reason", "benchmark")
        offer(relay, Mail(options.messages, options.bytes, 50), None, "--domain", BACKLOG_DOMAIN)
        done = threading.Event()
        load = pool.submit(keep_offering, first.smtp_port, options.rate, done)
        try:
            wiped.kill()
            shutil.rmtree(wiped.data)
            begin = time.monotonic()
            wiped.spawn()
            cases.wait_until(lambda: "rebuild 1 finished" in first.cli("audit", "list", check=False).stdout,
                             SECONDS_MAX, wiped.log_tail, poll=0.3)
            seconds = time.monotonic() - begin
        finally:
            done.set()
        print(f"it votes again after {seconds:.1f} s, with {wiped.queue()['messages']} queued messages; "
              f"{load.result()} were accepted meanwhile")
    return 0


if __name__ == "__main__":
    sys.exit("see ops/dev bench rebuild --help")
