"""An NBD request does not wait for earlier ones on its connection."""
import nbd

from local_cluster import wait_until

SIZE = 8 << 20


def test_later_requests_overtake_a_read(cluster):
    node, = cluster.start(1)
    node.dog("vdi", "create", "slow", SIZE)
    client = nbd.NBD()
    client.add_meta_context(nbd.CONTEXT_BASE_ALLOCATION)
    client.connect_uri(node.nbd_uri("slow"))
    client.pwrite(b"d" * SIZE, 0)

    def completed(cookie):
        client.poll(0)
        return client.aio_command_completed(cookie)

    # The limit lets one request pass, and then holds the large read for half an hour. It exempts block status.
    node.dog("vdi", "limit", "slow", "--bandwidth", "4K")
    client.pread(4096, 0)
    buffer = nbd.Buffer(SIZE)
    read = client.aio_pread(buffer, 0)
    for _ in range(20):
        status = client.aio_block_status(SIZE, 0, lambda *_: 0)
        wait_until("a later request", lambda cookie=status: completed(cookie))
    assert not completed(read)
    node.dog("vdi", "limit", "slow", "--clear")
    wait_until("the read", lambda: completed(read))
    assert buffer.to_bytearray() == b"d" * SIZE
