"""Sends the common sample message of providers.py and a batch with Anymail. Arguments: the backend and a name."""

import json
import os
import sys

import django
from django.conf import settings


def main(backend, name):
    prefix = backend.upper()
    settings.configure(EMAIL_BACKEND=f"anymail.backends.{backend}.EmailBackend", ANYMAIL={
        f"{prefix}_API_KEY": os.environ["API_KEY"], f"{prefix}_API_URL": f"{os.environ['API_URL']}/v3",
        "SENDGRID_MERGE_FIELD_FORMAT": "%recipient.{}%"})
    django.setup()
    from anymail.message import AnymailMessage

    sender = '"Café, Shop" <news@shop.example>'
    message = AnymailMessage(
        "Grüße: 50% off", "Grüße {{x}}", sender, [f"Zoë Berg <{name}@people.test>"], cc=[f"{name}-cc@people.test"],
        bcc=[f"{name}-bcc@people.test"], reply_to=["help@shop.example"], headers={"X-Order": "17"}, tags=["sample"],
        track_opens=True)
    logo = message.attach_inline_image(b"logo", subtype="png")
    message.attach_alternative(f'<img src="cid:{logo}">', "text/html")
    message.attach("Übersicht.pdf", b"\0\xff\r\n", "application/pdf")
    message.send()

    people = {f"{name}-{first}@people.test": first for first in ("ann", "bo")}
    # Django folds a long name after it has encoded it.
    long = "Κωνσταντίνος Παπαδόπουλος"
    batch = AnymailMessage("For %recipient.first%", "%recipient.offer%", f"{long} <news@Shop.Example>",
                           [f"{long} <{address}>" for address in people], reply_to=[f"{long} <help@shop.example>"],
                           merge_data={address: {"first": first} for address, first in people.items()},
                           merge_global_data={"offer": "tea"},
                           merge_metadata={address: {"who": first} for address, first in people.items()})
    batch.send()
    print(json.dumps({address: one.message_id for address, one in batch.anymail_status.recipients.items()}))


if __name__ == "__main__":
    main(*sys.argv[1:])
