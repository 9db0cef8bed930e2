"""Relays that a benchmark measures, each in front of one next hop: holdfastd, alone or as a cluster, and Postfix.

with Holdfast(3, to_sink(sink.port, 50)) as relay:
    relay.ports ...                    # Where mail is offered, to all alike.
    cases.wait_until(relay.drained, ...)
"""

import contextlib
import dataclasses
import pathlib
import re
import subprocess
import sys
import tempfile
from typing import Any, Protocol, Self

import cases
import cluster
import cpu
import dns_responder
import harness
import postfix

SENDER_DOMAIN = "back.test"  # Of holdfast-bench's messages.
DNS_TTL_SECONDS = 3600


class Relay(Protocol):
    title: str
    ports: list[int]

    def __enter__(self) -> "Relay": ...

    def __exit__(self, *reason: Any) -> None: ...

    def pids(self) -> list[int]:
        """Its processes now."""

    def drained(self) -> bool:
        """Nothing waits in it."""


def proc_numbers(pids: list[int], file: str, field: str) -> int:
    """The sum of a field of /proc/PID/FILE, over the processes that still exist."""
    total = 0
    for pid in pids:
        with contextlib.suppress(OSError):
            text = pathlib.Path(f"/proc/{pid}/{file}").read_text()
            total += sum(map(int, re.findall(rf"^{field}:\s*(\d+)", text, re.M)))
    return total


def to_sink(port: int, connections_out: int) -> harness.NodeOptions:
    """Options of nodes that send everything there."""
    return harness.NodeOptions(routes={"*": f"[127.0.0.1]:{port}"}, connections_per_destination_max=connections_out)


class Holdfast:
    """One node, or a cluster whose nodes share this machine and its disk; each queue group has its leader at home."""

    def __init__(self, count: int, options: harness.NodeOptions, more: str = "") -> None:
        self.title = {1: "one node", 3: "three nodes"}.get(count, f"{count} nodes") + more
        options = dataclasses.replace(options, steady_leaders=False)
        self._owner: Any = harness.Node(options) if count == 1 else cluster.Cluster(count, options)
        self.nodes: list[harness.Node] = [self._owner] if count == 1 else self._owner.nodes
        self.ports = [node.smtp_port for node in self.nodes]
        self.parked = 0  # Messages that stay queued: drained() does not wait for them.

    def use_programs(self, folder: pathlib.Path) -> None:
        """Before the start: the nodes run another build, such as that of released.programs()."""
        for node in self.nodes:
            node.program, node.client = str(folder / node.program), str(folder / node.client)

    def add_limits(self, fields: str) -> None:
        """Before the start: more fields of the policy's `limits`."""
        for node in self.nodes:
            policy = node.directory / "policy.textproto"
            policy.write_text(policy.read_text().replace("limits {", f"limits {{ {fields}"))

    def __enter__(self) -> "Holdfast":
        try:
            self._owner.start()
        except BaseException:
            self._owner.__exit__(*sys.exc_info())
            raise
        return self

    def __exit__(self, *reason: Any) -> None:
        self._owner.__exit__(*reason)

    def pids(self) -> list[int]:
        return [node.process.pid for node in self.nodes]

    def memory_mib(self) -> float:
        """The sum of the nodes' peaks."""
        return proc_numbers(self.pids(), "status", "VmHWM") / 1024

    def drained(self) -> bool:
        counts = [node.queue() for node in self.nodes]
        return all(count is not None and count["messages"] <= self.parked for count in counts)


def without_history(count: int, options: harness.NodeOptions) -> Holdfast:
    extra = options.node_extra + "history { keep: false }\n"
    return Holdfast(count, dataclasses.replace(options, node_extra=extra), ", no history")


class Signing(Holdfast):
    """It signs each message with a key of 2048 bits, as its sender's domain has it in DNS."""

    def __init__(self, count: int, options: harness.NodeOptions,
                 zone: dict[str, dns_responder.Answer] | None = None) -> None:
        self._directory = tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp")
        self._secrets = pathlib.Path(self._directory.name) / "secrets.key"
        self._zone = dict(zone or {})
        self._dns = dns_responder.Responder(self._zone, ttl=1)
        extra = (f"{options.node_extra}secrets_key_file: {harness.text_string(str(self._secrets))}\n"
                 f'resolver {{ forwarders: "127.0.0.1:{self._dns.port}" }}\n')
        super().__init__(count, dataclasses.replace(options, node_extra=extra), ", signing")

    def __enter__(self) -> Self:
        subprocess.run([harness.find_binary("ops/cli/holdfast"), "secret", "key", "create", "--file", self._secrets],
                       check=True, stdout=subprocess.DEVNULL)
        with contextlib.ExitStack() as started:
            started.enter_context(self._directory)
            started.enter_context(self._dns)
            super().__enter__()
            started.push(super().__exit__)
            self.configure()
            self._started = started.pop_all()
        return self

    def configure(self) -> None:
        """Runs once the nodes accept mail."""
        node = self.nodes[0]
        record = node.cli_json("dkim", "add", SENDER_DOMAIN)["key"]["records"][0]
        self._zone[record["name"]] = dns_responder.Answer(records=((dns_responder.TXT, record["value"]),))
        cases.wait_until(lambda: node.dkim_check(SENDER_DOMAIN)[0]["state"] == "signing", 60,
                         "the key signs", poll=0.3)
        self._dns.ttl = DNS_TTL_SECONDS

    def __exit__(self, *reason: Any) -> None:
        self._started.__exit__(*reason)


class Postfix:
    """With the settings of postfix.py. More connections than its own 20 to the next hop make it no faster."""

    title = "Postfix"

    def __init__(self, sink_port: int, extra: str = "", services: str = "") -> None:
        self._postfix = postfix.Postfix(sink_port, extra, services)
        self.ports = [self._postfix.port]

    def __enter__(self) -> "Postfix":
        self._postfix.__enter__()
        return self

    def __exit__(self, *reason: Any) -> None:
        self._postfix.__exit__(*reason)

    def pids(self) -> list[int]:
        master = self._postfix.master_pid()
        return [master, *cpu.children(master)]

    def memory_mib(self) -> float:
        """Now, with shared pages counted once. Idle processes stay for 100 s, so this is close to the peak."""
        return proc_numbers(self.pids(), "smaps_rollup", "Pss") / 1024

    def drained(self) -> bool:
        return bool(self._postfix.queue_empty())


if __name__ == "__main__":
    sys.exit("this is a library; see ops/dev help")
