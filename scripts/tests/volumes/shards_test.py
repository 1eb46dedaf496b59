"""Connections move to the shard of their VDI, and the node still answers for all of them."""
import socket
import struct

import nbd
import pytest

from local_cluster import wait_until
from ports import HOST

BLOCK, NAMES = 4096, "abcd"


def start(cluster, *options):
    nodes = cluster.start(3, "--loops", "4", "--memory", "512", *options)
    for name in NAMES:
        nodes[0].dog("vdi", "create", name, "8M")
    return nodes


def attach(node, export):
    client = nbd.NBD()
    client.connect_uri(node.nbd_uri(export))
    return client


@pytest.mark.parametrize("options", [(), ("--io-engine", "threads")])
def test_locked_vdis_of_all_shards_survive_a_stop(cluster, options):
    node, other, _ = start(cluster, *options)
    clients = {name: attach(node, f"{name}?exclusive=vm") for name in NAMES}
    for number in range(50):
        for name, client in clients.items():
            client.pwrite(name.encode() * BLOCK, number * BLOCK)
    wait_until("the clients to be listed", lambda: len(node.dog("vdi", "clients")) == len(NAMES))
    assert "shards that serve VDIs: 4" in node.log.read_text()
    for name in NAMES:
        assert node.run_dog("vdi", "read", name, 0, BLOCK).stdout == name * BLOCK
        assert node.run_dog("vdi", "delete", name).returncode != 0
    node.process.terminate()
    assert node.process.wait() == 0
    node.process = None
    for name in NAMES:
        assert attach(other, f"{name}?exclusive=vm").pread(50 * BLOCK, 0) == name.encode() * 50 * BLOCK


def test_requests_sent_together_with_the_handshake_move_too(cluster):
    node = start(cluster)[0]
    for name in NAMES:
        with socket.create_connection((HOST, node.nbd_port), timeout=60) as connection:
            export_name = struct.pack(">I8sII", 3, b"IHAVEOPT", 1, 1) + name.encode()
            write = struct.pack(">IHHQQI", 0x25609513, 0, 1, 1, 0, BLOCK) + name.encode() * BLOCK
            connection.sendall(export_name + write)
            greeting, export, reply = 18, 10, 16
            received = connection.makefile("rb").read(greeting + export + reply)
            assert struct.unpack(">IIQ", received[-reply:]) == (0x67446698, 0, 1)
        assert attach(node, name).pread(BLOCK, 0) == name.encode() * BLOCK


def test_a_refused_client_that_stays_silent_is_closed(cluster):
    node = start(cluster)[0]
    node.dog("vdi", "lock", "transfer", "a", "new", "--from", "old")
    export = b"a?exclusive=old"
    with socket.create_connection((HOST, node.nbd_port), timeout=60) as connection:
        connection.sendall(struct.pack(">I8sIII", 3, b"IHAVEOPT", 7, len(export) + 6, len(export)) + export + bytes(2))
        assert b"is fenced" in connection.makefile("rb").read()
