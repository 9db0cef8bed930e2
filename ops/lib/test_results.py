"""The cases and costs of a test target. Bazel counts only targets, so cases are read from GoogleTest's XML, or from the
lines `skip  NAME: why` and `N passed, N failed` that scripts print (cases.py)."""

import dataclasses
import re
import xml.etree.ElementTree as ElementTree

COUNT_LINE = re.compile(r"^(\d+) passed, (\d+) failed", re.M)
SKIP_LINE = re.compile(r"^skip  (.+)$", re.M)
CPU_LINE = re.compile(r"^CPU seconds: ([\d.]+) user, ([\d.]+) system$", re.M)


@dataclasses.dataclass
class Result:
    name: str
    passed: int = 0
    failed: int = 0
    skipped: list[str] = dataclasses.field(default_factory=list)
    seconds: float = 0
    cpu_seconds: float = 0
    remark: str = ""

    def line(self) -> str:
        counts = {"passed": self.passed, "failed": self.failed, "skipped": len(self.skipped)}
        parts = [f"{word} {count}" for word, count in counts.items() if count]
        parts += [f"{self.seconds:.0f} s", f"{self.cpu_seconds:.0f} CPU s", self.remark]
        return f"{'FAILED' if self.failed else 'ok':6} {self.name}: {', '.join(filter(None, parts))}"


def _count_xml(text: str, result: Result) -> bool:
    """False unless GoogleTest wrote it. For other tests, Bazel writes a file with one invented case."""
    try:
        root = ElementTree.fromstring(text)
    except ElementTree.ParseError:
        return False
    if root.tag != "testsuites" or root.get("disabled") is None:
        return False
    for case in root.iter("testcase"):
        if case.find("failure") is not None or case.find("error") is not None:
            result.failed += 1
        elif case.get("status") == "notrun" or case.find("skipped") is not None:
            result.skipped.append(f"{case.get('classname')}.{case.get('name')}")
        else:
            result.passed += 1
    return True


def count_target(name: str, ok: bool, log: str, xml: str = "") -> Result:
    """`ok`: the exit code was 0. A crash is a failure, and so is a target that reports neither a case nor a skip."""
    result = Result(name)
    if not _count_xml(xml, result):
        result.skipped = SKIP_LINE.findall(log)
        for passed, failed in COUNT_LINE.findall(log)[-1:]:
            result.passed, result.failed = int(passed), int(failed)
    for user, system in CPU_LINE.findall(log)[-1:]:
        result.cpu_seconds = float(user) + float(system)
    if not ok:
        result.failed = max(result.failed, 1)
    elif not (result.passed or result.failed or result.skipped):
        result.failed, result.remark = 1, "it reported no case"
    return result
