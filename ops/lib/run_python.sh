#!/bin/sh
# SCRIPT ARGUMENTS...: runs a Python script with the project's libraries on PYTHONPATH. It uses Debian's own Python,
# which is the one that has aiosmtpd. The libraries derive the repository's root (harness.ROOT) from their own path.
if [ -n "${TEST_SRCDIR:-}" ]; then
  # Under Bazel the root is the test's runfiles, which contain the programs and the declared data.
  root=$TEST_SRCDIR/$TEST_WORKSPACE
  export HOLDFAST_BIN="$root"
else
  root=$(realpath "$(dirname "$(realpath "$0")")/../..")
fi
export PYTHONPATH="$(printf %s: "$root"/ops/lib/*/)$root/tests/e2e/lib:$root/ops/monitoring:$root/ops/package:$root/ops/reference"
# For nft, mkfs and postfix.
export PATH="$PATH:/usr/sbin:/sbin"
exec /usr/bin/python3 "$@"
