"""What is installed does its job outside the clone: from the Debian package, in a Debian that has nothing but what the
package asks for, and from `ops/dev install`. An upgrade leaves a running node alone.

In namespaces of its own: port 25 is that of a loopback interface that nobody else sees.

  ops/dev run tests/e2e/package/package.py [WORDS OF A CASE]
"""

import io
import json
import os
import pathlib
import re
import subprocess
import sys
import tarfile
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from unittest import mock

import cases
import clean_tree
import harness
import install
import libraries
import manual
import netns
import relocatable
import sendmail_package
import sink as sink_module
from cases import Tier, expect, expect_equal, wait_until
from clean_tree import ROOT as TREE
from installed_relay import PROGRAMS, SECONDS, SYSTEMCTL, end, must, relay, running, write_settings

SOURCE_TIME = 1_700_000_000


class Installed:
    """The package, and the tree that it is installed in."""

    def __init__(self, folder: pathlib.Path):
        self.folder = folder
        os.environ.update(DEB_BUILD_OPTIONS="noautodbgsym", DPKG_DEB_COMPRESSOR_LEVEL="1")
        paths = subprocess.check_output(
            [sys.executable, harness.ROOT / "ops/package/artifacts.py", "--programs", PROGRAMS, "--out", folder,
             "--only=deb", "--only=archive"],
            text=True, env={**os.environ, "SOURCE_DATE_EPOCH": str(SOURCE_TIME)})
        *debs, self.archive = map(pathlib.Path, paths.splitlines())
        packages = {path.name.partition("_")[0]: path for path in debs}
        self.package, self.sendmail = packages["holdfast"], packages["holdfast-sendmail"]
        self.fields = clean_tree.read_stanzas("Status: install ok installed\n" + must(subprocess.run(
            ["dpkg-deb", "--field", self.package], capture_output=True, text=True, check=False)))["holdfast"]
        self.tree = clean_tree.CleanTree()

    def checksums_and_times(self) -> None:
        files = (self.package, self.sendmail, self.archive)
        said = subprocess.check_output(["sha256sum", "--check", "SHA256SUMS"], cwd=self.folder, text=True)
        expect_equal(set(said.splitlines()), {f"{file.name}: OK" for file in files}, "sha256sum")
        for file in files:
            unpack = ["zcat"] if file == self.archive else ["dpkg-deb", "--fsys-tarfile"]
            with tarfile.open(fileobj=io.BytesIO(subprocess.check_output([*unpack, file]))) as members:
                expect_equal({member.mtime for member in members}, {SOURCE_TIME}, f"the times in {file.name}")
        clone = self.folder / "clone"
        environment = {"PATH": "/usr/bin", "GIT_COMMITTER_DATE": f"{SOURCE_TIME} +0000"}
        with mock.patch.dict(os.environ, environment, clear=True), mock.patch("install.ROOT", clone):
            subprocess.run(["git", "init", "--quiet", clone], check=True)
            subprocess.run(["git", "-c", "user.name=Test", "-c", "user.email=test@example.com", "commit", "--quiet",
                            "--allow-empty", "--message=Test"], cwd=clone, check=True)
            expect_equal(install.source_time(), SOURCE_TIME, "the time without SOURCE_DATE_EPOCH")

    def lintian_finds_nothing(self) -> None:
        run = subprocess.run(["lintian", "--allow-root", "--fail-on", "warning", "--tag-display-limit", "0",
                              self.package, self.sendmail], capture_output=True, text=True, check=False)
        expect_equal((run.returncode, run.stdout), (0, ""), f"lintian, which says {run.stderr}")

    def dpkg_installs_it(self) -> str:
        there = self.tree.fill(self.fields)
        expect("libgrpc++1.51" in there, f"its libraries are found: {self.fields['Depends']}")
        systemctl = TREE / "usr/bin/systemctl"
        systemctl.write_text(SYSTEMCTL)
        systemctl.chmod(0o755)
        (TREE / "run/systemd/system").mkdir(parents=True)
        self.dpkg_install(self.package)
        rights = must(self.tree.run("stat", "-c", "%U:%G %a", "/etc/holdfast", "/var/lib/holdfast")).splitlines()
        expect_equal(rights, ["root:holdfast 750", "holdfast:holdfast 700"], "rights")
        return f"beside {len(there)} packages"

    def dpkg_install(self, package: pathlib.Path) -> None:
        """Nothing may be started, stopped or restarted by it."""
        (TREE / "asked").write_text("")
        (TREE / "tmp/new.deb").write_bytes(package.read_bytes())
        must(self.tree.run("dpkg", "--install", "/tmp/new.deb"))
        asked = (TREE / "asked").read_text().splitlines()
        expect_equal(set(asked), {"--system daemon-reload"}, "what systemctl was asked")

    @contextmanager
    def set_up(self) -> Iterator[tuple[sink_module.Sink, tuple[str, ...]]]:
        """By `holdfast setup`; also gives the command. Nothing of it stays."""
        with sink_module.Sink() as sink:
            command = ("holdfast", "setup", "--role", "smarthost", "--hostname", "relay.example.com",
                       "--postmaster", "ops@example.org", "--next-hop", f"127.0.0.1:{sink.port}", "--yes",
                       "--try-way-out", "--test-mail")
            try:
                said = must(self.tree.run(*command))
                expect("delivered in " in said, said + (TREE / "log").read_text())
                yield sink, command
            finally:
                if (TREE / "pid").exists():
                    end((TREE / "pid").read_text())
        for place in ("etc/holdfast", "var/lib/holdfast"):
            must(self.tree.run("find", f"/{place}", "-mindepth", "1", "-delete"))

    def setup_leads_to_a_relayed_message(self) -> str:
        """With nothing but the package, as its user would, and again."""
        begin = time.monotonic()
        with self.set_up() as (sink, command):
            took = time.monotonic() - begin
            expect(any(record.recipients == ("ops@example.org",) for record in sink.records()), "the test mail")
            relay(sink, "after setup")
            for role in ("smarthost", "backup-mx", "bulk"):
                example = f"/usr/share/doc/holdfast/examples/policy-{role}.textproto"
                must(self.tree.run("holdfast", "policy", "check", example))
            rights = must(self.tree.run("stat", "-c", "%U:%G %a", "/etc/holdfast/secrets.key")).strip()
            expect_equal(rights, "root:holdfast 640", "rights of the key")
            rights = must(self.tree.run("stat", "-c", "%U %a", "/etc/holdfast/node.services")).strip()
            expect_equal(rights, "holdfast 644", "rights of the copy of the ports")
            # One more option: all that was said before still counts.
            more = must(self.tree.run("holdfast", "setup", "--trust", "192.0.2.10/24", "--yes"))
            expect(more.endswith("stored for its next start; restart holdfastd\n"), more)
            policy = must(self.tree.run("holdfast", "policy", "show"))
            expect(f":{sink.port}" in policy and '"192.0.2.0/24"' in policy, policy)
            node_file = TREE / "etc/holdfast/node.textproto"
            node_file.write_text("# Mine.\n" + node_file.read_text())
            report = json.loads(must(self.tree.run(*command, "--output", "json")))
            steps = {step["what"]: step["ok"] for step in report["steps"]}
            expect(node_file.read_text().startswith("# Mine.") and not report["changed"], str(report))
            expect(any("delivered in " in what and ok for what, ok in steps.items()), str(report))
        return f"{took:.1f} s from the package to the first delivered mail"

    def start_command(self) -> list[str]:
        """As the unit has it."""
        unit = (TREE / "lib/systemd/system/holdfastd.service").read_text()
        # The unit's filter of system calls doesn't let the program say so itself.
        expect("\nCPUSchedulingPolicy=batch\n" in unit, "the unit's scheduling")
        found = re.search(r"^ExecStart=(.*)$", unit, re.M)
        assert found
        return self.tree.command(*found[1].split())

    def newer(self) -> pathlib.Path:
        parts = self.folder / "newer"
        must(subprocess.run(["dpkg-deb", "-R", self.package, parts], capture_output=True, text=True, check=False))
        control = parts / "DEBIAN/control"
        control.write_text(re.sub(r"^Version: .*$", "Version: 99", control.read_text(), flags=re.M))
        must(subprocess.run(["dpkg-deb", "--build", parts, self.folder / "newer.deb"], capture_output=True, text=True,
                            check=False))
        return self.folder / "newer.deb"

    def it_relays_and_an_upgrade_leaves_it_alone(self) -> None:
        with sink_module.Sink() as sink:
            etc = TREE / "etc/holdfast"
            write_settings(etc, sink.port, "/var/lib/holdfast", "/etc/holdfast/policy.textproto")
            with open(etc / "node.textproto", "a") as file:
                file.write('user: "holdfast"\n')
            with running(self.start_command(), self.folder / "log", self.folder) as process:
                relay(sink, "before")
                # Without an option or a variable: it knows where an installed node has its socket.
                expect("accepts mail" in must(self.tree.run("holdfast", "status")), "holdfast status")
                self.dpkg_install(self.newer())
                expect(process.poll() is None, "the node goes on")
                said = must(self.tree.run("holdfast", "cluster", "status"))
                expect("another version is installed there" in said, said)
                relay(sink, "after")
                self.nightly_backup()
                status = json.loads(must(self.tree.run("holdfast", "status", "--output", "json")))
                expect_equal(status["traffic"]["messages_accepted"], "2", "messages since its start")

    def mail_of_its_machine_comes_by_sendmail(self) -> None:
        """The second package, beside the first."""
        must(self.tree.run("find", "/var/lib/holdfast", "-mindepth", "1", "-delete"))  # And its policy.
        with sink_module.Sink() as sink:
            write_settings(TREE / "etc/holdfast", sink.port, "/var/lib/holdfast", "/etc/holdfast/policy.textproto")
            with running(self.start_command(), self.folder / "log", self.folder):
                sendmail_package.install(self.tree, self.sendmail)
                with sendmail_package.keeper(self.tree):
                    must(self.tree.run("sh", "-c", "echo Hello. | sendmail you@example.org"))
                    wait_until(lambda: any(b"Hello." in record.content for record in sink.records()), SECONDS,
                               "a message by sendmail")
                    wait_until(lambda: "Mail queue is empty" in must(self.tree.run("mailq")), SECONDS, "mailq")

    def another_mail_server_takes_sendmails_place(self) -> None:
        sendmail_package.replace(self.tree)

    def nightly_backup(self) -> None:
        """As systemd would start it."""
        units = TREE / "lib/systemd/system"
        expect("Wants=holdfast-backup.timer\n" in (units / "holdfastd.service").read_text(), "the node's unit wants it")
        expect((units / "holdfast-backup.timer").exists(), "the timer")
        unit = dict(line.split("=", 1) for line in (units / "holdfast-backup.service").read_text().splitlines()
                    if re.match("[A-Z]", line))
        must(self.tree.run("setpriv", f"--reuid={unit['User']}", f"--regid={unit['Group']}", "--clear-groups", "env",
                           "-C", unit["WorkingDirectory"], *unit["Environment"].split(), "sh", "-c",
                           f"umask {unit['UMask']}; exec {unit['ExecStart']}"))
        [backup] = (TREE / "var/lib/holdfast/backups").iterdir()
        expect("policy versions" in must(self.tree.run("holdfast", "backup", "show", f"/{backup.relative_to(TREE)}")),
               "what is in it")

    def needrestart_leaves_it_alone(self) -> None:
        """As needrestart reads its settings: each file is Perl that changes %nrconf."""
        rule = ('my %nrconf; local $/; open(my $file, "<", "/etc/needrestart/conf.d/holdfast.conf") or die; '
                'eval <$file>; die $@ if $@; '
                'print grep { "holdfastd.service" =~ /$_/ && !$nrconf{override_rc}{$_} } keys %{$nrconf{override_rc}}')
        expect("holdfastd" in must(self.tree.run("perl", "-e", rule)), "a rule for our service")

    def purge_keeps_the_queue(self) -> None:
        mount_record = TREE / "var/lib/holdfast-mount"
        mount_record.mkdir()  # As systemd does.
        (mount_record / "own-file-system").touch()
        run = self.tree.run("dpkg", "--purge", "holdfast")
        expect(not mount_record.exists(), "the mount record is gone")
        expect("may contain queued mail" in must(run) + run.stderr, f"it says so: {run.stderr}")
        expect((TREE / "var/lib/holdfast/store").exists(), "the store")
        expect(not (TREE / "usr/sbin/holdfastd").exists(), "the program is gone")
        expect("stop holdfastd.service" in (TREE / "asked").read_text(), "the node was stopped")


def ops_dev_install_makes_one_too(folder: pathlib.Path) -> None:
    place, flat = folder / "place", folder / "flat"
    flat.mkdir()
    installer = [sys.executable, harness.ROOT / "ops/package/install.py", "--programs", ".", "--prefix", place]
    said = subprocess.run(installer, capture_output=True, text=True, check=False, cwd=flat).stderr
    expect("correct HOLDFAST_BIN" in said and "Traceback" not in said, said)
    for program in install.PROGRAMS.values():
        (flat / os.path.basename(program)).symlink_to(PROGRAMS.absolute() / program)
    must(subprocess.run(installer, capture_output=True, text=True, check=False, cwd=flat))
    listed = (place / "share/holdfast/debian-packages.txt").read_text().split()
    expect({"dns-root-data", "libjemalloc2", "libcsv3", "zlib1g"} <= set(listed), f"the needed packages: {listed}")
    with sink_module.Sink() as sink:
        command = [str(place / "bin/holdfast"), "setup", "--role", "smarthost", "--hostname", "relay.example.com",
                   "--postmaster", "ops@example.org", "--next-hop", f"127.0.0.1:{sink.port}", "--yes",
                   "--directory", str(folder / "etc"), "--data", str(folder / "data")]
        said = must(subprocess.run(command, capture_output=True, text=True, check=False, cwd=folder))
        start = re.search(r"Start it with: (.*)", said)
        expect(start and start[1].startswith(f"{place}/sbin/holdfastd "), said)
        assert start
        with open(folder / "etc/node.textproto", "a") as file:
            file.write("storage { disk_reserve_bytes: 16777216 }\n")
        with running(start[1].split(), folder / "log", folder):
            relay(sink, "from a prefix")
            said = must(subprocess.run([*command, "--test-mail"], capture_output=True, text=True, check=False,
                                       cwd=folder))
            expect("delivered in " in said, said)
    unit = (place / "lib/systemd/system/holdfastd.service").read_text()
    expect(f"ExecStart={place}/sbin/holdfastd " in unit, "the unit starts it")
    page = (place / "share/man/man8/holdfastd.8").read_text()
    expect(manual.escape(install.version_of(PROGRAMS)) in page, f"the manual page of that version: {page[:200]}")


def archive_is_complete(installed: Installed) -> None:
    """clean_systems.py tests it on other systems."""
    place = installed.folder / "moved elsewhere"
    place.mkdir()
    subprocess.run(["tar", "-C", place, "--strip-components=1", "-xf", installed.archive], check=True)
    loaded = libraries.needed_by(place / path for path in (*install.PROGRAMS, *install.SENDMAIL))
    expect_equal({path.resolve() for path in loaded}, set(place.glob("lib/holdfast/*.so*")), "the loaded libraries")
    for path in install.PROGRAMS:
        must(subprocess.run([place / path, "--help"], capture_output=True, text=True, check=False))
    licences = place / relocatable.LICENCES
    expect(" jemalloc=" in (licences / "VERSIONS").read_text() and (licences / "libjemalloc2").exists(), "a licence")
    said = must(subprocess.run([place / "bin/holdfast-demo", "--messages=40", "--recipients=50"], capture_output=True,
                               text=True, check=False, cwd="/", env={"PATH": "/usr/bin"}))
    expect(re.search(r"\nkill -9 of node 2.*\n.* moved again [\d.]+ s later.*\naccepted 40, .* lost 0\n$", said), said)


def a_program_at_a_fixed_address_is_refused(folder: pathlib.Path) -> None:
    program = folder / "fixed"
    subprocess.run(["cc", "-xc", "-no-pie", "-o", program, "-"], input=b"int main(void) { return 0; }", check=True)
    try:
        install.put_program(folder / "packed", program)
    except OSError as error:
        cases.expect("not position-independent" in str(error), str(error))
    else:
        raise cases.CaseFailed("it was accepted")


def main() -> int:
    netns.require()
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    counter = cases.from_arguments(__doc__)
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as name:
        counter.run("a program that is not position-independent is refused", a_program_at_a_fixed_address_is_refused,
                    pathlib.Path(name))
        counter.run("ops/dev install, and a relay beside the clone", ops_dev_install_makes_one_too, pathlib.Path(name),
                    tier=Tier.ALL)
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as name:
        try:
            installed = Installed(pathlib.Path(name))
        except (cases.CaseFailed, OSError, subprocess.CalledProcessError) as error:
            counter.fail("the package is built", str(error))
            return counter.finish()
        counter.run("the archive loads its own libraries, and runs the demo", archive_is_complete, installed)
        counter.run("all files have checksums, and the time of the sources", installed.checksums_and_times,
                    tier=Tier.ALL)
        counter.run("Debian package: lintian finds nothing", installed.lintian_finds_nothing, tier=Tier.ALL)
        with counter.story():
            for case in (installed.dpkg_installs_it, installed.setup_leads_to_a_relayed_message,
                         installed.it_relays_and_an_upgrade_leaves_it_alone, installed.needrestart_leaves_it_alone,
                         installed.mail_of_its_machine_comes_by_sendmail,
                         installed.another_mail_server_takes_sendmails_place, installed.purge_keeps_the_queue):
                counter.run("Debian package: " + case.__name__.replace("_", " "), case)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
