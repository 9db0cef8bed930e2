"""A Debian of its own: the essential packages and what one package asks for, and nothing else.

Made of this machine's files, as dpkg lists them, so nothing is downloaded. dpkg installs into it as it would anywhere:
what a package needs and does not ask for is missing. It is in memory and in the caller's mount namespace, and goes with
them.
"""

import os
import pathlib
import re
import subprocess
from collections.abc import Iterable

DPKG = "var/lib/dpkg"
ROOT = pathlib.Path("/mnt")
DEVICES = ("null", "zero", "random", "urandom")
# Nothing runs with these.
LEFT_OUT = re.compile(r"/usr/share/(doc|doc-base|man|info|locale|lintian|bug)/")
PATH = "/usr/sbin:/usr/bin:/sbin:/bin"


def read_stanzas(text: str) -> dict[str, dict[str, str]]:
    """Package -> field -> value; of installed ones of this machine's architecture or of all."""
    packages = {}
    for stanza in text.strip().split("\n\n"):
        fields = dict(re.findall(r"^([\w-]+): ?(.*(?:\n[ \t].*)*)", stanza, re.M))
        fields[""] = stanza
        if fields.get("Status", "").endswith(" ok installed"):
            packages.setdefault(fields["Package"], fields)
    return packages


def wanted(fields: dict[str, str]) -> list[list[str]]:
    """For each thing that it depends on, the names of which one will do."""
    relations = ",".join(fields.get(name, "") for name in ("Pre-Depends", "Depends"))
    return [[re.split(r"[\s:(]", name.strip())[0] for name in relation.split("|")]
            for relation in relations.split(",") if relation.strip()]


class CleanTree:
    """One at a time."""

    def __init__(self) -> None:
        self._packages = read_stanzas(pathlib.Path("/", DPKG, "status").read_text())
        self._providers = {name.strip().split(" ")[0]: package for package, fields in self._packages.items()
                           for name in fields.get("Provides", "").split(",") if name.strip()}

    def fill(self, fields: dict[str, str]) -> set[str]:
        """With what a package with these fields may count on. Returns the packages' names."""
        chosen = self._choose(fields)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755,size=6g", "tmpfs", ROOT], check=True)
        self._copy_files(chosen)
        self._copy_records(chosen)
        for place in ("proc", "dev", "tmp", "run"):
            (ROOT / place).mkdir(exist_ok=True)
        subprocess.run(["mount", "--rbind", "/proc", ROOT / "proc"], check=True)
        for device in DEVICES:
            (ROOT / "dev" / device).touch()
            subprocess.run(["mount", "--bind", f"/dev/{device}", ROOT / "dev" / device], check=True)
        # What the packages' own scripts would have done.
        for name in ("passwd", "group"):
            (ROOT / "etc" / name).write_bytes((ROOT / f"usr/share/base-passwd/{name}.master").read_bytes())
        for command in ("pwconv", "grpconv"):
            self.run(command)
        return chosen

    def _choose(self, fields: dict[str, str]) -> set[str]:
        waiting = [name for name, each in self._packages.items() if each.get("Essential") == "yes"]
        waiting += self._first_there(fields)
        chosen: set[str] = set()
        while waiting:
            name = waiting.pop()
            if name not in chosen:
                chosen.add(name)
                waiting += self._first_there(self._packages[name])
        return chosen

    def _first_there(self, fields: dict[str, str]) -> list[str]:
        found = []
        for names in wanted(fields):
            there = [name if name in self._packages else self._providers[name] for name in names
                     if name in self._packages or name in self._providers]
            if not there:
                raise LookupError(f"{fields['Package']} needs {' or '.join(names)}, which is not installed here")
            found.append(there[0])
        return found

    def _records(self, names: Iterable[str]) -> list[pathlib.Path]:
        """dpkg's files about them: PACKAGE.list, PACKAGE:ARCH.postinst, ..."""
        stems = {stem for name in names for stem in (name, f"{name}:{self._packages[name]['Architecture']}")}
        return [path for path in pathlib.Path("/", DPKG, "info").iterdir() if path.stem in stems]

    def _copy_files(self, names: Iterable[str]) -> None:
        paths = set()
        for record in self._records(names):
            if record.suffix == ".list":
                paths.update(path for path in record.read_text().splitlines() if not LEFT_OUT.match(path + "/"))
        # /bin leads to /usr/bin: each file once, under its real folder.
        real = {folder: os.path.realpath(folder) for folder in {os.path.dirname(path) for path in paths}}
        files = sorted({os.path.join(real[os.path.dirname(path)], os.path.basename(path)).lstrip("/")
                        for path in paths if os.path.lexists(path) and path != "/."})
        pack = subprocess.Popen(["tar", "-C", "/", "--no-recursion", "--null", "-T", "-", "-c"], stdin=subprocess.PIPE,
                                stdout=subprocess.PIPE)
        unpack = subprocess.Popen(["tar", "-C", str(ROOT), "-x", "-p"], stdin=pack.stdout)
        assert pack.stdin
        pack.stdin.write("\0".join(files).encode())
        pack.stdin.close()
        if unpack.wait() != 0 or pack.wait() != 0:
            raise OSError("tar could not copy the files")

    def _copy_records(self, names: set[str]) -> None:
        for folder in ("info", "updates", "triggers"):
            (ROOT / DPKG / folder).mkdir(parents=True, exist_ok=True)
        for record in self._records(names):
            (ROOT / DPKG / "info" / record.name).write_bytes(record.read_bytes())
        (ROOT / DPKG / "info/format").write_text("1\n")
        (ROOT / DPKG / "status").write_text("".join(self._packages[name][""] + "\n\n" for name in sorted(names)))

    def command(self, *words: str) -> list[str]:
        """With the environment of a fresh root shell."""
        return ["chroot", str(ROOT), "env", "-i", f"PATH={PATH}", "HOME=/root", "LC_ALL=C.UTF-8",
                "DEBIAN_FRONTEND=noninteractive", *words]

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(self.command(*words), capture_output=True, text=True, check=False, timeout=120)
