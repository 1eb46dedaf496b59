#!/usr/bin/env bash
# All tests, from nothing: installs packages, builds, and runs unit and property tests, the simulators, sanitizers, fuzz
# targets, linters, and the real programs against real clients. Its inputs are fixed; scripts/soak.sh runs new ones.
#
#   scripts/test.sh                 two builds: an optimised one, and one with ASan and UBSan
#   scripts/test.sh --long          also the release build, TSan, a second compiler, arm64, more seeds, guests, upgrades
#                                   from each release, and fresh systems of Debian 12 and 13
#   scripts/test.sh --only PATTERN  only the steps whose names match the regular expression, and the builds they need
#   scripts/test.sh --list          the steps
#
# A failure stops only the steps that depend on it. The last line is "N passed, M failed". Logs are in build/test-logs/.
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

options=() setup=() list=0
while (( $# )); do
  case $1 in
    --only) options+=("--only=${2:?--only needs a pattern}"); shift ;;
    --list) options+=("$1") list=1 ;;
    --long) options+=("$1") setup=("$1") ;;
    *) usage; [[ $1 == -h || $1 == --help ]] && exit 0; exit 64 ;;
  esac
  shift
done

cd "$SD_ROOT" || exit 1
if (( ! list )); then
  run_quietly scripts/setup.sh "${setup[@]}" </dev/null
  (( code == 0 )) || { fail "setup" "$output"; summary; exit 1; }
  printf '%-42s %5d s\n' setup "$SECONDS"
fi
exec "$SD_PYTHON" -B scripts/suite/main.py --jobs "$SD_JOBS" "${options[@]}"
