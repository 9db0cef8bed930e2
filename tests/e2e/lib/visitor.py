"""A client of the console that keeps cookies as a browser does, and has an authenticator app."""

import http.cookiejar
import json
import ssl
import subprocess
import time
import urllib.request

from cases import expect, expect_equal

PASSWORD = "correct hörse battery"
WRONG = "the name, password or code is wrong"


def totp(secret, seconds_ahead=0):
    command = ["oathtool", "--totp", "--base32", f"--now=@{int(time.time()) + seconds_ahead}", secret]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip()


def invite(node, name, role="viewer"):
    return node.cli_json("admin", "add", name, "--role", role)["invitation"]["token"]


class Visitor:
    def __init__(self, url, authority=None, headers=None):
        self.url, self.authority, self.headers = url, authority, headers or {}
        self.cookies = http.cookiejar.CookieJar()
        self.set_cookie = None
        self.opener = urllib.request.OpenerDirector()
        self.opener.add_handler(urllib.request.HTTPCookieProcessor(self.cookies))
        self.opener.add_handler(urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=authority))
                                if authority else urllib.request.HTTPHandler())

    def copy(self, url=None):
        other = Visitor(url or self.url, self.authority, self.headers)
        for cookie in self.cookies:
            other.cookies.set_cookie(cookie)
        return other

    def call(self, method, **request):
        headers = {"Content-Type": "application/json", "Connect-Protocol-Version": "1",
                   "Origin": "/".join(self.url.split("/")[:3]), **self.headers}
        post = urllib.request.Request(f"{self.url}rpc/holdfast.admin.{method}", json.dumps(request).encode(), headers)
        with self.opener.open(post, timeout=60) as response:
            self.set_cookie = response.headers["Set-Cookie"]
            return response.status, json.load(response)

    def must(self, method, **request):
        status, answer = self.call(method, **request)
        expect_equal(status, 200, f"{method}: {answer}")
        return answer

    def refused(self, words, method, **request):
        status, answer = self.call(method, **request)
        expect(status != 200 and words in answer["message"], f"{method} should say {words!r}: {status} {answer}")
        return status, answer

    def role(self):
        """None without a session."""
        session = self.must("Sessions/SessionShow").get("session")
        return session and session["role"]

    def log_in(self, name, **more):
        return self.must("Sessions/SessionLogin", **{"name": name, "password": PASSWORD, **more})

    def refused_login(self, name, words=WRONG, **more):
        return self.refused(words, "Sessions/SessionLogin", **{"name": name, "password": PASSWORD, **more})

    def accept(self, token, with_totp=False, password=PASSWORD):
        """Returns the TOTP secret. The current code is used up."""
        secret = self.must("Sessions/InvitationShow", token=token)["totp_secret"] if with_totp else ""
        self.must("Sessions/InvitationAccept", token=token, password=password, totp_secret=secret,
                  code=secret and totp(secret))
        return secret
