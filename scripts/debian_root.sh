# shellcheck shell=bash
# Minimal Debian systems in a directory, for the integration suites that test installation.
# Source scripts/packages.sh first. Everything here needs root.

# Prints the Debian archive that this machine's apt uses, or $VARVE_DEBIAN_MIRROR.
debian_mirror() {
  local mirror=${VARVE_DEBIAN_MIRROR:-}
  # shellcheck disable=SC2016 # apt expands it
  [[ -n $mirror ]] ||
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
  [[ -n $mirror ]] ||
    die "apt knows no Debian archive; run apt-get update, or set VARVE_DEBIAN_MIRROR to its URL"
  echo "${mirror%/}"
}

# make_root RELEASE DIRECTORY: creates a fresh system in DIRECTORY, which must not exist or be empty.
# The result of debootstrap is cached in $VARVE_ROOTS.
make_root() {
  local release=$1 root=$2 mirror
  local pristine=${VARVE_ROOTS:-$VARVE_TOOLS/roots}/$release.pristine
  ((EUID == 0)) || die "creating a Debian root needs root; run this suite with sudo"
  [[ ! -e $root || -z $(ls -A "$root") ]] || die "$root is not empty"
  if [[ ! -d $pristine ]]; then
    need debootstrap
    mirror=$(debian_mirror)
    say "bootstrapping Debian $release"
    rm -rf --one-file-system "$pristine.partial"
    mkdir -p "$pristine.partial"
    unshare --mount debootstrap --variant=minbase "$release" "$pristine.partial" "$mirror" \
      >"$pristine.log" 2>&1 || die "debootstrap failed; see $pristine.log"
    mv "$pristine.partial" "$pristine"
  fi
  mkdir -p "$root"
  cp -a "$pristine/." "$root"
  # The root reaches the archive the way this machine does.
  cp -L /etc/resolv.conf /etc/hosts "$root/etc/"
  { apt-config dump | grep -E '^Acquire::(Check-|https?::Proxy)' || true; } \
    >"$root/etc/apt/apt.conf.d/90host"
  echo force-unsafe-io >"$root/etc/dpkg/dpkg.cfg.d/unsafe-io"
  # Installing a package must not start its service.
  printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
  chmod +x "$root/usr/sbin/policy-rc.d"
}

# in_root DIRECTORY [--bind SOURCE TARGET].. COMMAND..: runs COMMAND in that system, with a clean
# environment. The mounts exist in a private namespace only, and end with the command.
in_root() {
  # shellcheck disable=SC2016 # the inner shell expands these
  unshare --mount --propagation private bash -euc '
    root=$(realpath "$1")
    shift
    mount --bind "$root" "$root"
    for tree in dev proc sys; do mount --rbind "/$tree" "$root/$tree"; done
    while [[ $1 == --bind ]]; do
      mkdir -p "$2" "$root$3"
      mount --bind "$2" "$root$3"
      shift 3
    done
    exec chroot "$root" env -i HOME=/root LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive \
      PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$@"' in_root "$@"
}
