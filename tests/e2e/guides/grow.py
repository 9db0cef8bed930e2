"""One node becomes three while mail flows, by the commands of docs/guides/cluster.md.

Twenty messages a second during the whole of it, and each new machine is killed once while it learns. Two nodes never
vote: they would be worse than one.

  ops/dev run tests/e2e/guides/grow.py
"""

import json
import re
import shutil
import smtplib
import sys
import threading
import time

import cases
import cluster as cluster_module
import dns_responder
import guide as guide_module
import guide_site
import guide_world
import harness
import netns
import tools
from cases import expect, expect_equal, wait_until

PAGE = harness.ROOT / "docs/guides/cluster.md"
# The node that the page begins with, and a route that the new nodes must learn.
SETUP = guide_module.block(PAGE.with_name("smarthost.md"), "holdfast setup").replace("relay.", "relay1.")
ROUTE = """holdfast policy show > policy.textproto
echo 'routes { destination: "example.com" next_hop: "[192.0.2.20]" }' >> policy.textproto
holdfast policy apply policy.textproto"""
PROMISES = [guide_module.Promise("192.0.2.50", "someone@elsewhere.example", goes_to="mx.elsewhere.example"),
            guide_module.Promise("192.0.2.50", "alice@example.com", goes_to="192.0.2.20"),
            guide_module.Promise("198.51.100.9", "alice@example.com", refused="550 5.7.1"),
            guide_module.Promise("198.51.100.9", "postmaster", goes_to="192.0.2.20")]
ADDRESSES = {"relay1": "192.0.2.11", "relay2": "192.0.2.12", "relay3": "192.0.2.13"}
# "On relay2:" ends the paragraph above what is said there.
STEP = re.compile(r"On (relay\d):\n\n```\n(.*?)```", re.S)
ALL_GROUPS = cluster_module.QUEUE_GROUPS + 1
SECONDS = 60
A_SECOND = 20  # Messages.
PTR = 12


class World(guide_world.World):
    """Addresses of the machines have names, too."""

    def get(self, name: str, default: object) -> dns_responder.Answer:
        if name.endswith(".in-addr.arpa"):
            address = ".".join(reversed(name.split(".")[:4]))
            names = [host for host, known in ADDRESSES.items() if known == address]
            return dns_responder.Answer(tuple((PTR, f"{host}.example.com") for host in names))
        return super().get(name, default)


class Load:
    """A message now and then from one of our machines to relay1, as another mail server would send it: what is not
    taken comes again."""

    def __init__(self) -> None:
        self.taken: list[str] = []
        self.troubles: list[tuple[float, str]] = []
        self._end = threading.Event()
        self._thread = threading.Thread(target=self._run)
        self._thread.start()

    def _run(self) -> None:
        number = 0
        while not self._end.wait(1 / A_SECOND):
            number += 1
            subject = f"load {number}"
            text = (f"Subject: {subject}\r\nMessage-ID: <{number}@client.example>\r\n"
                    "Date: Mon, 01 Jan 2024 00:00:00 +0000\r\n\r\nHello.\r\n")
            while not self._offer(text):
                time.sleep(1 / A_SECOND)
            self.taken.append(subject)

    def _offer(self, text: str) -> bool:
        is_taken = False  # Also if a stopping node then answers QUIT with 421.
        try:
            with smtplib.SMTP(ADDRESSES["relay1"], 25, timeout=SECONDS, source_address=("192.0.2.50", 0)) as client:
                client.sendmail("me@client.example", ["you@elsewhere.example"], text)
                is_taken = True
        except (OSError, smtplib.SMTPException) as error:
            self.troubles.append((time.monotonic(), repr(error)))
        return is_taken

    def stop(self) -> None:
        self._end.set()
        self._thread.join(SECONDS)


class Growth:
    def __init__(self, place: guide_site.Place):
        self.place = place
        self.load: Load | None = None
        self.restarted = (0.0, 0.0)  # When relay1 was away.
        self.steps = {"relay1": [SETUP, ROUTE]}
        for name, commands in STEP.findall(PAGE.read_text()):
            self.steps.setdefault(name, []).append(commands)

    def say(self, name: str, number: int, code: int = 0) -> str:
        """Step `number` of the page on that machine."""
        run = self.place.machine(name).run(self.steps[name][number])
        expect_equal(run.returncode, code, f"{self.steps[name][number]}{run.stdout}{run.stderr}")
        return run.stdout + run.stderr

    def status(self) -> dict:
        return json.loads(self.place.machine("relay1").run("holdfast cluster status --output json").stdout)

    def voters(self) -> set[int]:
        """How many nodes vote, in any group. 0: its leader hasn't said so yet."""
        counts = {sum(not member.get("learner") for member in group.get("members", []))
                  for group in self.status().get("groups", [])}
        expect(counts <= {0, 1, 3}, f"two nodes vote somewhere: {counts}")
        return counts

    def learns(self, node: int) -> bool:
        """In all groups."""
        self.voters()
        return sum(member["learner"] and member["active"] and int(member["entries_behind"]) < 100
                   for member in self.memberships(node)) == ALL_GROUPS

    def memberships(self, node: int) -> list[dict]:
        """One for each group that has it."""
        return [member for group in self.status().get("groups", []) for member in group.get("members", [])
                if int(member["node_id"]) == node]

    def the_first_node(self) -> str:
        said = self.say("relay1", 0)
        expect("Start it with: " in said and "resolves to 192.0.2.11, and reverse DNS matches" in said, said)
        relay1 = self.place.machine("relay1")
        relay1.start()
        wait_until(relay1.ready, SECONDS, relay1.log)
        # Again: nothing is asked or changed, and it shows that mail leaves.
        run = relay1.run("holdfast setup --yes --try-way-out --test-mail")
        expect(run.returncode == 0 and "delivered in " in run.stdout and re.search("SMTP +open", run.stdout),
               run.stdout + run.stderr + relay1.log()[-2000:])
        self.say("relay1", 1)
        return run.stdout.strip().splitlines()[-1]

    def it_writes_what_the_others_need(self) -> str:
        self.load = Load()
        wait_until(lambda: len(self.load.taken) > A_SECOND, SECONDS, "mail flows")
        # Where systemd runs it restarts the node itself.
        said = self.say("relay1", 2, code=1)
        expect("Restart holdfastd, then run this command again" in said, said)
        relay1 = self.place.machine("relay1")
        begin = time.monotonic()
        relay1.process.terminate()
        expect_equal(relay1.process.wait(SECONDS), 0, "the end of relay1")
        relay1.start()
        wait_until(relay1.ready, SECONDS, relay1.log, poll=0.02)
        self.restarted = (begin, time.monotonic())
        said = self.say("relay1", 2)
        expect("rm ./node2.bundle ./node3.bundle" in said, said)
        expect_equal([int(node["node_id"]) for node in self.status()["nodes"]], [1, 2, 3], "the members, at once")
        self.say("relay1", 2)  # Whoever is not sure that it went well says it again.
        for number in (2, 3):
            bundle = relay1.folder / f"node{number}.bundle"
            expect_equal(bundle.stat().st_mode & 0o777, 0o600, f"the rights of {bundle}")
            shutil.move(bundle, self.place.machine(f"relay{number}").folder)
        return f"relay1 was away for {self.restarted[1] - self.restarted[0]:.1f} s"

    def a_new_machine_learns(self, number: int) -> None:
        """And is killed while it does."""
        machine = self.place.machine(f"relay{number}")
        said = self.say(machine.name, 0)
        expect("Start it with: " in said, said)
        machine.start()
        wait_until(lambda: self.voters() and self.memberships(number), SECONDS, machine.log)
        machine.process.kill()
        machine.process.wait(SECONDS)
        machine.start()

    def alone_it_only_learns(self) -> str:
        self.a_new_machine_learns(2)
        wait_until(lambda: self.learns(2), SECONDS, lambda: f"node 2 has caught up: {self.status()['groups'][:2]}")
        wait_until(lambda: self.voters() == {1}, SECONDS, lambda: f"one votes: {self.status()['groups'][:2]}")

        def status() -> str:
            return self.place.machine("relay1").run("holdfast cluster status").stdout

        # The host name comes with the node's first status heartbeat.
        wait_until(lambda: "node 2 (relay2.example.com) is a learner" in status(), SECONDS, status)
        said = status()
        expect("single node" in said, said)
        again = self.say("relay2", 0)
        expect("set up node 3" in again and "inconclusive" not in again, again)
        return said.splitlines()[1]

    def together_they_vote(self) -> str:
        self.a_new_machine_learns(3)
        wait_until(lambda: self.voters() == {3}, SECONDS, lambda: f"three vote: {self.status()['groups'][:2]}")
        for machine in self.place.machines:
            wait_until(machine.ready, SECONDS, machine.log)
        # Each node hears once a second who votes in the groups that others lead.
        relay3 = self.place.machine("relay3")
        wait_until(lambda: "tolerates the failure of 1 of 3 nodes" in relay3.run("holdfast cluster status").stdout,
                   SECONDS, lambda: relay3.run("holdfast cluster status").stdout)
        again = self.say("relay3", 0)
        expect("inconclusive" in again, f"the last node runs doctor: {again}")
        return relay3.run("holdfast cluster status").stdout.splitlines()[1]

    def nothing_was_lost_or_refused(self) -> str:
        assert self.load
        self.load.stop()
        begin, end = self.restarted
        elsewhere = [trouble for trouble in self.load.troubles if not begin <= trouble[0] <= end + 1]
        expect_equal(elsewhere, [], "troubles of the client, but for the restart")
        want = set(self.load.taken)
        wait_until(lambda: want <= {one.subject for one in self.place.world.arrivals()}, SECONDS,
                   lambda: f"missing: {sorted(want - {one.subject for one in self.place.world.arrivals()})[:10]}")
        came = [one.subject for one in self.place.world.arrivals() if one.subject.startswith("load ")]
        expect_equal(len(came) - len(set(came)), 0, "duplicates")
        return f"{len(want)} messages, {len(self.load.troubles)} offers in vain during the restart"

    def the_first_one_may_fail(self) -> None:
        relay1 = self.place.machine("relay1")
        relay1.process.kill()
        relay1.process.wait(SECONDS)

        def goes_on() -> bool:
            code, _ = guide_site.swaks("192.0.2.50", ADDRESSES["relay2"], "you@elsewhere.example", "without relay1")
            return code == 0

        wait_until(goes_on, SECONDS, self.place.said)
        wait_until(lambda: guide_site.came(self.place, "without relay1"), SECONDS, self.place.said)

    def the_failed_node_is_replaced(self) -> None:
        """On the same machine, with an empty disk."""
        relay1, relay2 = self.place.machine("relay1"), self.place.machine("relay2")

        def must(machine: guide_site.Machine, command: str) -> str:
            run = machine.run(command)
            expect_equal(run.returncode, 0, f"{command}: {run.stdout}{run.stderr}")
            return run.stdout

        must(relay2, "echo hush | holdfast secret set provider")
        replace = "holdfast cluster replace --node 1 --with 4=relay1.example.com --ca ca"
        refused = relay2.run(replace)
        expect(refused.returncode == 1 and not (relay2.folder / "ca").exists(), f"without the CA: {refused}")
        shutil.move(relay1.folder / "ca", relay2.folder)
        for wrong, why in ((replace.replace("node 1", "node 9"), "not a member"),
                           (replace.replace("4=", "3="), "is in use")):
            expect(why in relay2.run(wrong).stderr, wrong)
        said = must(relay2, replace)
        expect_equal(must(relay2, replace), said, "a second run")
        for part in ("etc", "lib"):
            tools.must("find", str(relay1.folder / part), "-mindepth", "1", "-delete")
        shutil.move(relay2.folder / "node4.bundle", relay1.folder)
        said = must(relay1, "holdfast setup --bundle node4.bundle")
        expect("it reaches its peers" in said, said)
        relay1.start()
        wait_until(relay1.ready, SECONDS, relay1.log)

        def replaced() -> bool:
            members = [{(int(member["node_id"]), member["learner"]) for member in group["members"]}
                       for group in self.status()["groups"]]
            return members == [{(2, False), (3, False), (4, False)}] * ALL_GROUPS

        wait_until(replaced, SECONDS, lambda: must(relay1, "holdfast cluster status"))
        secrets = json.loads(must(relay1, "holdfast secret list --output json"))["secrets"]
        expect_equal([(one["name"], one["problem"]) for one in secrets], [("provider", "")], "secrets on node 4")


def follow_the_page(counter: cases.Cases) -> None:
    page = guide_module.Guide(PAGE.stem, {}, [], {}, PROMISES)
    hosts = {f"{name}.example.com": address for name, address in ADDRESSES.items()}
    with guide_site.Place(hosts, page, World) as place, counter.story():
        tools.must("ip", "addr", "add", "192.0.2.50/32", "dev", "lo")
        growth = Growth(place)
        steps = (("setup makes a node that sends", growth.the_first_node),
                 ("grow writes bundles", growth.it_writes_what_the_others_need),
                 ("one new node only learns", growth.alone_it_only_learns),
                 ("two new nodes begin to vote together", growth.together_they_vote),
                 ("nothing was lost or refused", growth.nothing_was_lost_or_refused))
        try:
            if not all(counter.run(name, step) for name, step in steps):
                print(f"--- {place.said()[-6000:]}", flush=True)
                return
            for number, promise in enumerate(page.promises):
                counter.run(f"{promise.client} to {promise.recipient}", guide_site.keep_promise, place, promise, number)
            counter.run("the first node may fail", growth.the_first_one_may_fail)
            counter.run("the failed node is replaced from a bundle", growth.the_failed_node_is_replaced)
        finally:
            if growth.load:
                growth.load.stop()


def main() -> int:
    counter = cases.from_arguments(__doc__)
    netns.require()
    guide_site.make_room()
    follow_the_page(counter)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
