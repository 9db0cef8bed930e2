#!/usr/bin/env bash
# COMMAND...: runs a test, and appends the CPU time of all its processes to its log, for ops/lib/runner/test_results.py.
LC_NUMERIC=C
TIMEFORMAT=$'\nCPU seconds: %U user, %S system'
# For `ops/dev test --years-ahead`.
[ -z "${HOLDFAST_SECONDS_AHEAD:-}" ] || export LD_PRELOAD=$HOLDFAST_CLOCK_SHIM
time "$@"
