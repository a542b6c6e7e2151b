# shellcheck shell=bash disable=SC2154
# Shared by the suites that build varve as a dependency. Source scripts/packages.sh first.
source tests/support/libraft.sh
source tests/support/parts.sh

# begin_suite NAME: enters an empty directory with a copy of the sources in ./varve.
# The directory is the same in every run, so that ccache serves the next one.
begin_suite() {
  need "${build_packages[@]}" "${module_packages[@]}" git
  need_libraft
  local work=$VARVE_TOOLS/work/$1
  rm -rf "$work"
  mkdir -p "$work/varve"
  tar -c --exclude=./build --exclude=./.git --exclude=./bench-data . | tar -x -C "$work/varve"
  cd "$work" || exit
  export CCACHE_BASEDIR=$work # Conan builds in folders with random names
  hide_system_libraft
  git -C varve init -q -b main
  git -C varve add -A
  git -C varve -c user.name=test -c user.email=test@localhost commit -q -m sources
}

# quietly COMMAND..: keeps the output in ./output, and shows it if the command fails.
quietly() {
  "$@" >output 2>&1 || {
    tail -n 60 output
    die "failed: $*"
  }
}

# refused TEXT COMMAND..: the command must fail with TEXT in its output.
refused() {
  local text=$1
  shift
  if "$@" >output 2>&1; then die "should have failed: $*"; fi
  output_has "$text"
}

# output_has TEXT: the last command's output must contain TEXT.
output_has() {
  grep -qF -- "$1" output || {
    tail -n 60 output
    die "the output lacks '$1'"
  }
}

# build_and_run PROJECT PROGRAM [CMAKE_ARG..]: builds tests/consumer/PROJECT in ./consumer.
build_and_run() {
  local project=$1 program=$2
  shift 2
  rm -rf consumer
  quietly cmake -G Ninja -S "varve/tests/consumer/$project" -B consumer "$@"
  quietly cmake --build consumer
  quietly env -C consumer "./$program"
}

# Prints the names of the optional modules.
all_modules() {
  sed -nE 's/^option\(VARVE_WITH_([A-Z]+) .*/\L\1/p' varve/CMakeLists.txt
}

# Makes every use of the system's libraft fail: its header and its library are shadowed.
hide_system_libraft() {
  mkdir hidden
  echo '#error this is the libraft of the system' >hidden/raft.h
  echo 'INPUT(the-libraft-of-the-system)' >hidden/libraft.so
  export C_INCLUDE_PATH=$PWD/hidden CPLUS_INCLUDE_PATH=$PWD/hidden LDFLAGS="-L$PWD/hidden ${LDFLAGS:-}"
}

# Runs three replicas through a fail-over. The program must contain the private libraft, without
# assertions, and use no other.
run_replicated_log() {
  quietly env -C consumer ./replicated_log
  output_has "has all 201"
  quietly nm consumer/replicated_log
  output_has " varve_raft_step"
  if grep -E ' (raft_[a-z_]+|logInit)$' output; then die "these symbols of libraft are not private"; fi
  if grep -qF 'r->update == NULL' consumer/replicated_log; then die "libraft has its assertions on"; fi
}

# Publishes the sources as ./release.tar.gz, and writes the recipes for it to ./registry.
publish_sources() {
  git -C varve archive --prefix=varve/ -o "$PWD/release.tar.gz" HEAD
  quietly varve/packaging/make_recipes.py --archive release.tar.gz --url "file://$PWD/release.tar.gz" \
    --homepage https://example.com/varve registry
}
