"""Random address maps and restrictions for postfix_addresses.py, and the messages that are sent through each."""

import dataclasses
import random
import re
from typing import Any

HOSTNAME = "relay.corp.test"
# A map leads only to later domains, so that no aliases loop.
DOMAINS = ("pc7.lan.test", HOSTNAME, "web1.corp.test", "lab.corp.test", "corp.test", "brand.test", "far.test")
USERS = ("root", "app", "anna")
CLIENTS = ("127.0.0.1", "10.1.2.3", "10.2.0.5")
STRANGER = "203.0.113.9"
MESSAGES = 10
MAILBOXES = ("{}", "<{}>", "Shop <{}>", '"Berg, Bo" <{}>', "{} (Cron Daemon)", '"(Cron Daemon)" <{}>', "Shop\r\n\t<{}>",
             "=?utf-8?q?J=C3=B6rg?= <{}>", '"app@corp.test" <{}>', r'"The \"Shop\"" <{}>', "(a (b)) Shop<{}>",
             "J. Doe <{}>")
LISTS = ("{}, {}", "{},\r\n {}", "Team: {}, {};", "{},, {}", "undisclosed-recipients:;")
OTHER_FIELDS = ("Cc", "Bcc", "Sender", "Resent-To", "Errors-To", "Disposition-Notification-To", "X-Original-To")
CLASSES = ("envelope_sender", "header_sender", "envelope_recipient", "header_recipient")


@dataclasses.dataclass
class Message:
    client: str
    sender: str
    recipients: list[str]
    fields: dict[str, str]


class Draw:
    """The settings of main.cf, the files of its tables, and messages whose addresses are drawn independently."""

    def __init__(self, seed: int) -> None:
        self._random = random.Random(seed)
        self.tables: dict[str, str] = {}
        self.main = {"myorigin": self._pick("$myhostname", "corp.test"), "recipient_delimiter": self._pick("", "+")}
        self._draw_maps()
        self._draw_restrictions()
        self.messages = [self.message() for _ in range(MESSAGES)]

    def message(self) -> Message:
        fields = {"From": self._mailbox(), "To": self._list()}
        if self._chance(0.5):
            fields["Reply-To"] = self._list()
        if self._chance(0.5):
            fields[self._pick(*OTHER_FIELDS)] = self._mailbox()
        return Message(STRANGER if self._chance(0.03) else self._pick(*CLIENTS),
                       "" if self._chance(0.05) else self._address(),
                       [self._address() for _ in range(self._random.randint(1, 2))], fields)

    def _pick(self, *choices: str) -> str:
        return self._random.choice(choices)

    def _chance(self, share: float) -> bool:
        return self._random.random() < share

    def _address(self) -> str:
        user, domain = self._pick(*USERS), self._pick(*DOMAINS)
        if self._chance(0.75):
            return f"{user}@{domain}"
        return self._pick(user, f"{user}+tag@{domain}", f"{user}@{domain}".title(), f'"{user} b"@{domain}',
                          f"{user}@sub.{domain}")

    def _mailbox(self) -> str:
        return self._pick(*MAILBOXES).format(self._address())

    def _list(self) -> str:
        if not self._chance(0.3):
            return self._mailbox()
        form, first, second = self._pick(*LISTS), self._mailbox(), self._mailbox()
        # Unlike Postfix, Holdfast does not complete a word that may begin a display name: "app, Shop <a@far.test>".
        if "<" in second and not re.search("[<@]", first):
            first = re.sub(r"^\w+", r"<\g<0>>", first)
        return form.format(first, second)

    def _table(self, kind: str, lines: dict[str, str]) -> str:
        if kind == "inline":
            return "inline:{" + ", ".join(f"{{{key} = {value}}}" for key, value in lines.items()) + "}"
        name = f"table{len(self.tables)}"
        self.tables[name] = "".join(f"{key} {value}\n" for key, value in lines.items())
        return f"{kind}:$config_directory/{name}"

    def _entry(self, setting: str, is_expression: bool) -> tuple[str, str]:
        rank = self._random.randrange(len(DOMAINS) - 1)
        user, domain = self._pick(*USERS), DOMAINS[rank]
        if self._chance(0.2):
            key = self._pick("/.+/", "/.*/", r"/\.corp\.test$/") if is_expression else user
            rank = len(DOMAINS) - 2
        elif is_expression:
            exact = re.escape(domain)
            key = self._pick(f"/^{user}@{exact}$/", f"/^(.*)@{exact}$/", f"/.+@{exact}/", f"/^(.*@){domain}$/")
        else:
            key = self._pick(f"{user}@{domain}", f"@{domain}")
        new_domain = self._pick(*DOMAINS[rank + 1:])
        address = f"{self._pick(*USERS)}@{new_domain}"
        if "bcc" in setting:
            return key, address
        same_user = "${1}@" if "(.*)" in key else "${1}" if "(.*@)" in key else "@"
        two = [f"{address}, Ops <ops@far.test>"] if "virtual" in setting else []
        return key, self._pick(address, same_user + new_domain, f'"Alerts, all" <{address}>', f"{address} (x)", *two)

    def _map(self, setting: str) -> str:
        kind = self._pick("texthash", "inline", "regexp")
        entries = [self._entry(setting, kind == "regexp") for _ in range(self._random.randint(1, 4))]
        return self._table(kind, dict(entries))

    def _draw_maps(self) -> None:
        main = self.main
        for name, share in (("sender_canonical", 0.4), ("recipient_canonical", 0.25), ("canonical", 0.25),
                            ("smtp_generic", 0.35), ("virtual_alias", 0.25), ("sender_bcc", 0.1),
                            ("recipient_bcc", 0.1)):
            if self._chance(share):
                main[f"{name}_maps"] = " ".join(self._map(name) for _ in range(1 + self._chance(0.2)))
        choices: dict[str, tuple[Any, ...]] = {  # The share of draws with that setting, and its values.
            "masquerade_domains": (0.35, "corp.test", "!lab.corp.test corp.test", "lab.corp.test corp.test brand.test"),
            "masquerade_exceptions": (0.15, "root"),
            "masquerade_classes": (0.2, " ".join(self._random.sample(CLASSES, 2))),
            "canonical_classes": (0.2, " ".join(self._random.sample(CLASSES, 2))),
            "sender_canonical_classes": (0.2, *CLASSES[:2]),
            "recipient_canonical_classes": (0.2, *CLASSES[2:]),
            "propagate_unmatched_extensions": (0.3, "", "generic"),
            "always_bcc": (0.1, "app@corp.test"),
            "message_drop_headers": (0.1, "", "errors-to"),
            "remote_header_rewrite_domain": (0.1, "$myorigin", "domain.invalid"),
            "local_header_rewrite_clients": (0.7, "static:all", "permit_mynetworks", "permit_inet_interfaces "
                                             "check_address_map " + self._table("cidr", {"10.1.0.0/16": "x"}))}
        for name, (share, *values) in choices.items():
            if self._chance(share):
                main[name] = self._pick(*values)
        for name in ("header_checks", "smtp_header_checks"):
            if self._chance(0.15):
                author = self._pick(*MAILBOXES[:4]).format(f"app@{self._pick(*DOMAINS)}")
                lines = [(self._pick("/^From:.*/", "/^From:/"), f"REPLACE From: {author}"), ("/^Reply-To:/", "IGNORE")]
                main[name] = self._table("regexp", dict(lines[:1 + self._chance(0.3)]))

    def _draw_restrictions(self) -> None:
        for role in ("sender", "recipient"):
            if self._chance(0.2):
                keys = (*DOMAINS, f"anna@{self._pick(*DOMAINS)}", f"app@{self._pick(*DOMAINS)}")
                lines = {key: self._pick("OK", "OK", "DUNNO", "REJECT") for key in self._random.sample(keys, 4)}
                table = self._table("texthash", lines | {"corp.test": "OK"})
                self.main[f"smtpd_{role}_restrictions"] = f"check_{role}_access {table}" + self._pick("", ", reject")
        if self.main.get("smtpd_recipient_restrictions", "").endswith("reject"):
            self.main |= {"smtpd_client_restrictions": "permit_mynetworks, reject",
                          "smtpd_relay_restrictions": "permit"}
