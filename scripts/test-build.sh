#!/usr/bin/env bash
# The release preset as CMake configures it, with and without the optional libraries. Compiles nothing.
#
#   scripts/test-build.sh [--keep]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
read_options '' "$@"
private_cluster test-build

configure() { cmake -S "$SD_ROOT" --preset release -B "$work/build" "$@"; }
has_target() { ninja -C "$work/build" -t query "$1" >/dev/null; }
lacks_target() { ! has_target "$1"; }

# pkg-config finds everything but DPDK in this directory.
mkdir "$work/pkgconfig"
IFS=: read -ra directories < <(pkg-config --variable pc_path pkg-config)
find "${directories[@]}" -name '*.pc' ! -name 'libdpdk*' -exec ln -sf -t "$work/pkgconfig" {} + 2>/dev/null
without_dpdk() { PKG_CONFIG_LIBDIR=$work/pkgconfig "$@"; }

phase "Without the test libraries and DPDK"
check_exit 1 'libdpdk-dev is not installed' "the packages' configuration requires DPDK" without_dpdk configure -DSD_DPDK=ON
check "the default configuration does not" without_dpdk configure -DSD_DPDK=AUTO -DCMAKE_DISABLE_FIND_PACKAGE_GTest=ON \
  -DCMAKE_DISABLE_FIND_PACKAGE_rapidcheck=ON
check "it has the programs" has_target bin/sheep
check "it has no DPDK" lacks_target runtime_dpdk
check_exit 1 'run scripts/setup.sh' "building the tests fails" without_dpdk cmake --build "$work/build" --target tests
check_exit 8 'run scripts/setup.sh' "running them fails" ctest --test-dir "$work/build" --output-on-failure

phase "The same build directory, once they are installed"
check "it is configured again" configure -U 'CMAKE_DISABLE_FIND_PACKAGE_*'
for target in runtime_dpdk runtime_test prop_catalog_power; do check "it has $target" has_target "$target"; done
summary
