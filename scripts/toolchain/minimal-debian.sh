#!/usr/bin/env bash
# Creates a minimal Debian system in a directory, for tests. Needs root. Contacts only the mirror that apt uses here.
#
#   scripts/toolchain/minimal-debian.sh DIRECTORY [TARBALL [12|13]]
#     TARBALL   a pristine system to unpack instead of running debootstrap; it is written if it does not exist
#     12|13     the release; by default this system's
#
# Exit code 77: debootstrap is not installed, or the mirror is unreachable.
set -euo pipefail
(( $# >= 1 && $# <= 3 )) || { sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0" >&2; exit 64; }
system=$1 tarball=${2-}

# shellcheck source=scripts/toolchain/mirror.sh
source "$(dirname "${BASH_SOURCE[0]}")/mirror.sh"
find_mirror "${3:-$(own_debian)}"
command -v debootstrap >/dev/null || { echo "debootstrap is missing (scripts/setup.sh installs it)"; exit 77; }

mkdir -p "$system"
if [[ -f $tarball ]]; then
  tar -x --numeric-owner -f "$tarball" -C "$system"
else
  unshare --mount debootstrap --variant=minbase "$suite" "$system" "$mirror"
  rm -f "$system"/var/cache/apt/archives/*.deb "$system"/var/lib/apt/lists/*_*
  if [[ -n $tarball ]]; then
    tar -c --numeric-owner -f "$tarball.new" -C "$system" .
    mv "$tarball.new" "$tarball"
  fi
fi

echo "deb $mirror $suite main" >"$system/etc/apt/sources.list"
[[ -z ${http_proxy-} ]] || echo "Acquire::http::Proxy \"$http_proxy\";" >"$system/etc/apt/apt.conf.d/proxy"
cp --remove-destination /etc/resolv.conf /etc/hosts "$system/etc/"
