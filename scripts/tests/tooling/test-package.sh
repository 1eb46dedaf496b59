#!/usr/bin/env bash
# Makes Debian packages of the build and installs them into a copy of this system that lasts as long as the test (an overlay, so
# nothing is installed here). There the service runs as systemd would start it: the unit's command, its user, its socket for
# notifications.
#
#   scripts/tests/tooling/test-package.sh [--long] [--system TARBALL] [--keep]
#     --long             also follows docs/tutorial.md on fresh systems of this Debian release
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

if (( long )); then
  phase "The tutorial"
  # shellcheck source=scripts/toolchain/mirror.sh
  source "$SD_ROOT/scripts/toolchain/mirror.sh"
  check "it works on fresh systems under systemd" "$SD_ROOT/scripts/tests/tooling/test-tutorial.py" --packages "$made" \
    --debian "$(own_debian)" ${tarball:+--system "$tarball"}
fi
summary
