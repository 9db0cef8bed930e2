"""Follows docs/guides/backup-mx-hosting.md from top to bottom: each table of promises is checked after the commands
above it. It runs in network namespaces like follow.py, where every primary refuses the user `nobody`.

  ops/dev run tests/e2e/guides/backup_mx_hosting.py
"""

import re
import sys

from aiosmtpd import smtp

import cases
import guide as guide_module
import guide_site
import guide_world
import harness
import netns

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


def place_of(path):
    return guide_site.Place({"backup.example.com": ADDRESS}, guide_module.read(path), World)


def run(place, block):
    return place.machines[0].must(block)


def follow_page(place, text):
    promises = 0
    for part in TABLE.split(text):
        for before, block in guide_module.BLOCK.findall(part):
            if not guide_module.LABEL.search(before) and guide_module.COMMAND.search(block):
                run(place, block)
        for promise in guide_module.read_promises(part):
            promises += 1
            guide_site.keep_promise(place, promise, promises)
    cases.expect_equal(promises, len(place.guide.promises), "promises checked")
    return f"{promises} promises"


def many_domains():
    path = harness.ROOT / "docs/guides/backup-mx-hosting.md"
    with place_of(path) as place:
        place.setup(place.guide.commands[0])
        detail = follow_page(place, path.read_text().replace(place.guide.commands[0], ""))
        recipients = {arrival.recipient for arrival in place.world.arrivals()}
        cases.expect({"carl@agency.example", "ben@shop.example"} <= recipients, f"aliases in {recipients}")
        run(place, "holdfast hosted remove example.com --force\nholdfast setup --yes")
        cases.expect("\nexample.com," not in run(place, "holdfast hosted export"), "`setup` adds a removed domain")
        return detail


def main():
    netns.require()
    guide_site.make_room()
    return cases.main(__doc__, [("many domains", many_domains)])


if __name__ == "__main__":
    sys.exit(main())
