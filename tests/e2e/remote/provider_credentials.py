"""No credential for a provider leaves the cluster, however its use fails.

Every credential contains MARKER, and the providers quote what they are sent.
"""

import base64
import contextlib
import http.server
import json
import pathlib
import re
import sys
import tempfile
import threading

import admin_protos
import cases
import certs
import connect_client
import scripted_smtp
from bulk_world import SECONDS, SENDER, World
from cases import expect, expect_equal, wait_until

MARKER = "zqxj"
TOKEN = f"{MARKER}-api-token"
# These return the policy's text.
EXEMPT = ("PolicyShow", "PolicyDiff")
RETRY = {"retry_waits": ("1s",), "expiry": "6s"}


def quoting(reply):
    def answer(session):
        encoded = session.last["AUTH"].split()[-1]
        decoded = re.sub(r"[\0\1]", " ", base64.b64decode(encoded).decode())
        return f"{reply} {decoded} {encoded}"
    return answer


# By destination. The provider's replies, which quote the credentials.
LOGIN_FAILURES = {
    "later": {"AUTH": "454 4.7.0 try again"},
    "wrong": {"AUTH": "535 5.7.8 invalid"},
    "account": {"AUTH": "535 5.7.139 SmtpClientAuthentication is disabled for the Tenant"},
    "address": {"AUTH": "525 5.7.1 Unauthorized IP address"},
    "fallback": {"AUTH": "535 5.7.8 invalid"},
    "oauth": {"AUTH": "535 5.7.8 invalid"},
    "oauth-refused": {},
    "no-auth": {},
    "no-secret": {},
}
OTHER_REPLIES = {
    "closing": {"AUTH": "421 4.3.2 closing"},
    "garbage": {"AUTH": "what is"},
    "sender": {"MAIL": "553 5.7.1 not owned by"},
    "recipient": {"RCPT": "550 5.1.1 unknown to"},
    "content": {"DOT": "451 4.3.0 not stored for"},
    "delivered": {"DOT": "250 2.0.0 queued for"},
}


class Handler(http.server.BaseHTTPRequestHandler):
    """The token server, and the receiver of webhooks."""

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        code, answer = 200, {"access_token": f"{MARKER}-access-token"}
        if self.path == "/oauth-refused":
            quoted = f"{body} {MARKER}-user-oauth-refused"
            code, answer = 400, {"error": "invalid_grant", "error_description": quoted}
        elif self.path != "/oauth":
            self.server.posts.append(f"{self.path} {body}")
        self.send_response_only(code)
        self.end_headers()
        self.wfile.write(json.dumps(answer).encode())


class Site:
    def __init__(self, stack, folder):
        self.stack = stack
        certificate, key = certs.self_signed(folder)
        self.tls = certs.server_context(certificate, key)
        self.web = stack.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        self.web.posts, self.url = [], f"http://127.0.0.1:{self.web.server_port}"
        threading.Thread(target=self.web.serve_forever, daemon=True).start()
        stack.callback(self.web.shutdown)
        self.world = stack.enter_context(World(environment={"SSL_CERT_FILE": str(certificate)}, **RETRY))
        self.node = self.world.node
        self.ids, self.mailing = {}, None

    def provider(self, answers, keywords=("AUTH PLAIN XOAUTH2",)):
        return self.stack.enter_context(scripted_smtp.Host(answers=answers, tls=self.tls, keywords=keywords))

    def route(self, name, answers):
        host = self.provider(answers, ()) if name == "no-auth" else self.provider(answers)
        self.node.cli("secret", "set", name, input_text=f"{MARKER}-secret-{name}")
        secret = f'password_secret: "{name}"'
        if name.startswith("oauth"):
            secret = f'oauth {{ token_url: "{self.url}/{name}" client_id: "c" refresh_token: "{name}" }}'
        fallback = f'fallback {{ next_hop: "[127.0.0.1]:{self.world.sink.port}" }}' if name == "fallback" else ""
        return (f'routes {{ destination: "{name}.test" next_hop: "{host.hop}" {fallback} '
                f'login {{ user: "{MARKER}-user-{name}" {secret} }} }}\n')

    def send(self, names):
        for name in names:
            with self.world.smtp() as client:
                client.mail(SENDER)
                client.rcpt(f"anna@{name}.test")
                reply = client.data(f"From: {SENDER}\r\nSubject: {name}\r\n\r\nx\r\n")[1].decode()
            self.ids[name] = re.search(r"\b[0-9A-Z]{16}\b", reply)[0]
        self.mailing = self.world.request("POST", "/v1/mailings", {
            "from": SENDER, "subject": "x", "text": "x",
            "recipients": [{"email": f"bo@{name}.test"} for name in names]}).json()["mailing"]["id"]

    def fail(self, replies, answer):
        routes = [self.route(name, {verb: answer(reply) for verb, reply in one.items()})
                  for name, one in replies.items()]
        self.world.set_policy("".join(routes) + 'destinations { destination: "fallback.test" retry { expiry: "1h" } }')
        self.node.cli("secret", "remove", "no-secret", "--force", "--reason", "a test")
        self.send(replies)

    def events(self):
        return self.world.request("GET", "/v1/events?limit=1000&since=2020-01-01T00:00:00Z").body.decode()

    def wait_until_ended(self):
        def waiting():
            ended = {event["queue_id"] for event in json.loads(self.events())["events"]
                     if event["type"] in ("delivered", "bounced", "expired")}
            return [name for name, queue_id in self.ids.items() if queue_id not in ended]
        wait_until(lambda: not waiting(), 3 * SECONDS, lambda: f"the mail for {waiting()} ends", poll=0.5)

    def viewers_answers(self, methods):
        self.node.cli("admin", "add", "vera", "--role", "viewer", "--no-password")
        token = self.node.cli("admin", "token", "vera").stdout.strip()
        viewer = connect_client.Client(f"127.0.0.1:{self.node.http_port}", {"Authorization": f"Bearer {token}"})
        answers = {}
        for method in methods:
            if method.name in EXEMPT or method.name.startswith(("Session", "Invitation")):
                continue
            requests = [{}]
            for name, queue_id in self.ids.items():
                known = {"queue_id": queue_id, "id": self.mailing, "destination": f"{name}.test",
                         "recipient": f"anna@{name}.test", "selection": {"failed": True, "all": True}}
                requests += [{field: value} for field, value in known.items()
                             if field in method.input_type.fields_by_name and {field: value} not in requests]
            path, answers[method.name] = f"{method.containing_service.name}/{method.name}", ""
            for request in requests:
                with viewer.post(path, json.dumps(request)) as response:
                    answers[method.name] += response.read().decode()
        return answers

    def webhooks(self):
        for kind in ("standard", "mailgun"):
            self.node.cli("webhook", "add", kind, f"{self.url}/{kind}", "--format", kind)
            self.node.cli("webhook", "replay", kind, "--since", "1h")
            wait_until(lambda kind=kind: all(
                any(post.startswith(f"/{kind}") and f"anna@{name}.test" in post and
                    re.search('"(delivered|bounced|expired|failed)"', post) for post in self.web.posts)
                for name in self.ids), SECONDS, f"the webhook {kind} has all results")
        return "\n".join(self.web.posts)

    def outputs(self, methods, earlier_mail=0):
        seen = self.viewers_answers(methods) | {"events": self.events(), "webhooks": self.webhooks()}
        paths = [f"/v1/mailings/{self.mailing}", f"/v1/mailings/{self.mailing}/failures", "/v1/suppressions"]
        for path in paths + [f"/v1/messages/{queue_id}" for queue_id in self.ids.values()]:
            seen[path] = self.world.request("GET", path).body.decode()
        for words in [("doctor", "--destination", "later.test"), *(("route", "test", f"{n}.test") for n in self.ids)]:
            run = self.node.cli(*words, check=False)
            expect(run.stdout, f"{words}: {run.stderr}")
            seen[" ".join(words)] = run.stdout + run.stderr
        mail = b"".join(record.content for record in self.world.sink.records()[earlier_mail:])
        return seen | {"mail": mail.decode(), "log": self.node.said(), "metrics": self.node.http("/metrics")[1]}


def expect_no_marker(seen, proofs):
    """`proofs`: by output, a text that shows that it describes the failures."""
    encoded = [base64.b64encode(f"{MARKER}-{word}".encode()[skip:skip + 6]).decode()
               for skip in range(3) for word in ("user", "secret", "access", "api")]
    pattern = re.compile("|".join(map(re.escape, [MARKER, *encoded])))
    found = [f"{name}: {text[max(0, match.start() - 70):match.end() + 20]!r}"
             for name, text in seen.items() if (match := pattern.search(text))]
    expect(not found, f"{len(found)} of {len(seen)} outputs have a credential:\n" + "\n".join(found))
    for name, proof in proofs.items():
        expect(proof in " ".join(seen[name].split()), f"{name} lacks {proof!r}: {seen[name][:2000]}")
    return f"{len(seen)} outputs"


def no_failure_shows_a_credential(site, methods):
    site.fail(LOGIN_FAILURES | OTHER_REPLIES, quoting)
    site.wait_until_ended()
    site.world.wait_for(SENDER, len(site.ids) - 2)  # Two are delivered.
    described = ("mail", "events", "webhooks", "log", "Trace", "Status", "Look", "KeptList")
    return expect_no_marker(site.outputs(methods), dict.fromkeys(described, "with the secret later"))


def stored_reasons_are_masked(site, methods):
    """A next hop's reply is stored as it is, so it can stand for the reason that 0.5.0 wrote."""
    reason = f"cannot authenticate at smtp.test:587 as {TOKEN}: 454 who is {TOKEN}?"
    hosts = {"later": site.provider({"RCPT": f"450 4.2.0 {reason}"}),
             "wrong": site.provider({"RCPT": f"550 5.1.1 {reason}"})}
    site.world.set_policy("".join(f'routes {{ destination: "{name}.test" next_hop: "{host.hop}" }}\n'
                                  for name, host in hosts.items()))
    site.send(hosts)
    site.wait_until_ended()
    site.world.wait_for(SENDER, len(hosts))
    described = ("mail", "events", "webhooks", "log", "Trace", "KeptList", "ListMailingFailures")
    return expect_no_marker(site.outputs(methods), dict.fromkeys(described, "as [hidden]"))


def doctor_advises_a_secret_for_the_user_name(site, _):
    right = base64.b64encode(f"\0{TOKEN}\0{TOKEN}".encode()).decode()
    host = site.provider({"AUTH": lambda session: None if session.last["AUTH"].endswith(right) else "535 5.7.8 no"})
    node = site.node
    node.cli("secret", "set", "token", input_text=TOKEN)
    node.cli("secret", "set", "name", input_text=f"{MARKER}-user-mistyped")
    for user, is_advised in (('user: "apikey"', False), (f'user: "{TOKEN}"', True), ('user_secret: "name"', False)):
        site.world.set_policy(f'routes {{ destination: "a.test" next_hop: "{host.hop}" '
                              f'login {{ {user} password_secret: "token" }} }}')
        said = " ".join(node.cli("doctor", check=False).stdout.split())
        expect_equal(('user_secret: "token"' in said, MARKER in said), (is_advised, False), said)
    expect(node.cli("secret", "remove", "name", "--reason", "x", check=False).returncode, "a used secret is removed")
    with site.world.smtp() as client:
        client.sendmail(SENDER, "anna@a.test", f"From: {SENDER}\r\n\r\nx\r\n")
    wait_until(lambda: "event=login_refused" in node.log_text(), SECONDS, "the wrong name is refused")
    node.cli("secret", "set", "name", input_text=TOKEN)
    site.send(["a"])
    wait_until(host.delivered, SECONDS, "the corrected name is used")
    expect(re.search("event=login_accepted.* user=token ", node.log_text()), node.log_tail())
    expect_no_marker({"log": node.log_text(), "export": node.cli("export").stdout}, {"export": "user_secret"})


def main():
    counter = cases.from_arguments(__doc__)
    chosen = [no_failure_shows_a_credential, stored_reasons_are_masked, doctor_advises_a_secret_for_the_user_name]
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as name:
        folder = pathlib.Path(name)
        methods = [one for _, one in admin_protos.generate(folder) if admin_protos.role_of(one) == "VIEWER"]

        def run(case):
            with contextlib.ExitStack() as stack:
                return case(Site(stack, folder), methods)
        for case in chosen:
            counter.run(case.__name__.replace("_", " "), run, case)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
