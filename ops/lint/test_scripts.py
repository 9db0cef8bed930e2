"""Every test script is run by some tier and accepts `--only`, and the test commands of the documents select tests.

Prints `file: what is wrong` and ends with a count; exit 1 when anything was found.
"""

import re
import sys
from collections.abc import Collection, Iterator, Mapping

import bazel_tests
import test_tiers
from case_selection import Tier
from python_imports import MAIN_GUARD
from test_tiers import Target
from tidy import ROOT, tracked

# They start the scripts that Bazel cannot run, such as those that build an earlier release.
SOAK_FILES = ("ops/lib/runner/soak.py", "ops/dev")
REPORTS_CASES = re.compile(r"\bCases\(|\bfrom_arguments\(|\.main\(__doc__|\bconsole_stories\.")
ACCEPTS_ONLY = re.compile(r"\b(from_arguments|make_parser)\(|\.main\(__doc__")
TEST_COMMAND = re.compile(r"ops/dev test(?: --list)?((?: [a-z][\w/.]*)+)")
TEST_TABLE = re.compile(r"^\| `ops/dev test \.\.\.` .*\n((?:\|.*\n)+)", re.M)


def findings(sources: Mapping[str, str], declared: Collection[str], soak_text: str) -> Iterator[str]:
    """`sources`: the text of each Python file of the tests, by path. `declared`: the scripts of Bazel's tests."""
    for path, text in sources.items():
        if path.startswith("tests/") and path not in declared and test_tiers.tiers_named_in(text):
            yield f"{path}: only the script of a Bazel test may name the tier of a case"
        if not (MAIN_GUARD.search(text) and REPORTS_CASES.search(text)):
            continue
        if path not in declared and path.removeprefix("tests/e2e/") not in soak_text:
            yield f"{path}: no tier runs it; declare it in BUILD.bazel, with a `tier`"
        if not ACCEPTS_ONLY.search(text):
            yield f"{path}: it has no --only; use cases.main, cases.from_arguments or cases.make_parser"


def page_findings(path: str, text: str, targets: list[Target]) -> Iterator[str]:
    """The README of a directory of node must also have a command that selects all tests of that directory."""
    commands = TEST_COMMAND.findall(text)
    commands += [cell for table in TEST_TABLE.findall(text) for cell in re.findall(r"^\| `(.*?)`", table, re.M)]
    selections = []
    for command in commands:
        try:
            selections.append(set(test_tiers.select(targets, command.split(), Tier.ALL)))
        except LookupError as error:
            yield f"{path}: {error}"
    if directory := re.fullmatch(r"(node/\w+)/README.md", path):
        own = {target for target in targets if target.label.startswith((f"//{directory[1]}/", f"//{directory[1]}:"))}
        if not any(own <= selected for selected in selections):
            yield f"{path}: it does not name the command that runs its tests"


def main() -> int:
    sources = {path: (ROOT / path).read_text() for path in tracked("tests/*.py", "*_test.py")}
    try:
        targets = bazel_tests.list_targets()
    except LookupError as error:
        print(error)
        return 1
    soak_text = "".join((ROOT / path).read_text() for path in SOAK_FILES)
    found = list(findings(sources, {target.script for target in targets}, soak_text))
    for path in set(tracked("*.md")) - {"CHANGELOG.md"}:
        found += page_findings(path, (ROOT / path).read_text(), targets)
    print(*found, f"test scripts: {len(found)} findings", sep="\n")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
