#!/bin/sh
# Sends a file through `varve serve` with kcat, kills the server while it receives and again while a
# consumer group is halfway, and compares what the group read with the file.
#
#   scripts/demo_broker.sh VARVE FILE WORK_DIR
set -eu
export LC_ALL=C

varve=$1
source=$2
work=$3
address=127.0.0.1:0
server=
producer=

stop_all() {
  for process in $producer $server; do kill -9 "$process" 2>/dev/null || true; done
}
trap stop_all EXIT
trap 'exit 130' INT TERM

# The first start picks a free port; later ones reuse it, so that clients reconnect.
start_server() {
  : >"$work/serve.log"
  "$varve" serve "$work/broker" --kafka "$address" --set groups.initial_rebalance_delay=0 \
    2>>"$work/serve.log" 3>&- &
  server=$!
  until grep -q ' ready$' "$work/serve.log"; do
    if ! kill -0 "$server" 2>/dev/null; then
      cat "$work/serve.log" >&2
      exit 1
    fi
    sleep 0.05
  done
  address=$(sed -n 's/.* listening .*address=\([^ ]*\).*/\1/p' "$work/serve.log")
}

kill_and_restart() {
  echo "== kill -9 of the server, then a restart"
  kill -9 "$server"
  wait "$server" 2>/dev/null || true
  start_server
}

read_as_group() {
  timeout 300 kcat -b "$address" -G demo -X auto.offset.reset=earliest -q "$@" lines
}

rm -rf "$work/broker" "$work/pipe"
mkfifo "$work/pipe"
half=$(($(wc -l <"$source") / 2))
start_server
echo "== varve serve listens on $address; kcat sends the file, one record per line"

# kcat skips empty lines, so each line gets a prefix. -E keeps it running while the server is down.
kcat -b "$address" -P -t lines -E -X enable.idempotence=true -X queue.buffering.max.messages=20000 \
  <"$work/pipe" 2>"$work/kcat.log" &
producer=$!
exec 3>"$work/pipe"
head -n "$half" "$source" | sed 's/^/>/' >&3
kill_and_restart
tail -n "+$((half + 1))" "$source" | sed 's/^/>/' >&3
exec 3>&-
if ! wait "$producer"; then
  cat "$work/kcat.log" >&2
  exit 1
fi
producer=

echo "== a consumer group reads $half records and commits its offset"
read_as_group -c "$half" >"$work/consumed"
kill_and_restart
echo "== the group reads the rest"
read_as_group -e >>"$work/consumed"

kill "$server"
wait "$server"
server=
sed 's/^>//' "$work/consumed" | cmp "$source" -
echo "the group read all $(wc -l <"$work/consumed") lines once and in order"
