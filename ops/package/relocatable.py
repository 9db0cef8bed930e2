"""The relocatable archive: the files of both Debian packages, the demo, all libraries but glibc, and their licences.

The programs find the libraries by DT_RPATH, which unlike DT_RUNPATH also applies to indirect dependencies. A wrapper
with LD_LIBRARY_PATH would pass the libraries on to ssh and systemctl. A bundled loader would become /proc/self/exe,
which the node executes to restart.

CA certificates and the DNSSEC root key are left to the host, which keeps them current.
"""

import pathlib
import platform
import posixpath
import shutil
import subprocess
import tempfile

import bundled_demo
import install
import libraries

# Where the units expect the unpacked archive, or a symbolic link to it.
PREFIX = pathlib.Path("/opt/holdfast")
LIBRARIES = "lib/holdfast"
LICENCES = "share/doc/holdfast/licences"
# Header-only libraries, which ldd cannot find. Boost's licence comes with its shared libraries.
COMPILED_IN = ("libcli11-dev", "libhwy-dev")


def add_licences(packages: set[str], place: pathlib.Path) -> None:
    for package in packages:
        install.put(place / package, pathlib.Path("/usr/share/doc", package, "copyright").read_bytes())
    install.put(place / "holdfast", (install.ROOT / "ops/package/debian/copyright").read_bytes())
    # Debian's copyright files refer to these texts.
    shutil.copytree("/usr/share/common-licenses", place / "common-licenses")
    install.put(place / "VERSIONS", libraries.versions(packages).encode())


def bundle_libraries(place: pathlib.Path, paths: list[str]) -> set[str]:
    """For the programs at `paths` below `place`. Returns the libraries' packages."""
    needed = libraries.needed_by(place / path for path in paths)
    for library, package in needed.items():
        if not package:
            raise FileNotFoundError(f"{library} is not from a Debian package, so its licence is unknown")
        install.put(place / LIBRARIES / library.name, library.read_bytes())
    for path in paths:
        # The loader ignores $ORIGIN without /proc, and when a set-user-ID or set-group-ID program runs sendmail.
        search = f"$ORIGIN/{posixpath.relpath(LIBRARIES, posixpath.dirname(path))}:{PREFIX / LIBRARIES}"
        subprocess.run(["strip", place / path], check=True)
        subprocess.run(["patchelf", "--force-rpath", "--set-rpath", search, place / path], check=True)
    return {*needed.values(), *COMPILED_IN}


def build(programs: pathlib.Path, out: pathlib.Path) -> pathlib.Path:
    name = f"holdfast-{install.version_of(programs).replace('~', '-')}"
    archive = f"{name}-linux-{platform.machine()}.tar.gz"
    with tempfile.TemporaryDirectory(prefix="holdfast-archive-") as folder:
        place = pathlib.Path(folder, name)
        install.install(programs, place)
        install.install_sendmail(programs, place, place / "share/doc/holdfast/examples")
        install.install_units([*install.units(), *install.SENDMAIL_UNITS], place, PREFIX)
        bundled_demo.add(place)
        packages = bundle_libraries(place, [*install.PROGRAMS, *install.SENDMAIL])
        add_licences({*packages, *bundled_demo.PACKAGES}, place / LICENCES)
        subprocess.run(["tar", "--create", "--gzip", "--sort=name", "--owner=root:0", "--group=root:0",
                        "--mode=go=rX", f"--mtime=@{install.source_time()}", f"--file={archive}", name],
                       cwd=folder, check=True)
        out.mkdir(parents=True, exist_ok=True)
        return pathlib.Path(shutil.copy(place.with_name(archive), out))
