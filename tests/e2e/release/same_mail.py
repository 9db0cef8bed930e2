"""Sends the same drawn mail through the last release and through the working tree, and compares what can be seen.

That is the replies, and the envelopes and bytes of deliveries and DSNs. The new programs run twice: on a store of the
last release at its feature level, and at the newest level. same_mail_changes.py has the differences that may appear.

  ops/dev run tests/e2e/release/same_mail.py [--seed N] [--count N] [--draw N] [--old DIR]
"""

import collections
import concurrent.futures
import contextlib
import dataclasses
import pathlib
import random
import sys

import cases
import harness
import netns
import released
import same_mail_changes as changes
import same_mail_draws as draws
import same_mail_relay
from cases import expect, expect_equal
from same_mail_outcome import Outcome

RELEASE = released.PREVIOUS
LEVELS = (released.RELEASES[RELEASE].level, harness.NEWEST_LEVEL)
COUNT = 1500  # Enough to reach every intended difference.
REDRAWN_PERCENT_MAX = 2
PLANTED_COUNT = 100
NOTHING = Outcome((), ())


class World:
    def __init__(self, stack, old, seed, numbers):
        self.seed, self.drawn = seed, {number: draws.draw(seed, number) for number in numbers}
        self.relays = [stack.enter_context(same_mail_relay.Relay(*programs))
                       for programs in ((old, old), (None, old), (None, None))]
        self.found = {level: collections.Counter() for level in LEVELS}
        self.unexplained = {}

    def start(self):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(same_mail_relay.Relay.start, self.relays))
        expect_equal([relay.level() for relay in self.relays], [LEVELS[0], *LEVELS], "feature levels")

    def run(self, drawn):
        """The outcomes at the last release, and those at each level."""
        with concurrent.futures.ThreadPoolExecutor() as pool:
            old, *new = pool.map(lambda relay: relay.run(list(drawn.values())), self.relays)
        return old, dict(zip(LEVELS, new))

    def compare(self, drawn, level, old, new):
        """The differences that no rule explains, by the number of the draw."""
        rest = {}
        for number in sorted({*old, *new}):
            names, lines = changes.explain(drawn.get(number, draws.Draw(number, "no draw")), level,
                                           old.get(number, NOTHING), new.get(number, NOTHING))
            self.found[level].update(names)
            if lines:
                rest[number] = lines
        return rest

    def send(self):
        self.old, self.new = self.run(self.drawn)
        self.unexplained = {level: self.compare(self.drawn, level, self.old, self.new[level]) for level in LEVELS}
        deliveries = [one for outcome in self.old.values() for one in outcome.deliveries if one.content]
        relayed = sum(bool(one.deliveries) for one in self.old.values())
        dsns = sum("delivery-status" in one.content for one in deliveries)
        return f"{len(self.drawn)} draws, of which {relayed} were relayed; {len(deliveries)} messages, {dsns} DSNs"

    def redraw(self):
        """A field that is no longer rewritten can have further effects, such as BODY=8BITMIME for a name that 0.6.0
        encoded. No rule describes those, so such a draw must be equal when it is sent again without that field."""
        again = {number: draws.draw(self.seed, number, changes.has_doubtful_word)
                 for rest in self.unexplained.values() for number in rest
                 if number in self.drawn and self.drawn[number].way != "untrusted"}
        again = {number: draw for number, draw in again.items() if draw != self.drawn[number]}
        expect(len(again) <= 1 + len(self.drawn) * REDRAWN_PERCENT_MAX / 100, f"too many: {sorted(again)}")
        old, new = self.run(again)
        for level, rest in self.unexplained.items():
            for number in again.keys() - self.compare(again, level, old, new[level]).keys():
                rest.pop(number, None)
        return f"draws {sorted(again)}"

    def nothing_else_differs(self, level):
        rest = self.unexplained[level]
        expect(not rest, f"{len(rest)} draws differ; repeat one with --seed {self.seed} --draw N\n" + "\n".join(
            f"draw {number}:\n" + "\n".join(ascii(line[:300]) for line in lines[:20])
            for number, lines in list(rest.items())[:20]))
        return "; ".join(f"{name}: {count}" for name, count in self.found[level].most_common())

    def everything_is_reached(self):
        for level in LEVELS:
            expect_equal(changes.AT_LEVEL[level] - set(self.found[level]), set(), f"not seen at level {level}")
        for way in draws.WAYS:
            outcomes = [self.old[number] for number, draw in self.drawn.items() if draw.way == way]
            relayed = sum(bool(one.deliveries) for one in outcomes)
            expect(len(outcomes) / 3 < relayed < len(outcomes), f"{way}: {relayed} of {len(outcomes)} were relayed")

    def a_changed_byte_is_seen(self):
        """In each draw that both releases relay, also where a rule applies."""
        level, chooser, count = LEVELS[-1], random.Random(self.seed), 0
        for number, draw in self.drawn.items():
            old, new = self.old[number], self.new[level][number]
            if number in self.unexplained[level] or not old.deliveries or not new.deliveries:
                continue
            last = new.deliveries[-1]
            at = chooser.randint(0, len(last.content))
            changed = dataclasses.replace(last, content=f"{last.content[:at]}#{last.content[at:]}")
            _, lines = changes.explain(draw, level, old, Outcome(new.replies, (*new.deliveries[:-1], changed)))
            expect(lines, f"draw {number}: {changed.content[max(0, at - 60):at + 60]!r}")
            count += 1
        return f"{count} times"

    def planted_differences_are_seen(self):
        """One relay gets a rule that drops a field, a smaller limit, and a next hop without DSN."""
        relay = self.relays[-1]
        relay.hops[0].keywords = tuple(one for one in relay.hops[0].keywords if one != "DSN")
        relay.hops[0].close()  # Its open connections have offered it.
        relay.hops[0].open()
        relay.node.apply_policy(policy_extra=same_mail_relay.POLICY + """
            rules { name: "planted" senders: "@shop.example" remove_headers: "Subject" }
            limits { recipients_max: 2 }""")
        drawn = {number: draws.draw(0, number) for number in range(90_000, 90_000 + PLANTED_COUNT)}
        old, new = self.run(drawn)
        rest = self.compare(drawn, LEVELS[-1], old, new[LEVELS[-1]])
        lines = [line for one in rest.values() for line in one]
        for what, start, part in (("the field", "-Subject: ", ""), ("the limit", "+452 ", ""),
                                  ("the parameter", "-RCPT TO:", " NOTIFY=")):
            expect(any(line.startswith(start) and part in line for line in lines), f"{what} was not seen")
        return f"in {len(rest)} of {len(drawn)} draws"


def main():
    parser = cases.make_parser(__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--count", type=int, default=COUNT, help="of draws; at most 90000")
    parser.add_argument("--draw", type=int, metavar="N", help="send only this draw, and print it")
    parser.add_argument("--old", type=pathlib.Path, metavar="DIR",
                        help=f"has the programs of {RELEASE}, as build/bin does; by default they are built")
    options = parser.parse_args()
    old = options.old or released.programs(RELEASE)
    netns.require()
    same_mail_relay.prepare_network()
    counter = cases.Cases(options.only)
    with contextlib.ExitStack() as stack:
        numbers = range(options.count) if options.draw is None else [options.draw]
        world = World(stack, old.absolute(), options.seed, numbers)
        if options.draw is not None:
            print(ascii(world.drawn[options.draw]))
        # The other cases need these, whatever --only selects.
        world.start()
        print(f"seed {options.seed}: {world.send()}", flush=True)
        print(f"sent again without doubtful address fields: {world.redraw()}", flush=True)
        for level in LEVELS:
            counter.run(f"at level {level}, mail differs from {RELEASE} only as intended",
                        world.nothing_else_differs, level)
        if len(numbers) >= COUNT:
            counter.run("the draws reach every way in and every intended difference", world.everything_is_reached)
        if options.draw is None:
            counter.run("a changed byte is seen", world.a_changed_byte_is_seen)
            counter.run("planted differences are seen", world.planted_differences_are_seen)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
