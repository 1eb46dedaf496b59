#!/usr/bin/env bash
# Builds the image, and runs the tests that need Kubernetes or mount volumes in a guest. Needs root, Go and micromamba.
#
#   scripts/tests/kubernetes/test-kubernetes.sh [--only EXPRESSION]    as pytest's -k
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
# shellcheck source=scripts/toolchain/mirror.sh
source "$SD_ROOT/scripts/toolchain/mirror.sh"
only=''
read_options '--only=only' "$@"
export SD_BIN
"$SD_ROOT/scripts/tools/with-kubernetes.sh" true
"$SD_ROOT/scripts/toolchain/unpack-debs.sh" "$SD_ROOT/build/kubernetes/containerd" "$(own_debian)" amd64 containerd

image=$SD_BIN/../image.tar
if [[ ! -e $image || -n $(find "$SD_BIN"/{sheep,dog,sheepdog-csi} "$SD_ROOT"/{apps/csi/*.sh,scripts/image.sh} -newer "$image") ]]; then
  packages=$(mktemp -d)
  trap 'rm -rf "$packages"' EXIT
  cpack --config "$SD_BIN/../CPackConfig.cmake" -B "$packages" -D 'CPACK_COMPONENTS_ALL=node;tools;csi'
  "$SD_ROOT/scripts/image.sh" --packages "$packages" --out "$image"
fi
"$SD_ROOT/scripts/tools/with-kubernetes.sh" "$SD_PYTHON" -m pytest "$SD_ROOT/scripts/tests/kubernetes" -m kubernetes -k "$only"
