#!/usr/bin/env bash
# BINARY SEEDS FLOOR:COUNT...: of each floor, such as "core", the seeds of SEEDS (lines "FLOOR SEED why", or the
# word "none"), then the seeds 1 to COUNT: the same ones each time, for `ops/dev soak` tries fresh ones. The run counts
# as one test case. `ops/dev test --only` selects floors.
set -uo pipefail
binary=$1
seeds=$2
shift 2
only=${HOLDFAST_ONLY:-}
ran=0
failed=0
for floor_and_count in "$@"; do
  floor=${floor_and_count%:*}
  count=${floor_and_count#*:}
  [[ $floor == *"${only,,}"* ]] || { echo "other $floor"; continue; }
  known=0
  if [ "$seeds" != none ]; then
    for seed in $(awk -v floor="$floor" '$1 == floor { print $2 }' "$seeds"); do
      known=$((known + 1))
      "$binary" --floor "$floor" --from "$seed" --seeds 1 || failed=1
    done
  fi
  if [ "$count" -gt 0 ]; then "$binary" --floor "$floor" --seeds "$count" || failed=1; fi
  ran=$((ran + known + count))
  echo "$floor: $known known seeds, and 1 to $count"
done
[[ -z $only || $ran -gt 0 ]] || exit 0
if [ "$failed" = 0 ] && [ "$ran" -gt 0 ]; then
  echo "1 passed, 0 failed"
else
  echo "0 passed, 1 failed"
  exit 1
fi
