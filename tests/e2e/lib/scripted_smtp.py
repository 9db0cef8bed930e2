"""An SMTP server whose replies a test scripts. For a receiver that only has to behave well, use sink.py."""

import contextlib
import dataclasses
import select
import socket
import ssl
import struct
import threading
from collections.abc import Callable

import harness

FIRST, SECOND = "127.0.0.11", "127.0.0.12"  # Not where the node listens: it would take them for itself.
HANG_UP, RESET, SILENCE = "hang up", "reset", "silence"

Answer = str | Callable[["Session"], str | None]


@dataclasses.dataclass
class Taken:
    """A message that a host accepted."""

    connection: int
    mail: str  # The MAIL command.
    rcpts: list[str]  # The accepted RCPT commands.
    tls: bool
    content: bytes


def path_of(command: str) -> str:
    return command.partition("<")[2].partition(">")[0]


class Host(contextlib.AbstractContextManager):
    """Listens from its construction on, by default on a free port.

    `answers` are by verb, or for GREETING, HANDSHAKE, DOT and CONTENT, which is sent after 40 kB of a message. A
    function gets the Session. A missing answer, or None, means success. A line HANG_UP, RESET or SILENCE is carried
    out instead of sent. `tls` is one context, or a context for each local address that offers STARTTLS.
    """

    def __init__(self, address: str = "127.0.0.1", port: int = 0, answers: dict[str, Answer] | None = None,
                 tls: ssl.SSLContext | dict[str, ssl.SSLContext] | None = None,
                 keywords: tuple[str, ...] = ("PIPELINING", "8BITMIME", "SIZE 100000000")) -> None:
        self.address, self.port = address, port or harness.free_port()
        self.hop = f"[{address}]:{self.port}"
        self.answers, self.tls, self.keywords = answers or {}, tls, keywords
        self.heard: list[tuple[int, str]] = []  # (connection, command)
        self.taken: list[Taken] = []
        self.sessions: set[Session] = set()  # The open ones.
        self.connections = self.peak = 0  # In total, and at once.
        self.open()

    def __exit__(self, *_: object) -> None:
        self.close()

    def open(self) -> None:
        """Also after close(), on the same port."""
        family = socket.AF_INET6 if ":" in self.address else socket.AF_INET
        self._socket = socket.create_server((self.address, self.port), family=family, backlog=1000)
        self._acceptor = threading.Thread(target=self._accept, daemon=True)
        self._acceptor.start()

    def close(self) -> None:
        """Refuses new connections and ends the open ones."""
        with self._socket, contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)
            self._acceptor.join()
        for session in self.sessions.copy():
            with contextlib.suppress(OSError):
                session.socket.shutdown(socket.SHUT_RDWR)

    def said(self, verb: str) -> list[str]:
        return [line for _, line in self.heard if line.upper().startswith(verb)]

    def delivered(self) -> list[str]:
        return [path_of(rcpt) for message in self.taken for rcpt in message.rcpts]

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                connection, _ = self._socket.accept()
                self.connections += 1
                at_once = 1 + sum(other.is_connected() for other in self.sessions.copy())
                self.peak = max(self.peak, at_once)
                session = Session(self, connection, self.connections, at_once)
                self.sessions.add(session)
                threading.Thread(target=session.run, daemon=True).start()


class Session:
    def __init__(self, host: Host, connection: socket.socket, number: int, at_once: int) -> None:
        self.socket, self.number = connection, number  # Numbers begin at 1.
        self.at_once = at_once  # Open connections when this one was accepted, including itself.
        self.address = connection.getsockname()[0]
        self.last: dict[str, str] = {}  # The latest command of each verb.
        self.tls, self.content = False, b""
        self._host, self._file, self.rcpts = host, connection.makefile("rb"), []

    def recipients(self) -> list[str]:
        """Those that the current transaction has accepted."""
        return [path_of(rcpt) for rcpt in self.rcpts]

    def is_connected(self) -> bool:
        """Asks the kernel, because the session's thread may not have seen the end yet."""
        poll, descriptor = select.poll(), self.socket.fileno()
        if descriptor < 0 or "QUIT" in self.last:
            return False
        poll.register(descriptor, select.POLLRDHUP)
        return not poll.poll(0)

    def run(self) -> None:
        try:
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self._say("GREETING", "220 host.test ESMTP")
            while line := self._file.readline():
                text = line.decode("utf-8", "replace").strip()
                self._host.heard.append((self.number, text))
                self._command(text, text.split(" ")[0].upper())
        except (OSError, EOFError):
            pass  # One side has hung up, or broke off a handshake.
        finally:
            self._host.sessions.discard(self)
            self._file.close()
            self.socket.close()

    def _say(self, verb: str, success: str) -> str:
        told = self._host.answers.get(verb)
        answer = (told(self) if callable(told) else told) or success
        if verb == "DOT" and answer.startswith("250"):  # Recorded before the client can act on the reply.
            self._host.taken.append(Taken(self.number, self.last["MAIL"], self.rcpts, self.tls, self.content))
        lines = answer.splitlines()
        ending = lines.pop() if lines and lines[-1] in (HANG_UP, RESET, SILENCE) else None
        self.socket.sendall("".join(f"{line}\r\n" for line in lines).encode())
        if ending == SILENCE:
            self._file.read()
        if ending == RESET:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        if ending or verb in ("CONTENT", "QUIT"):
            raise EOFError
        return answer

    def _command(self, text: str, verb: str) -> None:
        self.last[verb] = text
        context = self._host.tls.get(self.address) if isinstance(self._host.tls, dict) else self._host.tls
        if verb == "EHLO":
            lines = ["host.test", *self._host.keywords, *(["STARTTLS"] if context and not self.tls else [])]
            self._say(verb, "".join(f"250-{line}\n" for line in lines) + "250 HELP")
        elif verb == "STARTTLS":
            self._say(verb, "220 go on")
            self._say("HANDSHAKE", "")
            self.socket = context.wrap_socket(self.socket, server_side=True)
            self._file, self.tls = self.socket.makefile("rb"), True
        elif verb == "DATA":
            if self._say(verb, "354 go on").startswith("354"):
                self._content()
        elif self._say(verb, {"AUTH": "235 ok", "QUIT": "221 bye"}.get(verb, "250 ok")).startswith("250"):
            self.rcpts = {"MAIL": [], "RCPT": [*self.rcpts, text]}.get(verb, self.rcpts)

    def _content(self) -> None:
        if "CONTENT" in self._host.answers:
            self._file.read(40_000)
            self._say("CONTENT", "")
        lines = []
        while (line := self._file.readline()) != b".\r\n":
            if not line:
                raise EOFError
            lines.append(line)
        self.content = b"".join(lines)
        self._say("DOT", "250 taken")
