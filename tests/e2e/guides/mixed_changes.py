"""A seeded mix of `setup`, `apply`, `policy apply`, single commands, the console's calls and restarts.

The cluster begins with one node and grows to three. After each step, the open ports and who may relay must match a
model on every node, and an unedited export must be no drift. HOLDFAST_SEED chooses another sequence.
"""

import dataclasses
import itertools
import json
import os
import random
import re
import smtplib
import sys

import cases
import certs
import connect_client
import installed
import netns
import smtp_auth
from cases import expect, expect_equal
from installed import Machine
from tools import must

CLIENTS = [f"10.231.0.{number}" for number in (101, 102, 103)]
USERS = ["anna", "shop"]
PORTS_OF_NODE_FILES = {7026, 7027}


@dataclasses.dataclass
class Ports:
    smtp: int = 25
    console: int = 7443
    extra: int = 0  # A listener that `apply` has added.

    def all(self) -> set[int]:
        return {self.smtp, self.console, self.extra, 465, 587, 7080} - {0}


class Model:
    """Each step changes the cluster, and notes what must hold afterwards."""

    def __init__(self, site: installed.Site, seed: int):
        self.site, self.random = site, random.Random(seed)
        self.numbers = itertools.count(2500)  # The machines have networks of their own.
        node = site.setup("--next-hop", site.next_hop, *site.tls, "--submission", "--console", "--trust", CLIENTS[0])
        self.ports = {node: Ports()}
        self.trusted = {CLIENTS[0]: "setup"}  # By who wrote the line.
        self.passwords: dict[str, str] = {}
        self.revoked: list[tuple[str, str]] = []  # Since the last check.
        node.cli("admin", "add", "robot", "--role", "operator", "--no-password")
        self.token = node.cli("admin", "token", "robot").stdout.strip()

    def console(self, node: Machine, method: str, **request: object) -> dict:
        client = connect_client.Client(f"{node.name}:{self.ports[node].console}",
                                       {"Authorization": f"Bearer {self.token}"}, str(self.site.certificate))
        status, response = client.call(method, **request)
        expect(status == 200 and not response.get("problems"), f"{method}: {response}")
        return response

    def toggle_trust(self, text: str) -> str:
        client = self.random.choice(CLIENTS)
        if self.trusted.pop(client, None):
            return re.sub(rf'(?m)^ *trusted_networks: "{client}.*\n', "", text)
        self.trusted[client] = "operator"
        return re.sub(r"(?m)^ *(?=postmaster_address)", rf'\g<0>trusted_networks: "{client}/32"\n\g<0>', text, count=1)

    def change_user(self) -> tuple[str, str, str]:
        """The verb, the name and the new password."""
        name = self.random.choice(USERS)
        verb = self.random.choice(["passwd", "remove"]) if name in self.passwords else "add"
        if verb != "add":
            self.revoked.append((name, self.passwords.pop(name)))
        if verb != "remove":
            self.passwords[name] = f"password {next(self.numbers)}"
        return verb, name, self.passwords.get(name, "")

    def setup_trusts(self, node: Machine) -> None:
        wanted = self.random.sample(CLIENTS, self.random.randint(1, 3))
        conflicts = any(author != "setup" and one not in wanted for one, author in self.trusted.items())
        setup_twice(node, [f"--trust={one}" for one in wanted], is_refused=conflicts)
        if not conflicts:
            self.trusted = {one: self.trusted.get(one, "setup") for one in wanted}

    def setup_moves_a_port(self, node: Machine) -> None:
        old, new = self.ports[node].smtp, next(self.numbers)
        # Only `apply` moves the console. The other options must not take effect without it.
        setup_twice(node, ["--console-address=*:2499", "--listen=*:2498", *(f"--trust={one}" for one in CLIENTS)],
                    is_refused=True)
        setup_twice(node, [f"--listen=0.0.0.0:{new}"], is_refused=False)
        self.ports[node].smtp = new
        audit = json.dumps(node.cli_json("audit", "list", "--limit", "2"))
        expect(re.search(rf'"before": .*:{old}\b.*"after": .*:{new}\b', audit) and '"token"' not in audit, audit)

    def apply_trusts(self, node: Machine) -> None:
        node.cli("apply", "-", input_text=self.toggle_trust(node.cli("export").stdout))

    def apply_moves_a_port(self, node: Machine) -> None:
        field = self.random.choice(["smtp", "console"])
        old, new = getattr(self.ports[node], field), next(self.numbers)
        node.cli("apply", "-", input_text=re.sub(f'(address: ".*):{old}"', rf'\1:{new}"', node.cli("export").stdout))
        for ports in self.ports.values():
            if getattr(ports, field) == old:
                setattr(ports, field, new)

    def apply_opens_or_closes_a_port(self, node: Machine) -> None:
        text, old = node.cli("export").stdout, self.ports[node].extra
        new = 0 if old else next(self.numbers)
        if old:
            text = re.sub(rf'listeners \{{\s*address: "\S*:{old}"[^}}]*\}}', "", text)
        else:
            text = re.sub(r"(?m)^ *tls \{", rf'listeners {{ address: "*:{new}" roles: MX }}\g<0>', text)
        node.cli("apply", "-", input_text=text)
        for ports in self.ports.values():
            ports.extra = new

    def apply_changes_a_user(self, node: Machine) -> None:
        self.change_user()
        text = re.sub(r"(?ms)^users \{.*?^\}", "", node.cli("export").stdout)
        for name, password in self.passwords.items():
            (node.directory / name).write_text(password)
            text = f'users {{ name: "{name}" password {{ file: "{name}" }} }}\n{text}'
        report = json.loads(node.cli("apply", "-", "--prune", "--set-secrets", "-o", "json", input_text=text).stdout)
        expect_equal([one["kind"] for one in report["changes"]], ["user"], "changes")

    def policy_apply_trusts(self, node: Machine) -> None:
        node.cli("policy", "apply", "-", input_text=self.toggle_trust(node.cli("policy", "show").stdout))

    def a_command_changes_a_user(self, node: Machine) -> None:
        verb, name, password = self.change_user()
        node.cli("user", verb, name, *(["--password-stdin"] if password else []), input_text=password)

    def the_console_trusts(self, node: Machine) -> None:
        shown = self.console(node, "Admin/PolicyShow")
        self.console(node, "Admin/PolicyApply", policy_text=self.toggle_trust(shown["policy_text"]),
                     expected_version=shown["version"]["version"])

    def the_console_changes_a_user(self, node: Machine) -> None:
        verb, name, password = self.change_user()
        method = {"add": "UserAdd", "passwd": "UserPassword", "remove": "UserRemove"}[verb]
        self.console(node, f"Users/{method}", name=name, **({"password": password} if password else {}))

    def restart(self, node: Machine) -> None:
        node.run("systemctl", "restart")

    def crash(self, node: Machine) -> None:
        node.kill()
        node.run("systemctl", "start")

    def grow(self, node: Machine) -> None:
        self.site.grow()
        self.ports = {one: dataclasses.replace(self.ports[node]) for one in self.site.nodes}

    def check(self, node: Machine) -> None:
        ports = self.ports[node]
        expect_equal({int(one.rpartition(":")[2]) for one in node.listening()} - PORTS_OF_NODE_FILES, ports.all(),
                     f"the ports of {node.name}")
        for port in {ports.smtp, ports.extra} - {0}:
            expect_equal({one for one in CLIENTS if may_relay(node, port, one)}, set(self.trusted),
                         f"who may relay at {node.name}:{port}")
        for login in [*self.revoked, *self.passwords.items()]:
            expect_equal(may_relay(node, 587, netns.HUB, login), login not in self.revoked, f"{login} at {node.name}")
        run = node.cli("apply", "-", "--prune", "--dry-run", input_text=node.cli("export").stdout)
        expect_equal(run.stdout, "no difference\n", f"the export of {node.name}")

    def settle(self, changed: Machine) -> None:
        """A node accepts no mail just after its start, and the other nodes apply a change a moment later."""
        def state(node: Machine) -> tuple:
            return node.http("/readyz")[0], node.cli_json("audit", "list", "--limit", "1")["lines"]
        cases.wait_until(lambda: all(state(one) == (200, state(changed)[1]) for one in self.site.nodes),
                         cases.HANG_SECONDS, "all nodes are ready and have the change", poll=0.3)


STEPS = [Model.setup_trusts, Model.setup_trusts, Model.setup_moves_a_port, Model.apply_trusts, Model.apply_moves_a_port,
         Model.apply_opens_or_closes_a_port, Model.apply_changes_a_user, Model.policy_apply_trusts,
         Model.a_command_changes_a_user, Model.the_console_trusts, Model.the_console_changes_a_user, Model.restart,
         Model.crash]


def setup_twice(node: Machine, options: list[str], is_refused: bool) -> None:
    def files() -> dict[str, bytes]:
        return {path.name: path.read_bytes() for path in node.etc.iterdir() if path.is_file()}
    before = files()
    for _ in range(2):
        run = node.cli("setup", "--yes", *options, check=False)
        expect_equal(run.returncode, int(is_refused), f"setup {options}: {run.stdout}{run.stderr}")
    expect(not is_refused or files() == before, "a refused command has changed a file")


def may_relay(node: Machine, port: int, source: str, login: tuple[str, str] | None = None) -> bool:
    with smtplib.SMTP(node.address, port, "client.example.com", cases.HANG_SECONDS, (source, 0)) as client:
        client.ehlo()
        if login:
            client.starttls(context=certs.client_context())
            client.ehlo()
            if client.docmd("AUTH", f"PLAIN {smtp_auth.plain(*login)}")[0] == 535:
                return False
        expect_equal((reply := client.mail("app@example.com"))[0], 250, f"MAIL: {reply}")
        code, text = client.rcpt("someone@example.net")
        expect(code == 250 or b"5.7.1" in text, f"RCPT: {code} {text!r}")
        return code == 250


def the_cluster_matches_the_model(seed: int) -> None:
    with installed.Site() as site:
        for client in CLIENTS:
            must("ip", "address", "add", f"{client}/32", "dev", "hub")
        model = Model(site, seed)
        alone, together = (model.random.sample(STEPS, len(STEPS)) for _ in range(2))
        for step in [*alone, Model.grow, *together]:
            node = model.random.choice(site.nodes)
            print(f"  {node.name}: {step.__name__.replace('_', ' ')}", flush=True)
            step(model, node)
            model.settle(node)
            for one in site.nodes:
                model.check(one)
            model.revoked.clear()


def main() -> int:
    netns.require()
    seed = int(os.environ.get("HOLDFAST_SEED", "1"))
    counter = cases.from_arguments(__doc__)
    counter.run(f"the cluster matches the model, seed {seed}", the_cluster_matches_the_model, seed)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
