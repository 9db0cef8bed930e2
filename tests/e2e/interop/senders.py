"""How much users and clients may send through three nodes together, and who guesses passwords."""

import contextlib
import dataclasses
import re
import smtplib
import tempfile
import threading
import time

import cases
import cluster as cluster_module
import sink as sink_module
import smtp_auth
from cases import expect, expect_equal, wait_until

SHOP = "127.0.0.7"  # An address that is a client of the policy.
GUESSER = "127.0.0.9"
GUESSES = 600
POLICY = (f'clients {{ name: "shop" networks: "{SHOP}" senders: "@shop.example" limit: "4/1h" }}\n'
          'relay_domains { domain: "one.test" }\n'
          'inbound { unknown_recipients_percent_max: 20 }\n')
RATE_LIMITED = rb"4\.7\.1 rate limit exceeded: \w+ may send to \d+ recipients in 1h; try again in \d+ minutes"
MESSAGE = b"From: a@shop.example\r\nSubject: x\r\n\r\nx\r\n"


class Flood:
    """A client at each node that sends to ten recipients again and again, until it hears that the limit is reached."""

    def __init__(self, user, nodes):
        self.user, self.accepted, self.unknown, self.errors = user, 0, 0, []
        self.lock = threading.Lock()
        self.threads = [threading.Thread(target=self.run, args=(node,)) for node in nodes]
        for thread in self.threads:
            thread.start()

    def run(self, node):
        deadline = time.monotonic() + 60
        while time.monotonic() < deadline:
            try:
                with smtp_auth.session(node.smtp_port, self.user) as client:
                    while self.send(client):
                        pass
                    return
            except (OSError, smtplib.SMTPException, cases.CaseFailed):
                if node.process.poll() is not None:
                    return  # It was killed.
                time.sleep(0.05)
        self.errors.append(f"node {node.smtp_port}: no end")

    def send(self, client):
        """False: the limit is reached. Other refusals, as while a leader is chosen, are tried again."""
        code, text = client.mail("a@shop.example")
        if code == 250:
            for number in range(10):
                client.rcpt(f"{number}@one.test")
            try:
                code, text = client.data(MESSAGE)
            except smtplib.SMTPServerDisconnected:
                self.unknown += 10
                raise
        with self.lock:
            self.accepted += 10 if code == 250 else 0
        if code == 450:
            if not re.fullmatch(RATE_LIMITED, text):
                self.errors.append(text)
            return False
        if code != 250:
            client.rset()
        return True

    def finish(self):
        for thread in self.threads:
            thread.join()
        expect(not self.errors, self.errors)
        return self.accepted


def used(node, user):
    return int({one["name"]: one for one in node.cli_json("user", "list")["users"]}[user]["recipients_used"])


def three_at_once(nodes):
    nodes.nodes[0].cli("user", "add", "flood", "--limit", "600/1h", "--password-stdin", input_text=smtp_auth.PASSWORD)
    wait_until(lambda: all(len(node.cli_json("user", "list")["users"]) == 2 for node in nodes.nodes), 10, "the user")
    accepted = Flood("flood", nodes.nodes).finish()
    expect(540 <= accepted <= 600, f"{accepted} of 600 recipients were accepted")
    for node in nodes.nodes:
        wait_until(lambda node=node: used(node, "flood") == accepted, 5, f"{accepted} are shown as used")
        with smtp_auth.session(node.smtp_port, "flood") as client:
            expect_equal(client.mail("a@shop.example")[0], 450, "MAIL above the limit")
    return f"{accepted} of 600"


def a_node_dies(nodes):
    """The one that counts, by chance; then it comes back."""
    nodes.nodes[1].cli("user", "add", "dying", "--limit", "2000/1h", "--password-stdin", input_text=smtp_auth.PASSWORD)
    wait_until(lambda: all(len(node.cli_json("user", "list")["users"]) == 3 for node in nodes.nodes), 10, "the user")
    flood = Flood("dying", nodes.nodes)
    wait_until(lambda: flood.accepted >= 400, 60, "some are sent")
    first = nodes.nodes[0]
    first.kill()
    accepted = flood.finish()
    expect(1800 <= accepted + flood.unknown and accepted <= 2200, f"{accepted} of 2000 recipients were accepted")
    first.spawn()
    wait_until(first.ready, 30, "the killed node is back")

    def refused():
        with smtp_auth.session(first.smtp_port, "dying") as client:
            return client.mail("a@shop.example")[0] == 450
    wait_until(refused, 10, "the killed node knows what was sent")
    return f"{accepted} of 2000"


def in_one_message(nodes):
    """What doesn't fit now is refused whole, and more than the limit is not taken at once."""
    node = nodes.nodes[0]
    node.cli("user", "change", "billing", "--limit", "15/1h", "--message-bytes-max", "10K")
    with smtp_auth.session(node.smtp_port, "billing") as client:
        client.mail("a@shop.example")
        codes = [client.rcpt(f"{number}@one.test")[0] for number in range(16)]
        expect_equal(codes, [250] * 15 + [452], "replies to 16 recipients")
        client.rset()
        for expected in (250, 450):
            client.mail("a@shop.example")
            for number in range(10):
                client.rcpt(f"{number}@one.test")
            code, text = client.docmd("DATA")
            if code == 354:
                client.send(MESSAGE + b".\r\n")
                code, text = client.getreply()
            expect_equal(code, expected, f"ten recipients: {text}")
        client.rset()
        expect_equal(client.mail("a@shop.example", ["size=20000"])[0], 552, "SIZE above the user's")
        client.mail("a@shop.example")
        client.rcpt("x@one.test")
        expect_equal(client.data(MESSAGE + b"x" * 70 + b"\r\n" + (b"y" * 70 + b"\r\n") * 200)[0], 552, "20 kB")
    wrong = node.cli("user", "change", "billing", "--message-bytes-max=-1", check=False)
    expect_equal((wrong.returncode, "2 GiB" in wrong.stderr), (1, True), f"a negative size: {wrong}")
    node.cli("user", "change", "billing", "--limit", "none", "--message-bytes-max", "0")
    with smtp_auth.session(node.smtp_port, "billing") as client:
        client.sendmail("a@shop.example", [f"{number}@one.test" for number in range(30)], MESSAGE)


def connections(nodes):
    nodes.nodes[0].cli("user", "change", "billing", "--connections-max", "2")
    with contextlib.ExitStack() as stack:
        for node in nodes.nodes[:2]:
            client = stack.enter_context(smtp_auth.session(node.smtp_port, "billing"))
            wait_until(lambda client=client: client.mail("a@shop.example")[0] == 250, 5, "MAIL")

        def third():
            with smtp_auth.session(nodes.nodes[2].smtp_port, "billing") as client:
                return client.mail("a@shop.example")
        wait_until(lambda: third()[0] == 421, 5, "a third connection is refused")
    wait_until(lambda: third()[0] == 250, 10, "it is welcome when others have ended")
    nodes.nodes[0].cli("user", "change", "billing", "--connections-max", "0")


def control_log(node):
    groups = node.cli_json("cluster", "status", "--checksums")["groups"]
    return next(int(one["applied_index"]) for one in groups if int(one.get("group", 0)) == 0)


def guess(node, count):
    """Replies to wrong logins."""
    replies = []
    while len(replies) < count:
        with contextlib.suppress(smtplib.SMTPServerDisconnected), \
                smtp_auth.session(node.smtp_port, source=GUESSER) as client:
            while len(replies) < count:
                code = client.docmd("AUTH", f"PLAIN {smtp_auth.plain('billing', f'guess {len(replies)}')}")[0]
                if code == 421:
                    break
                replies.append(code)
    return replies


def guessing(nodes):
    """It is slowed on all nodes, over a restart, and writes nothing into the log of the cluster."""
    before = control_log(nodes.nodes[0])
    looked_at = 0
    for node in nodes.nodes:
        looked_at += guess(node, GUESSES // len(nodes.nodes)).count(535)
        with smtp_auth.session(node.smtp_port, "billing") as client:
            client.sendmail("a@shop.example", ["owner@one.test"], MESSAGE)
    expect(5 <= looked_at <= 15, f"{looked_at} of {GUESSES} passwords were looked at")
    grown = control_log(nodes.nodes[0]) - before
    expect(grown <= 5, f"{grown} entries in the control group's log")
    last = nodes.nodes[2]
    last.terminate()
    last.spawn()
    wait_until(last.ready, 30, "it is back")
    wait_until(lambda: last.cli_json("auth", "blocks", "list").get("blocks"), 10, "it is told of the block")
    expect_equal(set(guess(last, 3)), {454}, "replies after a restart")
    block = last.cli_json("auth", "blocks", "list")["blocks"][0]
    expect_equal((block["network"], block["user"]), (GUESSER, "billing"), "who waits")
    expect_equal(last.cli("auth", "blocks", "clear", "127.0.0.0/24").stdout, "cleared 1 block\n", "clear")
    cases.expect_within(lambda: not nodes.nodes[0].cli_json("auth", "blocks", "list").get("blocks"), 5,
                        "no block is left")
    expect_equal(guess(nodes.nodes[0], 1), [535], "a guess after that")
    expect(re.search(rf"event=login_failed node=\d+ client={GUESSER} user=billing mechanism=PLAIN reason=",
                     last.log_text()), "the line that fail2ban looks for")
    return f"{looked_at} of {GUESSES} were looked at"


def by_network(nodes):
    """Without a password: as its own domain only, with a limit, and to be found in the queue."""
    node = nodes.nodes[1]
    with smtplib.SMTP("127.0.0.1", node.smtp_port, source_address=(SHOP, 0)) as client:
        client.ehlo("shop.test")
        refused = (553, b"5.7.1 shop may not send as x@other.example")
        expect_equal(client.mail("x@other.example"), refused, "MAIL FROM")
        client.mail("a@shop.example")
        expect_equal(client.rcpt("x@anywhere.test")[0], 250, "it may relay")
        expect_equal(client.data("From: x@other.example\r\n\r\nx\r\n"), refused, "From")
        client.sendmail("a@shop.example", [f"defer-{number}@anywhere.test" for number in range(4)], MESSAGE)
        expect_equal(client.mail("a@shop.example")[0], 450, "MAIL above the limit")
    with smtplib.SMTP("127.0.0.1", node.smtp_port, source_address=("127.0.0.8", 0)) as client:
        client.ehlo("stranger.test")
        client.mail("a@shop.example")
        expect_equal(client.rcpt("x@anywhere.test")[0], 550, "a stranger beside it")
    for network, count in (("127.0.0.0/29", 1), (SHOP, 1), ("127.0.0.8/29", 0)):
        answer = node.cli_json("queue", "list", "--client", network)
        expect_equal(len(answer.get("messages", [])), count, f"messages from {network}")
    node.cli("queue", "hold", "--client", SHOP, "--reason", "test")
    expect_equal(len(node.cli_json("queue", "list", "--client", SHOP, "--state", "held")["messages"]), 1, "held")
    node.cli("queue", "remove", "--client", SHOP, "--reason", "test")
    clients = node.cli_json("user", "list")["clients"]
    expect_equal((clients[0]["name"], clients[0]["recipients_used"]), ("shop", "4"), "what is shown")


def bought_list(nodes):
    """Whose recipients don't exist is stopped on all nodes, until somebody starts it."""
    first, second, third = nodes.nodes
    first.cli("user", "add", "bought", "--password-stdin", input_text=smtp_auth.PASSWORD)

    def login(node, client_does=lambda client: None):
        with smtp_auth.session(node.smtp_port) as client:
            code = client.docmd("AUTH", f"PLAIN {smtp_auth.plain('bought', smtp_auth.PASSWORD)}")[0]
            if code == 235:
                client_does(client)
            return code

    def send(client):
        with contextlib.suppress(smtplib.SMTPResponseException):  # It was stopped in between.
            client.sendmail("a@shop.example", [f"{kind}-{number}@one.test" for number in range(10)
                                               for kind in ("reject", "real")], MESSAGE)
    wait_until(lambda: login(first, send) == 454, 30, "the user is stopped")
    wait_until(lambda: login(third) == 454, 5, "it is stopped on another node")
    user = {one["name"]: one for one in second.cli_json("user", "list")["users"]}["bought"]
    expect(re.fullmatch(r"\d+ of its last \d+ recipients do not exist", user["stopped_reason"]), user)
    expect("`holdfast user start bought`" in second.cli("status").stdout, "status says what to do")
    second.cli("user", "start", "bought")
    wait_until(lambda: login(third) == 235, 5, "it may log in again")
    return user["stopped_reason"]


def run_on_new_cluster(counter, *named_cases):
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as directory, \
            sink_module.Sink(sink_module.SinkOptions(defer_tries=1000)) as sink:
        options = smtp_auth.secured_options(directory, sink)
        options = dataclasses.replace(options, policy_extra=options.policy_extra + "\n" + POLICY, steady_leaders=False)
        with cluster_module.Cluster(3, options) as nodes:
            nodes.start()
            nodes.nodes[0].cli("user", "add", "billing", "--password-stdin", input_text=smtp_auth.PASSWORD)
            nodes.settle()
            for name, case in named_cases:
                counter.run(f"senders: {name}", case, nodes)


def run(counter):
    """The last case of each cluster takes a node down."""
    run_on_new_cluster(counter, ("a client at three nodes at once stays within its limit", three_at_once),
                       ("recipients and size of one message", in_one_message),
                       ("connections", connections),
                       ("guessing is slowed on all nodes", guessing))
    run_on_new_cluster(counter, ("a client that is known by its network", by_network),
                       ("who sends to nobody is stopped", bought_list),
                       ("a limit holds when a node dies and comes back", a_node_dies))
