"""Three nodes with their own source addresses, and receivers that refuse one address, one sender or all mail.

Retry intervals are the default ones. `queue retry` brings a trial forward, so that no case waits a minute for it.
"""

import contextlib
import datetime
import json
import shlex
import smtplib
import sys
import time

import cases
import cluster as cluster_module
import harness
import scripted_smtp
from cases import expect, expect_equal, wait_until

SECONDS = 120
ADDRESSES = ("127.0.0.11", "127.0.0.12", "127.0.0.13")
SENDER, POSTMASTER = "news@shop.test", "ops@office.test"
LISTED = "550 5.7.1 Service unavailable; client host blocked using zen.spamhaus.org"
OWN_LIST = "550 5.7.513 Service unavailable, Client host blocked by strict.test using Customer Block list"
NO_RELAYING = "554 5.7.1 Relay access denied"
POLICY = f"""postmaster_address: "{POSTMASTER}"
pools {{ name: "one" addresses {{ ip: "{ADDRESSES[0]}" ehlo_name: "m1.shop.test" }} }}
streams {{ name: "pooled" kind: TRANSACTIONAL pool: "one" }}
"""


class Receiver(scripted_smtp.Host):
    """`rule(source, sender, recipient)` gives the reply to RCPT, or None to accept."""

    def __init__(self):
        self.rule = lambda *_: None
        self.unwelcome = None  # The source that is refused in the greeting.
        self.asked = []  # (source, recipient, reply)
        super().__init__(answers={"RCPT": self._rcpt, "GREETING": self._greeting})

    def _greeting(self, session):
        return LISTED.replace("550", "554") if session.socket.getpeername()[0] == self.unwelcome else None

    def _rcpt(self, session):
        sender, recipient = (scripted_smtp.path_of(session.last[verb]) for verb in ("MAIL", "RCPT"))
        reply = self.rule(session.socket.getpeername()[0], sender, recipient)
        self.asked.append((session.socket.getpeername()[0], recipient, reply))
        return reply

    def wait_for(self, recipients):
        def missing():
            return set(recipients) - {to for _, to, reply in self.asked if not reply}
        wait_until(lambda: not missing(), SECONDS, lambda: f"delivery to {sorted(missing())}")


class Nodes(cluster_module.Cluster):
    def __init__(self, options):
        self.unused = list(ADDRESSES)
        super().__init__(len(ADDRESSES), options)

    def make_node(self, options):
        options.node_extra += f'attempts {{ source_addresses: "{self.unused.pop(0)}" }}\n'
        return harness.Node(options)


class World:
    def __init__(self, stack):
        self.host, self.wrong, self.office = (stack.enter_context(Receiver()) for _ in range(3))
        self.options = harness.NodeOptions(
            routes={"*": self.host.hop, ".routed.test": self.wrong.hop, "office.test": self.office.hop},
            retry_waits=("5m", "10m"), expiry="5d", policy_extra=POLICY, steady_leaders=False)
        self.cluster = stack.enter_context(Nodes(self.options))
        self.cluster.start()
        self.node = self.cluster.nodes[0]
        self.sent = 0
        wait_until(lambda: self.cluster.all_led() and all(
            len(node.cli_json("pool", "list")["pools"][-1]["addresses"]) == 3 for node in self.cluster.nodes),
            SECONDS, "leaders, and each node knows all addresses")

    def send(self, domains, sender=SENDER, fields=""):
        """Sends each node one message for each of the domains, and returns the recipients."""
        recipients = []
        for node in self.cluster.running():
            with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", SECONDS) as client:
                for domain in domains:
                    self.sent += 1
                    recipients.append(f"user{self.sent}@{domain}")
                    client.sendmail(sender, recipients[-1:], f"{fields}Subject: {self.sent}\r\n\r\nHello\r\n")
        return recipients

    def actions(self, *kinds):
        return [one for one in self.node.cli_json("action", "list").get("actions", []) if one["kind"] in kinds]

    def send_until(self, kind, domains, **options):
        """Sends until there is an action of this kind. Returns it, and the recipients."""
        recipients = []

        def begun():
            recipients.extend(self.send(domains, **options))
            return self.actions(kind)
        wait_until(begun, SECONDS, f"a {kind}", 0.5)
        return self.actions(kind)[0], recipients

    def wait_event(self, name, action):
        def recorded():
            lines = self.node.cli("events", "--since", "1h", "--types", name, "--output", "json").stdout.splitlines()
            return any(f"{action['kind']}, {action['subject']}" in json.loads(line)["text"] for line in lines)
        wait_until(recorded, SECONDS, f"{name} for {action}", 0.5)

    def end(self, action):
        self.node.cli(*shlex.split(action["command"])[1:])

    def settle(self):
        """After the repair."""
        def is_empty():
            self.node.cli("queue", "retry", "--all", check=False)
            return self.node.queue_empty()
        wait_until(is_empty, SECONDS, lambda: f"an empty queue: {self.node.cli('action', 'list').stdout}", 0.5)
        expect_equal([one for one in self.host.asked if one[1] == SENDER], [], "DSNs")


def a_blocklisted_node_pauses_only_its_address(world):
    world.host.rule = lambda source, *_: LISTED if source == ADDRESSES[1] else None
    action, sent = world.send_until("address_pause", ["big.test"] * 6)
    world.host.wait_for(sent + world.send(["big.test"] * 3))
    expect_equal(action["subject"], f"address {ADDRESSES[1]} at big.test", "the subject")
    expect("spamhaus" in action["evidence"] and "next_trial" in action, f"{action}")
    expect_equal(world.actions("destination_pause", "next_hop_pause", "sender_pause"), [], "wider pauses")
    world.wait_event("action_began", action)
    wait_until(lambda: 'holdfast_automatic_actions{kind="address_pause"} 1' in world.node.http("/metrics")[1],
               SECONDS, "the metric")
    harness.wait_empty([world.node])


def unrecognized_words_are_compared_between_two_nodes(world):
    world.host.rule = lambda source, _, to: "550 5.7.1 Access denied" if source == ADDRESSES[2] else None
    action, sent = world.send_until("address_pause", ["terse.test"] * 6)
    world.host.wait_for(sent)
    expect_equal(action["subject"], f"address {ADDRESSES[2]} at terse.test", "the subject")
    world.end(action)
    world.host.rule = lambda _, __, to: "550 Zugriff verweigert" if to.endswith("@closed.test") else None
    refused = world.send(["closed.test"], "ann@office.test")

    def have_bounced():
        world.send(["open.test"])  # This mail shows that the paths work.
        return all(any(to.encode() in one.content and b"Action: failed" in one.content for one in world.office.taken)
                   for to in refused)
    wait_until(have_bounced, SECONDS, "DSNs", 1)
    harness.wait_empty(world.cluster.nodes)
    for to in refused:
        first, second, *_ = [source for source, asked, _ in world.host.asked if asked == to]
        expect(first != second, f"{to} was not tried from a second node at once")


def a_refusal_in_the_greeting_moves_mail_too(world):
    world.wrong.unwelcome = ADDRESSES[2]
    world.wrong.wait_for(world.send(["greeting.routed.test"]))
    world.wrong.unwelcome = None


def mail_refused_at_two_nodes_pauses_only_its_sender(world):
    world.host.rule = lambda _, sender, to: LISTED if sender == SENDER and to.endswith("@picky.test") else None
    action, sent = world.send_until("sender_pause", ["picky.test"] * 6)
    expect_equal(action["subject"], "sender @shop.test at picky.test", "the subject")
    world.host.wait_for(world.send(["picky.test"], "ann@other.test") + world.send(["free.test"]))
    expect_equal(max(len({source for source, to, _ in world.host.asked if to == one}) for one in sent), 2, "nodes")
    world.end(action)
    world.host.rule = lambda *_: None
    world.settle()
    world.host.wait_for(sent)


def a_domains_own_block_list_spares_the_hosts_other_domains(world):
    world.host.rule = lambda _, __, to: OWN_LIST if "@strict" in to else None
    stream = "X-Holdfast-Stream: pooled\r\n"
    domains = [f"strict{number}.test" for number in range(3)]
    sent = world.send(domains * 5, fields=stream)

    def paused():
        return [one for one in world.actions("address_pause") if ADDRESSES[0] in one["subject"]]
    wait_until(lambda: len(paused()) == 3, SECONDS, lambda: f"a pause for each domain: {paused()}", 0.5)
    world.host.wait_for(world.send(["lenient.test"], fields=stream))
    expect("only for strict0.test" in world.node.cli("pool", "list").stdout, "pool list lacks the pause")
    ends = [datetime.datetime.fromisoformat(one["paused_until"]).timestamp()
            for pool in world.node.cli_json("pool", "list")["pools"] for address in pool["addresses"]
            for one in address["receivers"] if one["pause_is_tested"]]
    expect(min(ends) > time.time() + SECONDS, f"pool list has the time of a trial: {ends}")
    world.end(paused()[0])
    world.host.rule = lambda *_: None
    world.settle()
    expect_equal({source for source, to, _ in world.host.asked if to in sent}, {ADDRESSES[0]}, "sources")


def a_wrong_route_is_reported_and_paused_until_it_is_corrected(world):
    world.wrong.rule = lambda *_: NO_RELAYING
    sent = world.send(["idle.routed.test"])
    wait_until(lambda: any(NO_RELAYING in one["evidence"] for one in world.actions("route_fault")), SECONDS, "a fault")
    action, more = world.send_until("next_hop_pause", [f"d{number}.routed.test" for number in range(8)])
    world.host.wait_for(world.send(["free.test"]))
    world.wait_event("action_began", action)
    del world.options.routes[".routed.test"]
    policy = world.node.directory / "corrected.textproto"
    policy.write_text(harness.policy_text(world.options))
    world.node.cli("policy", "apply", str(policy))
    world.wait_event("action_ended", action)
    world.settle()
    world.host.wait_for(sent + more)


def after_a_crash_a_trial_ends_the_first_pause_and_the_postmaster_is_told(world):
    expect(any("big.test" in one["subject"] for one in world.actions("address_pause")), "the pause has ended early")
    world.cluster.nodes[2].kill()
    wait_until(lambda: any(f"resume big.test --source {ADDRESSES[1]}".encode() in one.content
                           for one in world.office.taken), SECONDS, "mail for the postmaster")
    wait_until(lambda: 3 not in world.cluster.led(world.node) and world.cluster.all_led(world.node), SECONDS, "leaders")
    wait_until(lambda: world.send(["big.test"]) and not any(
        "big.test" in one["subject"] for one in world.actions("address_pause")), SECONDS, "the end of the pause", 0.5)


def main():
    counter = cases.from_arguments(__doc__)
    with contextlib.ExitStack() as stack, counter.story():
        world = World(stack)
        for case in (unrecognized_words_are_compared_between_two_nodes,
                     a_blocklisted_node_pauses_only_its_address, a_refusal_in_the_greeting_moves_mail_too,
                     mail_refused_at_two_nodes_pauses_only_its_sender,
                     a_domains_own_block_list_spares_the_hosts_other_domains,
                     a_wrong_route_is_reported_and_paused_until_it_is_corrected,
                     after_a_crash_a_trial_ends_the_first_pause_and_the_postmaster_is_told):
            counter.run(case.__name__.replace("_", " "), case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
