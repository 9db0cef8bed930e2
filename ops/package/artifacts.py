"""`ops/dev package`: the Debian packages holdfast and holdfast-sendmail, and a relocatable archive with its own
libraries. Prints their paths.
"""

import argparse
import pathlib
import subprocess
import sys

import deb
import install
import relocatable


def main() -> int:
    parser = argparse.ArgumentParser(prog="ops/dev package", description=__doc__)
    parser.add_argument("--out", type=pathlib.Path, default=install.ROOT / "build/package", metavar="DIR",
                        help="default: build/package")
    parser.add_argument("--only", choices=("deb", "archive"), help="default: both")
    parser.add_argument("--programs", type=pathlib.Path, default=install.ROOT / "build/bin", help=argparse.SUPPRESS)
    options = parser.parse_args()
    try:
        if options.only != "archive":
            print(*deb.build(options.programs, options.out), sep="\n", flush=True)
        if options.only != "deb":
            print(relocatable.build(options.programs, options.out))
    except (OSError, subprocess.CalledProcessError) as error:
        print(f"ops/dev package: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
