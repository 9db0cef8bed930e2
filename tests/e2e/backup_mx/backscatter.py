"""No backscatter: three nodes are the backup MX of a Postfix that refuses the mail. All DSNs would go to a sink.

  ops/dev run tests/e2e/backup_mx/backscatter.py [--only NAME] [--messages N]
"""

import concurrent.futures
import contextlib
import dataclasses
import re
import smtplib
import sys
import time

import cases
import cluster as cluster_module
import dns_responder
import emails
import guide
import harness
import installed_world
import netns
import postfix as postfix_module
import sink as sink_module
import spf_oracle
from cases import Cases, expect, expect_equal, wait_until

SECONDS = 60
CLIENT, TRUSTED = netns.HUB, installed_world.TRUSTED
BODY = "the text of the message"
DEAD_DOMAINS = 55  # Fewer than the 64 sockets that a limit of 4,096 open files allows.
NOT_TOLD = "sender not told"
ZONE = {
    ("pass.test", "TXT"): [f"v=spf1 ip4:{CLIENT} -all"],
    ("include.test", "TXT"): ["v=spf1 include:fail.test include:mx.test -all"],
    ("mx.test", "TXT"): ["v=spf1 mx ~all"],
    ("mx.test", "MX"): ["10 out.mx.test"],
    ("out.mx.test", "A"): [CLIENT],
    ("macro.test", "TXT"): ["v=spf1 exists:%{l}.%{i}.macro.test -all"],
    (f"anna.{CLIENT}.macro.test", "A"): ["127.0.0.2"],
    ("fail.test", "TXT"): ["v=spf1 ip4:192.0.2.0/24 -all"],
    ("softfail.test", "TXT"): ["v=spf1 ~all"],
    ("neutral.test", "TXT"): ["v=spf1 ?all"],
    ("permerror.test", "TXT"): ["v=spf1 include:none.test +all"],
}
PASSING = ("pass.test", "include.test", "mx.test", "macro.test")
NOT_PASSING = ("fail.test", "softfail.test", "neutral.test", "permerror.test", "none.test")
REFUSING = "smtpd_recipient_restrictions = check_recipient_access static:{550 5.1.1 no such user}\n" \
           "smtpd_error_sleep_time = 0\n"


@dataclasses.dataclass
class World:
    nodes: cluster_module.Cluster
    sink: sink_module.Sink

    def send(self, sender, recipient, options=(), client=CLIENT, node=0, count=1):
        """Returns the queue id of the last message."""
        with smtplib.SMTP(self.nodes.nodes[node].address, 25, "client.test", SECONDS, (client, 0)) as session:
            session.ehlo()
            for _ in range(count):
                expect_equal(session.mail(sender, ["RET=FULL"])[0], 250, "MAIL")
                expect_equal(session.rcpt(recipient, options)[0], 250, "RCPT")
                code, text = session.data(f"Subject: hello\r\n\r\n{BODY}\r\n")
                expect_equal(code, 250, text)
        return text.decode().split()[-1]

    def cli(self, *arguments):
        return self.nodes.nodes[2].cli(*arguments).stdout

    def trace(self, queue_id, words):
        def found():
            text = self.cli("trace", queue_id)
            return text if words in text else None
        return wait_until(found, SECONDS, lambda: f"`{words}` in: {self.cli('trace', queue_id)}", poll=0.2)

    def dsns_to(self, sender):
        return [one for one in self.sink.records() if not one.sender and sender in one.recipients]

    def dsn_to(self, sender):
        return wait_until(lambda: self.dsns_to(sender), SECONDS, f"a DSN to {sender}")[0].content.decode()

    def expect_no_dsn(self, senders):
        harness.wait_empty(self.nodes.nodes)  # A DSN is queued by the command that ends its message.
        expect_equal([sender for sender in senders if self.dsns_to(sender)], [], "senders who got a DSN")


def guessed_addresses_cause_nothing(at, messages):
    senders = [f"victim@{domain}" for domain in NOT_PASSING]
    with concurrent.futures.ThreadPoolExecutor(len(senders)) as pool:
        ids = list(pool.map(lambda n: at.send(senders[n], "nobody@refused.test", node=n % 3,
                                              count=messages // len(senders)), range(len(senders))))
    at.expect_no_dsn(senders)

    def told():
        return at.cli("events", "--since", "1h", "--types", "bounced").count(NOT_TOLD)
    wait_until(lambda: told() == messages, SECONDS, lambda: f"{messages} times `{NOT_TOLD}`: {told()}", poll=0.5)
    expect("no such user" in at.trace(ids[0], NOT_TOLD), "the trace lacks the reply of Postfix")
    expect(any("event=dsn_withheld" in node.log_text() for node in at.nodes.nodes), "the log does not say so")
    return f"{messages} messages"


def withheld_mail_is_kept(at):
    at.trace(at.send("victim@fail.test", "kept@refused.test"), NOT_TOLD)
    at.cli("redeliver", "--domain", "refused.test", "--recipient", "kept@refused.test", "--failed", "--since", "1h",
           "--partial", "--to", "rescued@taken.test")
    expect(BODY.encode() in emails.arrived_for(at.sink, "rescued@taken.test")[0].content, "another message arrived")


def results_agree_with_pyspf(at):
    for domain in (*PASSING, *NOT_PASSING):
        text = at.trace(at.send(f"anna@{domain}", "anna@taken.test"), "accepted")
        expect_equal(re.findall(r"SPF (\w+)", text), [spf_oracle.ask_pyspf(ZONE, CLIENT, domain)], domain)


def authenticated_sender_gets_the_header(at):
    at.send("real@pass.test", "nobody@refused.test")
    dsn = at.dsn_to("real@pass.test")
    expect("Subject: hello" in dsn and BODY not in dsn, f"more or less than the header: {dsn}")


def other_mail_bounces_as_before(at):
    at.send("always@fail.test", "nobody@always.test")
    at.send("trusted@fail.test", "nobody@refused.test", client=TRUSTED)
    for sender in ("always@fail.test", "trusted@fail.test"):
        expect(BODY in at.dsn_to(sender), f"the DSN to {sender} lacks the body")


def every_kind_of_dsn_is_withheld(at):
    at.send("success@pass.test", "anna@taken.test", ["NOTIFY=SUCCESS"])
    at.trace(at.send("success@fail.test", "anna@taken.test", ["NOTIFY=SUCCESS"]), NOT_TOLD)
    expect("Action: relayed" in at.dsn_to("success@pass.test"), "no success DSN")
    # The forged one is older, so its delay DSN would be due first.
    forged = at.send("delay@fail.test", "anna@down.test", ["NOTIFY=DELAY,FAILURE"])
    real = at.send("delay@pass.test", "anna@down.test", ["NOTIFY=DELAY"])
    expect("Action: delayed" in at.dsn_to("delay@pass.test"), "no delay DSN")
    attempts = at.cli("trace", forged).count("deferred")
    wait_until(lambda: at.cli("trace", forged).count("deferred") > attempts, SECONDS, "another attempt", poll=0.2)
    for queue_id in (forged, real):
        wait_until(lambda one=queue_id: at.nodes.nodes[0].cli("queue", "bounce", one, "--reason", "test",
                                                              check=False).returncode == 0, SECONDS, "queue bounce")
    at.trace(forged, NOT_TOLD)
    at.trace(at.send("expired@fail.test", "anna@brief.test"), NOT_TOLD)
    at.expect_no_dsn(["success@fail.test", "delay@fail.test", "expired@fail.test"])


def dns_errors_do_not_pass(at):
    at.trace(at.send("a@servfail.test", "nobody@refused.test"), "SPF temperror")
    begin = time.monotonic()
    silent = at.send("a@silent.test", "nobody@refused.test")
    seconds = time.monotonic() - begin
    expect(seconds < 10, f"the 250 took {seconds:.1f} s")  # The resolver's own timeout is 20 s.
    expect("SPF temperror" in at.trace(silent, NOT_TOLD), "silence is no temperror")
    at.expect_no_dsn(["a@servfail.test", "a@silent.test"])
    return f"a silent DNS delayed the 250 by {seconds:.1f} s"


def dead_domains_do_not_block_others(at):
    """Each of these lookups occupies a socket until the resolver gives up."""
    with smtplib.SMTP(at.nodes.nodes[0].address, 25, "client.test", SECONDS, (CLIENT, 0)) as session:
        session.ehlo()
        for number in range(DEAD_DOMAINS):
            session.mail(f"a@dead{number}.test")
            expect_equal(session.rcpt("anna@taken.test")[0], 250, "RCPT")
            session.rset()
    at.trace(at.send("a@late.test", "anna@taken.test"), "SPF pass")


def answers():
    found = {"servfail.test": dns_responder.Answer(rcode=dns_responder.SERVFAIL),
             "silent.test": dns_responder.Answer(silent=True),
             "late.test": dns_responder.Answer(((dns_responder.TXT, "v=spf1 +all"),))}
    found |= {f"dead{number}.test": dns_responder.Answer(silent=True) for number in range(DEAD_DOMAINS)}
    for (name, kind), values in ZONE.items():
        before = found[name].records if name in found else ()
        found[name] = dns_responder.Answer(before + tuple((getattr(dns_responder, kind), one) for one in values))
    return found


@contextlib.contextmanager
def world():
    with installed_world.World(3, role="backup-mx", hosted="taken.test") as made, \
            postfix_module.Postfix(made.sink.port, REFUSING) as postfix:
        made.zone.update(answers())
        made.set_policy(f'routes {{ destination: "*" next_hop: "[127.0.0.1]:{made.sink.port}" }}\n'
                        'outbound { pause_when_refused: false }\nretry { waits: ["1s", "2s"] }\n'
                        'destinations { destination: "down.test" retry { delay_notice_after: "1s" } }\n'
                        'domain_profiles { name: "brief" expiry: "1s" }\n'
                        'domain_profiles { name: "open" verify: LIST_ONLY }\n'
                        + guide.block(harness.ROOT / "docs/guides/backscatter.md", "dsn: ALWAYS")
                        .replace("ALWAYS", "ALWAYS verify: LIST_ONLY"))
        at = World(made.cluster, made.sink)
        for domain, port, profile in (("refused.test", postfix.port, "open"),
                                      ("always.test", postfix.port, "notify"),
                                      ("down.test", harness.free_port(), "default"),
                                      ("brief.test", harness.free_port(), "brief")):
            at.cli("hosted", "add", "--no-check", domain, "--primary", f"[127.0.0.1]:{port}", "--profile", profile)
        for node in made.nodes:
            wait_until(lambda node=node: "brief.test" in node.cli("hosted", "list").stdout, SECONDS, "the domains")
        yield at


def main():
    parser = cases.make_parser(__doc__)
    parser.add_argument("--messages", type=int, default=1000, help="with forged senders; a multiple of 5")
    options = parser.parse_args()
    netns.require()
    counter = Cases(options.only)
    with world() as at, counter.story():
        counter.run("guessed addresses cause no DSN without an SPF pass", guessed_addresses_cause_nothing, at,
                    options.messages)
        counter.run("mail whose sender was not told can be redelivered", withheld_mail_is_kept, at)
        counter.run("the SPF results agree with pyspf", results_agree_with_pyspf, at)
        counter.run("a sender who passed SPF gets the header only", authenticated_sender_gets_the_header, at)
        counter.run("dsn: ALWAYS and trusted clients get whole bounces", other_mail_bounces_as_before, at)
        counter.run("success, delay, expiry and operator DSNs are withheld too", every_kind_of_dsn_is_withheld, at)
        counter.run("DNS errors are no SPF pass", dns_errors_do_not_pass, at)
        counter.run("dead sender domains do not keep others from passing", dead_domains_do_not_block_others, at)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
