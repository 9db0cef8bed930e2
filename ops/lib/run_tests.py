"""`ops/dev test`: what decides whether a change is right, counted from the cases that really ran.

Each source is compiled as few times as that needs: programs, simulation and tests of real processes optimised, all
other tests and the fuzzers' inputs under AddressSanitizer, contexts under ThreadSanitizer. The latter two and the slow
linters run while the tests of real processes wait for their timers. Everything here repeats itself exactly, seeds
included; `ops/dev soak` looks further.

The last line is `N passed, N failed`. Bazel's own summary counts targets, so the cases are read from
the tests' XML (GoogleTest) or from the line `N passed, N failed` that a script test prints.
"""

import argparse
import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
import xml.etree.ElementTree as ElementTree
import zlib

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
BAZEL = os.environ.get("HOLDFAST_BAZEL", "bazel")
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME", pathlib.Path.home() / ".cache"))
# How many seeds the simulation tried: no test cases, but worth a line.
SEEDS_LINE = re.compile(r"^\w+: \d+ known seeds, .*$", re.M)
COUNT_LINE = re.compile(r"^(\d+) passed, (\d+) failed", re.M)


def count_xml(path):
    """(passed, failed) of a GoogleTest XML file; None when it is not one."""
    try:
        root = ElementTree.parse(path).getroot()
    except (ElementTree.ParseError, OSError):
        return None
    if root.tag != "testsuites" or root.get("disabled") is None:
        return None
    passed = failed = 0
    for case in root.iter("testcase"):
        if case.get("status") == "notrun" or case.find("skipped") is not None:
            continue
        if case.find("failure") is not None or case.find("error") is not None:
            failed += 1
        else:
            passed += 1
    return passed, failed


def count_target(outputs, ok):
    """Counts of one test target from its output files; a crash without a count is one failure."""
    for name in ("test.xml", "test.log"):
        path = outputs.get(name)
        if path is None:
            continue
        if name == "test.xml":
            counted = count_xml(path)
        else:
            lines = COUNT_LINE.findall(pathlib.Path(path).read_text(errors="replace"))
            counted = (int(lines[-1][0]), int(lines[-1][1])) if lines else None
        if counted is not None:
            passed, failed = counted
            return passed, failed if ok else max(failed, 1)
    return (0, 0) if ok else (0, 1)


def read_events(path):
    """Test results of a Bazel run: [(label, ok, {file name: path})]."""
    results = {}
    for line in pathlib.Path(path).read_text().splitlines():
        event = json.loads(line)
        if "testResult" not in event.get("id", {}) or "testResult" not in event:
            continue
        key = event["id"]["testResult"]
        result = event["testResult"]
        outputs = {o["name"]: o["uri"].removeprefix("file://") for o in result.get("testActionOutput", [])
                   if o.get("uri", "").startswith("file://")}
        label = (key["label"], key.get("shard", 0), key.get("run", 0))
        results[label] = (result.get("status") == "PASSED", outputs)
    return [(label[0], ok, outputs) for label, (ok, outputs) in sorted(results.items())]


def bazel_command(config):
    if config == "opt":
        return [BAZEL]
    base = CACHE / f"holdfast-{config}-{zlib.crc32(str(ROOT).encode())}"
    return [BAZEL, f"--output_base={base}"]


def print_seeds(label, outputs, out):
    if "test.log" in outputs:
        for line in SEEDS_LINE.findall(pathlib.Path(outputs["test.log"]).read_text(errors="replace")):
            print(f"{label}: {line}", file=out, flush=True)


def build_bazel(config, targets, *flags):
    """Builds what run_bazel() would run, for a time of its own; what fails here fails there again."""
    arguments = ["build", f"--config={config}", "--keep_going", "--noshow_progress", *flags, "--", *targets]
    subprocess.run([*bazel_command(config), *arguments], cwd=ROOT, check=False, stderr=subprocess.DEVNULL)


def run_bazel(config, targets, *flags, out=None):
    """Runs tests; returns (passed, failed). A build that fails counts as one failure. `out`: a file instead of ours."""
    command = bazel_command(config)
    with tempfile.NamedTemporaryFile(suffix=".json") as events:
        progress = sys.stderr.isatty() and out is None
        arguments = ["test", f"--config={config}", "--keep_going", f"--build_event_json_file={events.name}",
                     "--show_progress" if progress else "--noshow_progress"]
        if "HOLDFAST_ORACLE" in os.environ:
            arguments += ["--test_env=HOLDFAST_ORACLE"]
        if os.environ.get("CI"):
            # The commit, for whoever replays a seed, would make the cache useless elsewhere.
            arguments += ["--nocache_test_results", "--test_env=HOLDFAST_COMMIT"]
        code = subprocess.run([*command, *arguments, *flags, "--", *targets], cwd=ROOT, check=False,
                              stdout=out, stderr=out).returncode
        results = read_events(events.name)
    passed = failed = 0
    for label, ok, outputs in results:
        p, f = count_target(outputs, ok)
        passed, failed = passed + p, failed + f
        if not ok:
            print(f"FAILED {label} ({config})", file=out, flush=True)
        print_seeds(label, outputs, out)
    if code not in (0, 4) and failed == 0:
        failed = 1
        print(f"FAILED: bazel test --config={config} ended with {code}", file=out, flush=True)
    if config != "opt":
        # A Bazel server keeps about 500 MB; the sanitizer builds are not the ones a developer repeats.
        subprocess.run([*command, "shutdown"], cwd=ROOT, check=False, stdout=out, stderr=out)
    return passed, failed


def give_way(config):
    """What this configuration's Bazel does from now on leaves the processors to others that want them.

    Schedulers that group processes by session look at the group's own value, and a server has a session for itself.
    """
    server = subprocess.run([*bazel_command(config), "info", "server_pid"], cwd=ROOT, check=False, capture_output=True,
                            text=True).stdout.strip()
    if not server.isdigit():
        return
    with contextlib.suppress(OSError):
        pathlib.Path(f"/proc/{server}/autogroup").write_text("19")
    for thread in pathlib.Path(f"/proc/{server}/task").iterdir():
        with contextlib.suppress(OSError):
            os.setpriority(os.PRIO_PROCESS, int(thread.name), 19)


def run_lint():
    passed = 0
    checks = ("ops/lint/tidy.py", "ops/lint/layering.py")
    for check in checks:
        passed += subprocess.run(["/usr/bin/python3", check], cwd=ROOT, check=False).returncode == 0
    # For run_linters(), which can't use Bazel while that runs tests.
    prepared = subprocess.run(["ops/dev", "ide"], cwd=ROOT, check=False).returncode == 0
    # Also the targets that no test depends on, such as benchmarks.
    analyzed = subprocess.run([BAZEL, "build", "--config=opt", "--nobuild", "--noshow_progress", "//..."], cwd=ROOT,
                              check=False).returncode == 0
    return passed, len(checks) - passed + (not prepared) + (not analyzed)


def run_linters(out):
    """clang-tidy, flake8 and mypy, at the lowest priority and in a session of their own: see give_way()."""
    command = ["nice", "-n", "19", "/usr/bin/python3", "ops/lint/linters.py", "--prepared"]
    with subprocess.Popen(command, cwd=ROOT, stdout=out, stderr=out, start_new_session=True) as linters:
        with contextlib.suppress(OSError):
            pathlib.Path(f"/proc/{linters.pid}/autogroup").write_text("19")
    return (1, 0) if linters.returncode == 0 else (0, 1)


def run_counted(*command):
    """Counts of a command whose output has the line `N passed, N failed`."""
    run = subprocess.run(command, cwd=ROOT, check=False, capture_output=True, text=True)
    print(run.stdout[-4000:], run.stderr[-2000:], flush=True)
    lines = COUNT_LINE.findall(run.stdout)
    if not lines:
        return 0, 1
    passed, failed = int(lines[-1][0]), int(lines[-1][1])
    return passed, failed if run.returncode == 0 else max(failed, 1)


def run_oracle(folder):
    build = subprocess.run([BAZEL, "build", "--config=opt", "--noshow_progress", "//tests/raft/core:oracle"], cwd=ROOT,
                           check=False)
    if build.returncode != 0:
        return 0, 1
    return run_counted("build/bin/tests/raft/core/oracle", "--scripts", folder)


def fuzz_targets():
    query = subprocess.run([BAZEL, "query", "--noshow_progress", 'attr(tags, "fuzz", kind(sh_test, //tests/fuzz/...))'],
                           cwd=ROOT, check=False, capture_output=True, text=True)
    return query.stdout.split()


# What needs an optimised build: real processes ("local"), and simulations that are too slow with a sanitizer.
OPTIMISED = ("--test_tag_filters=local,noasan,-soak", "--build_tests_only")
SANITIZED = ("--test_tag_filters=-local,-noasan,-soak", "--build_tests_only")
THREADS = ("--test_tag_filters=tsan,-soak", "--build_tests_only")


class Table:
    """Counts and minutes of each step."""

    def __init__(self):
        self._start = time.monotonic()
        self._rows = []

    def run(self, name, build, run, out=None):
        """A step: builds if there is something to build, runs, and writes a line about it."""
        print(f"== {name}", file=out, flush=True)
        start = time.monotonic()
        if build:
            build()
        built = time.monotonic()
        passed, failed = run()
        minutes = (built - start) / 60, (time.monotonic() - built) / 60
        self._rows.append((name, passed, failed, *minutes))
        print(f"== {name}: {passed} passed, {failed} failed; "
              f"built in {minutes[0]:.1f} min, run in {minutes[1]:.1f} min", file=out, flush=True)

    def finish(self):
        """Prints all of it; returns (passed, failed)."""
        passed, failed = (sum(row[column] for row in self._rows) for column in (1, 2))
        print(f"\n{'step':40}  passed  failed  build min  run min")
        for name, step_passed, step_failed, building, running in self._rows:
            print(f"{name:40}  {step_passed:6}  {step_failed:6}  {building:9.1f}  {running:7.1f}")
        print(f"all, in {(time.monotonic() - self._start) / 60:.1f} minutes")
        print(f"{passed} passed, {failed} failed", flush=True)
        return passed, failed


def run_sanitized(table, out):
    """Beside the tests of real processes, which wait for timers most of the time, and never need all processors."""
    for name, config, flags in (("all other tests, ASan and UBSan (clang)", "asan", SANITIZED),
                                ("contexts under TSan", "tsan", THREADS)):
        give_way(config)
        # Built and run together: the longest tests wait for the disk, and begin while others are compiled.
        table.run(name, None, lambda config=config, flags=flags: run_bazel(config, ["//..."], *flags, out=out), out)
    table.run("clang-tidy, flake8, mypy", None, lambda: run_linters(out), out)


def main():
    parser = argparse.ArgumentParser(prog="ops/dev test", description=__doc__)
    parser.add_argument("--oracle", metavar="DIR", help="folder of other projects' test data: see CONTRIBUTING.md")
    options = parser.parse_args()
    table = Table()
    table.run("format, layers, names", None, run_lint)
    if options.oracle:
        os.environ["HOLDFAST_ORACLE"] = os.path.abspath(options.oracle)
        table.run("etcd-io/raft's scripts", None, lambda: run_oracle(options.oracle))
    beside = []
    with tempfile.TemporaryFile("w+") as out, concurrent.futures.ThreadPoolExecutor(1) as pool:
        def build():
            build_bazel("opt", ["//..."], *OPTIMISED)
            beside.append(pool.submit(run_sanitized, table, out))

        table.run("real processes, simulation (g++, -O2)", build, lambda: run_bazel("opt", ["//..."], *OPTIMISED))
        concurrent.futures.wait(beside)
        out.seek(0)
        shutil.copyfileobj(out, sys.stdout)
    beside[0].result()  # An exception of its own ends this program, too.
    passed, failed = table.finish()
    return 1 if failed or passed == 0 else 0


if __name__ == "__main__":
    sys.exit(main())
