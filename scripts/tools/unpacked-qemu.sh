#!/usr/bin/env bash
# Runs a QEMU that guest.sh has unpacked. It is called through the link ROOT/wrapper/qemu-system-x86_64.
usr=${0%/wrapper/*}/usr
libraries=$usr/lib/x86_64-linux-gnu
QEMU_MODULE_DIR=$libraries/qemu exec "$libraries/ld-linux-x86-64.so.2" --library-path "$libraries" \
  "$usr/bin/qemu-system-x86_64" -L "$usr/share/qemu" -L "$usr/share/seabios" -L "$usr/lib/ipxe/qemu" "$@"
