# shellcheck shell=bash
# For suites whose parts can be selected by name. Source scripts/packages.sh first.

# choose_parts ALL [PART..]: selects the given parts, or every part in the list ALL.
choose_parts() {
  local all=$1 part
  shift
  for part in "$@"; do
    [[ " $all " == *" $part "* ]] || die "there is no part '$part'; choose from: $all"
  done
  read -r -a chosen_parts <<<"${*:-$all}"
}

# Calls the function part_NAME for each selected part.
run_parts() {
  local name
  for name in "${chosen_parts[@]}"; do
    say "part $name"
    "part_$name"
  done
  say "passed: ${chosen_parts[*]}"
}
