# shellcheck shell=bash
# ./dev soak --minutes N. Sourced by ./dev.

# raft_seeds SEED SECONDS
raft_seeds() {
  local seed=$1 end=$((SECONDS + $2))
  for (( ; SECONDS < end; seed += 20)); do
    build/cluster-sim/tests/sim/varve_sim --seed "$seed" --seeds 20 || return
  done
}

# The shares are seconds of each minute. The cluster simulator divides its own among tiny and long plans.
timed_soak_stage() {
  local tests=build/cluster-sim/tests
  local cluster=("$tests/cluster_sim/varve_cluster_sim" --seed "$first_seed" --counters)
  case $1 in
    cluster-sim) step "${cluster[@]}" --seconds $((minutes * 30)) ;;
    sim) step raft_seeds "$first_seed" $((minutes * 4)) ;;
    crash) step "$tests/crash/varve_crash" --seed "$first_seed" --seconds $((minutes * 6)) ;;
    fuzz) step ./dev fuzz --quick --seconds $((minutes * 10)) ;;
    machines) step env VARVE_TEST_SECONDS="$minutes" "$tests/varve_machines_tests" ;; # for each of four
    mutants) step ./dev mutants --since "$since" --seconds $((minutes * 6)) ;;
  esac
}

timed_soak() {
  local minutes='' since='' first_seed=$((EPOCHSECONDS * 1000))
  while (($#)); do
    [[ $1 != --*=* ]] || set -- "${1%%=*}" "${1#*=}" "${@:2}"
    case $1 in
      --minutes) minutes=${2:-} ;;
      --since) since=${2:-} ;;
      *) die "soak has no option '$1'; use --minutes N [--since COMMIT], or name stages" ;;
    esac
    shift 2 || die "$1 needs a value"
  done
  [[ $minutes =~ ^[1-9][0-9]{0,4}$ ]] || die "--minutes needs a whole number from 1 to 99999"
  need git
  since=${since:-$(git rev-list -1 --before='1 day ago' HEAD)}
  [[ -n $since ]] || die "this clone has no commit that is a day old; add --since COMMIT"
  git rev-parse --quiet --verify "$since^{commit}" >/dev/null || die "--since: '$since' is no commit"
  build cluster-sim varve_cluster_sim varve_sim varve_crash varve_machines_tests
  run_tier timed_soak "cluster-sim sim crash machines fuzz mutants"
}
