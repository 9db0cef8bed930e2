"""Makes all samples of a release, and the list of its interfaces, with that release's own programs.

  ops/dev run tests/formats/sample_release.py RELEASE

Add the release to ops/lib/released.py first. If its feature level stores or sends something new, add that to
make_sample.py, and a check of it to past.py. Samples that exist are not made again.
"""

import argparse
import os

import delivery_state
import interface_list
import interrupted_work
import level_4
import make_sample
import released
import sample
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
    if missing("delivery.json") and released.RELEASES[release].level >= 3:
        delivery_state.make(release)
    if missing("level4.json") and released.RELEASES[release].level >= 4:
        level_4.make(release)
    if missing("interrupted.json") and released.RELEASES[release].level >= 4:
        interrupted_work.make(release)
    for path in sorted(sample.FOLDER.glob(f"{release}-*")):
        print(f"{path.name}: {path.stat().st_size} bytes")


if __name__ == "__main__":
    main()
