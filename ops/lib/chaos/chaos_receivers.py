"""The servers that collect evidence for `ops/dev chaos --features`. Each connection has its own thread."""

import contextlib
import http.server
import pathlib
import selectors
import socket
import socketserver
import ssl
import threading
from collections.abc import Iterator

import account
from chaos_evidence import MARK_FIELD, Arrival, Post

READ_BYTES_MAX = 1 << 16
REFUSE_EVERY = 20  # Of the webhook's requests.


class SessionReader:
    """Finds the messages in what an SMTP client sends without TLS and BDAT. It skips DSNs."""

    def __init__(self, address: str) -> None:
        self._address = address
        self._ehlo_name = ""
        self._is_dsn = False
        self._partial_line = ""
        self._header: list[str] | None = None

    def read(self, octets: bytes) -> Iterator[Arrival]:
        *lines, self._partial_line = (self._partial_line + octets.decode("latin-1")).split("\r\n")
        for line in lines:
            if line.startswith("EHLO "):
                self._ehlo_name = line.removeprefix("EHLO ")
            elif line.startswith("MAIL FROM:"):
                self._is_dsn = line.startswith("MAIL FROM:<>")
            elif line == "DATA":
                self._header = None if self._is_dsn else []
            elif self._header is not None and line:
                self._header.append(line)
            elif self._header is not None:
                yield Arrival("".join(self._values(account.ID_FIELD)), self._address, self._ehlo_name,
                              self._values(MARK_FIELD))
                self._header = None

    def _values(self, name: str) -> tuple[str, ...]:
        return tuple(line.partition(":")[2].strip() for line in self._header or () if line.startswith(f"{name}:"))


class _Server(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = socket.SOMAXCONN

    @property
    def port(self) -> int:
        return self.server_address[1]

    @contextlib.contextmanager
    def serving(self) -> Iterator[None]:
        with self:
            threading.Thread(target=self.serve_forever, daemon=True).start()
            try:
                yield
            finally:
                self.shutdown()


class SinkProxy(_Server):
    """Forwards to the load's sink, whose record has neither source addresses nor header fields."""

    def __init__(self, address: str, sink_port: int) -> None:
        super().__init__((address, 0), _ProxySession)
        self.sink = (address, sink_port)
        self.arrivals: list[Arrival] = []


class _ProxySession(socketserver.BaseRequestHandler):
    server: SinkProxy

    def handle(self) -> None:
        reader = SessionReader(self.client_address[0])
        with (contextlib.suppress(OSError), socket.create_connection(self.server.sink) as sink,
              selectors.PollSelector() as selector):
            for source, target in ((self.request, sink), (sink, self.request)):
                source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                selector.register(source, selectors.EVENT_READ, (source, target))
            while True:
                source, target = selector.select()[0][0].data
                octets = source.recv(READ_BYTES_MAX)
                if not octets:
                    return
                if target is sink:
                    self.server.arrivals.extend(reader.read(octets))
                target.sendall(octets)


class WebhookEndpoint(_Server):
    """An HTTPS server that records each request, and answers some with 503."""

    def __init__(self, address: str, certificate: pathlib.Path, key: pathlib.Path) -> None:
        super().__init__((address, 0), _WebhookSession)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, key)
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.url = f"https://{address}:{self.port}/"
        self.posts: list[Post] = []


class _WebhookSession(http.server.BaseHTTPRequestHandler):
    server: WebhookEndpoint
    protocol_version = "HTTP/1.1"

    def handle(self) -> None:
        with contextlib.suppress(OSError):  # The faults break connections.
            super().handle()

    def do_POST(self) -> None:
        length = int(self.headers["Content-Length"] or 0)
        body = self.rfile.read(length)
        if not body or len(body) < length:
            return
        post = Post({name.lower(): value for name, value in self.headers.items()}, body,
                    acknowledged=len(self.server.posts) % REFUSE_EVERY != 0)
        self.server.posts.append(post)
        self.send_response_only(200 if post.acknowledged else 503)
        self.send_header("Content-Length", "0")
        self.end_headers()
