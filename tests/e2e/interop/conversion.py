"""Content that a next hop can't take as it is: it arrives converted, and Python's email package reads the same.

`seven` offers no 8BITMIME, `eight` does; both refuse lines over 1000 octets, as many servers do.
"""

import email
import email.policy
import pathlib
import tempfile

import certs
import emails
import harness
import sink as sink_module
import tools
from cases import expect, expect_equal

LINE_BYTES_MAX = 1001  # With CRLF, and a dot that was doubled.
FIELDS = "From: <sender@back.test>\r\nDate: Thu, 01 Jan 2026 00:00:00 +0000\r\nMessage-ID: <1@back.test>\r\n"
TEXT = "Gr\u00fc\u00dfe aus K\u00f6ln, mit Leerzeichen am Ende  \r\n\r\n.ein Punkt\r\nund = als Zeichen\t\r\n"
PAGE = "<p>" + "Stra\u00dfe und so weiter, " * 150 + "</p>\r\n"
PICTURE = bytes(range(1, 256)).replace(b"\r", b"").replace(b"\n", b"") * 20


def parts(head: str, encoding: str, body: bytes) -> bytes:
    return f"{head}Content-Transfer-Encoding: {encoding}\r\n\r\n".encode() + body


def mixed(boundary: str, *contents: bytes) -> bytes:
    head = f'Content-Type: multipart/mixed; boundary="{boundary}"\r\n\r\nfor old readers\r\n'.encode()
    delimiter = f"--{boundary}".encode()
    return head + b"".join(delimiter + b"\r\n" + part + b"\r\n" for part in contents) + delimiter + b"--\r\n"


def messages() -> dict[str, bytes]:
    """Name -> content below the fields that all have."""
    text = parts("Content-Type: text/plain; charset=utf-8\r\n", "8bit", TEXT.encode())
    page = parts("Content-Type: text/html; charset=utf-8\r\n", "8bit", PAGE.encode())
    picture = parts('Content-Type: image/png\r\nContent-Disposition: attachment; filename="bild.png"\r\n',
                    "binary", PICTURE)
    forwarded = (b"Content-Type: message/rfc822\r\n\r\nFrom: <a@b.test>\r\nMIME-Version: 1.0\r\n"
                 + mixed("=_inner", text, page))
    return {
        "umlauts": text,
        "latin-1": parts("Content-Type: text/plain; charset=iso-8859-1\r\n", "8bit", TEXT.encode("latin-1")),
        "page with a line of 3 KB": page,
        "ASCII page with a line of 3 KB": b"Content-Type: text/html\r\n\r\n<p>" + b"word " * 700 + b"</p>\r\n",
        "base64 in one line": parts("Content-Type: image/png\r\n", "base64", b"QUJD" * 800 + b"\r\n"),
        "multipart with attachment": mixed("=_part", text, page, picture),
        "forwarded message": mixed("=_part", text, forwarded),
        "Russian": parts("Content-Type: text/plain; charset=utf-8\r\n", "8bit",
                         "\u041f\u0440\u0438\u0432\u0435\u0442\r\n".encode() * 40),
    }


def seen(content: bytes) -> list[tuple[str, str, bytes]]:
    """Type, file name and decoded octets of each part, as an independent reader has them."""
    message = email.message_from_bytes(content, policy=email.policy.SMTP)
    return [(part.get_content_type(), part.get_filename() or "", part.get_payload(decode=True))
            for part in message.walk() if not part.is_multipart()]


def arrives_converted(node, sinks, host, name, body):
    identity = f"{host}-{name}".replace(" ", "-")
    content = f"{FIELDS}X-Holdfast-Id: {identity}\r\nMIME-Version: 1.0\r\n".encode() + body
    emails.send(node.smtp_port, [f"user@{host}.test"], content, parameters=" BODY=8BITMIME")
    record = emails.arrived(sinks[host], identity)[0]
    expect_equal(seen(record.content), seen(content), "parts as read")
    longest = max(len(line) for line in record.content.split(b"\r\n"))
    expect(longest <= 998, f"a line of {longest} octets")
    expect(host == "eight" or record.content.isascii(), "8-bit octets for a server that offers no 8BITMIME")
    expect(f"SIZE={len(record.content)}" in record.options, f"{len(record.content)} octets, said {record.options}")


def header_text(node, sinks):
    """Raw 8-bit text in header fields becomes what mail programs show as the same."""
    content = ("From: \"M\u00fcller, J\u00f6rg\" <sender@back.test>\r\nTo: <user@seven.test>\r\n"
               "Subject: Angebot f\u00fcr B\u00fcrost\u00fchle\r\nX-Holdfast-Id: header-text\r\nMIME-Version: 1.0\r\n"
               "Content-Type: text/plain\r\n"
               "Content-Disposition: attachment; filename=\"Preisliste f\u00fcr Sie.txt\"\r\n\r\nx\r\n").encode()
    emails.send(node.smtp_port, ["user@seven.test"], content)
    record = emails.arrived(sinks["seven"], "header-text")[0]
    expect(record.content.isascii(), f"not ASCII: {record.content!r}")
    message = email.message_from_bytes(record.content, policy=email.policy.SMTP)
    expect_equal(str(message["subject"]), "Angebot f\u00fcr B\u00fcrost\u00fchle", "subject")
    sender = message["from"].addresses[0]
    expect_equal((sender.display_name, sender.addr_spec), ("M\u00fcller, J\u00f6rg", "sender@back.test"), "sender")
    expect_equal(message.get_filename(), "Preisliste f\u00fcr Sie.txt", "file name")


def without_mime(node, sinks):
    """What devices send: no MIME at all, and 8-bit text. It is labelled as what it is."""
    content = "X-Holdfast-Id: bare\r\nSubject: x\r\n\r\nSt\u00f6rung an Ger\u00e4t 7\r\n".encode()
    emails.send(node.smtp_port, ["user@seven.test"], content)
    message = email.message_from_bytes(emails.arrived(sinks["seven"], "bare")[0].content, policy=email.policy.SMTP)
    expect_equal(message.get_content().replace("\r\n", "\n"), "St\u00f6rung an Ger\u00e4t 7\n", "text as read")


def signed(directory: str, text: str) -> bytes:
    """multipart/signed by OpenSSL."""
    certificate, key = certs.self_signed(directory)
    plain, out = pathlib.Path(directory) / "text", pathlib.Path(directory) / "signed"
    plain.write_bytes(b"Content-Type: text/plain; charset=utf-8\r\n\r\n" + text.encode())
    tools.run_client(["openssl", "smime", "-sign", "-binary", "-in", str(plain), "-signer", str(certificate),
                      "-inkey", str(key), "-out", str(out)])
    return out.read_bytes().replace(b"\r\n", b"\n").replace(b"\n", b"\r\n")


def signed_mail(node, sinks):
    """One that can't be changed and can't go as it is comes back with the reason; all others keep their signature."""
    with tempfile.TemporaryDirectory() as directory:
        for name, text, host in (("signed-ascii", "plain words\r\n", "seven"), ("signed-utf8", TEXT, "eight")):
            content = f"{FIELDS}X-Holdfast-Id: {name}\r\n".encode() + signed(directory, text)
            emails.send(node.smtp_port, [f"user@{host}.test"], content)
            emails.expect_same(emails.arrived(sinks[host], name)[0], content)
        content = f"{FIELDS}X-Holdfast-Id: signed-back\r\n".encode() + signed(directory, TEXT)
    emails.send(node.smtp_port, ["signed-back@seven.test"], content)
    notice = emails.bounce_of(sinks["eight"], "signed-back")
    expect_equal(notice.status, "5.6.3", "status in the notice")
    told = [record.content for record in sinks["eight"].find("signed-back") if not record.sender][0]
    expect(b"signed part" in b" ".join(told.split()), f"the reason is missing: {told!r}")
    expect(not [r for r in sinks["seven"].records() if "signed-back@seven.test" in r.recipients], "sent all the same")


def run(counter):
    strict = {"line_bytes_max": LINE_BYTES_MAX}
    with sink_module.Sink(sink_module.SinkOptions(hide=("8BITMIME", "SMTPUTF8"), **strict)) as seven, \
            sink_module.Sink(sink_module.SinkOptions(**strict)) as eight:
        sinks = {"seven": seven, "eight": eight}
        routes = {"*": f"[127.0.0.1]:{eight.port}", "seven.test": f"[127.0.0.1]:{seven.port}"}
        with harness.Node(harness.NodeOptions(routes=routes)) as node:
            node.start()
            for name, body in messages().items():
                counter.run(f"conversion: {name}, no 8BITMIME", arrives_converted, node, sinks, "seven", name, body)
                if max(map(len, body.split(b"\r\n"))) > 998:
                    counter.run(f"conversion: {name}, 8BITMIME", arrives_converted, node, sinks, "eight", name, body)
            counter.run("conversion: text in header fields", header_text, node, sinks)
            counter.run("conversion: 8-bit text without MIME", without_mime, node, sinks)
            counter.run("conversion: signed mail is left alone", signed_mail, node, sinks)
