"""`ops/dev package`: the Debian packages holdfast and holdfast-sendmail, a relocatable archive with its own
libraries, and their checksums in SHA256SUMS. Prints the paths of the packages and the archive.
"""

import argparse
import hashlib
import pathlib
import subprocess
import sys

import deb
import install
import relocatable


def write_checksums(out: pathlib.Path) -> None:
    """For `sha256sum --check`. Includes the files of earlier runs, such as one with another --only."""
    files = sorted([*out.glob("holdfast*.deb"), *out.glob("holdfast-*.tar.gz")])
    lines = [f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n" for file in files]
    install.put(out / "SHA256SUMS", "".join(lines).encode())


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
        write_checksums(options.out)
    except (OSError, ValueError, subprocess.CalledProcessError) as error:
        print(f"ops/dev package: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
