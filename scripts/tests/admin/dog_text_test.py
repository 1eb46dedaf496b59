"""What dog reads from its arguments, and what it prints for shells and scripts."""
import shlex
import subprocess

from local_cluster import LIGHT, wait_until


def paste(node, command):
    dog = shlex.join(node.run_dog().args)
    subprocess.run(["bash", "-c", dog + command.removeprefix("dog")], cwd=node.directory.parent, check=True)


def test_advised_commands_act_only_on_the_named_vdi(shared_node):
    node = shared_node
    node.dog("vdi", "create", "web", "4M")
    node.dog("vdi", "lock", "take", "web")
    address = node.dog("node", "list")[0]["address"]
    for name in ("web #2", "a;touch ran", "it's $(touch ran)", "-x", "--help", "++", "[a,b]", "list"):
        node.dog("vdi", "create", "--", name, "4M")
        paste(node, node.run_dog("vdi", "lock", "take", "--", name).stdout.split("release it: ")[1])
        assert [lock["name"] for lock in node.dog("vdi", "lock", "list")] == ["web"]
        advice = node.run_dog("vdi", "move", "--", name, address).stdout.split("`")[1]
        assert node.dog("vdi", "info", "--", name)["pinned_to"] == address
        paste(node, advice)
        assert not any(vdi["pinned_to"] for vdi in node.dog("vdi", "list"))
    assert not (node.directory.parent / "ran").exists()


def test_subcommands_share_one_syntax_for_quantities(cluster):
    node, = cluster.start(1, *LIGHT)
    node.dog("-t", "030", "vdi", "create", "d", "4M", "-c", "01")
    node.dog("cluster", "wait", "healthy", "--for", "5m")
    for text, seconds in (("90min", 5400), ("030", 30), ("1m30", 90)):
        assert node.dog("cluster", "grace", text)["grace_s"] == seconds
    limits = node.dog("vdi", "limit", "d", "--iops", "030", "--burst-iops", "1_000", "--burst-seconds", "030")["limits"]
    assert (limits["iops"], limits["burst_iops"], limits["burst_seconds"]) == (30, 1000, 30)
    node.dog("schedule", "create", "s", "--vdi", "d", "--every", "daily", "--keep-daily", "030")
    assert "30 daily" in node.run_dog("schedule", "list").stdout
    for command, error in (("bucket quota b --objects -1", "not a number"), (f"vdi track d {2**64}", "too large"),
                           (f"cluster wait healthy --nodes {2**32}", "out of range"), ("cluster grace 31d", "30 days"),
                           (f"vdi resize d +{2**64 - 512}", "at most 16P"), ("trash retention 1M", "units")):
        result = node.run_dog(*command.split())
        assert result.returncode == 64 and error in result.stderr, command


def test_a_long_attribute_is_told_the_limit(shared_node):
    shared_node.dog("vdi", "create", "d", "4M")
    result = shared_node.run_dog("vdi", "setattr", "d", "key", "v" * 100_000)
    assert result.returncode == 1 and "1024" in result.stderr


def test_plain_lists_have_only_rows(cluster):
    node, = cluster.start(1, *LIGHT, "--http-port", str(cluster.ports[4]))

    def plain(command):
        return [line.split("\t") for line in node.run_dog("-o", "plain", *command.split()).stdout.splitlines()]

    wait_until("the S3 gateway", lambda: node.run_dog("bucket", "list").returncode == 0)
    for command in ("http user list", "bucket list", "fs list", "vdi du"):
        assert plain(command) == []
    node.dog("http", "user", "add", "ann")
    node.dog("bucket", "create", "photos", "--owner", "ann")
    node.dog("bucket", "quota", "photos", "--bytes", "1M", "--objects", "030")
    node.dog("fs", "create", "home", "--quota", "1G")
    assert plain("http user list")[0][2:5] == ["1", "0", "0"]
    assert plain("bucket list")[0][:6] == ["photos", "ann", "0", "0", "30", str(2**20)]
    assert plain("fs list")[0][3] == str(2**30)
    assert "at most 65536 bytes" in node.run_dog("http", "user", "add", "bob", "--name", "b" * 100_000).stderr
