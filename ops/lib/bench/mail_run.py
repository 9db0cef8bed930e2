"""One load through one relay, measured: rates, and what it cost in CPU time.

mail = Mail(messages=10_000, bytes=1024, sessions=50)
warm_up(relay, sink, mail)             # Once, before what counts.
accept(relay, mail)                    # Until the last 250.
deliver(relay, sink, mail)             # Until all of it has arrived; the account of what did must be clean.

Both may be called again and again for the same relay and sink.
"""

import dataclasses
import sys
import time
from typing import Any

import cases
import cpu
import holdfast_bench
from relays import Relay

DRAIN_SECONDS = 1800
WARM_MESSAGES = 2000


@dataclasses.dataclass(frozen=True)
class Mail:
    messages: int
    bytes: int
    sessions: int


@dataclasses.dataclass(frozen=True)
class Passed:
    accept_rate: float  # Messages a second, until the last 250.
    deliver_rate: float  # Until the last has arrived; 0: nobody waited for that.
    cpu_us: dict[str, float]  # Of a message, by part of the relay (cpu.py).

    @property
    def cpu_us_all(self) -> float:
        return sum(self.cpu_us.values())


def offer(relay: Relay, mail: Mail, record: Any = None, *more: str) -> dict[str, Any]:
    """holdfast-bench's report; `more` of its options. All must be accepted."""
    report = holdfast_bench.load(relay.ports, record, "--messages", str(mail.messages), "--size", str(mail.bytes),
                                 "--connections", str(mail.sessions), *more, seconds=DRAIN_SECONDS)
    cases.expect_equal(report["messages_accepted"], mail.messages, f"{relay.title}: accepted")
    return dict(report)


def accept(relay: Relay, mail: Mail) -> Passed:
    with cpu.Meter(relay.pids) as meter:
        report = offer(relay, mail)
    return Passed(report["messages_per_second"], 0.0, _a_message(meter, mail))


def deliver(relay: Relay, sink: holdfast_bench.Sink, mail: Mail) -> Passed:
    records = sorted(sink.directory.glob("load*.txt"))
    records.append(sink.directory / f"load{len(records):04}.txt")
    goal = sink.arrived() + mail.messages
    with cpu.Meter(relay.pids) as meter:
        begin = time.monotonic()
        report = offer(relay, mail, records[-1])
        # The relay is asked last: that costs it time.
        cases.wait_until(lambda: sink.arrived() >= goal, DRAIN_SECONDS, f"{relay.title}: all arrived", poll=0.02)
        cases.wait_until(relay.drained, DRAIN_SECONDS, f"{relay.title}: queue empty", poll=0.02)
        seconds = time.monotonic() - begin
    # A figure for mail that is not there says nothing.
    result = holdfast_bench.account(records, [sink.record], clean=True)
    cases.expect_equal(result["delivered"], result["accepted"], f"{relay.title}: delivered")
    return Passed(report["messages_per_second"], mail.messages / seconds, _a_message(meter, mail))


def warm_up(relay: Relay, sink: holdfast_bench.Sink, mail: Mail) -> None:
    """Connections are opened, and nodes that have just found their leaders get their shares of the next hop's."""
    deliver(relay, sink, dataclasses.replace(mail, messages=WARM_MESSAGES))


def _a_message(meter: cpu.Meter, mail: Mail) -> dict[str, float]:
    return {part: seconds * 1e6 / mail.messages for part, seconds in meter.seconds.items()}


if __name__ == "__main__":
    sys.exit("this is a library; see ops/dev help")
