#!/usr/bin/env bash
# The release preset as CMake configures it, with and without the optional libraries. Compiles nothing.
#
#   scripts/tests/tooling/test-build.sh [--keep]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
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
for target in runtime_node_test prop_test; do check "it has $target" has_target "$target"; done
! pkg-config --exists libdpdk || check "it has runtime_dpdk" has_target runtime_dpdk

phase "Compiler options"
# Prints the product's objects that are not optimised and hardened. The last -O option counts.
weak_objects() {
  "$SD_PYTHON" - "$work/build/compile_commands.json" <<'END'
import json, re, sys
commands = [entry["command"] for entry in json.load(open(sys.argv[1]))]
product = [line for line in commands if not re.search(r"CMakeFiles/(\w+_test|test_headers|simulated_services|servicesim)\.dir/", line)]
io_path = "core_base core_ec core_cluster core_member core_gateway core_node runtime_node".split()
assert all(any(f"CMakeFiles/{name}.dir/" in line for line in product) for name in ["dog", *io_path])
for line in product:
    hardened = "-fstack-protector-strong" in line and "-D_FORTIFY_SOURCE=2" in line and "-U_FORTIFY" not in line
    levels = ["-O2"] if any(f"CMakeFiles/{name}.dir/" in line for name in io_path) else ["-O1", "-O2"]
    if re.findall(r" (-O\w*)", line)[-1] not in levels or not hardened:
        print(line.split()[-1])
END
}
all_strong() { local weak; weak=$(weak_objects) && echo "$weak" && [[ -z $weak ]]; }
check "all product code is optimised and hardened, the I/O path with -O2" all_strong
summary
