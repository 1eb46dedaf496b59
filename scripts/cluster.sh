#!/usr/bin/env bash
# Runs a trial cluster of several nodes on this machine.
#
#   scripts/cluster.sh start [--nodes N] [--format] [--copies N] [--nbd] [--nfs] [--http] [-- OPTIONS FOR EVERY SHEEP]
#   scripts/cluster.sh status     lists processes, nodes and VDIs
#   scripts/cluster.sh stop       stops all nodes cleanly; `start` restarts them with the same data and services
#   scripts/cluster.sh clean      stops all nodes and deletes all data
#
# Node i listens on port 7000 + 2i for clients, 7001 + 2i for other nodes and 10809 + i for NBD, which is always on.
# --nfs adds NFS on 2049 + 2i and MOUNT on 2050 + 2i; --http adds the S3 and Swift gateway on 8000 + i.
# Data and logs are in $SD_STATE (default: $XDG_STATE_HOME/sheepdog-UID, or /tmp/sheepdog-UID).
# scripts/defaults.sh lists the other settings.
set -uo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

command=${1-}
(( $# )) && shift
format=0 nodes='' copies='' services=() extra=()
while (( $# )); do
  case $1 in
    --nbd) ;;
    --nfs | --http) services+=("${1#--}") ;;
    --format) format=1 ;;
    --copies) copies=${2:?--copies needs a number}; shift ;;
    --nodes) nodes=${2:?--nodes needs a number}; shift ;;
    --) shift; extra=("$@"); break ;;
    -h | --help) usage; exit 0 ;;
    *) echo "cluster.sh: unknown option '$1'" >&2; usage >&2; exit 64 ;;
  esac
  shift
done
# What was started is what is stopped: the number of nodes is kept with the data.
if [[ -n $nodes ]]; then SD_NODES=$nodes
elif [[ -r $SD_STATE/nodes ]]; then SD_NODES=$(<"$SD_STATE/nodes")
fi
[[ $SD_NODES =~ ^[1-9][0-9]?$ ]] || die "the number of nodes must be from 1 to 99, not '$SD_NODES'"

# As many copies as wished for, or three, or what so few nodes can hold.
[[ -n $copies ]] || copies=$(( SD_COPIES < SD_NODES ? SD_COPIES : SD_NODES ))

started=0
for i in $(all_nodes); do node_alive "$i" && started=$(( started + 1 )); done

# Process ids and data are believed: nobody else may have put them there.
[[ ! -e $SD_STATE && ! -L $SD_STATE ]] || [[ -O $SD_STATE && ! -L $SD_STATE ]] ||
  die "$SD_STATE belongs to somebody else, or is a link; set SD_STATE to a directory of your own"

serves() { [[ -e $SD_STATE/serve-$1 ]]; }
nfs_port() { echo $(( SD_NFS_BASE_PORT + 2 * $1 )); }
mount_port() { echo $(( SD_NFS_BASE_PORT + 2 * $1 + 1 )); }
http_port() { echo $(( SD_HTTP_BASE_PORT + $1 )); }
start_nodes() {
  local i options
  for i in $(all_nodes); do
    options=()
    ! serves nfs || options+=(--nfs --nfs-port "$(nfs_port "$i")" --nfs-mount-port "$(mount_port "$i")")
    ! serves http || options+=(--http-port "$(http_port "$i")")
    start_node "$i" "${options[@]}" "${extra[@]}" || return 1
  done
  for i in $(all_nodes); do
    wait_until "$SD_HEALTH_TIMEOUT" "node $i to see $SD_NODES nodes" sees_nodes "$i" "$SD_NODES" || return 1
  done
}

case $command in
  start)
    need_binaries
    [[ -d $SD_STATE ]] || mkdir -p -m 700 "$SD_STATE" || die "cannot create $SD_STATE"
    added=()
    for service in "${services[@]}"; do
      serves "$service" && continue
      (( ! started )) || die "the nodes are running without --$service; run scripts/cluster.sh stop first"
      added+=("$SD_STATE/serve-$service")
      touch "${added[-1]}"
    done
    echo "$SD_NODES" >"$SD_STATE/nodes"
    step "starting $SD_NODES nodes in $SD_STATE"
    if ! start_nodes; then
      rm -f "${added[@]}"  # a service whose port is taken must not block the next start
      die "not all nodes started; the logs are in $SD_STATE"
    fi
    if (( format )); then
      # Formatting twice would throw away the disks, so it is refused by the cluster unless forced, and that is fine here.
      format_cluster "$copies" || warn "formatting failed (see above); an already formatted cluster is unchanged"
    fi
    dog_on 0 node list
    manage="$dog -a $SD_BIND -p $(node_port 0)"
    echo "Every node serves every VDI. Create one: $manage vdi create NAME 10G"
    echo "  and open it at nbd://$SD_BIND:$(node_nbd_port 0)/NAME"
    if serves nfs; then
      echo "Create an NFS file system: $manage fs create NAME --root trust"
      echo "  and mount it: mount -t nfs -o vers=3,tcp,nolock,port=$(nfs_port 0),mountport=$(mount_port 0) $SD_BIND:/NAME /mnt"
    fi
    if serves http; then
      echo "Create an S3 user and its keys: $manage http user add NAME"
      echo "  and use the endpoint http://$SD_BIND:$(http_port 0)"
    fi ;;
  status)
    (( started )) || { echo "no node is running in $SD_STATE"; exit 1; }
    for i in $(all_nodes); do
      if node_alive "$i"; then
        ports="clients $SD_BIND:$(node_port "$i"), nbd $SD_BIND:$(node_nbd_port "$i")"
        ! serves nfs || ports+=", nfs $SD_BIND:$(nfs_port "$i")"
        ! serves http || ports+=", http $SD_BIND:$(http_port "$i")"
        echo "node $i: process $(node_pid "$i"), $ports, data $(node_dir "$i")"
      else
        echo "node $i: stopped"
      fi
    done
    for i in $(all_nodes); do
      if node_alive "$i"; then
        dog_on "$i" cluster info
        dog_on "$i" node list
        dog_on "$i" vdi list
        dog_on "$i" cluster check
        exit $?
      fi
    done ;;
  stop)
    stop_all || exit 1
    echo "stopped $started nodes; the data remains in $SD_STATE" ;;
  clean)
    stop_all
    rm -rf "$SD_STATE"/node[0-9]* "$SD_STATE"/{nodes,serve-nfs,serve-http}
    rmdir "$SD_STATE" 2>/dev/null
    echo "stopped $started nodes and deleted the data in $SD_STATE" ;;
  -h | --help | help) usage ;;
  *) usage >&2; exit 64 ;;
esac
