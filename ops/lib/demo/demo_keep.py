"""`ops/dev demo --keep`: runs the sample cluster with a trickle of mail until it is interrupted."""

import contextlib
import random
import shlex
import signal
import threading
import time

import harness
import sample_cluster
import sample_statistics

RESTART_SECONDS = 60


def _instructions(sample: sample_cluster.SampleCluster) -> str:
    first, last = sample.nodes[0], sample.nodes[-1]
    command = shlex.join([harness.find_binary(first.client), "--socket", str(first.socket)])
    nodes = "\n".join(f"  node {number}   pid {node.process.pid}   SMTP 127.0.0.1:{node.smtp_port}   "
                      f"http://127.0.0.1:{node.http_port}/" for number, node in enumerate(sample.nodes, 1))
    link = first.cli("console")
    return f"""
{nodes}

About one message is sent each second, and none leaves this machine. Some receivers fail on purpose.
The charts begin with 30 days of invented statistics, whose mail a search does not find.
In another terminal, you can:

  kill a node      kill -9 {last.process.pid}
  restart it       press Enter here, or wait {RESTART_SECONDS} seconds
  send a message   swaks --server 127.0.0.1:{first.smtp_port} --to you@bigmail.example
  get a new link   {command} console

Log in to the console with this link, which works once, within five minutes:

  {link.stdout.strip()}

From another machine, first run: ssh -N -L {first.http_port}:127.0.0.1:{first.http_port} THIS_MACHINE
Press Ctrl-C to stop the nodes and delete their data."""


def _watch_enter(pressed: threading.Event) -> None:
    try:
        with open(0, "rb", buffering=0, closefd=False) as keys:
            while keys.readline():
                pressed.set()
    except OSError:
        pass  # There is no terminal, or the demo runs in its background.


def _supervise(sample: sample_cluster.SampleCluster, signals: list[int]) -> None:
    enter = threading.Event()
    threading.Thread(target=_watch_enter, args=(enter,), daemon=True).start()
    down_since: dict[int, float] = {}
    while not signals:
        sample.send_one()
        pressed = enter.wait(random.uniform(0, 120) / sample_statistics.messages_per_minute(0))
        if pressed:
            enter.clear()
        for number, node in enumerate(sample.nodes, 1):
            if signals or node.process.poll() is None:
                continue
            asked = node.process.returncode == sample_cluster.RESTART_EXIT_CODE
            if number not in down_since and not asked:
                down_since[number] = time.monotonic()
                print(f"node {number} is down; press Enter to restart it", flush=True)
            if asked or pressed or time.monotonic() - down_since[number] >= RESTART_SECONDS:
                down_since.pop(number, None)
                node.spawn()
                print(f"node {number} was restarted with pid {node.process.pid}", flush=True)


def run() -> int:
    signals: list[int] = []

    def interrupt(number: int, _frame: object) -> None:
        # The exception can be lost: smtplib replaces it with its own when the QUIT of the interrupted session fails.
        signals.append(number)
        raise KeyboardInterrupt

    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, interrupt)
    signal.signal(signal.SIGTTIN, signal.SIG_IGN)
    print("Starting three nodes, and sending sample mail ...", flush=True)
    try:
        with sample_cluster.running(lambda step: print(f"  {step}", flush=True)) as sample:
            with contextlib.suppress(KeyboardInterrupt):
                print(_instructions(sample), flush=True)
                _supervise(sample, signals)
            return 0
    except KeyboardInterrupt:
        pass
    return 1
