"""The readiness check of hosted domains: after `hosted add`, and daily. guides/backup_mx.py has it in a cluster."""

import contextlib
import datetime
import re
import smtplib
import sys
import time

import cases
import chaos_world
import cluster
import dns_responder
import dns_zone
import harness
import hosted_world
import sink
from cases import Tier, expect, expect_equal, wait_until

SECONDS = 90
STEP_SECONDS = 55 * 60  # A cluster follows a jump of up to an hour at once.
DOMAINS = [f"d{number:02}.test" for number in range(60)]
# Only the readiness check connects to the primary.
UNVERIFIED = 'domain_profiles { name: "default" verify: LIST_ONLY }\n'


class Cluster(cluster.Cluster):
    def make_node(self, options):
        return chaos_world.Node(options, harness.find_binary("ops/chaos/fault_shim.so"))


class Site:
    """Three nodes behind a filter, and a Postfix primary that has all DOMAINS."""

    def __init__(self, stack):
        self.zone = dns_zone.Zone()
        self.zone.add("filter.test", "A", "127.0.9.1")
        for domain in DOMAINS:
            self.zone.add(domain, "MX", "20 filter.test")
        dns = stack.enter_context(dns_responder.Responder(self.zone, ttl=0))
        self.mailboxes = stack.enter_context(sink.Sink())
        self.primary = stack.enter_context(
            hosted_world.Primary(self.mailboxes.port, [f"postmaster@{domain}" for domain in DOMAINS], DOMAINS))
        options = harness.NodeOptions(
            routes={"*": f"[127.0.0.1]:{self.mailboxes.port}"}, policy_extra=UNVERIFIED,
            node_extra=f'resolver {{ forwarders: "127.0.0.1:{dns.port}" }}')
        self.cluster = stack.enter_context(Cluster(3, options))
        self.cluster.start()
        self.node = self.cluster.nodes[0]
        self.ahead = 0

    def add(self, *more):
        return self.node.cli("hosted", "add", DOMAINS[0], "--primary", self.primary.address, *more)

    def problems(self):
        concerns = self.node.cli_json("overview").get("concerns", [])
        return sorted(one["text"] for one in concerns if one["kind"] == "domain_not_ready")

    def pass_time(self, steps):
        def has_followed(node):
            now = datetime.datetime.fromisoformat(node.cli_json("overview")["at"])
            return now.timestamp() > time.time() + self.ahead - STEP_SECONDS / 2
        for _ in range(steps):
            self.ahead += STEP_SECONDS
            for node in self.cluster.nodes:
                node.faults.jump(self.ahead)
            wait_until(lambda: all(map(has_followed, self.cluster.nodes)), SECONDS, "the nodes' clocks", poll=0.5)

    def hosted_add_warns_and_succeeds(self):
        run = self.add()
        expect_equal(run.stdout, f"{DOMAINS[0]} was added\n", "the output")
        for words in ("no MX record leads to this cluster", "own_hosts",
                      "d00.test. IN MX 30 node3.test.", "accepts postmaster@d00.test", "d00.test is not ready"):
            expect(words in run.stderr, f"{words!r} in: {run.stderr}")
        expect("MX" not in self.add("--no-check").stderr, "a check despite --no-check")
        expect_equal(self.problems(), [], "problems before DNS can have been published")

    def a_declared_filter_passes(self):
        self.node.apply_policy(policy_extra=UNVERIFIED + 'own_hosts: "filter.test"')
        expect_equal(re.findall(r"^\S+", self.node.cli("domain", "check", DOMAINS[0]).stdout, re.M), ["ok"] * 3,
                     "the verdicts")

    def the_first_round_has_one_problem_for_each_cause(self):
        self.node.cli("hosted", "import", "-", "--primary", self.primary.address, input_text="\n".join(DOMAINS))
        for domain in DOMAINS[10:15]:
            del self.zone[domain]
        self.primary.set_domains(DOMAINS[:-4])
        connections = self.primary.log_text().count(": connect from")
        self.pass_time(1)
        wait_until(lambda: len(self.problems()) == 2, SECONDS, self.problems, poll=0.5)
        no_record, refused = self.problems()
        expect(no_record.startswith("d10.test, d11.test, d12.test and 2 more are not ready: no MX record"), no_record)
        expect(re.match("d56.test, d57.test, d58.test and 1 more are not ready: .*Relay access denied", refused),
               refused)
        expect_equal(self.node.metric("holdfast_readiness_problems"), 2, "the metric")
        connections = self.primary.log_text().count(": connect from") - connections
        expect(6 <= connections <= 12, f"{connections} connections of three nodes for two batches")
        states = {one["primary_state"] for one in self.node.cli_json("hosted", "list")["domains"]}
        expect_equal((states, self.mailboxes.records()), ({"up"}, []), "states of the domains, and mail")

    def the_hourly_check_notices_a_repair(self):
        self.primary.set_domains(DOMAINS)
        self.pass_time(2)
        wait_until(lambda: len(self.problems()) == 1, SECONDS, self.problems, poll=0.5)
        self.node.cli("hosted", "remove", *DOMAINS[10:15], "--force")
        wait_until(lambda: not self.problems(), SECONDS, self.problems, poll=0.5)

    def an_outage_replaces_the_failure_to_connect(self):
        self.primary.stop()
        self.node.cli("domain", "check", DOMAINS[0], check=False)
        wait_until(self.problems, SECONDS, "a problem", poll=0.5)
        with smtplib.SMTP("127.0.0.1", self.node.smtp_port, "client.test", SECONDS) as client:
            client.sendmail("ann@far.test", [f"postmaster@{DOMAINS[0]}"], "Subject: Waits\r\n\r\n")
        wait_until(lambda: not self.problems(), SECONDS, self.problems, poll=0.5)
        self.primary.start()
        wait_until(self.mailboxes.records, SECONDS, "the delivery", poll=0.5)
        # The problem is hidden only while the outage lasts. Afterwards the delivery must end it.
        wait_until(lambda: {one["primary_state"] for one in self.node.cli_json("hosted", "list")["domains"]}
                   <= {"returning", "up"} and not self.problems(), SECONDS, self.problems, poll=0.5)

    def without_a_quorum_the_check_fails(self):
        for node in self.cluster.nodes[1:]:
            node.kill()
        wait_until(lambda: self.node.http("/readyz")[0] != 200, SECONDS, "the loss of the quorum", poll=0.5)
        run = self.node.cli("domain", "check", DOMAINS[0], check=False)
        expect(run.returncode == 1 and re.search("FAIL +port +no mail is accepted by node1", run.stdout), run)

    def the_daily_check_notices_a_lost_record(self):
        del self.zone["d20.test"]
        self.pass_time(26)
        expect_equal([text[:35].strip() for text in wait_until(self.problems, SECONDS, "a problem", poll=0.5)],
                     ["d20.test is not ready: no MX record"], "the problems")


def main():
    counter = cases.from_arguments(__doc__)
    with contextlib.ExitStack() as stack, counter.story():
        site = Site(stack)
        all(counter.run(step.__name__.replace("_", " "), step) for step in (
            site.hosted_add_warns_and_succeeds, site.a_declared_filter_passes,
            site.the_first_round_has_one_problem_for_each_cause, site.the_hourly_check_notices_a_repair,
            site.an_outage_replaces_the_failure_to_connect))
        counter.run("the daily check notices a lost record", site.the_daily_check_notices_a_lost_record, tier=Tier.ALL)
        counter.run("without a quorum the check fails", site.without_a_quorum_the_check_fails)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
