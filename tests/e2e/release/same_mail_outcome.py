"""What same_mail.py sees of a draw, and the masks for what differs between any two runs."""

import dataclasses
import datetime
import email.utils
import re
import time

import dkim

import same_mail_draws as draws

BEGAN = time.time()
QUEUE_ID = re.compile(r"(?<![0-9A-Za-z])[0Z][0-9A-HJKMNP-TV-Z]{15}(?![0-9A-Za-z])")  # Also of mailings and campaigns.
# A time is masked only if it lies within this run.
TIMES = ((re.compile(r"\w{3}, \d\d \w{3} \d{4} \d\d:\d\d:\d\d(?= (\+0000|GMT|UTC))"),
          lambda text: email.utils.parsedate_to_datetime(f"{text} +0000").timestamp()),
         (re.compile(r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?(?=Z| UTC)"),
          lambda text: datetime.datetime.fromisoformat(f"{text[:19]}+00:00").timestamp()),
         (re.compile(r"(?<=[<=])\d{10}(?=[.;])"), int))
# In the Message-IDs that sendmail makes.
SENDMAIL_KEY = re.compile(rf"(?:(?<=<TIME\.)|(?<=<0-))[0-9a-f]{{16}}(?=[-\w]*@{re.escape(draws.RELAY)}>)")
SIGNATURE = re.compile(rf"\A(DKIM-Signature: [^\n]* d={draws.SIGNED};.*?) bh=\S+;\s+b=\S+(\r\n \S+)*", re.DOTALL)


@dataclasses.dataclass(frozen=True, order=True)
class Delivery:
    """A message at a next hop, or without content a recipient that it has refused."""

    hop: str
    rcpts: tuple[str, ...]
    mail: str
    content: str


@dataclasses.dataclass(frozen=True)
class Outcome:
    """The answers to the client, and the deliveries, including DSNs."""

    replies: tuple[str, ...]
    deliveries: tuple[Delivery, ...]

    def lines(self):
        texts = [*self.replies, *(f"== {one.hop}\n" + "\n".join((one.mail, *one.rcpts, one.content))
                                  for one in self.deliveries)]
        return [line for text in texts for line in text.split("\n")]


def with_verdict(content, dkim_record):
    """Each relay has its own key, so its signature gives way to dkimpy's verdict on it."""
    if not SIGNATURE.match(content):
        return content
    try:
        verifies = dkim.verify(draws.encoded(content), dnsfunc=lambda *_, **__: dkim_record.encode())
    except (dkim.DKIMException, IndexError):
        verifies = "unreadable"
    return SIGNATURE.sub(rf"\1 [verifies: {verifies}]", content)


def masked(replies, deliveries, dkim_record):
    """An id that the client was told stays distinct from all others. SIZE becomes relative to the content."""
    told = set(QUEUE_ID.findall("\n".join(replies)))

    def mask(text):
        text = QUEUE_ID.sub(lambda found: "TOLD-ID" if found[0] in told else "OTHER-ID", text)
        for pattern, seconds in TIMES:
            text = pattern.sub(lambda found, seconds=seconds: (
                "TIME" if BEGAN - 1 <= seconds(found[0]) <= time.time() else found[0]), text)
        return SENDMAIL_KEY.sub("KEY", text)

    def mask_delivery(one):
        size = len(draws.encoded(one.content))
        mail = re.sub(r" SIZE=(\d+)", lambda found: f" SIZE=CONTENT{int(found[1]) - size:+}" if size else " SIZE=ANY",
                      one.mail)
        return Delivery(one.hop, one.rcpts, mail, mask(with_verdict(one.content, dkim_record)))

    return Outcome(tuple(map(mask, replies)), tuple(sorted(map(mask_delivery, deliveries))))
