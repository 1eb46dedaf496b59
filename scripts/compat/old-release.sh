#!/usr/bin/env bash
# Prints the directory with the sheep, dog and shepherd of a release. The first call builds them from the Git history,
# into ~/.cache/sheepdog/releases/ (or below $XDG_CACHE_HOME). Without that history the exit code is 77.
#
#   scripts/compat/old-release.sh COMMIT
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
[[ $# == 1 && $1 != -* ]] || { usage >&2; exit 64; }
commit=$(git -C "$SD_ROOT" rev-parse --quiet --verify "$1^{commit}" 2>/dev/null) ||
  not_here "commit $1 is not in this clone's history (run git fetch --unshallow)" >&2
cache=${XDG_CACHE_HOME:-$HOME/.cache}/sheepdog/releases
programs=$cache/${commit:0:8}

# With Debian's compiler, as they were released. Unoptimised, because the tests run the programs for less time than
# optimising them would take.
build() {
  git -C "$SD_ROOT" archive "$commit" | tar -x && mkdir build programs || return 1
  [[ ! -d $SD_ROOT/build/boost ]] || ln -s "$SD_ROOT/build/boost" build/boost
  cmake --preset release -DCMAKE_C_COMPILER=/usr/bin/cc -DCMAKE_CXX_COMPILER=/usr/bin/c++ -DCMAKE_CXX_FLAGS=-w \
    -DSD_DPDK=OFF -DCMAKE_CXX_FLAGS_RELWITHDEBINFO='-O0 -DNDEBUG' &&
    CCACHE_DISABLE=1 cmake --build build/release -j "$SD_JOBS" --target sheep dog shepherd &&
    install --strip build/release/bin/{sheep,dog,shepherd} programs
}

if [[ ! -d $programs ]]; then
  tree=$(mkdir -p "$cache" && mktemp -d "$programs.XXXXXX") || die "cannot write to $cache"
  trap 'rm -rf "$tree"' EXIT
  step "building $1 into $programs" >&2
  (cd "$tree" && build) >"$tree/build.log" 2>&1 || { tail -n 30 "$tree/build.log" >&2; die "cannot build $1"; }
  mv --no-target-directory "$tree/programs" "$programs" || [[ -d $programs ]] || exit 1  # another run may have been first
fi
echo "$programs"
