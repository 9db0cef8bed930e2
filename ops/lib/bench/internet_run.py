"""One run of `ops/dev bench internet`, as a process in its own namespaces. Its argument is the options, as JSON."""

import argparse
import contextlib
import json
import math
import pathlib
import signal
import sys
import time
from collections.abc import Iterable
from typing import Any

import cpu
import internet_bound
import internet_model as model
import internet_network
import internet_receivers
import netns
import released
from bench_rows import POSTFIX, RELEASE
from internet_load import Load
from internet_result import ROWS, Result, share
from internet_senders import Nodes, PostfixServers
from internet_servers import Servers

SMTP_RATE = 250
TRANSACTIONAL_SECONDS = 90
TRANSACTIONAL_GRACE_SECONDS = 15  # For the messages that are under way when a run ends.
STATUS_SECONDS = 10
POLL_SECONDS = 0.25

Sender = Nodes | PostfixServers


class Run:
    def __init__(self, options: argparse.Namespace) -> None:
        self._options, self._row = options, ROWS[options.row]
        receivers = internet_receivers.select(options.receivers, options.silent_ipv6, not options.no_rate_limits)
        self._mail = model.draw(receivers, options.messages, options.seed)
        self._orders = model.draw(receivers, TRANSACTIONAL_SECONDS, options.seed, "order", unknown=False)
        self._bound = internet_bound.arrivals(self._mail, math.inf if self._row.mailing else SMTP_RATE)
        self._servers = Servers(receivers, options.seed)
        self._samples: list[dict[str, Any]] = []
        self._begin = 0.0

    def _sender(self, links: netns.Links) -> Sender:
        if self._options.row == POSTFIX:
            return PostfixServers()
        return Nodes(links, setup=self._row.setup,
                     programs=released.programs(RELEASE) if self._row.release else pathlib.Path())

    def _now(self) -> float:
        return time.monotonic() - self._begin

    def _count(self, addresses: Iterable[str]) -> int:
        return sum(address in self._servers.arrived for address in addresses)

    def _arrivals(self, addresses: Iterable[str]) -> list[float]:
        arrived = self._servers.arrived
        return sorted(round(arrived[address] - self._begin, 2) for address in addresses if address in arrived)

    def _wait(self, mailing: Nodes | None) -> None:
        needed = share(len(self._bound), self._options.until)
        while self._count(self._bound) < needed and self._now() < self._options.seconds:
            if mailing and self._now() >= (len(self._samples) + 1) * STATUS_SECONDS:
                self._samples.append({"at": self._now(), "status": mailing.mailing_status()})
            time.sleep(POLL_SECONDS)

    def _send_list(self, sender: Sender) -> float:
        """Waits for the end of the run. Returns when the last message was accepted."""
        if self._row.mailing and isinstance(sender, Nodes):
            sender.send_mailing(self._mail)
            submitted = self._now()
            self._wait(sender)
            return submitted
        with Load(sender.targets, self._mail, SMTP_RATE, "bulk") as load:
            self._wait(None)
        return max(load.accepted, default=self._begin) - self._begin

    def _receiver(self, name: str) -> dict[str, Any]:
        bound = {address: at for address, at in self._bound.items() if self._mail[address].name == name}
        return {**vars(self._servers.tallies[name]), "deliverable": len(bound), "arrivals": self._arrivals(bound),
                "bound": max(bound.values(), default=0.0)}

    def _keep_logs(self, sender: Sender) -> None:
        for number, text in enumerate(sender.logs(), 1):
            pathlib.Path(self._options.path).with_suffix(f".{number}.log").write_text(text)

    def measure(self, links: netns.Links) -> Result:
        options, servers = self._options, self._servers
        with servers, self._sender(links) as sender, contextlib.ExitStack() as stack:
            if options.keep_logs:
                stack.callback(self._keep_logs, sender)
            with cpu.Meter(sender.pids) as meter:
                self._begin, started, own_cpu = time.monotonic(), time.time(), time.process_time()
                with Load(sender.targets, self._orders, 1) as load:
                    submitted = self._send_list(sender)
                orders = {address: at for address, at in load.offered.items() if self._orders[address].large}
                deadline = max(orders.values(), default=0.0) + TRANSACTIONAL_GRACE_SECONDS
                while self._count(orders) < len(orders) and time.monotonic() < deadline:
                    time.sleep(POLL_SECONDS)
                end = time.monotonic()
            bounced, hand_overs = sender.bounced(), sender.hand_overs()
            overloaded = sum("event=overloaded " in log for log in sender.logs())
        return Result(
            row=options.row, seed=options.seed, machine=options.machine, started=started,
            seconds=end - self._begin, submitted=submitted, arrivals=self._arrivals(self._bound),
            bound=sorted(round(at, 2) for at in self._bound.values()),
            transactional=[servers.arrived[one] - at for one, at in orders.items() if one in servers.arrived],
            transactional_waiting=[end - at for one, at in orders.items() if one not in servers.arrived],
            refusals=[(round(at - self._begin, 2), name, source, kind) for at, name, source, kind in servers.refusals],
            receivers={name: self._receiver(name) for name in internet_receivers.NAMES if name in servers.tallies},
            bounced=sorted(bounced), hand_overs=hand_overs,
            silent_connections=internet_network.silent_connections().total(),
            cpu_seconds=sum(meter.seconds.values()), bench_cpu_seconds=time.process_time() - own_cpu,
            mailing_status=self._samples, overloaded_nodes=overloaded)


def main() -> None:
    netns.require()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # Postfix leaves the process group, and must be stopped.
    options = argparse.Namespace(**json.loads(sys.argv[1]))
    with internet_network.network() as links:
        Run(options).measure(links).write(pathlib.Path(options.path))


if __name__ == "__main__":
    main()
