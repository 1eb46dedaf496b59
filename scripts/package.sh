#!/usr/bin/env bash
# Builds the Debian packages `sheepdog`, `sheepdog-tools`, `sheepdog-sim`, `sheepdog-proxmox` and `sheepdog-csi` in
# build/packages/, and prints their paths. Missing build dependencies are installed first (as root, or with sudo).
#
#   scripts/package.sh
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
case ${1-} in
  '') ;;
  -h | --help) sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0"; exit 0 ;;
  *) echo "package.sh: it takes no arguments" >&2; exit 64 ;;
esac
{
  scripts/setup.sh --packaging
  scripts/toolchain/configure-for-debian.sh -DSD_DPDK=ON
  cmake --build --preset release -j "${SD_JOBS:-$(nproc)}" --target documents sheepdog-csi
  rm -rf build/packages
  umask 022
  cpack --config build/release/CPackConfig.cmake -B build/packages
} >&2
rm -rf build/packages/_CPack_Packages
ls "$PWD"/build/packages/*.deb
