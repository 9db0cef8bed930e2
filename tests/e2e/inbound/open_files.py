"""A node with a low limit on open files, and more idle SMTP clients than that limit.

  ops/dev run tests/e2e/inbound/open_files.py [--only NAME]
"""

import collections
import contextlib
import resource
import smtplib
import socket
import sys

import cases
import harness
import sink as sink_module

CLIENTS = 1100
SESSIONS_MAX = 1000  # The default.


def greetings_with(limits):
    """Codes of the greetings that the idle clients got. Mail is relayed while they are connected."""
    with sink_module.Sink() as sink, contextlib.ExitStack() as stack:
        options = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{sink.port}"}, enter=("prlimit", f"--nofile={limits}"))
        node = stack.enter_context(harness.Node(options))
        node.start()
        first = smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", 20)
        stack.callback(first.close)
        codes = collections.Counter()
        for number in range(CLIENTS):
            source = (f"127.0.0.{2 + number % 25}", 0)
            client = stack.enter_context(socket.create_connection(("127.0.0.1", node.smtp_port), 20, source))
            codes[client.recv(3).decode()] += 1
        first.sendmail("sender@back.test", ["user@one.test"], b"Subject: meanwhile\r\n\r\ntext\r\n")
        cases.wait_until(sink.records, 20, lambda: f"the message is delivered:\n{node.log_tail(5)}")
        cases.wait_until(lambda: node.http("/readyz")[0] == 503, 20, "/readyz is 503 while all sessions are in use")
        cases.wait_until(lambda: "sessions_max" in node.cli("overview", check=False).stdout, 20,
                         "overview names the cause")
        first.quit()
        cases.wait_until(lambda: node.http("/readyz")[0] == 200, 20, "/readyz is 200 with one free session")
        return codes, "event=sessions_limited" in node.log_text()


def the_soft_limit_is_raised():
    codes, warned = greetings_with("1024:4096")
    cases.expect_equal((codes["220"], warned), (SESSIONS_MAX - 1, False), "sessions, and a warning")


def a_low_hard_limit_lowers_the_number_of_sessions():
    codes, warned = greetings_with("1024:1024")
    cases.expect_equal((codes["220"], warned), (1024 // 4 - 1, True), "sessions, and a warning")
    cases.expect(codes["421"] > 0, f"greetings: {codes}")


if __name__ == "__main__":
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    sys.exit(cases.main(__doc__, [(case.__name__.replace("_", " "), case) for case in (
        the_soft_limit_is_raised, a_low_hard_limit_lowers_the_number_of_sessions)]))
