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

from test_results import Result, count_target
from test_tiers import Target

ROOT = pathlib.Path(__file__).resolve().parents[3]
BAZEL = os.environ.get("HOLDFAST_BAZEL", "bazel")
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME", pathlib.Path.home() / ".cache"))
FLAGS = ("--keep_going", "--curses=no", "--show_result=0", "--run_under=//ops/bazel:timed.sh")
# Lines of Bazel that say nothing about the tests.
NOISE = re.compile(r"INFO: (?!From )|Loading:|Analyzing:|Starting local|\s+currently loading")


def list_targets(expression: str = 'tests(//...) except attr(tags, "fuzz", //...)') -> list[Target]:
    query = subprocess.run([BAZEL, "query", "--noshow_progress", "--output=xml", expression], cwd=ROOT, check=True,
                           stdout=subprocess.PIPE, text=True)
    return [Target(rule.attrib["name"], frozenset(tag.attrib["value"] for tag in rule.findall("list[@name='tags']/*")),
                   rule.attrib["class"] == "cc_test") for rule in ElementTree.fromstring(query.stdout).iter("rule")]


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

    def test(self, labels: list[str], *flags: str) -> Iterator[Result]:
        """One result for each shard of each target. A target that did not run has failed."""
        flags += ("--noshow_progress", "--test_summary=none", "--test_env=HOLDFAST_ORACLE", "--test_env=HOLDFAST_GATE")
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
                        result = _result(event["id"]["testResult"]["label"], event["testResult"])
                        waiting.discard(result.name)
                        failed += result.failed
                        yield result
        yield from (Result(label, failed=1, remark="it did not run") for label in sorted(waiting))
        if run.result() != 0 and not failed and not waiting:
            yield Result("bazel test", failed=1, remark=f"exit code {run.result()}")


def _result(label: str, event: dict[str, Any]) -> Result:
    files = {output["name"]: pathlib.Path(output["uri"].removeprefix("file://")).read_text(errors="replace")
             for output in event.get("testActionOutput", [])
             if output["name"] in ("test.log", "test.xml") and output.get("uri", "").startswith("file://")}
    result = count_target(label, event.get("status") == "PASSED", files.get("test.log", ""), files.get("test.xml", ""))
    result.seconds = int(event.get("testAttemptDurationMillis", 0)) / 1000
    if event.get("cachedLocally") or event.get("executionInfo", {}).get("cachedRemotely"):
        result.remark = result.remark or "cached"
    return result
