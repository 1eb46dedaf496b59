# Shared by the entry points of the compatibility tests. To be sourced, after `set -uo pipefail`.
# shellcheck shell=bash
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

# in_private_network NAME "$@": restarts the script in namespaces where only its own programs are reachable, and
# creates the temporary directory $work.
in_private_network() {
  local name=$1; shift
  in_namespaces ip "$@"
  PATH=$PATH:/usr/sbin:/sbin ip link set lo up || die "cannot bring up the loopback interface"
  private_cluster "$name"
}

# compat PROGRAM ARGUMENTS...: runs one of the Python programs in this directory.
compat() {
  AWS_EC2_METADATA_DISABLED=true "$SD_PYTHON" -B "$SD_ROOT/scripts/compat/$1.py" "${@:2}"
}
