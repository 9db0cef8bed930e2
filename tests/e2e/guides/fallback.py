"""Follows "Two providers" of docs/guides/rules.md on three nodes. FIRST_RETRY=5m gives the default timing."""

import base64
import contextlib
import itertools
import json
import os
import re
import shlex
import smtplib
import sys
import time

import cases
import certs
import guide
import harness
import installed
import netns
import scripted_smtp
from cases import Tier, expect, expect_equal

PAGE = harness.ROOT / "docs/guides/rules.md"
NUMBERS = itertools.count()


class Providers:
    def __init__(self, stack):
        self.world = stack.enter_context(installed.Site())
        (self.world.home / "providers").mkdir()
        certificate, key = certs.self_signed(self.world.home / "providers", address=netns.HUB)
        self.world.environment["SSL_CERT_FILE"] = str(certificate)
        self.first, self.second = (stack.enter_context(scripted_smtp.Host(
            netns.HUB, tls=certs.server_context(certificate, key), keywords=("AUTH PLAIN",))) for _ in range(2))
        self.node = self.world.setup("--trust", netns.HUB, postmaster="operator@outside.test")
        self.world.grow()
        for name in ("first", "second"):
            self.node.cli("secret", "set", name, input_text=f"{name}-password")
        route = guide.block(PAGE, "fallback {").replace("[smtp.first.example]:587", self.first.hop)
        self.node.cli("policy", "apply", "-", input_text="\n".join([
            self.node.cli("policy", "show").stdout, route.replace("[smtp.second.example]:587", self.second.hop),
            f'routes {{ destination: "outside.test" next_hop: "[{netns.HUB}]:{self.world.sink.port}" }}',
            f'retry {{ waits: "{os.environ.get("FIRST_RETRY", "3s")}" }} in_doubt {{ wait: "1s" }}']))
        self.wait(lambda: len({node.status()["policy_version"] for node in self.world.nodes}) == 1, "the policy")
        self.wait(lambda: all(one["groups_led"] for one in self.node.cli_json("node", "list")["nodes"]),
                  "all nodes deliver", poll=0.5)

    def wait(self, condition, what, poll=0.1):
        return cases.wait_until(condition, 120, lambda: f"{what}:\n{self.node.log_tail(15)}", poll=poll)

    def wait_explained(self, domain, text):
        self.wait(lambda: all(text in node.cli("explain", domain).stdout for node in self.world.nodes), text)

    def send(self, count=6, name="r", domain="far.example"):
        sent = [f"{name}{next(NUMBERS)}@{domain}" for _ in range(count)]
        for recipient, node in zip(sent, itertools.cycle(self.world.nodes)):
            with smtplib.SMTP(node.address, 25, "client.test", cases.HANG_SECONDS) as client:
                client.sendmail("app@outside.test", [recipient], b"Subject: x\r\n\r\nx\r\n")
        return sent

    def arrive(self, host, sent):
        began = time.monotonic()
        self.wait(lambda: set(sent) <= set(host.delivered()), f"{sent} at {host.hop}")
        return time.monotonic() - began

    def actions(self):
        return [action for node in self.world.nodes for action in node.cli_json("action", "list")["actions"]
                if action["kind"] == "fallback"]

    def expect_return(self, needs_mail=False):
        began = time.monotonic()
        self.first.answers = {}
        self.wait(lambda: self.send(int(needs_mail)) is None or not self.actions(), "the return", poll=0.5)
        self.arrive(self.first, self.send())
        harness.wait_empty(self.world.nodes)
        delivered = self.first.delivered() + self.second.delivered()
        expect_equal(len(delivered), len(set(delivered)), "messages, without duplicates")
        return time.monotonic() - began


def a_refused_recipient_stays_with_the_first(two):
    expect("fallback: " in two.node.cli("route", "test", "example.net").stdout, "the fallback is tested")
    two.first.answers = {"RCPT": lambda session: "550 5.1.1 No such user" if "gone" in session.last["RCPT"] else None}
    two.send(3, "gone")
    two.wait(lambda: sum("app@outside.test" in one.recipients for one in two.world.sink.records()) >= 3, "the bounces")
    two.first.answers = {"RCPT": "554 5.7.1 Relay access denied"}
    denied = two.send(1)
    two.wait(lambda: len(two.first.said(f"RCPT TO:<{denied[0].upper()}")) > 4, "it is retried there")
    two.expect_return()
    expect(not two.second.said("MAIL") and not two.actions(), two.second.heard)


def an_unreachable_provider(two):
    two.first.close()
    seconds = two.arrive(two.second, two.send())
    expect_equal({base64.b64decode(line.split()[2]) for line in two.second.said("AUTH")},
                 {b"\0apikey\0second-password"}, "the fallback's login")
    two.wait(lambda: "fallback_in_use" in two.node.cli("--output", "json", "overview", check=False).stdout, "it shows")
    two.wait(lambda: "action_began" in two.node.cli("events", "--since", "1h", "--types", "action_began").stdout,
             "the announcement")
    two.node.cli(*shlex.split(two.actions()[0]["command"])[1:])
    two.wait(lambda: not two.actions(), "its command ends it")
    two.arrive(two.second, two.send())
    two.first.open()
    return f"fallback after {seconds:.0f} s, back after {two.expect_return():.0f} s"


def a_refusing_provider(two, verb, reply):
    two.first.answers = {verb: reply}
    two.first.close()
    two.first.open()
    seconds = two.arrive(two.second, two.send(9))
    connections = two.first.connections
    two.wait(lambda: two.arrive(two.second, two.send(1)) and two.first.connections > connections, "a test", poll=0.5)
    expect(two.actions(), "a failed test has ended the fallback")
    back = two.expect_return(needs_mail=verb not in ("AUTH", "GREETING"))
    return f"fallback after {seconds:.0f} s, back after {back:.0f} s"


def an_ended_subscription_bounces_nothing(two):
    two.first.answers = {"DOT": "550 5.7.0 Your subscription has ended"}
    two.arrive(two.second, [one for number in range(18) for one in two.send(1, domain=f"far{number}.example")])
    two.expect_return(needs_mail=True)


def an_unanswered_dot_and_paused_mail_wait_for_the_first(two):
    two.first.answers = {"DOT": scripted_smtp.HANG_UP}
    doubtful = two.send(1)
    two.wait(lambda: any("event=outcome_unknown" in node.log_text() for node in two.world.nodes), "it is in doubt")
    two.first.close()
    two.arrive(two.second, two.send())
    two.wait(lambda: any("may have the message already" in node.log_text() for node in two.world.nodes), "it waits")
    two.node.cli("destination", "pause", "--next-hop", two.first.hop, "--for", "1h", "--reason", "test")
    two.wait_explained("far.example", "the pause")
    paused = two.send()
    two.first.answers = {}
    two.first.open()
    two.wait(lambda: not two.actions(), "the return", poll=0.5)
    two.node.cli("destination", "resume", "--next-hop", two.first.hop)
    two.arrive(two.first, doubtful + paused)
    two.expect_return()


def a_dot_that_a_crash_left_unanswered_waits_for_the_first(two):
    held = []
    two.first.answers = {"DOT": lambda session: held.append(session.last["EHLO"]) or scripted_smtp.SILENCE}
    doubtful = two.send(1)
    two.wait(lambda: held, "the dot")
    sender = next(node for node in two.world.nodes if held[0].endswith(node.name))
    sender.kill()
    two.first.close()
    sender.start()
    sender.wait_admin_service()
    two.wait(lambda: any(re.search(rf"to={doubtful[0]}.*may have the message", node.log_text())
                         for node in two.world.nodes), "it waits")
    two.first.answers = {}
    two.first.open()
    two.arrive(two.first, doubtful)
    two.expect_return()


def mail_returns_while_the_fallback_is_down(two):
    two.first.answers = {"MAIL": "550 5.7.1 Sending quota exceeded"}
    two.second.close()
    sent = two.send()
    two.wait(two.actions, "the switch", poll=0.5)
    two.first.answers = {}
    seconds = two.arrive(two.first, sent)
    two.second.open()
    two.expect_return(needs_mail=True)
    return f"delivered after {seconds:.0f} s"


def a_paused_fallback_is_tested_while_the_first_refuses(two):
    two.first.answers = {"DOT": "554 5.7.1 Your account has been suspended"}
    two.second.answers = {"MAIL": "550 5.7.1 The from address does not match a verified Sender Identity"}
    sent = [one for number in range(18) for one in two.send(1, domain=f"far{number % 4}.example")]
    two.wait(lambda: any(one["kind"] == "next_hop_pause" and two.second.hop[-5:] in str(one)
                         for one in two.node.cli_json("action", "list")["actions"]), "the fallback's pause", poll=0.5)
    two.second.answers = {}
    seconds = two.arrive(two.second, sent)
    two.expect_return(needs_mail=True)
    return f"delivered after {seconds:.0f} s"


def an_operator_releases_mail_in_doubt_to_the_fallback(two):
    two.first.answers = {"DOT": scripted_smtp.HANG_UP}
    doubtful = two.send(1)
    two.wait(lambda: any(f"to={doubtful[0]}" in line and "event=deferred" in line
                         for node in two.world.nodes for line in node.log_text().splitlines()), "it is in doubt")
    two.first.close()
    two.wait(lambda: any(re.search(rf"to={doubtful[0]}.*may have the message", node.log_text())
                         for node in two.world.nodes), "it waits")
    [message] = two.node.cli_json("queue", "list")["messages"]
    two.wait(lambda: two.node.cli("queue", "reroute", message["queue_id"], "--via", "far.example", "--yes",
                                  check=False).returncode == 0, "no attempt is under way")
    two.arrive(two.second, doubtful)
    two.first.answers = {}
    two.first.open()
    two.expect_return()


def doctor_tests_the_idle_fallback(two):
    two.second.answers = {"AUTH": "535 5.7.8 Authentication failed"}
    found = [one for one in json.loads(two.node.cli("--output", "json", "doctor", check=False).stdout)["findings"]
             if one["check"] == "outbound"]
    expect_equal({(one["verdict"], "535" in one["text"]) for one in found}, {("ok", False), ("warn", True)}, found)
    said = two.node.cli("route", "test", "example.net", check=False).stderr
    expect("destination through the fallback" in said, said)
    two.second.answers = {}
    two.node.cli("secret", "set", "second", input_text="second-password")


def a_login_refused_at_the_fallback_is_a_problem_only_while_it_is_used(two):
    def is_reported():
        return '"login_refused"' in two.node.cli("--output", "json", "overview", check=False).stdout
    two.second.answers = {"AUTH": "535 5.7.8 Authentication failed"}
    two.second.close()
    two.second.open()
    two.first.close()
    sent = two.send()
    two.wait(is_reported, "the problem")
    two.first.open()
    two.arrive(two.first, sent)
    two.wait(lambda: not two.actions() and not is_reported(), "its end", poll=0.5)
    two.second.answers = {}
    two.node.cli("secret", "set", "second", input_text="second-password")


def a_primary_has_a_second_host(two):
    with scripted_smtp.Host(netns.HUB) as first, scripted_smtp.Host(netns.HUB) as second:
        command = guide.block(PAGE, "hosted add").replace("[mail1.customer.example]", first.hop)
        two.node.cli(*shlex.split(command.replace("[mail2.customer.example]", second.hop))[1:])
        two.wait_explained("customer.example", "hosted domain")
        first.close()
        two.arrive(second, two.send(domain="customer.example"))
        first.open()
        two.wait(lambda: not two.actions(), "the return", poll=0.5)
        two.arrive(first, two.send(domain="customer.example"))


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    with contextlib.ExitStack() as stack:
        two = Providers(stack)
        for case in (a_refused_recipient_stays_with_the_first, an_unreachable_provider,
                     an_unanswered_dot_and_paused_mail_wait_for_the_first, a_primary_has_a_second_host,
                     mail_returns_while_the_fallback_is_down, an_ended_subscription_bounces_nothing,
                     an_operator_releases_mail_in_doubt_to_the_fallback, doctor_tests_the_idle_fallback,
                     a_login_refused_at_the_fallback_is_a_problem_only_while_it_is_used,
                     a_paused_fallback_is_tested_while_the_first_refuses):
            counter.run(case.__name__.replace("_", " "), case, two)
        for verb, reply in (("AUTH", "535 5.7.8 Authentication failed"), ("MAIL", "550 5.7.1 Account suspended"),
                            ("DOT", "550 5.4.5 Daily user sending limit exceeded"), ("DOT", "451 Unclear")):
            counter.run(f"a provider that answers {verb} with {reply}", a_refusing_provider, two, verb, reply)
        counter.run("a provider that is silent", a_refusing_provider, two, "GREETING", scripted_smtp.SILENCE,
                    tier=Tier.SOAK)
        counter.run("a crash after the dot", a_dot_that_a_crash_left_unanswered_waits_for_the_first, two)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
