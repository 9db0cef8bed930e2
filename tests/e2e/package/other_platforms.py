"""Other platforms: CRC32C on Arm, under qemu-user, and a clone as Windows makes it."""

import pathlib
import random
import subprocess
import sys
import tempfile

import cases
import harness
from cases import expect, expect_equal

# Prints the checksum of each suffix and prefix of its input, which has all alignments and lengths.
MAIN = """
#include <iostream>
#include <iterator>
#include <string>
#include "base/crc32c.h"
int main() {
  const std::string all(std::istreambuf_iterator<char>(std::cin), {});
  const std::string_view bytes = all;
  for (size_t i = 0; i <= bytes.size(); ++i) {
    std::cout << holdfast::Crc32c(bytes.substr(i)) << ' '
              << holdfast::Crc32c(bytes.substr(i), holdfast::Crc32c(bytes.substr(0, i))) << ' ';
  }
}
"""


def crc32c(data):
    """Bit by bit, as RFC 3720 B.4 defines it."""
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82f63b78 * (crc & 1)
    return crc ^ 0xffffffff


def crc32c_uses_arms_instructions():
    data = random.Random(1).randbytes(200)
    with tempfile.TemporaryDirectory() as name:
        program, trace = pathlib.Path(name, "crc"), pathlib.Path(name, "trace")
        subprocess.run(["aarch64-linux-gnu-g++", "-std=c++23", "-O2", "-Wall", "-Wextra", "-Werror", "-static",
                        "-iquote.", "base/crc32c.cc", "-xc++", "-", "-o", program],
                       input=MAIN, text=True, cwd=harness.ROOT, check=True)
        printed = subprocess.run(["qemu-aarch64", "-d", "in_asm", "-D", trace, program], input=data,
                                 capture_output=True,
                                 check=True).stdout
        expect_equal(list(map(int, printed.split())),
                     [crc for start in range(len(data) + 1) for crc in (crc32c(data[start:]), crc32c(data))],
                     "checksums")
        expect("crc32cx" in trace.read_text(), "the instruction was not executed")


def a_windows_clone_has_the_same_bytes():
    with tempfile.TemporaryDirectory() as name:
        for setting in ("false", "true"):
            subprocess.run(["git", "-c", f"core.autocrlf={setting}", "clone", "--quiet", harness.ROOT,
                            f"{name}/{setting}"],
                           check=True)
        differ = subprocess.run(["diff", "-rq", "-x", ".git", "false", "true"], cwd=name, capture_output=True,
                                text=True,
                                check=False)
        expect_equal((differ.returncode, differ.stdout[:500]), (0, ""), "the differences")


if __name__ == "__main__":
    sys.exit(cases.main(__doc__, [("CRC32C uses Arm's instructions", crc32c_uses_arms_instructions),
                                  ("a Windows clone has the same bytes", a_windows_clone_has_the_same_bytes)]))
