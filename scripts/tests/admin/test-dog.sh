#!/usr/bin/env bash
# The command line against three real nodes: what each command says, its JSON, and its exit code, with good and with bad arguments. And
# disks that NBD clients attach exclusively.
#
#   scripts/tests/admin/test-dog.sh [--keep] [--preset NAME]
set -uo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options '' "$@"
need_binaries
private_cluster dog
export NO_COLOR=1
unset SHEEPDOG_DOG_ADDR SHEEPDOG_DOG_PORT

# json NODE "COMMAND" PYTHON: true if the expression holds of the answer `d`.
json() {
  dog_on "$1" --json $2 | "$SD_PYTHON" -c "
import json, sys
d = json.load(sys.stdin)
if not ($3): sys.exit(json.dumps(d, indent=2))"
}

phase "A cluster of three"
check "three nodes start" start_cluster
check "the cluster is formatted" dog_on 0 cluster format -c 3
check "and healthy" wait_healthy 0
check "a disk is created" dog_on 0 vdi create disk 64M

phase "Exclusive attachment"
# As a program uses it: each step waits for a line, and says what came of it.
cat >"$work/holder.py" <<'PYTHON'
import sys, nbd
address, port, export = sys.argv[1], sys.argv[2], sys.argv[3]
h = nbd.NBD()
h.set_export_name(export)
def attempt(work):
    try:
        work()
        print("ok", flush=True)
    except nbd.Error as error:
        print(error.errno or "refused", error.string, flush=True)
attempt(lambda: h.connect_tcp(address, port))
for line in sys.stdin:
    what, value = line.split()
    if what == "leave": break
    if what == "write": attempt(lambda: h.pwrite(bytes([int(value)]) * 4096, 0))
    elif what == "read": attempt(lambda: print(h.pread(4096, 0)[0], end=" "))
    elif what == "flush": attempt(lambda: h.flush())
PYTHON
# client NAME NODE EXPORT: a client of its own. `hear NAME` takes what it says next into `said`; first how connecting went.
declare -A to from
client() {
  local in=$work/$1.in out=$work/$1.out fd
  mkfifo "$in" "$out"
  "$SD_PYTHON" "$work/holder.py" "$(node_address "$2")" "$(node_nbd_port "$2")" "$3" <"$in" >"$out" &
  exec {fd}>"$in"; to[$1]=$fd
  exec {fd}<"$out"; from[$1]=$fd
}
hear() { said=nothing; read -r -t 30 said <&"${from[$1]}"; }
tell() { echo "$2" >&"${to[$1]}"; hear "$1"; }
leave() { echo 'leave 0' >&"${to[$1]}"; }  # closing it is not enough: later clients have inherited it
is() { [[ $said == $1 ]] || { echo "it said '$said'"; return 1; }; }

client plain 0 disk; hear plain
check "a client attaches the disk" is ok
tell plain 'write 1'; check "and writes" is ok
client holder 1 'disk?exclusive'; hear holder
check "another one attaches it exclusively, through another node" is ok
tell holder 'write 2'; check "and writes" is ok
tell plain 'write 3'; check "the first one may not write any more" is 'EPERM*'
tell plain 'read 0'; check "but read" is '2 ok'
check "dog says who holds it" json 2 'vdi lock list' \
  "d[0]['name'] == 'disk' and d[0]['by'] == 'client' and d[0]['node'].endswith(':$(node_port 1)')"
check_exit 9 'exclusively' "dog may not write it either" eval "head -c 4096 /dev/zero | dog_on 2 vdi write disk"
check_exit 9 'in use' "nor delete it" dog_on 2 vdi delete disk
check_exit 9 'in use' "nor make it smaller" dog_on 2 vdi resize disk 32M --allow-shrink
client late 2 disk
client next 2 'disk?exclusive'
hear late; check "who comes meanwhile waits 10 s, and is refused" is '*policy*'
hear next; check "also if it wants the disk for itself" is '*policy*'

client heir 2 'disk?exclusive'
sleep 0.3
leave holder
hear heir; check "the lock ends with its connection, and the next one has the disk" is ok
tell heir 'write 4'; check "and writes" is ok
check "an operator takes it away" dog_on 0 vdi lock unlock disk
tell heir 'write 5'; check "it has lost the disk" is 'EPERM*'
tell heir 'read 0'; check "and is told so whatever it asks for" is 'EPERM*'
tell plain 'read 0'; check "nothing of that was written" is '4 ok'

client doomed 1 'disk?exclusive'; hear doomed
check "a client attaches it through node 1" is ok
check "node 1 is killed" kill_node 1
client after 2 'disk?exclusive'; hear after
check "the next one waits until the node is taken out, and has the disk" is ok
tell after 'write 6'; check "and writes" is ok
leave after
check "an operator locks the disk" wait_until 10 "the lock" dog_on 0 vdi lock take disk
check_exit 9 'exclusively' "once" dog_on 0 vdi lock take disk
tell plain 'write 7'; check "nobody may write" is 'EPERM*'
check "until it is unlocked" dog_on 2 vdi lock unlock disk
tell plain 'write 7'; check "then all may" is ok
check_exit 1 'not locked' "which is done once" dog_on 0 vdi lock unlock disk
leave plain
check "node 1 is back" start_node 1
check "and the cluster healthy" wait_healthy 0

phase "Finding a sheep"
ports="$(node_port 0),$(node_port 1)"
check "of several addresses the first that answers is taken" \
  "$dog" -a "$SD_BIND:1,$SD_BIND:$(node_port 2)" cluster info
check_exit 2 ':1: .*refused.*:2: .*refused' "if none does, each is named" "$dog" -a "$SD_BIND:1,$SD_BIND:2" cluster info
check "the environment says which" env SHEEPDOG_DOG_ADDR="$SD_BIND:$(node_port 1)" "$dog" cluster info
printf 'address = "%s"\n' "$SD_BIND:$(node_port 2)" >"$work/dog.conf"
check "or a file" "$dog" --config "$work/dog.conf" cluster info
check "the environment comes before the file" env SHEEPDOG_DOG_ADDR="$SD_BIND:$(node_port 1)" \
  "$dog" --config <(echo 'address = "nowhere.invalid"') cluster info
check "the command line before both" env SHEEPDOG_DOG_ADDR=nowhere.invalid "$dog" --config "$work/dog.conf" \
  -a "$SD_BIND:$(node_port 0)" cluster info
check_exit 64 'no valid port' "an address that is none is refused" "$dog" -a "$SD_BIND:x" cluster info

phase "What commands say"
check "the cluster runs" json 0 'cluster info' "d['code'] == 'RUNNING' and d['nodes_up'] == 3 and d['recovery_enabled'] and d['trouble'] is None"
check "nodes have details, whichever is asked" json 0 "node info $SD_BIND:$(node_port 2)" "d['address'].endswith(':$(node_port 2)') and d['nbd_port'] == $(node_nbd_port 2)"
check "space is counted" json 0 'cluster df' "d['size'] > 0 and len(d['nodes']) == 3"
check "three copies fill every node, but for its reserve" json 0 'cluster df' "64 << 20 <= min(n['free'] for n in d['nodes']) - d['writable'] < 65 << 20"
check "recovery that is switched off is told" eval "dog_on 0 cluster recover disable && dog_on 0 cluster info | grep 'Recovery: *disabled'"
check_exit 6 'recovery is disabled' "and no good health" dog_on 1 cluster check
check "with a code" eval "[[ \$(dog_on 1 --json cluster check) == *RECOVERY_OFF* ]]"
check "until it is on" eval "dog_on 0 cluster recover enable && dog_on 0 cluster wait healthy"
for name in vm-10 vm-9 .hidden; do dog_on 0 vdi create "$name" 1.5M >/dev/null; done
check "disks are listed in their order, without the system's" eval "[[ \$(dog_on 0 vdi ls -q | xargs) == 'disk vm-9 vm-10' ]]"
check "or with them" eval "dog_on 0 vdi list --all -q | grep -x .hidden"
check "names alone are JSON too" json 0 'vdi ls -q' "d == ['disk', 'vm-9', 'vm-10']"
check_exit 0 "No VDI matches 'none'" "a pattern may fit none" dog_on 0 vdi ls none
check_exit 0 '^vm-9 vm-10$' "or those that fit a pattern" eval "dog_on 0 vdi ls -q 'vm-*' | xargs"
check "plain lists have no titles, and exact sizes" eval "dog_on 0 -o plain vdi list | grep \$'^vm-9\t1572864\t'"
check "a disk grows by so much" eval "dog_on 0 vdi resize vm-9 +512K && dog_on 0 --json vdi info vm-9 | grep 2097152"
check_exit 0 'nothing to do' "and not twice to the same size" dog_on 0 vdi resize vm-9 2M
check "several names mean the same" eval "dog_on 0 vdi rm vm-10 && ! dog_on 0 vdi ls -q | grep -x vm-10"
check "who holds an object can be asked" json 0 'vdi track disk 0' "len(d['epochs'][-1]['nodes']) == 3"
check "and what clients did" json 0 'vdi stat disk' "d['writes'] >= 0 and d['write_us'] is None or d['write_us'] >= 0"
check "rates too" eval "dog_on 0 --json top 1 1"
check_exit 64 "did you mean 'dog vdi list'" "a slip is recognised" dog_on 0 vdi lsit
check "help has a command" eval "'$dog' help vdi create | grep Example"
check "also behind options" eval "'$dog' -a nowhere.invalid help vdi create | grep Example"
check_exit 64 "has no command 'creat'" "help for nothing is an error" "$dog" help vdi creat
check_exit 64 'NAME@TAG' "what other versions have is explained" dog_on 0 vdi check disk -s monday
check_exit 64 'when it joins' "commands too" dog_on 0 node format
check "a node shows its disks" json 0 'node md info' "[e['state'] for e in d] == ['used']"

phase "Notes about disks"
check "a note is taken" dog_on 0 vdi setattr disk owner 'ann  b.'
check "and read through another node" eval "[[ \$(dog_on 1 vdi getattr disk owner) == 'ann  b.' ]]"
check_exit 3 '' "it is not replaced if that is not wanted" dog_on 2 vdi setattr disk owner eve -x
check "all are listed" json 2 'vdi getattr disk' "d == {'owner': 'ann  b.'}"
check_exit 1 'at most 1024' "a long one is refused" dog_on 0 vdi setattr disk long "$(head -c 1025 /dev/zero | tr '\0' x)"
check "it is taken away" dog_on 0 vdi setattr disk owner -d
check_exit 5 "no attribute 'owner'" "and gone" dog_on 1 vdi getattr disk owner
check_exit 5 '' "a disk that is not there has none" dog_on 1 vdi getattr nothing

phase "Nodes while they run"
log_has() { tail -c +"$2" "$(node_log 1)" | grep "$1"; }
check "the log level is shown" json 0 'node log level get' "[n['level'] for n in d] == ['info'] * 3"
check "and set, on one node" json 0 "node log level set debug $SD_BIND:$(node_port 1)" "[n['level'] for n in d] == ['debug']"
check "not on others" json 0 'node log level get' "sorted(n['level'] for n in d) == ['debug', 'info', 'info']"
size=$(stat -c %s "$(node_log 1)")
nbdinfo "$(nbd_uri 1 disk)" >/dev/null 2>&1
check "what is less urgent is written from now on" wait_until 10 "a line for a connection" log_has ' debug ' "$size"
check "on all nodes again" json 0 'node log level set info' "[n['level'] for n in d] == ['info'] * 3"
check_exit 64 '' "there is no such level" dog_on 0 node log level set loud
check "disks of one size get one share" eval "dog_on 0 cluster reweight | grep 'nothing to do'"
check "a node gets less" dog_on 0 node vnodes set 64 "$SD_BIND:$(node_port 2)"
check "that is shown" json 1 'node list' "sorted(n['vnodes'] for n in d) == [64, 128, 128]"
check "its data move" dog_on 0 cluster wait healthy
check "it is told what to do about it" json 0 'cluster reweight --dry-run' "[n['vnodes'] for n in d] == [128] * 3"
check "and does it" eval "dog_on 0 cluster reweight && dog_on 0 cluster wait healthy"
check "so that all have the same" json 1 'node list' "[n['vnodes'] for n in d] == [128] * 3"
check_exit 64 '' "no share at all is no share" dog_on 0 node vnodes set 0
check "recovery may be fast" json 0 'node recovery get-throttle' "d['rate_busy'] > 0 and d['rate_idle'] == 0"

phase "Bad arguments"
check_exit 64 'too large' "a size beyond all" dog_on 0 vdi create huge 99999999999999999999
check_exit 64 '20G or 1.5T' "no size" dog_on 0 vdi create odd 20Q
check_exit 64 "'/', '@' or '\?'" "a name with a question mark" dog_on 0 vdi create 'a?b' 1M
check_exit 64 'space' "a name that ends with a space" dog_on 0 vdi create 'disk ' 1M
check_exit 64 'longer than 255' "a name that is too long" dog_on 0 vdi create "$(head -c 5000 /dev/zero | tr '\0' x)" 1M
check_exit 64 'multiple of 512' "a size that no disk can have" dog_on 0 vdi create odd 1000
check_exit 64 "'soon' is not a number" "a word for a number" dog_on 0 cluster wait healthy --for soon
check_exit 64 "'x' is not a number" "also where there is a range" dog_on 0 vdi create odd 1M -c x
check_exit 64 'unexpected arguments: --colour red' "what is too much is told in its order" dog_on 0 vdi create odd 1M --colour red
check_exit 64 'from SHEEPDOG_DOG_PORT.*dog --help' "a bad environment" env SHEEPDOG_DOG_PORT=abc "$dog" vdi list
check_exit 1 'snapshot and is read-only' "nothing is written to a snapshot" eval "dog_on 0 vdi snapshot disk -s kept && dog_on 0 vdi write disk@kept </dev/null"
check_exit 64 '' "an empty tag does not mean the disk" dog_on 0 vdi delete vm-9 -s ''
check_exit 5 "'nothing'" "of several disks none is deleted if one is not there" dog_on 0 vdi delete disk@kept nothing
check "all that are there are" eval "dog_on 0 vdi create disk2 1M && dog_on 0 vdi delete disk@kept disk2"
check_exit 3 'already formatted' "a second format" dog_on 0 cluster format
check_exit 64 '1h30m' "no time" dog_on 0 cluster grace 5x
check_exit 5 'node .nobody. not found' "no node" dog_on 0 node info nobody
check_exit 1 'numbered from 0' "an object behind the end" dog_on 0 vdi track disk 99999
check_exit 64 'vdi backup --help' "no name at all" dog_on 0 vdi backup
check_exit 3 'already exists' "a name that is taken" dog_on 0 vdi create disk 1M

phase "Bytes in and out"
truncate -s 24M "$work/image"
dd if=<(test_data 2M) iflag=fullblock of="$work/image" bs=1M seek=9 count=2 conv=notrunc status=none
check "an image with holes is imported" dog_on 0 vdi import "$work/image" image
check "and takes what it holds, up to the end of that object" json 0 'vdi info image' "d['size'] == 24 << 20 and d['used'] == 3 << 20"
check "exported it is the same" eval "dog_on 1 vdi export image '$work/back' && cmp '$work/image' '$work/back'"
check "and has holes" eval "(( \$(stat -c %b '$work/back') * 512 <= 3 << 20 ))"
check_exit 3 'force replaces' "an existing file is kept" dog_on 1 vdi export image "$work/back"
if command -v qemu-img >/dev/null; then
  check "as qcow2 too" eval "dog_on 1 vdi export image '$work/image.qcow2' && qemu-img compare '$work/image' '$work/image.qcow2'"
  check "and back" eval "dog_on 2 vdi import '$work/image.qcow2' again && dog_on 2 vdi read again | cmp - '$work/image'"
fi
check "a failed export leaves the file that was there" eval "! dog_on 1 vdi export image '$work/back' --format qcwo2 --force &&
  cmp '$work/image' '$work/back' && ! ls -A '$work' | grep ^.dog-"
ln -s /dev/full "$work/full"
check "and a device" eval "! dog_on 1 vdi export image '$work/full' --force && [[ -c '$work/full' ]]"
ln -s back "$work/link"
check "a link stays one" eval "dog_on 1 vdi export vm-9 '$work/link' --force && [[ -L '$work/link' ]] && cmp '$work/back' <(head -c 2M /dev/zero)"
check_exit 4 'nothing was imported' "a stream that is too long is not cut" eval "cat '$work/image' | dog_on 0 vdi import - cut --size 4M"
check_exit 5 '' "and leaves no disk" dog_on 0 vdi info cut
check_exit 64 'larger than --size' "nor is a file" dog_on 0 vdi import "$work/image" cut --size 4M
check "one that fits arrives whole" eval "test_data 5M | tee '$work/piped' | dog_on 0 vdi import - piped --size 5M &&
  dog_on 0 vdi read piped | cmp - '$work/piped'"
if command -v qemu-img >/dev/null; then
  check "a colon in a file's name is no protocol" eval "(cd '$work' && dog_on 1 vdi export piped a:b.qcow2 && dog_on 1 vdi import a:b.qcow2 colon)"
  check_exit 64 'qcow2 needs a file' "qcow2 from a pipe is not taken for raw" eval "cat '$work/image.qcow2' | dog_on 0 vdi import - odd --size 1G"
  dog_on 1 vdi export piped "$work/image.vmdk" --format vmdk >/dev/null
  check_exit 64 'pass --format vmdk' "nor is vmdk" dog_on 0 vdi import "$work/image.vmdk" odd
  check "which is read when it is named" eval "dog_on 0 vdi import '$work/image.vmdk' vmdk --format vmdk && dog_on 0 vdi read vmdk | cmp - '$work/piped'"
  qemu-img create -q -f qcow2 -F raw -b "$work/piped" "$work/backed.qcow2"
  qemu-img create -q -f qcow2 -o "data_file=$work/data" "$work/split.qcow2" 1M
  check_exit 1 'another file.*piped' "an image does not pull in a file of this machine" dog_on 0 vdi import "$work/backed.qcow2" backed
  check_exit 1 'another file' "nor as its data file" dog_on 0 vdi import "$work/split.qcow2" backed
  check "unless it may" eval "dog_on 0 vdi import '$work/backed.qcow2' backed --allow-backing && dog_on 0 vdi read backed | cmp - '$work/piped'"
fi
check "a part is read" eval "dog_on 2 vdi read image 9M 1M | cmp - <(tail -c +$(( 9 * 1048576 + 1 )) '$work/image' | head -c 1M)"
check "zeros that are written take no space" eval "dog_on 0 vdi write image <'$work/image' && dog_on 0 vdi du image"
check "a backup is made" dog_on 0 vdi backup image "$work/image.backup"
check "and found whole" dog_on 0 vdi restore --check "$work/image.backup"
check "and restored" eval "dog_on 0 vdi restore '$work/image.backup' restored && dog_on 0 vdi read restored | cmp - '$work/image'"
head -c 1M "$work/image.backup" >"$work/short"
check_exit 1 'is truncated.*nothing was restored' "one that was cut off is refused" dog_on 0 vdi restore "$work/short" short
check_exit 5 '' "and leaves nothing" dog_on 0 vdi info short
cp "$work/image.backup" "$work/damaged"
printf 'xxxx' | dd of="$work/damaged" bs=1 seek=1500000 conv=notrunc status=none
check_exit 1 'cannot be used' "so is a damaged one" dog_on 0 vdi restore --check "$work/damaged"
check_exit 1 'has trailing data' "and two in one stream" eval "cat '$work/image.backup' '$work/image.backup' | dog_on 0 vdi restore - short"
check_exit 1 'has trailing data' "or one with more behind it" eval "{ cat '$work/image.backup'; echo; } | dog_on 0 vdi restore --check -"
check_exit 1 'not a dog backup' "and what is none" eval "echo nothing | dog_on 0 vdi restore -"

# Of an import that waits for more bytes; by SIGTERM, since a script's background processes do not hear Ctrl-C.
interrupt_import() {
  mkfifo "$work/bytes"
  "$dog" -a "$SD_BIND" -p "$(node_port 0)" vdi import - half --size 64M <"$work/bytes" & local pid=$! fd
  exec {fd}>"$work/bytes"
  head -c 5M "$work/day" >&$fd
  wait_until 20 "the disk" dog_on 0 vdi info half && kill "$pid"
  wait "$pid"; local code=$?
  exec {fd}>&-
  (( code == 143 ))
}
test_data 5M >"$work/day"
check "an import is interrupted" interrupt_import
check_exit 5 '' "and leaves no half of a disk" dog_on 0 vdi info half

phase "A name that passes to another disk"
# held CHANGE COMMAND...: the command has begun to send, and its pipe is full, when the change is made.
held() {
  local change=$1; shift
  dog_on 0 "$@" | { dd bs=1 count=1 status=none; eval "$change"; cat; } >"$work/held"
}
{ dog_on 0 vdi import "$work/day" moving && dog_on 0 vdi snapshot moving -s a; } >/dev/null
check "a snapshot does not disturb a read" held 'dog_on 1 vdi snapshot moving -s b' vdi read moving
check_exit 1 'mix of two VDIs' "a rollback does" held 'dog_on 1 vdi rollback moving -s a' vdi read moving
check_exit 1 'mix of two VDIs' "a backup fails if its snapshot is recreated" \
  held '{ dog_on 1 vdi delete moving@b && dog_on 1 vdi snapshot moving -s b; } >&2' vdi backup moving@b
check_exit 1 'is truncated' "and is not whole" dog_on 0 vdi restore --check "$work/held"
check_exit 1 'mix of two VDIs' "a write fails too" \
  eval "{ head -c 1M '$work/day'; dog_on 1 vdi rollback moving -s a >&2; } | dog_on 0 vdi write moving"

phase "A locked disk"
dog_on 0 vdi lock take moving >/dev/null
check_exit 9 'is locked' "is not rolled back" dog_on 0 vdi rollback moving -s a
check_exit 9 'is locked' "nor made smaller" dog_on 0 vdi resize moving 1M --allow-shrink
check_exit 9 'is locked' "and would not be deleted" dog_on 0 vdi delete moving -n
check "but by force" dog_on 0 vdi resize moving 1M --allow-shrink --force
check "it is unlocked" dog_on 0 vdi lock unlock moving
check_exit 0 'Snapshots are not converted' "its snapshots keep their redundancy" dog_on 0 vdi alter-copy moving -c 2 --wait

phase "Shared data with fewer copies"
{ dog_on 0 vdi import "$work/day" thin -c 1 && dog_on 0 vdi snapshot thin -s a && dog_on 0 vdi alter-copy thin -c 2 --no-wait &&
  dog_on 0 vdi rollback thin -s a; } >/dev/null
check "counts after a rollback" json 1 'vdi info thin' "d['copies'] == 1 and d['requested']['copies'] == 2"
check_exit 6 "'thin' .1 copy instead of 2 copies" "and is named" dog_on 1 cluster check
check_exit 0 '1 copy -> 2 copies' "alter-copy raises it" dog_on 0 vdi alter-copy thin -c 2 --no-wait
dog_on 0 vdi delete thin thin@a >/dev/null

phase "What disks inherit"
{ dog_on 0 vdi import "$work/day" elder -c 2 && dog_on 0 vdi clone elder younger; } >/dev/null
check "is checked with them" json 1 'vdi check younger' "d['good'] and d['bytes'] >= 10 << 20 and d['parts'][0]['bytes'] < 1 << 20"
check "and once for the cluster" json 1 'cluster check --repair' \
  "len({e['name'] for e in d['disks']}) == len(d['disks']) and any('(deleted' in e['name'] and e['bytes'] >= 10 << 20 for e in d['disks'])"
check "one uses it, and the other shares it" json 1 'vdi du' \
  "sorted((e['used'], e['shared']) for e in d if e['name'] in ('elder', 'younger')) == [(0, 5 << 20), (5 << 20, 0)]"
check "it is tracked where it lies" json 1 'vdi track younger -i 0' "d['inherited_from'].startswith('(deleted')"
check "also in the original's words" eval "dog_on 1 vdi object location younger -i 1 | grep inherited && dog_on 1 vdi object map younger | grep ^0-1"
check_exit 0 ', 2:1' "as is an erasure code" dog_on 0 vdi create coded 1M -c 2:1
check "a disk that is named twice is deleted once" dog_on 0 vdi delete --yes coded coded
check_exit 64 'dot' "no snapshot hides by mistake" dog_on 0 vdi snapshot elder -s .x

phase "Snapshots that would be the same"
dog_on 0 vdi create still 8M >/dev/null && echo one | dog_on 0 vdi write still >/dev/null
check "the first one is taken" eval "dog_on 0 vdi snapshot still -s a -R | grep 'Created snapshot'"
check "a second one is not" eval "dog_on 1 vdi snapshot still -s b -R | grep \"Nothing has changed since 'still@a'\""
echo one | dog_on 0 vdi write still >/dev/null
check "nor when the same was written again" eval "dog_on 1 vdi snapshot still -s b -R | grep 'Nothing has changed'"
echo two | dog_on 0 vdi write still >/dev/null
check "after a change it is" eval "dog_on 1 vdi snapshot still -s b -R | grep 'Created snapshot'"

phase "Dry runs, and tags as options"
check_exit 0 'would delete' "a deletion is only told" dog_on 0 vdi delete still --dry-run
check_exit 0 'would lose' "a rollback too" dog_on 0 vdi rollback still -s a --dry-run
check_exit 0 'would be resized to 1' "and a cut" dog_on 0 vdi resize still 1M --allow-shrink --dry-run
check "nothing has changed" eval "dog_on 0 vdi read still | cmp - <(dog_on 0 vdi read still@b)"
check_exit 0 '^one$' "-s says what is cloned" eval "dog_on 0 vdi clone -s a still first && dog_on 0 vdi read first 0 4"
check "and what is deleted" eval "dog_on 0 vdi delete -s a still && dog_on 0 vdi info still && ! dog_on 0 vdi info still@a"
check "one long name does not widen all rows" eval "dog_on 0 vdi mv first $(printf %0200d 0) &&
  (( \$(dog_on 0 vdi list | grep -cE '.{200}') == 1 ))"
check_exit 0 $'\e' "colours can be forced" eval "NO_COLOR= CLICOLOR_FORCE=1 dog_on 0 vdi list"

phase "Backups that are resumed"
# A frame of 16 MB, and one of 6.
test_data 22M >"$work/long"
truncate -s 32M "$work/long"
{ dog_on 0 vdi import "$work/long" long && dog_on 0 vdi snapshot long -s a; } >/dev/null
save="vdi backup long@a $work/long.backup --resume"
check_exit 2 'again to resume' "a backup runs out of room" eval "(trap '' XFSZ; ulimit -f 21504; dog_on 0 $save)"
cp "$work/long.backup" "$work/long.cut"
check_exit 3 'a different backup' "no other one goes on there" dog_on 0 vdi backup still@b "$work/long.backup" --resume
check_exit 1 'not a dog backup' "nor any in another kind of file" dog_on 0 vdi backup long@a "$work/long" --resume
check_exit 64 'needs a snapshot' "nor that of a disk that changes" dog_on 0 vdi backup long "$work/long.backup" --resume
check "only the rest is read" json 1 "$save" "d['data'] == 8 << 20"
check "and then nothing" json 1 "$save" "d['data'] == 0"
printf 'xxxx' | dd of="$work/long.backup" bs=1 seek=18000000 conv=notrunc status=none
check "what is damaged is saved again" json 1 "$save" "d['data'] == 8 << 20"
check_exit 1 'kept for --resume' "a restore breaks off" dog_on 0 vdi restore "$work/long.cut" resumed --resume
check_exit 5 '' "half a disk does not have the name" dog_on 0 vdi info resumed
check_exit 3 'another backup' "no other backup completes it" \
  eval "dog_on 0 vdi backup still@b | dog_on 0 vdi restore - resumed --resume"
check "it holds stray data" eval 'dog_on 0 vdi write "$(dog_on 0 vdi ls -Aq | grep ^.restore-)" 30M <<<stray'
check "only the rest is written" json 2 "vdi restore $work/long.backup resumed --resume" "d['data'] == 8 << 20"
check "and all is right" eval "dog_on 2 vdi read resumed@a | cmp - '$work/long' && ! dog_on 2 vdi ls -Aq | grep ^.restore-"
check "also under the longest name" dog_on 2 vdi restore "$work/long.backup" "$(printf %0255d 0)" --resume

phase "A chain of backups"
# A disk as five days left it, and what each day's snapshot held.
dog_on 0 vdi create chain 40M >/dev/null
for day in 0 1 2 3 4 5; do
  case $day in
    0) dd if=<(test_data 14M) iflag=fullblock bs=1M count=14 status=none | dog_on 0 vdi write chain 3M ;;
    1) test_data 8K | dog_on 0 vdi write chain 5M ;;
    2) head -c 3M /dev/zero | dog_on 0 vdi write chain 4M ;;  # what was there is gone
    3) dog_on 0 vdi resize chain 50M && test_data 1M | dog_on 0 vdi write chain 49M ;;
    4) dog_on 0 vdi resize chain 9000K --allow-shrink && dog_on 0 vdi resize chain 30M ;;  # cut within an object
    5) test_data 5000 | dog_on 0 vdi write chain 8M ;;
  esac >/dev/null
  dog_on 0 vdi snapshot chain -s "day$day" >/dev/null
  dog_on 0 vdi read "chain@day$day" >"$work/day$day"
done
check "all is saved once" dog_on 0 vdi backup chain@day0 "$work/day0.backup"
save_changes() {
  local day
  for day in 1 2 3 4 5; do dog_on 1 vdi backup chain -s "day$day" --since "day$((day - 1))" "$work/day$day.backup" || return 1; done
}
check "then what each day has changed" save_changes
check "which is not more than that" eval "(( \$(stat -c %s '$work/day1.backup') < 10000 && \$(stat -c %s '$work/day2.backup') < 1000 ))"
check "it is restored" dog_on 2 vdi restore "$work/day0.backup" copy
check_exit 1 "incremental backup since 'chain@day1'" "not in a wrong order" dog_on 2 vdi restore "$work/day2.backup" copy
head -c -100 "$work/day1.backup" >"$work/cut.backup"
check_exit 1 "is unchanged" "half of a day changes nothing" dog_on 2 vdi restore "$work/cut.backup" copy
check "really nothing" eval "dog_on 2 vdi read copy | cmp - '$work/day0'"
bring_on() {
  local day
  for day in 1 2 3 4 5; do
    dog_on 2 vdi restore "$work/day$day.backup" copy && dog_on 2 vdi read copy | cmp - "$work/day$day" || return 1
  done
}
check "five days follow, and each is right" bring_on
check "also as snapshots" eval "dog_on 2 vdi read copy@day2 | cmp - '$work/day2'"
check_exit 3 'already exists; nothing was changed' "a day is not applied twice" dog_on 2 vdi restore "$work/day5.backup" copy
check_exit 1 'has no snapshot' "nor to another disk" dog_on 2 vdi restore "$work/day5.backup" image
check_exit 64 'alter-copy' "changes bring no other redundancy" dog_on 2 vdi restore "$work/day1.backup" copy -c 2
check "an earlier day is gone on from" eval "dog_on 2 vdi rollback copy -s day0 && dog_on 2 vdi delete copy@day1 &&
  dog_on 2 vdi restore '$work/day1.backup' copy && dog_on 2 vdi read copy | cmp - '$work/day1'"
{ dog_on 2 vdi delete copy@day1 copy@day2 && echo x | dog_on 2 vdi write copy && dog_on 2 vdi snapshot copy -s day1; } >/dev/null
check_exit 1 'has no snapshot' "but no other snapshot of its name" dog_on 2 vdi restore "$work/day2.backup" copy
check "changes are taken back and applied again" eval "dog_on 2 vdi delete copy && dog_on 2 vdi restore '$work/day0.backup' again0"
echo x | dog_on 2 vdi write again0 >/dev/null
check_exit 1 'was modified after' "a disk that was written to is left alone" dog_on 2 vdi restore "$work/day1.backup" again0
check_exit 64 '@TAG --since' "changes end at a snapshot" dog_on 0 vdi backup chain --since day1
changed() { nbdinfo --json --map="sheepdog:changed-since:$1" "$(nbd_uri 1 "$2")"; }
check "NBD clients see what has changed" eval "changed day0 chain@day1 | '$SD_PYTHON' -c '
import json, sys
found = [(e[\"offset\"] >> 20, e[\"length\"] >> 20, e[\"type\"]) for e in json.load(sys.stdin)]
assert found == [(0, 4, 0), (4, 4, 1), (8, 32, 0)], found'"
check "since a snapshot that is not there they see nothing" eval "! changed never chain"
# As a program makes backups that knows nothing but NBD: what has changed since another snapshot is written into a copy of that one.
bring_on_by_nbd() {
  local day
  cp "$work/day0" "$work/copy"
  for day in 1 2 3 4 5; do
    "$SD_PYTHON" - "$(nbd_uri 1 "chain@day$day")" "sheepdog:changed-since:day$((day - 1))" "$work/copy" <<'PY' || return 1
import nbd, sys
uri, context, path = sys.argv[1:]
disk = nbd.NBD()
disk.add_meta_context(context)
disk.connect_uri(uri)
changed, at = [], 0
def note(name, offset, entries, error):
    global at
    for length, flags in zip(entries[::2], entries[1::2]):
        if flags: changed.append((offset, length))
        offset += length
    at = offset
while at < disk.get_size(): disk.block_status(disk.get_size() - at, at, note)
with open(path, 'r+b') as copy:
    copy.truncate(disk.get_size())
    for offset, length in changed:
        copy.seek(offset)
        copy.write(disk.pread(length, offset))
PY
    cmp "$work/copy" "$work/day$day" || return 1
  done
}
check "and bring a copy on by five days" bring_on_by_nbd

phase "Completion and manual"
check "commands" eval "[[ \$(dog_on 0 complete -- vdi re | xargs) == *resize* ]]"
check "names" eval "dog_on 0 complete -- vdi info '' | grep -x image"
check "options" eval "dog_on 0 complete -- vdi create --c | grep -x -- --copies"
check "bash reads it" bash -n <("$dog" completion bash)
check "the manual has every command" eval "'$dog' manual | grep 'vdi lock unlock'"

phase "Without a majority"
check "two nodes are killed" eval "kill_node 1; kill_node 2"
check_exit 6 'has just gone|no leader|is down|may have just gone' "that is noticed at once" dog_on 0 cluster check
no_leader() { dog_on 0 --json cluster info | grep NO_MAJORITY; }
check "the third one knows no leader" wait_until 20 "no leader" no_leader
check_exit 8 'nothing was changed|cancelled and has no effect' "a deletion fails, and says that it will not happen" dog_on 0 vdi delete image --force
check_exit 8 'nothing was changed|cancelled and has no effect' "so does another grace time" dog_on 0 cluster grace 77
check "the others are back" eval "start_node 1 && start_node 2"
check "and the cluster healthy" dog_on 0 cluster wait healthy
sleep 2
check "nothing happened late" json 0 'cluster info' "d['grace_s'] == 600"
check "the disk is there" dog_on 0 vdi info image
check "a node is stopped from afar" eval "dog_on 0 node kill $SD_BIND:$(node_port 2) && await_stop 2"

summary
