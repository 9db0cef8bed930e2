"""The sample RELEASE-interrupted: one node that was killed with open ACME orders and dead letters in doubt.

The CA had lost the node's first ACME account. Only making the sample needs Pebble: CASES answer in the CA's place.
The ports are stored, so they are fixed. That needs sample.enter_network().
"""

import contextlib
import dataclasses
import hashlib
import json
import pathlib
import shutil
import ssl
import subprocess
import tempfile
import threading
import time

import acme_proxy
import certs
import credentials
import dns_responder
import emails
import harness
import level_3
import level_4_keys
import make_sample
import pebble
import released
import sample
import scripted_smtp
from cases import expect, expect_equal, wait_until
from level_4 import wait_output

SECONDS = 60
CA_PORT = 8444
# The CA has issued the certificate of the first, and has not seen the signing request of the second.
ISSUED, READY = "issued.test", "ready.test"
# During the final dot, an operator removed the message, an operator removed its redelivery, or the node was killed.
REMOVED, REDELIVERED, INTERRUPTED = "user@removed.test", "user@redelivered.test", "user@interrupted.test"
QUESTION = "kept list --failed --removed"
UNAVAILABLE = (500, {}, b"")


@dataclasses.dataclass
class World:
    node: harness.Node
    receiver: scripted_smtp.Host
    ca: acme_proxy.Proxy
    site: credentials.Site
    old: sample.Sample

    @property
    def state(self):
        return self.old.level_4


@contextlib.contextmanager
def _prepared(old, name=None):
    """A new node, or that of the sample `name`. It is not started."""
    with credentials.site() as site, scripted_smtp.Host(port=level_3.SINK_PORT) as receiver:
        options = site.options(routes={"*": receiver.hop}, policy_file=not name, in_doubt_then="IN_DOUBT_BOUNCE",
                               retry_waits=("1h",), expiry="5d")
        options.node_extra += level_4_keys.NODE_FILE
        options.environment["no_proxy"] = "*"
        with harness.Node(options) as node:
            if name:
                sample.unpack(name, sample.FILES, site.files)
                sample.unpack(name, "node1", node.data)
            else:
                node.cli("secret", "key", "create", "--file", str(site.files / credentials.SECRETS_KEY))
                certs.self_signed(site.files)
            with acme_proxy.Proxy(site.files / "cert.pem", site.files / "key.pem", CA_PORT) as ca:
                try:
                    yield World(node, receiver, ca, site, old)
                finally:
                    ca.shutdown()


def _send(node, recipient):
    reply = emails.send(node.smtp_port, [recipient], f"Subject: for {recipient}\r\n\r\n".encode(), "")
    return make_sample.QUEUED_AS.search(reply)[1]


def _during_final_dot(world, start, interrupt):
    """Calls interrupt() with the result of start(), before the receiver replies to the content."""
    arrived, interrupted = threading.Event(), threading.Event()

    def dot(_):
        arrived.set()
        interrupted.wait(SECONDS)
        return scripted_smtp.HANG_UP
    world.receiver.answers = {"DOT": dot}
    started = start()
    expect(arrived.wait(SECONDS), "the final dot")
    interrupt(started)
    interrupted.set()


def _fill_dead_letters(world):
    node = world.node

    def remove(recipient):
        node.cli("queue", "remove", "--recipient", recipient, "--reason", "a sample", "--yes")
    _during_final_dot(world, lambda: _send(node, REMOVED), lambda _: remove(REMOVED))
    world.receiver.answers = {"DOT": "554 5.3.4 Message too big"}
    failed = _send(node, REDELIVERED)
    wait_output(node, f"kept list {failed}", "bounced")
    _during_final_dot(world, lambda: node.cli("redeliver", failed), lambda _: remove(REDELIVERED))
    _during_final_dot(world, lambda: _send(node, INTERRUPTED), lambda _: node.kill())
    node.start()
    wait_output(node, f"kept list --failed --recipient {INTERRUPTED}", "bounced")


def _public_key(request):
    return subprocess.run(["openssl", "req", "-inform", "DER", "-noout", "-pubkey"], capture_output=True, check=True,
                          input=acme_proxy.decode(request["csr"])).stdout.decode()


def _signing_requests(ca, name):
    return [(path, payload) for path, _, payload in ca.posts
            if "csr" in (payload or {}) and name.encode() in acme_proxy.decode(payload["csr"])]


def _fill_acme(world):
    node, site, ca, state = world.node, world.site, world.ca, world.state
    for name in (ISSUED, READY):
        site.zone[name] = dns_responder.Answer(((dns_responder.A, "127.0.0.1"),))

    def start_pebble(name):
        return pebble.Pebble(site.folder / name, level_4_keys.CHALLENGE_PORT, f"127.0.0.1:{site.dns_port}")

    def withhold_chain(path, answer):
        if "/certZ/" not in path or answer[0] != 200:
            return answer
        state["chain"] = answer[2].decode()
        return UNAVAILABLE

    with start_pebble("first") as first:
        ca.forward_to(first)
        node.cli("acme", "enable", "--accept-terms", "--acme-directory", ca.directory, "--acme-authority",
                 str(ca.authority), "--shared-only", "--shared-name", ISSUED, "--wait", f"{SECONDS}s")
    state["lost_thumbprint"] = level_4_keys.thumbprint()
    with start_pebble("second") as second:
        ca.forward_to(second)
        ca.rewrite = withhold_chain
        node.cli("acme", "renew", ISSUED, "--new-key")
        wait_until(lambda: "chain" in state, SECONDS, lambda: node.log_tail())
        ca.fault = lambda path: "finalize" in path and UNAVAILABLE
        node.cli("acme", "enable", "--shared-name", READY)
        _, request = wait_until(lambda: _signing_requests(ca, READY), SECONDS, lambda: node.log_tail())[0]
        wait_until(lambda: set(level_4_keys.acme_states(node).values()) == {"FAILED"}, SECONDS, "both failures")
    # Pebble's paths of an order and of its finalization end alike.
    orders = {name: "/my-order/" + _signing_requests(ca, name)[-1][0].rpartition("/")[2] for name in (ISSUED, READY)}
    state.update(thumbprint=level_4_keys.thumbprint(), orders=orders, public_key=_public_key(request))
    expect(state["thumbprint"] != state["lost_thumbprint"], "the account was not replaced")


def make(release):
    """With the programs that HOLDFAST_BIN names."""
    made = sample.Sample(release, 0, 1, [], [], [], released.RELEASES[release].level)
    with _prepared(made) as world, tempfile.TemporaryDirectory() as name:
        node, folder = world.node, pathlib.Path(name)
        node.start()
        _fill_dead_letters(world)
        _fill_acme(world)
        made.answers = {QUESTION: make_sample.lasting(node.cli_json(*QUESTION.split()))}
        node.kill()
        made.made = time.time()
        shutil.copytree(node.data, folder / "node1", ignore=shutil.ignore_patterns(node.socket.name))
        shutil.copytree(world.site.files, folder / sample.FILES)
        sample.write(f"{release}-interrupted", made, folder)


def _answer_as_ca(world, path):
    url, orders = world.ca.url, world.state["orders"]
    documents = {"/dir": {name: f"{url}/{name}" for name in ("newNonce", "newAccount", "newOrder")},
                 orders[ISSUED]: {"status": "valid", "certificate": f"{url}/chain"},
                 orders[READY]: {"status": "ready", "finalize": f"{url}/finalize"},
                 "/finalize": {"status": "processing"}}
    body = world.state["chain"] if path == "/chain" else json.dumps(documents.get(path, {}))
    return 200, {"Replay-Nonce": "bm9uY2Vz", "Location": f"{url}/account"}, body.encode()


@contextlib.contextmanager
def opened(name, later_seconds):
    old = sample.read(name)
    # After the backoff of a second failure.
    with sample.clock_at(old.made + later_seconds + 30), _prepared(old, name) as world:
        world.ca.fault = lambda path: _answer_as_ca(world, path)
        world.node.start()
        yield world


def the_replaced_acme_account_is_used(world):
    path, header, payload = wait_until(lambda: world.ca.posts, SECONDS, "a request to the CA")[0]
    expect_equal((path, payload), ("/newAccount", {"onlyReturnExisting": True}), "the first request")
    expect_equal((acme_proxy.thumbprint(header["jwk"]), level_4_keys.thumbprint()), (world.state["thumbprint"],) * 2,
                 "the keys of the request and of the answer to a challenge")


def open_orders_continue_with_their_keys(world):
    leaf = "".join(world.state["chain"].partition("-----END CERTIFICATE-----")[:2])
    digest = hashlib.sha256(ssl.PEM_cert_to_DER_cert(leaf)).hexdigest()
    wait_until(lambda: level_4_keys.presented(world.node, ISSUED) == digest, SECONDS, world.node.log_tail, poll=0.2)
    _, request = wait_until(lambda: _signing_requests(world.ca, READY), SECONDS, "the signing request")[0]
    expect_equal(_public_key(request), world.state["public_key"], "the key of the signing request")
    expect("/newOrder" not in [path for path, _, _ in world.ca.posts], "an order was placed again")


def dead_letters_in_doubt_are_redelivered_only_on_request(world):
    node = world.node
    sample.expect_answers(node, world.old.answers)
    result = node.cli_json("redeliver", "--failed", "--removed", "--dry-run")
    expect_equal((int(result["recipients"]), int(result["skipped"]["in_doubt"])), (1, 2), "selected, and in doubt")
    node.cli("redeliver", "--failed", "--removed", "--include", "in-doubt")
    wait_until(lambda: sorted(world.receiver.delivered()) == sorted((REMOVED, REDELIVERED, INTERRUPTED)), SECONDS,
               lambda: f"each message once: {world.receiver.delivered()}")


CASES = (the_replaced_acme_account_is_used, open_orders_continue_with_their_keys,
         dead_letters_in_doubt_are_redelivered_only_on_request)
