"""What a large suppression table costs: the time to import and export it, and the nodes' memory and disk space.

The target is ten million addresses within ten minutes. The second import finds every row, and so only reads.
"""

import argparse
import subprocess
import sys
import time

import cases
import harness
from bench_queue import resident_mib
from relays import Holdfast

IMPORT_SECONDS = 3600


def footprint(relay: Holdfast) -> str:
    memory = ", ".join(f"{resident_mib(pid):.0f}" for pid in relay.pids())
    usage = subprocess.run(["du", "-sm", str(relay.nodes[0].data)], capture_output=True, text=True, check=False)
    return f"{memory} MiB resident; {usage.stdout.split()[0]} MiB on the first node's disk"


def run(options: argparse.Namespace, machine: str) -> int:
    print(f"machine: {machine}", flush=True)
    with Holdfast(options.nodes, harness.NodeOptions()) as relay:
        path = relay.nodes[0].directory / "addresses.csv"
        with open(path, "w", encoding="ascii") as file:
            file.write("email\n")
            file.writelines(f"person.{number}@d{number % 5000}.example\n" for number in range(options.addresses))
        print(f"before the import: {footprint(relay)}", flush=True)
        for title, result in (("new addresses", "added"), ("the same file again", "already suppressed")):
            begin = time.monotonic()
            said = relay.nodes[0].cli("suppression", "import", str(path), "--cause", "unknown_recipient",
                                      timeout=IMPORT_SECONDS).stdout.strip()
            seconds = time.monotonic() - begin
            cases.expect(f"{options.addresses:,} {result}" in said, f"the import says: {said}")
            print(f"import, {title}: {seconds:.1f} s, {options.addresses / seconds:,.0f} a second; {footprint(relay)}",
                  flush=True)
        begin = time.monotonic()
        command = [str(harness.find_binary("ops/cli/holdfast")), "--socket", str(relay.nodes[-1].socket)]
        with subprocess.Popen([*command, "suppression", "export"], stdout=subprocess.PIPE) as export:
            rows = sum(1 for _ in export.stdout or ()) - 1
        cases.expect_equal((export.returncode, rows), (0, options.addresses), "exit code and rows of the export")
        print(f"export from the last node: {time.monotonic() - begin:.1f} s; {footprint(relay)}")
    return 0


if __name__ == "__main__":
    sys.exit("see ops/dev bench suppression --help")
