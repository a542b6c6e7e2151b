#!/bin/sh
# Writes a vcpkg port that contains the current sources to DIR/varve, and libraft's port beside it.
# Use DIR as an overlay.
# Equal sources give an equal port, so vcpkg reuses a cached binary exactly if they are unchanged.
set -eu

if [ $# -ne 1 ] || [ "${1#-}" != "$1" ]; then
  echo "usage: $0 DIR" >&2
  exit 2
fi
checkout=$(cd "$(dirname "$0")/../.." && pwd)

mkdir -p "$1"
cp -RL "$checkout"/packaging/vcpkg/ports/* "$1"
tar -cf "$1/varve/sources.tar" -C "$checkout" --format=gnu --sort=name --mtime=@0 --numeric-owner \
  --owner=0 --group=0 --mode=a=rX,u+w \
  CMakeLists.txt LICENSE cmake include packaging/systemd packaging/varve.json proto src
echo "wrote $1/varve; install it with: vcpkg install varve --overlay-ports=$1"
