#!/usr/bin/env bash
# Fetches librdkafka and builds its test runner in the given directory, unless it is there already.
# The npm package of Confluent's JavaScript client contains the complete source with the tests.
set -euo pipefail

package=@confluentinc/kafka-javascript@1.10.1 # librdkafka 2.15.1
directory=$1
[[ -x $directory/tests/test-runner ]] && exit

mkdir -p "$directory"
cd "$directory"
if [[ ! -f configure ]]; then
  archive=$(npm pack --silent "$package")
  tar -xzf "$archive" --strip-components=3 package/deps/librdkafka
  rm "$archive"
fi
jobs=${JOBS:-$(nproc)}
{
  ./configure --disable-gssapi --disable-curl --disable-optimization --disable-debug-symbols
  make -j"$jobs" libs
  make -j"$jobs" -C tests build CXXFLAGS="-O0 -fPIC -I../src -I../src-cpp -DWITH_RAPIDJSON=1"
} > build.log 2>&1 || {
  tail -n 30 build.log >&2
  exit 1
}
