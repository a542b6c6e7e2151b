# shellcheck shell=bash
# The releases that have a broker. Sourced from the repository's root, after scripts/packages.sh.

declare -A commits=([0.1]=eae55fa1 [0.2]=0c7f16d4 [0.3]=9c73561a [0.4]=27a5a6be [0.5]=0a36ea4d
  [0.6]=1b7f6d72)

# use_release VERSION: builds its command once, and exports the path as RELEASED.
use_release() {
  local commit=${commits[$1]:-}
  [[ -n $commit ]] || die "there is no release '$1'; choose from: ${!commits[*]}"
  local prefix=$VARVE_TOOLS/release/$commit
  export RELEASED=$prefix/varve
  [[ ! -f $RELEASED ]] || return 0
  say "building commit $commit"
  rm -rf "$prefix"
  mkdir -p "$prefix/source"
  git archive "$commit" | tar -x -C "$prefix/source" ||
    die "this clone lacks commit $commit; run git fetch --unshallow"
  (cd "$prefix/source" && cmake --preset dev -DVARVE_BUILD_TESTS=OFF -DVARVE_BUILD_EXAMPLES=OFF \
    -DVARVE_WITH_GRPC=OFF -DVARVE_SPLIT_CLI=OFF && cmake --build --preset dev --target varve_cli)
  cp "$prefix/source/build/dev/src/cli/varve" "$RELEASED.new"
  mv "$RELEASED.new" "$RELEASED"
  rm -rf "$prefix/source"
}
