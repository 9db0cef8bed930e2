"""Three machines as the package sets them up: default settings, a data disk, and the unit's rule for restarts.

    netns.require()
    with netns.Links() as links, chaos_machines.started(links) as site:
        site.enqueue(12)
        site.node(2).power_off()

Only the limit for CPU waits is turned off, because the machines share their processors with other tests.
"""

import contextlib
import itertools
import os
import pathlib
import re
import shutil
import signal
import smtplib
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator

import cases
import chaos_disks
import chaos_world
import harness
import netns
import sink as sink_module
import smtp_client
from chaos_repairs import PAUSED_DOMAIN

SECONDS = 180  # For anything that must happen, on a busy machine.
REPLY_SECONDS = 8
DISK_OPTIONS = "size=8g,nr_inodes=100000"
SENDER = "sender@back.test"


def unit_setting(name: str) -> str:
    return str(re.findall(f"^{name}=(.*)", (harness.ROOT / "ops/systemd/holdfastd.service").read_text(), re.M)[0])


def is_restarted(code: int) -> bool:
    """By systemd, after that exit code."""
    cases.expect_equal(unit_setting("Restart"), "on-failure", "the unit's rule")
    final = ["0", *unit_setting("SuccessExitStatus").split(), *unit_setting("RestartPreventExitStatus").split()]
    return str(code) in unit_setting("RestartForceExitStatus").split() or str(code) not in final


class Disk:
    """A file system. Its directory `files` is what a machine mounts, and is accessible while it is not mounted."""

    def __init__(self, root: pathlib.Path):
        self.root, self.files = root, root / "files"
        self.exhausted: set[str] = set()  # "bytes" and "inodes". Changed only inside unlimited().
        subprocess.run(["mount", "--mkdir", "-t", "tmpfs", "-o", DISK_OPTIONS, "tmpfs", root], check=True)
        self.files.mkdir(mode=0o700)

    def _remount(self, options: str) -> bool:
        return subprocess.call(["mount", "--options-mode=ignore", "-o", f"remount,{options}", self.root]) == 0

    @contextlib.contextmanager
    def unlimited(self) -> Iterator[None]:
        """Afterwards, another program's files use up what is `exhausted`. The disk shrinks, to keep them small."""
        other = self.root / "other"
        shutil.rmtree(other, ignore_errors=True)
        cases.expect(self._remount(DISK_OPTIONS), "the disk is not enlarged")
        yield
        other.mkdir()
        if "bytes" in self.exhausted:
            cases.wait_until(lambda: self._remount(f"size={shutil.disk_usage(other).used + (8 << 20)}"), SECONDS,
                             "the disk shrinks")
            chaos_disks.fill(other / "filler")
        if "inodes" in self.exhausted:
            cases.expect(self._remount("nr_inodes=2000"), "the disk does not shrink")
            with contextlib.suppress(OSError):
                for number in itertools.count():
                    (other / str(number)).touch()


class Machine(chaos_world.Node):
    """It begins powered off. Each power_off() needs its own power_on(), so that two faults can overlap."""

    faults: chaos_world.Faults
    process: subprocess.Popen[bytes]

    def __init__(self, options: harness.NodeOptions):
        super().__init__(options, harness.find_binary("ops/chaos/fault_shim.so"))
        self.exits: list[int] = []  # The codes with which the process has ended by itself.
        self._outages = 1
        self._off = threading.Event()
        self._lock = threading.Lock()
        self.mount_record = self.directory / "mount-record"
        self.mount_record.mkdir()
        self.options.environment.update(HOLDFAST_SUPERVISED=unit_setting("Environment=HOLDFAST_SUPERVISED"),
                                        HOLDFAST_MOUNT_RECORD=str(self.mount_record))
        self.config.write_text(re.sub(r'(?<=cluster { address: ")[\d.]+', "0.0.0.0", self.config.read_text()))
        self.disk = Disk(self.directory / "disk")
        self.data.mkdir(mode=0o700)
        self.mount()
        self.flush_cache()

    def __exit__(self, *_: object) -> None:
        self.power_off()
        subprocess.run(["umount", "--quiet", "--lazy", self.data, self.disk.root], check=False)
        super().__exit__(None)

    def mount(self) -> None:
        subprocess.run(["mount", "--bind", self.disk.files, self.data], check=True)

    def unmount(self) -> None:
        subprocess.run(["umount", self.data], check=True)

    def flush_cache(self) -> None:
        """Makes all present files durable."""
        self._cache = chaos_disks.WriteCache(self.disk.files, self.faults, chaos_disks.SyncMode.RECORDED)

    def lose_cache(self) -> None:
        """While it is off."""
        with self.disk.unlimited():
            self._cache.discard()
        self.flush_cache()

    def is_running(self) -> bool:
        return not self._outages and self.process.poll() is None

    def is_suspended(self) -> bool:
        with contextlib.suppress(OSError):
            return ") T " in pathlib.Path(f"/proc/{self.process.pid}/stat").read_text()
        return False

    def power_on(self) -> None:
        self._outages -= 1
        if not self._outages:
            self._off = threading.Event()
            self.spawn()
            threading.Thread(target=self._supervise, args=(self._off,), daemon=True).start()

    def power_off(self) -> None:
        self._outages += 1
        with self._lock:
            self._off.set()
            if self.starts:
                self.kill()

    def reboot(self) -> None:
        self.power_off()
        self.power_on()

    def _supervise(self, off: threading.Event) -> None:
        while not off.is_set():
            code = self.process.wait()
            if off.is_set():
                return
            self.exits.append(code)
            if not is_restarted(code):
                return
            off.wait(float(unit_setting("RestartSec").removesuffix("s")))
            with self._lock:
                if not off.is_set():
                    self.spawn()

    def copy_disk(self, target: pathlib.Path) -> None:
        """Atomically, like a snapshot of a virtual machine."""
        with self._lock, contextlib.ExitStack() as stack:
            if self.is_running() and not self.is_suspended():
                self.process.send_signal(signal.SIGSTOP)
                stack.callback(self.process.send_signal, signal.SIGCONT)
                with contextlib.suppress(ChildProcessError):
                    os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
            chaos_disks.copy(self.disk.files, target)

    def says(self, *command: str) -> str:
        """The output of `holdfast COMMAND` on one line, whether it succeeds or not."""
        run = self.cli(*command, check=False)
        return " ".join((run.stdout + run.stderr).split())


class Site(chaos_world.Cluster):
    """The machines, their next hop, and the mail that they have accepted."""

    nodes: list[Machine]

    def __init__(self, links: netns.Links, directory: pathlib.Path, sink: sink_module.Sink):
        self.sink = sink
        self._digests: dict[str, str] = {}  # Of all offered messages.
        self.accepted: set[str] = set()
        options = harness.NodeOptions(
            defaults=True, routes={"*": f"[{netns.HUB}]:{sink.port}"}, overload="overload { cpu_wait_percent_max: 0 } ",
            policy_extra=f'trusted_networks: "{netns.HUB}" postmaster_address: "postmaster@back.test"')
        super().__init__(3, options, links, directory)

    def make_node(self, options: harness.NodeOptions) -> Machine:
        return Machine(options)

    def _keep(self, number: int, node: Machine) -> Machine:
        self.by_number[number] = node
        return node

    def describe(self) -> str:
        return "\n".join(f"node {number}, exits {node.exits[-8:]}: "
                         + (node.http("/readyz")[1].strip() if node.is_running() else f"down: {node.log_tail(1)}")
                         for number, node in self.by_number.items())

    def wait(self, condition: Callable[[], object], what: str) -> None:
        cases.wait_until(condition, SECONDS, lambda: f"{what}\n{self.describe()}", poll=1.0)

    def wait_redundant(self) -> None:
        self.wait(lambda: all(node.accepts() for node in self.nodes)
                  and self.nodes[0].metric("holdfast_failures_tolerated") == 1, "the cluster tolerates a failure")

    def write_tables(self) -> None:
        """RocksDB moves its log into tables and blob files when it starts."""
        for node in self.nodes:
            node.reboot()
        self.wait_redundant()

    def offer(self, node: Machine, domain: str = PAUSED_DOMAIN, identity: str = "") -> str:
        """Returns the identity of the message if it is accepted, otherwise ""."""
        identity = identity or f"m{len(self._digests)}"
        recipient = f"{identity}@{domain}"
        content = smtp_client.make_message(identity, SENDER, recipient, 9000)
        self._digests[identity] = smtp_client.digest(content)
        with contextlib.suppress(OSError), \
                smtplib.SMTP(node.options.address, node.smtp_port, "client.test", REPLY_SECONDS) as client:
            client.sendmail(SENDER, [recipient], content)
            self.accepted.add(identity)
        return identity if identity in self.accepted else ""

    def enqueue(self, count: int) -> None:
        for node in itertools.islice(itertools.cycle(self.nodes), count):
            self.wait(lambda: self.offer(node), f"{node.target} accepts mail")

    def offer_for(self, seconds: float) -> None:
        """A light load, for the duration of a fault."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            if nodes := [node for node in self.nodes if node.is_running() and not node.is_suspended()]:
                self.offer(nodes[len(self._digests) % len(nodes)])
            time.sleep(max(0, min(2, end - time.monotonic())))

    def delivered(self) -> set[str]:
        """Only unaltered copies count."""
        return {copy.id for copy in self.sink.account_parts()[0] if self._digests.get(copy.id) == copy.digest}

    def relays(self, nodes: list[Machine], seconds: float = SECONDS) -> Machine | None:
        """The first of them that accepts a new message which is then delivered."""
        end, offers = time.monotonic() + seconds, {}
        while nodes and time.monotonic() < end:
            offers.update({self.offer(node, "open.test"): node for node in nodes})
            time.sleep(1)
            if arrived := offers.keys() & self.delivered():
                return offers[min(arrived)]
        return None

    def deliver_all(self) -> None:
        self.wait(lambda: any(node.cli("destination", "resume", PAUSED_DOMAIN, check=False).returncode == 0
                              for node in self.nodes), "deliveries resume")
        self.wait(lambda: self.accepted <= self.delivered(), "all accepted mail is delivered")

    def save_evidence(self) -> pathlib.Path:
        folder = pathlib.Path(tempfile.mkdtemp(prefix="holdfast-evidence-"))
        for place, node in enumerate(self.nodes + self.former, 1):
            name = f"node{place}" if node in self.nodes else f"clone{place - len(self.nodes)}"
            (folder / f"{name}.log").write_text(node.log_text())
            (folder / f"{name}.txt").write_text(f"{node.says('status')}\n{node.says('overview')}\n")
            node.copy_disk(folder / name)
        return folder


@contextlib.contextmanager
def started(links: netns.Links) -> Iterator[Site]:
    """With deliveries to PAUSED_DOMAIN paused. A failure names a directory with the logs and the disks."""
    with sink_module.Sink(sink_module.SinkOptions(address=netns.HUB)) as sink, \
            tempfile.TemporaryDirectory() as folder, Site(links, pathlib.Path(folder), sink) as site:
        try:
            for node in site.nodes:
                node.power_on()
            site.wait_redundant()
            site.wait(lambda: site.node(1).cli("destination", "pause", PAUSED_DOMAIN, "--for", "12h", "--reason",
                                               "test", check=False).returncode == 0, "deliveries are paused")
            yield site
        except (cases.CaseFailed, subprocess.SubprocessError) as error:
            raise cases.CaseFailed(f"{error}\nlogs and disks: {site.save_evidence()}") from error
