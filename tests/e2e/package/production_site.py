"""The surroundings of a production cluster, in the test's own network: DNS, an ACME CA, a mail server and machines."""

import contextlib
import ipaddress
import pathlib
import re
import shutil

import booted_system
import cases
import dns_responder
import netns
import pebble
import sink
from dns_responder import A, MX, PTR, TXT, Answer
from tools import must

WORLD = "192.0.2.1"
NUMBERS = {"relay1": 11, "relay2": 12, "relay3": 13, "workstation": 50}
NODES = {f"relay{number}.example.com": f"192.0.2.1{number}" for number in (1, 2, 3)}
SHARED = "relay.example.com"


def prepared_zone() -> dict[str, Answer]:
    spf = (TXT, f"v=spf1 a:{SHARED} -all")
    nodes = tuple((MX, f"20 {name}") for name in NODES)
    # Pebble takes the first address, so the shared name fails until the last node has joined.
    zone = {SHARED: Answer(tuple((A, address) for address in reversed(NODES.values()))),
            "example.com": Answer((spf, (MX, "10 mail.example.com"), *nodes)),
            "_dmarc.example.com": Answer(((TXT, "v=DMARC1; p=reject; rua=mailto:dmarc@example.com"),)),
            "bounce.example.com": Answer((spf, *nodes)),
            "example.org": Answer(((MX, "10 mail.example.com"),))}
    for name, address in {**NODES, "mail.example.com": WORLD}.items():
        zone[name] = Answer(((A, address), (TXT, "v=spf1 a -all")))
        zone[ipaddress.ip_address(address).reverse_pointer] = Answer(((PTR, name),))
    return zone


class Site:
    """`system` is the archive of a Debian system. Its machines trust the ACME CA, as real ones do."""

    def __init__(self, stack: contextlib.ExitStack, folder: pathlib.Path, system: pathlib.Path, package: pathlib.Path):
        self.folder, self._package, self._tree = folder, package, folder / "tree"
        self._links = stack.enter_context(netns.Links())
        must("ip", "addr", "add", f"{WORLD}/24", "dev", "hub")
        for number in NUMBERS.values():
            for command in ("addr flush dev eth0", f"addr add 192.0.2.{number}/24 dev eth0",
                            f"route add default via {WORLD}"):
                must(*self._links.host(number).enter, "ip", *command.split())
        self.zone = prepared_zone()
        stack.enter_context(dns_responder.Responder(self.zone, WORLD, 53, ttl=1))
        self.ca = stack.enter_context(pebble.Pebble(folder, 80, f"{WORLD}:53", WORLD))
        self.sink = stack.enter_context(sink.Sink(sink.SinkOptions(address=WORLD), 25))
        booted_system.prepare_host()
        booted_system.unpack(system, self._tree, WORLD)
        with open(self._tree / "etc/ssl/certs/ca-certificates.crt", "a") as trusted:
            trusted.write(self.ca.authority.read_text() + self.ca.root().read_text())
        self.machines: dict[str, booted_system.System] = {}
        self.transcript = folder / "transcript"
        stack.callback(self.destroy)

    def move_behind_nat(self) -> None:
        """Gives the nodes only private addresses, with 1:1 NAT and a peer port that is closed on the public side."""
        must("ip", "addr", "add", "10.0.0.1/24", "dev", "hub")
        pathlib.Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
        inward, outward = "", ""
        for public in NODES.values():
            number = int(public.rpartition(".")[2])
            for command in ("addr flush dev eth0", f"addr add 10.0.0.{number}/24 dev eth0",
                            "route replace default via 10.0.0.1"):
                must(*self._links.host(number).enter, "ip", *command.split())
            must("ip", "addr", "add", f"{public}/32", "dev", "hub")
            inward += f"ip daddr {public} tcp dport != 7026 dnat to 10.0.0.{number};"
            outward += f"ip saddr 10.0.0.{number} ct status dnat snat to {public};"
        must(*self._links.host(NUMBERS["workstation"]).enter, "ip", "route", "add", "unreachable", "10.0.0.0/24")
        must("nft", "-f", "-", input="table ip nat {\n" + "".join(
            f"chain {hook} {{ type nat hook {hook} priority 0; {rules} }}\n"
            for hook, rules in (("prerouting", inward), ("output", inward), ("postrouting", outward))) + "}\n")

    def rename(self, old: str, new: str) -> None:
        """In DNS. The old name keeps its address."""
        self.zone[new] = self.zone[old]
        self.zone[ipaddress.ip_address(NODES[old]).reverse_pointer] = Answer(((PTR, new),))

    def destroy(self) -> None:
        while self.machines:
            self.machines.popitem()[1].destroy()

    def boot(self, name: str, with_package: bool = False) -> None:
        """A clean machine, in place of any with that name."""
        if name in self.machines:
            self.machines[name].destroy()
        self.machines[name] = booted_system.System(self._tree, name, self._links.host(NUMBERS[name]).enter)
        self.machines[name].wait_booted()
        if with_package:
            shutil.copy(self._package, self.machines[name].root / "root/holdfast_trial.deb")

    def copy_sendmail_package(self, name: str) -> None:
        package = self._package.with_name(self._package.name.replace("holdfast_", "holdfast-sendmail_"))
        shutil.copy(package, self.machines[name].root / "root/holdfast-sendmail_trial.deb")

    def note(self, text: str) -> None:
        with open(self.transcript, "a") as file:
            file.write(f"{text}\n")

    def run(self, name: str, command: str, noted: bool = False) -> str:
        """Also publishes the DKIM records that the command prints."""
        run = self.machines[name].run(command)
        shown = f"{name}# {command}\n{run.stdout}"
        if noted:
            self.note(shown)
        cases.expect(run.returncode == 0, f"exit code {run.returncode}:\n{shown}")
        for owner, value in re.findall(r"(\S+\._domainkey\.\S+)\. IN TXT (.*)", run.stdout, re.M):
            self.zone[owner] = Answer(((TXT, "".join(re.findall(r'"([^"]*)"', value))),))
        return run.stdout
