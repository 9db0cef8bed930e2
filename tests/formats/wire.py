"""What nodes of two builds say to each other while a cluster is upgraded, without the older build at hand.

Both ways: today's build understands what nodes of a release said, and makes the same rows of their log, byte for byte.
And what today's nodes say while the cluster is at the release's feature level has no field, value or kind of message
that the release does not know: at such a command it would end. `ops/dev soak roll` does the same with real nodes.

  tests/formats/wire.py [--only NAME]

sample_release.py makes the recording of a release, with its own programs: RELEASE-wire.tar.xz has what was said
(recorder.py), the rows' checksums afterwards, and the messages that the release knows, as protoc describes them.
"""

import argparse
import collections
import contextlib
import itertools
import pathlib
import socket
import subprocess
import sys
import tarfile
import tempfile

import sample  # It also finds the modules of the next ones.

import cases
import cluster as cluster_module
import credentials
import dns_responder
import harness
import level_3
import make_sample
import next_hosts
import proxy
import recorder as recorder_module
import released
import sink as sink_module
import upgrade

PARTS = ("messages", "protos", "rows")
PROTOS = ("command", "mailing_rows", "peer", "peer_call", "queue_rows", "snapshot")
# Each recording must have them.
COMMANDS = {"enqueue", "chunk", "intents", "outcomes", "warn", "hold", "release", "remove", "retry", "bounce",
            "reroute", "confirm", "set_policy", "add_node", "remove_node"}
COMMANDS_OF_LEVEL_2 = {"raise_feature_level", "raise_state_version", "set_records", "audit"}
COMMANDS_OF_LEVEL_3 = {"change_tables", "mailing", "feedback", "acknowledge_suppressions", "webhook_cursor"}
# Fields of calls that an older node reads past, and why that is no harm.
READ_PAST = {
    "holdfast.peer_call.DidYouSee: field 8": "groups whose leader is lost: who says nothing of them is waited for",
    "holdfast.peer_call.DidYouSee: field 9": "the answer, to those who asked",
    "holdfast.peer_call.Beat: field 42": "warnings for the overview of other nodes",
    "holdfast.peer_call.Beat: field 43": "failed SMTP AUTH at providers, for the same",
    "holdfast.peer_call.Beat: field 171": "a store-only node: an older one follows `recovering`, which is set with it",
    "holdfast.peer_call.Beat: field 172": "the port of the admin API, for `cluster status` of other nodes",
    "holdfast.peer_call.Fitness: field 9": "why a node cannot lead: an older one follows `recovering`",
    "holdfast.peer_call.Fitness: field 10": "broken links: the same",
    "holdfast.peer_call.Fitness: field 11": "last heartbeats: a node that sends none is not asked to forward",
    "holdfast.peer_call.MovedGroup: field 3": "retry at once: an older leader keeps the schedule",
    "holdfast.peer_call.Request: field 21": "a forwarded question: it is sent only to nodes that send Fitness field 11",
    "holdfast.peer_call.Answer: field 21": "the answer, to those who asked",
    "holdfast.peer_call.Request: field 22": "a probe: an older node refuses it as unknown, and is then not counted",
    "holdfast.peer_call.Answer: field 22": "the answer, to those who asked",
    "holdfast.peer_call.ShareAsk: field 9": "for how long a node has asked in vain: an older one estimates it",
}


def fill(cluster, sink, site, receivers, level):
    """Mail in every state, and what operators may do to it; the nodes are at rest then."""
    maker = make_sample.Maker(cluster, sink)
    if level >= 2:
        make_sample.fill_level_2(maker, site)
    if level >= 3:
        level_3.fill(cluster.nodes[0], receivers)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        unread, half = make_sample.fill(maker, silent.getsockname()[1])
        ids = collections.defaultdict(list)
        for message in maker.messages:
            ids[message.state].append(message.queue_id)
        port = harness.free_port()
        make_sample.apply_policy(
            cluster, sink.port, silent.getsockname()[1], "with delay notices, and a domain with two hosts",
            'suppressions { address: "nobody@one.test" reason: "asked us to" }\n'
            f'routes {{ destination: "hosts.test" next_hop: "site.test" port: {port} }}\n'
            'destinations { destination: "one.test" retry { delay_notice_after: "1s" delay_notice_always: true } }\n',
            in_doubt_wait="1s")
        two_hosts_share_a_message(maker, port)
        if level >= 2:
            cluster.nodes[1].cli("destination", "resume", make_sample.PAUSED_DOMAIN)
        operate(maker, ids)
        one_dies_past_the_dot(maker)
        unread.close()
        half.close()
        return cluster.compare_replicas()


def two_hosts_share_a_message(maker, port):
    """The first one wants only one of two recipients; newer builds offer the other to the second at once."""
    answers = itertools.cycle(("250 ok", "450 4.2.0 come back later"))
    with contextlib.closing(next_hosts.Host(next_hosts.FIRST, port, {"RCPT": lambda _: next(answers)})) as first, \
            contextlib.closing(next_hosts.Host(next_hosts.SECOND, port, {})):
        queue_id = maker.send("shared", ["one@hosts.test", "two@hosts.test"])

        def recorded():
            shown = maker.cluster.nodes[0].cli("queue", "show", queue_id, check=False)
            return first.taken and (shown.returncode != 0 or "450" in shown.stdout)
        cases.wait_until(recorded, 60, lambda: f"an outcome: {maker.said(queue_id)}")


def operate(maker, ids):
    node = maker.cluster.nodes[1]
    maker.send("suppressed", ["nobody@one.test"])
    half_done = maker.send("half_done", ["user@one.test", "defer@one.test"])
    cases.wait_until(lambda: "451" in maker.said(half_done), 60, lambda: maker.said(half_done))
    node.cli("queue", "release", ids["held"][0], "--reason", "a test")
    node.cli("queue", "reroute", ids["chunked"][0], "--to", "other.test", "--reason", "a test")
    node.cli("queue", "retry", *ids["deferred"])
    node.cli("queue", "bounce", ids["partly"][0], "--reason", "a test")
    maker.cluster.transfer(1, 2)
    # Nobody is there, so that it joins no group.
    node.cli("cluster", "join", "--node", "4", "--address", f"127.0.0.1:{sample.CLOSED_PORT}", "--reason", "a test",
             "--timeout", "2", check=False)
    node.cli("cluster", "remove", "--node", "4", "--reason", "a test")

    def notices():
        return {notice.action for notice in maker.sink.account_parts()[1]}
    cases.wait_until(lambda: notices() >= {"failed", "delayed"}, 60, lambda: f"notices of both kinds: {notices()}")


def one_dies_past_the_dot(maker):
    """Nobody knows what became of its attempt, so another node makes one."""
    cluster, sink = maker.cluster, maker.sink
    names = {cluster_module.host_name(number): node for number, node in enumerate(cluster.nodes, 1)}
    victim = next(name for name in names if sink.open_dots(name))
    names[victim].kill()
    cases.wait_until(lambda: any(sink.open_dots(name) for name in names if name != victim), 60,
                     "another node's attempt past the dot")
    names[victim].start()
    cases.wait_until(cluster.all_led, 60, "groups have leaders")


def record(folder, level, start):
    """`folder` gets messages and rows of three nodes, which `start(cluster)` starts at that feature level."""
    recorder = recorder_module.Recorder()
    hosts = ((dns_responder.MX, "10 first.test"), (dns_responder.MX, "20 second.test"))
    zone = {"site.test": dns_responder.Answer(hosts),
            "first.test": dns_responder.Answer(((dns_responder.A, next_hosts.FIRST),)),
            "second.test": dns_responder.Answer(((dns_responder.A, next_hosts.SECOND),))}
    sink_options = sink_module.SinkOptions(defer_tries=1000, late_seconds=600)
    with sink_module.Sink(sink_options) as sink, credentials.site() as site, proxy.Network(recorder.hear) as network:
        site.zone.update(zone)
        options = site.options(level, routes={"*": f"[127.0.0.1]:{sink.port}"})
        options.policy_extra = level_3.POLICY if level >= 3 else ""
        with cluster_module.Cluster(3, options, via=network.via) as cluster, \
                level_3.Receivers(defer_tries=1000) as receivers:
            if level >= 3:
                level_3.add_api(cluster.nodes[0])
            start(cluster)
            upgrade.wait_level(cluster, level)
            equal = fill(cluster, sink, site, receivers, level)
            groups = cluster.nodes[0].cli_json("cluster", "status", "--checksums")["groups"]
            for node in cluster.nodes:
                node.kill()
    (folder / "messages").write_bytes(recorder.recording())
    (folder / "rows").write_text("".join(
        f"{group.get('group', 0)} {group['applied_index']} {group['rows']} {group['checksum']}\n" for group in groups))
    return equal


def check(folder, level):
    """What the release of `protos` does not know of the recording; that today's build does is made sure of."""
    run = subprocess.run([harness.find_binary("tests/formats/wire_check"), *(str(folder / part) for part in PARTS)],
                         capture_output=True, text=True, check=False)
    cases.expect_equal((run.returncode, run.stderr), (0, ""), "exit code and complaints of wire_check")
    lines = [line.split(" ", 1) for line in run.stdout.splitlines()]
    heard = {text for kind, text in lines if kind == "command"}
    wanted = set().union(*(COMMANDS, COMMANDS_OF_LEVEL_2, COMMANDS_OF_LEVEL_3)[:level])
    cases.expect(heard >= wanted, f"the recording lacks {wanted - heard}")
    return [text for kind, text in lines if kind == "unknown"]


@contextlib.contextmanager
def unpacked(path):
    with tempfile.TemporaryDirectory() as name:
        with tarfile.open(path) as archive:
            archive.extractall(name)
        yield pathlib.Path(name)


def a_release_is_understood(path, level):
    with unpacked(path) as folder:
        cases.expect_equal(check(folder, level), [], "what the release does not know of its own messages")


def nothing_new_is_said(path, level):
    with unpacked(path) as folder:
        equal = record(folder, level, lambda cluster: upgrade.start_upgraded(cluster, level))
        unknown = [text for text in check(folder, level) if text not in READ_PAST]
        cases.expect_equal(unknown, [], "what an older node would not know")
        return f"equal replicas: {equal}"


def make(release):
    """With the programs that HOLDFAST_BIN names."""
    with tempfile.TemporaryDirectory() as name, released.sources(release) as root:
        folder = pathlib.Path(name)
        files = [f"proto/{proto}.proto" for proto in PROTOS]
        subprocess.run(["protoc", "--proto_path=.", "--include_imports", f"--descriptor_set_out={folder}/protos",
                        *(file for file in files if (root / file).exists())], cwd=root, check=True)
        record(folder, released.RELEASES[release].level, cluster_module.Cluster.start)
        with tarfile.open(sample.FOLDER / f"{release}-wire.tar.xz", "w:xz") as archive:
            for part in PARTS:
                archive.add(folder / part, part)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only")
    counter = cases.Cases(parser.parse_args().only)
    sample.enter_network()
    for name, release in released.RELEASES.items():
        path = sample.FOLDER / f"{name}-wire.tar.xz"
        counter.run(f"what {name} says is understood, and gives its rows", a_release_is_understood, path, release.level)
        counter.run(f"today's nodes say nothing that {name} does not know", nothing_new_is_said, path, release.level)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
