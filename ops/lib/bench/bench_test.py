"""Tests when `ops/dev bench` builds the programs, which rows it runs, and how it compares and checks them."""

import collections
import os
import pathlib
import sys
from unittest import mock

import bench
import bench_backlog
import bench_campaign
import bench_pair
import bench_relay
import bench_rows
import cases
import cpu
import netns


def builds_with(environment):
    with mock.patch.dict(os.environ, environment, clear=True), mock.patch("bench.machine"), \
            mock.patch("bench_links.run", return_value=0), mock.patch("subprocess.run") as build:
        bench.run("links", bench.make_parser().parse_args(["links"]))
    return build.call_count


def builds_only_outside_the_namespace():
    cases.expect_equal(builds_with({}), 1, "builds at the start")
    cases.expect_equal(builds_with({netns.INSIDE: "1"}), 0, "builds after the restart in a network namespace")


def rows_of(command):
    options = bench.make_parser().parse_args(command.split())
    if options.name == "backlog":
        return bench_rows.select(bench_backlog.candidates(50, 0), options)
    return bench_relay.candidates(options) if options.name == "relay" else bench_campaign.candidates(options, {})


def expect_failure(text, function, *arguments):
    try:
        function(*arguments)
    except cases.CaseFailed as error:
        cases.expect(text in str(error), f"{text!r} is not in: {error}")
    else:
        raise cases.CaseFailed(f"no failure with {text!r}")


def a_pair_exchanges_values_and_ends_together():
    start = "import bench_pair as p; "
    both = "assert {p.exchange(p.side()), p.side()} == {p.TREE, p.RELEASE}"
    cases.expect_equal(bench_pair.run(["-c", start + both]), 0, "both get the other's value")
    cases.expect_equal(bench_pair.run(["-c", start + "p.side() == p.TREE or p.exchange()"]), 1, "one ends early")
    for side, title in {bench_pair.TREE: "one node", bench_pair.RELEASE: bench_rows.release_title("one node")}.items():
        with mock.patch("bench_pair.side", return_value=side):
            cases.expect_equal([row.title for row in rows_of("relay --nodes 1 --at-once")], [title], side)


def options_select_rows():
    old = bench_rows.release_title
    for command, titles in {
        "backlog --only three postfix": ["Postfix", "three nodes", old("three nodes")],
        "backlog --no-release --no-postfix": ["one node", "three nodes", "one node, mailing"],
        "relay": ["one node", "three nodes", "Postfix"],
        "relay --features --nodes 1": ["one node", "one node, no history", "one node, 20 rules",
                                       "one node, signing"],
        "campaign --release --only one": ["one node", old("one node")],
    }.items():
        cases.expect_equal([row.title for row in rows_of(command)], titles, command)
    expect_failure("the rows are one, postfix", rows_of, "relay --nodes 1 --only three")
    expect_failure("no row", rows_of, "backlog --only postfix --no-postfix")


def only_the_release_row_runs_its_programs():
    for row, prefix in zip(rows_of("backlog --only three"), ("", "/release/"), strict=True):
        with mock.patch("released.programs", return_value=pathlib.Path("/release")):
            relay = row.make(0)
        relay.__exit__(None)
        cases.expect_equal([(node.program, node.client) for node in relay.nodes],
                           [(f"{prefix}node/holdfastd", f"{prefix}ops/cli/holdfast")] * 3, row.title)


def ratios_are_of_medians():
    runs = [{"apply": 100, "new": 100}, {"apply": 900}, {"apply": 90, "new": 100}]
    cases.expect_equal(bench_rows.ratio_text(runs, [{"io": 100, "apply": 300, "idle": 0}]),
                       "total 0.500  apply 0.33  io 0.00", "ratios")


def a_backlog_must_arrive_exactly_once():
    bench_backlog.check_arrivals(["a", "b"], "copy\t2\tb\ncopy\t1\ta\n")
    expect_failure("did not arrive", bench_backlog.check_arrivals, ["a", "b"], "copy\t1\ta\n" * 2)
    expect_failure("copies", bench_backlog.check_arrivals, ["a"], "copy\t1\ta\n" * 2)


def an_ended_process_counts_only_its_last_time():
    readings = [collections.Counter(smtpd=5), collections.Counter(ended=6)]
    with mock.patch("cpu.by_part", side_effect=readings), cpu.Meter(list) as meter:
        pass
    cases.expect_equal(meter.seconds, {"ended": 1}, "seconds")


if __name__ == "__main__":
    sys.exit(cases.main(__doc__, [(case.__name__.replace("_", " "), case) for case in (
        a_pair_exchanges_values_and_ends_together,
        builds_only_outside_the_namespace, options_select_rows, only_the_release_row_runs_its_programs,
        ratios_are_of_medians, a_backlog_must_arrive_exactly_once, an_ended_process_counts_only_its_last_time)]))
