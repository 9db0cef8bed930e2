"""Runs containers of an OCI archive with runc."""

import dataclasses
import json
import pathlib
import subprocess
import uuid
from typing import Any

import cases
import netns

Result = subprocess.CompletedProcess[str]


def command(*words: object, check: bool = True, timeout: float = 120, stdin: str = "", **more: Any) -> Result:
    line = [str(word) for word in words]
    result = subprocess.run(line, input=stdin, capture_output=True, text=True, timeout=timeout, check=False, **more)
    cases.expect(not check or result.returncode == 0,
                 f"{' '.join(line)} exited with {result.returncode}: {result.stdout}{result.stderr}")
    return result


@dataclasses.dataclass(frozen=True)
class Mount:
    target: str
    source: pathlib.Path | None  # None: a tmpfs.
    read_only: bool = False

    def oci(self) -> dict[str, Any]:
        if self.source is None:
            return {"destination": self.target, "type": "tmpfs", "source": "tmpfs", "options": ["mode=1777"]}
        return {"destination": self.target, "type": "bind", "source": str(self.source),
                "options": ["rbind", "ro" if self.read_only else "rw"]}


@dataclasses.dataclass(frozen=True)
class Spec:
    """Every container has the image's entry point and user, a read-only root and no capabilities."""

    name: str
    arguments: list[str] | None = None  # Default: the image's command.
    mounts: list[Mount] = dataclasses.field(default_factory=list)
    environment: dict[str, str] = dataclasses.field(default_factory=dict)
    host: netns.Host | None = None  # Default: loopback only.


class Container:
    def __init__(self, bundle: pathlib.Path, spec: Spec) -> None:
        self.spec = spec
        self.address = spec.host.address if spec.host else ""
        self._id = bundle.name
        self._runc = ["runc", "--root", str(bundle.parent / "state")]
        self._log = bundle / "log"
        with self._log.open("wb") as log:
            self.process = subprocess.Popen([*self._runc, "run", "--pid-file", "pid", self._id], cwd=bundle,
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        cases.wait_until(lambda: (bundle / "pid").exists() or not self.running(), 60, f"{spec.name} starts")

    def running(self) -> bool:
        return self.process.poll() is None

    def log(self) -> str:
        return self._log.read_text(errors="replace")

    def wait(self, seconds: float = 60) -> int:
        cases.expect_within(lambda: not self.running(), seconds, f"{self.spec.name} exits")
        return self.process.returncode

    def stop(self, grace_seconds: float) -> int:
        """Sends SIGTERM, and SIGKILL after the grace period. Returns the exit code."""
        if self.running() and grace_seconds:
            command(*self._runc, "kill", self._id, "TERM", check=False)
        try:
            return self.process.wait(grace_seconds)
        except subprocess.TimeoutExpired:
            command(*self._runc, "kill", self._id, "KILL", check=False)
            return self.wait()

    def execute(self, *words: str, check: bool = True, stdin: str = "") -> Result:
        return command(*self._runc, "exec", self._id, *words, check=check, stdin=stdin)

    def cli_json(self, *words: str) -> Any:
        return json.loads(self.execute("holdfast", "--output", "json", *words).stdout)


class Runtime:
    """The unpacked image, and all containers that were started from it."""

    def __init__(self, archive: pathlib.Path, directory: pathlib.Path) -> None:
        self._directory = directory
        self.containers: list[Container] = []
        layout = directory / "layout"
        layout.mkdir(parents=True)
        command("tar", "-xf", archive, "-C", layout)

        def blob(descriptor: dict[str, str]) -> Any:
            return json.loads((layout / "blobs" / descriptor["digest"].replace(":", "/")).read_text())

        manifest = json.loads((layout / "index.json").read_text())["manifests"][0]
        self.image_name = manifest["annotations"]["org.opencontainers.image.ref.name"]
        self.image = blob(blob(manifest)["config"])
        command("umoci", "unpack", "--image", f"{layout}:{self.image_name}", directory / "image")
        self.root = directory / "image/rootfs"
        (directory / "resolv.conf").write_text(f"nameserver {netns.HUB}\n")

    def start(self, spec: Spec) -> Container:
        config = json.loads((self._directory / "image/config.json").read_text())
        defaults = self.image["config"]
        config.update(root={"path": str(self.root), "readonly": True}, hostname=spec.name)
        config["process"].update(terminal=False, capabilities={}, noNewPrivileges=True, rlimits=[],
                                 args=defaults["Entrypoint"] + (spec.arguments or defaults["Cmd"]))
        config["process"]["env"] += [f"{name}={value}" for name, value in spec.environment.items()]
        resolver = Mount("/etc/resolv.conf", self._directory / "resolv.conf", read_only=True)
        config["mounts"] += [mount.oci() for mount in (resolver, *spec.mounts)]
        network = {"path": f"/proc/{spec.host.holder.pid}/ns/net"} if spec.host else {}
        config["linux"]["namespaces"] = [{"type": "network", **network},
                                         *({"type": kind} for kind in ("pid", "ipc", "uts", "mount"))]
        bundle = self._directory / f"{spec.name}-{uuid.uuid4().hex[:8]}"
        bundle.mkdir()
        (bundle / "config.json").write_text(json.dumps(config))
        container = Container(bundle, spec)
        self.containers.append(container)
        return container

    def close(self) -> None:
        for container in self.containers:
            container.stop(0)
