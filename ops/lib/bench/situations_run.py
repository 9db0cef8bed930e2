"""One relay in one situation, as a process in its own namespaces. Its argument is an Order, as JSON.

It writes STARTED to standard output when the part that needs much CPU time is over, or fails before.
"""

import contextlib
import dataclasses
import json
import math
import os
import pathlib
import signal
import smtplib
import sys
import time
from collections.abc import Callable, Iterator

import cases
import cpu
import internet_network
import netns
import situations_model as model
import situations_result
from internet_load import SESSIONS, Load
from internet_senders import Nodes, PostfixServers
from situations_result import POSTFIX, FlowTime, Result
from situations_servers import SituationServers, domain_of, host_of, sender_of

STARTED = "started"
POLL_SECONDS = 1.0
LARGE_FLOW_MESSAGES = 100  # The next run does not wait for a smaller flow that starts later.
SHORT_FLOW_SECONDS = 15  # An unlimited flow with a lower bound is sensitive to other runs until it has arrived.
PACED_GAP_SECONDS = 0.1  # From this gap on, one session for each server is enough.
BACKLOG_RATE = 1000


@dataclasses.dataclass(frozen=True)
class Order:
    situation: model.Situation
    relay: str
    machine: str
    deadline: float  # By time.monotonic().
    path: str  # For the result.
    logs: str  # A directory for the relay's logs, or empty.


class Run:
    def __init__(self, order: Order) -> None:
        self._order, self._situation = order, order.situation
        self._servers = SituationServers(order.situation)
        self._addresses = [[f"box{message}.{number}@{domain_of(flow)}" for message in range(flow.messages)]
                           for number, flow in enumerate(order.situation.flows)]

    def _postfix(self) -> PostfixServers:
        situation, first = self._situation, self._situation.flows[0]
        settings = {f"default_destination_concurrency_limit = {situation.connections_max}": situation.connections_max,
                    f"relayhost = [{host_of(first)}]": situation.has_smarthost or situation.is_backup_mx,
                    f"relay_domains = {domain_of(first)}": situation.is_backup_mx}
        return PostfixServers("".join(f"{line}\n" for line, applies in settings.items() if applies))

    @contextlib.contextmanager
    def _nodes(self, links: netns.Links) -> Iterator[Nodes]:
        situation, first = self._situation, self._situation.flows[0]
        ceiling = situation.connections_max
        policy = {f"limits {{ connections_per_destination_max: {ceiling} }}": ceiling,
                  f'routes {{ destination: "*" next_hop: "[{host_of(first)}]" }}': situation.has_smarthost}
        with Nodes(links, policy_extra="\n".join(line for line, applies in policy.items() if applies)) as nodes:
            nodes.targets = [(node.options.address, node.smtp_port) for node in nodes.nodes]
            if situation.is_backup_mx:
                node = nodes.nodes[0]
                node.cli("hosted", "add", domain_of(first), "--primary", f"[{host_of(first)}]", "--profile", "backup")
                node.cli("recipients", "import", "-", input_text="\n".join([*self._addresses[0], ""]))
            yield nodes

    def _loads(self, targets: list[tuple[str, int]]) -> list[Load]:
        return [Load(targets, self._addresses[number], 1 / flow.gap if flow.gap else BACKLOG_RATE,
                     "bulk" if flow.is_bulk else "", sender=sender_of(number, flow), delay=flow.start, sizes=flow.sizes,
                     sessions=len(targets) if flow.gap >= PACED_GAP_SECONDS or flow.messages < SESSIONS else SESSIONS)
                for number, flow in enumerate(self._situation.flows)]

    def _time(self, number: int) -> FlowTime:
        servers = self._servers
        now = servers.now()
        arrivals = [servers.arrived.get(one, math.inf) - servers.begin for one in self._addresses[number]]
        return situations_result.time_of(self._situation.flows[number], arrivals, now)

    def _wait(self, loads: list[Load], is_over: Callable[[int], bool]) -> None:
        """Until that holds for each flow's number, or until the deadline."""
        waiting = list(range(len(loads)))
        while (waiting := [one for one in waiting if not is_over(one)]) and time.monotonic() < self._order.deadline:
            time.sleep(POLL_SECONDS)
            for load in loads:
                load.is_done()

    def _has_started(self, number: int, load: Load) -> bool:
        flow = self._situation.flows[number]
        if flow.start > 0 and flow.messages < LARGE_FLOW_MESSAGES:
            return True
        if flow.is_limited or flow.bound > SHORT_FLOW_SECONDS:
            return load.is_done()
        time_so_far = self._time(number)
        return not time_so_far.is_cut_off or time_so_far.seconds > 2 * SHORT_FLOW_SECONDS

    def _return_from_outage(self, relay: Nodes | PostfixServers, loads: list[Load]) -> None:
        self._wait(loads, lambda number: loads[number].is_done() and (isinstance(relay, Nodes) or relay.all_deferred()))
        self._servers.begin = time.monotonic()
        (address, port), flow = relay.targets[0], self._situation.flows[0]
        with smtplib.SMTP(address, port, host_of(flow), cases.HANG_SECONDS) as client:
            client.ehlo()
            cases.expect_equal(client.docmd("ETRN", domain_of(flow))[0], 250, "reply to ETRN")

    def _keep_logs(self, relay: Nodes | PostfixServers) -> None:
        for number, text in enumerate(relay.logs(), 1):
            name = f"{self._situation.name.replace(' ', '-')}.{self._order.relay}.{number}.log"
            (pathlib.Path(self._order.logs) / name).write_text(text)

    def measure(self, links: netns.Links) -> Result:
        order, situation, servers = self._order, self._situation, self._servers
        with servers, contextlib.ExitStack() as stack:
            relay: Nodes | PostfixServers = (stack.enter_context(self._postfix()) if order.relay == POSTFIX
                                             else stack.enter_context(self._nodes(links)))
            if order.logs:
                stack.callback(self._keep_logs, relay)
            loads = self._loads(relay.targets[:situation.nodes])
            if not situation.is_backup_mx:
                servers.begin = time.monotonic()
            for load in loads:
                stack.enter_context(load)
            if situation.is_backup_mx:
                self._return_from_outage(relay, loads)
            machine, own_seconds = cpu.MachineMeter(), -time.process_time()
            with cpu.Meter(relay.pids) as meter:
                self._wait(loads, lambda number: self._has_started(number, loads[number]))
                start_cpu = machine.percent()
                print(STARTED, flush=True)
                self._wait(loads, lambda number: not self._time(number).is_cut_off)
            own_seconds += time.process_time() + sum(meter.seconds.values())
            lags = [max(load.accepted, default=0) - servers.begin - flow.start - (len(load.accepted) - 1) * flow.gap
                    for load, flow in zip(loads, situation.flows)]
            result = Result(
                situation.name, situation.digest(), order.relay, order.machine, servers.now(),
                times=[self._time(number) for number in range(len(loads))],
                refusals=servers.limits.refusals,
                bounced=len(relay.bounced()), duplicates=sum(tally.duplicates for tally in servers.tallies.values()),
                sources=len({source for tally in servers.tallies.values() for source in tally.messages.copy()}),
                submission_lag=max(0, *lags), start_cpu=start_cpu, machine_cpu=machine.percent(),
                own_cpu=100 * own_seconds / servers.now() / (os.cpu_count() or 1))
        return result


def main() -> None:
    netns.require()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # Postfix leaves the process group, and must be stopped.
    fields = json.loads(sys.argv[1])
    order = Order(model.parse(fields.pop("situation")), **fields)
    with internet_network.network() as links:
        situations_result.write(pathlib.Path(order.path), [Run(order).measure(links)])


if __name__ == "__main__":
    main()
