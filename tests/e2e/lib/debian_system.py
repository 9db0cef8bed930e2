"""A Debian release in a directory, with this machine's apt sources. Its mounts and processes end with each command."""

import pathlib
import shlex
import shutil
import subprocess

import base_system
import install
from cases import expect

ENVIRONMENT = ("PATH=/usr/local/bin:/usr/sbin:/usr/bin", "HOME=/root", "USER=root", "LANG=C.UTF-8",
               "DEBIAN_FRONTEND=noninteractive")
DOWNLOADS = "var/cache/apt/archives"


class System:
    def __init__(self, suite: str, root: pathlib.Path) -> None:
        """Creates it with the essential packages, apt and git, unless it is complete already."""
        self.suite, self.root = suite, root
        sources = root / "etc/apt/sources.list"
        if not sources.exists():
            root.mkdir(parents=True, exist_ok=True)
            subprocess.run(["tar", "-C", root, "-xf", base_system.cached(suite, ["apt", "git"])], check=True)
            (root / "etc/dpkg/dpkg.cfg.d/99mmdebstrap").write_text("force-unsafe-io\n")
            install.put(root / "usr/sbin/policy-rc.d", b"#!/bin/sh\nexit 101\n", 0o755)  # Starts no service.
        for name in ("resolv.conf", "hosts"):
            shutil.copy(f"/etc/{name}", root / "etc")
        (root / "etc/apt/apt.conf.d/99host").write_text(base_system.apt_settings())
        sources.write_text("\n".join(base_system.apt_sources(suite)) + "\n")

    def _enter(self, shared: dict[str, str], *namespaces: str) -> list[str]:
        """The start of a command line, up to the arguments of env. `shared`: directory inside -> directory here."""
        root = str(self.root)
        # Tests that make mount namespaces need a root that is a mount point.
        steps = [["mount", "--bind", root, root], ["mount", "-t", "proc", "proc", f"{root}/proc"]]
        steps += [["mount", "--rbind", here, f"{root}/{inside}"]
                  for inside, here in {"dev": "/dev", "sys": "/sys", **shared}.items()]
        script = " && ".join([*map(shlex.join, steps), 'exec "$@"'])
        return ["unshare", "--mount", *namespaces, "sh", "-c", script, "sh", "chroot", root, "env"]

    def run(self, script: str, shared: dict[str, str] | None = None) -> None:
        """A shell command, which must succeed."""
        # The shell stays as process 1, and reaps orphans.
        command = [*self._enter(shared or {}, "--pid", "--kill-child"), "-i", *ENVIRONMENT, "bash", "-c",
                   f"{script}; exit $?"]
        code = subprocess.run(command, stdin=subprocess.DEVNULL, check=False).returncode
        expect(code == 0, f"`{script}` ended with {code} in {self.root}")

    def wrap(self, program: str, wrapper: pathlib.Path) -> None:
        """Writes a script whose process becomes `program` of this system, with this machine's /tmp."""
        enter = shlex.join(self._enter({"tmp": "/tmp"}))
        install.put(wrapper, f'#!/bin/sh\nexec {enter} {program} "$@"\n'.encode(), 0o755)
