"""The ports of a node: the console over HTTPS, pages behind nginx, and addresses that cannot be bound.

It runs in a network namespace of its own, where low ports are free.
"""

import contextlib
import os
import socket
import subprocess
import sys

import cases
import certs
import harness
import netns
import tools
import unpacked
from cases import expect, expect_equal, wait_until

SECONDS = 60
LOGIN = ("--user", "ops:hush")
CHALLENGE = "/.well-known/acme-challenge/"
# The lines of a node file that bind ADDRESS, by the name that an error gives them.
SETTINGS = {
    "listeners": 'listeners { address: "ADDRESS" }',
    "api": 'api { address: "ADDRESS" }',
    "console": 'console { address: "ADDRESS" }',
    "acme_addresses": 'acme_addresses: "ADDRESS"',
    "ready_address": 'ready_address: "ADDRESS"',
    "cluster": 'cluster { address: "ADDRESS" MUTUAL peers { node_id: 2 address: "127.0.0.1:7028" } }',
    "admin.tcp": 'admin { tcp { address: "ADDRESS" MUTUAL } }',
}


def curl(url, *options):
    """The status and the body; 0 without a response."""
    run = subprocess.run(["curl", "--silent", "--noproxy", "*", "--max-time", "20", "--write-out", "%{http_code}",
                          *map(str, options), url], capture_output=True, text=True, check=False)
    return int(run.stdout[-3:]), run.stdout[:-3]


class Node(harness.Node):
    """With a secrets key and a certificate for relay.test."""

    def __init__(self):
        super().__init__(harness.NodeOptions(policy_extra='postmaster_address: "admin@one.test"'))
        self.certificate, key = certs.self_signed(self.directory, "relay.test")
        tools.create_secrets_key(self.directory / "secrets.key")
        self.files = f'certificate_file: "{self.certificate}" key_file: "{key}"'
        self.base = self.config.read_text() + 'hostname: "relay.test" secrets_key_file: "secrets.key"\n'

    def configure(self, lines, tls=None):
        self.config.write_text(f"{self.base}tls {{ {tls or self.files} }}\n{lines}\n")

    def binding(self, setting, address):
        mutual = f'tls {{ {self.files} authority_file: "{self.certificate}" }}'
        return SETTINGS[setting].replace("ADDRESS", address).replace("MUTUAL", mutual)

    def start(self):
        super().start()
        self.wait_admin_service()

    def add_login(self):
        self.cli("secret", "set", "page", input_text="hush")
        self.apply_policy(policy_extra='page_login { user: "ops" password_secret: "page" }')

    def https(self, path, *options, name="relay.test", port=7443, trust=None):
        return curl(f"https://{name}:{port}{path}", "--resolve", f"{name}:{port}:127.0.0.1",
                    "--cacert", trust or self.certificate, *options)


def the_console_needs_a_login():
    with Node() as node:
        node.configure('console { address: "0.0.0.0:7443" }')
        node.start()
        expect("<title>Holdfast</title>" in node.https("/")[1], "the page")
        code, text = node.https("/overview.json")
        expect(code == 403 and "holdfast secret set page" in text, f"{code} {text}")
        text = curl(f"http://127.0.0.1:{node.http_port}/overview.json", "--header", "Via: proxy")[1]
        expect("https://relay.test:7443/" in text, text)
        node.add_login()
        wait_until(lambda: node.https("/overview.json", *LOGIN)[0] == 200, SECONDS, "the overview")
        for code, *request in ((401, "/overview.json", "--header", "Host: localhost"),
                               (401, "/overview.json", "--user", "ops:wrong"), (405, "/overview.json", "--data", "{}"),
                               (404, "/metrics"), (404, "/status.json"), (404, "/v1/openapi.json"), (200, "/readyz")):
            expect_equal(node.https(*request)[0], code, request)
        expect_equal(curl("http://127.0.0.1:7443/")[0], 0, "without TLS")
        with socket.create_connection(("127.0.0.1", 7443)):
            expect_equal(node.terminate(), 0, "the exit code, during a handshake")


def certificates_are_selected_by_name():
    with Node() as node:
        node.configure('console { address: "0.0.0.0:7443" proxy_from: "127.0.0.1" } api { address: "0.0.0.0:443" }',
                       tls="stored: true")
        node.start()

        def codes(**more):
            return (node.https("/healthz", "--haproxy-protocol", **more)[0],
                    node.https("/v1/openapi.json", port=443, **more)[0])

        expect_equal(codes(), (0, 0), "without a certificate")
        (node.directory / "shared").mkdir()
        shared, key = certs.self_signed(node.directory / "shared", "shared.test")
        node.cli("tls", "import", str(node.certificate), str(node.directory / "key.pem"))
        node.cli("tls", "import", str(shared), str(key))
        wait_until(lambda: codes(name="shared.test", trust=shared) == (200, 200), SECONDS, "the shared name")
        expect_equal(codes(), (200, 200), "the node's name")
        expect_equal(node.https("/healthz")[0], 0, "without a PROXY header")


@contextlib.contextmanager
def nginx(directory, locations):
    paths = " ".join(f"{kind}_temp_path {directory}/temporary;"
                     for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (directory / "nginx.conf").write_text(f"daemon off; master_process off; user root; pid nginx.pid; events {{}}\n"
                                          f"http {{ access_log off; {paths} server {{ listen 80; {locations} }} }}\n")
    program = unpacked.find("holdfast-unpacked/nginx/usr/sbin/nginx")
    with subprocess.Popen([program, "-p", directory, "-c", "nginx.conf", "-e", "nginx.log"]) as process:
        try:
            yield
        finally:
            process.terminate()


def pages_work_behind_nginx():
    with Node() as node:
        node.configure('console { address: "127.0.0.1:7443" } acme_addresses: ["127.0.0.1:7081", "127.0.0.2:7081"]')
        node.start()
        node.add_login()
        with nginx(node.directory, "location /mail/ { proxy_pass http://127.0.0.1:7443/; } "
                                   f"location {CHALLENGE} {{ proxy_pass http://127.0.0.1:7081; }}"):
            wait_until(lambda: curl("http://127.0.0.1/mail/overview.json", *LOGIN)[0] == 200, SECONDS, "the overview")
            expect_equal([curl(f"http://127.0.0.1/mail/{path}")[0] for path in ("", "healthz", "overview.json")],
                         [200, 200, 401], "without a login")
            expect_equal(curl(f"http://127.0.0.1{CHALLENGE}abc"), (404, "there is no such challenge\n"), "a challenge")
        expect_equal(curl("http://127.0.0.2:7081/metrics")[0], 404, "another path at the second address")


def a_failed_bind_exits_with_1():
    with Node() as node, socket.create_server(("127.0.0.1", 8443)):
        def fails(setting, address, why):
            node.configure(node.binding(setting, address))
            node.spawn()
            expect(node.wait(SECONDS) == 1 and address in node.said() and why in node.said(),
                   f"{setting} on {address}: exit code {node.process.returncode}: {node.said()}")

        for setting in SETTINGS:
            fails(setting, "127.0.0.1:8443", "already in use")
            fails(setting, "192.0.2.77:8444", "not an address of this machine")
        # Only the real bind finds these.
        node.options.enter = ("setpriv", "--bounding-set", "-net_bind_service")
        for setting in ("listeners", "api", "console", "acme_addresses"):
            fails(setting, "127.0.0.1:443", "CAP_NET_BIND_SERVICE")
        fails("admin.tcp", "127.0.0.1:443", "cannot listen")
        node.configure('cluster { address: "127.0.0.1:443" plain_text_on_loopback: true cluster_id: "c" '
                       'peers { node_id: 2 address: "127.0.0.1:7028" } }')
        node.spawn()
        expect(node.wait(SECONDS) == 1 and "listen on 127.0.0.1:443" in node.said(), node.said())


def restart_says(node, lines, text):
    """With a systemctl that fails, so that a restart which passes the check says "journalctl"."""
    node.configure(lines)
    if not (node.directory / "systemctl").exists():
        (node.directory / "systemctl").symlink_to("/bin/false")
    command = [harness.find_binary(node.client), "--socket", node.socket, "node", "restart", "--service", "none"]
    said = tools.run_client(command, environment={**os.environ, "PATH": str(node.directory)}, codes=(1,))
    expect(text in said, f"with {lines}: {said}")


def a_restart_needs_the_right_to_bind():
    with Node() as node:
        node.options.enter = ("setpriv", "--bounding-set", "-net_bind_service")
        node.configure(node.binding("api", "127.0.0.1:8443"))
        node.start()
        restart_says(node, node.binding("api", "0.0.0.0:443"), "CAP_NET_BIND_SERVICE")
        restart_says(node, node.binding("api", "0.0.0.0:8443"), "journalctl")
        with socket.create_server(("127.0.0.2", 8443)):
            restart_says(node, node.binding("api", "0.0.0.0:8443"), "already in use")


def a_taken_low_port_is_found_after_dropping_privileges():
    with Node() as node:
        node.base += 'user: "nobody" acme_addresses: "0.0.0.0:80"\n'
        node.configure("")
        tools.must("chown", "-R", "nobody", node.directory)
        node.start()
        with socket.create_server(("127.0.0.1", 443)):
            for setting in SETTINGS:
                restart_says(node, node.binding(setting, "0.0.0.0:443"),
                             f"not restarted: {setting}: cannot listen on 0.0.0.0:443: address already in use")
            restart_says(node, node.binding("api", "127.0.0.2:443"), "journalctl")
        restart_says(node, node.binding("admin.tcp", "0.0.0.0:443"), "use one above 1023")
        if socket.has_dualstack_ipv6():
            with socket.create_server(("::", 443), family=socket.AF_INET6, dualstack_ipv6=True):
                restart_says(node, node.binding("api", "127.0.0.1:443"), "already in use")
            restart_says(node, node.binding("api", "[2001:db8::7]:443"), "not an address of this machine")
            restart_says(node, node.binding("acme_addresses", "[::]:80"), "journalctl")


def main():
    counter = cases.from_arguments(__doc__)
    if not netns.inside() and (why := netns.impossible() if os.geteuid() == 0 else "needs root"):
        counter.skip("ports", why)
        return counter.finish()
    netns.require()
    tools.must("ip", "link", "set", "lo", "up")
    for case in (the_console_needs_a_login, certificates_are_selected_by_name, pages_work_behind_nginx,
                 a_failed_bind_exits_with_1, a_restart_needs_the_right_to_bind,
                 a_taken_low_port_is_found_after_dropping_privileges):
        counter.run(case.__name__.replace("_", " "), case)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
