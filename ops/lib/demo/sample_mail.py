"""The mail of the sample cluster: an outdoor shop's receipts, invoices and newsletter, and mail for its partners."""

import email.message
import email.utils
import random

SHOP = "fernway.example"
# With their shares of the mail.
DESTINATIONS = {"bigmail.example": 38, "postbox.example": 21, "inbox.example": 13, "telco.example": 8,
                "university.example": 5, "citycouncil.example": 4, "freemail.example": 4, "hospital.example": 3,
                "studio.example": 2, "logistics.example": 2}
USERS = {"shop": 62, "billing": 23, "support": 15}
FIRST_NAMES = "anna ben carla david elif farid grace hiro ines jonas kofi lena marco nadia omar priya".split()
LAST_NAMES = "adams berger costa dubois evans fischer garcia haddad ito jensen kowalski lopez novak okafor".split()
SUBJECTS = {
    "shop": ("Your order {} is confirmed", "Order {} is on its way", "Reset your password",
             "Bestellbestätigung für Auftrag {}"),
    "billing": ("Invoice {}", "Payment received for invoice {}", "Your refund for order {}"),
    "support": ("Re: Exchange for a larger size [#{}]", "Re: Where is my parcel? [#{}]"),
    "": ("Contract draft for review", "Meeting on Thursday", "Question about offer {}", "Delivery note {}"),
}
PAGE = """<html><body style="margin:0;padding:24px;background:#f3f1ec;font-family:sans-serif;color:#222">
<div style="max-width:480px;margin:auto;background:#fff">
<div style="padding:16px 24px;background:#24513b;color:#fff;font-size:20px">Fernway Outdoor</div>
<div style="padding:8px 24px 24px"><h2>{subject}</h2><p>Hello {name},</p><p>{text}</p>
<p><a href="https://fernway.example/account" style="color:#24513b">Open your account</a></p>
<img src="https://fernway.example/pixel.gif" width="1" height="1" alt=""></div></div></body></html>
"""
NEWSLETTER = PAGE.format(subject="New this month", name="{{name}}", text="Tents and boots are 20% off until Sunday.")


def weighted(chance: random.Random, shares: dict[str, int]) -> str:
    return chance.choices(list(shares), list(shares.values()))[0]


def customer(chance: random.Random, domain: str = "") -> str:
    """Without `domain`, a few have left or are greylisted: see sample_servers.py."""
    prefix = "" if domain else weighted(chance, {"": 94, "new.": 4, "former.": 2})
    domain = domain or weighted(chance, DESTINATIONS)
    return f"{prefix}{chance.choice(FIRST_NAMES)}.{chance.choice(LAST_NAMES)}@{domain}"


def compose(chance: random.Random, user: str, recipient: str, subject: str = "",
            sender: str = "") -> email.message.EmailMessage:
    """Mail of `user`, or from outside if that is empty."""
    number = chance.randrange(48_000, 52_000)
    sender = sender or (f"{user}@{SHOP}" if user else customer(chance, "postbox.example"))
    subject = subject or chance.choice(SUBJECTS[user]).format(number)
    name = recipient.partition("@")[0].split(".")[-2:][0].title()
    text = "Thank you for shopping with us. The details are in your account." if user else "Please reply by Friday."
    message = email.message.EmailMessage()
    message["From"] = f"Fernway Outdoor <{sender}>" if user else sender
    message["To"] = recipient
    message["Subject"] = subject
    message["Date"] = email.utils.formatdate()
    message["Message-ID"] = email.utils.make_msgid(domain=sender.partition("@")[2])
    message.set_content(f"Hello {name},\n\n{text}\n")
    if user:
        message.add_alternative(PAGE.format(subject=subject, name=name, text=text), subtype="html")
    if user == "billing":
        message.add_attachment("item,price\nTrail tent,249.00\n", subtype="csv", filename=f"invoice-{number}.csv")
    return message


def complaint(original: bytes) -> bytes:
    """A feedback report (RFC 5965)."""
    return (b"From: feedback@bigmail.example\r\nSubject: Abuse report\r\nMIME-Version: 1.0\r\n"
            b"Content-Type: multipart/report; report-type=feedback-report; boundary=report\r\n\r\n"
            b"--report\r\n\r\nA user has marked this message as spam.\r\n"
            b"--report\r\nContent-Type: message/feedback-report\r\n\r\n"
            b"Feedback-Type: abuse\r\nUser-Agent: bigmail/1\r\nVersion: 1\r\n\r\n"
            b"--report\r\nContent-Type: message/rfc822\r\n\r\n" + original + b"\r\n--report--\r\n")
