"""The mail that same_mail.py sends. draw(seed, number) depends on nothing else.

Every draw has a tag, such as `d00042x`, by which its deliveries and DSNs are recognized. Texts are encoded with
`surrogateescape`, so "\\udce9" is the byte 0xE9. Drawn dates lie in 2001, and are never masked.
"""

import base64
import dataclasses
import json
import random
import re
import urllib.parse
from collections.abc import Callable

TAG = re.compile(rb"d(\d{5})x", re.IGNORECASE)
RELAY, SHOP, SIGNED = "relay.corp.example", "shop.example", "signed.example"
LISTED, UNLISTED, RENAMED = "customer.test", "open.test", "old-customer.test"  # Hosted domains.
USER, PASSWORD = "shop", "correct horse"
NODE_ADDRESS = "192.0.2.10"
TRUSTED_NETWORK = "198.51.100.0/24"
# In each network, .1 has no name, .2 a confirmed one, and .3 one that leads elsewhere.
TRUSTED = [f"198.51.100.{number}" for number in (1, 2, 3)]
UNTRUSTED = [f"203.0.113.{number}" for number in (1, 2, 3)]
CONFIRMED_NAMES = {TRUSTED[1]: "app.corp.example", UNTRUSTED[1]: "out.far.example"}
# The extensions of each domain's next hop. They refuse recipients that begin with `gone`, and mail for `picky`.
NEXT_HOPS = {"far.test": ("PIPELINING", "8BITMIME", "SMTPUTF8", "DSN", "SIZE 100000000"),
             "eight.test": ("8BITMIME", "SIZE 100000000"),
             "seven.test": ()}
WAYS = {"trusted": 5, "user": 3, "untrusted": 3, "sendmail": 3, "native": 2, "mailgun": 3, "sendgrid": 3}  # Weights.


@dataclasses.dataclass
class Step:
    """SMTP commands that are written at once."""

    text: bytes
    replies: int = 1
    content: bytes = b""  # Follows if the last reply is 354.


@dataclasses.dataclass
class Request:
    method: str
    path: str
    content_type: str
    body: bytes


@dataclasses.dataclass
class Draw:
    number: int
    way: str
    client: str = ""  # The source address of SMTP.
    steps: list[Step] = dataclasses.field(default_factory=list)  # For a user, they follow STARTTLS and AUTH.
    arguments: list[str] = dataclasses.field(default_factory=list)  # Of sendmail.
    message: bytes = b""  # A finished message as the client has it. It is sendmail's input.
    requests: list[Request] = dataclasses.field(default_factory=list)
    feature: str = ""  # The member of TEMPLATE_FEATURES that its template has.
    own_mailbox: str = ""  # Its only recipient, if that is at the relay's address literal.


def encoded(text: str) -> bytes:
    return text.encode("utf-8", "surrogateescape")


def decoded(octets: bytes) -> str:
    return octets.decode("utf-8", "surrogateescape")


ADDRESS_FIELDS = ("To", "To", "Cc", "Cc", "Bcc", "Reply-To", "Sender", "From", "Resent-From", "Resent-To", "Resent-Cc",
                  "Resent-Bcc", "Resent-Sender", "Return-Path", "Errors-To", "Mail-Followup-To", "Apparently-To",
                  "Disposition-Notification-To", "Return-Receipt-To", "Delivered-To", "X-Original-To", "TO", "cc",
                  "To ")
NAMES = ("Anna", "Bo Berg", '"Berg, Bo"', "Doe, John", "ACME, Inc.", "Müller, Bo", "J. R. Doe", "van Dyk, jan",
         "=?utf-8?Q?M=C3=BCller=2C_Bo?=", "=?utf-8?B?SW52b2ljZQ==?=", "=?iso-8859-1?q?J=F6rg?= Berg", "J\udcf6rg",
         "王芳", '"a \\"b\\" c"', '""', "Sales: EMEA", "Bo (home)", "bo@far.test", "O'Neil", "[Shop]", "{{name}}")
ACCOUNTS = ("root", "backup", "www-data", "app+cron", "first.last", "_apt", "o'neil", "Admin", "MAILER-DAEMON", "4711")
OTHER_WORDS = ("%recipient%", "{{email}}", "$USER", "Inc.", "host$", "a/b", "a=b", "*", "-", "-email-", "Müller",
               '"root"', "=?utf-8?Q?root?=", "John Doe", "CORP\\bo", "uucp!bo")
ODD_ENTRIES = ("", "<>", "@", "bo@", "@far.test", "<bo@far.test", "bo@far.test>", "(open", '"open', "a@b@far.test",
               "<@hop.test:bo@far.test>", "bo @ far.test", "undisclosed-recipients:;", "(only a comment)", "<<bo>>")
MAILBOXES = ("bo@far.test", "Bo@FAR.test", '"b o"@far.test', '"a,b"@far.test', "bo@[192.0.2.77]", "jörg@far.test",
             "bo@bücher.test", "bo@localhost", "root@host", "bo@far.test.", "a..b@far.test")
TEMPLATE_TEXTS = ("{{name}}", "{{{name}}}", "{{#if a}}", "{{unsubscribe_url}}", "%recipient.name%", "%recipient%",
                  "%unsubscribe_url%", "%unsubscribe_email%", "%mailing_list_unsubscribe_url%", "<%body%>", "<% a %>",
                  "<%asm_group_unsubscribe_raw_url%>", "<%unsubscribe%>", "<%unsubscribe_url%>", "[Sender_Name]",
                  '<a href="[Unsubscribe]">x</a>', "*|FNAME|*", "-name-", "100%")
SUBJECTS = ("Hello", "", "  blanks  ", "Grüße", "=?utf-8?B?SW52b2ljZQ==?=", "=?utf-8?Q?a?= =?utf-8?Q?b?=", "a\tb",
            "=?x-unknown?Q?a?=", "=?utf-8?Q?=3D=3Futf-8=3FQ=3Fx=3F=3D?=", "=?broken", "long " * 40, "😀" * 30)
FIELDS = (
    "Comments: a comment", "X-Empty:", "X-Blank: \t ", "X-Latin: caf\udce9", "X-Utf8: café", "X-Nul: a\0b",
    "X-Folded: a\r\n\tb\r\n c", "X-Blank-Fold: a\r\n \r\n b", "X-Long: " + "x" * 1200, "X-Words: " + "word " * 400,
    "X-No-Space:x", "no colon here", ": no name", "From bo@far.test Mon Jan  1 00:00:00 2001", "Subject: second",
    "Date: yesterday", "Date: Tue, 02 Jan 2001 03:04:05 +0000", "Resent-Date: Tue, 02 Jan 2001 03:04:05 +0000",
    "Message-ID: bare", "Message-Id:", "Resent-Message-ID: <r@far.test>", "References: <a@b> <c@d>",
    "Received: from a.test by b.test; Mon, 1 Jan 2001 00:00:00 +0000",
    f"Received: from a.test by {RELAY} (Holdfast) with ESMTP (forwarded=0123abcd); Mon, 1 Jan 2001 00:00:00 +0000",
    f"Authentication-Results: {RELAY}; spf=pass", "Received-SPF: pass", "Auto-Submitted: auto-generated",
    "Precedence: bulk", "List-Id: News <news.shop.example>", "List-Unsubscribe: <mailto:off@shop.example>",
    "List-Unsubscribe: <https://shop.example/u>\r\nList-Unsubscribe-Post: List-Unsubscribe=One-Click",
    "List-Unsubscribe: <%unsubscribe_url%>, <%tag_unsubscribe_email%>", "TLS-Required: No", "Content-Length: 3",
    "DKIM-Signature: v=1; a=rsa-sha256; d=far.test; s=a;\r\n h=from:to:cc:subject; bh=AAAA; b=BBBB",
    "DKIM-Signature: v=1; d=far.test; s=a; h=From : X-SMTPAPI : X-Mailgun-Tag; bh=AAAA; b=BBBB",
    "ARC-Message-Signature: i=1; d=far.test; s=a; h=reply-to:sender; bh=AAAA; b=BBBB", "DKIM-Signature: junk")
CONTROL_FIELDS = (
    'X-SMTPAPI: {"category": ["a"], "unique_args": {"k": "v"}}', 'X-SMTPAPI: {"to": ["bo@far.test"]}', "X-SMTPAPI: {",
    'X-SMTPAPI: {"filters": {"clicktrack": {"settings": {"enable": 1}}, "dkim": {"settings": {"enable": 1}}}}',
    'X-SMTPAPI: {"filters": {"ganalytics": {"settings": {"enable": 1}}}}', 'X-SMTPAPI: {"send_at": 978307200}',
    "X-Mailgun-Tag: a", 'X-Mailgun-Variables: {"k": 1}', "X-Mailgun-Track: yes", "X-Mailgun-Track-Clicks: htmlonly",
    "X-Mailgun-Track-Opens: maybe", "X-Mailgun-Dkim: no", "X-Mailgun-Drop-Message: yes", "X-Mailgun-Require-TLS: yes",
    "X-Mailgun-Recipient-Variables: {}", "X-Mailgun-Sid: abc", "X-Mailgun-Deliver-By: Mon, 1 Jan 2001 00:00:00 +0000",
    'X-MSYS-API: {"tags": ["a"], "options": {"open_tracking": true, "transactional": true}}', "X-PM-Tag: a",
    "X-PM-TrackOpens: true", "X-PM-Message-Stream: a", "X-MC-Tags: a,b", "X-MC-Track: opens", "X-MC-Template: a",
    "X-SES-CONFIGURATION-SET: a", "X-SES-MESSAGE-TAGS: a=b", "X-MJ-CustomID: a", "X-Mailjet-TrackOpen: 1",
    "X-Holdfast-Stream: bulk", "X-Holdfast-Stream: nowhere", "X-Holdfast-Campaign: spring")
LINES = ("text", "", ".", "..", ".dot", "trailing  ", "\ttab", "From here", "Grüße", "caf\udce9", "=3D =", "--b0",
         "-- ", "x" * 998, "y" * 999, "é" * 700, "word " * 600, "To: root", "QUIT", "\x1b[0m\x7f")
RAW_LINES = ("a\nb", "a\rb", "a\r\r", "\n.\nb", "a\r.\rb", "a\n.", "a\0b")
COMMANDS = ("NOOP", "noop x", "RSET", "HELP", "VRFY root", "EXPN all", "XYZZY", "", " ", "DATA x", "EHLO", "HELO",
            "MAIL", "MAIL FROM:", "MAIL FROM:<a@b@c>", "MAIL TO:<a@far.test>", "RCPT", "RCPT TO:<>", "RCPT TO:<a",
            "BDAT", "BDAT x", "AUTH", "AUTH CRAM-MD5", "STARTTLS now", f"ETRN {LISTED}", "ETRN far.test", "ETRN @test",
            "ETRN", "XCLIENT NAME=a", "TURN", "NOOP \udcff", "NOOP \0", "NOOP " + "x" * 13000, "GET / HTTP/1.1")
MAIL_PARAMETERS = ("BODY=8BITMIME", "BODY=8BITMIME", "body=7bit", "SMTPUTF8", "SMTPUTF8", "RET=HDRS", "RET=FULL",
                   "ENVID=id+2B1", "SIZE=1000", "AUTH=<>")
BAD_MAIL_PARAMETERS = ("BODY=BINARYMIME", "SIZE=99999999999", "SIZE=x", "RET=ALL", "ENVID=a+zz", "REQUIRETLS", "X=1")
RCPT_PARAMETERS = ("NOTIFY=NEVER", "NOTIFY=SUCCESS", "notify=success,failure", "NOTIFY=FAILURE,DELAY", "NOTIFY=NO",
                   "ORCPT=rfc822;first+2Bx@far.test", "NOTIFY=SUCCESS ORCPT=utf-8;j\\x{F6}rg@far.test", "ORCPT=x")

VARIABLES = {"name": "Ann & <Bo>", "first": "Jörg", "empty": "", "zero": 0, "price": 4.5, "yes": True, "no": False,
             "nothing": None, "none": [], "braces": "{{name}} <%body%> %unsubscribe_url%", "link": "a b/c",
             "address": {"city": "Ulm"}, "items": [{"title": "Tea"}, {"title": "Salt"}], "letters": ["a", "b"],
             "currency": "EUR", "First name": "Cleo", "blank": {}, "word": "=?utf-8?B?SW52b2ljZQ==?="}
# What all releases render alike.
TEMPLATE_PARTS = (
    "plain", "{{name}}", "{{ first }}", "{{{name}}}", "{{&name}}", "{{empty}}", "{{zero}}", "{{price}}", "{{yes}}",
    "{{no}}", "{{nothing}}", "{{missing}}", "{{braces}}", "{{address.city}}", "{{! note }}", "{{!-- {{x}} --}}",
    "{{#if yes}}a{{else}}b{{/if}}", "{{#if zero}}a{{else if first}}b{{/if}}", "{{#unless none}}a{{/unless}}",
    "{{#each items}}{{@index}}{{title}}{{#unless @last}},{{/unless}}{{/each}}", "{{#each letters}}{{this}}{{/each}}",
    "{{#each items}}{{../currency}}{{@root.first}}{{/each}}", "{{#with address}}{{city}}{{/with}}", "{{items.length}}",
    "{{#items}}{{title}}{{/items}}", "{{^none}}a{{/none}}", "{{#letters}}{{.}}{{/letters}}", "a {{~first~}} b",
    "{{#if yes}}\na\n{{/if}}", "\\{{first}}", "{{#if a}}", "{{> partial}}", "{{nohelper name}}", "{{email}}", "100%",
    "{{unsubscribe_url}}", "%recipient.first%", "%recipient%", "<% 1 + 1 %>", "[Unsubscribe]", "*|FNAME|*", "{ } }}",
    "{{#each address}}{{@key}}{{this}}{{/each}}", "{{letters.[0]}}", "{{address}}", "{{recipient.first}}",
    "{{recipient.email}}", "{{this.first}}", "{{{unsubscribe}}}", "{{#each none}}a{{else}}b{{/each}}")
# What 0.7.0 has changed. A template has at most one, alone between FEATURE_MARKS.
FEATURE_MARKS = "(((", ")))"
TEMPLATE_FEATURES = (
    "{{[First name]}}", "[Sender_Name]", "{{#each items}}{{currency}}{{/each}}", "{{#url}}{{link}}{{/url}}",
    "{{#if blank}}a{{else}}b{{/if}}", '{{#equals currency "EUR"}}a{{/equals}}', '{{insert missing "default=a"}}',
    "{{#items}}{{currency}}{{/items}}", "{{#first}}{{first}}{{/first}}", "{{#blank}}a{{/blank}}",
    "{{letters}}", "{{first.length}}", "{{#zero}}a{{/zero}}", "{{#empty}}a{{/empty}}", "CORP\\{{currency}}",
    "<%asm_group_unsubscribe_raw_url%>", "%unsubscribe_url%", "%mailing_list_unsubscribe_url%",
    "%unsubscribe_email%", "<%other%>", "<%body%>", "<%subject%>")


class Drawer(random.Random):
    def begin(self, number: int, omits: Callable[[str], bool] | None) -> Draw:
        self.omits, self.tag = omits, f"d{number:05}x"
        self.draw = Draw(number, self.choices(list(WAYS), list(WAYS.values()))[0])
        getattr(self, self.draw.way)()
        return self.draw

    def chance(self, percent: int) -> bool:
        return self.randrange(100) < percent

    def some(self, items: tuple[str, ...], most: int) -> list[str]:
        return self.sample(items, self.randint(0, most))

    def mostly(self, usual: str, *others: str) -> str:
        return usual if self.chance(75) else self.choice(others)

    # Messages.

    def entry(self) -> str:
        address = self.choice(self.choice((MAILBOXES, MAILBOXES, ACCOUNTS, ACCOUNTS, OTHER_WORDS)))
        return self.choice((address, address, address, f"<{address}>", f"{self.choice(NAMES)} <{address}>",
                            f"{self.choice(NAMES)} <{address}>", f"{address} (Cron (the) Daemon)", f"(a, b) {address}",
                            self.mostly(address, *ODD_ENTRIES)))

    def address_list(self) -> str:
        text = self.entry()
        for _ in range(self.choice((0, 0, 0, 1, 1, 2, 4))):
            text += self.mostly(", ", ",", ",\r\n ", ",\r\n\t", "; ", " ", ",, ") + self.entry()
        text = self.mostly(text, f"team: {text};", f"team: {text}; {self.entry()}", f"{text},", f"\r\n {text} ")
        return MAILBOXES[0] if self.omits and self.omits(text) else text

    def text(self, raw: bool = True) -> str:
        lines = [self.choice(self.choice((LINES, LINES[:5], TEMPLATE_TEXTS))) for _ in range(self.randint(0, 5))]
        if raw and self.chance(15):
            lines.insert(self.randint(0, len(lines)), self.choice(RAW_LINES))
        return "".join(f"{line}\r\n" for line in lines)

    def entity(self, depth: int = 0) -> str:
        """The MIME fields, the empty line and the body."""
        kind = self.choice(("none", "none", "text", "text", "base64", "multipart", "message")[:7 if depth < 2 else 5])
        if kind == "none":
            return f"\r\n{self.text()}"
        if kind == "text":
            coding = self.choice(("8bit", "8bit", "7bit", "binary", "quoted-printable", "x-unknown"))
            return (f"Content-Type: text/{self.choice(('plain', 'html'))}; charset=utf-8\r\n"
                    f"Content-Transfer-Encoding: {coding}\r\n\r\n{self.text()}")
        if kind == "base64":
            content = base64.encodebytes(self.randbytes(self.choice((10, 300, 70_000)))).decode().replace("\n", "\r\n")
            return f'Content-Type: image/png; name="é.png"\r\nContent-Transfer-Encoding: base64\r\n\r\n{content}'
        if kind == "message":
            return f"Content-Type: message/rfc822\r\n\r\nTo: {self.address_list()}\r\n{self.entity(depth + 1)}"
        parts = "".join(f"--b{depth}\r\n{self.entity(depth + 1)}\r\n" for _ in range(self.randint(1, 3)))
        subtype = self.mostly("mixed", "alternative", "signed", "encrypted", "digest", "report")
        preamble, end = self.mostly("", "Grüße"), self.mostly(f"--b{depth}--\r\n", "")
        return f'Content-Type: multipart/{subtype};\r\n boundary="b{depth}"\r\n\r\n{preamble}\r\n{parts}{end}'

    def message(self, author: str) -> bytes:
        usual = [f"From: {self.mostly(author, f'{self.choice(NAMES)} <{author}>', 'root', self.address_list())}",
                 f"To: {self.address_list()}", "Date: Mon, 1 Jan 2001 00:00:00 +0000", "MIME-Version: 1.0",
                 f"Subject: {self.choice(SUBJECTS + TEMPLATE_TEXTS)}", f"Message-ID: <{self.tag}@client.test>"]
        fields = [one for one in usual if self.chance(80)] + self.some(FIELDS, 3)
        fields += [f"{name}:{self.mostly(' ', '', chr(9))}{self.address_list()}"
                   for name in self.some(ADDRESS_FIELDS, 2)]
        fields += self.some(CONTROL_FIELDS, 2) if self.chance(30) else []
        fields += ["Received: by loop.test"] * 101 if self.chance(1) else []
        self.shuffle(fields)
        text = "".join(f"{one}\r\n" for one in [f"X-Draw: {self.tag}", *fields])
        if self.chance(5):
            text = self.choice((text, f"{self.tag} has no header\r\n", f" {self.tag}\r\n{text}", f"\r\n{text}"))
        else:
            text += self.entity()
        self.draw.message = encoded(text.replace("\r\n", "\n") if self.chance(10) else text)
        return self.draw.message

    # Envelopes.

    def sender(self) -> str:
        domain = "outside.test" if self.draw.way == "untrusted" else self.mostly(SHOP, SIGNED, SIGNED, "Shop.Example")
        return self.mostly(f"{self.tag}@{domain}", "", "", f"{self.tag.upper()}@{domain}", f'"{self.tag} b"@{domain}',
                           f"{self.tag}ö@{domain}", f"SRS0=HHH=TT=far.test={self.tag}@{domain}", self.tag,
                           f"{self.tag}@seven.test", f"{self.tag}@[192.0.2.77]", f"{self.tag}@{LISTED}")

    def recipient(self) -> str:
        tag = self.tag
        if self.chance(8):
            return self.choice(("postmaster", "Postmaster", f"postmaster@{RELAY}", f"MAILER-DAEMON@{RELAY}", "root",
                                "root@localhost", f"postmaster@{UNLISTED}", "postmaster@far.test",
                                f"{tag}@[{NODE_ADDRESS}]", "postmaster@[192.0.2.77]", f"postmaster@{LISTED}", tag,
                                f"abuse@{LISTED}", f"{tag}@sub.{LISTED}", f"{tag}@[IPv6:2001:db8::1]",
                                f"{tag}@{RELAY}"))
        if self.chance(90 if self.draw.way == "untrusted" else 10):
            if self.chance(50):
                local = self.mostly("alice", "ALICE", "alice+tag", '"alice"', "team", "team+tag", "nobody", "a%b")
                return f"{local}@{self.mostly(LISTED, RENAMED, LISTED.upper())}"
            domain = UNLISTED
        else:
            domain = self.mostly(self.choice(list(NEXT_HOPS)), "FAR.Test", "bücher.test", "xn--bcher-kva.test")
        tag += self.choice("abc")
        local = self.mostly(tag, tag.upper(), f'"{tag} b"', f'"{tag}"', f'"{tag}\\"@"', f"{tag}+ext", f"{tag}ö",
                            f"SRS0=HHH=TT=far.test={tag}", f"SRS1=HHH=a.test==HHH=TT=b.test={tag}", f"{tag}..b",
                            f"prvs=0123456789={tag}", f"{tag}%b.test", f"b.test!{tag}", tag + "x" * 70, f"gone{tag}",
                            f"gone{tag}", f"gone{tag}", f"picky{tag}")
        return f"{local}@{domain}"

    def path(self, address: str) -> str:
        if self.chance(92):
            return f"<{address}>"
        return self.choice((f" <{address}>", address, f"<@hop.test:{address}>", f"<{address}.>", f"Bo <{address}>"))

    def transaction(self, is_extended: bool) -> list[Step]:
        sender, recipients = self.sender(), [self.recipient() for _ in range(self.choice((1, 1, 1, 2, 3, 4)))]
        if self.chance(3):
            self.draw.own_mailbox = f"{self.choice(('postmaster', 'PostMaster', 'mailer-daemon'))}@[{NODE_ADDRESS}]"
            recipients = [self.draw.own_mailbox]
        parameters = self.some(MAIL_PARAMETERS, 2) if is_extended else []
        parameters += [self.choice(BAD_MAIL_PARAMETERS)] if self.chance(2) else []
        if not "".join([sender, *recipients]).isascii() and self.chance(80):
            parameters.append("SMTPUTF8")
        lines = [" ".join([f"{self.mostly('MAIL FROM', 'mail from')}:{self.path(sender)}", *dict.fromkeys(parameters)])]
        lines += [f"RCPT TO:{self.path(one)}{self.mostly('', *(f' {text}' for text in RCPT_PARAMETERS))}"
                  for one in recipients]
        for command in self.some(COMMANDS, 3) if self.chance(15) else []:
            lines.insert(self.randint(0, len(lines)), command)
        steps = [Step(encoded(line + ("\n" if self.chance(2) else "\r\n"))) for line in lines]
        if self.chance(30):
            steps = [Step(b"".join(step.text for step in steps), len(steps))]
        message = self.message(sender or f"news@{SHOP}")
        if self.chance(25):
            at = self.randint(0, len(message))
            return [*steps, Step(b"BDAT %d\r\n%b" % (at, message[:at])),
                    Step(b"BDAT %d LAST\r\n%b" % (len(message) - at, message[at:]))]
        stuffed = re.sub(rb"(?m)^\.", b"..", message) if self.chance(50) else message.replace(b"\r\n.", b"\r\n..")
        return [*steps, Step(b"DATA\r\n", content=stuffed.removesuffix(b"\r\n") + b"\r\n.\r\n")]

    def session(self, clients: list[str]) -> None:
        self.draw.client = self.choice(clients)
        hello = self.mostly("EHLO client.test", "EHLO client.test", "ehlo [192.0.2.77]", "HELO client", "EHLO a_b (c)")
        self.draw.steps = [Step(encoded(f"{hello}\r\n")), *self.transaction(not hello.startswith("HELO"))]

    # The ways in.

    def trusted(self) -> None:
        self.session(TRUSTED)

    def untrusted(self) -> None:
        self.session(UNTRUSTED)

    def user(self) -> None:
        self.session(UNTRUSTED)
        del self.draw.steps[0]

    def sendmail(self) -> None:
        sender = self.sender()
        options = self.some(("-F Bo,Berg", "-N success,failure", "-N never", "-R hdrs", "-V id1", "-oem", "-B 8BITMIME",
                             "-XV", "-odi"), 2) + [self.mostly("-i", "-oi", "")] + [self.mostly("", "-t")]
        recipients = [self.recipient() for _ in range(self.randint(0 if "-t" in options else 1, 3))]
        own_sender = self.choice(([], ["-f", sender or "<>"]))
        self.draw.arguments = [*" ".join(options).split(), *own_sender, "--", *recipients]
        self.message(sender or "root")

    def api_recipient(self) -> str:
        if self.chance(85):
            return f"{self.mostly('', '', '', 'gone')}{self.tag}{self.choice('abcdef')}@{self.choice(list(NEXT_HOPS))}"
        return self.recipient()

    def api_name(self) -> str:
        return self.choice(("", "", self.choice(NAMES[:3]), self.choice(NAMES + SUBJECTS[3:9]).replace("\udcf6", "ö")))

    def api_text(self) -> str:
        return self.text(raw=self.chance(30)).replace("\udce9", "é").replace("\r\n", self.choice(("\n", "\r\n")))

    def api_fields(self) -> dict[str, str]:
        fields = [one.replace("\udce9", "é").partition(": ")
                  for one in self.some(self.choice((FIELDS, FIELDS, CONTROL_FIELDS)), 2) if ": " in one]
        more = {"X-Word": self.choice(SUBJECTS), "X-Text": self.choice(TEMPLATE_TEXTS), "Sender": self.entry()}
        return {"X-Draw": self.tag, **{name: value for name, _, value in fields},
                **{name: value.replace("\udcf6", "ö") for name, value in more.items() if self.chance(15)}}

    def api_content(self) -> dict[str, str]:
        """The subject, and the text, the HTML or both."""
        parts = self.choice((["text"], ["html"], ["text", "html"]))
        return {"subject": self.choice(self.choice((SUBJECTS, TEMPLATE_TEXTS, ("Hi -name-", "Hi %recipient.name%")))),
                **{part: f"Hello\n{self.api_text()}" for part in parts}}

    def template(self) -> dict[str, str]:
        """As api_content(). One with a feature has short ASCII lines, so that its encoding does not depend on that."""
        parts = self.choice((["text"], ["html"], ["text", "html"]))
        if self.chance(50):
            # The first two stand for kinds of change that few others reach.
            self.draw.feature = self.choice(TEMPLATE_FEATURES[:2] * 4 + TEMPLATE_FEATURES)
            parts = ["text", "html"] if self.draw.feature == "<%body%>" else parts  # Else a part may be added.
            return {"subject": "Hello", **{part: self.draw.feature.join(FEATURE_MARKS) + "\n" for part in parts}}
        return {"subject": self.mostly(self.choice(("Hi {{first}}", "Hi {{word}}")), *SUBJECTS, *TEMPLATE_PARTS[:13]),
                **{part: "\n".join(["Hello", *self.some(TEMPLATE_PARTS, 3)]) for part in parts}}

    def store_template(self, name: str) -> None:
        content = self.template()
        if self.draw.way == "mailgun" and self.chance(40):
            self.form(f"/v3/{SHOP}/templates", [("name", name), ("template", content.get("html") or content["text"])])
        else:
            self.json(f"/v1/templates/{name}", {**content, "allow_raw_html": self.chance(70)}, "PUT")

    def json(self, path: str, body: dict[str, object], method: str = "POST") -> None:
        text = json.dumps({name: value for name, value in body.items() if value not in ([], {}, "")})
        self.draw.requests.append(Request(method, path, "application/json", text.encode()))

    def form(self, path: str, fields: list[tuple[str, str | bytes]]) -> None:
        """A value in bytes is a file."""
        if all(isinstance(value, str) for _, value in fields) and self.chance(50):
            kind, body = "application/x-www-form-urlencoded", urllib.parse.urlencode(fields).encode()
        else:
            kind, body = "multipart/form-data; boundary=form", b"".join(
                b'--form\r\nContent-Disposition: form-data; name="%b"%b\r\n\r\n%b\r\n' % (
                    (name.encode(), b"", value.encode()) if isinstance(value, str)
                    else (name.encode(), b'; filename="a.txt"', value)) for name, value in fields) + b"--form--\r\n"
        self.draw.requests.append(Request("POST", path, kind, body))

    def author(self) -> str:
        return f"{self.tag}@{self.mostly(SHOP, SHOP, SIGNED, SIGNED, SIGNED, 'other.example')}"

    def person(self, address: str) -> dict[str, str]:
        return {"email": address, **({"name": name} if (name := self.api_name()) else {})}

    def people(self, least: int, most: int) -> list[dict[str, str]]:
        return [self.person(self.api_recipient()) for _ in range(self.choice((least, self.randint(least, most))))]

    def attachments(self, type_member: str) -> list[dict[str, str]]:
        kind, content = self.choice((("text/plain", encoded(self.text())), ("image/png", self.randbytes(100)),
                                     ("message/rfc822", encoded(f"To: root\r\n{self.entity(1)}"))))
        one = {"content": base64.b64encode(content).decode(), "filename": self.choice(("a.txt", "é b.txt")),
               type_member: kind}
        return [one] if self.chance(15) else []

    def native(self) -> None:
        author, kind = self.author(), self.choice(("mime", "message", "message", "mailing"))
        if kind == "mime":
            query = urllib.parse.urlencode([("from", author), *(("to", one["email"]) for one in self.people(1, 3))])
            self.draw.requests.append(Request("POST", f"/v1/messages?{query}", "message/rfc822", self.message(author)))
            return
        body = {"from": self.person(author), "headers": self.api_fields(), "track_clicks": self.chance(10),
                "attachments": self.attachments("content_type")}
        if is_stored := self.chance(50):
            self.store_template(self.tag)
            body["template"] = self.tag
        else:
            body.update(self.template() if kind == "mailing" else self.api_content())
        if kind == "mailing":
            recipients = [{**one, "variables": VARIABLES} for one in self.people(1, 3)]
            self.json("/v1/mailings", {**body, "recipients": recipients})
        else:
            self.json("/v1/messages", {**body, "variables": VARIABLES if is_stored else {}, "to": self.people(1, 2),
                                       **{name: self.people(0, 1) for name in ("cc", "bcc", "reply_to")}})

    def mailgun(self) -> None:
        def written(one: dict[str, str]) -> str:
            return f"{one['name']} <{one['email']}>" if "name" in one else one["email"]

        author, to = self.author(), self.people(1, 3)
        fields = [("to", written(one)) for one in to]
        fields += [(name, written(one)) for name in ("cc", "bcc") for one in self.people(0, 1)]
        fields += [tuple(one.split("=")) for one in self.some(
            ("o:tag=a", "o:tracking=yes", "o:tracking-clicks=htmlonly", "o:dkim=no", "v:k=v", "t:text=yes"), 1)]
        if self.chance(20):
            return self.form(f"/v3/{SHOP}/messages.mime", [*fields, ("message", self.message(author))])
        fields += [("from", written(self.person(author)))]
        fields += [(f"h:{name}", value) for name, value in self.api_fields().items()]
        fields += [("attachment", encoded(self.text()))] if self.chance(15) else []
        if self.chance(50):
            self.store_template(self.tag)
            fields += [("template", self.tag), ("t:variables", json.dumps(VARIABLES))]
            fields += [("subject", "Hello")] if self.chance(50) else []
        else:
            fields += self.api_content().items()
        if self.chance(35):
            values = {"name": self.choice(("Bo", "Jörg", VARIABLES["word"], VARIABLES["braces"])), "first": "Bo"}
            fields.append(("recipient-variables", json.dumps({one["email"]: values for one in to})))
        return self.form(f"/v3/{SHOP}/messages", fields)

    def sendgrid(self) -> None:
        body = {"from": self.person(self.author()), "headers": self.api_fields(),
                "attachments": self.attachments("type"),
                "reply_to": self.person(f"help@{SHOP}") if self.chance(20) else {},
                "tracking_settings": {name: {"enable": True} for name in self.some(
                    ("click_tracking", "open_tracking", "subscription_tracking", "ganalytics"), 2)}}
        if self.chance(50):
            body["template_id"] = self.mostly("d-", "") + self.tag
            self.store_template(body["template_id"])
            own = self.mostly("dynamic_template_data", "dynamic_template_data", "", "substitutions")
            has_content = self.chance(50) or self.draw.feature == "<%body%>"
            content = {"subject": "Order", "text": "Thanks"} if has_content else {}
        else:
            own, content = self.choice(("", "substitutions")), self.api_content()
        values = {"dynamic_template_data": VARIABLES,
                  "substitutions": {"-name-": self.choice(("Bo", "Jörg", VARIABLES["word"])), "{{name}}": "Ann"}}
        versions = [{"to": self.people(1, 2),
                     **{name: people for name in ("cc", "bcc") if (people := self.people(0, 1))},
                     **({own: values[own]} if own else {}), **({"subject": "Own"} if self.chance(10) else {})}
                    for _ in range(self.choice((1, 1, 2)))]
        body["subject"] = content.pop("subject", "")
        body["content"] = [{"type": "text/plain" if part == "text" else "text/html", "value": text}
                           for part, text in content.items()]
        self.json("/v3/mail/send", {**body, "personalizations": versions})


def draw(seed: int, number: int, omits: Callable[[str], bool] | None = None) -> Draw:
    """A plain address takes the place of each address field's value that `omits` selects. The rest stays the same."""
    return Drawer(f"{seed}/{number}").begin(number, omits)
