"""The relays of `ops/dev bench campaign`. Each finds hosts by MX records, signs with DKIM and uses STARTTLS.

They run inside the namespaces of netns.enter(), where /etc/resolv.conf names the benchmark's DNS server.
"""

import collections
import concurrent.futures
import contextlib
import json
import re
import subprocess
import urllib.request
from typing import Any

import campaign_workload
import cases
import dns_responder
import harness
import relays
import unpacked

CONNECTIONS = 200  # For each destination and next hop.
MESSAGES_PER_CONNECTION = 100
BATCHES_MIN = 12
BATCH_RECIPIENTS_MAX = 10_000
SECONDS = 120

# The initial concurrency and the lifetime of idle connections are Holdfast's.
POSTFIX = f"""relayhost =
smtp_host_lookup = dns
smtp_bind_address = 0.0.0.0
default_process_limit = 600
default_destination_concurrency_limit = {CONNECTIONS}
initial_destination_concurrency = 20
smtp_connection_cache_time_limit = 5s
connection_cache_ttl_limit = 5s
smtp_connection_reuse_count_limit = {MESSAGES_PER_CONNECTION}
smtp_tls_security_level = may
smtp_tls_connection_reuse = yes
smtp_tls_session_cache_database = btree:$data_directory/smtp_scache
in_flow_delay = 0s
"""


class Nodes(relays.Signing):
    """Holdfast, with the HTTP API on its first node."""

    def __init__(self, count: int, zone: dict[str, dns_responder.Answer], *, peer_tls: bool = False,
                 compress: bool = True) -> None:
        super().__init__(count, harness.NodeOptions(connections_per_destination_max=CONNECTIONS, expiry="5h"), zone)
        limits = f"connections_per_next_hop_max: {CONNECTIONS} messages_per_connection_max: {MESSAGES_PER_CONNECTION}"
        self.add_limits(limits)
        self._api_port = harness.free_port()
        self._key = ""
        for number, node in enumerate(self.nodes, 1):
            text = node.config.read_text()
            if number == 1:
                text += f'api {{ address: "127.0.0.1:{self._api_port}" }}\n'
            if peer_tls:
                text = re.sub(r'plain_text_on_loopback: true cluster_id: "\w+"', self._peer_tls(number), text)
            if not compress:
                text = text.replace("storage {", "storage { compress_bodies: false")
            node.config.write_text(text)

    def _peer_tls(self, number: int) -> str:
        node, authority = self.nodes[number - 1], self.nodes[0].directory / "ca"
        if not authority.exists():
            node.cli("cert", "ca", "--out", str(authority))
        keys = node.directory / "keys"
        node.cli("cert", "node", "--ca", str(authority), "--node", str(number), "--host", "127.0.0.1",
                 "--out", str(keys))
        return (f'tls {{ certificate_file: "{keys}/node{number}.pem" key_file: "{keys}/node{number}.key" '
                f'authority_file: "{authority}/ca.pem" }}')

    def configure(self) -> None:
        super().configure()
        self.nodes[0].cli("user", "add", "shop", "--senders", f"@{relays.SENDER_DOMAIN}", "--limit", "none")
        self._key = self.nodes[0].cli_json("user", "key", "add", "shop", "--scopes", "send")["key"]

    def _request(self, method: str, path: str, body: dict[str, Any] | None) -> Any:
        headers = {"Authorization": f"Bearer {self._key}", "Content-Type": "application/json"}
        request = urllib.request.Request(f"http://127.0.0.1:{self._api_port}/v1/mailings{path}",
                                         json.dumps(body).encode() if body else None, headers, method=method)
        with urllib.request.urlopen(request, timeout=SECONDS) as answer:
            return json.load(answer)

    def send_mailing(self, html: str, addresses: list[str]) -> None:
        """Returns when the mailing has started."""
        draft = {"from": f"sender@{relays.SENDER_DOMAIN}", "subject": "News for {{name}}", "html": html, "draft": True}
        mailing = self._request("POST", "", draft)["mailing"]["id"]
        batches = BATCHES_MIN * (1 + len(addresses) // (BATCHES_MIN * BATCH_RECIPIENTS_MAX))

        def put(batch: int) -> None:
            recipients = [{"email": address, "variables": {name: f"{name} {batch}.{number}"
                                                           for name in campaign_workload.VARIABLES}}
                          for number, address in enumerate(addresses[batch::batches])]
            self._request("PUT", f"/{mailing}/batches/{batch}", {"recipients": recipients})

        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            list(pool.map(put, range(batches)))
        self._request("POST", f"/{mailing}/start", {"batches": batches})

    def mailings_waiting(self) -> int:
        return sum(one["counts"]["waiting"] for one in self._request("GET", "", None)["mailings"])

    def deferrals(self) -> collections.Counter[str]:
        """By reason."""
        lines = (line for node in self.nodes for line in node.log_text().splitlines() if "event=deferred" in line)
        return collections.Counter(re.sub(r"^.*? (reason|reply)=", "", line) for line in lines)

    def peer_bytes(self) -> int:
        """Sent over the connections between the nodes so far."""
        if len(self.nodes) == 1:
            return 0
        ports = " or ".join(f"sport = :{port} or dport = :{port}" for port in self._owner.ports.values())
        sockets = subprocess.run(["ss", "-tin", ports], check=True, capture_output=True, text=True).stdout
        return sum(map(int, re.findall(r"bytes_sent:(\d+)", sockets)))


class Survivors(Nodes):
    """A cluster whose last node has been killed."""

    def configure(self) -> None:
        super().configure()
        self.nodes[-1].kill()
        self.nodes, self.ports = self.nodes[:-1], self.ports[:-1]
        cases.wait_until(self._owner.spread, cases.HANG_SECONDS, "the survivors share the groups", poll=0.2)


class SigningPostfix(relays.Postfix):
    """Postfix with OpenDKIM as its milter."""

    def __init__(self) -> None:
        super().__init__(0, POSTFIX + "smtpd_milters = unix:$config_directory/../milter\n",
                         "tlsproxy unix - - n - 0 tlsproxy\n")

    def __enter__(self) -> "SigningPostfix":
        folder = self._postfix.directory
        subprocess.run(["openssl", "genrsa", "-out", folder / "dkim.key", "2048"], check=True, capture_output=True)
        # Over TCP, the milter protocol would wait for delayed acknowledgements.
        (folder / "opendkim.conf").write_text(
            f"Mode s\nDomain {relays.SENDER_DOMAIN}\nSelector bench\nKeyFile {folder}/dkim.key\nRequireSafeKeys no\n"
            f"Canonicalization relaxed/relaxed\nSocket local:{folder}/milter\nUMask 000\nTemporaryDirectory {folder}\n")
        program = unpacked.find("holdfast-unpacked/opendkim/usr/sbin/opendkim")
        with contextlib.ExitStack() as stack:
            self._milter = stack.enter_context(subprocess.Popen([program, "-f", "-x", folder / "opendkim.conf"]))
            stack.callback(self._milter.kill)
            cases.wait_until(lambda: cases.is_listening(folder / "milter"), SECONDS, "OpenDKIM listens")
            stack.enter_context(self._postfix)
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *reason: Any) -> None:
        self._stack.__exit__(*reason)

    def pids(self) -> list[int]:
        return [*super().pids(), self._milter.pid]

    def deferrals(self) -> collections.Counter[str]:
        return collections.Counter(re.findall(r"status=deferred (.*)", self._postfix.log_text()))

    def peer_bytes(self) -> int:
        return 0
