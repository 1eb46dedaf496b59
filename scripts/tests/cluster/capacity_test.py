"""Placement and WRITABLE follow the real capacity of the nodes, and moves leave space to the guests."""
import nbd
import pytest

from local_cluster import wait_until

MB = 1 << 20
LIGHT = ("--journal-size", "32", "--poll-us", "0", "--store", "extent")


def sized(*megabytes):
    return [("--store-size", f"{size}M", "-z", zone) for zone, size in enumerate(megabytes, 1)]


def connect(node, vdi):
    client = nbd.NBD()
    client.connect_uri(node.nbd_uri(vdi))
    return client


def advice(node):
    return [finding["text"] for finding in node.dog("cluster", "check")["findings"] if finding["code"] == "UNBALANCED"]


def test_the_check_names_reweight_and_one_run_fills_unequal_nodes_evenly(cluster):
    shares = (1, 1, 1, 3, 3)
    nodes = cluster.start(5, *LIGHT, each=sized(*(104 + 200 * share for share in shares)))
    assert "`dog cluster reweight`" in advice(nodes[0])[0]
    nodes[0].dog("cluster", "reweight")
    cluster.wait_healthy()
    assert advice(nodes[0]) == []
    assert all(row["vnodes"] == row["vnodes_before"] for row in nodes[0].dog("cluster", "reweight"))

    nodes[0].dog("vdi", "create", "disk", "16000M")
    client = connect(nodes[0], "disk")
    for index in range(4000):
        client.pwrite(b"d" * 4096, index * 4 * MB)
    counts = [node.dog("node", "info")["objects"] for node in nodes]
    assert max(count / share for count, share in zip(counts, shares)) <= 1.15 * sum(counts) / sum(shares)


def test_writable_is_what_fits_beside_a_drained_drive(cluster):
    (node,) = cluster.start(1, *LIGHT, "--store-size", "1000M")
    drive = cluster.directory / "drive"
    drive.mkdir()
    assert node.run_dog("node", "md", "plug", drive, "--store", "extent", "--store-size", "300M").returncode == 0
    assert node.run_dog("node", "md", "drain", node.directory, "--wait").returncode == 0
    node.dog("vdi", "create", "disk", "2G")
    writable = node.dog("pool", "info", "default")["writable"]

    client, written = connect(node, "disk"), 0
    with pytest.raises(nbd.Error, match="ENOSPC"):
        while True:
            client.pwrite(b"d" * MB, written)
            written += MB
    assert written == pytest.approx(writable, rel=0.1)


def test_a_move_counts_running_ones_spares_the_reserve_and_can_be_cancelled(cluster):
    node, _ = cluster.start(2, *LIGHT, each=[(*size, "--class", kind)
                                             for size, kind in zip(sized(600, 250), ("hdd", "ssd"))])
    node.dog("cluster", "alter-copy", "-c", 1)
    node.dog("pool", "set", "default", "--class", "hdd", "--yes")
    node.dog("pool", "create", "fast", "--class", "ssd", "--copies", 1)
    node.dog("vdi", "create", "guest", "8M", "--pool", "fast")
    for name, size in (("small", 48), ("other", 48), ("large", 160)):
        node.dog("vdi", "create", name, f"{size}M")
        client = connect(node, name)
        for index in range(size):
            client.pwrite(bytes([index + 1]) * MB, index * MB)
        client.shutdown()
    cluster.wait_healthy()

    node.dog("node", "recovery", "set-throttle", "--busy", "1M", "--idle", "1M")
    node.dog("vdi", "move", "small", "--pool", "fast", "--no-wait")
    refused = node.run_dog("vdi", "move", "other", "--pool", "fast", "--no-wait")
    assert refused.returncode == 4 and "1 running conversion" in refused.stderr
    node.dog("node", "recovery", "set-throttle", "--busy", "none", "--idle", "none")

    node.dog("vdi", "move", "large", "--pool", "fast", "--no-wait", "--force")
    wait_until("the move to pause", lambda: "beyond the reserve" in node.log.read_text())
    connect(node, "guest").pwrite(b"g" * 8 * MB, 0)
    client = connect(node, "large")
    client.pwrite(b"n" * 4096, 0)
    assert node.dog("vdi", "move", "large", "--cancel")["pool"] == "default"
    assert client.pread(MB, 0) == b"n" * 4096 + bytes([1]) * (MB - 4096)
    assert all(client.pread(MB, index * MB) == bytes([index + 1]) * MB for index in range(1, 160))
    node.dog("vdi", "snapshot", "large", "-s", "after")
