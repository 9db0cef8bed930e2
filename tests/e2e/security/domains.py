"""What others see of a domain, and what its owner has to publish: whoever pastes the advice of `holdfast domain check`
into the zone has no problem left. And a DKIM key signs when all name servers of the zone have its record.

  ops/dev run tests/e2e/security/domains.py [--only NAME]

It runs in a network namespace, so that name servers have port 53 and nodes public addresses; nothing leaves it.
"""

import contextlib
import dataclasses
import json
import pathlib
import subprocess
import sys
import tempfile
from collections.abc import Iterator

import cases
import cluster as cluster_module
import dns_responder
import harness
import netns
from cases import expect, expect_equal, wait_until
from dns_zone import Zone

NAME_SERVERS = ("192.0.2.53", "192.0.2.54")
SECONDS = 40


class PublicCluster(cluster_module.Cluster):
    """Node N connects to others from 192.0.2.N."""

    def make_node(self, options: harness.NodeOptions) -> harness.Node:
        number = options.node_extra.split("node_id: ")[1].split("\n")[0]
        source = f'attempts {{ source_addresses: "192.0.2.{number}" }}\n'
        return harness.Node(dataclasses.replace(options, node_extra=options.node_extra + source))


@dataclasses.dataclass
class World:
    cluster: PublicCluster
    resolved: Zone  # What the nodes' resolver says.
    servers: tuple[Zone, Zone]  # What the zones' own name servers say.

    @property
    def node(self) -> harness.Node:
        return self.cluster.nodes[0]

    def key(self, domain: str) -> dict:
        return dict(self.node.dkim_check(domain)[-1])


@contextlib.contextmanager
def world() -> Iterator[World]:
    addresses = [f"192.0.2.{number}" for number in (1, 2, 3)] + list(NAME_SERVERS)
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for address in addresses:
        subprocess.run(["ip", "addr", "add", f"{address}/32", "dev", "lo"], check=True)
    resolved, servers = Zone(), (Zone(), Zone())
    with contextlib.ExitStack() as stack:
        resolver = stack.enter_context(dns_responder.Responder(resolved, ttl=1))
        for address, zone in zip(NAME_SERVERS, servers):
            stack.enter_context(dns_responder.Responder(zone, address, 53, ttl=1))
        key = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory())) / "secrets.key"
        options = harness.NodeOptions(
            node_extra=f'resolver {{ forwarders: "127.0.0.1:{resolver.port}" }}\nsecrets_key_file: "{key}"\n')
        cluster = stack.enter_context(PublicCluster(3, options))
        cluster.start()
        cluster.nodes[0].cli("secret", "key", "create", "--file", str(key))
        yield World(cluster, resolved, servers)


def problems_of(node: harness.Node) -> tuple[list[str], float]:
    """Its warnings about domains, and the metric."""
    warnings = [text for text in node.status().get("warnings", []) if "domain check" in text]
    return warnings, node.metric("holdfast_domains_with_problems")


def advice_mends_all(at: World) -> str:
    """Each node knows where the others connect from, and what one finds all know."""
    other = at.cluster.nodes[1]
    at.node.cli("dkim", "add", "shop.example")
    wait_until(lambda: "node 3" not in other.cli("domain", "check", "shop.example", check=False).stdout, SECONDS,
               "beats with addresses", poll=0.3)
    first = other.cli("domain", "check", "shop.example", check=False)
    expect_equal(first.returncode, 1, "exit code")
    for subject in ("SPF", "DKIM", "DMARC", "PTR"):
        expect(f"FAIL   {subject} " in first.stdout, f"{subject}: {first.stdout}")
    third = at.cluster.nodes[2]
    wait_until(lambda: problems_of(third)[1] == 1, SECONDS, "known to all", poll=0.3)
    expect("fails for shop.example" in problems_of(third)[0][0], f"{problems_of(third)}")

    def mended() -> bool:
        found = other.cli("--output", "json", "domain", "check", "shop.example", check=False)
        answer = json.loads(found.stdout)
        findings = answer["domains"][0]["findings"] + answer["nodes"]
        for record in [record for one in findings for record in one.get("publish", [])]:
            at.resolved.add(record["name"], record["type"], record["value"], record.get("replaces", False))
        return found.returncode == 0 and all(one["verdict"] == "ok" for one in findings)
    # Some advice leads to the next: a name wants an address. What the resolver remembers is over after a second.
    wait_until(mended, SECONDS, lambda: f"mended: {other.cli('domain', 'check', 'shop.example', check=False).stdout}",
               poll=1.1)
    wait_until(lambda: problems_of(third) == ([], 0), SECONDS, "no warning", poll=0.3)
    said = "".join(node.log_text() for node in at.cluster.nodes)
    expect_equal((said.count("event=domain_refused"), said.count("event=domain_mended")), (1, 1), "events")
    text = at.node.cli("domain", "check", "--all").stdout
    expect("covers the outgoing addresses of all 3 nodes" in text, text)
    return str(text.splitlines()[1])


def all_name_servers_count(at: World) -> str:
    for address, host in zip(NAME_SERVERS, ("ns1.two.example", "ns2.two.example")):
        at.resolved.add("two.example", "NS", host)
        at.resolved.add(host, "A", address)
    record = at.node.cli_json("dkim", "add", "two.example")["key"]["records"][0]
    for zone in (at.resolved, at.servers[0]):
        zone.add(record["name"], "TXT", record["value"])
    wait_until(lambda: at.key("two.example")["detail"] == "found on 1 of 2 name servers", SECONDS,
               lambda: f"one of two: {at.key('two.example')}", poll=0.3)
    expect_equal(at.key("two.example")["state"], "waiting", "its state")
    at.servers[1].add(record["name"], "TXT", record["value"])
    wait_until(lambda: at.key("two.example")["state"] == "signing", SECONDS, lambda: f"{at.key('two.example')}",
               poll=0.3)
    return str(at.node.cli("dkim", "list", "two.example").stdout.splitlines()[1])


def selectors_are_not_used_twice(at: World) -> None:
    """Others may remember the record of a key that was taken away."""
    old = at.key("two.example")["selector"]
    at.node.cli("dkim", "remove", "two.example", "--force")
    expect("two.example" not in at.node.cli("dkim", "list").stdout, "it is still listed")
    new = at.node.cli_json("dkim", "add", "two.example")["key"]["selector"]
    expect(new != old, f"{new} again")
    refused = at.node.cli("dkim", "add", "two.example", "--selector", old, check=False)
    expect("may still be cached" in refused.stderr, refused.stderr)


def main() -> int:
    counter = cases.from_arguments(__doc__)
    netns.require()
    with world() as at:
        for case in (advice_mends_all, all_name_servers_count, selectors_are_not_used_twice):
            counter.run(case.__name__.replace("_", " "), case, at)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
