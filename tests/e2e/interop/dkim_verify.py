"""Signatures made by smtp/dkim/dkim_content.h over messages of every shape, verified by programs that aren't ours.

  ops/dev run tests/e2e/interop/dkim_verify.py
"""

import pathlib
import random
import subprocess
import sys
import tempfile

import cases
import dkim_oracles
from cases import expect, expect_equal
from harness import find_binary

SEED = 6376
WORDS = ["", " ", "  ", "\t", "word", ".", "..", "Gr\u00fc\u00dfe", "=3D", "a" * 300, ": x", "From"]
# One or none of each line. opendkim-testmsg wants a Date, and no field twice that the standard has once.
FIELDS = [
    ("To: a@b.example", "TO:a@b.example"), ("Cc:", "Cc: x <x@b.example>,\r\n\ty@c.example"), ("MIME-Version: 1.0",),
    ("Subject:  two   blanks \t ", "SUBJECT:x", "Subject: folded\r\n here\r\n \t and there", "Subject:"),
    ("X-Other: 1",), ("Received: by us",), ("Content-Type: text/plain; charset=utf-8",), ("Message-ID: <1@b.example>",),
    ("List-Unsubscribe: <https://b.example/u>",), ("Reply-To: r@b.example",), ("References: <1@a>\r\n\t<2@a>",)]
NEEDED = ["From: a@shop.example", "Date: Tue, 22 Dec 2026 18:00:00 +0000"]


def message(rng: random.Random) -> bytes:
    fields = NEEDED + [rng.choice(forms) for forms in rng.sample(FIELDS, rng.randint(0, len(FIELDS)))]
    rng.shuffle(fields)
    lines = [" ".join(rng.choices(WORDS, k=rng.randint(0, 5))) for _ in range(rng.choice([0, 1, 2, 5, 40]))]
    lines += [""] * rng.choice([0, 0, 1, 5])
    return "".join(line + "\r\n" for line in [*fields, "", *lines]).encode()


def sign(messages: list[bytes]) -> tuple[dict[str, str], dict[str, bytes]]:
    """(records, signed messages)."""
    with tempfile.TemporaryDirectory(prefix="holdfast-dkim-") as place:
        directory = pathlib.Path(place)
        key = directory / "key"
        subprocess.run(["openssl", "genrsa", "-out", str(key), "2048"], capture_output=True, check=True)
        public = subprocess.run(["openssl", "rsa", "-in", str(key), "-pubout"],
                                capture_output=True, text=True, check=True)
        paths = []
        for number, content in enumerate(messages):
            paths.append(directory / f"{number:03}")
            paths[-1].write_bytes(content)
        run = subprocess.run([find_binary("tests/e2e/interop/dkim_sign"), str(key), "shop.example", "s",
                              *map(str, paths)], capture_output=True, text=True, check=False)
        expect_equal(run.returncode, 0, run.stderr)
        record = "v=DKIM1; k=rsa; p=" + "".join(public.stdout.splitlines()[1:-1])
        return {"s._domainkey.shop.example": record}, {path.name: path.read_bytes() for path in paths}


def all_verify() -> str:
    rng = random.Random(SEED)
    return dkim_oracles.verify(*sign([message(rng) for _ in range(150)]))


def changes_are_seen() -> None:
    records, messages = sign([f"{NEEDED[0]}\r\n{NEEDED[1]}\r\nSubject: x\r\n\r\nbody\r\n".encode()])
    [content] = messages.values()
    changed = {"body": content.replace(b"body", b"b0dy"),
               "another From": b"From: b@evil.example\r\n" + content,
               "a Reply-To": b"Reply-To: b@evil.example\r\n" + content,
               "subject": content.replace(b"x\r\n\r\n", b"y\r\n\r\n")}
    refused = {(name, program) for name, program, _ in dkim_oracles.complaints_about(records, changed)}
    expect(len(refused) == len(dkim_oracles.PROGRAMS) * len(changed), f"refused only: {sorted(refused)}")


def main() -> int:
    counter = cases.from_arguments(__doc__)
    counter.run("messages of every shape", all_verify)
    counter.run("what is changed or added does not verify", changes_are_seen)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
