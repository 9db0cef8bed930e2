"""Policy servers: the requests and replies of Postfix; postgrey and postfwd; servers that fail; three nodes.

  ops/dev run tests/e2e/interop/policy_servers.py [--only NAME]
"""

import contextlib
import dataclasses
import email
import json
import pathlib
import smtplib
import sys
import tempfile
import threading

import cases
import certs
import cluster
import dns_responder
import emails
import harness
import policy_kit
import postfix
import sasl
import sink as sink_module
import smtp_auth
import statements
import tools
from cases import expect, expect_equal, wait_until
from milter_kit import (DNS, FORGED, NAMED, SECONDS, PyMilter, connect, message, milter_line, queue_id_of, submit,
                        text_of, transact)
from policy_kit import Scripted, server_line

UNAVAILABLE = "451 4.3.5 A policy server is unavailable; try again later"
SENDER, PASSWORD, TRUSTED = "sender@back.test", "a long password", "127.0.0.2"
BASE = (f'postmaster_address: "admin@one.test"\ntrusted_networks: "{TRUSTED}"\nrelay_domains {{ domain: "one.test" }}\n'
        'relay_domains { domain: "listed.test" recipients: "anna" }\n')


class World:
    """A node and a Postfix that ask the same two servers, in front of one sink."""

    def __init__(self, stack):
        self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp")))
        self.folder.chmod(0o755)
        self.first = stack.enter_context(Scripted())
        self.second = stack.enter_context(Scripted(self.folder / "policy.sock"))
        self.sink = stack.enter_context(sink_module.Sink())
        self.dns = stack.enter_context(dns_responder.Responder(DNS))
        certificate, key = certs.self_signed(self.folder)
        passwords = stack.enter_context(sasl.Passwords("anna", PASSWORD))
        self.postfix = stack.enter_context(postfix.Postfix(self.sink.port, f"""{passwords.settings()}
smtpd_tls_security_level = may
smtpd_tls_cert_file = {certificate}
smtpd_tls_key_file = {key}
smtpd_peername_lookup = no
smtpd_soft_error_limit = 1000
smtpd_hard_error_limit = 1000
mynetworks = {TRUSTED}
relay_domains = one.test
smtpd_relay_restrictions = permit_mynetworks, permit_sasl_authenticated, reject_unauth_destination
smtpd_recipient_restrictions = reject_unlisted_recipient
    check_policy_service {{ {self.first.in_postfix}, policy_context=inbound }}
    check_policy_service {self.second.in_postfix}
"""))
        self.proxy_port = harness.free_port()
        both = server_line("first", self.first.address, 'context: "inbound"')
        both += server_line("second", self.second.address)
        tools.create_secrets_key(self.folder / "secrets.key")
        options = self.options(both, f'tls {{ certificate_file: "{certificate}" key_file: "{key}" }}\n'
                                     f'secrets_key_file: "{self.folder}/secrets.key"\nhostname: "mx.relay.example"\n'
                                     f'listeners {{ address: "127.0.0.1:{self.proxy_port}" roles: MX '
                                     'proxy_from: "127.0.0.1" }\n')
        self.node = stack.enter_context(harness.Node(
            dataclasses.replace(options, listener_extra="roles: MX roles: SUBMISSION")))
        self.node.start()
        self.node.cli("user", "add", "anna", "--password-stdin", input_text=PASSWORD)
        self.port = self.node.smtp_port

    def options(self, policy, node_extra=""):
        return harness.NodeOptions(
            routes={"*": f"[127.0.0.1]:{self.sink.port}"}, policy_extra=BASE + policy,
            node_extra=f'resolver {{ forwarders: "127.0.0.1:{self.dns.port}" }}\n{node_extra}')

    @contextlib.contextmanager
    def policy(self, lines):
        self.node.apply_policy(policy_extra=BASE + lines)
        try:
            yield
        finally:
            self.node.apply_policy()

    def run(self, case, *arguments):
        self.first.reset()
        self.second.reset()
        case(self, *arguments)

    def delivered(self, identity, count=1):
        return email.message_from_bytes(emails.arrived(self.sink, identity, count)[-1].content)


def client(port, source="127.0.0.1"):
    return smtplib.SMTP("127.0.0.1", port, "Client.Test", SECONDS, (source, 0))


def rcpt_reply(port, recipient="user@one.test", source="127.0.0.1", sender=SENDER):
    with contextlib.closing(client(port, source)) as session:
        session.ehlo()
        session.mail(sender)
        return text_of(session.rcpt(recipient))


def findings(node):
    run = node.cli("doctor", "--output", "json", check=False)
    return {one["subject"]: one for one in json.loads(run.stdout)["findings"] if one["check"] == "policy server"}


def secured(session):
    session.starttls(context=certs.client_context())
    session.ehlo()


def authenticated(session):
    secured(session)
    expect_equal(session.docmd("AUTH", f"PLAIN {smtp_auth.plain('anna', PASSWORD)}")[0], 235, "the login")


NEWER_ATTRIBUTES = ("compatibility_level", "mail_version", "tls_sni", "tls_server_name")
SESSIONS = {
    "plain": (smtplib.SMTP.ehlo, ["MAIL FROM:<Sender@Back.Test> SIZE=1234", "RCPT TO:<User+x@One.Test>"]),
    "HELO": (smtplib.SMTP.helo, [f"MAIL FROM:<{SENDER}>", "RCPT TO:<user@one.test>"]),
    "TLS": (secured, [f"MAIL FROM:<{SENDER}>", "RCPT TO:<user@one.test>"]),
    "authenticated": (authenticated, [f"MAIL FROM:<{SENDER}> AUTH=boss+2Bx@back.test", "RCPT TO:<user@far.test>"]),
    "null sender": (smtplib.SMTP.ehlo, ["MAIL FROM:<>", "RCPT TO:<user@one.test>"]),
    "quoted and UTF-8": (smtplib.SMTP.ehlo, ['MAIL FROM:<"a b\\"=c"@back.test> SMTPUTF8', "RCPT TO:<jörg@one.test>"]),
    "several recipients": (smtplib.SMTP.ehlo, [f"MAIL FROM:<{SENDER}>", "RCPT TO:<a@one.test>", "RCPT TO:<b@far.test>",
                                               "RCPT TO:<c@one.test>", "RSET", "MAIL FROM:<>", "RCPT TO:<d@one.test>"]),
}


def requests_like_postfix(world, name):
    begin, commands = SESSIONS[name]
    seen = []
    for port in (world.postfix.port, world.port):
        world.first.reset()
        with client(port, "127.0.0.3") as session:  # It has no name.
            begin(session)
            for command in commands:
                session.send(f"{command}\r\n".encode())
                session.getreply()
            ports = str(session.sock.getsockname()[1]), str(port)
        requests = world.first.requests
        instances = [one["instance"] for one in requests]
        for one in requests:
            expect_equal((one.pop("client_port"), one.pop("server_port")), ports, "the ports")
            one["instance"] = instances.index(one["instance"])
            # Postfix has a queue id from the second recipient on; newer versions also describe themselves.
            one["queue_id"] = ""
            for attribute in ("connection", "lines", *NEWER_ATTRIBUTES):
                one.pop(attribute, None)
        seen.append(requests)
    expect(seen[0], "Postfix has asked")
    expect_equal(seen[1], seen[0], "the requests")


def replies_like_postfix(world):
    for first, second in [
            *((one, "DUNNO") for one in (
                "DUNNO", "dunno more", "OK", "permit", "1234567", "WARN odd", "INFO", "REJECT", "reject Go away",
                "REJECT 5.1.1 Unknown", "REJECT 4.2.2 Wrong class", "DEFER", "DEFER 4.3.2 Later", "450 Later",
                "552 5.2.2 Mailbox full", "421 4.7.0 Closing", "DEFER_IF_PERMIT Greylisted", "DEFER_IF_REJECT Unsure",
                "PREPEND X-A: b", "nonsense", "250 2.0.0 Fine", b"other=1\naction=REJECT Second line\n\n")),
            ("DUNNO", "REJECT Second"), ("OK", "REJECT Second"), ("DEFER First", "REJECT Second"),
            ("DEFER_IF_PERMIT First", "REJECT Second"), ("DEFER_IF_PERMIT First", "OK"),
            ("DEFER_IF_PERMIT First", "DEFER_IF_PERMIT Second"), ("DEFER_IF_REJECT First", "REJECT Second"),
            ("DEFER_IF_REJECT First", "451 Second"), ("PREPEND X-A: b", "550 Second")]:
        results = []
        for port in (world.postfix.port, world.port):
            world.first.reset(user=first)
            world.second.reset(user=second)
            results.append((rcpt_reply(port), len(world.second.requests)))
        (theirs, their_count), (ours, our_count) = results
        expect_equal((ours[:9], our_count), (theirs[:9], their_count), f"codes and requests for {first}, {second}")
        text = theirs.partition("Recipient address rejected: ")[2]
        if text and text in f"{first}{second}":
            expect_equal(ours[10:], text, f"the text for {first}, {second}")
    rows = {row["reason"]: row for row in world.node.cli_json("stats")["rejections"]}
    expect(0 < int(rows["policy_server"]["temporary"]) < int(rows["policy_server"]["count"]), f"statistics: {rows}")
    log, metrics = world.node.log_text(), world.node.http("/metrics")[1]
    expect("event=policy_server_result" in log and "WARN odd" in log, "the log has a warning")
    for result in ("accepted", "rejected", "deferred", "failed"):
        expect(f'holdfast_policy_server_results_total{{result="{result}"}} 0' not in metrics
               and f'holdfast_policy_server_results_total{{result="{result}"}}' in metrics, f"the count of {result}")


def ok_permits_nothing(world):
    world.first.reset(user="OK")
    for recipient, code in (("user@far.test", "5"), ("user@listed.test", "550")):
        expect(rcpt_reply(world.port, recipient).startswith(code), f"{recipient} is refused")
    expect_equal(world.first.requests, [], "requests")


def groups_and_allow_lists(world):
    world.first.reset(user="OK", other="DUNNO", friend="DUNNO")
    world.second.reset(user="REJECT", other="REJECT", friend="REJECT")
    with world.policy(server_line("first", world.first.address, 'group: "a"')
                      + server_line("second", world.second.address, 'group: "b" for: UNTRUSTED')
                      + 'inbound_checks { name: "a" recipients: "friend@" action: ALLOW '
                        'skip_policy_servers: "second" }'):
        expect_equal([rcpt_reply(world.port, f"{name}@one.test")[:3] for name in ("user", "other", "friend")],
                     ["554", "554", "250"], "untrusted clients")
        expect_equal(len(world.first.requests), 3, "requests to the server that is not skipped")
        expect_equal(rcpt_reply(world.port, source=TRUSTED)[:3], "250", "a trusted client")
        with client(world.port) as session:
            authenticated(session)
            queue_id_of(transact(session, message()[1]))
        shown = world.node.cli("explain", "user@one.test").stdout
        expect("policy.sock may refuse or defer the mail of untrusted clients" in shown, shown)
        shown = world.node.cli("explain", "user@one.test", "--client", TRUSTED).stdout
        expect("first at" in shown and "second at" not in shown, shown)


def fields_are_prepended_once(world):
    spf = "PREPEND Authentication-Results: mx.relay.example; spf=pass"
    world.first.reset(a=spf, b=spf)
    world.second.reset(a=b"action=PREPEND X-Odd: a\rBcc: b\0\xff" + b"c" * 2000 + b"\n\n")
    with PyMilter("first") as milter, world.policy(
            server_line("first", world.first.address) + server_line("second", world.second.address)
            + milter_line("first", milter.address)), contextlib.closing(connect(world.port)) as session:
        identity, content = message(fields="Authentication-Results: mx.relay.example; spf=forged\r\n")
        queue_id_of(transact(session, content, recipients=("a@one.test", "b@one.test")))
        later, content = message()
        queue_id_of(transact(session, content))
    got = world.delivered(identity)
    expect_equal(got.keys()[:3], ["Authentication-Results", "X-Odd", "Received"], "the first fields")
    expect_equal(got.get_all("Authentication-Results"), ["mx.relay.example; spf=pass"], "the results")
    expect_equal(got["X-Odd"], ("X-Odd: a?Bcc: b??" + "c" * 2000)[7:998], "the field with control characters")
    expect_equal(world.delivered(later).keys()[0], "Received", "the next message of the session")

    world.first.reset(user="PREPEND X-First: 1")
    world.second.reset(user="PREPEND X-Second: 2")
    identity, content = message()
    for count, port in enumerate((world.postfix.port, world.port), 1):
        queue_id_of(submit(port, content))
        expect_equal(world.delivered(identity, count).keys()[:3], ["X-First", "X-Second", "Received"], f"port {port}")


def input_adds_no_lines(world):
    rcpt_reply(world.port)
    with contextlib.closing(connect(world.proxy_port, NAMED)) as session:
        for command in (b"EHLO a\rrecipient=x", b"MAIL FROM:<a@back.test> AUTH=a+0Arecipient+3Dx+0A+0A",
                        b'MAIL FROM:<"a\\\rrecipient=x"@back.test>', b'MAIL FROM:<"\\nrecipient=x"@back.test>',
                        b"RCPT TO:<user@one.test>"):
            session.send(command + b"\r\n")
            session.getreply()
    submit(world.proxy_port, message()[1], FORGED)
    plain, odd, forged = world.first.requests
    expect_equal((odd["lines"], odd["recipient"]), (plain["lines"], "user@one.test"), "the lines")
    expect_equal([(one["client_address"], one["client_name"], one["reverse_client_name"]) for one in (odd, forged)],
                 [(NAMED, "mail.sender.example", "mail.sender.example"), (FORGED, "unknown", "mail.sender.example")],
                 "the names")
    world.first.reset(user=b"action=550 No\r250 Yes\0" + b"x" * 2000 + b"\n\n")
    reply = rcpt_reply(world.port)
    expect(reply.startswith("550 5.7.1 No?250 Yes?x") and len(reply) <= 510, reply)


def one_connection_for_a_transaction(world):
    def answer_and_close(connection):
        connection.wfile.write(b"action=DUNNO\n\n")

    def close_once(connection):
        world.first.answers["unread"] = "REJECT On the second connection"

    world.first.reset(last=answer_and_close, unread=close_once, twice=b"action=DUNNO\n\naction=REJECT Stale\n\n")
    with contextlib.closing(connect(world.port)) as session:
        session.mail(SENDER)
        codes = [session.rcpt(f"{name}@one.test")[0] for name in ("a", "last", "b", "unread", "twice", "c")]
        expect_equal(codes, [250, 250, 250, 554, 250, 250], "the replies")
        used = [one["connection"] for one in world.first.requests]
        expect_equal([used.index(one) for one in used], [0, 0, 2, 2, 4, 4, 6], "the connections")
        session.rset()
        wait_until(lambda: used[-1] in world.first.ended, SECONDS, "the connection ends with the transaction")


def failures_never_accept(world):
    ended = threading.Event()

    def drip(connection):
        while not ended.wait(0.05):
            connection.wfile.write(b"a=b\n")

    for timeout, answers in (
            ("1m", (("has no action", b"result=OK\n\n"), ("not of the form", b"220 mail.test ESMTP\r\n"),
                    ("longer than 8192", b"action=OK " + b"x" * 9000), ("closed the connection", lambda _: False),
                    ("`HOLD` is not supported", "HOLD"), ("`DISCARD` is not supported", "DISCARD"),
                    ("`PREPEND no field` is not supported", "PREPEND no field"))),
            ("300ms", (("timed out", b"action=OK\n"), ("timed out", drip)))):
        with world.policy(server_line("first", world.first.address, f'timeout: "{timeout}"')):
            for reason, answer in answers:
                world.first.reset(user=answer)
                expect_equal(rcpt_reply(world.port), UNAVAILABLE, reason)
                wait_until(lambda: reason in world.node.log_text(), SECONDS, f"`{reason}` in the log")
            expect(world.node.ready(), "a failure with one recipient leaves the node ready")
    ended.set()


def when_down(world):
    world.first.reset(user=b"garbage\n", held="HOLD")
    world.second.reset(user="PREPEND X-Second: 2")
    second = server_line("second", world.second.address)
    with world.policy(server_line("first", world.first.address, "when_down: ACCEPT") + second):
        identity, content = message()
        queue_id_of(submit(world.port, content, recipients=("user@one.test", "other@one.test")))
        expect("X-Second" in world.delivered(identity), "the later server is asked")
        expect_equal(len(world.first.requests), 1, "requests after a failure")
        expect_equal(rcpt_reply(world.port, "held@one.test"), UNAVAILABLE, "an action that is not supported")
    with world.policy(server_line("gone", f"unix:{world.folder}/none", "when_down: QUARANTINE")):
        identity, content = message()
        queue_id = queue_id_of(submit(world.port, content))
        expect("policy server gone failed" in world.node.cli("queue", "show", queue_id).stdout, "held, with the reason")
        wait_until(lambda: "holdfast_policy_servers_down 1" in world.node.http("/metrics")[1], SECONDS, "the gauge")
        expect(world.node.ready(), "an optional server leaves the node ready")
        world.node.cli("queue", "release", queue_id, "--reason", "checked")
        world.delivered(identity)


def a_server_that_never_answers_is_a_critical_problem(world):
    world.first.reset(user=b"")
    with world.policy(server_line("first", world.first.address, 'timeout: "300ms"')):
        def fails_and_is_named():
            expect_equal(rcpt_reply(world.port), UNAVAILABLE, "the reply")
            return [one for one in statements.of_kind(world.node, "policy_server_down") if "first" in one["text"]]
        concern, = wait_until(fails_and_is_named, SECONDS, "the problem")
        expect(concern["mood"] == "TROUBLE" and "first fails every request" in concern["text"], f"{concern}")
        world.first.reset()
        expect_equal(rcpt_reply(world.port)[:3], "250", "the reply after the repair")
        statements.wait_gone(world.node, "policy_server_down")


def a_slow_server_delays_no_other_session(world):
    """Not even `when_down: ACCEPT` accepts a recipient whose check the node itself has ended."""
    world.first.reset(slow=b"")
    options = world.options(server_line("first", world.first.address, 'when_down: ACCEPT timeout: "2m"'))
    with harness.Node(dataclasses.replace(options, drain_deadline="1s")) as node, contextlib.ExitStack() as stack:
        node.start()
        waiting = [stack.enter_context(contextlib.closing(connect(node.smtp_port))) for _ in range(20)]
        for session in waiting:
            session.mail(SENDER)
            session.putcmd("RCPT TO:<slow@one.test>")
        wait_until(lambda: len(world.first.requests) == len(waiting), SECONDS, "all sessions wait")
        queue_id_of(submit(node.smtp_port, message()[1]))
        expect_equal(node.terminate(), 0, "the exit code")
        for session in waiting:
            with contextlib.suppress(smtplib.SMTPServerDisconnected):
                expect(session.getreply()[0] >= 400, "the recipient is not accepted")


def postfwd_rules(world):
    rules = ("sender==spam@back.test; action=REJECT No spam\n"
             "sasl_username==anna; action=rate(sasl_username/2/3600/450 4.7.1 Quota of $$sasl_username)\n"
             "size>=5000; encryption_keysize==0; action=552 5.3.4 Large mail needs TLS\n"
             "client_name==mail.sender.example; action=PREPEND X-Known: $$client_address\n")
    with policy_kit.postfwd(world.folder / "postfwd", rules) as address, world.policy(server_line("rules", address)):
        expect_equal(rcpt_reply(world.port, sender="spam@back.test"), "554 5.7.1 No spam", "a sender")
        for begin, want in ((smtplib.SMTP.ehlo, 552), (secured, 250)):
            with client(world.port) as session:
                begin(session)
                session.mail(SENDER, ["SIZE=6000"])
                expect_equal(session.rcpt("user@one.test")[0], want, "large mail")
        with client(world.port) as session:
            authenticated(session)
            replies = [transact(session, message()[1]) for _ in range(3)]
        expect_equal([replies[1][:3], replies[2]], ["250", "450 4.7.1 Quota of anna"], "a user's quota")
        identity, content = message()
        queue_id_of(submit(world.proxy_port, content, NAMED))
        expect_equal(world.delivered(identity)["X-Known"], NAMED, "the field")
        expect_equal([one["verdict"] for one in findings(world.node).values()], ["ok"], "doctor")


def imported_from_postfix(world):
    """The import of the running Postfix asks the same servers with the same context."""
    file = world.folder / "imported.textproto"
    world.node.cli("import", "postfix", str(world.postfix.directory / "config"), "--out", str(file))
    lines = "".join(f"{line}\n" for line in file.read_text().splitlines() if line.startswith("policy_servers"))
    world.second.reset(user="550 5.1.1 Second")
    with world.policy(lines):
        for source in ("127.0.0.1", TRUSTED):
            expect_equal(rcpt_reply(world.port, source=source), "550 5.1.1 Second", lines)
        expect_equal([one["policy_context"] for one in world.first.requests], ["inbound"] * 2, "the contexts")


def export_apply_and_backup(world):
    file = world.folder / "cluster.textproto"
    file.write_text(world.node.cli("export").stdout)
    world.node.cli("backup", "--into", str(world.folder))
    [backup] = world.folder.glob("*.backup")
    version = str(world.node.cli_json("policy", "show")["version"]["version"])
    shown = world.node.cli("backup", "show", str(backup), "--policy", version).stdout
    expect(world.first.address in shown, f"the backup has {shown}")
    world.first.reset(user="REJECT")
    world.node.apply_policy(policy_extra=BASE)
    expect_equal(rcpt_reply(world.port)[:3], "250", "without servers")
    world.node.cli("apply", str(file))
    expect_equal(rcpt_reply(world.port)[:3], "554", "after apply")


def three_nodes(world):
    """All share one postgrey, and each has a server of its own in its working directory."""
    with contextlib.ExitStack() as stack:
        grey = stack.enter_context(policy_kit.postgrey(world.folder / "postgrey", delay=1))
        own = server_line("own", "unix:/proc/self/cwd/policy", "for: UNTRUSTED")
        nodes = stack.enter_context(cluster.Cluster(3, world.options(server_line("grey", grey, "for: UNTRUSTED"))))
        nodes.start()
        one, two, three = nodes.nodes
        identity, content = message()
        recipients = ("a@one.test", "b@one.test")
        reply = submit(one.smtp_port, content, recipients=recipients)
        expect(reply.startswith("450 4.2.0 Greylisted") or reply.startswith("450 4.7.1 Greylisted"), reply)
        expect_equal(rcpt_reply(two.smtp_port, "new@one.test", TRUSTED)[:3], "250", "a trusted client")
        wait_until(lambda: submit(two.smtp_port, content, recipients=recipients).startswith("250"), SECONDS,
                   "the retry at another node passes", poll=0.3)
        expect_equal(len(world.delivered(identity).get_all("X-Greylist")), 1, "postgrey's fields")
        found = findings(one)
        expect(len(found) == 3 and all(each["verdict"] == "warn" and "greylisted again" in each["text"]
                                       for each in found.values()), f"greylisting on loopback: {found}")

        for node in (one, two):
            stack.enter_context(Scripted(node.directory / "policy"))
        one.apply_policy(policy_extra=BASE + own)

        def problems():
            return [each["text"] for each in one.cli_json("overview").get("concerns", [])
                    if each["kind"] == "policy_server_down"]
        wait_until(lambda: problems() and not three.ready(), SECONDS, "the problem, as another node shows it")
        expect(len(problems()) == 1 and "policy server own is down" in problems()[0], f"{problems()}")
        wait_until(lambda: rcpt_reply(two.smtp_port, "again@one.test")[:3] == "250", SECONDS, "node 2 has the policy")
        expect(one.ready() and two.ready(), "the others are ready")
        expect_equal(rcpt_reply(three.smtp_port), UNAVAILABLE, "an untrusted client")
        expect_equal(rcpt_reply(three.smtp_port, source=TRUSTED)[:3], "250", "a trusted client")
        expect_equal({subject: each["verdict"] for subject, each in findings(one).items()},
                     {"node 1": "ok", "node 2": "ok", "node 3": "fail"}, "doctor")
        stack.enter_context(Scripted(three.directory / "policy"))
        expect_equal(rcpt_reply(three.smtp_port)[:3], "250", "as soon as its server runs")
        wait_until(lambda: three.ready() and not problems(), SECONDS, "the problem ends")
        expect(all(f"event=policy_server_{state}" in three.log_text() for state in ("down", "up")), "the log")


def main():
    counter = cases.from_arguments(__doc__)
    with contextlib.ExitStack() as stack:
        world = World(stack)
        for name in SESSIONS:
            counter.run(f"requests like Postfix: {name}", world.run, requests_like_postfix, name)
        for case in (replies_like_postfix, ok_permits_nothing, groups_and_allow_lists, fields_are_prepended_once,
                     input_adds_no_lines, one_connection_for_a_transaction, failures_never_accept, when_down,
                     a_server_that_never_answers_is_a_critical_problem, a_slow_server_delays_no_other_session,
                     postfwd_rules, imported_from_postfix, export_apply_and_backup, three_nodes):
            counter.run(case.__name__.replace("_", " "), world.run, case)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
