# The end of the init script of test-map.sh's guest: helpers, and a loop that runs lines from the console.
# shellcheck shell=dash
export PATH=/opt:/bin SHEEPDOG_DOG_ADDR=127.0.0.1:7010,127.0.0.1:7020,127.0.0.1:7030
mount -t sysfs sys /sys
mount -t tmpfs -o size=8g run /run
ln -s /proc/mounts /etc/mtab
dmesg -n 1
echo 4 >/proc/sys/vm/drop_caches  # stops its messages, which could push I/O errors out of the kernel log
stty -echo
ip link set lo up
# Each node serves NBD at an address of its own, which can be taken away.
for node in 1 2 3; do ip addr add "10.0.0.$node/32" dev lo; done

eventually() {
  local deadline=$(( $(date +%s) + 200 ))
  until "$@" >/tmp/attempt 2>&1; do
    [ "$(date +%s)" -lt $deadline ] || { cat /tmp/attempt; dog vdi mapped; return 1; }
    sleep 1
  done
}

start() {
  for node; do
    local seed=--seed=127.0.0.1:7010
    [ "$node" != 1 ] || seed=
    mkdir -p "/run/$node"
    sheep -b 127.0.0.1 -p "70${node}0" --cluster-driver sdcluster ${seed:+"$seed"} --nbd --nbd-bind "10.0.0.$node" \
      --nbd-socket "/run/$node.sock" --journal-size 32 --poll-us 0 ${SHEEPDOG_CLUSTER_KEY:+--cluster-key "$SHEEPDOG_CLUSTER_KEY"} \
      "/run/$node" >>"/run/$node.log" 2>&1 &
    echo $! >"/run/$node.pid"
    latest=$node
  done
}
signal() { latest=$2; kill "-$1" "$(cat "/run/$2.pid")"; }
stop() {  # signal, nodes
  local how="$1"; shift
  for node; do signal "$how" "$node" || return 1; done
  for node; do wait "$(cat "/run/$node.pid")" || true; done
}
# Asks the node that was last started or woken. The others may not have noticed its absence yet.
healthy() { eventually dog -a "127.0.0.1:70${latest}0" cluster check; }
restart() {  # signal, nodes
  local how="$1"; shift
  [ $# -gt 0 ] || return 1
  for each; do stop "$how" "$each" && start "$each" && healthy || return 1; done
}

# Of the only mapping.
field() { dog --json vdi mapped | sed -n "s/^ *\"$1\": //p" | tr -d '",'; }
is() { [ "$(field "$1")" = "$2" ]; }
# From the record, because starting dog takes seconds in a busy guest.
node_in_use() { sed -En 's,.*"endpoint": ".*[0/]([123])(0|.sock)".*,\1,p' /run/sheepdog-map/*.json | grep .; }
serving() { eventually node_in_use && cat /tmp/attempt; }
left() { node_in_use | grep -vx "$1"; }

has_size() { [ "$(blockdev --getsize64 "/dev/sheepdog/$1")" = $(( $2 << 20 )) ]; }
path_of() { case $1 in /*) echo "$1" ;; *) echo "/dev/sheepdog/$1" ;; esac; }
reads() { dd if="$(path_of "$1")" of=/dev/null count=1 iflag=direct; }
writes() { [ -b "$(path_of "$1")" ] && dd if=/dev/urandom of="$(path_of "$1")" count=1 conv=fsync; }
is_blocked() { for pid in $(pidof "$1"); do cat "/proc/$pid/status"; done | grep ^State:.D; }
unlocked() { dog vdi lock show "$1" | grep nobody; }
nothing_left() { is name '' && [ -z "$(ls /dev/sheepdog)" ] && ! ls /sys/block/nbd*/pid && ! pidof sheepdog-map; }

echo "guest: up"
while read -r number line; do
  eval "$line" >/tmp/output 2>&1 </dev/null
  code=$?
  sed "s/^/guest: output $number /" /tmp/output
  echo "guest: exit $number $code ."
done
