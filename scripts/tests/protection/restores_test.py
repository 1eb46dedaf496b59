"""A restore keeps a VDI's settings and schedules, or names those that it does not keep."""
import json

import pytest


def start(cluster, count):
    cluster.start(count, "--journal-size", "32", "--poll-us", "0")
    return cluster.nodes[0]


def test_min_copies_is_restored_and_protection_is_named(cluster):
    node = start(cluster, 3)
    archive, backup = cluster.directory / "archive", cluster.directory / "backup"
    node.dog("vdi", "create", "v", "4M", "--copy-policy", "2:1")
    node.dog("vdi", "alter-copy", "v", "--min-copies", 3)
    node.dog("vdi", "protect", "v")
    node.dog("cluster", "snapshot", "save", archive)
    node.dog("vdi", "backup", "v", backup)
    loaded = node.run_dog("cluster", "snapshot", "load", archive, "--prefix", "loaded-")
    assert "dog vdi protect loaded-v" in loaded.stderr
    assert node.dog("vdi", "info", "loaded-v")["min_copies"] == 3
    assert "dog vdi protect copy" in node.run_dog("vdi", "restore", backup, "copy", "-c", 3).stderr
    assert node.dog("vdi", "info", "copy")["min_copies"] == 2  # it survives one loss, like three strips of 2:1


@pytest.mark.parametrize("removal", ["delete db", "delete db --trash", "rename db old"])
def test_a_restored_vdi_outside_its_group_is_a_finding(cluster, removal):
    node = start(cluster, 1)
    archive = cluster.directory / "archive"
    for vdi in ("os", "db"):
        node.dog("vdi", "create", vdi, "4M")
    node.dog("group", "create", "shop", "os", "db")
    node.dog("schedule", "create", "auto", "--group", "shop", "--every", "3000d", "--keep-last", 2)
    node.dog("cluster", "snapshot", "save", archive)
    node.dog("cluster", "snapshot", "load", archive, "db", "--force", "--yes")
    node.dog("cluster", "snapshot", "load", archive, "db", "--prefix", "new-")
    assert node.dog("schedule", "show", "auto")["state"] == "ok"
    node.dog("vdi", *removal.split())
    node.dog("vdi", "rename", "new-db", "db")
    assert node.dog("schedule", "show", "auto")["state"] == "incomplete"
    findings = json.loads(node.run_dog("--json", "cluster", "check").stdout)["findings"]
    assert any(each["code"] == "SCHEDULE_INCOMPLETE" and "dog group add shop db" in str(each) for each in findings)
    node.dog("group", "add", "shop", "db")
    cluster.wait_healthy()
