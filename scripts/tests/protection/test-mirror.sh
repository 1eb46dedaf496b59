#!/usr/bin/env bash
# Mirrors between real clusters: transfers, failover, failback, keys and bad targets.
#
#   scripts/tests/protection/test-mirror.sh [--long] [--keep] [--preset NAME]
#
# --long runs the failover and failback with a Linux guest under QEMU instead (see guest.sh).
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
long=0
read_options '--long!=long' "$@"
need_binaries
private_cluster mirror
top=$SD_STATE ports=$SD_BASE_PORT
SD_SHEEP_ARGS+=" --journal-size 32 --poll-us 0 --heartbeat-timeout 2000"

# ---- three clusters: east has certificates, west a cluster key, and small one node without keys ----

declare -A offset=([east]=0 [west]=6 [small]=12)
to_west=$((ports + 20)) to_east=$((ports + 21)) silent=$((ports + 22)) closed=$((ports + 23)) metrics=$((ports + 24))
address() { echo "$SD_BIND:$((ports + offset[$1]))"; }

# at SITE COMMAND...: the functions of lib.sh apply to that cluster.
at() {
  local site=$1 SD_STATE=$top/$1 SD_NODES=3
  local SD_BASE_PORT=$((ports + offset[$site])) SD_NBD_BASE_PORT=$((ports + 48 + offset[$site]))
  case $site in
    east) SHEEPDOG_TLS_CERTIFICATES=$work/ca/admin "${@:2}" ;;
    west) SHEEPDOG_CLUSTER_KEY=$work/west.key "${@:2}" ;;
    small) SD_NODES=1 SD_STORE='' "${@:2}" ;;
  esac
}
east() { at east dog_on 0 "$@"; }
west() { at west dog_on 0 "$@"; }
small() { at small dog_on 0 "$@"; }
before_end() {
  for each in "${!offset[@]}"; do at "$each" kill_all; done
  SD_STATE=$top
}

make_keys() {
  mkdir "$work/remote" && "$dog" security init "$work/ca" && "$dog" security key "$work/west.key" || return 1
  for i in 0 1 2; do "$dog" security issue node "node$i" --ca "$work/ca" || return 1; done
  "$dog" security issue admin admin --ca "$work/ca" && issue_for_west &&
    west security issue mirror east --out "$work/remote/west"
}
issue_for_west() { "$dog" security issue mirror west --ca "$work/ca" --out "$work/remote/east" "$@"; }
start_nodes() {  # those that are down
  local i own
  for i in $(all_nodes); do
    case $site in
      east) own=(--tls-certificates "$work/ca/node$i") ;;
      west) own=(--cluster-key "$work/west.key" --metrics-port $((metrics + i))) ;;
      small) own=(--store extent --store-size 128M) ;;
    esac
    node_alive "$i" || start_node "$i" --remote-keys "$work/remote" "${own[@]}" || return 1
  done
}
start_site() { start_nodes && dog_on 0 cluster format --nodes "$SD_NODES" --copies "$SD_NODES" "$@" && wait_healthy 0; }
make_disks() { east vdi create a "$1" && east vdi create b "$1" && east group create vm a b; }

# holds SITE MIRROR FILTER: a jq filter on the mirror's status.
holds() { "$1" --json mirror status "$2" | jq --exit-status "$3"; }
becomes() { wait_until 90 "$*" holds "$@" || { "$1" mirror status "$2"; return 1; }; }
fails_with() { becomes "$1" "$2" ".error // \"\" | test(\"$3\")"; }
receives_more() { becomes "$1" vm ".transfers >= $(holds "$1" vm .transfers) + $2"; }  # SITE TRANSFERS

helper=("$SD_PYTHON" "$SD_ROOT/scripts/tests/protection/test-mirror.py")
disks() { "${helper[@]}" "$1" "$(nbd_unix_uri 0 a)" "$(nbd_unix_uri 1 b)" "${@:2}"; }
start_writer() {  # SITE
  at "$1" disks write >"$work/acknowledged.$1" 2>"$work/writer.log" &
  writer=$!
  wait_until 60 "the first writes" test -s "$work/acknowledged.$1"
}
acknowledged() { tail -n 1 "$work/acknowledged.$1"; }
has_writes() {  # SITE AT_LEAST [AT_MOST]
  local last
  last=$(at "$1" disks verify) && echo "$last" && (( last >= $2 && last <= ${3:-$2} ))
}
has_copies() { west --json vdi info a | jq --exit-status ".copies == $1 and .used_on_nodes == $1 * .used"; }
wire() { stat -c %s "$work/wire"; }
wire_above() { (( $(wire) > $1 )); }
# check_wire WHAT SINCE BYTES: the proxies have carried 1 to 1.2 times BYTES.
check_wire() {
  local carried=$(( $(wire) - $2 ))
  check "$1: $carried bytes on the wire for $3" test $((carried >= $3 && 10 * carried <= 12 * $3)) = 1
}
has_metric() { curl -fsS --noproxy '*' "http://127.0.0.1:$metrics/metrics" | grep -E "$1"; }

# ---- what is tested ----

kill_sender() {
  local leader
  leader=$(dog_on 0 --json node list | jq -r '.[] | select(.leader).address') &&
    kill_node $(( (${leader##*:} - SD_BASE_PORT) / 2 ))
}
transfers() {
  phase "Transfers"
  make_disks 12M >/dev/null && at east disks fill || exit 1
  check "a throttled mirror is created" \
    east mirror create vm --group vm --remote west --to "127.0.0.1:$to_west" --every 1h --rate 2M || exit 1
  check "a part arrives" becomes west vm '.done_objects > 0 and .snapshot == null' || exit 1
  check "the sending node is killed" at east kill_sender
  local since left
  since=$(wire) left=$(holds west vm '.total_objects - .done_objects')
  check_exit 5 '' "the target shows no partial VDI" west vdi info a
  check_exit 1 'whole snapshot' "and cannot be promoted" west mirror promote vm --force
  check "another node takes over" wait_until 60 "more data" wire_above $((since + 2 ** 20))
  check "the node returns" at east start_nodes
  check "the limit is lifted" wait_until 60 "the node to serve" east mirror set vm --rate 0
  check "the transfer completes" becomes east vm '.snapshot != null'
  check "without sending the recorded objects again" test $(( $(wire) - since )) -lt $(( (4 * left + 2) * 2 ** 20 ))
  check "the target has the data" has_writes west 0
  check_exit 0 '"used": 12582912' "and charges their space to the VDI" west --json vdi info a

  check "200 scattered blocks change" at east disks write 200
  since=$(wire)
  check "they are synced" east mirror sync vm
  check_wire "only they are sent" "$since" $((200 * 4096))
  check_exit 1 'read-only' "the target refuses a write by dog" west vdi write a <<<data
  check_exit 1 'read.only|not permitted' "and by NBD" at west disks write 1
  check_exit 1 'read-only|mirror' "and a resize" west vdi resize a 16M
  check_exit 1 'read-only|mirror' "and a deletion" west vdi delete --yes a
  check "it has exactly those writes" has_writes west 200
}

with_mirror_key() { "$dog" -a "$(address west)" --cluster-key "$work/remote/west/keys.psk" "$@"; }
mirror_key() {
  phase "A mirror key may do nothing else"
  local words
  for command in 'vdi list' 'vdi read a' 'vdi create c 4M' 'vdi snapshot a -s x' 'node list' 'mirror list' \
    'mirror delete vm --force' 'trash list'; do
    read -ra words <<<"$command"
    check_exit 1 'mirror east may not' "$command is refused" with_mirror_key "${words[@]}"
  done
  check_exit 1 'policy|may not|permi' "NBD is refused" "$SD_PYTHON" -m nbd -c "h.set_uri_allow_local_file(True)" -c \
    "h.connect_uri('nbds://$(cut -d: -f1 "$work/remote/west/keys.psk")@$SD_BIND:$(at west node_nbd_port 0)/a\
?tls-psk-file=$work/remote/west/keys.psk')"
}

failover() {
  phase "The primary dies under load"
  local sent last since
  east mirror set vm --every 1s --max-lag 2s >/dev/null
  check "a client writes to both disks" start_writer east
  check "transfers run by themselves" receives_more west 2
  sent=$(acknowledged east)
  check "and on request" east mirror sync vm
  at east kill_all
  wait "$writer"
  check "the lag exceeds its limit" becomes west vm .lagging
  west vdi create tick 4M >/dev/null  # findings use the time in the log, which an idle cluster updates slowly
  check "which is a finding" wait_until 60 "the finding" has_metric '^sheepdog_finding.*MIRROR_LAG'
  check "and a metric" has_metric '^sheepdog_mirror_lag_seconds\{mirror="vm"\} [1-9]'
  check_exit 1 'use --force' "promotion needs --force" west mirror promote vm
  check_exit 0 'data are [0-9]+[sm].* old' "which says how old the data are" west mirror promote vm --force
  check "both disks are at one point of the sequence" has_writes west "$sent" $(( $(acknowledged east) + 1 ))
  last=$(at west disks write 200 | tail -n 1)
  check_exit 8 'not known to be promoted' "failback on the only primary is refused" west --timeout 2 mirror failback vm

  phase "It returns"
  issue_for_west --days 0 >/dev/null
  west mirror set vm --remote east --to "127.0.0.1:$to_east" --every 1h --max-lag 0 >/dev/null
  check "an expired certificate is reported" fails_with west vm 'expired on'
  check "and renewed" issue_for_west
  check "the old primary starts" at east start_nodes
  for each in east west; do
    check "$each reports two primaries" becomes $each vm '.state == "split-brain"'
    check_exit 6 MIRROR_SPLIT_BRAIN "also as a finding" $each --json cluster check
  done
  check "the old primary takes a stray write" east vdi write a <<<stray
  check_exit 1 'both sides' "which it does not send" east --timeout 3 mirror sync vm
  check "the new primary is unchanged" has_writes west "$last"
  since=$(wire)
  check "the old primary becomes the secondary" east mirror failback vm
  check_exit 8 'not known to be promoted' "the other side cannot discard its changes too" west --timeout 3 mirror failback vm
  check "and catches up" west mirror sync vm
  check_wire "only the changes are sent" "$since" $((200 * 4096))
  check "it has the data of the new primary" has_writes east "$last"
  check "and its settings" holds east vm '.every_seconds == 3600'
  check "its discarded state is restored from the trash" east trash restore a --as old-a
  check_exit 0 '^stray' "with the stray write" east vdi read old-a 0 512

  phase "A planned switch-over under load"
  check "a client writes to both disks" start_writer west
  check_exit 9 'in use' "a demotion needs --force" west mirror demote vm
  issue_for_west --days 5 >/dev/null
  check "the primary is demoted" west mirror demote vm --force || exit 1
  check "a certificate that was replaced while connected is in use" \
    grep 'presented by mirror west expires' "$(at east node_log 0)"
  check_exit 1 '' "the client gets an error" wait "$writer"
  check_exit 0 'has all writes up to the demotion' "the secondary is promoted" east mirror promote vm
  check "it has every acknowledged write" has_writes east "$(acknowledged west)" $(( $(acknowledged west) + 1 ))
  last=$(at east disks write 10 | tail -n 1)
  check "the mirror runs in its first direction" east mirror sync vm
  check "with the right data" has_writes west "$last"
  check "the copy gets another redundancy" west vdi alter-copy a --copies 1 --no-wait
  last=$(at east disks write 10 | tail -n 1)
  check "a transfer follows" east --timeout 120 mirror sync vm
  check "all its data have that redundancy" wait_until 60 "old copies to go" has_copies 1
  check "and are right" has_writes west "$last"
}

# refused WHAT ERROR OPTIONS...: of the mirror `bad`.
refused() { west mirror set bad "${@:3}" >/dev/null; check "$1 is reported" fails_with west bad "$2"; }
write_random() { test_data "$3" | "$1" vdi write "$2"; }  # SITE VDI SIZE
checksum() { "$1" vdi read c 0 8M | cksum; }
bad_targets() {
  phase "Wrong keys and addresses"
  local before
  west vdi create c 128M --copies 1 >/dev/null && write_random west c 1M >/dev/null || exit 1
  check_exit 64 'no-tls' "plain text is not a default" west mirror create bad --vdi c --to "$(address small)"
  check_exit 64 'port' "a malformed address is refused" west mirror create bad --vdi c --no-tls --to 127.0.0.1:x
  check_exit 1 'invalid name' "a remote is not a path" west mirror create bad --vdi c --remote .. --to "$(address small)"
  west mirror create bad --vdi c --remote none --to "$(address small)" --every 1h >/dev/null
  check "a missing key is reported" fails_with west bad 'no key in .*/remote/none'
  refused "a target without keys" 'TLS' --remote east
  refused "the key of another cluster" 'TLS failed' --remote west --to "$(address east)"
  refused "the cluster itself" 'to itself' --to "$(address west)"
  refused "a target that requires TLS" 'uthenticat' --no-tls --to "$(address east)"
  refused "an NBD port" 'client port' --to "$SD_BIND:$(at small node_nbd_port 0)"
  refused "a closed port" 'refused' --to "127.0.0.1:$closed"

  phase "Bad targets"
  small vdi create c 128M >/dev/null
  check_exit 4 '' "the target is filled" write_random small c 128M
  refused "a name that is taken, at the second address," 'already exists' --to "127.0.0.1:$closed,$(address small)"
  small vdi rename c filler >/dev/null
  refused "a full target" 'full|space' --to "$(address small)"
  check "space is freed" small vdi delete --yes filler
  check "the transfer continues by itself" becomes west bad '.state == "idle"'
  before=$(checksum west)
  write_random west c 128M >/dev/null && west mirror sync bad --no-wait >/dev/null
  check "a target that is too small is reported" fails_with west bad 'full|space'
  check "and keeps its last whole snapshot" test "$(checksum small)" = "$before"
  check "the mirror is deleted" west mirror delete bad
  check_exit 1 'force' "on the secondary that needs --force" small mirror delete bad
  check "which keeps the VDI" small mirror delete bad --force
  check "with its data" test "$(checksum small)" = "$before"
}

with_clients() {
  check "small starts" at small start_site || exit 1
  # This one times out while the other tests run.
  small vdi create quiet 4M >/dev/null && small mirror create quiet --vdi quiet --no-tls --to "127.0.0.1:$silent" >/dev/null
  transfers
  mirror_key
  failover
  bad_targets
  check "a silent address is reported" fails_with small quiet 'timed out'
  check_exit 1 'no progress.*timed out' "and ends a wait for the mirror" small --timeout 2 mirror sync quiet
  SD_STOP_TIMEOUT=15 check "a node stops without waiting for it" at small stop_all
}

# ---- with a guest ----

boot() {
  local drives=() node=0 disk
  for disk in a b; do
    drives+=(-drive "file=$(nbd_unix_uri $((node++)) $disk),format=raw,if=virtio")
  done
  boot_guest "guest: up" "${drives[@]}"
}
make_guest() {
  make_disks 64M && mkfs.ext4 -q "$work/empty.raw" 64M || return 1
  east vdi write a <"$work/empty.raw" && east vdi write b <"$work/empty.raw" || return 1
  # `count` syncs each number on the first disk before it writes it to the second.
  make_initrd virtio_blk <<END
$guest_functions
count() { while [ ! -e /tmp/end ]; do for f in /a/count /b/count; do echo >>\$f; sync \$f; done; usleep 20000; done; }
counts() { echo "guest: counts \$(wc -l </a/count) \$(wc -l </b/count) ."; cp /a/count /b/count; }
poweroff() { umount /a /b; echo "guest: off"; busybox poweroff -f; }
mkdir /a /b; mount -t ext4 /dev/vda /a && mount -t ext4 /dev/vdb /b && echo "guest: up"
while read -r line; do eval "\$line"; done
END
}
guest_writes() { type_line "begin /a /b; count &" && goes_on /a 10 && goes_on /b 10; }
# Sets `count`.
disks_agree() {
  local second
  type_line counts && saw 'guest: counts .* \.' || return 1
  read -r _ _ count second _ < <(grep 'guest: counts' "$work/console")
  (( second > 0 && (count == second || count == second + 1) ))
}
guest_stops() { type_line end && saw "guest: ended" && disks_agree && off && ! grep FAILED "$work/console"; }
is_clean() { east vdi read "$1" >"$work/copy.raw" && e2fsck -fn "$work/copy.raw"; }
with_guest() {
  local count final
  phase "A guest's cluster dies"
  check "a guest with two disks is made" make_guest || exit 1
  check "its disks are mirrored" east mirror create vm --group vm --remote west --to "$(address west)" --every 2s
  check "it boots" at east boot || exit 1
  check "it writes to both" guest_writes
  check "transfers run meanwhile" receives_more west 3
  at east kill_all
  { kill -KILL "$vm"; wait "$vm"; } 2>/dev/null
  check "the secondary is promoted" west mirror promote vm --force
  check "the guest boots there" at west boot || exit 1
  check "its files verify" all_right /a /b
  check "its disks are of one moment" disks_agree
  : >"$work/console"
  check "it goes on writing" guest_writes

  phase "It fails back"
  check "the old primary starts" at east start_nodes
  check "and reports two primaries" becomes east vm '.state == "split-brain"'
  check "it becomes the secondary" east mirror failback vm
  check "the new primary gets its address" west mirror set vm --remote east --to "$(address east)"
  check "it catches up while the guest runs" receives_more east 2
  check "the guest shuts down" guest_stops
  final=$count
  check "west is demoted" west mirror demote vm
  check "east is promoted" east mirror promote vm
  for disk in a b; do check "the file system on $disk is clean" is_clean $disk; done
  check "the guest boots there" at east boot || exit 1
  check "its files verify" all_right /a /b
  check "it shuts down" guest_stops
  check "it had all $final counted writes" test "$count" = "$final"
}

if (( long )); then
  # shellcheck source=scripts/tools/guest.sh
  source "$SD_ROOT/scripts/tools/guest.sh"
  can_boot || not_here "a guest cannot boot (scripts/setup.sh --vm)"
fi
touch "$work/wire"
"${helper[@]}" proxy $to_west "$(at west node_port 0)" "$work/wire" &
"${helper[@]}" proxy $to_east "$(at east node_port 0)" "$work/wire" &
"${helper[@]}" silent $silent &
check "keys are issued" make_keys || exit 1
for each in east west; do check "$each starts" at $each start_site --secure || exit 1; done
if (( long )); then with_guest; else with_clients; fi
for each in east west; do check "$each stops cleanly" at $each stop_all; done
summary
