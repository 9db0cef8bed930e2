"""The sample RELEASE-level6: three nodes with the state of feature level 6. make() creates it, and CASES use it.

The nodes have no supervisor, and have stored new ports for their next start. wire_sample.py records fill() too.
The ports are stored, so they are fixed. That needs sample.enter_network().
"""

import base64
import contextlib
import dataclasses
import email
import email.policy
import http.client
import json
import pathlib
import re
import shutil
import socket
import tempfile
import time

import certs
import cluster as cluster_module
import credentials
import emails
import harness
import level_3
import level_5
import make_sample
import released
import reports_world
import sample
import scripted_smtp
import side_files
import statements
from cases import expect, expect_equal, wait_until
from level_4 import wait_output

SECONDS = 90
PORT, WEBHOOK_PORT, NEW_PORT = 2531, 8027, 2532
# Name -> address and replies. Mail waits at all but `good`.
HOSTS = {"good": ("127.0.0.31", {}), "later": ("127.0.0.32", {"RCPT": "451 4.2.0 Later"}),
         "busy": ("127.0.0.33", {}), "provider": ("127.0.0.1", {"RCPT": "451 4.2.0 Later"})}
HOP = {name: f"[{address}]:{PORT}" for name, (address, _) in HOSTS.items()}
THROTTLED = "421 4.7.28 Unusual rate of mail from your IP address. Mail has been temporarily rate limited"
USER, TOKEN = "campaigns", "a-token-for-a-sample"
SENDER, REWRITTEN = "root@shop.example", "Alerts <relay@shop.example>"
TARGET = "https://shop.example/offer?code="
ROUTES = "".join(f'routes {{ destination: ".{name}.six.test" next_hop: "{HOP[name]}" }}\n'
                 for name in ("good", "later", "busy"))
PROVIDER_ROUTE = (f'routes {{ destination: ".provider.six.test" next_hop: "{HOP["provider"]}" '
                  'keep_provider_fields: true login { user_secret: "token" password_secret: "token" } }\n')
POLICY = ROUTES + f"""
rules {{ name: "alerts" senders: "root@" rewrite_sender: "{REWRITTEN}" rewrite_in: "From" add_reply_to: true }}
streams {{ name: "tracked" kind: BULK unsubscribe_url: "https://mail.shop.example" allow_tracking: true }}
"""
TEMPLATE = {"from": SENDER, "subject": "Offer {{code}}", "html": f'<body><a href="{TARGET}{{{{code}}}}">x</a></body>'}
CLICKER, READER, WAITING = "clicker@a.good.six.test", "reader@a.good.six.test", "waiting@a.later.six.test"
BOUND, SLOWED = "list@a.provider.six.test", "user@a.busy.six.test"


@dataclasses.dataclass
class World:
    cluster: cluster_module.Cluster
    site: credentials.Site
    hosts: dict[str, scripted_smtp.Host]
    state: dict
    old: sample.Sample | None = None

    @property
    def node(self):
        return self.cluster.nodes[0]


@contextlib.contextmanager
def surrounded(cluster, site, old=None):
    """Starts the servers that POLICY and PROVIDER_ROUTE name."""
    tls = certs.server_context(site.folder / "cert.pem", site.folder / "key.pem")
    with contextlib.ExitStack() as stack:
        hosts = {name: stack.enter_context(scripted_smtp.Host(
            address, PORT, dict(answers), **({"tls": tls, "keywords": ("AUTH PLAIN",)} if name == "provider" else {})))
            for name, (address, answers) in HOSTS.items()}
        yield World(cluster, site, hosts, old.level_6 if old else {}, old)


@contextlib.contextmanager
def _prepared(old, name=None):
    """New nodes, or those of the sample `name`. They are not started."""
    with credentials.site() as site:
        options = site.options(policy_file=not name, retry_waits=("1h",), expiry="5d")
        with level_5.FixedCluster(3, options, sample.CLUSTER_ID) as cluster, surrounded(cluster, site, old) as world:
            level_3.add_api(world.node)
            if name:
                sample.unpack(name, sample.FILES, site.files)
                for number, node in enumerate(cluster.nodes, 1):
                    sample.unpack(name, f"node{number}", node.data)
            else:
                world.node.cli("secret", "key", "create", "--file", str(site.files / credentials.SECRETS_KEY))
            yield world


def _send(world, recipient, fields=""):
    content = f"From: {SENDER}\r\nSubject: Hello\r\n{fields}\r\nA message\r\n".encode()
    return make_sample.QUEUED_AS.search(emails.send(world.node.smtp_port, [recipient], content, SENDER))[1]


def _taken(world, host, recipient):
    def found():
        return [one for one in world.hosts[host].taken if recipient in map(scripted_smtp.path_of, one.rcpts)]
    [taken] = wait_until(found, SECONDS, f"a message for {recipient} at `{host}`")
    return email.message_from_bytes(taken.content, policy=email.policy.default)


def _links(message):
    """The paths of the image and of the link."""
    return [re.search(rf"/track/{kind}/\w+", message.get_content())[0] for kind in ("open", "click")]


def _follow(links, code):
    level_3.request("GET", links[0], None, {})
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", level_3.API_PORT, timeout=SECONDS)) as connection:
        connection.request("GET", links[1])
        expect_equal(connection.getresponse().headers["Location"], TARGET + code, "the link's target")


def _webhook(world):
    return next(one for one in world.node.cli_json("webhook", "list")["webhooks"] if one["name"] == "clicks")


def _fill_tracking(world):
    node, state = world.node, world.state
    node.cli("user", "add", USER, "--senders", "@shop.example")
    state["api_key"] = node.cli_json("user", "key", "add", USER, "--scopes", "send")["key"]
    node.cli("webhook", "add", "clicks", f"http://127.0.0.1:{WEBHOOK_PORT}", "--types", "opened,clicked")
    level_3.call(state, "PUT", "/v1/templates/offer", TEMPLATE)
    recipients = [{"email": one, "variables": {"code": one.partition("@")[0]}} for one in (CLICKER, READER, WAITING)]
    state["mailing"] = level_3.call(state, "POST", "/v1/mailings", {
        "template": "offer", "stream": "tracked", "track_opens": True, "track_clicks": True, "summary": False,
        "recipients": recipients})["mailing"]["id"]
    state["used_links"], state["links"] = (_links(_taken(world, "good", one)) for one in (CLICKER, READER))
    _follow(state["used_links"], "clicker")
    level_3.wait_counts(state, state["mailing"], delivered=2, waiting=1, opens=1, clicks=1)
    # Nothing listens at the webhook's port.
    wait_until(lambda: any("webhook=clicks to=" in one.log_text() for one in world.cluster.nodes), SECONDS,
               lambda: f"the webhook moves: {_webhook(world)}", poll=0.5)


def _fill_waiting_mail(world):
    node, busy = world.node, world.hosts["busy"]
    world.state["bound"] = _send(world, BOUND, 'X-SMTPAPI: {"to": ["a@customers.test", "b@customers.test"]}\r\n')
    wait_output(node, f"queue show {world.state['bound']}", "451")
    _send(world, f"first.{SLOWED}")
    _taken(world, "busy", f"first.{SLOWED}")
    busy.answers["RCPT"] = THROTTLED
    world.state["slowed"] = _send(world, SLOWED)
    wait_output(node, f"queue why {world.state['slowed']}", "throttled")


def fill(world, policy=""):
    """The cluster has a secrets key, and its first node the API. `policy` is kept beside POLICY."""
    world.node.cli("secret", "set", "token", input_text=TOKEN)
    world.node.apply_policy(policy_extra=policy + POLICY + PROVIDER_ROUTE, retry_waits=("1h",), expiry="5d")
    _fill_tracking(world)
    _fill_waiting_mail(world)


def _store_new_ports(world):
    members = "".join(f'members {{ hostname: "node{number}.test" '
                      f'services {{ acme_addresses: "*:{NEW_PORT + number}" }} }}\n' for number in (1, 2, 3))
    # The exit code reports the ports of the node files.
    run = world.node.cli("apply", "-", input_text=members, check=False)
    expect("stored for its next start" in run.stdout and "3 changes made" in run.stdout, f"{run}")


def make(release):
    """With the programs that HOLDFAST_BIN names."""
    made = sample.Sample(release, 0, 3, [], [], [], released.RELEASES[release].level)
    with _prepared(made) as world, tempfile.TemporaryDirectory() as name:
        node, folder = world.node, pathlib.Path(name)
        world.cluster.start()
        fill(world)
        side_files.make_backup(node, world.site)
        _store_new_ports(world)
        world.state["template"] = level_3.call(world.state, "GET", "/v1/templates/offer")
        made.answers = {question: make_sample.lasting(node.cli_json(*question.split()))
                        for question in (f"trace --to {CLICKER}",)}
        for one in world.cluster.nodes:
            one.kill()
        made.made = time.time()
        for number, one in enumerate(world.cluster.nodes, 1):
            shutil.copytree(one.data, folder / f"node{number}", ignore=shutil.ignore_patterns(one.socket.name))
        shutil.copytree(world.site.files, folder / sample.FILES)
        sample.write(f"{release}-level6", made, folder)


@contextlib.contextmanager
def opened(name, later_seconds):
    old = sample.read(name)
    with sample.clock_at(old.made + later_seconds), _prepared(old, name) as world:
        world.cluster.start()
        yield world


def the_stored_ports_are_open(world):
    for number in (1, 2, 3):
        socket.create_connection(("127.0.0.9", NEW_PORT + number), SECONDS).close()


def the_template_is_there_and_is_sent(world):
    stored = world.state["template"]
    expect_equal(sample.restricted(level_3.call(world.state, "GET", "/v1/templates/offer"), stored), stored, "template")
    level_3.call(world.state, "POST", "/v1/messages",
                 {"template": "offer", "to": "new@a.good.six.test", "variables": {"code": "new"}})
    expect_equal(_taken(world, "good", "new@a.good.six.test")["Subject"], "Offer new", "the subject")


def old_links_work_and_each_recipient_counts_once(world):
    state = world.state
    sample.expect_answers(world.node, world.old.answers)
    level_3.wait_counts(state, state["mailing"], opens=1, clicks=1)
    _follow(state["used_links"], "clicker")
    _follow(state["links"], "reader")
    wait_until(lambda: world.node.metric("holdfast_tracking_waiting") == 0, SECONDS, "all requests are counted")
    level_3.wait_counts(state, state["mailing"], opens=2, clicks=2)


def the_webhook_that_had_moved_gets_its_events(world):
    with reports_world.Receiver(port=WEBHOOK_PORT) as receiver:
        def clicks():
            return {one["url"] for one in receiver.events() if one["type"] == "clicked"}
        wait_until(lambda: clicks() == {TARGET + "clicker", TARGET + "reader"}, SECONDS,
                   lambda: f"{clicks()}: {_webhook(world)}", poll=0.3)


def mail_for_the_provider_goes_nowhere_else(world):
    node, provider = world.node, world.hosts["provider"]
    elsewhere = f'routes {{ destination: ".provider.six.test" next_hop: "{HOP["good"]}" }}\n'
    original = node.cli("policy", "show").stdout
    node.apply_policy(policy_extra=POLICY + elsewhere)
    node.cli("queue", "retry", world.state["bound"])
    statements.wait_for(node, "provider_mail_held")
    del provider.answers["RCPT"]
    node.cli("policy", "apply", "-", input_text=original)
    node.cli("queue", "release", world.state["bound"])
    expect("customers.test" in _taken(world, "provider", BOUND)["X-SMTPAPI"], "the control field")
    expect_equal({base64.b64decode(line.split()[2]).decode() for line in provider.said("AUTH")},
                 {f"\0{TOKEN}\0{TOKEN}"}, "the login")


def waiting_mail_is_rewritten_and_tracked(world):
    del world.hosts["later"].answers["RCPT"]
    world.node.cli("queue", "retry", "--all")
    for message in (_taken(world, "later", WAITING), _taken(world, "busy", SLOWED)):
        expect_equal((message["From"], message["Reply-To"]), (REWRITTEN, SENDER), "From and Reply-To")
    _follow(_links(_taken(world, "later", WAITING)), "waiting")
    level_3.wait_counts(world.state, world.state["mailing"], delivered=3, opens=3, clicks=3)


def the_backup_restores_the_template_and_the_links(world):
    for node in world.cluster.nodes:
        node.kill()  # The new node takes the API's port.
    with harness.Node(world.cluster.options) as node:
        level_3.add_api(node)
        node.start()
        node.cli("restore", str(world.site.files / side_files.BACKUP))
        expect(TARGET in json.dumps(level_3.call(world.state, "GET", "/v1/templates/offer")), "the template")
        _follow(world.state["links"], "reader")


CASES = (the_stored_ports_are_open, the_template_is_there_and_is_sent, old_links_work_and_each_recipient_counts_once,
         the_webhook_that_had_moved_gets_its_events, mail_for_the_provider_goes_nowhere_else,
         waiting_mail_is_rewritten_and_tracked, the_backup_restores_the_template_and_the_links)
