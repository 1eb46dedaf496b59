"""The automatic minimum for writes, the warnings about a minimum without a spare replica, and durable writes."""
import json

from local_cluster import LIGHT

NO_SPARE = "stop whenever one node is down"


def warning_of(node, *words):
    result = node.run_dog(*words)
    assert result.returncode == 0, result.stderr
    return "".join(line for line in result.stderr.splitlines() if NO_SPARE in line)


def test_a_minimum_without_a_spare_is_named_until_it_is_automatic(cluster):
    node = cluster.start(3, *LIGHT)[0]
    image, backup = cluster.directory / "image", cluster.directory / "backup"
    image.write_bytes(b"x" * 4096)
    assert not warning_of(node, "vdi", "create", "old", "4M", "-c", 2)
    assert "'old'" in warning_of(node, "cluster", "alter-copy", "--min-copies", 2)
    assert not warning_of(node, "vdi", "create", "three", "4M")
    assert "'two'" in warning_of(node, "vdi", "create", "two", "4M", "-c", 2)
    assert "'clone'" in warning_of(node, "vdi", "clone", "two", "clone")
    assert "'imported'" in warning_of(node, "vdi", "import", image, "imported", "-c", 2)
    node.dog("vdi", "backup", "two", backup)
    assert "'restored'" in warning_of(node, "vdi", "restore", backup, "restored", "-c", 2)
    assert "'three'" in warning_of(node, "vdi", "alter-copy", "three", "--copy-policy", "2:1")
    assert not warning_of(node, "vdi", "alter-copy", "three", "--min-copies", "auto")
    info = node.dog("vdi", "info", "three")
    assert (info["min_copies"], info["min_copies_auto"]) == (2, True)
    assert "'three'" in warning_of(node, "vdi", "alter-copy", "three", "--min-copies", 3)
    assert not warning_of(node, "vdi", "alter-copy", "three", "--min-copies", 2)
    assert "new VDIs" in warning_of(node, "cluster", "alter-copy", "-c", 2)
    assert node.run_dog("vdi", "create", "bad", "4M", "--min-copies", 255).returncode == 64

    cluster.wait_healthy()
    found = [each for each in node.dog("cluster", "check")["findings"] if each["code"] == "NO_SPARE"]
    assert [each["severity"] for each in found] == ["warning"] and "'two' (needs 2)" in found[0]["text"]
    assert not warning_of(node, "cluster", "alter-copy", "--min-copies", "auto")
    assert node.dog("vdi", "info", "two")["min_copies"] == 1
    assert "NO_SPARE" not in json.dumps(node.dog("cluster", "check"))


def test_durable_writes_are_set_and_shown(cluster):
    node = cluster.start(1, *LIGHT)[0]

    def setting(name):
        info = node.dog("vdi", "info", name)
        return info["durable_writes"], info["own_durable_writes"]

    node.dog("vdi", "create", "a", "4M", "--durable-writes", "on")
    node.dog("vdi", "clone", "a", "b")
    assert node.dog("vdi", "set", "a", "--durable-writes", "off")["durable_writes"] is False
    assert (setting("a"), setting("b")) == ((False, False), (True, True))
    assert node.run_dog("vdi", "set", "a", "--durable-writes", "maybe").returncode == 64

    node.dog("pool", "create", "safe", "--durable-writes", "on")
    node.dog("vdi", "create", "c", "4M", "--pool", "safe")
    assert [pool["durable_writes"] for pool in node.dog("pool", "list")] == [False, True]
    assert "DURABLE WRITES" in node.run_dog("pool", "list").stdout
    assert setting("c") == (True, False)
    assert "on (set for pool 'safe')" in node.run_dog("vdi", "info", "c").stdout
    node.dog("pool", "set", "safe", "--durable-writes", "off")
    assert setting("c") == (False, False)
