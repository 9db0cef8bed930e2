"""Tests of what `ops/dev bench survive` reads out of a record of the load."""

import math
import sys

import cases
import survive
from cases import expect_equal


def offer(target: str, answered: float, end: str = "accepted") -> str:
    return "\t".join(["offer", "id", "user@load.test", "0", str(int(answered * 1e6)), target, "1", end, "-", "250 Ok"])


RECORD = "\n".join(["# holdfast-bench record 1", offer("a", 14.0), offer("a", 10.0), offer("b", 10.5), offer("a", 11.0),
                    offer("b", 12.0), offer("b", 11.0, "temporary"), offer("a", 11.5), offer("b", 12.25), ""])


def gaps_are_those_of_each_node_between_accepts() -> None:
    expect_equal(survive.longest_gaps(RECORD, 0.0), {"a": 2.5, "b": 1.5}, "longest gaps")


def only_what_ends_later_counts() -> None:
    expect_equal(survive.longest_gaps(RECORD, 12.1), {"a": 2.5, "b": 0.25}, "longest gaps from 12.1 on")
    expect_equal(survive.longest_gaps(RECORD, 13.0), {"a": 2.5, "b": math.inf}, "one that accepts nothing any more")


def main() -> int:
    counter = cases.from_arguments(__doc__)
    counter.run("gaps are those of each node, between accepts", gaps_are_those_of_each_node_between_accepts)
    counter.run("only what ends later counts", only_what_ends_later_counts)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
