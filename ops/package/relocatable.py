"""The relocatable archive: the files of both Debian packages, the demo, all libraries but glibc, and their licences.

The programs find the libraries by DT_RPATH, which unlike DT_RUNPATH also applies to indirect dependencies. A wrapper
with LD_LIBRARY_PATH would pass the libraries on to ssh and systemctl. A bundled loader would become /proc/self/exe,
which the node executes to restart.

CA certificates and the DNSSEC root key are left to the host, which keeps them current.
"""

import contextlib
import dataclasses
import pathlib
import posixpath
import shutil
import subprocess
import tempfile
from collections.abc import Iterator

import bundled_demo
import install
import libraries
import old_glibc
from target import NATIVE, Target

# Where the units expect the unpacked archive, or a symbolic link to it.
PREFIX = pathlib.Path("/opt/holdfast")
LIBRARIES = "lib/holdfast"
LICENCES = "share/doc/holdfast/licences"
# Header-only libraries, which ldd cannot find. Boost's licence comes with its shared libraries.
COMPILED_IN = ("libcli11-dev", "libhwy-dev")


@dataclasses.dataclass(frozen=True)
class Tree:
    """The archive's files."""

    place: pathlib.Path
    version: str
    machine: str

    def file_name(self, package: str, suffix: str) -> str:
        return f"{package}-{self.version.replace('~', '-')}-linux-{self.machine}.{suffix}"


def add_licences(packages: set[str], place: pathlib.Path, target: Target = NATIVE) -> None:
    for package in packages:
        install.put(place / package, (target.root / "usr/share/doc" / package / "copyright").read_bytes())
    install.put(place / "holdfast", (install.ROOT / "ops/package/debian/copyright").read_bytes())
    # Debian's copyright files refer to these texts.
    shutil.copytree("/usr/share/common-licenses", place / "common-licenses", dirs_exist_ok=True)
    with open(place / "VERSIONS", "a") as versions:
        versions.write(libraries.versions(packages, target))


def bundle_libraries(place: pathlib.Path, paths: list[str], target: Target = NATIVE) -> None:
    """For the programs at `paths` below `place`. Adds their licences."""
    needed = libraries.needed_by((place / path for path in paths), target)
    for library, package in needed.items():
        libraries.copy(library, package, place / LIBRARIES, target)
    for path in paths:
        # The loader ignores $ORIGIN without /proc, and when a set-user-ID or set-group-ID program runs sendmail.
        search = f"$ORIGIN/{posixpath.relpath(LIBRARIES, posixpath.dirname(path))}:{PREFIX / LIBRARIES}"
        subprocess.run([target.strip, place / path], check=True)
        subprocess.run(["patchelf", "--force-rpath", "--set-rpath", search, place / path], check=True)
    add_licences({*needed.values(), *COMPILED_IN} - {""}, place / LICENCES, target)
    for library in (library for library, package in needed.items() if not package):
        text = pathlib.Path("/usr/share/doc", libraries.GCC_RUNTIME[library.name], "copyright").read_bytes()
        install.put(place / LICENCES / library.name, text)
        with open(place / LICENCES / "VERSIONS", "a") as versions:
            versions.write(f"{library.name} {libraries.gcc_version(library)} gcc\n")


@contextlib.contextmanager
def laid_out(programs: pathlib.Path) -> Iterator[Tree]:
    version, target = install.version_of(programs), install.target_of(programs)
    with tempfile.TemporaryDirectory(prefix="holdfast-archive-") as folder:
        place = pathlib.Path(folder, f"holdfast-{version.replace('~', '-')}")
        install.install(programs, place)
        install.install_sendmail(programs, place, place / "share/doc/holdfast/examples")
        install.install_units([*install.units(), *install.SENDMAIL_UNITS], place, PREFIX)
        bundled_demo.add(place)
        paths = [*install.PROGRAMS, *install.SENDMAIL]
        bundle_libraries(place, paths, target)
        add_licences(set(bundled_demo.PACKAGES), place / LICENCES)
        old_glibc.adapt(place / LIBRARIES, target)
        old_glibc.check([*(place / path for path in paths), *sorted((place / LIBRARIES).glob("*.so*"))])
        yield Tree(place, version, target.machine)


def pack(tree: Tree, out: pathlib.Path) -> pathlib.Path:
    archive = tree.file_name("holdfast", "tar.gz")
    subprocess.run(["tar", "--create", "--gzip", "--sort=name", "--owner=root:0", "--group=root:0", "--mode=go=rX",
                    f"--mtime=@{install.source_time()}", f"--file={archive}", tree.place.name],
                   cwd=tree.place.parent, check=True)
    out.mkdir(parents=True, exist_ok=True)
    return pathlib.Path(shutil.copy(tree.place.with_name(archive), out))


def build(programs: pathlib.Path, out: pathlib.Path) -> pathlib.Path:
    with laid_out(programs) as tree:
        return pack(tree, out)
