"""The network of `ops/dev bench internet`, inside netns.enter(). No route leads out of it.

Each node has a namespace with one IPv4 and one IPv6 source address. The receivers, DNS and Postfix are on the hub.
"""

import collections
import contextlib
import ipaddress
import json
import os
import resource
import subprocess
import tempfile
from collections.abc import Iterator

import cases
import netns
from internet_model import SOURCES

RECEIVERS = ipaddress.IPv4Network("198.18.0.0/16")
SILENT = ipaddress.IPv4Network("198.19.0.0/16")
SILENT_IPV6 = ipaddress.IPv6Network("2001:db8:dead::/64")
NODE_SOURCES = tuple(f"192.0.2.{1 + number}" for number in range(SOURCES))
POSTFIX_SOURCES = tuple(f"192.0.2.{11 + number}" for number in range(SOURCES))
_GATEWAY, _GATEWAY_IPV6 = "192.0.2.254", "2001:db8::fe"

# The sets have one element for each connection, however often its SYN is repeated.
_FIREWALL = f"""table inet silent {{
  set v4 {{ type ipv4_addr . inet_service . ipv4_addr; flags dynamic; }}
  set v6 {{ type ipv6_addr . inet_service . ipv6_addr; flags dynamic; }}
  chain in {{
    type filter hook input priority 0;
    ip daddr {SILENT} add @v4 {{ ip saddr . tcp sport . ip daddr }} drop
    ip6 daddr {SILENT_IPV6} add @v6 {{ ip6 saddr . tcp sport . ip6 daddr }} drop
  }}
}}
"""


def _ip(enter: tuple[str, ...], *commands: str) -> None:
    subprocess.run([*enter, "ip", "-batch", "-"], input="\n".join([*commands, ""]), text=True, check=True)


@contextlib.contextmanager
def network() -> Iterator[netns.Links]:
    """Once for a process."""
    cases.expect(netns.inside(), "the network can only be created after netns.enter()")
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    with netns.Links() as links, tempfile.NamedTemporaryFile("w", prefix="holdfast-") as resolver:
        _ip((), *(f"addr add {address}/24 dev hub" for address in (_GATEWAY, *POSTFIX_SOURCES)),
            f"addr add {_GATEWAY_IPV6}/64 dev hub nodad",
            *(f"route add local {block} dev lo" for block in (RECEIVERS, SILENT, SILENT_IPV6)))
        for number, source in enumerate(NODE_SOURCES, 1):
            _ip(links.host(number).enter, f"addr add {source}/24 dev eth0", f"route add default via {_GATEWAY}",
                f"addr add 2001:db8::{number}/64 dev eth0 nodad", f"route add ::/0 via {_GATEWAY_IPV6}")
        subprocess.run(["nft", "-f", "-"], input=_FIREWALL, text=True, check=True)
        print(f"nameserver {netns.HUB}", file=resolver, flush=True)
        os.chmod(resolver.name, 0o644)  # For Postfix's user.
        subprocess.run(["mount", "--bind", resolver.name, "/etc/resolv.conf"], check=True)
        yield links


def silent_connections() -> collections.Counter[tuple[str, str]]:
    """Attempts to connect to a silent address so far, by source and destination address."""
    table = json.loads(subprocess.check_output(["nft", "--json", "list", "table", "inet", "silent"]))
    found = (one["concat"] for entry in table["nftables"] for one in entry.get("set", {}).get("elem", ()))
    return collections.Counter((source, destination) for source, _, destination in found)
