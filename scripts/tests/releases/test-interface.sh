#!/usr/bin/env bash
# Checks that the build still offers everything that a release offered to other programs: commands, flags, settings,
# environment variables, exit codes, JSON keys, `-o plain` columns, finding codes, HTTP routes, metrics, scripts, the
# CSI driver's parameters and the Helm chart's values. The lists are in scripts/compat/interface/, one for each release.
#
#   scripts/test-interface.sh [--no-cluster] [--keep] [--preset NAME]
#   scripts/test-interface.sh --record RELEASE [--source DIR]
#
#     --no-cluster       leave out what only running nodes show: exit codes, output, routes, ports and metrics
#     --record RELEASE   write the list of that release from the programs in $SD_BIN, instead of checking
#     --source DIR       the source tree of those programs, for what is read from there (default: this one)
set -uo pipefail
# shellcheck source=scripts/compat/namespace.sh
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../../compat/namespace.sh"
release='' no_cluster='' tree=$SD_ROOT
read_options "--no-cluster!=no_cluster --record=release --source=tree" "$@"
need_binaries
in_private_network interface "$@"
compat interface "$SD_BIN" "$tree" "$work" ${release:+--record "$release"} ${no_cluster:+--no-cluster}
