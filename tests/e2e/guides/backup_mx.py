"""Follows docs/guides/backup-mx.md and backup-mx-hosting.md from top to bottom: each table of promises is checked after
the commands above it. It runs in network namespaces like follow.py, where every primary refuses the user `nobody`.

  ops/dev run tests/e2e/guides/backup_mx.py [--only PART]
"""

import contextlib
import os
import pathlib
import re
import sys
import tempfile

from aiosmtpd import smtp

import cases
import guide as guide_module
import guide_site
import guide_world
import harness
import netns
import tools

TABLE = re.compile(rf"^({re.escape(guide_module.HEAD)}\n(?:\|.*\n)+)", re.M)
ADDRESS = "198.51.100.7"


class Primary(guide_world.Handler):
    async def handle_RCPT(self, _server, _session, envelope, address, _options):
        if address.startswith(("nobody@", "holdfastprobe")):
            return "550 5.1.1 User unknown"
        envelope.rcpt_tos.append(address)
        return "250 2.1.5 OK"


class World(guide_world.World):
    def server(self, address, _port):
        return smtp.SMTP(Primary(self, address), hostname="world.test", tls_context=self._tls, loop=self._loop)


@contextlib.contextmanager
def place_of(guide):
    """The guide's machine, with its node not yet started."""
    try:
        with netns.Links() as links, tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as folder:
            os.chmod(folder, 0o755)
            yield guide_site.Place(guide, links, pathlib.Path(folder), World)
    finally:
        tools.must("ip", "link", "del", "hub")


def run(place, block):
    done = place.machines[0].run(block)
    cases.expect(done.returncode == 0, f"{block}ended with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


def follow_page(place, path):
    promises = 0
    for part in TABLE.split(path.read_text()):
        for before, block in guide_module.BLOCK.findall(part):
            if not guide_module.LABEL.search(before) and guide_module.COMMAND.search(block):
                run(place, block)
        for promise in guide_module.read_promises(part):
            promises += 1
            guide_site.keep_promise(place, promise, promises)
    cases.expect_equal(promises, len(place.guide.promises), "promises checked")
    return f"{promises} promises"


def domains_of(place):
    return run(place, "holdfast hosted export").splitlines()[1:]


def one_domain():
    path = harness.ROOT / "docs/guides/backup-mx.md"
    guide = guide_module.read(path)
    # Only for the machine's name and address: `holdfast setup` writes the real node file.
    guide.files[""][guide_site.NODE_FILE] = f'hostname: "backup.example.com"\nlisteners {{ address: "{ADDRESS}:25" }}\n'
    with place_of(guide) as place:
        machine = place.machines[0]
        (machine.folder / "etc/node.textproto").unlink()
        # The machine has no systemd, also if the host has, so the command is run again once the node has started.
        said = run(place, f"mount -t tmpfs tmpfs /run\n{guide.commands[0]}")
        cases.expect("run this command again" in said, said)
        with place:
            cases.expect("example.com" in run(place, "holdfast policy show | grep relay_domains"), "relayed meanwhile")
            detail = follow_page(place, path)
            moved = ["example.com,[mail2.example.com],backup,admin@example.org"]
            cases.expect_equal(domains_of(place), moved, "the domain after its primary has moved")
            run(place, "holdfast hosted add other.example --primary '[mx.example.org]'\n"
                       "holdfast hosted remove example.com --force\nholdfast setup --yes")
            cases.expect_equal(len(domains_of(place)), 1, "domains after `setup` without options")
            return detail


def many_domains():
    path = harness.ROOT / "docs/guides/backup-mx-hosting.md"
    with place_of(guide_module.read(path)) as place, place:
        detail = follow_page(place, path)
        recipients = {arrival.recipient for arrival in place.world.arrivals()}
        cases.expect({"carl@agency.example", "ben@shop.example"} <= recipients, f"aliases in {recipients}")
        return detail


def main():
    netns.require()
    guide_site.make_room()
    return cases.main(__doc__, [("one domain", one_domain), ("many domains", many_domains)])


if __name__ == "__main__":
    sys.exit(main())
