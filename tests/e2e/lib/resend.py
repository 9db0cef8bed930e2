"""Clients that miss the reply to the final dot and send the same message again."""

import asyncio
import itertools
import re
import threading

import cases
import smtp_client

SENDER = "sender@load.test"
QUEUED_AS = re.compile(r"queued as ([0-9A-Z]{16})")
BODY_BYTES = 3000


class Offer:
    """A connection that has sent a whole message and doesn't read the answer."""

    def __init__(self, node, identity, recipient, body_bytes=BODY_BYTES):
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()
        self._connection = self._call(self._open(node.smtp_port, identity, recipient, body_bytes))

    def _call(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result(60)

    @staticmethod
    async def _open(port, identity, recipient, body_bytes):
        connection = await smtp_client.Connection.open(port)
        await connection.command(f"MAIL FROM:<{SENDER}>".encode(), b"2")
        await connection.command(f"RCPT TO:<{recipient}>".encode(), b"2")
        await connection.command(b"DATA", b"3")
        content = smtp_client.make_message(identity, SENDER, recipient, body_bytes)
        await connection.write(smtp_client.stuff(content) + b".\r\n")
        return connection

    def answer(self):
        return self._call(self._connection.read_reply())[-1]

    def close(self):
        self._call(self._connection.close())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join(10)


async def send_async(port, identity, recipient, times, body_bytes):
    connection = await smtp_client.Connection.open(port)
    content = smtp_client.make_message(identity, SENDER, recipient, body_bytes)
    replies = [await connection.send(SENDER, [recipient], content) for _ in range(times)]
    await connection.command(b"QUIT", b"2")
    await connection.close()
    return replies


def send(node, identity, recipient, times=1, body_bytes=BODY_BYTES):
    """The queue ids that a client is told which reads its answers and says QUIT."""
    replies = asyncio.run(send_async(node.smtp_port, identity, recipient, times, body_bytes))
    found = [QUEUED_AS.search(reply) for reply in replies]
    cases.expect(all(found), f"answers to the final dot: {replies}")
    return [match.group(1) for match in found]


def copies(world, identity):
    return len([copy for copy in world.sink.account_parts()[0] if copy.id == identity])


def expect_copies(world, identity, count):
    """Once everything is delivered, for who knows what else would come."""
    cases.wait_until(world.cluster.queue_empty, 60,
                     lambda: f"queue empty: {[node.queue() for node in world.cluster.running()]}")
    cases.expect_equal(copies(world, identity), count, f"copies of {identity}")


def queued(world, number):
    queue = world.node(number).queue()
    return queue["messages"] if queue else 0


PROBES = itertools.count()


def asks(node):
    """Whether the node asks about messages now: tried with one."""
    before = node.metric("holdfast_replay_questions_total")
    send(node, f"probe{next(PROBES)}", "user@one.test")
    return node.metric("holdfast_replay_questions_total") > before
