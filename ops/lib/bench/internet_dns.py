"""The addresses and DNS records of described receivers, and a resolver that is slow for each new question."""

import asyncio
import itertools
from collections.abc import Sequence
from typing import Any

import cluster
import dns_responder
import internet_network as network
from dns_responder import A, AAAA, MX, PTR, TXT, Answer
from internet_model import DNS_SECONDS, SENDER_DOMAIN, Receiver

TTL_SECONDS = 3600


class Zone:
    def __init__(self, receivers: Sequence[Receiver]) -> None:
        self.answers: dict[str, Answer] = {}
        self.delays: dict[str, float] = {}
        self.receivers: dict[str, Receiver] = {}  # By address.
        free = network.RECEIVERS.hosts()
        for number, receiver in enumerate(receivers, 1):
            addresses = [str(address) for address in itertools.islice(free, receiver.addresses)]
            self.receivers.update(dict.fromkeys(addresses, receiver))
            records = [(A, address) for address in addresses]
            if receiver.silent_ipv6:
                records.append((AAAA, str(network.SILENT_IPV6[number])))
            for domain in receiver.domains:
                hosts = {f"old.{domain.name}": [(A, str(network.SILENT[number]))]} if receiver.silent_first_mx else {}
                hosts.update(dict.fromkeys(domain.hosts, records))
                exchangers = [(MX, f"{10 * rank} {host}") for rank, host in enumerate(hosts, 1)]
                for name, found in {**hosts, domain.name: exchangers}.items():
                    self.answers[name] = Answer(records=tuple(found))
                    self.delays[name] = receiver.dns_delay
        self._add(SENDER_DOMAIN, (TXT, "v=spf1 ip4:192.0.2.0/24 ip6:2001:db8::/64 -all"))
        for number, source in enumerate(network.NODE_SOURCES, 1):
            self._add(cluster.host_name(number), (A, source))
            self._add(".".join(reversed(source.split("."))) + ".in-addr.arpa", (PTR, cluster.host_name(number)))

    def _add(self, name: str, *records: tuple[int, str]) -> None:
        self.answers[name] = Answer(records=self.answers.get(name, Answer()).records + records)


class Resolver(asyncio.DatagramProtocol):
    """All senders share its cache."""

    def __init__(self, zone: Zone) -> None:
        self._zone = zone
        self._known_at: dict[tuple[str, bytes], float] = {}  # By name and type.

    def connection_made(self, transport: Any) -> None:
        self._transport = transport

    def datagram_received(self, packet: bytes, peer: Any) -> None:
        loop = asyncio.get_running_loop()
        name, end = dns_responder.decode_name(packet, 12)
        _, reply = dns_responder.reply_to(packet, self._zone.answers, TTL_SECONDS, zone=name.rpartition(".")[2])
        known_at = self._known_at.setdefault((name, packet[end:end + 2]),
                                             loop.time() + self._zone.delays.get(name, DNS_SECONDS))
        loop.call_at(known_at, self._send, reply, peer)

    def _send(self, reply: bytes, peer: Any) -> None:
        if not self._transport.is_closing():
            self._transport.sendto(reply, peer)
