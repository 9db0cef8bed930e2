"""`ops/dev image`: an OCI archive with a minimal Debian system and the holdfast package. Prints the archive's path.

The image is named localhost/holdfast:VERSION. Building it needs root, but no container engine and no registry.
"""

import argparse
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import base_system
import deb

HERE = pathlib.Path(__file__).absolute().parent
ROOT = HERE.parent.parent
SUITE = "bookworm"
EXTRA_PACKAGES = ("ca-certificates", "openssl")


def build_package(programs: pathlib.Path, out: pathlib.Path) -> pathlib.Path:
    # The package is only unpacked again, so compressing it would waste time.
    os.environ.update(DEB_BUILD_OPTIONS="noautodbgsym", DPKG_DEB_COMPRESSOR_TYPE="none")
    deb.build(programs, out)
    return next(out.glob("holdfast_*.deb"))


def build(programs: pathlib.Path, out: pathlib.Path, refresh: bool, work: pathlib.Path) -> None:
    package = build_package(programs, work / "package")
    version, depends = (base_system.output("dpkg-deb", "--field", str(package), field).strip()
                        for field in ("Version", "Depends"))
    context = shutil.copytree(HERE, work / "context")
    packages = [dependency.split()[0] for dependency in depends.split(",")]
    shutil.copy(base_system.cached(SUITE, [*packages, *EXTRA_PACKAGES], refresh), context / "rootfs.tar")
    name = f"localhost/holdfast:{version.replace('~', '-')}"
    archive = work / "image.tar"
    # Private storage leaves the machine's images alone, and vfs with chroot also works inside a container.
    subprocess.run(
        ["buildah", f"--root={work}/storage", f"--runroot={work}/run", "--storage-driver=vfs", "build",
         "--isolation=chroot", "--http-proxy=false", "--disable-compression=false", f"--build-arg=VERSION={version}",
         f"--volume={package.parent}:/mnt:ro", f"--tag=oci-archive:{archive}:{name}", str(context)],
        check=True, stdout=sys.stderr)
    out.parent.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(archive, out)


def main() -> int:
    parser = argparse.ArgumentParser(prog="ops/dev image", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--out", type=pathlib.Path, default=ROOT / "build/image/holdfast.tar", metavar="FILE",
                        help="default: build/image/holdfast.tar")
    parser.add_argument("--refresh", action="store_true", help="rebuild the Debian system, which is cached for a day")
    parser.add_argument("--programs", type=pathlib.Path, default=ROOT / "build/bin", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if os.geteuid() != 0:
        parser.error("building the image needs root; run: ops/dev build && sudo HOLDFAST_BIN=build/bin ops/dev image")
    try:
        with tempfile.TemporaryDirectory(prefix="holdfast-image-") as work:
            build(options.programs.absolute(), options.out, options.refresh, pathlib.Path(work))
    except (OSError, subprocess.CalledProcessError) as error:
        print(f"ops/dev image: {error}", file=sys.stderr)
        return 1
    print(options.out)
    return 0


if __name__ == "__main__":
    sys.exit(main())
