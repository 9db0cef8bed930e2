"""Kept copies: redelivery to a Dovecot that was rolled back, export for mutt, purge, expiry and eviction.

  ops/dev run tests/e2e/backup_mx/safety_net.py [--only NAME]
"""

import datetime
import json
import os
import pty
import re
import select
import shutil
import subprocess
import sys
import time

import cases
import dovecot_lmtp
import harness
from cases import expect, expect_equal
from hosted_world import DOMAIN, FORGED, SECONDS, World, message

ALICE, BOB, CAROL = f"alice@{DOMAIN}", f"bob@{DOMAIN}", "carol@second.test"
KEEP = 'keep_delivered: "7d"'


def accept(world, recipients, identity, **more):
    """Returns the queue id."""
    replies = []

    def accepted():
        replies.append(world.send(recipients, identity, **more))
        return replies[-1][0] // 100 != 4
    cases.wait_until(accepted, SECONDS, lambda: f"{identity}: {replies[-1]}", poll=0.5)
    expect_equal(replies[-1][0], 250, f"the reply to {identity}, {replies[-1][1]}")
    return re.search(r"\b[0-9A-Z]{16}\b", replies[-1][1]).group()


def next_second():
    """A time after everything so far, and before everything that follows."""
    moment = int(time.time()) + 1
    cases.wait_until(lambda: time.time() > moment, 5, "the next second")
    return datetime.datetime.fromtimestamp(moment, datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")


def cli_with_retries(node, *arguments):
    """A group may have no leader for a moment."""
    runs = []

    def succeeded():
        runs.append(node.cli(*arguments, check=False))
        return runs[-1].returncode == 0
    cases.wait_until(succeeded, SECONDS, lambda: f"{arguments}: {runs[-1].stderr}", poll=0.5)
    return runs[-1].stdout


def copies(node, *selection):
    return int(json.loads(cli_with_retries(node, "--output", "json", "kept", "show", *selection)).get("copies", 0))


def wait_copies(node, count):
    cases.wait_until(lambda: copies(node) == count, SECONDS, lambda: f"{count} copies, not {copies(node)}", poll=0.2)


def expect_refused(node, arguments, text, code=1):
    run = node.cli(*arguments, check=False)
    expect(run.returncode == code and text in run.stderr, f"{arguments}: {run.returncode} {run.stdout}{run.stderr}")


def export(node, recipient, name):
    """The exported messages by file name."""
    cli_with_retries(node, "queue", "export", "--recipient", recipient, "--maildir", str(node.directory / name))
    return {path.name: path.read_bytes() for path in (node.directory / name / "new").iterdir()}


def replace_node(world, old):
    world.nodes[old - 1].kill()
    node = world.cluster.add(4)
    node.spawn()
    world.node.cli("cluster", "join", "--node", "4", "--address", f"127.0.0.1:{world.cluster.ports[4]}", "--replaces",
                   str(old), "--reason", "a test", "--timeout", "180", timeout=190)
    cases.wait_until(node.ready, SECONDS, node.log_tail)
    node.wait_admin_service()
    return node


def start_cli(node, *arguments):
    return subprocess.Popen([harness.find_binary(node.client), "--socket", str(node.socket), *arguments],
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def interrupt_and_resume(world, *selection):
    """The command and its node are killed as soon as the job exists; two other nodes resume it at the same time."""
    with start_cli(world.node, "redeliver", *selection, "--reason", "restored") as first:
        begun = first.stdout.readline()
        first.kill()
    expect("has begun" in begun, begun)
    world.node.kill()
    job = begun.split()[1]
    resumed = [start_cli(node, "redeliver", "--resume", job, "--timeout", "90") for node in world.cluster.running()]
    for run in resumed:
        output, _ = run.communicate(timeout=4 * SECONDS)
        expect_equal(run.returncode, 0, f"the exit code of --resume, {output}")
    return job


def recover_alone(world, node):
    for other in world.cluster.running():
        other.terminate()
    said = node.cli("cluster", "recover", "--config", str(node.config), "--accept-loss",
                    "--yes-i-accept-loss", world.cluster.cluster_id,
                    "--daemon", harness.find_binary("node/holdfastd")).stdout
    expect("copies of delivered or failed mail are kept here" in said, said)
    node.start()
    node.wait_admin_service()
    wait_copies(node, 41)


def rolled_back_mailboxes_are_refilled():
    users = [ALICE, BOB, CAROL]
    with dovecot_lmtp.DovecotLmtp(users) as store, World(3, KEEP, domains=(), postfix_primary=False,
                                                         steady_leaders=False) as world:
        for domain in (DOMAIN, "second.test"):
            world.host(domain, primary=store.primary)
        world.load_recipients(users)
        for user in users:
            accept(world, [user], f"old-{user[0]}")
        harness.wait_empty(world.nodes)
        world.node.cli("destination", "pause", "--all", "--for", "1h", "--reason", "a test")
        accept(world, [ALICE], "accepted-before-the-backup")
        mail, backup = store.directory / "mail", store.directory / "backup"
        subprocess.run(["cp", "-a", str(mail), str(backup)], check=True)
        since = next_second()
        world.node.cli("destination", "resume", "--all")
        for number in range(18):
            accept(world, users[number % 3:], f"new-{number}", node=world.nodes[number // 6])
        large = accept(world, [BOB], "large", content=message("large", "text\r\n" * 400_000))
        harness.wait_empty(world.nodes)
        before = {user: sorted(store.messages(user).values(), key=len) for user in users}
        ids = {user: store.message_ids(user) for user in users}
        store.stop()
        shutil.rmtree(mail)
        backup.rename(mail)
        store.start()
        expect_equal([len(store.messages(user)) for user in users], [1, 1, 1], "messages after the rollback")

        fresh = replace_node(world, 2)
        expect(len(export(fresh, BOB, "bob")[large]) > 2_400_000, "the large message on the new node")
        expect("body_mended" not in fresh.log_text(), "the new node lacked a body")
        selection = ("--primary", store.primary, "--since", since)
        period = (*selection, "--until", next_second(), "--dry-run")
        counted = fresh.cli_json("redeliver", *selection, "--dry-run")
        expect_equal((counted["messages"], counted["recipients"]), ("32", "38"), "the dry run")
        # Paused, because a delivery that is under way when its node is killed may be repeated.
        world.node.cli("destination", "pause", "--all", "--for", "1h", "--reason", "a test")
        job = interrupt_and_resume(world, *selection)
        expect(f"job {job} has queued 32 messages" in fresh.cli("redeliver", "--resume", job).stdout, "a third resume")
        cli_with_retries(fresh, "destination", "resume", "--all")
        harness.wait_empty(world.cluster.running())
        expect_equal({user: store.message_ids(user) for user in users}, ids, "the Message-IDs")
        # Dovecot's own trace fields differ.
        restored = max(store.messages(BOB).values(), key=len)
        expect(restored.split(b"\nReceived: ", 2)[2] == before[BOB][-1].split(b"\nReceived: ", 2)[2], "other bytes")
        expect_equal(copies(fresh), 41, "copies: those of the redelivery replace the old ones")
        expect(f"warning: job {job} redelivered" in fresh.cli("redeliver", *period).stderr, "the old period is empty")
        expect(f"job {job}: --primary" in fresh.cli("audit", "list").stdout, "the audit log")
        expect_equal(len(world.outside.records()), 0, "DSNs")
        recover_alone(world, fresh)
        expect(len(export(fresh, BOB, "recovered")[large]) > 2_400_000, "the large message after `cluster recover`")


def bad_selections_are_refused():
    with World(1, KEEP, postfix_primary=False) as world:
        node = world.node
        world.host("plain.test", profile="default")
        world.load_recipients([ALICE, "dora@plain.test"])
        accept(world, [ALICE, "dora@plain.test"], "one")
        harness.wait_empty([node])
        expect_equal((copies(node), copies(node, "--domain", "plain.test")), (1, 0), "copies")
        expect_equal(node.queue()["messages"], 0, "queued messages")
        oldest = node.cli_json("hosted", "show", DOMAIN)["state"]["kept_since"]
        for arguments, text in (
                (["--domain", DOMAIN, "--since", "1h"], "the oldest copy is from"),
                (["--primary", world.primary_address, "--since", oldest], "of plain.test has no keep_delivered"),
                (["--domain", DOMAIN, "--since", "26h ago"], "the oldest copy is from"),
                (["--domain", "typo.test", "--since", "1h", "--partial"], "not a hosted domain and has no kept"),
                (["--domain", DOMAIN, "--waiting", "--to", "typo@plain.test"], "not in the recipient list"),
                (["--domain", DOMAIN], "--since is required"),
                (["--since", "1h"], "select mail with"),
                (["--domain", "a b", "--since", "1h"], "invalid domain"),
                (["--primary", "[other.test]", "--since", "1h"], "no hosted domain has the primary"),
                (["--domain", DOMAIN, "--recipient", CAROL, "--since", "1h"], "in none of the selected domains"),
                (["--domain", DOMAIN, "--since", "2099-01-01T00:00Z"], "must be in the past"),
                (["--domain", DOMAIN, "--waiting"], "--waiting needs --to"),
                (["--domain", DOMAIN, "--waiting", "--to", "a@b.test>\r\nDATA"], "invalid --deliver-to"),
                (["--resume", "0" * 16], "there is no job")):
            expect_refused(node, ["redeliver", *arguments], text)
        expect_refused(node, ["redeliver", "--resume", "0" * 16, "--failed"], "excludes", code=2)
        expect_refused(node, ["kept", "purge", "--domain", DOMAIN], "--reason")
        expect_refused(node, ["kept", "purge", "--reason", "x"], "select mail with")
        expect_equal(node.cli_json("kept", "jobs").get("jobs", []), [], "jobs")
        counted = node.cli("redeliver", "--domain", DOMAIN, "--since", oldest, "--dry-run").stdout
        expect("would queue 1 message" in counted, f"with the time that `hosted show` names: {counted}")
        node.cli("redeliver", "--domain", f"{DOMAIN},plain.test", "--since", "1h", "--partial")
        expect_equal(world.wait_delivered("one", 3), [ALICE, ALICE, "dora@plain.test"], "deliveries")


def refused_mail_is_kept_and_redelivered():
    """Without keep_delivered, mail is kept only because its sender gets no DSN."""
    with World(dns=FORGED) as world:
        node = world.node
        world.load_recipients([ALICE, "dora@customer.test"])
        accept(world, [ALICE, "dora@customer.test"], "refused")
        harness.wait_empty([node])
        expect_equal(copies(node), 1, "copies")
        node.cli("redeliver", "--domain", DOMAIN, "--failed")
        harness.wait_empty([node])
        expect_equal(copies(node), 1, "copies after the primary has refused it again")
        world.primary.set_users([ALICE, "dora@customer.test"])
        node.cli("redeliver", "--domain", DOMAIN, "--failed")
        expect_equal(world.wait_delivered("refused", 2), [ALICE, "dora@customer.test"], "deliveries")
        wait_copies(node, 0)
        expect_equal(len(world.outside.records()), 0, "DSNs")


def mail_that_an_operator_bounces_is_kept():
    with World(profile='keep_delivered: "1h" dsn: ALWAYS') as world:
        world.primary.stop()
        accept(world, [ALICE], "bounced")

        def bounced():
            world.node.cli("queue", "bounce", "--destination", DOMAIN, "--reason", "test", check=False)
            return world.outside.records()
        cases.wait_until(bounced, SECONDS, "a DSN", poll=0.3)
        wait_copies(world.node, 1)


def reset_connections_peak(receiver):
    cases.wait_until(lambda: not receiver.connections(), SECONDS, "all connections are closed")
    receiver.take_connections_peak()


def redelivery_starts_slowly():
    with World(1, KEEP, postfix_primary=False) as world:
        node = world.node
        world.load_recipients([ALICE])
        for number in range(40):
            accept(world, [ALICE], f"id-{number}")
        harness.wait_empty([node])
        node.terminate()  # Closes its idle connections.
        reset_connections_peak(world.mailboxes)
        node.start()
        node.wait_admin_service()
        # The node asks the primary for its extensions once after the start. The limit is for deliveries.
        cases.wait_until(world.mailboxes.take_connections_peak, SECONDS, "the probe of the primary")
        reset_connections_peak(world.mailboxes)
        begun = time.monotonic()
        node.cli("redeliver", "--domain", DOMAIN, "--since", "1h", "--partial")
        harness.wait_empty([node])
        expect_equal(len(world.mailboxes.records()), 80, "deliveries")
        peak, allowed = world.mailboxes.take_connections_peak(), 2 << int((time.monotonic() - begun) / 10)
        expect(peak <= allowed, f"{peak} connections, and {allowed} are allowed")
        return f"{peak} connections"


def read_with_mutt(maildir):
    """The decoded messages, as mutt pipes them."""
    piped = maildir.parent / "piped"
    keys = f"<tag-pattern>~A<enter><tag-prefix><pipe-message>cat > {piped}<enter><exit>"
    master, terminal = pty.openpty()
    with subprocess.Popen(["mutt", "-n", "-F", "/dev/null", "-R", "-f", str(maildir), "-e",
                           f'set folder={maildir.parent} pipe_decode wait_key=no; push "{keys}"'],
                          stdin=terminal, stdout=terminal, stderr=terminal, start_new_session=True,
                          env={**os.environ, "TERM": "vt100", "HOME": str(maildir.parent)}) as mutt:
        screen = bytearray()

        def ended():
            while select.select([master], [], [], 0)[0]:
                screen.extend(os.read(master, 4096))
            return mutt.poll() is not None
        try:
            cases.wait_until(ended, SECONDS, lambda: f"mutt ends: {bytes(screen[-1000:])!r}")
        finally:
            mutt.kill()
            os.close(master)
            os.close(terminal)
    return piped.read_text()


def mail_is_read_during_an_outage():
    with World(1, KEEP, postfix_primary=False) as world:
        node = world.node
        world.load_recipients([ALICE, BOB])
        kept = accept(world, [ALICE, BOB], "delivered")
        harness.wait_empty([node])
        world.host(DOMAIN, primary=f"[127.0.0.1]:{harness.free_port()}")
        waiting = accept(world, [f"Alice+tag@{DOMAIN}", BOB], "waiting", content=message("waiting", "../../x\r\n"))
        accept(world, [BOB], "for-bob")
        node.cli("queue", "hold", accept(world, [ALICE], "held"), "--reason", "a test")

        files = export(node, ALICE, "alice")
        expect_equal(sorted(files), sorted([kept, waiting]), "files")
        printed = subprocess.run([harness.find_binary(node.client), "--socket", str(node.socket), "queue", "cat",
                                  waiting, "--body"], capture_output=True, check=True).stdout
        expect_equal(files[waiting], printed, "the exported bytes")
        expect(not any(BOB.encode() in content for content in files.values()), "another recipient is named")
        read = read_with_mutt(node.directory / "alice")
        expect("Subject: delivered" in read and "Subject: waiting" in read and "../../x" in read, read)
        expect_refused(node, ["queue", "export", "--recipient", ALICE, "--maildir", str(node.directory / "alice")],
                       "exists already")
        expect_refused(node, ["queue", "export", "--recipient", "alice", "--maildir", str(node.directory / "none")],
                       "invalid recipient")
        expect(not (node.directory / "none").exists(), "a failed export left a directory")

        node.cli("redeliver", "--recipient", ALICE, "--waiting", "--to", "spare@outside.test")
        record, = cases.wait_until(lambda: world.outside.find("waiting"), SECONDS, "the emergency mailbox has it")
        expect_equal(list(record.recipients), ["spare@outside.test"], "recipients")
        cases.wait_until(lambda: node.queue()["messages"] == 3, SECONDS, "the originals stay queued")
        expect_equal(len(world.outside.records()), 1, "messages in the emergency mailbox")
        world.host(DOMAIN)
        node.cli("queue", "retry", waiting, check=False)  # It may be delivered already.
        expect_equal(world.wait_delivered("waiting", 2), [f"Alice+tag@{DOMAIN}", BOB], "deliveries of the original")

        cases.wait_until(lambda: waiting not in node.cli("queue", "list").stdout, SECONDS, "its end is recorded")
        expect("would erase 2 copies" in node.cli("kept", "purge", "--recipient", ALICE, "--dry-run").stdout, "dry run")
        expect("erased 2 copies" in node.cli("kept", "purge", "--recipient", ALICE, "--reason", "x").stdout, "purge")
        expect_equal(export(node, ALICE, "purged"), {}, "files after the purge")
        expect_equal(export(node, BOB, "bob")[kept], files[kept], "the other recipient's copy")
        audit = node.cli("audit", "list").stdout
        for text in ("queue export", "--waiting --to spare@outside.test", f"--recipient {ALICE}: 2 copies"):
            expect(text in audit, f"no {text} in {audit}")


def copies_expire_and_are_evicted():
    with World(1, KEEP, 'domain_profiles { name: "brief" keep_delivered: "1s" }', postfix_primary=False) as world:
        node = world.node
        world.host("second.test", profile="brief")
        world.load_recipients([ALICE, CAROL])
        accept(world, [CAROL], "brief")
        cases.wait_until(lambda: "dropped_until" in node.cli_json("kept", "show", "--domain", "second.test"), SECONDS,
                         "the copy expires", poll=0.2)
        expect_refused(node, ["redeliver", "--domain", "second.test", "--since", "1h"], "have expired or were evicted")

        ids = []
        for number in range(12):
            ids.append(accept(world, [ALICE], "big", content=message(f"big-{number}", ("x" * 98 + "\r\n") * 9000)))
            harness.wait_empty([node])
        wait_copies(node, 12)
        node.terminate()
        reserve = shutil.disk_usage(node.data).total  # Other programs change the free space.
        node.config.write_text(re.sub(r"(disk_reserve_bytes:) \d+", rf"\1 {reserve}", node.config.read_text()))
        node.spawn()
        node.wait_admin_service()
        cases.wait_until(lambda: "event=kept_copies_evicted" in node.log_text(), SECONDS, node.log_tail)
        cases.wait_until(lambda: copies(node) < 12, SECONDS, "copies are evicted", poll=0.2)
        left = sorted(export(node, ALICE, "alice"))
        expect_equal(left, ids[len(ids) - len(left):], "the copies that are left")
        expect(re.search(r"^holdfast_kept_evicted_bytes_total [1-9]", node.http("/metrics")[1], re.M), "the metric")
        return f"{len(left)} of 12 copies were left"


if __name__ == "__main__":
    sys.exit(cases.main(__doc__, [
        ("rolled-back mailboxes are refilled", rolled_back_mailboxes_are_refilled),
        ("bad selections are refused", bad_selections_are_refused),
        ("refused mail is kept and redelivered", refused_mail_is_kept_and_redelivered),
        ("mail that an operator bounces is kept", mail_that_an_operator_bounces_is_kept),
        ("redelivery starts slowly", redelivery_starts_slowly),
        ("mail is read during an outage", mail_is_read_during_an_outage),
        ("copies expire and are evicted", copies_expire_and_are_evicted)]))
