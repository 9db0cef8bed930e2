"""One build for same_mail.py: a node with the default settings, its sendmail, and next hops of its own."""

import base64
import collections
import concurrent.futures
import contextlib
import http.client
import socket
import subprocess

import cases
import certs
import dns_responder
import harness
import same_mail_draws as draws
import scripted_smtp
import tools
from dns_responder import Answer
from same_mail_outcome import Delivery, masked

CLIENTS = 4
UNATTRIBUTED = -1  # In place of a draw's number.
# With LIST_ONLY, no probe counts as a delivery.
POLICY = f"""
trusted_networks: "127.0.0.0/8" trusted_networks: "{draws.TRUSTED_NETWORK}"
postmaster_address: "operator@outside.test"
domain_profiles {{ name: "default" verify: LIST_ONLY }}
"""
ALIASES = f"team@{draws.LISTED} alice@{draws.LISTED}, bob@{draws.LISTED}\n@{draws.RENAMED} @{draws.LISTED}\n"


def prepare_network():
    """In a network namespace, so that no drawn address leads anywhere else."""
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for address in (draws.NODE_ADDRESS, *draws.TRUSTED, *draws.UNTRUSTED):
        subprocess.run(["ip", "address", "add", address, "dev", "lo"], check=True)


def zone():
    answers = {"elsewhere.test": Answer(((dns_responder.A, "192.0.2.77"),)),
               "outside.test": Answer(((dns_responder.TXT, f"v=spf1 ip4:{draws.UNTRUSTED[1]} ~all"),))}
    names = {**draws.CONFIRMED_NAMES, draws.TRUSTED[2]: "elsewhere.test", draws.UNTRUSTED[2]: "elsewhere.test"}
    for address, name in names.items():
        answers[".".join(reversed(address.split("."))) + ".in-addr.arpa"] = Answer(((dns_responder.PTR, name),))
        answers.setdefault(name, Answer(((dns_responder.A, address),)))
    return answers


class NextHop(scripted_smtp.Host):
    def __init__(self, name, address, keywords):
        self.name, self.deliveries = name, []
        super().__init__(address, keywords=keywords, answers={
            "RCPT": self._rcpt, "DATA": lambda session: None if session.rcpts else "554 5.5.1 No recipients",
            "DOT": self._dot})

    def _rcpt(self, session):
        if "<gone" not in session.last["RCPT"]:
            return None
        self.deliveries.append(Delivery(self.name, (session.last["RCPT"],), session.last["MAIL"], ""))
        return "550 5.1.1 No such user"

    def _dot(self, session):
        content = draws.decoded(session.content).replace("\r\n.", "\r\n")
        self.deliveries.append(Delivery(self.name, tuple(session.rcpts), session.last["MAIL"], content))
        return "552 5.3.4 Message too big" if any("<picky" in one for one in session.rcpts) else None


def read_reply(file):
    """Empty if the server has closed the connection."""
    lines = [file.readline()]
    while lines[-1][3:4] == b"-":
        lines.append(file.readline())
    return draws.decoded(b"".join(lines))


class Relay(contextlib.ExitStack):
    """`programs` is a folder like build/bin, or None for the working tree's. `first_programs` make the store."""

    def __init__(self, programs, first_programs):
        super().__init__()
        self._programs, self._first_programs = programs, first_programs

    def start(self):
        self.hops = [self.enter_context(NextHop(name, f"127.0.0.{11 + number}", keywords))
                     for number, (name, keywords) in enumerate(draws.NEXT_HOPS.items())]
        self._zone = zone()
        self._start_node()
        self.node.cli("user", "add", draws.USER, "--senders", f"@{draws.SHOP}", "--senders", f"@{draws.SIGNED}",
                      "--password-stdin", input_text=draws.PASSWORD)
        self._key = self.node.cli_json("user", "key", "add", draws.USER)["key"]
        record = self.node.cli_json("dkim", "add", draws.SIGNED, "--selector", "one")["key"]["records"][0]
        self._dkim_record = record["value"]
        self._zone[record["name"]] = Answer(((dns_responder.TXT, self._dkim_record),))
        cases.wait_until(lambda: self.node.dkim_check(draws.SIGNED)[0]["state"] == "signing", 60, "it signs", poll=0.3)
        for domain, hop in ((draws.LISTED, 0), (draws.RENAMED, 0), (draws.UNLISTED, 1)):
            self.node.cli("hosted", "add", domain, "--primary", self.hops[hop].hop)
        self.node.cli("recipients", "import", "-", input_text=f"alice@{draws.LISTED}\nbob@{draws.LISTED}\n")
        self.node.cli("recipients", "import", "-", "--aliases", input_text=ALIASES)
        if self._programs != self._first_programs:
            self.node.terminate()
            self._use(self._programs)
            self.node.start()
            self.node.wait_admin_service()
        self._start_spooler()

    def _path(self, programs, name):
        return str(programs / name) if programs else harness.find_binary(name)

    def _use(self, programs):
        self.node.program = self._path(programs, "node/holdfastd")
        self.node.client = self._path(programs, "ops/cli/holdfast")

    def _start_node(self):
        routes = {"*": self.hops[0].hop, **{hop.name: hop.hop for hop in self.hops[1:]}}
        self.node = self.enter_context(harness.Node(harness.NodeOptions(
            routes=routes, defaults=True, policy_extra=POLICY, address=draws.NODE_ADDRESS)))
        folder, self._api_port, self._submission_port = self.node.directory, harness.free_port(), harness.free_port()
        certificate, key = certs.self_signed(folder)
        tools.create_secrets_key(folder / "secrets.key")
        dns = self.enter_context(dns_responder.Responder(self._zone, ttl=1))
        self.node.config.write_text(f"""
            data_dir: "{self.node.data}" policy_file: "{folder}/policy.textproto" hostname: "{draws.RELAY}"
            listeners {{ address: "127.0.0.1:{self.node.smtp_port}" }}
            listeners {{ address: "{draws.NODE_ADDRESS}:{self.node.smtp_port}" }}
            listeners {{ address: "{draws.NODE_ADDRESS}:{self._submission_port}" roles: SUBMISSION }}
            http_address: "127.0.0.1:{self.node.http_port}" api {{ address: "127.0.0.1:{self._api_port}" }}
            tls {{ certificate_file: "{certificate}" key_file: "{key}" }} secrets_key_file: "{folder}/secrets.key"
            resolver {{ forwarders: "127.0.0.1:{dns.port}" }}
            storage {{ disk_reserve_bytes: {harness.NodeOptions.disk_reserve_bytes} }}""")
        self.node.options.address = "127.0.0.1"
        self._use(self._first_programs)
        self.node.start()
        self.node.wait_admin_service()

    def _start_spooler(self):
        folder = self.node.directory
        self._spooler_socket = folder / "spooler.sock"
        (folder / "sendmail.conf").touch()
        with open(folder / "spooler.log", "ab") as log:
            spooler = self.enter_context(subprocess.Popen(
                [self._path(self._programs, "ops/sendmail/mail-keeper"), "--outbox", folder / "outbox", "--settings",
                 folder / "sendmail.conf", "--node-file", self.node.config, "--socket", self._spooler_socket],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log))
        self.callback(spooler.kill)
        cases.wait_until(lambda: cases.is_listening(self._spooler_socket), 60, "the spooler listens")

    def level(self):
        return self.node.cli_json("cluster", "status")["feature_level"]

    def run(self, drawn):
        """Sends the draws, and returns the masked Outcome of each number once nothing is queued any more."""
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            replies = dict(zip((draw.number for draw in drawn), pool.map(self._send, drawn)))
        self._drain()
        deliveries = collections.defaultdict(list)
        for hop in self.hops:
            for one in hop.deliveries:
                tag = draws.TAG.search(draws.encoded(" ".join((one.mail, *one.rcpts, one.content))))
                deliveries[int(tag[1]) if tag else UNATTRIBUTED].append(one)
            hop.deliveries.clear()
        return {number: masked(replies.get(number, []), deliveries[number], self._dkim_record)
                for number in {*replies, *deliveries}}

    def _drain(self):
        def left():
            mailings = self.node.cli_json("mailing", "list").get("mailings", [])
            spooled = list((self.node.directory / "outbox").glob("*.mail"))
            return (len(spooled) + sum(one["state"] not in ("finished", "open") for one in mailings)
                    + self.node.queue()["messages"])

        cases.wait_for_end(left, lambda: "".join(self.node.cli(*words, check=False).stdout for words in (
            ["overview"], ["queue", "list"], ["mailing", "list"])), poll=0.5)

    def _send(self, draw):
        if draw.steps:
            return self._talk(draw)
        return [self._request(one) for one in draw.requests] or self._sendmail(draw)

    def _talk(self, draw):
        port = self._submission_port if draw.way == "user" else self.node.smtp_port
        replies = []
        with contextlib.ExitStack() as stack:
            link = stack.enter_context(
                socket.create_connection((draws.NODE_ADDRESS, port), cases.HANG_SECONDS, (draw.client, 0)))
            link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            file = stack.enter_context(link.makefile("rb"))

            def say(text, count=1):
                with contextlib.suppress(ConnectionError):  # Its last replies can still be read.
                    link.sendall(text)
                replies.extend(read_reply(file) for _ in range(count))

            say(b"")
            if draw.way == "user":
                say(b"EHLO client.test\r\n")
                say(b"STARTTLS\r\n")
                link = stack.enter_context(certs.client_context().wrap_socket(link))
                file = stack.enter_context(link.makefile("rb"))
                say(b"EHLO client.test\r\n")
                say(b"AUTH PLAIN %b\r\n" % base64.b64encode(f"\0{draws.USER}\0{draws.PASSWORD}".encode()))
            for step in [*draw.steps, draws.Step(b"QUIT\r\n")]:
                say(step.text, step.replies)
                if replies[-1].startswith("354"):
                    say(step.content)
                if not replies[-1] or replies[-1].startswith(("221", "421")):
                    break
        return replies

    def _request(self, request):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self._api_port, cases.HANG_SECONDS)) as link:
            link.request(request.method, request.path, request.body,
                         {"Authorization": f"Bearer {self._key}", "Content-Type": request.content_type})
            answer = link.getresponse()
            fields = "".join(f"{name}: {value}\n" for name, value in answer.getheaders() if name != "Content-Length")
            return f"{answer.status}\n{fields}\n{draws.decoded(answer.read())}"

    def _sendmail(self, draw):
        run = subprocess.run([self._path(self._programs, "ops/sendmail/sendmail"), *draw.arguments], input=draw.message,
                             env={"HOLDFAST_SENDMAIL_SOCKET": str(self._spooler_socket)}, capture_output=True,
                             timeout=cases.HANG_SECONDS, check=False)
        return [f"{run.returncode}\n{draws.decoded(run.stdout + run.stderr)}"]
