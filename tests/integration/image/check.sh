#!/usr/bin/env bash
# Runs inside the image: the nodes of the Compose file form a cluster and store a record.
set -euo pipefail

stop_nodes() {
  local pid
  for pid in $(jobs -p); do kill "$pid"; done
  wait
}
trap stop_nodes EXIT

# shellcheck source=/dev/null
source /test/nodes.sh
for _ in $(seq 120); do
  varve topic create greetings --replicas 3 --if-not-exists 2>/dev/null && break
  sleep 1
done
echo hello | varve produce greetings --timeout 60s
[[ $(varve consume greetings --timeout 60s) == hello ]]
varve topic describe greetings | grep 'RF=3 W=2 R=2'
