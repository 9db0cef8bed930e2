"""clang-tidy, flake8 and mypy, for files that are younger than 0.1.0. Tests have no need of mypy.

The older ones stand in old_files.txt and are left alone; who has cleaned one takes its line away. A line there is the
end of a path, no more of it than tells the file from all others: so most files may move and keep their line.

Prints `file:line: what is wrong` and ends with a count; exit 1 when anything was found.
"""

import argparse
import pathlib
import subprocess
import sys
from collections.abc import Iterable

import clang_tidy
from tidy import ROOT, is_test, tracked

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


def check_python(root: pathlib.Path, module: str, files: list[str]) -> list[str]:
    """`module`: flake8 or mypy."""
    if not files:
        return []
    run = subprocess.run([sys.executable, "-m", module, *files], cwd=root, check=False, capture_output=True, text=True)
    return (run.stdout + run.stderr).splitlines() if run.returncode != 0 else []


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--prepared", action="store_true", help="`ops/dev ide` has run: do not wait for Bazel")
    parser.add_argument("--only", choices=("python", "c++"), help="the linters of one language")
    options = parser.parse_args()
    young, findings = young_files(tracked("*.cc", "*.h", "*.py"), (ROOT / OLD_FILES).read_text().splitlines())
    python = [path for path in young if path.endswith(".py")]
    if options.only != "c++":
        programs = [path for path in python if not is_test(path) and not path.endswith("_test.py")]
        findings += check_python(ROOT, "flake8", python) + check_python(ROOT, "mypy", programs)
    if options.only != "python":
        findings += clang_tidy.check_all(set(young) - set(python), options.prepared)
    for finding in findings:
        print(finding)
    print(f"linters: {len(young)} files younger than 0.1.0, {len(findings)} findings")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
