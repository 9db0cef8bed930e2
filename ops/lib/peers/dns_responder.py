"""A DNS server for tests, over UDP on loopback: answers what it is told to, lies included.

    with Responder({"nx.test": Answer(rcode=NXDOMAIN)}) as responder: responder.port, responder.asked()

A name that it was not told about does not exist.
"""

import contextlib
import dataclasses
import ipaddress
import socket
import struct
import threading

NOERROR, SERVFAIL, NXDOMAIN = 0, 2, 3
A, NS, CNAME, SOA, PTR, MX, TXT, AAAA, TLSA = 1, 2, 5, 6, 12, 15, 16, 28, 52
TTL_SECONDS = 60
SO_RCVBUFFORCE = 33


@dataclasses.dataclass(frozen=True)
class Answer:
    """Records are (type, data) with data as text: "127.0.0.1" for A, "::1" for AAAA, "10 host.test" for MX,
    "3 1 1 00ff" for TLSA, a name for CNAME, NS and PTR, any text for TXT (a tuple of texts where its strings are to end elsewhere
    than at 255 octets).
    A question for another type of the same name has an empty answer, but a CNAME answers all types."""

    records: tuple = ()
    rcode: int = NOERROR
    silent: bool = False  # The question gets no reply at all.


def encode_name(name):
    labels = [label.encode() for label in name.rstrip(".").split(".") if label]
    return b"".join(bytes([len(label)]) + label for label in labels) + b"\0"


def decode_name(packet, at):
    """(name in lower case, offset behind it) of a name without compression, as questions have it."""
    labels = []
    while packet[at]:
        labels.append(packet[at + 1:at + 1 + packet[at]].decode("ascii", "replace").lower())
        at += 1 + packet[at]
    return ".".join(labels), at + 1


def encode_data(kind, text):
    if kind == A:
        return ipaddress.IPv4Address(text).packed
    if kind == AAAA:
        return ipaddress.IPv6Address(text).packed
    if kind == TLSA:
        usage, selector, matching, association = text.split(" ")
        return bytes([int(usage), int(selector), int(matching)]) + bytes.fromhex(association)
    if kind == MX:
        preference, host = text.split(" ")
        return struct.pack("!H", int(preference)) + encode_name(host)
    if kind == TXT:
        strings = [text[at:at + 255] for at in range(0, len(text), 255)] if isinstance(text, str) else text
        return b"".join(bytes([len(string)]) + string.encode() for string in strings)
    return encode_name(text)


def encode_record(name, kind, data, ttl):
    return encode_name(name) + struct.pack("!HHIH", kind, 1, ttl, len(data)) + data


def reply_to(packet, answers, ttl=TTL_SECONDS, zone="test"):
    """(name, the reply to one question; empty if there is to be none). Negative answers have the SOA of `zone`."""
    identity, flags = struct.unpack("!HH", packet[:4])
    name, end = decode_name(packet, 12)
    kind = struct.unpack("!H", packet[end:end + 2])[0]
    answer = answers.get(name, Answer(rcode=NXDOMAIN))
    if answer.silent:
        return name, b""
    found = [encode_record(name, have, encode_data(have, text), ttl) for have, text in answer.records
             if have in (kind, CNAME)]
    authority = []
    if not found and answer.rcode in (NOERROR, NXDOMAIN):
        start = encode_name("ns.test") + encode_name("root.test") + struct.pack("!IIIII", 1, 60, 60, 60, ttl)
        authority = [encode_record(zone, SOA, start, ttl)]
    # A reply, recursion available; the rest as asked.
    head = struct.pack("!HHHHHH", identity, (flags & 0x0100) | 0x8080 | answer.rcode, 1, len(found), len(authority), 0)
    return name, head + packet[12:end + 4] + b"".join(found + authority)


class Responder:
    """See the module's text. Its thread ends with the `with` block. `address` and `port` as for bind().
    `ttl`: seconds for which others may remember an answer, also that there is none. `answers` may change meanwhile."""

    def __init__(self, answers, address="127.0.0.1", port=0, ttl=TTL_SECONDS):
        self._answers = answers
        self.ttl = ttl
        self._asked = []
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        # Hundreds of questions may arrive at once. Only root may exceed the system's limit.
        with contextlib.suppress(PermissionError):
            self._socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 4 << 20)
        self._socket.bind((address, port))
        self._thread = threading.Thread(target=self._run)

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_):
        # An empty packet from ourselves is the end.
        self._socket.sendto(b"", self._socket.getsockname())
        self._thread.join()
        self._socket.close()

    @property
    def port(self):
        return self._socket.getsockname()[1]

    def asked(self):
        """The names asked for so far, in order."""
        return list(self._asked)

    def _run(self):
        while True:
            packet, peer = self._socket.recvfrom(4096)
            if not packet:
                return
            name, reply = reply_to(packet, self._answers, self.ttl)
            self._asked.append(name)
            if reply:
                self._socket.sendto(reply, peer)
