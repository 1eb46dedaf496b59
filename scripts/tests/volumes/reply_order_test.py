"""An NBD request does not wait for earlier ones on its connection."""
import nbd

from local_cluster import wait_until

BLOCK, OBJECT = 4096, 4 << 20


def test_reads_overtake_a_write_that_waits_for_a_node(cluster):
    node, _, away = cluster.start(3)
    node.dog("vdi", "create", "strict", 2 * OBJECT, "--min-copies", 3)
    client = nbd.NBD()
    client.connect_uri(node.nbd_uri("strict"))
    client.pwrite(b"a" * 2 * OBJECT, 0, nbd.CMD_FLAG_FUA)

    def completed(cookie):
        client.poll(0)
        return client.aio_command_completed(cookie)

    away.kill()
    write = client.aio_pwrite(nbd.Buffer.from_bytearray(bytearray(b"b" * BLOCK)), 0)
    for number in range(20):
        buffer = nbd.Buffer(BLOCK)
        read = client.aio_pread(buffer, OBJECT + number * BLOCK)
        wait_until("a later read", lambda cookie=read: completed(cookie))
        assert buffer.to_bytearray() == b"a" * BLOCK
    assert not completed(write)
    away.start()
    wait_until("the write", lambda: completed(write))
    assert client.pread(BLOCK, 0) == b"b" * BLOCK
