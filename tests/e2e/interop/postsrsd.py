"""Forwarding against real software: addresses are exchanged with PostSRSd, and rspamd judges the mail at the target.

  ops/dev run tests/e2e/interop/postsrsd.py [--only NAME]
"""

import contextlib
import http.client
import json
import pathlib
import random
import socket
import subprocess
import sys
import tempfile
import urllib.parse

import dkim

import cases
import forwarding_world
import harness
import refusal_world
import rspamd_milter
import unpacked
from cases import expect, expect_equal, wait_until
from forwarding_world import AUTHOR, CHAIR, SECONDS, SRS_DOMAIN, TXT, Answer, World, message

SECRET = "shared with PostSRSd"


@contextlib.contextmanager
def postsrsd(folder, *options):
    """Yields its forward and reverse lookups, which return None if it finds nothing."""
    (folder / "srs.secret").write_text(SECRET + "\n")
    ports = harness.free_port(), harness.free_port()

    def look_up(port, address):
        with socket.create_connection(("127.0.0.1", port), SECONDS) as connection:
            connection.sendall(f"get {urllib.parse.quote(address, safe='@=+/')}\n".encode())
            code, _, text = connection.makefile().readline().strip().partition(" ")
        return urllib.parse.unquote(text) if code == "200" else None

    def listens():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", ports[1])) == 0
    program = unpacked.find("holdfast-unpacked/postsrsd/usr/sbin/postsrsd")
    with subprocess.Popen([program, "-4", f"-s{folder}/srs.secret", f"-d{SRS_DOMAIN}", f"-f{ports[0]}", f"-r{ports[1]}",
                           *options], stderr=subprocess.DEVNULL) as process:
        try:
            wait_until(listens, SECONDS, "PostSRSd listens")
            yield [lambda address, port=port: look_up(port, address) for port in ports]
        finally:
            process.terminate()


def senders(seed):
    draw = random.Random(seed)
    drawn = ["".join(draw.choices("abcXYZ019=+-_", k=draw.randint(1, 70))) + "@author.example" for _ in range(15)]
    return [AUTHOR, "SRS0=abcd=AB=first.example=joe@post.example", "SRS0+abcd=AB=first.example=joe@post.example",
            "SRS1=wxyz=post.example==abcd=AB=first.example=joe@corp.example", *drawn]


def postsrsd_reads_our_addresses(world):
    with postsrsd(world.folder) as (forward, reverse), postsrsd(world.folder, "-n8") as (forward_long, _):
        for number, sender in enumerate(senders(1)):
            before = forward_long(sender)
            ours = world.srs_address(f"ours {number}", sender=sender)
            # PostSRSd writes and reads base64url only from 2.2.6 on.
            ours = ours[:5] + ours[5:13].translate(str.maketrans("-_", "+/")) + ours[13:]
            # The day may end in between.
            expect(ours in (before, forward_long(sender)), f"{ours}, but PostSRSd makes {before}")
            expect_equal(reverse(ours), reverse(forward(sender)), f"what {ours} stands for")


def we_read_its_addresses(world):
    with postsrsd(world.folder) as (forward, reverse):
        expect_equal(world.offer([forward(AUTHOR)], sender="")[:3], "550", "a short hash, before the import")
        world.change_policy(lambda text: text.replace('secret: "srs"', 'secret: "srs" imported_secrets: "srs"'))
        for number, sender in enumerate(senders(2)):
            address = forward(sender)
            world.send([address], message(f"its {number}"), sender="")
            expect_equal(world.arrived(f"its {number}")[0][1], reverse(address), f"the bounce to {address}")


def rspamd_sees_spf_and_dkim_pass(world):
    folder = world.folder / "rspamd"
    (folder / "local.d").mkdir(parents=True)
    world.zone["one._domainkey.author.example"] = Answer(((TXT, rspamd_milter.make_key(folder / "author.key")),))
    world.zone["_dmarc.author.example"] = Answer(((TXT, "v=DMARC1; p=reject"),))
    content = message("signed")
    world.send([CHAIR], dkim.sign(content, b"one", b"author.example", (folder / "author.key").read_bytes()) + content)
    sender, _, signed = world.arrived("signed")[0]
    with rspamd_milter.rspamd(folder, world.dns.port, "normal", folder) as port:
        for envelope, text, want in ((sender, signed, {"R_SPF_ALLOW", "R_DKIM_ALLOW", "DMARC_POLICY_ALLOW"}),
                                     (AUTHOR, signed, {"R_SPF_FAIL"}),
                                     (sender, content, {"R_SPF_ALLOW", "DMARC_POLICY_REJECT"})):
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=SECONDS)) as connection:
                connection.request("POST", "/checkv2", text, {"IP": refusal_world.SOURCES[0], "From": envelope})
                symbols = set(json.load(connection.getresponse())["symbols"])
            expect(want <= symbols, f"mail from {envelope} has the symbols {symbols}")


def main():
    counter = cases.from_arguments(__doc__)
    forwarding_world.prepare_network()
    with tempfile.TemporaryDirectory(prefix="holdfast-") as folder, contextlib.ExitStack() as stack:
        world = World(stack, pathlib.Path(folder), nodes=1)
        world.follow_guide(SECRET)
        for case in (postsrsd_reads_our_addresses, we_read_its_addresses, rspamd_sees_spf_and_dkim_pass):
            counter.run(case.__name__.replace("_", " "), case, world)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
