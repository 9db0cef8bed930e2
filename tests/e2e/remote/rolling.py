"""`cluster upgrade`, `cluster restart` and `cluster replace` from another machine, under load.

--release VERSION, or a directory with that release's programs, tests the upgrade from it instead.
"""

import contextlib
import pathlib
import smtplib
import subprocess
import sys
import threading

import grpc

import cases
import certs
import fleet as fleet_module
import harness
import postfix
import released
import upgrades
from cases import expect, expect_equal
from fleet import Load, host, link_hosts, upgrade_command

RESTART = ("cluster", "restart", "--settle", "1")


def drains(fleet):
    return [node.log_text().count("event=draining") for node in fleet.nodes.values()]


@contextlib.contextmanager
def smtp_source(fleet):
    """Postfix's client beside the Load. It knows no second host, so it gets one message at a time."""
    accepted, stop = [], threading.Event()

    def send():
        while not stop.wait(0.1):
            accepted.append(any(subprocess.run(
                [*postfix.command("smtp-source"),
                 "-M", "client.test", "-f", "a@b.test", "-t", f"source{len(accepted)}@two.test",
                 host(number)], capture_output=True, check=False).returncode == 0 for number in fleet.nodes))
    thread = threading.Thread(target=send, daemon=True)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()
    harness.wait_empty(fleet.nodes.values())
    expect(accepted and all(accepted), f"smtp-source was refused {accepted.count(False)} times")
    expect_equal(sorted(one.recipient for one in fleet.sink.account_parts()[0] if one.recipient.startswith("source")),
                 sorted(f"source{number}@two.test" for number in range(len(accepted))), "smtp-source's mail")


def mistakes_stop_the_run_before_any_drain(fleet):
    before = drains(fleet)
    fleet.operate("cluster", "upgrade", "--to", "9.9", "--install", "true", code=1, says=", not 9.9")
    fleet.operate("cluster", "upgrade", "--to", "9.8", "--install", "false", code=1, says="the command failed")
    fleet.operate("cluster", "upgrade", "--to", "1;id", "--install", "echo {version}", code=1, says="cannot be used")
    fleet.add_administrator("guest", "viewer")
    fleet.run("--context", "guest", *RESTART, code=1, says="permission denied")
    last = fleet.nodes[3]
    text = last.config.read_text()
    last.config.write_text(text + "wrong: 1\n")
    fleet.operate(*RESTART, code=1, says="refuses the node file")
    last.config.write_text(text + 'timing { election_min: "900ms" }\n')
    fleet.operate(*RESTART, code=1, says="could not rejoin")
    last.config.write_text(text + 'ready_address: "10.231.0.77:7081"\n')
    fleet.operate(*RESTART, code=1, says="not an address of this machine")
    with harness.Node(harness.NodeOptions(enter=fleet.links.host(3).enter)) as other:
        other.spawn()
        cases.wait_until(lambda: "event=ready" in other.log_text(), 30, other.log_tail)
        last.config.write_text(text + f'api {{ address: "127.0.0.1:{other.smtp_port}" }}\n')
        fleet.operate(*RESTART, code=1, says="api: cannot listen")
        local = last.cli("node", "restart", "--service", "none", check=False)
        expect("not restarted: api: cannot listen" in local.stderr, local.stderr)
    last.config.write_text(text)
    last.kill()
    fleet.operate(*RESTART, code=1, says="node 3")
    fleet.operate("--address", host(1), "node", "restart", code=1, says="node 3")
    last.options.environment["HOLDFAST_SUPERVISED"] = ""
    last.start()
    fleet.wait_healthy()
    fleet.operate(*upgrade_command(fleet), "--all", code=1, says="node 3 (node3.test): no supervisor")
    last.kill()
    last.options.environment["HOLDFAST_SUPERVISED"] = "1"
    last.start()
    fleet.wait_healthy()
    expect_equal((drains(fleet), (fleet.home / "installed").exists()), (before, False), "drains, and installations")


def an_interrupted_upgrade_resumes_and_excludes_a_second_operator(fleet):
    fleet.add_administrator("ops2", "operator")
    before, command = drains(fleet), upgrade_command(fleet)
    with Load(fleet, "upgrade") as load, smtp_source(fleet):
        first = fleet.spawn("--context", "ops1", *("600" if word == "2" else word for word in command), "--all")
        try:
            expect(any(line.startswith("watching") for line in first.stdout), "the first node is upgraded")
            second = fleet.spawn("--context", "ops2", *RESTART)
            local = fleet.nodes[3].cli("node", "restart", "--service", "none", check=False)
            expect("tls:ops1 is restarting nodes" in second.communicate()[0], "a second run is refused")
            expect("not restarted" in local.stderr, local.stderr)
        finally:
            first.kill()
        fleet.operate(*command, says="done: 2 nodes restarted")
        load.wait_for(10)
    fleet.operate(*command, says="done: 0 nodes restarted")
    expect_equal((fleet.home / "installed").read_text().split(), ["1", "2", "3"], "installations")
    expect_equal(drains(fleet), [count + 1 for count in before], "drains")
    audit = fleet.operate("audit", "list")
    expect_equal((audit.count("node restart"), audit.count("restart lock")), (3, 0), "audit entries")
    return load.verify()


def one_node_is_restarted(fleet):
    command, before = ("--address", host(2), "node", "restart"), fleet.starts()
    fleet.operate(*command, "--release", "9.9", code=1, says=", not 9.9")
    fleet.operate(*command, "--service", "other", code=2, says="only to the local node")
    with Load(fleet, "one") as load:
        fleet.operate(*command, "--deadline", "1m", says="restarted: node 2")
        load.wait_for(10)
    expect_equal([number for number, start in fleet.starts().items() if start != before[number]], [2], "restarted")
    return load.verify()


def a_lost_answer_is_an_unknown_outcome(fleet):
    before = drains(fleet)
    with contextlib.closing(smtplib.SMTP(host(1), local_hostname="client.test")) as client:
        client.ehlo()
        client.mail("a@b.test")
        client.rcpt("user@one.test")
        client.docmd("DATA")  # The drain waits for this transaction.
        run = fleet.spawn("--context", "ops1", *RESTART, "--all")
        cases.wait_until(lambda: drains(fleet) != before, 60, "node 1 drains")
        fleet.nodes[1].kill()
    output = run.communicate(timeout=120)[0]
    fleet.nodes[1].start()
    fleet.wait_healthy()
    expect(run.returncode == 1 and "the outcome is unknown" in output, output)


def a_dead_node_is_replaced(fleet):
    fleet.operate("user", "add", "shop", "--senders", "@shop.test")  # A node is then ready only with the secrets key.
    for node in fleet.nodes.values():
        certificate, key = certs.self_signed(node.directory)
        node.config.write_text(
            f'{node.config.read_text()}tls {{ certificate_file: "{certificate}" key_file: "{key}" }}\n'
            f'listeners {{ address: "0.0.0.0:465" tls: IMPLICIT }} api {{ address: "{node.options.address}:443" }}\n')
        node.kill()  # A node hands out only the certificate that it serves.
    for node in fleet.nodes.values():
        node.spawn()
    fleet.wait_healthy()
    dead = fleet.nodes.pop(2)
    dead.kill()
    cases.wait_until(lambda: all(group["leader_node_id"] not in "02" for group in fleet.status()["groups"]), 30,
                     "new leaders")
    with Load(fleet, "replace") as load:
        for _ in range(2):
            fleet.operate("cluster", "replace", "--node", 2, "--with", host(4), "--ca", "ca", says="node4.bundle")
        new = fleet.machine(4)
        # The machines share one file system, so each has another directory in place of /etc/holdfast.
        bundle = fleet.home / "node4.bundle"
        text = bundle.read_text()
        for node in fleet.nodes.values():
            text = text.replace(str(node.directory), str(new.directory))
        bundle.write_text(text)
        new.config.unlink()
        setup = ("setup", "--bundle", bundle, "--timeout", "1")
        fleet.run(*setup, code=None, says="Start it with")  # With a copy of the member's certificate.
        (new.directory / "key.pem").unlink()
        fleet.run(*setup, code=1, says=f"certbot certonly --standalone -d {host(4)}")
        certs.self_signed(new.directory)
        fleet.run(*setup, code=None, says="Start it with")
        fleet.run("cert", "show", new.directory / "node4.pem", says=" 708 ")  # Three weeks less than node 1 gets.
        new.spawn()
        fleet.wait_healthy()
        load.wait_for(10)
    fleet.operate("--address", host(4), "status", says="accepts mail")
    keys = [(dead.directory / name).read_bytes() for name in ("ca.pem", "node2.key", "node2.pem")]
    with grpc.secure_channel(f"{host(1)}:7027", grpc.ssl_channel_credentials(*keys),
                             [("grpc.enable_http_proxy", 0)]) as channel:
        for method in ("Maintenance/NodeFiles", "Admin/Status"):
            call = channel.unary_unary(f"/holdfast.admin.{method}").future(b"", timeout=20)
            expect_equal(call.code(), grpc.StatusCode.PERMISSION_DENIED, f"{method} by the removed node")

    def listed():
        fleet.status()  # A context learns from the node that answers, which may lack the new node's heartbeat.
        return next(line for line in fleet.run("context", "list").splitlines() if line.startswith("ops1"))
    cases.wait_until(lambda: host(4) in listed() and host(2) not in listed(), 60, listed, poll=0.5)
    return load.verify()


def a_release_is_upgraded(fleet):
    with Load(fleet, "release") as load, smtp_source(fleet):
        fleet.operate(*upgrade_command(fleet), says="done: 3 nodes restarted")
        fleet.operate("cluster", "raise-level", "--reason", "upgraded", *upgrades.UNRELEASED, says="is now at")
        fleet.wait_healthy()
        fleet.operate(*RESTART, says="done: 3 nodes restarted")
    fleet.nodes[1].install(fleet.release / "node/holdfastd")
    fleet.operate(*RESTART, code=1, says=f"does not support the cluster's feature level {harness.NEWEST_LEVEL}")
    return load.verify()


def prepare(fleet, options):
    name = options.release
    fleet.release = name and (released.programs(name) if name in released.RELEASES else pathlib.Path(name).resolve())
    fleet.form(release=fleet.release)
    link_hosts(fleet)
    if fleet.release:
        return (a_release_is_upgraded,)
    return (mistakes_stop_the_run_before_any_drain, an_interrupted_upgrade_resumes_and_excludes_a_second_operator,
            one_node_is_restarted, a_lost_answer_is_an_unknown_outcome, a_dead_node_is_replaced,
            (a_release_is_upgraded, "it needs --release"))


if __name__ == "__main__":
    sys.exit(fleet_module.main(__doc__, prepare, "--release"))
