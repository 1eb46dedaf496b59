#!/usr/bin/env bash
# What dog does when it is given little: finding the local node by its configuration, `cluster format` without options
# and on a node that is starting, the interface of release 1739b1e, and a node of that release.
# Runs in its own network and mount namespaces, because it uses the default port and /etc/sheepdog.
#
#   scripts/tests/admin/test-dog-defaults.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
arguments=("$@")
read_options "" "$@"
need_binaries
in_namespaces "ip setpriv" "${arguments[@]}"
PATH=$PATH:/usr/sbin:/sbin
ip link set lo up || die "cannot start the loopback interface"
SD_BIND=127.0.0.5 SD_NODES=3 SD_SHEEP_ARGS="--journal-size 32 --poll-us 0"
private_cluster test-dog-defaults
unset SHEEPDOG_DOG_ADDR SHEEPDOG_DOG_PORT XDG_CONFIG_HOME
export HOME=$work
sheepfs=$SD_BIN/sheepfs etc=/etc/sheepdog port=$(node_port 0)

mkdir -p "$work/overlay/sheepdog" "$work/etc" "$work/mnt"
mount -t overlay overlay -o "lowerdir=$work/overlay:/etc" /etc || not_here "cannot mount an overlay on /etc"
mount --bind "$work/etc" "$etc" || die "cannot mount $etc"
before_end() { umount -l "$work/mnt" 2>/dev/null; }

# holds EXPRESSION COMMAND...: a Python expression about d, the JSON that the command prints.
holds() {
  local expression=$1; shift
  "$@" | "$SD_PYTHON" -c "import json, sys; d = json.load(sys.stdin); assert $expression, d"
}
# configure [FILE TEXT]...: replaces all files in /etc/sheepdog.
configure() {
  rm -f "$etc"/*
  while (( $# )); do printf '%b\n' "$2" >"$etc/$1"; shift 2; done
}
reaches_node() { holds "d['address'] == '$SD_BIND:$port'" "$@" --json node info; }
# Like any user, root cannot read a file of mode 0 without these capabilities.
unprivileged() { setpriv --inh-caps=-all --bounding-set=-dac_override,-dac_read_search "$@"; }
begin_format() {
  dog_on 0 -t 120 cluster format "$@" >"$work/format" 2>&1 &
  formatting=$!
  wait_until 30 "dog to wait" grep -q 'waiting up to' "$work/format"
}
end_format() { wait "$formatting"; local status=$?; cat "$work/format"; return $status; }
fresh_cluster() { kill_all; rm -rf "$SD_STATE"/node?; }

phase "cluster format waits for a node that is starting"
check_exit 2 'refused' "a port that stays closed is exit code 2" dog_on 0 -t 1 cluster format
check "it waits while the port is closed" begin_format -c 2
check "a gateway starts" start_node 0 --gateway
check "two data nodes join" eval 'start_node 1 && start_node 2'
check_exit 0 'Formatted with 2 copies' "it formats once enough nodes are up" end_format
check_exit 3 'already formatted' "a second format is refused" dog_on 0 cluster format
fresh_cluster
check "a gateway starts alone" eval 'start_node 0 --gateway && dog_on 0 cluster wait --nodes 1'
check_exit 1 'waiting up to 4 s' "without a data node it fails with exit code 1" dog_on 0 -t 4 cluster format -c 1
fresh_cluster

phase "The interface of release 1739b1e"
check "a node starts" start_node 0
check_exit 0 'warning: new VDIs get only 1 copy' "cluster format needs no options" dog_on 0 cluster format
check_exit 0 'vdi list --all' "creating a hidden VDI says how to list it" dog_on 0 vdi create .x 1M
check_exit 0 'only hidden VDIs' "vdi list does not claim that there are none" dog_on 0 vdi list
check "two more nodes join" eval 'start_node 1 && start_node 2 && dog_on 0 cluster wait --nodes 3'
check "three zones get three copies" holds "d['copies'] == 3" dog_on 0 --json cluster format --force --yes
check "a VDI is written" eval 'dog_on 0 vdi create vm1 4M && test_data 64K | dog_on 0 vdi write vm1'
object=$(node_dir 1)/$(first_object vm1)
wait_until 60 "the journal to be applied" journal_is_empty 1
damage_block() { printf 'damage' | dd of="$object" bs=1 seek=$(( 32 << 10 )) conv=notrunc,fsync status=none; }
check "a block of one copy is damaged" damage_block
check "vdi check counts it in mended_blocks" \
  holds "d['mended_blocks'] == d['repaired_blocks'] == 1" dog_on 0 --json vdi check vm1
check "so does node recovery" \
  holds "sum(n['mended_blocks'] for n in d['nodes']) == 1" dog_on 0 --json node recovery
is_tidy() { holds "all(n['tidy'] is n['collected'] is True for n in d['nodes'])" dog_on 0 --json node recovery; }
check "node recovery has tidy" wait_until 20 "the nodes to clean up" is_tidy
check_exit 0 'SCANNED +COPIED' "the table has standard headings" dog_on 0 node recovery
check_exit 0 'SWEPT +PULLED' "-o plain keeps the released ones" dog_on 0 -o plain node recovery

phase "Finding the local node"
node="bind-addr = \"$SD_BIND\"\nport = $port"
configure
check_exit 2 'default address' "without a file, the address is the default" "$dog" node info
configure sheep.conf "directory = /x\n$node\nseed = [\"a:1\", \"b:1\"]"
check "sheep.conf gives address and port" reaches_node "$dog"
check "also if -p repeats its port" reaches_node "$dog" -p "$port"
check_exit 2 '127\.0\.0\.1:9:' "another -p means 127.0.0.1" "$dog" -p 9 node info
check_exit 2 'address from -a' "-a overrides it" "$dog" -a 127.0.0.9 node info
check_exit 2 'address from SHEEPDOG_DOG_ADDR' "so does the environment" env SHEEPDOG_DOG_ADDR=127.0.0.9 "$dog" node info
configure sheep.conf "$node" dog.conf 'address = 127.0.0.9'
check_exit 2 "address from $etc/dog.conf:1" "so does dog.conf" "$dog" node info
configure sheep.conf "\xef\xbb\xbf[sheep]\r\nBIND_ADDR = $SD_BIND # storage\r\np = $port\r"
check "every spelling that sheep accepts is read" reaches_node "$dog"
configure sheep.conf 'bind-addr = 0.0.0.0\nport = 9'
check_exit 2 '127\.0\.0\.1:9:' "0.0.0.0 means loopback" "$dog" node info
check_exit 2 "address from $etc/sheep.conf" "the error names the file" "$dog" node info
configure sheep.conf 'bind-addr = "::"\nport = 9'
check_exit 2 '::1:9: .*127\.0\.0\.1:9:' ":: means both loopback addresses" "$dog" node info
for broken in 'port = 70000' 'port = 1\nport = 2' 'bind-addr =' 'bind-addr = "x'; do
  configure sheep.conf "$broken"
  check_exit 2 "default address; skipped $etc/sheep.conf:[12]" "a file with '$broken' is skipped" "$dog" node info
done
check "a broken file does not affect -a" reaches_node dog_on 0
configure sheep.conf "$node"
chmod 0 "$etc/sheep.conf"
check_exit 2 'skipped .*Permission denied' "an unreadable file is skipped" unprivileged "$dog" node info
configure
mkfifo "$etc/sheep.conf"
check_exit 2 'default address' "a FIFO is not opened" timeout 30 "$dog" node info
configure sheep-a.conf "$node"
check "the only instance is used" reaches_node "$dog"
configure sheep.conf 'nbd = true' sheep-a.conf "$node" sheep-b.conf 'port = 9'
check "-p selects an instance" reaches_node "$dog" -p "$port"
check_exit 2 "sheep-a.conf pass -a $SD_BIND -p $port" "without it, the error lists them" "$dog" node info
configure sheep.conf 'nbd = true' sheep-a.conf 'bind-addr = 127.0.0.9'
check_exit 2 '127\.0\.0\.9:7000' "an instance on the default port beats the packaged file" "$dog" node info
configure sheep-a.conf "$node" sheep-b.conf "bind-addr = 127.0.0.9\nport = $port"
check_exit 2 'default address' "dog does not guess between two instances" "$dog" -p "$port" node info
mkdir -p "$work/prefix/bin" "$work/prefix/etc/sheepdog"
cp "$dog" "$work/prefix/bin/dog"
printf '%b\n' "$node" >"$work/prefix/etc/sheepdog/sheep.conf"
check "a dog under another prefix reads the file there" reaches_node "$work/prefix/bin/dog"
if [[ -w /dev/fuse ]]; then
  configure sheep.conf "$node\nnbd-port = $(node_nbd_port 0)"
  check "sheepfs mounts the local node" "$sheepfs" "$work/mnt"
  reads_vdi() { dog_on 0 vdi read vm1 | cmp - "$work/mnt/vdi/vm1"; }
  check "and reads through its NBD port" reads_vdi
  umount "$work/mnt"
fi

phase "Draining a node that is down"
all_vote() { holds "all(n['voter'] for n in d)" dog_on 0 --json node list; }
check "all three nodes vote" wait_until 60 "three voters" all_vote
check "two nodes are enough for the data" eval 'dog_on 0 cluster alter-copy -c 2 && dog_on 0 vdi delete vm1 --force'
check "recovery is held back" dog_on 0 cluster recover disable
kill_node 2
check "one node is down" wait_until 60 "the node to be down" sees_nodes 0 2
check_exit 0 'is down.*has been recovered from the other nodes' "drain does not claim that it serves" \
  dog_on 0 node drain "$SD_BIND:$(node_port 2)"
is_removed() { holds "all(n['up'] for n in d)" dog_on 0 --json node list; }
check "recovery is enabled" dog_on 0 cluster recover enable
check "the node then leaves the list, although no other can take its vote" wait_until 60 "the node to be removed" is_removed

phase "A node of release 1739b1e"
old=$(node_port 10)
"$SD_PYTHON" "$SD_ROOT/scripts/tools/mock-sheep-1739b1e.py" "$SD_BIND" "$old" >"$work/requests" &
wait_until 30 "the mock" port_open "$old"
for command in "cluster info" "cluster check" "cluster format" "cluster wait --for 5" "cluster shutdown" "node info" \
  "vdi list" "vdi create new 1M" "vdi delete old --force" "upgrade status"; do
  read -ra words <<<"$command"
  check_exit 2 '^dog: node .* incompatible release.*dog upgrade migrate' "$command says so" dog_on 10 "${words[@]}"
done
check_exit 1 'incompatible release' "so does sheepfs" "$sheepfs" -a "$SD_BIND:$old" "$work/mnt"
configure sheep.conf "bind-addr = $SD_BIND\nport = $old"
check_exit 1 "address from $etc/sheep.conf" "and names the source of the address" "$sheepfs" "$work/mnt"
only_probes() { [[ $(sort -u "$work/requests") == 1110 ]]; }
check "no command was sent to the node" only_probes
summary
