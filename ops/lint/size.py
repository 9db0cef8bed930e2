"""Prints the size of the product. It is no gate."""

import re

from tidy import ROOT, is_test, tracked


def count(pattern: str, *paths: str) -> int:
    return sum(len(re.findall(pattern, (ROOT / path).read_text(), re.MULTILINE)) for path in paths)


def main() -> None:
    sources = [path for path in tracked("*.h", "*.cc", "*.proto", "*.ts", "*.tsx", "*.css")
               if not is_test(path) and ".test." not in path]
    lines = count(r"\n", *sources)
    fields = count(r"^ +(?:repeated |optional )?\S+ \w+ = \d+", "proto/config.proto")
    methods = count(r"^ +rpc ", *(path for path in tracked("proto/*.proto") if path != "proto/peer.proto"))
    names = re.findall(r"^#+ (holdfast .*)", (ROOT / "docs/reference/cli.md").read_text(), re.MULTILINE)
    commands = sum(not any(other.startswith(f"{name} ") for other in names) for name in names)
    print(f"size: {lines:,} lines, {fields} configuration fields, {methods} admin methods, {commands} commands")


if __name__ == "__main__":
    main()
