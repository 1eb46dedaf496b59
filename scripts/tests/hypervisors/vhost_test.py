"""vhost-user with the habits of particular front ends."""
import os
import shlex
import struct
from contextlib import closing

import pytest

import vhost_client as v
from linux_guest import VERSIONS, Guest
from local_cluster import LIGHT

SIZE = 16 * v.MB
ATTACH = ("vdi", "attach", "d", "--holder", "vm", "--socket", "s")


def with_attached_vdi(node):
    node.dog("vdi", "create", "d", SIZE)
    node.dog(*ATTACH)
    return node


@pytest.fixture
def device(shared_node):
    with closing(v.Device(str(with_attached_vdi(shared_node).directory / "vhost/s"), queues=2)) as device:
        yield device
    shared_node.dog("vdi", "detach", "d", "--force")


def write_and_read(device):
    for number, queue in enumerate(device.queues):
        data = bytes([number + 1]) * v.PAGE
        assert queue.wait(queue.submit(v.WRITE, 0, data)).status == v.OK
        assert queue.wait(queue.submit(v.READ, 0, length=v.PAGE)).data == data


def test_qemu_10_starts_larger_rings_than_it_announces(device):
    shape = struct.pack("HH4x", 2, v.QUEUE_SIZE // 8)
    reply, files = device.exchange(v.GET_INFLIGHT_FD, bytes(16) + shape, [], v.VERSION)
    device.inflight = reply[:16] + shape, files  # QEMU takes only the size and the offset from the reply
    write_and_read(device.start())


def test_a_guest_keeps_the_record_that_release_0_2_0_made(device):
    size = 4232
    device.inflight = struct.pack("QQHH4x", size, 0, 2, v.QUEUE_SIZE), [device.new_file(size)]
    write_and_read(device.start())
    assert os.pread(device.inflight[1][0], 8, size - 8) != bytes(8), "the VDI's identity is at the end"


def test_cloud_hypervisor_reads_the_configuration_at_its_mmio_offset(device):
    assert device.config(0x100, 8) * 512 == SIZE


def test_cloud_hypervisor_expects_the_range_of_the_dirty_log_back(device):
    log = struct.pack("QQ", v.MB, 0)
    assert device.start().get(v.SET_LOG_BASE, log, [device.new_file(v.MB)]) == log


@pytest.mark.long
@pytest.mark.parametrize("versions", VERSIONS, ids=lambda versions: f"qemu-{versions[0]}")
def test_a_guest_boots_with_the_printed_arguments_and_survives_a_restart(cluster, versions, tmp_path):
    node = with_attached_vdi(cluster.start(1, *LIGHT)[0])
    printed = node.run_dog(*ATTACH, "--format", "qemu10" if versions[0] == "10" else "qemu").stdout
    memory = "-object memory-backend-memfd,id=ram,size=256M,share=on -machine memory-backend=ram"
    with closing(Guest(tmp_path, versions, [], shlex.split(f"{memory} {printed}"))) as guest:
        guest.run("seq 300000 | head -c 1048576 >/tmp/data")
        node.dog("vdi", "limit", "d", "--iops", 20)
        guest.run("for i in $(seq 0 255); do "
                  "dd if=/tmp/data of=/dev/vda bs=4k count=1 skip=$i seek=$i oflag=direct conv=fsync & done")
        node.kill()
        node.start()
        guest.run("wait; head -c 1048576 /dev/vda | cmp - /tmp/data")
        assert "I/O error" not in guest.run("dmesg | tail -n 50")
