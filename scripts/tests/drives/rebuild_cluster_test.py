"""Every data directory is gone, and the operator types "Rebuild the cluster from its drives" of docs/disasters.md."""
import http.client
import os
import re
import shlex
import shutil
import subprocess

import nbd
import pytest

from local_cluster import BINARIES, LIGHT, ROOT, TIMEOUT_S, wait_until
from ports import HOST

SIZE, OBJECT = 32 << 20, 4 << 20
OLD, LATE = b"o" * 8192, b"l" * 4096


def commands_of_the_page():
    section = (ROOT / "docs/disasters.md").read_text().split("## Rebuild the cluster from its drives")[1]
    blocks = re.findall(r"```sh\n(.*?)```", section.split("\n## ")[0], re.DOTALL)
    return [shlex.split(line) for block in blocks for line in block.splitlines()]


def write(node, name, data):
    client = nbd.NBD()
    client.connect_uri(node.nbd_uri(name))
    for offset in range(0, SIZE, OBJECT):
        client.pwrite(data, offset)
    client.flush()
    client.shutdown()


def contents(node, name):
    client = nbd.NBD()
    client.connect_uri(node.nbd_uri(name))
    return {bytes(client.pread(8192, offset)) for offset in range(0, SIZE, OBJECT)}


def request(port, method, path, body=b""):
    connection = http.client.HTTPConnection(HOST, port, timeout=TIMEOUT_S)
    try:
        connection.request(method, path, body)
        reply = connection.getresponse()
    except ConnectionError:
        return None
    return reply.read() if reply.status == 200 else None


@pytest.mark.parametrize(("count", "store"), [(1, ("--store", "plain")),
                                              (3, ("--store", "extent", "--store-size", "256M"))])
def test_vdis_snapshots_and_a_bucket_come_back(cluster, count, store):
    start, *recover = commands_of_the_page()
    assert start[0] == "sheep" and recover and all(command[0] == "dog" for command in recover)

    def options_at(index):
        return [word.replace("/mnt/", f"{cluster.directory}/{index}-").removesuffix("/sheep") for word in start[1:-1]]

    port = cluster.ports[20]
    each = [[word for word in options_at(index) if word != "--rebuild-directory"] for index in range(count)]
    each[0] += ["--http-anonymous", "--http-port", port]
    nodes = cluster.start(count, *LIGHT, *store, each=each)
    first, last = nodes[0], nodes[-1]
    old, new, photo = os.urandom(8192), os.urandom(4096), os.urandom(100_000)
    first.dog("vdi", "create", "vm", SIZE)
    write(first, "vm", old)
    first.dog("vdi", "snapshot", "vm", "-s", "monday")
    write(first, "vm", new)
    wait_until("the bucket", lambda: request(port, "PUT", "/box") is not None)
    assert request(port, "PUT", "/box/photo", photo) is not None
    cluster.kill()
    for node in nodes:
        shutil.rmtree(node.directory)

    for index, node in enumerate(nodes):
        node.options += [word for word in options_at(index) if word not in node.options]
        node.start()
    for command in recover:
        result = first.run_dog(*command[1:], *(["--yes"] if "force" in command else []))
        assert result.returncode == 0, result.stdout + result.stderr

    def check():
        assert contents(last, "vm@monday") == {old}
        assert contents(last, "vm") == {new + old[4096:]}
        wait_until("the S3 object", lambda: request(port, "GET", "/box/photo") == photo)
        assert last.dog("vdi", "loss") == []

    check()
    cluster.kill()
    for node in nodes:
        node.options.remove("--rebuild-directory")
        node.start()
    cluster.wait_healthy()
    check()


def test_encrypted_nodes_are_rebuilt_at_new_addresses(cluster):
    key = cluster.directory / "drive.key"
    subprocess.run([BINARIES / "dog", "security", "disk-key", key], capture_output=True, check=True)
    each = [["--disks-only", "--disk", cluster.directory / f"drive{index}"] for index in range(3)]
    seed, *others = cluster.start(3, *LIGHT, "--disk-key", str(key), each=each)
    seed.dog("vdi", "create", "vm", SIZE)
    write(seed, "vm", OLD)
    cluster.kill()
    for index, node in enumerate(cluster.nodes):
        shutil.rmtree(node.directory)
        node.port = cluster.ports[10 + 2 * index]
        node.options = [*LIGHT, "--disk-key", key, *each[index], "--rebuild-directory"]
        node.options += ["--seed", f"{HOST}:{seed.port}"] if index else []
        node.start()

    # Nobody has the address of the node that founds the new log.
    wait_until("the forced recovery",
               lambda: others[0].run_dog("cluster", "recover", "force", "--own-log", "--yes").returncode == 0)
    cluster.wait_healthy()
    assert contents(others[1], "vm") == {OLD}


def test_a_bucket_is_not_served_from_an_older_catalog_and_comes_back_with_its_drive(cluster):
    port, drives = cluster.ports[20], [cluster.directory / name for name in ("first", "second")]
    options = ["--disks-only", "--disk", drives[0], "--disk", drives[1], "--http-anonymous", "--http-port", port]
    node, = cluster.start(1, *LIGHT, each=[options])
    wait_until("the bucket", lambda: request(port, "PUT", "/box") is not None)
    photos = {f"/box/{number}": os.urandom(100_000) for number in range(12)}
    assert all(request(port, "PUT", path, photo) is not None for path, photo in photos.items())

    def drives_with_first_pages():
        return [drive for drive in drives if any(drive.rglob("00??????00004000"))]

    wait_until("the write-back of the catalog", drives_with_first_pages)
    node.kill()
    found = drives_with_first_pages()[0].rename(cluster.directory / "found")
    node.start()
    wait_until("the declaration", lambda: node.run_dog("cluster", "recover", "force", "--yes").returncode == 0)

    wait_until("the salvage", lambda: node.run_dog("node", "md", "salvage", found).returncode == 0)
    wait_for_finding(node, "is not served")
    assert node.run_dog("vdi", "read", ".http.catalog", 0, 4096).returncode != 0
    node.dog("vdi", "loss", "--acknowledge", "--all", "--yes")
    wait_until("the bucket", lambda: all(request(port, "GET", path) == photo for path, photo in photos.items()))
    node.dog("catalog", "check")


def test_a_drive_that_was_left_out_is_taken_back_without_a_loss(cluster):
    usual = ["--disks-only", "--disk", cluster.directory / "first"]
    late = ["--disk", cluster.directory / "second"]
    node, = cluster.start(1, *LIGHT, each=[usual + late])
    node.dog("vdi", "create", "vm", SIZE)
    write(node, "vm", OLD)
    node.kill()
    shutil.rmtree(node.directory)
    node.options = [*LIGHT, *usual, "--rebuild-directory"]
    node.start()
    wait_until("the forced recovery", lambda: node.run_dog("cluster", "recover", "force", "--yes").returncode == 0)
    wait_for_finding(node, "--take-back-disks")

    node.kill()
    node.options = [*LIGHT, *usual, *late, "--take-back-disks"]
    node.start()
    cluster.wait_healthy()
    assert contents(node, "vm") == {OLD}


def empty_the_journal(node, metrics_port):
    """Its replay would bring back the files that a test deletes."""
    def is_empty():
        page = request(metrics_port, "GET", "/metrics") or b""
        return b"\nsheepdog_journal_used_bytes 0\n" in page and b"\nsheepdog_journal_bytes 0\n" not in page

    node.options += ["--metrics-port", metrics_port]
    node.start()
    wait_for_finding(node, "NO_MAJORITY")  # until the stores are open, their journals look empty
    wait_until("a checkpoint", is_empty)
    node.kill()


def keep_an_outdated_log(cluster):
    """Two nodes take a snapshot and write on, and are lost. The third goes on. One of the two has its drive left."""
    each = [["--disks-only", "--disk", cluster.directory / f"drive{index}"] for index in range(3)]
    outdated, lost, rebuilt = cluster.start(3, *LIGHT, "--store", "plain", each=each)
    wait_until("three voters", lambda: all(entry["voter"] for entry in outdated.dog("node", "list")))
    outdated.dog("vdi", "create", "vm", SIZE)
    write(outdated, "vm", OLD)
    outdated.kill()
    wait_until("a snapshot", lambda: rebuilt.run_dog("vdi", "snapshot", "vm", "-s", "late").returncode in (0, 3))
    write(rebuilt, "vm", LATE)
    cluster.kill()
    empty_the_journal(rebuilt, cluster.ports[20])
    shutil.rmtree(rebuilt.directory)
    rebuilt.options += ["--rebuild-directory", "--seed", f"{HOST}:{outdated.port}"]

    outdated.start()
    force = ("cluster", "recover", "force", "--yes")
    wait_until("the forced recovery", lambda: outdated.run_dog(*force).returncode == 0)
    outdated.dog(*force, f"{HOST}:{lost.port}", f"{HOST}:{rebuilt.port}")
    return outdated, rebuilt


def codes(node):
    return node.run_dog("--json", "cluster", "check").stdout


def wait_for_finding(node, text):
    try:
        wait_until(text, lambda: text in codes(node))
    except TimeoutError as error:
        raise TimeoutError(f"{error}; the check says: {node.run_dog('cluster', 'check').stdout}") from None


def test_a_node_whose_copy_is_newer_than_the_kept_log_exits_and_keeps_it(cluster):
    outdated, rebuilt = keep_an_outdated_log(cluster)
    for _ in range(2):
        command = [BINARIES / "sheep", "-b", HOST, "-p", rebuilt.port, *rebuilt.options, rebuilt.directory]
        result = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=30, check=False)
        assert result.returncode == 3 and "log is newer" in result.stdout + result.stderr
    wait_for_finding(outdated, "DATA_LOST")
    assert contents(outdated, "vm") == {OLD}


def test_what_a_salvage_cannot_use_is_read_from_a_separate_cluster(cluster):
    outdated, rebuilt = keep_an_outdated_log(cluster)
    salvage = ("node", "md", "salvage", cluster.directory / "drive2")
    wait_until("the advice", lambda: "rebuild a separate cluster" in outdated.run_dog(*salvage).stderr)

    outdated.kill()
    rebuilt.start()
    force = ("cluster", "recover", "force", "--yes")
    wait_until("the forced recovery", lambda: rebuilt.run_dog(*force).returncode == 0)
    rebuilt.dog(*force, *(f"{HOST}:{node.port}" for node in cluster.nodes if node is not rebuilt))
    # The node has restarted since its last copy of the cluster state, so that copy does not vouch for its storage.
    wait_for_finding(rebuilt, "recover force --damaged")
    rebuilt.dog(*force, "--damaged")
    wait_until("the data", lambda: "DATA_UNAVAILABLE" not in codes(rebuilt))
    assert contents(rebuilt, "vm") == {LATE + OLD[4096:]}


def test_changes_that_no_copy_has_are_reported_until_they_are_acknowledged(cluster):
    outdated, rebuilt = keep_an_outdated_log(cluster)
    state_copies = list((cluster.directory / "drive2").rglob("c0??????????????"))
    assert state_copies
    for path in state_copies:
        path.unlink()
    rebuilt.start()

    wait_for_finding(outdated, "CHANGES_LOST")
    assert [loss["name"] for loss in outdated.dog("vdi", "loss")] == ["vm"]
    outdated.dog("vdi", "loss", "--acknowledge", "--all", "--yes")
    wait_until("the end of the loss", lambda: not re.search("CHANGES_LOST|DATA_LOST", codes(outdated)))
    assert contents(outdated, "vm") == {OLD}
