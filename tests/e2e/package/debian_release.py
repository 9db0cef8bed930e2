"""Builds and tests the committed HEAD on Debian 13 or testing, in a chroot. Run it as root on Debian 12.

  demo, test  the README's two commands
  storage     the tests of the store, the scrub and salvage, with that system's RocksDB
  package     the package is built, apt installs it on a minimal system, and it relays mail
  store       a store of Debian 12 opens there, and again on 12
  join        a node of that system joins two of Debian 12
  cluster     a cluster moves from Debian 12 to that system under load, one node at a time

The system and its build stay in ~/.cache/holdfast-debian13 or holdfast-debian-testing, so a repeated run compiles only
what has changed. Delete that directory to start from a minimal system.
"""

import functools
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import cases
import harness
import install
import nodejs
import other_builds
import sink as sink_module
import unpacked
from cases import expect, expect_equal
from debian_system import DOWNLOADS, System
from installed_relay import PROGRAMS
from other_builds import expect_delivered, send, use

PARTS = ("demo", "test", "storage", "package", "store", "join", "cluster")
SUITES = {"debian13": "trixie", "debian-testing": "testing"}
CLONE = "root/holdfast"
STORAGE_TESTS = "//tests/raft/storage:storage_test //tests/e2e/cluster:scrub_test //tests/formats:salvage_test"


class Trial:
    def __init__(self, builder, folder, is_quick):
        self.builder = builder
        self.folder = folder
        self.is_quick = is_quick

    def check_out(self):
        clone = self.builder.root / CLONE
        clone.mkdir(exist_ok=True)
        for verb, *arguments in (["init"], ["fetch", "--update-shallow", harness.ROOT, "HEAD"],
                                 ["checkout", "--force", "--detach", "FETCH_HEAD"]):
            subprocess.run(["git", verb, "--quiet", *arguments], cwd=clone, check=True)
        nodejs.copy_to(self.builder.root)
        if self.builder.suite != "testing" and not (self.builder.root / "usr/local/bin/gcc-16").exists():
            subprocess.run([harness.ROOT / "ops/install-gcc", self.builder.root], check=True)
        # The chroot lacks this machine's settings for the npm registry.
        cache = self.builder.root / "root/.cache"
        cache.mkdir(exist_ok=True)
        subprocess.run(["cp", "-au", unpacked.find("holdfast-npm"), cache], check=True)

    def dev(self, arguments):
        self.builder.run(f"/{CLONE}/ops/dev {arguments}")

    def build_package(self):
        shutil.rmtree(self.builder.root / "root/packages", ignore_errors=True)
        variables = ""
        if self.is_quick:
            self.dev("build")
            variables = f"HOLDFAST_BIN=/{CLONE}/build/bin DEB_BUILD_OPTIONS=noautodbgsym "
        self.builder.run(f"{variables}/{CLONE}/ops/dev package --only deb --out /root/packages")
        return next(self.builder.root.glob("root/packages/holdfast_*.deb"))

    @functools.cached_property
    def installed(self):
        """A directory like build/bin, whose programs are those of the package on a minimal system."""
        package = self.build_package()
        system = System(self.builder.suite, self.folder / "system")
        shutil.copy(package, system.root / "tmp")
        system.run(f"apt-get update -qq && apt-get install -qq --no-install-recommends /tmp/{package.name} >/dev/null",
                   {DOWNLOADS: str(self.builder.root / DOWNLOADS)})
        for path, built in install.PROGRAMS.items():
            system.wrap(f"/usr/{path}", self.folder / built)
        return self.folder

    def demo(self):
        self.dev("demo")

    def test(self):
        self.dev("test")

    def storage(self):
        self.dev("setup quick")
        # For the network namespaces of the scrub test. `setup test` would install far more.
        self.builder.run("apt-get install -qq --no-install-recommends nftables mount >/dev/null")
        self.dev(f"unit {STORAGE_TESTS}")

    def package(self):
        with sink_module.Sink() as sink, harness.Node(harness.NodeOptions(
                routes={"*": f"[127.0.0.1]:{sink.port}"})) as node:
            use(node, self.installed)
            node.start()
            expect_delivered(node, sink, send(node, 3))
            expect("accepts mail" in node.cli("status").stdout, "holdfast status")
            release = pathlib.Path(f"/proc/{node.process.pid}/root/etc/debian_version").read_text().strip()
            expect(not release.startswith("12."), f"the node runs on Debian {release}")
            expect_equal(node.terminate(), 0, "exit code")
        return f"Debian {release}"

    def store(self):
        return other_builds.stores_open_on_both(PROGRAMS, self.installed)

    def join(self):
        return other_builds.it_joins_two_nodes(self.installed)

    def cluster(self):
        subprocess.run([sys.executable, harness.ROOT / "tests/e2e/cluster/roll.py", "--old", PROGRAMS, "--old-level",
                        str(harness.NEWEST_LEVEL)], env={**os.environ, "HOLDFAST_BIN": str(self.installed)}, check=True)


def main():
    parser = cases.make_parser(__doc__, prog="ops/dev soak")
    parser.add_argument("release", choices=SUITES)
    parser.add_argument("--quick", action="store_true", help="package the default build, not the release build")
    parser.add_argument("parts", nargs="*", metavar="PART", help="default: all")
    options = parser.parse_intermixed_args()
    parts = options.parts or PARTS
    if unknown := [part for part in parts if part not in PARTS]:
        parser.error(f"there is no part '{unknown[0]}'; choose from {', '.join(PARTS)}")
    counter = cases.Cases(options.only)
    if os.geteuid() != 0 or not pathlib.Path("/etc/debian_version").read_text().startswith("12."):
        counter.skip(options.release, "it needs root on Debian 12")
        return counter.finish()
    builder = System(SUITES[options.release], unpacked.places(f"holdfast-{options.release}")[0])
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/var/tmp") as folder:
        trial = Trial(builder, pathlib.Path(folder), options.quick)
        trial.check_out()
        for part in parts:
            counter.run(f"{options.release}: {part}", getattr(trial, part))
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
