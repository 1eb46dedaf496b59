"""A Linux guest outlives power failures of all storage nodes."""
import shlex
import subprocess
from contextlib import closing
from pathlib import Path

import pytest

from linux_guest import VERSIONS, Guest
from local_cluster import HOST

pytestmark = pytest.mark.long
LOSSES, FILES = 10, 4
# The sums stay in the guest's memory. Direct writes are acknowledged, and not flushed until the next sync.
PRELUDE = """
put() {
  head -c $((4096 * (RANDOM % 32 + 1))) /dev/urandom >/tmp/$1 && dd if=/tmp/$1 of=/disk/$1 bs=128k oflag=direct &&
    (cd /tmp && md5sum $1 >>sums && rm $1)
}
churn() { i=0; while [ ! -e /tmp/end ]; do i=$((i + 1)); put $1-$i && sync /disk/$1-$i || touch /tmp/failed; done; }
"""
SHARED_MEMORY = "-object memory-backend-memfd,id=ram,size=256M,share=on -machine memory-backend=ram"


def drive_options(node, front):
    if front == "vhost-user":
        return SHARED_MEMORY + " " + node.run_dog("vdi", "attach", "d", "--holder", "vm", "--format", "qemu").stdout
    return f"-drive driver=raw,if=virtio,file.driver=nbd,file.host={HOST},file.port={node.nbd_port},file.export=d"


@pytest.mark.parametrize("front", ["nbd", "vhost-user"])
def test_every_synced_file_is_right_and_the_file_system_clean(rack, front, tmp_path):
    node = rack.gateway
    node.dog("vdi", "create", "d", "256M")
    options = shlex.split(drive_options(node, front))
    with closing(Guest(tmp_path, VERSIONS[0], [Path("/sbin/mkfs.ext4")], options, prelude=PRELUDE)) as guest:
        guest.run("mkfs.ext4 -q -b 4096 /dev/vda && mount -o commit=600 /dev/vda /disk")
        for loss in range(LOSSES):
            guest.run(f"rm -f /tmp/end; for i in $(seq {FILES}); do put {loss}-$i || touch /tmp/failed; done")
            if loss % 3 == 2:  # with writes and flushes in flight
                guest.run(f"churn {loss}-busy >/dev/null 2>&1 &")
            rack.power_off()
            rack.power_on()
            guest.run("touch /tmp/end; wait; sync && test ! -e /tmp/failed")
        guest.run("umount /disk && mount /dev/vda /disk")
        assert int(guest.run("cd /disk && md5sum -c -s /tmp/sums && wc -l </tmp/sums")) >= LOSSES * FILES
        # grep exits with 1 when it counts 0. A failed umount prints no count, so it still fails the comparison.
        assert guest.run("cd / && umount /disk && dmesg | grep -Eic 'i/o error|ext4-fs (error|warning)' || true") == "0"
    assert rack.replays() > 0
    subprocess.run(["qemu-img", "convert", "-f", "raw", "-O", "raw", exported(node), tmp_path / "copy"], check=True)
    subprocess.run(["e2fsck", "-fn", tmp_path / "copy"], check=True)


def exported(node):
    node.dog("vdi", "snapshot", "-s", "end", "d")
    return node.nbd_uri("d@end")
