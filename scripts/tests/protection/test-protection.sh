#!/usr/bin/env bash
# Creation times, group snapshots under load, schedules and the trash, on three real nodes.
#
#   scripts/tests/protection/test-protection.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options '' "$@"
need_binaries
SD_NODES=3
SD_SHEEP_ARGS+=' --poll-us 0'
private_cluster protection
export NO_COLOR=1

via=0
d() { dog_on "$via" "$@"; }
# holds PYTHON ARGS...: the expression is true of `r`, the JSON output of dog ARGS.
holds() {
  d --json "${@:2}" | "$SD_PYTHON" -c 'import json, sys
r = json.load(sys.stdin)
print(r)
sys.exit(not eval(sys.argv[1]))' "$1"
}
slowly() { sleep 0.2; "$@"; }
eventually() { wait_until 60 "$*" slowly "$@" || "$@"; }
put() { printf '%-512s' "$2" | d vdi write "$1"; }
get() { d vdi read "$1" 0 512 | tr -d ' \0'; }
has() { [[ $(get "$1") == "$2" ]]; }
utc() { date -u +%FT%TZ; }

{ start_cluster --journal-size 32 && format_cluster 2; } >/dev/null || die 'no cluster'

phase 'Times'
before=$(utc)
for name in vm-b vm-a; do d vdi create $name 16M >/dev/null; done
d vdi snapshot vm-b -s mine >/dev/null
check 'VDIs and snapshots have the time of their creation' holds "all('$before' <= v['created'] <= '$(utc)' for v in r)" vdi list
check 'the list sorts by it' holds "r == ['vm-b', 'vm-a', 'vm-b@mine']" vdi list -q --sort created
check_exit 0 'CREATED' 'the table shows it' d vdi list

phase 'Groups'
check 'create' d group create vm vm-a vm-b
check_exit 5 'no VDI is named' 'an unknown member' d group create other vm-a nothing
check_exit 3 'already exists' 'a tag that one member has' d vdi snapshot vm-a vm-b -s mine
check_exit 5 '' 'the other member has no such snapshot' d vdi info vm-a@mine
# Writes a counter to vm-a and then to vm-b, through different nodes.
"$SD_PYTHON" -c 'import itertools, nbd, sys
handles = [nbd.NBD(), nbd.NBD()]
for handle, uri in zip(handles, sys.argv[1:]):
    handle.connect_uri(uri)
for count in itertools.count(1):
    for handle in handles:
        handle.pwrite(b"%-512d" % count, 0)' "$(nbd_uri 1 vm-a)" "$(nbd_uri 2 vm-b)" &
writer=$!
before_end() { [[ -z $writer ]] || kill "$writer"; }
check 'the members have different owners' eventually holds "len({v['owner'] for v in r} - {None}) == 2" vdi list
cuts_are_ordered() {
  local i a b first=
  for i in {1..25}; do
    d group snapshot vm -s "cut$i" && a=$(get "vm-a@cut$i") && b=$(get "vm-b@cut$i") || return 1
    echo "$a $b"
    (( a == b || a == b + 1 )) || return 1
    first=${first:-$a}
  done
  (( a > first ))
}
check '25 cuts under load keep the order of the writes' cuts_are_ordered
check_exit 9 'in use' 'no rollback under a client' d group rollback vm -s cut5
kill "$writer" && wait "$writer" 2>/dev/null
writer=
d vdi create test-b 4M >/dev/null
check_exit 3 "'test-b' already exists" 'a clone whose second name is taken' d group clone vm test -s cut5
check_exit 5 '' 'the first was not created' d vdi info test-a
check 'clone' d group clone vm copy -s cut5
check 'rollback' d group rollback vm -s cut5 --force
for name in vm-a vm-b copy-a copy-b; do check "$name has the cut" has $name "$(get "vm-${name#*-}@cut5")"; done

phase 'Trash'
d vdi delete test-b >/dev/null
check 'by default deletions and rollbacks are final' holds 'r == []' trash list
check_exit 64 'keeps nothing' 'a retention of zero' d trash retention 0d
check_exit 64 'units' 'a retention without a unit' d trash retention 7
check 'retention' d trash retention 7d
{ d vdi create db 8M --copy-policy 2:1 && put db old && d vdi snapshot db -s old && put db new; } >/dev/null
{ d vdi setattr db role primary && d vdi acl db allow guest && d vdi clone db@old child; } >/dev/null
check_exit 0 'trash keeps it for 7d' 'delete, naming a snapshot too' d vdi delete db@old db
check 'it is listed in the trash' holds "[(i['name'], i['snapshots']) for i in r] == [('db', 1)]" trash list
check 'and nowhere else' holds "not any('db' in name or 'trash' in name for name in r)" vdi list -q
check_exit 0 'child' 'its clone stays in the tree' d vdi tree
check_exit 1 'in the trash' 'it cannot be written' put .trash/1 changed
check_exit 1 'in the trash' 'nor deleted by its internal name' d vdi delete .trash/1 --force
d vdi create db 4M >/dev/null
check_exit 3 'another name' 'a restore to a name that is taken' d trash restore db
check '--permanent' d vdi delete db --permanent
check 'restore' d trash restore db
check 'with its data' has db new
check 'its snapshot' has db@old old
check_exit 0 primary 'its attribute' d vdi getattr db role
check_exit 0 guest 'and its access list' d vdi acl db list
check 'rollback' d vdi rollback db -s old
check 'the discarded state can be restored' d trash restore db --as undone
check 'with its data' has undone new
check 'protect' d vdi protect db
check_exit 1 'is protected' 'no option deletes it' d vdi delete undone db --force --permanent
check 'nor the VDI that was named with it' has undone new
check_exit 1 'is protected' 'nor does a format' d cluster format --force --yes
check 'unprotect' d vdi unprotect db
check 'delete for a second' d vdi delete db undone --keep 1s
check 'the items expire' eventually holds 'r == []' trash list
check 'the clone keeps its data' has child old

phase 'Schedules'
check_exit 1 'keeps nothing' 'no retention' d schedule create auto --group copy --every 1h
d vdi snapshot copy-a -s auto-20000101-000000 >/dev/null
check 'create' d schedule create auto --group copy --every 1s --keep-last 100
check_exit 1 'uses the group' 'its group cannot be deleted' d group delete copy
check 'it runs' eventually holds "r['kept'] >= 2" schedule show auto
leads() { via=$1 holds "r['leader']" node info >/dev/null; }
for i in $(all_nodes); do leads "$i" && break; done
kill_node "$i"
via=$(( (i + 1) % 3 ))
check 'also after the leader was killed' eventually holds "r['last_success'] > '$(utc)'" schedule show auto
check 'at most once in each period' holds "len({run['time'] for run in r['runs']}) == len(r['runs'])" schedule show auto
start_node "$i" --journal-size 32
changed=$(utc)
check 'a shorter retention' d schedule set auto --keep-last 1
check 'prunes the old runs' eventually holds "all(run['time'] > '$changed' for run in r['runs'])" schedule show auto
check 'and only them' holds "[v['name'] for v in r if v['created'] <= '$changed'] == ['copy-a@auto-20000101-000000']" vdi list 'copy-*@*'
check_exit 0 "Schedule 'auto' will not cover" 'a member goes to the trash' d vdi delete copy-a --force
check_exit 1 'is in the trash' 'the rest is not rolled back without it' d group rollback copy -s any
check 'the other follows' d vdi delete copy-b --force
exports() { nbdinfo --list --no-content --json "$(nbd_uri "$via" '')" | jq -r '.exports[]."export-name"' | xargs; }
check 'NBD does not list the trash' test "$(exports)" = 'vm-a vm-b'
reports_missed() { [[ $(d --json cluster check) == *SCHEDULE_MISSED*'VDIs were deleted'* ]]; }
check 'missed runs are a finding' eventually reports_missed
check 'pause' d schedule pause auto
kill_all
start_cluster --journal-size 32
check 'after a crash of all nodes the cluster is healthy' wait_healthy "$via"
check 'the trash has survived' d trash restore copy-a
check 'and so has the schedule' holds "r['state'] == 'done'" schedule run auto
check 'delete' d schedule delete auto
check 'purge' holds "len(r['purged']) == 1" trash purge --all --yes

summary
