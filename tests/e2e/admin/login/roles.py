"""Every field of every method that a viewer or the help desk may call, and what it does to the node's state.

remote/administration.py checks which methods each role may call.
"""

import json
import smtplib
import sys

from google.protobuf.descriptor import FieldDescriptor as Field

import admin_protos
import cases
import connect_client
import harness
import tools
from cases import expect, expect_equal, wait_until

COMPLAINED, NOTE = "complained@p.example", "asked by phone"
ROW = {"address": COMPLAINED, "owner": "*"}
# By the type's full name, or its number.
VALUES = {"google.protobuf.Timestamp": ["2001-01-01T00:00:00Z", "2099-01-01T00:00:00Z"],
          "google.protobuf.Duration": ["1s"], Field.TYPE_BOOL: [True], Field.TYPE_BYTES: ["eA=="],
          Field.TYPE_STRING: ["x", "p.example", COMPLAINED, "unsubscribe"]}


class Node(harness.Node):
    def __init__(self):
        super().__init__(harness.NodeOptions(routes={"*": f"[127.0.0.1]:{harness.free_port()}"}, retry_waits=("1h",),
                                             expiry="5d", node_extra='secrets_key_file: "secrets.key"'))
        tools.create_secrets_key(self.directory / "secrets.key")

    def account(self, role):
        self.cli("admin", "add", role, "--role", role, "--no-password")
        token = self.cli("admin", "token", role).stdout.strip()
        return connect_client.Client(f"127.0.0.1:{self.http_port}", {"Authorization": f"Bearer {token}"})

    def send(self, *options):
        with smtplib.SMTP("127.0.0.1", self.smtp_port, "client.test", timeout=60) as client:
            client.ehlo()
            client.mail("app@one.test", options)
            client.rcpt("jane@p.example")
            return client.data(b"Subject: Results\r\n\r\nHello\r\n")[1].decode().split()[-1]


class World:
    def __init__(self, node):
        self.node, self.methods = node, [method for _, method in admin_protos.generate(node.directory)]
        self.operator = node.account("operator")
        self.clients = {one: node.account(one) for one in ("viewer", "helpdesk")}
        policy = node.cli("policy", "show").stdout.replace("limits {", 'limits { future_release_max: "1d"')
        node.cli("policy", "apply", "-", input_text=policy)
        self.scheduled, self.held = node.send("HOLDFOR=86400"), node.send("HOLDFOR=86400")
        node.cli("queue", "hold", self.held)
        self.stopped = [node.send("HOLDFOR=86400"), node.send("HOLDFOR=86400")]
        for verb, one in zip(("remove", "bounce"), self.stopped):
            node.cli("queue", verb, one, "--reason", "spam")
        self.job = self.ask("Kept/RedeliverBegin", selection={"removed": True, "queue_ids": self.stopped[:1]})["job"]
        self.suppress()

    def suppress(self):
        expect_equal(self.operator.call("SuppressionTable/SuppressionAdd",
                                        entries=[{**ROW, "reason": "complaint", "note": NOTE}])[0], 200, "the status")

    def ask(self, method, **request):
        status, answer = self.operator.call(method, **request)
        expect_equal(status, 200, f"{method}: {answer}")
        return answer

    def protected(self):
        """What only an operator may change."""
        return {"mail": [self.ask("Admin/QueueShow", queue_id=one)["recipients"]
                         for one in (self.scheduled, self.held)],
                "redeliveries": self.ask("Kept/RedeliverList"),
                "erased": [row for row in self.suppressions() if row["forgotten"]],
                "policy": self.ask("Admin/PolicyShow"), "accounts": self.ask("Accounts/AccountList")}

    def suppressions(self):
        return self.ask("SuppressionTable/SuppressionList", inactive=True)["entries"]

    def state(self):
        return self.protected(), self.suppressions(), self.ask("Audit/AuditList")

    def valid_requests(self, method):
        """Requests that have an effect, to which each field is added."""
        return {"QueueRetry": [{"filter": {"all": True}}, {"queue_ids": [self.scheduled, self.held]}],
                "RedeliverBegin": [{"selection": {"failed": True, "all": True}},
                                   *({"selection": {"queue_ids": [one]}} for one in self.stopped)],
                "RedeliverStep": [{"job": self.job}],
                "SuppressionAdd": [{"entries": [ROW]}],
                "SuppressionRemove": [{"selection": {"address": COMPLAINED}}, {"selection": {"domain": "p.example"}}],
                }.get(method.name, [{}])


def with_each_field(request, message):
    """`request` with one more value: each field in turn, at any depth."""
    for field in message.fields:
        kind, repeated = field.message_type, field.label == Field.LABEL_REPEATED
        if kind and kind.full_name not in VALUES:
            inner = request.get(field.name, [{}])[0] if repeated else request.get(field.name, {})
            values = with_each_field(inner, kind)
        elif field.enum_type:
            values = [value.name for value in field.enum_type.values]
        else:
            values = VALUES.get(kind.full_name if kind else field.type, [1])
        for value in values:
            yield {**request, field.name: [value] if repeated else value}


def call(client, method, request):
    name = f"{method.containing_service.name}/{method.name}"
    if not method.server_streaming:
        return client.call(name, **request)[0]
    with connect_client.Client(client.address, client.headers).post(
            name, connect_client.envelope(json.dumps(request).encode()), "application/connect+json") as response:
        return response.status


def requests_for(world, roles):
    for method in world.methods:
        if admin_protos.role_of(method) in roles:
            for valid in world.valid_requests(method):
                yield from ((method, request) for request in [valid, *with_each_field(valid, method.input_type)])


def a_viewer_changes_nothing(world):
    before, count = world.state(), 0
    for method, request in requests_for(world, ("VIEWER", "HELPDESK")):
        call(world.clients["viewer"], method, request)
        count += 1
    expect_equal(world.state(), before, "the state")
    return f"{count} requests"


def the_help_desk_changes_only_its_part_and_nothing_when_refused(world):
    protected, refused, count = world.protected(), 0, 0
    after = world.state()
    for method, request in requests_for(world, ("HELPDESK",)):
        if method.name == "SuppressionRemove":
            world.suppress()
            after = world.state()
        before = after
        status = call(world.clients["helpdesk"], method, request)
        after = world.state()
        expect_equal(after[0], protected, f"what is protected, after {method.name} {request}")
        if status != 200:
            expect_equal(after, before, f"the state after {status} for {method.name} {request}")
        refused, count = refused + (status == 403), count + 1
    for method, request in requests_for(world, ("VIEWER",)):
        call(world.clients["helpdesk"], method, request)
    expect_equal(world.protected(), protected, "what is protected")
    expect(0 < refused < count, f"{refused} of {count} were denied")
    return f"{count} requests, {refused} denied"


def only_an_operator_sends_scheduled_mail_early(world):
    answer = world.clients["helpdesk"].call("Admin/QueueRetry", queue_ids=[world.scheduled])[1]
    expect("requires the role operator" in answer["refused"][0]["reason"], answer)
    world.ask("Admin/QueueRetry", queue_ids=[world.scheduled])
    wait_until(lambda: world.ask("Admin/QueueShow", queue_id=world.scheduled)["recipients"][0]["attempts"], 30,
               "an attempt")


def main():
    counter = cases.from_arguments(__doc__)
    with Node() as node:
        node.start()
        world = World(node)
        for case in (a_viewer_changes_nothing, the_help_desk_changes_only_its_part_and_nothing_when_refused,
                     only_an_operator_sends_scheduled_mail_early):
            counter.run(case.__name__.replace("_", " "), case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
