"""Builds and tests the committed HEAD on Debian 13, in a chroot. Run it as root on Debian 12.

  demo, test  the README's two commands
  storage     the tests of the store, the scrub and salvage, with Debian 13's RocksDB
  package     the package is built, apt installs it on a minimal system, and it relays mail
  store       a store of Debian 12 opens on 13, and again on 12
  cluster     a cluster moves from Debian 12 to 13 under load, one node at a time

The system and its build stay in ~/.cache/holdfast-debian13, so a repeated run compiles only what has changed.
Delete that directory to start from a minimal system.
"""

import functools
import os
import pathlib
import shutil
import smtplib
import subprocess
import sys
import tempfile

import cases
import harness
import install
import sink as sink_module
import unpacked
from cases import expect, expect_equal
from debian13_system import DOWNLOADS, System
from installed_relay import PROGRAMS

PARTS = ("demo", "test", "storage", "package", "store", "cluster")
CLONE = "root/holdfast"
STORAGE_TESTS = "//tests/raft/storage:storage_test //tests/e2e/cluster:scrub_test //tests/formats:salvage_test"


def use(node, programs):
    node.program, node.client = str(programs / "node/holdfastd"), str(programs / "ops/cli/holdfast")


def send(node, count):
    """Returns the bodies, which are large and random enough to go into blob files."""
    bodies = ["".join(f"{os.urandom(36).hex()}\r\n" for _ in range(1000)).encode() for _ in range(count)]
    with smtplib.SMTP("127.0.0.1", node.smtp_port, timeout=60) as client:
        for body in bodies:
            client.sendmail("me@example.com", ["you@example.org"], b"Subject: Hello\r\n\r\n" + body)
    return bodies


def expect_delivered(node, sink, bodies):
    harness.wait_empty([node])
    arrived = [record.content.partition(b"\r\n\r\n")[2] for record in sink.records()]
    expect(sorted(arrived) == sorted(bodies), f"{len(arrived)} messages differ from the {len(bodies)} that were sent")


class Trial:
    def __init__(self, builder, folder):
        self.builder = builder
        self.folder = folder

    def check_out(self):
        clone = self.builder.root / CLONE
        clone.mkdir(exist_ok=True)
        for verb, *arguments in (["init"], ["fetch", "--update-shallow", harness.ROOT, "HEAD"],
                                 ["checkout", "--force", "--detach", "FETCH_HEAD"]):
            subprocess.run(["git", verb, "--quiet", *arguments], cwd=clone, check=True)
        # The chroot lacks this machine's settings for the npm registry.
        cache = self.builder.root / "root/.cache"
        cache.mkdir(exist_ok=True)
        subprocess.run(["cp", "-au", unpacked.find("holdfast-npm"), cache], check=True)

    def dev(self, arguments):
        self.builder.run(f"/{CLONE}/ops/dev {arguments}")

    def build_package(self):
        shutil.rmtree(self.builder.root / "root/packages", ignore_errors=True)
        self.dev("package --only deb --out /root/packages")
        return next(self.builder.root.glob("root/packages/holdfast_*.deb"))

    @functools.cached_property
    def installed(self):
        """A directory like build/bin, whose programs are those of the package on a minimal Debian 13."""
        package = self.build_package()
        system = System(self.folder / "system")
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
            expect(release.startswith("13."), f"the node runs on Debian {release}")
            expect_equal(node.terminate(), 0, "exit code")
        return f"Debian {release}"

    def store(self):
        """Each run is killed, so the next one finds a write-ahead log as well as table and blob files."""
        options = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{harness.free_port()}"}, expiry="5h")
        bodies = []
        with sink_module.Sink() as sink, harness.Node(options) as node:
            for programs in (PROGRAMS, PROGRAMS, self.installed, self.installed, PROGRAMS):
                use(node, programs)
                node.start()
                cases.wait_until(lambda: node.queue()["messages"] == len(bodies), 30, "all mail is queued")
                node.cli("cluster", "scrub")
                bodies += send(node, 20)
                node.kill()
            expect(any(node.data.glob("store/*.blob")), "the store has no blob file")
            use(node, self.installed)
            node.start()
            node.apply_policy(routes={"*": f"[127.0.0.1]:{sink.port}"})
            node.cli("queue", "retry", "--all")
            expect_delivered(node, sink, bodies)
        return f"{len(bodies)} messages"

    def cluster(self):
        subprocess.run([sys.executable, harness.ROOT / "tests/e2e/cluster/roll.py", "--old", PROGRAMS, "--old-level",
                        str(harness.NEWEST_LEVEL)], env={**os.environ, "HOLDFAST_BIN": str(self.installed)}, check=True)


def main():
    parser = cases.make_parser(__doc__, prog="ops/dev soak debian13")
    parser.add_argument("parts", nargs="*", metavar="PART", help="default: all")
    options = parser.parse_args()
    parts = options.parts or PARTS
    if unknown := [part for part in parts if part not in PARTS]:
        parser.error(f"there is no part '{unknown[0]}'; choose from {', '.join(PARTS)}")
    counter = cases.Cases(options.only)
    if os.geteuid() != 0 or not pathlib.Path("/etc/debian_version").read_text().startswith("12."):
        counter.skip("Debian 13", "it needs root on Debian 12")
        return counter.finish()
    builder = System(unpacked.places("holdfast-debian13")[0])
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/var/tmp") as folder:
        trial = Trial(builder, pathlib.Path(folder))
        trial.check_out()
        for part in parts:
            counter.run(f"Debian 13: {part}", getattr(trial, part))
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
