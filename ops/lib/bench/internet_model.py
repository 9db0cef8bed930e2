"""What describes a receiver of `ops/dev bench internet`, and the mail that is drawn for it. Pure and seeded.

Times are in seconds. Limits count for each source address, over all names and addresses of a receiver.
"""

import bisect
import dataclasses
import itertools
import math
import random
from collections.abc import Mapping, Sequence
from typing import Literal

SOURCES = 3
BURST_SECONDS = 10
DEBT_SECONDS = 2  # Refused messages count against a rate, up to this debt.
CONNECTION_ROUND_TRIPS = 6  # TCP, greeting, EHLO, STARTTLS, handshake and EHLO.
MESSAGE_ROUND_TRIPS = 2
DNS_SECONDS = 0.03
UNKNOWN_EVERY = 100
UNKNOWN = "unknown"  # The local parts that no receiver has begin with this.
SENDER_DOMAIN = "shop.example"

Stage = Literal["greeting", "MAIL", "RCPT", "dot"]


@dataclasses.dataclass(frozen=True)
class Limit:
    allowed: int
    stage: Stage
    reply: str  # With {ip} and {host}; a newline separates lines. A 421 closes the connection.


@dataclasses.dataclass(frozen=True)
class Domain:
    name: str
    hosts: tuple[str, ...]  # Best MX first.
    weight: float = 1.0  # Among the receiver's domains.


@dataclasses.dataclass(frozen=True, eq=False)
class Receiver:
    name: str  # Receivers with one name are reported together.
    percent: float
    domains: Sequence[Domain]
    round_trip: float
    dot: tuple[float, float]  # The least and the most time at the final dot.
    connections: Limit | None = None
    messages: Limit | None = None  # On one connection.
    rate: Limit | None = None  # Messages a second.
    addresses: int = 1  # Each MX name has all of them.
    large: bool = True
    greylisting: float = 0.0
    greeting_delay: float = 0.0
    dns_delay: float = DNS_SECONDS
    silent_first_mx: bool = False
    silent_ipv6: bool = False
    connection_round_trips: int = CONNECTION_ROUND_TRIPS
    bytes_per_second: float = math.inf  # On each connection.


Mail = Mapping[str, Receiver]  # One message for each address, in the order of submission.


def draw(receivers: Sequence[Receiver], count: int, seed: int, prefix: str = "person", unknown: bool = True) -> Mail:
    """Each receiver gets its share to within one message, so that chance cannot move the 99th percentile into the
    greylisted mail. The seed chooses the domains, the order and the unknown recipients."""
    chance = random.Random(f"{prefix} {seed}")
    ends = list(itertools.accumulate(receiver.percent for receiver in receivers))
    offset = chance.random()
    drawn = [receivers[bisect.bisect_left(ends, (number + offset) / count * ends[-1])] for number in range(count)]
    chance.shuffle(drawn)
    mail = {}
    for number, receiver in enumerate(drawn, 1):
        domain = chance.choices(receiver.domains, [one.weight for one in receiver.domains])[0]
        mail[f"{UNKNOWN if unknown and number % UNKNOWN_EVERY == 0 else prefix}{number}@{domain.name}"] = receiver
    return mail


def exists(address: str) -> bool:
    return not address.startswith(UNKNOWN)


class Bucket:
    """The allowance of one source address under a rate limit."""

    def __init__(self, rate: float) -> None:
        self._rate = rate
        self._tokens = rate * BURST_SECONDS
        self._at = 0.0

    def take(self, now: float) -> bool:
        tokens = min(self._tokens + (now - self._at) * self._rate, self._rate * BURST_SECONDS)
        self._tokens, self._at = max(tokens - 1, -self._rate * DEBT_SECONDS), now
        return tokens >= 1
