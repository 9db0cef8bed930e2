"""clamav-milter on a Unix socket, with one local test signature and no other database. Part of `ops/dev soak`.

  ops/dev run tests/e2e/interop/milter_clamav.py
"""

import base64
import contextlib
import email
import pathlib
import socket
import subprocess
import sys
import tempfile

import cases
import dns_responder
import emails
import harness
import milter_kit
import unpacked
from cases import expect, expect_equal

PATTERN = b"Holdfast test pattern, which is harmless"
CLAMD = """Foreground yes
LocalSocket {0}/clamd.sock
DatabaseDirectory {0}/database
TemporaryDirectory {0}
"""
MILTER = """Foreground yes
MilterSocket {0}/milter.sock
ClamdSocket unix:{0}/clamd.sock
TemporaryDirectory {0}
OnInfected Reject
RejectMsg Infected with %v
AddHeader Replace
"""


@contextlib.contextmanager
def daemon(folder, program, configuration, socket_name):
    (folder / f"{program}.conf").write_text(configuration.format(folder))
    log = folder / f"{program}.log"
    with open(log, "wb") as output:
        process = subprocess.Popen(
            [unpacked.find("holdfast-unpacked/clamav") / "usr/sbin" / program, "-c", folder / f"{program}.conf"],
            stdin=subprocess.DEVNULL, stdout=output, stderr=output, env={"CVD_CERTS_DIR": str(folder / "database")})
    try:
        cases.wait_until(lambda: milter_kit.accepts_connections(socket.AF_UNIX, str(folder / socket_name)),
                         milter_kit.SECONDS, lambda: f"{program} listens: {log.read_text()}")
        yield
    finally:
        process.kill()
        process.wait()


def with_attachment(attachment):
    return milter_kit.message(
        fields="MIME-Version: 1.0\r\nContent-Type: application/octet-stream\r\nContent-Transfer-Encoding: base64\r\n",
        body=base64.encodebytes(attachment).replace(b"\n", b"\r\n"))


def clean_mail_passes(node, sink):
    identity, content = with_attachment(b"clean" * 100)
    milter_kit.queue_id_of(milter_kit.submit(node.smtp_port, content))
    got = email.message_from_bytes(emails.arrived(sink, identity)[0].content)
    expect_equal(got["X-Virus-Status"], "Clean", "X-Virus-Status")


def the_signature_is_refused(node, _sink):
    for padding in (0, 3 << 20):
        reply = milter_kit.submit(node.smtp_port, with_attachment(b"\xff" * padding + PATTERN)[1])
        expect(reply.startswith("550 5.7.1 Infected with Holdfast.Test"), f"the reply: {reply}")


def main():
    counter = cases.from_arguments(__doc__)
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp")))
        (folder / "database").mkdir()
        (folder / "database" / "test.ndb").write_text(f"Holdfast.Test:0:*:{PATTERN.hex()}\n")
        stack.enter_context(daemon(folder, "clamd", CLAMD, "clamd.sock"))
        stack.enter_context(daemon(folder, "clamav-milter", MILTER, "milter.sock"))
        dns = stack.enter_context(dns_responder.Responder({}))
        node, sink = stack.enter_context(harness.node_with_sink(
            node_extra=f'resolver {{ forwarders: "127.0.0.1:{dns.port}" }}\n',
            policy_extra=milter_kit.milter_line("clamav", f"unix:{folder}/milter.sock")))
        for case in (clean_mail_passes, the_signature_is_refused):
            counter.run(f"ClamAV: {case.__name__.replace('_', ' ')}", case, node, sink)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
