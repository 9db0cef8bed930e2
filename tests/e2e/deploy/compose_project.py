"""Takes the place of a container engine: runs the compose file's services, as docker-compose resolves them."""

import concurrent.futures
import contextlib
import dataclasses
import json
import os
import pathlib
from typing import Any

import cases
import harness
import runc
from testbed import Testbed, address_record

FILE = harness.ROOT / "ops/container/compose.yaml"


def resolve(directory: pathlib.Path, home: pathlib.Path) -> Any:
    """The project that Compose finds in `directory`."""
    resolved = runc.command("docker-compose", "--env-file", os.devnull, "config", "--format=json", cwd=directory, env={
        "PATH": os.environ["PATH"], "HOME": str(home), "DOCKER_HOST": f"unix://{home}/no-engine"})
    cases.expect_equal(resolved.stderr, "", "warnings of docker-compose")
    return json.loads(resolved.stdout)


class Project:
    def __init__(self, testbed: Testbed) -> None:
        self.testbed = testbed
        self.services = resolve(harness.ROOT, testbed.directory)["services"]
        self.containers: dict[str, runc.Container] = {}
        self._threads = concurrent.futures.ThreadPoolExecutor(len(self.services))
        self._runs: dict[str, concurrent.futures.Future[int]] = {}

    def volume(self, name: str) -> pathlib.Path:
        return self.testbed.directory / f"volume-{name}"

    def spec(self, name: str, arguments: list[str] | None = None, **volumes: str) -> runc.Spec:
        """The service without a network. `volumes` substitutes named volumes."""
        service = self.services[name]
        mounts = [runc.Mount(target, None) for target in service["tmpfs"]]
        for volume in service["volumes"]:
            source = pathlib.Path(volume["source"])
            if volume["type"] == "volume":
                source = self.volume(volumes.get(volume["source"], volume["source"]))
                if not source.exists():
                    runc.command("cp", "-a", f"{self.testbed.runtime.root}{volume['target']}", source)
            mounts.append(runc.Mount(volume["target"], source, volume.get("read_only", False)))
        return runc.Spec(name, arguments or service.get("command"), mounts, service.get("environment", {}))

    def up(self, *names: str) -> None:
        """Starts the services in the background, each after those that it depends on."""
        started = set()

        def start(name: str) -> concurrent.futures.Future[int]:
            if name not in started:
                started.add(name)
                needed = [start(other) for other in self.services[name].get("depends_on", {})]
                self.containers.pop(name, None)
                self._runs[name] = self._threads.submit(self._run, name, needed)
            return self._runs[name]

        for name in names:
            start(name)

    def _run(self, name: str, needed: list[concurrent.futures.Future[int]]) -> int:
        cases.expect(all(run.result() == 0 for run in needed), f"a service that {name} depends on has failed")
        service, spec = self.services[name], self.spec(name)
        with contextlib.ExitStack() as stack:
            if service.get("network_mode") != "none":
                host = stack.enter_context(self.testbed.host())
                spec = dataclasses.replace(spec, host=host)
                for alias in service["networks"]["default"]["aliases"]:
                    self.testbed.zone[alias] = address_record(host.address)
                    stack.callback(self.testbed.zone.pop, alias)
            self.containers[name] = self.testbed.runtime.start(spec)
            code = self.containers[name].process.wait()
        return code

    def stop(self, name: str, grace_seconds: float = 90) -> int:
        self.containers[name].stop(grace_seconds)
        return self._runs[name].result(30)

    def healthy(self, name: str) -> bool:
        if self._runs[name].done():
            raise cases.CaseFailed(f"{name} exited with {self._runs[name].result()}")
        check = self.services[name]["healthcheck"]["test"][1:]
        return name in self.containers and self.containers[name].execute(*check, check=False).returncode == 0

    def close(self) -> None:
        def stopped() -> bool:
            self.testbed.runtime.close()
            return all(run.done() for run in self._runs.values())

        cases.wait_until(stopped, 60, "all services stop")
        self._threads.shutdown()
