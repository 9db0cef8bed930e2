"""The checks of `ops/dev chaos --features`, as pure functions. Each returns its findings: none for a correct run."""

import base64
import collections
import dataclasses
import hmac
import json
import typing
import zlib
from collections.abc import Collection, Iterable, Mapping

import account

MARK_FIELD = "X-Chaos-Milter"
REJECT_PERCENT = 4
# In the network of netns.py, above the hosts' own addresses. Each pool serves the stream of the same name.
POOLS = {"orders": [f"10.231.0.{host}" for host in range(201, 206)],
         "news": [f"10.231.0.{host}" for host in range(211, 214)]}
FINAL_TYPES = ("delivered", "bounced", "expired", "suppressed", "removed")
MAILING = "mailing"  # Takes the place of the id for the messages of the mailing.

Event = dict[str, typing.Any]
Result = tuple[str, str, str]  # Message id, recipient, event type.


@dataclasses.dataclass(frozen=True)
class Arrival:
    """A message as the receiver saw it."""

    id: str
    address: str
    ehlo_name: str
    marks: tuple[str, ...]  # The values of MARK_FIELD.


@dataclasses.dataclass(frozen=True)
class Post:
    headers: dict[str, str]  # Names in lower case.
    body: bytes
    acknowledged: bool


def pool_of(identity: str) -> str:
    """Empty for the messages of chaos.CheckMail, which test delivery without a pool."""
    return "" if identity.startswith("check-") else list(POOLS)[zlib.crc32(identity.encode()) % len(POOLS)]


def is_unwanted(identity: str) -> bool:
    return bool(pool_of(identity)) and zlib.crc32(identity.encode()) % 100 < REJECT_PERCENT


def ehlo_name(address: str) -> str:
    return f"out{address.rpartition('.')[2]}.pool.test"


def suppressed(acknowledged: list[account.Acknowledged], notices: list[account.Notice]) -> set[account.Acknowledged]:
    """The load reuses addresses. In a stream, one that has bounced as unknown is suppressed, without further DSNs."""
    unknown = {one.recipient for one in notices if one.status == "5.1.1"}
    bounced = {(one.id, one.recipient) for one in notices}
    return {one for one in acknowledged
            if pool_of(one.id) and one.recipient in unknown and (one.id, one.recipient) not in bounced}


def _findings(wrong: Mapping[str, Collection[object]]) -> list[str]:
    return [f"{what}: {len(some)}, for example {min(map(str, some))}" for what, some in wrong.items() if some]


def pool_findings(arrivals: list[Arrival], delivered: set[str]) -> list[str]:
    """`delivered`: the ids in the sink's record."""
    pools = {address: name for name, addresses in POOLS.items() for address in addresses}
    return _findings({
        "delivered from an unknown address": delivered - {one.id for one in arrivals},
        "wrong source address": [one for one in arrivals if pools.get(one.address, "") != pool_of(one.id)],
        "wrong EHLO name": [one for one in arrivals
                            if one.address in pools and one.ehlo_name != ehlo_name(one.address)],
        "unused pools": set(POOLS) - {pools.get(one.address) for one in arrivals}})


def milter_findings(arrivals: list[Arrival], rejected: set[str], acknowledged: set[str]) -> list[str]:
    return ([] if rejected else ["the milter rejected nothing: the run is too short"]) + _findings({
        "not marked exactly once": [one for one in arrivals if one.marks != (one.id,)],
        "rejected but delivered": rejected & {one.id for one in arrivals},
        "rejected but acknowledged": rejected & acknowledged})


def signature_findings(posts: list[Post], secret: str) -> list[str]:
    """By Standard Webhooks. The age of a timestamp is not checked, because the nodes' clocks jump."""
    key = base64.b64decode(secret.removeprefix("whsec_"))

    def is_signed(post: Post) -> bool:
        identity, time, given = (post.headers.get(f"webhook-{name}", "") for name in ("id", "timestamp", "signature"))
        digest = hmac.digest(key, f"{identity}.{time}.".encode() + post.body, "sha256")
        return f"v1,{base64.b64encode(digest).decode()}" in given.split()
    return _findings({"invalid signature": [post.headers for post in posts if not is_signed(post)]})


def acknowledged_events(posts: Iterable[Post]) -> list[Event]:
    return [event for post in posts if post.acknowledged for event in json.loads(post.body)["data"]]


def _reported(events: list[Event]) -> dict[Result, set[str]]:
    """The event ids of each final result. DSNs, which have no sender, are left out."""
    ids = collections.defaultdict(set)
    for event in events:
        if event["type"] in FINAL_TYPES and (event["sender"] or event["mailing"]):
            identity = MAILING if event["mailing"] else event["message_id"].lstrip("<").partition("@")[0]
            for recipient in event["recipients"]:
                ids[identity, recipient, event["type"]].add(event["id"])
    return ids


def unreported(events: list[Event], results: set[Result]) -> set[Result]:
    return results - set(_reported(events))


def event_findings(events: list[Event], results: set[Result]) -> list[str]:
    """`results`: what became of each recipient according to the receivers."""
    reported = _reported(events)
    # Nothing else records the suppression of a message whose 250 was lost.
    bounced = {recipient for _, recipient, kind in results if kind == "bounced"}
    possible = {(identity, recipient, "suppressed") for identity, recipient, _ in reported
                if recipient in bounced and (identity, recipient, "bounced") not in results}
    last = {event["id"]: event for event in events}
    return _findings({
        "results without an event": unreported(events, results),
        "events without such a result": set(reported) - results - possible,
        "results with several event ids": [result for result, ids in reported.items() if len(ids) > 1],
        "different events with one id": [(one, last[one["id"]]) for one in events if one != last[one["id"]]],
        "gaps in the history": [event for event in events if event["type"] == "missing"]})
