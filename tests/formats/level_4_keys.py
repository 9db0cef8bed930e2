"""The keys in the sample of level_4.py: certificates, an ACME account, console accounts and a webhook's credentials.

Only making it needs Pebble. This process does not run at the sample's time, so it compares certificates
instead of verifying them.
"""

import base64
import contextlib
import hashlib
import hmac
import http.client
import http.server
import json
import re
import shutil
import smtplib
import threading

import acme_proxy
import certs
import dns_responder
import emails
import issuing_ca
import pebble
import visitor
from cases import expect, expect_equal, wait_until

SECONDS = 60
# Of the CA and the webhook. No client binds to it, so the stored ports are free.
SERVER = "127.0.0.14"
WEBHOOK_PORT, CHALLENGE_PORT = 8443, 8081
# The cookie's name must not depend on the machine.
NODE_FILE = f'hostname: "sample.test"\nacme_addresses: "127.0.0.1:{CHALLENGE_PORT}"\n'
IMPORTED, ORDERED, FAILING = "mail.shop.test", "relay.test", "closed.test"


class _Handler(http.server.BaseHTTPRequestHandler):
    """Records what is posted, and answers everything with an ACME directory."""

    def do_GET(self):
        url = f"https://{self.headers['Host']}/"
        body = json.dumps({name: url + name for name in ("newNonce", "newAccount", "newOrder")}).encode()
        self.send_response(200)
        self.send_header("Replay-Nonce", "bm9uY2Vz")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self):
        self.server.posts.append((self.headers, self.rfile.read(int(self.headers["Content-Length"]))))
        self.do_GET()

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def _posts_to(world, port):
    context = certs.server_context(world.site.files / "cert.pem", world.site.files / "key.pem")
    with http.server.ThreadingHTTPServer((SERVER, port), _Handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        server.posts = []
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield server.posts
        finally:
            server.shutdown()


def presented(node, name):
    with contextlib.closing(smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", SECONDS)) as client:
        client.ehlo()
        expect_equal(client.docmd("STARTTLS")[0], 220, "the reply to STARTTLS")
        with certs.client_context().wrap_socket(client.sock, server_hostname=name) as tls:
            return hashlib.sha256(tls.getpeercert(True)).hexdigest()


def acme_states(node):
    status = json.loads(node.cli("--output", "json", "acme", "status", check=False).stdout)
    return {one["name"]: one["state"] for one in status["names"]}


def _wait_acme_states(node):
    wait_until(lambda: acme_states(node) == {ORDERED: "VALID", FAILING: "FAILED"}, SECONDS,
               lambda: f"the orders: {acme_states(node)}", poll=0.2)


def thumbprint():
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", CHALLENGE_PORT, timeout=SECONDS)) as connection:
        connection.request("GET", "/.well-known/acme-challenge/" + "t" * 43)
        return connection.getresponse().read().decode().partition(".")[2]


def _visit(node, **headers):
    return visitor.Visitor(f"http://127.0.0.1:{node.http_port}/", headers=headers)


def _totp(secret, seconds):
    mac = hmac.digest(base64.b32decode(secret), int(seconds // 30).to_bytes(8, "big"), "sha1")
    return f"{int.from_bytes(mac[mac[-1] & 15:][:4], 'big') % 2 ** 31 % 10 ** 6:06}"


def fill_certificates(world):
    node, site, state = world.node, world.site, world.state
    node.cli("tls", "import", *map(str, issuing_ca.IssuingCa(site.folder).issue(IMPORTED)))
    for name, address in ((ORDERED, "127.0.0.1"), (FAILING, SERVER)):
        site.zone[name] = dns_responder.Answer(((dns_responder.A, address),))
    with pebble.Pebble(site.folder, CHALLENGE_PORT, f"127.0.0.1:{site.dns_port}", SERVER) as ca:
        node.cli("acme", "enable", "--accept-terms", "--acme-directory", ca.directory, "--acme-authority",
                 str(ca.authority), "--shared-only", "--shared-name", ORDERED, "--shared-name", FAILING)
        _wait_acme_states(node)
    for path in (ca.authority, ca.key):
        shutil.copy(path, site.files)
    wait_until(lambda: len({presented(node, name) for name in (IMPORTED, ORDERED, "localhost")}) == 3, SECONDS,
               "each name has its own certificate")
    state.update(certificates={name: presented(node, name) for name in (IMPORTED, ORDERED)},
                 ca_port=int(ca.address.partition(":")[2]), thumbprint=thumbprint())


def fill_webhook(world):
    """After fill_certificates(), because the receiver has the certificate of the CA's server."""
    added = world.node.cli("webhook", "add", "crm", f"https://{SERVER}:{WEBHOOK_PORT}/hook", "--stream", "hooked",
                           "--receiver-authority", str(world.site.files / "cert.pem"), "--basic-auth", "crm",
                           input_text="only-for-a-sample")
    rotated = world.node.cli("webhook", "rotate", "crm", "--keep-old", "1d")
    world.state["webhook_secrets"] = [re.search(r"whsec_\S+", run.stdout)[0] for run in (added, rotated)]


def fill_accounts(world):
    """Last, so that the used code is still current when the sample is opened."""
    node, browser = world.node, _visit(world.node)
    invitation = visitor.invite(node, "anna", "helpdesk")
    secret = browser.must("Sessions/InvitationShow", token=invitation)["totp_secret"]
    code = _totp(secret, world.now())
    browser.must("Sessions/InvitationAccept", token=invitation, password=visitor.PASSWORD, totp_secret=secret,
                 code=code)
    world.state.update(password=visitor.PASSWORD, totp_secret=secret, used_code=code,
                       cookie=browser.set_cookie.partition(";")[0], invitation=visitor.invite(node, "ben"),
                       token=node.cli_json("admin", "token", "anna")["token"])


def expect_certificates_and_login(world, node):
    state = world.state
    for name, digest in state["certificates"].items():
        wait_until(lambda: presented(node, name) == digest, SECONDS, f"the certificate of {name}", poll=0.2)
    expect_equal(_visit(node, Authorization=f"Bearer {state['token']}").role(), "HELPDESK", "the token's role")
    answer = _visit(node).log_in("anna", password=state["password"], code=_totp(state["totp_secret"], world.now() + 29))
    expect_equal(answer["session"]["role"], "HELPDESK", "the new session's role")


def accounts_and_certificates_work(world):
    node, state = world.node, world.state
    _visit(node).refused_login("anna", "code", password=state["password"], code=state["used_code"])
    expect_equal(_visit(node, Cookie=state["cookie"]).role(), "HELPDESK", "the old session's role")
    invited = _visit(node).must("Sessions/InvitationShow", token=state["invitation"])
    expect_equal((invited["name"], invited["totp_required"]), ("ben", True), "the invitation")
    expect_certificates_and_login(world, node)


def acme_continues_with_its_account(world):
    _wait_acme_states(world.node)
    expect_equal(thumbprint(), world.state["thumbprint"], "the answer to a challenge")
    with _posts_to(world, world.state["ca_port"]) as posts:
        world.node.cli("acme", "renew", ORDERED)
        _, body = wait_until(lambda: posts, SECONDS, "a request to the CA")[0]
    key = json.loads(acme_proxy.decode(json.loads(body)["protected"]))["jwk"]
    expect_equal(acme_proxy.thumbprint(key), world.state["thumbprint"], "the request's key")


def the_webhook_authenticates_and_signs_with_both_secrets(world):
    with _posts_to(world, WEBHOOK_PORT) as posts:
        emails.send(world.node.smtp_port, ["hooked@people.test"], b"X-Holdfast-Stream: hooked\r\n\r\nHello\r\n")
        fields, body = wait_until(lambda: posts, SECONDS, lambda: world.node.cli("webhook", "list").stdout)[0]
    expect_equal(base64.b64decode(fields["Authorization"].split()[1]), b"crm:only-for-a-sample", "the credentials")
    signed = f"{fields['webhook-id']}.{fields['webhook-timestamp']}.".encode() + body
    for secret in world.state["webhook_secrets"]:
        mac = hmac.digest(base64.b64decode(secret.removeprefix("whsec_")), signed, "sha256")
        expect(f"v1,{base64.b64encode(mac).decode()}" in fields["webhook-signature"].split(), "a signature is missing")


CASES = (accounts_and_certificates_work, acme_continues_with_its_account,
         the_webhook_authenticates_and_signs_with_both_secrets)
