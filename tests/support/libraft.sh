# shellcheck shell=bash disable=SC2034
# Source scripts/packages.sh first.
source scripts/debian_root.sh

# need_libraft: downloads libraft 0.22.1 from bookworm-backports, without installing it. Sets
# libraft_archive to the source archive that varve pins, and libraft_prefix to Debian's build of it.
# apt runs with its own sources and lists, so the system's stay as they are.
need_libraft() {
  local prefix=$VARVE_TOOLS/deb/libraft-0.22.1 mirror package kind
  libraft_archive=$prefix/raft_0.22.1.orig.tar.gz
  libraft_prefix=$prefix/usr
  [[ ! -f $prefix/installed ]] || return 0
  mirror=$(debian_mirror)
  say "unpacking libraft from bookworm-backports"
  rm -rf "$prefix"
  mkdir -p "$prefix"/apt/{lists/partial,cache,parts}
  for kind in deb deb-src; do
    echo "$kind [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror bookworm-backports main"
  done >"$prefix/apt/sources.list"
  local apt=(apt-get -q -o "Dir::Etc::SourceList=$prefix/apt/sources.list"
    -o "Dir::Etc::SourceParts=$prefix/apt/parts" -o "Dir::State::Lists=$prefix/apt/lists"
    -o "Dir::Cache=$prefix/apt/cache")
  (cd "$prefix/apt" && "${apt[@]}" update && "${apt[@]}" source --download-only raft &&
    "${apt[@]}" download libraft-dev/bookworm-backports libraft0/bookworm-backports) ||
    die "could not download libraft from bookworm-backports at $mirror"
  for package in "$prefix"/apt/*.deb; do dpkg-deb -x "$package" "$prefix"; done
  mv "$prefix/apt/${libraft_archive##*/}" "$libraft_archive"
  rm -r "$prefix/apt"
  touch "$prefix/installed"
}
