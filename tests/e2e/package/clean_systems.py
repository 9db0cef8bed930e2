"""The relocatable archive relays mail on Debian 12 and 13 with only their essential packages. With python3, it
also runs the demo there, without root.

It needs root, and downloads both systems from this machine's apt sources, so only `ops/dev soak archive` runs it.
"""

import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time

import base_system
import cases
import certs
import clean_tree
import netns
import relocatable
import sink as sink_module
from cases import expect, is_listening, wait_until
from clean_tree import ROOT
from installed_relay import PROGRAMS, SECONDS, must, relay, running, write_settings

SUITES = {"bookworm": "12", "trixie": "13"}
NOBODY = 65534
AS_USER = ("setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", "--no-new-privs")
# The privileges that the unit gives.
AS_SERVICE = (*AS_USER, "--inh-caps=+net_bind_service", "--ambient-caps=+net_bind_service")
SOCKET = "run/holdfast-sendmail/socket"


@contextlib.contextmanager
def system(suite, packages):
    subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", ROOT], check=True)
    try:
        subprocess.run(["tar", "-C", ROOT, "-xf", base_system.cached(suite, packages)], check=True)
        subprocess.run(["mount", "--rbind", "/proc", ROOT / "proc"], check=True)
        for place in ("etc/holdfast", "var/lib/holdfast", "run/holdfast-sendmail", "usr/lib/ssl"):
            (ROOT / place).mkdir(exist_ok=True)
        os.chown(ROOT / "var/lib/holdfast", NOBODY, NOBODY)
        yield clean_tree.CleanTree()
    finally:
        subprocess.run(["umount", "--lazy", ROOT], check=True)


def unpack(tree, archive):
    shutil.copy(archive, ROOT / "root")
    must(tree.run("tar", "-C", "/srv", "-xf", f"/root/{archive.name}"))
    [prefix] = (f"/srv/{path.name}" for path in (ROOT / "srv").iterdir())
    return prefix


def sendmail_works(tree, prefix, sink):
    """With the link that the guide adds, and for a set-group-ID caller."""
    must(tree.run("ln", "-s", prefix, str(relocatable.PREFIX)))
    must(tree.run("cp", f"{prefix}/share/doc/holdfast/examples/sendmail.conf", "/etc/holdfast"))
    unit = must(tree.run("cat", f"{prefix}/lib/systemd/system/holdfast-sendmail.service"))
    start = re.search(r"^ExecStart=(.*)$", unit, re.M)[1]
    with subprocess.Popen(tree.command("STATE_DIRECTORY=/tmp", "CREDENTIALS_DIRECTORY=/etc/holdfast", "sh", "-c",
                                       f"exec {start} --socket /{SOCKET}"), stdin=subprocess.DEVNULL,
                          stderr=subprocess.DEVNULL) as spooler:
        try:
            wait_until(lambda: is_listening(ROOT / SOCKET), SECONDS, "the spooler's socket")
            must(tree.run("sh", "-c", "echo By sendmail. | setpriv --egid=mail --keep-groups "
                          f"{relocatable.PREFIX}/sbin/sendmail you@example.org"))
            wait_until(lambda: any(b"By sendmail." in each.content for each in sink.records()), SECONDS, "its mail")
        finally:
            spooler.terminate()


def it_relays(suite, archive):
    folder = archive.parent
    certificate, key = certs.self_signed(folder)
    options = sink_module.SinkOptions(tls=certs.server_context(certificate, key))
    with system(suite, []) as tree, sink_module.Sink(options) as sink:
        release = (ROOT / "etc/debian_version").read_text().strip()
        expect(release.startswith(SUITES[suite]), f"this is Debian {release}")
        prefix = unpack(tree, archive)
        write_settings(ROOT / "etc/holdfast", sink.port, "/var/lib/holdfast", "/etc/holdfast/policy.textproto")
        # The bundled OpenSSL must use the host's CA certificates.
        shutil.copy(certificate, ROOT / "usr/lib/ssl/cert.pem")
        policy = ROOT / "etc/holdfast/policy.textproto"
        policy.write_text(policy.read_text().replace("next_hop:", "tls: TLS_VERIFY next_hop:"))
        start = tree.command(*AS_SERVICE, f"{prefix}/sbin/holdfastd", "--config", "/etc/holdfast/node.textproto")
        with running(start, folder / "log", folder) as node:
            relay(sink, f"from {suite}")
            expect(sink.records()[0].tls, "the message was sent without TLS")
            expect("accepts mail" in must(tree.run(f"{prefix}/bin/holdfast", "status")), "holdfast status")
            # A node whose disk is full restarts by this path.
            must(tree.run(f"/proc/{node.pid}/exe", "--version"))
            maps = pathlib.Path(f"/proc/{node.pid}/maps").read_text()
            glibc = must(tree.run("dpkg-query", "--listfiles", "libc6"))
            foreign = {name for name in re.findall(r"/usr/lib\S*(/\S+\.so\S*)", maps) if name not in glibc}
            expect(not foreign, f"the node has loaded the host's {foreign}")
            sendmail_works(tree, prefix, sink)
        return f"Debian {release}; the archive has {archive.stat().st_size / 1e6:.0f} MB"


def it_runs_the_demo(suite, archive):
    with system(suite, ["python3"]) as tree:
        begin = time.monotonic()
        said = must(tree.run(*AS_USER, f"{unpack(tree, archive)}/bin/holdfast-demo"))
        seconds = time.monotonic() - begin
        expect(said.endswith(", lost 0\n") and seconds < 60, f"after {seconds:.0f} s: {said}")
        return f"{seconds:.0f} s with unpacking; {said.splitlines()[-1]}"


def main():
    counter = cases.from_arguments(__doc__)
    if os.geteuid() != 0:
        counter.skip("the archive on clean systems", "it needs root")
        return counter.finish()
    if not netns.inside():
        for suite in SUITES:
            base_system.cached(suite, [])
            base_system.cached(suite, ["python3"])
    netns.require()
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with tempfile.TemporaryDirectory(prefix="holdfast-") as folder:
        archive = relocatable.build(PROGRAMS, pathlib.Path(folder))
        for suite, number in SUITES.items():
            counter.run(f"the archive relays mail on Debian {number}", it_relays, suite, archive)
            counter.run(f"the archive runs the demo on Debian {number}", it_runs_the_demo, suite, archive)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
