"""Proxmox saves a guest's RAM without a flush, and QEMU closes its socket right after NBD_CMD_DISC."""
import nbd

from local_cluster import wait_until


def test_a_clean_disconnect_flushes_even_if_the_client_does_not_wait(cluster):
    node = cluster.start(3, "--journal-size", "32", "--poll-us", "0")[1]
    node.dog("vdi", "create", "ram", "8M")
    client = nbd.NBD()
    client.connect_uri(f"nbd+unix:///ram%3Fexclusive=proxmox?socket={node.nbd_socket}")
    client.pwrite(b"r" * (4 << 20), 0)
    assert node.dog("node", "info")["flushes"] == 0
    client.aio_disconnect()
    del client
    wait_until("the lock to be released", lambda: not node.dog("vdi", "lock", "show", "ram")["locked"])
    assert node.dog("node", "info")["flushes"] == 1
