"""Login links, accounts, TOTP and tokens on one node, with the codes of oathtool."""

import shutil
import sys

import cases
import harness
import tools
from cases import expect, expect_equal, wait_until
from visitor import PASSWORD, Visitor, invite, totp

OPTIONS = harness.NodeOptions(node_extra='secrets_key_file: "secrets.key"\n')


def visit(node, **headers):
    return Visitor(f"http://127.0.0.1:{node.http_port}/", headers=headers)


def refuses(node, words, *arguments):
    said = tools.refusal(node, *arguments)
    expect(words in said, f"{arguments} should say {words!r}: {said}")


def a_link_works_once_without_a_secrets_key(node):
    refuses(node, "secret key create", "admin", "add", "anna", "--role", "viewer")
    browser, printed = visit(node), node.cli("console")
    url, token = printed.stdout.strip().split("#/login/")
    expect_equal(url, browser.url, "the link")
    expect(f"ssh -N -L {node.http_port}:127.0.0.1:{node.http_port} " in printed.stderr, printed.stderr)
    browser.refused("log in", "Users/UserList")
    browser.must("Sessions/SessionLogin", link_token=token)
    expect(browser.set_cookie.endswith("; HttpOnly; SameSite=Strict"), browser.set_cookie)
    expect_equal(browser.role(), "OPERATOR", "the role")
    expect_equal(browser.call("Sessions/SessionLink")[0], 403, "a link over HTTP")
    visit(node).refused("holdfast console", "Sessions/SessionLogin", link_token=token)
    copy = browser.copy()
    browser.must("Sessions/SessionLogout")
    copy.refused("session has ended", "Users/UserList")


def an_invitation_survives_mistakes_and_works_once(node):
    browser, token = visit(node), invite(node, "Anna", "helpdesk")
    browser.refused_login("anna", password="")
    shown = browser.must("Sessions/InvitationShow", token=token)
    secret = shown["totp_secret"]
    expect(f":anna?secret={secret}&" in shown["totp_uri"], shown["totp_uri"])
    good = {"token": token, "password": PASSWORD, "totp_secret": secret, "code": totp(secret)}
    for words, wrong in (("12 characters", {"password": "ä" * 11}), ("base32", {"totp_secret": "A"}),
                         ("code is wrong", {"code": totp(secret, 300)}), ("admin reset", {"token": "hfa_"})):
        browser.refused(words, "Sessions/InvitationAccept", **{**good, **wrong})
    browser.must("Sessions/InvitationAccept", **good)
    expect_equal(browser.role(), "HELPDESK", "the role")
    visit(node).refused("holdfast admin reset anna", "Sessions/InvitationAccept", **good)

    other, code = visit(node), totp(secret, 30)
    answers = [other.refused_login("mistyped-password", code=code), other.refused_login("anna"),
               other.refused_login("anna", password="wrong", code=code), other.refused_login("anna", code=good["code"])]
    expect_equal(answers, answers[:1] * 4, "the refusals")
    other.log_in("ANNA", code=code)
    other.must("Sessions/SessionLogout")
    expect_equal(browser.role(), None, "another session after the logout")
    wait_until(lambda: "actor=web:anna" in node.log_text().split("event=console_logout")[-1], 20, "the log line")
    expect("user=anna role=helpdesk mechanism=password+totp" in node.log_text(), node.log_tail())
    expect(not any(word in node.log_text() for word in ("mistyped-password", token, secret)), "a secret is in the log")
    expect_equal([line["verb"] for line in node.cli_json("audit", "list", "--actor", "web:anna")["lines"]],
                 ["admin password"], "the audit log")


def changes_reach_sessions_and_tokens(node):
    browser = visit(node)
    browser.accept(invite(node, "bob"), with_totp=True)
    first, second = (node.cli_json("admin", "token", "bob", "--expires", "90d") for _ in range(2))
    revoked, script = (visit(node, Authorization=f"Bearer {one['token']}") for one in (first, second))
    node.cli("admin", "change", "bob", "--role", "operator")
    node.cli("admin", "token", "bob", "--revoke", first["id"])
    expect_equal([one.role() for one in (browser, script, revoked)], ["OPERATOR", "OPERATOR", None], "the roles")
    expect(second["id"] in node.cli("admin", "list").stdout, "the token is listed")
    token = node.cli_json("admin", "reset", "bob")["invitation"]["token"]
    expect_equal([browser.role(), script.role()], [None, None], "after a reset")
    browser.accept(token)
    earlier = browser.copy()
    browser.accept(browser.log_in("bob", change_credentials=True)["invitation_token"], password="another password")
    expect_equal([browser.role(), earlier.role()], ["OPERATOR", None], "after a new password")
    node.cli("admin", "remove", "bob")
    invite(node, "bob")
    expect_equal(browser.role(), None, "the session of a former account with this name")


def wrong_arguments_are_explained(node):
    invite(node, "carol")
    refuses(node, "admin reset carol", "admin", "add", "Carol", "--role", "viewer")
    refuses(node, "invalid name", "admin", "add", "two words", "--role", "viewer")
    refuses(node, "no account `nobody`", "admin", "token", "nobody")
    refuses(node, "ten years", "admin", "token", "carol", "--expires", "2999-01-01")
    refuses(node, "no token", "admin", "token", "carol", "--revoke", "12345678")
    expect_equal(node.cli("admin", "change", "carol", "--role", "member", check=False).returncode, 2, "the role member")


def the_policy_can_require_totp(node):
    browser = visit(node)
    browser.accept(invite(node, "dave"))
    node.apply_policy(policy_extra="console_requires_totp: true")
    token = browser.log_in("dave")["invitation_token"]
    expect_equal(browser.role(), None, "without TOTP")
    browser.refused("policy requires", "Sessions/InvitationAccept", token=token, password=PASSWORD)
    browser.accept(token, with_totp=True)
    expect_equal(browser.role(), "VIEWER", "with TOTP")
    node.apply_policy()


def failures_are_throttled(node):
    browser = visit(node, **{"X-Forwarded-For": "192.0.2.7"})
    browser.accept(invite(node, "erin"))
    for _ in range(5):
        browser.refused_login("erin", password="wrong")
    browser.refused_login("erin", "too many failed logins")
    expect_equal([(one["network"], one["user"]) for one in node.cli_json("auth", "blocks", "list")["blocks"]],
                 [("192.0.2.7", "web:erin")], "the blocks")
    node.cli("auth", "blocks", "clear", "192.0.2.7")
    browser.log_in("erin")


def accounts_survive_key_rotation_and_a_restore(node):
    browser, key, backup = visit(node), node.directory / "secrets.key", node.directory / "backup"
    secret = browser.accept(invite(node, "fred"), with_totp=True)
    token = node.cli("admin", "token", "fred").stdout.strip()
    old_keys = key.read_text().splitlines()
    node.cli("secret", "key", "rotate", "--file", str(key))
    node.terminate()
    node.start()
    node.cli("secret", "renew")
    expect_equal(browser.role(), "VIEWER", "the session")
    node.cli("backup", str(backup))
    expect("fred" in node.cli_json("backup", "show", str(backup))["accounts"], "the backup lists the account")
    with harness.Node(OPTIONS) as new:
        key.write_text("".join(f"{line}\n" for line in key.read_text().splitlines() if line not in old_keys))
        shutil.copy(key, new.directory)
        new.start()
        new.cli("restore", str(backup))
        visit(new).log_in("fred", code=totp(secret, 30))
        expect_equal(visit(new, Authorization=f"Bearer {token}").role(), "VIEWER", "the token")


def main():
    counter = cases.from_arguments(__doc__)
    with harness.Node(OPTIONS) as node:
        node.start()
        counter.run("a link works once without a secrets key", a_link_works_once_without_a_secrets_key, node)
        tools.create_secrets_key(node.directory / "secrets.key")
        node.cli("admin", "add", "first", "--role", "viewer", "--no-password")
        for case in (an_invitation_survives_mistakes_and_works_once, changes_reach_sessions_and_tokens,
                     wrong_arguments_are_explained, the_policy_can_require_totp, failures_are_throttled,
                     accounts_survive_key_rotation_and_a_restore):
            counter.run(case.__name__.replace("_", " "), case, node)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
