"""Which tests a run of `ops/dev test` selects, in which build it runs them, and how many at a time."""

import dataclasses
import re
from collections.abc import Callable, Iterable

import case_selection
from case_selection import Tier


@dataclasses.dataclass(frozen=True)
class Target:
    label: str
    tier: Tier = Tier.CI
    tags: frozenset[str] = frozenset()
    compiled: bool = False  # A C++ test, not a script.
    script: str = ""  # The path of its Python script, if it has one.
    case_tiers: frozenset[Tier] = frozenset()  # The later tiers that cases of the script name.

    def has(self, *tags: str) -> bool:
        return not self.tags.isdisjoint(tags)

    @property
    def name(self) -> str:
        """As select() takes it: outbound/pauses, or smtp/dns for //smtp/dns:dns_test."""
        path = _as_path(self.label).strip("/").removeprefix("tests/e2e/")
        return path if self.has("e2e") else re.sub(r"(^|/)(\w+)/\2$", r"\1\2", path)

    @property
    def covers(self) -> str:
        return "".join(tag.removeprefix("covers:") for tag in self.tags if tag.startswith("covers:"))

    @property
    def optimised_only(self) -> bool:
        return self.has("e2e", "noasan") and not self.has("sanitized")

    @property
    def sanitized_in_ci(self) -> bool:
        """This code parses untrusted input. CI has no time to compile the rest twice."""
        is_parser = self.has("parser") or self.label.startswith(("//base", "//smtp", "//tests/smtp"))
        return is_parser and not self.optimised_only

    @property
    def quick(self) -> bool:
        return self.tier == Tier.QUICK

    @property
    def follows_guide(self) -> bool:
        return self.label.startswith("//tests/e2e/guides:") or self.label.endswith("_guide_test")

    @property
    def heavy(self) -> bool:
        return self.has("heavy", "noasan")


@dataclasses.dataclass(frozen=True)
class Step:
    name: str
    config: str  # Of .bazelrc.
    jobs: int
    takes: Callable[[Target], bool]

    def labels(self, targets: Iterable[Target]) -> list[str]:
        return [target.label for target in targets if self.takes(target)]


def _is_extended(target: Target) -> bool:
    return target.optimised_only and (not target.quick or Tier.CI in target.case_tiers)


# Process tests mostly wait for timers, so six fit on two cores.
QUICK = (Step("unit tests, quick process tests", "opt", 6, lambda one: one.quick),)
_PROCESS_TESTS = (
    Step("process tests", "opt", 6, lambda one: _is_extended(one) and not one.heavy),
    Step("heavy process tests, simulations", "opt", 2, lambda one: _is_extended(one) and one.heavy),
)
EXTENDED = (
    *_PROCESS_TESTS,
    Step("other unit tests", "opt", 3, lambda one: not (one.sanitized_in_ci or one.optimised_only or one.quick)),
    Step("base and smtp, ASan and UBSan", "asan", 3, lambda one: one.sanitized_in_ci),
)
ALL = (
    *QUICK,
    *_PROCESS_TESTS,
    Step("other unit tests", "opt", 3, lambda one: one.compiled and not (one.optimised_only or one.quick)),
    Step("unit tests and holdfastd, ASan and UBSan", "asan", 3, lambda one: not one.optimised_only),
    Step("threaded code, TSan", "tsan", 2, lambda one: one.has("tsan")),
)
# For tests that were asked for by name, whatever their tier. Unit tests are first, because they name a fault best.
NAMED = (
    Step("C++ tests", "opt", 2, lambda one: one.compiled),
    Step("scripts", "opt", 6, lambda one: not (one.compiled or one.heavy or one.has("sanitized"))),
    Step("heavy scripts", "opt", 2, lambda one: one.heavy and not (one.compiled or one.has("sanitized"))),
    Step("holdfastd, ASan and UBSan", "asan", 2, lambda one: one.has("sanitized")),
)


def tiers_named_in(source: str) -> frozenset[Tier]:
    """The tiers that the cases of a Python script name."""
    return frozenset(Tier[name] for name in re.findall(r"\bTier\.(CI|ALL|SOAK)\b", source))


def _as_path(text: str) -> str:
    """//tests/e2e/bulk:webhooks_test and tests/e2e/bulk/webhooks.py both become /tests/e2e/bulk/webhooks/."""
    return "/" + re.sub(r"(_test)?(\.py|\.cc|\.h)?$", "", text.replace(":", "/").strip("./")) + "/"


def with_full_paths(names: list[str], files: list[str]) -> list[str]:
    """Replaces each name of a C++ file by the paths of `files` that end with it. Raises LookupError if none does."""
    full = []
    for name in names:
        if not name.endswith((".cc", ".h")):
            full.append(name)
        elif paths := [path for path in files if f"/{path}".endswith("/" + name.lstrip("./"))]:
            full += paths
        else:
            beside = [path for path in files if path.startswith(name.rpartition("/")[0])]
            raise LookupError(case_selection.no_match("file", name, beside))
    return full


def _meant_by(name: str, targets: list[Target]) -> list[Target]:
    """Raises LookupError, with suggestions, if that is none."""
    path = _as_path(name)
    # A script may serve several targets, and the C++ tests of a directory are one target.
    meant = ([target for target in targets if path in _as_path(target.label)]
             or [target for target in targets if target.script and _as_path(target.script).endswith(path)]
             or [target for target in targets
                 if name.endswith((".cc", ".h")) and _as_path(name.rpartition("/")[0]) in _as_path(target.label)])
    if not meant:
        last = path.split("/")[-2]
        names = [target.name for target in targets]
        directories = {part for one in names for part in one.split("/")[:-1]}
        moved = [one for one in names if one.rpartition("/")[2] == last]
        raise LookupError(case_selection.no_match("test", name, moved or [*sorted(directories), *names])
                          + "\n`ops/dev test --list` shows all tests. A new script needs a rule in BUILD.bazel.")
    return meant


def select(targets: list[Target], names: list[str], last: Tier) -> list[Target]:
    """The targets up to the tier `last` that any of `names` means: a directory, a file, a label, or whole components of
    one. Without names, all up to that tier. A name that means only tests of later tiers selects those of the first.

    Raises LookupError for a name that means none."""
    found = set() if names else {target for target in targets if target.tier <= last}
    for name in names:
        meant = _meant_by(name, targets)
        limit = max(last, min(target.tier for target in meant))
        found |= {target for target in meant if target.tier <= limit}
    return [target for target in targets if target in found]


def listing(targets: list[Target]) -> list[str]:
    """A line for each target: its tier, its name, what it covers, and the later tiers of its cases."""
    width = max(len(target.name) for target in targets)
    lines = []
    for target in sorted(targets, key=lambda one: one.name):
        later = " and ".join(map(str, sorted(target.case_tiers)))
        remarks = "; ".join(filter(None, (target.covers, later and f"some cases in {later}")))
        lines.append(f"{target.tier!s:5}  {target.name:{width}}  {remarks}".rstrip())
    return lines
