"""Lists, builds and runs test targets with Bazel, and reports each one as it finishes."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import subprocess
import tempfile
import xml.etree.ElementTree as ElementTree
from collections.abc import Callable, Iterator
from typing import Any

import case_selection
from case_selection import Tier
from test_results import Result, count_target
from test_tiers import Target, tiers_named_in

ROOT = pathlib.Path(__file__).resolve().parents[3]
BAZEL = os.environ.get("HOLDFAST_BAZEL", "bazel")
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME", pathlib.Path.home() / ".cache"))
FLAGS = ("--keep_going", "--curses=no", "--show_result=0", "--run_under=//ops/bazel:timed.sh")
# Lines of Bazel that say nothing about the tests.
NOISE = re.compile(r"INFO: (?!From )|Loading:|Analyzing:|Starting local|\s+currently loading")


def _target(rule: ElementTree.Element) -> Target:
    def values(attribute: str) -> list[str]:
        return [item.attrib["value"] for item in rule.findall(f"list[@name='{attribute}']/*")]

    label, tags = rule.attrib["name"], values("tags")
    tiers = [Tier.named(tag.removeprefix("tier:")) for tag in tags if tag.startswith("tier:")]
    if not tiers:
        raise LookupError(f"{label} has no tier; declare it with a macro of ops/bazel, such as holdfast_script_test")
    script = next((argument for argument in values("args")[:1] if argument.endswith(".py")), "")
    if script and not (ROOT / script).is_file():
        raise LookupError(f"{label}: its script {script} does not exist")
    # The tests of the runner mention tiers, but give none to their own cases.
    named = tiers_named_in((ROOT / script).read_text()) if script and "e2e" in tags else ()
    return Target(label, tiers[0], frozenset(tags), rule.attrib["class"] == "cc_test", script,
                  frozenset(tier for tier in named if tier > tiers[0]))


def list_targets(fuzzers: bool = False) -> list[Target]:
    """The fuzzers, which need a build of their own, or all other tests. Raises LookupError for one without a tier."""
    query = subprocess.run([BAZEL, "query", "--noshow_progress", "--output=xml", "tests(//...)"], cwd=ROOT, check=False,
                           stdout=subprocess.PIPE, text=True)
    if query.returncode != 0:
        raise LookupError("Bazel cannot list the tests; its error is above")
    targets = map(_target, ElementTree.fromstring(query.stdout).iter("rule"))
    return [target for target in targets if target.has("fuzz") == fuzzers]


def selection_flags(last: Tier, only: str) -> list[str]:
    """For Bazel.test(): run the cases up to the tier `last`, or those of any tier whose names contain `only`."""
    flags = [f"--test_env={case_selection.LAST_TIER_VARIABLE}={last}"]
    if only:
        # In a filter of GoogleTest, these characters would separate patterns.
        flags += [f"--test_env={case_selection.ONLY_VARIABLE}={only}", f"--test_filter=*{re.sub('[-:]', '?', only)}*"]
    if only or last == Tier.SOAK:
        flags.append("--test_timeout=3600")
    return flags


def googletest_cases(target: Target) -> list[str]:
    """The names of the cases of a test that the default configuration has built. None for other kinds of test."""
    program = ROOT / "build/bin" / target.label.removeprefix("//").replace(":", "/")
    if not target.compiled or target.label.endswith("_corpus_test") or not program.is_file():
        return []
    listed = subprocess.run([program, "--gtest_list_tests"], cwd=ROOT, capture_output=True, text=True, check=False)
    suites = re.findall(r"^(\S+\.)(?: .*)?\n((?:  .*\n)+)", listed.stdout, re.M)
    return [suite + line.split()[0] for suite, lines in suites for line in lines.splitlines()]


def lower_priority(pid: int) -> None:
    """For the leader of a session. Schedulers that group processes by session use the group's own nice value."""
    with contextlib.suppress(OSError):
        pathlib.Path(f"/proc/{pid}/autogroup").write_text("19")
    for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(OSError):
            os.setpriority(os.PRIO_PROCESS, int(thread.name), 19)


class Bazel:
    """The Bazel server of one configuration in .bazelrc. `say` gets each line of output, from any thread."""

    def __init__(self, config: str, say: Callable[[str], None]) -> None:
        self._config, self._say = config, say
        self._command = [BAZEL]
        if config != "opt":  # The same output base as in ops/dev.
            checksum = subprocess.check_output(["cksum"], input=str(ROOT), text=True).split()[0]
            self._command.append(f"--output_base={CACHE}/holdfast-{config}-{checksum}")
        self.pid = int(subprocess.check_output([*self._command, "info", "--ui_event_filters=-info", "server_pid"],
                                               cwd=ROOT))

    def __enter__(self) -> "Bazel":
        return self

    def __exit__(self, *_: object) -> None:
        # A server keeps about 500 MB and its priority, and developers mostly repeat the optimised build.
        if self._config != "opt":
            subprocess.run([*self._command, "shutdown"], cwd=ROOT, check=False)

    def cpu_seconds(self) -> float:
        """Of the server, and of the compilers and tests that it has run."""
        fields = pathlib.Path(f"/proc/{self.pid}/stat").read_text().rpartition(")")[2].split()
        return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")

    def _run(self, verb: str, *arguments: str) -> int:
        with subprocess.Popen([*self._command, verb, f"--config={self._config}", *FLAGS, *arguments], cwd=ROOT,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace") as process:
            for line in process.stdout or ():
                if not NOISE.match(line):
                    self._say(line.rstrip())
        return process.returncode

    def build(self, labels: list[str], *flags: str) -> bool:
        return self._run("build", "--show_progress_rate_limit=30", *flags, "--", *labels) == 0

    def test(self, labels: list[str], *flags: str, may_be_empty: bool = False) -> Iterator[Result]:
        """One result for each shard of each target. A target that did not run has failed."""
        flags += ("--noshow_progress", "--test_summary=none", "--test_env=HOLDFAST_ORACLE")
        if os.environ.get("CI"):
            # The commit is for replaying a seed. Elsewhere it would make the cache useless.
            flags += ("--nocache_test_results", "--test_env=HOLDFAST_COMMIT")
        if os.environ.get("HOLDFAST_BIN") and self._config == "opt":
            # Bazel does not see changes of these programs.
            flags += ("--nocache_test_results", f"--test_env=HOLDFAST_PREBUILT={os.environ['HOLDFAST_BIN']}")
        if os.environ.get("HOLDFAST_SECONDS_AHEAD"):
            flags += ("--nocache_test_results", "--test_env=HOLDFAST_SECONDS_AHEAD", "--test_env=HOLDFAST_CLOCK_SHIM")
        waiting, failed = set(labels), 0
        with tempfile.NamedTemporaryFile() as events, concurrent.futures.ThreadPoolExecutor(1) as pool:
            run = pool.submit(self._run, "test", f"--build_event_json_file={events.name}", *flags, "--", *labels)
            partial, ended = b"", False
            while not ended:
                ended = bool(concurrent.futures.wait([run], timeout=1).done)
                *lines, partial = (partial + events.read()).split(b"\n")
                for event in map(json.loads, lines):
                    if "testResult" in event:
                        result = _result(event["id"]["testResult"]["label"], event["testResult"], may_be_empty)
                        waiting.discard(result.name)
                        failed += result.failed
                        yield result
        yield from (Result(label, failed=1, remark="it did not run") for label in sorted(waiting))
        if run.result() != 0 and not failed and not waiting:
            yield Result("bazel test", failed=1, remark=f"exit code {run.result()}")


def _result(label: str, event: dict[str, Any], may_be_empty: bool) -> Result:
    files = {output["name"]: pathlib.Path(output["uri"].removeprefix("file://")).read_text(errors="replace")
             for output in event.get("testActionOutput", [])
             if output["name"] in ("test.log", "test.xml") and output.get("uri", "").startswith("file://")}
    result = count_target(label, event.get("status") == "PASSED", files.get("test.log", ""), files.get("test.xml", ""),
                          may_be_empty)
    result.seconds = int(event.get("testAttemptDurationMillis", 0)) / 1000
    if event.get("cachedLocally") or event.get("executionInfo", {}).get("cachedRemotely"):
        result.remark = result.remark or "cached"
    return result
