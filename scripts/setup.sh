#!/usr/bin/env bash
# Installs the Debian 12 packages that building, running and testing need. Safe to run again: when nothing is missing it
# returns at once and touches neither network nor package database.
#
#   scripts/setup.sh              everything that scripts/test.sh needs (as root, or with sudo)
#   scripts/setup.sh --minimal    only what building the programs and scripts/quickstart.sh need: no tests, no DPDK
#   scripts/setup.sh --packaging  only what scripts/package.sh needs
#   scripts/setup.sh --vm         everything, and the virtual machines of scripts/test.sh --long
#   scripts/setup.sh --check      with any of these: only list what is missing; exit 1 if anything is
set -euo pipefail
here=$(dirname "${BASH_SOURCE[0]}")

minimal=(
  g++-12 cmake ninja-build pkg-config ccache
  # libraries of the programs; boost-headers.sh provides Boost's headers
  libboost-context1.81.0 liburing-dev libblkid-dev libisal-dev libxxhash-dev libzstd-dev libssl-dev libcli11-dev libspdlog-dev libfmt-dev
  nlohmann-json3-dev libfuse3-dev libsqlite3-dev libpugixml-dev libtomlplusplus-dev libnl-genl-3-dev libcurl4-openssl-dev
  # what the quickstart calls
  qemu-utils e2fsprogs util-linux
)
packaging=("${minimal[@]}" libboost1.81-dev libboost-context1.81-dev libdpdk-dev dpkg-dev file)
everything=(
  "${packaging[@]}"
  # a second compiler, which also fuzzes; a faster linker; linters
  clang-19 clang-format-19 libclang-rt-19-dev llvm-19 mold git ca-certificates clang-tidy-19 shellcheck flake8 mypy
  perl libperl-critic-perl eslint node-typescript
  # libraries of the tests
  libgtest-dev libgmock-dev librapidcheck-dev
  # real clients to test with, servers to compare with, and what the scripts call
  fuse3 dpdk qemu-system-x86 fio nbd-client libnbd-bin python3 python3-libnbd nbdkit libnfs-utils iproute2 iptables procps
  btrfs-progs jq python3-pytest
  awscli s3cmd rclone python3-boto3 python3-swiftclient curl openssl zstd xz-utils bzip2
  # checking packages and their units, systems to install them on; a browser for the monitor's page
  lintian man-db systemd python3-seccomp debootstrap chromium-headless-shell
)

packages=("${everything[@]}") check=0 unpack_boost=0
for option in "$@"; do
  case $option in
    --check) check=1 ;;
    --minimal) packages=("${minimal[@]}") unpack_boost=1 ;;
    --packaging) packages=("${packaging[@]}") ;;
    --vm) packages=("${everything[@]}" seabios busybox-static cpio libvirt-{daemon,daemon-driver-qemu,clients}) ;;
    -h | --help) sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0"; exit 0 ;;
    *) echo "setup.sh: unknown option '$option' (see --help)" >&2; exit 64 ;;
  esac
done

if ! command -v dpkg-query >/dev/null; then
  echo "setup.sh: this is not a Debian system. Install the equivalents of: ${packages[*]}, and Boost 1.81" >&2
  exit 2
fi

installed=$(dpkg-query -W -f '${Package} ${db:Status-Abbrev}\n' | awk '$2 == "ii" { print $1 }')
missing=()
for package in "${packages[@]}"; do
  grep -qxF -- "$package" <<<"$installed" || missing+=("$package")
done

if (( unpack_boost )) && "$here/toolchain/boost-headers.sh" --check; then unpack_boost=0; fi

if (( ${#missing[@]} == 0 && ! unpack_boost )); then
  echo "setup: all ${#packages[@]} packages are installed"
  exit 0
fi
if (( check )); then
  (( ! unpack_boost )) || missing+=("Boost's headers")
  echo "setup: missing: ${missing[*]}"
  exit 1
fi

if (( ${#missing[@]} == 0 )) && "$here/toolchain/boost-headers.sh"; then exit 0; fi  # needs no root while apt's lists are current

# shellcheck disable=SC1091
if [[ "$(. /etc/os-release 2>/dev/null && echo "${ID-} ${VERSION_ID-}")" != "debian 12" ]]; then
  echo "setup: warning: made for Debian 12; package names may differ here" >&2
fi

as_root=()
if (( EUID != 0 )); then
  if ! command -v sudo >/dev/null; then
    echo "setup: needs root to install packages. As root, run: $0 $*" >&2
    exit 2
  fi
  as_root=(sudo)
fi

echo "setup: installing ${#missing[@]} packages: ${missing[*]}"
apt=("${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -q -o DPkg::Lock::Timeout=300 -o Acquire::Retries=3)
"${apt[@]}" update </dev/null
"${apt[@]}" install -y --no-install-recommends "${missing[@]}" </dev/null
(( ! unpack_boost )) || "$here/toolchain/boost-headers.sh"
echo "setup: done"
