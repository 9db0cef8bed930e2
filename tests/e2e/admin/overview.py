"""The overview of a real cluster: every node reports the same delays, causes and failure tolerance.

  ops/dev run tests/e2e/admin/overview.py [--only NAME]
"""

import json
import pathlib
import re
import smtplib
import subprocess
import sys
import tempfile
from typing import Any

import cases
import certs
import cluster as cluster_module
import harness
import sink as sink_module
import tools
from cases import expect, expect_equal, wait_until

SECONDS = 60
COUNT = 12  # Recipients of one message: enough to matter.
STUCK, AWAY, PAUSED, FINE = "stuck.test", "away.test", "paused.test", "fine.test"
SAMPLE = re.compile(r"^(\w+)(?:\{(.*)\})? (\S+)$")


def send(node: harness.Node, domain: str) -> None:
    with smtplib.SMTP("127.0.0.1", node.smtp_port) as client:
        client.sendmail("news@back.test", [f"u{number}@{domain}" for number in range(COUNT)], "Subject: x\r\n\r\nx\r\n")


def look(node: harness.Node) -> dict[str, Any]:
    answer: dict[str, Any] = node.cli_json("overview")
    return answer


def concerns(overview: dict[str, Any]) -> dict[str, str]:
    return {one["subject"]: f"{one['text']} | {one['advice']}" for one in overview["concerns"]}


def total(nodes: list[harness.Node], name: str, *labels: str) -> float:
    """The sum over nodes, as sum() in Prometheus has it."""
    found = [SAMPLE.match(line) for node in nodes for line in node.http("/metrics")[1].splitlines()]
    return sum(float(one[3]) for one in found
               if one and one[1] == name and all(label in (one[2] or "") for label in labels))


def all_is_named(overview: dict[str, Any], reply: str = "[TSS04]") -> bool:
    told = concerns(overview)
    return reply in told.get(STUCK, "") and "Yahoo" in told[STUCK] and "refused" in told.get(AWAY, "").lower() \
        and "asked their postmaster" in told.get(PAUSED, "") and FINE not in told


def check_each_node(cluster: cluster_module.Cluster) -> None:
    for node in cluster.nodes:
        wait_until(lambda node=node: all_is_named(look(node)), SECONDS, lambda node=node: f"all named: {look(node)}")
        healthy = "All 3 nodes accept mail. The cluster tolerates 1 failure. Needs attention: "
        wait_until(lambda node=node: look(node)["headline"].startswith(healthy), SECONDS,
                   lambda node=node: look(node)["headline"])
        wait_until(lambda node=node: int(look(node)["waiting"]["recipients"]) == 3 * COUNT, SECONDS,
                   lambda node=node: f"what waits: {look(node)['waiting']}")
        overview = look(node)
        expect_equal({one["destination"] for one in overview["destinations"][:3]}, {STUCK, AWAY, PAUSED}, "the first")
        listed = {one["destination"]: one for one in node.cli_json("destination", "list")["destinations"]}
        for domain, cause in ((STUCK, "[TSS04]"), (AWAY, "refused")):
            row = listed.get(domain, {})
            expect(cause in row.get("last_deferral", "") and int(row["queued_recipients"]) == COUNT, f"{listed}")
        shown = node.cli("overview").stdout
        expect("12 recipients are queued, the oldest for" in shown and "NEEDS ATTENTION" in shown, shown)


def check_metrics(cluster: cluster_module.Cluster) -> None:
    nodes = cluster.nodes
    for name, labels, want in (("holdfast_led_messages", (), 3), ("holdfast_led_recipients", (), 3 * COUNT),
                               ("holdfast_destination_recipients", (f'"{STUCK}"',), COUNT),
                               ("holdfast_provider_recipients", (), 3 * COUNT),
                               ("holdfast_outcomes_total", ('"delivered"',), COUNT)):
        wait_until(lambda name=name, labels=labels, want=want: total(nodes, name, *labels) == want, SECONDS,
                   lambda name=name, labels=labels: f"{name}: {total(nodes, name, *labels)}")


def stuck_mail_and_tolerance() -> None:
    dead_end = f"[127.0.0.1]:{harness.free_port()}"
    with sink_module.Sink() as sink:
        sink.refuse(STUCK, "421 4.7.0 [TSS04] Messages from 192.0.2.1 temporarily deferred")
        options = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{sink.port}", AWAY: dead_end}, retry_waits=("10m",))
        with cluster_module.Cluster(3, options) as cluster:
            cluster.start()
            first, second, third = cluster.nodes
            wait_until(cluster.all_led, SECONDS, "each group has a leader")
            first.cli("destination", "pause", PAUSED, "--for", "1h", "--reason", "asked their postmaster")
            wait_until(lambda: "\nholdfast_pauses 1" in second.http("/metrics")[1], SECONDS, "the pause is known")
            for domain in (STUCK, AWAY, PAUSED, FINE):
                send(second, domain)
            check_each_node(cluster)
            check_metrics(cluster)
            page = json.loads(first.http("/overview.json")[1])
            expect("headline" in page, f"{page}")
            wait_until(lambda: all_is_named(json.loads(third.http("/overview.json")[1]), "421 4.7.0 (cause: "),
                       SECONDS, "the same by HTTP, without the receiver's words")

            third.kill()
            said = "2 of 3 nodes accept mail. Another failure would lose quorum."
            for node in (first, second):
                wait_until(lambda node=node: look(node)["headline"] == said, SECONDS, lambda: look(first)["headline"])
            expect("no heartbeat" in concerns(look(first)).get("node 3", ""), f"{concerns(look(first))}")
            second.kill()
            wait_until(lambda: look(first)["headline"].startswith("No quorum since "), SECONDS,
                       lambda: look(first)["headline"])
            alone = look(first)
            expect("queue_as_of" in alone and alone["mood"] == "TROUBLE" and all_is_named(alone), f"{alone}")
            expect("has no quorum" in first.cli("overview").stdout, "the terminal does not say how old the queue is")


def rates_agree(node: harness.Node, messages: int) -> bool:
    overview = look(node)
    minutes = overview["rate"]["window_seconds"] / 60
    rows = sum(one.get("accepted", 0) for one in overview["nodes"])
    return round(overview["rate"]["accepted"] * minutes) == messages == round(rows * minutes)


def an_outage_is_reported_by_its_next_hop() -> None:
    domains = 30
    with sink_module.Sink() as primary:
        hop = f"127.0.0.1:{primary.port}"
        routes = {"*": f"[127.0.0.1]:{primary.port}", AWAY: f"[127.0.0.1]:{harness.free_port()}"}
        with cluster_module.Cluster(3, harness.NodeOptions(routes=routes, retry_waits=("10m",))) as cluster:
            cluster.start()
            wait_until(cluster.all_led, SECONDS, "each group has a leader")
            for node in cluster.nodes:
                wait_until(lambda node=node: look(node)["mood"] == "WELL", SECONDS, "a healthy cluster")
            primary.close()
            try:
                for number, domain in enumerate([AWAY, *(f"d{one}.test" for one in range(domains))]):
                    send(cluster.nodes[number % 3], domain)
                text = f"is unreachable: {domains * COUNT} recipients in {domains} domains: connect to {hop}"
                for node in cluster.nodes:
                    wait_until(lambda node=node: set(told := concerns(look(node))) == {hop, AWAY} and text in told[hop],
                               SECONDS, lambda node=node: f"one item for the host: {concerns(look(node))}")
                    expect("WELL" not in {one["mood"] for one in look(node)["destinations"]}, f"{look(node)}")
                    wait_until(lambda node=node: rates_agree(node, domains + 1), SECONDS,
                               lambda node=node: f"the same rate for cluster and nodes: {look(node)}")
                node = cluster.nodes[1]
                expect_equal(len(node.cli_json("queue", "list", "--next-hop", hop)["messages"]), domains, "listed")
                retry = next(one["command"] for one in look(node)["concerns"] if one["subject"] == hop).split()[1:]
                expect_equal(int(node.cli_json(*retry, "--dry-run")["messages_touched"]), domains, f"{retry}")
            finally:
                primary.open()
            node.cli(*retry)
            wait_until(lambda: len(primary.records()) == domains, SECONDS, "the retried mail arrives")
            wait_until(lambda: set(concerns(look(node))) == {AWAY}, SECONDS, lambda: f"{concerns(look(node))}")
            restarted = cluster.nodes[2]
            restarted.terminate()
            restarted.start()
            wait_until(cluster.all_led, SECONDS, "each group has a leader")
            send(restarted, FINE)
            wait_until(lambda: rates_agree(node, domains + 2), SECONDS, lambda: f"rates after a restart: {look(node)}")


def every_node_reports_a_refused_login() -> None:
    with tempfile.TemporaryDirectory(prefix="holdfast-login-") as directory:
        certificate, key, secrets = (pathlib.Path(directory) / name for name in ("cert", "key", "secrets.key"))
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1",
                        "-nodes", "-subj", "/CN=provider", "-addext", "subjectAltName=IP:127.0.0.1",
                        "-out", certificate, "-keyout", key], check=True, capture_output=True)
        tools.create_secrets_key(secrets)
        context = certs.server_context(certificate, key)
        with sink_module.Sink(sink_module.SinkOptions(tls=context, accounts={"shop": "right"})) as sink:
            options = harness.NodeOptions(
                policy_extra=f'routes {{ destination: "*" next_hop: "[127.0.0.1]:{sink.port}" '
                             'login { user: "shop" password_secret: "provider" } }',
                node_extra=f'secrets_key_file: "{secrets}"\n', environment={"SSL_CERT_FILE": str(certificate)})
            with cluster_module.Cluster(3, options) as cluster:
                cluster.start()
                wait_until(cluster.all_led, SECONDS, "each group has a leader")
                check_refused_login(cluster, sink)


def check_refused_login(cluster: cluster_module.Cluster, sink: sink_module.Sink) -> None:
    first = cluster.nodes[0]
    first.cli("secret", "set", "provider", input_text="wrong")
    for node in cluster.nodes:
        wait_until(lambda node=node: "provider" in node.cli("secret", "list").stdout, SECONDS, "the secret")
    send(first, FINE)
    for node in cluster.nodes:
        for command in (("overview",), ("status",), ("queue", "list"), ("queue", "summary"), ("destination", "list")):
            wait_until(lambda node=node, command=command: "535 5.7.8" in node.cli(*command).stdout, SECONDS,
                       lambda node=node, command=command: f"{command} names the 535: {node.cli(*command).stdout}")
        moods = [one["mood"] for one in look(node)["concerns"] if "535 5.7.8" in one["text"]]
        expect_equal(moods, ["TROUBLE"], "items about the login")
    first.cli("secret", "set", "provider", input_text="right")
    wait_until(sink.records, SECONDS, "the message arrives")
    for node in cluster.nodes:
        wait_until(lambda node=node: look(node)["mood"] == "WELL", SECONDS, lambda node=node: f"{look(node)}")


def wait_for_day(node: harness.Node, messages: int) -> dict[str, Any]:
    """A node that was killed applies the end of its log again, and figures follow within a second."""
    def day() -> tuple[int, int]:
        known = look(node)["day"]
        return sum(known["accepted"]), sum(known["delivered"])
    wait_until(lambda: day() == (messages, messages * COUNT), SECONDS, lambda: f"{messages} messages: {day()}")
    return look(node)


def day_survives_a_restart() -> None:
    with harness.node_with_sink(node_extra="history { keep: false }\n") as (node, _):
        for _ in range(3):
            send(node, FINE)
        wait_for_day(node, 3)
        node.terminate()
        node.start()
        day = wait_for_day(node, 3)["day"]
        # But for those that began since.
        expect(len(day["missing"]) >= len(day["accepted"]) - 2, "steps from before the first start are missing")


def history_has_the_rest_after_a_crash() -> None:
    """What came after the last saving, and the destinations of the last hour."""
    with harness.node_with_sink() as (node, _):
        send(node, FINE)
        node.terminate()
        node.start()
        send(node, FINE)
        wait_for_day(node, 2)
        node.cli("trace", "--to", f"u1@{FINE}")  # Waits until history has written what was applied.
        node.kill()
        node.start()
        again = wait_for_day(node, 2)
        expect_equal([int(one["delivered"]) for one in again["destinations"]], [2 * COUNT], "the last hour")


CASES = (
    ("each node names what is stuck, and the failure tolerance", stuck_mail_and_tolerance),
    ("an outage is reported by its next hop", an_outage_is_reported_by_its_next_hop),
    ("every node reports a refused login", every_node_reports_a_refused_login),
    ("the day goes on after a restart, also without history", day_survives_a_restart),
    ("after a crash history has the rest", history_has_the_rest_after_a_crash),
)

if __name__ == "__main__":
    sys.exit(cases.main(__doc__, CASES))
