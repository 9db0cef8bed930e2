"""All commands of all nodes describe the outage of a primary in the same words."""

import re
import sys

import cases
from cases import expect, expect_equal
from hosted_world import DOMAIN, World

SECONDS = 60
MESSAGES = 16
OUTAGE = re.compile(
    r"[Tt]he primary (\S+ is \w+ since [-\d]+ [:\d]+ UTC; \d+ messages wait, and leave when it returns)")


def output(node, *command):
    return " ".join(node.cli(*command, check=False).stdout.split())


def expect_one_description(world, word):
    wanted = f"{world.primary_address} is {word} since"
    found = set()
    for node in world.nodes:
        def messages(node=node):
            return node.cli_json("queue", "list")["messages"]

        def described(text):
            return [one for one in OUTAGE.findall(text) if wanted in one and f"; {MESSAGES} messages" in one]
        commands = (("overview",), ("status",), ("hosted", "list"), ("hosted", "list", "--down"),
                    ("hosted", "show", DOMAIN), ("explain", f"new@{DOMAIN}"),
                    ("queue", "why", messages()[0]["queue_id"]))
        for command in commands:
            found.update(cases.wait_until(
                lambda node=node, command=command: described(output(node, *command)), SECONDS,
                lambda node=node, command=command: f"{command} describes the outage: {output(node, *command)}", 0.2))
            text = output(node, *command)
            expect(not re.search("no primary is down|attempted at once|connection limit", text), text)
        expect_equal([one for one in messages() if not described(one.get("state_reason", ""))], [],
                     "messages with another reason")
        headline = node.cli_json("overview")["headline"]
        expect(headline.startswith(f"The primary {wanted}"), headline)
    expect_equal(len(found), 1, f"the descriptions {found}")


def start_outage(world):
    world.mailboxes.close()
    for number in range(MESSAGES):
        world.send([f"alice@{DOMAIN}"], f"waits{number}")


def unreachable():
    with World(nodes=3, profile='probe_interval: "1s"', postfix_primary=False) as world:
        start_outage(world)
        expect_one_description(world, "unreachable")
        expect_equal(world.node.cli_json("hosted", "list", "--down").get("domains", []), [], "down, for scripts")
        world.nodes[1].terminate()
        world.nodes[1].start()
        world.cluster.settle()
        expect_one_description(world, "unreachable")

        world.node.cli("destination", "pause", DOMAIN, "--for", "1h", "--reason", "a move")
        paused = output(world.node, "explain", f"new@{DOMAIN}")
        expect("end of the pause" in paused and not OUTAGE.search(paused), f"a return ends no pause: {paused}")
        world.node.cli("destination", "resume", DOMAIN)

        world.mailboxes.open()
        cases.wait_until(lambda: output(world.node, "hosted", "list").endswith(" up"), SECONDS,
                         lambda: output(world.node, "hosted", "list"), 0.2)
        expect_equal(world.node.cli_json("hosted", "show", DOMAIN)["state"]["primary_state"], "returning", "the state")
        expect("The primary has returned" in output(world.node, "hosted", "show", DOMAIN), "a note about the guard")


def down():
    with World(profile='down_after: "1s"', postfix_primary=False) as world:
        start_outage(world)
        expect_one_description(world, "down")
        world.mailboxes.open()  # The world stops it at the end.


def main():
    counter = cases.from_arguments(__doc__)
    counter.run("a primary is unreachable, also after a restart", unreachable)
    counter.run("a primary is down", down)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
