"""Hosted domains whose recipients are verified at the primary, and the replies that a client gets for them."""

import contextlib

import cases
import harness
import talk
from cases import expect

SECONDS = 60
# Clients on loopback are untrusted here.
POLICY = 'postmaster_address: "admin@relay.test"\ntrusted_networks: "192.0.2.0/24"\n'
RATE_LIMITED = "451 4.4.3"


def options(profile="", policy="", probe_interval="1s", **more):
    return harness.NodeOptions(
        policy_extra=f'{POLICY}{policy}\ndomain_profiles {{ name: "asks" verify: ASK_PRIMARY '
                     f'probe_interval: "{probe_interval}" {profile} }}\n', **more)


def host(nodes, domain, primary):
    nodes[0].cli("hosted", "add", "--no-check", domain, "--primary", primary, "--profile", "asks")
    for node in nodes[1:]:
        cases.wait_until(lambda node=node: node.cli("hosted", "show", domain, check=False).returncode == 0, SECONDS,
                         f"{domain} on every node")


@contextlib.contextmanager
def transaction(node):
    with talk.Talk(node.smtp_port, SECONDS) as client:
        client.say("EHLO client.test")
        cases.wait_until(lambda: client.say("MAIL FROM:<sender@back.test>").startswith("250"), SECONDS, "MAIL", 0.3)
        yield client


def rcpt(node, address):
    with transaction(node) as client:
        return client.say(f"RCPT TO:<{address}>")


def expect_reply(node, address, start):
    """The first reply that is not due to the probe rate must begin with `start`."""
    def decided():
        reply = rcpt(node, address)
        return None if reply.startswith(RATE_LIMITED) else reply
    reply = cases.wait_until(decided, SECONDS, lambda: explanation(node, address), 0.3)
    expect(reply.startswith(start), f"{address}: {reply}")


def explanation(node, address):
    return node.cli("recipients", "check", address, check=False).stdout


def state(node, domain="one.test"):
    return node.cli_json("hosted", "show", domain)["state"]


def wait_verified(nodes, count, domain="one.test"):
    for node in nodes:
        cases.wait_until(lambda node=node: int(state(node, domain).get("verified_recipients", 0)) == count, SECONDS,
                         lambda node=node: f"{count} verified addresses: {state(node, domain)}", 0.2)
