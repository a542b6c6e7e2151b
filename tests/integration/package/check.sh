#!/usr/bin/env bash
# The part of the suite that runs inside the fresh system.
set -euo pipefail

say() { printf '== %s\n' "$*"; }
fail() {
  echo "failed: $*" >&2
  exit 1
}
apt_get() { apt-get -q -y --no-install-recommends "$@" >apt.log 2>&1 || fail "$(tail -n 30 apt.log)"; }

unit=/usr/lib/systemd/system/varve.service
server=
trap '[[ -z $server ]] || pkill -KILL -P "$server"' EXIT

# Runs the unit's command as the unit's user, and records its system calls.
start_server() {
  local command
  read -r -a command < <(sed -n 's/^ExecStart=//p' "$unit")
  : >server.log
  strace -f -qq -c -U name -o calls -u varve "${command[@]}" 2>>server.log &
  server=$!
  until grep -q ' ready$' server.log; do
    kill -0 "$server" || fail "$(cat server.log)"
    sleep 0.1
  done
}

stop_server() {
  pkill -TERM -P "$server"
  wait "$server" || fail "$(cat server.log)"
  server=
}

consume() { timeout 120 kcat -q -b 127.0.0.1:9092 -C -t greetings -e; }

# Prints the system calls in a group of systemd's.
calls_in() {
  local name
  systemd-analyze syscall-filter "$1" | sed -nE 's/^ +([@a-z_][a-z0-9_-]*)$/\1/p' | while read -r name; do
    if [[ $name == @* ]]; then calls_in "$name"; else echo "$name"; fi
  done
}

install_packages() {
  say "installing the core, which needs no other package"
  dpkg -i libvarve[0-9]*.deb libvarve-c[0-9]*.deb libvarve-core-dev_*.deb >/dev/null

  say "installing the command with only its own dependencies"
  apt_get update
  apt_get install ./varve_*.deb ./libvarve-modules*.deb
  varve --version
  apt_get install ./libvarve-dev_*.deb cmake g++ iproute2 kcat make pkg-config procps strace systemd
}

check_service() {
  say "serving kcat"
  ip link set lo up
  [[ $(stat -c '%U %a' /var/lib/varve) == 'varve 750' ]] || fail "the data directory's owner or mode"
  start_server
  seq 1000 | timeout 120 kcat -b 127.0.0.1:9092 -P -t greetings
  consume | cmp - <(seq 1000)
  varve topic list | grep greetings
  stop_server

  say "checking the unit"
  [[ -z $(systemd-analyze verify --man=no "$unit" 2>&1 | tee /dev/stderr) ]] || fail "$unit"
  systemd-analyze security --offline=yes --threshold=20 "$unit" | tail -n 1
  grep -qx fdatasync calls || fail "strace recorded nothing"
  if grep -xE '[a-z0-9_]+' calls | grep -vxE 'syscall|total' | grep -vxFf <(calls_in @system-service); then
    fail "the unit forbids these system calls"
  fi
}

check_files() {
  zgrep -q 'varve serve DIR' /usr/share/man/man1/varve.1.gz
  varve completion bash | cmp - /usr/share/bash-completion/completions/varve
  varve completion zsh | cmp - /usr/share/zsh/vendor-completions/_varve
  grep -q MIT /usr/share/doc/varve/copyright
  grep -q LGPL /usr/share/doc/libvarve-modules*/third-party/libraft
  grep -q BSD /usr/share/doc/libvarve[0-9]*/third-party/libxxhash
}

# build_readme_program DIRECTORY [CMAKE_ARG..]
build_readme_program() {
  cat >CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 3.22)
project(readme LANGUAGES CXX)
find_package(varve 0.1 REQUIRED COMPONENTS auth c cluster compress encrypt grpc http kafka raft stream telemetry tier)
add_executable(readme readme.cpp)
target_link_libraries(readme PRIVATE varve::core)
END
  cmake -B "$@" >/dev/null
  cmake --build "$1" >/dev/null
  [[ $(env -C "$1" ./readme) == '0 paid' ]] || fail "the README's program"
}

check_library() {
  say "building the README's first program with CMake and with pkg-config"
  build_readme_program installed
  # shellcheck disable=SC2046 # separate flags
  g++ -std=c++20 readme.cpp -o readme $(pkg-config --cflags --libs varve)
  [[ $(./readme) == '0 paid' ]] || fail "the README's program"
}

check_removal() {
  say "an upgrade keeps the configuration, and a purge keeps the data"
  echo '// edited' >>/etc/varve/varve.json
  dpkg -i varve_*.deb >/dev/null
  grep -q edited /etc/varve/varve.json
  for file in ./*.deb; do dpkg-deb -f "$file" Package; done | xargs dpkg --purge >/dev/null
  [[ ! -e /usr/bin/varve && ! -e /etc/varve ]] || fail "files were left"

  say "using the tarball"
  mkdir unpacked
  tar -xzf varve-*.tar.gz -C unpacked --strip-components=1
  build_readme_program from_tarball "-DCMAKE_PREFIX_PATH=$PWD/unpacked"
  [[ $(unpacked/bin/varve read from_tarball/orders) == paid ]] || fail "the tarball's command"

  dpkg -i ./*.deb >/dev/null
  start_server
  consume | cmp - <(seq 1000)
  stop_server
}

if [[ $1 == install ]]; then
  install_packages
else
  check_service
  check_files
  check_library
  check_removal
fi
