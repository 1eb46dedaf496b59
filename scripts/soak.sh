#!/usr/bin/env bash
# Runs what is random: new seeds of all simulators with random combinations of features, property tests, fuzzers, and
# faults on real nodes. Builds first; that does not count as part of TIME. Needs the packages of scripts/setup.sh.
#
#   scripts/soak.sh TIME [--only KINDS] [--out DIR]
#     TIME          such as 90s, 20m or 8h. Rounds that are running then are finished, which can take two minutes
#     --only KINDS  some of cluster, protection, disasters, s3, nfs, properties, fuzz, chaos and restarts, with commas
#     --out DIR     where each failure gets a directory with its log, its input and replay.sh (default: soak-failures)
#
# Exit code: 0 nothing failed, 1 something did, 64 bad arguments.
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
length='' only='' out=$SD_ROOT/soak-failures
[[ ${1--} == -* ]] || { length=$1; shift; }
read_options '--only=only --out=out' "$@"
out=$(realpath -m "$out") && cd "$SD_ROOT" || exit 1
exec "$SD_PYTHON" -B scripts/suite/soak.py "$length" "$only" "$out" "$SD_JOBS"
