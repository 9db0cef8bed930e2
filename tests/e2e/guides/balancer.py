"""Follows docs/guides/load-balancer.md: a node with the page's lines behind an HAProxy with the page's lines, of whose
two servers one is away. See follow.py for where all of it runs.

  ops/dev run tests/e2e/guides/balancer.py
"""

import re
import shlex
import subprocess
import sys

import cases
import guide_site
import harness
import netns
import tools
import unpacked
from cases import expect, wait_until

PAGE = harness.ROOT / "docs/guides/load-balancer.md"
BLOCK = re.compile(r"^```\n(.*?)^```", re.M | re.S)
SETUP = ("holdfast setup --role smarthost --hostname mail1.example.com --postmaster admin@example.com "
         "--trust 192.0.2.0/24 --yes")
FRIEND, STRANGER = "192.0.2.50", "198.51.100.9"


def block(words: str) -> str:
    return next(text for text in BLOCK.findall(PAGE.read_text()) if words in text)


def said_to(source: str, *more: str) -> str:
    """What the page's command hears that looks from outside."""
    tools.must("ip", "addr", "replace", f"{source}/32", "dev", "lo")
    words = shlex.split(block("swaks"), comments=True)
    run = subprocess.run([*words, "--local-interface", source, *more], stdin=subprocess.DEVNULL, capture_output=True,
                         text=True, timeout=60, check=False)
    return run.stdout + run.stderr


def a_stranger_is_one(place: guide_site.Place) -> None:
    """And one of our own machines is known, too."""
    said = wait_until(lambda: (text := said_to(STRANGER)) and "<-  250" in text and text, guide_site.MAIL_SECONDS,
                      "HAProxy has found the node")
    expect("550 5.7.1" in said, said)
    expect("550 5." not in said_to(FRIEND), f"not known by its address:\n{place.said()[-1500:]}")
    expect(f"client={STRANGER}" in place.said(), "the log names another client")


def nobody_comes_past_it(place: guide_site.Place) -> None:
    said = said_to(STRANGER, "--server", "10.0.0.1:25")
    expect("554 5.7.1 This port accepts connections from load balancers only" in said,
           f"{said}\n{place.said()[-1500:]}")


def health_checks_are_quiet(place: guide_site.Place) -> None:
    expect("no_proxy_header" not in place.said(), place.said()[-1500:])


def main() -> int:
    counter = cases.from_arguments(__doc__)
    netns.require()
    guide_site.make_room()
    with guide_site.Place({"mail1.example.com": "10.0.0.1"}) as place:
        machine = place.setup(SETUP)
        place.apply_services(block("proxy_from"))
        # The load balancer's own addresses, and from which one it speaks to nodes.
        for address in ("203.0.113.5", "10.0.0.5"):
            tools.must("ip", "addr", "add", f"{address}/32", "dev", "lo")
        tools.must("ip", "route", "replace", "10.0.0.1/32", "via", machine.host.address, "src", "10.0.0.5")
        configuration = place.folder / "haproxy.cfg"
        configuration.write_text(block("listen smtp"))
        balancer = subprocess.Popen([str(unpacked.find("holdfast-unpacked/haproxy/usr/sbin/haproxy")), "-db", "-f",
                                     str(configuration)], stderr=subprocess.DEVNULL)
        for case in (a_stranger_is_one, nobody_comes_past_it, health_checks_are_quiet):
            counter.run(f"guide: {case.__name__.replace('_', ' ')}", case, place)
        balancer.terminate()
        balancer.wait()
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
