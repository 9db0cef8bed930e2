"""Tests of the situation benchmark's descriptions, limits, times and verdicts."""

import dataclasses
import json
import math
import sys

import cases
import situations_model as model
import situations_report as report
from cases import expect, expect_equal
from situations_limits import Limits
from situations_model import Flow, Limit
from situations_result import HOLDFAST, POSTFIX, FlowTime, Result, time_of

DESCRIPTION = {"name": "one", "nodes": 1, "receivers": [{"round_trip": 0.1, "dot": 0.5}],
               "flows": [{"messages": 100, "bound": 2, "allowed": 14, "is_limited": False}],
               "limits": [{"kind": "rate", "scope": "sender", "stage": "dot", "reply": "421", "until": None}]}


def connected(limit: Limit, sources: str) -> Limits:
    """Session 0 is from the first source address."""
    limits = Limits([limit])
    for session, source in enumerate(sources):
        limits.connect(0, session, source)
    return limits


def accepted(limits: Limits, now: float, sessions: list[int], sender: int = 0) -> list[int]:
    return [one for one in sessions if not limits.refusal(now, 0, one, "RCPT", Flow(1, sender), "box")]


def only_the_description_decides_the_digest() -> None:
    situation = model.parse(DESCRIPTION)
    expect_equal(situation.limits[0].until, math.inf, "null")
    for fields, same in (({"connections_max": 0}, True), ({"flows": [{"messages": 100, "allowed": 9}]}, True),
                         ({"connections_max": 200}, False), ({"flows": [{"messages": 99}]}, False)):
        expect_equal(model.parse({**DESCRIPTION, **fields}).digest() == situation.digest(), same, str(fields))
    for one in (situation, *model.NOT_SIMULATED):
        expect_equal(model.parse(json.loads(json.dumps(dataclasses.asdict(one)))).digest(), one.digest(), "in a run")


def bounds_keep_twenty_connections_busy() -> None:
    # 57 messages have 206 MB, and 19,000 take 0.21 s each.
    expect_equal([round(one.flows[0].bound) for one in model.NOT_SIMULATED], [13, 200], "bounds")


def a_rate_counts_within_its_scope_and_period() -> None:
    limit = Limit("rate", "address", "RCPT", "421", rate=0.5, burst=2, start=10, until=20)
    limits = connected(limit, "ab")
    expect_equal([accepted(limits, now, [0, 0, 0, 1]) for now in (9, 10, 12, 20)],
                 [[0, 0, 0, 1], [0, 0, 1], [0, 1], [0, 0, 0, 1]], "by address")
    expect_equal(limits.refusals, [{"a": [10, 12, 12]}], "refusals")
    limits = connected(dataclasses.replace(limit, scope="sender", subject=1), "ab")
    expect_equal([accepted(limits, 10, [0, 0, 1], sender) for sender in (1, 0)], [[0, 0], [0, 0, 1]], "by sender")


def the_oldest_sessions_are_served() -> None:
    limit = Limit("connections", "address", "RCPT", "421", connections=1)
    expect_equal(accepted(connected(limit, "aab"), 0, [2, 1, 0]), [2, 0], "by address")
    limits = connected(dataclasses.replace(limit, scope="account"), "aab")
    limits.disconnect(0, 0)
    expect_equal(accepted(limits, 0, [2, 1]), [1], "by account")


def greylisting_counts_from_the_first_attempt() -> None:
    limits = connected(Limit("greylisting", "address", "RCPT", "450", delay=60), "a")
    expect_equal([accepted(limits, now, [0]) for now in (5, 64, 65)], [[], [], [0]], "attempts")


def a_time_is_known_once_late_mail_cannot_change_it() -> None:
    flow, arrivals = Flow(20, start=10, gap=1), [12.0 + number for number in range(20)]
    expect_equal(time_of(flow, [math.inf, *arrivals[1:]], 31), FlowTime(2), "the oldest is missing")
    expect_equal(time_of(flow, [math.inf, math.inf, *arrivals[2:]], 31), FlowTime(20, True), "two are missing")
    expect(time_of(flow, [25, *arrivals[1:-1], math.inf], 32).is_cut_off, "the newest may still be among the 95%")


def postfix_sets_the_target_only_without_a_limit() -> None:
    for is_limited, ours, postfix, outcome in (
            (False, FlowTime(11.9), FlowTime(10), report.OK), (False, FlowTime(12.1), FlowTime(10), report.MISSED),
            (True, FlowTime(13), FlowTime(10), report.OK), (False, FlowTime(13), None, report.OK),
            (True, FlowTime(15, True), None, report.MISSED), (True, FlowTime(13, True), None, report.UNKNOWN),
            (False, FlowTime(13), FlowTime(10, True), report.UNKNOWN)):
        target = report.target_of(Flow(1, allowed=14, is_limited=is_limited), postfix)
        expect_equal(report.verdict(ours, target), outcome, f"{ours} beside {postfix}")


def replies_count_after_the_first_could_be_known() -> None:
    def holds(refusals: list[float], bounced: int = 0) -> bool:
        return report.table(model.parse(DESCRIPTION), {
            HOLDFAST: Result("one", "", HOLDFAST, "", 9, [FlowTime(3)], [{"a": refusals}], bounced),
            POSTFIX: Result("one", "", POSTFIX, "", 9, [FlowTime(3)], [{"a": list(range(99))}])})[1]

    expect(holds([0.0] * 20 + [0.9, 2, 3, 4]), "three for 100 messages")
    expect(not holds([0, 2, 3, 4, 5]) and holds([0, 2, 3, 4, 121]), "or 1.5 a minute")
    expect(not holds([0], bounced=1), "a bounce")


if __name__ == "__main__":
    sys.exit(cases.main(__doc__, [(case.__name__.replace("_", " "), case) for case in (
        only_the_description_decides_the_digest, bounds_keep_twenty_connections_busy,
        a_rate_counts_within_its_scope_and_period, the_oldest_sessions_are_served,
        greylisting_counts_from_the_first_attempt, a_time_is_known_once_late_mail_cannot_change_it,
        postfix_sets_the_target_only_without_a_limit, replies_count_after_the_first_could_be_known)]))
