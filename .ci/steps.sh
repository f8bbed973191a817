# shellcheck shell=bash
# How .ci/run runs its steps. After the lane "first" come the stages "gate" and "all". In each, the lane "alone" runs first, and then
# "computing" beside "waiting". Only a failure in the first lane ends the run. No step is retried.
export CI=true CI_IS_BUILT=true
# The last line of a step's output.
export TIMEFORMAT='Processor time: %0U s in programs, %0S s in the kernel'
logs=$PWD/.ci/logs
names=()
gate_names=()
chosen=()
declare -A command_of lane_of needs_of

stage() {
  current_stage=$1
}

lane() {
  current_lane=$current_stage/$1
}

# step NAME [+NEED…] COMMAND…: the step "setup" installs each NEED of the chosen steps.
step() {
  local name=$1
  shift
  names+=("$name")
  [ "$current_stage" != gate ] || gate_names+=("$name")
  lane_of[$name]=$current_lane
  while [[ $1 == +* ]]; do
    needs_of[$name]+=" ${1#+}"
    shift
  done
  command_of[$name]=$(printf '%q ' "$@")
}

run_steps() {
  local name
  case "$*" in
    --help) sed -n '2,/^[^#]/s/^# //p' .ci/run && return ;;
    --list) printf '%s\n' "${gate_names[@]}" && return ;;
    "--all --list" | "--list --all") printf '%s\n' "${names[@]}" && return ;;
    --failed) for name in "${names[@]}"; do [ ! -d "$logs/$name" ] || has_passed "$name" || chosen+=("$name"); done ;;
    "") chosen=("${gate_names[@]}") ;;
    --all) chosen=("${names[@]}") ;;
    *) chosen=("$@") ;;
  esac
  [ ${#chosen[@]} -gt 0 ] || [ -d "$logs" ] || { echo "No step has run yet." >&2 && return 2; }
  [ ${#chosen[@]} -gt 0 ] || { echo "No step has failed." && return; }
  for name in "${chosen[@]}"; do
    [ -n "${command_of[$name]:-}" ] || { echo "There is no step \"$name\"; there are: ${names[*]}" >&2 && return 2; }
  done
  is_chosen build || [ "${chosen[*]}" = unit ] || chosen=(build "${chosen[@]}")
  for name in "${chosen[@]}"; do command_of[setup]+=${needs_of[$name]:-}; done
  lock_checkout
  for name in "${chosen[@]}"; do reset_logs "$name"; done
  trap stop_steps INT TERM
  if run_lanes gate/first; then
    run_stage gate
    [ "$*" != --all ] || echo "==> $SECONDS s for the gate"
    run_stage all
  fi
  report
}

# A second run would mix its logs with these, and build while these steps run. macOS has no flock.
lock_checkout() {
  mkdir -p "$logs"
  exec 9>"$logs/lock"
  ! command -v flock >/dev/null || flock -n 9 || { echo "Another .ci/run uses this checkout: wait for it, or use a clone." >&2 && exit 2; }
}

# A failure may not repeat, so its output outlasts the next run.
reset_logs() {
  has_passed "$1" || [ ! -f "$logs/$1/output" ] || mv "$logs/$1/output" "$logs/$1.failed"
  rm -rf "${logs:?}/$1"
  mkdir -p "$logs/$1/counts"
}

is_chosen() {
  [[ " ${chosen[*]} " == *" $1 "* ]]
}

has_passed() {
  grep -qs '^passed' "$logs/$1/result"
}

run_stage() {
  run_lanes "$1/alone" || true
  run_lanes "$1/computing" "$1/waiting" || true
}

# run_lanes LANE…: runs them side by side, and succeeds if all their steps pass.
run_lanes() {
  local each lanes=() code=0
  for each; do
    run_lane "$each" &
    lanes+=($!)
  done
  for each in "${lanes[@]}"; do wait "$each" || code=1; done
  return "$code"
}

run_lane() {
  local name code=0
  trap stop_steps TERM
  for name in "${names[@]}"; do
    if [ "${lane_of[$name]}" = "$1" ] && is_chosen "$name"; then run_step "$name" || code=1; fi
  done
  return "$code"
}

# What a step cannot do on this machine it says in lines that begin with SKIPPED; those must be permitted.
run_step() {
  local folder=$logs/$1 started=$SECONDS result=passed rejected
  echo "==> $1"
  CI_REPORTS=$folder/counts timeout --kill-after=30s 30m bash -c "time ${command_of[$1]}" </dev/null >"$folder/output" 2>&1 9>&- &
  wait $! || result="FAILED (exit $?)"
  grep '^SKIPPED: ' "$folder/output" || true
  rejected=$(grep '^SKIPPED: ' "$folder/output" | grep -vF -f <(grep -v -e '^#' -e '^$' .ci/permitted-skips.txt)) || true
  [ -z "$rejected" ] || result="FAILED (not permitted: $rejected)"
  echo "$result in $((SECONDS - started)) s" >"$folder/result"
  echo "==> $1 $(cat "$folder/result")"
  has_passed "$1"
}

# `timeout` gives each step a process group of its own, which Ctrl-C does not reach.
stop_steps() {
  # shellcheck disable=SC2046 # A list of process ids.
  kill $(jobs -p) 2>/dev/null || true
  wait
  exit 130
}

processor_seconds() {
  local name
  for name in "${chosen[@]}"; do tail -n 1 "$logs/$name/output" 2>/dev/null || true; done | awk '/^Processor time/ { sum += $3 + $7 } END { print sum + 0 }'
}

report() {
  local name
  for name in "${chosen[@]}"; do
    if has_passed "$name" || [ ! -f "$logs/$name/output" ]; then continue; fi
    echo "==> The last lines of .ci/logs/$name/output:"
    tail -n 80 "$logs/$name/output" | cut -c 1-300
  done
  echo "==> $SECONDS s in all, and $(processor_seconds) s of processor time without that of containers and detached servers"
  node .ci/summary.mjs "$logs" "${chosen[@]}"
}

# suite NAME OPTION…
suite() {
  npm run --silent -- suite "$@"
}

lint_shell() {
  find .ci deploy scripts test -name node_modules -prune -o -name '*.sh' -exec shellcheck --external-sources .ci/run .ci/setup {} +
}

# loses_records COMMAND…: succeeds if the command fails, and reports lost records.
loses_records() {
  local output code=0
  output=$("$@") || code=$?
  echo "$output"
  [ "$code" -ne 0 ] && grep -q ': lost [1-9]' <<<"$output"
}

export -f suite lint_shell loses_records
