"""Debian systems that run systemd and sshd, as containers of systemd-nspawn on overlays of one tree.

It needs root, and namespaces of the test's own (netns.py).
"""

import contextlib
import os
import pathlib
import signal
import subprocess
import tempfile

import cases
from tools import must

PACKAGES = ["apt", "ca-certificates", "dbus", "openssh-server", "systemd-sysv"]
CGROUPS = pathlib.Path("/sys/fs/cgroup")
BOOT_SECONDS, COMMAND_SECONDS = 180, 900
ENVIRONMENT = ("PATH=/usr/sbin:/usr/bin", "HOME=/root", "USER=root", "DEBIAN_FRONTEND=noninteractive")


def prepare_host() -> None:
    """In this mount namespace, gives systemd-nspawn a /run of its own and only cgroup v2."""
    must("mount", "-t", "tmpfs", "tmpfs", "/run")
    if (CGROUPS / "unified").is_dir():
        must("mount", "--bind", str(CGROUPS / "unified"), str(CGROUPS))


def unpack(archive: pathlib.Path, tree: pathlib.Path, resolver: str) -> None:
    """The common tree. Root may log in from each system to each other one."""
    tree.mkdir()
    must("tar", "-C", str(tree), "-xf", str(archive))
    (tree / "etc/resolv.conf").write_text(f"nameserver {resolver}\n")
    (tree / "etc/hosts").write_text("127.0.0.1 localhost\n::1 localhost\n")
    (tree / "etc/apt/apt.conf.d/no-progress").write_text('Dpkg::Use-Pty "false";\n')
    ssh = tree / "root/.ssh"
    ssh.mkdir(mode=0o700, exist_ok=True)
    must("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(ssh / "id_ed25519"))
    (ssh / "authorized_keys").write_text((ssh / "id_ed25519.pub").read_text())
    (ssh / "config").write_text("StrictHostKeyChecking accept-new\n")  # In place of the operator's "yes".
    for key in tree.glob("etc/ssh/ssh_host_*"):
        key.unlink()


class System:
    """`network` is the command prefix that enters its network namespace. Leaving the `with` block destroys it."""

    def __init__(self, tree: pathlib.Path, name: str, network: tuple[str, ...]):
        self.name = name
        self._folder = pathlib.Path(tempfile.mkdtemp(prefix=f"{name}-", dir=tree.parent))
        self.root, upper, work = (self._folder / part for part in ("root", "upper", "work"))
        for directory in (self.root, upper, work):
            directory.mkdir()
        must("mount", "-t", "overlay", "-o", f"lowerdir={tree},upperdir={upper},workdir={work}", "overlay",
             str(self.root))
        (self.root / "etc/hostname").write_text(f"{name}\n")
        must("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.root / "etc/ssh/ssh_host_ed25519_key")
        own = pathlib.Path("/proc/self/cgroup").read_text().rpartition("0::/")[2].strip()
        self._cgroup = CGROUPS / own / f"holdfast-{self._folder.name}"
        self._cgroup.mkdir()
        with open(self._folder / "console", "wb") as console:
            self._nspawn = subprocess.Popen(
                ["sh", "-c", 'echo $$ > "$0/cgroup.procs" && exec "$@"', self._cgroup, *network,
                 "setpriv", "--pdeathsig=TERM", "systemd-nspawn", "--boot", "--register=no", "--keep-unit",
                 "--resolv-conf=off", "--link-journal=no", f"--machine={name}", f"--directory={self.root}"],
                stdin=subprocess.DEVNULL, stdout=console, stderr=console, start_new_session=True)
        self.pid = 0

    def __enter__(self) -> "System":
        return self

    def __exit__(self, *_: object) -> None:
        self.destroy()

    def wait_booted(self) -> None:
        def console() -> str:
            return f"{self.name} boots:\n" + (self._folder / "console").read_text(errors="replace")[-2000:]

        def booted() -> bool:
            cases.expect(self._nspawn.poll() is None, console())
            with contextlib.suppress(FileNotFoundError, IndexError):
                self.pid = int((self._cgroup / "payload/init.scope/cgroup.procs").read_text().split()[0])
            return self.pid != 0 and self.run("systemctl is-active multi-user.target").returncode == 0
        cases.wait_until(booted, BOOT_SECONDS, console, poll=0.5)

    def run(self, command: str) -> subprocess.CompletedProcess[str]:
        """As root in /root, without a terminal. `stdout` has the standard error too."""
        return subprocess.run(
            ["nsenter", "--all", "-t", str(self.pid), "env", "-i", "-C", "/root", *ENVIRONMENT, "bash", "-c", command],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False,
            timeout=COMMAND_SECONDS)

    def destroy(self) -> None:
        """Without a shutdown, and with its disk."""
        if not self._cgroup.exists():
            return
        if self._nspawn.poll() is None:
            os.kill(self.pid or self._nspawn.pid, signal.SIGKILL)
        self._nspawn.wait()
        (self._cgroup / "cgroup.kill").write_text("1")
        cases.wait_until(lambda: "populated 0" in (self._cgroup / "cgroup.events").read_text(), BOOT_SECONDS,
                         f"the processes of {self.name} end")
        for directory, _, _ in os.walk(self._cgroup, topdown=False):
            os.rmdir(directory)
        must("umount", "--lazy", str(self.root))
