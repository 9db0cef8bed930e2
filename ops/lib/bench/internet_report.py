"""The tables of `ops/dev bench internet`. A figure after ">" is a lower limit, because its run ended first."""

import math
import statistics
from collections.abc import Iterable

from internet_model import exists
from internet_result import ROWS, Result, by_row, share

KINDS = ("connections", "rate", "messages")
HEADER = ["", "seeds", "50% s", "95% s", "99% s", "bound 95% s", "ratio", "throttled", "per 100", "avoidable",
          "transactional p95 s", "duplicates", "bounced", "cores"]
RECEIVER_HEADER = ["", "arrived", "last s", "bound s", "refused: connections", "rate", "messages", "greylisted",
                   "connections", "peak by source", "messages by source"]

Figure = tuple[float, bool]  # A value, and whether it is only a lower limit.


def _table(lines: list[list[str]]) -> str:
    widths = [max(map(len, column)) for column in zip(*lines)]
    return "\n".join("  ".join([line[0].ljust(widths[0]), *map(str.rjust, line[1:], widths[1:])]) for line in lines)


def _median(figures: Iterable[Figure], digits: int) -> str:
    ordered = sorted(figures)
    if not ordered:
        return "-"
    mark = ">" if any(is_limit for _, is_limit in ordered[:len(ordered) // 2 + 1]) else ""
    return f"{mark}{statistics.median(value for value, _ in ordered):.{digits}f}"


def _time(run: Result, percent: int, unit: float = 1.0) -> Figure:
    missed = math.isinf(run.time_to(percent))
    return (run.seconds if missed else run.time_to(percent)) / unit, missed


def _latency(run: Result) -> Figure:
    ordered = sorted(run.transactional + run.transactional_waiting)
    value = ordered[share(len(ordered), 95) - 1]
    return value, any(age <= value for age in run.transactional_waiting)


def duplicates(run: Result) -> int:
    return sum(receiver["duplicates"] for receiver in run.receivers.values())


def wrong_bounces(run: Result) -> int:
    return sum(map(exists, run.bounced))


def avoidable_refusals(run: Result) -> int:
    """Without those within a second of a limit's first one: their attempts were under way."""
    first: dict[tuple[str, ...], float] = {}
    return sum(at > first.setdefault(tuple(limit), at) + 1 for at, *limit in run.refusals)


def cells(runs: list[Result]) -> list[str]:
    """Medians, but duplicates and bounces of valid mail are totals."""
    return [ROWS[runs[0].row].title, str(len(runs)),
            *(_median((_time(run, percent) for run in runs), 1) for percent in (50, 95, 99)),
            f"{statistics.median(run.bound_to(95) for run in runs):.1f}",
            _median((_time(run, 95, run.bound_to(95)) for run in runs), 2),
            f"{statistics.median(len(run.refusals) for run in runs):.0f}",
            f"{statistics.median(100 * len(run.refusals) / len(run.bound) for run in runs):.1f}",
            f"{statistics.median(100 * avoidable_refusals(run) / len(run.bound) for run in runs):.1f}",
            _median((_latency(run) for run in runs if run.transactional or run.transactional_waiting), 1),
            str(sum(map(duplicates, runs))), str(sum(map(wrong_bounces, runs))),
            f"{statistics.median(run.cpu_seconds / run.seconds for run in runs):.2f}"]


def summary(results: list[Result]) -> str:
    notes = [f"{ROWS[run.row].title}, seed {run.seed}: {run.overloaded_nodes} of the nodes reported overload"
             for run in results if run.overloaded_nodes]
    return "\n".join([_table([HEADER, *map(cells, by_row(results).values())]), *notes])


def details(run: Result) -> str:
    sources = sorted({source for one in run.receivers.values() for source in one["peak"]})
    lines = [[name, f"{len(one['arrivals'])}/{one['deliverable']}", f"{max(one['arrivals'], default=0):.1f}",
              f"{one['bound']:.1f}", *(str(one["throttled"].get(kind, 0)) for kind in KINDS), str(one["greylisted"]),
              str(one["connections"]),
              *("/".join(str(one[field].get(source, 0)) for source in sources) for field in ("peak", "messages"))]
             for name, one in run.receivers.items()]
    return "\n".join([
        f"{ROWS[run.row].title}, seed {run.seed}: accepted in {run.submitted:.1f} s, ended after {run.seconds:.0f} s; "
        f"{run.machine}", _table([RECEIVER_HEADER, *lines]),
        f"connections to silent addresses: {run.silent_connections}; "
        f"unknown recipients bounced: {len(run.bounced) - wrong_bounces(run)}; "
        f"transactional mail still waiting: {len(run.transactional_waiting)}; "
        f"cores for receivers and load: {run.bench_cpu_seconds / run.seconds:.2f}",
        *(f"leadership transfers: {count} ({reason})" for reason, count in run.hand_overs.items())])
