"""Deleting a snapshot of an erasure-coded VDI returns the space of what was overwritten."""
import random

import nbd
import pytest

from local_cluster import wait_until

MB, BLOCK = 1 << 20, 4096
EXTENTS = ("--journal-size", "32", "--poll-us", "0", "--store", "extent")


class Guest:
    def __init__(self, node, vdi, data):
        self.client, self.data, self.random = nbd.NBD(), bytearray(data), random.Random(1)
        self.client.connect_uri(node.nbd_uri(vdi))

    def write(self, offset, length):
        data = self.random.randbytes(length)
        self.client.pwrite(data, offset)
        self.data[offset:offset + length] = data

    def fill(self):
        for offset in range(0, len(self.data), MB):
            self.write(offset, MB)
        self.client.flush()

    def overwrite(self, count):
        for block in self.random.sample(range(len(self.data) // BLOCK), count):
            self.write(block * BLOCK, BLOCK)
        self.client.flush()

    def is_intact(self):
        return all(self.client.pread(MB, at) == self.data[at:at + MB] for at in range(0, len(self.data), MB))


def raw_used(node, vdi):
    return sum(row["used_on_nodes"] for row in node.dog("vdi", "du") if row["name"] == vdi)


def test_a_full_cluster_gets_data_and_parity_back(cluster):
    nodes = cluster.start(3, *EXTENTS, "--store-size", "128M", each=[("-z", zone) for zone in (1, 2, 3)])
    node = nodes[0]
    for name, size in (("disk", "16M"), ("filler", "1G")):
        node.dog("vdi", "create", name, size, "--copy-policy", "2:1")
    guest = Guest(node, "disk", 16 * MB)
    guest.fill()
    node.dog("vdi", "snapshot", "disk", "-s", "old")
    guest.overwrite(300)
    filler = Guest(node, "filler", 0)
    with pytest.raises(nbd.Error, match="ENOSPC"):
        for offset in range(0, 1024 * MB, 4 * MB):
            filler.client.pwrite(b"f" * 4 * MB, offset)

    node.dog("vdi", "delete", "disk@old")
    wait_until("the space returns", lambda: raw_used(node, "disk") == 24 * MB)
    nodes[2].kill()
    assert guest.is_intact()


@pytest.mark.parametrize("redundancy, extra_blocks", [(("--copy-policy", "2:1"), 0), (("--copies", 2), 1)])
def test_a_clone_in_another_pool_frees_what_it_has_overwritten(cluster, redundancy, extra_blocks):
    node = cluster.start(3, *EXTENTS, "--store-size", "256M", each=[("-z", zone) for zone in (1, 2, 3)])[0]
    node.dog("pool", "create", "other", *redundancy)
    node.dog("vdi", "create", "disk", "8M", "--copy-policy", "2:1")
    template = Guest(node, "disk", 8 * MB)
    template.fill()
    template.client.shutdown()
    node.dog("vdi", "snapshot", "disk", "-s", "old")
    node.dog("vdi", "clone", "disk@old", "clone", "--pool", "other")
    guest = Guest(node, "clone", template.data)
    stripes = range(0, 8 * MB, 16 * BLOCK)
    for offset in stripes:
        guest.write(offset, BLOCK)

    node.dog("vdi", "delete", "disk")
    node.dog("vdi", "delete", "disk@old")
    wait_until("the space returns", lambda: raw_used(node, "clone") == 12 * MB + len(stripes) * extra_blocks * BLOCK)
    assert guest.is_intact()
