"""`ops/dev chart`: the Helm chart against a real control plane, with its pods under runc."""

import base64
import contextlib
import json
import os
import pathlib
from typing import Any

import cases
import chart_values
import forwarded_console
import members
import netns
import runc
from cases import expect, expect_equal
from control_plane import CORE, NAMESPACE, ControlPlane
from machines import SERVICE_DOMAIN, ZONES, Machines
from mail import DOMAIN, USER, Mail, expect_no_relay
from testbed import Testbed

CURL = ("curl", "--silent", "--show-error", "--noproxy", "*", "--max-time", "20")
CONSOLE_URL = "https://relay.example.com/"


class Release:
    """The release "holdfast", and its operator's workstation."""

    def __init__(self, testbed: Testbed, plane: ControlPlane, machines: Machines) -> None:
        self.testbed, self.plane, self.machines = testbed, plane, machines
        self.mail = Mail(testbed)
        self.values: dict[str, Any] = {"policy": {"extra": testbed.route}, "shutdownDelaySeconds": 2}
        self.home = testbed.directory / "workstation"
        self.home.mkdir()
        os.chown(self.home, 10025, 10025)

    def apply(self, check: bool = True, **values: Any) -> runc.Result:
        result = self.plane.helm("upgrade", "--install", "holdfast", chart_values.CHART, chart_values.REQUIRED,
                                 "--values=-", stdin=json.dumps({**self.values, **values}), check=check)
        if result.returncode == 0:
            self.values.update(values)
        return result

    def nodes(self) -> list[runc.Container]:
        """Waits until all pods are up to date and ready."""
        def rolled_out() -> list[runc.Container]:
            item = self.plane.call("GET", f"/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/holdfast")
            status, ready = item["status"], self.machines.ready()
            counts = {len(ready), *(status.get(name) for name in ("replicas", "updatedReplicas", "readyReplicas"))}
            current = status.get("observedGeneration") == item["metadata"]["generation"]
            return [pod.container for pod in ready.values()] if current and counts == {item["spec"]["replicas"]} else []

        return cases.wait_until(rolled_out, 180, "the StatefulSet is rolled out", poll=0.5)

    def voters(self) -> list[int]:
        return members.wait_voters(self.nodes())

    def endpoint(self, service: str, port: str) -> str:
        return cases.wait_until(lambda: self.plane.endpoints(service, port), 30, f"{service} has endpoints")[0]

    def load(self) -> contextlib.AbstractContextManager[None]:
        return self.mail.load(lambda: self.plane.endpoints("holdfast-smtp", "submission"))

    def secrets(self) -> dict[str, dict[str, str]]:
        return {name: self.plane.call("GET", f"{CORE}/secrets/holdfast-{name}")["data"]
                for name in ("ca", "secrets-key", "tls")}

    def save(self, secret: str, key: str) -> pathlib.Path:
        (self.home / key).write_bytes(base64.b64decode(self.secrets()[secret][key]))
        return self.home / key

    def cli(self, *words: str) -> str:
        with self.testbed.host() as host:
            container = self.testbed.runtime.start(runc.Spec(
                "workstation", ["holdfast", *words], [runc.Mount("/var/lib/holdfast", self.home)], host=host))
            expect(container.wait() == 0, container.log())
        return container.log()

    def delete_volume(self, pod: str) -> None:
        self.plane.call("DELETE", f"{CORE}/persistentvolumeclaims/data-{pod}")
        self.plane.call("DELETE", f"{CORE}/pods/{pod}")


def installs(release: Release) -> str:
    release.apply()
    ids, pods = release.voters(), release.machines.ready().values()
    expect_equal(sorted(ZONES[pod.spec["nodeName"]] for pod in pods), ["a", "b", "c"], "the zones")
    for pod in pods:
        expect(pod.probe("livenessProbe"), f"the liveness probe of {pod.name} fails")
        expect_equal(pod.container.execute("find", "/etc/holdfast", ".", "-name", "lost+found", "-prune", "-o",
                                           "-name", "ca.key", "-print").stdout, "", "the CA's key in a node")
    return f"nodes {ids}"


def relays_for_users_only(release: Release) -> None:
    nodes = release.nodes()
    release.mail.set_up(nodes[0])
    release.mail.queue_paused(nodes)
    for port in ("smtp", "submission"):
        server = release.endpoint("holdfast-smtp", port)
        release.mail.delivered(release.mail.send(server))
        expect_no_relay(nodes[0], int(server.partition(":")[2]))
    expect_equal(runc.command(*CURL, f"http://{nodes[0].address}:7080/metrics", check=False).returncode, 7,
                 "the exit code of curl while metrics are disabled")


def upgrade_keeps_secrets(release: Release) -> None:
    secrets, ids, before = release.secrets(), release.voters(), release.nodes()
    release.save("ca", "ca.pem")
    release.cli("cert", "admin", "--name", "ops1", "--role", "operator", "--ca", ".",
                *(f"--node=holdfast-{ordinal}-admin.{SERVICE_DOMAIN}:7027" for ordinal in range(3)))
    enabled, pods = {"enabled": True}, release.machines.ready().values()
    members.miss_backups(before)
    with release.load():
        release.apply(api=enabled, dashboard=enabled, metrics=enabled, extraEnv=[{"name": "EXTRA", "value": "/mnt"}],
                      extraVolumes=[{"name": "extra", "emptyDir": {}}],
                      extraVolumeMounts=[{"name": "extra", "mountPath": "/mnt"}],
                      console={**enabled, "url": CONSOLE_URL, "forwardedFrom": ["192.0.2.0/24"]},
                      admin={**enabled, "authority": (release.home / "admin-ca.pem").read_text()},
                      smtp={"ports": {"submissions": 465}, "service": {"type": "LoadBalancer"}})
        expect_equal(release.voters(), ids, "the nodes")
    expect_equal([node.process.poll() for node in before], [0, 0, 0], "the exit codes of the old containers")
    expect(all(pod.served_until_stopped for pod in pods), "a pod did not serve during the shutdown delay")
    release.nodes()[0].execute("sh", "-c", 'touch "$EXTRA/file"')
    members.wait_backups(release.nodes())
    expect(release.secrets() == secrets, "the Secrets have changed")


def services_work(release: Release) -> None:
    service = release.plane.call("GET", f"{CORE}/services/holdfast-smtp")
    expect_equal(service["spec"]["externalTrafficPolicy"], "Local", "externalTrafficPolicy")
    release.mail.send(release.endpoint("holdfast-smtp", "submissions"), options=("--tls-on-connect",))
    key = release.nodes()[0].execute("holdfast", "user", "key", "add", USER).stdout.strip()
    message = {"from": f"orders@{DOMAIN}", "to": ["api@people.test"], "subject": "Order", "text": "Thank you."}
    runc.command(*CURL, "--fail-with-body", "--cacert", release.save("tls", "tls.crt"), "--oauth2-bearer", key,
                 "--connect-to", f"::{release.endpoint('holdfast-api', 'https')}", "--json", json.dumps(message),
                 f"https://holdfast-api.{SERVICE_DOMAIN}/v1/messages")
    console = release.endpoint("holdfast-console", "https")
    node = next(node for node in release.nodes() if console == f"{node.address}:7443")
    forwarded_console.expect_login(node.execute("holdfast", "console").stdout, CONSOLE_URL, console)
    dashboard = f"http://{release.endpoint('holdfast-dashboard', 'http')}"
    expect("<title>" in runc.command(*CURL, "--fail", dashboard).stdout, "no dashboard")
    status = runc.command(*CURL, "-o", os.devnull, "-w", "%{http_code}", f"{dashboard}/overview.json").stdout
    expect(status in ("401", "403"), f"the dashboard's data without a login: {status}")
    for pod in release.plane.items(f"{CORE}/pods").values():
        port, path = (pod["metadata"]["annotations"][f"prometheus.io/{name}"] for name in ("port", "path"))
        metrics = runc.command(*CURL, f"http://{pod['status']['podIP']}:{port}{path}").stdout
        expect("holdfast_nodes 3" in metrics, f"no metrics: {metrics[:200]}")
    release.cli("context", "add", "prod", "--bundle", "ops1.bundle")
    expect(USER in release.cli("--context", "prod", "user", "list"), "the remote administrator sees no user")


def second_eviction_is_refused(release: Release) -> None:
    def evict(name: str) -> tuple[int, str]:
        return release.plane.request("POST", f"{CORE}/pods/{name}/eviction",
                                     {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}})

    release.machines.starting = False
    cases.wait_until(lambda: evict("holdfast-0")[0] == 201, 30, "the first eviction is allowed", poll=0.5)
    status, text = evict("holdfast-1")
    expect(status == 429 and "disruption budget" in text, f"the second eviction: {status} {text}")
    release.machines.starting = True
    cases.wait_until(lambda: evict("holdfast-1")[0] == 201, 120, "it is allowed once the first pod is back", poll=0.5)


def volume_is_deleted(release: Release) -> str:
    before = release.voters()
    with release.load():
        release.delete_volume("holdfast-0")
        after = release.voters()
    expect(after[0] > max(before) and after[1:] == before[1:], f"nodes {before}, then {after}")
    return f"nodes {after}"


def recovers(release: Release) -> str:
    before, recover = release.voters(), members.recover_command(release.nodes()[1])
    for pod in ("holdfast-0", "holdfast-2"):
        release.delete_volume(pod)
    release.apply(recoverFrom="holdfast-1")
    cases.wait_until(lambda: [*release.plane.items(f"{CORE}/pods")] == [*release.machines.ready()]
                     == ["holdfast-1-recovery"], 120, "only the recovery pod is left", poll=0.5)
    release.machines.ready()["holdfast-1-recovery"].container.execute(*recover)
    release.apply(recoverFrom="")
    after = release.voters()
    expect_equal(set(after) & set(before), {before[1]}, "the surviving nodes")
    return f"nodes {after}"


def scales(release: Release) -> str:
    release.apply(replicas=5)
    ids, first = release.voters(), release.nodes()[0]
    expect_equal(len(ids), 5, "the number of voters")
    expect("cluster remove" in release.apply(check=False, replicas=3).stderr, "lowering replicas was not refused")
    for node in ids[3:]:
        first.execute("holdfast", "--timeout", "100", "cluster", "remove", "--node", str(node), "--reason", "test")
    release.apply(replicas=3, confirmScaleDownTo=3)
    expect_equal(release.voters(), ids[:3], "the nodes")
    return f"nodes {ids}, then {ids[:3]}"


def reinstalls_behind_proxy(release: Release) -> None:
    ids = release.voters()
    release.plane.helm("uninstall", "holdfast")
    cases.wait_until(lambda: not release.plane.items(f"{CORE}/pods"), 120, "the pods are gone", poll=0.5)
    release.apply(smtp={"proxyFrom": [netns.HUB], "service": {"type": "NodePort", "externalTrafficPolicy": "Cluster"}})
    expect_equal(release.voters(), ids, "the nodes")
    identity = release.mail.send(release.endpoint("holdfast-smtp", "smtp"),
                                 options=("--tls", "--proxy", "TCP4 192.0.2.7 192.0.2.1 4000 25"))
    expect(b"192.0.2.7" in release.mail.delivered(identity), "Received lacks the client's address")


def lost_secret_is_not_replaced(release: Release) -> None:
    release.plane.call("DELETE", f"{CORE}/secrets/holdfast-secrets-key")
    expect("holdfast-secrets-key is missing" in release.apply(check=False).stderr, "the upgrade was not refused")


def run(counter: cases.Cases, image: pathlib.Path) -> None:
    with contextlib.ExitStack() as stack:
        testbed = Testbed(image, stack)
        plane = ControlPlane(testbed.directory / "control-plane", stack)
        chart_values.run(counter, plane)
        machines = stack.enter_context(contextlib.closing(Machines(testbed, plane)))
        testbed.run_steps(counter, [
            ("three restricted pods in three zones become ready", installs),
            ("only authenticated clients may relay", relays_for_users_only),
            ("an upgrade under load replaces all pods and keeps the Secrets", upgrade_keeps_secrets),
            ("implicit TLS, API, console, dashboard, metrics and remote administration work", services_work),
            ("the disruption budget refuses a second eviction", second_eviction_is_refused),
            ("a pod whose volume is deleted under load joins as a new node", volume_is_deleted),
            ("the recovery pod restores a cluster that has lost two volumes", recovers),
            ("the cluster grows to five, and shrinks only when confirmed", scales),
            ("a reinstallation with the PROXY protocol keeps the cluster", reinstalls_behind_proxy),
            ("all mail arrives signed", lambda release: release.mail.settle(release.nodes()[0])),
            ("a lost Secret is not generated again", lost_secret_is_not_replaced),
        ], Release(testbed, plane, machines))
