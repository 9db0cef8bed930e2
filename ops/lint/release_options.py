"""Checks the compiler's and linker's command lines for the programs that ship, without building them.

Every unit must be optimized, and have Debian's hardening options: those of `dpkg-buildflags` on Debian 13 with
hardening=+all. The programs themselves could not show this, because one hardened unit satisfies `hardening-check`.
Without a build ID, dh_strip would make no packages with symbols.
"""

import json
import os
import pathlib
import platform
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
BAZEL = os.environ.get("HOLDFAST_BAZEL", "bazel")
PROGRAMS = "//node:holdfastd + //ops/cli:holdfast + //ops/sendmail:sendmail + //ops/sendmail:mail-keeper"
# Options that override each other -> what the last of them must be. Both are regular expressions.
COMPILER = {
    "-O.*": "-O[123]",
    "-f(no-)?(PIC|PIE|pic|pie)": "-fPIE",
    "-f(no-)?stack-protector.*": "-fstack-protector-strong",
    "-f(no-)?stack-clash-protection": "-fstack-clash-protection",
    "-W.*format-security": "-Werror=format-security",
    "-[DU]_FORTIFY_SOURCE.*": "-D_FORTIFY_SOURCE=[23]",
    "-[DU]_GLIBCXX_ASSERTIONS": "-D_GLIBCXX_ASSERTIONS",
    **{"x86_64": {"-fcf-protection.*": "-fcf-protection"},
       "aarch64": {"-mbranch-protection.*": "-mbranch-protection=standard"}}.get(platform.machine(), {}),
}
LINKER = {"(no)?relro": "relro", "now|lazy": "now", "-(no-)?pie": "-pie", "--build-id.*": "--build-id=sha1"}


def missing(arguments: list[str], rules: dict[str, str]) -> list[str]:
    words = ",".join(arguments).split(",")
    return [wanted for family, wanted in rules.items()
            if not re.fullmatch(wanted, next((word for word in reversed(words) if re.fullmatch(family, word)), ""))]


def main() -> int:
    """Arguments are further options for Bazel."""
    query = f'mnemonic("CppCompile|CppLink", deps({PROGRAMS}))'
    actions = json.loads(subprocess.check_output(
        [BAZEL, "aquery", "--config=release", "--output=jsonproto", "--noinclude_artifacts", "--noshow_progress",
         "--ui_event_filters=-info", *sys.argv[1:], query], cwd=ROOT))["actions"]
    results = {}
    for action in actions:
        arguments = action["arguments"]
        if "-o" in arguments:  # `ar` has none.
            rules = COMPILER if action["mnemonic"] == "CppCompile" else LINKER
            results[arguments[arguments.index("-o") + 1]] = missing(arguments, rules)
    faults = [f"{output} is built without {', '.join(options)}" for output, options in results.items() if options]
    print(*faults, f"release options: {len(results)} commands, {len(faults)} faults", sep="\n")
    return int(bool(faults) or not results)


if __name__ == "__main__":
    sys.exit(main())
