"""Sends mailings with `holdfast mailing` in a bulk_world.World, and reads their results."""

import collections
import pathlib

from bulk_world import SENDER
from cases import expect_equal

OUTCOMES = ("waiting", "delivered", "bounced", "expired", "suppressed", "cancelled")


def arguments(world, rows, subject, *flags, text="{{email}}"):
    """`rows`: a file, or its text."""
    if not isinstance(rows, pathlib.Path):
        (world.folder / "list.csv").write_text(rows)
        rows = world.folder / "list.csv"
    (world.folder / "body.txt").write_text(text)
    return ["mailing", "send", "--list", str(rows), "--from", SENDER, "--subject", subject,
            "--text", str(world.folder / "body.txt"), *flags]


def send(world, *more, **named):
    return world.node.cli_json(*arguments(world, *more, **named))


def addresses(prefix, count):
    return [f"{prefix}{number}@d{number % 3}.example" for number in range(count)]


def list_of(rows):
    return "\n".join(["email", *rows]) + "\n"


def status(node, mailing_id):
    mailing = node.cli_json("mailing", "status", mailing_id)["mailing"]
    counts = mailing["counts"]
    expect_equal(sum(counts[name] for name in OUTCOMES), counts["accepted"], f"the sum of {counts}")
    return mailing


def copies(world, prefix):
    return collections.Counter(address for record in world.sink.records() for address in record.recipients
                               if address.startswith(prefix))
