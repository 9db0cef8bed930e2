"""A bulk_world.World for following a guide: one node from `holdfast setup`, or three from `cluster grow`.

The nodes have the default ports and timers, and the API has HTTPS. Clients are untrusted unless they log in or connect
from TRUSTED. Servers on the test's loopback are also on that of each node. Call netns.require() first.
"""

import contextlib

import bulk_world
import harness
import installed
import netns
import sink

TRUSTED = "198.51.100.9"


class World(bulk_world.World):
    """`policy`: lines after those of `setup`. A backup MX has no route; the sink is the primary of `hosted`."""

    def __init__(self, nodes: int = 1, policy: str = "", role: str = "bulk", hosted: str = "") -> None:
        super().__init__(nodes, https=True)
        self._lines, self._role, self._hosted = policy, role, hosted

    def __enter__(self) -> "World":
        with contextlib.ExitStack() as stack:
            site = self.site = stack.enter_context(installed.Site(local=self._count == 1, domain=bulk_world.DOMAIN))
            self.folder, self.certificate, self.nodes = site.home, site.certificate, site.nodes
            self.sink = stack.enter_context(sink.Sink(sink.SinkOptions()))  # On loopback, unlike the site's.
            self.dns, self.zone, self.cluster = site.dns, site.zone, site.cluster
            self.dns.ttl = 1  # The node asks for a DKIM record before it is published.
            site.setup("--next-hop", f"127.0.0.1:{self.sink.port}", *site.tls, "--submission", "--api",
                       "--trust", TRUSTED, *(["--domain", self._hosted] if self._hosted else []),
                       role=self._role, postmaster="operator@outside.test")
            if self._count > 1:
                site.grow()
                site.share_loopback()
            site.add_clients(TRUSTED)
            self.curl_environment = {"no_proxy": "*", "CURL_CA_BUNDLE": str(self.certificate)}
            self._policy = self.node.cli_json("policy", "show")["policy_text"]
            if self._lines:
                self.set_policy(self._lines)
            self.key = self.add_user(bulk_world.USER)
            self._stack = stack.pop_all()
        return self

    def set_policy(self, lines: str) -> None:
        """The policy of `setup`, and these lines."""
        self.site.apply_policy(self._policy + lines)

    def address(self, node: harness.Node) -> str:
        """Not loopback, which may relay."""
        return netns.HUB if self._count == 1 else str(node.options.address)

    def url(self, node: harness.Node | None = None) -> str:
        return f"https://{'127.0.0.1' if self._count == 1 else (node or self.node).name}:443"

    def smtp_port(self, node: harness.Node, user: str | None) -> int:
        return 587 if user else int(node.smtp_port)
