"""`ops/dev image`: builds the Dockerfile with buildah, on a base image made from this machine's apt sources. Prints the
path of an archive that is both an OCI archive and input for `docker load`.

The image is named localhost/holdfast:VERSION. Building it needs root, but no container engine and no registry.
It is based on Debian 13, and compiled there, with this machine's Node.js and npm, and GCC 16 from micromamba. With
HOLDFAST_BIN, a package of those programs takes the place of the Dockerfile's build stage. On another release than 13,
it includes copies of this machine's libraries.
"""

import argparse
import json
import os
import pathlib
import platform
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
from typing import Any

import base_system
import deb
import install
import nodejs
import relocatable

ROOT = pathlib.Path(__file__).absolute().parent.parent.parent
SUITE = "trixie"  # As in the Dockerfile.


def buildah(work: pathlib.Path, *arguments: str) -> None:
    # Private storage leaves the machine's images alone, and vfs with chroot also works inside a container.
    subprocess.run(["buildah", f"--root={work}/storage", f"--runroot={work}/run", "--storage-driver=vfs", *arguments],
                   check=True, stdout=sys.stderr)


def base_arguments(file_system: pathlib.Path, work: pathlib.Path) -> list[str]:
    """Imports the base image. Apt's settings are only mounted, so that the image does not keep them."""
    buildah(work, "from", "--name=base", "scratch")
    buildah(work, "add", "base", str(file_system), "/")
    buildah(work, "commit", "--rm", "base", "localhost/base")
    (work / "sources").mkdir()
    (work / "sources/debian.list").write_text("\n".join(base_system.apt_sources(SUITE)) + "\n")
    (work / "apt.conf").write_text(base_system.apt_settings())
    return ["--build-arg=BASE=localhost/base", f"--volume={work}/sources:/etc/apt/sources.list.d:ro",
            f"--volume={work}/apt.conf:/etc/apt/apt.conf:ro"]


def add_libraries(package: pathlib.Path, tree: pathlib.Path) -> None:
    """Replaces the package's dependencies on libraries, except glibc, by copies of them."""
    subprocess.run(["dpkg-deb", "--raw-extract", package, tree], check=True)
    relocatable.bundle_libraries(tree / "usr", list(install.PROGRAMS))
    control = tree / "DEBIAN/control"
    control.write_text(re.sub(r", (?!libc6 )z?lib[^,\n]*", "", control.read_text()))
    (tree / "DEBIAN/md5sums").unlink()  # dpkg computes them again.
    subprocess.run(["dpkg-deb", "--build", tree, package], check=True, stdout=sys.stderr)


def build_stage_arguments(options: argparse.Namespace, work: pathlib.Path) -> list[str]:
    if options.from_source:
        cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
        # Bazel's cache keys do not cover the system's compiler and headers, so the container has its own cache.
        compiled = cache / f"holdfast-bazel-{SUITE}"
        compiled.mkdir(parents=True, exist_ok=True)
        # A copy, because ops/dev links the system's Node.js into it.
        (cache / "holdfast-npm").mkdir(exist_ok=True)
        shutil.copytree(cache / "holdfast-npm", work / "npm", symlinks=True)
        nodejs.copy_to(work / "node")
        subprocess.run([ROOT / "ops/install-gcc", work / "gcc/gcc"], check=True, stdout=sys.stderr)
        return [f"--volume={compiled}:/root/.cache/holdfast-bazel", f"--volume={work}/npm:/root/.cache/holdfast-npm",
                f"--build-context=node={work}/node", f"--build-context=gcc={work}/gcc"]
    os.environ.update(DEB_BUILD_OPTIONS="noautodbgsym", DPKG_DEB_COMPRESSOR_TYPE="gzip", DPKG_DEB_COMPRESSOR_LEVEL="1")
    deb.build(options.programs.absolute(), work / "stage/package")
    if platform.freedesktop_os_release().get("VERSION_CODENAME") != SUITE:
        add_libraries(next(work.glob("stage/package/holdfast_*.deb")), work / "package")
    return [f"--build-context=build={work}/stage"]


def write_archive(layout: pathlib.Path, out: pathlib.Path) -> None:
    """Names the image of an OCI layout, and adds the manifest.json that Docker's classic image store reads."""
    def path(descriptor: dict[str, str]) -> str:
        return "blobs/" + descriptor["digest"].replace(":", "/")

    def read(file: str) -> Any:
        return json.loads((layout / file).read_text())

    index = read("index.json")
    manifest = read(path(index["manifests"][0]))
    version = read(path(manifest["config"]))["config"]["Labels"]["org.opencontainers.image.version"]
    name = f"localhost/holdfast:{version.replace('~', '-')}"
    index["manifests"][0]["annotations"] = {"org.opencontainers.image.ref.name": name, "io.containerd.image.name": name}
    (layout / "index.json").write_text(json.dumps(index))
    (layout / "manifest.json").write_text(json.dumps(
        [{"Config": path(manifest["config"]), "RepoTags": [name], "Layers": list(map(path, manifest["layers"]))}]))
    out.parent.mkdir(parents=True, exist_ok=True)
    with tarfile.open(out, "w") as archive:
        for entry in sorted(layout.iterdir()):
            archive.add(entry, entry.name)


def build(options: argparse.Namespace, work: pathlib.Path) -> None:
    build_stage = build_stage_arguments(options, work)
    file_system = options.base or base_system.cached(SUITE, ["apt", "passwd"], options.refresh)
    buildah(work, "build", "--isolation=chroot", "--pull-never", "--disable-compression=false", *build_stage,
            *base_arguments(file_system, work), f"--tag=oci:{work}/layout", str(ROOT))
    write_archive(work / "layout", options.out)


def main() -> int:
    parser = argparse.ArgumentParser(prog="ops/dev image", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--out", type=pathlib.Path, default=ROOT / "build/image/holdfast.tar", metavar="FILE",
                        help="default: build/image/holdfast.tar")
    parser.add_argument("--from-source", action="store_true",
                        help="compile in the build stage, as `docker build` does, even if HOLDFAST_BIN is set")
    parser.add_argument("--base", type=pathlib.Path, metavar="FILE",
                        help="the base image's file system as a tar archive, of Debian 13")
    parser.add_argument("--refresh", action="store_true", help="rebuild the base image, which is cached for a day")
    parser.add_argument("--programs", type=pathlib.Path, default=ROOT / "build/bin", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if os.geteuid() != 0:
        parser.error("building the image needs root; run: sudo ops/dev image")
    try:
        with tempfile.TemporaryDirectory(prefix="holdfast-image-") as work:
            build(options, pathlib.Path(work))
    except (OSError, subprocess.CalledProcessError) as error:
        print(f"ops/dev image: {error}", file=sys.stderr)
        return 1
    print(options.out)
    return 0


if __name__ == "__main__":
    sys.exit(main())
