#!/usr/bin/env bash
# Configures build/release with Debian's compiler. Programs from a newer one need its libstdc++, which the machines that
# install the packages do not have.
#
#   scripts/toolchain/configure-for-debian.sh [CMAKE OPTIONS]
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
# CMake forgets the other options of a call that changes the compiler.
grep -qsx 'CMAKE_CXX_COMPILER:[A-Z]*=/usr/bin/c++' build/release/CMakeCache.txt || set -- --fresh "$@"
exec cmake --preset release -DCMAKE_C_COMPILER=/usr/bin/cc -DCMAKE_CXX_COMPILER=/usr/bin/c++ "$@"
