"""The mail of `ops/dev bench campaign`: newsletters, recipient domains, and their DNS records. Pure and seeded."""

import ipaddress
import itertools
import quopri
import random
import string

from dns_responder import A, MX, Answer

RECEIVERS = ipaddress.IPv4Network("198.18.0.0/15")  # Reserved for benchmarks (RFC 2544).
PROVIDERS = {"first.test": 40.0, "second.test": 15.0, "third.test": 8.0}  # Percent of the mail.
HOSTED_PERCENT = 17.0  # For domains whose MX is one of the first two providers.
OWN_HOST_PERCENT = 20.0
WARM_UP_DOMAIN = "warm-up.test"  # Has its own host, so that no cache knows the others beforehand.
VARIABLES = ("name", "city", "code", "points", "customer")

ARTICLE = """<tr>
  <td class="article" align="left" valign="top" style="padding: 16px 24px; font-family: Helvetica, Arial, sans-serif;">
    <h2 style="margin: 0 0 8px; font-size: 20px; line-height: 26px; color: #222222;">{title}</h2>
    <p style="margin: 0 0 12px; font-size: 15px; line-height: 22px; color: #444444;">{text}.</p>
    <a href="https://shop.example/c/{link}" style="color: #1a73e8; text-decoration: none;">{action}</a>
  </td>
</tr>
"""
MIME_FIELDS = (b"MIME-Version: 1.0\nContent-Type: text/html; charset=utf-8\n"
               b"Content-Transfer-Encoding: quoted-printable\n\n")


def html(size: int, seed: int) -> str:
    """Exactly `size` characters. The markup repeats, and the words and links do not."""
    chance = random.Random(seed)

    def words(count: int) -> str:
        return " ".join("".join(chance.choices(string.ascii_lowercase, k=chance.randint(2, 9))) for _ in range(count))

    text = "<html><body><table>\n"
    while len(text) < size:
        text += ARTICLE.format(title=words(3), text=words(24), link=chance.randbytes(10).hex(), action=words(2))
    return text[:size - 1] + "\n"


def content(size: int, seed: int) -> bytes:
    """MIME fields and a body of about `size` bytes, for `holdfast-bench load --content`."""
    text = (MIME_FIELDS + quopri.encodestring(html(size, seed).encode())).replace(b"\n", b"\r\n")
    return text[:text.rindex(b"\n", 0, max(size, 256)) + 1]


def template(size: int) -> str:
    """A mailing's HTML, with VARIABLES spread over it."""
    return "".join(f"<p>{{{{{name}}}}}</p>\n" + html(size // len(VARIABLES), seed)
                   for seed, name in enumerate(VARIABLES))


class Domains:
    """Three providers, and `count` further domains of which three in ten are hosted by a provider."""

    def __init__(self, count: int) -> None:
        hosted = [f"hosted{number}.test" for number in range(count * 3 // 10)]
        own = [f"own{number}.test" for number in range(count - len(hosted))]
        self._hosts = {name: f"mx.{name}" for name in (*PROVIDERS, WARM_UP_DOMAIN, *own)}
        self._hosts.update(zip(hosted, itertools.cycle(f"mx.{name}" for name in list(PROVIDERS)[:2])))
        self._weights = dict(PROVIDERS)
        for names, percent in ((hosted, HOSTED_PERCENT), (own, OWN_HOST_PERCENT)):
            total = sum(1 / (rank + 10) for rank in range(len(names)))
            self._weights.update((name, percent / (rank + 10) / total) for rank, name in enumerate(names))

    def draw(self, messages: int) -> list[str]:
        """The domain of each message."""
        return random.Random(1).choices(list(self._weights), list(self._weights.values()), k=messages)

    def zone(self) -> dict[str, Answer]:
        zone = {name: Answer(records=((MX, f"10 {host}"),)) for name, host in self._hosts.items()}
        for host, address in zip(dict.fromkeys(self._hosts.values()), RECEIVERS.hosts()):
            zone[host] = Answer(records=((A, str(address)),))
        return zone
