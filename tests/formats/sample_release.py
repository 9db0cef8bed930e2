"""Makes all samples of a release, and the list of its interfaces, with that release's own programs.

  ops/dev run tests/formats/sample_release.py RELEASE

Add the release to ops/lib/nodes/released.py first. If its feature level stores or sends something new, add a module
like level_5.py to separate_samples.py. Samples that exist are not made again.
"""

import argparse
import os

import interface_list
import make_sample
import released
import sample
import separate_samples
import wire_sample


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("release", choices=list(released.RELEASES))
    release = parser.parse_args().release
    os.environ["HOLDFAST_BIN"] = str(released.programs(release))
    sample.enter_network()

    def missing(suffix: str) -> bool:
        return not (sample.FOLDER / f"{release}-{suffix}").exists()

    if missing("interfaces.txt"):
        interface_list.make(release)
    for nodes in sample.SIZES:
        if missing(f"{nodes}.json"):
            make_sample.make(release, nodes)
    if missing("wire.tar.xz"):
        wire_sample.make(release)
    for suffix, level, module in separate_samples.ALL:
        if missing(f"{suffix}.json") and released.RELEASES[release].level >= level:
            module.make(release)
    for path in sorted(sample.FOLDER.glob(f"{release}-*")):
        print(f"{path.name}: {path.stat().st_size} bytes")


if __name__ == "__main__":
    main()
