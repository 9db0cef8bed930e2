"""Applies the limits of a situation, by the rules of tests/sim/situations/situation_run.cc. Pure."""

import collections
import random
from collections.abc import Sequence

from internet_model import Stage
from situations_model import Flow, Limit


class Limits:
    def __init__(self, limits: Sequence[Limit]) -> None:
        self.refusals: list[dict[str, list[float]]] = [{} for _ in limits]  # Their times, by limit and source address.
        self._limits = limits
        self._sessions: dict[int, dict[object, str]] = collections.defaultdict(dict)  # By receiver, oldest first.
        self._buckets: dict[tuple[int, str], tuple[float, float]] = {}  # Tokens and time, by limit and source address.
        self._first_tried: dict[str, float] = {}

    def connect(self, receiver: int, session: object, source: str) -> None:
        self._sessions[receiver][session] = source

    def disconnect(self, receiver: int, session: object) -> None:
        self._sessions[receiver].pop(session, None)

    def refusal(self, now: float, receiver: int, session: object, stage: Stage, flow: Flow | None,
                recipient: str = "") -> str:
        """Empty if no limit applies. `flow` is None before MAIL, and for the relay's own mail."""
        source = self._sessions[receiver][session]
        for number, limit in enumerate(self._limits):
            if (limit.receiver, limit.stage) != (receiver, stage) or not limit.start <= now < limit.until:
                continue
            if limit.kind == "connections":
                allowed = self._older_sessions(limit, session) < limit.connections
            elif not flow or not limit.covers(flow):
                allowed = True
            elif limit.kind == "greylisting":
                allowed = (random.Random(recipient).random() >= limit.part
                           or now >= self._first_tried.setdefault(recipient, now) + limit.delay)
            else:
                allowed = self._take(now, number, source if limit.scope == "address" else "")
            if not allowed:
                self.refusals[number].setdefault(source, []).append(round(now, 2))
                return limit.reply
        return ""

    def _older_sessions(self, limit: Limit, session: object) -> int:
        sources = self._sessions[limit.receiver]
        return [one for one, source in sources.items()
                if limit.scope != "address" or source == sources[session]].index(session)

    def _take(self, now: float, number: int, source: str) -> bool:
        limit = self._limits[number]
        tokens, at = self._buckets.get((number, source), (limit.burst, now))
        tokens = min(tokens + limit.rate * (now - at), limit.burst)
        self._buckets[number, source] = (tokens - (tokens >= 1), now)
        return tokens >= 1
