"""Each alert that can be provoked in seconds fires on a real cluster, once, and no other does; the board's queries
find what they ask for; docs/metrics.md has every metric. A private Prometheus watches. How long an alert waits (`for`)
is what ops/monitoring/alerts_test.py tries; here it doesn't.

  ops/dev run tests/e2e/admin/alerts.py [--only NAME] [--write]      --write: makes docs/metrics.md anew
"""

import contextlib
import datetime
import json
import re
import smtplib
import sys
import tempfile

import cases
import certs
import cluster as cluster_module
import harness
import metric_list
import plain_mail
import prometheus
import sink as sink_module
import smtp_auth
from cases import expect, expect_equal, wait_until
from issuing_ca import IssuingCa

SECONDS = 60
PAUSED = "one.test"
MONITORING = harness.ROOT / "ops/monitoring"
# The certificate of the HTTP API expires in two days.
ALWAYS = {"HoldfastCertificateEnds"}
BLOCKED = "550 5.7.25 Your address has no PTR record"
VARIABLES = {"$job": "holdfast", "$__rate_interval": "5m", "$__range": "5m"}


class World:
    def __init__(self, nodes, sink, provider_port, monitor):
        self.nodes, self.sink, self.provider_port, self.monitor = nodes, sink, provider_port, monitor
        self.expected = set(ALWAYS)
        # It depends on how busy this machine is: a message may not be stored in time.
        self.perhaps = {"HoldfastMailRefused"}

    def fires(self, name, **labels):
        """One alert of that name, and beside it only what was provoked before."""
        self.expected.add(name)
        alert = self.settles()[name]
        expect_equal(len(alert), 1, f"alerts for one thing: {alert}")
        got = {label: alert[0]["labels"].get(label) for label in labels}
        expect_equal(got, labels, "labels")
        return alert[0]["annotations"]["summary"]

    def settles(self):
        """What fires is what should: for a moment others may, where a node was just killed."""
        wait_until(lambda: self.expected <= set(self.monitor.firing()) <= self.expected | self.perhaps, SECONDS,
                   lambda: f"{sorted(self.expected)} fire, and not {sorted(self.monitor.firing())}")
        return self.monitor.firing()


@contextlib.contextmanager
def world():
    with contextlib.ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp"))
        sink = stack.enter_context(sink_module.Sink())
        options = smtp_auth.secured_options(directory, sink)
        context = certs.server_context(f"{directory}/cert.pem", f"{directory}/key.pem")
        provider = stack.enter_context(sink_module.Sink(sink_module.SinkOptions(tls=context, accounts={"us": "right"})))
        options.routes["dead.test"] = f"[127.0.0.1]:{harness.free_port()}"
        options.retry_waits = ("1h",)
        chain, key = IssuingCa(directory).issue("localhost", days=(-88, 2))
        options.node_extra += (
            f'\napi {{ address: "127.0.0.1:0" tls {{ certificate_file: "{chain}" key_file: "{key}" }} }}\n')
        options.environment = {"SSL_CERT_FILE": f"{directory}/cert.pem"}
        options.policy_extra = (
            f'routes {{ destination: "provider.test" next_hop: "[127.0.0.1]:{provider.port}" '
            'login { user: "us" password_secret: "provider" } }\n'
            'inbound { unknown_recipients_percent_max: 20 }\n')
        options.steady_leaders = False
        nodes = stack.enter_context(cluster_module.Cluster(3, options))
        nodes.start()
        rules = re.sub(r"\bfor: \w+", "for: 0s", (MONITORING / "alerts.yml").read_text())
        targets = [f"127.0.0.1:{node.http_port}" for node in nodes.nodes]
        monitor = stack.enter_context(prometheus.Prometheus(targets, rules))
        yield World(nodes, sink, provider.port, monitor)


def healthy(here):
    """A cluster that was just started, without mail."""
    scraped = "count_over_time(holdfast_ready[1m]) > 3"
    wait_until(lambda: len(here.monitor.query(scraped)) == 3, SECONDS, "three scrapes of each node")
    return here.settles()["HoldfastCertificateEnds"][0]["annotations"]["summary"]


def nothing_is_delivered(here):
    for number in range(8):
        plain_mail.send(here.nodes.nodes[number % 3], f"{number}@dead.test", f"dead{number}")
    said = here.fires("HoldfastNothingDelivered")
    plain_mail.send(here.nodes.nodes[0], "user@one.test", "first")
    here.expected.remove("HoldfastNothingDelivered")
    here.settles()
    return said


def wrong_password(here):
    node = here.nodes.nodes[0]
    node.cli("secret", "set", "provider", input_text="wrong\n")
    plain_mail.send(node, "user@provider.test", "login")
    return here.fires("HoldfastLoginRefused", next_hop=f"127.0.0.1:{here.provider_port}", severity="critical")


def secret_that_ends(here):
    ends = datetime.date.today() + datetime.timedelta(days=9)
    here.nodes.nodes[1].cli("secret", "set", "m365", "--expires", str(ends), input_text="token\n")
    return here.fires("HoldfastSecretEnds", secret="m365", severity="warning")


def forgotten_pause(here):
    here.nodes.nodes[2].cli("destination", "pause", "slow.test", "--for", "1h", "--reason", "asked them")
    return here.fires("HoldfastStillPaused", mail="slow.test")


def blocked_address(here):
    here.sink.refuse(PAUSED, BLOCKED)
    plain_mail.send_many(here.nodes.nodes[0], PAUSED, 300)
    here.perhaps.add("HoldfastManyRefused")
    here.expected.add("HoldfastRelayRefused")
    return here.fires("HoldfastReceiverRefusesUs", mail=PAUSED)


def stopped_user(here):
    """Whose recipients don't exist."""
    node = here.nodes.nodes[1]
    node.cli("user", "add", "bought", "--password-stdin", input_text=smtp_auth.PASSWORD)

    def refused():
        with smtp_auth.session(node.smtp_port) as client:
            if client.docmd("AUTH", f"PLAIN {smtp_auth.plain('bought', smtp_auth.PASSWORD)}")[0] != 235:
                return True
            with contextlib.suppress(smtplib.SMTPException):
                client.sendmail("a@shop.example", [f"reject-{number}@two.test" for number in range(40)],
                                b"From: a@shop.example\r\n\r\nx\r\n")
            return False
    wait_until(refused, SECONDS, "the user is stopped")
    here.expected.add("HoldfastManyRefused")
    wait_until(lambda: "holdfast user resume bought" in node.cli("action", "list").stdout, SECONDS, "it is listed")
    return here.fires("HoldfastUserStopped", user="bought")


def board(here):
    """Each query is valid, and finds something where so much has happened."""
    panels = json.loads((MONITORING / "grafana.json").read_text())["panels"]
    queries = [(panel["title"], target["expr"]) for panel in panels for target in panel.get("targets", [])]
    for title, query in queries:
        for variable, value in VARIABLES.items():
            query = query.replace(variable, value)
        expect("$" not in query, f"a variable that nobody knows: {query}")
        wait_until(lambda query=query: here.monitor.query(query), SECONDS, f"{title}: {query} finds something")
    return f"{len(queries)} queries"


def metrics_are_listed(here, write):
    scrapes = [node.http("/metrics")[1] for node in here.nodes.nodes]
    made = metric_list.page(metric_list.read(scrapes), metric_list.PAGE.read_text())
    if write:
        metric_list.PAGE.write_text(made)
    expect(metric_list.PAGE.read_text() == made,
           "docs/metrics.md is not what nodes export: run `ops/dev reference`")
    return f"{made.count('| `')} metrics"


def killed_node(here):
    here.nodes.nodes[2].kill()
    said = here.fires("HoldfastNodeMissing", node="3", severity="critical")
    here.nodes.nodes[2].spawn()
    here.expected.remove("HoldfastNodeMissing")
    here.settles()
    return said


CASES = (
    ("a cluster that was just started", healthy),
    ("nothing is delivered", nothing_is_delivered),
    ("a smarthost refuses the login", wrong_password),
    ("a secret ends", secret_that_ends),
    ("a pause is forgotten", forgotten_pause),
    ("a receiver refuses us", blocked_address),
    ("a user is stopped", stopped_user),
    ("the board's queries", board),
)


def main():
    parser = cases.make_parser(__doc__)
    parser.add_argument("--write", action="store_true")
    options = parser.parse_args()
    counter = cases.Cases(options.only)
    with world() as here:
        for name, function in CASES:
            counter.run(name, function, here)
        counter.run("the list of metrics", metrics_are_listed, here, options.write)
        counter.run("a node is killed, and comes back", killed_node, here)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
