"""Mapped devices on each tested kernel. The guest runs its own node."""
from contextlib import closing
from pathlib import Path

import pytest

from linux_guest import VERSIONS, Guest
from local_cluster import BINARIES

pytestmark = pytest.mark.long
WRITES_WAIT = "eventually grep 'writes of a mapped device wait' /run/1.log"


@pytest.fixture(params=VERSIONS, ids=lambda versions: f"linux-{versions[1]}")
def guest(request, tmp_path):
    programs = [BINARIES / "sheep", BINARIES / "dog", Path("/sbin/mkfs.ext4")]
    with closing(Guest(tmp_path, request.param, programs, ["-m", "1500"])) as guest:
        assert guest.run("uname -r").startswith(request.param[1] + ".")
        guest.run("mkdir /run/1 && mount -t tmpfs -o size=150m data /run/1 && start 1")
        guest.run("eventually dog cluster format -c 1 && healthy && dog vdi create d 256M")
        yield guest
        print(guest.run("dmesg | grep -v 'stuck request' | tail -n 40; tail /run/1.log"))  # shown after a failure


def test_a_forced_unmap_ends_requests_that_wait_for_a_node(guest):
    guest.run("dog vdi map d && eventually grep -x 5000 /sys/block/nbd0/queue/io_timeout && stop KILL 1")
    guest.run("(reads d || touch /tmp/failed) &")
    guest.run("eventually is_blocked dd")
    guest.run("dog -t 2 vdi unmap d --force; eventually test -e /tmp/failed && eventually nothing_left")
    assert guest.run("cat /sys/block/nbd0/queue/io_timeout") == "30000"


def test_writes_wait_on_a_full_cluster_through_a_restart_and_a_resize(guest):
    guest.run("dog vdi map d && mkfs.ext4 -q /dev/nbd0 && mount /dev/nbd0 /disk")
    guest.run("for i in 1 2 3 4 5 6 7 8; do cat /opt/dog /opt/sheep; done | head -c 125000000 >/tmp/data")
    guest.run("(dd if=/tmp/data of=/disk/file bs=1M conv=fsync; echo $? >/tmp/code) &")
    guest.run(WRITES_WAIT)
    guest.run(f"dog vdi resize d 320M && stop TERM 1 && rm /run/1.log && start 1 && {WRITES_WAIT}")
    guest.run("test ! -e /tmp/code && mount -o remount,size=500m /run/1 && eventually test -s /tmp/code")
    assert guest.run("cat /tmp/code") == "0"
    guest.run("eventually has_size d 320 && umount /disk && mount /dev/nbd0 /disk")
    guest.run('[ "$(md5sum </tmp/data)" = "$(md5sum </disk/file)" ]')
    assert "I/O error" not in guest.run("dmesg | tail -n 300")


def test_a_resize_and_a_crash_fail_no_request_that_waits_for_another_reason(guest):
    guest.run("dog vdi map d && eventually grep -x 5000 /sys/block/nbd0/queue/io_timeout")
    guest.run("dog vdi limit d --bandwidth 4K")
    guest.run("(dd if=/opt/dog of=/dev/nbd0 bs=2M count=1 oflag=direct; echo $? >/tmp/code) &")
    guest.run("eventually is_blocked dd && dog vdi resize d 320M")
    # Not has_size: opening a resized device reads its partition table, which would wait too.
    guest.run(f"eventually eval 'grep -x {320 << 11} /sys/block/nbd0/size || is_blocked sheepdog-map'")
    guest.run("restart KILL 1")
    guest.run("test ! -e /tmp/code && dog vdi limit d --clear && eventually test -s /tmp/code")
    assert guest.run("cat /tmp/code") == "0"
    guest.run("eventually has_size d 320 && eventually grep -x 5000 /sys/block/nbd0/queue/io_timeout")
    assert guest.run("head -c 2097152 /dev/nbd0 | md5sum") == guest.run("head -c 2097152 /opt/dog | md5sum")


def test_a_forced_unmap_ends_writes_that_wait_for_space(guest):
    guest.run("dog vdi map d")
    guest.run("(while cat /opt/dog; do :; done | dd of=/dev/nbd0 bs=1M iflag=fullblock oflag=direct; touch /tmp/end) &")
    guest.run(WRITES_WAIT)
    guest.run("dog vdi unmap d --force && unlocked d && eventually test -e /tmp/end && eventually nothing_left")


def test_the_supervisor_leaves_a_private_mount_namespace_unless_it_needs_it(guest):
    guest.run("unshare -m sh -c 'dog vdi map d && mkfs.ext4 -q /dev/nbd0 && mount /dev/nbd0 /disk'")
    guest.run("dog vdi unmap d && eventually nothing_left")
    guest.run("unshare -m sh -c 'mount -t tmpfs private /run && dog vdi map d && dog vdi mapped | grep connected'")
    guest.run("restart KILL 1 && writes d")
