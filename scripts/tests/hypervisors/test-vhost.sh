#!/usr/bin/env bash
# vhost-user-blk on three real nodes, driven by an independent front end (vhost_client.py): I/O, migration, crashes,
# broken guests, and `dog vdi attach` with bad input. test-libvirt.sh does the like with QEMU and Linux.
#
#   scripts/tests/hypervisors/test-vhost.sh [--keep] [--preset NAME]
# shellcheck disable=SC2317,SC2016  # `check` calls functions and evaluates strings
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options "" "$@"
need_binaries
SD_NODES=3
private_cluster vhost
SD_SHEEP_ARGS+=" --journal-size 32"
sockets=$(node_dir 0)/vhost

coproc GUEST { exec "$SD_PYTHON" "$SD_ROOT/scripts/tests/hypervisors/test-vhost.py" 2>>"$work/guest.log"; }
# guest METHOD ARGUMENTS...: see test-vhost.py.
guest() {
  local IFS=$'\t' reply
  : >"$work/guest.log"
  echo "$*" >&"${GUEST[1]}" && read -r -u "${GUEST[0]}" reply && [[ $reply == ok ]] && return 0
  cat "$work/guest.log"
  return 1
}
vdi() { dog_on 0 vdi "$@"; }
# field NODE VDI KEY: of that attachment.
field() {
  dog_on "$1" --json vdi attachments | "$SD_PYTHON" -c 'import json, sys
print(*(row[sys.argv[2]] for row in json.load(sys.stdin) if row["name"] == sys.argv[1]))' "$2" "$3"
}
field_matches() { [[ $(field "$1" "$2" "$3") =~ $4 ]]; }
shows() { wait_until 60 "$3 of $2 to be $4" field_matches "$@" || { dog_on "$1" vdi attachments; return 1; }; }
is_locked() { grep -qw "$1" <<<"$(dog_on 2 vdi lock list)"; }
is_free() { wait_until 30 "$1 to be unlocked" eval "! is_locked $1"; }
reconnects() { wait_until 60 "the device" guest reconnect && guest finish && guest verify; }

# What node 0 may hold for a front end: shared mappings, and descriptors other than its data files and TCP sockets.
resources() {
  local process
  process=/proc/$(node_pid 0)
  { find "$process/fd" -type l -printf '%l\n' | grep -vF "$(node_dir 0)" | grep -v '^socket:'
    find "$process/fd" -lname 'socket:*' -printf '%l\n' | grep -Ff <(awk '{ print "[" $7 "]" }' "$process/net/unix")
    grep -o 'memfd:.*' "$process/maps"; } 2>/dev/null | tr -d 0-9 | sort | uniq -c
}
same_resources() { diff "$work/resources" <(resources); }

state() { vdi attachments; vdi lock list | cut -d' ' -f1; ls -A "$sockets"; }
# refuses CODE TEXT WHAT ARGUMENTS...: `dog vdi` fails like that, and changes nothing.
refuses() {
  local before
  before=$(state)
  check_exit "$1" "$2" "$3" vdi "${@:4}"
  [[ $(state) == "$before" ]] || fail "$3: nothing changes" "$(diff <(echo "$before") <(state))"
}

phase "Attaching"
check "node 0 starts" start_node 0 || exit 1
check "node 1 starts with a socket directory and group" \
  start_node 1 --poll-us 0 --vhost-socket-dir "$work/run" --vhost-socket-group "$(id -gn)" || exit 1
check "the cluster is formatted" \
  eval 'start_node 2 --poll-us 0 && dog_on 0 cluster format --nodes 3 && wait_healthy 0' || exit 1
for name in disk victim spare; do check "the VDI $name is created" vdi create $name 12M || exit 1; done
attach=(vdi attach disk --holder vm --queues 2)
check_exit 0 'vhost-user-blk-pci' "attach prints QEMU's arguments" dog_on 0 "${attach[@]}"
disk=$(field 0 disk socket) serial=$(field 0 disk serial)
check_exit 0 "path='$disk'" "or libvirt's XML, when repeated" dog_on 0 "${attach[@]}" --format libvirt
check "the socket is private" test "$(stat -c '%F %a' "$disk") ${disk%/*}" = "socket 600 $sockets"
check "the VDI is locked before a guest connects" is_locked disk

phase "I/O"
for connect in connect_without_event_idx connect; do
  check "$connect" guest $connect "$disk" || exit 1
  check "reads, writes and a flush on two queues" guest works || exit 1
  check "full rings" guest full_rings
  check "interrupts can be suppressed" guest suppresses_interrupts
done
check "the guest is listed" shows 0 disk connected True
check "features, size and queues" guest has_features 2
check "the serial number" guest has_serial "$serial"
check "requests split at any byte, direct and indirect" guest odd_layouts
check "buffers that span memory regions" guest spans_regions
check "as many segments as advertised" guest largest_requests
check "discard and write-zeroes" guest zeroes
check "invalid requests get an error status" guest invalid_requests
check "a new memory table with requests in flight" guest remaps_memory
check "the guest changes its buffers during writes" guest changes_data_in_flight
check "NBD on another node has the same data" guest agrees_with_nbd "$(nbd_uri 2 disk%3Fexclusive=vm)"
check "a second front end is refused" guest is_refused "$disk"

phase "Broken guests fail only their own device"
check "another VDI is attached" vdi attach victim --socket victim
resources >"$work/resources"
for group in descriptors messages files memory; do
  check "bad $group" guest survives "$sockets/victim" $group || exit 1
done
wait_until 30 "the node to release everything" same_resources
check "no descriptor or mapping is left" same_resources
check "the last failure is listed" shows 0 victim error ' '

phase "Migration"
check "exactly the written pages are logged" guest logs_dirty_pages
check "node 1 attaches with the same holder" dog_on 1 "${attach[@]}" --socket there
check "its socket is open to the group" test "$(stat -c '%a %g' "$work/run/there")" = "660 $(id -g)"
check "the guest moves there with requests in flight" guest move "$work/run/there"
check "the serial number stays" guest has_serial "$serial"
check "the guest moves back" guest move "$disk"
check "node 1 detaches" dog_on 1 vdi detach disk
check "the lock stays" is_locked disk

phase "Restarts"
check "the node restarts with requests in flight" eval 'guest burst && stop_node 0 && is_locked disk && start_node 0'
check "they complete" reconnects
check "the cluster is healthy" eval 'wait_healthy 0 && guest works'
kill -STOP "$(node_pid 1)" "$(node_pid 2)"
check "requests complete out of order while the other nodes hang" guest overtakes_writes
kill_node 0
kill -CONT "$(node_pid 1)" "$(node_pid 2)"
check "the guest sends more to its killed node" guest writes_more
check "the node starts" start_node 0 || exit 1
check "each request completes once" reconnects
check "the VDI grows" dog_on 2 vdi resize disk 16M
check "the guest is told" guest sees_size 16
check "it resumes on a new connection without a handshake" guest resumes_without_handshake

phase "Bad input"
echo precious >"$sockets/file"
refuses 5 'absent' "a VDI that does not exist" attach absent
refuses 5 'never' "a snapshot that does not exist" attach spare@never
refuses 3 'socket' "another attachment's socket" attach spare --socket victim
refuses 1 'socket' "a path that is taken by a file" attach spare --socket file
check "the file is intact" grep -x precious "$sockets/file"
refuses 1 'long' "a path that is too long" attach spare --socket "$(printf %0100d 0)"
refuses '(1|64)' 'socket' "a path outside the directory" attach spare --socket ../outside
refuses 64 'serial' "a serial number of 21 bytes" attach spare --serial "$(printf %021d 0)"
refuses 64 'holder' "an invalid holder" attach spare --holder 'a b'
for count in 0 100000; do refuses 64 'queues' "$count queues" attach spare --queues $count; done
refuses 3 'detach' "other options for an attached VDI" attach disk --holder other
refuses 5 'not attached' "detaching a VDI that is not attached" detach spare
refuses 9 'force' "detaching under a guest" detach disk
refuses 9 'lock|in use' "deleting an attached VDI" delete -y victim
check "node 1 attaches a VDI" dog_on 1 vdi attach spare
refuses 9 'lock' "which is then locked for node 0" attach spare
check "detaching releases the lock" eval 'dog_on 1 vdi detach spare && is_free spare'
check "and removes the socket" test -z "$(ls -A "$work/run")"
check "a forced detach ends a guest's writes" eval 'vdi attach spare --socket spare && guest connect "$sockets/spare" &&
  vdi detach spare --force && guest cannot_write && is_free spare'

phase "Registered holders"
refuses 1 'not registered' "a holder that is not registered" attach spare --holder 'ha~1'
check "a registered one attaches" eval 'vdi lock register spare ha~1 && vdi attach spare --holder ha~1 --socket spare'
check "it is unregistered, and registered again" eval 'vdi lock unregister spare ha~1 && vdi lock register spare ha~1'
check "its old attachment stays fenced" eval 'guest connect "$sockets/spare" && guest cannot_write'
refuses 9 'fenced' "and is not reused" attach spare --holder 'ha~1'
check "detaching keeps the registration" eval 'vdi detach spare --force && vdi lock unregister spare ha~1 && is_free spare'

phase "Fencing and read-only attachments"
check "the guest connects" guest connect "$disk"
check "the lock is transferred" vdi lock transfer disk next --from vm
check "the guest cannot write" guest cannot_write
check "it is detached by force" vdi detach disk --force
check "the new holder keeps the lock" is_locked disk
refuses 9 'fenced' "the old holder cannot attach" attach disk --holder vm
check "a snapshot is attached" \
  eval 'vdi snapshot disk -s s && vdi attach disk@s --socket s --queues 2 --serial 12345678901234567890'
check "it is read-only" guest is_read_only "$sockets/s"
check "and has its serial number" guest has_serial 12345678901234567890
check "the VDI is attached with --read-only" eval 'vdi lock unlock disk && vdi attach disk --read-only --socket ro'
check "it is read-only" guest is_read_only "$sockets/ro"

phase "VDIs that go away"
check "an attached VDI is deleted by force" vdi delete -y --force victim
check "a new VDI takes its name" vdi create victim 4M
check "another attached VDI is renamed" vdi rename disk renamed
check "and a new VDI takes that name" vdi create disk 4M
check "the node restarts" eval 'stop_node 0 && start_node 0 && wait_healthy 0'
check "the guest still has the renamed VDI" reconnects
check "the deleted VDI's attachment is gone" test ! -e "$sockets/victim" -a -z "$(field 0 victim name)"
check "the new VDIs are not locked" eval 'is_free victim && is_free disk'
check "detach takes the new name" vdi detach renamed --force
check "a detached socket has not come back" test ! -e "$disk"
check "all nodes stop cleanly" stop_all
summary
