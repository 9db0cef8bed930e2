"""The stored templates and tracked links of upgrade_from_setup.py, as an application and its readers see them."""

import base64
import contextlib
import email
import email.policy
import http.client
import json
import re
import urllib.parse

import cases
import certs
import mailings
import netns
import scripted_smtp
from cases import expect, expect_equal

USER, SENDER = "campaigns", "offers@shop.example"
TARGET = "https://shop.example/offer?code="
MAILGUN = "/v3/shop.example"
OFFER = {"from": SENDER, "subject": "Offer {{code}}", "html": f'<body><a href="{TARGET}{{{{code}}}}">x</a></body>'}
# Feature level 7 has another engine for the providers' routes.
RECEIPT = "<p>{{#if paid}}Paid{{else}}Due{{/if}}:{{#each items}} {{name}}{{/each}}{{missing}}</p>"
VARIABLES, RENDERED = {"paid": True, "items": [{"name": "tea"}, {"name": "<b>"}]}, "<p>Paid: tea &lt;b&gt;</p>"
READERS = [f"reader{number}" for number in range(30)]
POLICY = """
routes {{ destination: "readers.test" next_hop: "{hop}" }}
streams {{ name: "tracked" kind: BULK unsubscribe_url: "https://relay.example.com" allow_tracking: true }}
"""


class Templates:
    """`world` is that of upgrade_from_setup.py. A reader's name is also the code in the target of their link."""

    def __init__(self, stack, world):
        self._world, self._host = world, stack.enter_context(scripted_smtp.Host(netns.HUB))
        self.policy = POLICY.format(hop=self._host.hop)
        self._key, self._mailing, self._stored = "", "", []
        self._clicked, self._latest, self._sent = 0, [], list(READERS)

    def _request(self, node, method, path, body=None, headers=None):
        connection = http.client.HTTPSConnection(node.address, 443, timeout=cases.HANG_SECONDS,
                                                 context=certs.client_context())
        with contextlib.closing(connection):
            connection.request(method, path, body, headers or {})
            response = connection.getresponse()
            return response.status, response.headers, response.read()

    def _call(self, node, method, path, fields=None):
        if path.startswith(MAILGUN):
            login, kind = "Basic " + base64.b64encode(f"api:{self._key}".encode()).decode(), "x-www-form-urlencoded"
            body = fields and urllib.parse.urlencode(fields)
        else:
            login, kind, body = f"Bearer {self._key}", "json", fields and json.dumps(fields)
        status, _, answer = self._request(node, method, path, body,
                                          {"Authorization": login, "Content-Type": f"application/{kind}"})
        expect(status < 300, f"{method} {path} at {node.name}: {status} {answer}")
        return json.loads(answer)

    def _message(self, reader):
        def found():
            return [one for one in self._host.taken if f"<{reader}@readers.test>" in one.rcpts[0]]
        taken = cases.wait_until(found, cases.HANG_SECONDS, f"the message for {reader}")[0]
        return email.message_from_bytes(taken.content, policy=email.policy.default)

    def _html(self, reader):
        return self._message(reader).get_body(("html",)).get_content().strip()

    def _follow(self, node, reader):
        image, link = (re.search(rf"/track/{kind}/[\w-]+", self._html(reader))[0] for kind in ("open", "click"))
        status, headers, _ = self._request(node, "GET", image)
        expect_equal((status, headers["Content-Type"]), (200, "image/gif"), f"the image of {reader} at {node.name}")
        status, headers, _ = self._request(node, "GET", link)
        expect_equal((status, headers["Location"]), (302, TARGET + reader), f"the link of {reader} at {node.name}")

    def _read(self, node):
        return [self._call(node, "GET", f"/v1/templates/{name}") for name in ("offer", "receipt")]

    def create(self):
        node = self._world.node
        node.cli("user", "add", USER, "--senders", SENDER)
        self._key = node.cli_json("user", "key", "add", USER, "--scopes", "send,events")["key"]
        self._call(node, "PUT", "/v1/templates/offer", OFFER)
        self._call(node, "POST", f"{MAILGUN}/templates", {"name": "receipt", "template": RECEIPT})
        self._stored = self._read(node)
        self._mailing = self._call(node, "POST", "/v1/mailings", {
            "template": "offer", "stream": "tracked", "track_opens": True, "track_clicks": True, "summary": False,
            "recipients": [{"email": f"{one}@readers.test", "variables": {"code": one}} for one in READERS],
        })["mailing"]["id"]
        for reader in READERS:
            self._message(reader)

    def _send(self, node):
        """Sends both templates. Returns the reader of the tracked one."""
        reader, buyer = f"single{len(self._sent)}", f"buyer{len(self._sent)}"
        self._sent += [reader, buyer]
        self._call(node, "POST", "/v1/messages", {
            "template": "offer", "to": f"{reader}@readers.test", "variables": {"code": reader}, "stream": "tracked",
            "track_opens": True, "track_clicks": True})
        self._call(node, "POST", f"{MAILGUN}/messages", {
            "from": SENDER, "to": f"{buyer}@readers.test", "subject": "Receipt", "template": "receipt",
            "t:variables": json.dumps(VARIABLES)})
        expect_equal((self._message(reader)["Subject"], self._html(buyer)), (f"Offer {reader}", RENDERED), node.name)
        return reader

    def check(self):
        """Each node sends the templates, and serves links: an unused and a used one of the first mailing, and those
        that all nodes sent at the last check, when some ran another version."""
        world = self._world
        for node in world.nodes:
            for before, now in zip(self._stored, self._read(node)):
                expect_equal({key: now.get(key) for key in before}, before, f"a template at {node.name}")
            for reader in (READERS[self._clicked], READERS[0], *self._latest):
                self._follow(node, reader)
            self._clicked += 1
        self._latest = [self._send(node) for node in world.nodes]
        for node in world.nodes:
            def counts(node=node):
                counts = mailings.status(node, self._mailing)["counts"]
                return int(counts["opens"]), int(counts["clicks"])
            world.wait(lambda: min(counts()) >= self._clicked, "the opens and clicks are counted")
            expect_equal(counts(), (self._clicked, self._clicked), f"opens and clicks at {node.name}")
        return f"{self._clicked} clicks"

    def each_reader_counts_once(self):
        world = self._world
        expect_equal(sorted(self._host.delivered()), sorted(f"{one}@readers.test" for one in self._sent), "recipients")
        singles = [one for one in self._sent if one.startswith("single") and one not in self._latest]
        expected = sorted(TARGET + one for one in READERS[:self._clicked] + singles)

        def targets():
            page = self._call(world.node, "GET", "/v1/events?types=clicked&limit=100")
            return sorted(event["url"] for event in page["events"])
        world.wait(lambda: len(targets()) >= len(expected), "the events of all clicks")
        expect_equal(targets(), expected, "the targets in the events")
        link = re.search(r"/unsubscribe/[\w-]+", self._message(READERS[0])["List-Unsubscribe"])[0]
        status, _, _ = self._request(world.node, "POST", link, "List-Unsubscribe=One-Click",
                                     {"Content-Type": "application/x-www-form-urlencoded"})
        expect_equal(status, 200, "one-click unsubscribe")
        world.wait(lambda: f"{READERS[0]}@readers.test" in world.node.cli("suppression", "export").stdout, "opt-out")
        return f"{len(self._sent)} messages, {len(expected)} clicks"
