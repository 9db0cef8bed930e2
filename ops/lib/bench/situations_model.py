"""The situations of `ops/dev bench situations`. Pure.

tests/sim/situations/situation.h explains the fields, and its program supplies them with bounds and targets. Only the
situations that cannot be simulated are described here. Times are in seconds since a situation began.
"""

import dataclasses
import hashlib
import math
import random
from typing import Any, Literal

from internet_model import MESSAGE_ROUND_TRIPS, Stage
from internet_result import share

CONNECTION_ROUND_TRIPS = 3  # TCP, greeting and EHLO. As in the simulation, there is no TLS.
CONNECTIONS_MAX = 20  # The default of both relays.
PERCENT = 95


@dataclasses.dataclass(frozen=True)
class Speed:
    round_trip: float
    dot: float
    bytes_per_second: float = math.inf

    def connect_seconds(self) -> float:
        return CONNECTION_ROUND_TRIPS * self.round_trip

    def message_seconds(self, size: int = 0) -> float:
        return MESSAGE_ROUND_TRIPS * self.round_trip + self.dot + size / self.bytes_per_second


@dataclasses.dataclass(frozen=True)
class Flow:
    messages: int
    sender: int = 0
    domain: int = 0
    receiver: int = 0
    is_bulk: bool = False
    start: float = 0.0
    gap: float = 0.002
    sizes: tuple[int, ...] = ()  # Bytes of each message. Without them, 2 KiB.
    # These follow from the description, and are no part of Situation.digest().
    bound: float = dataclasses.field(default=0.0, repr=False)
    allowed: float = dataclasses.field(default=0.0, repr=False)
    is_limited: bool = dataclasses.field(default=False, repr=False)


@dataclasses.dataclass(frozen=True)
class Limit:
    kind: Literal["rate", "connections", "greylisting"]
    scope: Literal["address", "account", "sender", "domain"]
    stage: Stage
    reply: str
    receiver: int = 0
    subject: int = 0
    rate: float = 0.0
    burst: float = 0.0
    connections: int = 0
    delay: float = 0.0
    part: float = 1.0
    start: float = 0.0
    until: float = math.inf

    def covers(self, flow: Flow) -> bool:
        subject = {"sender": flow.sender, "domain": flow.domain}.get(self.scope, self.subject)
        return flow.receiver == self.receiver and subject == self.subject


@dataclasses.dataclass(frozen=True)
class Situation:
    name: str = dataclasses.field(repr=False)
    receivers: tuple[Speed, ...]
    flows: tuple[Flow, ...]
    limits: tuple[Limit, ...] = ()
    nodes: int = 1
    has_smarthost: bool = False
    connections_max: int = 0  # 0 is the relays' default.
    # The relay is a backup MX. All mail is queued during an outage, and at time 0 the primary returns and sends ETRN.
    is_backup_mx: bool = False
    replies_per_100_max: float = dataclasses.field(default=3, repr=False)

    def digest(self) -> str:
        """Equal for situations whose results are comparable."""
        return hashlib.sha256(repr(self).encode()).hexdigest()[:16]


def parse(fields: dict[str, Any]) -> Situation:
    """From the simulation's JSON, where null is infinity, or from dataclasses.asdict()."""
    def parts(kind: type, key: str) -> tuple[Any, ...]:
        return tuple(kind(**{name: math.inf if value is None else tuple(value) if isinstance(value, list) else value
                             for name, value in one.items()}) for one in fields[key])

    return dataclasses.replace(Situation(**fields), receivers=parts(Speed, "receivers"), flows=parts(Flow, "flows"),
                               limits=parts(Limit, "limits"))


def _unlimited(name: str, speed: Speed, flow: Flow, is_backup_mx: bool = False) -> Situation:
    """In the bound, the smallest messages go first, and keep all connections busy."""
    seconds = sorted(map(speed.message_seconds, flow.sizes or [0] * flow.messages))[:share(flow.messages, PERCENT)]
    bound = speed.connect_seconds() + max(sum(seconds) / CONNECTIONS_MAX, seconds[-1])
    return Situation(name, (speed,), (dataclasses.replace(flow, bound=bound, allowed=2 * bound + 10),),
                     is_backup_mx=is_backup_mx)


# From 1 to 10 MB, with a uniform logarithm.
_LARGE_SIZES = tuple(random.Random(1).sample([round(10 ** (6 + number / 59)) for number in range(60)], 60))
NOT_SIMULATED = (_unlimited("large-messages", Speed(0.03, 1.0, 1e6), Flow(60, sizes=_LARGE_SIZES)),
                 _unlimited("returning-primary", Speed(0.03, 0.15), Flow(20_000, gap=0), is_backup_mx=True))
