#!/usr/bin/env bash
# Installs the packages that building, running and testing need, on Debian 12, Debian 13 and systems like them. Safe to
# run again: when nothing is missing it returns at once and touches neither network nor package database. It uses the
# QEMU that the host has, and never removes or replaces it.
#
#   scripts/setup.sh              the test tools and DPDK (as root, or with sudo)
#   scripts/setup.sh --ci         only what .ci/run needs
#   scripts/setup.sh --quick      only what scripts/test.sh needs
#   scripts/setup.sh --minimal    only what building the programs and scripts/quickstart.sh need: no tests, no DPDK
#   scripts/setup.sh --packaging  only what scripts/package.sh needs
#   scripts/setup.sh --image      only what scripts/image.sh needs besides
#   scripts/setup.sh --vm         everything, and the virtual machines of scripts/test.sh --long
#   scripts/setup.sh --long       everything that scripts/test.sh --long needs: also a cross compiler for arm64
#   scripts/setup.sh --check      with any of these: only list what is missing; exit 1 if anything is
set -euo pipefail
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=scripts/toolchain/packages.sh
source "$here/toolchain/packages.sh"

packages=("${for_tests[@]}") check=0 unpack_boost=0
for option in "$@"; do
  case $option in
    --check) check=1 ;;
    --minimal) packages=("${for_quickstart[@]}") unpack_boost=1 ;;
    --ci) packages=("${for_ci[@]}") ;;
    --quick) packages=("${for_quick_tests[@]}") ;;
    --packaging) packages=("${for_packaging[@]}") ;;
    --image) packages=("${for_image[@]}") ;;
    --vm) packages=("${for_guests[@]}") ;;
    --long) packages=("${for_long_tests[@]}") ;;
    -h | --help) sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0"; exit 0 ;;
    *) echo "setup.sh: unknown option '$option' (see --help)" >&2; exit 64 ;;
  esac
done

if ! command -v dpkg-query >/dev/null; then
  echo "setup.sh: this is not a Debian system. Install the equivalents of: ${packages[*]%%|*}, and Boost 1.81 or later" >&2
  exit 2
fi

installed=$(installed_packages)
missing=()
for package in "${packages[@]}"; do
  grep -qxF -- "${package//|/$'\n'}" <<<"$installed" || has_program_of "$package" || missing+=("$package")
done

if (( unpack_boost )) && "$here/toolchain/boost-headers.sh" --check; then unpack_boost=0; fi

if (( ${#missing[@]} == 0 && ! unpack_boost )); then
  echo "setup: all ${#packages[@]} packages are installed"
  exit 0
fi
if (( check )); then
  mapfile -t missing < <(offered_names "${missing[@]}" 2>/dev/null)
  (( ! unpack_boost )) || missing+=("Boost's headers")
  echo "setup: missing: ${missing[*]}"
  exit 1
fi

if (( ${#missing[@]} == 0 )) && "$here/toolchain/boost-headers.sh"; then exit 0; fi  # needs no root while apt's lists are current

# shellcheck disable=SC1091
if [[ "$(. /etc/os-release 2>/dev/null && echo "${ID-} ${VERSION_ID-}")" != "debian 1"[23] ]]; then
  echo "setup: warning: only Debian 12 and 13 are tested" >&2
fi

as_root=()
if (( EUID != 0 )); then
  if ! command -v sudo >/dev/null; then
    echo "setup: needs root to install packages. As root, run: $0 $*" >&2
    exit 2
  fi
  as_root=(sudo)
fi

apt=("${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -q -o DPkg::Lock::Timeout=300 -o Acquire::Retries=3)
# A new Proxmox VE host lists a repository that needs a subscription.
"${apt[@]}" update </dev/null || echo "setup: warning: some package lists could not be updated" >&2
names=$(offered_names "${missing[@]}") || exit 2
mapfile -t missing < <(printf %s "$names")

install=(install -y --no-install-recommends "${missing[@]}")
plan=$("${apt[@]}" --simulate "${install[@]}" </dev/null) || { echo "$plan" >&2; exit 100; }
# An "Inst" line has the old version in brackets if it replaces one.
touched=$(awk '$2 ~ /^(pve-)?qemu/ && ($1 ~ /^(Remv|Purg)$/ || ($1 == "Inst" && $3 ~ /^\[/)) { printf " %s", $2 }' <<<"$plan")
if [[ -n $touched ]]; then
  echo "setup: nothing was installed, because apt would remove or replace this host's QEMU:$touched." \
    "Upgrade the host first, or build on another machine. Missing: ${missing[*]}" >&2
  exit 2
fi

echo "setup: installing ${#missing[@]} packages: ${missing[*]}"
"${apt[@]}" "${install[@]}" </dev/null
(( ! unpack_boost )) || "$here/toolchain/boost-headers.sh"
echo "setup: done"
