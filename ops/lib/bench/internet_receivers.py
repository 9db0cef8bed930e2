"""The receivers of `ops/dev bench internet`. Host names and replies follow the providers' or Postfix's.
The numbers are estimates, since few are published."""

import dataclasses
import random
from typing import Any

from internet_model import Domain, Limit, Receiver

TOO_MANY_CONNECTIONS = "421 4.7.0 {host} Error: too many connections from {ip}"
TOO_MANY_MESSAGES = "421 4.7.0 {host} Error: too many messages in this session, closing connection"


def _google_hosts(best: str) -> tuple[str, ...]:
    return (best, *(f"alt{number}.{best}" for number in range(1, 5)))


GOOGLE = Receiver(
    "google", 42,
    [Domain("gmail.com", _google_hosts("gmail-smtp-in.l.google.com"), 1000),
     *(Domain(f"workspace{number}.example", _google_hosts("aspmx.l.google.com")) for number in range(200))],
    0.03, (0.3, 0.8), addresses=2,
    connections=Limit(20, "greeting", "421 4.7.0 Try again later, closing connection. - gsmtp"),
    messages=Limit(100, "MAIL", "421 4.7.0 Try again later, closing connection. (MAIL) - gsmtp"),
    rate=Limit(10, "dot", "421-4.7.28 Gmail has detected an unusual rate of mail originating from your IP\n"
                          "421-4.7.28 address [{ip}]. To protect our users from spam, mail sent from\n"
                          "421-4.7.28 your IP address has been temporarily rate limited. For more information, go to\n"
                          "421 4.7.28 https://support.google.com/mail/?p=UnsolicitedRateLimitError - gsmtp"))

OUTLOOK = Receiver(
    "outlook", 14,
    [Domain(f"{name}.com", (f"{name}-com.olc.protection.outlook.com",), weight)
     for name, weight in (("hotmail", 3), ("outlook", 2), ("live", 1))],
    0.06, (0.5, 1.2), addresses=2,
    connections=Limit(10, "MAIL", "451 4.7.652 The mail server [{ip}] has exceeded the maximum number of connections. "
                                  "(S3115) [{host}]"),
    messages=Limit(50, "MAIL", TOO_MANY_MESSAGES),
    rate=Limit(5, "MAIL", "451 4.7.650 The mail server [{ip}] has been temporarily rate limited due to IP reputation. "
                          "For e-mail delivery information, see https://postmaster.live.com (S775) [{host}]"))

MICROSOFT_365 = Receiver(
    "microsoft365", 15,
    [Domain(f"tenant{number}.example", (f"tenant{number}-example.mail.protection.outlook.com",))
     for number in range(400)],
    0.08, (0.8, 2.0), addresses=2,
    connections=Limit(20, "greeting", "421 4.3.2 The maximum number of concurrent server connections has exceeded a "
                                      "per-source limit, closing transmission channel ({host})"),
    messages=Limit(100, "MAIL", TOO_MANY_MESSAGES),
    rate=Limit(5, "RCPT", "451 4.7.500 Server busy. Please try again later from [{ip}]. (S77714) [{host}]"))

_YAHOO_HOSTS = ("mta5.am0.yahoodns.net", "mta6.am0.yahoodns.net", "mta7.am0.yahoodns.net")
YAHOO = Receiver(
    "yahoo", 10,
    [Domain("yahoo.com", _YAHOO_HOSTS, 7), Domain("ymail.com", _YAHOO_HOSTS),
     Domain("aol.com", ("mx-aol.mail.gm0.yahoodns.net",), 2)],
    0.09, (0.5, 1.5), addresses=2,
    connections=Limit(10, "greeting", TOO_MANY_CONNECTIONS),
    messages=Limit(20, "MAIL", "421 Max message per connection reached, closing transmission channel"),
    rate=Limit(5, "MAIL", "421 4.7.0 [TSS04] Messages from {ip} temporarily deferred due to unexpected volume or user "
                          "complaints - 4.16.55.1; see https://postmaster.yahooinc.com/error-codes"))

APPLE = Receiver(
    "apple", 4,
    [Domain(name, ("mx01.mail.icloud.com", "mx02.mail.icloud.com"), weight)
     for name, weight in (("icloud.com", 5), ("me.com", 2), ("mac.com", 1))],
    0.15, (0.8, 2.0), connections=Limit(10, "greeting", TOO_MANY_CONNECTIONS))

GMX = Receiver(
    "gmx", 3, [Domain(name, ("mx00.emig.gmx.net", "mx01.emig.gmx.net")) for name in ("gmx.de", "gmx.net")],
    0.11, (0.3, 0.8), connections=Limit(4, "greeting", TOO_MANY_CONNECTIONS),
    messages=Limit(20, "MAIL", TOO_MANY_MESSAGES))

ORANGE = Receiver(
    "orange", 2, [Domain(name, ("smtp-in.orange.fr",)) for name in ("orange.fr", "wanadoo.fr")],
    0.12, (0.3, 0.8), messages=Limit(100, "MAIL", TOO_MANY_MESSAGES),
    connections=Limit(2, "greeting", "421 {host} Trop de connexions, veuillez verifier votre configuration. "
                                     "Too many connections, slow down. OFR004_104 [104]"))

# Domains with their own server: name, servers, percent of the list, and what is special.
_OWN_SERVERS: tuple[tuple[str, int, float, dict[str, Any]], ...] = (
    ("own", 280, 7.2, {}),
    ("greylisting", 30, 0.8, {"greylisting": 300}),
    ("silent-mx", 20, 0.5, {"silent_first_mx": True}),
    ("silent-ipv6", 20, 0.5, {"silent_ipv6": True}),
    ("slow-greeting", 20, 0.5, {"greeting_delay": 20}),
    ("slow-dns", 20, 0.5, {"dns_delay": 3}))


def _own_server(name: str, number: int, percent: float, special: dict[str, Any]) -> Receiver:
    domain = f"{name}-{number}.example"
    return Receiver(name, percent, [Domain(domain, (f"mail.{domain}",))], random.Random(domain).uniform(0.03, 0.15),
                    (0.3, 2.0), connections=Limit(50, "greeting", TOO_MANY_CONNECTIONS), large=False, **special)


ALL = (GOOGLE, OUTLOOK, MICROSOFT_365, YAHOO, APPLE, GMX, ORANGE,
       *(_own_server(name, number, percent / servers, special)
         for name, servers, percent, special in _OWN_SERVERS for number in range(servers)))
NAMES = tuple(dict.fromkeys(receiver.name for receiver in ALL))


def select(names: list[str], silent_ipv6: bool, rate_limits: bool) -> list[Receiver]:
    """Without names, all."""
    return [dataclasses.replace(one, rate=one.rate if rate_limits else None,
                                silent_ipv6=one.silent_ipv6 or (silent_ipv6 and one in (GOOGLE, MICROSOFT_365)))
            for one in ALL if one.name in (names or NAMES)]
