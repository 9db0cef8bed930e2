"""The rows of `ops/dev bench internet`, and the stored result of one run. Times are seconds since its start."""

import dataclasses
import json
import math
import pathlib
from typing import Any

from bench_rows import POSTFIX, RELEASE


@dataclasses.dataclass(frozen=True)
class Row:
    title: str
    mailing: bool = False
    setup: bool = False
    release: bool = False


_HOLDFAST = {"mailing": Row("mailing", mailing=True), "smtp": Row("SMTP"),
             "setup-mailing": Row("after setup, mailing", mailing=True, setup=True),
             "setup-smtp": Row("after setup, SMTP", setup=True)}
ROWS = {**{name: dataclasses.replace(row, title=f"Holdfast, {row.title}") for name, row in _HOLDFAST.items()},
        **{f"release-{name}": dataclasses.replace(row, title=f"{RELEASE}, {row.title}", release=True)
           for name, row in _HOLDFAST.items()},
        POSTFIX: Row("Postfix")}


@dataclasses.dataclass(frozen=True)
class Result:
    row: str
    seed: int
    machine: str
    started: float  # Unix time.
    seconds: float
    submitted: float  # When the relay had accepted the list.
    arrivals: list[float]  # Sorted.
    bound: list[float]  # Sorted, for all deliverable mail.
    transactional: list[float]  # Latencies at the large receivers.
    transactional_waiting: list[float]  # Ages of the messages that had not arrived.
    refusals: list[tuple[float, str, str, str]]  # Throttling replies: time, receiver, source address and kind.
    receivers: dict[str, dict[str, Any]]  # A Tally, with `deliverable`, `arrivals` and `bound`.
    bounced: list[str]  # Also unknown recipients.
    silent_connections: int
    hand_overs: dict[str, int]
    cpu_seconds: float
    bench_cpu_seconds: float  # Of the receivers and the load.
    mailing_status: list[dict[str, Any]]
    overloaded_nodes: int = 0  # At any time since they started.

    def write(self, path: pathlib.Path) -> None:
        partial = path.with_suffix(".partial")
        partial.write_text(json.dumps(vars(self)))
        partial.replace(path)

    @staticmethod
    def read(path: pathlib.Path) -> "Result":
        return Result(**json.loads(path.read_text()))

    def time_to(self, percent: int) -> float:
        """Infinite if the run ended earlier."""
        needed = share(len(self.bound), percent)
        return self.arrivals[needed - 1] if needed <= len(self.arrivals) else math.inf

    def bound_to(self, percent: int) -> float:
        return self.bound[share(len(self.bound), percent) - 1]


def share(count: int, percent: int) -> int:
    return math.ceil(count * percent / 100)


def by_row(results: list[Result]) -> dict[str, list[Result]]:
    return {name: runs for name in ROWS if (runs := [one for one in results if one.row == name])}
