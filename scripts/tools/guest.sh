# A virtual machine for tests: Debian's kernel and busybox, under QEMU, which emulates the processor. To be sourced after lib.sh.
# SD_GUEST_LINUX chooses the kernel: 6.1, the default, or 6.12. SD_GUEST_QEMU chooses 7.2 or 10 instead of the host's QEMU.
# shellcheck shell=bash
kept=$SD_ROOT/build/vm/linux-${SD_GUEST_LINUX:=6.1}
mkdir -p "$kept"

# unpack_guest_part DIRECTORY VERSION PACKAGE...: from the Debian release that has this version of Linux or QEMU.
unpack_guest_part() {
  local -A debian=([6.1]=12 [7.2]=12 [6.12]=13 [10]=13)
  "$SD_ROOT/scripts/toolchain/unpack-debs.sh" "$1" "${debian[$2]:?no Debian release has this version}" amd64 "${@:3}"
}

# Debian's kernel for virtual machines, kept in build/vm. ext4 is part of it; most other drivers are modules.
fetch_kernel() {
  unpack_guest_part "$kept/unpacked" "$SD_GUEST_LINUX" linux-image-cloud-amd64 tiny-initramfs &&
    ln -sfr "$kept"/unpacked/boot/vmlinuz-* "$kept/vmlinuz"
}

# Puts the chosen QEMU first in PATH. It runs with the libraries of its own release.
fetch_qemu() {
  [[ -n ${SD_GUEST_QEMU-} && $(qemu-system-x86_64 --version) != *" version $SD_GUEST_QEMU."* ]] || return 0
  local root=$SD_ROOT/build/vm/qemu-$SD_GUEST_QEMU
  unpack_guest_part "$root" "$SD_GUEST_QEMU" qemu-system-x86 || return 1
  mkdir -p "$root/wrapper" && ln -sfr "$SD_ROOT/scripts/tools/unpacked-qemu.sh" "$root/wrapper/qemu-system-x86_64" &&
    PATH=$root/wrapper:$PATH
}

# Whether a machine can run here (scripts/setup.sh --vm installs what that needs).
can_boot() {
  local program
  for program in qemu-system-x86_64 busybox cpio; do command -v $program >/dev/null || return 1; done
  fetch_kernel && fetch_qemu
}

# add_programs PATH...: to /opt of the next initrd, with their libraries.
add_programs() {
  local program
  mkdir -p "$work"/initrd/{opt,lib,sys,run,etc} || return 1
  for program; do
    strip -o "$work/initrd/opt/${program##*/}" "$program" || return 1
    # All go to /lib, because the guest has no ld.so.conf.
    ldd "$program" | awk '$3 ~ /^\// { print $3 }' | xargs -r cp -L -t "$work/initrd/lib" || return 1
    ldd "$program" | awk '$1 ~ /^\// { print $1 }' | xargs -r cp -L --parents -t "$work/initrd" || return 1
  done
}

# add_drivers NAME...: to /lib of the next initrd, unless they are built in.
add_drivers() {
  local driver
  mkdir -p "$work/initrd/lib" || return 1
  for driver; do
    grep -q "/$driver.ko" "$kept"/unpacked/lib/modules/*/modules.builtin ||
      xz -dcf "$(find "$kept/unpacked/lib/modules" -name "$driver.ko*")" >"$work/initrd/lib/$driver.ko" || return 1
  done
}

# make_initrd "DRIVERS" <INIT: the files that the machine starts with, in $work/initrd.gz. Others may be put into $work/initrd before. The
# script INIT runs with busybox in /bin and devices in /dev, after the drivers were loaded in their order.
virtio_drivers="virtio_ring virtio virtio_pci_modern_dev virtio_pci_legacy_dev virtio_pci"
nfs_drivers="failover net_failover virtio_net sunrpc grace lockd netfs fscache nfs_acl nfs nfsv3"
[[ $SD_GUEST_LINUX == 6.1 ]] || nfs_drivers=${nfs_drivers/ fscache}  # now a part of netfs
make_initrd() {
  local root=$work/initrd drivers="$virtio_drivers $1"
  mkdir -p "$root"/{bin,dev,proc,lib,tmp,disk} || return 1
  cp /bin/busybox "$root/bin/" || return 1
  add_drivers $drivers || return 1
  {
    echo "#!/bin/busybox sh"
    echo "/bin/busybox --install -s /bin"
    echo "export PATH=/bin"
    echo "mount -t devtmpfs dev /dev; mount -t proc proc /proc"
    echo "for driver in $drivers; do [ ! -e /lib/\$driver.ko ] || insmod /lib/\$driver.ko; done"
    cat
  } >"$root/init"
  chmod +x "$root/init"
  (cd "$root" && find . | cpio -o -H newc --quiet | gzip -1) >"$work/initrd.gz"
}

# exec_guest OPTIONS...: replaces this shell with a machine whose console is standard input and output. On a busy machine the emulated timer
# is too late for the kernel's check of it, which would end in a panic.
exec_guest() {
  exec qemu-system-x86_64 -accel tcg -M q35 -m 256 -nodefaults -no-reboot -display none -serial stdio -kernel "$kept/vmlinuz" \
    -initrd "$work/initrd.gz" -append "console=ttyS0 quiet panic=-1 no_timer_check mitigations=off" "$@"
}

# boot_guest SAYS OPTIONS...: a machine whose console is the file $work/console; returns when it said that. `vm` is its process.
boot_guest() {
  local says=$1; shift
  rm -f "$work/keys"; mkfifo "$work/keys"
  : >"$work/console"
  exec_guest "$@" <>"$work/keys" >>"$work/console" 2>&1 &
  vm=$!
  saw "$says" 300
}
type_line() { echo "$1" >"$work/keys"; }
saw() { wait_until "${2:-60}" "the guest to say '$1'" grep -q -- "$1" "$work/console"; }

# guest_disk NODE DISK [HOLDER]: `options` of a machine that has this disk, served by that node. QEMU connects again when the node comes back.
guest_disk() {
  options+=(-device "virtio-blk-pci,drive=$2" -blockdev "driver=nbd,node-name=$2,server.type=inet,server.host=$SD_BIND,\
server.port=$(node_nbd_port "$1"),export=$2${3:+?exclusive=$3},reconnect-delay=120")
}

# For the script in the guest. begin DIRECTORY...: from then on files are written to each, until end, and each is read back from the disk and
# compared with what was sent there. verify DIRECTORY...: the same of all files that were ever written, and what the kernel complains of.
# A file has a sum as long as it is on the disk, so what has one must be right after a loss of power too.
guest_functions='
work() {
  local i=0 f sum
  mkdir -p $1/data $1/sums
  while [ ! -e /tmp/end ]; do
    i=$((i + 1)); f=$((i % 48))
    rm -f $1/sums/$f && sum=$(dd if=/dev/urandom bs=32k count=$((i % 7 + 1)) 2>/dev/null | tee $1/data/$f | md5sum) && sync $1/data/$f &&
      echo 1 >/proc/sys/vm/drop_caches && [ "$(md5sum <$1/data/$f)" = "$sum" ] && echo "${sum%-}$1/data/$f" >$1/sums/$f && sync $1/sums/$f ||
      echo "guest: write $i to $1 FAILED"
    echo "guest: wrote $i to $1"
  done
}
begin() { rm -f /tmp/end; for directory; do work $directory & done; }
end() { touch /tmp/end; wait; echo "guest: ended"; }
verify() {
  for directory; do cat $directory/sums/*; done >/tmp/all
  sync; echo 3 >/proc/sys/vm/drop_caches
  dmesg | grep -Ei "i/o error|ext4-fs (error|warning)|remount" && echo "guest: the kernel FAILED"
  if md5sum -c /tmp/all >/tmp/result 2>&1; then echo "guest: all $(grep -c OK /tmp/result) files are right"; else grep -v OK /tmp/result; echo "guest: files are WRONG"; fi
}
'
written() { grep -c "guest: wrote [0-9]* to $1" "$work/console"; }  # directory
written_more_than() { (( $(written "$1") > $2 )); }
# goes_on DIRECTORY N: N more files are written.
goes_on() { wait_until 120 "the guest to write $2 more files to $1" written_more_than "$1" $(( $(written "$1") + $2 )); }
all_right() {  # directories
  type_line "verify $*"
  wait_until 120 "the guest to verify" grep -Eq 'guest: (all|files)' "$work/console" && grep 'guest: all' "$work/console" && ! grep FAILED "$work/console"
}
off() { type_line poweroff; saw "guest: off" && wait "$vm"; }
# disk_is_clean NODE DISK: of a machine that is off, the disk's file system, read through that node.
disk_is_clean() { qemu-img convert -f raw -O raw "$(nbd_uri "$1" "$2")" "$work/copy.raw" && e2fsck -fn "$work/copy.raw"; }
