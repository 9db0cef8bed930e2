"""`ops/dev soak [MINUTES]`: the long and the randomized tests, one part after the other, and one page of results.

Each part's output, result and commit are kept in a directory, so the parts can be run at different times. The page
shows the latest result of each; a + after a commit marks a tree with uncommitted changes. A part's log has the command
that repeats a failure. The exit code is 0 if all selected parts have passed.

  ops/dev soak --list
  ops/dev soak --only chart --only simulation
  ops/dev soak --resume
"""

import argparse
import dataclasses
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
import time

import bazel_tests
import case_selection
import released
from case_selection import Tier
from test_tiers import Target

ROOT = pathlib.Path(__file__).absolute().parents[3]
COUNT_LINE = re.compile(r"^(\d+) passed, (\d+) failed", re.M)
# What is worth a line of the page: accounts, seeds, fail-over times, skipped cases.
FIGURE_LINE = re.compile(
    r"^.*(?:accepted [\d,]+, delivered|seeds passed|\bp50\b|\bp95\b|duplicates \d+|^skip  |^skipped in ).*$", re.M)
FIGURES_MAX = 4
# What the scripts need, because `ops/dev run` builds nothing.
PROGRAMS = ("//node:holdfastd", "//ops/cli:holdfast", "//ops/bench:holdfast-bench", "//ops/chaos:fault_shim.so")


@dataclasses.dataclass
class Part:
    name: str
    command: list[str]
    preparations: list[list[str]]  # Commands that let it run without any other part.
    counts_cases: bool = True  # Otherwise its exit code is its one case.

    def file(self, folder: pathlib.Path, extension: str) -> pathlib.Path:
        return folder / f"{re.sub('[ /]', '-', self.name)}.{extension}"


@dataclasses.dataclass
class Result:
    commit: str = ""  # Empty if the part has not run to its end.
    passed: int = 0
    failed: int = 0
    minutes: float = 0
    figures: list[str] = dataclasses.field(default_factory=list)

    @property
    def state(self) -> str:
        if not self.commit:
            return "not run"
        return "FAILED" if self.failed else "passed" if self.passed else "skipped"


def dev(name: str, arguments: str, packages: tuple[str, ...] = ("test",), counts_cases: bool = True) -> Part:
    preparations = [["ops/dev", "setup", group] for group in packages]
    return Part(name, ["ops/dev", *shlex.split(arguments)], preparations, counts_cases)


def script(name: str, arguments: str) -> Part:
    part = dev(name, f"run tests/e2e/{arguments}")
    if not os.environ.get("HOLDFAST_BIN"):
        part.preparations.append(["ops/dev", "build", *PROGRAMS])
    return part


def all_parts(minutes: int, rounds: int, targets: list[Target]) -> list[Part]:
    """Each of `targets` is a part if it, or one of its cases, is in the tier `soak`."""
    fresh = int(time.time())
    return [
        dev("kill -9 under load", f"crash {rounds}"),
        dev("fail-over", f"soak failover --minutes {minutes}"),
        dev("chaos", f"chaos --minutes {minutes} --mailing"),
        script("faults in pairs", f"cluster/fault_pairs.py --draws 40 --seed {fresh}"),
        script("storage errors", "cluster/storage_errors.py --all"),
        dev("upgrade", "soak roll"),
        dev("upgrade from level 1", "soak roll --first-level"),
        script("upgrade of an installation", "release/upgrade_from_setup.py"),
        script("the same mail as the last release", f"release/same_mail.py --seed {fresh}"),
        script("cluster upgrade", f"remote/rolling.py --release {released.PREVIOUS}"),
        script("distant sites", f"remote/sites.py --minutes {minutes}"),
        *(dev(f"simulation {floor}", f"sim --minutes {minutes} --from {fresh} --floor {floor}")
          for floor in ("core", "host", "node", "mixed", "refusals")),
        script("partial failures", "outbound/partial_failures.py --drop"),
        script("DKIM rotation", "interop/dkim_rotation.py --domains 2000 --wait 1"),
        script("addresses as in Postfix", f"interop/postfix_addresses.py --count 500 --seed {fresh}"),
        script("import from Postfix", f"interop/postfix_differential.py --count 1000 --seed {fresh}"),
        script("backup MX", "backup_mx/backup_mx_scenario.py --domains 10000 --messages 100000"),
        script("mixed receivers", f"backup_mx/mixed_receivers.py --only 'like Postfix' --seeds 100 --seed {fresh}"),
        script("two million recipients", "backup_mx/hosted_domains.py --addresses 2000000"),
        script("mailing", "bulk/scenario.py --recipients 200000"),
        script("idempotency keys", "bulk/idempotency.py --requests 10000 --kills 10 --only repeats"),
        *(dev(target.name, f"test {target.label} --up-to soak") for target in targets
          if Tier.SOAK in (target.tier, *target.case_tiers)),
        dev("clock one year ahead", "test --years-ahead 1"),
        dev("clock ten years ahead", "test --years-ahead 10"),
        dev("relocatable archive", "soak archive"),
        dev("standalone packages", "soak packages"),
        dev("arm64", "soak arm64"),
        dev("Debian 13", "soak debian13"),
        dev("Debian testing", "soak debian-testing"),
        dev("installation guide", "soak install"),
        dev("image", "image --from-source", counts_cases=False),
        *(dev(suite, suite, packages=("test", "image", "deploy")) for suite in ("containers", "chart")),
        dev("each file on its own", "soak per-file"),
        dev("unsigned char", "soak unsigned-char"),
        dev("Arm and Windows", "soak platforms", packages=()),
        dev("fuzzing", f"fuzz {max(10, minutes * 4)}"),  # Seconds for each target; more for untrusted input.
    ]


def current_commit() -> str:
    """Asked for each part, because a run takes hours."""
    git = subprocess.run(["git", "describe", "--always", "--exclude=*", "--abbrev=12", "--dirty=+"], cwd=ROOT,
                         capture_output=True, text=True, check=False)
    return git.stdout.strip() or "unknown"


def run(part: Part, folder: pathlib.Path) -> None:
    print(f"== {part.name}: {shlex.join(part.command)}", flush=True)
    folder.mkdir(parents=True, exist_ok=True)
    part.file(folder, "json").unlink(missing_ok=True)  # An interrupted part has no result.
    commit, start = current_commit(), time.monotonic()
    with open(part.file(folder, "log"), "w", encoding="utf-8") as log:
        for command in (*part.preparations, part.command):
            print(f"$ {shlex.join(command)}", file=log, flush=True)
            code = subprocess.call(command, cwd=ROOT, stdout=log, stderr=subprocess.STDOUT)
            if code != 0:
                break
    said = part.file(folder, "log").read_text(errors="replace")
    counts = COUNT_LINE.findall(said) if part.counts_cases else [(code == 0, 0)]
    passed, failed = map(int, counts[-1] if counts else (0, 1))
    result = Result(commit, passed, max(failed, int(code != 0)),
                    (time.monotonic() - start) / 60, FIGURE_LINE.findall(said)[-FIGURES_MAX:])
    part.file(folder, "json").write_text(json.dumps(dataclasses.asdict(result)))
    print(f"   {result.state} after {result.minutes:.1f} minutes", flush=True)


def result_of(part: Part, folder: pathlib.Path) -> Result:
    try:
        return Result(**json.loads(part.file(folder, "json").read_text()))
    except (FileNotFoundError, ValueError, TypeError):
        return Result()


def page(parts: list[Part], folder: pathlib.Path, with_commands: bool = False) -> str:
    width = max(len(part.name) for part in parts)
    results = [result_of(part, folder) for part in parts]
    lines = [f"{'part':{width}}  result   commit         passed  failed  minutes"]
    for part, result in zip(parts, results):
        numbers = f"  {result.commit:13}  {result.passed:6}  {result.failed:6}  {result.minutes:7.1f}"
        lines.append(f"{part.name:{width}}  {result.state:7}{numbers if result.commit else ''}")
        details = [shlex.join(part.command)] if with_commands else [one.strip()[:110] for one in result.figures]
        lines += [f"    {detail}" for detail in details]
        if result.failed:
            lines.append(f"    see {part.file(folder, 'log')}")
    lines.append(f"{sum(result.state == 'passed' for result in results)} of {len(parts)} parts have passed")
    return "\n".join(lines)


def select(parts: list[Part], names: list[str]) -> list[Part]:
    """Raises LookupError for a name that means none."""
    found: list[Part] = []
    for name in names:
        matches = [part for part in parts if part.name == name] or [part for part in parts if name in part.name]
        if not matches:
            raise LookupError(case_selection.no_match("part", name, [part.name for part in parts])
                              + "\n`ops/dev soak --list` shows all parts.")
        found += matches
    return [part for part in parts if part in found or not names]


def execute(parts: list[Part], options: argparse.Namespace) -> int:
    folder = options.results
    try:
        selected = select(parts, options.only)
    except LookupError as error:
        print(f"ops/dev soak: {error}", file=sys.stderr)
        return 2
    if options.list:
        print(page(selected, folder, with_commands=True))
        return 0
    for part in selected:
        if not (options.resume and result_of(part, folder).state == "passed"):
            run(part, folder)
            (folder / "results.txt").write_text(page(parts, folder) + "\n")
    results = [result_of(part, folder) for part in selected]
    passed, failed = sum(result.passed for result in results), sum(result.failed for result in results)
    print(f"\n{page(parts, folder)}\n{passed} passed, {failed} failed", flush=True)
    return 0 if all(result.state == "passed" for result in results) else 1


def parse(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="ops/dev soak", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("minutes", type=int, nargs="?", default=10, help="for each timed part; default: %(default)s")
    parser.add_argument("--rounds", type=int, default=30, help="of kill -9")
    parser.add_argument("--list", action="store_true", help="only show the parts, their commands and their results")
    parser.add_argument("--only", metavar="PART", action="append", default=[],
                        help="the part of this name, or else those whose names contain it; may be repeated")
    parser.add_argument("--resume", action="store_true",
                        help="leave out the parts that have passed, at any commit and for any number of minutes")
    parser.add_argument("--results", type=pathlib.Path, default=ROOT / "build/soak", metavar="DIR",
                        help="absolute, or from the top of the repository; default: build/soak")
    return parser.parse_args(arguments)


def main() -> int:
    options = parse(sys.argv[1:])
    targets = sorted(bazel_tests.list_targets(), key=lambda target: target.name)
    return execute(all_parts(options.minutes, options.rounds, targets), options)


if __name__ == "__main__":
    sys.exit(main())
