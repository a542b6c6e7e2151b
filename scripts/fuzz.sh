# shellcheck shell=bash
# ./dev fuzz. Sourced by ./dev.

# fuzz_one TARGET SECONDS: adds to executions and crashes, and says in a line how it went.
fuzz_one() {
  local target=$1 seconds=$2 max_len=4096 status=0 count rate coverage crash
  [[ $target != segment ]] || max_len=8192
  local program=build/$preset/tests/fuzz/varve_${target}_fuzz
  local found=build/fuzz/corpus/$target crashes=build/fuzz/crashes/$target log=build/fuzz/$target.log
  mkdir -p "$found" "$crashes"
  "$program" --seeds "$found"
  local inputs=("$found")
  [[ ! -d tests/fuzz/corpus/$target ]] || inputs+=("tests/fuzz/corpus/$target")
  "$program" -max_total_time="$seconds" -max_len="$max_len" -timeout=10 -rss_limit_mb=1024 \
    -print_final_stats=1 -artifact_prefix="$crashes/" "${inputs[@]}" >"$log" 2>&1 || status=$?
  count=$(sed -nE 's/^stat::number_of_executed_units: *//p' "$log")
  rate=$(sed -nE 's/^stat::average_exec_per_sec: *//p' "$log")
  coverage=$(sed -nE 's/.* cov: ([0-9]+) .*/\1/p' "$log" | tail -n 1)
  printf '%-8s %10d executions %8d/s  coverage %5d' \
    "$target" "${count:-0}" "${rate:-0}" "${coverage:-0}"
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
  local share=$((seconds / ${#targets[@]})) executions=0 crashes_all=0
  ((share > 0)) || share=1
  say "fuzzing each target for $share s; new inputs go to build/fuzz/corpus"
  for target in "${targets[@]}"; do fuzz_one "$target" "$share"; done
  printf '%d executions, %d crashes\n' "$executions" "$crashes_all"
  ((crashes_all == 0))
}
