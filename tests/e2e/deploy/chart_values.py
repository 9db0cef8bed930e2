"""Cases of `ops/dev chart` that only render the chart."""

from typing import Any

import yaml

import cases
import harness
from cases import expect, expect_equal
from control_plane import ControlPlane

CHART = harness.ROOT / "ops/helm/holdfast"
REQUIRED = "--set=domain=example.com,policy.postmaster=ops@example.com"
# A setting, and what its refusal must name.
REFUSED = {
    "replicas=1": "replicas", "replicas=2": "replicas", "replicas=4": "replicas", "replica=3": "replica",
    "persistence.enabled=false": "persistence", "persistence.size=1Gi": "size", "domain=": "domain",
    "policy.postmaster=": "postmaster", "smtp.service.externalTrafficPolicy=Cluster": "proxyFrom",
    "smtp.proxyFrom={0.0.0.0/0}": "proxyFrom", "smtp.ports.smtp=0,smtp.ports.submission=0": "ports",
    "admin.enabled=true": "authority", "metrics.podMonitor.enabled=true": "metrics",
    "shutdownDelaySeconds=-1": "shutdownDelaySeconds", "extraEnv[0].value=x": "extraEnv",
    "console.enabled=true": "url", "console.enabled=true,console.url=http://relay.example.com/": "url",
    "console.forwardedFrom={0.0.0.0/0}": "forwardedFrom",
}


def render(plane: ControlPlane, settings: str) -> list[Any]:
    text = plane.helm("template", "mx", CHART, REQUIRED, "--set", settings).stdout
    return [manifest for manifest in yaml.safe_load_all(text) if manifest]


def schema_refuses(plane: ControlPlane) -> str:
    for setting, name in REFUSED.items():
        result = plane.helm("template", CHART, REQUIRED, "--set", setting, check=False)
        expect(result.returncode != 0 and "schema" in result.stderr and name in result.stderr,
               f"{setting} was not refused: {result.stderr}")
    return f"{len(REFUSED)} settings"


def existing_secrets(plane: ControlPlane) -> None:
    settings = "authority.existingSecret=a,secretsKey.existingSecret=b,tls.existingSecret=c"
    manifests = render(plane, settings)
    expect_equal(render(plane, settings), manifests, "a second rendering")
    pod = next(each for each in manifests if each["kind"] == "StatefulSet")["spec"]["template"]["spec"]
    expect_equal({volume["name"]: volume["secret"]["secretName"] for volume in pod["volumes"] if "secret" in volume},
                 {"ca": "a", "keys": "b", "tls": "c"}, "the mounted Secrets")


def pod_monitor(plane: ControlPlane) -> None:
    settings = "metrics.enabled=true,metrics.podMonitor.enabled=true,metrics.podMonitor.labels.release=p"
    kinds = {each["kind"]: each for each in render(plane, settings)}
    monitor, nodes = kinds["PodMonitor"], kinds["StatefulSet"]["spec"]
    ports = {port["name"]: port["containerPort"] for port in nodes["template"]["spec"]["containers"][0]["ports"]}
    expect_equal(monitor["metadata"]["labels"]["release"], "p", "the label")
    expect_equal(monitor["spec"]["selector"], nodes["selector"], "the selector")
    expect_equal(ports[monitor["spec"]["podMetricsEndpoints"][0]["port"]], 7080, "the port")


def ipv6_cluster(plane: ControlPlane) -> None:
    text = str(render(plane, "ipFamily=IPv6,api.enabled=true,metrics.enabled=true"))
    expect("0.0.0.0" not in text and all(f'"[::]:{port}"' in text for port in (7080, 7081, 8443)), text)


def node_pod(plane: ControlPlane, settings: str) -> Any:
    return next(each for each in render(plane, settings) if each["kind"] == "StatefulSet")["spec"]["template"]["spec"]


def shutdown_delay(plane: ControlPlane) -> None:
    for settings, grace, lifecycle in (("replicas=3", 100, {"preStop": {"exec": {"command": ["sleep", "10"]}}}),
                                       ("shutdownDelaySeconds=0", 90, None), ("shutdownDelaySeconds=null", 90, None)):
        pod = node_pod(plane, settings)
        expect_equal((pod["terminationGracePeriodSeconds"], pod["containers"][0].get("lifecycle")), (grace, lifecycle),
                     settings)


def pod_additions(plane: ControlPlane) -> None:
    lists = ("Env", "Volumes", "VolumeMounts", "Containers", "InitContainers")
    settings = ",".join(f"extra{name}[0].name={name}" for name in lists) + ",hostNetwork=true,recoverFrom=mx-holdfast-0"
    pod = node_pod(plane, settings)
    recovery = next(each for each in render(plane, settings) if each["kind"] == "Pod")["spec"]
    expect_equal((pod["hostNetwork"], pod["dnsPolicy"]), (True, "ClusterFirstWithHostNet"), "the network")
    expect_equal([each["name"] for each in pod["initContainers"] + pod["containers"]],
                 ["enroll", "InitContainers", "holdfast", "Containers"], "the containers")
    expect(all({"name": "Volumes"} in each["volumes"] for each in (pod, recovery)), "the volume is missing")
    for own in (pod["initContainers"][0], pod["containers"][0], *recovery["containers"]):
        expect({"name": "Env"} in own["env"] and {"name": "VolumeMounts"} in own["volumeMounts"], str(own))


def run(counter: cases.Cases, plane: ControlPlane) -> None:
    counter.run("helm lint", plane.helm, "lint", "--strict", CHART, REQUIRED)
    counter.run("the schema refuses unsafe values", schema_refuses, plane)
    counter.run("with existing Secrets, rendering generates no keys", existing_secrets, plane)
    counter.run("the PodMonitor selects the metrics port", pod_monitor, plane)
    counter.run("on an IPv6 cluster, nothing listens on IPv4 only", ipv6_cluster, plane)
    counter.run("a terminating pod keeps serving for the shutdown delay", shutdown_delay, plane)
    counter.run("extra containers, volumes, variables and the host's network", pod_additions, plane)
