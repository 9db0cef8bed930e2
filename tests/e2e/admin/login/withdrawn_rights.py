"""Rights end when they are withdrawn, on open connections too: those of a node, a password and an API key."""

import contextlib
import dataclasses
import http.client
import json
import pathlib
import smtplib
import sys
import tempfile

import cases
import certs
import cluster as cluster_module
import connect_client
import harness
import tools
import visitor
from cases import expect, expect_equal, wait_until

PASSWORD = "the first password of shop"
MESSAGE = b"From: shop@one.test\r\nSubject: Invoice\r\n\r\nHello\r\n"


class Nodes(cluster_module.Cluster):
    def __init__(self, folder):
        tools.create_secrets_key(folder / "secrets.key")
        certificate, key = certs.self_signed(folder)
        self.api_ports = []
        super().__init__(3, harness.NodeOptions(
            routes={"*": f"[127.0.0.1]:{harness.free_port()}"}, listener_extra="roles: MX roles: SUBMISSION",
            node_extra=f'secrets_key_file: "{folder}/secrets.key"\n'
                       f'tls {{ certificate_file: "{certificate}" key_file: "{key}" }}\n'))

    def make_node(self, options):
        self.api_ports.append(harness.free_port())
        api = f'api {{ address: "127.0.0.1:{self.api_ports[-1]}" }}\n'
        return harness.Node(dataclasses.replace(options, node_extra=options.node_extra + api))


def add_user(node, name, *options):
    node.cli("user", "add", name, "--password-stdin", *options, input_text=PASSWORD)


def add_key(node, user):
    return node.cli_json("user", "key", "add", user, "--scopes", "send,events")


@contextlib.contextmanager
def session(node, user):
    with contextlib.closing(smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", 60)) as client:
        client.starttls(context=certs.client_context())
        client.login(user, PASSWORD)
        yield client


def an_open_session_ends_with_its_credentials(nodes):
    node = nodes.nodes[0]

    def passwd(user, *options):
        node.cli("user", "passwd", user, *options)

    def replace(user):
        node.cli("user", "remove", user)
        node.cli("user", "add", user)
    for user, change, code in (("changed", passwd, 421), ("replaced", replace, 421),
                               ("moved", lambda user: node.cli("user", "change", user, "--networks", "10.0.0.0/8"),
                                421),
                               ("graced", lambda user: passwd(user, "--keep-old", "1h"), 250),
                               ("limited", lambda user: node.cli("user", "change", user, "--rate-limit", "9/1h"), 250),
                               ("removed", lambda user: node.cli("user", "remove", user), 530)):
        add_user(node, user)
        with session(node, user) as idle, session(node, user) as busy:
            idle.sendmail("shop@one.test", "jane@far.test", MESSAGE)
            expect_equal((busy.mail("shop@one.test")[0], busy.rcpt("jane@far.test")[0]), (250, 250), "MAIL and RCPT")
            change(user)
            expect_equal(idle.mail("shop@one.test")[0], code, f"MAIL of {user}")
            try:
                final = busy.data(MESSAGE)[0]
            except smtplib.SMTPDataError as error:
                final = error.smtp_code
            expect_equal(final, code, f"the open transaction of {user}")
    add_user(node, "expired")
    with session(node, "expired") as client:
        passwd("expired", "--keep-old", "1s")
        wait_until(lambda: client.rset() and client.mail("shop@one.test")[0] == 421, 30, "the grace period ends")


def an_upload_ends_with_its_api_key(nodes):
    node = nodes.nodes[0]
    add_user(node, "shop")
    key = add_key(node, "shop")
    body = json.dumps({"from": "shop@one.test", "to": ["jane@far.test"], "subject": "x", "text": "x"}).encode()
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", nodes.api_ports[0], timeout=60)) as connection:
        connection.request("POST", "/v1/messages", headers={
            "Authorization": f"Bearer {key['key']}", "Content-Type": "application/json", "Content-Length": len(body),
            "Expect": "100-continue"})
        expect(connection.sock.recv(1000).startswith(b"HTTP/1.1 100"), "the request is admitted")
        node.cli("user", "key", "remove", "shop", key["id"])
        connection.send(body)
        expect_equal(connection.getresponse().status, 401, "the status")


def a_removed_node_changes_nothing_and_admits_nobody(nodes):
    first, removed = nodes.nodes[0], nodes.nodes[2]
    add_user(removed, "billing")
    key = add_key(removed, "billing")["key"]
    browser = visitor.Visitor(f"http://127.0.0.1:{removed.http_port}/")
    wait_until(lambda: removed.cli("admin", "add", "bot", "--role", "operator", "--no-password", check=False).returncode
               == 0, 30, "all nodes report the secrets key", poll=0.3)
    browser.accept(visitor.invite(removed, "anna", "operator"))
    script = connect_client.Client(f"127.0.0.1:{removed.http_port}",
                                   {"Authorization": f"Bearer {removed.cli('admin', 'token', 'bot').stdout.strip()}"})
    expect_equal((browser.role(), script.call("Admin/Status")[0]), ("OPERATOR", 200), "access before the removal")
    first.cli("cluster", "remove", "--node", "3", "--reason", "a test", "--timeout", "120", timeout=130)
    wait_until(lambda: removed.status()["removed"], 30, "the node learns of its removal")
    audit = first.cli_json("audit", "list")
    for command in (("admin", "add", "x", "--role", "operator"), ("user", "remove", "billing"),
                    ("destination", "pause", "--all", "--for", "1h", "--reason", "x"),
                    ("suppression", "add", "a@p.example"),
                    *(("cluster", "transfer", "--group", str(group), "--to", number)
                      for group in range(13) for number in "12")):
        expect(removed.cli(*command, check=False).returncode == 1, f"{command} has succeeded")
    policy = {"policy_text": 'postmaster_address: "anna@one.test"', "expected_version": 1}
    expect_equal([browser.call("Admin/PolicyApply", **policy)[0], script.call("Admin/PolicyApply", **policy)[0],
                  browser.call("History/Trace")[0],
                  browser.call("Sessions/SessionLogin", name="anna", password=visitor.PASSWORD)[0]],
                 [401] * 4, "statuses")
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", nodes.api_ports[2], timeout=60)) as connection:
        connection.request("GET", "/v1/events", headers={"Authorization": f"Bearer {key}"})
        expect_equal(connection.getresponse().status, 503, "the status for an API key")
    expect_equal(first.cli_json("audit", "list"), audit, "the audit log")


def main():
    counter = cases.from_arguments(__doc__)
    with tempfile.TemporaryDirectory() as folder, Nodes(pathlib.Path(folder)) as nodes:
        nodes.start()
        for case in (an_open_session_ends_with_its_credentials, an_upload_ends_with_its_api_key,
                     a_removed_node_changes_nothing_and_admits_nobody):
            counter.run(case.__name__.replace("_", " "), case, nodes)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
