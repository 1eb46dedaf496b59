#!/usr/bin/env bash
# The space of NFS file systems on three real nodes: quotas, df, freeing, and a full cluster. Runs in its own
# namespaces.
#
#   scripts/tests/services/test-nfs-space.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options '' "$@"
need_binaries
in_namespaces "ip fallocate" "$@"
PATH=$PATH:/usr/sbin:/sbin
{ ip link set lo up && mount -t tmpfs run /run; } || not_here "the namespaces cannot be set up"
private_cluster nfs-space
SD_NODES=3
SD_SHEEP_ARGS+=" --journal-size 32 --poll-us 0"
nfs_port() { echo $(( SD_BASE_PORT + 20 + 2 * $1 )); }
start_serving() { start_node "$1" --nfs --nfs-port "$(nfs_port "$1")" --nfs-mount-port $(( $(nfs_port "$1") + 1 )); }
client() { "$SD_PYTHON" "$SD_ROOT/scripts/tests/services/test-nfs-space.py" "$SD_BIND:$(nfs_port 0)" "$@"; }
figure() { dog_on 0 --json "${@:2}" | sed -n "s/^  \"$1\": \([0-9]*\).*/\1/p"; }
figure_is() { [[ $(figure "$1" "${@:3}") == "$2" ]]; }
objects_below() { (( $(figure objects node info) < $1 )); }
served() { wait_until 60 "$1 to be served" client "$1" verify 0; }

# Node 2 serves no NFS and has a small drive.
small=$(node_dir 2)
mkdir -p "$small"
mount -t tmpfs -o size=600M sheepdog-full "$small" || not_here "a tmpfs cannot be mounted"
before_end() { kill_all; umount -l "$small"; }
check "three nodes start" eval 'start_serving 0 && start_serving 1 && start_node 2' || exit 1
for i in $(all_nodes); do wait_until 60 "node $i to see all" sees_nodes "$i" 3; done
check "they serve a file system" eval 'format_cluster 3 && dog_on 0 fs create limited --quota 8M && served limited' || exit 1
check_exit 0 ",port=($(nfs_port 0)|$(nfs_port 1)),mountport=" "the mount command has a node's port" dog_on 0 fs create home
check "the second one is served" served home

phase "Quotas"
check "holes do not count" client limited sparse
check "nor do they for dog" figure_is used 40960 fs info limited
check "writes into holes count, and overwrites work at the quota" client limited quota 8

phase "Freeing"
before=$(figure objects node info)
check "100 files are written" client home create 100
check "info counts them" figure_is files 101 fs info home
check "and so does the check" figure_is files 101 fs check home
check "each takes an object" eval "! objects_below $(( before + 80 ))"
check "they are removed" client home remove
check "nothing stays pending" wait_until 60 "the trims" figure_is pending_objects 0 fs info home
check "their objects are gone" wait_until 60 "the removal" objects_below $(( before + 20 ))

phase "Deleting"
check "a snapshot is taken" eval 'client home create 20 && dog_on 0 fs snapshot home -s one && served home@one'
check "it keeps removed files" eval 'client home remove && client home@one verify 20'
check "it is deleted, and so is a file system" eval 'dog_on 0 fs delete -y home@one && dog_on 0 fs delete -y limited'
check "the other one goes on" eval 'client home create 20 && client home verify 20'

phase "A node that serves no NFS fills up"
# A node reserves 64 MiB, and NFS leaves as much to its catalog.
df_shows() { client "$1" free $(( $2 * ($(df -B1 --output=avail "$small" | tail -n 1) - (64 << 20)) - (64 << 20) )); }
check "df shows what three copies leave" wait_until 60 "df" df_shows home 1
check "an erasure-coded file system is created" dog_on 0 fs create coded --copy-policy 2:1
check "it has twice the space" wait_until 60 "df" df_shows coded 2
fallocate -l $(( $(df -B1 --output=avail "$small" | tail -n 1) - (40 << 20) )) "$small/filler"
check "df shows a full cluster" wait_until 60 "df" client home full
check "files can be read" client home verify 20
check "writing is refused, and truncating works" client home shrink
check "removing works" client home remove
check "and frees the objects" wait_until 60 "the trims" figure_is pending_objects 0 fs info home
rm "$small/filler"
check "writing works again" wait_until 60 "free space" client home create 3
check "the file system is consistent" dog_on 0 fs check home
check "all nodes stop" stop_all
summary
