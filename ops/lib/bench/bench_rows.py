"""The rows of the benchmarks that compare relays: which of them run, and their CPU time beside the last release's."""

import argparse
import dataclasses
import statistics
from collections.abc import Callable
from typing import Generic, TypeVar

import bench_pair
import cases
import postfix
import relays
import released

RELEASE = released.PREVIOUS
POSTFIX = "postfix"
MAILING = "mailing"
THREADS_COMPARED = 4

Threads = dict[str, float]  # CPU microseconds for each message, by thread.
AnyRelay = TypeVar("AnyRelay", covariant=True)


@dataclasses.dataclass(frozen=True)
class Row(Generic[AnyRelay]):
    name: str  # For --only.
    title: str
    factory: Callable[..., AnyRelay]
    of_release: bool = False

    def make(self, *arguments: int) -> AnyRelay:
        relay = self.factory(*arguments)
        if self.of_release and isinstance(relay, relays.Holdfast):
            relay.use_programs(released.programs(RELEASE))
        return relay


def release_title(title: str) -> str:
    return f"{title}, {RELEASE}"


def select(rows: list[Row[AnyRelay]], options: argparse.Namespace) -> list[Row[AnyRelay]]:
    """Applies --only and --no-postfix. With --release, the release's row follows each row of Holdfast."""
    names = [row.name for row in rows]
    for name in options.only:
        cases.expect(name in names, f"--only {name}: with these options, the rows are {', '.join(names)}")
    side = bench_pair.side()
    with_release = side == bench_pair.RELEASE if side else options.release
    chosen = []
    for row in rows:
        if row.name in (options.only or names) and not (row.name == POSTFIX and (options.no_postfix or side)):
            if side != bench_pair.RELEASE:
                chosen.append(row)
            if with_release and row.name != POSTFIX:
                chosen.append(dataclasses.replace(row, title=release_title(row.title), of_release=True))
    cases.expect(chosen, "the options leave no row to measure")
    return chosen


def prepare(rows: list[Row[AnyRelay]]) -> None:
    """Checks for Postfix and builds the release, if the rows need them."""
    if any(row.name == POSTFIX for row in rows):
        cases.expect(not postfix.available(), f"{postfix.available()}; --no-postfix leaves it out")
    if any(row.of_release for row in rows):
        released.programs(RELEASE)


def busiest(threads: Threads) -> list[str]:
    return sorted((name for name in threads if threads[name] >= 1), key=lambda name: -threads[name])


def threads_text(threads: Threads) -> str:
    return "  ".join(f"{name} {threads[name]:.0f}" for name in busiest(threads))


def median_threads(runs: list[Threads]) -> Threads:
    return {name: statistics.median(run.get(name, 0.0) for run in runs) for name in sorted(set().union(*runs))}


def median_total(runs: list[Threads]) -> float:
    return statistics.median(sum(run.values()) for run in runs)


def ratio_text(runs: list[Threads], release_runs: list[Threads]) -> str:
    """The ratio of the median totals, and of the threads that are busiest in the release."""
    now, before = median_threads(runs), median_threads(release_runs)
    threads = [f"{name} {now.get(name, 0.0) / before[name]:.2f}" for name in busiest(before)[:THREADS_COMPARED]]
    return "  ".join([f"total {median_total(runs) / median_total(release_runs):.3f}", *threads])


def print_release_ratios(runs: dict[str, list[Threads]]) -> None:
    """`runs`: by the row's title."""
    titles = list(runs)
    runs = runs | (bench_pair.exchange(runs) or {})
    for title in titles:
        if release_title(title) in runs:
            print(f"CPU time against {RELEASE}, {title}: {ratio_text(runs[title], runs[release_title(title)])}",
                  flush=True)
