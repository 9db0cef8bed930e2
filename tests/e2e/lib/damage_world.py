"""One node or three, in network namespaces, with mail that waits in their stores so that it can be damaged there."""

import contextlib
import json
import pathlib
import tempfile

import bench_links
import cases
import chaos_world
import cluster
import harness
import netns
import sink as sink_module
import smtp_client

DESTINATION = "one.test"
PATIENCE = 120


def flip(path, offset, bit=0):
    """In place, so that it also works under a running node."""
    with open(path, "r+b") as file:
        file.seek(offset)
        byte = file.read(1)[0]
        file.seek(offset)
        file.write(bytes([byte ^ 1 << bit]))


def mark_of(identity):
    return f"MARK-OF-{identity}.".encode()


def damage(node, identity, pattern="*.blob"):
    """Flips a bit in the content of a message, in the newest file that has it. Returns (path, offset)."""
    for path in sorted((node.data / "store").glob(pattern), reverse=True):
        offset = path.read_bytes().find(mark_of(identity))
        if offset >= 0:
            flip(path, offset)
            return path, offset
    raise cases.CaseFailed(f"{identity} is in no {pattern} of {node.data}")


def configure_storage(node, fields):
    node.config.write_text(node.config.read_text().replace("storage {", f"storage {{ {fields}"))


def restart(node):
    cases.expect_equal(node.terminate(), 0, "exit code of the stop")
    node.start()


def scrub(node, *arguments):
    """(exit code, the nodes' reports, standard error)."""
    run = node.cli("--output", "json", "cluster", "scrub", *arguments, check=False, timeout=PATIENCE)
    return run.returncode, json.loads(run.stdout or "{}").get("nodes", []), run.stderr


class World:
    def __init__(self, nodes, sink):
        self.nodes, self.sink = nodes, sink
        self.sent = {}  # Identity -> digest of the content.

    def start(self):
        for node in self.nodes:
            node.spawn()
        for node in self.nodes:
            cases.wait_until(node.ready, PATIENCE, node.log_tail)

    def restart(self):
        """Afterwards all bodies are in blob files."""
        for node in self.nodes:
            node.process.terminate()
        cases.expect_equal([node.wait(PATIENCE) for node in self.nodes], [0] * len(self.nodes), "exit codes")
        self.start()

    def offer(self, content, recipient):
        cases.wait_until(lambda: bench_links.offer(self.nodes[0], content, recipient).reply.startswith("250"),
                         PATIENCE, "the message is accepted")

    def send(self, count):
        """Queues the messages m0, m1 and so on."""
        for _ in range(count):
            identity, recipient = f"m{len(self.sent)}", f"user@{DESTINATION}"
            content = smtp_client.make_message(identity, bench_links.SENDER, recipient, 5000)
            content += mark_of(identity) + b"\r\n"
            self.offer(content, recipient)
            self.sent[identity] = smtp_client.digest(content)
        cases.wait_until(lambda: all((node.queue() or {}).get("messages", 0) >= len(self.sent) for node in self.nodes),
                         PATIENCE, "all nodes have the mail")

    def arrived(self, skipped=0):
        """The identities at the receiver, without its first `skipped` copies. Fails if a copy is altered."""
        copies, notices = self.sink.account_parts()
        cases.expect_equal([copy.id for copy in copies if self.sent.get(copy.id) != copy.digest], [], "altered mail")
        cases.expect_equal(notices, [], "bounces")
        return {copy.id for copy in copies[skipped:]}

    def deliver(self, node, but=()):
        def done():
            node.cli("destination", "resume", DESTINATION, check=False)  # It fails while a leader is elected.
            return self.arrived() == set(self.sent) - set(but)

        cases.wait_until(done, PATIENCE, lambda: f"arrived: {sorted(self.arrived())}\n{node.log_tail()}", poll=0.3)


@contextlib.contextmanager
def started(links, count, storage="", policy=cluster.NO_REBUILDS):
    """A World in which delivery to DESTINATION is paused."""
    with contextlib.ExitStack() as stack:
        sink = stack.enter_context(sink_module.Sink(sink_module.SinkOptions(address=netns.HUB)))
        options = harness.NodeOptions(
            routes={"*": f"[{netns.HUB}]:{sink.port}"}, expiry="5d",
            policy_extra=f'trusted_networks: ["{netns.HUB}", "127.0.0.1"] postmaster_address: "postmaster@back.test" '
                         + policy)
        if count == 1:
            nodes = [stack.enter_context(harness.Node(options))]
        else:
            folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
            nodes = stack.enter_context(chaos_world.Cluster(count, options, links, folder)).nodes
        for node in nodes:
            configure_storage(node, storage)
        world = World(nodes, sink)
        world.start()
        nodes[0].cli("destination", "pause", DESTINATION, "--for", "12h", "--reason", "test")
        yield world
