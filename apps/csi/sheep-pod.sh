#!/bin/bash
# Starts and probes sheep in the pods of the Helm chart.
#
#   sheep-pod.sh run [OPTION...]   runs sheep; the first of $ADDRESSES founds and formats a cluster if there is none
#   sheep-pod.sh alive | ready     the probes
#   sheep-pod.sh wait SECONDS      waits until all data is redundant
set -euo pipefail
port=${PORT:-7000} directory=${DIRECTORY:-/var/lib/sheepdog/sheep} caught_up=${TMPDIR:-/tmp}/caught-up
IFS=, read -ra addresses <<<"${ADDRESSES:?}"

die() { echo "$*" >&2; exit 1; }
of_this_node() { jq -r '.[env.NODE_NAME] // [] | .[]' <<<"$1"; }
with_port() { if [[ $1 == *:* ]]; then echo "[$1]:$port"; else echo "$1:$port"; fi; }
ask() { dog --json --timeout 10 --port "$port" --address "$@"; }

# A node that is down counts, because stopping another could lose the majority.
is_redundant() {
  ask "$1" cluster info | jq -e '.serving and .epoch == .clean_epoch' &&
    ask "$1" node list | jq -e 'all(.up or .drained)'
} >/dev/null

# An empty directory may be a replaced drive, so every other listed node must confirm that it is in no cluster.
may_found() {
  local address entries silent
  while :; do
    silent=
    for address in "${addresses[@]:1}"; do
      entries=$(ask "$address" node info | jq -e .last_index) || { silent=$address; continue; }
      (( entries == 0 )) || return 1
    done
    [[ -n $silent ]] || return 0
    [[ ! -e $directory/node ]] || return 1
    echo "waiting for $silent, which may belong to an existing cluster"
    sleep 1
  done
}

# Without --force, the cluster refuses a second format with exit code 3.
format_once() {
  local options=(--nodes "${#addresses[@]}" --min-copies auto ${SHEEPDOG_CLUSTER_KEY:+--secure})
  while sleep 1 && kill -0 $$; do
    if ask "$HOST_IP" cluster info | jq -e .formatted >/dev/null; then return; fi
    ask "$HOST_IP" cluster format "${options[@]}" || :
  done
}

run() {
  local options=(--bind-addr "$HOST_IP" --port "$port" --nbd) drives address
  trap 'exit 143' TERM  # process 1 has no default action
  rm -f "$caught_up"
  # The first node could not ask an unlisted one before founding a cluster.
  [[ ,$ADDRESSES, == *,"$HOST_IP",* ]] || die "add $HOST_IP to the chart's addresses, or remove this node's label"
  jq -e 'length == 0 or has(env.NODE_NAME)' <<<"${DRIVES:?}" >/dev/null ||
    die "add $NODE_NAME to the chart's sheep.drives; with an empty list it uses its directory"
  mapfile -t drives < <(of_this_node "$DRIVES")
  mapfile -t -O ${#options[@]} options < <(of_this_node "$NODE_ARGS")
  (( ${#drives[@]} == 0 )) || options+=(--disks-only "${drives[@]/#/--disk=}")
  [[ -z ${SHEEPDOG_CLUSTER_KEY-} ]] || options+=(--cluster-key "$SHEEPDOG_CLUSTER_KEY")
  if [[ $HOST_IP != "${addresses[0]}" ]] || ! may_found; then
    for address in "${addresses[@]}"; do
      [[ $address == "$HOST_IP" ]] || options+=("--seed=$(with_port "$address")")
    done
  fi
  if [[ $HOST_IP == "${addresses[0]}" ]]; then format_once & fi
  exec sheep "${options[@]}" "$@" --directory "$directory"
}

case ${1-} in
  run) run "${@:2}" ;;
  # Any reply counts, also a refusal of the key: restarting all nodes would not help.
  alive) code=0; timeout 20 dog --timeout 60 -p "$port" -a "$HOST_IP" node info >/dev/null || code=$?; (( code != 124 )) ;;
  # A pod stays ready when another restarts. A DaemonSet would replace all pods that are not ready at once.
  ready) [[ -e $caught_up ]] || { is_redundant "$HOST_IP" && touch "$caught_up"; } ;;
  wait)
    until is_redundant "$ADDRESSES"; do
      (( SECONDS < $2 )) || die "a node is down or data is being recovered; see: dog cluster check." \
        "If this update repairs that node, give helm --no-hooks"
      sleep 1
    done ;;
  *) echo "usage: sheep-pod.sh run|alive|ready|wait" >&2; exit 64 ;;
esac
