"""Mailings are submitted, expanded and delivered throughout `cluster upgrade`; each recipient gets one message."""

import collections
import json
import sys
import time

import bulk_world
import cases
import fleet as fleets
import mailings


def mailings_during_a_rolling_upgrade(fleet):
    people, ids, starts = [], [], fleet.starts()
    fleet.folder = fleet.home
    restart = fleet.spawn("--context", "ops1", *fleets.upgrade_command(fleet), "--all")
    fleet.stack.callback(restart.kill)
    while restart.poll() is None:
        due = time.monotonic() + 1
        batch = mailings.addresses(f"person{len(ids)}-", 300)
        command = mailings.arguments(fleet, mailings.list_of(batch), "news", "--no-wait")

        def submitted():
            """A repeated command resumes the mailing."""
            runs = (node.cli("--output", "json", *command, check=False) for node in fleet.nodes.values())
            return next((run.stdout for run in runs if run.returncode == 0), None)
        ids.append(json.loads(cases.wait_until(submitted, bulk_world.SECONDS, "a mailing", poll=0.3))["mailing"]["id"])
        people += batch
        cases.wait_until(lambda: time.monotonic() >= due, bulk_world.SECONDS, "the next mailing is due")
    cases.expect_equal(restart.returncode, 0, restart.stdout.read())
    cases.expect(not starts.items() & fleet.starts().items(), "a node was not restarted")
    for one in ids:
        cases.wait_until(lambda: mailings.status(fleet.nodes[1], one)["state"] == "finished", bulk_world.SECONDS,
                         lambda: str(mailings.status(fleet.nodes[1], one)), poll=0.3)
        counts = mailings.status(fleet.nodes[1], one)["counts"]
        cases.expect_equal((counts["accepted"], counts["delivered"]), (300, 300), "counters")
    copies, wanted = mailings.copies(fleet, "person"), collections.Counter(people)
    cases.expect_equal((wanted - copies, copies - wanted), ({}, {}), "lost and repeated")
    return f"{len(ids)} mailings, {len(people)} recipients"


def prepare(fleet, _):
    fleet.form()
    fleets.link_hosts(fleet)
    return [mailings_during_a_rolling_upgrade]


if __name__ == "__main__":
    sys.exit(fleets.main(__doc__, prepare))
