"""`ops/dev containers`: the image and the compose file, with runc."""

import contextlib
import dataclasses
import functools
import hashlib
import pathlib
import shutil

import cases
import certs
import forwarded_console
import harness
import members
import netns
import runc
import sink
from cases import expect, expect_equal
from compose_project import FILE, Project, resolve
from mail import SWAKS, Mail, expect_no_relay
from testbed import Testbed

NODES = ("mx-0", "mx-1", "mx-2")
DATA = "/var/lib/holdfast"


def nodes(project: Project) -> list[runc.Container]:
    return [project.containers[name] for name in NODES]


def servers(project: Project) -> list[str]:
    return [f"{node.address}:2525" for node in map(project.containers.get, NODES) if node and node.running()]


def wait_cluster(project: Project) -> list[int]:
    cases.wait_until(lambda: all(project.healthy(name) for name in NODES), 120, "all nodes are healthy", poll=0.5)
    return members.wait_voters(nodes(project))


def expect_exit(project: Project, spec: runc.Spec, code: int, text: str = "") -> str:
    container = project.testbed.runtime.start(spec)
    expect(container.wait() == code and text in container.log(),
           f"expected exit code {code} and {text!r}, got {container.wait()}: {container.log()}")
    return container.log().strip()


def digests(volume: pathlib.Path) -> dict[pathlib.Path, str]:
    return {path: hashlib.sha256(path.read_bytes()).hexdigest() for path in volume.rglob("*") if path.is_file()}


def image_is_clean(project: Project) -> None:
    runtime = project.testbed.runtime
    expect_equal(runtime.image["config"]["User"], "10025:10025", "the user")
    expect_equal([entry.partition("=")[0] for entry in runtime.image["config"]["Env"]], ["PATH"], "the environment")
    expect_equal(runc.command("find", runtime.root, "-type", "f", "-perm", "/6000").stdout, "", "set-ID programs")
    sources = runc.command("apt-get", "indextargets", "--format", "$(SITE)").stdout.split()
    found = runc.command("grep", "-rlF", "-f", "-", runtime.root / "etc", runtime.root / "var",
                         stdin="\n".join(["Acquire::", "nameserver ", *sources]), check=False)
    expect_equal((found.returncode, found.stdout), (1, ""), "files with the build machine's settings")


def image_is_complete(project: Project) -> None:
    script = r"""printf '\244' | iconv -f ISO-8859-15 -t UTF-8; LC_ALL=C.utf8 locale charmap
        test -s /usr/share/doc/holdfast/docs/guides/containers.md -a -s /etc/ssl/certs/ca-certificates.crt"""
    expect_exit(project, runc.Spec("files", ["sh", "-ec", script]), 0, "€UTF-8")
    expect_exit(project, runc.Spec("release", ["cat", "/etc/os-release"]), 0, 'VERSION_ID="13"')
    labels = project.testbed.runtime.image["config"]["Labels"]
    expect_equal(expect_exit(project, runc.Spec("version", ["--version"]), 0),
                 labels["org.opencontainers.image.version"], "the version")


def is_docker_archive(project: Project, image: pathlib.Path) -> None:
    store = project.testbed.directory / "buildah"
    buildah = ("buildah", f"--root={store}/root", f"--runroot={store}/run", "--storage-driver=vfs")
    runc.command(*buildah, "pull", f"docker-archive:{image}")
    runc.command(*buildah, "inspect", "--type=image", project.testbed.runtime.image_name)


def clone_only_adds_the_build(project: Project) -> None:
    top, plain = (resolve(directory, project.testbed.directory) for directory in (harness.ROOT, FILE.parent))
    expect_equal(top["services"]["keys"].pop("build"), {"context": str(harness.ROOT), "dockerfile": "Dockerfile"},
                 "the build")
    for part in ("name", "services", "volumes", "networks"):
        expect_equal(top[part], plain[part], part)
    expect_equal(top["volumes"]["data-0"]["name"], "holdfast_data-0", "the name of a volume")


def single_relay(project: Project) -> None:
    """tests/e2e/package/container_relay.py has the details."""
    testbed = project.testbed
    mounts = [mount for mount in project.spec("mx-0", None, **{"data-0": "single"}).mounts if mount.target == DATA]
    expect_exit(project, runc.Spec("relay", None, mounts), 2, "set HOLDFAST_HOSTNAME")
    with testbed.host() as host, testbed.host() as client, sink.Sink(sink.SinkOptions(address=netns.HUB)) as provider:
        runc.command(*host.enter, "ip", "route", "add", "default", "via", netns.HUB)
        relay = testbed.runtime.start(runc.Spec("relay", None, mounts, {
            "HOLDFAST_HOSTNAME": "relay.example.com", "HOLDFAST_TRUSTED_NETWORKS": "10.0.0.0/8,127.0.0.0/8",
            "HOLDFAST_RELAY_HOST": f"{netns.HUB}:{provider.port}"}, host))
        cases.wait_until(lambda: relay.execute("holdfast-ready", check=False).returncode == 0, 90, relay.log, poll=0.5)
        expect_no_relay(relay, 2525)
        runc.command(*client.enter, *SWAKS, "--server", f"{host.address}:2525", "--tls", "--to", "anna@people.test")
        cases.wait_until(provider.records, 60, relay.log)
        members.miss_backups([relay])
        expect_equal(relay.stop(90), 0, "the exit code")
        relay = testbed.runtime.start(relay.spec)
        members.wait_backups([relay])
        expect_equal(relay.stop(90), 0, "the exit code")


def compose_file_is_restrictive(project: Project) -> None:
    for name, service in project.services.items():
        expect_equal((service["image"], service["read_only"], service["cap_drop"], service.get("user")),
                     (project.testbed.runtime.image_name, True, ["ALL"], None), name)
        expect_equal(any(volume["source"] == "ca" for volume in service["volumes"]), name not in NODES,
                     f"{name} mounts the CA")
    for service in (project.services[name] for name in NODES):
        expect_equal((service["stop_grace_period"], service["restart"], service["environment"]),
                     ("1m30s", "unless-stopped", {"HOLDFAST_SUPERVISED": "1"}), "supervision")
        expect_equal({port["host_ip"] for port in service["ports"]}, {"127.0.0.1"}, "published addresses")
        expect_equal({port["target"] for port in service["ports"]}, {2525, 7080, 7443, 8443}, "published ports")
        expect("max-size" in service["logging"]["options"], "the log is not limited")


def no_volume_is_refused(project: Project) -> None:
    for spec in (project.spec("enroll-0"), project.spec("mx-0")):
        others = [mount for mount in spec.mounts if mount.target != DATA]
        for mounts in (others, [*others, runc.Mount(DATA, None)]):
            expect_exit(project, dataclasses.replace(spec, mounts=mounts), 1, f"{DATA} is not a mounted volume")
    file = project.testbed.directory / "elsewhere.textproto"
    file.write_text(f'# data_dir: "{DATA}"\ndata_dir: "/srv/queue"\n')
    for arguments in (["holdfastd", "--config=/tmp/node"], ["holdfast", "enroll", "--data", "/srv/queue"]):
        spec = project.spec("mx-0", arguments)
        spec.mounts.append(runc.Mount("/tmp/node", file))
        expect_exit(project, spec, 1, "/srv/queue is not a mounted volume")


def lost_secrets_key_is_not_replaced(project: Project) -> None:
    expect_exit(project, project.spec("keys", ca="second-ca", keys="second-keys"), 0)
    expect_exit(project, project.spec("keys", ca="second-ca", keys="empty"), 1, "secrets.key is missing")
    expect_equal(digests(project.volume("empty")), {}, "new keys")


def wait_waiting(project: Project, name: str, reason: str) -> None:
    container = cases.wait_until(lambda: project.containers.get(name), 60, f"{name} starts")
    cases.wait_until(lambda: reason in container.log() or not container.running(), 90, f"{name} reports {reason!r}")
    expect(container.running(), f"{name} does not wait: {container.log()}")


def one_slot_waits(project: Project, _: Mail) -> None:
    project.up("enroll-0")
    wait_waiting(project, "enroll-0", "mx-1")
    code = project.stop("enroll-0", 20)
    expect(code not in (0, 137), f"exit code {code} after SIGTERM")


def cluster_forms(project: Project, mail: Mail) -> str:
    project.up(*NODES)
    ids = wait_cluster(project)
    first = nodes(project)[0]
    policy = (FILE.parent / "config/policy.textproto").read_text()
    first.execute("holdfast", "policy", "apply", "-", stdin=policy + project.testbed.route)
    mail.set_up(first)
    mail.queue_paused(nodes(project))
    return f"nodes {ids}"


def no_open_relay(project: Project, _: Mail) -> None:
    for node in nodes(project):
        expect_no_relay(node, 2525)


def console_accepts_logins(project: Project, _: Mail) -> None:
    for node in nodes(project):
        port = next(port["published"] for port in project.services[node.spec.name]["ports"] if port["target"] == 7443)
        link = node.execute("holdfast", "console").stdout.replace(":7443/", f":{port}/")
        forwarded_console.expect_login(link, f"https://127.0.0.1:{port}/", f"{node.address}:7443")


def certificate_is_imported(project: Project, _: Mail) -> None:
    authority, key = certs.self_signed(project.testbed.directory)
    issued = runc.command("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=mx", "-keyout", "-",
                          "-addext", "subjectAltName=DNS:*.example.com", "-addext", "basicConstraints=CA:FALSE",
                          "-CA", authority, "-CAkey", key).stdout
    nodes(project)[0].execute("holdfast", "tls", "import", "-", stdin=issued + authority.read_text())
    for node in nodes(project):
        for port, options in ((2525, ["-starttls", "smtp"]), (8443, [])):
            verify = ("openssl", "s_client", "-connect", f"{node.address}:{port}", "-CAfile", authority, *options)
            cases.wait_until(lambda: runc.command(*verify, "-verify_return_error", check=False).returncode == 0, 30,
                             f"port {port} of {node.spec.name} presents it", poll=0.5)


def lost_ca_is_replaced(project: Project, _: Mail) -> None:
    """The steps of docs/guides/containers.md."""
    ids, cluster = wait_cluster(project), nodes(project)[0].cli_json("cluster", "status")["cluster_id"]
    for name in NODES:
        project.stop(name)
    shutil.rmtree(project.volume("ca"))
    expect_exit(project, project.spec("keys"), 1, "ca.pem is missing")
    expect_exit(project, project.spec("mx-0", "holdfast cert show enrollment/ca.pem".split()), 0, cluster)
    create = f"holdfast cert ca --out /etc/holdfast/ca --cluster-id {cluster}"
    expect_exit(project, project.spec("keys", create.split()), 0)
    for slot, name in enumerate(NODES):
        issue = (f"holdfast cert node --ca /etc/holdfast/ca --node 1 --host {name}.holdfast.internal --out /tmp/new && "
                 "cp /tmp/new/node1.pem enrollment/node.pem")
        expect_exit(project, project.spec(f"enroll-{slot}", ["sh", "-c", issue]), 0)
    project.up(*NODES)
    expect_equal(wait_cluster(project), ids, "the nodes")


def enrollment_is_repeated(project: Project, _: Mail) -> None:
    """A second `docker compose up` runs the finished services again."""
    certificate = project.volume("data-0") / "enrollment/node.pem"
    ids, before = wait_cluster(project), certificate.read_text()
    expect_exit(project, project.spec("keys"), 0)
    expect_exit(project, project.spec("enroll-0"), 0)
    expect(certificate.read_text() != before, "the certificate was not renewed")
    expect_equal(wait_cluster(project), ids, "the nodes")


def node_is_killed(project: Project, mail: Mail) -> str:
    ids, address = wait_cluster(project), project.containers["mx-1"].address
    with mail.load(lambda: servers(project)):
        expect_equal(project.stop("mx-1", 0), 137, "the exit code")
        mail.wait_accepted(10)
        project.up("mx-1")
        expect_equal(wait_cluster(project), ids, "the nodes")
    return f"{address}, then {project.containers['mx-1'].address}"


def delete_volume(project: Project, slot: int) -> None:
    project.stop(NODES[slot], 0)
    shutil.rmtree(project.volume(f"data-{slot}"))


def volume_is_deleted(slot: int, project: Project, mail: Mail) -> str:
    before = wait_cluster(project)
    with mail.load(lambda: servers(project)):
        delete_volume(project, slot)
        project.up(NODES[slot])
        after = wait_cluster(project)
    expect(after[slot] > max(before), f"the ID is not new: {before}, then {after}")
    mail.expect_authenticates_and_signs(nodes(project)[slot], f"{NODES[slot]}.example.com")
    return f"nodes {after}"


def foreign_volume_is_refused(project: Project, _: Mail) -> str:
    expect_equal(project.stop("mx-2"), 0, "the exit code")
    before = digests(project.volume("data-2"))
    other = {"ca": "other-ca", "keys": "other-keys"}
    expect_exit(project, project.spec("keys", None, **other), 0)
    refusal = expect_exit(project, project.spec("enroll-2", None, **other), 1,
                          nodes(project)[0].cli_json("cluster", "status")["cluster_id"])
    expect_equal(digests(project.volume("data-2")), before, "the volume")
    project.up("mx-2")
    wait_cluster(project)
    return refusal


def all_addresses_change(project: Project, _: Mail) -> None:
    ids = wait_cluster(project)
    members.miss_backups(nodes(project))
    for name in NODES:
        expect_equal(project.stop(name), 0, f"the exit code of {name}")
    project.up(*NODES)
    expect_equal(wait_cluster(project), ids, "the nodes")


def two_volumes_are_lost(project: Project, mail: Mail) -> str:
    before, recover = wait_cluster(project), members.recover_command(project.containers["mx-2"])
    for slot in (0, 1):
        delete_volume(project, slot)
    project.up("mx-0", "mx-1")
    for name in ("enroll-0", "enroll-1"):
        wait_waiting(project, name, "cluster recover")
    cases.wait_until(lambda: not project.healthy("mx-2"), 30, "the survivor is unhealthy", poll=0.5)
    project.stop("mx-2")
    expect_exit(project, project.spec("mx-2", recover), 0)
    expect(not {"mx-0", "mx-1"} & project.containers.keys(), "an empty slot has started without the survivor")
    project.up("mx-2")
    after = wait_cluster(project)
    expect(after[2] == before[2] and min(after[:2]) > max(before), f"nodes {before}, then {after}")
    for node in nodes(project):
        mail.delivered(mail.send(f"{node.address}:2525"))
    return f"nodes {after}"


def run(counter: cases.Cases, image: pathlib.Path) -> None:
    with contextlib.ExitStack() as stack:
        testbed = Testbed(image, stack)
        project = stack.enter_context(contextlib.closing(Project(testbed)))
        counter.run("the image is unprivileged and has no settings of the build machine", image_is_clean, project)
        counter.run("the image has character sets, C.utf8, the manual and its version", image_is_complete, project)
        counter.run("the archive is also a docker-archive", is_docker_archive, project, image)
        counter.run("the clone's compose file only adds the build", clone_only_adds_the_build, project)
        counter.run("one container relays for a trusted network, but not for its gateway", single_relay, project)
        counter.run("the compose file is valid, and no node mounts the CA", compose_file_is_restrictive, project)
        counter.run("a data directory that is not a volume is refused", no_volume_is_refused, project)
        counter.run("a lost secrets key is not replaced", lost_secrets_key_is_not_replaced, project)
        testbed.run_steps(counter, [
            ("the first slot alone waits, and exits on SIGTERM", one_slot_waits),
            ("three containers form a cluster", cluster_forms),
            ("neither the bridge nor loopback may relay", no_open_relay),
            ("the console of each node accepts a login from the bridge", console_accepts_logins),
            ("an imported certificate serves SMTP and the API on all nodes", certificate_is_imported),
            ("enrolling beside a running node renews its certificate", enrollment_is_repeated),
            ("a node is killed under load, and returns with another address", node_is_killed),
            *((f"the volume of {name} is deleted under load; the new node authenticates and signs",
               functools.partial(volume_is_deleted, slot)) for slot, name in enumerate(NODES)),
            ("another cluster's volume is refused and unchanged", foreign_volume_is_refused),
            ("all nodes stop, and return with other addresses", all_addresses_change),
            ("each node writes the missed backup", lambda project, _: members.wait_backups(nodes(project))),
            ("a lost CA stops the start, and can be replaced", lost_ca_is_replaced),
            ("two lost volumes wait for cluster recover, and then join", two_volumes_are_lost),
            ("all mail arrives signed, including that queued before the first fault",
             lambda project, mail: mail.settle(nodes(project)[0])),
        ], project, Mail(testbed))
