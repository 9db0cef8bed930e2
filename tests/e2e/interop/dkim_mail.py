"""DKIM from outside: keys by `holdfast dkim`, records at a DNS server on loopback, mail at recording servers, and
programs of others that verify it.

  ops/dev run tests/e2e/interop/dkim_mail.py [PART OF A CASE'S NAME]
"""

import base64
import contextlib
import pathlib
import re
import smtplib
import subprocess
import sys
import tempfile
from collections.abc import Iterator

import cases
import dkim

import dkim_oracles
import dns_responder
import emails
import harness
import scripted_smtp
import sink as sink_module
from cases import expect, expect_equal, wait_until
from emails import signature_of

HEAD = "From: Anna <anna@shop.example>\r\nDate: Tue, 22 Dec 2026 18:00:00 +0000\r\nMessage-ID: <{0}@shop.example>\r\n" \
       "Subject: {0}\r\nX-Holdfast-Id: {0}\r\n"
MIME = "MIME-Version: 1.0\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: 8bit\r\n"
SES = "email-smtp.eu-west-1.amazonaws.com"  # The test's DNS says that it is on loopback.
BODIES = {
    "8-bit": "Gr\u00fc\u00dfe aus K\u00f6ln, mit  Blanks am Ende \t \r\n".encode() * 3,
    "long-line": b"word " * 700 + b"\r\n",
    "empty": b"",
    "blank-lines-at-end": b"text\r\n\r\n \r\n\r\n\r\n",
    "only-blank-lines": b"\r\n\r\n",
    "dots": b".\r\n..\r\n.a\r\ntext.\r\n.\r\n",
    "20-MB": ("St\u00f6rung an  Ger\u00e4t 7\r\n".encode() * 870_000)[:20 << 20] + b"\r\n",
}


class World:
    """A node that relays to `eight`, and to `seven`, which takes short lines of ASCII only."""

    def __init__(self, node: harness.Node, sinks: dict[str, sink_module.Sink], zone: dict) -> None:
        self.node = node
        self.sinks = sinks
        self.zone = zone  # Of the DNS server.

    def records(self) -> dict[str, str]:
        return {name: answer.records[0][1] for name, answer in self.zone.items()}

    def publish(self, record: dict) -> None:
        self.zone[record["name"]] = dns_responder.Answer(records=((dns_responder.TXT, record["value"]),))

    def states(self, *domains: str) -> dict[str, str]:
        """As `holdfast dkim check` has them now: selector -> state."""
        return {key["selector"]: key["state"] for key in self.node.dkim_check(*domains)}

    def wait_states(self, domain: str, states: dict[str, str]) -> None:
        # What the resolver remembers is over after a second.
        wait_until(lambda: self.states(domain) == states, 20, lambda: f"{states}: {self.states(domain)}", poll=0.3)

    def add(self, domain: str) -> dict:
        """A key that signs."""
        key = self.node.cli_json("dkim", "add", domain)["key"]
        self.publish(key["records"][0])
        self.wait_states(domain, {key["selector"]: "signing"})
        return key

    def arrives(self, identity: str, host: str, body: bytes, head: str = HEAD) -> bytes:
        content = (head + MIME).format(identity).encode() + b"\r\n" + body
        emails.send(self.node.smtp_port, [f"user@{host}.test"], content, parameters=" BODY=8BITMIME")
        return emails.arrived(self.sinks[host], identity)[0].content


@contextlib.contextmanager
def world() -> Iterator[World]:
    zone: dict = {}
    poor = sink_module.SinkOptions(hide=("8BITMIME",), line_bytes_max=1001)
    with dns_responder.Responder(zone, ttl=1) as dns, sink_module.Sink() as eight, sink_module.Sink(poor) as seven:
        # relay.example has no key until a case gives it one.
        policy = 'trusted_networks: "127.0.0.1"\nrelay_domains { domain: "eight.test" }\n' \
                 'outbound { also_sign_as: "relay.example" }\n'
        options = harness.NodeOptions(
            routes={"*": f"[127.0.0.1]:{eight.port}", "seven.test": f"[127.0.0.1]:{seven.port}",
                    "ses.test": f"[{SES.title()}]:{eight.port}"}, policy_extra=policy,
            node_extra=f'hostname: "mx.shop.example"\nresolver {{ forwarders: "127.0.0.1:{dns.port}" }}\n')
        with harness.Node(options) as node:
            path = str(node.directory / "secrets.key")
            node.config.write_text(f"{node.config.read_text()}secrets_key_file: {harness.text_string(path)}\n")
            node.start()
            node.cli("secret", "key", "create", "--file", path)
            # What each group writes down of a message's client begins with the second level.
            wait_until(lambda: {group.get("state_version") for group in node.cli_json("cluster", "status")["groups"]
                                if int(group.get("group", 0)) != 0} == {harness.NEWEST_LEVEL},
                       30, "all groups at the cluster's level")
            yield World(node, {"eight": eight, "seven": seven, "ses": eight}, zone)


def first_key(at: World) -> str:
    key = at.node.cli_json("dkim", "add", " Shop.Example. ")["key"]
    expect_equal((key["domain"], key["state"]), ("shop.example", "waiting"), "the new key")
    expect_equal(signature_of(at.arrives("early", "eight", b"x\r\n")), "", "signature before the record is there")
    expect_equal(at.states("shop.example"), {key["selector"]: "waiting"}, "without a record")
    at.publish(key["records"][0])
    at.wait_states("shop.example", {key["selector"]: "signing"})
    expect_equal(signature_of(at.arrives("later", "eight", b"x\r\n")), f"shop.example {key['selector']}", "signature")
    return at.node.cli("dkim", "list").stdout.splitlines()[-1]


def all_verify(at: World) -> str:
    messages = {f"{name} at {host}": at.arrives(f"{host}-{name}", host, body)
                for name, body in BODIES.items() for host in ("eight", "seven")}
    expect(all(content.isascii() for name, content in messages.items() if name.endswith("seven")), "8-bit at `seven`")
    return dkim_oracles.verify(at.records(), messages)


def what_amazon_ses_replaces_is_not_signed(at: World) -> str:
    def restamped(content: bytes) -> bytes:
        return content.replace(b"Message-ID: <", b"Message-ID: <theirs-").replace(b"2026 18:00:00", b"2026 18:00:07")
    at.zone[SES] = dns_responder.Answer(records=((dns_responder.A, "127.0.0.1"),))
    try:
        by_ses = at.arrives("by-ses", "ses", b"x\r\n")
    finally:
        del at.zone[SES]
    by_others = at.arrives("by-others", "eight", b"x\r\n")
    expect(dkim_oracles.complaints_about(at.records(), {"others": restamped(by_others)}), "elsewhere they are signed")
    return dkim_oracles.verify(at.records(), {"SES": restamped(by_ses)})


def strangers_are_not_signed(at: World) -> None:
    """They bring mail for a relay domain, with our domain in From."""
    with smtplib.SMTP("127.0.0.1", at.node.smtp_port, source_address=("127.0.0.2", 0)) as client:
        client.sendmail("anna@shop.example", ["user@eight.test"], (HEAD.format("forged") + "\r\nx\r\n").encode())
    content = emails.arrived(at.sinks["eight"], "forged")[0].content
    expect(b"DKIM-Signature" not in content, f"signed: {content[:500]!r}")


def notices_are_signed(at: World) -> str:
    emails.send(at.node.smtp_port, ["reject-me@eight.test"], HEAD.format("bounce").encode() + b"\r\nx\r\n")
    notice = wait_until(lambda: [one for one in at.sinks["eight"].records() if not one.sender], 30, "a notice")[0]
    expect(signature_of(notice.content).startswith("shop.example "), f"not signed: {notice.content[:500]!r}")
    return dkim_oracles.verify(at.records(), {"notice": notice.content})


def parents_sign(at: World) -> None:
    """The nearest one that has a key."""
    for sender, signer in (("news.shop.example", "shop.example"), ("other.example", "")):
        content = at.arrives(f"of-{sender}", "eight", b"x\r\n", HEAD.replace("anna@shop.example", f"anna@{sender}"))
        expect_equal(signature_of(content).split(" ")[0], signer, f"who signs mail of {sender}")


def broken_signatures_are_told(at: World) -> None:
    old = "DKIM-Signature: v=1; a=rsa-sha256; d=app.example; s=a; h=From; bh=eA==; b=eA==\r\n"
    content = at.arrives("own", "seven", BODIES["8-bit"], old + HEAD)
    expect(signature_of(content).startswith("shop.example "), f"not signed by us: {content[:900]!r}")
    expect(old.encode() in content, "the application's signature is gone")
    wait_until(lambda: "signature_broken" in at.node.log_text(), 5, "a line in the log")


def rotation(at: World) -> str:
    """The new record comes late, first with another key; the old one signs meanwhile, and every message verifies."""
    old = at.add("turn.example")
    head = HEAD.replace("shop.example>\r\nDate", "turn.example>\r\nDate")
    new = at.node.cli_json("dkim", "rotate", "turn.example")["keys"][0]
    messages = {"before": at.arrives("before", "eight", b"x\r\n", head)}
    record = new["records"][0]
    at.publish({**record, "value": old["records"][0]["value"]})
    at.wait_states("turn.example", {old["selector"]: "signing", new["selector"]: "waiting"})
    wait_until(lambda: "another key" in str(at.node.dkim_check("turn.example")), 20, "what is there", poll=0.3)
    messages["meanwhile"] = at.arrives("meanwhile", "eight", b"x\r\n", head)
    at.publish(record)
    at.wait_states("turn.example", {old["selector"]: "retiring", new["selector"]: "signing"})
    messages["after"] = at.arrives("after", "eight", b"x\r\n", head)
    selectors = [signature_of(content).split(" ")[1] for content in messages.values()]
    expect_equal(selectors, [old["selector"], old["selector"], new["selector"]], "selectors")
    dkim_oracles.verify(at.records(), messages)
    return at.node.cli("dkim", "list", "turn.example").stdout.splitlines()[1]


def a_record_that_vanishes(at: World) -> str:
    """The key signs on; status warns until the record is back."""
    key = at.add("gone.example")
    name = key["records"][0]["name"]
    answer = at.zone.pop(name)

    def warnings() -> list[str]:
        at.states("gone.example")
        return [text for text in at.node.status().get("warnings", []) if name in text]
    text = wait_until(warnings, 20, "a warning", poll=0.3)[0]
    expect("dkim_record_missing" in at.node.log_text(), "nothing in the log")
    head = HEAD.replace("shop.example>\r\nDate", "gone.example>\r\nDate")
    expect(signature_of(at.arrives("gone", "eight", b"x\r\n", head)) != "", "no signature any more")
    at.zone[name] = answer
    wait_until(lambda: not warnings(), 20, "no warning", poll=0.3)
    return text


def import_of_opendkim(at: World) -> str:
    with tempfile.TemporaryDirectory() as place:
        directory = pathlib.Path(place)
        for name, bits in (("good", "2048"), ("short", "512")):
            subprocess.run(["openssl", "genrsa", "-out", str(directory / name), bits], capture_output=True, check=True)
        table = directory / "KeyTable"
        table.write_text("# old keys\na A.example:s1:good\nb b.example:s2:short\n")
        refused = at.node.cli("dkim", "import", str(table), check=False)
        expect(refused.returncode == 1 and "line 3: the key has 512 bits" in refused.stderr, f"{refused}")
        expect("a.example" not in at.node.cli("dkim", "list").stdout, "half of it was imported")
        table.write_text(f"a A.example:s1:good\nb b.example:s2:{directory / 'good'}\n")
        at.node.cli("dkim", "import", str(table))
        again = at.node.cli("dkim", "import", str(table)).stdout
        expect("0 keys imported" in again and "b.example  s2" in again, again)
    return refused.stderr.splitlines()[0].split(": ", 1)[1]


def openssl(*arguments: str, given: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *arguments], input=given, capture_output=True, check=True).stdout


def public_key(private: bytes, form: str = "-pubout") -> str:
    return base64.b64encode(openssl("rsa", form, "-outform", "DER", given=private)).decode()


def import_tables(at: World, files: dict[str, bytes]) -> subprocess.CompletedProcess:
    with tempfile.TemporaryDirectory() as place:
        for name, content in files.items():
            (pathlib.Path(place) / name).write_bytes(content)
        return at.node.cli("dkim", "import", f"{place}/KeyTable")


def import_follows_the_signing_table(at: World) -> None:
    private = openssl("genrsa", "2048")
    for selector in ("new", "second", "old"):
        at.publish({"name": f"{selector}._domainkey.host.example", "value": f"v=DKIM1; p={public_key(private)}"})
    said = import_tables(at, {
        "key": private,
        "KeyTable": b"n host.example:new:key\ns host.example:second:key\no host.example:old:key\n",
        "SigningTable": b"*@host.example n\n*@host.example s\n*@customer.example n\n"}).stderr
    expect_equal(at.states("host.example"), {"new": "signing", "second": "waiting"}, "keys")
    expect("mail of customer.example is sent unsigned" in said and "key old of host.example" in said, said)


def import_reads_what_rspamd_and_newer_opendkim_write(at: World) -> str:
    """An algorithm as the fourth field, an Ed25519 key in plain Base64, and CR as the line end."""
    rsa, ed25519 = openssl("genrsa", "2048"), openssl("genpkey", "-algorithm", "ed25519", "-outform", "DER")
    public = openssl("pkey", "-inform", "DER", "-pubout", "-outform", "DER", given=ed25519)[-32:]
    at.publish({"name": "r._domainkey.forms.example", "value": f"v=DKIM1; p={public_key(rsa)}"})
    at.publish({"name": "e._domainkey.forms.example", "value": f"k=ed25519; p={base64.b64encode(public).decode()}"})
    files = {"r": rsa, "e": base64.b64encode(ed25519[-32:] + public)}
    said = import_tables(at, {**files, "KeyTable": b"e forms.example:e:e"}).stderr
    expect("signs only together with an RSA key" in said, said)
    import_tables(at, {**files, "KeyTable": b"e forms.example:e:e:ed25519-sha256\rr forms.example:r:r:rsa-sha256\r"})
    content = at.arrives("forms", "eight", b"x\r\n", HEAD.replace("anna@shop", "anna@forms"))
    expect_equal(signers(content), ["forms.example rsa-sha256", "forms.example ed25519-sha256"], "signatures")
    return dkim_oracles.verify(at.records(), {"forms": content})


def records_are_judged_as_verifiers_do(at: World) -> str:
    """A key signs if and only if all verifiers can use its record."""
    private = openssl("genrsa", "-traditional", "2048")
    tags = ["", "v=DKIM1; k=rsa; ", " v = DKIM1 ; ", "k=rsa; v=DKIM1; ", "v=dkim1; ", "k=RSA; ", "k=ed25519; ",
            "h=sha1:sha256; ", "h=rsa-sha256; ", "h=sha1; ", "h=*; ", "s=email; ", "s=tlsrpt; ", "g=*; ", "g=news; ",
            "t=s; ", "v=DKIM1;; ", "k=rsa; k=rsa; ", "v=DKIM1\\; ", "rsa; ", "n=a note; x=1; "]
    records = {tag: f"{tag}p={public_key(private)}" for tag in tags}
    records["PKCS#1"] = f"p={public_key(private, '-RSAPublicKey_out')}"
    domains = {name: f"d{number}.records.example" for number, name in enumerate(records)}
    messages = {}
    for name, domain in domains.items():
        at.publish({"name": f"s._domainkey.{domain}", "value": records[name]})
        content = HEAD.format("x").replace("shop.example", domain).encode() + b"\r\nx\r\n"
        messages[name] = dkim.sign(content, b"s", domain.encode(), private) + content
    table = "".join(f"{domain} {domain}:s:key\n" for domain in domains.values())
    import_tables(at, {"key": private, "KeyTable": table.encode()})
    keys = {key["domain"]: key for key in at.node.dkim_check(*domains.values())}
    refused = {name for name, _, _ in dkim_oracles.complaints_about(at.records(), messages)}
    expect_equal({name for name, domain in domains.items() if keys[domain]["state"] != "signing"}, refused, "refused")
    expect("PKCS#1 form" in keys[domains["PKCS#1"]]["detail"], f"{keys[domains['PKCS#1']]}")
    said = at.node.cli("domain", "check", domains["h=rsa-sha256; "], check=False).stdout
    expect("FAIL   DKIM     s: a record whose h= does not list sha256" in said, said)
    return f"{len(refused)} of {len(records)} records refused"


def a_key_without_its_record_is_reported(at: World) -> None:
    key = at.node.cli_json("dkim", "add", "late.example")["key"]
    expect_equal(at.node.cli("dkim", "check", "late.example", check=False).returncode, 1, "exit code")
    said = at.node.cli("explain", "user@eight.test", "--from", "anna@news.late.example").stdout
    expect(f"key {key['selector']} of late.example waits for its DNS record" in said and "dkim add" not in said, said)
    said = at.node.cli("domain", "check", "news.late.example", check=False).stdout
    expect(f"{key['selector']} of late.example: no record" in said, said)
    at.publish(key["records"][0])
    at.wait_states("late.example", {key["selector"]: "signing"})
    at.node.cli("dkim", "check", "late.example")


def mail_waits_for_its_key(at: World) -> str:
    """The node lost the file of its secrets key: nothing leaves unsigned, and the reason says what is wrong."""
    node, path, away = at.node, at.node.directory / "secrets.key", at.node.directory / "away"
    emails.send(node.smtp_port, ["defer-key@eight.test"], HEAD.format("waits").encode() + b"\r\nx\r\n")
    wait_until(lambda: "defer-key@eight.test" in node.log_text(), 10, "a first attempt")
    expect_equal(node.terminate(), 0, "exit code")
    path.rename(away)
    node.spawn()
    said = wait_until(lambda: [line for line in node.said().splitlines() if "the DKIM key" in line], 30, "a reason")
    away.rename(path)
    wait_until(node.ready, 30, "ready")
    content = emails.arrived(at.sinks["eight"], "waits")[0].content
    expect(signature_of(content).startswith("shop.example "), f"unsigned: {content[:300]!r}")
    return str(said[0])


def signers(content: bytes) -> list[str]:
    """"d= a=" of all signatures, from the top."""
    fields = re.findall(rb"^DKIM-Signature:(.*?)\r\n(?! )", content, re.S | re.M)
    tags = [dict(tag.strip().split("=", 1) for tag in field.decode().split(";")) for field in fields]
    return [f"{one['d']} {one['a']}" for one in tags]


def more_than_one_signature(at: World) -> str:
    """Ed25519 beside RSA, and that of the relay's own domain."""
    at.add("both.example")
    key = at.node.cli_json("dkim", "add", "both.example", "--ed25519")["key"]
    at.publish(key["records"][0])
    wait_until(lambda: set(at.states("both.example").values()) == {"signing"}, 20, "both sign", poll=0.3)
    refused = at.node.cli("dkim", "add", "alone.example", "--ed25519", check=False)
    expect("`holdfast dkim add alone.example` first" in refused.stderr, refused.stderr)
    at.add("relay.example")
    head = HEAD.replace("shop.example>\r\nDate", "both.example>\r\nDate")
    messages = {"both": at.arrives("both", "eight", b"x\r\n", head),
                "relay": at.arrives("relay", "eight", b"x\r\n", HEAD.replace("anna@shop", "anna@keyless"))}
    expect_equal(signers(messages["both"]),
                 ["both.example rsa-sha256", "both.example ed25519-sha256", "relay.example rsa-sha256"], "signatures")
    expect_equal(signers(messages["relay"]), ["relay.example rsa-sha256"], "signature of the relay alone")
    return dkim_oracles.verify(at.records(), messages)


def amazon_ses_gets_one_signature(at: World) -> str:
    head = HEAD.replace("anna@shop", "anna@both")
    at.zone[SES] = dns_responder.Answer(records=((dns_responder.A, "127.0.0.1"),))
    ours = at.arrives("one", "ses", b"x\r\n", head)
    theirs = at.arrives("theirs", "ses", b"x\r\n", f"DKIM-Signature: a=rsa-sha256; d=client.example\r\n{head}")
    del at.zone[SES]
    expect_equal(signers(ours) + signers(theirs), ["both.example rsa-sha256", "client.example rsa-sha256"], "signers")
    return dkim_oracles.verify(at.records(), {"SES": ours})


def a_refused_second_signature_waits_for_the_setting(at: World) -> None:
    def dot(session):
        return len(signers(session.content)) > 1 and "554 Transaction failed: Duplicate header 'DKIM-Signature'."

    def route(more):
        at.node.apply_policy(policy_extra=f'routes {{ destination: "strict.test" next_hop: "{host.hop}" {more} }}')

    def is_reported():
        return "set dkim_signatures_max: 1" in at.node.cli("status").stdout
    with scripted_smtp.Host(answers={"DOT": dot}) as host:
        route("")
        emails.send(at.node.smtp_port, ["user@strict.test"], b"From: anna@both.example\r\n\r\nx\r\n")
        wait_until(is_reported, 30, "the setting in the status", poll=0.3)
        route("dkim_signatures_max: 1")
        wait_until(lambda: host.taken and not is_reported(), 30, "the delivery, and the end of the fault", poll=0.3)


def main() -> int:
    counter = cases.from_arguments(__doc__)
    with world() as at:
        if not counter.run("first key", first_key, at):
            at.add("shop.example")  # The others need it.
        for case in (all_verify, strangers_are_not_signed, notices_are_signed, parents_sign,
                     broken_signatures_are_told, rotation, a_record_that_vanishes, import_of_opendkim,
                     import_follows_the_signing_table, import_reads_what_rspamd_and_newer_opendkim_write,
                     records_are_judged_as_verifiers_do, a_key_without_its_record_is_reported,
                     what_amazon_ses_replaces_is_not_signed, mail_waits_for_its_key, more_than_one_signature,
                     amazon_ses_gets_one_signature, a_refused_second_signature_waits_for_the_setting):
            counter.run(case.__name__.replace("_", " "), case, at)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
