"""The commands of "Declare what is lost" and "A lost majority" in docs/disasters.md keep what has survived."""
import shutil
import subprocess

import nbd

from local_cluster import BINARIES, LIGHT, wait_until
from ports import HOST

OBJECTS, OBJECT = 24, 4 << 20


def fill(node, name, *options):
    node.dog("vdi", "create", name, OBJECTS * OBJECT, *options)
    client = nbd.NBD()
    client.connect_uri(node.nbd_uri(name))
    for index in range(OBJECTS):
        client.pwrite(b"d" * 4096, index * OBJECT)
    client.flush()
    client.shutdown()


def readable(node, name):
    client = nbd.NBD()
    client.connect_uri(node.nbd_uri(name))
    count = 0
    for index in range(OBJECTS):
        try:
            assert client.pread(4096, index * OBJECT) == b"d" * 4096
            count += 1
        except nbd.Error:
            pass
    return count


def objects_on(drive):
    return len({path.name for path in drive.rglob("00??????????????")})


def reports(node, code):
    return f'"{code}"' in node.run_dog("--json", "cluster", "check").stdout


def test_survivors_of_a_lost_majority_keep_their_objects(cluster):
    nodes = cluster.start(4, *LIGHT, each=[["-z", zone + 1] for zone in range(4)])

    def voters():
        addresses = {entry["address"] for entry in nodes[0].dog("node", "list") if entry["voter"]}
        return [node for node in nodes if f"{HOST}:{node.port}" in addresses]

    wait_until("three voters", lambda: len(voters()) == 3)
    *lost, voter = voters()
    outdated, = set(nodes) - {*lost, voter}
    fill(voter, "early")
    outdated.kill()
    voter.dog("vdi", "create", "late", "4M")
    for node in lost:
        node.kill()
    outdated.start()

    results = []
    wait_until("the forced recovery", lambda: results.append(
        outdated.run_dog("cluster", "recover", "force", "--yes")) or results[-1].returncode == 0)
    assert f"{HOST}:{voter.port}" in results[-1].stdout and "with 2 nodes" in results[-1].stdout
    assert {vdi["name"] for vdi in outdated.dog("vdi", "list")} == {"early", "late"}
    if voter.dog("cluster", "info")["waits_for"]:
        assert len(voter.dog("cluster", "recover", "force", "--yes")["given_up"]) == 2
    assert readable(outdated, "early") == OBJECTS


def test_a_node_with_a_newer_log_than_the_chosen_one_returns_as_a_new_node(cluster):
    newer, lost, chosen = cluster.start(3, *LIGHT)
    wait_until("three voters", lambda: all(entry["voter"] for entry in newer.dog("node", "list")))
    fill(chosen, "early")
    chosen.kill()
    wait_until("a new VDI", lambda: newer.run_dog("vdi", "create", "late", "4M").returncode in (0, 3))
    fill(newer, "only-there")
    newer.kill()
    lost.kill()
    chosen.start()
    force = ("cluster", "recover", "force", "--own-log", "--yes")
    wait_until("the forced recovery", lambda: chosen.run_dog(*force).returncode == 0)
    wait_until("a leader", lambda: not reports(chosen, "NO_MAJORITY"))
    if chosen.dog("cluster", "info")["waits_for"]:
        chosen.dog("cluster", "recover", "force", "--yes")
    assert readable(chosen, "early") == OBJECTS

    newer.options += ["--seed", f"{HOST}:{chosen.port}"]
    command = [BINARIES / "sheep", "-b", HOST, "-p", newer.port, *newer.options, newer.directory]
    result = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=60, check=False)
    assert result.returncode == 3 and "log is newer" in result.stdout + result.stderr
    newer.directory.rename(cluster.directory / "kept")
    newer.start()
    wait_until("two nodes", lambda: sum(entry["up"] for entry in chosen.dog("node", "list")) == 2)
    assert readable(newer, "early") == OBJECTS

    salvage = ("node", "md", "salvage", cluster.directory / "kept")
    wait_until("the salvage", lambda: f"{OBJECTS} more cannot be used" in chosen.run_dog(*salvage).stderr)
    assert readable(chosen, "early") == OBJECTS


def test_a_dead_drive_of_a_running_node_costs_only_its_objects(cluster):
    drives = [cluster.directory / name for name in "abc"]
    node, = cluster.start(1, *LIGHT, "--disks-only", *(f"--disk={drive}" for drive in drives))
    fill(node, "single")
    refused = node.run_dog("cluster", "recover", "force", f"{HOST}:{node.port}", "--yes")
    assert refused.returncode == 1 and "nothing to force" in refused.stderr
    wait_until("write-back", lambda: sum(map(objects_on, drives)) == OBJECTS)
    dead = max(drives, key=objects_on)
    lost = objects_on(dead)
    shutil.rmtree(dead)
    wait_until("the loss", lambda: reports(node, "DATA_UNAVAILABLE"))

    asked = node.run_dog("cluster", "recover", "force", f"{HOST}:{node.port}")
    assert asked.returncode == 64 and str(dead) in asked.stdout + asked.stderr
    node.dog("cluster", "recover", "force", f"{HOST}:{node.port}", "--yes")
    wait_until("recovery", lambda: not reports(node, "RECOVERING"))
    assert readable(node, "single") == OBJECTS - lost
