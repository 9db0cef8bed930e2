"""Each check of ops/lib/chaos/statements.py passes on a true statement, and fails on a planted false one."""

import contextlib
import smtplib
import sys
import unittest.mock

import cases
import cluster as cluster_module
import harness
import scripted_smtp
import statements
from cases import expect, wait_until
from statements import SECONDS

BRIEFLY = 3  # Seconds for what can never happen.


def expect_fails(check, *arguments):
    with contextlib.suppress(cases.CaseFailed):
        check(*arguments)
        raise AssertionError(f"{check.__name__} has passed")


def send(node, recipients=("bob@far.test",)):
    with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", SECONDS) as client:
        client.sendmail("ann@shop.test", recipients, b"Subject: hello\r\n\r\nHello\r\n")


def a_tolerance_that_counts_votes_and_a_silent_overview():
    with scripted_smtp.Host() as host, cluster_module.Cluster(3, harness.NodeOptions(routes={"*": host.hop})) as nodes:
        def relays(node):
            with contextlib.suppress(OSError):
                send(node)
            return host.taken

        nodes.start()
        first, second, third = nodes.nodes
        for node in (third, second):
            node.cli("node", "drain")
        wait_until(lambda: not statements.claims_tolerance(first, 0), SECONDS, "the true figure")
        wait_until(lambda: statements.claims_tolerance(first, 1, "holdfast_nodes_may_fail"), SECONDS, "the votes")
        expect_fails(statements.expect_promise_kept, nodes.nodes, first, relays, BRIEFLY)
        second.cli("node", "undrain")
        statements.expect_promise_kept(nodes.nodes, first, relays)

        statements.wait_for(second, "node_silent")
        statements.expect_named(second, 1, SECONDS)
        expect_fails(statements.expect_cleared, second, 1, 0)
        with unittest.mock.patch("statements.concerns", return_value=statements.of_kind(second, "node_drained")):
            expect_fails(statements.expect_named, second, 1, 0)
        first.start()
        statements.expect_cleared(second, 1, SECONDS)


def a_remedy_for_another_problem_and_a_dry_run_that_acts():
    with harness.node_with_sink() as (node, _):
        node.cli("destination", "pause", "far.test", "--for", "1h", "--reason", "a test")
        send(node)
        pause = statements.wait_for(node, "operator_pause")
        expect_fails(statements.expect_remedy_works, node, pause | {"command": "holdfast queue retry --all"}, "",
                     BRIEFLY)
        real = node.cli_json
        with unittest.mock.patch.object(node, "cli_json", lambda *words: real(*(w for w in words if w != "--dry-run"))):
            expect_fails(statements.expect_dry_run_predicts, node, "queue hold --all --reason x", ["messages_touched"])
        expect(node.queue()["held_messages"] == 1, "the planted dry run has not acted")
        statements.expect_dry_run_predicts(node, "queue release --all", ["messages_touched"])
        statements.expect_remedy_works(node, pause)


if __name__ == "__main__":
    sys.exit(cases.main(__doc__, [(case.__name__.replace("_", " "), case) for case in (
        a_tolerance_that_counts_votes_and_a_silent_overview, a_remedy_for_another_problem_and_a_dry_run_that_acts)]))
