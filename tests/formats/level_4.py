"""The sample RELEASE-level4: one node with the state of feature level 4. make() creates it, and CASES use it.

level_4_keys.py adds certificates and accounts, and level_4_bulk.py mailings. The node is stopped, not killed, so that
it saves its statistics. The ports are stored, so they are fixed. That needs sample.enter_network().
"""

import contextlib
import dataclasses
import datetime
import json
import pathlib
import re
import shutil
import smtplib
import subprocess
import tempfile
import time

import credentials
import emails
import harness
import level_3
import level_4_bulk
import level_4_keys
import make_sample
import released
import sample
import scripted_smtp
import side_files
import sink
from cases import expect, expect_equal, wait_until

SECONDS = 60
PRIMARY_PORT, WRONG_PORT, WRONG_PRIMARY_PORT, FILTER_PORT = 2526, 2527, 2528, 2529
NO_RELAY = "554 5.7.1 Relay access denied"
SENDER, POSTMASTER = credentials.SENDER, "postmaster@office.test"
EXPORT = "export"
POLICY = f"""
postmaster_address: "{POSTMASTER}"
console_requires_totp: true
dead_letters {{ keep_failed: "9d" keep_removed: "2d" quarantine_expiry: "1s" digest_delay: "1s" digest_interval: "1s" }}
inbound_checks {{ name: "unwanted" senders: "spam.test" require: FQDN_HELO text: "refused by a sample" }}
reply_rules {{ match: "locker" cause: "mailbox_full" }}
reply_rules {{ match: "malformed message" cause: "content" }}
domain_profiles {{ name: "sample" verify: LIST_ONLY probe_interval: "1s" recipient_delimiter: "-" }}
routes {{ destination: ".routed.test" next_hop: "[127.0.0.1]:{WRONG_PORT}" keep_provider_fields: true }}
destinations {{ destination: "expired.test" retry {{ waits: "1s" expiry: "2s" }} }}
streams {{ name: "hooked" kind: TRANSACTIONAL }}
streams {{ name: "offers" kind: BULK }}
streams {{ name: "news" kind: BULK unsubscribe_url: "https://mail.shop.example"
           unsubscribe_page {{ language: "de" title: "Abmelden" }} }}
"""
QUARANTINE = f'milters {{ name: "gone" address: "127.0.0.1:{sample.CLOSED_PORT}" when_down: QUARANTINE }}\n'
# Recipient -> sender, the next hop's reply, and the dead letter's outcome and DSN.
FAILURES = {"user@told.test": (SENDER, "550 5.0.0 No room in the locker", "bounced", "delivered"),
            "user@pending.test": ("defer@back.test", "554 5.6.0 Malformed message", "bounced", "pending"),
            "user@expired.test": (SENDER, "451 4.2.0 Later", "expired", "delivered"),
            "user@untold.test": ("reject@back.test", "554 5.6.0 Malformed message", "bounced", "failed"),
            "user@unreported.test": ("", "554 5.6.0 Malformed message", "bounced", "impossible")}
REMOVED, QUARANTINED, IMPORTED = "defer@removed.test", f"anna@{level_3.HOSTED}", "user@imported.test"
HELD, DECLINED, REDIRECTED = "defer@held.test", "user@declined.test", "user@redirected.test"
# Of hosted domains without a list. The primary refuses them for their content, as unknown, and as relaying.
SPAM, NEVER_KNOWN, FORGOTTEN = "user@filtered.test", "reject@filtered.test", "user@forgotten.test"
ROUTED = [f"user@d{number}.routed.test" for number in range(16)]
QUESTIONS = ("kept list --failed --removed --quarantined", "kept jobs", "admin list", "trace --status rejected",
             "suppression show gone@people.test")


@dataclasses.dataclass
class World:
    node: harness.Node
    receiver: sink.Sink
    wrong_hop: scripted_smtp.Host  # Of ROUTED. It refuses to relay.
    wrong_primary: scripted_smtp.Host  # The same of FORGOTTEN.
    site: credentials.Site
    old: sample.Sample
    clock_offset: float

    @property
    def state(self):
        return self.old.level_4

    def now(self):
        """By the node's clock."""
        return time.time() + self.clock_offset


@contextlib.contextmanager
def _started(old, name=None, clock_offset=0):
    """A new node, or that of the sample `name`."""
    with credentials.site() as site, \
            sink.Sink(sink.SinkOptions(defer_tries=0 if name else 1000, defer_reply=sample.DEFERRAL),
                      level_3.SINK_PORT) as receiver, \
            scripted_smtp.Host(port=WRONG_PORT, answers={"RCPT": NO_RELAY}) as wrong_hop, \
            scripted_smtp.Host(port=WRONG_PRIMARY_PORT, answers={"RCPT": NO_RELAY}) as wrong_primary:
        options = site.options(routes={"*": f"[127.0.0.1]:{receiver.port}"}, policy_file=not name, policy_extra=POLICY,
                               retry_waits=("1h",), expiry="5d")
        options.environment["no_proxy"] = "*"
        with harness.Node(options) as node:
            if name:
                sample.unpack(name, sample.FILES, site.files)
                sample.unpack(name, "node1", node.data)
            else:
                node.cli("secret", "key", "create", "--file", str(site.files / credentials.SECRETS_KEY))
            level_3.add_api(node)
            node.config.write_text(node.config.read_text() + level_4_keys.NODE_FILE)
            node.start()
            yield World(node, receiver, wrong_hop, wrong_primary, site, old, clock_offset)


def _body(recipient):
    return f"This message is for {recipient}.\r\n".encode()


def _send(node, recipient, sender=SENDER, fields=""):
    content = f"From: {SENDER}\r\n{fields}\r\n".encode() + _body(recipient)
    return make_sample.QUEUED_AS.search(emails.send(node.smtp_port, [recipient], content, sender))[1]


def _expect_delivered(receiver, recipient):
    [record] = emails.arrived_for(receiver, recipient)
    expect(record.content.endswith(_body(recipient)), f"{record}")


def _rcpt(node, sender, recipient, *options):
    with smtplib.SMTP("127.0.0.1", node.smtp_port, "unqualified", SECONDS, (sample.UNTRUSTED, 0)) as client:
        client.ehlo()
        client.mail(sender, options)
        return client.rcpt(recipient)[0]


def wait_output(node, command, pattern):
    def output():
        return node.cli(*command.split(), check=False).stdout
    wait_until(lambda: re.search(pattern, output()), SECONDS, lambda: f"`{pattern}` in: {output()}", poll=0.2)


def _wait_digest(world, queue_id):
    """Returns the earlier digests."""
    def digests():
        return [one.content.decode() for one in world.receiver.records() if b"X-Holdfast-Digest" in one.content]
    wait_until(lambda: queue_id in "".join(digests()), SECONDS, lambda: f"{queue_id} in {digests()}")
    return [digest for digest in digests() if queue_id not in digest]


def _primary():
    return sink.Sink(sink.SinkOptions(content_bytes_max=100_000), PRIMARY_PORT)


def _pauses(node):
    return [[action["subject"], action["since"]] for action in node.cli_json("action", "list")["actions"]
            if action["kind"] == "next_hop_pause"]


def _scrub(node, *options):
    [result] = json.loads(node.cli("--output", "json", "cluster", "scrub", *options).stdout)["nodes"]
    return [result["finished"], result["bodies"]]


def _statistics(node):
    return make_sample.lasting(node.cli_json("stats", "--by", "destination")["rows"])


def _fill_hosted(world):
    node = world.node
    with _primary():
        node.cli("hosted", "add", level_3.HOSTED, "--primary", f"[127.0.0.1]:{PRIMARY_PORT}", "--profile", "sample")
        wait_output(node, f"hosted show {level_3.HOSTED}", "messages over 100000 bytes")
    node.cli("recipients", "load", "-", input_text=QUARANTINED + "\n")
    expect_equal(_rcpt(node, "a@spam.test", QUARANTINED), 550, "the reply of the inbound check")
    node.apply_policy(policy_extra=POLICY + QUARANTINE)
    with level_3.connect(node) as client:
        client.sendmail(level_3.SENDER, QUARANTINED, b"Subject: quarantined\r\n\r\n" + _body(QUARANTINED))
    node.apply_policy()
    wait_output(node, "kept list --quarantined", QUARANTINED)


def _fill_refusals(world):
    node = world.node
    answers = {"RCPT": lambda session: "550 5.1.1 User unknown" if NEVER_KNOWN in session.last["RCPT"] else None,
               "DOT": "554 5.7.1 Message rejected as spam"}
    with scripted_smtp.Host(port=FILTER_PORT, answers=answers) as primary:
        for domain, host in (("filtered.test", primary), ("forgotten.test", world.wrong_primary)):
            node.cli("hosted", "add", domain, "--primary", host.hop, "--profile", "sample")
        with level_3.connect(node) as client:
            for recipient in (SPAM, NEVER_KNOWN, FORGOTTEN):
                client.sendmail(level_3.SENDER, recipient, b"Subject: refused\r\n\r\n" + _body(recipient))
        for recipient in (SPAM, NEVER_KNOWN):
            wait_output(node, f"kept list --failed --recipient {recipient}", "bounced +withheld")
    wait_output(node, "hosted show forgotten.test", "refusing")


def _fill_rare_dead_letters(world):
    node = world.node
    held = _send(node, HELD)
    wait_output(node, f"queue show {held}", "451")
    node.cli("queue", "hold", held, "--reason", "held in a sample")
    node.cli("queue", "remove", held, "--reason", "a sample")
    for domain in ("declined.test", "redirected.test"):
        world.receiver.refuse(domain, "554 5.6.0 Malformed message")
    with smtplib.SMTP("127.0.0.1", node.smtp_port, "client.test", SECONDS) as client:
        client.sendmail(SENDER, DECLINED, b"Subject: no DSN\r\n\r\n" + _body(DECLINED), rcpt_options=["NOTIFY=NEVER"])
    wait_output(node, "kept list --failed --domain declined.test", "bounced +declined")
    redirected = _send(node, REDIRECTED, "")
    wait_output(node, f"kept list {redirected}", "bounced")
    node.cli("redeliver", redirected, "--deliver-to", "deputy@office.test", "--reason", "a sample")
    wait_output(node, f"kept list {redirected}", r"redirected\s")


def _fill_dead_letters(world):
    node = world.node
    removed = _send(node, REMOVED)
    wait_output(node, f"queue show {removed}", "451")
    node.cli("queue", "remove", removed, "--reason", "a sample")
    for recipient, (sender, reply, outcome, dsn) in FAILURES.items():
        world.receiver.refuse(recipient.partition("@")[2], reply)
        queue_id = _send(node, recipient, sender)
        wait_output(node, f"kept list {queue_id}", f"{outcome} +{dsn}")
    world.state["job"] = node.cli_json("redeliver", queue_id)["job"]
    wait_output(node, "kept jobs", "done with failures")
    _wait_digest(world, _send(node, "reject@last.test", ""))


def _fill_import(world):
    """The export has a held message."""
    with harness.Node(world.site.options(routes={"*": f"[127.0.0.1]:{sample.CLOSED_PORT}"}, expiry="5d")) as lost:
        lost.start()
        lost.cli("queue", "hold", _send(lost, IMPORTED), "--reason", "a sample")
        lost.terminate()
        subprocess.run([harness.find_binary(lost.program), "salvage", "--data", lost.data,
                        "--into", world.site.files / EXPORT], capture_output=True, check=True)
    world.node.cli("queue", "import", str(world.site.files / EXPORT))


def _fill_streams(world):
    node = world.node
    node.cli("suppression", "add", "gone@people.test", "--cause", "unsubscribe")
    _send(node, "reader@people.test", fields="X-Holdfast-Stream: news\r\n")
    [record] = emails.arrived_for(world.receiver, "reader@people.test")
    world.state["link"] = re.search(rb"/unsubscribe/[^>]+", record.content)[0].decode()


def _fill_pause(world):
    for recipient in ROUTED:
        _send(world.node, recipient)
    world.state["pauses"] = wait_until(lambda: _pauses(world.node), SECONDS, "a pause of the next hop", poll=0.2)
    wait_output(world.node, "events --since 1h --types action_began", "next_hop_pause")


def make(release):
    """With the programs that HOLDFAST_BIN names."""
    made = sample.Sample(release, 0, 1, [], [], [], released.RELEASES[release].level)
    with _started(made) as world, tempfile.TemporaryDirectory() as name:
        node, folder = world.node, pathlib.Path(name)
        for fill in (_fill_streams, _fill_import, _fill_hosted, _fill_refusals, level_4_bulk.fill,
                     _fill_rare_dead_letters, _fill_dead_letters, _fill_pause,
                     level_4_keys.fill_certificates, level_4_keys.fill_webhook):
            fill(world)
        world.state["scrub"] = _scrub(node)
        level_4_keys.fill_accounts(world)
        side_files.make_backup(node, world.site)
        made.answers = {question: make_sample.lasting(node.cli_json(*question.split())) for question in QUESTIONS}
        # Mail to the other destinations may be attempted at any time.
        world.state["statistics"] = [row for row in _statistics(node) if f"user@{row['name']}" in FAILURES]
        expect_equal(node.terminate(), 0, "exit code of the stop")
        made.made = time.time()
        shutil.copytree(node.data, folder / "node1", ignore=shutil.ignore_patterns(node.socket.name))
        shutil.copytree(world.site.files, folder / sample.FILES)
        sample.write(f"{release}-level4", made, folder)


@contextlib.contextmanager
def opened(name, later_seconds):
    old = sample.read(name)
    now = old.made + later_seconds
    with sample.clock_at(now), _started(old, name, now - time.time()) as world:
        yield world


def records_statistics_and_the_last_scrub_are_there(world):
    node, state = world.node, world.state
    sample.expect_answers(node, world.old.answers)
    expect_equal(_scrub(node, "--watch"), state["scrub"], "the last scrub")
    rows = {row["name"]: row for row in _statistics(node)}
    expect_equal(len(state["statistics"]), len(FAILURES), "recorded destinations")
    for row in state["statistics"]:
        expect_equal(sample.restricted(rows.get(row["name"]), row), row, "statistics")
    # So few events could also be counted again from the history.
    expect("event=figures_" not in node.log_text(), f"the file of statistics was not read:\n{node.log_text()}")


def the_policy_and_the_size_limit_of_the_absent_primary_apply(world):
    offers = ((level_3.SENDER, f"anna-x@{level_3.HOSTED}"), (level_3.SENDER, QUARANTINED, "SIZE=200000"),
              ("a@spam.test", QUARANTINED))

    def replies():
        return [_rcpt(world.node, *offer) for offer in offers]
    wait_until(lambda: replies() == [250, 552, 550], SECONDS, lambda: f"the replies: {replies()}", poll=0.2)


def opt_outs_stop_all_bulk_streams(world):
    node, link = world.node, world.state["link"]
    page = level_3.request("GET", link, None, {}).decode()
    expect("Abmelden" in page and credentials.DOMAIN in page, page)
    level_3.unsubscribe(node, "reader", link)
    for name in ("reader", "gone"):
        queue_id = _send(node, f"{name}@people.test", fields="X-Holdfast-Stream: offers\r\n")
        wait_output(node, f"trace {queue_id}", "suppressed")


def the_export_is_not_imported_twice(world):
    node = world.node
    result = node.cli_json("queue", "import", str(world.site.files / EXPORT))
    expect_equal((result["queued"], result["imported_before"]), (0, 1), "queued, and imported before")
    node.cli("queue", "release", "--recipient", IMPORTED)
    _expect_delivered(world.receiver, IMPORTED)


def a_trial_ends_the_automatic_pause(world):
    node = world.node
    expect_equal(_pauses(node), world.state["pauses"], "pauses")
    world.wrong_hop.answers.clear()

    def delivered():
        node.cli("queue", "retry", "--destination", ".routed.test", check=False)
        return sorted(world.wrong_hop.delivered()) == sorted(ROUTED)
    wait_until(delivered, SECONDS, lambda: node.cli("action", "list").stdout, poll=0.5)
    wait_output(node, "events --since 1h --types action_ended", "next_hop_pause")


def only_a_new_failure_causes_a_digest(world):
    expect_equal(_wait_digest(world, _send(world.node, "reject@new.test", "")), [], "earlier digests")


def dead_letters_are_redelivered(world):
    node = world.node
    node.cli("queue", "retry", "--destination", "back.test")
    wait_output(node, "kept list --failed --domain pending.test", "bounced +delivered")
    node.cli("redeliver", "--job", world.state["job"])
    node.cli("redeliver", "--failed", "--include", "told", "--domain",
             "told.test,pending.test,expired.test,untold.test,declined.test,redirected.test")
    node.cli("redeliver", "--removed")
    wait_output(node, "queue list --state held", "held in a sample")
    node.cli("queue", "release", "--recipient", HELD)
    for recipient in (*FAILURES, REMOVED, HELD, DECLINED, REDIRECTED):
        _expect_delivered(world.receiver, recipient)
    with _primary() as primary:
        node.cli("redeliver", "--quarantined")
        _expect_delivered(primary, QUARANTINED)


def junk_is_selected_by_its_kind(world):
    for flags, count in (("", 0), ("--include spam", 1), ("--include spam,never-known", 2)):
        found = world.node.cli_json(*f"redeliver --unreported --domain filtered.test --dry-run {flags}".split())
        expect_equal(int(found["recipients"]), count, f"recipients with `{flags}`")


def the_refusing_primary_gets_its_mail_after_the_repair(world):
    shown = world.node.cli("hosted", "show", "forgotten.test").stdout
    expect("refusing" in shown and "Relay access denied" in shown, shown)
    state = json.loads(world.node.cli("hosted", "show", "forgotten.test", "--output", "json").stdout)["state"]
    since = datetime.datetime.fromisoformat(state["down_since"])
    expect(since.timestamp() < world.old.made - 1, f"the stored refusal was lost, and detected again at {since}")
    world.wrong_primary.answers.clear()
    wait_until(lambda: FORGOTTEN in world.wrong_primary.delivered(), SECONDS, "the waiting message")


def the_backup_restores_accounts_and_certificates(world):
    with harness.Node(world.node.options) as node:
        node.start()
        node.cli("restore", str(world.site.files / side_files.BACKUP))
        level_4_keys.expect_certificates_and_login(world, node)


CASES = (records_statistics_and_the_last_scrub_are_there, *level_4_keys.CASES,
         the_policy_and_the_size_limit_of_the_absent_primary_apply, opt_outs_stop_all_bulk_streams,
         the_export_is_not_imported_twice, a_trial_ends_the_automatic_pause, only_a_new_failure_causes_a_digest,
         dead_letters_are_redelivered, junk_is_selected_by_its_kind,
         the_refusing_primary_gets_its_mail_after_the_repair, *level_4_bulk.CASES,
         the_backup_restores_accounts_and_certificates)
