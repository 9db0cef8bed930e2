"""Follows docs/guides/mailings.md: its files and commands, as they are written."""

import email
import email.policy
import os
import re
import shlex
import subprocess
import sys

import cases
import guide
import harness
import installed_world
import netns
from bulk_world import SECONDS
from cases import expect, expect_equal

PAGE = harness.ROOT / "docs" / "guides" / "mailings.md"


def follow():
    with installed_world.World() as world:
        (world.folder / "people.csv").write_text(guide.block(PAGE, "Email,Name"))
        (world.folder / "news.html").write_text(guide.block(PAGE, "<p>Dear"))
        program = os.path.abspath(harness.find_binary("ops/cli/holdfast"))
        mailing_id, said = "", []
        for line in re.findall(r"^holdfast (.*)$", "".join(guide.blocks(PAGE)), re.M):
            words = [mailing_id if word == "ID" else word for word in shlex.split(line)]
            run = subprocess.run([program, "--socket", str(world.node.socket), *words], cwd=world.folder,
                                 capture_output=True, text=True, timeout=SECONDS, check=False)
            expect_equal(run.returncode, 0, f"{line}: {run.stdout}{run.stderr}")
            said.append(run.stdout)
            if created := re.match(r"mailing (\w+):", run.stdout):
                mailing_id = created.group(1)
        for words in ("dry run: 2 recipients", "finished: 2 delivered", "people.example", "sending begins at",
                      "paused", "cancelled"):
            expect(words in "".join(said), f"{words!r} is missing: {said}")
        for address, name, number in (("me@shop.example", "Anna Müller", "00123"),
                                      ("anna@people.example", "Anna Müller", "00123"),
                                      ("bo@people.example", "Berg, Bo", "00124")):
            record, = world.arrived(address)
            message = email.message_from_bytes(record.content, policy=email.policy.default)
            expect(message["Subject"] == f"Hello {name}" and f"is {number}." in message.get_content(), message)
        curl = guide.block(PAGE, "curl").replace("https://mail.shop.example", world.url())
        subprocess.run(["bash", "-c", curl], env={**os.environ, "KEY": world.key, **world.curl_environment},
                       capture_output=True, timeout=SECONDS, check=True)
        expect(b"Your code is X7." in world.wait_for("cem@people.example")[0].content, "the voucher")


if __name__ == "__main__":
    netns.require()
    sys.exit(cases.main(__doc__, [("the first mailing", follow)]))
