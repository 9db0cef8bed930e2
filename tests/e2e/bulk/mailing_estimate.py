"""Every node estimates the end of a mailing, and names the limit that holds its mail back."""

import datetime
import sys
import time

from bulk_world import SECONDS, World
from mailings import list_of, send, status

import cases
from cases import expect, expect_equal, wait_until

POLICY = 'destinations { destination: "slow.example" message_rate: "100/1d" }'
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


def main() -> int:
    counter = cases.from_arguments(__doc__)
    with World(nodes=3, policy=POLICY) as world:
        counter.run("the slowest receiver decides, on every node", slowest_receiver_decides, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
