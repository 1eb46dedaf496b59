#!/usr/bin/env bash
# Makes the Debian packages and installs them into a copy of this system that lasts as long as the test (an overlay, so
# nothing is installed here). There the service runs as systemd would start it: the unit's command, its user, its socket for
# notifications.
#
#   scripts/test-package.sh [--long] [--keep]
#     --long   also into three fresh systems of Debian 12, made by debootstrap, by the words of docs/operations.md
set -uo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
long=0
read_options '--long!=long' "$@"
(( EUID == 0 )) || { echo "test-package: only root can install packages"; exit 77; }
private_cluster package

phase "Packages"
check "they are made" "$SD_ROOT/scripts/package.sh"
(( failed == 0 )) || { summary; exit 1; }
packages=("$SD_ROOT"/build/packages/*.deb)
contents() { dpkg-deb -c "$SD_ROOT"/build/packages/"$1"_*.deb | awk '{ print $6 }'; }
has_files() { local name=$1 file list; shift; list=$(contents "$name"); for file in "$@"; do grep -qxF "./$file" <<<"$list" || { echo "$file is missing"; return 1; }; done; }
check "sheepdog has daemons, units, configuration and manual" has_files sheepdog usr/bin/sheep usr/bin/shepherd lib/systemd/system/sheep.service \
  lib/systemd/system/sheep@.service lib/systemd/system/shepherd.service etc/sheepdog/sheep.conf usr/share/man/man8/sheep.8 usr/share/doc/sheepdog/operations.md
check "sheepdog-tools has tools, manual and completion" has_files sheepdog-tools usr/bin/dog usr/bin/sheepfs usr/bin/storedump usr/share/man/man1/dog.1 \
  usr/share/bash-completion/completions/dog

phase "Installed"
root=$SD_STATE/root
mkdir -p "$SD_STATE"/{changes,work,root} && chmod 755 "$SD_STATE"
cp "${packages[@]}" "$SD_ROOT/scripts/run-unit.py" "$SD_STATE/changes/"
# A process that keeps the copy, which nobody else sees; `inside` runs a command there.
unshare -m --propagation private bash -c '
  mount -t overlay overlay -o "lowerdir=/,upperdir=$2/changes,workdir=$2/work" "$1" &&
    mount --rbind /dev "$1/dev" && mount --rbind /proc "$1/proc" && mount -t tmpfs tmpfs "$1/run" && mount -t tmpfs -o mode=1777 tmpfs "$1/tmp" &&
    exec chroot "$1" sleep infinity' - "$root" "$SD_STATE" &
holder=$!
inside=(nsenter --target "$holder" --mount --root --wd)
if ! wait_until 10 "a copy of this system" "${inside[@]}" test -e /run-unit.py; then
  echo "the packages were made; no overlay can be mounted here, so they were not installed"
  exit 77
fi
check "dpkg installs them" "${inside[@]}" sh -c 'dpkg -i /*.deb'
check "there is a user for the service" "${inside[@]}" id sheepdog
check "dog knows its version" "${inside[@]}" dog --version
check "sheepdog-sim has a simulator that runs" "${inside[@]}" sheepsim --seed 1
for page in sheep shepherd dog sheepfs storedump sheepsim; do
  check_exit 0 '' "the manual page of $page is well-formed" "${inside[@]}" sh -c "test -z \"\$(MANROFFSEQ= man --warnings -E UTF-8 -l -Tutf8 /usr/share/man/man?/$page.? 2>&1 >/dev/null)\""
done
for unit in sheep.service sheep@0.service shepherd.service; do
  check_exit 0 '' "systemd finds nothing wrong with $unit" "${inside[@]}" sh -c "! systemd-analyze verify /lib/systemd/system/$unit 2>&1 | grep -E 'sheep|shepherd'"
done

phase "The service"
port=$(node_port 0)
"${inside[@]}" tee -a /etc/sheepdog/sheep.conf >/dev/null <<END
bind-addr = "127.0.0.1"
port = $port
nbd-port = $(node_nbd_port 0)
metrics-port = $(( port + 20 ))
log-file = "/var/log/sheepdog/sheep.log"
END
check_exit 0 'are valid' "sheep --check takes its configuration" "${inside[@]}" sheep --check --config /etc/sheepdog/sheep.conf
check_exit 0 "port = .?$port" "sheep --print-config shows it" "${inside[@]}" sheep --config /etc/sheepdog/sheep.conf --print-config
check_exit 64 'nonsense' "an option that there is not is refused" "${inside[@]}" sh -c 'echo "nonsense = 1" >/tmp/conf; sheep --config /tmp/conf --check /tmp/x'
"${inside[@]}" python3 /run-unit.py /lib/systemd/system/sheep.service >"$SD_STATE/unit.log" 2>&1 &
unit=$!
said() { grep -q "$1" "$SD_STATE/unit.log"; }
metrics() { curl -sS --max-time 10 "http://127.0.0.1:$(( port + 20 ))/$1"; }
check "it says that it is up" wait_until 30 "READY=1" said '^READY=1'
check "and that it does not serve yet, and why" wait_until 10 "its status" said '^STATUS=not serving: the cluster is not formatted'
check_exit 0 'not formatted' "/healthz says the same" metrics healthz
check "dog reaches it" "$dog" -p "$port" cluster format -c 1
check "a disk is made" "$dog" -p "$port" vdi create disk 64M
check "it says that it serves" wait_until 10 "its status" said '^STATUS=serving'
check_exit 0 '^ok$' "/healthz says so too" metrics healthz
check_exit 0 '^sheepdog_disks 1$' "/metrics has the disk" metrics metrics
check "it gives the watchdog signs of life" wait_until 30 "two of them" eval '(( $(grep -c ^WATCHDOG=1 "$SD_STATE/unit.log") > 1 ))'
"${inside[@]}" tee -a /etc/sheepdog/shepherd.conf >/dev/null <<END
seed = ["127.0.0.1:$port"]
port = $(( port + 21 ))
END
"${inside[@]}" python3 /run-unit.py /lib/systemd/system/shepherd.service >"$SD_STATE/monitor.log" 2>&1 &
monitor=$!
check "the monitor's service says how the cluster is" wait_until 30 "its status" grep -q '^STATUS=the cluster has no error' "$SD_STATE/monitor.log"
check "and gives signs of life" wait_until 30 "one" grep -q '^WATCHDOG=1' "$SD_STATE/monitor.log"
check "its configuration can be checked while it runs" "${inside[@]}" shepherd --check --config /etc/sheepdog/shepherd.conf
kill -HUP $monitor
check "it takes a reload" wait_until 30 "a line" grep -q 'received SIGHUP' "$SD_STATE/monitor.log"
kill -TERM $monitor
check "the monitor stops cleanly" wait $monitor
log=/var/log/sheepdog/sheep.log
"${inside[@]}" mv $log $log.1
kill -HUP $unit
check "reload opens the log anew" wait_until 10 "a new log" "${inside[@]}" test -s $log
kill -TERM $unit
check "it stops cleanly" wait $unit
check "and says so" said '^STOPPING=1'
check "its data belong to its user" "${inside[@]}" sh -c 'test "$(stat -c %U /var/lib/sheepdog/sheep/node)" = sheepdog'
check "the packages can be removed" "${inside[@]}" dpkg -r sheepdog sheepdog-tools sheepdog-sim
check "data and configuration stay" "${inside[@]}" test -e /var/lib/sheepdog/sheep/node -a -e /etc/sheepdog/sheep.conf

# ---- three machines ------------------------------------------------------------------------------------------------------------

# They are directories in memory, mounted where nobody else sees them, and share a network with the addresses of the documentation.
machines=$SD_STATE/machines
start_machines() {
  mkdir "$machines" || return 1
  unshare --mount --net --propagation private bash -c '
    mount -t tmpfs -o mode=755 tmpfs "$1" && ip link set lo up && for i in 1 2 3; do ip addr add 10.0.0.$i/24 dev lo || exit 1; done &&
      touch "$1/ready" && exec sleep infinity' - "$machines" &
  holder=$!
  wait_until 10 "their namespaces" nsenter --target "$holder" --mount test -e "$machines/ready"
}
# on MACHINE COMMAND...: there, in their network; online MACHINE COMMAND...: there, but in the network of this system, where apt finds its mirror.
on() { nsenter --target "$holder" --mount --net chroot "$machines/$1" "${clean[@]}" "${@:2}"; }
online() { nsenter --target "$holder" --mount chroot "$machines/$1" "${clean[@]}" "${@:2}"; }
clean=(env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root DEBIAN_FRONTEND=noninteractive)

install_debian() {
  nsenter --target "$holder" --mount debootstrap --variant=minbase bookworm "$machines/1" "$mirror" && online 1 apt-get update || return 1
  nsenter --target "$holder" --mount bash -c '
    cd "$1" && cp "${@:2}" 1 && cp -a 1 2 && cp -a 1 3 || exit 1
    for i in 1 2 3; do mount -t proc proc $i/proc && mount --rbind /dev $i/dev && mount -t tmpfs tmpfs $i/run || exit 1; done' - "$machines" "${packages[@]}"
}
configure() {
  {
    echo "bind-addr = \"10.0.0.$1\""
    (( $1 == 1 )) || echo 'seed = ["10.0.0.1:7000"]'
  } | on "$1" tee -a /etc/sheepdog/sheep.conf && on "$1" sheep --check --config /etc/sheepdog/sheep.conf
}
services=()
start_service() {
  nsenter --target "$holder" --mount --net "$SD_PYTHON" "$SD_ROOT/scripts/run-unit.py" /lib/systemd/system/sheep.service "$machines/$1" >"$SD_STATE/unit$1.log" 2>&1 &
  services+=($!)
  wait_until 30 "READY=1" grep -q '^READY=1' "$SD_STATE/unit$1.log" || { cat "$SD_STATE/unit$1.log"; return 1; }
}
stop_services() { local code=0 service; kill -TERM "${services[@]}"; for service in "${services[@]}"; do wait "$service" || code=1; done; return $code; }
client() { nsenter --target "$holder" --net qemu-io -f raw "$@"; }

three_machines() {
  phase "Three fresh systems"
  local mirror i begin
  mirror=$(apt-get indextargets --format '$(SITE)' 'Release: bookworm' 'Component: main' 'Created-By: Packages' | head -n 1)
  if ! command -v debootstrap >/dev/null || ! curl -sfo /dev/null "$mirror/dists/bookworm/Release"; then
    warn "debootstrap is missing (scripts/setup.sh installs it), or no mirror of Debian 12 answers: nothing was tested on fresh systems"
    return
  fi
  check "there are three machines" start_machines && check "with Debian 12 and nothing else" install_debian || return
  begin=$SECONDS
  for i in 1 2 3; do
    check "apt installs the packages on machine $i, and what they need" online "$i" sh -c 'apt install -y ./sheepdog_*.deb ./sheepdog-tools_*.deb' || return
    check "its configuration is right" configure "$i"
    check "its service starts" start_service "$i"
  done
  check "the cluster is formatted" on 1 dog -a 10.0.0.1 cluster format --nodes 3
  check "it is healthy" on 1 dog -a 10.0.0.1 cluster check
  check "a disk is made" on 1 dog -a 10.0.0.1 vdi create mydisk 20G
  check "a client writes to it" client -c 'write -P 7 1G 8M' -c flush nbd://10.0.0.1/mydisk
  step "from the first 'apt install' to here it took $(( SECONDS - begin )) s"
  check "another reads that through another node" client -r -c 'read -P 7 1G 8M' -c 'read -P 0 2G 1M' nbd://10.0.0.3/mydisk
  check "the services stop cleanly" stop_services
  check "the packages can be removed" online 1 apt remove -y sheepdog sheepdog-tools
  check "data and configuration stay" on 1 test -e /var/lib/sheepdog/sheep/node -a -e /etc/sheepdog/sheep.conf -a ! -e /usr/bin/sheep
  check "they can be purged" online 1 apt purge -y sheepdog sheepdog-tools
  check "only the data stay" on 1 test -e /var/lib/sheepdog/sheep/node -a ! -e /etc/sheepdog
}
(( ! long )) || three_machines
summary
