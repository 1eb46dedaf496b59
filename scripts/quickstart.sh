#!/usr/bin/env bash
# Runs Sheepdog's main job on a plain Debian 12 or 13: installs the build dependencies, builds, starts three nodes, creates a VDI
# (virtual disk) with three copies, writes and reads it with QEMU's tools, kills a node, and verifies the data.
#
#   scripts/quickstart.sh           everything is stopped and deleted at the end
#   scripts/quickstart.sh --keep    leaves the cluster running
#   scripts/quickstart.sh --secure  the same with authentication and encryption
#   scripts/quickstart.sh --installed   uses the programs of the installed packages, and builds nothing
set -uo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

keep=0 secure=0 installed=0
case ${1-} in
  '') ;;
  --keep) keep=1 ;;
  --secure) secure=1 ;;
  --installed) installed=1 ;;
  *) usage; [[ $1 == -h || $1 == --help ]] && exit 0; exit 64 ;;
esac

if (( installed )); then
  use_binaries /usr/bin
  [[ -x $sheep && -x $dog ]] || die "the packages sheepdog and sheepdog-tools are not installed; see docs/install.md"
else
  "$SD_ROOT/scripts/setup.sh" --minimal || exit 1
  phase "Building (release, $SD_JOBS jobs)"
  (cd "$SD_ROOT" && cmake --preset "$SD_PRESET" >/dev/null && cmake --build --preset "$SD_PRESET" -j "$SD_JOBS" --target sheep dog) || die "the build failed"
fi

if (( keep )); then
  # The place where scripts/cluster.sh finds it again.
  [[ ! -e $SD_STATE/nodes ]] || die "a cluster already exists in $SD_STATE; scripts/cluster.sh clean deletes it with all its data"
  mkdir -p "$SD_STATE"
  echo "$SD_NODES" >"$SD_STATE/nodes"
  for i in $(all_nodes); do
    for port in "$(node_port "$i")" "$(node_nbd_port "$i")"; do
      ! port_open "$port" || die "port $port is in use; set SD_BASE_PORT or SD_NBD_BASE_PORT to a free range"
    done
  done
  image=$SD_STATE
else
  private_cluster quickstart
  image=$SD_STATE
fi
# Prints a command as one would type it, then runs it.
show() {
  local word line=''
  for word in "$@"; do
    word=${word#"$SD_BIN/"}
    if [[ $word == *[[:space:]?]* ]]; then line+=" '$word'"; else line+=" $word"; fi
  done
  printf '%s$%s%s\n' "$bold" "$line" "$plain"
  "$@"
}
must() { show "$@" || die "the command failed; logs are in $SD_STATE"; }
must_hold() { local what=$1; shift; if "$@"; then pass "$what"; else fail "$what"; die "logs are in $SD_STATE"; fi; }

# With a key, QEMU's tools on this machine come by the Unix socket, which the file system keeps for its owner.
disk_uri() { if (( secure )); then nbd_unix_uri "$@"; else nbd_uri "$@"; fi; }
format_options=()
if (( secure )); then
  phase "Creating a cluster key"
  must "$dog" security key "$SD_STATE/cluster.key"
  export SHEEPDOG_CLUSTER_KEY=$SD_STATE/cluster.key
  SD_SHEEP_ARGS+=" --cluster-key $SHEEPDOG_CLUSTER_KEY"
  format_options=(--secure)
fi

phase "Starting $SD_NODES nodes and formatting the cluster with $SD_COPIES copies"
start_cluster || die "the nodes did not start; logs are in $SD_STATE"
must "$dog" -p "$(node_port 0)" cluster format -c "$SD_COPIES" "${format_options[@]}"
wait_healthy 0 || die "the cluster did not become healthy; logs are in $SD_STATE"
must "$dog" -p "$(node_port 0)" node list

phase "Writing and reading a VDI (virtual disk) with QEMU's tools"
must "$dog" -p "$(node_port 0)" vdi create mydisk 1G
uri=$(disk_uri 0 mydisk)
must qemu-img info "$uri"
must qemu-io -f raw -c 'write -P 0xab 0 4M' -c 'write -P 0xcd 900M 64k' -c flush "$uri"
must qemu-io -f raw -c 'read -P 0xab 0 4M' -c 'read -P 0xcd 900M 64k' -c 'read -P 0 100M 1M' "$uri"

phase "Copying a file system image to a VDI"
mkdir -p "$image/files"
cp -r "$SD_ROOT/core" "$SD_ROOT/docs" "$SD_ROOT/scripts" "$image/files/"
rm -f "$image/fs.raw"
truncate -s 128M "$image/fs.raw"
must /sbin/mkfs.ext4 -q -d "$image/files" "$image/fs.raw"
must "$dog" -p "$(node_port 0)" vdi create files 128M
must qemu-img convert -n -f raw -O raw "$image/fs.raw" "$(disk_uri 0 files)"
must_hold "the VDI matches the image" show qemu-img compare -f raw -F raw "$image/fs.raw" "$(disk_uri 0 files)"

phase "Killing one node"
victim=$(( SD_NODES - 1 ))
step "kill -9 $(node_pid "$victim")  # node $victim"
kill_node "$victim"
must_hold "the data is intact" show qemu-io -f raw -c 'read -P 0xab 0 4M' -c 'read -P 0xcd 900M 64k' "$uri"
must_hold "writes still succeed" show qemu-io -f raw -c 'write -P 0xef 8M 1M' -c flush -c 'read -P 0xef 8M 1M' "$uri"
must_hold "the VDI still matches the image" qemu-img compare -f raw -F raw "$image/fs.raw" "$(disk_uri 1 files)"

phase "Restarting the node"
start_node "$victim" || die "node $victim did not restart; logs are in $SD_STATE"
must_hold "the cluster is healthy again" wait_healthy 0
must_hold "the restarted node serves the data written while it was down" \
  show qemu-io -f raw -c 'read -P 0xef 8M 1M' -c 'read -P 0xab 0 4M' "$(disk_uri "$victim" mydisk)"
must "$dog" -p "$(node_port 0)" cluster info
must "$dog" -p "$(node_port 0)" node list
must "$dog" -p "$(node_port 0)" vdi list

if (( secure )); then
  phase "Checking access control"
  must "$dog" -p "$(node_port 0)" cluster secure
  must_hold "dog without the key is refused" eval '! env -u SHEEPDOG_CLUSTER_KEY "$dog" -p "$(node_port 0)" vdi list'
  must "$dog" --cluster-key "$SHEEPDOG_CLUSTER_KEY" security issue client vm1 --out "$SD_STATE/vm1"
  must "$dog" -p "$(node_port 0)" vdi acl mydisk allow vm1
  name=$(cut -d: -f1 "$SD_STATE/vm1/keys.psk")
  must_hold "QEMU reads the VDI over TLS with its own client key" show qemu-io --object "tls-creds-psk,id=tls0,endpoint=client,dir=$SD_STATE/vm1,username=$name" \
    -c 'read -P 0xab 0 4M' --image-opts "driver=nbd,host=$SD_BIND,port=$(node_nbd_port 0),export=mydisk,tls-creds=tls0"
fi

rm -rf "$image/files" "$image/fs.raw"
phase "All checks passed"
if (( keep )); then
  cat <<END
The cluster is still running. What to try next:
  attach the VDI to a virtual machine:  qemu-system-x86_64 -m 2G -drive file=$uri,format=raw,if=virtio ...
  inspect the VDI:                      qemu-img info $uri
  show the cluster's state:             $dog cluster info; $dog cluster check; $dog vdi list
  stop and start all nodes:             scripts/cluster.sh stop; scripts/cluster.sh start
  delete the cluster and its data:      scripts/cluster.sh clean
  run the fault simulator:              cmake --build --preset $SD_PRESET --target sheepsim && $SD_BIN/sheepsim --seed 1
END
else
  cat <<END
Everything was stopped and deleted. What to try next:
  scripts/quickstart.sh --keep         the same, but leaves the cluster running
  scripts/cluster.sh start --format    a three-node cluster on this machine
  scripts/test.sh                      installs the test dependencies and runs the tests
  scripts/setup.sh; scripts/bench.sh   benchmarks this machine against other NBD servers
END
fi
