"""Administration from another machine: roles, revocation, contexts, `policy edit`, health and `top`.

--grpcurl PROGRAM also has that client call every method, through server reflection.
"""

import importlib
import json
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import time

import grpc
from google.protobuf import descriptor_pb2

import admin_protos
import cases
import connect_client
import fleet as fleet_module
import harness
from cases import expect, expect_equal
from fleet import host

# Not read from the .proto files, so that opening a method to viewers takes a change here too.
FOR_VIEWERS = set("""Status ClusterStatus ClusterChecksums DestinationList QueueSummary QueueList QueueShow PolicyCheck
PolicyDiff PolicyShow PolicyHistory AuditList DkimList ExplainRecipient QueueWhy Trace Events HostedList HostedShow
ExplainReply PauseList ActionList KeptList AcmeStatus ScrubStatus TlsList MemberList
HostedExport KeptShow RedeliverList GetMailing ListMailings ListMailingFailures Look PoolList SuppressionList UserList
Series BlockList RevocationList SessionLink SessionShow SessionLogin SessionLogout InvitationShow
InvitationAccept ListTemplates DirectoryList""".split())
FOR_HELP_DESK = FOR_VIEWERS | {"QueueRetry", "SuppressionAdd", "SuppressionRemove", "RecipientsCheck", "DomainCheck",
                               "BlockClear", "RedeliverBegin", "RedeliverStep"}
WITHOUT_LOGIN = {"SessionShow", "SessionLogin", "SessionLogout", "InvitationShow", "InvitationAccept"}
# All other requests are empty.
REQUESTS = {"SuppressionRemove": {"selection": {"address": "a@b.test"}},
            "RedeliverBegin": {"selection": {"queue_ids": ["x"]}}}


def channel(fleet, name, number):
    files = [(fleet.home / name / file).read_bytes() for file in ("ca.pem", "client.key", "client.pem")]
    return grpc.secure_channel(f"{host(number)}:7027", grpc.ssl_channel_credentials(*files),
                               [("grpc.enable_http_proxy", 0)])


def grpcurl(fleet, name, number, method, request="{}"):
    return subprocess.run([fleet.options.grpcurl, "-cacert", "ca.pem", "-cert", "client.pem", "-key", "client.key",
                           "-max-time", "20", "-d", request, f"{host(number)}:7027", method], cwd=fleet.home / name,
                          env={}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False).stdout


def is_denied(connection, module, method):
    stub = getattr(importlib.import_module(f"proto.{module}_pb2_grpc"), f"{method.containing_service.name}Stub")
    call = getattr(stub(connection), method.name)
    request = getattr(importlib.import_module(f"proto.{module}_pb2"), method.input_type.name)(
        **REQUESTS.get(method.name, {}))
    try:
        answer = call(iter([request]) if isinstance(call, grpc.StreamUnaryMultiCallable) else request,
                      timeout=cases.HANG_SECONDS)
        if isinstance(call, grpc.UnaryStreamMultiCallable):
            list(answer)
    except grpc.RpcError as error:
        expect(error.code() != grpc.StatusCode.UNIMPLEMENTED, f"{method.name} is not served")
        return error.code() == grpc.StatusCode.PERMISSION_DENIED
    return False


def is_denied_over_http(client, method):
    service = descriptor_pb2.ServiceDescriptorProto()
    method.containing_service.CopyToProto(service)
    declared, path = service.method[method.index], f"{service.name}/{method.name}"
    if declared.client_streaming or declared.server_streaming:
        with client.stream(path) as messages:
            error = list(messages)[-1].get("error", {})
    else:
        status, body = client.call(path, **REQUESTS.get(method.name, {}))
        error = {} if status == 200 else body
    # The handler of a failed login also answers permission_denied, with another text.
    if error.get("code") == "unauthenticated" or error.get("message", "").startswith("permission denied:"):
        return True
    expect(error.get("code") not in ("internal", "unknown"), f"{path}: {error}")
    expect_equal(error.get("code") == "unimplemented", declared.client_streaming, f"{path} is unimplemented")
    return False


def each_role_against_each_method_over_https(fleet):
    address = f"{host(2)}:7443"
    nobody = connect_client.Client(address, {"Origin": f"https://{address}", "Connect-Protocol-Version": "1"},
                                   fleet.home / "ops1/ca.pem")
    for role, allowed in ((None, WITHOUT_LOGIN), ("viewer", FOR_VIEWERS), ("helpdesk", FOR_HELP_DESK),
                          ("operator", {one.name for _, one in fleet.methods})):
        client = nobody
        if role:
            fleet.nodes[2].cli("admin", "add", role, "--role", role, "--no-password")
            token = fleet.nodes[2].cli("admin", "token", role).stdout.strip()
            client = nobody.with_headers(Origin=None, Authorization=f"Bearer {token}")
        client.connection = client.connect()
        expect_equal({one.name for _, one in fleet.methods if not is_denied_over_http(client, one)}
                     ^ (allowed - {"NodeFiles", "SessionLink"}), set(), f"wrong decisions for {role}")
        client.connection.close()
    status, error = connect_client.Client(f"{host(2)}:7080", client.headers).call("Admin/Status")
    expect(status == 401 and "no TLS" in error["message"], f"plain HTTP from another machine: {error}")


def no_method_answers_without_a_certificate(fleet):
    credentials = grpc.ssl_channel_credentials((fleet.home / "ops1/ca.pem").read_bytes())
    with grpc.secure_channel(f"{host(2)}:7027", credentials, [("grpc.enable_http_proxy", 0)]) as connection:
        for _, method in fleet.methods:
            call = connection.unary_unary(f"/{method.containing_service.full_name}/{method.name}")
            expect_equal(call.future(b"", timeout=cases.HANG_SECONDS).code(), grpc.StatusCode.UNAVAILABLE, method.name)


def every_method_declares_a_role(fleet):
    role = importlib.import_module("proto.access_pb2").role
    expect_equal([method.name for _, method in fleet.methods if not method.GetOptions().Extensions[role]], [],
                 "methods without a role")
    return f"{len(fleet.methods)} methods"


def each_role_against_each_method_while_a_node_is_down(fleet):
    fleet.run("--context", "guest", "status")  # The context learns of the other nodes.
    fleet.run("--context", "desk", "status")
    fleet.nodes[1].kill()
    cases.wait_until(lambda: all(group["leader_node_id"] not in "01" for group in fleet.status()["groups"]), 30,
                     "new leaders")
    expect(re.search(r"\n[23] \*", fleet.run("--context", "guest", "cluster", "status")), "another node answers")
    audit = fleet.operate("audit", "list")
    for name, allowed in (("guest", FOR_VIEWERS), ("desk", FOR_HELP_DESK),
                          ("ops1", {one.name for _, one in fleet.methods} - {"NodeFiles"})):
        with channel(fleet, name, 2) as connection:
            expect_equal({one.name for module, one in fleet.methods if not is_denied(connection, module, one)}
                         ^ allowed, set(), f"wrong decisions for {name}")
        if fleet.options.grpcurl:
            said = {one.name: grpcurl(fleet, name, 2, one.full_name, json.dumps(REQUESTS.get(one.name, {})))
                    for _, one in fleet.methods}
            expect_equal([one for one in said.values() if one.startswith(("Error invoking", "Failed"))], [], "errors")
            expect_equal({method for method, text in said.items() if "PermissionDenied" not in text} ^ allowed, set(),
                         f"wrong decisions for {name} with grpcurl")
        if name == "guest":
            expect_equal(fleet.operate("audit", "list"), audit, "the audit log after all calls of a viewer")
    fleet.run("--context", "guest", "queue", "retry", "--all", code=1, says="requires the role helpdesk")
    fleet.run("--context", "desk", "suppression", "remove", "--domain", "b.test", "--cause", "manual", code=1,
              says="role operator")
    fleet.nodes[1].start()
    fleet.wait_healthy()


def a_context_skips_a_frozen_node(fleet):
    fleet.run("--context", "ops1", "status")  # The context learns of the other nodes.
    os.kill(fleet.nodes[1].pid, signal.SIGSTOP)
    try:
        expect("1 *" not in fleet.run("cluster", "status", says=" *", HOLDFAST_CONTEXT="ops1"), "another node answers")
    finally:
        os.kill(fleet.nodes[1].pid, signal.SIGCONT)
    fleet.wait_healthy()


def a_later_page_of_a_queue_action_waits_for_a_slow_group(fleet):
    request = importlib.import_module("proto.admin_pb2").QueueActionRequest(
        filter={"all": True}, dry_run=True, cursor="2:")
    leader = int(fleet.status()["groups"][-1]["leader_node_id"]) or 1
    with channel(fleet, "ops1", leader % 3 + 1) as connection:
        stub, start = importlib.import_module("proto.admin_pb2_grpc").AdminStub(connection), time.monotonic()
        os.kill(fleet.nodes[leader].pid, signal.SIGSTOP)
        try:
            skipped = stub.QueueRetry(request, timeout=60).late_groups
        finally:
            os.kill(fleet.nodes[leader].pid, signal.SIGCONT)
    # On a busy machine, the election can take longer than the node waits.
    expect(not skipped or time.monotonic() - start >= 5, f"skipped too soon: {skipped}")
    fleet.wait_healthy()


def node_called_by(fleet, process):
    """A context calls its first node that accepts mail, which is not always node 1."""
    sockets = subprocess.check_output(["ss", "-Htnp", "state", "established", "dport = :7027"], text=True)
    [peer] = re.findall(rf"([\d.]+)]?:7027\s.*pid={process.pid},", sockets)
    return next(fleet.nodes[number] for number in (1, 2, 3) if socket.gethostbyname(host(number)) == peer)


def a_change_whose_answer_is_lost_is_not_repeated(fleet):
    def joins():
        return fleet.nodes[2].cli("audit", "list").stdout.count("lost answer")
    # This call commits at once, and then waits for the new node.
    waiting = fleet.spawn("--context", "ops1", "cluster", "join", "--node", 8, "--address", f"{host(8)}:7026",
                          "--reason", "lost answer")
    cases.wait_until(joins, 20, "the change is committed")
    called = node_called_by(fleet, waiting)
    called.kill()
    output = waiting.communicate()[0]
    called.start()
    fleet.operate("cluster", "remove", "--node", 8, "--reason", "never started")
    fleet.wait_healthy()
    expect(waiting.returncode == 1 and "the outcome is unknown" in output and "already" not in output, output)


def an_administrator_is_no_peer(fleet):
    def greets(certificate, key):
        tls = ssl.create_default_context(cafile=fleet.home / "ca/ca.pem")
        tls.load_cert_chain(certificate, key)
        tls.set_alpn_protocols(["h2"])
        try:
            with tls.wrap_socket(socket.create_connection((host(1), 7026), 20), server_hostname=host(1)) as stream:
                return bool(stream.recv(1))
        except OSError:
            return False
    expect(greets(*(fleet.nodes[2].directory / f"node2.{kind}" for kind in ("pem", "key"))), "a node is a peer")
    expect(not greets(fleet.home / "ops1/client.pem", fleet.home / "ops1/client.key"), "an operator is refused")


def a_node_certificate_still_administers(fleet):
    files = fleet.nodes[2].directory
    fleet.run("--address", f"{host(1)}:7027", "--authority", "ca/ca.pem", "--certificate", files / "node2.pem",
              "--key", files / "node2.key", "destination", "pause", "x.test", "--for", "1m", "--reason", "test")
    fleet.operate("audit", "list", says="tls:node_2")


def with_login_link(fleet, context):
    """A client of node 2's console."""
    address = f"{host(2)}:7443"
    client = connect_client.Client(address, {"Origin": f"https://{address}", "Connect-Protocol-Version": "1"},
                                   fleet.home / "ops1/ca.pem")
    token = re.search(r"#/login/(\S+)", fleet.run("--context", context, "--address", host(2), "console"))[1]
    with client.post("Sessions/SessionLogin", json.dumps({"link_token": token})) as response:
        return client.with_headers(Cookie=response.headers["Set-Cookie"].split(";")[0])


def a_revocation_holds_on_all_nodes_and_ends_streams(fleet):
    fleet.add_administrator("Laptop", "operator")
    browsers = [with_login_link(fleet, context) for context in ("Laptop", "guest")]
    expect_equal([one.call("Accounts/AccountList")[0] for one in browsers], [200, 403], "the roles of login links")
    expect(fleet_module.offer(1, "before"), "mail is accepted")
    stream = fleet.spawn("--context", "Laptop", "events", "--follow", "--since", "1h")
    stream.stdout.readline()
    fleet.run("--context", "Laptop", "cert", "revoke", "laptop", code=1, says="cannot revoke itself")
    fleet.operate("cert", "revoke", "LAPTOP", "--reason", "lost", says="tls:ops1")
    for number in fleet.nodes:
        cases.wait_until(lambda: "was revoked" in fleet.run("--context", "Laptop", "--address", host(number), "status",
                                                            code=None), 10, f"node {number} refuses it")
    expect(fleet_module.offer(1, "after", "confidential@one.test"), "mail is accepted")
    rest = stream.communicate(timeout=cases.HANG_SECONDS)[0]
    expect(stream.returncode == 1 and "confidential" not in rest, rest)
    expect_equal([one.call("Admin/Status")[0] for one in browsers], [401, 200], "the sessions of login links")
    fleet.operate("cert", "revoke", "laptop", "--undo")
    fleet.run("--context", "Laptop", "status")


def wrong_input_names_its_cause(fleet):
    fleet.operate("--address", "10.231.0.1", "status", code=3, says=f"not valid for 10.231.0.1, only for {host(1)}")
    fleet.operate("--address", f"{host(1)}:25", "status", code=3, says="is this the port of admin.tcp?")
    fleet.operate("--address", f"{host(1)}:9", "status", code=3, says="Connection refused")
    fleet.run("cert", "ca", "--out", "foreign")
    (fleet.home / "unlisted").mkdir()
    shutil.copy(fleet.home / "ca/ca.pem", fleet.home / "unlisted")
    for name, says in (("foreign", "certificate is not trusted"), ("unlisted", "refused the client certificate")):
        fleet.run("cert", "admin", "--name", name, "--role", "operator", "--ca", name)
        fleet.run("context", "add", name, "--bundle", f"{name}.bundle", code=1, says="names no node")
        fleet.run("context", "add", name, "--bundle", f"{name}.bundle", "--node", host(1))
        fleet.run("--context", name, "status", code=3, says=says)
    (fleet.home / "mailed").write_text((fleet.home / "ops1.bundle").read_text(), encoding="utf-16", newline="\r\n")
    fleet.run("context", "add", "mailed", "--bundle", "mailed", says="operator")
    fleet.run("context", "add", "mailed", "--bundle", "mailed", code=1, says="already exists")
    fleet.run("context", "add", "../x", "--bundle", "mailed", code=1, says="a context's name")
    fleet.run("context", "add", "x", "--bundle", "ca/ca.pem", code=1, says="not a complete bundle")
    fleet.run("context", "remove", "mailed")
    fleet.run("--context", "mailed", "status", code=1, says="there is no context")
    fleet.operate("cert", "revoke", "guest.bundle", code=1, says="not a file")
    fleet.operate("node", "drain", code=2, says="name it with --node")
    fleet.operate("node", "restart", code=2, says="name it with --node")


def a_context_is_current_only_after_context_use(fleet):
    """The default socket is that of node 2, and the context begins with node 1."""
    (fleet.home / "holdfast-data").symlink_to(fleet.nodes[2].data)
    fleet.run("context", "add", "prod", "--bundle", "ops1.bundle", "--admin-address", host(1))
    fleet.run("context", "use", "typo", code=1, says="there is no context")
    for end in (("unset",), ("remove", "prod")):
        fleet.run("node", "list", says="2 *")
        fleet.run("context", "use", "prod", says="now need --socket")
        fleet.run("context", "show", says="prod *")
        cases.wait_until(lambda: "1 *" in fleet.run("node", "list"), 20, "the context is used")
        fleet.run("node", "list", "--address", host(3), says="3 *")
        fleet.run("node", "list", "--socket", fleet.nodes[3].socket, says="3 *")
        fleet.run("node", "list", HOLDFAST_SOCKET=str(fleet.nodes[3].socket), says="3 *")
        fleet.run("node", "list", HOLDFAST_CONTEXT="", says="2 *")
        fleet.run("queue", "flush", HOLDFAST_CONTEXT="guest", code=1, says="permission denied")
        fleet.run("node", "undrain")
        fleet.run("secret", "key", "create", "--file", f"{end[0]}.key")
        fleet.run("context", *end)
        fleet.run("context", "show", code=1, says="no context is current")
    (fleet.home / "holdfast-data").unlink()


def policy_edit_applies_or_keeps_the_file(fleet):
    fleet.operate("policy", "edit", VISUAL="sed -i s/10m/11m/", says="applied")
    fleet.operate("policy", "edit", VISUAL="true", says="nothing was changed")
    fleet.operate("policy", "edit", VISUAL="sed -i '$a # only a comment'", says="your changes are in")
    fleet.operate("policy", "edit", VISUAL="truncate -s 0", code=1, says="the file is empty")
    kept = fleet.operate("policy", "edit", VISUAL="sed -i '$a wrong: 1'", code=1, says="changes are in").split()[-1]
    expect("wrong: 1" in (fleet.home / kept).read_text(), "the edit is kept")
    fleet.operate("policy", "show", says="11m")
    other = f"{harness.find_binary('ops/cli/holdfast')} --context ops1 policy rollback 1"
    fleet.operate("policy", "edit", VISUAL=f"{other}; sed -i s/11m/12m/", code=1, says="your changes are in")
    expect("12m" not in fleet.operate("policy", "show"), "a concurrent change is not overwritten")


def health_follows_readiness(fleet):
    health = importlib.import_module("proto.health_pb2")
    with channel(fleet, "guest", 3) as connection:
        stub = importlib.import_module("proto.health_pb2_grpc").HealthStub(connection)
        changes = stub.Watch(health.HealthCheckRequest(service="holdfast.mail"), timeout=90)
        next(changes)
        for verb, state, code in (("drain", "NOT_SERVING", 503), ("undrain", "SERVING", 200)):
            fleet.operate("--address", host(3), "node", verb)
            expect_equal(next(changes).status, getattr(health.HealthCheckResponse, state), f"after {verb}")
            expect_equal(fleet.nodes[3].http("/readyz/caught-up")[0], code, "/readyz/caught-up")
            expect_equal(stub.Check(health.HealthCheckRequest()).status, 1, "the server as a whole")
            if fleet.options.grpcurl:
                said = grpcurl(fleet, "guest", 3, "grpc.health.v1.Health/Check", '{"service": "holdfast.mail"}')
                expect(f'"{state}"' in said, said)


def top_sorts_and_shows_details(fleet):
    def tmux(*arguments):
        return subprocess.run(["tmux", "-S", fleet.home / "tmux", *arguments], capture_output=True, text=True,
                              env={**fleet.environment, "LC_ALL": "C.UTF-8", "SHELL": "/bin/sh"}, check=False).stdout

    def shows(pattern):
        cases.wait_until(lambda: re.search(pattern, tmux("capture-pane", "-p"), re.S), 40,
                         lambda: f"{pattern} in\n{tmux('capture-pane', '-p')}", poll=0.2)
        if fleet.verbose:
            print(tmux("capture-pane", "-p"))

    fleet.sink.refuse("zebra.test", "451 4.7.0 slow \x1b[2J down")
    command = f"{harness.find_binary('ops/cli/holdfast')} --context guest top --sort name; echo ended $?; cat"
    tmux("new-session", "-d", "-x", "80", "-y", "24", command)
    try:
        shows(r"node3\.test.*sort \(name\)")
        for domain in ("ant", "zebra"):
            expect(fleet_module.offer(1, domain, f"user@{domain}.test"), "mail is accepted")
        shows(r"\nant\.test.*\nzebra\.test")
        tmux("send-keys", "r")
        shows(r"\nzebra\.test.*\nant\.test")
        tmux("send-keys", "Enter")
        shows(r"node3\.test.*slow\s.{1,4}\[2J\sdown")
        tmux("send-keys", "q")
        shows("ended 0")
    finally:
        tmux("kill-server")
    expect("\x1b" not in fleet.run("--context", "guest", "top", says="zebra.test"), "plain text without a terminal")


FAULTS = (a_change_whose_answer_is_lost_is_not_repeated, each_role_against_each_method_while_a_node_is_down,
          a_context_skips_a_frozen_node, a_later_page_of_a_queue_action_waits_for_a_slow_group)


def prepare(fleet, _options):
    fleet.form(node_extra='console { address: "0.0.0.0:7443" tls { OWN_TLS } }')
    fleet.add_administrator("desk", "helpdesk")
    fleet.add_administrator("guest", "viewer")
    for name in ("ops1", "desk", "guest"):
        fleet.run("context", "export", name, "--out", name)
    fleet.methods = admin_protos.generate(fleet.home)
    return (every_method_declares_a_role, an_administrator_is_no_peer,
            a_node_certificate_still_administers, wrong_input_names_its_cause, policy_edit_applies_or_keeps_the_file,
            a_context_is_current_only_after_context_use,
            a_revocation_holds_on_all_nodes_and_ends_streams, top_sorts_and_shows_details, health_follows_readiness,
            no_method_answers_without_a_certificate, each_role_against_each_method_over_https, *FAULTS)


if __name__ == "__main__":
    sys.exit(fleet_module.main(__doc__, prepare, "--grpcurl", on_new_fleet=FAULTS[1:]))
