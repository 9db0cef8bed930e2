"""The machines of a guide, each in namespaces of its own, with the guide's files, addresses and commands."""

import contextlib
import dataclasses
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

import cases
import certs
import guide_world
import harness
import netns
from tools import must

NODE_FILE = "/etc/holdfast/node.textproto"
ETC, DATA = "/etc/holdfast", "/var/lib/holdfast"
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
    if os.path.isdir("/run/systemd"):  # `holdfast setup` must not start a service on the real machine.
        must("mount", "-t", "tmpfs", "tmpfs", "/run/systemd")


@dataclasses.dataclass
class Machine:
    """One without systemd, on which the guide runs holdfastd. See installed.py for machines with a supervisor."""

    name: str
    host: netns.Host
    folder: pathlib.Path
    address: str
    environment: dict
    process: subprocess.Popen | None = None

    def command(self, *words):
        return [*self.host.enter, "unshare", "--mount", "sh", "-c", ENTER, str(self.folder), *words]

    def run(self, script):
        """In its own folder, where `--out ca` harms nobody."""
        return subprocess.run(self.command("bash", "-ec", script), capture_output=True, text=True, timeout=120,
                              env=self.environment, cwd=self.folder, check=False)

    def must(self, script):
        run = self.run(script)
        cases.expect(run.returncode == 0, f"{script} ended with {run.returncode}:\n{run.stdout}{run.stderr}")
        return run.stdout

    def stop(self):
        if self.process is not None:
            self.process.terminate()
            self.process.wait(harness.STOP_SECONDS)

    def restart(self):
        self.stop()
        self.start()
        cases.wait_until(self.ready, START_SECONDS, lambda: f"ready:\n{self.log()[-2000:]}")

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
    """Gives it its address, where the others and the world find it."""
    own = f"{machine.address}/32"
    must(*machine.host.enter, "ip", "addr", "add", own, "dev", "eth0")
    for enter in ((), *(other.host.enter for other in machines if other is not machine)):
        must(*enter, "ip", "route", "add", own, "via", machine.host.address)
    must(*machine.host.enter, "ip", "route", "add", "default", "via", netns.HUB, "src", machine.address)


class Place(contextlib.ExitStack):
    """Machines with the programs, and with cert.pem and key.pem for their names, and the world around them.

    `hosts` has their addresses by name. The world's certificate covers `names`, and those in the guide's files."""

    def __init__(self, hosts, guide=None, make_world=guide_world.World, names=()):
        super().__init__()
        self.guide = guide
        self.files = guide.files.get("", {}) if guide else {}
        links = self.enter_context(netns.Links())
        self.callback(must, "ip", "link", "del", "hub")
        folder = self.folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(dir="/tmp")))
        folder.chmod(0o755)
        self.environment = {**os.environ, "PATH": f"{folder}:{os.environ['PATH']}",
                            "SSL_CERT_FILE": str(folder / "world.pem")}
        for program in ("node/holdfastd", "ops/cli/holdfast"):
            shutil.copy(harness.find_binary(program), folder)
        names = {*names, *NAME.findall("".join(self.files.values()))}
        self.world = self.enter_context(make_world(hosts, guide.mail_hosts if guide else {}, names, folder))
        self.machines = [self._make(name, hosts[name], links.host(number)) for number, name in enumerate(hosts, 1)]
        for machine in self.machines:
            connect(machine, self.machines)
            self.callback(machine.stop)
        for promise in guide.promises if guide else ():
            if promise.goes_to:
                self.world.address_of(promise.goes_to)  # Those that no DNS question names are there, too.

    def _make(self, hostname, address, host):
        folder = self.folder / hostname.partition(".")[0]
        must("install", "-d", "-g", "holdfast", "-m", "750", folder / "etc")
        must("install", "-d", "-o", "holdfast", "-g", "holdfast", "-m", "700", folder / "lib")
        certs.self_signed(folder, hostname)
        return Machine(folder.name, host, folder, address, self.environment)

    def machine(self, name):
        return next(machine for machine in self.machines if machine.name == name)

    def setup(self, command):
        """Runs this `holdfast setup` before and after the first start, as it asks. Then writes the guide's files."""
        machine = self.machines[0]
        machine.must(command)
        machine.restart()
        machine.must(command)
        self.write_files()
        return machine

    def write_files(self):
        for path, text in self.files.items():
            cases.expect(path != NODE_FILE, "the guide replaces the node file of `holdfast setup`")
            (self.machines[0].folder / "etc" / pathlib.Path(path).relative_to(ETC)).write_text(text)

    def apply_services(self, text):
        machine = self.machines[0]
        (machine.folder / "services.textproto").write_text(text)
        machine.must("holdfast apply services.textproto")
        machine.restart()

    def said(self):
        return "".join(machine.log() for machine in self.machines if machine.process)


def swaks(client, server, recipient, subject):
    """(exit code, what was said) of a message from `client`, one of the world's addresses."""
    subprocess.run(["ip", "addr", "add", f"{client}/32", "dev", "lo"], check=False, capture_output=True)
    run = subprocess.run(["swaks", "--local-interface", client, "--server", server, "--from", "somebody@client.example",
                          "--to", recipient, "--header", f"Subject: {subject}"],
                         capture_output=True, text=True, timeout=60, check=False)
    return run.returncode, run.stdout + run.stderr


def keep_promise(place, promise, number):
    subject = f"promise {number}"
    server = place.machines[number % len(place.machines)].address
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
