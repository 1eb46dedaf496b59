#!/usr/bin/env bash
# How fast files are on one node with one copy: sheepfs beside NBD, and NFS beside nfs-ganesha on the same local file
# system. Both sides take turns; each figure is the median of the rounds. Needs root, and the Debian packages nfs-ganesha
# and nfs-ganesha-vfs, which setup.sh leaves out because they start a server.
#
#   scripts/bench-files.sh [--seconds N] [--rounds N] [--files N] [--names N] [--keep] [--preset NAME]
#     --files N   small files that come and go in each round (10000)
#     --names N   in the directory that is listed (100000)
set -uo pipefail
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../lib.sh"
seconds=5 rounds=3 files=10000 names=100000
read_options "--seconds=seconds --rounds=rounds --files=files --names=names" "$@"
need_binaries
command -v ganesha.nfsd >/dev/null || not_here "apt-get install nfs-ganesha nfs-ganesha-vfs"
in_namespaces "fio ip rpcbind" "$@"
ip link set lo up && mount -t tmpfs run /run && mkdir /run/rpcbind || exit 1
SD_NODES=1
private_cluster bench-files
before_end() { umount "$work/mnt" 2>/dev/null; }
mkdir "$work"/{mnt,export,recovery}
start_cluster --nfs --nfs-port 3049 --nfs-mount-port 3050 || exit 1
{ format_cluster 1 && dog_on 0 vdi create disk 256M && dog_on 0 fs create bench --root trust; } >/dev/null || exit 1
"$SD_BIN/sheepfs" "$work/mnt" -a "$SD_BIND:$(node_port 0)" --nbd "$SD_BIND:$(node_nbd_port 0)" || exit 1
cat >"$work/ganesha.conf" <<END
NFS_CORE_PARAM { Protocols = 3; MNT_Port = 2050; Enable_NLM = false; Enable_RQUOTA = false; mount_path_pseudo = true; }
NFSV4 { Graceless = true; RecoveryRoot = "$work/recovery"; }
EXPORT { Export_Id = 1; Path = "$work/export"; Pseudo = /bench; Protocols = 3; Access_Type = RW; Squash = None;
         FSAL { Name = VFS; } }
END
rpcbind && ganesha.nfsd -f "$work/ganesha.conf" -L "$work/ganesha.log" -p "$work/ganesha.pid" || exit 1

# Each prints requests per second.
by_fio() {
  fio --name=bench "${@:4}" --rw="$1" --bs="$2" --iodepth="$3" --size=256M --time_based --runtime="$seconds" --minimal |
    awk -F ';' 'NF > 49 { print $8 + $49 }'
}
by_nbd() { by_fio "$@" --ioengine=nbd --uri="$(nbd_uri 0 disk)"; }
by_sheepfs() { by_fio "$@" --ioengine=libaio --direct=1 --filename="$work/mnt/vdi/disk"; }
by_sheep() { "$SD_PYTHON" "$SD_ROOT/scripts/bench/nfs-load.py" "$SD_BIND" 3049 "$seconds" "$@"; }
by_ganesha() { "$SD_PYTHON" "$SD_ROOT/scripts/bench/nfs-load.py" "$SD_BIND" 2049 "$seconds" "$@"; }

median() { printf '%s\n' "$@" | sort -g | sed -n "$(( ($# + 1) / 2 ))p"; }
compare() {  # OURS THEIRS WHAT ARGUMENTS...
  local ours=() theirs=() i
  for (( i = 0; i < rounds; i++ )); do
    ours+=("$("by_$1" "${@:4}")") && theirs+=("$("by_$2" "${@:4}")") || die "$3 failed"
  done
  echo "$1 $(median "${ours[@]}") $2 $(median "${theirs[@]}")" |
    awk -v what="$3" '{ printf "%-30s %8s %7d /s %8s %7d /s %6.2f\n", what, $1, $2, $3, $4, $2 / $4 }'
}

head -c 256M /dev/urandom | dog_on 0 vdi write disk >/dev/null || exit 1
for server in sheep ganesha; do wait_until 60 "$server to serve" "by_$server" fill || exit 1; done
for pair in sheepfs:nbd sheep:ganesha; do
  compare "${pair%:*}" "${pair#*:}" "1 MB write, 8 at once" write 1048576 8
  compare "${pair%:*}" "${pair#*:}" "1 MB read, 8 at once" read 1048576 8
  compare "${pair%:*}" "${pair#*:}" "4 KB random read, 32 at once" randread 4096 32
done
compare sheep ganesha "small files, one at a time" small "$files" 1
compare sheep ganesha "small files, 16 at once" small "$files" 16
by_sheep list "$names"
TIMEFORMAT='a snapshot of them: %1R s'; time dog_on 0 --timeout 600 fs snapshot bench -s all >/dev/null
TIMEFORMAT='a check of them: %1R s'; time dog_on 0 --timeout 600 fs check bench >/dev/null
echo "most memory of the node: $(awk '/VmHWM/ { printf "%d MB", $2 / 1024 }' "/proc/$(node_pid 0)/status")"
echo "load of the machine: $(cut -d ' ' -f 1 /proc/loadavg) on $(nproc) processors"
