"""The cases and costs of a test target. Bazel counts only targets, so cases are read from GoogleTest's XML, or from the
lines `FAIL  NAME`, `skip  NAME: why`, `other NAME` and `N passed, N failed` that scripts print (cases.py).
A line `remark  TEXT` is shown with the result."""

import dataclasses
import re
import xml.etree.ElementTree as ElementTree

COUNT_LINE = re.compile(r"^(\d+) passed, (\d+) failed", re.M)
SKIP_LINE = re.compile(r"^skip  (.+)$", re.M)
OTHER_LINE = re.compile(r"^other (.+)$", re.M)
REMARK_LINE = re.compile(r"^remark  (.+)$", re.M)
FAILED_CASE = re.compile(r"^FAIL  (.*(?:\n      .*)*)", re.M)
CPU_LINE = re.compile(r"^CPU seconds: ([\d.]+) user, ([\d.]+) system$", re.M)
# Of the failures of one target.
NAMES_SHOWN, MESSAGES_SHOWN, LINES_SHOWN, COLUMNS_SHOWN = 20, 3, 8, 300


@dataclasses.dataclass
class Result:
    name: str
    passed: int = 0
    failed: int = 0
    skipped: list[str] = dataclasses.field(default_factory=list)
    seconds: float = 0
    cpu_seconds: float = 0
    remark: str = ""
    failures: list[str] = dataclasses.field(default_factory=list)  # Each is a name, and below it a message.
    unselected: list[str] = dataclasses.field(default_factory=list)  # Of a script in which --only matched no case.

    def line(self) -> str:
        counts = {"passed": self.passed, "failed": self.failed, "skipped": len(self.skipped)}
        parts = [f"{word} {count}" for word, count in counts.items() if count]
        parts += [f"{self.seconds:.0f} s", f"{self.cpu_seconds:.0f} CPU s", self.remark]
        return f"{'FAILED' if self.failed else 'ok':6} {self.name}: {', '.join(filter(None, parts))}"

    def failure_lines(self) -> list[str]:
        """Shortened. A message keeps its last lines too, because a traceback ends with the cause."""
        shown = []
        for number, failure in enumerate(self.failures[:NAMES_SHOWN]):
            name, *message = (line.strip()[:COLUMNS_SHOWN] for line in failure.split("\n"))
            if len(message) > LINES_SHOWN:
                message[LINES_SHOWN - 3:-2] = ["..."]
            shown += [f"  {name}", *(f"      {line}" for line in message if line and number < MESSAGES_SHOWN)]
        return shown


def _count_xml(text: str, result: Result) -> bool:
    """False unless GoogleTest wrote it. For other tests, Bazel writes a file with one invented case."""
    try:
        root = ElementTree.fromstring(text)
    except ElementTree.ParseError:
        return False
    if root.tag != "testsuites" or root.get("disabled") is None:
        return False
    for case in root.iter("testcase"):
        name = f"{case.get('classname')}.{case.get('name')}"
        if problems := case.findall("failure") + case.findall("error"):
            result.failed += 1
            result.failures.append(f"{name}\n{problems[0].get('message', '')}")
        elif case.get("status") == "notrun" or case.find("skipped") is not None:
            result.skipped.append(name)
        else:
            result.passed += 1
    return True


def count_target(name: str, ok: bool, log: str, xml: str = "", may_be_empty: bool = False) -> Result:
    """`ok`: the exit code was 0. A crash is a failure, and so is a target that reports neither a case nor a skip,
    unless it `may_be_empty` because --only selects the cases."""
    result = Result(name)
    if not _count_xml(xml, result):
        result.skipped = SKIP_LINE.findall(log)
        result.failures = FAILED_CASE.findall(log)
        result.unselected = OTHER_LINE.findall(log)
        result.remark = ", ".join(REMARK_LINE.findall(log))
        for passed, failed in COUNT_LINE.findall(log)[-1:]:
            result.passed, result.failed = int(passed), int(failed)
    for user, system in CPU_LINE.findall(log)[-1:]:
        result.cpu_seconds = float(user) + float(system)
    if not ok:
        result.failed = max(result.failed, 1)
        end = CPU_LINE.sub("", log).rstrip().splitlines()[-LINES_SHOWN:]
        result.failures = result.failures or ["\n".join(["the end of its output:", *end])]
    elif not (result.passed or result.failed or result.skipped):
        result.failed, result.remark = int(not may_be_empty), "it reported no case"
    return result
