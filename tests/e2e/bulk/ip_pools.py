"""docs/guides/ip-pools.md on three nodes in network namespaces. Postfix logs address and EHLO name of each message, and
an aiosmtpd server throttles and blocks single addresses. Mail that it defers waits an hour, unless it is greylisted.

  ops/dev run tests/e2e/bulk/ip_pools.py [--only NAME]
"""

import asyncio
import collections
import contextlib
import itertools
import re
import smtplib
import subprocess
import sys
import threading
import time

from aiosmtpd.controller import Controller

import bulk_world
import cases
import cluster
import dns_responder
import guide as guide_module
import harness
import installed
import netns
import postfix as postfix_module
import sink as sink_module
from cases import expect, expect_equal

PATIENCE = 120
RATE = 1  # The full rate of an address that was hardly used, in messages per second.
POLICY_FILE = "/etc/holdfast/policy.textproto"
FIRST, SECOND, WARMING, SOLO = "192.0.2.41", "192.0.2.42", "192.0.2.43", "192.0.2.44"
NAMES = {FIRST: "m1.shop.example", SECOND: "m2.shop.example", WARMING: "m3.shop.example"}
# Each is a receiver of its own, on a port of the strict server.
STRICT = {"throttle.test": 2501, "block.test": 2502, "grey.test": 2503, "slow.test": 2504, "own.test": 2505}
POLICY = "\n".join([
    *(f'routes {{ destination: "{domain}" next_hop: "[{netns.HUB}]:{port}" }}' for domain, port in STRICT.items()),
    'retry { waits: "1h" } in_doubt { wait: "1s" }',
    'shaping { block_pause: "1h" }',
    'destinations { destination: "people.test" retry { waits: "1s" } }',
    'destinations { destination: "grey.test" retry { waits: "1s" } }',
    'destinations { destination: "slow.test" retry { waits: "1s" } }',
    f'pools {{ name: "solo" addresses {{ ip: "{SOLO}" ehlo_name: "solo.shop.example" }} }}',
    'streams { name: "receipts" kind: TRANSACTIONAL pool: "solo" }', ""])
POSTFIX = """mynetworks = 192.0.2.0/24 10.231.0.0/24
smtpd_peername_lookup = no
smtpd_data_restrictions = check_client_access static:{{INFO seen}}
smtpd_tls_security_level = encrypt
smtpd_tls_cert_file = {0}
smtpd_tls_key_file = {1}
"""
SEEN = re.compile(r"DATA from unknown\[(\S+)\]: seen; from=<\S*> to=<(\S+)> proto=ESMTP helo=<(\S+)>")
BLOCKED = "554 5.7.1 Service unavailable; Client host [{}] blocked using zen.spamhaus.org"


class StrictServer:
    """aiosmtpd's hooks. `rule(address, recipient)` gives the reply to RCPT, or None to accept."""

    def __init__(self):
        self.rule = lambda address, recipient: None
        self.asked = []  # (address, recipient)
        self.taken = []
        self.may_answer = threading.Event()
        self.may_answer.set()

    async def handle_RCPT(self, _server, session, envelope, recipient, _options):
        self.asked.append((session.peer[0], recipient))
        refusal = self.rule(session.peer[0], recipient)
        if not refusal:
            envelope.rcpt_tos.append(recipient)
        return refusal or "250 2.1.5 ok"

    async def handle_DATA(self, _server, session, envelope):
        self.taken.extend((session.peer[0], recipient) for recipient in envelope.rcpt_tos)
        released = await asyncio.to_thread(self.may_answer.wait, PATIENCE)
        return "250 2.0.0 taken" if released else "451 4.3.0 the test did not release the reply"


class World:
    def __init__(self, site, postfix, sink, strict):
        self.cluster, self.postfix, self.sink, self.strict = site.cluster, postfix, sink, strict
        self.numbers = itertools.count()
        self.nodes = dict(enumerate(site.nodes, 1))
        self.node = self.nodes[1]
        self.began = time.monotonic()

    def address(self, verb, address, number):
        self.nodes[number].run("ip", "address", verb, f"{address}/32", "dev", "eth0")

    def send(self, count, domain="people.test", stream="news", number=1, body=b"Hello\r\n"):
        recipients = [f"r{next(self.numbers)}@{domain}" for _ in range(count)]
        node = self.nodes[number]
        field = f"X-Holdfast-Stream: {stream}\r\n" if stream else ""
        with smtplib.SMTP(node.options.address, node.smtp_port, "client.test", PATIENCE) as client:
            for recipient in recipients:
                client.sendmail(bulk_world.SENDER, [recipient], f"{field}Subject: x\r\n\r\n".encode() + body)
        return recipients

    def wait(self, condition, what):
        cases.wait_until(condition, PATIENCE, lambda: f"{what}:\n{self.node.cli('pool', 'list').stdout}"
                                                      f"{self.node.log_tail(15)}", poll=0.1)

    def at_postfix(self, recipients):
        """Waits for the messages, and counts them by (address, EHLO name) in Postfix's log."""
        def logged():
            return {to: (address, name) for address, to, name in SEEN.findall(self.postfix.log_text())}
        self.wait(lambda: set(recipients) <= {one.recipients[0] for one in self.sink.records()} & set(logged()),
                  "Postfix has passed on all mail")
        found = logged()
        return collections.Counter(found[recipient] for recipient in recipients)

    def at_strict(self, recipients):
        """Waits for the messages, and returns the addresses from which they came."""
        self.wait(lambda: set(recipients) <= {to for _, to in self.strict.taken}, "the strict server has all mail")
        return {address for address, to in self.strict.taken if to in recipients}

    def state(self, address, number=1):
        pools = self.nodes[number].cli_json("pool", "list")["pools"]
        return next((one for pool in pools for one in pool.get("addresses", []) if one["ip"] == address), {})

    def receiver(self, address, name, number=1):
        return next((one for one in self.state(address, number).get("receivers", []) if one["receiver"] == name), {})

    def wait_held(self, address, *holders):
        for number, node in self.nodes.items():
            if node in self.cluster.running():
                self.wait(lambda: tuple(map(int, self.state(address, number).get("node_ids", []))) == holders,
                          f"node {number} sees {address} on {holders}")

    def restart(self, number):
        self.nodes[number].start()
        self.nodes[number].wait_admin_service()

    def hold_leaders(self):
        """The cases with faults need to know which node delivers."""
        steady = self.cluster.options = cluster.with_steady_leaders(harness.NodeOptions())
        timers = "".join(f'{name}: "{value}" ' for name, value in steady.timers.items())
        for node in self.nodes.values():
            node.terminate()
            with node.config.open("a") as file:
                file.write(f'{steady.overload}timing {{ {timers}drain_deadline: "60s" }}\n')
        self.cluster.start()


def the_guide_sends_from_the_pool(world):
    guide = guide_module.read(harness.ROOT / "docs/guides/ip-pools.md")
    with (world.node.etc / "policy.textproto").open("a") as file:
        file.write(POLICY + guide.files[""][POLICY_FILE])
    for block in guide.commands:
        world.node.run("sh", "-ec", block)
    policy = world.node.cli("policy", "show").stdout
    for host in (".yahoodns.net", ".orange.fr", ".gmx.net", ".web.de", ".mimecast.com"):
        expect(f'"{host}"' in policy, f"the policy has limits for {host}")
    for number, address in enumerate(NAMES, 1):
        world.wait_held(address, number)
    seen = world.at_postfix([to for number in (1, 2, 3) for to in world.send(20, number=number)])
    world.wait(lambda: len(seen) >= len(NAMES) or seen.update(world.at_postfix(world.send(5))), "all are used")
    expect_equal(set(seen), set(NAMES.items()), "addresses and EHLO names")
    world.wait(lambda: sum(int(world.state(address).get("sent_today", 0)) for address in NAMES) >= 60, "60 are counted")
    expect_equal(int(world.receiver(WARMING, "mx.people.test")["allowance_today"]), 200, "the allowance")
    check = " ".join(world.node.cli("domain", "check", bulk_world.DOMAIN, check=False).stdout.split())
    for text in (f"pool marketing: {FIRST} has no PTR record", f"does not authorize the pool addresses {FIRST}"):
        expect(text in check, check)
    return ", ".join(f"{count} from {address} as {name}" for (address, name), count in sorted(seen.items()))


def large_mail_passes_the_tunnel_and_other_mail_does_not(world):
    world.wait_held(SOLO, 3)
    body = b"".join(b".%078d\r\n" % line for line in range(20_000))
    sent = world.send(1, stream="receipts", body=body)
    expect_equal(world.at_postfix(sent), {(SOLO, "solo.shop.example"): 1}, "the source")
    expect(next(one for one in world.sink.records() if sent[0] in one.recipients).content.endswith(body), "the content")
    expect_equal(world.at_postfix(world.send(5, stream="")), {("10.231.0.1", world.node.name): 5}, "mail in no stream")


def a_throttled_address_is_halved_and_gives_way(world):
    world.strict.rule = lambda address, _: "451 4.7.28 Rate limit exceeded, slow down" if address == FIRST else None
    name = f"{netns.HUB}:{STRICT['throttle.test']}"

    def throttled():
        expect(FIRST not in world.at_strict(world.send(15, "throttle.test")), "all came from other addresses")
        return 0 < world.receiver(FIRST, name, 2).get("rate_percent", 100) <= 50
    world.wait(throttled, "node 2 knows the level")
    expect_equal(world.receiver(SECOND, name).get("rate_percent", 100), 100, "the other address")
    world.strict.rule = lambda *_: None
    start, before = time.monotonic(), len(world.strict.taken)
    world.at_strict(world.send(30, "throttle.test", number=2))
    sent = sum(address == FIRST for address, _ in world.strict.taken[before:])
    expect(sent <= 4 + (time.monotonic() - start) * RATE / 2, f"{sent} messages from the throttled address")


def a_blocked_address_is_paused_and_nothing_bounces(world):
    world.strict.rule = lambda address, _: BLOCKED.format(address) if address == SECOND else None
    name = f"{netns.HUB}:{STRICT['block.test']}"

    def paused():
        expect(SECOND not in world.at_strict(world.send(20, "block.test")), "all came from other addresses")
        return "paused_until" in world.receiver(SECOND, name, 3)
    world.wait(paused, "node 3 knows the pause")
    before = len(world.strict.asked)
    world.at_strict(world.send(10, "block.test", number=3))
    expect(SECOND not in dict(world.strict.asked[before:]), "the paused address is not tried")
    expect("spamhaus" in world.node.cli("pool", "list").stdout, "pool list has the reply")


def greylisted_mail_keeps_its_address(world):
    def tries(recipient):
        return [address for address, to in world.strict.asked if to == recipient]
    world.strict.rule = lambda _, to: "450 4.2.0 Greylisted, try again later" if len(tries(to)) < 3 else None
    world.at_strict(world.send(10, "grey.test"))  # Uses up the warm-up allowance.
    sent = world.send(10, "grey.test")
    world.at_strict(sent)
    moved = [tries(to) for to in sent if tries(to)[0] != WARMING and len(set(tries(to))) > 1]
    expect_equal(moved, [], "retries from another address")


def without_a_pool_the_other_nodes_take_over(world):
    world.strict.rule = lambda address, _: BLOCKED.format(address) if address == "10.231.0.1" else None
    sources = world.at_strict(world.send(10, "own.test", "bulk"))
    expect(sources <= {"10.231.0.2", "10.231.0.3"}, f"sources: {sources}")


def hold_a_dot(world):
    """Returns the recipient of a message whose dot has gone from node 1 through node 3, and has no reply yet."""
    world.wait_held(SOLO, 3)
    world.strict.rule = lambda *_: None
    world.strict.may_answer.clear()
    sent = world.send(1, "slow.test", "receipts")
    world.at_strict(sent)
    return sent[0]


def a_holder_that_stops_finishes_its_tunnels(world):
    recipient = hold_a_dot(world)
    holder = world.nodes[3]
    holder.process.terminate()
    with contextlib.suppress(subprocess.TimeoutExpired):
        holder.process.wait(3)
    expect(holder.process.poll() is None, "node 3 waits for the reply")
    world.strict.may_answer.set()
    holder.wait(PATIENCE)
    world.wait(world.node.queue_empty, "the message is delivered")
    expect_equal([to for _, to in world.strict.taken].count(recipient), 1, "copies")
    world.restart(3)


def a_tunnel_lost_after_the_dot_is_in_doubt_and_an_empty_pool_waits(world):
    since = len(world.node.log_text())
    recipient = hold_a_dot(world)
    world.nodes[3].kill()
    world.strict.may_answer.set()
    world.wait(lambda: re.search(r"event=attempt .*in doubt", world.node.log_text()[since:]), "it is in doubt")
    expect(re.search(r"event=outcome_unknown .*, in doubt", world.node.log_text()[since:], re.DOTALL),
           "the node logs that before the outcome is committed")
    world.wait(lambda: "holdfast_pools_without_address 1" in str(world.node.http("/metrics")[1]), "the gauge")
    waiting = world.send(1, stream="receipts")
    accepted = re.compile(rf"event=accepted .*?queue_id=(\w+).*{waiting[0]}")
    queue_id = cases.wait_until(lambda: accepted.findall(world.node.log_text()), PATIENCE, "its log line")[0]
    world.wait(lambda: "no node holds an address of pool solo" in " ".join(
        world.node.cli("queue", "why", queue_id).stdout.split()), "queue why")
    expect(not re.search(rf"event=attempt .*{queue_id}", world.node.log_text()), "it waits without attempts")
    world.node.cli("policy", "apply", "-", input_text=world.node.cli("policy", "show").stdout.replace(
        'pools { name: "solo"', 'pools { name: "solo" fallback_pool: "marketing"'))
    expect(set(world.at_postfix(waiting)) <= set(NAMES.items()), "the fallback pool sends it")
    world.wait(lambda: [to for _, to in world.strict.taken].count(recipient) == 2, "the message in doubt is repeated")
    world.restart(3)


def a_dead_nodes_address_is_dropped_and_can_move(world):
    sent = world.send(15) + world.send(15, number=2)
    world.nodes[2].kill()
    world.wait_held(SECOND)
    world.at_postfix(sent)
    expect(SECOND not in dict(world.at_postfix(world.send(10)).keys()), "the others continue")
    world.address("del", SECOND, 2)
    world.address("add", SECOND, 3)
    subprocess.run(["ip", "neighbour", "flush", "all"], check=True)
    world.wait_held(SECOND, 3)
    world.wait(lambda: (SECOND, NAMES[SECOND]) in world.at_postfix(world.send(10)), "the address is used on node 3")
    world.address("add", SECOND, 1)
    world.wait_held(SECOND, 1, 3)
    expect("nodes 1 and 3 both have it" in world.node.cli("pool", "list").stdout, "pool list names the conflict")
    expect(SECOND not in dict(world.at_postfix(world.send(10)).keys()), "an address on two nodes is not used")


def the_warm_up_held_across_restarts(world):
    sent = sum(address == WARMING for address, _, _ in SEEN.findall(world.postfix.log_text()))
    # An hour's part of 200 at once, one more on each other node, and six times the even pace.
    most = 200 / 24 + 3 + (time.monotonic() - world.began) * 6 * 200 / 86400
    expect(0 < sent <= most, f"{sent} messages from the new address, at most {most:.0f} may be")
    # The announcement of the pause, a minute after it began, has the null sender too.
    expect_equal([one.recipients for one in world.sink.records() if b"delivery-status" in one.content], [], "bounces")
    return f"{sent} of {len(world.sink.records())} messages"


def start(stack):
    site = stack.enter_context(installed.Site())
    subprocess.run(["ip", "route", "add", "192.0.2.0/24", "dev", "hub"], check=True)
    sink = stack.enter_context(sink_module.Sink())
    postfix = stack.enter_context(postfix_module.Postfix(sink.port, POSTFIX.format(site.certificate, site.key),
                                                         f"{netns.HUB}:25 inet n - n - - smtpd\n"))
    strict = StrictServer()
    for port in STRICT.values():
        server = Controller(strict, hostname=netns.HUB, port=port, server_hostname="strict.test", ready_timeout=60)
        server.start()
        stack.callback(server.stop)
    mx = dns_responder.Answer(records=((dns_responder.MX, "10 mx.people.test"),))
    site.zone.update({"people.test": mx, bulk_world.DOMAIN: mx,
                      "mx.people.test": dns_responder.Answer(records=((dns_responder.A, netns.HUB),))})
    site.setup("--trust", netns.HUB, postmaster="postmaster@people.test")
    site.grow()
    for node in site.nodes:  # A node takes its own source address from that route.
        node.run("ip", "route", "add", "default", "via", netns.HUB)
    world = World(site, postfix, sink, strict)
    for number, address in (*enumerate(NAMES, 1), (3, SOLO)):
        world.address("add", address, number)
    return world


def main():
    counter = cases.from_arguments(__doc__)
    expect(not (why := postfix_module.available()), f"this test needs Postfix: {why}")
    netns.require()
    with contextlib.ExitStack() as stack:
        world = start(stack)
        counter.run("the guide sends from the pool", the_guide_sends_from_the_pool, world)
        world.hold_leaders()
        for case in (large_mail_passes_the_tunnel_and_other_mail_does_not,
                     a_throttled_address_is_halved_and_gives_way, a_blocked_address_is_paused_and_nothing_bounces,
                     greylisted_mail_keeps_its_address, without_a_pool_the_other_nodes_take_over,
                     a_holder_that_stops_finishes_its_tunnels,
                     a_tunnel_lost_after_the_dot_is_in_doubt_and_an_empty_pool_waits,
                     a_dead_nodes_address_is_dropped_and_can_move, the_warm_up_held_across_restarts):
            counter.run(case.__name__.replace("_", " "), case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
