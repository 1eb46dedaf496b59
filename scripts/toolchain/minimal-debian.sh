#!/usr/bin/env bash
# Creates a minimal Debian 12 system in a directory, for tests. Needs root. Contacts only the mirror that apt uses here.
#
#   scripts/toolchain/minimal-debian.sh DIRECTORY [TARBALL]
#     TARBALL   a pristine system to unpack instead of running debootstrap; it is written if it does not exist
#
# Exit code 77: debootstrap is not installed, or the mirror is unreachable.
set -euo pipefail
(( $# == 1 || $# == 2 )) || { sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0" >&2; exit 64; }
system=$1 tarball=${2-}

# shellcheck disable=SC2016  # apt expands $(SITE)
mirror=$(apt-get indextargets --format '$(SITE)' 'Origin: Debian' 'Release: bookworm' 'Component: main' \
  'Created-By: Packages' | sed -n 1p)
proxy=$(apt-config dump --format '%v%n' Acquire::http::Proxy | sed -n 1p)
[[ -z $proxy ]] || export http_proxy=$proxy
if [[ -z $mirror ]] || ! command -v debootstrap >/dev/null ||
  ! curl -sfIo /dev/null --max-time 60 "$mirror/dists/bookworm/Release"; then
  echo "debootstrap is missing (scripts/setup.sh installs it), or apt has no reachable mirror of Debian 12"
  exit 77
fi

mkdir -p "$system"
if [[ -f $tarball ]]; then
  tar -x --numeric-owner -f "$tarball" -C "$system"
else
  unshare --mount debootstrap --variant=minbase bookworm "$system" "$mirror"
  rm -f "$system"/var/cache/apt/archives/*.deb "$system"/var/lib/apt/lists/*_*
  if [[ -n $tarball ]]; then
    tar -c --numeric-owner -f "$tarball.new" -C "$system" .
    mv "$tarball.new" "$tarball"
  fi
fi

echo "deb $mirror bookworm main" >"$system/etc/apt/sources.list"
[[ -z ${http_proxy-} ]] || echo "Acquire::http::Proxy \"$http_proxy\";" >"$system/etc/apt/apt.conf.d/proxy"
cp --remove-destination /etc/resolv.conf /etc/hosts "$system/etc/"
