"""The house rules that a machine can check: format, layers, purity, sizes, words.

Prints `file:line: what is wrong` and ends with a count; exit 1 when anything was found.
"""

import pathlib
import posixpath
import re
import shutil
import subprocess
import sys

import old_files
from error_texts import check_error_texts
from functions import LONG_FUNCTIONS, check_functions
from python_imports import check_imports

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
HEADER_LINES_MAX = 300
SOURCE_LINES_MAX = 700
TEST_LINES_MAX = 700
COLUMNS_MAX = 100
PURE_BANNED = re.compile(
    r"#include <(boost/asio.*|rocksdb/.*|grpcpp/.*|thread|mutex|condition_variable|future|chrono|random|"
    r"absl/time/clock\.h|sys/socket\.h|fstream|filesystem|unistd\.h)>|"
    r'#include "base/(mutex|context|random_device)\.h"')
BANNED_WORDS = re.compile(r"\b(TODO|FIXME|XXX|HACK)\b")


def tracked(*patterns):
    out = subprocess.run(["git", "ls-files", "-co", "--exclude-standard", "--", *patterns], cwd=ROOT,
                         capture_output=True, text=True, check=True).stdout
    return [line for line in out.splitlines() if (ROOT / line).is_file()]


def read_layers():
    rooms, pure, only, order = {}, [], [], []
    for line in (ROOT / "ops/lint/layers.txt").read_text().splitlines():
        line = line.split("#")[0].strip()
        if not line:
            continue
        key, rest = line.split(":", 1)
        if key == "pure":
            pure.append(rest.strip())
        elif key == "only":
            header, places = rest.rsplit(":", 1)
            only.append((header.strip(), places.split()))
        elif key == "order":
            group, names = rest.strip().split(":", 1)
            order += [f"{group}/{name}" for name in names.split()] or [group]
        else:
            rooms[key] = set(rest.split())
    return rooms, pure, only, order


def is_test(path):
    return path.endswith("_test.cc") or path.startswith("tests/")


def check_includes(path, lines, layers, report):
    rooms, pure, only, _ = layers
    room = max((name for name in rooms if path.startswith(f"{name}/")), key=len, default="")
    impure = not any(path.startswith(p) for p in pure) or is_test(path)
    for number, line in enumerate(lines, 1):
        if not impure and PURE_BANNED.search(line):
            report(path, number, f"a pure file may not have {line.strip()}: pass time, seeds and bytes as arguments")
        ours = re.match(r'#include "(([a-z_]+)/[^"]+)"', line)
        if ours and not is_test(path):
            header, target = ours.groups()
            allowed = any(header.startswith(name if "/" in name else f"{name}/") for name in rooms.get(room, ()))
            if target in rooms and target != path.split("/")[0] and not allowed:
                report(path, number, f"{room} may not include {header} (ops/lint/layers.txt)")
        theirs = re.match(r"#include <([^>]+)>", line)
        if theirs and not is_test(path):
            for header, places in only:
                if theirs.group(1).startswith(header) and not any(path.startswith(p) for p in places):
                    report(path, number, f"<{header}...> belongs in {' '.join(places)} only")


def check_order(path, lines, order, report):
    """A directory of `order` includes, of its own tree (node or ops/cli), only itself and the directories before it."""
    directory = path.rpartition("/")[0]
    of_module = [name for name in order if name.partition("/")[0] == path.partition("/")[0]]
    if not of_module:
        return
    tree = posixpath.commonpath(of_module)
    if not directory.startswith(f"{tree}/"):
        return
    if directory not in order:
        report(path, 1, f"{directory} is in no `order` line of ops/lint/layers.txt")
        return
    allowed = order[:order.index(directory) + 1]
    for number, line in enumerate(lines, 1):
        include = re.match(rf'#include "({tree}/[^"]+)"', line)
        if include and include[1].rpartition("/")[0] not in allowed:
            report(path, number, f"{directory} may not include {include[1]}, which is above it (ops/lint/layers.txt)")


def check_sizes(path, lines, report):
    limit = HEADER_LINES_MAX if path.endswith(".h") else TEST_LINES_MAX if is_test(path) else SOURCE_LINES_MAX
    if len(lines) > limit:
        report(path, len(lines), f"{len(lines)} lines, the limit is {limit}: split by phase or role")
    for number, line in enumerate(lines, 1):
        if len(line) > COLUMNS_MAX and "http" not in line and 'R"' not in line:
            report(path, number, f"{len(line)} columns, the limit is {COLUMNS_MAX}")
        if BANNED_WORDS.search(line):
            report(path, number, "unfinished work belongs in an issue, not in a comment")


def check_format(paths, report):
    if not shutil.which("clang-format-22"):
        print("lint: the format is not checked, because this system has no clang-format-22")
        return
    paths, _ = old_files.young_files(paths, old_files.entries())
    for begin in range(0, len(paths), 50):
        run = subprocess.run(["clang-format-22", "--dry-run", *paths[begin:begin + 50]], cwd=ROOT, capture_output=True,
                             text=True, check=False)
        seen = set()
        for match in re.finditer(r"^([^\s:]+):(\d+):\d+: .*clang-format-violations", run.stderr, re.M):
            if match.group(1) not in seen:
                seen.add(match.group(1))
                report(match.group(1), int(match.group(2)), "not formatted: ops/dev fmt")


def check_named_tests(report):
    """Each name in the last column of tests/raft/core/README.md is a test, a story, or a bug that can be put back."""
    table = "tests/raft/core/README.md"
    known = {pathlib.PurePath(story).stem for story in tracked("tests/raft/core/data/*.txt")}
    for path in tracked("*_test.cc", "tests/*.cc", "raft/core/raft_options.h"):
        text = (ROOT / path).read_text()
        known.update(re.findall(r"^TEST(?:_F|_P)?\(\w+,\s*(\w+)\)", text, re.M))
        known.update(re.findall(r"^  (k\w+),?(?:\s|$)", text, re.M))
    for number, line in enumerate((ROOT / table).read_text().splitlines(), 1):
        if line.startswith("| ") and line.count("|") == 4:
            for name in re.findall(r"`(\w+)`", line.split("|")[3]):
                if name not in known:
                    report(table, number, f"no test is called {name}")


def check_log_events(report):
    """The reference page lists the events that the sources log."""
    run = subprocess.run([sys.executable, "ops/reference/log_events.py"], cwd=ROOT, capture_output=True, text=True,
                         check=False)
    if run.returncode != 0:
        report("docs/reference/log-events.md", 1, (run.stdout + run.stderr).strip())


def check_record_kinds(sources, report):
    """A kind of record that the table lacks would be left out of backups."""
    table = "node/replication/records/record_kinds.h"
    rows = re.findall(r'\{"([^"]+)", RecordKind::', "".join(sources[table]))
    use = re.compile(r'(?:\bk\w+Kind = |\bEditOf\(|\bedit\.kind = )"([^"]+)"')
    for path, lines in sources.items():
        for number, line in enumerate(lines if path.startswith("node/") and not is_test(path) else [], 1):
            if (found := use.search(line)) and found[1] not in rows:
                report(path, number, f"the record kind `{found[1]}` has no row in {table}")


def main():
    findings = []
    report = lambda path, number, text: findings.append(f"{path}:{number}: {text}")
    layers = read_layers()
    paths = tracked("*.h", "*.cc")
    sources = {path: (ROOT / path).read_text().splitlines() for path in paths}
    for path, lines in sources.items():
        check_includes(path, lines, layers, report)
        check_order(path, lines, layers[3], report)
        check_sizes(path, lines, report)
        check_error_texts(path, "\n".join(lines), report)
        if path.endswith(".h") and "#pragma once" not in lines:
            report(path, 1, "no #pragma once")
    check_functions(sources.items(), (ROOT / LONG_FUNCTIONS).read_text().splitlines(), report)
    check_format(paths, report)
    check_named_tests(report)
    check_log_events(report)
    check_record_kinds(sources, report)
    check_imports({path: (ROOT / path).read_text() for path in tracked("*.py")}, report)
    for path in tracked("*.py", "*.sh", "ops/dev", "*.bzl", "*.proto"):
        for number, line in enumerate((ROOT / path).read_text().splitlines(), 1):
            if BANNED_WORDS.search(line) and path != "ops/lint/tidy.py":
                report(path, number, "unfinished work belongs in an issue, not in a comment")
    for finding in findings:
        print(finding)
    print(f"lint: {len(paths)} C++ files, {len(findings)} findings")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
