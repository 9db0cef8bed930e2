"""libcurl as the client."""

import pathlib
import tempfile

import emails
import samples
import tools
from cases import expect_equal


def send_sample(node, sink, identity, content):
    recipient = f"curl-{identity}@one.test"
    with tempfile.TemporaryDirectory() as directory:
        path = pathlib.Path(directory) / "message"
        path.write_bytes(content)
        tools.run_client(["curl", "--silent", "--show-error", "--url",
                          f"smtp://127.0.0.1:{node.smtp_port}/client.test", "--mail-from", "sender@back.test",
                          "--mail-rcpt", recipient, "--upload-file", str(path)])
    emails.expect_same(emails.arrived_for(sink, recipient)[0], content)


def two_recipients(node, sink):
    with tempfile.TemporaryDirectory() as directory:
        path = pathlib.Path(directory) / "message"
        path.write_bytes(b"Subject: two\r\n\r\ntext\r\n")
        tools.run_client(["curl", "--silent", "--show-error", "--url", f"smtp://127.0.0.1:{node.smtp_port}",
                          "--mail-from", "sender@back.test", "--mail-rcpt", "curl1@one.test",
                          "--mail-rcpt", "curl2@two.test", "--upload-file", str(path)])
    emails.arrived_for(sink, "curl1@one.test")
    emails.arrived_for(sink, "curl2@two.test")


def bare_text(node, sink):
    """What scripts do: a text without any header, its lines ended by LF. It arrives as a message; the last line
    end is curl's, which looks for CRLF there."""
    with tempfile.TemporaryDirectory() as directory:
        path = pathlib.Path(directory) / "message"
        path.write_bytes(b"the disk is full\n.\nplease help\n")
        tools.run_client(["curl", "--silent", "--show-error", "--url", f"smtp://127.0.0.1:{node.smtp_port}",
                          "--mail-from", "cron@back.test", "--mail-rcpt", "bare@one.test",
                          "--upload-file", str(path)])
    message = emails.expect_completed(emails.arrived_for(sink, "bare@one.test")[0], b"",
                                      b"the disk is full\r\n.\r\nplease help\r\n\r\n")
    expect_equal(message["From"], "<cron@back.test>", "From")


def run(counter, node, sink):
    for name, identity, content in samples.all_samples():
        if name in ("plain", "dots", "long-line", "eight-bit", "large"):
            counter.run(f"in: curl, {name}", send_sample, node, sink, identity, content)
    counter.run("in: curl, two recipients", two_recipients, node, sink)
    counter.run("in: curl, a text without header", bare_text, node, sink)
