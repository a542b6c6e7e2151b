#!/usr/bin/env bash
# Runs three nodes on loopback until it is interrupted. The data in WORK_DIR is kept.
#
#   scripts/local_cluster.sh VARVE WORK_DIR
#
# The nodes use three ports each from $KAFKA_PORT (9092), $HTTP_PORT (8080) and $CLUSTER_PORT (7401).
set -euo pipefail

varve=$1
work=$2
pids=()

address() { echo "127.0.0.1:$(($1 + $2 - 1))"; }
addresses() { echo "$(address "$1" 1),$(address "$1" 2),$(address "$1" 3)"; }

kafka=${KAFKA_PORT:-9092}
http=${HTTP_PORT:-8080}
cluster=${CLUSTER_PORT:-7401}

stop_nodes() {
  for pid in $(jobs -pr); do kill "$pid" 2>/dev/null || true; done
  wait
}
trap stop_nodes EXIT
trap 'exit 0' INT TERM

mkdir -p "$work"
for n in 1 2 3; do
  : >"$work/node$n.log"
  "$varve" serve "$work/node$n" --cluster "$(address "$cluster" $n)" --peers "$(addresses "$cluster")" \
    --kafka "$(address "$kafka" $n)" --http "$(address "$http" $n)" 2>>"$work/node$n.log" &
  pids[n]=$!
done

until [[ $(cat "$work"/node[123].log | grep -c ' ready$') == 3 ]]; do
  for n in 1 2 3; do
    kill -0 "${pids[n]}" 2>/dev/null && continue
    tail -n 1 "$work/node$n.log" >&2
    echo "node $n did not start; KAFKA_PORT, HTTP_PORT and CLUSTER_PORT choose other ports" >&2
    exit 1
  done
  sleep 0.1
done

cat <<END
Three nodes are running as processes ${pids[*]}. Their data and logs are in $work.

  Kafka clients  $(addresses "$kafka")
  Console        http://$(address "$http" 1)

  $varve topic create orders --partitions 6 --broker $(addresses "$kafka")
  $varve node list $(addresses "$cluster")

Kill one process to see a fail-over. Press Ctrl-C to stop all.
END
wait
