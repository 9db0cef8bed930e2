"""Minimal Debian systems for the image and tests, built by mmdebstrap from this machine's apt sources and cached."""

import hashlib
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time

# After this time the file system is built again, to include security updates.
CACHE_SECONDS = 24 * 3600
# What mmdebstrap copies from the build machine, or records about it.
MACHINE_FILES = ("etc/apt/sources.list", "etc/apt/sources.list.d/*", "etc/apt/apt.conf.d/99mmdebstrap",
                 "var/lib/apt/lists/*", "var/log/apt/*", "etc/resolv.conf", "etc/hostname")
DPKG_OPTIONS = ("path-exclude=/usr/share/man/*", "path-exclude=/usr/share/info/*", "path-exclude=/usr/share/locale/*",
                "path-exclude=/usr/share/doc/*", "path-include=/usr/share/doc/*/copyright",
                "path-include=/usr/share/doc/holdfast/*")


def output(*command: str) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def apt_sources(suite: str) -> list[str]:
    """This machine's sources of Debian's own packages, as lines of sources.list for `suite`."""
    lines = output("apt-get", "indextargets", "--format", "deb $(REPO_URI) $(RELEASE) main", "Origin: Debian",
                   "Created-By: Packages", "Component: main").splitlines()
    if not lines:
        raise FileNotFoundError("apt has no package list of Debian; run apt-get update")
    return sorted({re.sub(r" [a-z]+(\S* main)$", rf" {suite}\1", line) for line in lines})


def apt_settings() -> str:
    """How this machine reaches these sources, as lines of apt.conf."""
    return output("apt-config", "dump", "--no-empty", "Acquire::http", "Acquire::https", "Acquire::Check-Valid-Until",
                  "Acquire::Check-Date")


def build(suite: str, packages: list[str], archive: pathlib.Path) -> None:
    apt_options = archive.with_name("apt.conf")
    apt_options.write_text(apt_settings())
    subprocess.run(
        ["mmdebstrap", "--variant=essential", *(f"--include={package}" for package in packages),
         f"--aptopt={apt_options}", *(f"--dpkgopt={option}" for option in DPKG_OPTIONS),
         # Later releases merge /usr without help.
         *(["--hook-dir=/usr/share/mmdebstrap/hooks/merged-usr"] if suite == "bookworm" else []),
         f'--customize-hook=cd "$1" && rm -rf {" ".join(MACHINE_FILES)}', suite, str(archive), "-"],
        input="\n".join(apt_sources(suite)) + "\n", text=True, check=True, stdout=sys.stderr)


def cached(suite: str, packages: list[str], refresh: bool = False) -> pathlib.Path:
    """A tar archive of a system with the essential packages of `suite`, and `packages`."""
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "holdfast-image"
    key = hashlib.sha256(" ".join(packages).encode() + pathlib.Path(__file__).read_bytes()).hexdigest()[:12]
    archive = cache / f"{suite}-{key}.tar"
    cache.mkdir(parents=True, exist_ok=True)
    for earlier in cache.glob("*.tar"):
        if time.time() - earlier.stat().st_mtime > CACHE_SECONDS:
            earlier.unlink()
    if refresh or not archive.exists():
        with tempfile.TemporaryDirectory(dir=cache) as directory:
            fresh = pathlib.Path(directory, archive.name)
            build(suite, packages, fresh)
            fresh.rename(archive)
    return archive
