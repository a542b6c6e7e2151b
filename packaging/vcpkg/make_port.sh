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

# Only GNU tar can set the order, times and modes itself, and macOS has bsdtar. So a copy gets them.
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
tar -cf - -C "$checkout" CMakeLists.txt LICENSE cmake include packaging/systemd packaging/varve.json proto src |
  tar -xf - -C "$copy"
chmod -R a=rX,u+w "$copy"
TZ=UTC0 find "$copy" -exec touch -h -t 197001020000 {} +
case $(tar --version) in
  *bsdtar*) user=--uid group=--gid ;;
  *) user=--owner group=--group ;;
esac
(cd "$copy" && find . ! -type d | LC_ALL=C sort |
  COPYFILE_DISABLE=1 tar -cf - --format=ustar --numeric-owner "$user" 0 "$group" 0 -T -) >"$1/varve/sources.tar"
echo "wrote $1/varve; add $1 to the overlay-ports of your manifest, or run:"
# Without --classic, vcpkg refuses this in or below a folder with a manifest, such as the checkout.
echo "  vcpkg install --classic varve --overlay-ports=$1"
