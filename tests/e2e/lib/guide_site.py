"""The machines of a guide, each in namespaces of its own, with the guide's files, addresses and commands."""

import dataclasses
import os
import pathlib
import re
import shutil
import subprocess

import cases
import guide_world
import harness
import netns
from tools import must

NODE_FILE = "/etc/holdfast/node.textproto"
ETC, DATA = "/etc/holdfast", "/var/lib/holdfast"
IPV4 = re.compile(r"\b\d{1,3}(?:\.\d{1,3}){3}\b")
NAME = re.compile(r"\b(?:[a-z0-9-]+\.)+(?:com|net|org|example|test)\b")
# Binds a machine's folders over those of this process's own mount namespace, then becomes the command.
ENTER = f'mount --bind "$0/etc" {ETC} && mount --bind "$0/lib" {DATA} && exec "$@"'
QUEUE_ID = re.compile(r"queued as ([0-9A-Z]{16})")
START_SECONDS = 60
MAIL_SECONDS = 30


def make_room():
    """A user, and empty folders where the guides want them: in this process's own view of the file system alone."""
    room = "/mnt"
    must("mount", "-t", "tmpfs", "tmpfs", room)
    for place in ("/etc", "/var/lib"):
        upper, work = (pathlib.Path(room, part + place.replace("/", "-")) for part in ("upper", "work"))
        upper.mkdir()
        work.mkdir()
        must("mount", "-t", "overlay", "overlay", "-o", f"lowerdir={place},upperdir={upper},workdir={work}", place)
    for place in (ETC, DATA):
        pathlib.Path(place).mkdir(exist_ok=True)
    for file, line in (("/etc/passwd", "holdfast:x:64025:64025::/nonexistent:/usr/sbin/nologin\n"),
                       ("/etc/group", "holdfast:x:64025:\n")):
        with open(file, "a", encoding="ascii") as known:
            known.write(line)
    pathlib.Path("/etc/resolv.conf").write_text(f"nameserver {netns.HUB}\n")


@dataclasses.dataclass
class Machine:
    """One on which the guide runs holdfastd."""

    name: str
    host: netns.Host
    folder: pathlib.Path
    node_text: str
    environment: dict
    process: subprocess.Popen | None = None

    def addresses(self):
        """Those of its own that clients and peers use, as its node file has them; the first one sends."""
        own = [match for line in self.node_text.splitlines() if "peers" not in line for match in IPV4.findall(line)]
        return [address for address in dict.fromkeys(own) if address != "0.0.0.0" and not address.startswith("127.")]

    def hostname(self):
        return re.search(r'^hostname: "([^"]+)"', self.node_text, re.M).group(1)

    def command(self, *words):
        return [*self.host.enter, "unshare", "--mount", "sh", "-c", ENTER, str(self.folder), *words]

    def run(self, script):
        """In its own folder, where `--out ca` harms nobody."""
        return subprocess.run(self.command("bash", "-ec", script), capture_output=True, text=True, timeout=120,
                              env=self.environment, cwd=self.folder, check=False)

    def start(self):
        check = self.run(f"holdfastd --config {NODE_FILE} --check")
        cases.expect(check.returncode == 0 and not check.stderr, f"{self.name}: a node file to mend: {check.stderr}")
        with open(self.folder / "log", "wb") as log:
            self.process = subprocess.Popen(self.command("holdfastd", "--config", NODE_FILE), env=self.environment,
                                            stdout=log, stderr=log)

    def ready(self):
        cases.expect(self.process.poll() is None, f"{self.name}: holdfastd ended:\n{self.log()}")
        return "accepts mail" in self.run("holdfast status").stdout

    def log(self):
        return (self.folder / "log").read_text(errors="replace")


def connect(machine, machines):
    """Gives it the addresses of its node file, where the others and the world find them."""
    for address in machine.addresses():
        must(*machine.host.enter, "ip", "addr", "add", f"{address}/32", "dev", "eth0")
        must("ip", "route", "add", f"{address}/32", "via", machine.host.address)
        for other in machines:
            if other is not machine:
                must(*other.host.enter, "ip", "route", "add", f"{address}/32", "via", machine.host.address)
    source = ["src", machine.addresses()[0]] if machine.addresses() else []
    must(*machine.host.enter, "ip", "route", "add", "default", "via", netns.HUB, *source)


class Place:
    """A guide's machines and the world around them."""

    def __init__(self, guide, links, folder, make_world=guide_world.World):
        self.guide = guide
        self.folder = folder
        self.environment = {**os.environ, "PATH": f"{folder}:{os.environ['PATH']}",
                            "SSL_CERT_FILE": str(folder / "world.pem")}
        for program in ("node/holdfastd", "ops/cli/holdfast"):
            shutil.copy(harness.find_binary(program), folder)
        common = guide.files.get("", {})
        names = [name for name, files in guide.files.items() if NODE_FILE in files]
        self.machines = [self._make(name, {**common, **guide.files[name]}, links.host(number))
                         for number, name in enumerate(names, 1)]
        for machine in self.machines:
            connect(machine, self.machines)
            self._make_keys(machine)
        texts = "".join(text for files in guide.files.values() for text in files.values())
        hosts = {machine.hostname(): machine.addresses()[0] for machine in self.machines if machine.addresses()}
        self.world = make_world(hosts, guide.mail_hosts, set(NAME.findall(texts)), folder)

    def _make(self, name, files, host):
        folder = self.folder / (name or "machine")
        for part in ("etc", "lib"):
            (folder / part).mkdir(parents=True)
        for path, text in files.items():
            cases.expect(path.startswith(ETC + "/"), f"a file that is not below {ETC}: {path}")
            (folder / "etc" / path.removeprefix(ETC + "/")).write_text(text)
        return Machine(name, host, folder, files[NODE_FILE], self.environment)

    def _make_keys(self, machine):
        """What the guides take for granted: certificates of the node's name, and of the cluster."""
        node = re.search(r"^node_id: (\d+)", machine.node_text, re.M)
        for certificate, key in re.findall(r'certificate_file: "([^"]+)"\s+key_file: "([^"]+)"', machine.node_text):
            there = [machine.folder / "etc" / pathlib.Path(path).name for path in (certificate, key)]
            authority = re.search(re.escape(key) + r'"\s+authority_file: "([^"]+)"', machine.node_text)
            if authority:
                self._make_node_key(machine, node.group(1), there, pathlib.Path(authority.group(1)).name)
            else:
                must(*guide_world.SELF_SIGNED, "-subj", f"/CN={machine.hostname()}", "-keyout", str(there[1]),
                     "-out", str(there[0]))
        for path in machine.folder.glob("etc/*"):
            path.chmod(0o600)
        must("chown", "-R", "holdfast:holdfast", str(machine.folder))

    def _make_node_key(self, machine, number, there, authority):
        holdfast, keys = str(self.folder / "holdfast"), self.folder / "ca"
        if not keys.exists():
            must(holdfast, "cert", "ca", "--out", str(keys))
        made = self.folder / f"keys{number}"
        hosts = ",".join([machine.hostname(), *machine.addresses()])
        must(holdfast, "cert", "node", "--ca", str(keys), "--node", number, "--host", hosts, "--out", str(made))
        shutil.copy(made / f"node{number}.pem", there[0])
        shutil.copy(made / f"node{number}.key", there[1])
        shutil.copy(keys / "ca.pem", machine.folder / "etc" / authority)

    def __enter__(self):
        self.world.__enter__()
        try:
            self._start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def _start(self):
        for promise in self.guide.promises:
            if promise.goes_to:
                self.world.address_of(promise.goes_to)  # Those that no DNS question names are there, too.
        for machine in self.machines:
            machine.start()
        for machine in self.machines:
            cases.wait_until(machine.ready, START_SECONDS, lambda machine=machine: f"ready:\n{machine.log()[-2000:]}")

    def __exit__(self, *reason):
        for machine in self.machines:
            if machine.process is not None:
                machine.process.terminate()
                machine.process.wait(harness.STOP_SECONDS)
        self.world.__exit__(*reason)

    def entrances(self):
        """Where clients from outside can come in."""
        return [machine.addresses()[0] for machine in self.machines if f'"{(machine.addresses() or ["-"])[0]}:25"' in
                machine.node_text]

    def said(self):
        return "".join(machine.log() for machine in self.machines)


def swaks(client, server, recipient, subject):
    """(exit code, what was said) of a message from `client`, one of the world's addresses."""
    subprocess.run(["ip", "addr", "add", f"{client}/32", "dev", "lo"], check=False, capture_output=True)
    run = subprocess.run(["swaks", "--local-interface", client, "--server", server, "--from", "somebody@client.example",
                          "--to", recipient, "--header", f"Subject: {subject}"],
                         capture_output=True, text=True, timeout=60, check=False)
    return run.returncode, run.stdout + run.stderr


def keep_promise(place, promise, number):
    subject = f"promise {number}"
    server = place.entrances()[number % len(place.entrances())]
    code, said = swaks(promise.client, server, promise.recipient, subject)
    if promise.refused:
        cases.expect(code != 0 and promise.refused in said, f"refused with `{promise.refused}`:\n{said}")
        return
    cases.expect(code == 0, f"accepted by {server}:\n{said}")
    queue_id = QUEUE_ID.search(said).group(1)
    if promise.recorded:
        cases.wait_until(lambda: re.search(rf"event=suppressed\b.*{queue_id}", place.said()), MAIL_SECONDS,
                         lambda: f"{queue_id} is recorded as suppressed:\n{place.said()[-1500:]}")
        cases.expect(not came(place, subject), "it was delivered")
        return
    where = cases.wait_until(lambda: came(place, subject), MAIL_SECONDS,
                             lambda: f"{queue_id} arrives:\n{place.said()[-1500:]}")
    cases.expect_equal(where, [place.world.address_of(promise.goes_to)], f"where it came, {promise.goes_to}")


def came(place, subject):
    return [arrival.address for arrival in place.world.arrivals() if arrival.subject == subject]
