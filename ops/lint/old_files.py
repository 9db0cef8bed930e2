"""Tells the files that are younger than 0.1.0, which alone are linted and formatted.

  old_files.py < PATHS    prints the young ones

The older ones stand in old_files.txt. A line there is the end of a path, no more of it than tells the file from all
others: so most files may move and keep their line.
"""

import pathlib
import sys
from collections.abc import Iterable

OLD_FILES = "ops/lint/old_files.txt"


def young_files(paths: Iterable[str], entries: list[str]) -> tuple[list[str], list[str]]:
    """(paths that no entry means, what is wrong with entries). An entry must mean one file."""
    meant: dict[str, list[str]] = {entry: [] for entry in entries if entry and not entry.startswith("#")}
    young = []
    for path in paths:
        parts = path.split("/")
        ends = {"/".join(parts[begin:]) for begin in range(len(parts))} & meant.keys()
        for end in ends:
            meant[end].append(path)
        if not ends:
            young.append(path)
    problems = []
    for number, entry in enumerate(entries, 1):
        files = meant.get(entry, [entry])
        if not files:
            problems.append(f"{OLD_FILES}:{number}: no path ends in {entry}: write its new name, or take the line away")
        elif len(files) > 1:
            problems.append(f"{OLD_FILES}:{number}: {entry} may be any of {', '.join(files)}: write more of its path")
    return young, problems


def entries() -> list[str]:
    return pathlib.Path(__file__).with_suffix(".txt").read_text().splitlines()


if __name__ == "__main__":
    print(*young_files(sys.stdin.read().splitlines(), entries())[0], sep="\n")
