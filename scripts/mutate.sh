#!/usr/bin/env bash
# Mutation testing: makes small mechanical changes to a copy of core/, lets the simulator search for each, and lists
# those that survive. A survivor is harmless, or shows a blind spot. Needs the packages of scripts/setup.sh.
#
#   scripts/mutate.sh [--count N] [--seconds S] [--seed N] [--only FOLDERS] [--survivors FILE]
#     --count N         mutants (default: 20)
#     --seconds S       CPU time of the search for each (default: 60)
#     --seed N          chooses the mutants (default: at random)
#     --only FOLDERS    of core/, with commas (default: replication,recovery,volume,gateway,member,node/shards,store)
#     --survivors FILE  appends them to this file
#
# Afterwards, build/mutants/build/search/bin/sheepsim has each mutant as a planted bug.
# Exit code: 0 whatever survives, 1 the build has failed, or a run fails without its mutant.
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
count=20 seconds=60 seed=$SRANDOM only='' survivors=''
read_options '--count=count --seconds=seconds --seed=seed --only=only --survivors=survivors' "$@"
[[ -z $survivors ]] || survivors=$(realpath -m "$survivors")
cd "$SD_ROOT" || exit 1
exec "$SD_PYTHON" -B scripts/suite/mutants.py --count "$count" --seconds "$seconds" --seed "$seed" --jobs "$SD_JOBS" \
  --only "$only" --survivors "$survivors"
