# shellcheck shell=bash
# The stages of ./dev ci, ./dev soak and ./dev integration. Sourced by ./dev.
# docs/internals/testing.md says which check belongs to which tier.

ci_stages=(test shipped single asan-core format docs lint)
ci_named_stages=(asan tsan) # with them, a run from cold would take two cores well over an hour
soak_stages=(long asan tsan gcc noexcept shared single analyze sim cluster-sim crash machines fuzz mutants unattended)

passed=0
failed=0
failures=
timings=
ahead= # the descriptor that work_ahead writes to

# what_failed OUTPUT: prints the output of the failed tests, or the last lines if none failed.
what_failed() {
  grep -qE '\*\*\*(Failed|Timeout|Exception|Not Run)' "$1" || { tail -n 40 "$1" && return; }
  awk '/\*\*\*(Failed|Timeout|Exception|Not Run)/ { lines = 80 }
       /^ *[0-9]+\/[0-9]+ Test +#.* Passed / || /^ +Start +[0-9]+:/ { lines = 0 }
       lines-- > 0' "$1"
}

# cpu_seconds [PID]: prints the CPU time of the finished children of this shell, or of that one.
cpu_seconds() {
  awk -v ticks="$(getconf CLK_TCK)" '{ sub(/.*\) /, ""); print int(($14 + $15) / ticks) }' "/proc/${1:-$$}/stat"
}

# step COMMAND..: runs one check and counts its tests, or counts it as one test if it ran no ctest.
step() {
  local output status=0 all bad began=$SECONDS cpu
  cpu=$(cpu_seconds)
  say "$*"
  output=$(mktemp)
  "$@" 2>&1 | tee "$output" || status=1
  # "98% tests passed, 2 tests failed out of 123"
  read -r bad all < <(sed -nE 's/.*tests passed, ([0-9]+) tests failed out of ([0-9]+).*/\1 \2/p' "$output") ||
    { bad=$status all=1; }
  ((status == 0 || bad > 0)) || bad=1 all=$((all + 1))
  ((bad == 0)) || failures+="$(say "failed: $*" && what_failed "$output")"$'\n'
  rm -f "$output"
  failed=$((failed + bad))
  passed=$((passed + all - bad))
  local time
  time=$(say "$* took $((SECONDS - began)) s, and $(($(cpu_seconds) - cpu)) s of CPU time")
  echo "$time"
  timings+=$time$'\n'
}

ci_stage() {
  case $1 in
    test) step ./dev test --ci ;;
    shipped) await_ahead && step ./dev check shipped ;;
    single) VARVE_TEST_BRIEF=1 step ./dev single g++ ;;
    format) step ./dev format --check ;;
    docs) step ./dev docs ;;
    lint) step ./dev lint ;;
    asan-core) step ./dev check asan-core ;;
    asan | tsan) step ./dev check "$1-quick" ;;
  esac
}

soak_stage() {
  local compiler
  case $1 in
    long) step ./dev check-long ;;
    asan | tsan | gcc | noexcept | shared) step ./dev check "$1" ;;
    single) for compiler in g++ clang++; do step ./dev single "$compiler"; done ;;
    analyze) step ./dev lint --analyze ;;
    sim) step ./dev sim --seed "$(date +%y%m%d)0000" --seeds 10000 ;;
    cluster-sim) step ./dev sim cluster --seed "$(date +%y%m%d)0000" --seconds 1800 ;;
    crash) step ./dev crash --seed "$(date +%y%m%d)" --seconds 600 ;;
    machines)
      step ./dev build cluster-sim varve_machines_tests &&
        step env VARVE_TEST_SECONDS=150 build/cluster-sim/tests/varve_machines_tests
      ;;
    fuzz) step ./dev fuzz --seconds 900 ;;
    mutants) step ./dev mutants ;;
    unattended) step ./dev unattended ;;
  esac
}

integration_stage() {
  step "tests/integration/$1/run"
}

# run_tier TIER ALL [STAGE..]: runs the given stages, or every stage in the list ALL.
run_tier() {
  local tier=$1 all=$2 stage
  shift 2
  for stage in "$@"; do
    [[ " $all " == *" $stage "* ]] || die "$tier has no stage '$stage'; choose from: $all"
  done
  local stages
  read -r -a stages <<<"${*:-$all}"
  for stage in "${stages[@]}"; do "${tier}_stage" "$stage"; done
  printf '%s' "$failures" "$timings"
  say "$tier took $((SECONDS / 60)) min $((SECONDS % 60)) s"
  printf '%d passed, %d failed\n' "$passed" "$failed"
  ((failed == 0))
}

# Uses the CPU while tests wait, and prints how much. The later stages repeat what failed here, and
# report it.
work_ahead() {
  nice -n 19 ./dev build shipped &>/dev/null || true
  nice -n 19 /usr/bin/python3 scripts/lint.py --build build/dev --jobs "$(nproc)" &>/dev/null || true
  local shell=$BASHPID
  cpu_seconds "$shell"
}

# Waits for the end of work_ahead, if it runs.
await_ahead() {
  local began=$SECONDS cpu
  [[ -n $ahead ]] && read -r -u "$ahead" cpu || return 0
  timings+=$(say "building shipped and linting ahead took $((SECONDS - began)) s more, and $cpu s of CPU time")$'\n'
}

ci() {
  if (($# == 0)); then
    prepare_ci
    exec {ahead}< <(work_ahead)
    set -- "${ci_stages[@]}"
  fi
  run_tier ci "${ci_stages[*]} ${ci_named_stages[*]}" "$@"
}

soak() {
  if [[ ${1:-} == -* ]]; then timed_soak "$@"; else run_tier soak "${soak_stages[*]}" "$@"; fi
}

integration() {
  local suites=(tests/integration/*/run)
  suites=("${suites[@]%/run}")
  build dev
  export VARVE_BUILD=$PWD/build/dev VARVE=$PWD/build/dev/src/cli/varve
  run_tier integration "${suites[*]##*/}" "$@"
}
