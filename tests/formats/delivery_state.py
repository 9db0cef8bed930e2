"""The sample RELEASE-delivery: what a node has learned from delivering, and the tokens in the mail that it sent.

It has the counts and a pause of pool addresses, a primary that is down, one that the return guard has paused, a
verified recipient, an unsubscribe link and a return path. make() creates it, and CASES use it. The ports are stored,
so they are fixed. That needs sample.enter_network().
"""

import contextlib
import dataclasses
import email
import pathlib
import re
import shutil
import smtplib
import subprocess
import tempfile
import time

import cases
import credentials
import emails
import harness
import level_3
import released
import sample
import sink
from cases import expect, expect_equal

SECONDS = 60
# Pools do not apply to a next hop on loopback.
RECEIVER, WARMING, BLOCKED = "192.0.2.25", "192.0.2.41", "192.0.2.42"
RECEIVER_PORT = 2525
PRIMARY_PORTS = {"down.test": 2526, "empty.test": 2527}
MAILBOXES = ("anna", "cleo")  # A pause takes the refusal of two.
POOL_FIELDS = ("sent_today", "deferred_today", "allowance_today", "paused_until", "reason")
SENDER = "news@shop.example"
POLICY = f"""
domain_profiles {{ name: "verified" verify: ASK_PRIMARY unverified_per_hour_max: 0 down_after: "2s"
                   probe_interval: "1s" ramp_interval: "1s" }}
shaping {{ block_pause: "1h" }}
pools {{ name: "warming"
         addresses {{ ip: "{WARMING}" ehlo_name: "m1.shop.example" warm_up {{ first_day: 5000 }} }} }}
pools {{ name: "blocked" addresses {{ ip: "{BLOCKED}" ehlo_name: "m2.shop.example" }} }}
streams {{ name: "news" kind: BULK pool: "warming" unsubscribe_url: "https://mail.shop.example"
           return_domain: "bounce.shop.example" }}
streams {{ name: "offers" kind: BULK pool: "blocked" }}
"""
DSN = ("From: postmaster@people.test\r\nContent-Type: multipart/report; report-type=delivery-status; boundary=b\r\n\r\n"
       "--b\r\n\r\nFailed.\r\n--b\r\nContent-Type: message/delivery-status\r\n\r\nReporting-MTA: dns; people.test\r\n"
       "\r\nFinal-Recipient: rfc822; moved@people.test\r\nAction: failed\r\nStatus: 5.1.1\r\n"
       "Diagnostic-Code: smtp; 550 5.1.1 User unknown\r\n\r\n--b--\r\n")


@dataclasses.dataclass
class World:
    node: harness.Node
    receiver: sink.Sink
    files: pathlib.Path
    state: dict  # Sample.level_3
    # From level 4 on, trials reach the paused primary. It must run, or they would begin a new outage.
    empty_primary: sink.Sink | None = None


@contextlib.contextmanager
def _started(state, name=None):
    """A new node, or that of the sample `name`."""
    for address in (RECEIVER, WARMING, BLOCKED):
        subprocess.run(["ip", "address", "replace", f"{address}/32", "dev", "lo"], check=True)
    with credentials.site() as site, sink.Sink(sink.SinkOptions(address=RECEIVER), RECEIVER_PORT) as receiver:
        if name:
            sample.unpack(name, sample.FILES, site.files)
        options = site.options(routes={"*": f"[{RECEIVER}]:{RECEIVER_PORT}"}, policy_file=not name, policy_extra=POLICY,
                               retry_waits=("1h",), expiry="5d")
        with harness.Node(options) as node:
            if name:
                sample.unpack(name, "node1", node.data)
            else:
                node.cli("secret", "key", "create", "--file", str(site.files / credentials.SECRETS_KEY))
            level_3.add_api(node)
            node.start()
            yield World(node, receiver, site.files, state)


def _primary(domain, mailboxes=MAILBOXES):
    primary = sink.Sink(port=PRIMARY_PORTS[domain])
    primary.answer_recipient = lambda _, to: None if to.partition("@")[0] in mailboxes else "550 5.1.1 User unknown"
    return primary


def _send_bulk(node, stream, recipient):
    with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", SECONDS) as client:
        client.sendmail(SENDER, recipient, f"From: {SENDER}\r\nX-Holdfast-Stream: {stream}\r\n\r\nHello\r\n")


def _rcpt(node, recipient):
    with level_3.connect(node) as client:
        client.ehlo()
        client.mail(level_3.SENDER)
        return client.rcpt(recipient)[0]


def _wait_equal(read, wanted):
    cases.wait_until(lambda: read() == wanted, SECONDS, lambda: f"{wanted}, and not {read()}", poll=0.2)


def _pools(node):
    return {address["ip"]: {name: receiver.get(name) for name in POOL_FIELDS}
            for pool in node.cli_json("pool", "list")["pools"] for address in pool["addresses"]
            for receiver in address.get("receivers", [])}


def _outage(node, domain):
    state = node.cli_json("hosted", "show", domain)["state"]
    return [state.get("primary_state"), state.get("down_since")]


def _warnings(world, domain):
    return [email.message_from_bytes(record.content)["Subject"].partition(":")[0]
            for record in world.receiver.records() if record.recipients == (f"{domain}@contacts.test",)]


def _fill_pools(world):
    node = world.node
    for name in ("reader", "moved"):
        _send_bulk(node, "news", f"{name}@people.test")
    # The first attempts may precede the key for tokens.
    cases.wait_until(lambda: node.cli("queue", "retry", "--all") and len(world.receiver.records()) == 2, SECONDS,
                     "both messages arrive", poll=1)
    reader, moved = (emails.arrived_for(world.receiver, f"{name}@people.test")[0] for name in ("reader", "moved"))
    world.state["link"] = re.search(rb"/unsubscribe/[^>]+", reader.content)[0].decode()
    world.state["return_path"] = moved.sender
    world.receiver.refuse("strict.test", f"554 5.7.1 Client host [{BLOCKED}] blocked using zen.spamhaus.org")
    for number in range(8):
        _send_bulk(node, "offers", f"user{number}@strict.test")
    cases.wait_until(lambda: _pools(node).get(BLOCKED, {}).get("paused_until"), SECONDS, lambda: _pools(node), poll=0.2)


def _fill_outage(world, domain):
    """MAILBOXES are verified, and a message for them waits."""
    node, recipients = world.node, [f"{name}@{domain}" for name in MAILBOXES]
    node.cli("hosted", "add", domain, "--primary", f"[127.0.0.1]:{PRIMARY_PORTS[domain]}", "--profile", "verified",
             "--contact", f"{domain}@contacts.test")
    with _primary(domain):
        _wait_equal(lambda: {_rcpt(node, recipient) for recipient in recipients}, {250})
    with level_3.connect(node) as client:
        client.sendmail(level_3.SENDER, recipients, "Subject: waiting\r\n\r\nHello\r\n")
    _wait_equal(lambda: _warnings(world, domain), ["Mail server down"])


def make(release):
    """With the programs that HOLDFAST_BIN names."""
    with _started({}) as world, tempfile.TemporaryDirectory() as name, contextlib.ExitStack() as stack:
        node, folder = world.node, pathlib.Path(name)
        _fill_pools(world)
        _fill_outage(world, "empty.test")
        stack.enter_context(_primary("empty.test", ()))
        _wait_equal(lambda: _warnings(world, "empty.test"), ["Mail server down", "Delivery paused"])
        _fill_outage(world, "down.test")
        _wait_equal(lambda: node.cli_json("queue", "list", "--destination", "contacts.test").get("messages", []), [])
        world.state.update(pools=_pools(node), outages={domain: _outage(node, domain) for domain in PRIMARY_PORTS})
        made = sample.Sample(release, time.time(), 1, [], [], [], released.RELEASES[release].level, level_3=world.state)
        node.kill()
        shutil.copytree(node.data, folder / "node1", ignore=shutil.ignore_patterns(node.socket.name))
        shutil.copytree(world.files, folder / sample.FILES)
        sample.write(f"{release}-delivery", made, folder)


@contextlib.contextmanager
def opened(name, later_seconds):
    old = sample.read(name)
    with sample.clock_at(old.made + later_seconds), \
            _primary("empty.test", ()) if old.level >= 4 else contextlib.nullcontext() as empty, \
            _started(old.level_3, name) as world:
        yield dataclasses.replace(world, empty_primary=empty)


def pool_addresses_keep_their_counts_and_pauses(world):
    node = world.node
    _wait_equal(lambda: _pools(node), world.state["pools"])
    _send_bulk(node, "news", "new@people.test")
    expect_equal(emails.arrived_for(world.receiver, "new@people.test")[0].peer[0], WARMING, "the source address")
    _wait_equal(lambda: int(_pools(node)[WARMING]["sent_today"]), 3)


def primaries_keep_their_state(world):
    node = world.node
    _wait_equal(lambda: {domain: _outage(node, domain) for domain in PRIMARY_PORTS}, world.state["outages"])


def only_the_verified_recipient_is_accepted_during_the_outage(world):
    node = world.node
    _wait_equal(lambda: [_rcpt(node, f"{name}@down.test") for name in ("anna", "ben")], [250, 451])


def the_outages_end_without_a_second_warning(world):
    node = world.node
    notes = "\n".join(node.cli_json("hosted", "show", "empty.test")["notes"])
    running = world.empty_primary
    with _primary("down.test") as down, \
            contextlib.nullcontext(running) if running else _primary("empty.test") as repaired:
        emails.arrived_for(down, "anna@down.test")
        expect_equal(repaired.records(), [], "mail for the paused primary")
        repaired.answer_recipient = down.answer_recipient
        # A trial may end the pause first.
        node.cli(*re.search(r"run: holdfast (.*)", notes)[1].split(), check=not running)
        emails.arrived_for(repaired, "anna@empty.test")
        for domain in PRIMARY_PORTS:
            _wait_equal(lambda: _warnings(world, domain), ["Mail server recovered"])


def the_link_and_the_return_path_stop_further_mail(world):
    node = world.node
    expect("@people.test" not in node.cli("suppression", "export").stdout, "an address is already suppressed")
    level_3.unsubscribe(node, "reader", world.state["link"])
    with level_3.connect(node) as client:
        client.sendmail("", world.state["return_path"], DSN)
    for name in ("reader", "moved"):
        level_3.wait_suppressed(node, name)
        _send_bulk(node, "news", f"{name}@people.test")
        cases.wait_until(lambda: "suppressed" in node.cli("trace", "--to", f"{name}@people.test").stdout, SECONDS,
                         f"the new message for {name} is suppressed", poll=0.2)


CASES = (pool_addresses_keep_their_counts_and_pauses, primaries_keep_their_state,
         only_the_verified_recipient_is_accepted_during_the_outage, the_outages_end_without_a_second_warning,
         the_link_and_the_return_path_stop_further_mail)
