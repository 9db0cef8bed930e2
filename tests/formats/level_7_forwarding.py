"""Forwarding in the sample RELEASE-level7: a domain without a primary, SRS addresses, and forwarded mail."""

import base64
import hmac

import level_3
import scripted_smtp
from cases import expect, expect_equal
from level_4 import wait_output

SRS_DOMAIN, DOMAIN, FULL_DOMAIN = "srs.test", "club.seven.test", "full.seven.test"
FIRST_SECRET, SECOND_SECRET, POSTSRSD_SECRET = (f"the {which} of a sample" for which in ("first", "second", "third"))
QUOTA_BYTES = 5000
POLICY = f"""
forwarding {{ domain: "{SRS_DOMAIN}" secret: "srs" imported_secrets: "postsrsd" }}
domain_profiles {{ name: "forwards" forward: true queue_bytes_max: {QUOTA_BYTES} own_postmaster: true }}
mail_name: "{DOMAIN}"
"""
# The local part of each alias, and the host of its target.
ALIASES = {"before": "good", "after": "good", "new": "good", "postmaster": "good", "looped": "good", "dead": "unknown",
           "waiting": "later"}
FULL, FULL_TARGET = f"large@{FULL_DOMAIN}", "large@a.later.seven.test"


def _alias(name):
    return f"{name}@{DOMAIN}"


def _target(name):
    return f"{name}@a.{ALIASES[name]}.seven.test"


def _sender_at(world, host, recipient):
    return scripted_smtp.path_of(world.taken(host, recipient).mail)


def _forward(world, name):
    """From an author of that name. Returns the SRS address."""
    world.receive(_alias(name), f"{name}@author.good.seven.test")
    return _sender_at(world, "good", _target(name))


def _signed(address, secret, characters):
    """An SRS0 address with the hash of another secret."""
    _, _, *fields = address.rpartition("@")[0].split("=")
    mac = base64.b64encode(hmac.digest(secret.encode(), "".join(fields).lower().encode(), "sha1")).decode()
    return f"SRS0={mac[:characters]}={'='.join(fields)}@{SRS_DOMAIN}"


def _accepted(world, queue_id):
    return world.node.cli_json("trace", queue_id)["messages"][0]["events"][0]


def prepare(world):
    """What POLICY names."""
    world.node.cli("secret", "set", "srs", input_text=FIRST_SECRET)
    world.node.cli("secret", "set", "postsrsd", input_text=POSTSRSD_SECRET)


def fill(world):
    node, state = world.node, world.state
    for domain in (DOMAIN, FULL_DOMAIN):
        node.cli("hosted", "add", domain, "--primary", "none", "--profile", "forwards", "--no-check", "--force")
    node.cli("recipients", "import", "-", "--aliases",
             input_text="".join(f"{_alias(name)} {_target(name)}\n" for name in ALIASES) + f"{FULL} {FULL_TARGET}\n")
    state["srs"] = {"before": _forward(world, "before")}
    node.cli("secret", "set", "srs", input_text=SECOND_SECRET)
    state["srs"]["after"] = _forward(world, "after")
    state["srs"]["looped"] = _forward(world, "looped")
    state["looped_content"] = world.taken("good", _target("looped")).content.decode()
    # Spam causes no DSN.
    answers = world.hosts["unknown"].answers
    usual, answers["RCPT"] = answers["RCPT"], "554 5.7.1 Message rejected as spam"
    state["dead_letter"] = world.receive(_alias("dead"))
    wait_output(node, "kept list --unreported", state["dead_letter"])
    answers["RCPT"] = usual
    state["forwarded"] = world.receive(_alias("waiting"))
    for queue_id in (state["forwarded"], world.receive(FULL, body_bytes=2 * QUOTA_BYTES)):
        wait_output(node, f"queue show {queue_id}", "451")
    wait_output(node, f"trace {state['forwarded']}", "SRS sender")
    state["srs"]["waiting"] = _accepted(world, state["forwarded"])["srs_sender"]
    world.wait_rcpt(FULL, "452 4.2.2")


def bounces_return_under_each_srs_secret(world):
    addresses = world.state["srs"]
    expect_equal([addresses["before"], addresses["after"]],
                 [_signed(addresses["before"], FIRST_SECRET, 8), _signed(addresses["after"], SECOND_SECRET, 8)],
                 "the sample's addresses")
    for name in ("before", "after"):
        world.receive(addresses[name], sender="")
        expect_equal(_sender_at(world, "good", f"{name}@author.good.seven.test"), "", "the sender of a bounce")
    world.expect_rcpt(_signed(addresses["after"], POSTSRSD_SECRET, 4), "250", sender="")
    world.expect_rcpt(_signed(addresses["after"], "another secret", 8), "550 5.1.1", sender="")


def the_domain_without_a_primary_forwards(world):
    expect_equal(world.node.cli_json("hosted", "show", DOMAIN)["state"]["primary_state"], "none", "the primary")
    world.expect_rcpt(_alias("nobody"), "550 5.1.1")
    for name in ("new", "postmaster"):
        address = _forward(world, name)
        # From level 8 on, the hash is in base64url.
        expect_equal(address.translate(str.maketrans("-_", "+/")), _signed(address, SECOND_SECRET, 8), "the sender")


def old_mail_that_returns_is_a_loop(world):
    with level_3.connect(world.node) as client:
        client.ehlo()
        client.mail(world.state["srs"]["looped"])
        client.rcpt(_alias("looped"))
        code, text = client.data(world.state["looped_content"])
    expect(code == 554 and text.startswith(b"5.4.6"), f"{code} {text}")


def forwarded_mail_is_traced_and_counts_for_the_quota(world):
    queue_id = world.state["forwarded"]
    [recipient] = world.node.cli_json("queue", "show", queue_id)["recipients"]
    expect_equal(recipient["forwarded_for"], _alias("waiting"), "the alias")
    expect_equal(_accepted(world, queue_id)["forwarded_to"], [_target("waiting")], "the targets in `trace`")
    world.wait_rcpt(FULL, "452 4.2.2")


def waiting_mail_has_its_srs_sender_and_frees_the_quota(world):
    """After level_7.waiting_mail_is_delivered()."""
    sender = _sender_at(world, "later", _target("waiting"))
    expect_equal([sender, _accepted(world, world.state["forwarded"])["srs_sender"]],
                 2 * [world.state["srs"]["waiting"]], "the sender at the target, and in `trace`")
    world.taken("later", FULL_TARGET)
    world.wait_rcpt(FULL, "250")


def the_dead_letter_is_forwarded_again(world):
    del world.hosts["unknown"].answers["RCPT"]
    world.node.cli("redeliver", "--unreported", "--include", "spam,never-known")
    sender = _sender_at(world, "unknown", _target("dead"))
    expect(sender.endswith(f"=author.good.seven.test=joe@{SRS_DOMAIN}"), sender)
