"""A node that takes over all groups at once accepts MAIL throughout, although none has a leader for a moment."""

import concurrent.futures
import pathlib
import smtplib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).absolute().parents[2] / "ops" / "lib"))

import cases  # noqa: E402
import cluster  # noqa: E402
import harness  # noqa: E402

HANDOVERS = 20


def two_nodes_drain_in_turn():
    with cluster.Cluster(3, harness.NodeOptions()) as nodes, concurrent.futures.ThreadPoolExecutor(1) as pool:
        nodes.start()
        nodes.wait_spread()
        leaving, staying, third = nodes.nodes
        third.cli("node", "drain")
        replies = []
        for _ in range(HANDOVERS):
            drain = pool.submit(leaving.cli, "node", "drain")
            while not drain.done():
                with smtplib.SMTP("127.0.0.1", staying.smtp_port, "client.test") as client:
                    client.ehlo()
                    replies.append(client.mail("sender@back.test"))
            drain.result()
            leaving.cli("node", "undrain")
            cases.wait_until(lambda: [one["state"] for one in nodes.status(staying)["nodes"]] ==
                             ["UP", "UP", "DRAINING"], 60, "both nodes accept mail", poll=0.2)
            leaving, staying = staying, leaving
        cases.expect_equal({code for code, _ in replies}, {250}, f"the replies {set(replies)}")
        return f"{len(replies)} replies"


if __name__ == "__main__":
    counter = cases.Cases()
    counter.run("two nodes drain in turn", two_nodes_drain_in_turn)
    sys.exit(counter.finish())
