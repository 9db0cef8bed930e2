"""The console's overview without a session: any node shows all nodes, and only authorized clients see mail addresses.

  ops/dev run tests/e2e/admin/dashboard.py [--only NAME]
"""

import base64
import pathlib
import sys
import tempfile
import urllib.error
import urllib.request

import browser as browser_module
import cases
import cluster as cluster_module
import harness
import sink as sink_module
from cases import expect, expect_equal, wait_until

SECONDS = 60
LOGIN = 'page_login { user: "ops" password_secret: "page" }\n'


def ask(node: harness.Node, login: str = "", client: str = "192.0.2.1") -> tuple[int, str]:
    """As a proxy on the node's machine asks for somebody else."""
    request = urllib.request.Request(f"http://127.0.0.1:{node.http_port}/overview.json",
                                     headers={"X-Forwarded-For": client} if client else {})
    if login:
        request.add_header("Authorization", "Basic " + base64.b64encode(login.encode()).decode())
    try:
        with urllib.request.urlopen(request, timeout=20) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def who_may_look(cluster: cluster_module.Cluster, key_file: pathlib.Path) -> str:
    first, second, third = cluster.nodes
    expect_equal(ask(first, client="")[0], 200, "at the machine itself")
    code, text = ask(second)
    expect(code == 403 and "ssh " in text and "page_login" in text, f"{code} {text}")
    policy = (first.directory / "policy.textproto").read_text()
    unknown = first.cli("policy", "apply", "-", input_text=policy + LOGIN, check=False)
    expect("there is no secret `page`" in unknown.stderr, unknown.stderr)
    first.cli("secret", "key", "create", "--file", str(key_file))
    first.cli("secret", "set", "page", input_text="hush")
    first.cli("policy", "apply", "-", input_text=policy + LOGIN)
    secret = first.cli_json("secret", "list")["secrets"][0]
    expect_equal(secret["used_by"], ["page_login"], "who uses the secret")
    wait_until(lambda: all(ask(node)[0] == 401 for node in cluster.nodes), SECONDS,
               lambda: f"each node wants a login: {[ask(node) for node in cluster.nodes]}")
    code, answer = ask(third, "ops:hush", "192.0.2.2")
    expect(code == 200, f"with the login: {code} {answer}")
    first.cli("destination", "pause", "far.test", "--for", "1h", "--reason", "asked by jane@far.test")
    for login, shown in (("ops:hush", "by jane@far.test"), ("", "by [hidden]@far.test")):
        wait_until(lambda login=login, shown=shown: shown in ask(first, login, client="")[1], SECONDS, shown)
    first.cli("destination", "resume", "far.test")
    for _ in range(5):
        expect_equal(ask(second, "ops:guess")[0], 401, "with a guess")
    expect_equal(ask(second, "ops:hush")[0], 429, "after five guesses")
    # The nodes tell each other.
    wait_until(lambda: third.cli_json("auth", "blocks", "list").get("blocks"), SECONDS, "the other nodes know")
    expect_equal(ask(third, "ops:hush")[0], 429, "at another node")
    return text.splitlines()[0]


def accepting(count: int) -> str:
    """JavaScript: whether the page lists that many nodes that accept mail."""
    return f"[...document.querySelectorAll('tr')].filter((tr) => /accepts mail/i.test(tr.innerText)).length === {count}"


def logs_in_by_browser(cluster: cluster_module.Cluster, browser: browser_module.Browser) -> None:
    """Once the policy has its login."""
    url = f"http://127.0.0.1:{cluster.nodes[0].http_port}/"
    remote = {"extraHTTPHeaders": {"X-Forwarded-For": "192.0.2.3"}}
    # Who gives up at the browser's question for a password.
    page = browser.open(url, httpCredentials={"username": "ops", "password": "wrong"}, **remote)
    page.wait("document.querySelector('input[type=password]') !== null")
    expect("accepts mail" not in page.text().lower(), page.text())
    expect_equal(page.check(), [], "what axe-core finds")
    page = browser.open(url, httpCredentials={"username": "ops", "password": "hush"}, **remote)
    page.wait(accepting(3))


def says_how_all_are(cluster: cluster_module.Cluster, browser: browser_module.Browser) -> None:
    page = browser.open(f"http://127.0.0.1:{cluster.nodes[1].http_port}/")
    page.wait(accepting(3))
    cluster.nodes[2].kill()
    page.wait(accepting(2))
    expect_equal(page.check(), [], "what axe-core finds")
    expect_equal(page.problems(), [], "problems in the page")
    expect_equal({url.rpartition("/")[2] for url in page.requests() if "/rpc/" in url}, {"SessionShow"}, "its calls")


def main() -> int:
    counter = cases.from_arguments(__doc__)
    with tempfile.TemporaryDirectory(prefix="holdfast-key-") as directory, sink_module.Sink() as sink:
        key_file = pathlib.Path(directory) / "secrets.key"
        routes = {"*": f"[127.0.0.1]:{sink.port}"}
        node_options = harness.NodeOptions(routes=routes, retry_waits=("1s", "5s"),
                                           node_extra=f"secrets_key_file: {harness.text_string(str(key_file))}\n",
                                           steady_leaders=False)
        with cluster_module.Cluster(3, node_options) as cluster, browser_module.Browser() as browser:
            cluster.start()
            wait_until(cluster.all_led, SECONDS, "each group has a leader")
            counter.run("who may look", who_may_look, cluster, key_file)
            counter.run("somebody logs in by browser", logs_in_by_browser, cluster, browser)
            counter.run("a local visitor sees how all nodes are", says_how_all_are, cluster, browser)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
