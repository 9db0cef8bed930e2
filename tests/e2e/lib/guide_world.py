"""Everybody else: a DNS server that knows every name, and a mail server at every address that it gives out.

Inside a network namespace of the test, where these addresses mean nothing to anybody else.
"""

import asyncio
import dataclasses
import pathlib
import socket
import ssl
import subprocess
import threading
import typing

from aiosmtpd import smtp

import certs
import dns_responder
import netns

ADDRESSES = "203.0.113.{}"  # TEST-NET-3 (RFC 5737).
SECONDS = 20
SELF_SIGNED = ("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes",
               "-days", "2")


@dataclasses.dataclass(frozen=True)
class Arrival:
    """A recipient of a message that came to `address`."""

    address: str
    recipient: str
    subject: str


class Handler:
    def __init__(self, world: "World", address: str):
        self._world = world
        self._address = address

    async def handle_DATA(self, _server, _session, envelope) -> str:
        subject = next((line[9:].strip().decode(errors="replace") for line in envelope.content.splitlines()
                        if line.lower().startswith(b"subject: ")), "")
        self._world.note([Arrival(self._address, recipient, subject) for recipient in envelope.rcpt_tos])
        return "250 2.0.0 taken"


class World(dns_responder.Responder):
    """`hosts`: names that have an address already. Who is asked for otherwise gets one, with a mail server."""

    ports: tuple[int, ...] = (25, 587)

    def __init__(self, hosts: dict[str, str], mail_hosts: dict[str, list[tuple[int, str]]], names: set[str],
                 folder: pathlib.Path):
        super().__init__(self)
        # Where a machine's resolv.conf can say that it is.
        self._socket.close()
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._socket.bind((netns.HUB, 53))
        self._hosts = dict(hosts)
        self._mail_hosts = mail_hosts
        self._arrivals: list[Arrival] = []
        self._lock = threading.Lock()  # Of the arrivals.
        # Whoever hears an address, from the responder or from the test, finds a server there.
        self._serving = threading.RLock()
        self._served: set[str] = set()
        self._servers: list[asyncio.AbstractServer] = []
        self._loop = asyncio.new_event_loop()
        self._loop_thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self.certificate = folder / "world.pem"
        self._tls = self._make_tls(names, folder)

    def __enter__(self):
        self._loop_thread.start()
        return super().__enter__()

    def __exit__(self, *reason):
        super().__exit__(*reason)
        self._loop.call_soon_threadsafe(self._end)
        self._loop_thread.join(SECONDS)
        self._loop.close()

    def _end(self) -> None:
        """The next guide's world has the same addresses."""
        for server in self._servers:
            server.close()
        self._loop.stop()

    def _make_tls(self, names: set[str], folder: pathlib.Path) -> ssl.SSLContext:
        """One certificate for all names, which is its own authority."""
        key = folder / "world.key"
        subject = ",".join(f"DNS:{name}" for name in sorted(names | {"world.test"}))
        subprocess.run([*SELF_SIGNED, "-subj", "/CN=world.test", "-addext", f"subjectAltName={subject}",
                        "-keyout", str(key), "-out", str(self.certificate)], check=True, capture_output=True)
        return certs.server_context(self.certificate, key)

    # What the responder asks, on its own thread.

    def get(self, name: str, _default: typing.Any) -> dns_responder.Answer:
        """Each domain has an MX host and each name an address, but for those that a guide says otherwise about."""
        hosts = self._mail_hosts.get(name, [(10, f"mx.{name}")])
        return dns_responder.Answer(tuple((dns_responder.MX, f"{preference} {host}") for preference, host in hosts) +
                                    ((dns_responder.A, self.address_of(name)),))

    def address_of(self, host: str) -> str:
        """Of a name or an address; a mail server listens there, unless it is a machine of the guide's."""
        if host.replace(".", "").isdigit():
            self.serve(host)
            return host
        with self._serving:
            known = self._hosts.get(host)
            if known is None:
                known = self._hosts[host] = ADDRESSES.format(1 + len(self._served))
            if known.startswith(ADDRESSES.format("")):
                self.serve(known)
        return known

    def known(self, host: str) -> str | None:
        """Its address if it has one. Unlike address_of() it may be called where the servers run."""
        return self._hosts.get(host)

    def serve(self, address: str) -> None:
        with self._serving:
            if address in self._served:
                return
            subprocess.run(["ip", "addr", "add", f"{address}/32", "dev", "lo"], check=False, capture_output=True)
            for port in self.ports:
                asyncio.run_coroutine_threadsafe(self._listen(address, port), self._loop).result(SECONDS)
            self._served.add(address)

    async def _listen(self, address: str, port: int) -> None:
        self._servers.append(await self._loop.create_server(lambda: self.server(address, port), address, port,
                                                            ssl=self.tls_of(port)))

    def server(self, address: str, _port: int) -> smtp.SMTP:
        """Speaks on one connection to that address."""
        return smtp.SMTP(Handler(self, address), hostname="world.test", tls_context=self._tls, loop=self._loop,
                         enable_SMTPUTF8=True)

    def tls_of(self, _port: int) -> ssl.SSLContext | None:
        """Where TLS comes before the first byte."""
        return None

    def note(self, arrivals: list[Arrival]) -> None:
        with self._lock:
            self._arrivals += arrivals

    def arrivals(self) -> list[Arrival]:
        with self._lock:
            return list(self._arrivals)
