#!/usr/bin/env bash
# Backups, `cluster snapshot` and import against real nodes: random chains of backups against a model, content digests, files of
# earlier versions, parser limits, packed and incomplete images, and qemu-img over TLS.
#
#   scripts/tests/protection/test-backup.sh [--long] [--keep] [--preset NAME]
#
# --long runs more and longer random chains.
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
long=0
read_options '--long!=long' "$@"
need_binaries
private_cluster backup
cd "$work" || exit 1
SD_NODES=2
unset SHEEPDOG_CLUSTER_KEY
fixtures=$SD_ROOT/scripts/fixtures

vdi() { dog_on 0 vdi "$@"; }
archive() { dog_on 0 cluster snapshot "$@"; }
fill() { head -c "$2" /dev/zero | tr '\0' "$1"; }  # character, size
holds() { vdi read "$1" | cmp - "$2"; }            # VDI, file
same() { holds "$1" <(vdi read "$2"); }
requests() { dog_on 0 -v vdi "$@" 2>&1 | grep -c '^request to'; }
model() { "$SD_PYTHON" "$SD_ROOT/scripts/tests/protection/test-backup-model.py" "$dog" "$SD_BIND" "$(node_port 0)" "$(node_nbd_port 1)" "$work" "$@"; }

phase "Two nodes"
check "they start" start_cluster --journal-size 32 --poll-us 0 || exit 1
check "the cluster is formatted" format_cluster 1 || exit 1
# A change of redundancy mostly waits, so this chain runs beside the other checks.
model 1 9 --convert >model.log 2>&1 &
converting=$!

phase "A shrink inside an object, then a rollback"
shrink_and_roll_back() {
  vdi create v 8M && fill a 8M | vdi write v && vdi snapshot v -s mon &&
    vdi resize v 5M --allow-shrink && vdi snapshot v -s tue && vdi backup v@tue tue.backup &&
    vdi rollback v -s mon && vdi snapshot v -s wed && vdi backup v@wed wed.backup --since tue
}
check "both days are backed up" shrink_and_roll_back
check "the chain restores" eval 'vdi restore tue.backup copy && vdi restore wed.backup copy && same copy v@wed'
check_exit 0 '^ *4194304 +4194304 +1' "changed-since reports the object" nbdinfo --map=sheepdog:changed-since:tue "$(nbd_uri 0 v@wed)"
check "cluster snapshot does not take the short object for the long one" \
  eval 'archive save two v@tue v@wed && archive load two --prefix two- && same two-v@wed v@wed'
check "nor the long one for the short one" eval 'archive save all v && archive load all v@tue --prefix l- && same l-v@tue v@tue'

phase "Sources that change while the bytes do not"
check "a restored VDI gets its own bytes written again" eval 'fill a 1M | vdi write copy && echo thu | vdi write v 6M &&
  vdi snapshot v -s thu && vdi backup v@thu thu.backup --since wed'
check "and still takes the next backup" eval 'vdi restore thu.backup copy && same copy v@thu'
check_exit 0 "Nothing has changed since 'v@thu'" "--reduce-identical looks past a clone" \
  eval 'vdi clone v twin && vdi snapshot v -s fri --reduce-identical'

phase "Content digests"
# edit FILE PYTHON: changes the uncompressed backup `b`, and gives it valid checksums again.
edit() {
  "$SD_PYTHON" - "$@" <<'PYTHON'
import subprocess, sys
b = bytearray(subprocess.check_output(["zstd", "-dc", sys.argv[1]]))
exec(sys.argv[2])
table = list(range(256))
for _ in range(8): table = [c >> 1 ^ (0x82F63B78 if c & 1 else 0) for c in table]
crc = 0xFFFFFFFF
for byte in b[:-4]: crc = table[(crc ^ byte) & 255] ^ crc >> 8
b[-4:] = (crc ^ 0xFFFFFFFF).to_bytes(4, "little")
subprocess.run(["zstd", "-c"], input=b, check=True)
PYTHON
}
check "a full and an incremental backup" eval 'vdi create d 64K && echo first | vdi write d && vdi snapshot d -s 1 &&
  vdi backup d@1 1.backup && echo second | vdi write d 8K && vdi snapshot d -s 2 && vdi backup d@2 2.backup --since 1'
check_exit 5 'restore the full backup first' "an incremental backup without its base" vdi restore 2.backup absent
check_exit 0 'its size of 64' "a rollback says that it changes the size" eval 'vdi create r 64K && vdi snapshot r -s 1 &&
  vdi resize r 128K && vdi rollback r -s 1 && vdi delete r r@1'
digest() { dog_on 0 --json vdi restore --check "$1" | grep -Eo '"digest": "[0-9a-f]{64}"'; }
same_digest() { local one; one=$(digest "$1") && [[ $one == "$(digest "$2")" ]]; }
check "the digest is that of the whole VDI in both" eval 'vdi backup d@2 full2.backup && same_digest 2.backup full2.backup'
check "--read-all agrees" eval 'vdi backup d@2 all2.backup --since 1 --read-all && same_digest 2.backup all2.backup'
check "a backup may be compressed again" eval 'edit 1.backup pass | vdi restore - e'
edit 1.backup 'b = b.replace(b"first", b"wrong")' >wrong1.backup
edit 2.backup 'b = b.replace(b"second", b"wrong!")' >wrong2.backup
check_exit 1 'do not match the content digest' "--check finds wrong data behind right checksums" vdi restore --check wrong1.backup
check_exit 1 'content digest.*nothing was restored' "so does restore" vdi restore wrong1.backup bad
check_exit 1 'content digest.*nothing was restored' "and restore --resume" vdi restore wrong1.backup bad --resume
check "they leave no VDI" eval '! vdi list --all -q | grep bad$'
check_exit 1 'content digest.*is unchanged' "a wrong incremental backup is rolled back" vdi restore wrong2.backup e
check "and the right one applies" eval 'same e d@1 && vdi restore 2.backup e --read-all && same e d@2'
check_exit 1 'checksum mismatch' "--check finds an edited incremental backup" \
  eval 'zstd -dc 2.backup | sed s/second/wrong!/ | zstd | vdi restore --check -'
edit 1.backup 'b = b.replace(b"backup 2", b"backup 1").replace(b"first", b"wrong")[:-32]' | zstd -d | head -c -4 | zstd >old1.backup
check_exit 1 'content digest.*is unchanged' "a wrong base from an old backup is found, though no record touches it" \
  eval 'vdi restore old1.backup f && vdi restore 2.backup f'

phase "The cost of an incremental backup"
wide() {
  local i commands=()
  for (( i = 0; i < 48; i++ )); do commands+=(-c "write $(( 4 * i ))M 4k"); done
  vdi create wide 192M && qemu-io -f raw "$(nbd_uri 0 wide)" "${commands[@]}" && vdi snapshot wide -s 1 &&
    vdi backup wide@1 wide1.backup && echo x | vdi write wide && vdi snapshot wide -s 2
}
fewer_requests_than() { local most=$1 count; shift; count=$(requests "$@") && echo "$count" && (( count < most )); }
check "one of 48 objects changes" wide
check "the backup does not read the others" fewer_requests_than 48 backup wide@2 wide2.backup --since 1
check "nor does the restore" eval 'vdi restore wide1.backup wide-copy && fewer_requests_than 48 restore wide2.backup wide-copy'
check "without the remembered digest the result is the same" eval 'vdi setattr wide backup-digests -d &&
  vdi backup wide@2 wide3.backup --since 1 && same_digest wide2.backup wide3.backup'

phase "Files of earlier versions"
{ fill a 8K; fill '\0' 4088K; fill b 4K; fill '\0' 1020K; } >old-monday
{ fill a 4K; fill '\0' 4092K; fill b 4K; fill c 4K; fill '\0' 2040K; } >old-tuesday
check "a full backup of version 1" eval "vdi restore '$fixtures/version1-full.backup' && holds old old-monday"
check "an incremental one" eval "vdi restore '$fixtures/version1-incremental.backup' && holds old old-tuesday"
check "a cluster snapshot" eval "tar xzf '$fixtures/version1-archive.tar.gz' && archive load version1-archive --prefix l- &&
  holds l-old@monday old-monday && holds l-old old-tuesday"

# with_description DIRECTORY: makes standard input the description of the save `s` in that archive.
with_description() {
  local hash
  cat >description && hash=$(sha256sum description | cut -c-64) && mkdir -p "$1/saves" "$1/contents/${hash:0:2}" &&
    zstd -qf description -o "$1/contents/${hash:0:2}/$hash" && echo "$hash" >"$1/saves/s"
}
save_requests() { dog_on 0 -v cluster snapshot save wide.archive wide@2 -s "$1" 2>&1 | grep -c '^request to'; }
rereads_after_old_save() {
  local hash
  archive save wide.archive wide@2 -s s && (( $(save_requests again) < 48 )) && archive delete wide.archive again || return 1
  hash=$(cut -c-64 wide.archive/saves/s)
  zstd -dc "wide.archive/contents/${hash:0:2}/$hash" | sed 's/,"exact_sources":true//' | with_description wide.archive &&
    (( $(save_requests again) >= 48 ))
}
check "a new save relies on an earlier one only if that compared sizes" rereads_after_old_save

phase "Parser limits"
nested() { fill '[' "$1"; fill ']' "$1"; }
header() { { printf 'sheepdog backup 2\n{"name":"a","size":512,"copies":1,"policy":0,"x":'; cat; printf ',"y":1}\n'; } | zstd; }
check_exit 1 'its header is invalid' "a deeply nested backup header" eval 'nested 30000 | header | vdi restore --check -'
check_exit 1 'too long' "a long one" eval 'nested 40000 | header | vdi restore --check -'
{ printf '{"disks":'; nested 1000000; printf ',"time":0,"cluster":"","added":0}'; } | with_description deep
cp all/archive deep
check_exit 1 'is invalid' "a deeply nested save" archive list deep
truncate -s 1T deep/saves/s
check_exit 1 'no valid table of contents' "a huge file in an archive" archive list deep

phase "Images that are not what they seem"
test_data 1M >disk.raw
refused() { check_exit "$1" "$2" "$3 is refused" vdi import "$3" refused "${@:4}"; }
for packer in gzip xz bzip2 zstd; do
  "$packer" -c disk.raw >"$packer.img"
  refused 64 "compressed or archived \($packer\)" "$packer.img"
done
tar cf disk.ova disk.raw && refused 64 'compressed or archived \(tar\)' disk.ova
tar cf v7.img --format=v7 disk.raw && refused 64 'compressed or archived \(tar\)' v7.img
"$SD_PYTHON" -m zipfile -c zip.img disk.raw && refused 64 'compressed or archived \(zip\)' zip.img
echo '<!DOCTYPE html><title>404</title>' >page.img && refused 64 'not a VM image' page.img
cp disk.raw headless.qcow2 && refused 64 'no known header' headless.qcow2
: >empty.img && refused 64 'is empty' empty.img --size 1M
check_exit 64 'compressed or archived \(gzip\)' "a packed pipe is refused" eval 'gzip <disk.raw | vdi import - refused --size 2M'
check "--format raw takes the bytes as they are" eval 'vdi import disk.ova ova --format raw && holds ova disk.ova'
qemu-img convert -f raw -O vpc -o subformat=fixed,force_size=on disk.raw fixed.img
refused 64 'pass --format vpc' fixed.img
check_exit 64 'vpc needs a file' "also from a pipe" eval 'cat fixed.img | vdi import - refused --size 2M'
check "a fixed VHD is imported without its footer" eval 'vdi import fixed.img fixed --format vpc && holds fixed disk.raw'

phase "Incomplete and corrupt images"
check_exit 64 'standard input is empty' "an empty pipe" eval ': | vdi import - refused --size 1M'
check_exit 1 'incomplete' "a pipe that breaks inside a sector" eval 'head -c 100000 disk.raw | vdi import - refused --size 1M'
check_exit 0 'warning: the input ended after 1048576 of 2097152' "a short pipe is reported" eval 'cat disk.raw | vdi import - short --size 2M'
check_exit 4 'image is larger than' "a pipe is not cut to a tiny --size" eval 'head -c 1K disk.raw | vdi import - refused --size 512'
PATH=$PATH:/usr/sbin mkfs.ext4 -q ext4.img 2M >/dev/null 2>&1
"$SD_PYTHON" - <<'PYTHON'
import struct
def image(name, kind, second_sector):
    entry = struct.pack("<4xB3xII", kind, 1, 4095)
    open(name, "wb").write((bytes(446) + entry + bytes(48) + b"\x55\xaa" + second_sector).ljust(2 << 20, b"\0"))
image("mbr.img", 0x83, b"")
image("gpt.img", 0xEE, b"EFI PART" + struct.pack("<16xQQ", 1, 4095))
PYTHON
for layout in mbr gpt ext4; do
  check "a whole $layout image is imported" vdi import "$layout.img" "$layout"
  truncate -s 1M "$layout.img" && refused 1 'incomplete.*at least 2097152' "$layout.img"
done
check_exit 1 'incomplete' "also from a pipe" eval 'cat gpt.img | vdi import - refused --size 2M'
for format in qcow2 vmdk vdi; do
  qemu-img convert -f raw -O "$format" disk.raw "disk.$format"
  check "a whole $format image is imported" eval "vdi import disk.$format $format --format $format && holds $format disk.raw"
  head -c -512 "disk.$format" >"cut.$format" && refused 1 'incomplete' "cut.$format" --format "$format"
done
qemu-img create -q -f qcow2 -u -F qcow2 -b cut.qcow2 overlay.qcow2 1M && refused 1 'cut.qcow2 is incomplete' overlay.qcow2 --allow-backing
# The second entry of the L2 table points at the first cluster of data too.
dd if=disk.qcow2 of=disk.qcow2 bs=8 skip=32768 seek=32769 count=1 conv=notrunc status=none && refused 1 'corrupt' disk.qcow2
check_exit 5 '' "none of them left a VDI" vdi info refused

phase "Random chains"
for seed in $(seq 5 $(( long ? 15 : 5 ))); do check "seed $seed" model "$seed" $(( long ? 24 : 12 )); done
converted() { wait "$converting" || { cat model.log; return 1; }; }
check "seed 1, with a change of redundancy" converted

phase "A nearly empty VDI of 1 PiB"
vast() {
  vdi create vast 1P && echo old | vdi write vast 700T && vdi snapshot vast -s 1 && echo new | vdi write vast 1023T
}
is_vast() { [[ $(vdi read "$1" 700T 3)$(vdi read "$1" 1023T 3) == oldnew ]]; }
check "it has one object of its own and one of a snapshot" vast
check "the backup skips most of its 4,096 map pages" fewer_requests_than 500 backup vast vast.backup
check "so does the restore" eval 'fewer_requests_than 500 restore vast.backup vast-copy && is_vast vast-copy'
check "it is saved and loaded" eval 'archive save vast vast && archive load vast --prefix saved- && is_vast saved-vast'
check "the nodes stop" stop_all

phase "qemu-img over TLS"
SD_NODES=1
# round_trip NAME OPTION...: a qcow2 image is imported and exported by a dog with these options.
round_trip() {
  local name=$1; shift
  dog_on 0 "$@" vdi import tls.qcow2 "$name" && dog_on 0 "$@" vdi export "$name" "$name.qcow2" && qemu-img compare disk.raw "$name.qcow2"
}
secure_node() {
  rm -rf "$SD_STATE"/node[0-9]
  start_node 0 --journal-size 32 --poll-us 0 "$@" && wait_until 20 "a format" dog_on 0 "$@" cluster format -c 1 --secure
}
credentials() {
  "$dog" security key cluster.key && "$dog" --cluster-key cluster.key security issue admin bob && "$dog" security init ca &&
    "$dog" security issue node rack1 --ca ca --address "$SD_BIND" && "$dog" security issue admin alice --ca ca
}
qemu-img convert -f raw -O qcow2 disk.raw tls.qcow2
check "keys and certificates" credentials
check "a secure cluster with a key" secure_node --cluster-key cluster.key
check "with the cluster key" round_trip by-key --cluster-key cluster.key
check "with an admin's key" round_trip by-bob --cluster-key bob/keys.psk
check "the node stops" stop_all
check "a secure cluster with certificates" secure_node --tls-certificates ca/rack1
check "with an admin's certificate" round_trip by-alice --tls-certificates ca/alice
check "with a node's certificate" round_trip by-node --tls-certificates ca/rack1
check "the node stops" stop_all
summary
