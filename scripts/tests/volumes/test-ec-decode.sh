#!/usr/bin/env bash
# scripts/manual-ec-decode.sh on strips made by `ecstrip --encode`: what it restores is what was encoded. Needs no node.
#
#   scripts/tests/volumes/test-ec-decode.sh [--preset NAME]
set -uo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options "" "$@"
[[ -x $SD_BIN/ecstrip ]] || die "$SD_BIN/ecstrip is missing: build it"
work=$(mktemp -d) || exit 1
trap 'rm -rf -- "$work"' EXIT
export SD_BIN
decode() { "$SD_ROOT/scripts/manual-ec-decode.sh" --data-root "$1" --out "$work" --hex-bytes 16 "${@:2}"; }
oid=00db0cc600000007
test_data 4M >"$work/object"

# Strips of policy D:P, strip i on node i, as nodes of a cluster would hold them.
make_strips() {
  rm -rf "$work/$1" && mkdir -p "$work/$1/all" || return 1
  "$SD_BIN/ecstrip" --encode "$work/object" --layout "$1" --oid "$oid" --out "$work/$1/all" || return 1
  local file
  for file in "$work/$1/all"/*; do mkdir -p "$work/$1/node${file##*_}/obj" && mv "$file" "$work/$1/node${file##*_}/obj/"; done
}
# same POLICY OPTIONS...: the object is restored and is the one that was encoded.
same() {
  rm -f "$work/$oid.bin"
  decode "$work/$1" --oid "$oid" --decode "${@:2}" && cmp "$work/object" "$work/$oid.bin"
}

for policy in 2:1 3:2 4:2 8:3; do
  phase "$policy"
  check "strips are made" make_strips "$policy"
  check "the policy is inferred" eval "decode $work/$policy | grep -q 'policy $policy (inferred)'"
  check "the object is restored" same "$policy"
  check "and without its first strip, which is restored and compared" same "$policy" --simulate-loss 1
  check "and with its first data strip really gone" eval "rm $work/$policy/node01/obj/* && same $policy --layout $policy"
done

phase "Several losses, and too many"
check "4:2 without two data strips" eval "make_strips 4:2 && same 4:2 --simulate-loss 2,3"
check_exit 1 "cannot be restored: 3 strips are left, 4 are needed" "4:2 without three" same 4:2 --simulate-loss 2,3,6
check "a strip that is short is not used" eval "truncate -s 4096 $work/4:2/node02/obj/* && same 4:2 --layout 4:2"
printf 'sixteen damaged!' | dd of="$work/4:2/node04/obj/${oid}_04" bs=1 seek=9000 conv=notrunc status=none
check_exit 1 "DIFFERS" "a strip that is damaged does not pass for what the others say" same 4:2 --layout 4:2 --simulate-loss 4

phase "Files as a store leaves them"
# Only the first block is written: one data strip and the parities have it, the others only their metadata.
sparse_strips() {
  local file
  test_data 4096 >"$work/object" && truncate -s 4M "$work/object" && make_strips 4:2 || return 1
  for file in "$work"/4:2/node0[156]/obj/*; do truncate -s 4096 "$file"; done
  for file in "$work"/4:2/node0[234]/obj/*; do mkdir "${file%/obj/*}/meta" && mv "$file" "${file/\/obj\//\/meta\/}"; done
}
check "an object of one block is restored from parity" eval "sparse_strips && same 4:2 --layout 4:2 --simulate-loss 1"

phase "Answers and wrong options"
check_exit 1 "has no strip 9" "a strip that the code lacks cannot be lost" decode "$work/4:2" --layout 4:2 --simulate-loss 9
check "it says whose object it is" eval "decode $work/8:3 | grep -q 'type=data vid=0xdb0cc6 .* index=7'"
check_exit 0 "Example" "--help has an example" "$SD_ROOT/scripts/manual-ec-decode.sh" --help
check_exit 64 "unknown option" "an unknown option is refused" decode "$work/8:3" --nonsense
check_exit 64 "needs a value" "an option without its value is refused" decode "$work/8:3" --oid
check_exit 1 "for example, 4:2" "a policy that is none is refused with the right form" decode "$work/8:3" --layout 16:2
check_exit 1 "no strip files" "a folder without strips is refused" decode "$work" --oid "$oid"
summary
