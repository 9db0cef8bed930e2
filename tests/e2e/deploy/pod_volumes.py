"""Prepares the volumes of a pod with the layout, owners and modes that a kubelet gives them."""

import base64
import os
import pathlib
from typing import Any

from control_plane import CORE, ControlPlane


def project(directory: pathlib.Path, files: dict[str, bytes], mode: int, group: int) -> None:
    (directory / "..data").mkdir(parents=True)
    for name, content in files.items():
        file = directory / "..data" / name
        file.write_bytes(content)
        os.chown(file, 0, group)
        file.chmod(mode)
        (directory / name).symlink_to(f"..data/{name}")


def prepare(plane: ControlPlane, volume: dict[str, Any], group: int, directory: pathlib.Path) -> pathlib.Path:
    """Returns the directory to mount, which is `directory` unless the volume is persistent."""
    if source := volume.get("secret"):
        data = plane.call("GET", f"{CORE}/secrets/{source['secretName']}")["data"]
        project(directory, {name: base64.b64decode(text) for name, text in data.items()}, source["defaultMode"], group)
    elif source := volume.get("configMap"):
        data = plane.call("GET", f"{CORE}/configmaps/{source['name']}")["data"]
        project(directory, {name: text.encode() for name, text in data.items()}, source["defaultMode"], group)
    elif "emptyDir" in volume:
        directory.mkdir(parents=True)
    else:
        claim = plane.call("GET", f"{CORE}/persistentvolumeclaims/{volume['persistentVolumeClaim']['claimName']}")
        bound = plane.call("GET", f"/api/v1/persistentvolumes/{claim['spec']['volumeName']}")
        directory = pathlib.Path(bound["spec"]["hostPath"]["path"])
        # A new ext4 file system is not empty.
        (directory / "lost+found").mkdir(0o700, parents=True, exist_ok=True)
    os.chown(directory, 0, group)
    directory.chmod(0o2775)
    return directory
