"""The sample RELEASE-level7: three nodes with the state of feature level 7. make() creates it, and CASES use it.

This file has the checks of incoming mail. level_7_forwarding.py, level_7_users.py and level_7_bulk.py add their
subjects, and level_7_world.py has the servers. wire_sample.py records fill() too.
"""

import contextlib
import dataclasses
import pathlib
import shutil
import tempfile
import time

import credentials
import level_3
import level_5
import level_7_bulk as bulk
import level_7_forwarding as forwarding
import level_7_users as users
import released
import sample
import side_files
import statements
import verify_world
from cases import expect, expect_equal, wait_until
from level_7_world import HOP, POLICY_SERVER_PORT, ROUTES, SECONDS, surrounded

PARENT, RELAYED = "parent.seven.test", "relayed.good.seven.test"
CONFIRMED, PARTNER = f"ann@eu.{PARENT}", "partner@author.good.seven.test"
POLICY = ROUTES + forwarding.POLICY + users.POLICY + bulk.POLICY + f"""
domain_profiles {{ name: "wide" verify: ASK_PRIMARY include_subdomains: true }}
relay_domains {{ domain: "{RELAYED}" recipients: "rita" recipients: "grey" defer_unknown_recipients: true }}
inbound {{ defer_unknown_domains: true }}
policy_servers {{ name: "greylist" address: "127.0.0.1:{POLICY_SERVER_PORT}" for: UNTRUSTED when_down: ACCEPT
                 timeout: "20s" group: "lists" context: "a sample" }}
inbound_checks {{ name: "partner" senders: "{PARTNER}" action: ALLOW skip_verification: true
                 skip_policy_servers: "greylist" }}
"""


@contextlib.contextmanager
def _prepared(state, name=None):
    """New nodes, or those of the sample `name`. They are not started."""
    with credentials.site() as site:
        options = site.options(policy_file=not name, retry_waits=("1h",), expiry="5d")
        with level_5.FixedCluster(3, options, sample.CLUSTER_ID) as cluster, surrounded(cluster, site, state) as world:
            level_3.add_api(world.node)
            if name:
                sample.unpack(name, sample.FILES, site.files)
                for number, node in enumerate(cluster.nodes, 1):
                    sample.unpack(name, f"node{number}", node.data)
            else:
                world.node.cli("secret", "key", "create", "--file", str(site.files / credentials.SECRETS_KEY))
            yield world


def _fill_hosted(world):
    node = world.node
    world.hosts["primary"].answers["RCPT"] = (
        lambda session: None if CONFIRMED in session.last["RCPT"] else "550 5.1.1 User unknown")
    node.cli("hosted", "add", PARENT, "--primary", HOP["primary"], "--profile", "wide", "--no-check")
    world.wait_rcpt(CONFIRMED, "250")
    verify_world.wait_verified([node], 1, PARENT)
    # It has no MX record.
    node.cli("domain", "check", forwarding.DOMAIN, check=False)
    statements.wait_for(node, "domain_not_ready")


def fill(world, policy=""):
    """The cluster has a secrets key, and its first node the API. `policy` is kept beside POLICY."""
    def apply(more):
        world.node.apply_policy(policy_extra=policy + POLICY + more, retry_waits=("1h",), expiry="5d")
    forwarding.prepare(world)
    apply("")
    forwarding.fill(world)
    bulk.fill(world)
    _fill_hosted(world)
    # Last, because any change of the hosted domains causes a read, which would fail without the server.
    users.prepare(world)
    with users.directory(world) as server:
        apply(users.DIRECTORIES)
        users.fill(world, server)


def make(release):
    """With the programs that HOLDFAST_BIN names."""
    made = sample.Sample(release, 0, 3, [], [], [], released.RELEASES[release].level)
    with _prepared(made.level_7) as world, tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        world.cluster.start()
        fill(world)
        users.remember(world)
        side_files.make_backup(world.node, world.site)
        for node in world.cluster.nodes:
            node.kill()
        made.made = time.time()
        for number, node in enumerate(world.cluster.nodes, 1):
            shutil.copytree(node.data, folder / f"node{number}", ignore=shutil.ignore_patterns(node.socket.name))
        shutil.copytree(world.site.files, folder / sample.FILES)
        sample.write(f"{release}-level7", made, folder)


@contextlib.contextmanager
def opened(name, later_seconds):
    old = sample.read(name)
    with sample.clock_at(old.made + later_seconds), _prepared(old.level_7, name) as world:
        world.cluster.start()
        yield world


def the_failed_readiness_check_is_listed(world):
    """The first periodic check comes half an hour after a start."""
    problem = statements.wait_for(world.node, "domain_not_ready")
    expect(forwarding.DOMAIN in problem["text"], problem["text"])


def the_subdomain_counts_for_its_domain(world):
    verify_world.wait_verified(world.cluster.nodes, 1, PARENT)


def the_address_in_a_subdomain_is_still_confirmed(world):
    """The primary now refuses every address."""
    world.expect_rcpt(CONFIRMED, "250")
    world.wait_rcpt(f"bob@eu.{PARENT}", "550 5.1.1")
    world.expect_rcpt(f"carl@eu.{PARENT}", "250", sender=PARTNER)


def the_policy_server_is_asked_and_unknown_addresses_are_deferred(world):
    world.policy_server.reset(grey="DEFER_IF_PERMIT Greylisted")
    reply = world.rcpt(f"grey@{RELAYED}")
    expect(reply.startswith("4") and "Greylisted" in reply, reply)
    world.expect_rcpt(f"grey@{RELAYED}", "250", sender=PARTNER)
    expect_equal([one["policy_context"] for one in world.policy_server.requests], ["a sample"], "the requests")
    world.expect_rcpt(f"nobody@{RELAYED}", "450 4.1.1")
    world.expect_rcpt("somebody@elsewhere.test", "454 4.7.1")


def waiting_mail_is_delivered(world):
    """Its rows name two sender domains at one destination."""
    del world.hosts["later"].answers["RCPT"]
    world.node.cli("queue", "retry", "--all")
    wait_until(world.cluster.queue_empty, SECONDS, lambda: world.node.cli("queue", "list").stdout, 0.2)
    return f"equal replicas: {world.cluster.compare_replicas()}"


# They need nothing that a backup lacks.
RESTORED_CASES = (
    the_subdomain_counts_for_its_domain, the_address_in_a_subdomain_is_still_confirmed,
    the_policy_server_is_asked_and_unknown_addresses_are_deferred,
    users.the_copies_have_their_recipients_and_aliases, users.the_users_of_the_directory_log_in,
    users.imported_passwords_log_in_and_are_replaced,
    forwarding.bounces_return_under_each_srs_secret, forwarding.the_domain_without_a_primary_forwards,
    forwarding.old_mail_that_returns_is_a_loop,
    bulk.only_revoked_links_have_ended, bulk.the_links_of_single_messages_unsubscribe,
    bulk.the_stored_template_has_its_helpers)


def the_backup_restores(world):
    for node in world.cluster.nodes:
        node.kill()  # The new node takes the API's port.
    world.hosts["good"].taken.clear()
    with sample.make_cluster(1, world.cluster.options) as alone:
        restored = dataclasses.replace(world, cluster=alone)
        level_3.add_api(restored.node)
        alone.start()
        restored.node.cli("restore", str(world.site.files / side_files.BACKUP))
        for case in RESTORED_CASES:
            case(restored)


CASES = (users.the_last_reads_and_the_failure_are_known, the_failed_readiness_check_is_listed,
         bulk.ignored_options_are_traced, forwarding.forwarded_mail_is_traced_and_counts_for_the_quota,
         *RESTORED_CASES, waiting_mail_is_delivered,
         forwarding.waiting_mail_has_its_srs_sender_and_frees_the_quota, forwarding.the_dead_letter_is_forwarded_again,
         bulk.waiting_mailings_are_rendered_by_their_engines, the_backup_restores)
