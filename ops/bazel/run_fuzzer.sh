#!/usr/bin/env bash
# Runs one libFuzzer target on a copy of its committed corpus: FUZZER CORPUS_DIR [untrusted].
# FUZZ_SECONDS says how long. A target that reads from untrusted clients searches 2.5 times as long.
set -uo pipefail
fuzzer=$1
corpus=$2
seconds=${FUZZ_SECONDS:-30}
[ "${3:-}" = untrusted ] && seconds=$((seconds * 5 / 2))
work=${TEST_TMPDIR:-$(mktemp -d)}/found
mkdir -p "$work"
seeds=()
[ -d "$corpus" ] && seeds=("$corpus")
log=$work.log
# Naming each newly covered function would spend the time in the symbolizer.
if "$fuzzer" "$work" "${seeds[@]}" -max_total_time="$seconds" -timeout=10 -rss_limit_mb=2048 -print_final_stats=1 \
  -print_funcs=0 -artifact_prefix="${TEST_UNDECLARED_OUTPUTS_DIR:-$work}/" >"$log" 2>&1; then
  awk '$2 == "INITED" { seeded = $4 }
       $2 == "DONE" { printf "remark  %s runs, coverage from %s to %s edges\n", substr($1, 2), seeded, $4 }' "$log"
  echo "1 passed, 0 failed"
else
  tail -60 "$log"
  echo "0 passed, 1 failed"
  exit 1
fi
