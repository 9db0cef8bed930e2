"""Public clients log in, with every mechanism that each speaks, and what happens where they may not."""

import base64
import contextlib
import hashlib
import hmac
import pathlib
import smtplib
import ssl
import tempfile

import certs
import cluster as cluster_module
import emails
import harness
import sink as sink_module
import talk
import tools
from cases import expect, expect_equal, expect_within, wait_until
from smtp_auth import NOBODY_IS_TRUSTED, PASSWORD, plain, secured_options, session

TYPED_OTHERWISE = "Gru\u0308ße aus\u00a0 cafe\u0301"
SENDER = "anna@shop.example"


class Place:
    """A node, and a domain behind it that no other one has mail for."""

    def __init__(self, node, sink, domain="one.test", certificate=None):
        self.node, self.sink, self.domain, self.certificate = node, sink, domain, certificate
        self.port = node.smtp_port

    def recipient(self, client, mechanism):
        return f"{client}-{mechanism.lower()}@{self.domain}"

    def arrived(self, recipient):
        return emails.arrived_for(self.sink, recipient)[0]


@contextlib.contextmanager
def secured_node(listener="roles: MX roles: SUBMISSION", policy=NOBODY_IS_TRUSTED):
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as directory, \
            sink_module.Sink(sink_module.SinkOptions(defer_tries=1000)) as sink:
        with harness.Node(secured_options(directory, sink, listener, policy)) as node:
            node.start()
            yield Place(node, sink, certificate=f"{directory}/cert.pem")


# ---- clients -----------------------------------------------------------------------------------


def by_smtplib(place, mechanism):
    """smtplib wants ASCII, so this user has another password."""
    with session(place.port) as client:
        client.user, client.password = "scanner", "simple one"
        call = {"PLAIN": client.auth_plain, "LOGIN": client.auth_login}[mechanism]
        expect_equal(client.auth(mechanism, call)[0], 235, mechanism)
        client.sendmail("scans@shop.example", [place.recipient("py", mechanism)], b"Subject: x\r\n\r\nx\r\n")
    trace = emails.trace_of(place.arrived(place.recipient("py", mechanism)))
    expect("with ESMTPSA" in trace, f"RFC 3848: {trace!r}")


def by_swaks(place, mechanism):
    tools.run_client(["swaks", "--server", f"127.0.0.1:{place.port}", "--tls", "--auth", mechanism,
                      "--auth-user", "billing", "--auth-password", PASSWORD, "--from", SENDER,
                      "--to", place.recipient("swaks", mechanism), "--silent", "1"])
    place.arrived(place.recipient("swaks", mechanism))


def by_curl(place, mechanism):
    with tempfile.TemporaryDirectory() as directory:
        path = pathlib.Path(directory) / "message"
        path.write_bytes(b"Subject: x\r\n\r\nx\r\n")
        tools.run_client(["curl", "--silent", "--show-error", "--ssl-reqd", "--insecure", "--url",
                          f"smtp://127.0.0.1:{place.port}", "--user", f"billing:{PASSWORD}", "--login-options",
                          f"AUTH={mechanism}", "--mail-from", SENDER, "--mail-rcpt",
                          place.recipient("curl", mechanism), "--upload-file", str(path)])
    place.arrived(place.recipient("curl", mechanism))


def by_msmtp(place, mechanism):
    tools.run_client(["msmtp", "--file=/dev/null", "--host=127.0.0.1", f"--port={place.port}", "--domain=client.test",
                      f"--from={SENDER}", "--tls=on", "--tls-starttls=on", "--tls-certcheck=off",
                      f"--auth={mechanism.lower()}", "--user=billing", f"--passwordeval=printf '%s' '{PASSWORD}'",
                      "--", place.recipient("msmtp", mechanism)], stdin=b"Subject: x\n\nx\n")
    place.arrived(place.recipient("msmtp", mechanism))


def by_gsasl(place, mechanism):
    """It only logs in. Where it can bind to TLS it refuses to do without, so plain SCRAM-SHA-256 is not for it."""
    tools.run_client(["gsasl", "--smtp", f"--connect=127.0.0.1:{place.port}", f"--mechanism={mechanism}",
                      "--authentication-id=billing", "--authorization-id=", f"--password={PASSWORD}",
                      "--x509-ca-file="],
                     environment={"LC_ALL": "C.UTF-8", "PATH": "/usr/bin:/bin"})


def scram(client, mechanism, header, binding=b""):
    """Authenticates as scanner (RFC 5802 section 3). Returns the last reply code."""
    def say(text, verb=""):
        code, reply = client.docmd(verb + base64.b64encode(text.encode()).decode())
        return code, base64.b64decode(reply).decode() if code == 334 else ""
    first = "n=scanner,r=nonce"
    code, challenge = say(header + first, f"AUTH {mechanism} ")
    if code != 334:
        return code
    fields = dict(field.split("=", 1) for field in challenge.split(","))
    salted = hashlib.pbkdf2_hmac("sha256", b"simple one", base64.b64decode(fields["s"]), int(fields["i"]))
    key = hmac.digest(salted, b"Client Key", "sha256")
    last = f"c={base64.b64encode(header.encode() + binding).decode()},r={fields['r']}"
    signature = hmac.digest(hashlib.sha256(key).digest(), f"{first},{challenge},{last}".encode(), "sha256")
    code, _ = say(f"{last},p={base64.b64encode(bytes(a ^ b for a, b in zip(key, signature))).decode()}")
    return say("")[0] if code == 334 else code


def tls_unique(place):
    """RFC 5929: the client's Finished message in a full handshake, and the server's in a resumed one."""
    context = certs.client_context()
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    earlier = None
    for is_resumed, is_bound, wanted in ((False, True, 235), (True, True, 235), (False, False, 535)):
        with smtplib.SMTP("127.0.0.1", place.port, "client.test", 20) as client:
            client.ehlo()
            expect_equal(client.docmd("STARTTLS")[0], 220, "STARTTLS")
            client.sock, client.file = context.wrap_socket(client.sock, session=earlier if is_resumed else None), None
            client.ehlo()
            earlier = client.sock.session
            expect_equal(client.sock.session_reused, is_resumed, "resumed")
            binding = client.sock.get_channel_binding("tls-unique") if is_bound else b"another one!"
            expect_equal(scram(client, "SCRAM-SHA-256-PLUS", "p=tls-unique,,", binding), wanted, f"{is_resumed=}")
    with session(place.port) as client:
        expect_equal(scram(client, "SCRAM-SHA-256-PLUS", "p=tls-unique,,"), 504, "tls-unique under TLS 1.3")


# ---- options of a listener ---------------------------------------------------------------------


def by_mutt(place):
    """With its default settings mutt selects SCRAM-SHA-256-PLUS if that is offered, and then gives up."""
    with tempfile.TemporaryDirectory() as home:
        pathlib.Path(home, ".muttrc").write_text(
            f'set smtp_url="smtp://scanner@localhost:{place.port}" smtp_pass="simple one" from="scans@shop.example"\n'
            f'set ssl_ca_certificates_file="{place.certificate}"\n')
        tools.run_client(["mutt", "-s", "x", "mutt@one.test"], b"x\n", {"HOME": home, "PATH": "/usr/bin:/bin"})
    expect("with ESMTPSA" in emails.trace_of(place.arrived("mutt@one.test")), "mutt did not authenticate")


def disabled_mechanism(place):
    with session(place.port) as client:
        expect_equal(client.esmtp_features["auth"].split(), ["SCRAM-SHA-256", "PLAIN", "LOGIN"], "mechanisms")
        expect_equal(client.docmd("AUTH", "SCRAM-SHA-256-PLUS")[0], 504, "a disabled mechanism")
        expect_equal(scram(client, "SCRAM-SHA-256", "y,,"), 235, "a client that could have used channel binding")


def trusted_network_is_ignored(place):
    with session(place.port) as client:
        expect_equal(client.mail("scans@shop.example")[0], 530, "MAIL from a trusted network")


def sender_with_extension(place):
    with session(place.port, "scanner", "simple one") as client:
        expect_equal(client.mail("other+scans@shop.example")[0], 553, "MAIL with another name")
        client.sendmail("scans+jane=one.test@shop.example", ["verp@one.test"], b"Subject: x\r\n\r\nx\r\n")
    expect_equal(place.arrived("verp@one.test").sender, "scans+jane=one.test@shop.example", "the sender")


def run_listener_options(counter):
    listener = 'roles: SUBMISSION ignore_trusted_networks: true disabled_auth_mechanisms: "SCRAM-SHA-256-PLUS"'
    with secured_node(listener, 'trusted_networks: "127.0.0.0/8" recipient_delimiter: "+"') as place:
        place.node.cli("user", "add", "scanner", "--senders", "scans@shop.example", "--password-stdin",
                       input_text="simple one")
        counter.run("login: mutt, where SCRAM-SHA-256-PLUS is disabled", by_mutt, place)
        counter.run("login: a disabled mechanism", disabled_mechanism, place)
        counter.run("login: a listener that ignores trusted networks", trusted_network_is_ignored, place)
        counter.run("login: a permitted sender with an extension", sender_with_extension, place)


# ---- what may not be ---------------------------------------------------------------------------


def wrong_password(place):
    for user in ("billing", "no-such-user"):
        with session(place.port) as client:
            code, text = client.docmd("AUTH", f"PLAIN {plain(user, 'hunter2-hunter2')}")
            expect_equal((code, text), (535, b"5.7.8 Authentication failed: user or password is wrong"), user)
            expect_equal(client.mail("a@b.test")[0], 250, "MAIL to a relay domain's port")
            expect_equal(client.rcpt("x@elsewhere.test")[0], 450, "RCPT of a stranger who may be a user")
    log = place.node.log_text()
    expect("event=login_failed" in log, "no login_failed in the log")
    expect("no-such-user" not in log and "hunter2" not in log, "the log has what a stranger typed")


def guessing(place):
    """From one address the password is guessed, at another the owner goes on."""
    replies = []
    for number in range(12):
        with session(place.port, source="127.0.0.9") as client:
            replies.append(client.docmd("AUTH", f"PLAIN {plain('billing', f'guess {number}')}")[0])
        with session(place.port, "billing"):
            pass
    expect_equal(replies, [535] * 5 + [454] * 7, "replies to guesses")
    with session(place.port, source="127.0.0.9") as client:
        code, text = client.docmd("AUTH", f"PLAIN {plain('billing', PASSWORD)}")
        expect(code == 454 and b"try again in 1 minute" in text, f"{code} {text}")


def other_mechanism(place):
    with session(place.port) as client:
        expect_equal(client.docmd("AUTH", "CRAM-MD5")[0], 504, "CRAM-MD5")


def without_tls(place):
    with talk.Talk(place.port) as client:
        expect("AUTH" not in client.say("EHLO client.test"), "AUTH is offered in clear text")
        reply = client.say(f"AUTH PLAIN {plain('billing', PASSWORD)}")
        expect(reply.startswith("538 5.7.11"), reply)


def written_otherwise(place):
    with session(place.port, " Billing ", TYPED_OTHERWISE) as client:
        expect_equal(client.mail(SENDER)[0], 250, "MAIL")
    shown = place.node.cli("user", "change", "scanner", "--senders", "*@Shop.Example., <anna@b.test>").stdout + \
        place.node.cli("user", "show", "scanner").stdout
    expect("@shop.example, anna@b.test" in shown and "*@" not in shown, shown)


def as_somebody_else(place):
    refused = (553, b"5.7.1 billing may not send as x@other.example")
    with session(place.port, "billing") as client:
        expect_equal(client.mail("x@other.example"), refused, "MAIL FROM")
        for number, header in enumerate(("From: x@other.example\r\n",
                                         "From: a@shop.example\r\nfrom: x@other.example\r\n",
                                         'From: "a@shop.example" <x@other.example>\r\n',
                                         "From: =?utf-8?q?a=40shop.example?= <x@other.example>\r\n")):
            client.mail(SENDER)
            client.rcpt(f"forged{number}@one.test")
            expect_equal(client.data(f"{header}Subject: x\r\n\r\nx\r\n"), refused, header)
        client.mail("")
        client.rcpt("forged-by-us@one.test")
        expect_equal(client.data("Subject: x\r\n\r\nx\r\n")[0], 553, "a From that the relay would have added")
        client.mail("")
        client.rcpt("receipt@one.test")
        expect_equal(client.data(f"From: {SENDER}\r\n\r\nread\r\n")[0], 250, "a receipt from the null sender")
    place.arrived("receipt@one.test")
    expect(not [one for one in place.sink.records() if one.recipients[0].startswith("forged")], "a forgery went out")


def queued_of(place, user, *more):
    answer = place.node.cli_json("queue", "list", "--user", user, *more)
    return len(answer.get("messages", []))


def stopped(place):
    """In an open session, and for mail that waits."""
    place.node.cli("user", "add", "phished", "--password-stdin", input_text="simple one\n")
    for user, password in (("phished", "simple one"), ("billing", PASSWORD)):
        with session(place.port, user, password) as client:
            client.sendmail(SENDER, [f"defer-{user}@one.test"], b"Subject: x\r\n\r\nx\r\n")
    with session(place.port, "phished", "simple one") as client:
        expect_equal(client.mail(SENDER)[0], 250, "MAIL before the stop")
        client.docmd("RSET")
        expect_equal(queued_of(place, "phished"), 1, "queued")
        place.node.cli("user", "stop", "Phished", "--hold-queued", "--reason", "phished")
        expect_equal(client.mail(SENDER)[0], 450, "MAIL after the stop")
    expect_equal(queued_of(place, "phished", "--state", "held"), 1, "held")
    expect_equal(queued_of(place, "billing", "--state", "held"), 0, "held of another user")
    with session(place.port) as client:
        expect_equal(client.docmd("AUTH", f"PLAIN {plain('phished', 'simple one')}")[0], 454, "login after the stop")
    place.node.cli("user", "start", "phished")
    with session(place.port, "phished", "simple one") as client:
        expect_equal(client.mail(SENDER)[0], 250, "MAIL after the start")
    for user in ("phished", "billing"):
        place.node.cli("queue", "remove", "--user", user, "--reason", "test")
        expect_equal(queued_of(place, user), 0, "left")
    place.node.cli("user", "remove", "phished")


def paused(place):
    """Only that user's mail waits, also what comes meanwhile, and the list says why."""
    place.node.cli("destination", "pause", "--user", "Billing", "--for", "1h", "--reason", "sends too much")
    for user, password in (("billing", PASSWORD), ("scanner", "simple one")):
        with session(place.port, user, password) as client:
            client.sendmail(SENDER, [f"paused-{user}@one.test"], b"Subject: x\r\n\r\nx\r\n")
    place.arrived("paused-scanner@one.test")
    expect("sends too much" in place.node.cli("queue", "list", "--user", "billing").stdout, "no reason in the list")
    expect_equal(queued_of(place, "billing"), 1, "waiting")
    nobody = place.node.cli("destination", "pause", "--user", "nobody", "--for", "1h", "--reason", "x", check=False)
    expect("no user `nobody`" in nobody.stderr, f"{nobody}")
    place.node.cli("destination", "resume", "--user", "billing")
    place.arrived("paused-billing@one.test")


def no_password_on_disk(place):
    made = place.node.cli("user", "add", "made").stdout
    expect(made.startswith("password, shown once: hf_"), made)
    password = made.split()[-1]
    with session(place.port, "made", password) as client:
        expect_equal(client.mail(SENDER)[0], 250, "MAIL")
    seen = [path for path in place.node.directory.rglob("*")
            if path.is_file() and password.encode() in path.read_bytes()]
    expect(not seen, f"the password stands in {seen}")
    answer = place.node.cli_json("user", "passwd", "made")
    expect_equal((sorted(answer), answer["name"]), (["name", "password"], "made"), "a new password as JSON")
    for verb in (("user", "list"), ("user", "show", "made"), ("--output", "json", "user", "list")):
        expect(password not in place.node.cli(*verb).stdout, f"{verb} shows it")


def changed_password(place):
    place.node.cli("user", "add", "two", "--password-stdin", input_text="the old one")
    place.node.cli("user", "passwd", "two", "--keep-old", "7d", "--password-stdin", input_text="the new one\r\n")
    for password in ("the old one", "the new one"):
        with session(place.port, "two", password):
            pass
    place.node.cli("user", "passwd", "two", "--password-stdin", input_text="the newest")
    with session(place.port) as client:
        expect_equal(client.docmd("AUTH", f"PLAIN {plain('two', 'new one')}")[0], 535, "a password that has ended")


# ---- a cluster ---------------------------------------------------------------------------------


def on_every_node(nodes, sink):
    nodes.nodes[0].cli("user", "add", "billing", "--senders", "@shop.example", "--password-stdin", input_text=PASSWORD)
    nodes.nodes[0].kill()
    for number, node in enumerate(nodes.nodes[1:], 2):
        place = Place(node, sink, f"node{number}.test")

        def logs_in(place=place):
            with session(place.port) as client:
                return "auth" in client.esmtp_features and \
                    client.docmd("AUTH", f"PLAIN {plain('billing', PASSWORD)}")[0] == 235
        wait_until(logs_in, 10, "a login just after the user's node died")
        by_msmtp(place, "SCRAM-SHA-256")


def stop_holds_everywhere(nodes, _sink):
    first, second = nodes.nodes[1:]
    first.cli("user", "add", "phished", "--senders", "@shop.example", "--password-stdin", input_text=PASSWORD)
    nodes.settle()
    with session(second.smtp_port, "phished") as client:
        expect_equal(client.mail(SENDER)[0], 250, "MAIL before the stop")
        client.docmd("RSET")
        first.cli("user", "stop", "phished", "--reason", "phished")

        def refused():
            code = client.mail(SENDER)[0]
            client.docmd("RSET")
            return code == 450
        expect_within(refused, 2, "450 in an open session on another node", poll=0.02)


def run_cluster(counter):
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as directory, sink_module.Sink() as sink:
        with cluster_module.Cluster(3, secured_options(directory, sink)) as nodes:
            nodes.start()
            counter.run("login: a stop holds on all nodes within 2 s", stop_holds_everywhere, nodes, sink)
            counter.run("login: on every node, just after the one that made the user died", on_every_node, nodes, sink)


def run(counter):
    with secured_node() as place:
        add = ("--senders", "@shop.example", "--password-stdin")
        place.node.cli("user", "add", "Billing", *add, input_text=PASSWORD + "\n")
        place.node.cli("user", "add", "scanner", *add, input_text="simple one")
        for client, mechanisms in ((by_smtplib, "PLAIN LOGIN"), (by_swaks, "PLAIN LOGIN"), (by_curl, "PLAIN LOGIN"),
                                   (by_msmtp, "PLAIN LOGIN SCRAM-SHA-256"),
                                   (by_gsasl, "PLAIN LOGIN SCRAM-SHA-256-PLUS")):
            for mechanism in mechanisms.split():
                counter.run(f"login: {client.__name__[3:]}, {mechanism}", client, place, mechanism)
        for name, case in (("a wrong password, and nobody's", wrong_password),
                           ("guessing gets slow, for the guesser alone", guessing),
                           ("a mechanism that is not offered", other_mechanism),
                           ("tls-unique under TLS 1.2", tls_unique),
                           ("never in clear text", without_tls),
                           ("capitals, blanks, letters typed in two ways", written_otherwise),
                           ("only as one's own domain", as_somebody_else),
                           ("stopped and started", stopped),
                           ("paused and resumed", paused),
                           ("old and new password", changed_password),
                           ("no password is on disk or in an answer", no_password_on_disk)):
            counter.run(f"login: {name}", case, place)
    run_listener_options(counter)
    run_cluster(counter)
