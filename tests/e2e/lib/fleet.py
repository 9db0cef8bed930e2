"""Nodes on machines of their own (network namespaces), each with a supervisor, and an administrator's machine."""

import contextlib
import json
import os
import pathlib
import shutil
import smtplib
import subprocess
import tempfile
import threading

import cases
import cluster
import harness
import netns
import sink
import smtp_client

SUPERVISOR = 'while :; do "$@" & echo $! > pid; wait $!; code=$?; [ $code = 75 ] || rm again || exit $code; done'
SMTP_PORT, HTTP_PORT = 25, 7080


def host(number):
    return cluster.host_name(number)


class Machine(harness.Node):
    """Its `holdfastd` is a symbolic link, which an installation replaces. Paths in its node file are relative."""

    def __init__(self, place):
        super().__init__(harness.NodeOptions(
            routes={"*": f"[{netns.HUB}]:25"}, address=place.address, environment={"HOLDFAST_SUPERVISED": "1"},
            policy_extra=f'trusted_networks: "{netns.HUB}" postmaster_address: "admin@one.test"',
            enter=(*place.enter, "sh", "-c", SUPERVISOR, "sh")))
        self.smtp_port, self.http_port = SMTP_PORT, HTTP_PORT
        self.program = str(self.directory / "holdfastd")
        self.install(harness.find_binary("node/holdfastd"))

    def install(self, program):
        subprocess.run(["ln", "-sfn", program, self.program], check=True)

    @property
    def pid(self):
        return int((self.directory / "pid").read_text())

    def kill(self):
        os.kill(self.pid, 9)
        self.process.wait()

    def __exit__(self, *reason):
        if self.process and self.process.poll() is None:
            self.kill()
        super().__exit__(*reason)


class Fleet:
    def __init__(self, stack, verbose, links=None):
        self.stack, self.verbose = stack, verbose
        self.links = links or stack.enter_context(netns.Links())
        self.home = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/tmp")))
        self.sink = stack.enter_context(sink.Sink(sink.SinkOptions(address=netns.HUB, keep_content=False), 25))
        self.environment = {**os.environ, "XDG_CONFIG_HOME": str(self.home), "TMPDIR": str(self.home)}
        self.nodes = {}
        (self.home / "hosts").write_text("".join(f"10.231.0.{number} {host(number)}\n" for number in range(1, 9)))
        subprocess.run(["mount", "--bind", self.home / "hosts", "/etc/hosts"], check=True)
        stack.callback(subprocess.run, ["umount", "--lazy", "/etc/hosts"], check=True)
        if os.path.isdir("/run/systemd"):  # `holdfast setup` must not start a service on the real machine.
            subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/run/systemd"], check=True)
        self.run("cert", "ca", "--out", "ca")
        self.run("secret", "key", "create", "--file", "secrets.key")
        self.add_administrator("ops1", "operator")

    def add_administrator(self, name, role):
        self.run("cert", "admin", "--name", name, "--role", role, "--ca", "ca", "--node", host(1))
        self.run("context", "add", name, "--bundle", f"{name}.bundle")

    def machine(self, number):
        self.nodes[number] = self.stack.enter_context(Machine(self.links.host(number)))
        return self.nodes[number]

    def form(self, store_only=(), release=None, node_extra=""):
        """`release`: the directory with the programs of a release.
        In `node_extra`, OWN_TLS stands for the node's certificate and key."""
        for number in (1, 2, 3):
            node = self.machine(number)
            self.run("cert", "node", "--ca", "ca", "--node", number, "--host", host(number), "--out", node.directory)
            shutil.copy(self.home / "ca/admin-ca.pem", node.directory)
            if number not in store_only:
                shutil.copy(self.home / "secrets.key", node.directory)
            own = f'certificate_file: "node{number}.pem" key_file: "node{number}.key"'
            admin = f'admin_authority_file: "{node.directory}/admin-ca.pem"'
            if release:
                node.install(release / "node/holdfastd")
            peers = " ".join(f'peers {{ node_id: {other} address: "{host(other)}" }}' for other in {1, 2, 3} - {number})
            node.config.write_text(
                f'node_id: {number} hostname: "{host(number)}" data_dir: "data"\n'
                f'listeners {{ address: "0.0.0.0:{SMTP_PORT}" }} http_address: "0.0.0.0:{HTTP_PORT}"\n'
                f'policy_file: "policy.textproto" storage {{ disk_reserve_bytes: {16 << 20} }} {node.options.overload}'
                f'cluster {{ tls {{ {own} authority_file: "ca.pem" }} {peers} }}\n'
                f'admin {{ tcp {{ address: "0.0.0.0:7027" {admin} }} }}\n'
                'secrets_key_file: "secrets.key"\n'
                + ("store_only: true\n" if number in store_only else "") + node_extra.replace("OWN_TLS", own))
            node.spawn()
        self.wait_healthy()

    def spawn(self, *arguments, enter=(), **environment):
        return subprocess.Popen([*enter, harness.find_binary("ops/cli/holdfast"), *map(str, arguments)], cwd=self.home,
                                env={**self.environment, **environment}, text=True, stdin=subprocess.DEVNULL,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def run(self, *arguments, code=0, says="", **environment):
        """All output of `holdfast ARGUMENTS` on the administrator's machine. A `code` of None allows any."""
        process = self.spawn(*arguments, **environment)
        output = process.communicate(timeout=400)[0]
        shown = f"$ holdfast {' '.join(map(str, arguments))}\n{output}"
        if self.verbose and "json" not in arguments:
            print(shown, end="", flush=True)
        cases.expect(code in (None, process.returncode) and says in output,
                     f"expected exit code {code} and {says!r}, got {process.returncode}:\n{shown}")
        return output

    def operate(self, *arguments, **more):
        return self.run("--context", "ops1", *arguments, **more)

    def status(self):
        output = self.operate("--output", "json", "cluster", "status", code=None)
        return json.loads(output) if output.startswith("{") else {"nodes": [], "groups": []}

    def starts(self):
        return {int(node["node_id"]): node.get("started") for node in self.status()["nodes"]}

    def wait_healthy(self):
        def healthy():
            status = self.status()
            up = {int(node["node_id"]) for node in status["nodes"]
                  if node["state"] == ("NOT_READY" if node["store_only"] else "UP")}
            return up == set(self.nodes) and len(status["nodes"]) == len(up) and all(
                sum(one["active"] and not one["learner"] for one in group["members"]) == len(up)
                for group in status["groups"])
        cases.wait_until(healthy, 90, lambda: f"healthy:\n{self.operate('cluster', 'status', code=None)}", poll=0.3)


class Load:
    """A client to which the nodes are MX hosts. It goes to the next one if a node does not accept MAIL. Any later
    failure, or the same from all nodes, is a refusal."""

    def __init__(self, fleet, prefix):
        self.fleet, self.prefix = fleet, prefix
        self.accepted, self.refused = [], []
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._stop.set()
        self._thread.join()

    def _run(self):
        while not self._stop.wait(0.05):
            count = len(self.accepted) + len(self.refused)
            numbers = list(self.fleet.nodes)
            turn = count % len(numbers)
            identity = f"{self.prefix}-{count}"
            try:
                if not any(offer(number, identity) for number in numbers[turn:] + numbers[:turn]):
                    raise OSError("no node accepted MAIL")
                self.accepted.append(identity)
            except OSError as error:
                self.refused.append(repr(error))

    def wait_for(self, more):
        goal = len(self.accepted) + more
        cases.wait_until(lambda: len(self.accepted) >= goal, 60, lambda: f"more mail is accepted: {self.refused[-3:]}")

    def verify(self, faults=False):
        """After `faults`, refusals and duplicates are allowed."""
        def arrived():
            return [copy.id for copy in self.fleet.sink.account_parts()[0] if copy.id.startswith(self.prefix)]
        cases.wait_until(lambda: set(self.accepted) <= set(arrived()), 60, "all accepted mail has arrived")
        harness.wait_empty([node for node in self.fleet.nodes.values() if node.process.poll() is None])
        repeated = len(arrived()) - len(set(arrived()))
        text = f"{len(self.accepted)} accepted, 0 lost, {repeated} repeated, {len(self.refused)} refused"
        cases.expect(self.accepted and (faults or not (repeated or self.refused)), f"{text} {self.refused[:3]}")
        return text


def offer(number, identity, recipient="user@one.test"):
    """False if the node does not accept MAIL; an exception if it fails later."""
    with contextlib.closing(smtplib.SMTP(local_hostname="client.test", timeout=30)) as client:
        try:
            if client.connect(host(number))[0] != 220 or client.ehlo()[0] != 250 or client.mail("a@b.test")[0] != 250:
                return False
        except OSError:
            return False
        client.rcpt(recipient)
        reply = client.data(smtp_client.make_message(identity, "a@b.test", recipient, 1000))
        if reply[0] != 250:
            raise smtplib.SMTPDataError(*reply)
        with contextlib.suppress(OSError):
            client.quit()
        return True


def main(about, prepare, *more_options, on_new_fleet=()):
    """`prepare(fleet, options)` forms the cluster and returns the cases, which take the fleet.
    A pair (case, reason) is skipped. The cases `on_new_fleet` follow a fault, and get a new cluster."""
    parser = cases.make_parser(about)
    parser.add_argument("--verbose", action="store_true", help="print each command and its output")
    for name in more_options:
        parser.add_argument(name)
    options = parser.parse_args()
    netns.require()
    counter = cases.Cases(options.only)
    with netns.Links() as links, contextlib.ExitStack() as stack:
        def new_fleet():
            stack.close()
            fleet = Fleet(stack, options.verbose, links)
            fleet.options = options
            return fleet, prepare(fleet, options)
        fleet, all_cases = new_fleet()
        for case in all_cases:
            if case in on_new_fleet:
                fleet, _ = new_fleet()
            if isinstance(case, tuple):
                counter.skip(case[0].__name__.replace("_", " "), case[1])
            else:
                counter.run(case.__name__.replace("_", " "), case, fleet)
    return counter.finish()


def version(fleet):
    return fleet.run("version").strip()


def link_hosts(fleet):
    """Lets upgrade_command() reach each node's directory by its host name."""
    for number, node in fleet.nodes.items():
        (fleet.home / host(number)).symlink_to(node.directory)


def upgrade_command(fleet):
    """Its installation is recorded in the file `installed`."""
    program = harness.find_binary("node/holdfastd")
    return ("cluster", "upgrade", "--to", version(fleet), "--settle", "2",
            "--install", f"ln -sfn {program} {{host}}/holdfastd && echo {{node}} >> installed")
