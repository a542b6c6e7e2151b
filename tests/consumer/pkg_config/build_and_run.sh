#!/bin/sh
# build_and_run.sh COMPILER PREFIX DIR: builds and runs hello in DIR with what pkg-config says about the varve
# that is installed in PREFIX.
set -eu
compiler=$1 prefix=$2 dir=$3
hello=$(dirname "$0")/../../../examples/hello.cpp

PKG_CONFIG_PATH=$(find "$prefix" -type d -name pkgconfig)
export PKG_CONFIG_PATH
libdir=$(pkg-config --variable=libdir varve)

rm -rf "$dir"
mkdir -p "$dir"
# shellcheck disable=SC2046
"$compiler" -std=c++20 "$hello" -o "$dir/hello" $(pkg-config --cflags --libs varve)
if nm "$dir/hello" | grep -q FaultyStorage; then
  echo "the program has parts of varve that it does not use" >&2
  exit 1
fi
# shellcheck disable=SC2046
if "$compiler" -std=c++20 -D_GLIBCXX_DEBUG "$hello" -o "$dir/debug" $(pkg-config --cflags --libs varve) \
  2>"$dir/debug.log" || ! grep -q glibcxx_debug "$dir/debug.log"; then
  echo "a program in libstdc++'s debug mode should not link with this varve" >&2
  exit 1
fi
if pkg-config --exists varve-c; then
  if pkg-config --libs varve-c | grep gc-sections; then
    echo "Go's cgo refuses that flag" >&2
    exit 1
  fi
  # shellcheck disable=SC2046
  cc -std=c99 "$(dirname "$hello")/c/hello.c" -o "$dir/hello_c" $(pkg-config --cflags --libs varve-c)
  (cd "$dir" && LD_LIBRARY_PATH=$libdir ./hello_c)
fi
cd "$dir"
LD_LIBRARY_PATH=$libdir ./hello
