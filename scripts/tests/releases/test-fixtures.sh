#!/usr/bin/env bash
# Opens the data directories and backups that earlier releases wrote (scripts/fixtures/RELEASE/) and verifies every
# byte. Then finalizes the upgrade, writes, restarts the nodes and verifies again.
#
#   scripts/test-fixtures.sh [--keep] [--preset NAME]
#
# scripts/compat/make-fixtures.sh writes the fixtures of a new release.
set -uo pipefail
# shellcheck source=scripts/compat/namespace.sh
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../../compat/namespace.sh"
read_options "" "$@"
need_binaries
in_private_network fixtures "$@"
# test-migrate.sh opens those of 1739b1e.
mapfile -t archives < <(printf '%s\n' "$SD_ROOT"/scripts/fixtures/*/*.tar.xz | grep -v /1739b1e/)
compat fixture_check "$SD_BIN" "$work" "${archives[@]}"
