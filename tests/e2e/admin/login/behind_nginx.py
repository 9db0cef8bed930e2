"""Sessions and single sign-on on three nodes behind nginx, configured as in the console's guide, while nodes die.

The cases run in order, on one cluster.
"""

import base64
import contextlib
import pathlib
import shutil
import socket
import subprocess
import sys
import time

import cases
import dns_responder
import guide
import installed
import netns
import unpacked
from cases import expect, expect_equal, wait_until
from visitor import Visitor, invite, totp

GUIDE = pathlib.Path("docs/guides/console.md")
PROXY_SECRET = "a secret of the proxy"
SECONDS = 60


def from_guide(words, replacements):
    text = guide.block(GUIDE, words)
    for old, new in replacements.items():
        text = text.replace(old, str(new))
    return text


class Site:
    """nginx serves the console at /mail/ of the shared name, and with single sign-on at /sso/.

    Node 3 has lost its secrets key. Only the first secret checks that, so the certificate is not a stored one."""

    def __init__(self, site):
        self.nodes, self.directory, self.certificate, self.key = site.nodes, site.home, site.certificate, site.key
        self.url = f"https://{site.shared_name}/mail/"
        site.zone[site.shared_name] = dns_responder.Answer(((dns_responder.A, netns.HUB),))
        first = site.setup("--next-hop", site.next_hop)
        site.grow()
        for node in self.nodes:
            (node.etc / "sso.secret").touch(0o600)
            (node.etc / "sso.secret").write_text(PROXY_SECRET + "\n")
            shutil.chown(node.etc / "sso.secret", "holdfast")
        shutil.chown(self.key, "holdfast")
        (self.nodes[2].etc / "secrets.key").rename(self.nodes[2].etc / "aside.key")
        tls = f'tls {{ certificate_file: "{self.certificate}" key_file: "{self.key}" }}'
        proxy = {"10.0.0.5": netns.HUB}
        console = from_guide("forwarded_from", {**proxy, " }": f" {tls} {from_guide('sso {', proxy)} }}"})
        exported = first.cli("export").stdout
        first.cli("apply", "-", input_text=exported.replace("\nservices {", f"\nservices {{\n{console}"))
        site.wait_healthy()
        self.cluster_id = site.cluster.status()["cluster_id"]

    def visit(self, url=None, headers=None):
        return Visitor(url or self.url, self.certificate, headers)

    def direct(self, number):
        return f"https://{self.nodes[number - 1].name}:7443/"

    def proxy_listens(self):
        with socket.socket() as probe:
            return probe.connect_ex((netns.HUB, 443)) == 0

    @contextlib.contextmanager
    def nginx(self):
        text = from_guide("upstream", {
            "/etc/nginx/relay.crt": self.certificate,
            "/etc/nginx/relay.key": self.key, "/etc/ssl/certs/ca-certificates.crt": self.certificate,
            **{f"10.0.0.{11 + index}": node.address for index, node in enumerate(self.nodes)}})
        text = text.rstrip().removesuffix("}")
        sso = from_guide("auth_basic", {"/etc/nginx": self.directory, "SECRET": PROXY_SECRET})
        text += text[text.index("location"):].replace("/mail/ {", "/sso/ {" + sso) + "}"
        paths = " ".join(f"{kind}_temp_path {self.directory}/temporary;"
                         for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (self.directory / "people").write_text("Bob@example.com:{PLAIN}word\n")
        (self.directory / "nginx.conf").write_text("daemon off; master_process off; user root; pid nginx.pid;\n"
                                                   f"events {{}} http {{ access_log off; {paths} {text} }}\n")
        program = unpacked.find("holdfast-unpacked/nginx/usr/sbin/nginx")
        with subprocess.Popen([program, "-p", self.directory, "-c", "nginx.conf", "-e", "nginx.log"]) as process:
            try:
                wait_until(self.proxy_listens, SECONDS, "nginx listens")
                yield
            finally:
                process.terminate()

    def catch_up(self, *numbers):
        for number in numbers:
            wait_until(lambda: not self.nodes[number - 1].cli_json("audit", "list").get("late_groups"), SECONDS,
                       f"node {number} catches up")


def the_first_account_needs_the_key_on_all_nodes(site):
    def add():
        return site.nodes[0].cli("admin", "add", "first", "--role", "viewer", check=False).stderr
    last = site.nodes[2]
    wait_until(lambda: f"node 3 ({last.name}) has none" in add(), SECONDS, "the refusal", poll=0.5)
    (last.etc / "aside.key").rename(last.etc / "secrets.key")
    wait_until(lambda: "Send this invitation" in add(), SECONDS, "the invitation", poll=0.5)


def single_sign_on_needs_the_secret_and_an_account(site):
    node = site.nodes[0]
    bob = site.visit(site.url.replace("/mail/", "/sso/"), {
        "Authorization": "Basic " + base64.b64encode(b"Bob@example.com:word").decode(), "X-Forwarded-User": "first"})
    bob.refused("holdfast admin add bob@example.com", "Users/UserList")
    stranger = bob.copy()
    stranger.must("Sessions/SessionLogin", link_token=node.cli_json("console")["link"]["token"])
    expect_equal(stranger.role(), "OPERATOR", "a login link beside single sign-on")
    node.cli(*guide.block(GUIDE, "--no-password").split()[1:])
    bob.must("Accounts/AccountRemove", name="first")
    expect_equal(node.cli_json("audit", "list", "--verb", "admin remove")["lines"][0]["actor"], "sso:bob@example.com",
                 "the actor")
    for secret in ({}, {"X-Holdfast-Proxy-Secret": PROXY_SECRET[:-1]}):
        site.visit(headers={"X-Forwarded-User": "bob@example.com", **secret}).refused("not match", "Users/UserList")


def all_nodes_refuse_a_used_code_and_a_removed_account(site):
    browser = site.visit()
    code = totp(browser.accept(invite(site.nodes[0], "carol"), with_totp=True), 30)
    browser.log_in("carol", code=code)
    site.catch_up(2, 3)
    site.visit(site.direct(2)).refused_login("carol", code=code)
    cookie = {"Cookie": "; ".join(f"{one.name}={one.value}" for one in browser.cookies)}
    tabs = [site.visit(site.direct(number), cookie) for number in (1, 2, 3)]
    expect_equal([tab.role() for tab in tabs], ["VIEWER"] * 3, "the session on each node")
    site.nodes[0].cli_json("admin", "remove", "carol")
    removed = time.monotonic()
    for tab in tabs:
        # A slow machine may delay a call, but none that begins after two seconds may succeed.
        while True:
            begun = time.monotonic()
            if tab.call("Users/UserList")[0] == 401:
                break
            expect(begun - removed < 2, f"{tab.url} still accepts the account")
    return f"refused after {time.monotonic() - removed:.2f} s"


def sessions_and_logins_outlive_the_quorum(site):
    browser, last = site.visit(), site.nodes[2]
    site.visit().accept(invite(site.nodes[0], "dave"))
    secret = browser.accept(invite(site.nodes[0], "anna"), with_totp=True)
    expect(browser.set_cookie.startswith(f"__Host-holdfast-{site.cluster_id}=")
           and browser.set_cookie.endswith("; Path=/; Max-Age=43200; HttpOnly; SameSite=Strict; Secure"),
           browser.set_cookie)
    site.catch_up(2, 3)
    expect_equal(int(browser.must("Admin/Status")["node_id"]), 1, "the serving node")
    site.nodes[0].kill()
    expect(int(browser.must("Admin/Status")["node_id"]) in (2, 3), "another node serves")
    site.nodes[1].kill()
    other, code = site.visit(), totp(secret, 30)
    other.log_in("anna", code=code)
    expect_equal(int(other.must("Admin/Status")["node_id"]), 3, "the serving node")
    site.visit().refused_login("anna", code=code)
    expect("only this browser" in other.must("Sessions/SessionLogout")["warning"], "the logout warns")
    expect_equal([other.role(), browser.role()], [None, "VIEWER"], "the sessions after the logout")
    other.must("Sessions/SessionLogin", link_token=last.cli_json("console")["link"]["token"])


def accounts_survive_a_recovery(site):
    last = site.nodes[2]
    last.kill()
    last.cli("cluster", "recover", "--config", "/etc/holdfast/node.textproto", "--accept-loss",
             "--yes-i-accept-loss", site.cluster_id)
    last.start()
    site.visit(site.direct(3)).log_in("dave")


def main():
    counter = cases.from_arguments(__doc__)
    netns.require()
    with installed.Site() as machines:
        site = Site(machines)
        with site.nginx(), counter.story():
            for case in (the_first_account_needs_the_key_on_all_nodes, single_sign_on_needs_the_secret_and_an_account,
                         all_nodes_refuse_a_used_code_and_a_removed_account, sessions_and_logins_outlive_the_quorum,
                         accounts_survive_a_recovery):
                counter.run(case.__name__.replace("_", " "), case, site)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
