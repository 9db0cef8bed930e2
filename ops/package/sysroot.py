"""Debian's libraries and GCC's C++ library for arm64, unpacked below the cache for `ops/dev package --arch arm64`.

  sysroot.py PACKAGE...    updates them, and prints the path of a compiler that uses them

It needs no root, and leaves this machine's apt and dpkg alone.
"""

import hashlib
import os
import pathlib
import platform
import shlex
import shutil
import subprocess
import sys

import base_system

CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "holdfast-arm64"
ROOT = CACHE / "root"
GCC = "opt/gcc"  # Below ROOT.
GCC_PACKAGES = ["libstdcxx=16", "libgcc=16", "libstdcxx-devel_linux-aarch64=16", "libgcc-devel_linux-aarch64=16"]


def apt_get(*arguments: str) -> str:
    settings = {"APT::Architecture": "arm64", "APT::Architectures::": "arm64", "APT::Sandbox::User": "root",
                "Dir::State": CACHE, "Dir::State::status": os.devnull, "Dir::Cache": CACHE,
                "Dir::Etc::sourcelist": CACHE / "sources.list", "Dir::Etc::sourceparts": os.devnull}
    options = [f"--option={name}={value}" for name, value in settings.items()]
    return base_system.output("apt-get", "-qq", "--no-install-recommends", *options, *arguments)


def unpack(package: pathlib.Path) -> None:
    """With the records that dpkg-query needs to name the owner of a file."""
    content = subprocess.check_output(["dpkg-deb", "--fsys-tarfile", package])
    files = subprocess.check_output(["tar", "-C", ROOT, "--keep-directory-symlink", "-xv"], input=content).decode()
    fields = base_system.output("dpkg-deb", "--field", str(package), "Package", "Version", "Architecture", "Source",
                                "Maintainer", "Description")
    with open(ROOT / "var/lib/dpkg/status", "a") as status:
        status.write(f"Status: install ok installed\n{fields}\n")
    paths = "".join(f"{line[1:].rstrip('/') or '/.'}\n" for line in files.splitlines())
    (ROOT / f"var/lib/dpkg/info/{package.name.partition('_')[0]}.list").write_text(paths)


def fill(packages: list[str]) -> None:
    apt_get("clean")
    apt_get("install", "--download-only", *packages)
    shutil.rmtree(ROOT, ignore_errors=True)
    for folder in ("usr/lib", "var/lib/dpkg/info"):
        (ROOT / folder).mkdir(parents=True)
    (ROOT / "lib").symlink_to("usr/lib")
    for package in sorted(CACHE.glob("archives/*.deb")):
        unpack(package)
        package.unlink()
    for link in [path for path in (ROOT / "usr").rglob("*") if path.is_symlink() and path.readlink().is_absolute()]:
        target = ROOT / link.readlink().relative_to("/")
        link.unlink()
        link.symlink_to(os.path.relpath(target, link.parent))


def add_gcc_library() -> pathlib.Path:
    """Returns the directory for clang's --gcc-install-dir."""
    subprocess.run(["micromamba", "create", "--yes", "--quiet", "--no-deps", "--platform=linux-aarch64",
                    "--override-channels", "--channel=conda-forge", f"--prefix={ROOT / GCC}", *GCC_PACKAGES],
                   check=True, stdout=sys.stderr)
    return next((ROOT / GCC).glob("lib/gcc/aarch64-*/16*"))


def update(packages: list[str]) -> pathlib.Path:
    """The compiler's name changes with the packages' versions, so that Bazel then compiles everything again."""
    for folder in ("lists/partial", "archives/partial"):
        (CACHE / folder).mkdir(parents=True, exist_ok=True)
    sources = base_system.apt_sources(platform.freedesktop_os_release()["VERSION_CODENAME"])
    (CACHE / "sources.list").write_text("\n".join(sources) + "\n")
    apt_get("update")
    versions = sorted(apt_get("install", "--simulate", *packages).splitlines())
    compiler = ROOT / f"clang-{hashlib.sha256(str(versions + GCC_PACKAGES).encode()).hexdigest()[:12]}"
    if not compiler.exists():
        fill(packages)
        command = ["clang-22", "--target=aarch64-linux-gnu", f"--sysroot={ROOT}",
                   f"--gcc-install-dir={add_gcc_library()}", "--start-no-unused-arguments", f"-L{ROOT / GCC}/lib",
                   "--end-no-unused-arguments"]
        compiler.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
        compiler.chmod(0o755)
    return compiler


if __name__ == "__main__":
    try:
        print(update(sys.argv[1:]))
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"ops/dev: cannot get the libraries for arm64: {error}")
