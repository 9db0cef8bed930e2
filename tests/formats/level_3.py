"""The state of feature level 3 in a sample: fill() creates it, and CASES use it.

A primary and a webhook are stored with their ports, so these are fixed. That needs sample.enter_network().
"""

import base64
import contextlib
import hmac
import http.client
import http.server
import json
import re
import smtplib
import threading

import cases
import credentials
import emails
import sample
import sink as sink_module
import smtp_client
from cases import expect, expect_equal

SINK_PORT, WEBHOOK_PORT, API_PORT = 2525, 8025, 8080
SECONDS = 60
HOSTED = "customer.test"
SENDER = "sender@outside.test"
POLICY = f"""
domain_profiles {{ name: "sample" verify: LIST_ONLY keep_delivered: "7d" }}
routes {{ destination: "people.test" next_hop: "[127.0.0.1]:{SINK_PORT}" }}
routes {{ destination: "{credentials.DOMAIN}" next_hop: "[127.0.0.1]:{SINK_PORT}" }}
streams {{ name: "news" kind: BULK unsubscribe_url: "https://mail.shop.example" return_domain: "bounce.shop.example" }}
"""
TEMPLATE = {"from": credentials.SENDER, "stream": "news", "subject": "News", "text": "Your code is {{code}}."}
ORDER = {"from": credentials.SENDER, "to": ["order@people.test"], "subject": "Order", "text": "Thank you."}
# By an operator, by a bounce, and by the unsubscribe link.
SUPPRESSED = ("manual", "reject", "gone")
QUESTIONS = tuple(f"suppression show {name}@people.test" for name in SUPPRESSED)


class _WebhookHandler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.server.posts.append((self.headers, self.rfile.read(int(self.headers["Content-Length"]))))
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


class Receivers:
    """The webhook's receiver, and a sink that is the primary and also gets the mailings."""

    def __init__(self, defer_tries):
        self.sink = sink_module.Sink(sink_module.SinkOptions(defer_tries=defer_tries, defer_reply=sample.DEFERRAL),
                                     SINK_PORT)
        self._server = http.server.ThreadingHTTPServer(("127.0.0.1", WEBHOOK_PORT), _WebhookHandler)
        self._server.posts = []

    def __enter__(self):
        self.sink.__enter__()
        threading.Thread(target=self._server.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *reason):
        self._server.shutdown()
        self._server.server_close()
        self.sink.__exit__(*reason)

    def mail_for(self, address):
        return emails.arrived_for(self.sink, address)[0].content

    def reported(self, secret):
        """The recipients of the webhook's events. Each request must be signed with the secret."""
        key, found = base64.b64decode(secret.removeprefix("whsec_")), set()
        for fields, body in self._server.posts:
            mac = hmac.digest(key, f"{fields['webhook-id']}.{fields['webhook-timestamp']}.".encode() + body, "sha256")
            expect_equal(fields["webhook-signature"], f"v1,{base64.b64encode(mac).decode()}", "the signature")
            found.update(address for event in json.loads(body)["data"] for address in event["recipients"])
        return found


def add_api(node):
    """For one node, before it starts."""
    node.config.write_text(node.config.read_text() + f'api {{ address: "127.0.0.1:{API_PORT}" }}\n')


def request(method, path, body, fields):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", API_PORT, timeout=SECONDS)) as connection:
        connection.request(method, path, body, fields)
        response = connection.getresponse()
        content = response.read()
    expect(response.status < 300, f"{method} {path}: {response.status} {content}")
    return content


def call(state, method, path, body=None, **fields):
    fields |= {"Authorization": f"Bearer {state['api_key']}", "Content-Type": "application/json"}
    return json.loads(request(method, path, body and json.dumps(body), fields))


def _order(state):
    return call(state, "POST", "/v1/messages", ORDER, **{"Idempotency-Key": "order-1"})


def unsubscribe(node, name, link):
    request("POST", link, "List-Unsubscribe=One-Click", {"Content-Type": "application/x-www-form-urlencoded"})
    wait_suppressed(node, name)


def wait_suppressed(node, name):
    cases.wait_until(lambda: f"{name}@people.test" in node.cli("suppression", "export").stdout, SECONDS,
                     f"{name} is suppressed", poll=0.2)


def _batch(*names):
    return {"recipients": [{"email": f"{name}@people.test", "variables": {"code": name.upper()}} for name in names]}


def wait_counts(state, mailing, **wanted):
    def counts():
        return call(state, "GET", f"/v1/mailings/{mailing}")["mailing"]["counts"]
    cases.wait_until(lambda: wanted.items() <= {name: int(value) for name, value in counts().items()}.items(), SECONDS,
                     lambda: f"{wanted}: {counts()}", poll=0.2)


def connect(node):
    return smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", SECONDS, (sample.UNTRUSTED, 0))


def _send_hosted(node, name):
    """The body is large enough to be stored compressed."""
    with connect(node) as client:
        client.sendmail(SENDER, f"{name}@{HOSTED}", sample.message(name, SENDER, f"{name}@{HOSTED}", 50_000))


def _fill_hosted(node, receivers, state):
    node.cli("hosted", "add", HOSTED, "--primary", f"[127.0.0.1]:{SINK_PORT}", "--profile", "sample")
    path = node.directory / "list.txt"
    path.write_text("".join(f"{name}@{HOSTED}\n" for name in ("anna", "ben", "cleo", "defer")))
    node.cli("recipients", "load", str(path))
    path.write_text(f"info@{HOSTED} ben@{HOSTED}\nsales@{HOSTED} cleo@{HOSTED}\n")
    node.cli("recipients", "load", "--aliases", str(path))
    for name in ("anna", "defer"):
        _send_hosted(node, name)
    state["kept_digest"] = smtp_client.digest(receivers.mail_for(f"anna@{HOSTED}"))


def _fill_mailings(node, receivers, state):
    node.cli("suppression", "add", "manual@people.test", "--note", "a sample")
    batch = _batch("reader", "defer", *SUPPRESSED)
    state["paused"] = call(state, "POST", "/v1/mailings", TEMPLATE | batch)["mailing"]["id"]
    wait_counts(state, state["paused"], delivered=2, bounced=1, suppressed=1, waiting=1)
    node.cli("mailing", "pause", state["paused"], "--reason", "a sample")
    state["link"], link = (re.search(rb"/unsubscribe/[^>]+", receivers.mail_for(f"{name}@people.test"))[0].decode()
                           for name in ("reader", "gone"))
    unsubscribe(node, "gone", link)
    wait_suppressed(node, "reject")
    state["draft"] = call(state, "POST", "/v1/mailings", TEMPLATE | {"draft": True})["mailing"]["id"]
    call(state, "PUT", f"/v1/mailings/{state['draft']}/batches/0", _batch("drafted", *SUPPRESSED))


def fill(node, receivers):
    """The node has the API, POLICY and credentials.USER. Returns Sample.level_3."""
    state = {"api_key": node.cli_json("user", "key", "add", credentials.USER, "--scopes", "send")["key"]}
    added = node.cli("webhook", "add", "crm", f"http://127.0.0.1:{WEBHOOK_PORT}/hook", "--types", "delivered",
                     "--user", credentials.USER)
    state["webhook_secret"] = re.search(r"whsec_\S+", added.stdout)[0]
    state["order"] = _order(state)
    cases.wait_until(lambda: receivers.reported(state["webhook_secret"]), SECONDS, "the webhook's first event")
    _fill_hosted(node, receivers, state)
    node.cli("webhook", "pause", "crm", "--reason", "a sample")
    _fill_mailings(node, receivers, state)
    return state


def _expect_lists(node, receivers, alias, target):
    with connect(node) as client:
        client.ehlo()
        client.mail(SENDER)
        expect_equal(client.rcpt(f"unlisted@{HOSTED}")[0], 550, "the reply for an unlisted recipient")
    _send_hosted(node, alias)
    receivers.mail_for(f"{target}@{HOSTED}")


def expect_restored(node, receivers):
    """The node was restored from the sample's backup."""
    _expect_lists(node, receivers, "sales", "cleo")
    for name in SUPPRESSED:
        wait_suppressed(node, name)


def the_hosted_domain_gets_waiting_and_new_mail(world):
    node = world.cluster.nodes[-1]
    node.cli("queue", "retry", "--destination", HOSTED)
    content = sample.message("defer", SENDER, f"defer@{HOSTED}", 50_000)
    expect(world.receivers.mail_for(f"defer@{HOSTED}").endswith(content), "the waiting message has changed")
    _expect_lists(node, world.receivers, "info", "ben")


def kept_mail_is_redelivered(world):
    world.cluster.nodes[-1].cli("redeliver", "--recipient", f"anna@{HOSTED}", "--since", "1d", "--partial",
                                "--reason", "a test")
    expect_equal(smtp_client.digest(world.receivers.mail_for(f"anna@{HOSTED}")), world.old.level_3["kept_digest"],
                 "the digest")


def a_repeated_request_gets_the_old_answer(world):
    expect_equal(_order(world.old.level_3), world.old.level_3["order"], "the answer")


def the_webhook_continues(world):
    def reported():
        return world.receivers.reported(world.old.level_3["webhook_secret"])
    expect_equal(reported(), set(), "events while it is paused")
    world.cluster.nodes[-1].cli("webhook", "resume", "crm")
    cases.wait_until(lambda: reported() >= {"reader@people.test", "gone@people.test"}, SECONDS,
                     lambda: f"the events since the pause: {reported()}")
    expect("order@people.test" not in reported(), "an acknowledged event was sent again")


def the_mailings_finish_without_suppressed_recipients(world):
    state, node = world.old.level_3, world.cluster.nodes[0]
    wait_counts(state, state["paused"], delivered=2, waiting=1)
    node.cli("mailing", "resume", state["paused"])
    node.cli("queue", "retry", "--destination", "people.test")
    call(state, "POST", f"/v1/mailings/{state['draft']}/start", {"batches": 1})
    wait_counts(state, state["paused"], delivered=3, bounced=1, suppressed=1, waiting=0)
    wait_counts(state, state["draft"], delivered=1, suppressed=len(SUPPRESSED), waiting=0)
    for name in ("defer", "drafted"):
        content = world.receivers.mail_for(f"{name}@people.test")
        expect(f"Your code is {name.upper()}.".encode() in content, f"{content}")
    expect("reject@people.test" in node.cli("mailing", "failures", state["paused"]).stdout, "the old failure is lost")


def the_unsubscribe_link_works(world):
    unsubscribe(world.cluster.nodes[0], "reader", world.old.level_3["link"])


def a_manual_suppression_stops_mail_outside_streams(world):
    """The audit log names the objects of an entry from feature level 5 on."""
    def is_wide():
        row, = world.cluster.nodes[0].cli_json("suppression", "show", "manual@people.test")["entries"]
        return row.get("outside_streams", False)
    cases.wait_until(lambda: is_wide() == (world.old.level >= 5), SECONDS, "the scope of the row", poll=0.2)


CASES = (the_hosted_domain_gets_waiting_and_new_mail, kept_mail_is_redelivered, a_repeated_request_gets_the_old_answer,
         the_webhook_continues, the_mailings_finish_without_suppressed_recipients, the_unsubscribe_link_works,
         a_manual_suppression_stops_mail_outside_streams)
