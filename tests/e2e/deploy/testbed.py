"""What both suites run in: a directory, the container runtime, a bridge, a DNS server and a receiving mail server."""

import contextlib
import itertools
import os
import pathlib
import shutil
import tempfile
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import cases
import dns_responder
import netns
import runc
import sink


def address_record(address: str) -> dns_responder.Answer:
    return dns_responder.Answer(((dns_responder.A, address),))


class Testbed:
    """Closing `stack` stops everything."""

    def __init__(self, image: pathlib.Path, stack: contextlib.ExitStack) -> None:
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="holdfast-deploy-"))
        if not os.environ.get("HOLDFAST_KEEP"):
            stack.callback(shutil.rmtree, self.directory)
        self._links = stack.enter_context(netns.Links())
        # Otherwise the bridge changes its MAC address as ports come and go.
        runc.command("ip", "link", "set", "hub", "address", "02:00:00:00:00:01")
        self._numbers = itertools.count(1)
        self.zone: dict[str, dns_responder.Answer] = {}
        stack.enter_context(dns_responder.Responder(self.zone, netns.HUB, 53, ttl=1))
        self.sink = stack.enter_context(sink.Sink(sink.SinkOptions(address=netns.HUB)))
        self.route = f'routes {{ destination: "*" next_hop: "[{netns.HUB}]:{self.sink.port}" }}\n'
        self.runtime = stack.enter_context(contextlib.closing(runc.Runtime(image, self.directory / "containers")))

    @contextlib.contextmanager
    def host(self) -> Iterator[netns.Host]:
        """A network namespace with an address that was never used before, and is unreachable afterwards."""
        host = self._links.host(next(self._numbers))
        try:
            yield host
        finally:
            runc.command("ip", "link", "delete", f"n{host.number}")

    def run_steps(self, counter: cases.Cases, steps: Iterable[tuple[str, Callable[..., Any]]], *arguments: Any) -> None:
        """Runs cases that depend on each other, up to the first failure."""
        with counter.story():
            for name, step in steps:
                if not counter.run(name, step, *arguments):
                    for container in {each.spec.name: each for each in self.runtime.containers}.values():
                        print(f"--- {container.spec.name} ({container.address}), exit code {container.process.poll()}:",
                              *container.log().splitlines()[-8:], sep="\n")
                    print("The remaining cases depend on the failed one, and were not run.")
                    return
