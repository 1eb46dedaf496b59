"""What a disaster has cost is listed, and ends as "Get it back" and "Accept the rest" in docs/disasters.md say."""
import json
import shutil
import subprocess

import nbd

from local_cluster import BINARIES, LIGHT, Node, wait_until
from ports import HOST

OBJECTS, OBJECT, BLOCK = 24, 4 << 20, 4096


def address(node):
    return f"{HOST}:{node.port}"


def connect(node, name):
    client = nbd.NBD()
    client.connect_uri(node.nbd_uri(name))
    return client


def fill(node, name, byte, indexes=range(OBJECTS), length=BLOCK):
    client = connect(node, name)
    for index in indexes:
        client.pwrite(byte * length, index * OBJECT)
    client.flush()
    client.shutdown()


def first_blocks(node, name):
    """The byte that the first block of each object has; None if the read fails."""
    client, found = connect(node, name), []
    for index in range(OBJECTS):
        try:
            byte, = set(client.pread(BLOCK, index * OBJECT))
            found.append(bytes([byte]))
        except nbd.Error:
            found.append(None)
    client.shutdown()
    return found


def codes(node):
    result = node.run_dog("--json", "cluster", "check")
    return {finding["code"] for finding in json.loads(result.stdout or "{}").get("findings", [{"code": "STARTING"}])}


def listed(node, name, kind):
    ranges = [each for each in node.dog("vdi", "loss", name)["ranges"] if each["kind"] == kind]
    return {index for index in range(OBJECTS)
            if any(0 <= index * OBJECT - each["offset"] < each["length"] for each in ranges)}


def declare(node, *lost):
    results = []
    wait_until("the declaration", lambda: results.append(node.run_dog(
        "--json", "cluster", "recover", "force", *map(address, lost), "--yes")) or results[-1].returncode == 0)
    wait_until("recovery", lambda: node.dog("vdi", "loss") and not codes(node) & {"RECOVERING", "DATA_UNAVAILABLE"})
    return json.loads(results[-1].stdout)


def lose_only_copies(cluster, back_up_to=None):
    first, *_, lost = cluster.start(4, *LIGHT)
    first.dog("vdi", "create", "vm", OBJECTS * OBJECT, "-c", 1)
    fill(first, "vm", b"a")
    if back_up_to:
        first.dog("cluster", "snapshot", "save", back_up_to, "-s", "before")
    lost.kill()
    wait_until("the failure", lambda: "DATA_UNAVAILABLE" in codes(first))
    preview, = declare(first, lost)["affected"]
    failing = {index for index, byte in enumerate(first_blocks(first, "vm")) if byte is None}
    assert failing and listed(first, "vm", "unreadable") == failing
    assert preview["name"] == "vm" and preview["bytes"] >= len(failing) * OBJECT
    return first, lost, failing


def test_a_loss_fails_the_check_until_it_is_acknowledged(cluster):
    first, lost, failing = lose_only_copies(cluster)
    first.dog("node", "drain", address(lost))
    wait_until("the node's removal", lambda: len(first.dog("node", "list")) == 3)
    cluster.kill()
    for node in cluster.nodes[:3]:
        node.start()
    wait_until("the restart", lambda: "DATA_LOST" in codes(first) and "RECOVERING" not in codes(first))
    assert first.run_dog("cluster", "check").returncode != 0
    assert first.dog("vdi", "list")[0]["loss"]["unreadable"] >= len(failing) * OBJECT

    assert first.run_dog("vdi", "loss", "--acknowledge", "vm").returncode == 64
    first.dog("vdi", "loss", "--acknowledge", "vm", "--yes")
    assert "DATA_LOST" not in codes(first)
    assert first_blocks(first, "vm") == [b"\0" if index in failing else b"a" for index in range(OBJECTS)]


def test_a_node_that_returns_fills_what_was_not_overwritten(cluster):
    first, lost, failing = lose_only_copies(cluster)
    fill(first, "vm", b"b", [min(failing)])
    lost.start()
    cluster.wait_healthy()
    assert first_blocks(first, "vm") == [b"b" if index == min(failing) else b"a" for index in range(OBJECTS)]


def test_the_directory_of_a_dead_node_is_salvaged_at_another(cluster):
    first, lost, failing = lose_only_copies(cluster)
    first.dog("node", "drain", address(lost))
    wait_until("the node's removal", lambda: len(first.dog("node", "list")) == 3)
    assert first.run_dog("node", "md", "salvage", cluster.directory / "nothing", address(first)).returncode != 0
    assert not (cluster.directory / "nothing").exists()
    first.dog("node", "md", "salvage", lost.directory, address(first))
    assert first_blocks(first, "vm") == [b"a"] * OBJECTS
    assert listed(first, "vm", "older") >= failing and not listed(first, "vm", "unreadable")


def test_zeros_that_a_lost_index_knew_of_are_not_silently_replaced(cluster):
    nodes = cluster.start(5, *LIGHT)
    nodes[0].dog("vdi", "create", "vm", OBJECTS * OBJECT, "--copy-policy", "2:1")
    fill(nodes[0], "vm", b"a", length=256 << 10)
    nodes[0].dog("vdi", "snapshot", "vm", "-s", "old")
    fill(nodes[0], "vm", b"\0")
    vid, = (vdi["vid"] for vdi in nodes[0].dog("vdi", "list") if not vdi["snapshot"])

    def holders():
        return [node for node in nodes if any(node.directory.rglob(f"10{vid:06x}00000000"))]

    wait_until("write-back", lambda: len(holders()) == 2)
    wait_until("five voters", lambda: all(entry["voter"] for entry in nodes[0].dog("node", "list")))
    lost = holders()
    for node in lost:
        node.kill()
    survivor = next(node for node in nodes if node not in lost)
    wait_until("the failure", lambda: "NODE_AWAITED" in codes(survivor))
    declare(survivor, *lost)
    # Surviving strips fill unreadable blocks meanwhile, so a read that fails is compared with the earlier list.
    unreadable = listed(survivor, "vm", "unreadable")
    found = first_blocks(survivor, "vm")
    failed = {index for index, byte in enumerate(found) if byte is None}
    older = {index for index, byte in enumerate(found) if byte not in (None, b"\0")}
    assert failed | older
    assert failed <= unreadable and older <= listed(survivor, "vm", "older")


def lose_what_a_mirror_has(cluster):
    east, lost, away = cluster.start(3, *LIGHT)
    west = Node(cluster.directory / "west", cluster.ports[10], cluster.ports[20], list(LIGHT))
    cluster.nodes.append(west)
    west.start()
    wait_until("the second cluster", lambda: west.run_dog("cluster", "format", "-c", 1).returncode == 0)
    east.dog("vdi", "create", "vm", OBJECTS * OBJECT, "-c", 2)
    fill(east, "vm", b"a")
    away.kill()
    fill(east, "vm", b"b")
    east.dog("mirror", "create", "m", "--vdi", "vm", "--no-tls", "--to", address(west), "--every", "1h")
    east.dog("mirror", "sync", "m")
    lost.kill()
    shutil.rmtree(lost.directory)
    away.start()
    wait_until("the failure", lambda: "NODE_AWAITED" in codes(east))
    assert declare(east, lost)["affected"][0]["mirrors"] == ["m"]

    older = {index for index, byte in enumerate(first_blocks(east, "vm")) if byte != b"b"}
    assert older and older <= listed(east, "vm", "older") | listed(east, "vm", "unreadable")
    assert "MIRROR_HELD" in codes(east)
    assert east.run_dog("-t", 3, "mirror", "sync", "m").returncode != 0
    assert first_blocks(west, "vm") == [b"b"] * OBJECTS
    return east, west


def test_a_mirror_keeps_the_newer_data_until_the_loss_is_acknowledged(cluster):
    east, west = lose_what_a_mirror_has(cluster)
    east.dog("vdi", "loss", "--acknowledge", "--all", "--yes")
    wait_until("a transfer", lambda: east.run_dog("mirror", "sync", "m").returncode == 0)
    wait_until("equal data", lambda: first_blocks(west, "vm") == first_blocks(east, "vm"))


def test_promoting_the_secondary_and_failing_back_brings_the_newer_data_back(cluster):
    east, west = lose_what_a_mirror_has(cluster)
    west.dog("mirror", "promote", "m", "--force")
    wait_until("the split brain", lambda: "MIRROR_SPLIT_BRAIN" in codes(east))
    east.dog("mirror", "failback", "m")
    west.dog("mirror", "set", "m", "--no-tls", "--to", address(east))
    wait_until("a transfer", lambda: west.run_dog("mirror", "sync", "m").returncode == 0)
    east.dog("vdi", "loss", "--acknowledge", "--all", "--yes")
    assert "DATA_LOST" not in codes(east)
    assert first_blocks(west, "vm") == first_blocks(east, "vm") == [b"b"] * OBJECTS


def test_ranges_that_are_copied_from_a_backup_leave_the_record(cluster):
    first, _, failing = lose_only_copies(cluster, back_up_to=cluster.directory / "backup")
    first.dog("cluster", "snapshot", "load", cluster.directory / "backup", "vm", "--prefix", "old-")
    dog = [BINARIES / "dog", "-a", HOST, "-p", str(first.port), "vdi"]
    for each in first.dog("vdi", "loss", "vm")["ranges"]:
        offset, length = str(each["offset"]), str(each["length"])
        data = subprocess.run([*dog, "read", "old-vm", offset, length], capture_output=True, check=True).stdout
        subprocess.run([*dog, "write", "vm", offset], input=data, capture_output=True, check=True)
    assert failing and first_blocks(first, "vm") == [b"a"] * OBJECTS
    wait_until("the end of the loss", lambda: not first.dog("vdi", "loss", "vm")["ranges"])
    wait_until("the check", lambda: "DATA_LOST" not in codes(first))
