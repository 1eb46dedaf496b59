"""A node whose journal is gone cannot tell which flushed writes it has lost."""
import shutil

import nbd

from local_cluster import wait_until


def test_the_only_copy_is_served_again_when_the_operator_accepts_the_loss(cluster):
    (node,) = cluster.start(1, "--journal-size", "32", "--poll-us", "0", "--store", "plain")
    node.dog("vdi", "create", "disk", "4M")
    client = nbd.NBD()
    client.connect_uri(node.nbd_uri("disk"))
    client.pwrite(b"d" * 4096, 0, nbd.CMD_FLAG_FUA)
    client.shutdown()
    metadata = node.directory / "meta"
    wait_until("a checkpoint of the object and its index", lambda: sum(f.is_file() for f in metadata.rglob("*")) == 2)
    node.process.terminate()
    assert node.process.wait() == 0
    shutil.rmtree(node.directory / "journal")

    node.start()
    wait_until("the finding", lambda: "JOURNAL_DAMAGED" in node.run_dog("--json", "cluster", "check").stdout)
    assert node.run_dog("-t", 2, "vdi", "read", "disk", 0, 4096).stdout == ""
    node.dog("cluster", "recover", "force", "--damaged", "--yes")
    assert node.run_dog("vdi", "read", "disk", 0, 4096).stdout == "d" * 4096
    assert [each["kind"] for each in node.dog("vdi", "loss", "disk")["ranges"]] == ["older"]
    node.dog("vdi", "loss", "--acknowledge", "disk", "--yes")
    cluster.wait_healthy()
    assert node.run_dog("vdi", "read", "disk", 0, 4096).stdout == "d" * 4096
