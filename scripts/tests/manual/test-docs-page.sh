#!/usr/bin/env bash
# Runs one page of the manual for test-docs.py, in private mount, network and PID namespaces.
#
#   scripts/tests/manual/test-docs-page.sh PAGE SCRIPT
#
# This file provides the machine that the pages assume. test-docs-scenarios.sh has what is specific to each page.
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
(( $# == 2 )) || { usage; exit 64; }
need_binaries
in_namespaces "ip ss jq curl aws swift nbdinfo nfs-ls qemu-img qemu-system-x86_64" "$@"
page=$1
home=/run/docs
script=$home/page.sh
# shellcheck source=scripts/tests/manual/test-docs-scenarios.sh
source "$SD_ROOT/scripts/tests/manual/test-docs-scenarios.sh"

# ---- the machine ----

# The pages write to /etc, /mnt and /var/lib. The source tree may be below one of them, so it is bound first.
make_machine() {
  local commands directory address
  commands=$(<"$1")
  mount -t tmpfs docs /run
  mkdir -p $home/{scripts,build/release/bin,logs,tools,host-etc}
  printf '%s\n' "$commands" >$script
  mount --bind "$SD_ROOT/scripts" $home/scripts
  mount --bind "$SD_BIN" $home/build/release/bin
  cd $home || return
  mount --rbind /etc host-etc
  for directory in /etc /mnt /var/lib; do mount -t tmpfs docs $directory; done
  ln -s $home/host-etc/* /etc
  rm -f /etc/{sheepdog,passwd,group}
  mkdir /etc/sheepdog /var/lib/sheepdog /run/sheepdog
  cp scripts/packaging/{sheep,shepherd}.conf /etc/sheepdog
  # shellcheck disable=SC2016  # for set_up
  printf '%s\n' '#!/bin/sh' '[ "$1" != restart ] || echo "$2" >~/unit' >tools/systemctl
  chmod +x tools/systemctl
  # A user namespace maps only root, so the service's user is another name for root.
  printf '%s\n' root:x:0:0::/:/bin/sh sheepdog:x:0:0::/:/bin/sh >/etc/passwd
  printf '%s\n' root:x:0: sheepdog:x:0: >/etc/group
  ip link set lo up
  for address in 10.0.0.{1..6} 10.0.0.{9,14} 10.1.0.{1..3}; do ip address add "$address/32" dev lo; done
  export HOME=$home SD_BIN=$home/build/release/bin SD_STATE=$home/state AWS_EC2_METADATA_DISABLED=true
  export PATH=$home/tools:$SD_BIN:$PATH SHEEPDOG_SHEEP_JOURNAL_SIZE=32 SHEEPDOG_SHEEP_POLL_US=0
  export SHEEPDOG_SHEEP_STORE_SIZE=320M  # the stores are in memory
}

declare -A pids=()
listens() { [[ $(ss -Hltnp) == *"pid=$1,"* ]]; }
listens_or_ended() { listens "$1" || ! pid_runs "$1"; }
start_daemon() {  # NAME COMMAND...
  "${@:2}" </dev/null >>"$home/logs/$1" 2>&1 &
  pids[$1]=$!
  wait_until "$SD_START_TIMEOUT" "$1 to listen" listens_or_ended $!
  listens $!
}
stop_daemon() {  # NAME; it may have exited already
  ! pid_runs "${pids[$1]}" || kill "${pids[$1]}"
  wait "${pids[$1]}"
}
crash_daemon() {  # NAME
  kill -KILL "${pids[$1]}"
  wait "${pids[$1]}" 2>/dev/null || true  # a killed process has status 137
}

# Stands in for systemd, with the command line of the packaged units.
systemctl() {
  local unit=${*: -1}
  case ${*:1:$#-1} in
    start | 'enable --now') start_daemon "$unit" "$unit" --config "/etc/sheepdog/$unit.conf" ;;
    stop | 'disable --now') stop_daemon "$unit" ;;
    restart) systemctl stop "$unit"; systemctl start "$unit" ;;
    *) echo "the test does not implement: systemctl $*" >&2; return 1 ;;
  esac
}

# The real QEMU opens its drives and stays in the background, with the guest paused.
qemu-system-x86_64() { command qemu-system-x86_64 "$@" -S -nodefaults -display none -daemonize -pidfile $home/guest.pid; }
unlocked() { [[ $(dog --json vdi lock list) == '[]' ]]; }
stop_guest() {
  kill "$(<$home/guest.pid)"
  wait_until 30 "the guest to release its lock" unlocked
}

asks_or_has_ended() { [[ -s ~/unit ]] || ! pid_runs "$1"; }
# Runs `dog cluster init` or `join`, and starts the service that it asks for. An empty NAME means that of the unit.
set_up() {  # NAME CONFIG-DIRECTORY COMMAND...
  local command unit
  rm -f ~/unit
  "${@:3}" &
  command=$!
  wait_until 60 "dog to start a service" asks_or_has_ended $command
  if [[ -s ~/unit ]]; then
    unit=$(<~/unit)
    start_daemon "${1:-$unit}" "$unit" --config "$2/$unit.conf"
  fi
  wait $command
}
dog() {
  case "${1-} ${2-}" in
    'cluster init' | 'cluster join') set_up '' /etc/sheepdog "$SD_BIN/dog" "$@" ;;
    *) command dog "$@" ;;
  esac
}

# Another machine has its files below /var/lib/ADDRESS. The first address of a network creates the cluster.
key_of() { if [[ -d /var/lib/$1 ]]; then echo "/var/lib/$1/etc/sheepdog/cluster.key"; else echo /etc/sheepdog/cluster.key; fi; }
dog_at() { command dog -a "$1" --cluster-key "$(key_of "$1")" "${@:2}"; }
start_remote() {  # ADDRESS
  local prefix=/var/lib/$1 how=(init)
  if [[ -d $prefix ]]; then
    start_daemon "$1" sheep --config "$prefix/etc/sheepdog/sheep.conf"
    return
  fi
  [[ $1 == *.1 ]] || how=(join "$(dog_at "${1%.*}.1" cluster token)")
  mkdir -p "$prefix"/{bin,drive,etc/sheepdog}
  touch "$prefix/bin/dog"
  mount --bind "$SD_BIN/dog" "$prefix/bin/dog"
  printf '%s\n' "directory = $prefix/sheep" "nbd-socket = $prefix/nbd.sock" >"$prefix/etc/sheepdog/sheep.conf"
  set_up "$1" "$prefix/etc/sheepdog" "$prefix/bin/dog" cluster "${how[@]}" --drive "$prefix/drive" --bind-addr "$1"
}
# This machine is 10.0.0.1, and runs the first node as a service.
start_site() {  # NODES
  local i
  mkdir -p /mnt/drive1/sheep
  dog cluster init --drive /mnt/drive1/sheep --bind-addr 10.0.0.1
  for (( i = 2; i <= $1; i++ )); do start_remote "10.0.0.$i"; done
  dog cluster wait healthy --nodes "$1"
}

# ---- running the page ----

name=$(basename "$page" .md)
begin_block() {  # SECTION_NUMBER
  echo "--- $page:${BASH_LINENO[0]}, after $SECONDS s"
  ! declare -F "${name}_before_$1" >/dev/null || "${name}_before_$1"
}
# The ERR trap does not see a failure on the left of &&.
end_block() { return "$1"; }

on_error() {
  local code=$? command=$BASH_COMMAND place="${BASH_SOURCE[1]##*/}:${BASH_LINENO[0]}" i
  for i in "${!BASH_SOURCE[@]}"; do
    [[ ${BASH_SOURCE[i]} != "$script" ]] || place=$page:${BASH_LINENO[i - 1]}
  done
  { tail -n 2 $home/logs/*; echo "$place: exit code $code of: $command"; } >&2
  exit 1
}
set -E
trap on_error ERR

make_machine "$2"
for hook in $(compgen -A function "${name}_before_" || true); do  # compgen fails if the page has no hooks
  grep -qF "begin_block ${hook#"${name}_before_"};" $script || die "$page has no block for $hook"
done
"${name}_setup"
# shellcheck source=/dev/null
source $script
"${name}_verify"
