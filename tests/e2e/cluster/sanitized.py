"""holdfastd under AddressSanitizer and UBSan: a start, a mailing, a failover, and graceful stops.

  ops/dev test cluster/sanitized
"""

import pathlib
import re
import smtplib
import sys

import cases
import cluster as cluster_module
import demo_mailing
import harness
import sink as sink_module
from cases import expect, expect_equal

SECONDS = 180
REPORT = re.compile(r"ERROR: \w+Sanitizer|runtime error:")


def stop(node):
    code = node.terminate(SECONDS)
    log = node.log_text()
    if found := REPORT.search(log):
        raise cases.CaseFailed(log[found.start():][:8000])
    expect_equal(code, 0, f"{node.log_tail(10)}\nthe exit code")


def the_program_is_sanitized():
    program = pathlib.Path(harness.find_binary("node/holdfastd")).read_bytes()
    expect(b"__asan_init" in program, "holdfastd was built without AddressSanitizer")
    expect(b"libjemalloc" not in program, "jemalloc would hide allocations from AddressSanitizer")


def a_node_stops_while_it_waits_for_its_peers(cluster):
    node = cluster.nodes[0]
    node.spawn()
    cases.wait_until(lambda: node.http("/healthz")[0] == 200 and node.socket.exists(), SECONDS, node.log_tail)
    stop(node)


def three_nodes_start_and_relay(cluster, sink):
    for node in cluster.nodes:
        node.config.write_text(node.config.read_text() + f'api {{ address: "127.0.0.1:{harness.free_port()}" }}\n')
        node.spawn()
    for node in cluster.nodes:
        cases.wait_until(lambda: node.ready() and cluster.all_led(node), SECONDS, node.log_tail, poll=0.5)
    for node in cluster.nodes:
        with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", SECONDS) as client:
            client.sendmail("a@back.test", ["user@one.test", "reject@one.test"], "Subject: x\r\n\r\nHello\r\n")
        expect_equal(node.http("/metrics")[0], 200, "the status of /metrics")
    cases.wait_until(lambda: len(sink.records()) >= 6, SECONDS, "three messages and their bounces")


def a_mailing_survives_a_failover(cluster, sink):
    mailing = demo_mailing.DemoMailing(sink, 100)
    led = cluster.led()
    victim = cluster.nodes[max((1, 2, 3), key=lambda number: led.get(number, 0)) - 1]
    mailing.start(victim)
    victim.kill()
    expect(not mailing.is_complete(), "the mailing had finished before the kill")
    cases.wait_until(mailing.is_complete, SECONDS, lambda: f"all recipients, not {len(mailing.received())}")
    victim.start()
    victim.cli("overview")


def all_nodes_stop_without_a_report(cluster):
    for node in cluster.nodes:
        stop(node)


def main():
    counter = cases.from_arguments(__doc__)
    with sink_module.Sink() as sink:
        # The sanitized programs are many times slower.
        options = harness.NodeOptions(routes={"*": f"[127.0.0.1]:{sink.port}"}, timers={"commit_timeout": "30s"},
                                      policy_extra='streams { name: "bulk" message_rate: "10/1s" }',
                                      steady_leaders=False)
        with cluster_module.Cluster(3, options) as cluster, counter.story():
            for case, *arguments in ((the_program_is_sanitized,), (a_node_stops_while_it_waits_for_its_peers, cluster),
                                     (three_nodes_start_and_relay, cluster, sink),
                                     (a_mailing_survives_a_failover, cluster, sink),
                                     (all_nodes_stop_without_a_report, cluster)):
                counter.run(case.__name__.replace("_", " "), case, *arguments)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
