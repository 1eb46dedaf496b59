#!/usr/bin/env bash
# Runs what is random: the simulators' guided search, new seeds with random combinations of features, mutants, property
# tests, fuzzers, and faults on real nodes. Builds first; that does not count as part of TIME. Needs the packages of
# scripts/setup.sh. The search keeps its corpus in soak-corpus/. Surviving mutants are listed, and are no failure.
#
#   scripts/soak.sh TIME [--only KINDS] [--out DIR]
#     TIME          such as 90s, 20m or 8h. Rounds that are running then are finished, which can take a quarter more
#     --only KINDS  some of search, mutants, cluster, protection, disasters, s3, nfs, properties, fuzz, chaos and
#                   restarts, with commas. By default all, but mutants only from 1h on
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
