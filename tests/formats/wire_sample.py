"""Records the messages between three nodes and the resulting rows, as in RELEASE-wire.tar.xz."""

import collections
import itertools
import pathlib
import socket
import subprocess
import tarfile
import tempfile

import cases
import cluster as cluster_module
import credentials
import dns_responder
import harness
import level_3
import level_5
import level_6
import level_7
import level_7_world
import make_sample
import proxy
import recorder as recorder_module
import released
import sample
import scripted_smtp
import sink as sink_module
import upgrades

PARTS = ("messages", "protos", "rows")
PROTOS = ("command", "mailing_rows", "peer", "peer_call", "queue_rows", "snapshot")


def fill(cluster, sink, site, receivers):
    """Mail in every state, and what operators may do to it; the nodes are at rest then."""
    maker = make_sample.Maker(cluster, sink)
    make_sample.fill_level_2(maker, site)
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
        cluster.nodes[1].cli("destination", "resume", make_sample.PAUSED_DOMAIN)
        operate_at_level_4(maker)
        operate(maker, ids)
        one_dies_past_the_dot(maker)
        unread.close()
        half.close()
        operate_at_level_5(cluster, site)
        operate_at_level_6(cluster, site)
        operate_at_level_7(cluster, site)
        return cluster.compare_replicas()


def two_hosts_share_a_message(maker, port):
    """The first one wants only one of two recipients; newer builds offer the other to the second at once."""
    answers = itertools.cycle(("250 ok", "450 4.2.0 come back later"))
    with scripted_smtp.Host(scripted_smtp.FIRST, port, {"RCPT": lambda _: next(answers)}) as first, \
            scripted_smtp.Host(scripted_smtp.SECOND, port, {}):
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


def operate_at_level_4(maker):
    node = maker.cluster.nodes[1]
    unreported = maker.send("unreported", ["reject@two.test"], sender="")
    cases.wait_until(lambda: unreported in node.cli("kept", "list", "--unreported").stdout, 60, "a dead letter", 0.2)
    node.cli("redeliver", "--removed", "--reason", "a test")
    node.cli("admin", "add", "anna", "--role", "helpdesk", "--force")
    node.cli("cluster", "scrub", "--no-wait", check=False)


def operate_at_level_5(cluster, site):
    cluster.nodes[0].apply_policy(policy_extra=level_3.POLICY + level_5.POLICY, retry_waits=("1h",), expiry="5d")
    with level_5.surrounded(cluster, site) as world:
        level_5.fill_doubts(world)
        level_5.fill(world)


def _policy_up_to_level_5():
    # A rule that redirects would refuse the provider's list of recipients.
    lines = level_5.POLICY.splitlines(keepends=True)
    return level_3.POLICY + "".join(line for line in lines if "redirect_to" not in line)


def operate_at_level_6(cluster, site):
    with level_6.surrounded(cluster, site) as world:
        level_6.fill(world, _policy_up_to_level_5())


def operate_at_level_7(cluster, site):
    with level_7_world.surrounded(cluster, site, {}) as world:
        level_7.fill(world, _policy_up_to_level_5() + level_6.POLICY + level_6.PROVIDER_ROUTE)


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
            "first.test": dns_responder.Answer(((dns_responder.A, scripted_smtp.FIRST),)),
            "second.test": dns_responder.Answer(((dns_responder.A, scripted_smtp.SECOND),))}
    sink_options = sink_module.SinkOptions(defer_tries=1000, defer_reply=sample.DEFERRAL, late_seconds=600)
    with sink_module.Sink(sink_options) as sink, credentials.site() as site, proxy.Network(recorder.hear) as network:
        site.zone.update(zone)
        options = site.options(routes={"*": f"[127.0.0.1]:{sink.port}"})
        options.environment["HOLDFAST_SUPERVISED"] = "1"
        options.policy_extra = level_3.POLICY
        with cluster_module.Cluster(3, options, via=network.via) as cluster, \
                level_3.Receivers(defer_tries=1000) as receivers:
            level_3.add_api(cluster.nodes[0])
            start(cluster)
            upgrades.wait_level(cluster, level)
            equal = fill(cluster, sink, site, receivers)
            groups = cluster.nodes[0].cli_json("cluster", "status", "--checksums")["groups"]
            for node in cluster.nodes:
                node.kill()
    (folder / "messages").write_bytes(recorder.recording())
    (folder / "rows").write_text("".join(
        f"{group.get('group', 0)} {group['applied_index']} {group['rows']} {group['checksum']}\n" for group in groups))
    return equal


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
