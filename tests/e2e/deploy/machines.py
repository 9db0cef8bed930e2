"""Takes the place of a Kubernetes cluster's machines: registers them and their volumes, runs the pods that are
scheduled to them, and publishes the pods' DNS names."""

import concurrent.futures
import threading

from control_plane import CORE, NAMESPACE, ControlPlane
from pod import POLL_SECONDS, Pod
from testbed import Testbed, address_record

# The zone of each machine. Most are in one zone, so that an even spread is unlikely by chance.
ZONES = {f"machine-{number}": zone for number, zone in enumerate("aaaaaaaabbcc")}
VOLUMES = 12
SERVICE_DOMAIN = f"{NAMESPACE}.svc.cluster.local"


class Machines:
    def __init__(self, testbed: Testbed, plane: ControlPlane) -> None:
        self._testbed, self._plane = testbed, plane
        self.pods: dict[str, Pod] = {}  # By UID.
        self.starting = True  # Whether new pods are started.
        self._names: set[str] = set()
        self._closed = threading.Event()
        self._register()
        self._threads = concurrent.futures.ThreadPoolExecutor(len(ZONES))
        self._runs: list[concurrent.futures.Future[None]] = []
        self._watcher = self._threads.submit(self._watch)

    def _register(self) -> None:
        for name, zone in ZONES.items():
            labels = {"kubernetes.io/hostname": name, "topology.kubernetes.io/zone": zone}
            self._plane.call("POST", "/api/v1/nodes", {
                "metadata": {"name": name, "labels": labels},
                "status": {"capacity": {"cpu": "4", "memory": "16Gi", "pods": "10"}}})
        for name in (f"volume-{number}" for number in range(VOLUMES)):
            self._plane.call("POST", "/api/v1/persistentvolumes", {
                "metadata": {"name": name},
                "spec": {"capacity": {"storage": "50Gi"}, "accessModes": ["ReadWriteOnce"],
                         "hostPath": {"path": str(self._testbed.directory / name)}}})

    def _watch(self) -> None:
        while not self._closed.wait(POLL_SECONDS):
            for manifest in self._plane.items(f"{CORE}/pods").values():
                uid = manifest["metadata"]["uid"]
                if uid not in self.pods and self.starting and "nodeName" in manifest["spec"]:
                    self.pods[uid] = Pod(self._testbed, self._plane, manifest)
                    self._runs.append(self._threads.submit(self.pods[uid].run))
                if uid in self.pods and "deletionTimestamp" in manifest["metadata"]:
                    self.pods[uid].deleted.set()
            self._publish_names()

    def _publish_names(self) -> None:
        """Like the cluster's DNS, this publishes only ready endpoints. A Service's name leads to one of them."""
        records = {}
        for service, item in self._plane.endpoint_slices():
            for endpoint in item["endpoints"]:
                if endpoint["conditions"]["ready"]:
                    name = f"{endpoint['hostname']}.{service}" if "hostname" in endpoint else service
                    records[f"{name}.{SERVICE_DOMAIN}"] = address_record(endpoint["addresses"][0])
        self._testbed.zone.update(records)
        for name in self._names - records.keys():
            del self._testbed.zone[name]
        self._names = set(records)

    def ready(self) -> dict[str, Pod]:
        """The pods that the API server lists as ready, by name. Raises the error of any background thread."""
        for run in (self._watcher, *self._runs):
            if run.done():
                run.result()
        return {name: self.pods[pod["metadata"]["uid"]] for name, pod in self._plane.items(f"{CORE}/pods").items()
                if "deletionTimestamp" not in pod["metadata"]
                and any((each["type"], each["status"]) == ("Ready", "True")
                        for each in pod["status"].get("conditions", []))}

    def close(self) -> None:
        self._closed.set()
        concurrent.futures.wait([self._watcher])
        for pod in self.pods.values():
            pod.deleted.set()
        self._testbed.runtime.close()
        self._threads.shutdown()
