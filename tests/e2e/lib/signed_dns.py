"""Name servers with signed zones: Debian's Knot serves what it has signed, and its Unbound validates for the machine.

    zones = {".": [...], "example": [...]}       # Records as zone files have them, without SOA, NS and DS.
    with signed_dns.Servers(directory, zones) as dns:
        dns.anchor                               # File with the root's key.
    # 127.0.0.1 answers as a machine's resolver does, 127.0.0.3 as the world's name servers.

Both take port 53, so this wants a network namespace of its own (netns.py). `ops/dev setup` only unpacks them, because
their packages start services.
"""

import dataclasses
import pathlib
import re
import shutil
import socket
import subprocess
import types
import typing

import cases
import unpacked
from tools import must

KNOTD, KEYMGR = "holdfast-unpacked/knot/usr/sbin/knotd", "holdfast-unpacked/knot/usr/sbin/keymgr"
UNBOUND = "holdfast-unpacked/unbound/usr/sbin/unbound"
WORLD, RESOLVER = "127.0.0.3", "127.0.0.1"
LONG_AGO = 1600000000  # Signatures from then have ended.

ZONE = """{zone} 60 SOA ns.example. root.example. 1 3600 600 86400 60
{zone} 60 NS ns.example.
"""
SIGNING = """server:
    rundir: "{directory}/run"
database:
    storage: "{directory}"
policy:
  - id: once
    single-type-signing: on
    rrsig-lifetime: 7d
    rrsig-refresh: 2d
template:
  - id: default
    storage: "{directory}/plain"
    file: "%s.zone"
    dnssec-signing: on
    dnssec-policy: once
zone:
"""
SERVING = """server:
    rundir: "{directory}/run"
    listen: {address}@53
database:
    storage: "{directory}/served"
template:
  - id: default
    storage: "{directory}/signed"
    file: "%s.zone"
    journal-content: none
    zonefile-sync: -1
zone:
"""
VALIDATING = """server:
    directory: "{directory}"
    chroot: ""
    username: ""
    pidfile: ""
    use-syslog: no
    logfile: "{directory}/unbound.log"
    interface: {address}
    do-not-query-localhost: no
    trust-anchor-file: "{anchor}"
    module-config: "validator iterator"
remote-control:
    control-enable: no
forward-zone:
    name: "."
    forward-addr: {world}
"""


def available() -> str:
    """Why they can't be used here, or an empty string."""
    if shutil.which("kzonesign") is None:
        return "knot-dnssecutils is not installed: run ops/dev setup test"
    try:
        for program in (KNOTD, KEYMGR, UNBOUND):
            unpacked.find(program)
    except FileNotFoundError as error:
        return str(error)
    return ""


@dataclasses.dataclass(frozen=True)
class Zone:
    """`forged`: (what was signed, what is served), regular expression and text."""

    records: typing.Sequence[str]
    signed: bool = True
    expired: bool = False
    forged: tuple[str, str] = ("", "")


class Servers:
    """`zones` by name, "." and "example", children before their parents."""

    def __init__(self, directory: pathlib.Path, zones: dict[str, Zone]) -> None:
        self.anchor = directory / "root.key"
        self._directory = directory
        self._zones = zones
        self._running: list[subprocess.Popen[bytes]] = []

    def __enter__(self) -> "Servers":
        for name in ("run", "plain", "signed", "served"):
            (self._directory / name).mkdir()
        self._sign()
        serving = SERVING.format(directory=self._directory, address=WORLD)
        self._start("knot", unpacked.find(KNOTD), "-c", serving + self._zone_lines(), address=WORLD)
        validating = VALIDATING.format(directory=self._directory, address=RESOLVER, anchor=self.anchor, world=WORLD)
        self._start("unbound", unpacked.find(UNBOUND), "-dc", validating, address=RESOLVER)
        return self

    def __exit__(self, kind: typing.Optional[type[BaseException]], error: typing.Optional[BaseException],
                 trace: typing.Optional[types.TracebackType]) -> None:
        for process in self._running:
            process.terminate()
        for process in self._running:
            process.wait()

    def _zone_lines(self) -> str:
        return "".join(f'  - domain: "{name}"\n    file: "{self._file(name)}"\n' for name in self._zones)

    @staticmethod
    def _file(name: str) -> str:
        return "root.zone" if name == "." else f"{name}.zone"

    def _sign(self) -> None:
        configuration = self._directory / "signing.conf"
        configuration.write_text(SIGNING.format(directory=self._directory) + self._zone_lines())
        delegations: list[str] = []
        for name, zone in self._zones.items():
            full = "." if name == "." else f"{name}."
            below = [line for line in delegations if line.split()[0] != full and
                     (name == "." or line.split()[0].endswith(f".{full}"))]
            delegations = [line for line in delegations if line not in below]
            plain = self._directory / "plain" / self._file(name)
            plain.write_text(ZONE.format(zone=full) + "\n".join([*below, *zone.records, ""]))
            signed = self._directory / "signed" / self._file(name)
            if not zone.signed:
                shutil.copyfile(plain, signed)
            else:
                when = ["-t", str(LONG_AGO)] if zone.expired else []
                must("kzonesign", "-c", str(configuration), *when, "-o", str(signed.parent), full)
            if zone.forged[0]:
                text, count = re.subn(*zone.forged, signed.read_text())
                cases.expect(count > 0, f"nothing to forge in {name}")
                signed.write_text(text)
            delegations.append(f"{full} 60 NS ns.example.")
            if zone.signed:
                records = must(str(unpacked.find(KEYMGR)), "-c", str(configuration), full, "ds").splitlines()
                delegations.append(records[0].replace(" DS ", " 60 DS ", 1))
        self.anchor.write_text(must(str(unpacked.find(KEYMGR)), "-c", str(configuration), ".", "dnskey"))

    def _start(self, name: str, program: pathlib.Path, flag: str, configuration: str, address: str) -> None:
        file = self._directory / f"{name}.conf"
        file.write_text(configuration)
        log = self._directory / f"{name}.out"
        with log.open("wb") as out:
            self._running.append(subprocess.Popen([str(program), flag, str(file)], stdout=out, stderr=out))

        def answers() -> bool:
            try:
                socket.create_connection((address, 53), 1).close()
            except OSError:
                return False
            return True
        cases.wait_until(answers, 20, lambda: f"{name} answers: {log.read_text()}", poll=0.05)
