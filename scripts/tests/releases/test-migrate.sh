#!/usr/bin/env bash
# `dog upgrade migrate` on data directories that release 1739b1e wrote; scripts/fixtures/1739b1e/make.py describes them.
#
#   scripts/tests/releases/test-migrate.sh [--old-programs DIR] [--keep] [--preset NAME]
#
# --old-programs: a folder with sheep and dog of 1739b1e. Adds random rounds against the real old cluster.
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
old_programs=''
read_options "--old-programs=old_programs" "$@"
need_binaries
private_cluster test-migrate
fixtures=$SD_ROOT/scripts/fixtures/1739b1e
new_dog=("$dog" -a "$SD_BIND" -p "$(node_port 0)")
clean=$work/clean crashed=$work/crashed recovered=$work/recovered single=$work/local bad=$work/bad

unpack() { rm -rf "$2" && mkdir "$2" && tar -xf "$fixtures/$1.tar.xz" --no-same-owner -C "$2"; }  # fixture, directory
helper() { "$SD_PYTHON" -B "$fixtures/check.py" "$@"; }
migrate() { "${new_dog[@]}" upgrade migrate "$@"; }
verify() { helper verify "$@" --dog "${new_dog[@]}"; }
# migrates PREFIX FIXTURE ARGUMENTS...: the command succeeds, and all VDIs are as in the model.
migrates() { migrate --prefix "$1" "${@:3}" && verify "$2" --prefix "$1"; }
# holds PYTHON_EXPRESSION COMMAND...: about `it`, the JSON that the command prints.
# The exit code is ignored because dog also prints JSON for a failed migration. No output fails the check.
holds() { { "${@:2}" || true; } | "$SD_PYTHON" -c "import json, sys; it = json.load(sys.stdin); assert $1, it"; }
has_no_vdi() { holds "not [v for v in it if v['name'].startswith('$1')]" dog_on 0 --json vdi list --all; }
# object FIXTURE VDI NUMBER [10]: the file name of a data object, or with 10 of an index object.
object() {
  local vid
  vid=$("$SD_PYTHON" -c "import json, sys; print(json.load(sys.stdin)['$2']['vid'])" <"$1/model.json")
  printf '%s%06x%08x' "${4:-00}" "$vid" "$3"
}
# Any write, even of the same bytes, changes the ctime.
listing() { find "$clean" "$crashed" "$recovered" "$single" -printf '%p %s %m %T@ %C@\n' | sort; }
is_unchanged() { diff "$work/listing" <(listing); }
stores_less_than() { (($(du -sk "$(node_dir 0)/obj" | cut -f1) < $1)); }  # KiB

for name in clean crashed recovered local; do unpack "$name" "$work/$name" || die "cannot unpack $name"; done
listing >"$work/listing"

phase "The current sheep"
unpack clean "$bad"
check_exit 3 'dog upgrade migrate' "refuses an old directory and names the command" \
  timeout 60 "$sheep" -b "$SD_BIND" -p "$(node_port 5)" --poll-us 0 "$bad/node0"

phase "Refusals"
if unshare --map-root-user --mount mount -t tmpfs none "$work" 2>/dev/null; then
  # shellcheck disable=SC2016,SC2317
  enter_node() {
    enter=(unshare --map-root-user --mount sh -c 'mount -t tmpfs -o size=40m none "$0" && exec "$@"' "$(node_dir "$1")")
  }
  check "a node starts on a full file system" start_node 0 --journal-size 32 --poll-us 0
  check "it is formatted" wait_until 30 "a format" dog_on 0 cluster format -c 1
  check_exit 4 'too little free space' "too little space" migrate "$clean"/node? --copies 1
  kill_node 0
  enter_node() { enter=(); }
else
  warn "mount namespaces are not allowed here, so a full cluster is not tested"
fi
check "a node starts" start_node 0 --journal-size 32 --poll-us 0 || exit 1
check "it is a member" wait_until 30 "one node" sees_nodes 0 1
check_exit 7 'not formatted' "an unformatted cluster" migrate "$clean"/node?
check "it is formatted" format_cluster 1
check_exit 1 'needs 3 zones.*--copies 1' "too few nodes" migrate "$clean"/node?
check_exit 0 '1 copy +ready' "... unless --copies lowers the need" migrate "$clean"/node? --copies 1 --dry-run
for node in 1 2; do check "node $node joins" start_node "$node" --journal-size 32 --poll-us 0; done
check "three nodes are up" wait_until 60 "three nodes" sees_nodes 0 3
check "the cluster is healthy" wait_healthy 0
check_exit 9 'node1 is in use by a running node' "a running node" \
  flock "$clean/node1/lock" "${new_dog[@]}" upgrade migrate "$clean"/node?
check_exit 1 'different clusters' "two clusters" migrate "$clean"/node? "$crashed/node0"
check_exit 1 'newer release' "a directory of this release" migrate "$(node_dir 0)"
check_exit 1 'not a data directory' "the parent directory" migrate "$clean"
check_exit 1 'same node' "a node and its copy" migrate "$clean"/node? "$bad/node1"
check_exit 1 'voters are missing.*127.0.0.1:.*127.0.0.1:' "only the stale node" migrate "$crashed/node2"
check_exit 1 "latest data of 'one' may be only on" "the only copy is missing" migrate "$clean"/node[013]
check_exit 1 'journal of .* is missing.*--journal' "a journal that is elsewhere" migrate "$single/node0"
check_exit 1 'does not match its objects' "the journal of another node" \
  migrate "$single/node0" --journal "$single/node0=$crashed/node0/journal"
check_exit 64 'DIR=JOURNAL_DIR' "--journal without its node" migrate "$single/node0" --journal "$single/journal0"
check_exit 5 "no VDI 'del'" "a deleted VDI" migrate "$clean"/node? --vdi del
check "a VDI takes one of the names" dog_on 0 vdi create two 32M
check_exit 3 "already exist.*'two'" "a name that exists" migrate "$clean"/node?
check "it is deleted" dog_on 0 vdi delete two
check "--dry-run lists the VDIs" holds "it['dry_run'] and [v['result'] for v in it['vdis']] == ['ready'] * 12" \
  migrate --json --dry-run "$clean"/node?
check "nothing was created" has_no_vdi ''

phase "A clean shutdown, and interrupted runs"
check_exit 130 'Repeat the command' "SIGINT stops a copy" \
  helper interrupt SIGINT "${new_dog[@]}" upgrade migrate "$clean"/node? --vdi stripes
check "... and leaves nothing" has_no_vdi ''
check_exit 137 '' "SIGKILL ends a copy" \
  helper interrupt SIGKILL "${new_dog[@]}" upgrade migrate "$clean"/node? --vdi stripes
check "... and leaves only a hidden VDI" holds "[v['name'][:9] for v in it] == ['.migrate-']" \
  dog_on 0 --json vdi list --all
check "one VDI is migrated" migrate "$clean"/node? --vdi plain
check_exit 0 "'a@b' is no longer allowed; the VDI is called 'a_b-3'" "so is the rest" migrate "$clean"/node?
check "names, sizes, copies and all bytes are right, and nothing else is left" verify "$clean"
check "the journal is applied" wait_until 30 "a checkpoint" journal_is_empty 0
check "zeros take no space" stores_less_than 2048
check "a repeated run has nothing to do" holds "{v['result'] for v in it['vdis']} == {'already_migrated'}" \
  migrate --json "$clean"/node[012]

phase "Crashes"
check "unapplied journals, a stale node, a reused number, an uncommitted deletion" \
  migrates all- "$crashed" "$crashed"/node{2,1,0}
check "the same from one current node and the stale one" migrates two- "$crashed" "$crashed"/node[12]
check "the stale node alone, at the operator's risk" \
  migrate --prefix stale- "$crashed/node2" --allow-missing-nodes --vdi vm
check "... has the older data" verify "$crashed" --prefix stale- --vdi vm --without checkpointed --without journal \
  --without last --without -
check_exit 3 'already exist' "... which a later run does not take for the result" \
  migrate --prefix stale- "$crashed"/node? --vdi vm
check "a recovery that is only in the journal, and a witness" migrates witness- "$recovered" "$recovered"/node[12]
check "a separate journal that wrapped around, and 16 PiB" \
  migrates local- "$single" "$single/node0" --journal "$single/node0=$single/journal0"

phase "Damage"
unpack crashed "$bad"
helper flip "$bad/node0/journal/journal" 'last  '
check "a torn journal: the other node has the write" migrates torn- "$bad" "$bad"/node?
helper flip "$bad/node1/journal/journal" 'last  '
check "a write that is torn on all nodes" migrate --prefix undone- "$bad"/node? --vdi vm
check "... is absent as a whole" verify "$bad" --prefix undone- --vdi vm --without last
unpack crashed "$bad"
truncate -s 8192 "$bad/node1/journal/journal"
check_exit 1 'journal of .*node1 is damaged' "a truncated journal does not pass for an empty one" \
  migrate --prefix cut- "$bad"/node[12]
unpack clean "$bad"
first=$(object "$bad" plain 0)
helper flip "$bad/node0/obj/$first" 8192
helper flip "$bad/node1/obj/$first" 8192
helper flip "$bad/node2/obj/$first" 20480
helper flip "$bad/node0/obj/$(object "$bad" plain 0 10)" 0
rm "$bad/node1/obj/$(object "$bad" plain 1)" "$bad/node2/meta/$(object "$bad" plain 1)"
for log in "$bad"/node0/raft/log.?; do helper flip "$log" 100; done
check "damaged blocks, files and a Raft log: other copies are used" migrate --prefix bits- "$bad"/node? --vdi plain
check "... and all bytes are right" verify "$bad" --prefix bits- --vdi plain
helper flip "$bad/node2/obj/$first" 8192
check_exit 1 "no good copy of offset 8192 length 4096" "a block without a good copy is reported" \
  migrate --prefix lost- "$bad"/node? --vdi plain
check "... also by --dry-run" holds "it['vdis'][0]['damaged'] == [{'offset': 8192, 'length': 4096}]" \
  migrate --json --dry-run --prefix lost- "$bad"/node? --vdi plain
check "... and the VDI is not created" has_no_vdi lost-
check "... nor left under a hidden name" has_no_vdi .
check "--skip-lost continues" migrate --prefix lost- "$bad"/node? --vdi plain --skip-lost
check "... with zeros in that block only" verify "$bad" --prefix lost- --vdi plain --zeros 8192 4096
for file in "$bad"/node?/meta/"$(object "$bad" two 3)"; do truncate -s 0 "$file"; done
check_exit 1 "no good copy of offset 12582912 length 4194304" "lost metadata do not pass for an unwritten object" \
  migrate --prefix meta- "$bad"/node? --vdi two
for file in "$bad"/node?/obj/"$(object "$bad" one 0 10)"; do helper flip "$file" 0; done
check_exit 1 "no good copy of offset 0 length 33554432" "a lost index is reported" \
  migrate --prefix index- "$bad"/node? --vdi one
check "... --skip-lost takes the stored objects" migrate --prefix index- "$bad"/node? --vdi one --skip-lost
check "... and all bytes are right" verify "$bad" --prefix index- --vdi one

phase "The old directories"
check "no file was written, created or removed" is_unchanged

if [[ -n $old_programs ]]; then
  phase "Random histories"
  check "both clusters serve the same bytes" \
    "$SD_PYTHON" -B "$fixtures/differential.py" "$old_programs" $((SD_BASE_PORT + 20)) --dog "${new_dog[@]}"
fi
summary
