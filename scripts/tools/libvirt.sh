# Unprivileged libvirt daemons for tests, one per node, and the domain web1 of docs/libvirt.md. Source it after
# guest.sh, whose functions talk to the guest's console.
# shellcheck shell=bash
# shellcheck disable=SC2154  # work and kept come from lib.sh and guest.sh

# As root, libvirtd would be the system's daemon.
as_qemu=()
(( EUID != 0 )) || as_qemu=(setpriv --reuid=65534 --regid=65534 --clear-groups)
give_to_qemu() { (( EUID != 0 )) || chown -hR 65534:65534 "$@"; }

host_dir() { echo "$SD_STATE/h$1"; }  # short, because libvirt's sockets are deep inside
host_uri() { echo "qemu+unix:///session?socket=$(host_dir "$1")/libvirt/libvirt-sock"; }
enter_host() {
  local home
  home=$(host_dir "$1")
  in_host=("${as_qemu[@]}" env -i -C "$home" PATH="$PATH" LIBVIRT_AUTOSTART=0 HOME="$home" XDG_RUNTIME_DIR="$home"
    XDG_CONFIG_HOME="$home/c" XDG_CACHE_HOME="$home/cache" DBUS_{SESSION,SYSTEM}_BUS_ADDRESS="unix:path=$home/no-bus")
}
virsh_on() { enter_host "$1"; "${in_host[@]}" timeout 300 virsh -q -c "$(host_uri "$1")" "${@:2}"; }

# start_host HOST CERTIFICATE_DIR
start_host() {
  local home
  home=$(host_dir "$1")
  mkdir -p "$home/c/libvirt"
  echo "host_uuid = \"$(</proc/sys/kernel/random/uuid)\"" >"$home/c/libvirt/libvirtd.conf"
  printf '%s\n' 'stdio_handler = "file"' 'security_driver = "none"' 'max_core = 0' "nbd_tls_x509_cert_dir = \"$2\"" \
    >"$home/c/libvirt/qemu.conf"
  give_to_qemu "$home" "$2"
  enter_host "$1"
  "${in_host[@]}" libvirtd >"$home.log" 2>&1 &
  wait_until 60 "libvirtd's socket" test -S "$home/libvirt/libvirt-sock" && virsh_on "$1" version
}

# QEMU outlives its libvirtd.
kill_domains() {
  local file
  for file in "$SD_STATE"/h*/libvirt/qemu/run/web1.pid; do [[ ! -e $file ]] || kill -KILL "$(<"$file")"; done
}

# page_xml N: the Nth XML block of the page.
page_xml() {
  awk -v wanted="$1" '/^```/ { inside = /xml/ && ++block == wanted; next } inside' "$SD_ROOT/docs/libvirt.md"
}

# domain_xml DISKS [AFTER_DEVICES]: the page's domain with these disks, an emulated CPU, and the test's kernel.
domain_xml() {
  local xml
  xml=$(page_xml 1 | sed "s/'kvm'/'qemu'/; s/>2048</>256</; /<disk /,/<\/disk>/d")
  xml=${xml/'</os>'/"<kernel>$work/vmlinuz</kernel><initrd>$work/initrd.gz</initrd>
    <cmdline>console=ttyS0 quiet no_timer_check</cmdline></os>"}
  xml=${xml/"<serial type='pty'/>"/"<serial type='pipe'><source path='$work/keys'/>
    <log file='$work/console' append='on'/></serial>"}
  echo "${xml/'</devices>'/"$1</devices>${2-}"}"
}

# start_domain HOST FILE: boots it with a new console. A guest that still runs keeps its old one.
start_domain() {
  rm -f "$work"/{console,keys,keys.in,keys.out}
  cp "$kept/vmlinuz" "$work/" && touch "$work/console" && mkfifo "$work/keys.in" || return 1
  ln -s keys.in "$work/keys" && ln -s /dev/null "$work/keys.out" && give_to_qemu "$work" || return 1
  virsh_on "$1" define "$2" && virsh_on "$1" start web1 || return 1
  saw "guest: up" 300 || { tail "$work/console" "$(host_dir "$1")/cache/libvirt/qemu/log/web1.log"; return 1; }
}
domain_is() { [[ $(virsh_on "$1" domstate web1) == "$2" ]]; }

# migrate_domain FROM TO [OPTIONS...]
migrate_domain() {
  virsh_on "$1" migrate --live --persistent --undefinesource web1 "$(host_uri "$2")" \
    --migrateuri "unix://$(host_dir "$2")/migration" "${@:3}" && domain_is "$2" running
}
