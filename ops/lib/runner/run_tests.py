"""Runs the tests of the tier `quick`, with --extended those of `ci`, or with --all every test outside `soak`.

Each test is printed as it finishes, also into build/test.log or build/test-extended.log. The last line is
`N passed, N failed`, and counts cases. Seeds are fixed; `ops/dev soak` tries fresh ones. If HOLDFAST_BIN names a copy
of build/bin, such as a release build, the process tests use the programs that it contains.
"""

import argparse
import collections
import concurrent.futures
import contextlib
import dataclasses
import os
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from typing import TextIO

import bazel_tests
import case_selection
import soak
import test_tiers
from bazel_tests import ROOT, Bazel, lower_priority
from case_selection import Tier
from test_results import Result, count_target
from test_tiers import Step, Target

MODULES = ("base", "node", "ops", "queue", "raft", "smtp", "tests")
EXPENSIVE_SHOWN = 20
PROCESS_TEST_CPU_SECONDS_MAX = 60
# From an empty cache on two cores.
MINUTES_MAX = {"checks": 5, "quick": 25, "extended": 45, "all": 90}


class Run:
    """Runs steps, from any thread, and collects their results. `last` and `only` select the cases of `targets`."""

    def __init__(self, targets: list[Target], last: Tier, only: str, log: TextIO) -> None:
        self.targets = targets
        self._last, self._only = last, only
        self._log = log
        self._lock = threading.Lock()
        self._start = time.monotonic()
        self._steps: list[Result] = []
        self._tests: list[Result] = []
        self._warnings: list[str] = []
        self._background: list[subprocess.Popen[str]] = []

    @property
    def failed(self) -> bool:
        return any(step.failed for step in self._steps)

    def say(self, text: str) -> None:
        with self._lock:
            for out in (sys.stdout, self._log):
                print(text, file=out, flush=True)

    @contextlib.contextmanager
    def _step(self, name: str, bazel: Bazel | None = None) -> Iterator[Result]:
        self.say(f"== {name}")
        total, start, cpu_before = Result(name), time.monotonic(), bazel.cpu_seconds() if bazel else 0
        yield total
        total.seconds = time.monotonic() - start
        if bazel:
            total.cpu_seconds = bazel.cpu_seconds() - cpu_before
        self._steps.append(total)
        self.say(f"== {total.line()}")

    def command(self, name: str, *command: str, has_cases: bool = False, background: bool = False) -> None:
        """A step that is one case, unless the command prints a count of its own."""
        with self._step(name) as total, \
                subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                 errors="replace", start_new_session=background) as process:
            if background:
                self._background.append(process)
                lower_priority(process.pid)
            output = "".join(process.stdout or ())
            _, status, usage = os.wait4(process.pid, 0)
            self.say(output.rstrip() if status else output.rstrip().rpartition("\n")[2])
            counted = count_target(name, status == 0, output if has_cases or status else "1 passed, 0 failed")
            total.passed, total.failed, total.failures = counted.passed, counted.failed, counted.failures
            total.cpu_seconds = usage.ru_utime + usage.ru_stime

    @contextlib.contextmanager
    def command_beside(self, name: str, *command: str) -> Iterator[None]:
        """As command(), while the block runs."""
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            step = pool.submit(self.command, name, *command)
            yield
            step.result()

    def build(self, name: str, config: str, labels: list[str], *flags: str, background: bool = False) -> None:
        if not labels:
            return
        with Bazel(config, self.say) as bazel, self._step(name, bazel) as total:
            if background:
                lower_priority(bazel.pid)
            total.failed = int(not bazel.build(labels, *flags))

    def build_steps(self, steps: tuple[Step, ...], config: str, background: bool = False) -> None:
        labels = [label for step in steps if step.config == config for label in step.labels(self.targets)]
        self.build(f"build ({config})", config, labels, background=background)

    def test(self, step: Step, repeat: int | None = None) -> None:
        labels = step.labels(self.targets)
        if not labels:
            return
        process_tests = {target.label for target in self.targets if target.has("e2e")}
        flags = [f"--jobs={step.jobs}", f"--local_test_jobs={step.jobs}",
                 *bazel_tests.selection_flags(self._last, self._only)]
        if repeat:
            flags += [f"--runs_per_test={repeat}", "--nocache_test_results"]
        done = set()
        with Bazel(step.config, self.say) as bazel, self._step(step.name, bazel) as total:
            for result in bazel.test(labels, *flags, may_be_empty=bool(self._only)):
                done.add(result.name)
                self.say(f"[{len(done)}/{len(labels)}] {result.line()}")
                total.passed += result.passed
                total.failed += result.failed
                total.skipped += result.skipped
                self._tests.append(dataclasses.replace(result, name=f"{result.name} ({step.config})"))
                if result.name in process_tests and result.cpu_seconds > PROCESS_TEST_CPU_SECONDS_MAX:
                    self._warnings.append(f"{result.name} used over {PROCESS_TEST_CPU_SECONDS_MAX} CPU seconds")

    def interrupt(self) -> None:
        """Ends the background commands, which Ctrl-C does not reach in their own sessions."""
        for process in self._background:
            if process.returncode is None:
                os.killpg(process.pid, signal.SIGINT)

    def unmatched(self) -> str:
        """The error if --only has matched no case. Otherwise empty."""
        if not self._only or self.failed or any(test.passed or test.skipped for test in self._tests):
            return ""
        names = [name for test in self._tests for name in test.unselected]
        names += [name for target in self.targets for name in bazel_tests.googletest_cases(target)]
        return case_selection.no_match("case", self._only, names)

    def finish(self, minutes_max: int, left_out: str) -> int:
        """Prints the summary, and returns the exit code."""
        expensive = sorted(self._tests, key=lambda test: -test.cpu_seconds)[:EXPENSIVE_SHOWN]
        for title, rows in (("most expensive tests", expensive), ("step", self._steps)):
            self.say(f"\n{title:62} passed  failed  skipped  wall s   CPU s")
            for row in rows:
                self.say(f"{row.name:62} {row.passed:6}  {row.failed:6}  {len(row.skipped):7}  {row.seconds:6.0f}  "
                         f"{row.cpu_seconds:6.0f}")
        minutes = (time.monotonic() - self._start) / 60
        self.say(f"all, in {minutes:.1f} minutes; this output is also in {os.path.relpath(self._log.name, ROOT)}\n")
        if minutes > minutes_max:
            self._warnings.append(f"this run took over {minutes_max} minutes")
        lines = [f"skipped in {test.name}: {case}" for test in self._tests for case in test.skipped]
        lines += [f"warning: {text}; turn cases into unit tests, or move large sizes to ops/dev soak"
                  for text in self._warnings]
        if failures := [result for result in self._tests + self._steps if result.failed]:
            lines += ["== failures", *(line for one in failures for line in (one.line(), *one.failure_lines()))]
        passed, failed = sum(step.passed for step in self._steps), sum(step.failed for step in self._steps)
        if not passed and not failed:
            lines.append("error: every selected case was skipped")
        self.say("\n".join([*lines, f"Left out: {left_out}", f"{passed} passed, {failed} failed"]))
        return 1 if failed or not passed else 0


@contextlib.contextmanager
def cpu_load() -> Iterator[None]:
    """Keeps half of the cores busy. The load also ends if this process is killed."""
    spin = [sys.executable, "-c", f"import os\nwhile os.getppid() == {os.getpid()}: pass"]
    with contextlib.ExitStack() as stack:
        for _ in range(max(1, len(os.sched_getaffinity(0)) // 2)):
            stack.callback(stack.enter_context(subprocess.Popen(spin)).kill)
        yield


def run_steps(run: Run, steps: tuple[Step, ...], repeat: int | None = None) -> None:
    for step in steps:
        run.build_steps((step,), step.config)
        with cpu_load() if repeat else contextlib.nullcontext():
            run.test(step, repeat)


def run_ahead(run: Run, years: int) -> str:
    """Only the tests' processes get the later clock, through a preloaded library. Returns what it left out."""
    run.build("build of the clock's library", "opt", ["//ops/chaos:fault_shim.so"])
    if run.failed:
        return "all tests, because the build failed."
    # Some tests run programs as other users, who cannot read Bazel's directories.
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as folder:
        os.chmod(folder, 0o755)
        os.environ["HOLDFAST_CLOCK_SHIM"] = shutil.copy(ROOT / "build/bin/ops/chaos/fault_shim.so", folder)
        os.environ["HOLDFAST_SECONDS_AHEAD"] = str(years * 366 * 24 * 3600)
        run_steps(run, test_tiers.NAMED[:-1])
    return "the other tests, and the sanitizers."


def check_sources(run: Run) -> None:
    with run.command_beside("format, layers, sizes", sys.executable, "ops/lint/tidy.py"):
        run.command("declared dependencies", sys.executable, "ops/lint/layering.py")
        run.command("tiers of test scripts", sys.executable, "ops/lint/test_scripts.py")
        # Also the targets that no test depends on, such as benchmarks.
        run.build("analysis of all targets", "opt", ["//..."], "--nobuild", "--build_manual_tests")


def run_checks(run: Run) -> str:
    """The quick checks that need more packages than the quick tests do. Returns what it left out."""
    with run.command_beside("flake8, mypy", sys.executable, "ops/lint/linters.py", "--only=python"):
        run.command("Biome", "ops/dev", "console", "lint")
        run.command("documentation site", "ops/dev", "docs")
        run.command("options of the release build", sys.executable, "ops/lint/release_options.py")
    return "all tests."


def later_tests(all_targets: list[Target], last: Tier) -> str:
    """How many tests each tier after `last` has, and the command that runs them."""
    commands = {Tier.CI: "ops/dev test --extended", Tier.ALL: "ops/dev test --all", Tier.SOAK: "ops/dev soak"}
    return ", ".join(f"{sum(target.tier == tier for target in all_targets)} tests of the tier {tier} (`{command}`)"
                     for tier, command in commands.items() if tier > last)


def run_quick(run: Run, later: str) -> str:
    """Returns what it left out."""
    check_sources(run)
    if run.failed:
        return "all tests, because a check failed."
    run_steps(run, test_tiers.QUICK)
    return f"the sanitizers, the linters, the documentation site, {later}."


def run_extended(run: Run, steps: tuple[Step, ...], oracle: str | None, later: str) -> str:
    """Returns what it left out. Work without time limits runs beside the tests, at the lowest priority."""
    if steps is test_tiers.ALL:
        run_checks(run)
        check_sources(run)
    # clang-tidy cannot use Bazel while it runs tests.
    run.command("generated headers", "ops/dev", "ide")
    if not run.failed:
        run.build_steps(steps, "opt")
    if run.failed:
        return "all tests, because a check or the build failed."
    background = concurrent.futures.ThreadPoolExecutor(1)
    try:
        builds = {config: background.submit(run.build_steps, steps, config, True) for config in ("asan", "tsan")}
        linter = background.submit(run.command, "clang-tidy", sys.executable, "ops/lint/linters.py", "--only=c++",
                                   "--prepared", background=True)
        if oracle:
            run.command("etcd-io/raft's scripts", "ops/dev", "oracle", "--scripts", oracle, has_cases=True)
        for step in steps:
            if step.config in builds:
                builds[step.config].result()
            run.test(step)
        linter.result()
    finally:
        background.shutdown(wait=False, cancel_futures=True)
        run.interrupt()
    return ("" if oracle else "other projects' test data (--oracle DIR), ") + f"{later}."


def print_list(targets: list[Target], with_soak_parts: bool) -> None:
    lines = test_tiers.listing(targets)
    if with_soak_parts:
        lines += [f"soak   ops/dev soak --only {shlex.quote(part.name)}" for part in soak.all_parts(1, 1, [])]
    counts = collections.Counter(line.split()[0] for line in lines)
    print(*lines, ", ".join(f"{counts[str(tier)]} {tier}" for tier in Tier), sep="\n")


def make_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="ops/dev test", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME",
                        help="only these tests: a subject such as outbound, a directory, a file, or a name of --list")
    modes = parser.add_mutually_exclusive_group()
    modes.add_argument("--list", action="store_true", help="only show the tests, each with its tier")
    modes.add_argument("--checks", dest="mode", action="store_const", const="checks",
                       help="flake8, mypy, Biome and the documentation site")
    modes.add_argument("--extended", dest="mode", action="store_const", const="extended",
                       help="the tier ci, base and smtp with sanitizers, and clang-tidy")
    modes.add_argument("--all", dest="mode", action="store_const", const="all",
                       help="all that CI runs, the tier all, and TSan")
    modes.add_argument("--years-ahead", type=int, choices=range(1, 51), metavar="N",
                       help="the quick tests and those of the guides, or the named ones, with a clock N years ahead")
    parser.add_argument("--only", metavar="TEXT", default="",
                        help="of the named tests, only the cases whose names contain TEXT, in any tier")
    parser.add_argument("--up-to", choices=[str(tier) for tier in Tier],
                        help="the last tier of the named or listed tests; default: all, and soak for --list")
    parser.add_argument("--repeat", type=int, metavar="N", help="run the named tests N times, beside a CPU load")
    parser.add_argument("--oracle", metavar="DIR", help="other projects' test data: see docs/development/tests.md")
    parser.set_defaults(mode="quick")
    return parser


def parse(parser: argparse.ArgumentParser) -> argparse.Namespace:
    """Also sets the variables that the tests read."""
    options = parser.parse_intermixed_args()
    if options.repeat is not None and (options.repeat < 1 or not options.names):
        parser.error("--repeat needs the name of a test and a count of at least 1")
    if options.only and (options.list or not options.names):
        parser.error("--only selects the cases of named tests, as in: ops/dev test outbound/pauses --only restart")
    if options.up_to and not (options.names or options.list):
        parser.error("--up-to needs the name of a test; for a whole tier, use --extended, --all or ops/dev soak")
    if options.names and options.mode == "checks":
        parser.error("--checks runs no tests, so it takes no names")
    if options.oracle:
        if not os.path.isdir(options.oracle):
            parser.error(f"--oracle: {options.oracle} is not a directory")
        os.environ["HOLDFAST_ORACLE"] = os.path.abspath(options.oracle)
    if programs := os.environ.get("HOLDFAST_BIN"):
        if not os.path.isfile(f"{programs}/node/holdfastd"):
            parser.error(f"HOLDFAST_BIN: {programs} is not a copy of build/bin")
        os.environ["HOLDFAST_BIN"] = os.path.abspath(programs)
    return options


def last_tier(options: argparse.Namespace) -> Tier:
    if options.up_to:
        return Tier.named(options.up_to)
    if options.list:
        return Tier.SOAK
    if options.names or options.years_ahead:
        return Tier.ALL
    return {"extended": Tier.CI, "all": Tier.ALL}.get(options.mode, Tier.QUICK)


def cpp_files() -> list[str]:
    """Also those that are not committed yet."""
    return [os.path.relpath(os.path.join(folder, name), ROOT) for module in MODULES
            for folder, _, names in os.walk(ROOT / module) for name in names if name.endswith((".cc", ".h"))]


def refuse(message: str) -> int:
    print(f"ops/dev test: {message}", file=sys.stderr)
    return 2


def main() -> int:
    options = parse(make_parser())
    last = last_tier(options)
    try:
        all_targets = bazel_tests.list_targets()
        options.names = test_tiers.with_full_paths(options.names, cpp_files() if options.names else [])
        targets = test_tiers.select(all_targets, options.names, last)
    except LookupError as error:
        return refuse(str(error))
    if options.up_to and (late := [target for target in targets if target.tier > last]):
        return refuse(f"a name selects no test up to the tier {last}; {late[0].name} has the tier {late[0].tier}")
    if options.list:
        print_list(targets, with_soak_parts=not options.names and last == Tier.SOAK)
        return 0
    if options.years_ahead and not options.names:
        targets = [target for target in targets if target.quick or target.follows_guide]
    quick = options.mode == "quick"
    if not quick or not all(target.quick for target in targets):
        subprocess.run(["ops/dev", "setup", "test"], cwd=ROOT, check=True)
    steps = test_tiers.ALL if options.mode == "all" else test_tiers.EXTENDED
    (ROOT / "build").mkdir(exist_ok=True)
    with open(ROOT / "build" / ("test.log" if quick else "test-extended.log"), "w") as log:
        run = Run(targets, last, options.only, log)
        if options.years_ahead:
            left_out = run_ahead(run, options.years_ahead)
        elif options.names:
            run_steps(run, test_tiers.NAMED if quick else test_tiers.ALL, options.repeat)
            later = [one.name for one in test_tiers.select(all_targets, options.names, Tier.SOAK) if one not in targets]
            left_out = "all tests with other names" + (f", and {len(later)} of later tiers." if later else ".")
        elif quick:
            left_out = run_quick(run, later_tests(all_targets, last))
        elif options.mode == "checks":
            left_out = run_checks(run)
        else:
            left_out = run_extended(run, steps, options.oracle, later_tests(all_targets, last))
        if error_text := run.unmatched():
            return refuse(error_text)
        return run.finish(MINUTES_MAX["extended" if options.years_ahead or options.names else options.mode], left_out)


if __name__ == "__main__":
    sys.exit(main())
