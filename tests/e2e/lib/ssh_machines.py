"""Machines with a real sshd and sudo, each in its own network, mount and process namespaces, and a workstation.

Short scripts stand in for systemd and apt. The user `ops` has sudo, and `guest` does not.
"""

import contextlib
import os
import pathlib
import shutil
import subprocess
import tempfile

import cases
import dns_responder
import guide_site
import harness
import netns
import unpacked
from fleet import host
from tools import must

BOOT = """
mount --bind etc /etc/holdfast; mount --bind lib /var/lib/holdfast; mount --bind bin /usr/local/bin
mount --bind ../apt-get /usr/bin/apt-get; mount --bind /bin/true /usr/bin/dpkg
mount -t tmpfs -o mode=755 tmpfs /run; mkdir -p /run/sshd /run/systemd/system
mount --bind home /root
exec "$PWD/../openssh/sbin/sshd" -D -E "$PWD/home/sshd" -f "$PWD/../sshd_config"
"""
APT_GET = """#!/bin/sh
for last; do :; done
[ "$last" = update ] || { dpkg-deb -x "$last" /usr/local/bin && echo "$last" >> /root/installed; }
"""
SYSTEMCTL = """#!/bin/sh
if rm /root/interrupt 2>/dev/null; then kill -9 $PPID; exit 1; fi
case "$1" in restart|stop) kill "$(cat /run/pid)"; flock /run/service true;; esac
[ "$1" != stop ] || exit 0
cd /
HOLDFAST_SUPERVISED=1 setsid -f flock -n /run/service sh -c 'while :; do
  holdfastd --config /etc/holdfast/node.textproto & echo $! > /run/pid; wait $!; [ $? = 75 ] || exit
done' < /dev/null >> /root/log 2>&1
"""


def write_script(path: pathlib.Path, text: str) -> None:
    path.write_text(text)
    path.chmod(0o755)


class Site:
    """`home` is the workstation's directory. All machines can read it, with `package` in it."""

    def __init__(self, stack: contextlib.ExitStack, ttl: int = dns_responder.TTL_SECONDS):
        guide_site.make_room()
        self.links = stack.enter_context(netns.Links())
        self.zone: dict[str, dns_responder.Answer] = {}
        stack.enter_context(dns_responder.Responder(self.zone, netns.HUB, 53, ttl))  # gRPC waits for AAAA records.
        self.home = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/tmp")))
        self.home.chmod(0o755)
        self.package = self.home / "it's a package.deb"
        self.running: dict[int, subprocess.Popen] = {}
        self.folders: dict[int, pathlib.Path] = {}
        stack.callback(lambda: [self.destroy(number) for number in list(self.running)])
        self._configure()
        self._build_package()

    def _configure(self) -> None:
        home = self.home
        must("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", home / "id")
        (home / "id.pub").chmod(0o644)
        (home / "known").write_text("* " + (home / "id.pub").read_text())
        server = shutil.copytree(unpacked.find("holdfast-unpacked/openssh/usr"), home / "openssh", symlinks=True)
        # Newer versions consist of several programs.
        parts = "".join(f"{path.name.replace('-', '')}Path {path}\n" for path in server.glob("lib/openssh/sshd-*"))
        (home / "sshd_config").write_text(
            f"HostKey {home}/id\nAuthorizedKeysFile {home}/id.pub\nStrictModes no\n{parts}")
        write_script(home / "apt-get", APT_GET)
        passwd = pathlib.Path("/etc/passwd").read_text()
        # make_room() has given this process its own /etc.
        for name, text in {
            "ssh/ssh_config": f"IdentityFile {home}/id\nUserKnownHostsFile {home}/known\nIdentityAgent none\n"
                              "BatchMode yes\nKexAlgorithms curve25519-sha256\n",
            "hosts": f"127.0.0.1 localhost {os.uname().nodename}\n"
                     + "".join(f"10.231.0.{number} {host(number)}\n" for number in range(1, 9)),
            "passwd": passwd + "".join(f"{user}:*:{uid}:{uid}::/:/bin/sh\n"
                                       for uid, user in enumerate(("ops", "guest", "sshd"), 64026)),
            "shadow": "root:*:::::::\n",
            "sudoers": "ops ALL=(ALL) NOPASSWD: ALL\n",
        }.items():
            pathlib.Path("/etc", name).write_text(text)

    def _build_package(self) -> None:
        tree = self.home / "package"
        (tree / "DEBIAN").mkdir(parents=True)
        for program in ("node/holdfastd", "ops/cli/holdfast"):
            copy = pathlib.Path(shutil.copy(harness.find_binary(program), self.home))
            (tree / copy.name).symlink_to(copy)
        (tree / "DEBIAN/control").write_text(
            f"Package: holdfast\nArchitecture: all\nVersion: {self.run('holdfast version')}")
        must("dpkg-deb", "--build", tree, self.package)

    def boot(self, number: int) -> None:
        """With an empty disk, and without the package."""
        folder = self.folders[number] = pathlib.Path(tempfile.mkdtemp(dir=self.home))
        for part in ("etc", "lib", "bin", "home"):
            (folder / part).mkdir()
        must("chgrp", "holdfast", folder / "etc")
        must("chown", "holdfast", folder / "lib")
        write_script(folder / "bin/systemctl", SYSTEMCTL)
        self.running[number] = subprocess.Popen(
            [*self.links.host(number).enter, "setpriv", "--pdeathsig", "KILL", "unshare", "--pid", "--mount-proc",
             "--kill-child", "sh", "-ec", BOOT], cwd=folder)
        cases.wait_until(lambda: "Server listening" in self.log(number, "sshd"), 30, lambda: self.log(number, "sshd"))

    def destroy(self, number: int) -> None:
        process = self.running.pop(number)
        process.kill()
        process.wait()
        cases.wait_until(lambda: not must(*self.links.host(number).enter, "ss", "-Hlt"), 30, "no port is open")

    def log(self, number: int, name: str = "log") -> str:
        path = self.folders[number] / "home" / name
        return path.read_text(errors="replace") if path.exists() else ""

    def run(self, script: str, on: int = 0, code: int | None = 0, says: str = "") -> str:
        """The output of a shell command on that machine, or on the workstation. A `code` of None allows any."""
        environment = {"PATH": f"{self.home}:/usr/bin:/bin", "XDG_CONFIG_HOME": str(self.home / "config")}
        run = subprocess.run(["ssh", host(on), script] if on else ["sh", "-c", script], cwd=self.home, env=environment,
                             stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                             timeout=300, check=False, start_new_session=True)
        cases.expect(code in (None, run.returncode) and says in run.stdout,
                     f"expected exit code {code} and {says!r}, got {run.returncode}:\n$ {script}\n{run.stdout}")
        return run.stdout
