"""What the cluster remembers, what it calls safe, and what it tells its operator."""
import concurrent.futures
import json
import shutil
import subprocess

import nbd
import pytest

import loop_devices
from local_cluster import BINARIES, LIGHT, Node, wait_until
from ports import HOST

BLOCK = b"7" * 4096
needs_devices = pytest.mark.skipif(not loop_devices.AVAILABLE, reason="needs root and loop devices")


def named(count, *options):
    return [("--name", f"n{index}", *(str(option).format(index) for option in options)) for index in range(count)]


def fill(node, name, objects, data=BLOCK):
    node.dog("vdi", "create", name, objects << 22)
    guest = nbd.NBD()
    guest.connect_uri(node.nbd_uri(name))
    for index in range(objects):
        guest.pwrite(data, index << 22)
    guest.flush()
    guest.shutdown()


def is_whole(node, name):
    guest = nbd.NBD()
    guest.connect_uri(node.nbd_uri(name))
    return all(guest.pread(4096, offset) == BLOCK for offset in range(0, guest.get_size(), 1 << 22))


def findings(node):
    result = node.run_dog("--json", "cluster", "check")
    return {each["code"]: each for each in json.loads(result.stdout)["findings"]} if result.stdout else {}


def test_stops_are_guarded_muted_and_recorded(cluster):
    first, second, third = cluster.start(3, *LIGHT, each=named(3))
    fill(first, "vm", 2)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        replies = pool.map(lambda node, name: node.run_dog("node", "ok-to-stop", name), [first, second], ["n1", "n2"])
        assert sorted(each.returncode for each in replies) == [0, 6]
    first.dog("node", "maintenance", "n1", "n2", "--end")
    third.kill()
    wait_until("the node to be down", lambda: "NODE_DOWN" in findings(first))
    assert first.run_dog("cluster", "wait", "healthy", "--nodes", 2, "--for", 0).returncode == 6
    for command in ("kill", "maintenance"):
        refused = first.run_dog("node", command, "n1")
        assert refused.returncode == 1 and "no majority" in refused.stderr and "'vm'" in refused.stderr
    for code in ("NODE_DOWN", "FEW_COPIES"):
        first.dog("cluster", "mute", code, "--for", "1h")
    first.dog("cluster", "wait", "healthy", "--for", 60)
    assert "cannot be muted" in first.run_dog("cluster", "mute", "DATA_LOST").stderr
    first.dog("cluster", "mute", "NODE_DOWN", "--end")
    assert first.dog("status")["next"]["code"] == "NODE_DOWN"
    events = second.dog("events")
    assert any(each["text"].startswith("create VDI 'vm' (size 8") and HOST in each["actor"] for each in events), events
    assert any(each["text"].startswith("prepare to stop n1") and each["refusal"] for each in events)
    assert any(each["text"].startswith("n2") and each["text"].endswith("is down") and each["time"] for each in events)
    last_stop = max(index for index, each in enumerate(events) if each["text"].endswith("is down"))
    assert all(each["text"] != "recovery has finished" for each in events[last_stop:])
    assert first.dog("node", "kill", "n1", "--force").keys() >= {"id", "address", "stopping"}
    assert second.process.wait(60) == 0
    second.kill()


def test_names_of_snapshots_schedules_and_drives_are_completed(shared_node):
    def completions(*words):
        return shared_node.run_dog("complete", "--", *words, "").stdout.split()

    for name in ("web1", "web10"):
        shared_node.dog("vdi", "create", name, "4M")
    shared_node.dog("vdi", "snapshot", "web1@monday")
    shared_node.dog("vdi", "snapshot", "web10", "-s", "tuesday")
    shared_node.dog("vdi", "rollback", "web1@monday")
    for words in (["list"], ["web1@"], ["web1@a", "web10"]):
        assert shared_node.run_dog("vdi", "snapshot", *words).returncode == 64
    shared_node.dog("schedule", "create", "hourly", "--vdi", "web10", "--every", "1h", "--keep-hourly", 1)
    assert completions("vdi", "rollback", "web1", "-s") == ["monday"]
    assert completions("schedule", "show") == ["hourly"]
    assert completions("drive", "remove") == [str(shared_node.directory)]
    assert completions("drive", "add") == []
    shared_node.dog("schedule", "delete", "hourly")


def test_plugged_drives_are_remembered_and_commands_name_the_node(cluster):
    nodes = cluster.start(3, *LIGHT, each=named(3))
    first = nodes[0]
    for index in range(3):
        (cluster.directory / f"d{index}").mkdir()
        assert f"n{index}" in first.run_dog("node", "md", "plug", cluster.directory / f"d{index}", f"n{index}").stdout
    fill(first, "vm", 12)
    unplug = [BINARIES / "dog", "-a", cluster.addresses(), "node", "md", "unplug", cluster.directory / "d0", "--now"]
    assert subprocess.run(unplug, capture_output=True, check=False).returncode == 64
    first.dog("drive", "remove", cluster.directory / "d2", "n2")
    wait_until("the drive to be forgotten", lambda: "d2" not in (nodes[2].directory / "drives").read_text())
    cluster.kill()
    for node in nodes:
        node.start()
    cluster.wait_healthy()
    assert [drive["state"] for drive in first.dog("drive", "list")] == ["used"] * 5
    assert is_whole(first, "vm")


def test_a_reinstalled_first_node_is_told_how_to_rejoin(cluster):
    first, second, _ = cluster.start(3, *LIGHT)
    fill(second, "vm", 2)
    first.kill()
    wait_until("the node to be down", lambda: "NODE_DOWN" in findings(second))
    shutil.rmtree(first.directory)
    first.start()
    wait_until("the finding", lambda: "OTHER_CLUSTER" in findings(first))
    assert first.run_dog("cluster", "format").returncode != 0
    first.options += findings(first)["OTHER_CLUSTER"]["text"].split("`")[1].split()
    first.kill()
    shutil.rmtree(first.directory)
    first.start()
    cluster.wait_healthy()
    assert is_whole(first, "vm")


def add_node(cluster, *options):
    index = len(cluster.nodes)
    cluster.nodes.append(Node(cluster.directory / f"node{index}", cluster.ports[2 * index], cluster.ports[-1 - index],
                              [*LIGHT, "--seed", f"{HOST}:{cluster.ports[0]}", *options]))
    cluster.nodes[-1].start()
    return cluster.nodes[-1]


def test_a_vdi_below_the_default_is_named_and_converted(cluster):
    (first,) = cluster.start(1, *LIGHT)
    fill(first, "vm", 3)
    add_node(cluster)
    first.dog("cluster", "wait", "--nodes", 2)
    first.dog("cluster", "alter-copy", "--copies", 2)
    assert "'vm'" in findings(first)["BELOW_DEFAULT"]["text"]
    assert first.run_dog("cluster", "alter-copy", "--existing").returncode == 0
    wait_until("the conversion", lambda: first.dog("vdi", "info", "vm")["copies"] == 2)
    assert "BELOW_DEFAULT" not in findings(first) and is_whole(first, "vm")


def test_both_sides_name_a_port_that_cannot_be_reached(cluster):
    (first,) = cluster.start(1, *LIGHT)
    joiner = add_node(cluster, "--advertise", f"{HOST}:{cluster.ports[30]}")
    wait_until("the finding", lambda: "JOINER_UNREACHABLE" in findings(first))
    for text in (findings(first)["JOINER_UNREACHABLE"]["text"], findings(joiner)["NO_MAJORITY"]["text"]):
        assert f":{cluster.ports[31]}" in text and "majority" not in text


def test_a_drain_without_space_is_refused(cluster):
    small, large = ("--store-size", "160M", "--vnodes", 1), ("--store-size", "400M", "--vnodes", 1024)
    first, _ = cluster.start(2, *LIGHT, "--store", "extent", each=[("--name", "n0", *small), ("--name", "n1", *large)])
    first.dog("cluster", "alter-copy", "--copies", 1)
    fill(first, "vm", 36, BLOCK * 1024)

    def used():
        drive = first.dog("drive", "list", "n1")[0]
        return drive["size"] - drive["free"]

    wait_until("the space to be counted", lambda: used() >= 128 << 20)
    assert "lack free space" in first.run_dog("node", "drain", "n1").stderr
    assert not any(node["draining"] for node in first.dog("node", "list"))
    wait_until("the event", lambda: any("lack free space" in (each["refusal"] or "") for each in first.dog("events")))


def test_a_node_without_drives_stores_nothing_in_its_directory(cluster):
    nodes = cluster.start(3, *LIGHT, each=named(3, "--disks-only", "--disk", f"{cluster.directory}/d{{}}"))
    first, last = nodes[0], nodes[2]
    fill(first, "old", 4)
    last.kill()
    shutil.rmtree(cluster.directory / "d2")
    last.start()
    wait_until("the finding", lambda: "NO_DRIVE" in findings(first))
    fill(first, "new", 4)
    assert not any(BLOCK in path.read_bytes() for path in last.directory.rglob("*") if path.is_file())
    last.dog("drive", "add", cluster.directory / "d2")
    cluster.wait_healthy()
    first.kill()
    assert is_whole(last, "old") and is_whole(last, "new")


@needs_devices
def test_a_dedicated_file_system_is_taken_whole_and_a_shared_one_keeps_a_share(cluster):
    def mounted(name):
        image = loop_devices.create_image(cluster.directory / f"{name}.img", 1000, "ext4")
        return loop_devices.mounted(image, cluster.directory / name)

    with mounted("own") as own, mounted("shared") as shared:
        (shared / "node0").mkdir()
        (cluster.directory / "node0").symlink_to(shared / "node0")
        try:
            (node,) = cluster.start(1, *LIGHT, "--store", "extent", "--store-size", "160M", "--keep-free", "40")
            for directory in (own / "sheep", shared / "sheep"):
                directory.mkdir()
            assert node.dog("drive", "add", own / "sheep")["size"] > 700 << 20
            plain = node.dog("node", "md", "plug", shared / "sheep", "--store", "plain")
            assert 200 << 20 < plain["free"] < plain["size"] < 600 << 20
        finally:
            cluster.kill()
