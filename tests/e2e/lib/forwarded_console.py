"""Logs in to a console whose URL leads to it through a published port or a Service."""

import json

import tools
from cases import expect, expect_equal


def expect_login(link, url, address):
    """`link` is the output of `holdfast console`. Connections to `url` go to `address`."""
    def call(method, request, *options):
        return tools.run_client([
            "curl", "--silent", "--show-error", "--noproxy", "*", "--max-time", "30", "--insecure", "--include",
            "--connect-to", f"::{address}", "-H", f"Origin: {url.rstrip('/')}", "-H", "Connect-Protocol-Version: 1",
            "--json", json.dumps(request), *options, f"{url}rpc/holdfast.admin.{method}"])

    base, token = link.strip().split("#/login/")
    expect_equal(base, url, "the link")
    expect_equal(call("Users/UserList", {}).split()[1], "401", "the status without a login")
    answer = call("Sessions/SessionLogin", {"link_token": token})
    expect("__Host-" in answer, f"no secure cookie: {answer}")
    cookie = answer[answer.index("__Host-"):].partition(";")[0]
    expect_equal(call("Users/UserList", {}, "-H", f"Cookie: {cookie}").split()[1], "200", "the status after the login")
