"""Many destinations behind one next hop: its limit is theirs together, it rests and comes back as one place, and what
waits for it says so.

  ops/dev run tests/e2e/outbound/next_hops.py [--only NAME]
"""

import asyncio
import json
import sys
import time

import cases
import harness
import scripted_smtp
import smtp_client

DOMAINS = tuple(f"d{number}.test" for number in range(300))
TAKES = 50  # Connections of the host.
ANSWER_SECONDS = 0.1
WAITS = ("1s", "2s")
# The longest wait, and time for a machine that does other things as well. Rests that follow no wait take longer.
BACK_SECONDS = 15


class Host(scripted_smtp.Host):
    """Takes so many connections at a time, and greets further ones with 421."""

    def __init__(self, takes):
        self.takes, self.refused = takes, 0
        super().__init__(answers={"GREETING": self._greet, "DOT": lambda _: time.sleep(ANSWER_SECONDS)}, keywords=())

    def _greet(self, session):
        if session.at_once <= self.takes:
            return None
        self.refused += 1
        return f"421 4.7.0 too many connections\n{scripted_smtp.HANG_UP}"


def send(node, prefix, count, domains=DOMAINS, sender_domain="back.test"):
    options = smtp_client.LoadOptions(messages_max=count, local_parts=(prefix,), domains=domains, large_every=1 << 30,
                                      small_bytes_max=2000, sender_domain=sender_domain)
    load = smtp_client.Load(node.smtp_port, prefix, 1, options)
    asyncio.run(load.run())
    cases.expect_equal(len(load.acknowledged), count, f"messages accepted ({load.refused[:1]})")
    return {entry.recipient for entry in load.acknowledged}


def wait_delivered(host, recipients, seconds):
    cases.expect_within(lambda: recipients <= set(host.delivered()), seconds,
                        lambda: f"{len(recipients - set(host.delivered()))} of {len(recipients)} are not delivered")


def places(node):
    """What `destination list` says, by name."""
    rows = node.cli_json("destination", "list", "--rows", "1000").get("destinations", [])
    return {row["destination"]: row for row in rows}


def one_limit_for_all(node, host):
    recipients = send(node, "all", 900)
    wait_delivered(host, recipients, 60)
    cases.expect_equal(host.refused, 0, f"connections refused, with {host.peak} at once")
    cases.expect(host.peak > TAKES / 2, f"no more than {host.peak} connections at once")
    deferred = node.log_text().count("event=deferred")
    cases.expect_equal(deferred, 0, "messages deferred")
    return f"{host.peak} at once for {len(DOMAINS)} domains, {TAKES} allowed"


def away_and_back(node, host):
    host.close()
    recipients = send(node, "away", 300)
    name = f"127.0.0.1:{host.port}"

    def rests():
        place = places(node).get(name, {})
        return place if "refused" in place.get("waits_for", "").lower() and "waits_until" in place else None

    place = cases.wait_until(rests, 30, lambda: f"why {name} rests: {json.dumps(places(node).get(name))}")
    # Long enough for rests that double to outgrow the waits of retries: each ends with one probe.
    tried = node.log_text().count("event=deferred")
    cases.wait_until(lambda: node.log_text().count("event=deferred") >= tried + 8, 60, "eight probes")
    host.open()
    recipients |= send(node, "back", 100)
    wait_delivered(host, recipients, BACK_SECONDS)
    cases.expect_equal(host.refused, 0, "connections refused")
    return place["waits_for"]


def told_to_slow_down(node, host):
    before = len(host.said("MAIL"))
    host.answers["MAIL"] = f"421 4.7.28 you send too much\n{scripted_smtp.HANG_UP}"
    recipients = send(node, "slow", 400)
    name = f"127.0.0.1:{host.port}"
    cases.wait_until(lambda: "4.7.28" in places(node).get(name, {}).get("waits_for", ""), 30, "the host's reason")
    told = len(host.said("MAIL")) - before
    cases.expect(told <= 2 * TAKES, f"{told} messages offered to a host that asked for less")
    del host.answers["MAIL"]
    wait_delivered(host, recipients, 120)
    return f"{told} of 400 messages offered at first"


def ways_by_sender(node, host, own):
    """A sender's own host is away, and then takes one connection: others' mail to the same domains goes on, and the
    sender's follows at once, without an entry in the log for each look."""
    domains = DOMAINS[:3]
    own.close()
    waiting = send(node, "own", 100, domains, "own.test")
    name = f"localhost:{own.port}"
    cases.wait_until(lambda: "refused" in places(node).get(name, {}).get("waits_for", "").lower(), 30, "its host rests")
    others = send(node, "others", 300, domains)
    wait_delivered(host, others, BACK_SECONDS)
    cases.expect(not waiting & set(host.delivered()), "mail went the way of others")
    own.open()
    again = send(node, "again", 50, domains)
    wait_delivered(host, again, BACK_SECONDS)
    wait_delivered(own, waiting, BACK_SECONDS + 2 * ANSWER_SECONDS * len(waiting))
    cases.expect_equal((own.refused, own.peak), (0, 1), "connections refused, and at once")


def a_rate_says_so(node, host):
    recipients = send(node, "rated", 3, domains=("rated.test",))

    def waiting():
        for entry in node.cli_json("queue", "list", "--destination", "rated.test").get("messages", []):
            if "rate" in entry.get("state_reason", ""):
                return entry
        return None

    entry = cases.wait_until(waiting, 20, lambda: node.cli("queue", "list").stdout)
    cases.expect_equal(entry["state"], "ACTIVE", "its state")
    shown = node.cli("queue", "show", entry["queue_id"]).stdout
    cases.expect("rate" in shown and "rated.test" in shown, f"queue show:\n{shown}")
    summary = node.cli("queue", "summary").stdout
    cases.expect("rate" in summary, f"queue summary:\n{summary}")
    wait_delivered(host, recipients, 60)
    return entry["state_reason"]


def main():
    counter = cases.from_arguments(__doc__)
    host = Host(TAKES)
    node_options = harness.NodeOptions(
        routes={"*": f"[127.0.0.1]:{host.port}"}, retry_waits=WAITS, connections_per_destination_max=TAKES,
        policy_extra='destinations { destination: "rated.test" message_rate: "1/10s" }')
    with harness.Node(node_options) as node:
        node.start()
        counter.run("one limit for all destinations behind a host", one_limit_for_all, node, host)
        counter.run("a host that is away and comes back", away_and_back, node, host)
        counter.run("a host that asks for less gets less", told_to_slow_down, node, host)
        counter.run("a rate that holds mail back says so", a_rate_says_so, node, host)
    own = Host(1)
    route = f'destination: "*" sender: "@own.test" next_hop: "[localhost]:{own.port}"'
    node_options.policy_extra = f'routes {{ {route} }} next_hops {{ host: "localhost" connections_max: 1 }}'
    with harness.Node(node_options) as node:
        node.start()
        counter.run("one limit for all, where some go another way", one_limit_for_all, node, host)
        counter.run("a sender's way that is closed or full keeps back no other", ways_by_sender, node, host, own)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
