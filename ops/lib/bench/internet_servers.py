"""SMTP servers and DNS for described receivers, on one asyncio thread in the network of internet_network.py.

with Servers(receivers) as servers:
    ...
    servers.arrived, servers.tallies["google"]

They offer no STARTTLS, which would cost CPU time. The reply to EHLO waits for its round trips instead.
"""

import asyncio
import collections
import contextlib
import dataclasses
import random
import socket
import threading
import time
from collections.abc import Sequence

import dns_responder
import internet_dns
import internet_model as model
import netns
from internet_model import Domain, Limit, Receiver, Stage

GREETING_ROUND_TRIPS = 2
EXTENSIONS = "250-{host}\n250-PIPELINING\n250-SIZE 52428800\n250-8BITMIME\n250 ENHANCEDSTATUSCODES"
OK = "250 2.0.0 Ok"
NO_SUCH_USER = "550 5.1.1 Recipient address rejected: User unknown in virtual mailbox table"
GREYLISTED = "450 4.2.0 Recipient address rejected: Greylisted, please try again later"
BAD_SEQUENCE = "503 5.5.1 Error: bad sequence of commands"
# Receives bounces and notices.
SENDER = Receiver("sender", 0, [Domain(model.SENDER_DOMAIN, (f"mail.{model.SENDER_DOMAIN}",))], 0, (0, 0))


@dataclasses.dataclass
class Tally:
    """Of the receivers with one name. `throttled` is by kind of limit, `messages` and `peak` by source address."""

    connections: int = 0
    greylisted: int = 0
    duplicates: int = 0
    throttled: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    messages: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    peak: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)  # Admitted connections.


@dataclasses.dataclass
class _Allowance:
    """Of one source address at one receiver."""

    bucket: model.Bucket
    sessions: set["Session"] = dataclasses.field(default_factory=set)


class Session:
    """Turns commands into replies, and applies the limits."""

    def __init__(self, servers: "Servers", receiver: Receiver, source: str) -> None:
        self.receiver, self.source, self._servers = receiver, source, servers
        self._tally = servers.tallies[receiver.name]
        self._tally.connections += 1
        self._allowance = servers.allowances.setdefault(
            (receiver, source), _Allowance(model.Bucket(receiver.rate.allowed if receiver.rate else 0)))
        self._sent = 0
        self._in_mail = False
        self._recipients: list[str] = []
        self.sender = self.recipient = ""  # Of the last MAIL and RCPT commands.

    def _admit(self) -> bool:
        sessions, limit = self._allowance.sessions, self.receiver.connections
        if not limit or len(sessions) < limit.allowed:
            sessions.add(self)
            self._tally.peak[self.source] = max(self._tally.peak[self.source], len(sessions))
        return self in sessions

    def end(self) -> None:
        self._allowance.sessions.discard(self)

    def _throttle(self, kind: str, limit: Limit) -> str:
        self._tally.throttled[kind] += 1
        self._servers.refusals.append((time.monotonic(), self.receiver.name, self.source, kind))
        return limit.reply

    def refusal(self, stage: Stage) -> str:
        """Empty if no limit applies."""
        connections, messages, rate = self.receiver.connections, self.receiver.messages, self.receiver.rate
        if not self._admit() and connections and connections.stage == stage:
            return self._throttle("connections", connections)
        if messages and messages.stage == stage and self._sent >= messages.allowed:
            return self._throttle("messages", messages)
        if rate and rate.stage == stage and not self._allowance.bucket.take(time.monotonic()):
            return self._throttle("rate", rate)
        return ""

    def _recipient(self, address: str) -> str:
        if not model.exists(address):
            return NO_SUCH_USER
        # Like postgrey, it takes all addresses of a /24 for one client.
        now = time.monotonic()
        if now < self._servers.first_tried.setdefault(address, now) + self.receiver.greylisting:
            self._tally.greylisted += 1
            return GREYLISTED
        self._recipients.append(address)
        return OK

    def command(self, line: str) -> str:
        address = line.partition("<")[2].partition(">")[0]
        match line[:4].upper():
            case "EHLO":
                return EXTENSIONS
            case "MAIL" if not self._in_mail:
                self.sender = address
                refusal = self.refusal("MAIL")
                self._in_mail = not refusal
                return refusal or OK
            case "RCPT" if self._in_mail:
                self.recipient = address
                return self.refusal("RCPT") or self._recipient(address)
            case "DATA" if self._recipients:
                return "354 End data with <CR><LF>.<CR><LF>"
            case "RSET" | "HELO":
                self._in_mail, self._recipients = False, []
                return OK
            case "NOOP":
                return OK
            case "QUIT":
                self.end()
                return "221 2.0.0 Bye"
        return BAD_SEQUENCE

    async def final_dot(self) -> str:
        refusal = self.refusal("dot")
        recipients, self._recipients, self._in_mail = self._recipients, [], False
        await asyncio.sleep(self._servers.chance.uniform(*self.receiver.dot))
        if refusal:
            return refusal
        self._sent += 1
        for address in recipients:
            self._tally.messages[self.source] += 1
            self._tally.duplicates += address in self._servers.arrived
            self._servers.arrived.setdefault(address, time.monotonic() + self.receiver.round_trip)
        return "250 2.0.0 Ok: queued"


async def _converse(session: Session, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Commands that arrive together cost one round trip."""
    receiver = session.receiver
    await asyncio.sleep(GREETING_ROUND_TRIPS * receiver.round_trip)
    reply = session.refusal("greeting") or "220 {host} ESMTP"
    replies, delay, pending = [reply], receiver.greeting_delay, b""
    while True:
        closing, in_data = reply.startswith(("421", "221")), reply.startswith("354")
        end = b"\r\n.\r\n" if in_data else b"\r\n"
        if closing or end not in pending:
            await asyncio.sleep(delay)
            text = "\n".join([*replies, ""]).format(ip=session.source, host=receiver.domains[0].hosts[0])
            writer.write(text.replace("\n", "\r\n").encode())
            replies, delay = [], receiver.round_trip
        if closing:
            return
        due = time.monotonic()
        while end not in pending:
            if not (more := await reader.read(65536)):
                return
            pending = (pending[-len(end):] if in_data else pending) + more
            due += len(more) / receiver.bytes_per_second
            if due > time.monotonic():
                await asyncio.sleep(due - time.monotonic())
        line, _, pending = pending.partition(end)
        reply = await session.final_dot() if in_data else session.command(line.decode(errors="replace"))
        replies.append(reply)
        if reply == EXTENSIONS:
            delay = (receiver.connection_round_trips - GREETING_ROUND_TRIPS) * receiver.round_trip


class Servers:
    """Times are those of time.monotonic(). While they run, other threads may look keys up, but not iterate."""

    def __init__(self, receivers: Sequence[Receiver], seed: int = 1) -> None:
        self.arrived: dict[str, float] = {}  # When the sender got the 250, by recipient.
        self.first_tried: dict[str, float] = {}
        self.refusals: list[tuple[float, str, str, str]] = []  # Time, receiver, source address and kind.
        self.tallies = {receiver.name: Tally() for receiver in (*receivers, SENDER)}
        self.allowances: dict[tuple[Receiver, str], _Allowance] = {}
        self.chance = random.Random(seed)
        self._zone = internet_dns.Zone((*receivers, SENDER))
        self._stop = threading.Event()

    def __enter__(self) -> "Servers":
        dns = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        with contextlib.suppress(PermissionError):
            dns.setsockopt(socket.SOL_SOCKET, dns_responder.SO_RCVBUFFORCE, 8 << 20)
        dns.bind((netns.HUB, 53))
        smtp = socket.create_server(("0.0.0.0", 25))
        self._thread = threading.Thread(target=asyncio.run, args=(self._run(dns, smtp),))
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._thread.join()

    async def _run(self, dns: socket.socket, smtp: socket.socket) -> None:
        resolver, _ = await asyncio.get_running_loop().create_datagram_endpoint(
            lambda: internet_dns.Resolver(self._zone), sock=dns)
        server = await asyncio.start_server(self._serve, sock=smtp, backlog=4096)
        await asyncio.to_thread(self._stop.wait)
        server.close()
        resolver.close()

    def session(self, receiver: Receiver, source: str) -> Session:
        return Session(self, receiver, source)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        receiver = self._zone.receivers[writer.get_extra_info("sockname")[0]]
        session = self.session(receiver, writer.get_extra_info("peername")[0])
        with contextlib.closing(writer), contextlib.suppress(ConnectionError, asyncio.CancelledError):
            await _converse(session, reader, writer)
        session.end()
