"""Follows the guides to the letter: runs their `holdfast setup`, writes their files, applies their policy, keeps every
promise of their tables with a real client, and runs their other commands. The page itself says what to do (see
guide.py), so a new text needs no new test.

Each machine has a network namespace with the guide's address, and its own /etc/holdfast and
/var/lib/holdfast; the rest of the world (guide_world.py) is the namespace of this process.

  ops/dev run tests/e2e/guides/follow.py [--only GUIDE]
"""

import re
import sys

import cases
import guide as guide_module
import harness
import netns
from guide_site import QUEUE_ID, Place, keep_promise, make_room, swaks

# cluster.md is followed by grow.py, and the guides for a backup MX by backup_mx.py.
GUIDES = {"smarthost": {"relay.example.com": "192.0.2.10"}, "bulk-relay": {"out.example.com": "192.0.2.30"},
          "streams": {"out.example.com": "192.0.2.30"}}


def run_commands(place, block):
    """A block as it stands. `ID` is that of a message which waits."""
    machine = place.machines[0]
    if re.search(r"\bID\b", block):
        block = re.sub(r"\bID\b", waiting(place), block)
    run = machine.run(block)
    # 1 of a verb that chooses by a filter: nothing in the queue is like that.
    nothing = run.returncode == 1 and "no message" in run.stdout + run.stderr
    cases.expect(run.returncode == 0 or nothing, f"ended with {run.returncode}:\n{run.stdout}{run.stderr}")


def waiting(place):
    """The queue id of a message that is held before it can leave: its host is away."""
    _, said = swaks(place.guide.promises[0].client, place.machines[0].address, "postmaster", "an example")
    return QUEUE_ID.search(said).group(1)


def follow(counter, name):
    guide = guide_module.read(harness.ROOT / f"docs/guides/{name}.md")
    setup, apply_policy, *commands = guide.commands
    with Place(GUIDES[name], guide) as place:
        place.setup(setup).must(apply_policy)
        cases.expect(guide.promises, "the guide promises nothing: where is its table?")
        for number, promise in enumerate(guide.promises):
            counter.run(f"{name}: {promise.client} to {promise.recipient}", keep_promise, place, promise, number)
        for block in commands:
            counter.run(f"{name}: {block.strip().splitlines()[-1]}", run_commands, place, block)


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    make_room()
    for name in GUIDES:
        counter.run(f"{name}: from the first command to the last", follow, counter, name)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
