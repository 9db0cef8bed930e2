"""What a long queue costs: memory while it grows, CPU time of other mail beside it, and the restart.

The queued mail's next hop is a port on which nobody listens, and its retries wait an hour, so that it stays.
Printed: resident memory at marks of the queue's length; CPU time a message of --messages that are relayed end to end,
before the queue is filled and beside the whole of it; and after kill -9 the time until mail is accepted again, and
memory there. What matters is that none of them grows with the queue.
"""

import argparse
import pathlib
import subprocess
import sys
import time

import cases
import cpu
import harness
import holdfast_bench
import postfix
from mail_run import Mail, deliver
from relays import Holdfast

MARKS = (0.1, 0.25, 0.5, 1.0)
CALM_SHARE = 0.05  # Of a core.
CALM_SECONDS_MAX = 300


def resident_mib(pid: int) -> float:
    for line in pathlib.Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith("VmRSS:"):
            return int(line.split()[1]) / 1024
    return 0.0


def fill(node: harness.Node, count: int, options: argparse.Namespace) -> None:
    subprocess.run([*postfix.command("smtp-source"),
                    "-s", str(options.sessions), "-m", str(count), "-l", str(options.bytes),
                    "-d", "-f", "sender@back.test", "-t", "user@far.test", f"127.0.0.1:{node.smtp_port}"],
                   check=True, timeout=3600)


def grow(relay: Holdfast, options: argparse.Namespace) -> None:
    """Fills the queue and prints what that takes."""
    begin = time.monotonic()
    print("messages     seconds  per second  resident MiB", flush=True)
    for mark in MARKS:
        goal = int(options.queued * mark)
        fill(relay.nodes[0], goal - relay.parked, options)
        relay.parked = goal
        seconds = time.monotonic() - begin
        print(f"{goal:9}  {seconds:9.1f}  {goal / seconds:10.0f}  {resident_mib(relay.pids()[0]):12.0f}", flush=True)


def wait_until_calm(relay: Holdfast) -> None:
    """Flushes and compactions of what has filled the queue are no cost of the mail that comes after it."""
    for _ in range(CALM_SECONDS_MAX):
        with cpu.Meter(relay.pids) as meter:
            time.sleep(1)
        if sum(meter.seconds.values()) < CALM_SHARE:
            return
    print(f"the node is not calm after {CALM_SECONDS_MAX} s", flush=True)


def restart(node: harness.Node, options: argparse.Namespace) -> None:
    before = node.queue()["messages"]
    node.kill()
    ready = node.start()
    after = node.queue()["messages"]
    print(f"kill -9 with {before} messages queued: accepting mail again after {ready:.2f} s, {after} messages, "
          f"{resident_mib(node.process.pid):.0f} MiB resident", flush=True)
    if after != before or before < options.queued:
        raise cases.CaseFailed(f"{options.queued} accepted, {before} queued before the kill, {after} after it")


def run(options: argparse.Namespace, machine: str) -> int:
    print(f"machine: {machine}")
    print(f"queue of {options.queued} messages of {options.bytes} bytes, 1 replica, fsync before each 250", flush=True)
    mail = Mail(options.messages, options.bytes, options.sessions)
    with holdfast_bench.Sink() as sink:
        settings = harness.NodeOptions(routes={"far.test": f"[127.0.0.1]:{harness.free_port()}",
                                               "*": f"[127.0.0.1]:{sink.port}"}, retry_waits=("1h",), expiry="5d")
        with Holdfast(1, settings) as relay:
            alone = deliver(relay, sink, mail).cpu_us_all
            grow(relay, options)
            wait_until_calm(relay)
            beside = deliver(relay, sink, mail).cpu_us_all
            print(f"CPU us a message of {options.messages} relayed: {alone:.0f} with an empty queue, {beside:.0f} with "
                  f"{options.queued} queued: {100 * (beside / alone - 1):+.1f} %", flush=True)
            restart(relay.nodes[0], options)
    return 0


if __name__ == "__main__":
    sys.exit("see ops/dev bench queue --help")
