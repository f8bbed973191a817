#!/usr/bin/env bash
# The tests that kafka-python, sarama and kafka-go bring for groups, against an Ottla that this script starts (npm run build comes first). Needs Python 3
# with venv, Go and a network; takes some minutes, most of them to build. docs/reference/compatibility.md says which tests are skipped, and why.
#   test/compat/suites.sh [DIRECTORY]     downloads and builds there, and keeps it for the next run
set -euo pipefail
repository=$(realpath "$(dirname "$0")/../..")
work=${1:-${TMPDIR:-/tmp}/ottla-suites}
mkdir -p "$work"
cd "$work"
started=()
failed=()
data=$(mktemp -d)
trap 'kill "${started[@]}" 2>/dev/null; wait; rm -rf "$data"' EXIT

# NODE PORT OF-HOW-MANY FIRST-PORT: members of a suite ask for short sessions.
node_at() {
  local voters="" n
  for ((n = 1; n <= $3; n++)); do voters+="${voters:+,}$n@127.0.0.1:$(($4 + 2000 + n))"; done
  node "$repository/packages/cli/bin/ottla.cjs" start "--data.dir=$data/$4-$1" "--node.id=$1" "--controller.quorum.voters=$voters" \
    "--listeners=127.0.0.1:$2" "--grpc.listeners=127.0.0.1:$(($4 + 1000 + $1))" "--node.listeners=127.0.0.1:$(($4 + 2000 + $1))" \
    "--http.listeners=127.0.0.1:$(($4 + 3000 + $1))" --group.min.session.timeout.ms=100 --auto.create.topics.enable=true >"$data/$4-$1.log" 2>&1 &
  started+=($!)
}

# Waits up to 30 s until a port takes connections.
listening() {
  for _ in {1..150}; do
    (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null && return
    sleep 0.2
  done
  echo "Nothing listens on port $1; see $data" >&2
  return 1
}

go_tests() { # FOLDER MODULE VERSION TAGS
  [ -x "$1/suite.test" ] && return
  rm -rf "$1"
  cp -r "$(cd / && GOFLAGS=-mod=mod go mod download -json "$2@$3" | sed -n 's/.*"Dir": "\(.*\)".*/\1/p')" "$1"
  chmod -R u+w "$1"
  (cd "$1" && go test -mod=mod -tags "$4" -c -o suite.test .)
}

node_at 1 9092 1 9092
for n in 1 2 3; do node_at "$n" "$((29090 + n))" 3 29091; done
listening 9092

echo "==> kafka-python 3.0.7"
python=$work/python/bin/python
[ -x "$python" ] || { python3 -m venv python && "$python" -m pip install -q kafka-python==3.0.7 pytest==9.2.0 pytest-mock==3.17.0 pytest-timeout==2.4.0; }
if [ ! -d kafka_python-3.0.7 ]; then
  "$python" -m pip download -q --no-deps --no-binary kafka-python kafka-python==3.0.7
  tar xzf kafka_python-3.0.7.tar.gz
fi
# The package lacks the module that starts brokers. A broker that runs already needs next to nothing of it.
touch kafka_python-3.0.7/test/__init__.py
mkdir -p kafka_python-3.0.7/servers/4.3/kafka-bin
cat >kafka_python-3.0.7/test/service.py <<'P'
class ExternalService:
    def __init__(self, host, port):
        self.host, self.port = host, port

    def open(self):
        pass

    close = open


class SpawnedService:
    pass
P
# One test expects the release that the client infers from ApiVersions. 4.3 is the newest that this client knows.
(cd kafka_python-3.0.7 && KAFKA_VERSION=4.3 KAFKA_URI=kafka://127.0.0.1:9092 "$python" -m pytest -q -W ignore --timeout 60 --show-capture=no \
  test/integration/test_consumer_integration.py test/integration/test_admin_integration.py -k "group or consumer or offset") || failed+=(kafka-python)

echo "==> sarama 1.50.2"
go_tests sarama github.com/IBM/sarama v1.50.2 functional
# The suite asks Toxiproxy for the addresses of its brokers; these tests disturb no connection.
# shellcheck disable=SC2016 # JavaScript expands these.
node -e 'require("node:http").createServer((request, response) => {
  if (request.url === "/reset") return response.writeHead(204).end();
  const name = request.url.split("/")[2] ?? "", address = `127.0.0.1:${29090 + Number(name.at(-1))}`;
  response.end(JSON.stringify({ name, listen: address, upstream: address, enabled: true, toxics: [] }));
}).listen(8474, "127.0.0.1")' &
started+=($!)
for port in 8474 29091 29092 29093; do listening "$port"; done
summary() { grep --line-buffered -E '^ *--- (PASS|FAIL|SKIP)|^panic:' || true; }
(cd sarama && TOXIPROXY_ADDR=http://127.0.0.1:8474 KAFKA_VERSION=4.0.0 ./suite.test -test.v -test.timeout 5m \
  -test.run 'TestFuncConsumerGroup|TestFuncOffsetManager' 2>&1 | summary) || failed+=(sarama)

echo "==> kafka-go 0.4.51"
go_tests kafka-go github.com/segmentio/kafka-go v0.4.51 ""
(cd kafka-go && KAFKA_VERSION=2.8.1 ./suite.test -test.v -test.timeout 5m -test.run 'Txn|Group|Heartbeat|FindCoordinator|Offset|Generation|Rebalance' \
  -test.skip 'TestClientFindCoordinator|TestReaderConsumerGroup/(consumer_group_commits_on_close|verify_offset|consumer_group_rebalance$)' \
  2>&1 | summary) || failed+=(kafka-go)

if ((${#failed[@]} > 0)); then
  echo "Tests of these clients failed: ${failed[*]}" >&2
  exit 1
fi
