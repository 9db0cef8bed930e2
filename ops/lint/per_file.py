"""`ops/dev soak per-file [PATH...]`: checks that each C++ source and header compiles on its own.

The build joins a directory's sources, which hides missing includes. Parsing all headers again for each file would take
hours, so similar files share a precompiled header. It has only what each of them includes itself, directly or not.
"""

import collections
import concurrent.futures
import functools
import os
import pathlib
import re
import subprocess
import sys
import tempfile

CLANG = ["clang-22", "@compile_flags.txt", "-w", "-DBOOST_ASIO_NO_DEPRECATED",
         "-DSPDLOG_FMT_EXTERNAL", "-DSPDLOG_COMPILED_LIB"]
INCLUDE = re.compile(r'^#include ([<"][^>"]+[>"])', re.M)
# A header below such a line may depend on a macro, so it is not precompiled.
MACRO = re.compile(r"^#\s*(?:define|if)", re.M)


@functools.cache
def headers_of(path: str) -> frozenset[str]:
    """As spelled after #include. System headers and generated ones are not followed."""
    direct = INCLUDE.findall(MACRO.split(pathlib.Path(path).read_text(encoding="utf-8"))[0])
    return frozenset(direct).union(*(headers_of(one[1:-1]) for one in direct if is_ours(one)))


def is_ours(header: str) -> bool:
    return header[0] == '"' and os.path.isfile(header[1:-1])


@functools.cache
def files_of(header: str) -> frozenset[str]:
    """The files that the compiler reads for it."""
    if is_ours(header):
        return frozenset([header[1:-1]]).union(*map(files_of, headers_of(header[1:-1])))
    rule = subprocess.run([*CLANG, "-M", "-xc++", "-"], input=f"#include {header}\n", capture_output=True, text=True,
                          check=False).stdout
    return frozenset(filter(os.path.isfile, rule.split()))


@functools.cache
def cost_of(path: str) -> int:
    """For their size, our own headers instantiate many more templates than others."""
    return os.path.getsize(path) * (1 if path.startswith(("/", "build/")) else 20)


def groups_of(paths: list[str]) -> list[list[str]]:
    """Splits off the users of a header while they save more than their own precompiled header costs."""
    parsed = frozenset[str]().union(*map(files_of, shared_by(paths)))
    users = collections.Counter(header for path in paths for header in headers_of(path))
    saved, best = max((((count - 2) * sum(map(cost_of, files_of(header) - parsed)), header)
                       for header, count in users.items() if count > 2), default=(0, ""))
    if saved <= 2 * sum(map(cost_of, parsed)):
        return [paths]
    return (groups_of([path for path in paths if best in headers_of(path)]) +
            groups_of([path for path in paths if best not in headers_of(path)]))


def shared_by(paths: list[str]) -> frozenset[str]:
    return frozenset.intersection(*map(headers_of, paths))


def compiles(path: str, options: list[str]) -> bool:
    return subprocess.call([*CLANG, *options, "-fsyntax-only", "-xc++", path]) == 0


def count_failures(paths: list[str]) -> int:
    with tempfile.TemporaryDirectory(prefix="holdfast-") as folder:
        made = subprocess.run([*CLANG, "-fpch-instantiate-templates", "-xc++-header", "-", "-o", f"{folder}/pch"],
                              input="".join(f"#include {one}\n" for one in sorted(shared_by(paths))),
                              capture_output=True, text=True, check=False)
        # After an error, the files report it themselves.
        options = ["-include-pch", f"{folder}/pch"] if made.returncode == 0 else []
        return sum(not compiles(path, options) for path in paths)


def main() -> int:
    listed = subprocess.check_output(["git", "ls-files", "--", *sys.argv[1:]], text=True).splitlines()
    paths = [path for path in listed if path.endswith((".cc", ".h"))]
    if not paths:
        sys.exit(f"ops/dev soak per-file: git has no C++ file in {' '.join(sys.argv[1:])}")
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        failed = sum(pool.map(count_failures, groups_of(paths)))
    print(f"{len(paths) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
