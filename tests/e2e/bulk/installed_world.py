"""A bulk_world.World for following a guide: one node from `holdfast setup --role bulk`, with its ports and policy.

The API has HTTPS, and all of loopback may relay. Call netns.require() first.
"""

import contextlib

import bulk_world
import harness
import installed
import sink


class World(bulk_world.World):
    mx_address = "127.0.0.2"  # Postfix takes 127.0.0.1:25 for itself.

    def __init__(self) -> None:
        super().__init__(https=True)

    def __enter__(self) -> "World":
        with contextlib.ExitStack() as stack:
            site = stack.enter_context(installed.Site(local=True, domain=bulk_world.DOMAIN))
            self.folder, self.certificate, self.nodes = site.home, site.certificate, site.nodes
            self.sink = stack.enter_context(sink.Sink(sink.SinkOptions()))  # On loopback, unlike the site's.
            self.dns, self.zone = site.dns, site.zone
            self.dns.ttl = 1  # The node asks for a DKIM record before it is published.
            site.setup("--next-hop", f"127.0.0.1:{self.sink.port}", *site.tls, "--submission", "--api",
                       "--trust", "192.0.2.0/24", role="bulk")
            self.node.api_port = 443
            self.curl_environment = {"no_proxy": "*", "CURL_CA_BUNDLE": str(self.certificate)}
            self._policy = self.node.cli_json("policy", "show")["policy_text"]
            self.key = self.add_user(bulk_world.USER)
            self._stack = stack.pop_all()
        return self

    def set_policy(self, lines: str) -> None:
        """The policy of `setup`, and these lines."""
        self.node.cli("policy", "apply", "-", input_text=self._policy + lines)

    def smtp_port(self, node: harness.Node, user: str | None) -> int:
        return 587 if user else int(node.smtp_port)
