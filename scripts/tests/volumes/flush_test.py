"""The storage nodes lose power between a client's writes and its flush."""
import os
import subprocess
import sys
from contextlib import closing

import nbd
import pytest

import vhost_client as v
from local_cluster import BINARIES, HOST, LIGHT, wait_until

PLACES = range(0, 32 << 20, 4 << 20)
OLD, NEW = b"o" * 4096, b"n" * 4096
# In a process of its own: a child that closes an inherited file would wait for the cluster.
WRITER = """
import errno, os, sys
file = os.open(sys.argv[1], os.O_RDWR)
os.write(file, b"o" * 4096)
input("written\\n")
os.ftruncate(file, 8 << 20)
os.pread(file, 4096, 4 << 20)  # on a new connection
for _ in range(2):
    try:
        os.fsync(file)
    except OSError as error:
        print(errno.errorcode[error.errno])
"""


def connect(node, name):
    client = nbd.NBD()
    client.connect_uri(node.nbd_uri(name))
    return client


def attach(node, name):
    node.dog("vdi", "attach", name, "--holder", "vm", "--socket", name)
    return closing(v.Device(str(node.directory / "vhost" / name)).start())


def lose_gateway_too(rack):
    rack.gateway.kill()
    rack.power_off()
    rack.power_on()


def test_the_gateway_replays_the_writes(rack):
    rack.gateway.dog("vdi", "create", "d", "32M")
    client = connect(rack.gateway, "d")
    for data in (OLD, NEW):
        client.flush()
        for at in PLACES:
            client.pwrite(data, at)
    rack.power_off()
    rack.power_on()
    client.flush()
    lose_gateway_too(rack)
    client = connect(rack.storage[0], "d")
    assert [client.pread(4096, at) for at in PLACES] == [NEW] * len(PLACES)


def test_without_the_gateway_clients_get_errors_or_durable_writes(rack):
    node = rack.gateway
    for name, durable in (("guest", "off"), ("plain", "on"), ("command", "off")):
        node.dog("vdi", "create", name, "32M", "--durable-writes", durable)
    write = [BINARIES / "dog", "-a", HOST, "-p", str(node.port), "vdi", "write", "command"]
    data = os.urandom(8 << 20)
    with attach(node, "guest") as guest, subprocess.Popen(write, stdin=subprocess.PIPE, stderr=subprocess.PIPE) as dog:
        assert guest.run(v.WRITE, 0, OLD).status == guest.run(v.FLUSH).status == v.OK
        dog.stdin.write(data[:6 << 20])
        wait_until("the command to write", lambda: connect(node, "command").pread(4096, 0) == data[:4096])
        connect(node, "plain").pwrite(NEW, 0)
        assert guest.run(v.WRITE, 4096, NEW).status == v.OK
        lose_gateway_too(rack)

        assert b"power failure" in dog.communicate(data[6 << 20:])[1] and dog.returncode == 1
        for _ in range(2):
            guest.socket.close()
            guest.connect()
            assert guest.start().run(v.FLUSH).status == v.IOERR
    assert "Restart the guest" in node.log.read_text()
    with attach(node, "guest") as restarted:
        assert restarted.run(v.READ, 0, length=4096).data == OLD
        assert restarted.run(v.WRITE, 4096, NEW).status == restarted.run(v.FLUSH).status == v.OK
    subprocess.run(write, input=data, check=True)
    assert connect(node, "command").pread(len(data), 0) == data
    assert connect(node, "plain").pread(4096, 0) == NEW


@pytest.mark.skipif(not os.path.exists("/dev/fuse"), reason="needs FUSE")
def test_fsync_fails_in_sheepfs_until_the_file_is_closed(rack):
    node, mount = rack.gateway, rack.cluster.directory / "mount"
    node.dog("vdi", "create", "d", "4M")
    mount.mkdir()
    subprocess.run([BINARIES / "sheepfs", mount, "-a", f"{HOST}:{node.port}", "--nbd", f"{HOST}:{node.nbd_port}"],
                   check=True)
    try:
        with subprocess.Popen([sys.executable, "-c", WRITER, mount / "vdi/d"], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, text=True) as writer:
            writer.stdout.readline()
            lose_gateway_too(rack)
            assert writer.communicate("\n")[0].split() == ["EIO", "EIO"]
        with open(mount / "vdi/d", "r+b", buffering=0) as file:
            file.write(NEW)
            os.fsync(file.fileno())
    finally:
        subprocess.run(["umount", "--lazy", mount], check=True)
    assert connect(node, "d").pread(4096, 0) == NEW


def test_a_vhost_user_request_fails_after_the_operators_limit(cluster):
    node, *others = cluster.start(3, *LIGHT, "--vhost-timeout", "3")
    node.dog("vdi", "create", "d", "4M")
    with attach(node, "d") as guest:
        assert guest.run(v.WRITE, 0, OLD).status == v.OK
        for other in others:
            other.kill()
        assert guest.run(v.FLUSH).status == v.IOERR
        for other in others:
            other.start()
        cluster.wait_healthy()
        assert guest.run(v.READ, 0, length=4096).data == OLD
    assert "--vhost-timeout" in node.log.read_text()
