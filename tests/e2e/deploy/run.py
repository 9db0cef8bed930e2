"""`ops/dev containers` and `ops/dev chart`: checks the prerequisites, builds the image, and runs one of the two suites
in network and mount namespaces of its own, from which no other host can be reached."""

import importlib
import importlib.util
import os
import pathlib
import shutil
import signal
import subprocess
import sys

import cases
import harness
import netns

DEBIAN_TOOLS = ("buildah", "runc", "umoci", "swaks", "curl", *netns.TOOLS)
DEBIAN_MODULES = ("aiosmtpd", "dkim", "yaml")
OTHER_TOOLS = {
    "containers": ("docker-compose",),
    "chart": ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "helm"),
}


def missing(suite: str) -> list[str]:
    debian = [tool for tool in DEBIAN_TOOLS if not shutil.which(tool)]
    debian += [f"python3-{module}" for module in DEBIAN_MODULES if not importlib.util.find_spec(module)]
    others = [tool for tool in OTHER_TOOLS[suite] if not shutil.which(tool)]
    problems = [] if os.geteuid() == 0 else ["runc needs root"]
    if debian:
        problems.append(f"not installed: {', '.join(debian)}; run `ops/dev setup GROUP` for test, image and deploy")
    if others:
        problems.append(f"not on PATH: {', '.join(others)}; see \"Containers and Kubernetes\" in docs/dependencies.md")
    return problems


def main() -> int:
    parser = cases.make_parser(__doc__, prog="ops/dev")
    parser.add_argument("suite", choices=OTHER_TOOLS)
    parser.add_argument("--image", type=pathlib.Path, metavar="FILE", help="default: build it with `ops/dev image`")
    options = parser.parse_args()
    if not netns.inside():
        if problems := missing(options.suite):
            sys.exit("\n".join(f"ops/dev {options.suite}: {problem}" for problem in problems))
        image = options.image or harness.ROOT / "build/image/holdfast.tar"
        if not options.image and subprocess.call([harness.ROOT / "ops/dev", "image", "--out", image]) != 0:
            return 1
        if not image.is_file():
            parser.error(f"{image} is not a file")
        netns.enter([__file__, options.suite, "--image", str(image), "--only", options.only or ""])
    # Containers would outlive this process, so SIGTERM must unwind the stack too.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    counter = cases.Cases(options.only)
    # Imported only now, because a suite needs the modules that were checked above.
    importlib.import_module(options.suite).run(counter, options.image)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
