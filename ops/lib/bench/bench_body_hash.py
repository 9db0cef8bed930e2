"""The time of the DKIM body hash, with relaxed canonicalization, as a multiple of plain SHA-256.

Each figure is the fastest of 100 passes over the same bytes.
"""

import argparse
import base64
import random
import subprocess

import campaign_workload
import harness


def run(options: argparse.Namespace, machine: str) -> int:
    print(f"machine: {machine}")
    html = campaign_workload.content(options.bytes, 1)
    attachment = base64.encodebytes(random.Random(1).randbytes(options.bytes * 3 // 4)).replace(b"\n", b"\r\n")
    for title, body in (("HTML", html), ("HTML with tabs", html.replace(b"  ", b"\t")), ("attachment", attachment)):
        print(f"{title:16}", end="", flush=True)
        subprocess.run([harness.find_binary("tests/bench/body_hash")], input=body, check=True)
    return 0
