"""The check names the VDIs that wait for data drives, and its remedies end the wait."""
import filecmp
import json
import shutil

import pytest

from local_cluster import LIGHT, wait_until

OBJECTS = 48


def unavailable(node):
    result = node.run_dog("--json", "cluster", "check")
    findings = json.loads(result.stdout).get("findings", []) if result.stdout else []
    return "".join(each["text"] for each in findings
                   if (each["code"], each["severity"]) == ("DATA_UNAVAILABLE", "error"))


@pytest.mark.parametrize("remedy", ["take back", "declare lost"])
def test_a_vdi_waits_for_an_unmounted_drive(cluster, remedy):
    drive, away, image, copy = (cluster.directory / name for name in ("drive", "away", "image", "copy"))
    drive.mkdir()
    with image.open("wb") as file:  # so many objects that every node gets some
        for index in range(OBJECTS):
            file.seek(index << 22)
            file.write(b"x" * 4096)
    each = [["-z", 1], ["-z", 2, "--disk", drive, "--disks-only"], ["-z", 3]]
    node, storage, _ = cluster.start(3, *LIGHT, each=each)
    node.dog("vdi", "create", "safe", "4M")
    node.dog("vdi", "import", image, "v", "-c", 1)
    storage.process.terminate()
    storage.process.wait()
    drive.rename(away)
    storage.start()
    wait_until("the finding", lambda: f"{drive} of node" in unavailable(node))
    assert "1 VDI: 'v'" in unavailable(node)
    assert node.dog("vdi", "info", "v")["degradation"]["available"] == 0
    assert node.run_dog("-t", 1, "vdi", "export", "v", copy).returncode != 0

    storage.kill()
    if remedy == "take back":
        shutil.rmtree(drive)  # a mount would hide what the node has created there
        away.rename(drive)
        storage.options.append("--take-back-disks")
        storage.start()
        wait_until("the wait to end", lambda: cluster.all_up() and not unavailable(node))
        node.dog("vdi", "export", "v", copy)
        assert filecmp.cmp(image, copy, shallow=False)
    else:
        wait_until("the node to be down", lambda: "Nodes that are down" in unavailable(node))
        node.dog("cluster", "recover", "force", "--yes")
        assert not unavailable(node)
        salvage = node.run_dog("vdi", "export", "v", copy, "--skip-lost")
        assert copy.exists(), salvage.stderr
