"""The sample RELEASE-level5: three nodes with the state of feature level 5. make() creates it, and CASES use it.

Node 1 has crashed repeatedly, node 2 was rebuilt, and all were killed during the rebuild of node 3. wire_sample.py
records fill() too. The ports are stored, so they are fixed. That needs sample.enter_network().
"""

import concurrent.futures
import contextlib
import dataclasses
import json
import pathlib
import shutil
import tempfile
import time

import acme_proxy
import certs
import cluster as cluster_module
import credentials
import dns_responder
import emails
import harness
import level_4_keys
import mailings
import make_sample
import pebble
import rebuilds
import released
import reports_world
import sample
import scripted_smtp
import side_files
import statements
from cases import expect, expect_equal, wait_until
from level_4 import wait_output

SECONDS = 90
PORT, WEBHOOK_PORT, CA_PORT, PEER_PORTS = 2530, 8026, 8445, {1: 7021, 2: 7022, 3: 7023}
# Name -> address and reply to RCPT. Mail waits at `later`.
HOSTS = {"good": ("127.0.0.21", None), "later": ("127.0.0.22", "451 4.2.0 Later"),
         "avoided": ("127.0.0.23", "550 Zugriff verweigert"), "unknown": ("127.0.0.24", "550 5.1.1 User unknown"),
         "doubtful": ("127.0.0.25", "550 5.1.1 Directory lookup failed"),
         "wrong": ("127.0.0.26", "554 5.7.1 Relay access denied"), "primary": ("127.0.0.27", "550 5.1.1 User unknown")}
HOP = {name: f"[{address}]:{PORT}" for name, (address, _) in HOSTS.items()}
CLOSED = f"[127.0.0.28]:{sample.CLOSED_PORT}"
PRIMARIES = f"{HOP['primary']},{HOP['good']}"
REWRITTEN, REPORTER = "relay@shop.example", "reports@shop.example"
POSTMASTER, REDIRECTED, ARCHIVE = (f"{name}@office.later.test" for name in ("postmaster", "qa", "archive"))
POLICY = "".join(f'routes {{ destination: ".{name}.test" next_hop: "{hop}" }}\n' for name, hop in HOP.items()) + f"""
postmaster_address: "{POSTMASTER}"
notices {{ report_sender: "{REPORTER}" }}
rebuild {{ automatic: true interval_min: "12h" }}
rules {{ name: "rewrite" senders: "printer.test" rewrite_sender: "{REWRITTEN}" hide_client: true
         remove_headers: "X-Mailer" add_headers: "X-Environment: staging" }}
rules {{ name: "redirect" recipients: "staged.test" redirect_to: "{REDIRECTED}" copy_to: "{ARCHIVE}" }}
routes {{ destination: "tickets@office.good.test" next_hop: "{HOP['later']}" dkim_signatures_max: 1 }}
routes {{ destination: "diverted.test" next_hop: "{CLOSED}" fallback {{ next_hop: "{HOP['good']}" }} }}
routes {{ destination: "two-hosts.test" next_hop: "two-hosts.test" port: {PORT} }}
domain_profiles {{ name: "listed" verify: LIST_ONLY }}
streams {{ name: "letters" kind: TRANSACTIONAL return_domain: "returns.shop.example" }}
"""
MEMBERS = f"""services {{ tls {{ stored: true }} }}
members {{ hostname: "node1.test" services {{ acme_addresses: "127.0.0.1:{level_4_keys.CHALLENGE_PORT}" }} }}
members {{ hostname: "node2.test" source_addresses: "192.0.2.2" }}
members {{ hostname: "node3.test" }}
"""
CLUSTER_FILE = "cluster.textproto"
LISTED = "anna@two-primaries.test"
DOUBTED = ["reply@one.doubtful.test", "dsn@one.doubtful.test"]
# A mass failure takes all of them.
UNKNOWN = [f"user@d{number}.unknown.test" for number in range(20)]
UNKNOWN_IN_SAMPLE = 15
ACTIONS = ("avoided_host", "fallback", "next_hop_pause")


@dataclasses.dataclass
class World:
    cluster: cluster_module.Cluster
    site: credentials.Site
    hosts: dict[str, scripted_smtp.Host]
    webhook: reports_world.Receiver
    state: dict
    old: sample.Sample | None = None

    @property
    def node(self):
        return self.cluster.nodes[0]


@contextlib.contextmanager
def surrounded(cluster, site, old=None):
    """Starts the servers that POLICY names."""
    site.zone["two-hosts.test"] = dns_responder.Answer(((dns_responder.MX, "10 avoided.test"),
                                                        (dns_responder.MX, "20 good.test")))
    with contextlib.ExitStack() as stack:
        hosts = {}
        for name, (address, reply) in HOSTS.items():
            site.zone[f"{name}.test"] = dns_responder.Answer(((dns_responder.A, address),))
            hosts[name] = stack.enter_context(scripted_smtp.Host(address, PORT, {"RCPT": reply}))
        webhook = stack.enter_context(reports_world.Receiver(port=WEBHOOK_PORT))
        yield World(cluster, site, hosts, webhook, old.level_5 if old else {}, old)


class FixedCluster(cluster_module.Cluster):
    """Its nodes have the same peer ports in each run."""

    def _make(self, number, join):
        self.ports = PEER_PORTS
        return super()._make(number, join)


@contextlib.contextmanager
def _prepared(old, name=None):
    """New nodes, or those of the sample `name`. They are not started."""
    with credentials.site() as site:
        options = site.options(routes={"*": HOP["good"]}, policy_file=not name, policy_extra=POLICY,
                               retry_waits=("1h",), expiry="5d")
        options.environment |= {"no_proxy": "*", "HOLDFAST_SUPERVISED": "1"}
        with FixedCluster(3, options, sample.CLUSTER_ID) as cluster, surrounded(cluster, site, old) as world:
            if name:
                sample.unpack(name, sample.FILES, site.files)
                for number, node in enumerate(cluster.nodes, 1):
                    sample.unpack(name, f"node{number}", node.data)
            else:
                world.node.cli("secret", "key", "create", "--file", str(site.files / credentials.SECRETS_KEY))
                certs.self_signed(site.files)
            yield world


def _send(world, recipients, sender=credentials.SENDER, fields=""):
    content = f"From: {sender}\r\nSubject: Hello\r\n{fields}\r\nA message\r\n".encode()
    return make_sample.QUEUED_AS.search(emails.send(world.node.smtp_port, recipients, content, sender))[1]


def _send_in_stream(world, recipients):
    return _send(world, recipients, fields="X-Holdfast-Stream: letters\r\n")


def _taken(world, host, recipient, count=1):
    def found():
        return [one for one in world.hosts[host].taken if recipient in map(scripted_smtp.path_of, one.rcpts)]
    wait_until(lambda: len(found()) >= count, SECONDS, f"{count} messages for {recipient} at `{host}`")
    return found()


def _wait_suppressed(node, domain, count):
    def found():
        return node.cli("suppression", "export").stdout.count(domain)
    wait_until(lambda: found() == count, SECONDS, lambda: f"{count} suppressed in {domain}, not {found()}", poll=0.3)


def _actions(node):
    return sorted([one["kind"], one["subject"], one["since"]] for one in node.cli_json("action", "list")["actions"]
                  if one["kind"] in ACTIONS)


def _deferral(world):
    [recipient] = world.node.cli_json("queue", "show", world.state["deferred"])["recipients"]
    return [recipient["outcome_rule"], recipient.get("final_after")]


def fill_doubts(world):
    wait_output(world.node, f"trace {_send_in_stream(world, DOUBTED[:1])}", "bounced")
    answers = world.hosts["doubtful"].answers
    reply = answers.pop("RCPT")
    queue_id = _send_in_stream(world, DOUBTED[1:])
    [taken] = _taken(world, "doubtful", DOUBTED[1])
    reports_world.send_report(world, scripted_smtp.path_of(taken.mail), reports_world.dsn(DOUBTED[1], reply))
    wait_output(world.node, f"trace {queue_id}", "Directory lookup")


def _fill_rules(world):
    folder = world.site.folder
    world.state["ruled"] = _send(world, ["jane@staged.test"], "scan@printer.test", "X-Mailer: scanner\r\n")
    _send(world, ["tickets@office.good.test"])
    (folder / "list.csv").write_text(mailings.list_of(["reader@staged.test"]))
    (folder / "body.txt").write_text("A mailing")
    world.node.cli("mailing", "send", "--list", str(folder / "list.csv"), "--text", str(folder / "body.txt"), "--from",
                   "news@printer.test", "--subject", "News", "--header", "X-Mailer: list", "--stream", "letters",
                   "--no-wait")


def _fill_refusals(world):
    node = world.node
    node.cli("hosted", "add", "two-primaries.test", "--primary", PRIMARIES, "--profile", "listed")
    node.cli("recipients", "load", "-", input_text=LISTED + "\n")
    world.state["deferred"] = _send(world, [LISTED])
    _send(world, ["old@diverted.test"])
    _send(world, [f"user{number}@two-hosts.test" for number in range(20)])
    for number in range(48):  # Each node counts its own refusals.
        _send(world, [f"user@d{number}.wrong.test"])
    _send_in_stream(world, UNKNOWN[:UNKNOWN_IN_SAMPLE])
    _wait_suppressed(node, ".unknown.test", UNKNOWN_IN_SAMPLE)
    wait_until(lambda: {one[0] for one in _actions(node)} == set(ACTIONS), SECONDS,
               lambda: str(node.cli_json("action", "list")), poll=0.5)
    wait_until(lambda: all(_deferral(world)), SECONDS, lambda: f"a rule and its deadline: {_deferral(world)}", poll=0.5)
    wait_output(node, f"queue list --recipient {POSTMASTER}", REPORTER)


def _fill_webhook(world):
    world.webhook.answer = lambda body: 500 if b"poison@" in body else 204
    world.node.cli("webhook", "add", "picky", world.webhook.url, "--types", "delivered", "--stream", "letters")
    _send_in_stream(world, ["poison@office.good.test"])

    def is_set_aside():
        _send_in_stream(world, ["other@office.good.test"])
        return "webhook resend picky" in str(world.node.status()["warnings"])
    wait_until(is_set_aside, SECONDS, "an event is set aside", poll=2)


def fill(world):
    """The cluster has POLICY and a secrets key."""
    node, second = world.cluster.nodes[:2]
    second.kill()
    shutil.rmtree(second.data)
    rebuilds.wait_rebuilt(second, node, 1)
    node.cli("node", "undrain", "--node", "2")
    node.cli("user", "add", "audited", "--senders", "@before.test")
    node.cli("user", "change", "audited", "--senders", "@after.test")
    for part in (_fill_rules, _fill_refusals, _fill_webhook):
        part(world)


@contextlib.contextmanager
def _acme_proxy(world):
    with acme_proxy.Proxy(world.site.files / "cert.pem", world.site.files / "key.pem", CA_PORT) as proxy:
        try:
            yield proxy
        finally:
            proxy.shutdown()


def _change_ca(world, proxy, directory):
    """To a CA that creates accounts, and fails all orders."""
    body = json.dumps({name: f"{proxy.url}/{name}" for name in ("newNonce", "newAccount", "newOrder")}).encode()
    fields = {"Replay-Nonce": "bm9uY2Vz", "Location": f"{proxy.url}/account"}
    proxy.fault = lambda path: (500 if path == "/newOrder" else 200, fields, body)
    world.node.cli("acme", "enable", "--accept-terms", "--acme-directory", directory,
                   "--acme-authority", str(proxy.authority))


def _wait_acme(node, state):
    wait_until(lambda: level_4_keys.acme_states(node) == {level_4_keys.ORDERED: state}, SECONDS,
               lambda: f"{state}: {level_4_keys.acme_states(node)}", poll=0.3)


def _fill_acme(world):
    site = world.site
    site.zone[level_4_keys.ORDERED] = dns_responder.Answer(((dns_responder.A, "127.0.0.1"),))
    with _acme_proxy(world) as proxy, \
            pebble.Pebble(site.folder, level_4_keys.CHALLENGE_PORT, f"127.0.0.1:{site.dns_port}") as ca:
        proxy.forward_to(ca)
        world.node.cli("acme", "enable", "--accept-terms", "--acme-directory", proxy.directory, "--acme-authority",
                       str(proxy.authority), "--shared-only", "--shared-name", level_4_keys.ORDERED)
        _wait_acme(world.node, "VALID")
        _change_ca(world, proxy, f"{proxy.url}/staging")
        _wait_acme(world.node, "FAILED")


def _fill_members(world):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        # Since 0.6.0 the exit code reports the ports of the node files.
        applied = pool.submit(world.node.cli, "apply", "-", input_text=MEMBERS, timeout=SECONDS, check=False)
        while concurrent.futures.wait([applied], 0.1).not_done:
            for node in world.cluster.nodes:
                rebuilds.supervise(node)
        expect("changes made" in applied.result().stdout, f"{applied.result()}")


def _kill_during_a_rebuild(world):
    first, second, third = world.cluster.nodes
    for _ in range(2):
        first.kill()
        first.start()
    wait_until(lambda: third.metric("holdfast_failures_tolerated") == 1, SECONDS, "node 1 is back", poll=0.3)
    third.cli("node", "rebuild", "--reason", "a sample")
    wait_until(lambda: (third.data / "before-rebuild-1/store").exists(), SECONDS, third.log_tail, poll=0.01)
    for node in (third, second, first):
        node.kill()


def make(release):
    """With the programs that HOLDFAST_BIN names."""
    made = sample.Sample(release, 0, 3, [], [], [], released.RELEASES[release].level)
    with _prepared(made) as world, tempfile.TemporaryDirectory() as name:
        node, folder = world.node, pathlib.Path(name)
        with sample.clock_at(time.time() - 25 * 3600):
            world.cluster.start()
            fill_doubts(world)
            for one in world.cluster.nodes:
                one.kill()
                (one.data / "clock").unlink(missing_ok=True)  # Otherwise it would ignore the jump.
        world.cluster.start()
        for part in (fill, _fill_members, _fill_acme):
            part(world)
        world.state.update(actions=_actions(node), deferral=_deferral(world))
        (world.site.files / CLUSTER_FILE).write_text(node.cli("export").stdout)
        side_files.make_backup(node, world.site)
        made.answers = {question: make_sample.lasting(node.cli_json(*question.split()))
                        for question in ("audit list --object audited", "trace --from scan@printer.test")}
        _kill_during_a_rebuild(world)
        made.made = time.time()
        for number, one in enumerate(world.cluster.nodes, 1):
            shutil.copytree(one.data, folder / f"node{number}", ignore=shutil.ignore_patterns(one.socket.name))
        shutil.copytree(world.site.files, folder / sample.FILES)
        sample.write(f"{release}-level5", made, folder)


@contextlib.contextmanager
def opened(name, later_seconds):
    old = sample.read(name)
    with sample.clock_at(old.made + later_seconds), _prepared(old, name) as world:
        world.cluster.start()
        yield world


def the_rebuild_finishes_and_the_earlier_one_is_remembered(world):
    first, second, third = world.cluster.nodes
    rebuilds.wait_rebuilt(third, first, 2)
    wait_until(lambda: not list(third.data.glob("before-rebuild-*")), SECONDS, "the old store is deleted")
    refused = second.cli("node", "rebuild", "--reason", "a test", check=False)
    expect("already rebuilt within 12h" in refused.stderr, f"{refused}")
    return world.cluster.compare_replicas()


def records_actions_and_crashes_are_there(world):
    sample.expect_answers(world.node, world.old.answers)
    expect_equal(_actions(world.node), world.state["actions"], "automatic actions")
    expect_equal(_deferral(world), world.state["deferral"], "the outcome rule and its deadline")
    wait_output(world.node, "hosted show two-primaries.test", HOSTS["good"][0])
    statements.wait_for(world.node, "crashes")


def the_members_match_the_cluster_file(world):
    expect(level_4_keys.thumbprint(), "the answer at the port that only the member's settings name")
    expect("event=restart_requested" not in world.node.log_text(), "the file `member` was not read")
    wait_output(world.node, "export", 'source_addresses: "192.0.2.2"')
    # The node files have other ports than when it was exported, so the exit code reports overrides.
    result = world.node.cli("--output", "json", "apply", str(world.site.files / CLUSTER_FILE), "--dry-run", check=False)
    expect(result.stdout and not json.loads(result.stdout)["changes"], f"{result}")


def mail_takes_the_fallback_and_the_other_host(world):
    for recipient in ("new@diverted.test", "new@two-hosts.test"):
        _send(world, [recipient])
        _taken(world, "good", recipient)


def waiting_mail_keeps_what_rules_did(world):
    node = world.node
    world.hosts["later"].answers["RCPT"] = lambda session: ARCHIVE in session.last["RCPT"] and "550 5.1.1 User unknown"
    node.cli("queue", "retry", "--all")
    for one in _taken(world, "later", REDIRECTED, 2):
        header = one.content.decode()
        expect(REWRITTEN in header and "X-Environment: staging" in header and "X-Mailer" not in header, header)
    _taken(world, "later", "tickets@office.good.test")
    expect(REPORTER in _taken(world, "later", POSTMASTER)[0].mail, "the sender of the report")
    wait_output(node, f"kept list --unreported --recipient {ARCHIVE}", world.state["ruled"])


def old_and_new_refusals_count_together(world):
    for domain, recipients, before, after in ((".doubtful.test", DOUBTED, 0, len(DOUBTED)),
                                              (".unknown.test", UNKNOWN[UNKNOWN_IN_SAMPLE:], UNKNOWN_IN_SAMPLE, 0)):
        _wait_suppressed(world.node, domain, before)
        _send_in_stream(world, recipients)
        _wait_suppressed(world.node, domain, after)


def the_event_that_was_set_aside_is_sent(world):
    expect("poison@" not in str(world.webhook.events()), "it was sent without a request")
    world.node.cli("webhook", "resend", "picky")
    expect("poison@" in str(world.webhook.events()), f"{world.webhook.events()}")


def a_return_to_the_previous_ca_cancels_the_order(world):
    with _acme_proxy(world) as proxy:
        _wait_acme(world.node, "FAILED")
        _change_ca(world, proxy, proxy.directory)
        _wait_acme(world.node, "VALID")


def the_backup_restores_rules_and_both_primaries(world):
    with harness.Node(world.cluster.options) as node:
        node.start()
        node.cli("restore", str(world.site.files / side_files.BACKUP))
        wait_output(node, "explain jane@staged.test", REDIRECTED)
        wait_output(node, "hosted show two-primaries.test", HOSTS["good"][0])


CASES = (the_rebuild_finishes_and_the_earlier_one_is_remembered, records_actions_and_crashes_are_there,
         the_members_match_the_cluster_file, mail_takes_the_fallback_and_the_other_host,
         waiting_mail_keeps_what_rules_did, old_and_new_refusals_count_together, the_event_that_was_set_aside_is_sent,
         a_return_to_the_previous_ca_cancels_the_order, the_backup_restores_rules_and_both_primaries)
