"""`ops/dev chaos --features`: the load passes a milter, leaves from two IP pools, and is reported to a webhook.

The milter is one process for all nodes, on a Unix socket, and no fault affects it. The webhook's endpoint is on the
receiver's host, so the network faults apply. chaos_evidence.py has the checks.
"""

import collections
import contextlib
import dataclasses
import pathlib
import subprocess
import sys

import account
import cases
import chaos_evidence
import chaos_mailing
import chaos_receivers
import chaos_world
import harness
import netns

MAILING_POOL = "news"
START_SECONDS = 30


def _run(*command: str | pathlib.Path) -> None:
    run = subprocess.run(command, capture_output=True, text=True, check=False)
    cases.expect(run.returncode == 0, f"{command}: {run.stderr}")


def _read_load(record: pathlib.Path) -> tuple[list[account.Copy], list[account.Notice]]:
    """Without the cluster's own reports, such as that of a rebuild."""
    _, copies, notices = chaos_world.read_records([record])
    return [copy for copy in copies if not copy.recipient.startswith("postmaster@")], notices


def _expect_none(findings: list[str]) -> None:
    cases.expect(not findings, "\n".join(findings))


class Features:
    """Its servers run until `stack` is closed. Nodes must deliver the load to `port` instead of the sink's port."""

    def __init__(self, stack: contextlib.ExitStack, directory: pathlib.Path, sink_port: int,
                 mailing: chaos_mailing.ChaosMailing | None) -> None:
        self._directory = directory
        self._mailing = mailing
        self._holders: dict[str, int] = {}  # Node numbers by pool address.
        self._secret = ""
        self._secrets_key = directory / "secrets.key"
        self._certificate, key = directory / "webhook.pem", directory / "webhook.key"
        self._milter_socket, self._rejections = directory / "milter.sock", directory / "rejected.txt"
        _run(harness.find_binary("ops/cli/holdfast"), "secret", "key", "create", "--file", self._secrets_key)
        _run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "90",
             "-subj", "/CN=hook.test", "-addext", f"subjectAltName=IP:{netns.HUB}", "-keyout", key,
             "-out", self._certificate)
        self._endpoint = chaos_receivers.WebhookEndpoint(netns.HUB, self._certificate, key)
        stack.enter_context(self._endpoint.serving())
        self._proxy = chaos_receivers.SinkProxy(netns.HUB, sink_port)
        stack.enter_context(self._proxy.serving())
        self.port = self._proxy.port
        stack.callback(self._save_evidence)
        self._start_milter(stack)

    def _start_milter(self, stack: contextlib.ExitStack) -> None:
        script = pathlib.Path(__file__).with_name("chaos_milter.py")
        with open(self._rejections, "ab") as output:
            milter = stack.enter_context(subprocess.Popen([sys.executable, script, f"unix:{self._milter_socket}"],
                                                          stdout=output))
        stack.callback(milter.kill)
        cases.wait_until(lambda: cases.is_listening(self._milter_socket), START_SECONDS,
                         "the milter listens (it needs python3-milter)")

    def _save_evidence(self) -> None:
        with open(self._directory / "features.txt", "w", encoding="utf-8") as file:
            file.writelines(f"{entry}\n" for entry in (*self._proxy.arrivals, *self._endpoint.posts))

    def configure(self, options: harness.NodeOptions) -> harness.NodeOptions:
        policy = [options.policy_extra, f'milters {{ name: "chaos" address: "unix:{self._milter_socket}" }}']
        for name, addresses in chaos_evidence.POOLS.items():
            members = " ".join(f'addresses {{ ip: "{one}" ehlo_name: "{chaos_evidence.ehlo_name(one)}" }}'
                               for one in addresses)
            policy += [f'pools {{ name: "{name}" {members} }}', f'streams {{ name: "{name}" pool: "{name}" }}']
        return dataclasses.replace(options, policy_extra="\n".join(policy),
                                   node_extra=f'{options.node_extra}secrets_key_file: "{self._secrets_key}"\n',
                                   environment={**options.environment, "SSL_CERT_FILE": str(self._certificate)})

    def start(self, cluster: chaos_world.Cluster) -> None:
        self.place_addresses(cluster)
        self._secret = cluster.nodes[0].cli_json("webhook", "add", "chaos", self._endpoint.url)["secret"]

    def place_addresses(self, cluster: chaos_world.Cluster) -> None:
        """Moves each address that no member holds to the member with the fewest addresses of that pool."""
        for addresses in chaos_evidence.POOLS.values():
            for address in addresses:
                old = self._holders.get(address)
                if old in cluster.numbers():
                    continue
                new = min(cluster.numbers(), key=[self._holders.get(one) for one in addresses].count)
                if old:
                    _run(*cluster.links.host(old).enter, "ip", "address", "del", f"{address}/32", "dev", "eth0")
                _run(*cluster.links.host(new).enter, "ip", "address", "add", f"{address}/32", "dev", "eth0")
                _run("ip", "neighbour", "flush", "to", address)
                self._holders[address] = new

    def check_pools(self, record: pathlib.Path) -> str:
        """`record`: that of the load's sink."""
        arrivals = self._proxy.arrivals
        copies, _ = _read_load(record)
        _expect_none(chaos_evidence.pool_findings(arrivals, {copy.id for copy in copies}))
        if self._mailing:
            others = self._mailing.source_addresses() - set(chaos_evidence.POOLS[MAILING_POOL])
            cases.expect(not others, f"the mailing came from outside its pool: {others}")
        return ", ".join(f"{name} " + "+".join(str(sum(one.address == ip for one in arrivals)) for ip in addresses)
                         for name, addresses in chaos_evidence.POOLS.items())

    def check_milter(self, acknowledged: list[account.Acknowledged]) -> str:
        rejected = set(self._rejections.read_text().split())
        _expect_none(chaos_evidence.milter_findings(self._proxy.arrivals, rejected, {one.id for one in acknowledged}))
        return f"marked {len(self._proxy.arrivals)}, rejected {len(rejected)}"

    def check_webhook(self, record: pathlib.Path, acknowledged: list[account.Acknowledged], seconds: float) -> str:
        copies, notices = _read_load(record)
        results = {(copy.id, copy.recipient, "delivered") for copy in copies}
        results |= {(notice.id, notice.recipient, "bounced") for notice in notices if notice.action == "failed"}
        results |= {(one.id, one.recipient, "suppressed") for one in chaos_evidence.suppressed(acknowledged, notices)}
        if self._mailing:
            results |= {(chaos_evidence.MAILING, *outcome) for outcome in self._mailing.outcomes().items()}
        posts: list[chaos_evidence.Post] = []
        events: list[chaos_evidence.Event] = []

        def all_reported() -> bool:
            new = self._endpoint.posts[len(posts):]
            posts.extend(new)
            events.extend(chaos_evidence.acknowledged_events(new))
            return not chaos_evidence.unreported(events, results)
        with contextlib.suppress(cases.CaseFailed):  # The findings say what is missing.
            cases.expect_within(all_reported, seconds, "all events", poll=2.0)
        _expect_none(chaos_evidence.signature_findings(posts, self._secret)
                     + chaos_evidence.event_findings(events, results))
        repeats = len(events) - len({event["id"] for event in events})
        counts = collections.Counter(kind for _, _, kind in results)
        figures = ", ".join(f"{kind} {count}" for kind, count in counts.most_common())
        return f"{figures}; events {len(events)}, repeated {repeats}, signed requests {len(posts)}"
