"""`ops/dev soak [MINUTES]`: the long and the randomized tests, one after the other, and one page of results.

Each step but the first has MINUTES (default 10). What a step says goes to a file that the page names; a failure is
repeated by the command that stands there (--seed, or the input that the fuzzer kept).
"""

import argparse
import dataclasses
import pathlib
import re
import subprocess
import sys
import tempfile
import time

import bazel_tests
import released

ROOT = pathlib.Path(__file__).absolute().parent.parent.parent
COUNT_LINE = re.compile(r"^(\d+) passed, (\d+) failed", re.M)
# What is worth a line of the page: accounts, seeds, fail-over times, inputs that the fuzzers tried.
FIGURE_LINE = re.compile(r"^.*(?:accepted [\d,]+, delivered|seeds passed|\bp50\b|\bp95\b|duplicates \d+).*$", re.M)
FIGURES_MAX = 4


@dataclasses.dataclass
class Step:
    name: str
    command: list[str]


@dataclasses.dataclass
class Result:
    step: Step
    passed: int
    failed: int
    minutes: float
    figures: list[str]
    log: pathlib.Path


def run(step: Step, folder: pathlib.Path) -> Result:
    log = folder / (step.name.replace(" ", "-") + ".log")
    print(f"== {step.name}: {' '.join(step.command)}", flush=True)
    start = time.monotonic()
    with open(log, "wb") as output:
        code = subprocess.run(step.command, cwd=ROOT, stdout=output, stderr=subprocess.STDOUT, check=False).returncode
    said = log.read_text(errors="replace")
    counts = COUNT_LINE.findall(said)
    passed, failed = (int(counts[-1][0]), int(counts[-1][1])) if counts else (0, 0)
    if code != 0 or not counts:
        failed = max(failed, 1)
    return Result(step, passed, failed, (time.monotonic() - start) / 60, FIGURE_LINE.findall(said)[-FIGURES_MAX:], log)


def page(results: list[Result]) -> str:
    lines = [f"{'step':24}  passed  failed  minutes"]
    for result in results:
        lines.append(f"{result.step.name:24}  {result.passed:6}  {result.failed:6}  {result.minutes:7.1f}")
        lines += [f"    {figure.strip()[:110]}" for figure in result.figures]
        if result.failed:
            lines.append(f"    see {result.log}")
    return "\n".join(lines)


def steps(minutes: int, rounds: int) -> list[Step]:
    fresh = str(int(time.time()))
    simulation = ["ops/dev", "sim", "--minutes", str(minutes), "--from", fresh, "--floor"]
    floors = [Step(f"simulation {floor}", [*simulation, floor]) for floor in ("core", "host", "node", "mixed")]
    return [
        Step("kill -9 under load", ["ops/dev", "crash", str(rounds)]),
        Step("fail-over", ["ops/dev", "soak", "failover", "--minutes", str(minutes)]),
        Step("chaos", ["ops/dev", "chaos", "--minutes", str(minutes), "--mailing"]),
        *(Step(f"upgrade of {name}", ["ops/dev", "soak", "roll", "--release", name]) for name in released.EARLIER),
        Step("cluster upgrade", ["ops/dev", "run", "tests/e2e/remote/rolling.py", "--release", "0.2.0"]),
        Step("distant sites", ["ops/dev", "run", "tests/e2e/remote/sites.py", "--minutes", str(minutes)]),
        *floors,
        Step("overload", ["ops/dev", "run", "tests/e2e/cluster/overload.py"]),
        Step("partial failures", ["ops/dev", "run", "tests/e2e/cluster/partial_failures.py", "--drop"]),
        Step("replays", ["ops/dev", "run", "tests/e2e/cluster/replay.py"]),
        Step("testssl.sh", ["ops/dev", "run", "tests/e2e/interop/testssl.py"]),
        Step("ClamAV", ["ops/dev", "run", "tests/e2e/interop/milter_clamav.py"]),
        Step("DKIM rotation", ["ops/dev", "run", "tests/e2e/interop/dkim_rotation.py", "--domains", "2000",
                               "--wait", "1"]),
        Step("import from Postfix", ["ops/dev", "run", "tests/e2e/interop/postfix_differential.py", "--count", "1000",
                                     "--seed", fresh]),
        Step("backup MX", ["ops/dev", "run", "tests/e2e/backup_mx/backup_mx_scenario.py", "--domains", "10000",
                           "--messages", "100000"]),
        Step("mixed receivers", ["ops/dev", "run", "tests/e2e/backup_mx/mixed_receivers.py", "--only", "like Postfix",
                                 "--seeds", "100", "--seed", fresh]),
        Step("two million recipients", ["ops/dev", "run", "tests/e2e/backup_mx/hosted_domains.py",
                                        "--addresses", "2000000"]),
        Step("mailing", ["ops/dev", "run", "tests/e2e/bulk/scenario.py", "--recipients", "200000"]),
        Step("idempotency keys", ["ops/dev", "run", "tests/e2e/bulk/idempotency.py", "--requests", "10000",
                                  "--kills", "10", "--only", "repeats"]),
        *(Step(target.label.partition(":")[2], ["ops/dev", "test", target.label])
          for target in bazel_tests.list_targets() if target.has("soak")),
        Step("relocatable archive", ["ops/dev", "soak", "archive"]),
        Step("Debian 13", ["ops/dev", "soak", "debian13"]),
        Step("installation guide", ["ops/dev", "soak", "install"]),
        Step("each file on its own", ["ops/dev", "soak", "per-file"]),
        # Shared by some fifteen targets.
        Step("fuzzing", ["ops/dev", "fuzz", str(max(10, minutes * 4))]),
    ]


def main() -> int:
    parser = argparse.ArgumentParser(prog="ops/dev soak", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("minutes", type=int, nargs="?", default=10)
    parser.add_argument("--rounds", type=int, default=30, help="of kill -9")
    parser.add_argument("--only", metavar="PART", default="", help="only steps whose name has PART in it")
    options = parser.parse_args()
    folder = pathlib.Path(tempfile.mkdtemp(prefix="holdfast-soak-"))
    results = [run(step, folder) for step in steps(options.minutes, options.rounds) if options.only in step.name]
    passed, failed = sum(result.passed for result in results), sum(result.failed for result in results)
    print(f"\n{page(results)}\n{passed} passed, {failed} failed", flush=True)
    return 1 if failed or not passed else 0


if __name__ == "__main__":
    sys.exit(main())
