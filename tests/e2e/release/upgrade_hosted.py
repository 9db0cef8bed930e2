"""The hosted domains of upgrade_from_setup.py. The primary of one is down from before the upgrade until after it."""

import collections
import email

import netns
import scripted_smtp
from cases import expect, expect_equal
from upgrade_load import Client

LISTED, VERIFIED = "listed.test", "verified.test"
MAILBOXES = 20_000
ALIAS, TARGET = f"sales@{LISTED}", f"anna@{LISTED}"
CONTACT = "noc@example.org"
UNTRUSTED = "198.51.100.9"
POLICY = 'domain_profiles { name: "listed" verify: LIST_ONLY down_after: "5s" }\n'


class HostedDomains:
    """`world` is that of upgrade_from_setup.py."""

    def __init__(self, stack, world):
        self._world, self._added, self._sent, self._down_since = world, [], [], None
        self._down = stack.enter_context(scripted_smtp.Host(netns.HUB))
        self._down.close()
        self._up = stack.enter_context(scripted_smtp.Host(netns.HUB, answers={
            "RCPT": lambda session: None if "<box" in session.last["RCPT"] else "550 5.1.1 User unknown"}))
        self._listed, self._verified = self.clients = [
            Client(world.nodes, "someone@outside.test", f"box{{}}@{domain}", f"nobody@{domain}", 0.5, UNTRUSTED)
            for domain in (LISTED, VERIFIED)]

    def create(self):
        world, node = self._world, self._world.node
        world.site.add_clients(UNTRUSTED)
        node.cli("hosted", "add", LISTED, "--primary", self._down.hop, "--profile", "listed", "--contact", CONTACT)
        node.cli("hosted", "add", VERIFIED, "--primary", self._up.hop, "--profile", "backup")
        node.cli("recipients", "import", "-",
                 input_text="".join([f"{TARGET}\n", *(f"box{number}@{LISTED}\n" for number in range(MAILBOXES))]))
        node.cli("recipients", "import", "-", "--aliases", input_text=f"{ALIAS} {TARGET}\n")
        self._wait_until_known(ALIAS)
        for client in self.clients:
            client.start()
        world.wait(lambda: self._notices() and self._state(node)["primary_state"] == "down", "the outage is reported")
        self._down_since = self._state(node)["down_since"]

    def _state(self, node):
        return node.cli_json("hosted", "show", LISTED)["state"]

    def _notices(self):
        return [email.message_from_bytes(one.content)["Subject"] for one in self._world.second.taken
                if CONTACT in one.rcpts[0]]

    def _wait_until_known(self, address):
        def is_accepted(node):
            with self._listed.connect(node) as client:
                self._listed.begin(client)
                return client.rcpt(address)[0] == 250
        self._world.wait(lambda: all(map(is_accepted, self._world.nodes)), f"all nodes accept {address}")

    def check(self, changed):
        """The node `changed` extends the list. All nodes use the lists, and report the same outage as before."""
        world, waiting = self._world, len(self._listed.accepted) + len(self._sent)
        self._added.append(f"new{len(self._added)}@{LISTED}")
        changed.cli("recipients", "add", self._added[-1])
        self._wait_until_known(self._added[-1])
        for node in world.nodes:
            for address in (self._added[0], self._added[-1], ALIAS):
                with self._listed.connect(node) as client:
                    self._listed.begin(client)
                    self._listed.finish(client, address)
                self._sent.append(TARGET if address == ALIAS else address)
            world.wait(lambda node=node: int(self._state(node)["waiting_messages"]) > waiting, "the waiting mail")
            state = self._state(node)
            expect_equal((state["primary_state"], state["down_since"], int(state["recipients"]), int(state["aliases"])),
                         ("down", self._down_since, MAILBOXES + 1 + len(self._added), 1), f"{LISTED} at {node.name}")
        accepted = len(self._verified.accepted)
        world.wait(lambda: set(self._verified.accepted[accepted:]) & set(self._up.delivered())
                   or self._verified.refused, "new mail at the primary that is up")
        expect_equal(self._listed.refused + self._verified.refused, [], "refusals")
        return f"{waiting} wait for the primary"

    def mail_arrives_once(self):
        world = self._world
        for client in self.clients:
            client.stop()
            expect_equal(client.refused, [], "refusals")
        expect_equal(len(self._notices()), 1, f"the contact's notices {self._notices()}")
        self._down.open()
        with self._listed.connect(world.node) as client:
            client.ehlo()
            expect_equal(client.docmd("ETRN", LISTED)[0], 250, "the reply to ETRN")
        expected = collections.Counter(self._listed.accepted + self._sent + self._verified.accepted)

        def arrived():
            return collections.Counter(self._down.delivered() + self._up.delivered())
        world.wait(lambda: not expected - arrived() and not int(self._state(world.node)["waiting_messages"]),
                   "all accepted mail")
        world.wait(lambda: len(self._notices()) > 1, "the contact is told of the return")
        expect_equal(arrived() - expected, {}, "duplicates")
        expect(all(one.endswith(LISTED) for one in self._down.delivered()), "mail at the wrong primary")
        return f"{len(self._down.taken)} had waited, {len(self._up.taken)} had not; notices: {self._notices()}"
