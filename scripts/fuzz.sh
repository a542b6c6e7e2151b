# shellcheck shell=bash
# ./dev fuzz. Sourced by ./dev.

# weight_of TARGET: its share of the time. An input that opens a log or a broker is slow.
weight_of() {
  case $1 in
    index | journal | ring | segment | http_request | queue_request) echo 4 ;;
    *) echo 1 ;;
  esac
}

# fuzz_one TARGET SECONDS: adds to executions and crashes, and says in a line how it went.
fuzz_one() {
  local target=$1 seconds=$2 max_len=4096 status=0 count rate coverage crash replayed
  [[ $target != segment ]] || max_len=8192
  local program=build/$preset/tests/fuzz/varve_${target}_fuzz
  local found=build/fuzz/corpus/$target crashes=build/fuzz/crashes/$target log=build/fuzz/$target.log
  mkdir -p "$found" "$crashes"
  "$program" --seeds "$found"
  local inputs=("$found")
  [[ ! -d tests/fuzz/corpus/$target ]] || inputs+=("tests/fuzz/corpus/$target")
  # The entropic schedule takes half of the time if each input covers thousands of edges. The replay
  # of a crash has ASan's defaults, and so the whole stack of each allocation.
  local entropic=$(($(weight_of "$target") == 1))
  ASAN_OPTIONS=quarantine_size_mb=32:malloc_context_size=2:${ASAN_OPTIONS:-} \
    "$program" -max_total_time="$seconds" -max_len="$max_len" -timeout=10 -rss_limit_mb=1024 \
    -entropic="$entropic" -print_funcs=0 -print_final_stats=1 -artifact_prefix="$crashes/" \
    "${inputs[@]}" >"$log" 2>&1 || status=$?
  replayed=$(sed -nE 's/^#([0-9]+)\s+INITED.*/\1/p' "$log")
  count=$(sed -nE 's/^stat::number_of_executed_units: *//p' "$log")
  rate=$(sed -nE 's/^stat::average_exec_per_sec: *//p' "$log")
  coverage=$(sed -nE 's/.* cov: ([0-9]+) .*/\1/p' "$log" | tail -n 1)
  printf '%-15s %10d executions (%5d from the corpus) %8d/s  coverage %5d' \
    "$target" "${count:-0}" "${replayed:-0}" "${rate:-0}" "${coverage:-0}"
  executions=$((executions + ${count:-0}))
  if ((status == 0)); then
    printf '\n'
    return 0
  fi
  crashes_all=$((crashes_all + 1))
  crash=$(sed -nE 's/.*Test unit written to (.*)/\1/p' "$log" | tail -n 1)
  if [[ -n $crash ]]; then
    printf '  CRASH, replay it: %s %s\n' "$program" "$crash"
  else
    printf '  FAILED, see %s\n' "$log"
  fi
}

fuzz() {
  local seconds=300 preset=fuzz targets=() target
  while (($#)); do
    case $1 in
      --seconds)
        [[ ${2:-} =~ ^[1-9][0-9]*$ ]] || die "--seconds needs a positive number"
        seconds=$2
        shift 2
        ;;
      --quick)
        preset=fuzz-quick
        shift
        ;;
      *)
        [[ -f tests/fuzz/$1_fuzz.cpp ]] || die "there is no fuzz target '$1'"
        targets+=("$1")
        shift
        ;;
    esac
  done
  if ((${#targets[@]} == 0)); then
    targets=(tests/fuzz/*_fuzz.cpp)
    if [[ $preset == fuzz-quick ]] && ((seconds < 360)); then
      say "leaving out the targets above stream, whose build would take far longer than this run"
      mapfile -t targets < <(grep -LE '#include "(cluster|auth|kafka|http|cli)/' "${targets[@]}")
    fi
    targets=("${targets[@]##*/}")
    targets=("${targets[@]%_fuzz.cpp}")
  fi
  local programs=("${targets[@]/#/varve_}")
  build "$preset" "${programs[@]/%/_fuzz}"
  local weights=0 share executions=0 crashes_all=0
  for target in "${targets[@]}"; do weights=$((weights + $(weight_of "$target"))); done
  say "fuzzing for $seconds s; new inputs go to build/fuzz/corpus"
  for target in "${targets[@]}"; do
    share=$((seconds * $(weight_of "$target") / weights))
    fuzz_one "$target" $((share > 0 ? share : 1))
  done
  printf '%d executions, %d crashes\n' "$executions" "$crashes_all"
  ((crashes_all == 0))
}
