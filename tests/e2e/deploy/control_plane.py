"""A private Kubernetes control plane on loopback: etcd, the API server, the controller manager and the scheduler."""

import contextlib
import http.client
import json
import os
import pathlib
import secrets
import ssl
import subprocess
from typing import Any

import cases
import harness
import netns
import runc

NAMESPACE = "mail"
CORE = f"/api/v1/namespaces/{NAMESPACE}"
# The node lifecycle controller is left out: it would evict the pods of machines that have no kubelet.
CONTROLLERS = ("statefulset,disruption,endpointslice,serviceaccount,garbagecollector,persistentvolume-binder,"
               "pvc-protection")


class ControlPlane:
    """Closing `stack` stops it."""

    def __init__(self, directory: pathlib.Path, stack: contextlib.ExitStack) -> None:
        directory.mkdir()
        self._directory, self._stack = directory, stack
        self._port, self._token = harness.free_port(), secrets.token_hex()
        self._environment = {"PATH": os.environ["PATH"], "HOME": str(directory),
                             "KUBECONFIG": str(directory / "kubeconfig")}
        self._write_credentials()
        self._tls = ssl.create_default_context(cafile=directory / "tls.pem")
        etcd = f"http://127.0.0.1:{harness.free_port()}"
        self._start("etcd", f"--listen-client-urls={etcd}", f"--advertise-client-urls={etcd}",
                    "--listen-peer-urls=http://127.0.0.1:0")
        self._start("kube-apiserver", f"--etcd-servers={etcd}", "--bind-address=127.0.0.1",
                    f"--secure-port={self._port}", f"--advertise-address={netns.HUB}", "--token-auth-file=tokens",
                    "--tls-cert-file=tls.pem", "--tls-private-key-file=tls.key", "--authorization-mode=RBAC",
                    "--service-account-key-file=tls.key", "--service-account-signing-key-file=tls.key",
                    "--service-account-issuer=https://kubernetes.test", "--service-cluster-ip-range=10.232.0.0/24",
                    "--disable-admission-plugins=TaintNodesByCondition")
        cases.wait_until(self._ready, 120, lambda: (directory / "kube-apiserver.log").read_text()[-2000:], poll=0.5)
        client = ("--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0")
        self._start("kube-controller-manager", *client, f"--controllers={CONTROLLERS}",
                    "--flex-volume-plugin-dir=plugins", "--pvclaimbinder-sync-period=1s")
        self._start("kube-scheduler", *client)
        self.call("POST", "/api/v1/namespaces",
                  {"metadata": {"name": NAMESPACE, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
        cases.wait_until(lambda: self.items(f"{CORE}/serviceaccounts"), 60, "the controller manager runs", poll=0.5)

    def _write_credentials(self) -> None:
        runc.command("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=test", "-addext",
                     "subjectAltName=IP:127.0.0.1", "-keyout", "tls.key", "-out", "tls.pem", cwd=self._directory)
        (self._directory / "tokens").write_text(f"{self._token},test,test,system:masters\n")
        (self._directory / "kubeconfig").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": f"https://127.0.0.1:{self._port}",
                                                      "certificate-authority": "tls.pem"}}],
            "users": [{"name": "test", "user": {"token": self._token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": NAMESPACE}}]}))

    def _start(self, *command: str) -> None:
        with (self._directory / f"{command[0]}.log").open("wb") as log:
            process = subprocess.Popen(command, cwd=self._directory, env=self._environment, stdout=log, stderr=log)
        self._stack.callback(process.wait)
        self._stack.callback(process.kill)

    def _ready(self) -> bool:
        try:
            return self.request("GET", "/readyz")[0] == 200
        except OSError:
            return False

    def request(self, method: str, path: str, body: Any = None) -> tuple[int, str]:
        kind = "application/strategic-merge-patch+json" if method == "PATCH" else "application/json"
        connection = http.client.HTTPSConnection("127.0.0.1", self._port, context=self._tls, timeout=30)
        with contextlib.closing(connection):
            connection.request(method, path, body and json.dumps(body),
                               {"Authorization": f"Bearer {self._token}", "Content-Type": kind})
            response = connection.getresponse()
            return response.status, response.read().decode()

    def call(self, method: str, path: str, body: Any = None) -> Any:
        status, text = self.request(method, path, body)
        cases.expect(status < 300, f"{method} {path}: {status} {text}")
        return json.loads(text)

    def items(self, path: str) -> dict[str, Any]:
        return {item["metadata"]["name"]: item for item in self.call("GET", path)["items"]}

    def endpoint_slices(self) -> list[tuple[str, Any]]:
        """Each with the name of its Service."""
        return [(item["metadata"]["labels"]["kubernetes.io/service-name"], item)
                for item in self.items(f"/apis/discovery.k8s.io/v1/namespaces/{NAMESPACE}/endpointslices").values()
                if item["endpoints"]]

    def endpoints(self, service: str, port_name: str) -> list[str]:
        """The addresses, with ports, to which kube-proxy would forward a port of a Service."""
        return [f"{endpoint['addresses'][0]}:{port['port']}"
                for name, item in self.endpoint_slices() if name == service
                for port in item["ports"] or [] if port["name"] == port_name
                for endpoint in item["endpoints"] if endpoint["conditions"]["ready"]]

    def helm(self, *words: object, check: bool = True, stdin: str = "") -> runc.Result:
        return runc.command("helm", *words, env=self._environment, check=check, stdin=stdin)
