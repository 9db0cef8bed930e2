"""A few refused messages hold up no other mail, and a refused setting bounces none. Intervals are the default ones."""

import concurrent.futures
import contextlib
import sys
import time

import cases
import emails
import harness
import scripted_smtp
from cases import expect, expect_equal, wait_until

SECONDS = 120


class World:
    def __init__(self, stack, rule):
        self.host = stack.enter_context(scripted_smtp.Host(
            answers={"RCPT": lambda session: rule(scripted_smtp.path_of(session.last["RCPT"]))}))
        self.node = stack.enter_context(harness.Node(harness.NodeOptions(
            routes={"*": self.host.hop}, retry_waits=("5m",), expiry="5d", connections_per_destination_max=1)))
        self.node.start()

    def send(self, recipients, sender="ann@back.test"):
        for recipient in recipients:
            emails.send(self.node.smtp_port, [recipient], b"Subject: hello\r\n\r\n", sender)
        return recipients

    def wait_for(self, recipients):
        wait_until(lambda: set(recipients) <= set(self.host.delivered()), SECONDS, f"delivery to {recipients}")

    def actions(self, kind):
        return [one for one in self.node.cli_json("action", "list").get("actions", []) if one["kind"] == kind]

    def expect_narrowed(self, kind, good):
        """Mail for the recipients `good` arrives, and further refusals do not restore the pause."""
        wait_until(lambda: self.actions(kind), SECONDS, f"a {kind}", 0.5)
        start = time.monotonic()
        self.wait_for(self.send(good[:1], "bob@other.test"))
        seconds = time.monotonic() - start
        self.wait_for(self.send(good[1:2]))
        refusals = self.node.log_text().count("event=deferred")
        wait_until(lambda: self.node.cli("queue", "retry", "--all") and
                   self.node.log_text().count("event=deferred") >= refusals + 15, SECONDS, "more refusals", 1)
        expect_equal(self.actions(kind), [], "pauses")
        self.wait_for(self.send(good[2:]))
        return f"delivered after {seconds:.0f} s"


def personal_block_lists_do_not_hold_up_other_mailboxes(stack):
    reply = "550 5.7.1 Your address is on the personal blacklist of this person"
    world = World(stack, lambda to: reply if to.startswith("cross") else None)
    world.send([f"cross{number % 3}@big.test" for number in range(15)])
    return world.expect_narrowed("destination_pause", [f"kind{number}@big.test" for number in range(3)])


def mistyped_domains_do_not_hold_up_a_smarthost(stack):
    world = World(stack, lambda to: "550 5.7.1 Unable to relay" if "@typo" in to else None)
    world.send([f"user{number}@typo{number % 5}.test" for number in range(15)])
    return world.expect_narrowed("next_hop_pause", [f"user@good{number}.test" for number in range(3)])


def replies_for_one_domain_do_not_hold_up_a_smarthost(stack):
    replies = {"closed.test": "530 5.7.0 Authentication required", "broken.test": "421 4.4.3 Lookup failed"}
    world = World(stack, lambda to: replies.get(to.partition("@")[2]))
    world.send([f"user{number}@{domain}" for domain in replies for number in range(15)])
    wait_until(lambda: world.actions("destination_pause"), SECONDS, "a pause of the domain", 0.5)
    world.wait_for(world.send(["user@good.test"]))
    expect("set login" in str(world.node.status()["warnings"]), world.node.cli("status").stdout)


def a_sender_that_needs_a_login_does_not_hold_up_others(stack):
    world = World(stack, lambda _: None)
    world.host.answers["MAIL"] = lambda session: "530 Anmeldung fehlt" if "ann@" in session.last["MAIL"] else None
    world.send([f"user@d{number}.test" for number in range(60)])
    wait_until(lambda: world.actions("next_hop_pause"), SECONDS, "a pause", 0.5)
    start = time.monotonic()
    world.wait_for(world.send(["user@good.test"], "bob@other.test"))
    return f"delivered after {time.monotonic() - start:.0f} s"


def a_refused_ehlo_name_is_a_configuration_fault(stack):
    reply = "504 5.5.2 <relay>: Helo command rejected: need fully-qualified hostname"
    world = World(stack, lambda *_: reply)
    world.send(["user@big.test"])
    wait_until(lambda: world.actions("route_fault"), SECONDS, "a fault", 0.5)
    expect("set ehlo_name" in str(world.node.status()["warnings"]), world.node.cli("status").stdout)
    expect_equal(world.node.cli_json("explain", "--reply", reply)["outcome_rule"], "own_setting", "the rule")


def with_stack(case):
    with contextlib.ExitStack() as stack:
        return case(stack)


def main():
    counter = cases.from_arguments(__doc__)
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        for case in (personal_block_lists_do_not_hold_up_other_mailboxes, mistyped_domains_do_not_hold_up_a_smarthost,
                     replies_for_one_domain_do_not_hold_up_a_smarthost,
                     a_sender_that_needs_a_login_does_not_hold_up_others, a_refused_ehlo_name_is_a_configuration_fault):
            pool.submit(counter.run, case.__name__.replace("_", " "), with_stack, case)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
