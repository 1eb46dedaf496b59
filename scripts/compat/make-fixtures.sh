#!/usr/bin/env bash
# Writes the fixtures of a release with the programs in $SD_BIN. Run it once for each release and commit the result;
# never replace the fixtures of an earlier release with those of newer programs.
#
#   SD_BIN=DIR scripts/compat/make-fixtures.sh --release NAME [--keep]
#
# The result is scripts/fixtures/NAME/*.tar.xz, and those that exist are kept: data directories, backups and
# model.json, which says what they contain.
# The nodes were killed while flushed writes were only in their journals.
set -uo pipefail
# shellcheck source=scripts/compat/namespace.sh
source "$(dirname "${BASH_SOURCE[0]}")/namespace.sh"
release=''
read_options "--release=release" "$@"
[[ -n $release ]] || { usage >&2; exit 64; }
need_binaries
in_private_network make-fixtures "$@"
compat fixture_make "$SD_BIN" "$SD_ROOT/scripts/fixtures/$release" "$work"
