"""CPU time of processes by part: a part is a thread's name, without its number (`hf-io3` is `hf-io`).

with Meter(lambda: [pid, ...]) as meter:
    ...
meter.seconds                      # {part: seconds}

The processes are asked for at both ends, so that those which began in between count too. Their children and threads
that ended in between are the part `ended`.
"""

import collections
import os
import pathlib
import re
from collections.abc import Callable, Iterable

_TICK = os.sysconf("SC_CLK_TCK")


def _fields(folder: pathlib.Path) -> tuple[str, list[str]] | None:
    """(name, what follows it) of the `stat` in a folder of /proc; None when it is gone."""
    try:
        text = (folder / "stat").read_text()
    except OSError:
        return None
    return text[text.index("(") + 1:text.rindex(")")], text[text.rindex(")") + 2:].split()


def _seconds(task: pathlib.Path, fields: list[str]) -> float:
    """Of a thread. Its ticks are hundredths of a second, which is much for one that is mostly idle."""
    try:
        return int((task / "schedstat").read_text().split()[0]) / 1e9
    except (OSError, IndexError):
        return (int(fields[11]) + int(fields[12])) / _TICK


def part_of(thread: str) -> str:
    """A thread's part; RocksDB names its pools `rocksdb:low0`, gRPC its threads by what made them."""
    return re.sub(r"[-:/]?\d*$", "", thread) or thread


def by_part(pids: Iterable[int]) -> dict[str, float]:
    """{part: CPU seconds} of the processes so far."""
    used: dict[str, float] = collections.defaultdict(float)
    for pid in pids:
        process = pathlib.Path(f"/proc/{pid}")
        whole = _fields(process)
        living = 0.0
        for task in (process / "task").glob("*"):
            found = _fields(task)
            if found is not None:
                seconds = _seconds(task, found[1])
                used[part_of(found[0])] += seconds
                living += seconds
        if whole is not None:
            user, system, *of_children = (int(ticks) / _TICK for ticks in whole[1][11:15])
            used["ended"] += sum(of_children) + max(0.0, user + system - living)
    return used


def children(parent: int) -> list[int]:
    """Processes whose parent is that one, now."""
    found = []
    for entry in pathlib.Path("/proc").glob("[0-9]*"):
        measured = _fields(entry)
        if measured is not None and int(measured[1][1]) == parent:
            found.append(int(entry.name))
    return found


class MachineMeter:
    """CPU use of the whole machine since this was created."""

    def __init__(self) -> None:
        self._before = self._ticks()

    @staticmethod
    def _ticks() -> tuple[int, int]:
        """Idle, which includes waiting for disks, and all."""
        ticks = [int(field) for field in pathlib.Path("/proc/stat").read_text().split()[1:9]]
        return ticks[3] + ticks[4], sum(ticks)

    def percent(self) -> float:
        idle, total = (now - before for now, before in zip(self._ticks(), self._before))
        return 100 * (total - idle) / max(total, 1)


class Meter:
    def __init__(self, pids: Callable[[], Iterable[int]]) -> None:
        self._pids = pids
        self.seconds: dict[str, float] = {}

    def __enter__(self) -> "Meter":
        self._before = by_part(self._pids())
        return self

    def __exit__(self, *_: object) -> None:
        after = by_part(self._pids())
        self.seconds = {part: after[part] - self._before[part] for part in after.keys() | self._before.keys()}
        # What ended meanwhile took its earlier time from its own part to `ended`.
        for part in [part for part, seconds in self.seconds.items() if seconds < 0 and part != "ended"]:
            self.seconds["ended"] = self.seconds.get("ended", 0.0) + self.seconds.pop(part)
