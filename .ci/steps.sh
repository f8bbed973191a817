# How .ci/run runs its steps. A step that fails does not end the run; its last lines are repeated at the end, before the count of tests.
export CI=true
CI_REPORTS="$(mktemp -d)"
export CI_REPORTS
scratch=$(mktemp -d)
failures=""
background=()

finish() {
  local code=$?
  [ -z "$failures" ] || code=1
  printf '%s' "$failures"
  node .ci/summary.mjs "$CI_REPORTS" || code=1
  rm -rf "$CI_REPORTS" "$scratch"
  exit "$code"
}
trap finish EXIT

# step COMMAND…: what it cannot do on this machine it says in lines that begin with SKIPPED; those must be permitted.
step() {
  local name=${STEP_NAME:-$*} output=$scratch/output code=0 rejected started=$SECONDS
  echo "==> $name"
  : >"$output"
  "$@" </dev/null >>"$output" 2>&1 &
  tail -n +1 -f -s 0.2 --pid=$! "$output"
  wait $! || code=$?
  rejected=$(grep '^SKIPPED: ' "$output" | grep -vF -f <(grep -v -e '^#' -e '^$' .ci/permitted-skips.txt)) || true
  if [ "$code" -ne 0 ] || [ -n "$rejected" ]; then
    failures+="==> $name FAILED (exit $code)${rejected:+, not permitted: $rejected}. Its last lines:"$'\n'"$(tail -n 30 "$output" | cut -c 1-300)"$'\n'
  fi
  echo "==> $name: $((SECONDS - started)) s"
}

# script NAME ARGUMENT…: an npm script, with a time limit.
script() {
  timeout --kill-after=30s 20m npm run --silent -- "$@"
}

# on_node VERSION COMMAND…
on_node() {
  local folder="$scratch/node-$1"
  [ -x "$folder/node_modules/node/bin/node" ] || npm install --silent --ignore-scripts=false --prefix "$folder" "node@$1" || return
  PATH="$folder/node_modules/node/bin:$PATH" "${@:2}"
}

# in_background "SCRIPT ARGUMENT…"…: runs these one after the other, beside the steps that follow. await_background reports each as a step.
in_background() {
  local at=${#background[@]} each code started
  background+=("$@")
  for each; do
    code=0 started=$SECONDS
    script $each </dev/null >"$scratch/$at" 2>&1 || code=$?
    echo "($((SECONDS - started)) s in the background)" >>"$scratch/$at"
    echo "$code" >"$scratch/$at.code"
    at=$((at + 1))
  done &
}

await_background() {
  local at
  for at in "${!background[@]}"; do STEP_NAME=${background[at]} step result_of "$at"; done
}

result_of() {
  until [ -s "$scratch/$1.code" ]; do sleep 0.5; done
  cat "$scratch/$1"
  return "$(cat "$scratch/$1.code")"
}

# loses_records COMMAND…: succeeds if the command fails, and reports lost records.
loses_records() {
  local output code=0
  output=$("$@") || code=$?
  echo "$output"
  [ "$code" -ne 0 ] && grep -q ': lost [1-9]' <<<"$output"
}
