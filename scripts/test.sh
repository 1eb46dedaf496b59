#!/usr/bin/env bash
# The tests, from nothing: installs packages, builds once, and runs unit, property and scenario tests, the simulators, and
# each program and protocol on real nodes. Its inputs are fixed; scripts/soak.sh runs new ones.
#
#   scripts/test.sh                 the tier "test", with a budget of 40 CPU minutes cold and 15 warm
#   scripts/test.sh --ci            what .ci/run adds: linters, sanitizers, fuzzers and more tests of real programs
#   scripts/test.sh --long          every step that has not passed on this tree yet. It takes hours, and can be stopped
#                                   and continued: the release build, TSan, arm64, guests, upgrades, fresh systems
#   scripts/test.sh --only PATTERN  only the steps whose names match the regular expression, and the builds they need
#   scripts/test.sh --list          with any of these: the steps. scripts/suite/table.txt has their tiers and budgets
#   scripts/test.sh --pending       with any of these: the steps that have not passed on this tree; exit 1 if there are any
#
# A failure stops only the steps that depend on it. The last line is "N passed, M failed". Logs are in build/test-logs/.
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

options=() setup=(--quick) list=0
while (( $# )); do
  case $1 in
    --only) options+=("--only=${2:?--only needs a pattern}"); shift ;;
    --list | --pending) options+=("$1") list=1 ;;
    --ci | --long) options+=("$1") setup=("$1") ;;
    *) usage; [[ $1 == -h || $1 == --help ]] && exit 0; exit 64 ;;
  esac
  shift
done
[[ ${options[*]} != *--only=* || ${setup[*]} != --quick ]] || setup=(--ci)  # the pattern may match steps of CI

cd "$SD_ROOT" || exit 1
if (( ! list )); then
  times=$(mktemp) TIMEFORMAT='%0R %0U %0S'
  { time run_quietly scripts/setup.sh "${setup[@]}" </dev/null; } 2>"$times"
  read -r wall_s user_s system_s <"$times"
  rm -f "$times"
  (( code == 0 )) || { fail "setup" "$output"; summary; exit 1; }
  printf '%-42s %5d s %5d s CPU\n' setup "$wall_s" $(( user_s + system_s ))
  options+=(--setup "$wall_s" $(( user_s + system_s )))
fi
exec "$SD_PYTHON" -B scripts/suite/main.py --jobs "$SD_JOBS" "${options[@]}"
