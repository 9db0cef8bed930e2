"""The shared libraries that programs load on this machine, and the Debian packages that they come from."""

import os
import pathlib
import re
import shutil
import subprocess
from collections.abc import Iterable

from target import NATIVE, Target

# GCC's runtime libraries, and the Debian packages that have their licences. GCC 16 need not come from Debian.
GCC_RUNTIME = {"libstdc++.so.6": "libstdc++6", "libgcc_s.so.1": "libgcc-s1"}


def _output(*command: str | pathlib.Path) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=False,
                          env={"PATH": os.environ["PATH"]}).stdout


def _query(target: Target, *arguments: str) -> str:
    return _output("dpkg-query", f"--admindir={target.root / 'var/lib/dpkg'}", *arguments)


def needed_by(programs: Iterable[pathlib.Path], target: Target = NATIVE) -> dict[pathlib.Path, str]:
    """Library -> its package, or "" if it has none. Includes indirect dependencies, but not glibc."""
    ldd = (*target.runner, "-E", "LD_TRACE_LOADED_OBJECTS=1") if target.runner else ("ldd",)
    listing = "".join(_output(*ldd, program) for program in programs)
    if missing := set(re.findall(r"(\S+) => not found", listing)):
        raise FileNotFoundError(f"this machine lacks {', '.join(sorted(missing))}; run ops/dev setup build")
    paths = sorted(set(re.findall(r" => (/.*) \(0x", listing)))
    # dpkg knows a file below either /lib or /usr/lib, although they are the same directory.
    names = [prefix + path.removeprefix("/usr") for path in paths for prefix in ("", "/usr")]
    found = re.findall(r"^([^\s:]+)\S*: (?:/usr)?(/.*)$", _query(target, "--search", *names), re.M)
    owners = {path: package for package, path in found}
    packages = {target.root / path[1:]: owners.get(path.removeprefix("/usr"), "") for path in paths}
    return {path: package for path, package in packages.items() if package != "libc6"}


def copy(library: pathlib.Path, package: str, directory: pathlib.Path, target: Target = NATIVE) -> None:
    """A library of Debian stays as it is. Another loses its symbols and its search path, which Debian's lack."""
    if not package and library.name not in GCC_RUNTIME:
        raise FileNotFoundError(f"{library} is not from a Debian package, so its licence is unknown")
    directory.mkdir(parents=True, exist_ok=True)
    # A running node may have loaded the file that is there.
    fresh = shutil.copyfile(library, directory / f"{library.name}.new")
    if not package:
        subprocess.run([target.strip, "--strip-unneeded", "--remove-section=.comment", fresh], check=True)
        subprocess.run(["patchelf", "--remove-rpath", fresh], check=True)
    fresh.chmod(0o644)
    fresh.rename(directory / library.name)


def add_gcc_runtime(place: pathlib.Path, paths: Iterable[str], directory: str, prefix: pathlib.Path) -> None:
    """Gives the programs at `paths` below `place` their own copy of a runtime that apt could not install.

    `place` will be installed as `prefix`. Debian's libraries then use the copy too, which is newer than their own.
    """
    programs = [place / path for path in paths]
    runtime = [path for path, package in needed_by(programs).items() if not package and path.name in GCC_RUNTIME]
    for library in runtime:
        copy(library, "", place / directory)
    for program in programs if runtime else ():
        subprocess.run(["patchelf", "--force-rpath", "--set-rpath", prefix / directory, program], check=True)


def gcc_version(library: pathlib.Path) -> str:
    """Of the GCC that has built itself and this runtime library."""
    found = re.findall(r"GCC: \(.*\) (\d[\d.]*)", _output("readelf", "--string-dump=.comment", library))
    return max(found, key=lambda version: int(version.partition(".")[0]), default="unknown")


def versions(packages: Iterable[str], target: Target = NATIVE) -> str:
    """A line for each package: its name and version, and those of its source package."""
    fields = "${Package} ${Version} ${source:Package}=${source:Version}\n"
    return _query(target, "--show", f"--showformat={fields}", *packages)
