"""clang-tidy, flake8 and mypy, for files that are younger than 0.1.0. Tests have no need of mypy.

Prints `file:line: what is wrong` and ends with a count; exit 1 when anything was found.
"""

import argparse
import pathlib
import subprocess
import sys

import clang_tidy
import old_files
from tidy import ROOT, is_test, tracked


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
    young, findings = old_files.young_files(tracked("*.cc", "*.h", "*.py"), old_files.entries())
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
