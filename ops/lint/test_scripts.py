"""Every test script is run by some tier, and accepts `--only`.

Prints `file: what is wrong` and ends with a count; exit 1 when anything was found.
"""

import re
import sys
from collections.abc import Collection, Iterator, Mapping

import bazel_tests
import test_tiers
from python_imports import MAIN_GUARD
from tidy import ROOT, tracked

# They start the scripts that Bazel cannot run, such as those that build an earlier release.
SOAK_FILES = ("ops/lib/runner/soak.py", "ops/dev")
REPORTS_CASES = re.compile(r"\bCases\(|\bfrom_arguments\(|\.main\(__doc__|\bconsole_stories\.")
ACCEPTS_ONLY = re.compile(r"\b(from_arguments|make_parser)\(|\.main\(__doc__")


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


def main() -> int:
    sources = {path: (ROOT / path).read_text() for path in tracked("tests/*.py", "*_test.py")}
    try:
        declared = {target.script for target in bazel_tests.list_targets()}
    except LookupError as error:
        print(error)
        return 1
    found = list(findings(sources, declared, "".join((ROOT / path).read_text() for path in SOAK_FILES)))
    print(*found, f"test scripts: {len(found)} findings", sep="\n")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
