"""Compares the results of `ops/dev bench situations` with their targets, and formats them. Pure."""

from collections.abc import Mapping

from situations_model import Flow, Situation
from situations_result import HOLDFAST, POSTFIX, RELAYS, FlowTime, Result

POSTFIX_FACTOR, POSTFIX_SLACK_SECONDS = 1.1, 1.0
REPLIES_PER_MINUTE_MAX = 1.5  # For each address.
OK, MISSED, UNKNOWN = "ok", "MISSED", "UNKNOWN"
_LINE = "  {:7} {:52} {:>13} {:>9} {:>13} {:>6} {:>14}"
HEADING = _LINE.format("", "", "Holdfast", "bound", "Postfix", "ratio", "target")


def target_of(flow: Flow, postfix: FlowTime | None) -> FlowTime:
    if flow.is_limited or not postfix:
        return FlowTime(flow.allowed)
    return FlowTime(POSTFIX_FACTOR * postfix.seconds + POSTFIX_SLACK_SECONDS, postfix.is_cut_off)


def verdict(time: FlowTime, target: FlowTime) -> str:
    """UNKNOWN if a run ended too early to tell."""
    if time.seconds > target.seconds:
        return UNKNOWN if target.is_cut_off else MISSED
    return UNKNOWN if time.is_cut_off else OK


def counted_replies(situation: Situation, number: int, refusals: Mapping[str, list[float]]) -> int:
    """Attempts that were under way at an address's first refusal could not have avoided theirs."""
    speed = situation.receivers[situation.limits[number].receiver]
    under_way = speed.connect_seconds() + speed.message_seconds()
    return sum(at > times[0] + under_way for times in refusals.values() for at in times)


def allowed_replies(situation: Situation, number: int, refusals: Mapping[str, list[float]]) -> float:
    messages = sum(flow.messages for flow in situation.flows if situation.limits[number].covers(flow))
    minutes = sum((times[-1] - times[0]) // 60 + 1 for times in refusals.values())
    return max(situation.replies_per_100_max * messages / 100, REPLIES_PER_MINUTE_MAX * minutes)


def _flow_row(flow: Flow, ours: FlowTime | None, postfix: FlowTime | None) -> list[str]:
    target, ratio = target_of(flow, postfix), ""
    if ours and postfix and postfix.seconds and not (ours.is_cut_off and postfix.is_cut_off):
        ratio = f"{'>' * ours.is_cut_off}{'<' * postfix.is_cut_off}{ours.seconds / postfix.seconds:.2f}"
    kind = f"{'limited ' * flow.is_limited}{'bulk' if flow.is_bulk else 'transactional'}"
    return [verdict(ours, target) if ours else "",
            f"{flow.messages} {kind}, sender {flow.sender} to domain {flow.domain}",
            str(ours or "-"), f"{flow.bound:.1f} s", str(postfix or "-"), ratio,
            f"{'*' * (not flow.is_limited and not postfix)}{target}"]


def _limit_row(situation: Situation, number: int, results: Mapping[str, Result]) -> list[str]:
    limit, outcome, target = situation.limits[number], "", ""
    counts = {relay: counted_replies(situation, number, one.refusals[number]) for relay, one in results.items()}
    if HOLDFAST in results and limit.kind != "greylisting":
        allowed = allowed_replies(situation, number, results[HOLDFAST].refusals[number])
        outcome, target = MISSED if counts[HOLDFAST] > allowed else OK, f"{allowed:.1f}"
    subject = f" {limit.subject}" if limit.scope in ("sender", "domain") else ""
    return [outcome, f"throttling replies: {limit.kind} of {limit.scope}{subject}, at {limit.stage}",
            str(counts.get(HOLDFAST, "-")), "", str(counts.get(POSTFIX, "-")), "", target]


def table(situation: Situation, results: Mapping[str, Result]) -> tuple[str, bool]:
    """The text, and whether no target is missed or unknown. `results` is by relay."""
    rows = [_flow_row(flow, *(results[relay].times[number] if relay in results else None for relay in RELAYS))
            for number, flow in enumerate(situation.flows)]
    rows += [_limit_row(situation, number, results) for number in range(len(situation.limits))]
    notes = []
    for relay in filter(results.__contains__, RELAYS):
        one = results[relay]
        if one.bounced or one.duplicates:
            rows.append([MISSED, f"{relay.title()}: {one.bounced} bounces, {one.duplicates} duplicates", *[""] * 5])
        notes.append(f"{'':10}{relay.title()} ran {one.seconds:.0f} s; submission lagged {one.submission_lag:.1f} s. "
                     f"CPU: machine {one.machine_cpu:.0f}%, at the start {one.start_cpu:.0f}%; "
                     f"this run {one.own_cpu:.0f}%")
        if one.sources > situation.nodes:
            notes.append(f"{'':10}It delivered from {one.sources} addresses, and the bound assumes {situation.nodes}.")
    lines = [situation.name, *(_LINE.format(*row).rstrip() for row in rows), *notes]
    return "\n".join(lines), all(row[0] in (OK, "") for row in rows)
