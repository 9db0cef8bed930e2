"""Follows the pages of docs/guides/providers: each provider's lines and commands as they stand there, against a server
of the same name that behaves like that provider.

It wants the login, refuses what the page says that it refuses, and answers "later" to recipients called so, in that
provider's words. See follow.py for where all of it runs.

  ops/dev run tests/e2e/guides/providers.py
"""

import asyncio
import base64
import dataclasses
import json
import logging
import re
import subprocess
import sys
import typing
import urllib.parse
import warnings

from aiosmtpd import smtp

import cases
import guide as guide_module
import guide_site
import guide_world
import harness
import netns
import tools

# aiosmtpd's own, of each login and of TLS that it does not see.
logging.getLogger("mail.log").setLevel(logging.ERROR)
warnings.filterwarnings("ignore", "Requiring AUTH")

COMMON_PAGE = harness.ROOT / "docs/guides/providers.md"
PAGES = harness.ROOT / "docs/guides/providers"
SCREEN_LINES = 46
TYPED_SECRET = re.compile(r"^holdfast secret set \S+$", re.M)
PASSWORD = "Zx9/+w0rd=="
CLIENT, SENDER = "192.0.2.50", "news@shop.example"
TOKEN = "eyJ0b2tlbg"
IMPLICIT_TLS_PORT, HTTPS_PORT = 465, 443
TOKEN_HOSTS = "login.microsoftonline.com oauth2.googleapis.com"

SETUP = ("holdfast setup --role smarthost --hostname relay.shop.example --postmaster admin@shop.example "
         "--trust 192.0.2.0/24 --yes")


@dataclasses.dataclass(frozen=True)
class Provider:
    host: str
    user: str  # Empty: it knows us by our address.
    later: str  # What it says when its quota of the day is used up, or the like.
    refuses_null: str = ""  # Its answer to MAIL FROM:<>.
    takes_notices: bool = True  # By the lines of the page.
    # What it wants to hear at which URL before it gives out a token; empty: it takes a password.
    token_url: str = ""
    asks_for: tuple[str, ...] = ()


# By page; one for each block of routes that it has.
PROVIDERS = {
    "amazon-ses": [Provider("email-smtp.eu-west-1.amazonaws.com", "AKIAEXAMPLE",
                            "454 Throttling failure: Daily message quota exceeded.", "501 Invalid MAIL FROM address")],
    "sendgrid": [Provider("smtp.sendgrid.net", "apikey",
                          "550 The from address does not match a verified Sender Identity.")],
    "mailgun": [Provider("smtp.eu.mailgun.org", "postmaster@shop.example",
                         "421 Domain shop.example is not allowed to send: recipient limit exceeded, try again after "
                         "Sun, 05 Oct 2025 19:22:44 UTC", takes_notices=False)],
    "microsoft-365": [Provider("shop-example.mail.protection.outlook.com", "",
                               "550 5.7.64 TenantAttribution; Relay Access Denied", "550 5.7.64 ATTR36")],
    "microsoft-365-mailbox": [Provider(
        "smtp.office365.com", "relay@shop.example",
        "554 5.2.0 STOREDRV.Submission.Exception:SubmissionQuotaExceededException", "550 5.7.60 SMTP; no permission",
        token_url="login.microsoftonline.com/shop.example/oauth2/v2.0/token",
        asks_for=("grant_type=client_credentials", f"client_secret={urllib.parse.quote(PASSWORD, safe='')}",
                  "scope=https%3A%2F%2Foutlook.office365.com%2F.default"))],
    "google-workspace": [
        Provider("smtp-relay.gmail.com", "relay@shop.example",
                 "550 5.4.5 Daily SMTP relay sending limit exceeded for this user."),
        Provider("smtp-relay.gmail.com", "relay@shop.example", "550 5.4.5 Daily SMTP relay sending limit exceeded.",
                 token_url="oauth2.googleapis.com/token",
                 asks_for=("grant_type=urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer", "assertion=eyJ"))],
}


class TokenServer(asyncio.Protocol):
    """Answers one question over HTTP."""

    def __init__(self, provider: Provider):
        self._provider = provider
        self._heard = b""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = typing.cast(asyncio.Transport, transport)

    def data_received(self, data: bytes) -> None:
        self._heard += data
        head, _, body = self._heard.decode().partition("\r\n\r\n")
        length = re.search(r"^Content-Length: (\d+)", head, re.M | re.I)
        if not length or len(body) < int(length.group(1)):
            return
        host, _, path = self._provider.token_url.partition("/")
        right = (head.startswith(f"POST /{path} ") and f"Host: {host}\r\n" in head and
                 all(part in body for part in self._provider.asks_for))
        answer = json.dumps({"access_token": TOKEN, "expires_in": 3599} if right else {"error": "invalid_client"})
        self._transport.write(f"HTTP/1.1 {'200 OK' if right else '401 Unauthorized'}\r\nConnection: close\r\n"
                              f"Content-Length: {len(answer)}\r\n\r\n{answer}".encode())
        self._transport.close()


class Handler(guide_world.Handler):
    """As the provider answers, where that differs from everybody else."""

    def __init__(self, world: "ProviderWorld", address: str):
        super().__init__(world, address)
        self._provider = world.provider

    async def handle_MAIL(self, _server, _session, envelope, address, _options) -> str:
        if not address and self._provider.refuses_null:
            return self._provider.refuses_null
        envelope.mail_from = address
        return "250 2.1.0 ok"

    async def auth_XOAUTH2(self, server, arguments) -> smtp.AuthResult:
        return self._world.check_token(base64.b64decode(arguments[1]).decode())

    async def handle_RCPT(self, _server, _session, envelope, address, _options) -> str:
        if address.startswith("later"):
            return self._provider.later
        if address.startswith("nobody"):
            return "550 5.1.1 no such user"
        envelope.rcpt_tos.append(address)
        return "250 2.1.5 ok"


class ProviderWorld(guide_world.World):
    ports = (*guide_world.World.ports, IMPLICIT_TLS_PORT, HTTPS_PORT)

    def __init__(self, provider: Provider, *arguments):
        self.provider = provider
        self.logins: list[bool] = []
        super().__init__(*arguments)

    def check_login(self, _server, _session, _envelope, _mechanism, given) -> smtp.AuthResult:
        accepted = (given.login.decode(), given.password.decode()) == (self.provider.user, PASSWORD)
        self.logins.append(accepted)
        return smtp.AuthResult(success=accepted, handled=False)

    def check_token(self, said: str) -> smtp.AuthResult:
        accepted = said == f"user={self.provider.user}\x01auth=Bearer {TOKEN}\x01\x01"
        self.logins.append(accepted)
        return smtp.AuthResult(success=accepted, handled=False)

    def server(self, address: str, port: int) -> asyncio.Protocol:
        if port == HTTPS_PORT:
            return TokenServer(self.provider)
        if address != self.known(self.provider.host):
            return super().server(address, port)
        implicit = port == IMPLICIT_TLS_PORT
        return smtp.SMTP(Handler(self, address), hostname=self.provider.host, loop=self._loop,
                         tls_context=None if implicit else self._tls, auth_required=bool(self.provider.user),
                         auth_require_tls=not implicit, authenticator=self.check_login,
                         auth_exclude_mechanism=["PLAIN", "LOGIN"] if self.provider.token_url else ["XOAUTH2"])

    def tls_of(self, port: int):
        return self._tls if port in (IMPLICIT_TLS_PORT, HTTPS_PORT) else None


def send(recipient: str, subject: str) -> None:
    subprocess.run(["ip", "addr", "add", f"{CLIENT}/32", "dev", "lo"], check=False, capture_output=True)
    tools.must("swaks", "--local-interface", CLIENT, "--server", "192.0.2.10", "--from", SENDER, "--to", recipient,
               "--header", f"Subject: {subject}")


def service_account() -> str:
    """Such a key file as Google's console makes."""
    key = tools.must("openssl", "genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048")
    return json.dumps({"type": "service_account", "private_key_id": "1", "private_key": key,
                       "client_email": "relay@project.example"}, indent=2)


def set_up(place: guide_site.Place, lines: str, commands: str) -> str:
    """What the page wants done; returns what the commands said."""
    machine = place.machines[0]
    (machine.folder / "relay-key.json").write_text(service_account())
    (machine.folder / "policy.textproto").write_text(machine.must("holdfast policy show") + lines)
    run = machine.run(TYPED_SECRET.sub(rf"\g<0> <<< '{PASSWORD}'", commands))
    cases.expect(run.returncode == 0, f"{commands}: {run.stdout}{run.stderr}")
    return run.stdout


def try_provider(provider: Provider, lines: str, commands: str) -> None:
    with guide_site.Place({"relay.shop.example": "192.0.2.10"}, names=(provider.host, *TOKEN_HOSTS.split()),
                          make_world=lambda *arguments: ProviderWorld(provider, *arguments)) as place:
        machine = place.setup(SETUP)
        said = set_up(place, lines, commands)
        cases.expect(provider.host in said and "FAILED" not in said, said)
        there = place.world.address_of(provider.host)
        send("anna@example.net", "by the provider")
        cases.wait_until(lambda: guide_site.came(place, "by the provider") == [there], guide_site.MAIL_SECONDS,
                         lambda: f"mail at {provider.host}:\n{place.said()[-1500:]}")
        cases.expect(all(place.world.logins), "a login was refused")
        send("nobody@example.net", "a bounce")
        by_provider = provider.takes_notices and not provider.refuses_null
        way = there if by_provider else place.world.address_of("mx.shop.example")
        cases.wait_until(lambda: [one for one in place.world.arrivals()
                                  if one.recipient == SENDER and one.address == way], guide_site.MAIL_SECONDS,
                         lambda: f"a notice by its way:\n{place.said()[-1500:]}")
        notices = len(place.world.arrivals())
        send("later@example.net", "later")
        cases.wait_until(lambda: "event=deferred" in place.said(), guide_site.MAIL_SECONDS,
                         lambda: f"a deferral:\n{place.said()[-1500:]}")
        listed = json.loads(machine.run("holdfast queue list --output json").stdout)
        cases.expect_equal(len(listed["messages"]), 1, "messages that wait")
        cases.expect_equal(len(place.world.arrivals()), notices, "arrivals: what means later was returned")


def ways_of(name: str) -> list[tuple[str, str]]:
    """Each block of routes on that page, and the commands below it."""
    blocks = guide_module.blocks(PAGES / f"{name}.md")
    return [(lines, commands) for lines, commands in zip(blocks, blocks[1:]) if lines.startswith("routes")]


def each_page_is_short_linked_and_followed() -> None:
    cases.expect_equal(sorted(page.stem for page in PAGES.glob("*.md")), sorted(PROVIDERS), "pages")
    for name, providers in PROVIDERS.items():
        length = len((PAGES / f"{name}.md").read_text().splitlines())
        cases.expect(length <= SCREEN_LINES, f"{name}.md has {length} lines, a screen {SCREEN_LINES}")
        cases.expect(f"](providers/{name}.md)" in COMMON_PAGE.read_text(), f"no link to {name}.md")
        cases.expect_equal(len(ways_of(name)), len(providers), f"blocks of routes in {name}.md")


def main() -> int:
    counter = cases.from_arguments(__doc__)
    netns.require()
    guide_site.make_room()
    counter.run("each page is short, linked and followed", each_page_is_short_linked_and_followed)
    for name, providers in PROVIDERS.items():
        for provider, (lines, commands) in zip(providers, ways_of(name)):
            counter.run(f"provider: {name}{' by token' if provider.token_url else ''}", try_provider, provider, lines,
                        commands)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
