"""A node whose data directory is gone returns with its data drives."""
import shutil
import subprocess

import nbd
import pytest

from local_cluster import BINARIES, wait_until
from ports import HOST

SIZE = 64 << 20
OFFSETS = range(0, SIZE, 4 << 20)


def connect(node, name):
    client = nbd.NBD()
    client.connect_uri(node.nbd_uri(name))
    return client


@pytest.mark.parametrize("store", [("--store", "plain"), ("--store", "extent", "--store-size", "256M")])
def test_the_data_drives_keep_their_only_copies(cluster, store):
    drives = [["--disks-only", "--disk", cluster.directory / f"drive{i}"] for i in range(3)]
    first, lost, _ = cluster.start(3, "--journal-size", "32", "--poll-us", "0", *store, each=drives)
    first.dog("vdi", "create", "single", "64M", "-c", 1)
    client = connect(first, "single")
    for offset in OFFSETS:
        client.pwrite(b"d" * 4096, offset, nbd.CMD_FLAG_FUA)
    client.shutdown()
    ids = {node["id"] for node in first.dog("node", "list")}
    lost.kill()
    shutil.rmtree(lost.directory)

    lost.options += ["--existing", "--rebuild-directory"]
    lost.start()
    wait_until("the node's return", lambda: lost.run_dog("vdi", "read", "single", 0, 1).returncode == 0)
    cluster.wait_healthy()
    assert {node["id"] for node in first.dog("node", "list")} == ids
    client = connect(first, "single")
    assert all(client.pread(4096, offset) == b"d" * 4096 for offset in OFFSETS)


def test_a_node_that_was_removed_for_good_is_told_so(cluster):
    drives = [["--disks-only", "--disk", cluster.directory / f"drive{i}"] for i in range(4)]
    first, *_, lost = cluster.start(4, "--journal-size", "32", "--poll-us", "0", each=drives)
    first.dog("node", "drain", f"{HOST}:{lost.port}", "--wait")
    lost.kill()
    wait_until("its removal", lambda: len(first.dog("node", "list")) == 3)
    shutil.rmtree(lost.directory)
    command = [BINARIES / "sheep", "-b", HOST, "-p", lost.port, *lost.options, "--rebuild-directory", lost.directory]
    result = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=60, check=False)
    assert result.returncode == 3 and "does not know the node" in result.stdout + result.stderr


def test_drives_without_a_label_give_no_identity(cluster):
    directory = cluster.directory / "node"
    command = [BINARIES / "sheep", "-b", HOST, "-p", cluster.ports[0], "--seed", f"{HOST}:{cluster.ports[2]}",
               "--disk", cluster.directory / "empty", "--rebuild-directory", directory]
    result = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=60, check=False)
    assert result.returncode == 3 and "found no label on" in result.stdout + result.stderr
    assert not (directory / "node").exists()
