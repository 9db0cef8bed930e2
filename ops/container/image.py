"""`ops/dev image`: builds the Dockerfile with buildah, on a base image made from this machine's apt sources. Prints the
path of an archive that is both an OCI archive and input for `docker load`.

The image is named localhost/holdfast:VERSION. Building it needs root, but no container engine and no registry. Without
--from-source, a package of this machine's programs takes the place of the Dockerfile's first stage.
"""

import argparse
import json
import os
import pathlib
import platform
import subprocess
import sys
import tarfile
import tempfile
from typing import Any

import base_system
import deb

ROOT = pathlib.Path(__file__).absolute().parent.parent.parent
# Below the home directory, as in .bazelrc and ops/dev.
CACHES = (".cache/holdfast-bazel", ".cache/holdfast-npm")


def buildah(work: pathlib.Path, *arguments: str) -> None:
    # Private storage leaves the machine's images alone, and vfs with chroot also works inside a container.
    subprocess.run(["buildah", f"--root={work}/storage", f"--runroot={work}/run", "--storage-driver=vfs", *arguments],
                   check=True, stdout=sys.stderr)


def base_arguments(suite: str, file_system: pathlib.Path, work: pathlib.Path) -> list[str]:
    """Imports the base image. Apt's settings are only mounted, so that the image does not keep them."""
    buildah(work, "from", "--name=base", "scratch")
    buildah(work, "add", "base", str(file_system), "/")
    buildah(work, "commit", "--rm", "base", "localhost/base")
    (work / "sources").mkdir()
    (work / "sources/debian.list").write_text("\n".join(base_system.apt_sources(suite)) + "\n")
    (work / "apt.conf").write_text(base_system.apt_settings())
    return ["--build-arg=BASE=localhost/base", f"--volume={work}/sources:/etc/apt/sources.list.d:ro",
            f"--volume={work}/apt.conf:/etc/apt/apt.conf:ro"]


def first_stage_arguments(options: argparse.Namespace, work: pathlib.Path) -> list[str]:
    if options.from_source:
        for cache in CACHES:
            (pathlib.Path.home() / cache).mkdir(parents=True, exist_ok=True)
        return [f"--volume={pathlib.Path.home() / cache}:/root/{cache}" for cache in CACHES]
    os.environ.update(DEB_BUILD_OPTIONS="noautodbgsym", DPKG_DEB_COMPRESSOR_TYPE="gzip")
    deb.build(options.programs.absolute(), work / "stage/package")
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
    # This machine's programs and disk cache fit only its own release.
    suite = platform.freedesktop_os_release()["VERSION_CODENAME"]
    first_stage = first_stage_arguments(options, work)
    file_system = options.base or base_system.cached(suite, ["apt", "passwd"], options.refresh)
    buildah(work, "build", "--isolation=chroot", "--pull-never", "--disable-compression=false", *first_stage,
            *base_arguments(suite, file_system, work), f"--tag=oci:{work}/layout", str(ROOT))
    write_archive(work / "layout", options.out)


def main() -> int:
    parser = argparse.ArgumentParser(prog="ops/dev image", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--out", type=pathlib.Path, default=ROOT / "build/image/holdfast.tar", metavar="FILE",
                        help="default: build/image/holdfast.tar")
    parser.add_argument("--from-source", action="store_true",
                        help="compile in the first stage, as `docker build` does, with this machine's Bazel disk cache")
    parser.add_argument("--base", type=pathlib.Path, metavar="FILE",
                        help="the base image's file system as a tar archive, of this machine's Debian release")
    parser.add_argument("--refresh", action="store_true", help="rebuild the base image, which is cached for a day")
    parser.add_argument("--programs", type=pathlib.Path, default=ROOT / "build/bin", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if os.geteuid() != 0:
        parser.error("building the image needs root; run: "
                     "ops/dev build --release && sudo HOLDFAST_BIN=build/bin ops/dev image")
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
