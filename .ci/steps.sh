# How .ci/run runs its steps. The lanes "first" and "alone" run one after the other, and then "computing" beside "waiting".
# From the end of the first lane on, the lane "idle" takes the processor time that the others leave.
# Only a failure in the first lane ends the run. No step is retried.
export CI=true CI_IS_BUILT=true
# The last line of a step's output.
export TIMEFORMAT='Processor time: %0U s in programs, %0S s in the kernel'
logs=$PWD/.ci/logs
names=()
chosen=()
declare -A command_of lane_of

lane() {
  current_lane=$1
}

# step NAME COMMAND…
step() {
  names+=("$1")
  command_of[$1]=$(printf '%q ' "${@:2}")
  lane_of[$1]=$current_lane
}

run_steps() {
  local name
  case "${1:-}" in
    --help) echo 'Usage: .ci/run [STEP… | --failed | --list]' && return ;;
    --list) printf '%s\n' "${names[@]}" && return ;;
    --failed) for name in "${names[@]}"; do [ ! -d "$logs/$name" ] || has_passed "$name" || chosen+=("$name"); done ;;
    "") chosen=("${names[@]}") ;;
    *) chosen=("$@") ;;
  esac
  [ ${#chosen[@]} -gt 0 ] || [ -d "$logs" ] || { echo "No step has run yet." >&2 && return 2; }
  [ ${#chosen[@]} -gt 0 ] || { echo "No step has failed." && return; }
  for name in "${chosen[@]}"; do
    [ -n "${command_of[$name]:-}" ] || { echo "There is no step \"$name\"; there are: ${names[*]}" >&2 && return 2; }
  done
  is_chosen build || chosen=(build "${chosen[@]}")
  lock_checkout
  for name in "${chosen[@]}"; do reset_logs "$name"; done
  trap stop_steps INT TERM
  if run_lanes first; then
    run_lane idle &
    run_lanes alone || true
    run_lanes computing waiting || true
    wait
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
  local folder=$logs/$1 started=$SECONDS result=passed rejected limit=30m niceness=0
  if [ "${lane_of[$1]}" = idle ]; then limit=80m niceness=19; fi
  echo "==> $1"
  CI_REPORTS=$folder/counts timeout --kill-after=30s "$limit" nice -n "$niceness" bash -c "time ${command_of[$1]}" </dev/null >"$folder/output" 2>&1 9>&- &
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
  kill $(jobs -p) 2>/dev/null || true
  wait
  exit 130
}

report() {
  local name
  for name in "${chosen[@]}"; do
    if has_passed "$name" || [ ! -f "$logs/$name/output" ]; then continue; fi
    echo "==> The last lines of .ci/logs/$name/output:"
    tail -n 80 "$logs/$name/output" | cut -c 1-300
  done
  echo "==> $SECONDS s in all"
  node .ci/summary.mjs "$logs" "${chosen[@]}"
}

# suite NAME OPTION…
suite() {
  npm run --silent -- suite "$@"
}

# on_node VERSION COMMAND…
on_node() {
  local folder="$PWD/node_modules/.cache/node-$1"
  # npm can hang while it unpacks, and then ignores SIGTERM.
  [ -x "$folder/node_modules/node/bin/node" ] ||
    timeout --signal=KILL 10m npm install --silent --ignore-scripts=false --prefix "$folder" "node@$1" ||
    { echo "npm could not install node@$1: exit code $? (137: it took over 10 minutes)" >&2 && return 1; }
  PATH="$folder/node_modules/node/bin:$PATH" "${@:2}"
}

# with_build COMMAND…
with_build() {
  npm run --silent build && "$@"
}

# loses_records COMMAND…: succeeds if the command fails, and reports lost records.
loses_records() {
  local output code=0
  output=$("$@") || code=$?
  echo "$output"
  [ "$code" -ne 0 ] && grep -q ': lost [1-9]' <<<"$output"
}

export -f suite on_node with_build loses_records
