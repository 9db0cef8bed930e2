"""Programs of a machine send by /usr/sbin/sendmail, as they are and where they expect it, with the node up, down and
starting.

  ops/dev run tests/e2e/interop/local_mail.py [PART OF A CASE'S NAME]

In a mount namespace of its own: there /usr/sbin/sendmail is ours, and /run is empty. smartd calls `mail -s SUBJECT
ADDRESS`, and unattended-upgrades `sendmail -oi -t`; both are called here in their words.
"""

import pathlib
import shutil
import signal
import subprocess
import sys
import time

import cases
import netns
import sink as sink_module
import unpacked
from cases import expect, expect_equal, wait_until
from local_machine import DOMAIN, SECONDS, WEB, World, prepare_machine, run, world

CRON_TEXT = ("From: root (Cron Daemon)\nTo: root\nSubject: Cron <root@web1> {id}\nMIME-Version: 1.0\n"
             "Content-Type: text/plain; charset=UTF-8\nX-Cron-Env: <SHELL=/bin/sh>\n\nX-Holdfast-Id: {id}\n")


def cron_way(word: str) -> None:
    """As cron's own mailer is called."""
    run("/usr/sbin/sendmail", "-FCronDaemon", "-i", "-B8BITMIME", "-oem", "root", text=CRON_TEXT.format(id=word))


# ---- programs ----------------------------------------------------------------------------------


def cron_itself(at: World) -> None:
    """A job of @reboot begins at once."""
    crontabs = pathlib.Path("/var/spool/cron/crontabs")
    crontabs.mkdir(parents=True)
    (crontabs / "root").write_text('MAILTO=root\n@reboot echo "cron-itself done"\n')
    (crontabs / "root").chmod(0o600)
    with subprocess.Popen([unpacked.find("holdfast-unpacked/cron/usr/sbin/cron"), "-f"], stdin=subprocess.DEVNULL,
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as cron:
        try:
            record = at.arrived("cron-itself done")
        finally:
            cron.kill()
    expect_equal(record.recipients, ("ops@example.org",), "root's mail is the postmaster's")
    expect(f"From: root@{DOMAIN} (Cron Daemon)".encode() in record.content, f"{record.content!r}")


def php(at: World) -> None:
    # Its user can't look into our cache.
    program = shutil.copy(unpacked.find("holdfast-unpacked/php8.2/usr/bin/php8.2"), at.folder)
    run(str(program), "-n", "-r", r'exit(mail("jane@shop.example", "Gr\u{fc}\u{df}e", "php-mail\n.\nend", '
        r'"From: Shop <shop@example.com>\r\nBcc: secret@shop.example") ? 0 : 1);', user=WEB.pw_uid)
    record = at.arrived("php-mail")
    expect_equal(sorted(record.recipients), ["jane@shop.example", "secret@shop.example"], "recipients")
    expect(b"secret" not in record.content, "Bcc is gone")
    expect(b"\r\nphp-mail\r\n.\r\nend\r\n" in record.content, "a dot alone is text with -i")
    trace = record.content.split(b"\r\nTo: ")[0]
    expect(f"from userid {WEB.pw_uid})".encode() in trace, f"who called: {trace!r}")


def mutt(at: World) -> None:
    (at.folder / "attachment").write_bytes(bytes(range(256)))
    run("mutt", "-F", "/dev/null", "-e", "set copy=no from=me@example.com", "-s", "with an attachment", "-a",
        str(at.folder / "attachment"), "--", "jane@shop.example", text="by-mutt\n")
    expect(b"attachment" in at.arrived("by-mutt").content, "the attachment")


def mail(at: World) -> None:
    """s-nail's; smartd calls it so."""
    run("s-nail", "-:/", "-s", "SMART error (FailedHealthCheck)", "root", text="by-smartd\n")
    expect_equal(at.arrived("by-smartd").recipients, ("ops@example.org",), "root's mail is the postmaster's")


def git_send_email(at: World) -> None:
    patch = at.folder / "0001-x.patch"
    patch.write_text("From 0123456789012345678901234567890123456789 Mon Sep 17 00:00:00 2001\n"
                     "From: Jane <jane@shop.example>\nDate: Thu, 24 Dec 2026 03:04:05 +0000\n"
                     "Subject: [PATCH] by-git\n\n---\n a | 1 +\n")
    run("git", "send-email", "--to=list@shop.example", "--from=Jane <jane@shop.example>", "--confirm=never",
        "--suppress-cc=all", str(patch), environment={"EMAIL": "jane@shop.example"})
    expect(b"From: Jane <jane@shop.example>" in at.arrived("by-git").content, "the patch's own sender")


def unattended_upgrades(at: World) -> None:
    run("/usr/sbin/sendmail", "-oi", "-t",
        text="Subject: unattended-upgrades result for web1\nFrom: root\nTo: root\nAuto-Submitted: auto-generated\n"
             "Content-Type: text/plain; charset=\"utf-8\"\n\nby-upgrades\n")
    expect_equal(at.arrived("by-upgrades").recipients, ("ops@example.org",), "root's mail is the postmaster's")


def smtp_on_standard_streams(at: World) -> None:
    said = run("/usr/sbin/sendmail", "-bs", user=WEB.pw_uid,
               text="EHLO x\r\nMAIL FROM:<a@example.com>\r\nRCPT TO:<b@shop.example>\r\nDATA\r\n"
                    "Subject: by-bs\r\n\r\nx\r\n.\r\nQUIT\r\n")
    expect("221 " in said, said)
    at.arrived("by-bs")


# ---- what it says ------------------------------------------------------------------------------


def refusals_have_their_exit_codes(at: World) -> None:
    for recipient, code, words in (("John Doe", 65, "`John Doe` is not a valid address"), ("", 65, "no recipients")):
        said = run("/usr/sbin/sendmail", "-i", *filter(None, [recipient]), text="x\n", codes=(code,))
        expect(words in said, said)
    run("/usr/sbin/sendmail", "-y", codes=(64,))
    run("newaliases")
    # The node's policy takes no more than that.
    said = run("/usr/sbin/sendmail", "-i", "big@shop.example", text="x" * 3_000_000, codes=(69,))
    expect("552" in said or "too" in said, said)
    expect_equal(at.spooler.waiting(), [], "what waits")


def cron_is_told_of_a_refusal_by_mail(at: World) -> None:
    run("/usr/sbin/sendmail", "-i", "-oem", "-f", "owner@example.org", "big@shop.example", text="y" * 3_000_000,
        codes=(69,))

    def notices() -> list[sink_module.Record]:
        return [one for one in at.sink.records() if one.recipients == ("owner@example.org",)]

    notice = wait_until(notices, SECONDS, "a notice")[0]
    expect(not notice.sender and b"Your message was not sent" in notice.content, f"{notice}")


# ---- without a node ----------------------------------------------------------------------------


def waits_while_the_node_is_down(at: World) -> None:
    node = at.nodes.nodes[0]
    node.kill()
    cron_way("while-down-1")
    run("/usr/sbin/sendmail", "-i", "jane@shop.example", text="while-down-2\n", user=WEB.pw_uid)
    expect_equal(len(at.spooler.waiting()), 2, "what waits")
    expect_equal(run("mailq").count("spooled on this machine"), 2, "what root sees")
    said = run("mailq", user=WEB.pw_uid, environment={"HOLDFAST_SOCKET": str(node.socket)})
    expect(said.count("spooled on") == 1 and "jane@shop.example" in said and "root" in said.splitlines()[-1], said)
    # The machine crashes.
    at.spooler.end(signal.SIGKILL)
    at.spooler.start()
    node.spawn()
    cron_way("while-starting")
    for word in ("while-down-1", "while-down-2", "while-starting"):
        at.arrived(word)
    wait_until(lambda: not at.spooler.waiting(), SECONDS, "the outbox is empty")
    wait_until(node.ready, SECONDS, node.log_tail)


def waits_while_the_cluster_has_no_majority(at: World) -> None:
    """The node answers 451."""
    for node in at.nodes.nodes[1:]:
        node.kill()
    wait_until(lambda: at.nodes.nodes[0].http("/readyz")[0] != 200, SECONDS, "the node refuses mail")
    cron_way("no-majority")
    expect_equal(len(at.spooler.waiting()), 1, "what waits")
    for node in at.nodes.nodes[1:]:
        node.start()
    at.arrived("no-majority")
    wait_until(lambda: not at.spooler.waiting(), SECONDS, "the outbox is empty")


def gives_up_in_the_end(at: World) -> None:
    """Its sender hears of it as soon as a node is there."""
    at.spooler.end()
    at.spooler.start('node: "127.0.0.1:1"\n', "--expiry", "4")
    run("/usr/sbin/sendmail", "-i", "-f", "late@example.org", "jane@shop.example", text="expired\n")
    [message] = at.spooler.waiting()
    wait_until(lambda: at.spooler.waiting() and not message.exists(), SECONDS, "a notice waits in its place")
    at.spooler.end()
    at.spooler.start()

    def notices() -> list[sink_module.Record]:
        return [one for one in at.sink.records() if one.recipients == ("late@example.org",)]

    text = wait_until(notices, SECONDS, "a notice")[0].content
    expect(b"jane@shop.example: the relay did not accept it in time" in text, f"{text!r}")


def a_damaged_file_harms_no_other(at: World) -> None:
    at.spooler.end()
    at.spooler.start('node: "127.0.0.1:1"\n')  # Nobody is there.
    cron_way("damaged-1")
    cron_way("damaged-2")
    [damaged] = [path for path in at.spooler.outbox.glob("*.text") if b"damaged-1" in path.read_bytes()]
    at.spooler.end()
    damaged.write_bytes(damaged.read_bytes().replace(b"done", b"gone").replace(b"damaged-1", b"damaged-3"))
    at.spooler.start()
    at.arrived("damaged-2")
    wait_until(lambda: not at.spooler.waiting(), SECONDS, "the outbox is empty")
    expect((at.spooler.outbox / "damaged" / damaged.name).exists(), "it is put aside")


def another_node_takes_it(at: World) -> None:
    """The settings name all three."""
    at.spooler.end()
    at.spooler.start("".join(f'node: "127.0.0.1:{node.smtp_port}"\r\n' for node in at.nodes.nodes))
    at.nodes.nodes[0].kill()
    cron_way("another-node")
    at.arrived("another-node")
    expect_equal(at.spooler.waiting(), [], "what waits")
    at.nodes.nodes[0].start()


def a_mistake_in_the_settings_loses_nothing(at: World) -> None:
    at.spooler.end()
    at.spooler.start('relay: "127.0.0.1"\n')
    cron_way("mistaken")
    expect("sendmail.conf:1:" in run("mailq"), "the reason")
    at.spooler.end()
    at.spooler.start()
    at.arrived("mistaken")


def many_at_a_time(at: World) -> str:
    """A web server's worst minute: each arrives once."""
    begin = time.monotonic()
    count = 100
    running = [subprocess.Popen(["/usr/sbin/sendmail", "-t", "-i"], stdin=subprocess.PIPE, user=WEB.pw_uid)
               for _ in range(count)]
    for number, process in enumerate(running):
        assert process.stdin
        process.stdin.write(f"To: jane@shop.example\nSubject: many-{number}\n\nx\n".encode())
        process.stdin.close()
    expect_equal({process.wait(SECONDS) for process in running}, {0}, "exit codes")
    took = time.monotonic() - begin

    def subjects() -> list[bytes]:
        return sorted(word for record in at.sink.records() for word in record.content.split() if b"many-" in word)
    wait_until(lambda: len(subjects()) >= count, SECONDS, "all arrive")
    expect_equal(subjects(), sorted(f"many-{number}".encode() for number in range(count)), "each once")
    return f"{count} in {took:.1f} s"


PROGRAMS = (cron_itself, php, mutt, mail, git_send_email, unattended_upgrades, smtp_on_standard_streams)
OTHERS = (refusals_have_their_exit_codes, cron_is_told_of_a_refusal_by_mail, many_at_a_time,
          waits_while_the_node_is_down, waits_while_the_cluster_has_no_majority, gives_up_in_the_end,
          a_damaged_file_harms_no_other, another_node_takes_it, a_mistake_in_the_settings_loses_nothing)


def main() -> int:
    netns.require()
    counter = cases.from_arguments(__doc__)
    prepare_machine()
    with world() as at:
        for case in PROGRAMS + OTHERS:
            counter.run("sendmail: " + case.__name__.replace("_", " "), case, at)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
