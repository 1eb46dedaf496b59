"""Mirrors and archives between two real clusters: damage, clones, and the previous release."""
import json
import os
import re
import subprocess
from contextlib import closing
from pathlib import Path

import pytest

from interrupter import Interrupter
from local_cluster import BINARIES, TIMEOUT_S, Node, wait_until
from ports import HOST

SIZE = 16 << 20
MARK = b"MARKED-BLOCK"
PREVIOUS_RELEASE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "sheepdog/releases/d8b67ccc")
needs_previous_release = pytest.mark.skipif(not (PREVIOUS_RELEASE / "sheep").exists(),
                                            reason="scripts/compat/old-release.sh d8b67ccc builds that release")


def start(cluster, *options, programs=(BINARIES, BINARIES)):
    for index, name in enumerate(("east", "west")):
        node = Node(cluster.directory / name, cluster.ports[2 * index], cluster.ports[-1 - index],
                    ["--journal-size", "32", "--poll-us", "0", *map(str, options)], programs[index])
        cluster.nodes.append(node)
        node.start()
        wait_until("the node", lambda node=node: node.run_dog("node", "list").returncode == 0)
        node.dog("cluster", "format", "-c", 1)
    return cluster.nodes


def transfer(node, *arguments, data=b""):
    """The output of `dog vdi`; nothing if it fails."""
    command = [node.programs / "dog", "-a", HOST, "-p", node.port, "vdi", *arguments]
    result = subprocess.run(list(map(str, command)), input=data, capture_output=True, timeout=TIMEOUT_S, check=False)
    return result.stdout if result.returncode == 0 else None


def write(node, vdi, offset, data):
    assert transfer(node, "write", vdi, offset, data=data) is not None


def read(node, vdi):
    return transfer(node, "read", vdi)


def mirror(east, west, *vdis, link=("--no-tls",)):
    members = [word for vdi in vdis for word in ("--vdi", vdi)]
    east.dog("mirror", "create", "m", *members, *link, "--to", f"{HOST}:{west.port}", "--every", "1h")
    east.dog("mirror", "sync", "m")
    west.dog("mirror", "set", "m", *link, "--to", f"{HOST}:{east.port}")


def fill(node, vdi):
    node.dog("vdi", "create", vdi, SIZE)
    write(node, vdi, 0, MARK + os.urandom(SIZE - len(MARK)))


def damage(node):
    """Changes the marked block in its object file, once the journal has written it there."""
    def marked():
        return [path for path in (node.directory / "obj").rglob("*") if path.is_file() and MARK in path.read_bytes()]

    wait_until("the block in its file", marked)
    for path in marked():
        with path.open("r+b") as file:
            file.seek(path.read_bytes().index(MARK))
            file.write(b"damaged")


def codes(node):
    return {each["code"] for each in json.loads(node.run_dog("--json", "cluster", "check").stdout)["findings"]}


@pytest.mark.parametrize("step", [1, 2, 3])
def test_sync_waits_for_its_own_transfer_when_another_comes_between_its_requests(cluster, step):
    east, west = start(cluster)
    fill(east, "v")
    mirror(east, west, "v")
    with closing(Interrupter(east)) as proxy:
        proxy.countdown, proxy.interrupt = step, lambda: east.dog("mirror", "sync", "m")
        result = Node(east.directory, proxy.port, 0, []).dog("mirror", "sync", "m", "--verify")
    assert result["state"] == "idle" and result["verified_time"]


def test_an_earlier_transfer_does_not_hide_that_a_demotion_was_cancelled(cluster):
    east, west = start(cluster)
    fill(east, "v")
    mirror(east, west, "v")

    def interrupt():
        if west.process:
            east.dog("mirror", "sync", "m")
            west.kill()
        elif east.dog("mirror", "status", "m")["role"] == "demoting":
            east.dog("mirror", "failback", "m", "--force")
        proxy.countdown = 1

    with closing(Interrupter(east)) as proxy:
        proxy.countdown, proxy.interrupt = 2, interrupt  # the first request only checks the node's release
        assert "cancelled" in Node(east.directory, proxy.port, 0, []).run_dog("mirror", "demote", "m").stderr


@pytest.mark.parametrize("noticed_by", ["read", "check", "verification", "switch-over"])
def test_a_damaged_copy_is_repaired(cluster, noticed_by):
    east, west = start(cluster, "--store", "plain")
    fill(east, "v")
    mirror(east, west, "v")
    damage(west)
    if noticed_by in ("read", "check"):
        assert west.run_dog("vdi", noticed_by, "v").returncode != 0
        wait_until("the finding", lambda: "MIRROR_DAMAGED" in codes(west))
        assert east.dog("mirror", "sync", "m")["changed_bytes"] == 4 << 20
        assert "MIRROR_DAMAGED" not in codes(west)
    elif noticed_by == "verification":
        assert east.dog("mirror", "sync", "m", "--verify")["verified_time"]
    else:
        east.dog("mirror", "demote", "m")
        west.dog("mirror", "promote", "m")
        west.dog("mirror", "sync", "m")
    assert read(west, "v") == read(east, "v") is not None


def test_a_damaged_primary_is_repaired_and_keeps_later_writes(cluster):
    east, west = start(cluster, "--store", "plain")
    fill(east, "v")
    mirror(east, west, "v")
    expected = bytearray(read(west, "v"))
    damage(east)
    assert read(east, "v") is None
    wait_until("the finding", lambda: "MIRROR_DAMAGED" in codes(east))
    expected[8192:12288] = os.urandom(4096)
    write(east, "v", 8192, bytes(expected[8192:12288]))
    east.dog("mirror", "sync", "m")
    assert read(east, "v") == read(west, "v") == expected
    wait_until("the end of the finding",
               lambda: east.dog("mirror", "sync", "m") and "MIRROR_DAMAGED" not in codes(east))


def test_clones_share_their_template(cluster):
    east, west = start(cluster)
    fill(east, "template")
    east.dog("vdi", "snapshot", "template", "-s", "gold")
    clones = [f"c{i}" for i in range(5)]
    for index, clone in enumerate(clones):
        east.dog("vdi", "clone", "template", clone, "-s", "gold")
        write(east, clone, index * (3 << 20), os.urandom(4096))
    mirror(east, west, *clones)
    assert all(read(west, clone) == read(east, clone) is not None for clone in clones)
    stored = sum(path.stat().st_blocks * 512 for path in (west.directory / "obj").rglob("*"))
    assert stored < 1.2 * SIZE


def test_a_transfer_leaves_the_last_space_to_the_guests_of_the_secondary(cluster):
    east, west = start(cluster, "--store", "extent", "--store-size", "400M")
    for node, vdi in ((east, "v"), (west, "own"), (west, "ballast")):
        node.dog("vdi", "create", vdi, "200M")
    write(east, "v", 0, b"v" * (150 << 20))
    write(west, "ballast", 0, b"b" * (170 << 20))
    east.dog("vdi", "protect", "v")
    created = east.run_dog("mirror", "create", "m", "--vdi", "v", "--no-tls", "--to", f"{HOST}:{west.port}")
    assert "not mirrored" in created.stderr and "protection" in created.stderr
    for _ in range(3):
        assert re.search("full|space", east.run_dog("mirror", "sync", "m").stderr)
    write(west, "own", 0, b"o" * SIZE)
    assert "Hidden VDIs" in west.run_dog("vdi", "du").stdout
    west.dog("vdi", "delete", "ballast")
    wait_until("the transfer", lambda: east.run_dog("mirror", "sync", "m").returncode == 0)
    assert hash(read(west, "v")) == hash(read(east, "v") or b"")


@needs_previous_release
@pytest.mark.parametrize("releases", ["previous current", "current previous", "upgraded current"])
def test_a_mirror_with_the_previous_release_works_in_both_directions(cluster, monkeypatch, releases):
    key, remotes = cluster.directory / "cluster.key", cluster.directory / "remotes"
    remotes.mkdir()
    subprocess.run([BINARIES / "dog", "security", "key", key], check=True)
    monkeypatch.setenv("SHEEPDOG_CLUSTER_KEY", str(key))
    east, west = start(cluster, "--cluster-key", key, "--remote-keys", remotes,
                       programs=[BINARIES if each == "current" else PREVIOUS_RELEASE for each in releases.split()])
    west.dog("security", "issue", "mirror", "peer", "--out", remotes / "peer")
    fill(east, "v")
    if releases.startswith("upgraded"):
        east.kill()
        east.programs = BINARIES
        east.start()
        wait_until("the VDI", lambda: read(east, "v"))
    mirror(east, west, "v", link=("--remote", "peer"))
    for source, target in ((east, west), (west, east)):
        write(source, "v", 5 << 20, os.urandom(4096))
        source.dog("mirror", "demote", "m")
        target.dog("mirror", "promote", "m")
        target.dog("mirror", "sync", "m")
        # The promotion asks for a transfer too. It may come last, and replaces the VDI, which ends a read.
        assert read(target, "v") == (read(source, "v") or read(source, "v")) is not None


@needs_previous_release
def test_an_archive_of_the_previous_release_is_loaded_and_continued(cluster):
    old, new = start(cluster, programs=(PREVIOUS_RELEASE, BINARIES))
    archive = cluster.directory / "archive"
    fill(old, "v")
    for save in ("1", "2"):
        write(old, "v", 4096, os.urandom(4096))
        old.dog("cluster", "snapshot", "save", archive, "-s", save)
    new.dog("cluster", "snapshot", "load", archive, "-s", "2")
    assert read(new, "v") == read(old, "v") is not None
    for save in ("3", "4", "5"):
        write(new, "v", 4096, os.urandom(4096))
        added = new.dog("cluster", "snapshot", "save", archive, "-s", save)["added"]
    assert added < 16384
    assert "newer release" in old.run_dog("cluster", "snapshot", "delete", archive, "3", "4").stderr
    new.dog("cluster", "snapshot", "delete", archive, "1", "3", "4")
    for save, node in (("2", old), ("5", new)):
        node.dog("cluster", "snapshot", "load", archive, "-s", save, "--prefix", "back-")
        assert read(node, "back-v") == read(node, "v") is not None
