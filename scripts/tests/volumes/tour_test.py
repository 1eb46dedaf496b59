"""The main job once on each store. The tests share their cluster; the last one kills a node."""
import subprocess
import sys
import urllib.request

import pytest

from local_cluster import BINARIES, LIGHT, ROOT, TIMEOUT_S, private_cluster, wait_until
from ports import HOST, port_open

STORES = {"files": (), "extent, with a key and shards": ("--store", "extent", "--store-size", "256M", "--loops", "2")}
REDUNDANCY = {"replicated": ("-c", 3), "coded": ("--copy-policy", "2:1")}


@pytest.fixture(scope="module", params=STORES)
def running(request):
    with private_cluster() as cluster, pytest.MonkeyPatch.context() as environment:
        cluster.key = []
        if "key" in request.param:
            path = str(cluster.directory / "cluster.key")
            subprocess.run([BINARIES / "dog", "security", "key", path], check=True)
            environment.setenv("SHEEPDOG_CLUSTER_KEY", path)
            cluster.key = ["--cluster-key", path]
        cluster.start(3, *LIGHT, *STORES[request.param], *cluster.key)
        yield cluster


def qemu_io(node, vdi, *commands):
    """`read -P` fails unless it finds its pattern."""
    arguments = [word for command in commands for word in ("-c", command)]
    subprocess.run(["qemu-io", "-f", "raw", *arguments, f"nbd+unix:///{vdi}?socket={node.nbd_socket}"],
                   check=True, timeout=TIMEOUT_S)


@pytest.mark.parametrize("kind", REDUNDANCY)
def test_every_node_reads_what_was_written_zeroed_and_trimmed(running, kind):
    running.nodes[0].dog("vdi", "create", kind, "16M", *REDUNDANCY[kind])
    qemu_io(running.nodes[0], kind, "write -P 1 3M 2M", "write -P 2 4194000 1000", "write -z 3M 64k",
            "write -P 3 8M 64k", "discard 8M 4M", "flush")
    for node in running.nodes:
        qemu_io(node, kind, "read -P 0 3M 64k", "read -P 1 3136k 64k", "read -P 2 4194000 1000",
                "read -P 1 4195000 64k", "read -P 0 8M 64k")


def test_a_snapshot_keeps_its_data_for_a_clone_a_rollback_and_a_backup(running):
    node, other, _ = running.nodes
    node.dog("vdi", "create", "base", "8M")
    qemu_io(node, "base", "write -P 1 0 128k")
    node.dog("vdi", "snapshot", "base", "-s", "one")
    node.dog("vdi", "clone", "base@one", "clone")
    qemu_io(node, "base", "write -P 2 0 4k")
    qemu_io(other, "clone", "write -P 3 4k 4k", "read -P 1 0 4k", "read -P 3 4k 4k", "read -P 1 8k 120k")
    qemu_io(other, "base", "read -P 2 0 4k", "read -P 1 4k 124k")

    node.dog("vdi", "backup", "base@one", running.directory / "backup")
    node.dog("vdi", "restore", running.directory / "backup", "restored")
    node.dog("vdi", "rollback", "base", "-s", "one")
    for vdi in ("base", "restored"):
        qemu_io(other, vdi, "read -P 1 0 128k", "read -P 0 128k 4k")


def test_the_monitor_names_every_node(running):
    port = running.ports[20]
    command = [BINARIES / "shepherd", "-b", HOST, "-p", port, "--seed", f"{HOST}:{running.nodes[0].port}",
               *running.key, running.directory / "monitor"]

    def names_all():
        with urllib.request.urlopen(f"http://{HOST}:{port}/metrics", timeout=TIMEOUT_S) as reply:
            metrics = reply.read().decode()
        return all(f"{HOST}:{node.port}" in metrics for node in running.nodes)

    with subprocess.Popen(list(map(str, command))) as monitor:
        try:
            wait_until("the nodes in the metrics", lambda: port_open(port) and names_all())
        finally:
            monitor.terminate()
    assert monitor.returncode == 0


def test_a_killed_node_loses_nothing_and_catches_up(running):
    node, _, victim = running.nodes
    vdis = [f"{kind}-killed" for kind in REDUNDANCY]
    for vdi, options in zip(vdis, REDUNDANCY.values()):
        node.dog("vdi", "create", vdi, "8M", *options)
        qemu_io(victim, vdi, "write -P 1 0 256k", "flush")
    victim.kill()
    for vdi in vdis:
        qemu_io(node, vdi, "read -P 1 0 256k", "write -P 2 128k 256k", "flush")
    victim.start()
    wait_until("the node to return", running.all_up)
    running.wait_healthy()
    for vdi in vdis:
        qemu_io(victim, vdi, "read -P 1 0 128k", "read -P 2 128k 256k")

    vid = node.dog("vdi", "info", vdis[0])["vid"]
    running.kill()
    dumps = [each.directory.with_suffix(".dump") for each in running.nodes]
    for each, dump in zip(running.nodes, dumps):
        dump.write_bytes(subprocess.check_output([BINARIES / "storedump", each.directory]))
    subprocess.run([sys.executable, ROOT / "scripts/tools/compare-copies.py", "3", *dumps, "--vdi", str(vid)],
                   check=True)
