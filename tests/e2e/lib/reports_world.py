"""Reports as receivers send them, and an application that receives webhooks."""

import dataclasses
import http.server
import json
import pathlib
import smtplib
import subprocess
import threading
import time

import bulk_world
import cases
import certs
import npm

RETURN_DOMAIN = "bounce.shop.example"
FEEDBACK_ADDRESS = f"fbl@{RETURN_DOMAIN}"
STREAM = f'streams {{ name: "news" kind: BULK users: "shop" return_domain: "{RETURN_DOMAIN}" }}'
SECONDS = bulk_world.SECONDS


def _report(kind, fields, original):
    lines = (f"From: postmaster@people.test\nSubject: Report\nMIME-Version: 1.0\n"
             f"Content-Type: multipart/report; report-type={kind}; boundary=report\n\n"
             f"--report\n\nThis is a report.\n--report\nContent-Type: message/{kind}\n\n{fields}\n\n"
             "--report\nContent-Type: message/rfc822\n\n")
    return lines.replace("\n", "\r\n").encode() + original + b"\r\n--report--\r\n"


def dsn(address, reply="550 5.1.1 User unknown", action="failed", original=b"Subject: x\r\n\r\n"):
    """Send it to the message's return path."""
    return _report("delivery-status",
                   f"Reporting-MTA: dns; mx.people.test\n\nFinal-Recipient: rfc822; {address}\nAction: {action}\n"
                   f"Status: {reply.split()[1]}\nDiagnostic-Code: smtp; {reply}", original)


def arf(original, kind="abuse"):
    """Send it to FEEDBACK_ADDRESS."""
    return _report("feedback-report", f"Feedback-Type: {kind}\nUser-Agent: test/1\nVersion: 1", original)


def send_report(world, recipient, content, node=None, source=""):
    """As an untrusted client. Raises smtplib's error unless the node answers 250."""
    node = node or world.node
    with smtplib.SMTP(node.options.address, node.smtp_port, "mx.people.test", SECONDS, (source, 0)) as client:
        client.sendmail("", [recipient], content)


def send_news(world, recipients, fields="", sender=bulk_world.SENDER):
    with world.smtp() as client:
        client.sendmail(sender, recipients,
                        f"From: {sender}\r\nX-Holdfast-Stream: news\r\n{fields}Subject: News\r\n\r\nHello\r\n")


def events(world, *types, node=None):
    """What `holdfast events` has of the last hour."""
    flags = ["--types", ",".join(types)] if types else []
    output = (node or world.node).cli("events", "--since", "1h", "--output", "json", *flags).stdout
    return [json.loads(line) for line in output.splitlines()]


def wait_event(world, kind, address):
    def found():
        return [event for event in events(world, kind) if event["recipients"] == [address]]
    return cases.wait_until(found, SECONDS, lambda: f"{kind} for {address}:\n{world.node.log_tail(15)}", poll=0.2)[-1]


def suppressed(world):
    """The addresses in the suppression table."""
    return {line.split(",")[0] for line in world.node.cli("suppression", "export").stdout.splitlines()[1:]}


def wait_suppressed(world, *addresses):
    cases.wait_until(lambda: set(addresses) <= suppressed(world), SECONDS,
                     lambda: f"{addresses} among {suppressed(world)}", poll=0.2)


@dataclasses.dataclass(frozen=True)
class Post:
    path: str
    headers: dict  # Names in lower case.
    body: str
    status: int  # The answer that it got.
    at: float = dataclasses.field(default_factory=time.time, compare=False)


class Receiver:
    """with Receiver() as receiver: posts to receiver.url are recorded, and answered with receiver.status."""

    def __init__(self, tls=None, port=0):
        """`tls`: the files of a certificate and its key, for HTTPS."""
        self.status = 204
        self.answer = lambda body: self.status  # Called before the post is recorded.
        self.fields = {"Location": "/elsewhere"}
        self.posts = []
        receiver = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_POST(self):
                length = int(self.headers["Content-Length"])
                body = self.rfile.read(length)
                if len(body) < length:
                    return  # The node was killed.
                status = receiver.answer(body)
                headers = {name.lower(): value for name, value in self.headers.items()}
                receiver.posts.append(Post(self.path, headers, body.decode(), status))
                self.send_response(status)
                for name, value in receiver.fields.items():
                    self.send_header(name, value)
                self.send_header("Content-Length", "0")
                self.end_headers()

            def log_message(self, *_):
                pass

        self._server = http.server.ThreadingHTTPServer(("127.0.0.1", port), Handler)
        self._server.socket.listen(128)
        self._server.handle_error = lambda *_: None
        if tls:
            context = certs.server_context(*tls)
            self._server.socket = context.wrap_socket(self._server.socket, server_side=True,
                                                      do_handshake_on_connect=False)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self._server.server_port}"

    def __enter__(self):
        threading.Thread(target=self._server.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_):
        self._server.shutdown()
        self._server.server_close()

    def taken(self, path=None):
        """The posts that got a 2xx."""
        return [post for post in self.posts if post.status < 300 and path in (None, post.path)]

    def events(self, path=None):
        """The events of those posts, in the standard format, with any repeats."""
        return [event for post in self.taken(path) for event in json.loads(post.body)["data"]]


def verify(secret, posts):
    """The distinct verdicts of the standardwebhooks package: {"ok"} if all signatures are valid."""
    lines = "".join(json.dumps({"secret": secret, **dataclasses.asdict(post)}) + "\n" for post in posts)
    run = subprocess.run(["node", str(pathlib.Path(__file__).with_name("webhook_receiver.js"))], input=lines, text=True,
                         capture_output=True, env=npm.environment(), timeout=SECONDS, check=True)
    cases.expect_equal(len(run.stdout.splitlines()), len(posts), "verdicts")
    return set(run.stdout.splitlines())
