"""Six cluster states, as the JSON of admin.OverviewResponse (proto/overview.proto)."""

import copy
import datetime
import math
import typing

AT = datetime.datetime(2026, 12, 18, 22, 12, 5, tzinfo=datetime.timezone.utc)
STEPS = 144
HEALTHY = "All 3 nodes accept mail. The cluster tolerates 1 failure."
State = dict[str, typing.Any]


def ago(**time: float) -> str:
    return (AT - datetime.timedelta(**time)).strftime("%Y-%m-%dT%H:%M:%SZ")


def day(deferred: int = 40, bounced: int = 9, missing: tuple[int, ...] = ()) -> State:
    """Much mail at noon and little at night; what is deferred begins to grow two hours ago."""
    busy = [0 if step in missing else int(9000 + 7000 * math.sin(step / 23 + 4)) for step in range(STEPS)]
    late = [1 if step < STEPS - 12 else step - STEPS + 13 for step in range(STEPS)]
    return {"begins": "2026-12-17T22:20:00Z", "step_seconds": 600, "accepted": busy,
            "delivered": [int(count * 1.04) for count in busy],
            "deferred": [0 if step in missing else deferred * late[step] for step in range(STEPS)],
            "bounced": [0 if step in missing else bounced + step % 7 for step in range(STEPS)],
            "missing": list(missing)}


def node(number: int, **fields: object) -> State:
    return {"node_id": str(number), "hostname": f"mx{number}.example.com", "state": "accepts mail", "mood": "WELL",
            "version": "0.2.0", "groups_led": 4, "load_permille": 110 + 17 * number, "load_part": "disk",
            "disk_free_bytes": str(41_000_000_000 + number * 3_000_000_000), "disk_reserve_bytes": "1073741824",
            "accepted": 390.2 + number, "delivered": 412.8 + number, "answers": number == 1, **fields}


def destination(name: str, mood: str = "WELL", **fields: object) -> State:
    return {"destination": name, "mood": mood, "delivered": "1204", **fields}


WELL: State = {
    "name": "mail.example.com", "node_id": "1", "at": ago(), "headline": HEALTHY,
    "mood": "WELL", "waiting": {"messages": "212", "recipients": "230", "oldest": ago(minutes=18)},
    "rate": {"accepted": 1180, "delivered": 1240, "deferred": 3.4, "bounced": 5, "window_seconds": 300},
    "concerns": [], "nodes": [node(1), node(2), node(3)],
    "destinations": [
        destination("example.org", waiting="31", oldest=ago(minutes=18), deferred="40",
                    last_answer="451 4.7.1 Greylisted, please try again in 300 seconds", meaning="greylisting"),
        destination("customer.example", bounced="12", last_answer="550 5.1.1 <old@customer.example>: no such user")],
    "day": day(),
}

STUCK: State = {
    **WELL, "headline": f"{HEALTHY} Needs attention: yahoo.example and 2 more.", "mood": "TROUBLE",
    "waiting": {"messages": "12431", "recipients": "12980", "held_messages": "3", "in_doubt_recipients": "2",
                "oldest": ago(hours=3, minutes=12)},
    "rate": {"accepted": 1180, "delivered": 1240, "deferred": 310, "bounced": 5, "window_seconds": 300},
    "concerns": [
        {"mood": "TROUBLE", "subject": "yahoo.example", "since": ago(hours=3, minutes=12),
         "text": "9,802 recipients are queued, the oldest for 3 h 12 min: 421 4.7.0 [TSS04] Messages from 192.0.2.7 "
                 "temporarily deferred due to unexpected volume or user complaints - 4.16.55.1",
         "advice": "Too many recipients reported this mail as spam. Find the sender, and lower the rate.",
         "command": "holdfast explain yahoo.example"},
        {"mood": "ATTENTION", "subject": "shop.example", "since": ago(minutes=32),
         "text": "the DKIM record is missing: receivers may reject mail of this domain",
         "advice": "Publish it again.", "command": "holdfast dkim show shop.example"},
        {"mood": "ATTENTION", "subject": "node 3", "text": "the TLS certificate expires in 6 days"}],
    "destinations": [
        destination("yahoo.example", "TROUBLE", waiting="9802", oldest=ago(hours=3, minutes=12), delivered="210",
                    deferred="18604", last_answer="421 4.7.0 [TSS04] Messages from 192.0.2.7 temporarily deferred due "
                    "to unexpected volume or user complaints - 4.16.55.1", meaning="complaints about your mail"),
        destination("partner.example", "ATTENTION", waiting="118", oldest=ago(minutes=50), delivered="0",
                    paused_until=ago(hours=-2), pause_reason="they move their server tonight"),
        *WELL["destinations"]],
    "day": day(deferred=800),
}

NODE_LOST: State = {
    **WELL, "headline": "2 of 3 nodes accept mail. Another failure would lose quorum.", "mood": "TROUBLE",
    "concerns": [{"mood": "TROUBLE", "subject": "node 3", "since": ago(minutes=7),
                  "text": "no heartbeat for 7 min",
                  "advice": "Check that the node is running and reachable.",
                  "command": "systemctl start holdfastd"}],
    "nodes": [node(1, groups_led=6), node(2, groups_led=6),
              {"node_id": "3", "hostname": "mx3.example.com", "state": "no heartbeat for 7 min", "mood": "TROUBLE"}],
    "day": day(missing=tuple(range(60, 68))),
}

NO_MAJORITY: State = {
    **WELL, "headline": "No quorum: 1 of 3 nodes is reachable. All mail is refused.", "mood": "TROUBLE",
    "queue_as_of": ago(minutes=4), "rate": {},
    "concerns": [{"mood": "TROUBLE", "subject": "the cluster", "since": ago(minutes=4),
                  "text": "Nodes 2 and 3 are silent. Clients are told to try again later (451), and lose nothing.",
                  "advice": "Bring back one of them, or the network between them.",
                  "command": "holdfast cluster status"}],
    "nodes": [node(1, groups_led=0, state="refuses mail: no quorum", mood="TROUBLE", accepted=0, delivered=0),
              *({"node_id": str(number), "hostname": f"mx{number}.example.com", "state": "no heartbeat for 4 min",
                 "mood": "TROUBLE"} for number in (2, 3))],
}

HOSTED: State = {
    "domains": 10_000, "primaries_total": 212, "primaries_down": 2,
    "primaries": [
        {"primary": "[mail.agency.example]:25", "mood": "TROUBLE", "state": "paused", "domains": 14,
         "reason": "it refused 20 of 20 known recipients after its return", "down_since": ago(days=2, hours=5),
         "waiting_messages": "310", "waiting_bytes": "24000000", "first_expiry": ago(hours=-30),
         "first_expiry_domain": "bakery.example"},
        {"primary": "[mx.customer.example]:25", "mood": "ATTENTION", "state": "down", "domains": 2000,
         "domains_over_quota": 1, "reason": "connection refused", "down_since": ago(hours=3, minutes=12),
         "waiting_messages": "98020", "waiting_bytes": "7516192768", "first_expiry": ago(days=-29, hours=-20),
         "first_expiry_domain": "shop.example"},
        {"primary": "lmtp:[store.example]:24", "mood": "WELL", "state": "up", "domains": 1}],
}

PRIMARY_DOWN: State = {
    **WELL, "headline": f"{HEALTHY} Needs attention: [mx.customer.example]:25.", "mood": "ATTENTION", "hosted": HOSTED,
    "concerns": [{"mood": "ATTENTION", "subject": "[mx.customer.example]:25", "since": ago(hours=3, minutes=12),
                  "text": "the primary of 2,000 domains is down", "command": "holdfast hosted list --down"}],
}

FRESH: State = {
    "name": "mail.example.com", "node_id": "1", "at": ago(), "mood": "WELL",
    "headline": HEALTHY, "waiting": {}, "rate": {},
    "nodes": [node(number, load_permille=0, load_part="", accepted=0, delivered=0) for number in (1, 2, 3)],
    "day": day(missing=tuple(range(STEPS))),
}


def progress(minutes: int, delivered: int, failed: int) -> list[State]:
    """A steady rate that began `minutes` ago, with a pause in the middle."""
    shares = (0, 0.2, 0.45, 0.45, 0.7, 1)
    return [{"at": ago(minutes=minutes * (1 - step / 6)), "delivered": int(delivered * share),
             "failed": int(failed * share)} for step, share in enumerate(shares)]


MAILINGS: State = {**WELL, "mailings": [
    {"id": "M7Q2K9D4T1X8B3CV", "name": "December news", "user": "shop", "stream": "news", "state": "sending",
     "from": "news@shop.example", "progress": progress(60, 140000, 10000),
     "counts": {"accepted": 200000, "waiting": 50000, "delivered": 140000, "bounced": 3000, "suppressed": 7000,
                "complaints": 12},
     "waiting_reasons": ["31000 for yahoo.example: the last deferral was: 421 4.7.0 [TSS04] temporarily deferred"],
     "receivers": [{"destination": "yahoo.example", "waiting": 31000, "delivered": 9000, "failed": 400,
                    "last_deferral": "421 4.7.0 [TSS04] temporarily deferred"},
                   {"waiting": 19000, "delivered": 131000, "failed": 9600}],
     "failure_reasons": [{"reason": "suppressed", "recipients": 7000},
                         {"reason": "unknown_user", "recipients": 3000, "example": "550 5.1.1 no such user"}]},
    {"id": "M0H5R6W2N9F4G7JA", "subject": "Sale for {{name}}", "stream": "bulk", "state": "scheduled",
     "from": "sale@shop.example", "start_at": ago(hours=-1), "counts": {"accepted": 900, "waiting": 900}}]}

# Of a node that has only begun to read its queue.
READING: State = {"at": ago(), "headline": "The queue is being read."}

# What to read at a glance: whether mail flows, what is stuck and why.
ALL = {
    "all well": (WELL, [HEALTHY, "212", "18 min", "1,180", "1,240", "last 5 min", "Nothing."]),
    "a destination stuck": (STUCK, ["yahoo.example", "9,802", "3 h 12 min", "[TSS04]", "holdfast explain yahoo"]),
    "a node lost": (NODE_LOST, ["would lose quorum", "no heartbeat for 7 min", "No data (grey)"]),
    "no majority": (NO_MAJORITY, ["All mail is refused", "This node has no quorum", "holdfast cluster status"]),
    "a primary down": (PRIMARY_DOWN, ["10,000 domains at 212 primaries, 2 down", "holdfast hosted list --down"]),
    "a fresh cluster": (FRESH, ["All 3 nodes accept mail", "none", "No data yet"]),
}

HOSTILE = "<img src=x onerror=alert(1)>"


def hostile() -> State:
    """Untrusted text in every field that can hold it."""
    state = copy.deepcopy(STUCK)
    for concern in state["concerns"]:
        concern.update(subject=HOSTILE, text=HOSTILE, advice=HOSTILE, command=f"holdfast explain '{HOSTILE}'")
    for one in state["destinations"]:
        one.update(destination=HOSTILE, last_answer=f"550 \u202e{HOSTILE}", meaning=HOSTILE, pause_reason=HOSTILE)
    state["hosted"] = copy.deepcopy(HOSTED)
    for one in state["hosted"]["primaries"]:
        one.update(primary=HOSTILE, state=HOSTILE, reason=f"421 \u202e{HOSTILE}", first_expiry_domain=HOSTILE)
    state["mailings"] = copy.deepcopy(MAILINGS["mailings"][:1])
    state["mailings"][0].update(
        {"name": HOSTILE, "from": HOSTILE, "user": HOSTILE, "waiting_reasons": [f"\u202e{HOSTILE}"],
         "receivers": [{"destination": HOSTILE, "last_deferral": HOSTILE}],
         "failure_reasons": [{"reason": HOSTILE, "example": HOSTILE}]})
    state.update(name=HOSTILE, headline=HOSTILE)
    state["nodes"][0].update(hostname=HOSTILE, state=HOSTILE, version=HOSTILE, load_part=HOSTILE)
    return state
