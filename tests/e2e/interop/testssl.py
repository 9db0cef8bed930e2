"""testssl.sh looks at both kinds of port of a node: by STARTTLS, and with TLS from the first byte. What it calls more
than "low" is a fault, but for the test certificate, which nobody issued. Some minutes: `ops/dev soak` runs it.

  ops/dev run tests/e2e/interop/testssl.py
"""

import json
import pathlib
import sys
import tempfile

import cases
import certs
import harness
import tools
from cases import expect

GRAVE = ("MEDIUM", "HIGH", "CRITICAL", "FATAL")  # WARN is about testssl.sh itself: a look that failed.
OF_THE_CERTIFICATE = ("cert", "intermediate_cert", "chain_of_trust", "OCSP", "DNS_CAArecord")


def look(directory: str, port: int, *arguments: str) -> str:
    found = pathlib.Path(directory) / f"{port}.json"
    tools.run_client(["testssl", "--quiet", "--color", "0", "--warnings", "off", "--nodns", "none",
                      "--ip", "127.0.0.1", "--jsonfile", str(found), *arguments, f"localhost:{port}"],
                     codes=range(256), seconds=1800)
    findings = json.loads(found.read_text())
    grave = [f"{one['severity']} {one['id']}: {one['finding']}" for one in findings
             if one["severity"] in GRAVE and not one["id"].startswith(OF_THE_CERTIFICATE)]
    expect(len(findings) > 50, f"hardly anything was looked at: {findings}")
    expect(not grave, "\n".join(grave))
    low = [one["id"] for one in findings if one["severity"] == "LOW"]
    return f"{len(findings)} findings; low: {', '.join(low) or 'none'}"


def main() -> int:
    counter = cases.from_arguments(__doc__)
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as directory:
        certificate, key = certs.self_signed(directory)
        implicit = harness.free_port()
        lines = f'tls {{ certificate_file: "{certificate}" key_file: "{key}" }}\n' \
                f'listeners {{ address: "127.0.0.1:{implicit}" tls: IMPLICIT }}\n'
        with harness.Node(harness.NodeOptions(node_extra=lines)) as node:
            node.start()
            counter.run("testssl.sh, TLS from the first byte", look, directory, implicit)
            counter.run("testssl.sh, STARTTLS", look, directory, node.smtp_port, "--starttls", "smtp")
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
