# Sourced by ops/dev: on a terminal, reduces the output of a long command to its steps and one line of progress.

FAILURE_LINES=30

# Keeps the lines that begin with "== " or "warning: " on the screen. Any other line is replaced by the next one.
show_progress() {
  local line= part latest= status columns
  columns=$(stty size <&2 | cut -d' ' -f2)
  ((columns > 20)) || columns=80
  while :; do
    IFS= read -r -t 1 part && status=0 || status=$?
    line+=$part
    if ((status == 0)); then
      latest=${line//[[:cntrl:]]/ } line=
      case $latest in
        "== ok "* | "== failures" | "") continue ;;
        "== "* | "warning: "*) printf '\r\e[K%s\r\n' "$latest" && continue ;;
      esac
    elif ((status <= 128)); then
      break
    elif [[ $latest != \[* ]]; then
      continue # Only the time of a build or test is refreshed: otherwise sudo may be asking for a password.
    fi
    printf '\r\e[K%3d:%02d  %s' $((SECONDS / 60)) $((SECONDS % 60)) "${latest:0:columns-9}"
  done
  printf '\r\e[K'
}

# LOG COMMAND...: ends the script if the command fails. The test runner's summary is shown from its table of steps on.
with_progress() {
  local log=$1 status
  shift
  if ! [[ -t 1 && -t 2 && ${TERM:-dumb} != dumb ]]; then
    "$@"
    return
  fi
  mkdir -p "$(dirname "$log")"
  say "the full output is in $log"
  # After Ctrl-C the readers stay, so that dpkg and Bazel can end in good order.
  set +e
  (set -e; "$@") 2>&1 | (trap '' INT; tee "$log" | show_progress)
  status=${PIPESTATUS[0]}
  set -e
  if ((status)); then
    say "failed with exit code $status; the end of $log:"
    sed '/^most expensive tests  /,$d' "$log" | tail -n $FAILURE_LINES
  fi
  sed -n '/^step  .*CPU s$/,$p' "$log"
  return "$status"
}
