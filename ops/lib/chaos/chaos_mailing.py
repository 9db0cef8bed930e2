"""The mailing of `ops/dev chaos --mailing`: it is sent during the faults, and its counters are checked afterwards.

It has its own receiver, because the load's sink identifies mail by a header field that mailings cannot set. The fault
"no outbound" blocks only the load's sink.
"""

import collections
import dataclasses
import json
import typing

import cases
import doubts
import harness
import sink as sink_module

DOMAIN = "readers.test"
RATE = 20  # Attempts per second. The limit makes the mailing last as long as the faults.
RATE_FIELD = f'message_rate: "{RATE}/1s"'
SECONDS_MIN = 5
OUTCOMES = ("waiting", "delivered", "bounced", "expired", "suppressed", "cancelled")
# The sink's reply depends on the local part. Over 5 % of unknown users would pause the mailing. A late reply to the
# final dot gives the faults attempts to interrupt.
LOCAL_PARTS = ("reject", "defer", "suppressed", *["late"] * 17, *["reader"] * 30)


def policy(pool: str) -> str:
    """`pool`: empty for the nodes' own addresses."""
    pool_field = f'pool: "{pool}"' if pool else ""
    return f'streams {{ name: "bulk" {RATE_FIELD} {pool_field} }}'


@dataclasses.dataclass(frozen=True)
class Evidence:
    """What is known of a mailing without asking for its counters."""

    addresses: list[str]
    copies: collections.Counter[str]  # By address, at the sink.
    in_doubt: collections.Counter[str]  # Attempts by address, in the nodes' logs.

    def duplicates(self) -> int:
        return self.copies.total() - len(self.copies)

    def discrepancies(self, counts: dict[str, int]) -> list[str]:
        """Empty if `counts` are those of a mailing that has ended correctly."""
        rejected = {one for one in self.addresses if one.startswith("reject")}
        suppressed = {one for one in self.addresses if one.startswith("suppressed")}
        deliverable = set(self.addresses) - rejected - suppressed
        expected = {**dict.fromkeys(OUTCOMES, 0), "accepted": len(self.addresses), "delivered": len(self.copies),
                    "bounced": len(rejected), "suppressed": len(suppressed)}
        found = [f"{name} is {counts[name]}, expected {count}" for name, count in expected.items()
                 if counts[name] != count]
        if counts["accepted"] != sum(counts[name] for name in OUTCOMES):
            found.append(f"the counters do not add up: {counts}")
        if self.duplicates() > counts["in_doubt"]:
            found.append(f"in_doubt is {counts['in_doubt']}, but there are {self.duplicates()} duplicates")
        repeated = {one for one, count in self.copies.items() if count > 1 + self.in_doubt[one]}
        wrong = {"not received": deliverable - set(self.copies), "wrongly received": set(self.copies) - deliverable,
                 "repeated without an attempt in doubt": repeated}
        return found + [f"{what}: {len(some)}, for example {min(some)}" for what, some in wrong.items() if some]


class ChaosMailing:
    """`sink` receives the mail for DOMAIN. Without faults, the mailing takes about `seconds`."""

    def __init__(self, sink: sink_module.Sink, seconds: float) -> None:
        self._sink = sink
        self._addresses = [f"{LOCAL_PARTS[number % len(LOCAL_PARTS)]}{number}@{DOMAIN}"
                           for number in range(int(max(seconds, SECONDS_MIN) * RATE))]
        self._id = ""

    def start(self, node: harness.Node) -> str:
        people, blocked, text = (node.directory / name for name in ("people.csv", "blocked.csv", "news.txt"))
        people.write_text("\n".join(["email", *self._addresses]))
        blocked.write_text("\n".join(["email", *(one for one in self._addresses if one.startswith("suppressed"))]))
        text.write_text("News for {{email}}.\n")
        node.cli("suppression", "import", str(blocked), "--cause", "manual")
        run = node.cli("--output", "json", "mailing", "send", "--list", str(people), "--text", str(text),
                       "--subject", "News", "--from", f"news@{DOMAIN}", "--no-summary", "--no-wait")
        self._id = json.loads(run.stdout)["mailing"]["id"]
        return f"{self._id}, {len(self._addresses)} recipients"

    def finish(self, node: harness.Node, seconds: float) -> str:
        """Lifts the rate limit, because the backlog grows with the length of the run, and waits for the end."""
        waiting = self._status(node)["counts"]["waiting"]
        node.apply_policy(policy_extra=node.options.policy_extra.replace(RATE_FIELD, ""))
        cases.wait_until(lambda: self._status(node)["state"] == "finished", seconds + waiting / RATE,
                         lambda: node.cli("mailing", "status", self._id).stdout, poll=0.5)
        return f"{waiting} recipients were still waiting"

    def check(self, nodes: list[harness.Node], logged: doubts.Doubts) -> str:
        copies = collections.Counter(address for record in self._sink.records() for address in record.recipients)
        evidence = Evidence(self._addresses, copies, logged.by_recipient())
        counts, *others = (self._status(node)["counts"] for node in nodes)
        cases.expect(all(other == counts for other in others), f"the nodes' counters differ: {[counts, *others]}")
        found = evidence.discrepancies(counts)
        cases.expect(not found, "; ".join(found))
        figures = ", ".join(f"{name} {counts[name]}" for name in ("accepted", "delivered", "bounced", "suppressed"))
        return f"{figures}, duplicates {evidence.duplicates()}, in doubt {counts['in_doubt']}"

    def source_addresses(self) -> set[str]:
        return {record.peer[0] for record in self._sink.records() if record.sender}

    def outcomes(self) -> dict[str, str]:
        """The expected outcome for each address."""
        return {one: "bounced" if one.startswith("reject") else "suppressed" if one.startswith("suppressed")
                else "delivered" for one in self._addresses}

    def _status(self, node: harness.Node) -> typing.Any:
        return node.cli_json("mailing", "status", self._id)["mailing"]
