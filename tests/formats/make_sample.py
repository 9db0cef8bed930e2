"""Makes a sample of the data that a release leaves behind, with mail in every state.

sample_release.py calls it. The sample becomes tests/formats/RELEASE-NODES.tar.xz and .json; sample.py says what is in
it.
"""

import asyncio
import pathlib
import re
import shutil
import socket
import tempfile
import time

import cases
import credentials
import harness
import level_3
import released
import resend
import sample
import side_files
import sink as sink_module
import smtp_client
import upgrades

CHUNKED_BYTES = 2_500_000  # Several entries of the log.
SENDER = "sender@back.test"
# Notices to it wait, too.
DEFERRING_SENDER = "defer@back.test"
PAUSED_DOMAIN = "paused.test"
PAUSED_SENDER = "paused.back.test"
PAUSE_REASON = "paused for a sample"
# Fields of the CLI's answers that say nothing about stored data.
CHANGING = {"published", "name_servers_answered", "name_servers_shown", "recipients_used", "connections_open",
            "used_by", "next_page_token", "missing"}
QUEUED_AS = re.compile(r"queued as ([0-9A-Z]{16})")


class Maker:
    """Sends to the nodes in turn and remembers what must still be there afterwards."""

    def __init__(self, cluster, sink):
        self.cluster = cluster
        self.sink = sink
        self.messages = []
        self.sent = 0
        self.ended = []  # Queue ids of messages that only the history knows.

    def node(self):
        self.sent += 1
        return self.cluster.nodes[self.sent % len(self.cluster.nodes)]

    async def _send(self, port, content, sender, recipients):
        connection = await smtp_client.Connection.open(port)
        reply = await connection.send(sender, recipients, content)
        await connection.quit()
        await connection.close()
        return reply

    def send(self, state, recipients, body_bytes=300, sender=SENDER, left=None):
        identity = f"{state}-{self.sent}"
        content = sample.message(identity, sender, recipients[0], body_bytes)
        reply = asyncio.run(self._send(self.node().smtp_port, content, sender, recipients))
        queue_id = QUEUED_AS.search(reply).group(1)
        self.remember(state, identity, queue_id, sender, left or recipients, content)
        return queue_id

    def send_as_user(self, state, recipient, password):
        identity = f"{state}-{self.sent}"
        queue_id, content = credentials.send(self.node(), password, identity, recipient)
        self.remember(state, identity, queue_id, credentials.SENDER, [recipient], content)
        return queue_id

    def forget(self, *states):
        """Messages in these states have left the queue."""
        self.ended += [message.queue_id for message in self.messages if message.state in states]
        self.messages = [message for message in self.messages if message.state not in states]

    def remember(self, state, identity, queue_id, sender, recipients, content):
        self.messages.append(sample.Message(identity, queue_id, sender, list(recipients),
                                            smtp_client.digest(content), state))

    def said(self, queue_id):
        return self.cluster.nodes[0].cli("queue", "show", queue_id).stdout


def apply_policy(cluster, sink_port, silent_port, comment, more="", in_doubt_wait="1h"):
    node = cluster.nodes[0]
    options = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{sink_port}", "silent.test": f"[127.0.0.1]:{silent_port}"},
                                  retry_waits=("1h",), expiry="5d", in_doubt_wait=in_doubt_wait,
                                  policy_extra=node.options.policy_extra + more)
    path = node.directory / "next.textproto"
    path.write_text(harness.policy_text(options))
    node.cli("policy", "apply", "--comment", comment, str(path))


def fill(maker, silent_port):
    """One message or more of every state. Returns what must stay open until the nodes are dead."""
    cluster, sink = maker.cluster, maker.sink
    apply_policy(cluster, sink.port, silent_port, "to the sink")
    apply_policy(cluster, sink.port, silent_port, "with a suppression",
                 'suppressions { address: "nobody@one.test" reason: "asked us to" }\n')
    deferred = [maker.send("deferred", [f"defer{number}@one.test"]) for number in range(3)]
    deferred.append(maker.send("chunked", ["defer@two.test"], CHUNKED_BYTES))
    deferred.append(maker.send("partly", ["user@one.test", "defer@one.test", "user@two.test"], left=["defer@one.test"]))
    removed = maker.send("removed", ["defer@three.test"])
    refused = maker.send("refused", ["reject@one.test"], sender=DEFERRING_SENDER)
    held = [maker.send("held", [f"defer@{domain}.test"]) for domain in ("three", "four")]
    for queue_id in (*deferred, removed, *held):
        cases.wait_until(lambda queue_id=queue_id: "451" in maker.said(queue_id), 60, lambda: maker.said(queue_id))
    cases.wait_until(lambda: cluster.nodes[0].cli("queue", "show", refused, check=False).returncode != 0, 60, "refused")
    cluster.nodes[0].cli("queue", "hold", *held, "--reason", "a sample")
    cluster.nodes[0].cli("queue", "remove", removed, "--reason", "a sample")
    maker.forget("removed", "refused")
    write_tables(cluster)
    # Its host never greets, so nothing has been attempted when the nodes die.
    maker.send("waiting", ["user@silent.test"])
    maker.send("in_doubt", ["late@one.test"])
    cases.wait_until(sink.open_dots, 60, "an attempt past its dot")
    # The client has its 250 waiting and is never seen to go on.
    unread = resend.Offer(cluster.nodes[0], "unread-0", "defer@five.test")
    known = {message.queue_id for message in maker.messages}
    content = smtp_client.make_message("unread-0", resend.SENDER, "defer@five.test", resend.BODY_BYTES)
    found = cases.wait_until(lambda: [entry["queue_id"] for entry in queue_of(cluster)
                                      if entry["queue_id"] not in known and entry["sender"] == resend.SENDER],
                             60, lambda: queue_of(cluster))
    cases.expect_equal(len(found), 1, "the message whose client reads nothing")
    maker.remember("unread", "unread-0", found[0], resend.SENDER, ["defer@five.test"], content)
    cases.wait_until(lambda: "451" in maker.said(found[0]), 60, lambda: maker.said(found[0]))
    return unread, half_a_message(cluster.nodes[-1])


def fill_level_2(maker, site):
    """A user, a secret, DKIM keys, pauses, and mail that depends on them. Returns the password and the DKIM records."""
    cluster = maker.cluster
    password, records = credentials.create(site, cluster)
    cluster.nodes[0].cli("destination", "pause", PAUSED_DOMAIN, "--for", "4h", "--reason", PAUSE_REASON)
    cluster.nodes[-1].cli("destination", "pause", "--sender", f"@{PAUSED_SENDER}", "--for", "4h",
                          "--reason", PAUSE_REASON)
    for node in cluster.nodes:
        cases.wait_until(lambda: "\nholdfast_pauses 2" in node.http("/metrics")[1], 60, "each node knows the pauses")
    maker.send_as_user("delivered", "user@one.test", password)
    cases.wait_until(cluster.queue_empty, 60, "the user's first message is delivered")
    maker.forget("delivered")
    signed = maker.send_as_user("signed", f"defer@{credentials.PROVIDER_DOMAIN}", password)
    cases.wait_until(lambda: "451" in maker.said(signed), 60, lambda: maker.said(signed))
    maker.send("paused", [f"user@{PAUSED_DOMAIN}"])
    maker.send("paused", ["user@six.test"], sender=f"news@{PAUSED_SENDER}")
    return password, records


def lasting(answer):
    """A JSON answer without what is empty or changes by itself."""
    if isinstance(answer, dict):
        changing = CHANGING | {"detail"} if "selector" in answer else CHANGING  # A DKIM key's is about DNS.
        kept = {name: lasting(value) for name, value in answer.items() if name not in changing}
        return {name: value for name, value in kept.items() if value and value != "0"}
    return [lasting(one) for one in answer] if isinstance(answer, list) else answer


def ask_for_records(maker):
    questions = ["user list", "secret list", "dkim list", "audit list", *level_3.QUESTIONS,
                 "kept list --failed --removed",
                 *(f"trace {queue_id}" for queue_id in maker.ended)]
    return {question: lasting(maker.cluster.nodes[0].cli_json(*question.split())) for question in questions}


def write_tables(cluster):
    """What a store finds in its write-ahead log when it opens it writes into tables and blob files."""
    for node in cluster.nodes:
        node.kill()
    cluster.start()
    cases.wait_until(cluster.all_led, 60, "groups have leaders")


def queue_of(cluster):
    return cluster.nodes[0].cli_json("queue", "list").get("messages", [])


def half_a_message(node):
    """More than one chunk of a message that never ends."""
    client = socket.create_connection(("127.0.0.1", node.smtp_port))
    file = client.makefile("rb")
    file.readline()
    for line in (b"HELO half.test", b"MAIL FROM:<half@back.test>", b"RCPT TO:<user@one.test>", b"DATA"):
        client.sendall(line + b"\r\n")
        file.readline()
    content = sample.message("half", "half@back.test", "user@one.test", CHUNKED_BYTES)
    client.sendall(smtp_client.stuff(content))
    return client


def make(release, count):
    """With the programs that HOLDFAST_BIN names."""
    level = released.RELEASES[release].level
    sink_options = sink_module.SinkOptions(defer_tries=1000, defer_reply=sample.DEFERRAL, late_seconds=600)
    with sink_module.Sink(sink_options) as sink, socket.create_server(("127.0.0.1", 0)) as silent, \
            credentials.site() as site, tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as name:
        folder = pathlib.Path(name)
        options = site.options(routes={"*": f"[127.0.0.1]:{sink.port}"})
        options.node_extra += upgrades.SMALL_HISTORY
        options.policy_extra = level_3.POLICY
        states = sample.Sample(release, 0, count, [], [], [DEFERRING_SENDER], level)
        with sample.make_cluster(count, options) as cluster, level_3.Receivers(defer_tries=1000) as receivers:
            level_3.add_api(cluster.nodes[0])
            cluster.start()
            maker = Maker(cluster, sink)
            states.password, states.dkim_records = fill_level_2(maker, site)
            if count == 1:
                upgrades.seal_history(cluster.nodes[0])
            states.level_3 = level_3.fill(cluster.nodes[0], receivers)
            kept_open = fill(maker, silent.getsockname()[1])
            apply_policy(cluster, sample.CLOSED_PORT, sample.CLOSED_PORT, "to a closed port",
                         credentials.provider_route(sample.CLOSED_PORT))
            history = cluster.nodes[0].cli_json("policy", "history")["versions"]
            states.messages, states.policies = maker.messages, [one.get("comment", "") for one in history]
            states.answers = ask_for_records(maker)
            side_files.make_backup(cluster.nodes[0], site)
            states.made = time.time()
            for node in cluster.nodes:
                node.kill()
            del kept_open
            for number, node in enumerate(cluster.nodes, 1):
                shutil.copytree(node.data, folder / f"node{number}", ignore=shutil.ignore_patterns(node.socket.name))
            if count == 1:
                side_files.make_spool(site)
                states.bundle_names = side_files.make_bundle(cluster.nodes[0], site)
        shutil.copytree(site.files, folder / sample.FILES)
        sample.write(f"{release}-{count}", states, folder)
