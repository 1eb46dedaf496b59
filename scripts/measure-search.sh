#!/usr/bin/env bash
# Measures the simulator's search: the lines of core/ that it reaches, and the CPU time in which it catches each planted
# bug without help. That takes about one CPU hour. Builds first; needs the packages of scripts/setup.sh.
#
#   scripts/measure-search.sh [--lines TIME] [--bugs TIME]
#     --lines TIME  CPU time of the search whose lines are counted (default: 10m); 0 leaves that out
#     --bugs TIME   limit for each planted bug (default: 60s); likewise
#
# Exit code: 0 whatever the figures are, unless the build fails, or a run without a planted bug.
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
lines=10m bugs=60s status=0
read_options '--lines=lines --bugs=bugs' "$@"
cd "$SD_ROOT" && cmake --preset search >/dev/null && cmake --build --preset search -j "$SD_JOBS" || exit 1
program=build/search/bin/sheepsim profile=build/search/lines.profraw
if [[ $lines != 0 ]]; then
  LLVM_PROFILE_FILE=$profile "$program" --search "$lines" --jobs "$SD_JOBS" || status=$?
  (( status != 1 )) && "$SD_PYTHON" -B scripts/suite/search_coverage.py "$program" "$profile" || exit 1
fi
[[ $bugs == 0 ]] || "$program" --measure "$bugs" --jobs "$SD_JOBS" || status=$?
exit "$status"
