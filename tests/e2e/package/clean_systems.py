"""The relocatable archive relays mail on Debian 12 and 13 with only their essential packages, and on that Debian 12
with glibc 2.34. With python3, or with Python 3.9, it also runs the demo there, without root.

It needs root, and downloads both systems from this machine's apt sources, so only `ops/dev soak archive` runs it.
"""

import contextlib
import os
import pathlib
import re
import shutil
import signal
import smtplib
import subprocess
import sys
import tempfile
import time

import base_system
import cases
import certs
import clean_tree
import glibc_2_34
import harness
import install
import netns
import old_glibc
import relocatable
import sink as sink_module
import target
from cases import expect, expect_equal, is_listening, wait_until
from clean_tree import ROOT
from installed_relay import PROGRAMS, SECONDS, SYSTEMCTL, end, must, relay, running, write_settings

OLD_GLIBC = "glibc 2.34"
LIBC = "/usr/lib/x86_64-linux-gnu/libc.so.6"  # As a program, it prints its version.
# Name -> the suite, and the version of glibc.
SYSTEMS = {"Debian 12": ("bookworm", "2.36"), "Debian 13": ("trixie", "2.41"), OLD_GLIBC: ("bookworm", "2.34")}
CA_FILES = (("Debian 12", "/usr/lib/ssl/cert.pem"), ("Debian 13", "/etc/ssl/certs/ca-certificates.crt"),
            (OLD_GLIBC, "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem"), (OLD_GLIBC, "/etc/ssl/ca-bundle.pem"))
NOBODY = 65534
AS_USER = ("setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", "--no-new-privs")
# The privileges that the unit gives.
AS_SERVICE = (*AS_USER, "--inh-caps=+net_bind_service", "--ambient-caps=+net_bind_service")
# Of "secret", by chpasswd.
YESCRYPT = "$y$j9T$zVlNYVylbNkXTQOZlh9kg1$vbBxiRtutLnDAv1Sntl8avKqybpOfNEdRQFpkX5IPS1"
SOCKET = "run/holdfast-sendmail/socket"


@contextlib.contextmanager
def system(name, packages):
    suite, glibc = SYSTEMS[name]
    subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", ROOT], check=True)
    try:
        subprocess.run(["tar", "-C", ROOT, "-xf", base_system.cached(suite, [] if name == OLD_GLIBC else packages)],
                       check=True)
        if name == OLD_GLIBC:
            glibc_2_34.put_into(ROOT)
        subprocess.run(["mount", "--rbind", "/proc", ROOT / "proc"], check=True)
        for place in ("etc/holdfast", "var/lib/holdfast", "run/holdfast-sendmail"):
            (ROOT / place).mkdir(exist_ok=True)
        os.chown(ROOT / "var/lib/holdfast", NOBODY, NOBODY)
        tree = clean_tree.CleanTree()
        expect(f"version {glibc}." in must(tree.run(LIBC)), "the system has another glibc")
        yield tree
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


def it_restarts(tree, sink):
    install.put(ROOT / "usr/bin/systemctl", SYSTEMCTL.encode(), 0o755)
    must(tree.run("install", "-D", "-t", "/lib/systemd/system",
                  f"{relocatable.PREFIX}/lib/systemd/system/holdfastd.service"))
    must(tree.run("systemctl", "enable", "--now", "holdfastd"))
    try:
        before = (ROOT / "pid").read_text()
        must(tree.run(f"{relocatable.PREFIX}/bin/holdfast", "node", "restart"))
        expect((ROOT / "pid").read_text() != before, "the node was not restarted")
        relay(sink, "after a restart")
    finally:
        end((ROOT / "pid").read_text())


def it_relays(name, ca_file, archive):
    folder = archive.parent
    certificate, key = certs.self_signed(folder)
    options = sink_module.SinkOptions(tls=certs.server_context(certificate, key))
    with system(name, []) as tree, sink_module.Sink(options) as sink:
        prefix = unpack(tree, archive)
        write_settings(ROOT / "etc/holdfast", sink.port, "/var/lib/holdfast", "/etc/holdfast/policy.textproto")
        # The bundled OpenSSL must use the host's CA certificates.
        install.put(ROOT / ca_file[1:], pathlib.Path(certificate).read_bytes())
        policy = ROOT / "etc/holdfast/policy.textproto"
        policy.write_text(policy.read_text().replace("next_hop:", "tls: TLS_VERIFY next_hop:"))
        start = tree.command(*AS_SERVICE, f"{prefix}/sbin/holdfastd", "--config", "/etc/holdfast/node.textproto")
        with running(start, folder / "log", folder) as node:
            relay(sink, f"from {name}")
            expect(sink.records()[0].tls, "the message was sent without TLS")
            expect("accepts mail" in must(tree.run(f"{prefix}/bin/holdfast", "status")), "holdfast status")
            said = tree.run(f"{prefix}/bin/holdfast", "doctor").stdout
            expect(f"CA certificates are in {ca_file}" in said, said)
            # A node whose disk is full restarts by this path.
            must(tree.run(f"/proc/{node.pid}/exe", "--version"))
            maps = pathlib.Path(f"/proc/{node.pid}/maps").read_text()
            glibc = must(tree.run("dpkg-query", "--listfiles", "libc6"))
            foreign = {file for file in re.findall(r"/usr/lib\S*(/\S+\.so\S*)", maps) if file not in glibc}
            expect(not foreign, f"the node has loaded the host's {foreign}")
            sendmail_works(tree, prefix, sink)
            # The library of the command line reports this by an exception.
            expect_equal(tree.run(f"{prefix}/bin/holdfast", "status", "--unknown").returncode, 2, "a usage error")
        it_restarts(tree, sink)
        return f"the archive has {archive.stat().st_size / 1e6:.0f} MB"


def an_imported_password_logs_in(archive):
    """With the bundled libcrypt, which needs a function of glibc 2.36. The file in UTF-16 needs the system's iconv."""
    folder = archive.parent
    with system(OLD_GLIBC, []) as tree:
        prefix, etc = unpack(tree, archive), ROOT / "etc/holdfast"
        write_settings(etc, 9, "/var/lib/holdfast", "/etc/holdfast/policy.textproto")
        must(tree.run(f"{prefix}/bin/holdfast", "secret", "key", "create", "--file", "/etc/holdfast/secrets.key"))
        with open(etc / "node.textproto", "a") as settings:
            settings.write('listeners { address: "127.0.0.1:587" roles: SUBMISSION plaintext_auth_from: "127.0.0.1" }\n'
                           'secrets_key_file: "/etc/holdfast/secrets.key"\n')
        (etc / "users").write_text(f"anna@shop.example:{YESCRYPT}\n", "utf-16")
        start = tree.command(f"{prefix}/sbin/holdfastd", "--config", "/etc/holdfast/node.textproto")
        with running(start, folder / "log", folder) as node, smtplib.SMTP(timeout=SECONDS) as client:
            must(tree.run(f"{prefix}/bin/holdfast", "user", "import", "/etc/holdfast/users"))
            client.connect("127.0.0.1", 587)
            expect_equal(client.login("anna@shop.example", "secret")[0], 235, "the login")
            maps = pathlib.Path(f"/proc/{node.pid}/maps").read_text()
        for library, package in (("libcrypt.so", "libcrypt1"), ("libldap", "libldap-2.5-0")):
            expect(f"{prefix}/{relocatable.LIBRARIES}/{library}" in maps, f"the bundled {library} is not loaded")
            must(tree.run("test", "-s", f"{prefix}/{relocatable.LICENCES}/{package}"))


def it_runs_the_demo(name, archive):
    with system(name, ["python3"]) as tree:
        begin = time.monotonic()
        said = must(tree.run(*AS_USER, f"{unpack(tree, archive)}/bin/holdfast-demo"))
        seconds = time.monotonic() - begin
        expect(said.endswith(", lost 0\n") and seconds < 60, f"after {seconds:.0f} s: {said}")
        version = must(tree.run("python3", "--version")).strip()
        return f"{version}, {seconds:.0f} s with unpacking; {said.splitlines()[-1]}"


def it_keeps_the_demo_running(archive):
    with system(OLD_GLIBC, []) as tree, tempfile.TemporaryFile("w+") as output:
        (ROOT / "usr/bin/openssl").symlink_to("/opt/python/bin/openssl")
        command = tree.command("OPENSSL_CONF=/opt/python/ssl/openssl.cnf", *AS_USER,
                               f"{unpack(tree, archive)}/bin/holdfast-demo", "--keep")
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=output, stderr=output) as demo:
            def said():
                return pathlib.Path(f"/proc/self/fd/{output.fileno()}").read_text()
            try:
                wait_until(lambda: "/#/login/" in said() or demo.poll() is not None, 300, said)
            finally:
                demo.send_signal(signal.SIGINT)
            expect_equal(demo.wait(), 0, said())


def dane_works(archive):
    """All its cases, with this machine's DNS servers and Postfix."""
    programs = archive.parent / "programs"
    programs.mkdir()
    subprocess.run(["tar", "-C", programs, "--strip-components=1", "-xf", archive], check=True)
    for installed, built in install.PROGRAMS.items():
        glibc_2_34.wrap(programs / installed, programs / built)
    glibc_2_34.wrap(LIBC, programs / "libc")
    expect(b"version 2.34." in subprocess.check_output([programs / "libc"]), "the programs get another glibc")
    subprocess.run([sys.executable, harness.ROOT / "tests/e2e/interop/dane.py"], check=True,
                   env={**os.environ, "HOLDFAST_BIN": str(programs)})


def a_newer_glibc_is_refused(folder):
    source = "#include <stdlib.h>\nint pick(void) { return arc4random_uniform(6); }"
    subprocess.run(["cc", "-shared", "-xc", "-", "-o", folder / "libnew.so"], input=source, text=True, check=True)
    old_glibc.adapt(folder, target.NATIVE)
    try:
        old_glibc.check(sorted(folder.glob("*.so")))
    except ValueError as error:
        expect_equal(str(error).splitlines()[1:-1], ["  libnew.so: GLIBC_2.36 arc4random_uniform"], "the files")
    else:
        expect(False, "it was accepted")


def main():
    counter = cases.from_arguments(__doc__)
    if os.geteuid() != 0:
        counter.skip("the archive on clean systems", "it needs root")
        return counter.finish()
    if not shutil.which("micromamba"):
        counter.fail(OLD_GLIBC, "install micromamba, which gets it from conda-forge")
        return counter.finish()
    if not netns.inside():
        glibc_2_34.fetch()
        for suite, _ in SYSTEMS.values():
            base_system.cached(suite, [])
            base_system.cached(suite, ["python3"])
    netns.require()
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with tempfile.TemporaryDirectory(prefix="holdfast-") as folder:
        counter.run("packaging refuses a file that needs a newer glibc", a_newer_glibc_is_refused, pathlib.Path(folder))
        archive = relocatable.build(PROGRAMS, pathlib.Path(folder))
        for name, ca_file in CA_FILES:
            counter.run(f"the archive relays mail on {name}, with {ca_file}", it_relays, name, ca_file, archive)
        counter.run(f"an imported password logs in on {OLD_GLIBC}", an_imported_password_logs_in, archive)
        for name in SYSTEMS:
            counter.run(f"the archive runs the demo on {name}", it_runs_the_demo, name, archive)
        counter.run(f"the archive runs demo --keep on {OLD_GLIBC}", it_keeps_the_demo_running, archive)
        counter.run(f"DANE works on {OLD_GLIBC}", dane_works, archive)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
