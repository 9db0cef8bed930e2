"""Postfix, as the next hop, sees TLS sessions resumed, and still gets mail after it has lost its ticket key.

  ops/dev run tests/e2e/interop/tls_resumption.py [--only NAME]
"""

import functools
import pathlib
import smtplib
import sys
import tempfile

import cases
import certs
import harness
import postfix
import sink as sink_module

ONE_MESSAGE_EACH = 'next_hops { host: "127.0.0.1" messages_per_connection_max: 1 }'


def sessions_are_resumed(version):
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as folder, sink_module.Sink() as sink:
        certificate, key = certs.self_signed(pathlib.Path(folder))
        settings = (f"smtpd_tls_chain_files = {key} {certificate}\nsmtpd_tls_security_level = encrypt\n"
                    f"smtpd_tls_mandatory_protocols = <={version}\nsmtpd_tls_loglevel = 2\n")
        with postfix.Postfix(sink.port, settings) as server, harness.Node(harness.NodeOptions(
                routes={"*": f"[127.0.0.1]:{server.port}"}, policy_extra=ONE_MESSAGE_EACH)) as node:
            node.start()
            for number, resumed in enumerate((0, 1, 2, 2, 3), 1):
                if number == 4:
                    server.restart_with("myhostname", "restarted.test")
                with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test") as client:
                    client.sendmail("a@back.test", "user@one.test", f"Subject: {number}\r\n\r\ntext\r\n")
                cases.wait_until(lambda: server.log_text().count(": removed") == number, 60, node.log_tail)
                cases.expect_equal(server.log_text().count("Reusing old session"), resumed, f"after message {number}")
            cases.expect_equal(server.log_text().count(f"{version} with cipher"), 5, "connections")
            cases.expect("event=deferred" not in node.log_text(), node.log_tail())


if __name__ == "__main__":
    sys.exit(cases.main(__doc__, [(version, functools.partial(sessions_are_resumed, version))
                                  for version in ("TLSv1.2", "TLSv1.3")]))
