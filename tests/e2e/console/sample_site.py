"""The demo's sample data on three nodes that `holdfast setup` and `cluster grow` have made. No node file is edited."""

import shutil
import time

import installed
import netns
import sample_cluster
import sample_servers
import sample_statistics
from sample_mail import SHOP
from tools import must

UNTRUSTED_ADDRESSES = ("10.231.0.201", "10.231.0.202")


class Site(installed.Site):
    """Its machines have the statistics of the last month, which no command can add."""

    def __init__(self) -> None:
        super().__init__(domain=SHOP)
        self._statistics = sample_statistics.saved_figures(time.time())

    def add_machine(self, name: str = "") -> installed.Machine:
        machine = super().add_machine(name)
        (machine.data / "statistics").write_bytes(self._statistics)
        shutil.chown(machine.data / "statistics", "holdfast", "holdfast")
        return machine


class Sample(sample_cluster.Sample):
    """The servers are at netns.HUB, which may relay. `pem` has the certificate and key of servers and nodes."""

    network = "10.231.0.0/24"
    untrusted_address = UNTRUSTED_ADDRESSES[0]
    submission_port = 587

    def __init__(self, site: Site) -> None:
        for address in UNTRUSTED_ADDRESSES:
            must("ip", "addr", "add", f"{address}/32", "dev", "hub")
        site.dns.ttl = sample_cluster.DNS_TTL
        self.pem = site.environment["SSL_CERT_FILE"] = sample_cluster.make_certificate(site.home)
        shutil.chown(self.pem, "holdfast")
        super().__init__(site.home, sample_servers.Servers(site, self.pem, netns.HUB, site.zone))
        self.nodes = site.nodes
        site.setup("--next-hop", self.next_hop, "--trust", netns.HUB, "--tls-file", self.pem, "--submission",
                   "--console", postmaster=f"postmaster@{SHOP}")
        site.grow()
        self._extend_policy(self.policy, "streams, routes and the spam filter")
        self.fill()
