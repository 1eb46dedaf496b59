#!/usr/bin/env bash
# Opens the data directories and backups that earlier releases wrote (scripts/fixtures/RELEASE/) and verifies every
# byte. Then finalizes the upgrade, writes, restarts the nodes and verifies again.
#
#   scripts/test-fixtures.sh [--only LIST] [--except LIST] [--keep] [--preset NAME]
#
#     --only LIST    check only these fixtures. LIST is separated by commas; each entry is RELEASE, NAME or RELEASE/NAME
#     --except LIST  leave these out
#
# scripts/compat/make-fixtures.sh writes the fixtures of a new release.
set -uo pipefail
# shellcheck source=scripts/compat/namespace.sh
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../../compat/namespace.sh"
only='' except=''
read_options "--only=only --except=except" "$@"
need_binaries
in_private_network fixtures "$@"
compat fixture_check "$SD_BIN" "$work" --only "$only" --except "$except"
