#!/usr/bin/env bash
# Shows a replicated log survive its leader: starts examples/replicated_service.cpp three times, has a client write, kills
# the leader in the middle of it, and asks the others for everything that was acknowledged. Then it restarts all nodes, which
# restore their checkpoints, and asks again.
#
#   scripts/replicated_service.sh BUILD_DIR
set -euo pipefail

writes=300
patience=60 # seconds

if (($# != 1)) || [[ ! -d $1 ]]; then
  echo "usage: scripts/replicated_service.sh BUILD_DIR" >&2
  exit 2
fi
program=$(find "$1" -type f -name replicated_service -perm -u+x -print -quit)
if [[ -z $program ]]; then
  echo "replicated_service: there is none in $1; build the examples with varve::raft first" >&2
  exit 1
fi

work=$(mktemp -d)
pids=()
clean_up() {
  local pid
  for pid in "${pids[@]}"; do kill -9 "$pid" 2>/dev/null || true; done
  wait 2>/dev/null || true
  rm -rf "$work"
}
trap clean_up EXIT
trap '' PIPE # whoever is written to may be gone

is_taken() {
  (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null
}

# Six ports in a row that nobody has, below those that the system gives away.
choose_ports() {
  local port
  while :; do
    first=$((10000 + RANDOM % 20000))
    for ((port = first; port < first + 6; ++port)); do
      is_taken "$port" && continue 2
    done
    return 0
  done
}

# connect PORT: from now on clients ask there.
connect() {
  port=$1
  exec 3>&- 3<&- || true
  { exec 3<>"/dev/tcp/127.0.0.1/$port"; } 2>/dev/null
}

# ask WORD..: asks whoever leads until there is an answer, and puts it into $answer. Whatever may have been done or not is
# done again: here that makes no difference.
ask() {
  local end=$((SECONDS + patience))
  while ((SECONDS < end)); do
    answer=
    { printf '%s\n' "$*" >&3 && read -r -t 10 answer <&3; } 2>/dev/null || true
    case $answer in
      LEADER*) connect "${answer#LEADER }" || true ;;
      AGAIN | UNKNOWN) sleep 0.02 ;;
      '') connect $((first + 3 + RANDOM % 3)) || sleep 0.02 ;;
      *) return 0 ;;
    esac
  done
  echo "nobody answered '$*' for $patience s" >&2
  return 1
}

write_all() {
  local i
  for ((i = 0; i < writes; ++i)); do
    ask SET "key$i" "value $i"
    [[ $answer == OK ]] || { echo "SET key$i: $answer" >&2 && return 1; }
    echo "$i" >>"$work/acknowledged"
  done
}

acknowledged() {
  wc -l <"$work/acknowledged"
}

start_nodes() {
  local i
  pids=()
  for i in 0 1 2; do
    "$program" "$work/node$i" $((i + 1)) "${nodes[@]}" 3>&- &
    pids+=($!)
  done
}

count_lost() {
  local i
  lost=0
  for ((i = 0; i < writes; ++i)); do
    ask GET "key$i"
    [[ $answer == "VALUE value $i" ]] || lost=$((lost + 1))
  done
}

choose_ports
nodes=()
for i in 0 1 2; do nodes+=("127.0.0.1:$((first + i))/$((first + 3 + i))"); done
start_nodes

: >"$work/acknowledged"
port=
write_all &
writer=$!
while (($(acknowledged) < writes / 2)); do
  kill -0 "$writer" 2>/dev/null || { echo "the writer gave up" >&2 && exit 1; }
  sleep 0.01
done

ask GET key0 # whoever answers leads
leader=$((port - first - 3))
kill -9 "${pids[leader]}"
wait "${pids[leader]}" 2>/dev/null || true # else the shell tells of it, too
echo "== killed node $((leader + 1)), which led, after $(acknowledged) of $writes writes"
wait "$writer"

count_lost
echo "== node $((port - first - 2)) leads now: $(acknowledged) writes were acknowledged, $lost of them are lost"
((lost == 0))

unset 'pids[leader]'
{ kill -9 "${pids[@]}" && wait; } 2>/dev/null
checkpoints=$(find "$work" -name '*.checkpoint' | wc -l)
start_nodes
count_lost
echo "== restarted all nodes from $checkpoints checkpoints: $lost writes are lost"
((checkpoints > 0 && lost == 0))
