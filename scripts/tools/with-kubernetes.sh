#!/usr/bin/env bash
# Runs a command in a private network without a way out, with the tools of Kubernetes in PATH. Its address is $SD_BIND,
# and guests join it by tap1 and tap2. Needs root.
#
#   scripts/tools/with-kubernetes.sh COMMAND...
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
(( EUID == 0 )) || not_here "only root can make the network"
if [[ -z ${SD_IN_NAMESPACES-} ]]; then
  "$SD_ROOT/scripts/toolchain/kubernetes-tools.sh"
  # shellcheck source=scripts/tools/guest.sh
  source "$SD_ROOT/scripts/tools/guest.sh"
  { can_boot && command -v socat >/dev/null; } || not_here "QEMU, busybox, cpio, socat or a kernel is missing (scripts/setup.sh --long)"
fi
in_namespaces 'ip socat mkfs.xfs' "$@"

export SD_BIND=10.77.0.1 PATH=$PATH:$SD_ROOT/build/kubernetes/conda/bin:$SD_ROOT/build/kubernetes/go/bin
unset {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
ip link set lo up
ip link add name guests address 02:00:00:00:00:ff up type bridge
ip addr add "$SD_BIND/24" dev guests
for tap in tap1 tap2; do ip tuntap add "$tap" mode tap && ip link set "$tap" master guests up; done
"$@"
