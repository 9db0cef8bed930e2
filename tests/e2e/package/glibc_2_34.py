"""What RHEL 9 gives the archive: AlmaLinux 9's glibc, and Python 3.9. micromamba gets both from conda-forge."""

import pathlib
import shlex
import shutil
import subprocess

import install
import unpacked

PLACE = unpacked.places("holdfast-glibc-2.34")[0]
LIBRARIES = PLACE / "x86_64-conda-linux-gnu/sysroot/lib64"
DEBIANS = "usr/lib/x86_64-linux-gnu"


def fetch():
    if not (PLACE / "conda-meta/complete").exists():
        subprocess.run(["micromamba", "create", "--yes", "--quiet", "--prefix", PLACE, "--channel", "conda-forge",
                        "sysroot_linux-64=2.34", "python=3.9"], check=True)
        (PLACE / "conda-meta/complete").touch()


def shared_files(root):
    """Of glibc: (ours, that of the Debian 12 at `root`). Most of its programs need no more than 2.34."""
    return [(file, root / DEBIANS / file.name) for file in LIBRARIES.iterdir() if (root / DEBIANS / file.name).exists()]


def put_into(root):
    for ours, debians in shared_files(root):
        shutil.copy(ours, debians)
    shutil.copytree(LIBRARIES.parent / "usr/lib64/gconv", root / "usr/lib64/gconv")  # The modules of iconv.
    shutil.copytree(PLACE, root / "opt/python", symlinks=True, ignore=shutil.ignore_patterns("x86_64-conda-*"))
    (root / "usr/bin/python3").symlink_to("/opt/python/bin/python3.9")


def wrap(program, wrapper):
    """Writes a script whose process becomes `program`, with this glibc in place of the machine's."""
    # One process mounts all files, so that no program starts with a mixture.
    table = wrapper.with_suffix(".fstab")
    install.put(table, "".join(f"{ours} {debians} none bind\n"
                               for ours, debians in shared_files(pathlib.Path("/"))).encode())
    enter = shlex.join(["unshare", "--mount", "sh", "-c", 'mount --all --fstab "$0" && exec "$@"', str(table)])
    install.put(wrapper, f'#!/bin/sh\nexec {enter} {program} "$@"\n'.encode(), 0o755)
