#!/usr/bin/env bash
# Cross-compiles sheep, dog and sheepsim for arm64 into build/arm64/bin/. The scripts of the same names in
# build/arm64/emulated/ run them under qemu-user. Needs scripts/setup.sh --long.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
# shellcheck source=scripts/toolchain/mirror.sh
source scripts/toolchain/mirror.sh
# shellcheck source=scripts/toolchain/packages.sh
source scripts/toolchain/packages.sh
programs=(sheep dog sheepsim) root=$PWD/build/arm64-root qemu=$PWD/build/qemu-user

scripts/toolchain/unpack-debs.sh "$root" "$(own_debian)" arm64 "${libraries[@]}" "$(offered_names "$boost_development")"
# Debian 13's emulator is linked statically. Installing one could replace this host's QEMU.
scripts/toolchain/unpack-debs.sh "$qemu" 13 "$(dpkg --print-architecture)" qemu-user
cmake --preset arm64
cmake --build --preset arm64 -j "${SD_JOBS:-$(nproc)}" --target "${programs[@]}"

mkdir -p build/arm64/emulated
for program in "${programs[@]}"; do
  # The default CPU has pointer authentication, which is slow to emulate.
  printf '#!/bin/bash\nexec %q -cpu neoverse-n1 -L %q %q "$@"\n' "$qemu/usr/bin/qemu-aarch64" "$root" \
    "$PWD/build/arm64/bin/$program" >"build/arm64/emulated/$program"
  chmod +x "build/arm64/emulated/$program"
done
