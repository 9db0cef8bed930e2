"""One pod under runc: its init containers, its only container, its probes and its reported status."""

import contextlib
import datetime
import http.client
import re
import threading
from typing import Any

import cases
import netns
import pod_volumes
import runc
from control_plane import CORE, ControlPlane
from testbed import Testbed

POLL_SECONDS = 0.5


class Pod:
    """Unlike a kubelet, it restarts nothing: a container that exits leaves the pod unready."""

    def __init__(self, testbed: Testbed, plane: ControlPlane, manifest: dict[str, Any]) -> None:
        self._testbed, self._plane, self._manifest = testbed, plane, manifest
        self.name: str = manifest["metadata"]["name"]
        self.spec = manifest["spec"]
        self.deleted = threading.Event()
        self.served_until_stopped = False  # Whether it was still ready after its preStop hook.
        self.container: runc.Container
        self._reported: tuple[str, bool] | None = None

    def run(self) -> None:
        """Returns when the pod has been deleted."""
        uid = self._manifest["metadata"]["uid"]
        self._volumes = {
            volume["name"]: pod_volumes.prepare(self._plane, volume, self.spec["securityContext"].get("fsGroup", 0),
                                                self._testbed.directory / "pods" / uid / volume["name"])
            for volume in self.spec["volumes"]}
        with self._testbed.host() as host:
            if all(self._initialize(container, host) for container in self.spec.get("initContainers", [])):
                self._start(self.spec["containers"][0], host)
                while not self.deleted.wait(POLL_SECONDS):
                    self._report("Running", self.probe("startupProbe") and self.probe("readinessProbe"))
                if hook := self.spec["containers"][0].get("lifecycle", {}).get("preStop"):
                    result = self.container.execute(*hook["exec"]["command"], check=False)
                    self.served_until_stopped = result.returncode == 0 and self.probe("readinessProbe")
            self.container.stop(self.spec["terminationGracePeriodSeconds"])
        self._plane.call("DELETE", f"{CORE}/pods/{self.name}", {"gracePeriodSeconds": 0, "preconditions": {"uid": uid}})

    def _initialize(self, container: dict[str, Any], host: netns.Host) -> bool:
        self._start(container, host)
        self._report("Pending", False)
        while not self.deleted.wait(POLL_SECONDS):
            if not self.container.running():
                cases.expect(self.container.wait() == 0, f"{self.container.spec.name}: {self.container.log()}")
                return True
        return False

    def _start(self, container: dict[str, Any], host: netns.Host) -> None:
        runtime = self._testbed.runtime
        user = "{runAsUser}:{runAsGroup}".format(**self.spec["securityContext"])
        cases.expect_equal((container["image"], user, container.get("command")),
                           (runtime.image_name, runtime.image["config"]["User"], None), "image, user and entry point")
        fields = {"metadata.name": self.name}
        environment = {entry["name"]: entry.get("value") or fields[entry["valueFrom"]["fieldRef"]["fieldPath"]]
                       for entry in container.get("env", [])}
        arguments = [re.sub(r"\$\((\w+)\)", lambda match: environment[match[1]], word) for word in container["args"]]
        mounts = [runc.Mount(mount["mountPath"], self._volumes[mount["name"]], mount.get("readOnly", False))
                  for mount in container["volumeMounts"]]
        name = f"{self.name}-{container['name']}"
        self.container = runtime.start(runc.Spec(name, arguments, mounts, environment, host))

    def probe(self, kind: str) -> bool:
        container = self.spec["containers"][0]
        if kind not in container:
            return self.container.running()
        get = container[kind]["httpGet"]
        port = {port["name"]: port["containerPort"] for port in container["ports"]}[get["port"]]
        connection = http.client.HTTPConnection(self.container.address, port, timeout=container[kind]["timeoutSeconds"])
        with contextlib.closing(connection), contextlib.suppress(OSError):
            connection.request("GET", get["path"])
            return connection.getresponse().status == 200
        return False

    def _report(self, phase: str, ready: bool) -> None:
        if self._reported != (phase, ready):
            self._reported = phase, ready
            now = datetime.datetime.now(datetime.timezone.utc).isoformat(timespec="seconds")
            self._plane.call("PATCH", f"{CORE}/pods/{self.name}/status", {"status": {
                "phase": phase, "podIP": self.container.address, "podIPs": [{"ip": self.container.address}],
                "conditions": [{"type": "Ready", "status": str(ready), "lastTransitionTime": now}]}})
