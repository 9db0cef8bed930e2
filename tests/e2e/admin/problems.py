"""What the cluster says about itself and about its clients is true."""

import contextlib
import smtplib
import socket
import ssl
import subprocess
import sys
import tempfile

import cases
import certs
import cluster as cluster_module
import harness
import scripted_smtp
from cases import expect, expect_equal, wait_until
from statements import SECONDS, of_kind, paste, wait_for, wait_gone


def wait_says(node, command, text):
    def said():
        return " ".join(node.cli(*command.split(), check=False).stdout.split())
    wait_until(lambda: text in said(), SECONDS, lambda: f"`{text}` in {said()}", 0.3)


def send(node):
    with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", SECONDS) as client:
        client.sendmail("ann@shop.test", ["bob@far.test"], b"Subject: hello\r\n\r\nHello\r\n")


def drained_nodes_do_not_count_towards_fault_tolerance():
    with scripted_smtp.Host() as host, cluster_module.Cluster(3, harness.NodeOptions(routes={"*": host.hop})) as nodes:
        nodes.start()
        first, second, third = nodes.nodes
        third.cli("node", "drain")
        wait_says(second, "overview", "2 of 3 nodes accept mail. The cluster tolerates 1 failure.")
        expect("falls from 1 to 0" in second.cli("node", "drain").stderr, "no warning")
        wait_says(first, "overview", "Another failure could stop mail: too few nodes accept mail.")
        wait_says(first, "cluster status", "tolerates no further failure: too few nodes accept mail")
        names = ("nodes_may_fail", "failures_tolerated", "redundancy_lost")
        wait_until(lambda: [first.metric(f"holdfast_{name}") for name in names] == [1, 0, 1], SECONDS, "the metrics")
        drained = wait_for(first, "node_drained")
        expect_equal((drained["subject"], drained["mood"]), ("node 2", "TROUBLE"), "the first concern")
        for command in (("node", "drain"), ("cluster", "remove", "--node", "1", "--yes")):
            refused = first.cli(*command, check=False)
            expect(refused.returncode != 0 and "mail would stop" in refused.stderr, refused.stderr)
        forced = first.cli("node", "drain", "--force", "--deadline", "1", check=False)
        expect("warning: mail has stopped" in forced.stderr, forced.stderr)
        for node in (first, second):
            paste(node, drained)
        wait_says(first, "overview", "2 of 3 nodes accept mail. The cluster tolerates 1 failure.")
        first.kill()
        wait_until(lambda: sum(group.get("leading", False) for group in second.cli_json("status")["groups"]) == 13,
                   SECONDS, "node 2 leads all groups", 0.3)
        send(second)
        wait_until(lambda: host.taken, SECONDS, "the promise holds")


def other_nodes_name_the_crashes_of_a_node():
    with cluster_module.Cluster(3, harness.NodeOptions()) as nodes:
        nodes.start()
        first, second, _ = nodes.nodes
        for _ in range(3):
            second.kill()
            second.start()
        crashes = wait_for(first, "crashes")
        expect(crashes["subject"] == "node 2" and "crashed 3 times" in crashes["text"], f"{crashes}")
        expect_equal(second.metric('holdfast_node_problems{kind="crashes"}'), 1, "the metric")
        second.kill()
        wait_for(first, "node_silent")
        expect(of_kind(first, "crashes"), "the crashes are forgotten while the node is down")
        second.start()
        wait_says(first, "doctor", "crashed 4 times")
        second.terminate()
        second.start()
        wait_gone(first, "crashes")


def the_overview_shows_a_change_that_was_answered():
    with harness.node_with_sink() as (node, _):
        for _ in range(3):
            node.cli("destination", "pause", "far.test", "--for", "1h", "--reason", "a test")
            expect(of_kind(node, "operator_pause"), "the pause is not shown")
            node.cli("destination", "resume", "far.test")
            expect_equal(of_kind(node, "operator_pause"), [], "pauses")


def a_failed_handshake_is_recorded_with_its_cause():
    with tempfile.TemporaryDirectory() as directory:
        certificate, key = certs.self_signed(directory)
        implicit = ("127.0.0.1", harness.free_port())
        with harness.node_with_sink(node_extra=f'tls {{ certificate_file: "{certificate}" key_file: "{key}" }}\n'
                                    f'listeners {{ address: "127.0.0.1:{implicit[1]}" tls: IMPLICIT }}\n') as (node, _):
            socket.create_connection(implicit).close()  # A health check.
            old = "-tls1 -cipher DEFAULT@SECLEVEL=0"
            for options in (old, old, old, "-verify_return_error", "-tls1_2 -cipher AES128-SHA"):
                subprocess.run(f"openssl s_client -starttls smtp -connect 127.0.0.1:{node.smtp_port} {options}".split(),
                               stdin=subprocess.DEVNULL, capture_output=True, check=False)
            with socket.create_connection(implicit) as plain:
                plain.sendall(b"EHLO printer.test\r\n")
            for end in (smtplib.SMTP.quit, smtplib.SMTP.close):
                client = smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", SECONDS)
                client.starttls(context=ssl.create_default_context(cafile=certificate))
                end(client)
            for cause in ("offers only TLS 1.0", "rejected the certificate, because", "no usable cipher", "plain text"):
                wait_says(node, "trace --client 127.0.0.1", cause)
            wait_until(lambda: node.metric("holdfast_inbound_tls_failures_total") == 7
                       and node.log_text().count("event=client_tls_failed") >= 5, SECONDS, node.log_tail)
            # The repeated failure is logged again only if a minute has ended in between.
            expect(node.log_text().count("event=client_tls_failed") <= 6, node.log_tail())


def a_client_that_gives_up_is_recorded():
    with harness.node_with_sink() as (node, _):
        steps = ["EHLO printer.test", "MAIL FROM:<a@shop.test>", "RCPT TO:<b@far.test>", "DATA"]
        send(node)
        for commands in ([], [steps[0], "QUIT"], [*steps[:3], "QUIT"], [steps[1], "QUIT"],
                         *(steps[:count] for count in (1, 2, 3, 4))):
            with contextlib.closing(smtplib.SMTP("127.0.0.1", node.smtp_port, timeout=SECONDS)) as client:
                for command in commands:
                    client.docmd(command)
        for cause in ("may need STARTTLS", "after MAIL", "after RCPT", "during the content", "Send EHLO or HELO"):
            wait_says(node, "trace --client 127.0.0.1", cause)
        expect_equal(node.metric("holdfast_inbound_abandoned_sessions_total"), 5, "sessions, without checks")
        with contextlib.suppress(OSError):
            smtplib.SMTP_SSL("127.0.0.1", node.smtp_port, timeout=SECONDS)
        wait_says(node, "trace --client 127.0.0.1", "expects implicit TLS")


if __name__ == "__main__":
    sys.exit(cases.main(__doc__, [(case.__name__.replace("_", " "), case) for case in (
        drained_nodes_do_not_count_towards_fault_tolerance, other_nodes_name_the_crashes_of_a_node,
        a_client_that_gives_up_is_recorded, the_overview_shows_a_change_that_was_answered,
        a_failed_handshake_is_recorded_with_its_cause)]))
