"""The senders of `ops/dev bench internet`: three nodes or three Postfix servers with default settings, each with its
own source address. They run in the network of internet_network.py."""

import collections
import contextlib
import dataclasses
import json
import pathlib
import re
import subprocess
import tempfile
from collections.abc import Iterable
from typing import Any, Self

import cases
import cluster
import cpu
import harness
import netns
import postfix
from internet_load import SENDER, TEXT
from internet_model import SENDER_DOMAIN, SOURCES
from internet_network import POSTFIX_SOURCES

POSTMASTER = f"postmaster@{SENDER_DOMAIN}"
POLICY = f'postmaster_address: "{POSTMASTER}"\ntrusted_networks: "{netns.HUB}"'
# Restores the defaults that postfix.py changes for tests.
POSTFIX = """relayhost =
inet_protocols = all
smtp_host_lookup = dns
minimal_backoff_time = 300s
maximal_backoff_time = 4000s
queue_run_delay = 300s
"""


class Nodes(cluster.Cluster):
    """All mail is submitted to the first node. `setup`: with the settings that `holdfast setup --role bulk` writes.
    `programs`: the folder of another build."""

    def __init__(self, links: netns.Links, *, setup: bool = False, programs: pathlib.Path = pathlib.Path(),
                 node_extra: str = "", policy_extra: str = "") -> None:
        self._links, self._programs = links, programs
        self._client = harness.find_binary(str(programs / "ops/cli/holdfast"))
        self._temporary = tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp")
        self._folder = pathlib.Path(self._temporary.name)
        self._mailing = ""
        self._holdfast("cert", "ca", "--out", "ca")
        tuning, policy = self._setup() if setup else ("", POLICY)
        super().__init__(SOURCES, harness.NodeOptions(defaults=True, node_extra=tuning + node_extra,
                                                      policy_extra=f"{policy}\n{policy_extra}"))
        self.targets = [(self.nodes[0].options.address, self.nodes[0].smtp_port)]

    def _holdfast(self, *arguments: str) -> None:
        run = subprocess.run([self._client, "--socket", "no-node", *arguments], cwd=self._folder, capture_output=True,
                             text=True, check=False)
        cases.expect(run.returncode == 0, f"holdfast {' '.join(arguments)}: {run.stdout}{run.stderr}")

    def _setup(self) -> tuple[str, str]:
        """The node file's sections but for its listeners, and the policy."""
        folder = self._folder / "setup"
        self._holdfast("setup", "--role", "bulk", "--yes", "--hostname", cluster.host_name(1), "--trust", netns.HUB,
                       "--postmaster", POSTMASTER, "--listen", f"127.0.0.1:{harness.free_port()}",
                       "--directory", str(folder), "--data", str(folder / "data"))
        sections = re.findall(r"^(?!listeners)\w+ {[^}]*}\n", (folder / "node.textproto").read_text(), re.M)
        return "".join(sections), (folder / "policy.textproto").read_text()

    def _make(self, number: int, join: bool) -> harness.Node:
        host, keys = self._links.host(number), self._folder / f"keys{number}"
        self._holdfast("cert", "node", "--ca", "ca", "--node", str(number), "--host", host.address, "--out", str(keys))
        addresses = {one: f'address: "{self._links.host(one).address}:{port}"' for one, port in self.ports.items()}
        peers = " ".join(f"peers {{ node_id: {one} {addresses[one]} }}" for one in addresses if one != number)
        lines = (f'node_id: {number}\nhostname: "{cluster.host_name(number)}"\ncluster {{ {addresses[number]} {peers} '
                 f'tls {{ certificate_file: "{keys}/node{number}.pem" key_file: "{keys}/node{number}.key" '
                 f'authority_file: "{keys}/ca.pem" }} }}\n')
        node = harness.Node(dataclasses.replace(self.options, address=host.address, enter=host.enter,
                                                node_extra=lines + self.options.node_extra))
        node.program, node.client = str(self._programs / node.program), self._client
        return node

    def __enter__(self) -> Self:
        with contextlib.ExitStack() as stack:
            stack.push(self)
            self.start()
            cases.wait_until(self._at_highest_level, cluster.FORM_SECONDS, "the highest feature level", poll=0.2)
            cases.wait_until(self._move_home, cluster.SPREAD_SECONDS, "groups are at home", poll=0.5)
            self.settle()
            self._hand_overs_at_start = self._all_hand_overs()
            stack.pop_all()
        return self

    def __exit__(self, *reason: Any) -> None:
        super().__exit__(*reason)
        self._temporary.cleanup()

    def _at_highest_level(self) -> bool:
        status = self.status()
        return bool(status["feature_level"] == max(node["feature_level"] for node in status["nodes"]))

    def _move_home(self) -> bool:
        """On a busy machine the nodes count as overloaded, and would not move groups themselves."""
        away = self._away()
        for group, home in away.items():
            self.nodes[0].cli("cluster", "transfer", "--group", str(group), "--to", str(home), check=False)
        return not away

    def send_mailing(self, addresses: Iterable[str]) -> None:
        people, text = self._folder / "people.csv", self._folder / "news.txt"
        people.write_text("\n".join(["email", *addresses, ""]))
        text.write_text(TEXT)
        self._mailing = self.nodes[0].cli_json("mailing", "send", "--list", str(people), "--text", str(text), "--from",
                                               SENDER, "--subject", "News", "--no-wait")["mailing"]["id"]

    def mailing_status(self) -> Any:
        run = self.nodes[0].cli("--output", "json", "mailing", "status", self._mailing, check=False)
        return json.loads(run.stdout) if run.stdout else {"error": run.stderr}

    def pids(self) -> list[int]:
        cases.expect(self.running() == self.nodes, "a node has ended")
        return [node.process.pid for node in self.nodes]

    def logs(self) -> list[str]:
        return [node.log_text() for node in self.nodes]

    def bounced(self) -> set[str]:
        return set(re.findall(r"event=bounced .*?\bto=(\S+)", "".join(self.logs())))

    def _all_hand_overs(self) -> collections.Counter[str]:
        return collections.Counter(re.findall(r'event=hand_over .*?reason="?([^"\n]*)', "".join(self.logs())))

    def hand_overs(self) -> collections.Counter[str]:
        """Leadership transfers since the cluster was formed, by reason."""
        return self._all_hand_overs() - self._hand_overs_at_start


class PostfixServers:
    """They share no queue, so mail is submitted to all in turn. `extra`: more of main.cf."""

    def __init__(self, extra: str = "") -> None:
        self._settings = POSTFIX + extra

    def __enter__(self) -> Self:
        with contextlib.ExitStack() as stack:
            self._servers = [stack.enter_context(postfix.Postfix(0, f"{self._settings}smtp_bind_address = {one}\n"))
                             for one in POSTFIX_SOURCES]
            self._stack = stack.pop_all()
        self.targets = [("127.0.0.1", server.port) for server in self._servers]
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    def all_deferred(self) -> bool:
        return all(server.queue_empty(("incoming", "active")) for server in self._servers)

    def pids(self) -> list[int]:
        return [pid for server in self._servers for pid in (server.master_pid(), *cpu.children(server.master_pid()))]

    def logs(self) -> list[str]:
        return [server.log_text() for server in self._servers]

    def bounced(self) -> set[str]:
        return set(re.findall(r" to=<(.*?)>.* status=bounced", "".join(self.logs())))

    def hand_overs(self) -> collections.Counter[str]:
        return collections.Counter()
