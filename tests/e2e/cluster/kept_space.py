"""More mail is kept than a small disk holds: the oldest copies go, their space returns, and no message is refused.

It takes minutes, and mounts a file system as space.py does.

  ops/dev run tests/e2e/cluster/kept_space.py [--megabytes 900] [--megabytes-per-second 8]
"""

import shutil
import smtplib
import sys
import time

import cases
import disks
import harness


def keep_more_than_fits(node: harness.Node, messages: int, per_second: float) -> str:
    free_min = disks.DISK_BYTES
    begun = time.monotonic()
    for number in range(messages):
        cases.wait_until(lambda due=begun + number / per_second: time.monotonic() >= due, 10, "its turn", poll=0.005)
        with smtplib.SMTP("127.0.0.1", node.smtp_port, timeout=60) as client:
            client.sendmail("from@full.test", [f"postmaster@{disks.DESTINATION}"], disks.message(number))
        free_min = min(free_min, shutil.disk_usage(node.data).free)
    harness.wait_empty([node])
    kept = node.cli_json("kept", "show")
    cases.expect(int(kept.get("evicted_bytes", 0)) > 0, f"nothing was evicted: {kept}")
    cases.expect(int(kept["bytes"]) > disks.DISK_BYTES // 10, f"too much was evicted: {kept}")
    return (f"{messages} messages in {time.monotonic() - begun:.0f} s; {int(kept['bytes']) >> 20} MiB kept, "
            f"{int(kept['evicted_bytes']) >> 20} MiB evicted, at least {free_min >> 20} MiB were free")


def main() -> int:
    parser = cases.make_parser(__doc__)
    parser.add_argument("--megabytes", type=int, default=900)
    parser.add_argument("--megabytes-per-second", type=float, default=8)
    options = parser.parse_args()
    port = harness.free_port()
    node_options = harness.NodeOptions(disk_reserve_bytes=disks.RESERVE_BYTES,
                                       policy_extra='domain_profiles { name: "default" keep_delivered: "7d" }')

    def on_a_small_disk() -> str:
        with harness.Node(node_options) as node, disks.small_disk(node.data), disks.QuickSink(port):
            try:
                node.start()
                node.cli("hosted", "add", "--no-check", disks.DESTINATION, "--primary", f"[127.0.0.1]:{port}",
                         "--profile", "default")
                return keep_more_than_fits(node, options.megabytes * 10**6 // disks.MESSAGE_BYTES,
                                           options.megabytes_per_second * 10**6 / disks.MESSAGE_BYTES)
            finally:
                node.kill()

    counter = cases.Cases(options.only)
    counter.run("copies are evicted before mail is refused", on_a_small_disk)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
