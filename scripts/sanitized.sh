#!/usr/bin/env bash
# Runs a test script against sanitized programs. It fails if any process wrote a report, whatever the script made of that.
#
#   scripts/sanitized.sh debug SCRIPT [OPTION...]   sheep, dog and sheepfs with ASan and UBSan
#   scripts/sanitized.sh sheep SCRIPT [OPTION...]   only sheep with them
#   scripts/sanitized.sh tsan SCRIPT [OPTION...]    sheep with TSan
#
# The other programs come from the build that SD_PRESET names.
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
case ${2:+$1} in
  debug) preset=debug programs=(sheep dog sheepfs) ;;
  sheep) preset=debug programs=(sheep) ;;
  tsan) preset=tsan programs=(sheep) ;;
  *) usage; exit 64 ;;
esac
need_binaries
work=$(mktemp -d "${TMPDIR:-/tmp}/sheepdog-sanitized-XXXXXX")
trap 'rm -rf "$work"' EXIT
mkdir "$work/bin" "$work/reports"
ln -s "$SD_BIN"/* "$work/bin"
for program in "${programs[@]}"; do
  [[ -x $SD_ROOT/build/$preset/bin/$program ]] || die "build it first: cmake --preset $preset && cmake --build --preset $preset --target ${programs[*]}"
  ln -sf "$SD_ROOT/build/$preset/bin/$program" "$work/bin"
done

report=log_path=$work/reports/process
# Address randomisation beyond 28 bits confuses TSan.
ASAN_SYMBOLIZER_PATH=/usr/lib/llvm-19/bin/llvm-symbolizer ASAN_OPTIONS=$report UBSAN_OPTIONS=$report:print_stacktrace=1 TSAN_OPTIONS=$report \
  SD_BIN=$work/bin setarch "$(uname -m)" -R "${@:2}"
status=$?
(( status != 77 )) || exit 77
mapfile -t reports < <(grep -rlE 'Sanitizer|runtime error' "$work/reports")
if (( ${#reports[@]} )); then
  fail "${#reports[@]} processes wrote a sanitizer report"
  head -n 120 "${reports[@]:0:3}"
else
  pass "no process wrote a sanitizer report"
fi
summary && exit $status
