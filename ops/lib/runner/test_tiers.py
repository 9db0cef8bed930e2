"""Which tests each tier of `ops/dev test` runs, in which build, and how many at a time."""

import dataclasses
import re
from collections.abc import Callable, Iterable

# The unit tests of other directories take too long to compile twice, and run only under AddressSanitizer.
QUICK_UNIT_TESTS = ("//base", "//raft", "//queue", "//smtp", "//tests/queue", "//tests/raft/core", "//tests/smtp")


@dataclasses.dataclass(frozen=True)
class Target:
    label: str
    tags: frozenset[str] = frozenset()
    compiled: bool = False  # A C++ test, not a script.

    def has(self, *tags: str) -> bool:
        return not self.tags.isdisjoint(tags)

    @property
    def optimised_only(self) -> bool:
        return self.has("e2e", "noasan") and not self.has("sanitized")

    @property
    def quick(self) -> bool:
        return self.has("quick") or self.compiled and not self.has("noasan") and self.label.startswith(QUICK_UNIT_TESTS)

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


# Process tests mostly wait for timers, so six fit on two cores.
QUICK = (Step("unit tests, quick process tests", "opt", 6, lambda one: one.quick),)
EXTENDED = (
    Step("process tests", "opt", 6, lambda one: one.optimised_only and not one.heavy and not one.quick),
    Step("heavy process tests, simulations", "opt", 2, lambda one: one.optimised_only and one.heavy and not one.quick),
    Step("unit tests and holdfastd, ASan and UBSan", "asan", 3, lambda one: not one.optimised_only),
    Step("threaded code, TSan", "tsan", 2, lambda one: one.has("tsan")),
)
ALL = (*QUICK, *EXTENDED)
# For tests that were asked for by name, whatever their tier.
NAMED = (
    Step("tests", "opt", 6, lambda one: not one.heavy and not one.has("sanitized")),
    Step("heavy tests", "opt", 2, lambda one: one.heavy and not one.has("sanitized")),
    Step("holdfastd, ASan and UBSan", "asan", 2, lambda one: one.has("sanitized")),
)


def _as_path(text: str) -> str:
    """//tests/e2e/bulk:webhooks_test and tests/e2e/bulk/webhooks.py both become /tests/e2e/bulk/webhooks/."""
    return "/" + re.sub(r"(_test)?(\.py|\.cc)?$", "", text.replace(":", "/").strip("./")) + "/"


def select(targets: list[Target], names: list[str]) -> list[Target]:
    """The targets that any of `names` means: a directory, a file, a label, or whole components of one.

    Tests for `ops/dev soak` need their own name. Raises LookupError for a name that means none."""
    if not names:
        return [target for target in targets if not target.has("soak")]

    def matching(name: str) -> set[Target]:
        path = _as_path(name)
        return {target for target in targets
                if (_as_path(target.label).endswith(path) if target.has("soak") else path in _as_path(target.label))}

    found: set[Target] = set()
    for name in names:
        # The C++ tests of a directory are one target.
        meant = matching(name) or name.endswith(".cc") and matching(name.rpartition("/")[0])
        if not meant:
            raise LookupError(f"no test matches '{name}'; name a directory or a test, such as smtp or bulk/webhooks")
        found |= meant
    return [target for target in targets if target in found]


def gate(targets: list[Target], listing: str) -> list[Target]:
    """`targets` without those tagged `not_in_ci` and unlisted process tests. `listing` is the text of tests/gate.txt.

    Raises LookupError for a line that does not mean exactly one test."""
    listed = set()
    for name in re.findall(r"^[^#\s]+", listing, re.M):
        meant = [target for target in targets if _as_path(target.label).endswith(_as_path(name))]
        if len(meant) != 1:
            raise LookupError(f"tests/gate.txt: '{name}' matches {len(meant)} tests instead of one")
        listed.add(meant[0])
    return [target for target in targets if not target.has("e2e", "not_in_ci") or target.has("quick", "sanitized")
            or target in listed]
