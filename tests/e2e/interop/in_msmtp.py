"""msmtp as the client. It reads LF line ends, and writes no fields of its own when told so."""

import emails
import samples
import tools
from cases import CaseFailed


def send_sample(node, sink, identity, content):
    recipient = f"msmtp-{identity}@one.test"
    tools.run_client(["msmtp", "--file=/dev/null", "--host=127.0.0.1", f"--port={node.smtp_port}",
                      "--domain=client.test", "--from=sender@back.test", "--set-from-header=off",
                      "--set-date-header=off", "--set-msgid-header=off", "--remove-bcc-headers=off",
                      "--tls=off", "--auth=off", "--", recipient], stdin=content.replace(b"\r\n", b"\n"))
    emails.expect_same(emails.arrived_for(sink, recipient)[0], content)


def device_without_date(node, sink):
    """Subject and From, and nothing else of a header."""
    tools.run_client(["msmtp", "--file=/dev/null", "--host=127.0.0.1", f"--port={node.smtp_port}",
                      "--domain=scanner", "--from=sender@back.test", "--set-from-header=off",
                      "--set-date-header=off", "--set-msgid-header=off", "--tls=off", "--auth=off", "--",
                      "scan@one.test"], stdin=b"From: scanner@back.test\nSubject: scan\n\npage 1\n")
    emails.expect_completed(emails.arrived_for(sink, "scan@one.test")[0],
                            b"From: scanner@back.test\r\nSubject: scan\r\n", b"page 1\r\n")


def server_info(node, _sink):
    text = tools.run_client(["msmtp", "--file=/dev/null", "--host=127.0.0.1", f"--port={node.smtp_port}",
                             "--tls=off", "--serverinfo"])
    for keyword in ("PIPELINING", "SIZE", "DSN"):
        if keyword not in text:
            raise CaseFailed(f"msmtp sees no {keyword} in:\n{text}")


def run(counter, node, sink):
    for name, identity, content in samples.all_samples():
        if name in ("plain", "dots", "eight-bit", "blank-lines"):
            counter.run(f"in: msmtp, {name}", send_sample, node, sink, identity, content)
    counter.run("in: msmtp, neither Date nor Message-ID", device_without_date, node, sink)
    counter.run("in: msmtp reads the capabilities", server_info, node, sink)
