#!/usr/bin/env bash
# Makes Debian packages of the build and installs them into a copy of this system that lasts as long as the test (an overlay, so
# nothing is installed here). There the service runs as systemd would start it: the unit's command, its user, its socket for
# notifications.
#
#   scripts/tests/tooling/test-package.sh [--long] [--system TARBALL] [--keep]
#     --long             also runs the commands of docs/install.md on fresh systems of this Debian release
#     --system TARBALL   reuse a pristine system for that (see scripts/toolchain/minimal-debian.sh)
set -uo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
long=0 tarball=''
read_options '--long!=long --system=tarball' "$@"
(( EUID == 0 )) || { echo "test-package: only root can install packages"; exit 77; }
private_cluster package

phase "Packages"
need_binaries
made=$SD_STATE/packages
umask 022
check "they are made" cpack --config "$SD_BIN/../CPackConfig.cmake" -B "$made"
(( failed == 0 )) || { summary; exit 1; }
packages=("$made"/*.deb)
contents() { dpkg-deb -c "$made"/"$1"_*.deb | awk '{ print $6 }'; }
has_files() { local name=$1 file list; shift; list=$(contents "$name"); for file in "$@"; do grep -qxF "./$file" <<<"$list" || { echo "$file is missing"; return 1; }; done; }
check "sheepdog has daemons, units, configuration and manual" has_files sheepdog usr/bin/sheep usr/bin/shepherd usr/lib/systemd/system/sheep.service \
  usr/lib/systemd/system/sheep@.service usr/lib/systemd/system/shepherd.service etc/sheepdog/sheep.conf usr/share/man/man8/sheep.8.gz usr/share/doc/sheepdog/install.md
check "sheepdog-tools has tools, manual and completion" has_files sheepdog-tools usr/bin/dog usr/bin/sheepfs usr/bin/storedump usr/share/man/man1/dog.1.gz \
  usr/share/bash-completion/completions/dog
check "sheepdog-proxmox has the plugin and its manual" has_files sheepdog-proxmox usr/share/perl5/PVE/Storage/Custom/SheepdogPlugin.pm \
  usr/share/doc/sheepdog-proxmox/proxmox.md
check "sheepdog-csi has the driver and its chart" has_files sheepdog-csi usr/bin/sheepdog-csi usr/share/sheepdog-csi/{sheep-pod.sh,chart/Chart.yaml}
check_exit 0 '^all$' "it is for all architectures" dpkg-deb -f "$made"/sheepdog-proxmox_*.deb Architecture
field() { dpkg-deb -f "$made"/sheepdog_*.deb "$1"; }
check_exit 0 'librte-eal' "sheep is built with DPDK" field Depends
check_exit 0 'procps' "ExecReload's /bin/kill is a dependency" field Depends
check "the recommended DPDK plug-ins exist in this release" eval 'field Recommends | grep -o "librte[^,]*" | xargs -n 1 apt-cache show'
check "the changelog is of this version" grep -qF "sheepdog ($(field Version))" "$SD_ROOT/scripts/packaging/changelog"
check "lintian reports no errors" lintian --allow-root --fail-on error "${packages[@]}"

phase "cmake --install"
install_to() { cmake --install "$SD_BIN/.." "$@"; }
only_below() { ! find "$1" ! -type d | grep -v "^$1$2/"; }  # DESTDIR, prefix
check "it works with DESTDIR" eval 'DESTDIR=$work/stage install_to --prefix /opt/sd'
check "the unit names the prefix" grep -qx 'ExecStart=/opt/sd/bin/sheep --config /opt/sd/etc/sheepdog/sheep-%i.conf' "$work/stage/opt/sd/lib/systemd/system/sheep@.service"
if check "nothing is outside the prefix" only_below "$work/stage" /opt/sd; then
  prefix="$work/my 100% prefix"
  mkdir -p "$prefix/etc/sheepdog" && echo '# mine' >"$prefix/etc/sheepdog/sheep.conf"
  check "it works with a space and a percent sign in the prefix" install_to --component node --prefix "$prefix"
  check "systemd finds the program" systemd-analyze verify --man=no "$prefix/lib/systemd/system/sheep.service"
  check "existing configuration is kept" test "$(<"$prefix/etc/sheepdog/sheep.conf")" = '# mine' -a -s "$prefix/etc/sheepdog/shepherd.conf"
fi
rm -rf "${work:?}"/*

phase "Installed"
root=$SD_STATE/root
mkdir -p "$SD_STATE"/{changes,work,root} && chmod 755 "$SD_STATE"
cp "${packages[@]}" "$SD_ROOT/scripts/tools/run-unit.py" "$SD_STATE/changes/"
cp -r "$SD_ROOT/apps/proxmox/test/stand-in" "$SD_STATE/changes/"
# A process that keeps the copy, which nobody else sees; `inside` runs a command there.
unshare -m --propagation private bash -c '
  mount -t overlay overlay -o "lowerdir=/,upperdir=$2/changes,workdir=$2/work" "$1" &&
    mount --rbind /dev "$1/dev" && mount --rbind /proc "$1/proc" && mount --rbind /sys "$1/sys" && mount -t tmpfs tmpfs "$1/run" && mount -t tmpfs -o mode=1777 tmpfs "$1/tmp" &&
    exec chroot "$1" sleep infinity' - "$root" "$SD_STATE" &
holder=$!
inside=(nsenter --target "$holder" --mount --root --wd)
if ! wait_until 10 "a copy of this system" "${inside[@]}" test -e /run-unit.py; then
  echo "the packages were made; no overlay can be mounted here, so they were not installed"
  exit 77
fi
check "dpkg installs them" "${inside[@]}" sh -c 'dpkg -i --path-include="/*" /*.deb'
check "there is a user for the service" "${inside[@]}" id sheepdog
check "the kernel kills guests before their node" "${inside[@]}" grep -qx OOMScoreAdjust=-1000 /lib/systemd/system/sheep.service
check "dog knows its version" "${inside[@]}" dog --version
check "sheepdog-sim has a simulator that runs" "${inside[@]}" sheepsim --seed 1
check "the Proxmox plugin loads" "${inside[@]}" perl -T -I /stand-in -e 'use PVE::Storage::Custom::SheepdogPlugin'
for page in sheep shepherd dog sheepfs storedump sheepsim; do
  check_exit 0 '' "the manual page of $page is well-formed" "${inside[@]}" sh -c "test -z \"\$(MANROFFSEQ= man --warnings -E UTF-8 -l -Tutf8 /usr/share/man/man?/$page.?.gz 2>&1 >/dev/null)\""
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
nbd-socket = "/run/sheepdog/nbd.sock"
END
check_exit 0 'are valid' "sheep --check takes its configuration" "${inside[@]}" sheep --check --config /etc/sheepdog/sheep.conf
check_exit 0 "port = .?$port" "sheep --print-config shows it" "${inside[@]}" sheep --config /etc/sheepdog/sheep.conf --print-config
check_exit 64 'nonsense' "an option that there is not is refused" "${inside[@]}" sh -c 'echo "nonsense = 1" >/tmp/conf; sheep --config /tmp/conf --check /tmp/x'
"${inside[@]}" "$SD_PYTHON" /run-unit.py /lib/systemd/system/sheep.service >"$SD_STATE/unit.log" 2>&1 &
unit=$!
said() { grep -q "$1" "$SD_STATE/unit.log"; }
metrics() { curl -sS --max-time 10 "http://127.0.0.1:$(( port + 20 ))/$1"; }
check "it says that it is up" wait_until 30 "READY=1" said '^READY=1'
check "and that it does not serve yet, and why" wait_until 10 "its status" said '^STATUS=not serving: the cluster is not formatted'
check_exit 0 'not formatted' "/healthz says the same" metrics healthz
check "dog reaches it" "$dog" -p "$port" cluster format -c 1
check "a disk is made" "$dog" -p "$port" vdi create disk 64M
check "it says that it serves" wait_until 10 "its status" said '^STATUS=serving'
check "it stores data under the unit's system call filter" "${inside[@]}" qemu-io -f raw -c 'write -P 7 0 5M' -c flush -c 'read -P 7 0 5M' \
  'nbd+unix:///disk?socket=/run/sheepdog/nbd.sock'
check_exit 0 '^ok$' "/healthz says so too" metrics healthz
check_exit 0 '^sheepdog_disks 1$' "/metrics has the disk" metrics metrics
check "it gives the watchdog signs of life" wait_until 30 "two of them" eval '(( $(grep -c ^WATCHDOG=1 "$SD_STATE/unit.log") > 1 ))'
"${inside[@]}" tee -a /etc/sheepdog/shepherd.conf >/dev/null <<END
seed = ["127.0.0.1:$port"]
port = $(( port + 21 ))
END
"${inside[@]}" "$SD_PYTHON" /run-unit.py /lib/systemd/system/shepherd.service >"$SD_STATE/monitor.log" 2>&1 &
monitor=$!
check "the monitor's service says how the cluster is" wait_until 30 "its status" grep -q '^STATUS=the cluster reports no errors' "$SD_STATE/monitor.log"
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

phase "DPDK"
"${inside[@]}" tee -a /etc/sheepdog/sheep.conf >/dev/null <<END
dpdk = true
dpdk-addr = "10.9.0.1"
dpdk-eal-args = "-l 0 --no-pci --no-huge -m 128 --vdev=net_af_packet0,iface=lo"
END
in_own_network=("${inside[@]}" unshare --net sh -c 'ip link set lo up && exec "$0" /run-unit.py /lib/systemd/system/sheep.service' "$SD_PYTHON")
check_exit 2 'DPDK' "the plain unit may not open a device" timeout 60 "${in_own_network[@]}"
check "the drop-in is shipped" "${inside[@]}" install -D -m 644 -t /etc/systemd/system/sheep.service.d /usr/share/doc/sheepdog/examples/dpdk.conf
check "systemd finds nothing wrong with it" "${inside[@]}" sh -c "! systemd-analyze verify sheep.service 2>&1 | grep sheep"
"${in_own_network[@]}" >"$SD_STATE/dpdk.log" 2>&1 &
unit=$!
check "with it the node serves" wait_until 60 "its status" grep -q '^STATUS=serving' "$SD_STATE/dpdk.log"
kill -TERM $unit
check "it stops cleanly" wait $unit

phase "Removal"
enabled() { "${inside[@]}" find /etc/systemd/system -type l -name 'shep*' -o -type l -name 'sheep*' | wc -l; }
check "three units are enabled" eval '"${inside[@]}" systemctl --root=/ enable sheep sheep@0 shepherd && (( $(enabled) == 3 ))'
check "the packages can be removed" "${inside[@]}" dpkg -r sheepdog sheepdog-tools sheepdog-sim sheepdog-proxmox
check "data and configuration stay" "${inside[@]}" test -e /var/lib/sheepdog/sheep/node -a -e /etc/sheepdog/sheep.conf
check "a purge disables the units" eval '"${inside[@]}" dpkg -P sheepdog && (( $(enabled) == 0 ))'

# ---- the install page ----------------------------------------------------------------------------------------------------------

# Machines 1 to 3 form a cluster, and 0 is alone. They are directories in memory, mounted where nobody else sees them, and share a
# network with the addresses of the page. Machine i has the spare interface eth<i>.
machines=$SD_STATE/machines
start_machines() {
  mkdir "$machines" || return 1
  unshare --mount --net --propagation private bash -ec '
    mount -t tmpfs -o mode=755 tmpfs "$1"; ip link set lo up; ip link add switch up type bridge
    for i in 1 2 3; do
      ip addr add 10.0.0.$i/24 dev lo; ip link add eth$i type veth peer name port$i; ip link set port$i up master switch
    done
    touch "$1/ready"; exec sleep infinity' - "$machines" &
  holder=$!
  wait_until 10 "their namespaces" nsenter --target "$holder" --mount test -e "$machines/ready"
}
outside() { nsenter --target "$holder" --mount "$@"; }
# on MACHINE COMMAND...: there, in their network; online MACHINE COMMAND...: there, but in the network of this system, where apt finds its mirror.
on() { nsenter --target "$holder" --mount --net chroot "$machines/$1" "${clean[@]}" "${@:2}"; }
online() { nsenter --target "$holder" --mount chroot "$machines/$1" "${clean[@]}" "${@:2}"; }
clean=(env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root DEBIAN_FRONTEND=noninteractive)
mount_system() {
  outside sh -ec 'cd "$1"; mount -t proc proc proc; mount --rbind /sys sys; mount --rbind /dev dev; mount -t tmpfs tmpfs run' - "$machines/$1"
}
clone_machine() { outside cp -ax "$machines/0" "$machines/$1" && mount_system "$1"; }

# page HEADING NUMBER: that code block of the section.
page() {
  awk -v heading="## $1" -v wanted="$2" '
    /^```/ { code = !code; blocks += code; next }
    !code && /^## / { here = $0 == heading; blocks = 0 }
    here && code && blocks == wanted { print; found = 1 }
    END { exit !found }' "$SD_ROOT/docs/install.md"
}
services=()
stop_service() { kill -TERM "${services[$1]}" && wait "${services[$1]}" && unset "services[$1]"; }
start_service() {
  [[ -z ${services[$1]-} ]] || stop_service "$1" || return 1
  : >"$SD_STATE/unit$1.log"
  nsenter --target "$holder" --mount --net "$SD_PYTHON" "$SD_ROOT/scripts/tools/run-unit.py" /lib/systemd/system/sheep.service "$machines/$1" >>"$SD_STATE/unit$1.log" 2>&1 &
  services[$1]=$!
  wait_until 60 "READY=1" grep -q '^READY=1' "$SD_STATE/unit$1.log" || { cat "$SD_STATE/unit$1.log"; return 1; }
}
# follow MACHINE HEADING NUMBER [SED-SCRIPT]: runs the block there. No systemd runs, so run-unit.py does what a last line asks of systemctl.
follow() {
  local commands
  commands=$(page "$2" "$3" | sed "${4-}") && on "$1" sh -exc "systemctl() { :; }; $commands" || return 1
  case ${commands##*$'\n'} in
    'systemctl enable --now sheep' | 'systemctl restart sheep') start_service "$1" ;;
  esac
}
install_packages() {
  local commands
  commands=$(page Packages 1) && outside cp "${packages[@]}" "$machines/0" && mount_system 0 && online 0 sh -exc "$commands"
}
sends_datagrams() {
  on 1 qemu-io -f raw -c 'write -P 9 0 8M' -c flush nbd://10.0.0.1/vm1 && on 1 dog --json node info | grep -E '"data_plane_nodes": 2'
}

fresh_systems() {
  phase "docs/install.md on fresh systems"
  local i begin
  check "there is a network for them" start_machines || return
  run_quietly outside "$SD_ROOT/scripts/toolchain/minimal-debian.sh" "$machines/0" "${tarball:+$(realpath "$tarball")}"
  (( code != 77 )) || { warn "$output: nothing was tested on fresh systems"; return; }
  (( code == 0 )) || { fail "a minimal Debian is installed" "$output"; return; }
  begin=$SECONDS
  check "apt installs the packages, and what they need" eval 'install_packages >"$SD_STATE/apt.log" 2>&1 || { tail "$SD_STATE/apt.log"; false; }' || return
  step "that took $(( SECONDS - begin )) s; apt reported: $(grep -E '^(Need to get|After this operation)' "$SD_STATE/apt.log" | xargs)"
  # What the page takes for granted: libvirt's group with a member, and ip.
  check "the machine has a user for QEMU" on 0 adduser --system --group libvirt-qemu
  check "and iproute2" online 0 apt-get install -y --no-install-recommends iproute2
  for i in 1 2 3; do check "machine $i is a copy of it" clone_machine "$i" || return; done

  check "one machine: the service starts" follow 0 'One machine' 1
  check "a VDI is written and read" follow 0 'One machine' 2
  check "a data drive is added" follow 0 'Data drives' 1
  check "the Unix socket is set up" follow 0 'A Unix socket for QEMU' 1
  check "QEMU's user reads through it" on 0 runuser -u libvirt-qemu -- qemu-io -f raw -c 'read -P 7 0 8M' 'nbd+unix:///vm1?socket=/run/sheepdog/nbd.sock'
  check "the service stops cleanly" stop_service 0

  check "three machines: the first starts" follow 1 'Three machines' 1
  for i in 2 3; do check "machine $i joins" follow "$i" 'Three machines' 2 "s/10.0.0.2/10.0.0.$i/"; done
  check "a VDI is written, and read through another node" follow 2 'Three machines' 3
  for i in 1 2 3; do
    check "machine $i restarts with DPDK" follow "$i" DPDK 1 "s/10.9.0.1/10.9.0.$i/; s/eth1/eth$i/"
    check "the cluster is healthy" on "$i" dog cluster wait healthy
  done
  check "data travels by DPDK" wait_until 60 "two peers" sends_datagrams
  check "it arrives" on 3 qemu-io -f raw -c 'read -P 9 0 8M' nbd://10.0.0.3/vm1
  for i in 1 2 3; do check "service $i stops cleanly" stop_service "$i"; done

  check "the packages can be removed" online 1 apt remove -y sheepdog sheepdog-tools
  check "data and configuration stay" on 1 test -e /var/lib/sheepdog/sheep/node -a -e /etc/sheepdog/sheep.conf -a ! -e /usr/bin/sheep
  check "they can be purged" online 1 apt purge -y sheepdog sheepdog-tools
  check "only the data stay" on 1 test -e /var/lib/sheepdog/sheep/node -a ! -e /etc/sheepdog
}
(( ! long )) || fresh_systems
summary
