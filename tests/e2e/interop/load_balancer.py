"""Clients behind a load balancer keep their own addresses: HAProxy with both versions of the PROXY protocol, and
swaks, which can speak it itself. The load balancer's address is trusted, as it is in many networks."""

import pathlib
import re
import socket
import tempfile
import urllib.error
import urllib.request

import certs
import emails
import haproxy
import harness
import sink as sink_module
import tools
from cases import expect, wait_until

OUTSIDER = "127.0.0.9"


def swaks(port: int, recipient: str, *options: str) -> str:
    """What was said; a refused recipient is no failure of swaks here."""
    return tools.run_client(["swaks", "--server", f"127.0.0.1:{port}", "--helo", "client.test", "--from",
                             "a@client.test", "--to", recipient, *options], codes=(0, 24))


def outsider_is_one(node, sink, port, name, *options):
    """Through the load balancer a stranger reaches the relay domains and nothing else."""
    for recipient in ("someone@elsewhere.test", f"{name}@open.test"):
        said = swaks(port, recipient, "--local-interface", OUTSIDER, *options)
        refused = re.search(r"^<\S+ +550 5\.7\.1 ", said, re.MULTILINE) is not None
        expect(refused == recipient.endswith("elsewhere.test"), f"{recipient}: {said}")
    trace = emails.trace_of(emails.arrived_for(sink, f"{name}@open.test")[0])
    expect(f"[{OUTSIDER}]" in trace, f"Received names somebody else: {trace}")
    expect(f"client={OUTSIDER}:" in node.log_text(), "the log does not name the client")


def own_client_is_trusted(_node, sink, port, name):
    swaks(port, f"{name}@elsewhere.test")
    emails.arrived_for(sink, f"{name}@elsewhere.test")


def swaks_itself(node, sink, version):
    """The named client counts, from whichever address the connection comes."""
    proxy = ["--proxy-version", version, "--proxy-family", "TCP4" if version == "1" else "AF_INET", "--proxy-source",
             "192.0.2.7", "--proxy-source-port", "1234", "--proxy-dest", "192.0.2.1", "--proxy-dest-port", "25"]
    said = swaks(node.smtp_port, "someone@elsewhere.test", *proxy)
    expect("550 5.7.1" in said, f"a relay for strangers: {said}")
    swaks(node.smtp_port, f"swaks{version}@open.test", *proxy)
    expect("[192.0.2.7]" in emails.trace_of(emails.arrived_for(sink, f"swaks{version}@open.test")[0]), "wrong Received")


def unnamed_client_is_no_friend(node, _sink):
    """Somebody whom the load balancer can't name does not have its rights."""
    said = swaks(node.smtp_port, "someone@elsewhere.test", "--proxy", "UNKNOWN")
    expect("550 5.7.1" in said, f"a relay for the unknown: {said}")


def header_is_required(node, _sink):
    with socket.create_connection(("127.0.0.1", node.smtp_port), timeout=20) as connection:
        connection.sendall(b"EHLO client.test\r\n")
        try:
            expect(connection.recv(100) == b"", "served without a header")
        except ConnectionResetError:
            pass
    wait_until(lambda: "event=no_proxy_header" in node.log_text(), emails.SECONDS, "a warning in the log")


def others_are_turned_away(node, _sink):
    with socket.create_connection(("127.0.0.1", node.smtp_port), timeout=20, source_address=(OUTSIDER, 0)) as other:
        expect(other.recv(100).startswith(b"554 5.7.1 "), "somebody else may connect past the load balancer")


def probes_leave_no_trace(node, ready_port):
    before = node.log_text()
    for _ in range(20):
        socket.create_connection(("127.0.0.1", node.smtp_port), timeout=20).close()
    expect(node.http("/readyz")[0] == 200, "not ready")  # By then it has come to those sockets, too.
    expect(node.log_text() == before, f"probes in the log: {node.log_text()[len(before):]}")
    with urllib.request.urlopen(f"http://127.0.0.1:{ready_port}/readyz", timeout=20) as answer:
        expect(answer.status == 200, "not ready")
    try:
        urllib.request.urlopen(f"http://127.0.0.1:{ready_port}/", timeout=20).close()
        expect(False, "the load balancer sees the dashboard")
    except urllib.error.HTTPError as error:
        expect(error.code == 404, f"{error.code}")


def run(counter):
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as directory, sink_module.Sink() as sink:
        certificate, key = certs.self_signed(pathlib.Path(directory))
        tls_port, ready_port = harness.free_port(), harness.free_port()
        options = harness.NodeOptions(
            routes={"*": f"[127.0.0.1]:{sink.port}"}, listener_extra='roles: MX proxy_from: "127.0.0.1"',
            node_extra=f'hostname: "mx.open.test" ready_address: "127.0.0.1:{ready_port}"\n'
                       f'tls {{ certificate_file: "{certificate}" key_file: "{key}" }}\n'
                       f'listeners {{ address: "127.0.0.1:{tls_port}" roles: MX tls: IMPLICIT '
                       'proxy_from: "127.0.0.0/29" }\n',
            policy_extra='trusted_networks: "127.0.0.1" postmaster_address: "admin@open.test"\n'
                         'relay_domains { domain: "open.test" }\n')
        with harness.Node(options) as node, haproxy.HAProxy({
                "v1": f"server node 127.0.0.1:{node.smtp_port} send-proxy check inter 100ms",
                "v2": f"option httpchk GET /readyz\n  server node 127.0.0.1:{node.smtp_port} send-proxy-v2 check "
                      f"port {ready_port} inter 100ms",
                "tls": f"server node 127.0.0.1:{tls_port} send-proxy-v2"}) as balancer:
            node.start()
            for name in ("v1", "v2"):
                port = balancer.ports[name]
                wait_until(lambda port=port: balancer_serves(port), emails.SECONDS, balancer.log_text)
                counter.run(f"HAProxy {name}: an outsider is one", outsider_is_one, node, sink, port, name)
                counter.run(f"HAProxy {name}: our own client may relay", own_client_is_trusted, node, sink, port, name)
            counter.run("HAProxy, TLS from the first byte: an outsider is one", outsider_is_one, node, sink,
                        balancer.ports["tls"], "tls", "--tls-on-connect")
            for version in ("1", "2"):
                counter.run(f"swaks, PROXY version {version}", swaks_itself, node, sink, version)
            counter.run("PROXY UNKNOWN has no rights", unnamed_client_is_no_friend, node, sink)
            counter.run("PROXY: others than the load balancer are turned away", others_are_turned_away, node, sink)
            counter.run("PROXY: health probes leave no trace", probes_leave_no_trace, node, ready_port)
            counter.run("PROXY: the header is required", header_is_required, node, sink)


def balancer_serves(port: int) -> bool:
    """Until its first checks HAProxy may think that the node is away."""
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=20) as connection:
            return connection.recv(100).startswith(b"220")
    except OSError:
        return False
