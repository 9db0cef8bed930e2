"""Follows the guides to the letter: writes their files where they say, starts the machines, keeps every promise of
their tables with a real client, and runs their commands. The page itself says what to do (see guide.py), so a new text
needs no new test.

Each machine has a network namespace with the addresses that its node file names, and its own /etc/holdfast and
/var/lib/holdfast; the rest of the world (guide_world.py) is the namespace of this process.

  ops/dev run tests/e2e/guides/follow.py [GUIDE.md ...]
"""

import os
import pathlib
import re
import sys
import tempfile

import cases
import guide as guide_module
import harness
import netns
from guide_site import QUEUE_ID, Place, keep_promise, make_room, swaks
from tools import must

# smarthost-pair is followed by grow.py, and the guides for a backup MX by backup_mx.py.
GUIDES = ("smarthost", "bulk-relay", "streams")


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
    _, said = swaks(place.guide.promises[0].client, place.entrances()[0], "postmaster", "an example")
    return QUEUE_ID.search(said).group(1)


def follow(counter, path, links):
    guide = guide_module.read(path)
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as folder:
        os.chmod(folder, 0o755)
        place = Place(guide, links, pathlib.Path(folder))
        with place:
            cases.expect(guide.promises, "the guide promises nothing: where is its table?")
            for number, promise in enumerate(guide.promises):
                counter.run(f"{guide.name}: {promise.client} to {promise.recipient}", keep_promise, place, promise,
                            number)
            for block in guide.commands:
                counter.run(f"{guide.name}: {block.strip().splitlines()[-1]}", run_commands, place, block)


def main():
    counter = cases.Cases()
    netns.require()
    make_room()
    paths = [pathlib.Path(name) for name in sys.argv[1:]] or \
            [harness.ROOT / f"docs/guides/{name}.md" for name in GUIDES]
    for path in paths:
        with netns.Links() as links:
            counter.run(f"{path.stem}: from the first file to the last command", follow, counter, path, links)
        must("ip", "link", "del", "hub")
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
