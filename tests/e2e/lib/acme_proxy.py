"""An HTTPS proxy in front of an ACME CA. It records the requests, and can answer instead of the CA."""

import base64
import contextlib
import hashlib
import http.client
import http.server
import json
import ssl
import sys
import threading
import time

import certs


def decode(text):
    return base64.urlsafe_b64decode(text + "==")


def thumbprint(jwk):
    """RFC 7638."""
    digest = hashlib.sha256(json.dumps(jwk, sort_keys=True, separators=(",", ":")).encode()).digest()
    return base64.urlsafe_b64encode(digest).decode().rstrip("=")


class _Forward(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self):
        proxy = self.server
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if body:
            signed = json.loads(body)
            proxy.posts.append((self.path, json.loads(decode(signed["protected"])),
                                json.loads(decode(signed["payload"]) or "null")))
        answer = proxy.fault(self.path)
        if not answer:
            with contextlib.closing(http.client.HTTPSConnection(proxy.target, context=proxy.context)) as ca:
                ca.request(self.command, self.path, body or None, dict(self.headers))
                got = ca.getresponse()
                kept = {name: got.headers[name] for name in ("Location", "Replay-Nonce", "Content-Type")
                        if name in got.headers}
                answer = proxy.rewrite(self.path, (got.status, kept, got.read()))
        code, headers, content = answer
        proxy.requests.append((time.time(), self.path, code, content))
        self.send_response(code)
        for name, value in {**headers, "Content-Length": len(content)}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_POST

    def log_message(self, *_):
        pass


class Proxy(http.server.ThreadingHTTPServer):
    """An answer is (code, headers, body). `fault(path)` may return one, and the CA is then not asked.
    `rewrite(path, answer)` may replace the CA's."""

    def __init__(self, authority, key, port=0):
        super().__init__(("127.0.0.1", port), _Forward)
        self.authority = authority
        self.socket = certs.server_context(authority, key).wrap_socket(
            self.socket, server_side=True, do_handshake_on_connect=False)
        self.url = f"https://localhost:{self.server_port}"
        self.directory = f"{self.url}/dir"
        self.fault, self.rewrite = lambda _: None, lambda _, answer: answer
        self.requests = []  # (time, path, code, content of the answer)
        self.posts = []  # (path, protected header, payload)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def forward_to(self, ca):
        self.target, self.context = ca.address, ssl.create_default_context(cafile=ca.authority)

    def handle_error(self, *arguments):
        if not isinstance(sys.exc_info()[1], OSError):  # Nodes are killed, or distrust the certificate.
            super().handle_error(*arguments)

    def orders(self):
        return sum(1 for _, path, code, _ in self.requests if (path, code) == ("/order-plz", 201))
