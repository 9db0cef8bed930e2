"""Flips single bits in all kinds of file of a store, on one node and on one of three, and prints what came of each.

  ops/dev run tests/e2e/cluster/bit_flips.py [--flips 100] [--seed S] [--nodes 1|3]

Each flip begins with a copy of the same stores, as kill -9 left them. The bit is flipped before the start, or while the
node runs; then it is also restarted after its scrub. The seed decides the file, the relative position and the bit.

  repaired  the node reported the damage and its repair, and a second scrub finds nothing
  rebuilt   the node got a new store from the others, and its scrub finds nothing
  held      one message is held, and all others arrive; allowed only on a single node
  stopped   the node exits with code 1, and names the file and the next commands
  advised   the node runs on and all mail arrives, but its scrub fails and names the file and the next commands
  harmless  nothing noticed the flip, and all mail arrives

Any other result fails, as do altered mail and, with three nodes, a missing message or the need for an operator.
"""

import collections
import pathlib
import random
import shutil
import sys
import tempfile

import cases
import damage_world
import netns
import rebuilds
from cases import expect, expect_equal
from damage_world import PATIENCE

RESULTS = ("repaired", "rebuilt", "held", "stopped", "advised", "harmless")
# Used in turn. The kinds that hold the mail occur more often.
KINDS = ("*.blob", "*.sst", "*.log", "MANIFEST-*", "*.blob", "*.sst", "*.log", "witness", "*.blob", "*.sst", "CURRENT",
         "*.blob", "*.sst", "*.log", "MANIFEST-*", "*.blob", "OPTIONS-*", "IDENTITY", "LOG")


def runs(node):
    return node.process.poll() is None


def wait_ready_or_stopped(node):
    cases.wait_until(lambda: not runs(node) or node.http("/readyz")[0] == 200, PATIENCE, node.log_tail, poll=0.1)


def expect_advice(text, path):
    for part in (str(path), "holdfast cluster replace", "holdfastd salvage --data"):
        expect(part in text, f"the advice lacks `{part}`: {text}")


class Trials:
    def __init__(self, world, folder):
        self.world, self.folder = world, folder
        self.table = collections.defaultdict(collections.Counter)
        world.send(8)
        world.restart()
        world.send(4)
        self.kill_all()
        for number, node in enumerate(world.nodes):
            shutil.copytree(node.data, folder / str(number), ignore=shutil.ignore_patterns("*.sock"))

    def kill_all(self):
        for node in self.world.nodes:
            node.kill()

    def restore(self):
        self.kill_all()
        for number, node in enumerate(self.world.nodes):
            shutil.rmtree(node.data, ignore_errors=True)  # The directory itself may be a mount point.
            shutil.copytree(self.folder / str(number), node.data, dirs_exist_ok=True)
            node.log.write_text("")

    @staticmethod
    def flip(node, kind, choices):
        which, where, bit = choices.random(), choices.random(), choices.randrange(8)

        def flipped():
            try:
                files = sorted(path for path in (node.data / "store").glob(kind) if path.stat().st_size > 0)
                path = files[int(which * len(files))]
                offset = int(where * path.stat().st_size)
                damage_world.flip(path, offset, bit)
                return path, f"{path.name}, byte {offset}, bit {bit}"
            except (FileNotFoundError, IndexError):  # A running node replaces its files.
                return None

        return cases.wait_until(flipped, PATIENCE, f"a file {kind}")

    def run(self, kind, while_running, choices):
        nodes = self.world.nodes
        victim = choices.choice(nodes)
        own = ("--node", str(nodes.index(victim) + 1))
        self.restore()
        earlier = len(self.world.sink.account_parts()[0])
        if while_running:
            self.world.start()
        path, place = self.flip(victim, kind, choices)
        if not while_running:
            for node in nodes:
                node.spawn()
            for node in nodes:
                wait_ready_or_stopped(node)
        is_intact = runs(victim) and damage_world.scrub(victim, *own)[0] == 0
        self.await_rebuild(victim, is_intact)
        if runs(victim) and while_running and victim.terminate() == 0:
            victim.spawn()
            wait_ready_or_stopped(victim)
            self.await_rebuild(victim, runs(victim))
        second = damage_world.scrub(victim, *own) if runs(victim) else None
        missing = self.deliver(victim, earlier)
        result = self.judge(victim, path, second, missing)
        self.table[kind][result] += 1
        return f"{place}: {result}"

    def await_rebuild(self, victim, is_intact):
        others = [node for node in self.world.nodes if node is not victim]
        if others and (not is_intact or "event=store_replaced" in victim.log_text()):
            rebuilds.wait_rebuilt(victim, others[0], 1)

    def deliver(self, victim, earlier):
        """Returns the number of messages that did not arrive."""
        node = next((one for one in self.world.nodes if one is not victim), victim)

        def missing():
            return len(self.world.sent) - len(self.world.arrived(earlier))

        def done():
            if missing() == 0 or not runs(node) or missing() == (node.queue() or {}).get("held_messages"):
                return True
            node.cli("destination", "resume", damage_world.DESTINATION, check=False)
            return False

        cases.wait_until(done, PATIENCE, lambda: f"{missing()} messages are missing:\n{victim.log_tail()}", poll=0.4)
        return missing()

    def judge(self, victim, path, second, missing):
        expect(all(runs(node) for node in self.world.nodes if node is not victim), "an undamaged node has stopped")
        expect(missing == 0 or len(self.world.nodes) == 1, f"{missing} messages are lost")
        expect(len(self.world.nodes) == 1 or (runs(victim) and second[0] == 0), f"no repair:\n{victim.log_tail()}")
        if not runs(victim):
            expect_equal(victim.process.returncode, 1, f"exit code after\n{victim.log_tail(5)}\n")
            last = [line for line in victim.said().splitlines() if line.startswith(("fatal: ", "holdfastd: "))]
            expect_advice("".join(last), path)
            return "stopped"
        code, reports, errors = second
        if missing:
            expect(missing == 1 and code == 1 and str(path) in errors and "is held" in errors,
                   f"{missing} held: {errors}")
            return "held"
        if code != 0:
            expect_advice(errors, path)
            return "advised"
        expect_equal(int(reports[0]["repaired"]), 0, "repairs by the second scrub")
        log = victim.log_text()
        if "event=store_replaced" in log:
            return "rebuilt"
        return "repaired" if "event=body_mended" in log or "event=store_file_repaired" in log else "harmless"

    def print_table(self):
        print(f"\n{len(self.world.nodes)} node(s)".ljust(13) + "".join(f"{result:>10}" for result in RESULTS))
        for kind, counts in [*self.table.items(), ("total", sum(self.table.values(), collections.Counter()))]:
            print(f"{kind:12}" + "".join(f"{counts[result]:10}" for result in RESULTS), flush=True)


def main():
    parser = cases.make_parser(__doc__)
    parser.add_argument("--flips", type=int, default=3)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--nodes", type=int, choices=(1, 3))
    arguments = parser.parse_args()
    netns.require()
    counter = cases.Cases(arguments.only)
    with netns.Links() as links:
        for count in [arguments.nodes] if arguments.nodes else [1, 3]:
            with damage_world.started(links, count, policy="") as world, tempfile.TemporaryDirectory() as folder:
                trials = Trials(world, pathlib.Path(folder))
                for number in range(arguments.flips):
                    kind, while_running = KINDS[number % len(KINDS)], number % 4 == 2
                    counter.run(f"{count} node(s), flip {number}, {kind}, {'running' if while_running else 'stopped'}",
                                trials.run, kind, while_running, random.Random(f"{arguments.seed} {count} {number}"))
                trials.print_table()
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
