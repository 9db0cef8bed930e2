"""Every node estimates the end of a mailing, and names the limit that holds its mail back."""

import datetime
import sys
import time

from bulk_world import SECONDS, World
from mailings import list_of, send, status

import cases
from cases import expect, expect_equal, wait_until

POLICY = """destinations { destination: "slow.example" message_rate: "100/1d" }
destinations { destination: "people.example" retry { waits: "1h" } }
streams { name: "drip" kind: BULK message_rate: "120/1m" }"""
BULK_RATE = 0.93 * 100 / 86400


def slowest_receiver_decides(world: World) -> None:
    people = [f"p{number}@{domain}.example" for number in range(60) for domain in ("slow", "fast")]
    mailing_id = send(world, list_of(people), "news", "--no-wait")["mailing"]["id"]
    for node in world.nodes:
        def limits() -> list[tuple[str, str]]:
            receivers = status(node, mailing_id).get("estimate", {}).get("receivers", [])
            return [(one["receiver"], one["setting"]) for one in receivers]
        wait_until(lambda: limits() == [("slow.example", "destinations.message_rate")], SECONDS, limits, poll=0.3)
        mailing = status(node, mailing_id)
        left = datetime.datetime.fromisoformat(mailing["estimate"]["end"]).timestamp() - time.time()
        expect(0.75 < left * BULK_RATE / mailing["counts"]["waiting"] < 1.25, f"the end: {mailing}")
        lines = node.cli_json("explain", "a@slow.example")["lines"]
        expect(any("message_rate" in line["advice"] for line in lines), f"explain names the limit: {lines}")
    world.node.cli("mailing", "pause", mailing_id)
    expect_equal(status(world.node, mailing_id).get("estimate"), None, "the estimate of a paused mailing")


def all_name(world: World, mailing_id: str, domain: str, limit: str, setting: str) -> None:
    """Every command names the limit and its setting, on every node."""
    waiting = world.node.cli_json("queue", "list", "--destination", domain)["messages"][-1]["queue_id"]
    for node in world.nodes:
        for command in (("overview",), ("explain", f"a@{domain}"), ("queue", "why", waiting),
                        ("mailing", "status", mailing_id)):
            def said() -> str:
                return node.cli(*command, check=False).stdout
            wait_until(lambda: (text := said()) and limit in text and setting in text, SECONDS, said, poll=0.3)


def rate_of_the_stream(world: World) -> None:
    people = ["defer@people.example", *(f"p{number}@people.example" for number in range(152))]
    mailing_id = send(world, list_of(people), "drip", "--stream", "drip", "--no-wait")["mailing"]["id"]

    def reasons() -> list[str]:
        return status(world.node, mailing_id)["waiting_reasons"]
    wait_until(lambda: any(one.startswith("1 for people.example: the last deferral") for one in reasons()),
               SECONDS, reasons, poll=0.3)
    expect(reasons()[0].endswith(" wait for the rate limit of stream drip"), f"the first of {reasons()}")
    all_name(world, mailing_id, "people.example", "the rate limit of stream drip", "message_rate")
    world.node.cli("mailing", "cancel", mailing_id)


def default_connections(world: World) -> None:
    people = [f"late{number}@busy.example" for number in range(3000)]
    mailing_id = send(world, list_of(people), "busy", "--no-wait")["mailing"]["id"]
    wait_until(lambda: world.sink.take_connections_peak() >= 18, SECONDS, "all connections are in use", poll=0.3)
    all_name(world, mailing_id, "busy.example", "the connection limit of ", ".connections_max: 20)")
    world.node.cli("mailing", "cancel", mailing_id)


def main() -> int:
    counter = cases.from_arguments(__doc__)
    with World(nodes=3, policy=POLICY) as world:
        counter.run("the slowest receiver decides, on every node", slowest_receiver_decides, world)
        counter.run("every command names the rate of the stream", rate_of_the_stream, world)
        counter.run("every command names the default limit of connections", default_connections, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
