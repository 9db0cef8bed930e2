"""Opens the data that older releases left behind, finds all of it, and delivers it: each sample that lies here.

The nodes run at the time at which the sample's died, so that nothing has expired or been forgotten since.

  ops/dev run tests/formats/past.py [--faults] [--only NAME]
"""

import asyncio
import collections
import contextlib
import dataclasses
import functools
import sys

import account
import cases
import cluster as cluster_module
import credentials
import harness
import level_3
import make_sample
import raise_faults
import released
import resend
import sample
import separate_samples
import side_files
import sink as sink_module
import smtp_client

LATER_SECONDS = 20  # The nodes come back so long after they died.
# What `queue show` says of a message in each state. Deferred ones have their host's answer.
SHOWN = {"held": "a sample", "waiting": "silent.test", "deferred": "451", "chunked": "451", "partly": "451",
         "unread": "451", "in_doubt": "late@one.test", "signed": credentials.USER, "paused": "open"}


@dataclasses.dataclass
class World:
    """A sample, its running nodes, and a sink to which nothing goes at first."""

    old: sample.Sample
    cluster: cluster_module.Cluster
    sink: sink_module.Sink
    site: credentials.Site
    receivers: level_3.Receivers


@contextlib.contextmanager
def opened(name):
    old = sample.read(name)
    with sample.clock_at(old.made + LATER_SECONDS), credentials.site() as site, \
            sink_module.Sink(sink_module.SinkOptions(defer_tries=0)) as sink, level_3.Receivers(0) as receivers:
        sample.unpack(name, sample.FILES, site.files)
        site.publish(old.dkim_records)
        options = site.options(policy_file=False, policy_extra=level_3.POLICY if old.level >= 3 else "")
        with sample.make_cluster(old.nodes, options) as cluster:
            for number, node in enumerate(cluster.nodes, 1):
                sample.unpack(name, f"node{number}", node.data)
            if old.level >= 3:
                level_3.add_api(cluster.nodes[0])
            cluster.start()
            cases.wait_until(cluster.all_led, 60, "groups have leaders")
            yield World(old, cluster, sink, site, receivers)


def everything_is_there(world):
    old, cluster = world.old, world.cluster
    cases.expect_equal(cluster.status()["feature_level"], max(old.level, harness.MINIMUM_LEVEL), "the feature level")
    node = cluster.nodes[-1]
    listed = {entry["queue_id"] for entry in make_sample.queue_of(cluster)}
    for message in old.messages:
        cases.expect(message.queue_id in listed, f"{message} is not listed")
        shown = node.cli("queue", "show", message.queue_id).stdout
        cases.expect(SHOWN[message.state] in shown, f"{message.state}:\n{shown}")
    versions = node.cli_json("policy", "history")["versions"]
    cases.expect_equal([version.get("comment", "") for version in versions], old.policies, "policy history")
    cases.expect("asked us to" in node.cli("policy", "show", "--version", "3").stdout, "an older version's text")
    states = collections.Counter(message.state for message in old.messages)
    return ", ".join(f"{count} {state}" for state, count in sorted(states.items()))


def records_and_history_are_there(world):
    """Users, secrets, DKIM keys, pauses, the audit log and `trace` of old mail: as the release showed them."""
    for node in world.cluster.nodes:
        sample.expect_answers(node, world.old.answers)
        cases.expect("\nholdfast_pauses 2\n" in node.http("/metrics")[1], "both pauses in /metrics")
    # A node that discards its history rebuilds it from the Raft log, which in a small sample still has everything.
    original = world.site.folder / "original"
    sample.unpack(f"{world.old.release}-{world.old.nodes}", "node1", original)
    files = list((original / "history").iterdir())
    cases.expect(files, "the sample has no history files")
    for path in files:
        kept = world.cluster.nodes[0].data / "history" / path.name
        # Sealed segments are rewritten with the current index.
        cases.expect(kept.exists() and (path.suffix == ".sst" or kept.read_bytes().startswith(path.read_bytes())),
                     f"{path.name} was discarded")
    node = world.cluster.nodes[0]

    def found(*criteria):
        return {one["queue_id"] for one in node.cli_json("trace", "--limit", "500", *criteria)["messages"]}
    by_old_term = found("--client", "127.0.0.1")
    cases.expect(by_old_term, "the sample's history has no mail")
    cases.wait_until(lambda: by_old_term <= found(".TEST"), 60, "old mail is found by text", 0.5)
    return f"{len(world.old.answers)} answers of each node"


def a_client_comes_again(world):
    """It never read its 250: the same message again is told the old queue id, and stored once."""
    old, cluster = world.old, world.cluster
    unread = next(message for message in old.messages if message.state == "unread")
    replies = asyncio.run(resend.send_async(cluster.nodes[-1].smtp_port, unread.identity, unread.recipients[0], 1,
                                            resend.BODY_BYTES))
    cases.expect(unread.queue_id in replies[0], f"{unread.queue_id} again, and not: {replies[0]}")


def expect_copies(world, messages):
    """Each has arrived once and unchanged, and nothing else has."""
    came = collections.Counter()
    for record in world.sink.records() + world.site.provider.records():
        content = account.without_trace(credentials.without_signatures(record.content))
        came.update((account.find_id(content), recipient, smtp_client.digest(content))
                    for recipient in record.recipients if record.sender)
    wanted = collections.Counter((message.identity, recipient, message.digest)
                                 for message in messages for recipient in message.recipients)
    cases.expect_equal(came, wanted, "copies")
    return sum(came.values())


def all_of_it_is_delivered(world):
    """Paused mail stays until it is resumed."""
    old, cluster, sink = world.old, world.cluster, world.sink
    node = cluster.nodes[0]
    route = credentials.provider_route(world.site.provider.port) if old.level >= 2 else ""
    make_sample.apply_policy(cluster, sink.port, sink.port, "to a sink of today", route, in_doubt_wait="1s")
    node.cli("queue", "release", *(message.queue_id for message in old.messages if message.state == "held"))
    node.cli("queue", "retry", "--all")
    paused = {message.queue_id for message in old.messages if message.state == "paused"}
    cases.wait_until(lambda: {entry["queue_id"] for entry in make_sample.queue_of(cluster)} <= paused, 90,
                     lambda: node.cli("queue", "list").stdout)
    if paused:
        expect_copies(world, [message for message in old.messages if message.queue_id not in paused])
        node.cli("destination", "resume", make_sample.PAUSED_DOMAIN)
        node.cli("destination", "resume", "--sender", f"@{make_sample.PAUSED_SENDER}")
    cases.wait_until(cluster.queue_empty, 90, lambda: node.cli("queue", "list").stdout)
    copies = expect_copies(world, old.messages)
    to = sorted(recipient for record in sink.records() if not record.sender for recipient in record.recipients)
    cases.expect_equal(to, old.notices_to, "receivers of notices")
    cases.expect(sink.account_parts()[1], "a notice that can be read")
    return f"{copies} copies, {len(to)} notice, {len(paused)} were paused"


def credentials_work(world):
    """The old user authenticates, and old and new mail reaches the provider with the old secret and the old keys."""
    signed = next(message for message in world.old.messages if message.state == "signed")
    credentials.expect_signed(world.site, signed.identity, world.old.dkim_records)
    for number, node in enumerate(world.cluster.nodes, 1):
        credentials.expect_relayed(world.site, node, world.old.password, world.old.dkim_records, f"new-{number}")


def the_backup_restores(world):
    old, site = world.old, world.site
    with harness.Node(world.cluster.options) as node:
        node.start()
        node.cli("restore", str(site.files / side_files.BACKUP))
        versions = node.cli_json("policy", "history")["versions"]
        cases.expect_equal([version.get("comment", "") for version in versions], old.policies, "policy history")
        sample.expect_answers(node, {question: old.answers[question] for question in ("user list", "dkim list")})
        node.cli("destination", "resume", make_sample.PAUSED_DOMAIN)  # It fails where there is no pause.
        if old.level >= 3:
            level_3.expect_restored(node, world.receivers)
        node.apply_policy(policy_extra=node.options.policy_extra + credentials.provider_route(site.provider.port))
        credentials.expect_relayed(site, node, old.password, old.dkim_records, "restored")


def the_spool_is_delivered(world):
    return side_files.deliver_spool(world.cluster.nodes[0], world.site, world.sink)


def the_bundle_makes_a_node(world):
    side_files.join_by_bundle(world.cluster.nodes[0], world.site, world.old)


def it_takes_credentials(world):
    """A user, a secret and DKIM keys, which feature level 1 did not have."""
    cluster, site = world.cluster, world.site
    node = cluster.nodes[0]
    password, records = credentials.create(site, cluster)
    node.apply_policy(policy_extra=credentials.provider_route(site.provider.port))
    credentials.expect_relayed(site, node, password, records, "raised")


def cases_for(old):
    """In the order in which they build on each other."""
    level_2, single = old.level >= 2, old.nodes == 1
    return [case for case, applies in (
        (everything_is_there, True), (records_and_history_are_there, level_2), (a_client_comes_again, True),
        *((case, old.level >= 3) for case in level_3.CASES),
        (all_of_it_is_delivered, True), (credentials_work, level_2), (the_backup_restores, level_2),
        (the_spool_is_delivered, level_2 and single), (the_bundle_makes_a_node, level_2 and single),
        (it_takes_credentials, not level_2)) if applies]


def all_samples():
    """Two lists of (name, a function that opens it, its cases): the plain stores, and the separate samples."""
    stores = [f"{release}-{nodes}" for release in released.RELEASES for nodes in sample.SIZES]
    separate = [(f"{name}-{suffix}", module) for suffix, level, module in separate_samples.ALL
                for name, release in released.RELEASES.items() if release.level >= level]
    return ([(name, functools.partial(opened, name), cases_for(sample.read(name))) for name in stores],
            [(name, functools.partial(module.opened, name, LATER_SECONDS), module.CASES) for name, module in separate])


def main():
    parser = cases.make_parser(__doc__)
    parser.add_argument("--faults", action="store_true", help="disturb the automatic raise of the older samples")
    options = parser.parse_args()
    counter = cases.Cases(options.only)
    sample.enter_network()
    kinds = all_samples()
    if options.faults:
        raise_faults.run_all(counter, *kinds, outside_ci=cases.Tier.ALL)
        return counter.finish()
    # If --only names samples, the others need not be opened.
    names = [name for kind in kinds for name, _, _ in kind]
    wanted = [name for name in names if counter.only.partition(":")[0] in name] or names
    for name, open_sample, its_cases in (one for kind in kinds for one in cases.of_this_shard(kind)):
        if name not in wanted:
            continue
        with open_sample() as world, counter.story():
            for case in its_cases:
                counter.run(f"{name}: {case.__name__.replace('_', ' ')}", case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
