#!/bin/sh
# SCRIPT ARGUMENTS...: with Debian's own Python, which is the one that has aiosmtpd.
# Under Bazel the programs are in the runfiles, which is where a test starts; Python follows the links to the
# sources and would look there.
if [ -n "${TEST_SRCDIR:-}" ]; then
  HOLDFAST_BIN=$PWD
  export HOLDFAST_BIN
fi
# Where nft, mkfs and postfix are, a test's path does not lead.
PATH=$PATH:/usr/sbin:/sbin
export PATH
script=$1
shift
case $script in
  */backup_mx/* | */lmtp.py) export PYTHONPATH="$PWD/tests/e2e/interop:$PWD/tests/e2e/backup_mx" ;;
esac
exec /usr/bin/python3 "$script" "$@"
