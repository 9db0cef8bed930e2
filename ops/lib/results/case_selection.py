"""Which cases of a test script run: those of a tier, and those that `--only` names. Scripts and the runner share it."""

import difflib
import enum
from collections.abc import Iterable

# The runner sets these for the tests that it starts. A script that is started by hand runs the cases of all tiers.
LAST_TIER_VARIABLE = "HOLDFAST_TIER"
ONLY_VARIABLE = "HOLDFAST_ONLY"
SUGGESTIONS_MAX = 8


class Tier(enum.IntEnum):
    """In the order in which runs include them. ops/bazel/tiers.bzl has the same names."""
    QUICK = 0
    CI = 1
    ALL = 2
    SOAK = 3

    def __str__(self) -> str:
        return self.name.lower()

    @classmethod
    def named(cls, name: str) -> "Tier":
        return cls[name.upper()]


def _normalized(text: str) -> str:
    return " ".join(text.replace("_", " ").casefold().split())


def selects(text: str, name: str) -> bool:
    """Whether `--only TEXT` selects a case. Letter case is ignored, and an underscore equals a space."""
    return _normalized(text) in _normalized(name)


def nearest(text: str, names: Iterable[str]) -> list[str]:
    """The names to suggest for a `text` that matches none, best first."""
    wanted = _normalized(text)

    def likeness(name: str) -> tuple[int, int]:
        # Pieces of one or two letters match in any long name.
        blocks = difflib.SequenceMatcher(None, wanted, _normalized(name), autojunk=False).get_matching_blocks()
        return -sum(block.size for block in blocks if block.size > 2), len(name)

    return sorted(dict.fromkeys(names), key=likeness)[:SUGGESTIONS_MAX]


def no_match(kind: str, text: str, names: Iterable[str]) -> str:
    """The error for a `text` that matches none of `names`. `kind` says what they name, such as "case"."""
    suggested = "".join(f"\n  {name}" for name in nearest(text, names))
    return f"no {kind} matches '{text}'" + (f"; the nearest names are:{suggested}" if suggested else "")
