"""The copies of two directories, and imported passwords, in the sample RELEASE-level7.

Only fill() needs slapd, which the tier `quick` lacks.
"""

import base64
import contextlib
import hashlib
import socketserver
import threading

import level_3
import make_sample
import sample
import slapd
import smtp_auth
import statements
from cases import expect, expect_equal, wait_until
from level_7_world import HOP, SECONDS

LDAP_PORT = 3890
OFFICE, BRANCH = "office.seven.test", "branch.seven.test"
PASSWORD = "pass word"
# Of PASSWORD: one for crypt(3), and one of Dovecot's own schemes.
SALTED = hashlib.sha512(f"{PASSWORD}salt".encode()).digest() + b"salt"
HASHES = {"carla": "$1$OzxRhxYy$ZYVF1eJyF1Iy9R2ApRiog0", "dirk": "{SSHA512}" + base64.b64encode(SALTED).decode()}
CONVERTED = "edda"  # She has logged in.
SERVER = (f'urls: "ldap://127.0.0.1:{LDAP_PORT}" bind_dn: "{slapd.READER}" password_secret: "ldap" '
          f'base: "{slapd.BASE}" interval: "12h"')
POLICY = 'domain_profiles { name: "copied" verify: LIST_ONLY defer_unknown_recipients: true }\n'
DIRECTORIES = f"""
directories {{ name: "office" {SERVER}
  recipients {{ filter: "(mail=*@{OFFICE})" domains: "{OFFICE}" attributes: "mail" base: "{slapd.BASE}" }}
  aliases {{ filter: "(objectClass=nisMailAlias)" domains: "{OFFICE}" attributes: "cn"
            target_attribute: "rfc822MailMember" }}
  users {{ filter: "(mail=*@{OFFICE})" name_attribute: "uid" }} }}
directories {{ name: "branch" {SERVER} recipients {{ filter: "(mail=*@{BRANCH})" domains: "{BRANCH}" }} }}
"""
# Ben and Cleo leave the directory, and Cleo is also paused.
PEOPLE = ("anna", "ben", "cleo")
ENTRIES = ("".join(slapd.person(name, f"{name}@{OFFICE}", password=PASSWORD) for name in PEOPLE)
           + slapd.alias("team", f"anna@{OFFICE}") + slapd.person("finn", f"finn@{BRANCH}"))


class _Bind(socketserver.BaseRequestHandler):
    """Accepts the simple bind of Anna's entry (RFC 4511, 4.2), and no other."""

    def handle(self):
        request = self.request.recv(4096)
        is_right = slapd.dn("anna").encode() in request and request.endswith(PASSWORD.encode())
        # The first message of a connection has the ID 1. 49 is invalidCredentials.
        self.request.sendall(bytes.fromhex(f"300c 020101 6107 0a01{0 if is_right else 49:02x} 0400 0400"))
        self.request.recv(4096)


@contextlib.contextmanager
def _answering_binds():
    kind = type("Server", (socketserver.ThreadingTCPServer,), {"allow_reuse_address": True, "daemon_threads": True})
    with kind(("127.0.0.1", LDAP_PORT), _Bind) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()


def _log_in(node, name, password=PASSWORD):
    with smtp_auth.session(node.smtp_port) as client:
        return client.docmd("AUTH", f"PLAIN {smtp_auth.plain(name, password)}")[0]


def _users(node):
    return {one["name"]: make_sample.lasting(one) for one in node.cli_json("user", "list")["users"]}


def _directories(node):
    return make_sample.lasting(node.cli_json("directory", "list")["directories"])


def prepare(world):
    """What DIRECTORIES names. The policy must have POLICY."""
    world.node.cli("secret", "set", "ldap", input_text=slapd.READER_PASSWORD)
    for domain in (OFFICE, BRANCH):
        world.node.cli("hosted", "add", domain, "--primary", HOP["good"], "--profile", "copied", "--no-check",
                       "--force")


@contextlib.contextmanager
def directory(world):
    server = slapd.Slapd(world.site.folder / "slapd", ENTRIES)
    server.port, server.url = LDAP_PORT, f"ldap://127.0.0.1:{LDAP_PORT}"
    with server:
        yield server


def _fill_copies(world, server):
    node = world.node
    wait_until(lambda: all("read" in one for one in _directories(node)), SECONDS, lambda: f"{_directories(node)}", 0.3)
    world.state["directory_key"] = node.cli_json("user", "key", "add", "anna", "--scopes", "send")["key"]
    node.cli("user", "pause", "cleo", "--reason", "a sample")
    for name in ("ben", "cleo", "finn"):
        server.change(f"dn: {slapd.dn(name)}\nchangetype: delete\n")
    node.cli("directory", "sync", "office", "--force")
    # It would empty the list. Two of the nodes ask the one that has read it before.
    for one in world.cluster.nodes:
        run = one.cli("directory", "sync", "branch", check=False)
        expect("--force" in run.stdout + run.stderr, f"{run}")
    statements.wait_for(node, "directory_stale")


def fill(world, server):
    """The policy has DIRECTORIES, and `server` is directory()."""
    node = world.node
    _fill_copies(world, server)
    lines = [f"{name}:{one}\n" for name, one in {**HASHES, CONVERTED: HASHES["carla"]}.items()]
    node.cli("user", "import", "-", "--domain", OFFICE, input_text="".join(lines))
    expect_equal(_log_in(node, CONVERTED), 235, "the first login")
    wait_until(lambda: "imported_scheme" not in _users(node)[CONVERTED], SECONDS, "the hash is replaced", 0.2)


def remember(world):
    world.state["directories"] = _directories(world.node)
    world.state["users"] = {name: one for name, one in _users(world.node).items()
                            if name in (*PEOPLE, *HASHES, CONVERTED)}


def the_last_reads_and_the_failure_are_known(world):
    """No directory answers, so a new read would show as a failure."""
    stored = world.state["directories"]
    expect("failure" not in stored[0] and stored[1]["failure"]["needs_force"], f"the sample has {stored}")
    for node in world.cluster.nodes:
        found = _directories(node)
        expect_equal((sample.restricted(found, stored), found[0].get("failure")), (stored, None), "the directories")
    expect_equal(statements.wait_for(world.node, "directory_stale")["subject"], "branch", "the stale copy")
    world.expect_rcpt(f"ben@{OFFICE}", "450 4.1.1")
    world.expect_rcpt(f"nobody@{BRANCH}", "451")


def the_copies_have_their_recipients_and_aliases(world):
    world.expect_rcpt(f"finn@{BRANCH}", "250")
    world.receive(f"team@{OFFICE}")
    world.taken("good", f"anna@{OFFICE}")


def the_users_of_the_directory_log_in(world):
    node, stored = world.node, world.state["users"]
    expect_equal(sample.restricted(_users(node), stored), stored, "the users")
    expect(stored["ben"]["absent_from_directory"] and stored["cleo"]["stopped"], f"the sample has {stored}")
    with _answering_binds():
        expect_equal([_log_in(node, "anna"), _log_in(node, "ben")], [235, 535], "the logins of Anna and Ben")
    level_3.call({"api_key": world.state["directory_key"]}, "POST", "/v1/messages",
                 {"from": f"anna@{OFFICE}", "to": "keyed@a.good.seven.test", "subject": "Key", "text": "x"})
    world.taken("good", "keyed@a.good.seven.test")


def imported_passwords_log_in_and_are_replaced(world):
    node = world.node
    expect_equal([_users(node)[name].get("imported_scheme") for name in HASHES], ["MD5-CRYPT", "SSHA512"], "schemes")
    expect_equal([_log_in(node, name) for name in (*HASHES, CONVERTED)], [235, 235, 235], "the logins")
    wait_until(lambda: not any("imported_scheme" in one for one in _users(node).values()), SECONDS,
               "the hashes are replaced", 0.2)
