"""dog cluster init and join, and the life of the cluster that they make."""
import http.client
import json
import os
import re
import shutil
import signal
import time

import nbd
import pytest

import loop_devices
import machines
from local_cluster import wait_until

pytestmark = pytest.mark.skipif(not loop_devices.AVAILABLE, reason="needs root and loop devices")


@pytest.fixture
def hosts(cluster):
    with machines.installed(cluster, 5) as made:
        yield made


def token_of(host, *options):
    return host.dog("cluster", "token", *options)["token"]


def socket_uri(host, name):
    return f"nbd+unix:///{name}?socket={host.socket}"


def wait_healthy(host, nodes):
    host.dog("cluster", "wait", "healthy", "--nodes", nodes, "--for", 60)


def drive_states_while_frozen(frozen, other):
    """The frozen node has no row if the others notice it before `dog` asks."""
    wait_healthy(other, 3)
    pid = int((frozen.prefix / "sheep.pid").read_text())
    os.kill(pid, signal.SIGSTOP)
    try:
        return [each["state"] for each in other.dog("drive", "list")]
    finally:
        os.kill(pid, signal.SIGCONT)


def test_copies_of_old_data_rise_as_machines_join(hosts):
    first, second, third = hosts[:3]
    first.init()
    assert first.dog("status")["status"] == "HEALTHY"
    first.dog("vdi", "create", "vm", "32M")
    assert first.run("qemu-io", "-f", "raw", "-c", "write -P 7 0 32M", socket_uri(first, "vm")).returncode == 0
    first.dog("vdi", "snapshot", "vm", "-s", "old")
    token = token_of(first)
    second.join(token)
    third.join(token)
    wait_healthy(first, 3)
    status = third.run("dog", "status").stdout
    assert status.startswith("HEALTHY   The VDI is served. 1 node may fail.\n")
    assert max(map(len, status.splitlines())) <= 80
    assert third.dog("cluster", "info")["min_copies"] == 2
    wait_until("a silent node", lambda: drive_states_while_frozen(first, third) == ["unknown", "used", "used"])
    wait_healthy(first, 3)
    first.stop()
    read = third.run("qemu-io", "-r", "-f", "raw", "-c", "read -P 7 0 32M", socket_uri(third, "vm@old"))
    assert read.returncode == 0 and "failed" not in read.stdout
    assert third.dog("status")["status"] == "DEGRADED"
    first.start()
    wait_healthy(first, 3)
    third.stop()
    assert "vm" in [each["name"] for each in third.dog("vdi", "list")]  # through a seed
    assert third.run("dog", "node", "info").returncode == 2
    third.start()
    wait_healthy(first, 3)
    with pytest.raises(nbd.Error):
        nbd.NBD().connect_uri(f"nbd://{third.address}:{third.ports[2]}/vm")
    secret = (first.config / "cluster.key").read_text().split(":")[1].strip()
    assert all(secret not in (host.prefix / "log").read_text() for host in (first, second, third))


def test_refusals_change_nothing_and_an_interrupted_command_is_repeated(hosts):
    first, second = hosts[:2]
    used, before = first.new_device("ext4"), first.files()
    init = ["dog", "cluster", "init", "--drive", used, *first.own()]
    assert "holds a file system" in first.run(*init).stderr
    assert "DESTROY" in first.run(*init, "--wipe", "--dry-run").stdout
    assert first.files() == before and "ext4" in loop_devices.run("blkid", "-p", used)
    (first.prefix / "broken").touch()
    assert first.run(*init, "--wipe").returncode == 1
    (first.prefix / "broken").unlink()
    first.dog(*init[1:])
    assert first.run(*init).returncode == 3
    wait_until("the signature", lambda: "PMBR" in loop_devices.run("wipefs", used))

    revoked, expired, token = token_of(first), token_of(first, "--for", "1s"), token_of(first)
    first.dog("cluster", "token", "--revoke", revoked)
    wait_until("the token to expire", lambda: len(first.dog("cluster", "token", "--list")) == 1)
    before, join = second.files(), ["dog", "cluster", "join", "--drive", second.new_device(), *second.own()]
    for bad, text in [(revoked, "revoked"), (expired, "expired"), (token[:-3], "not a whole token")]:
        assert text in second.run(*join, bad).stderr
    second.dog("security", "key", second.prefix / "other.key")
    other_key = f"SHEEPDOG_CLUSTER_KEY={second.prefix}/other.key"
    assert second.run("env", other_key, *join, token, "--dry-run").returncode == 0
    config = second.config / "sheep.conf"
    config.write_bytes(before[config] + f'advertise = "{hosts[2].address}"\n'.encode())  # where nothing listens
    closed = " and ".join(f"{second.address}:{second.ports[0] + offset}" for offset in range(2))
    assert f"cannot connect to this machine at {closed}" in second.run(*join, token).stderr
    config.write_bytes(before[config])
    assert second.files() == before and not (second.prefix / "sheep").exists()
    (second.prefix / "token").write_text(f"\ufeff{token[:70]}\r\n{token[70:]}\r\n")
    second.dog(*join[1:], "--token-file", second.prefix / "token")
    assert second.run(*join, token).returncode == 3


def get(host, path):
    """The status and the body of the monitor's reply."""
    connection = http.client.HTTPConnection(host.address, host.ports[3], timeout=10)
    try:
        connection.request("GET", path)
        reply = connection.getresponse()
    except ConnectionError:
        return 0, ""
    return reply.status, reply.read().decode()


def test_the_monitor_shows_what_dog_shows_and_keeps_to_its_cluster(hosts):
    node, monitor = hosts[:2]
    node.init()
    monitor.dog("cluster", "join", token_of(node, "--as", "monitor"))
    for name in ("vm", "old"):
        node.dog("vdi", "create", name, "4M")
    node.dog("vdi", "delete", "old")
    node.dog("cluster", "mute", "SCRUB_OVERDUE")
    wait_until("the mute", lambda: "\nsheepdog_cluster_mutes 1\n" in get(monitor, "/metrics")[1])
    wait_until("the event", lambda: "mute SCRUB_OVERDUE" in get(monitor, "/api/operations")[1])
    operations, status = (json.loads(get(monitor, f"/api/{route}")[1]) for route in ("operations", "status"))
    assert [each["name"] for each in operations["trash"]] == ["old"]
    assert [each["text"] for each in operations["events"]] == [each["text"] for each in node.dog("events")]
    assert [status[key] for key in ("status", "effect")] == [node.dog("status")[key] for key in ("status", "effect")]

    monitor.stop("shepherd")
    node.stop()
    shutil.rmtree(node.prefix / "sheep")
    (node.config / "sheep.conf").write_text(re.sub("(?m)^(existing|disks-only).*", "store-size = 160M",
                                                   (node.config / "sheep.conf").read_text()))
    node.start()
    wait_until("the second cluster", lambda: node.run("dog", "cluster", "format", "--copies", 1).returncode == 0)
    monitor.start("shepherd")
    wait_until("the refusal", lambda: "is not a node of cluster" in get(monitor, "/healthz")[1])
    assert get(monitor, "/healthz")[0] == 503


def test_other_roles_get_only_their_rights(hosts):
    node, monitor, witness, client = hosts[:4]
    node.init()
    node.dog("vdi", "create", "vm", "4M")
    monitor.dog("cluster", "join", token_of(node, "--as", "monitor"))
    wait_until("the monitor", lambda: get(monitor, "/healthz")[0] == 200)
    assert "may not" in monitor.run("dog", "vdi", "delete", "vm").stderr
    assert monitor.run("dog", "cluster", "token").returncode != 0
    witness.dog("cluster", "join", token_of(node, "--as", "witness"), "-b", f"{witness.address}:{witness.ports[4]}")
    assert [each["witness"] for each in witness.dog("node", "list")] == [False, True]
    key = client.dog("cluster", "join", token_of(node, "--as", "client", "--name", "host1"))["key"]
    with open(key) as file:
        user = file.read().split(":")[0]
    credentials = f"tls-creds-psk,id=t,endpoint=client,dir={os.path.dirname(key)},username={user}"
    write = ["qemu-io", "--object", credentials, "-c", "write -P 7 0 1M", "--image-opts",
             f"driver=nbd,host={node.address},port={node.ports[2]},export=vm,tls-creds=t"]
    assert client.run(*write).returncode != 0
    node.dog("vdi", "acl", "vm", "allow", "host1")
    assert client.run(*write).returncode == 0


def test_a_drive_that_appears_late_under_another_name_is_found_by_its_label(hosts):
    host = hosts[0]
    image = loop_devices.create_image(host.prefix / "own", 400)
    with loop_devices.attached(image) as device:
        host.dog("cluster", "init", "--drive", device, *host.own())
        host.dog("vdi", "create", "vm", "8M")
        assert host.run("qemu-io", "-f", "raw", "-c", "write -P 7 0 8M", socket_uri(host, "vm")).returncode == 0
        host.stop()
    host.new_device()  # it takes the old name, unless another test does
    just_booted = ["unshare", "--time", f"--boottime=-{int(time.clock_gettime(time.CLOCK_BOOTTIME))}"]
    assert host.run(*just_booted, "systemctl", "restart", "sheep").returncode == 0
    wait_until("the node to wait", lambda: "waiting for the drive" in (host.prefix / "log").read_text())
    moved = host.devices.enter_context(loop_devices.attached(image))
    wait_healthy(host, 1)
    assert [drive["path"] for drive in host.dog("drive", "list")] == [str(moved)]
    assert "failed" not in host.run("qemu-io", "-f", "raw", "-c", "read -P 7 0 8M", socket_uri(host, "vm")).stdout


def test_a_device_that_dies_fails_no_write(hosts):
    first, _, third = hosts[:3]
    first.init()
    for host in hosts[1:3]:
        host.join(token_of(first))
    first.dog("vdi", "create", "vm", "64M")
    wait_healthy(first, 3)
    device = first.dog("drive", "list", third.name)[0]["path"]
    guest = nbd.NBD()
    guest.connect_uri(socket_uri(first, "vm"))
    for index in range(16):
        if index == 4:
            os.truncate(third.prefix / "image0", 0)
            loop_devices.run("losetup", "--set-capacity", device)
        guest.pwrite(bytes([index + 1]) * 65536, index << 22)
    guest.flush()
    assert all(guest.pread(4096, index << 22) == bytes([index + 1]) * 4096 for index in range(16))
    assert "drive is full" not in (third.prefix / "log").read_text()
    wait_until("the advice", lambda: "dog drive replace" in first.dog("status")["next"]["text"])
    advice = first.dog("status")["next"]["text"].split("`")[1].replace("NEW", str(third.new_device()))
    assert third.run(*advice.split()).returncode == 0
    wait_healthy(first, 3)


def test_restarts_a_new_drive_growing_and_shrinking_under_load(hosts, cluster):
    first = hosts[0]
    first.init()
    token = token_of(first)
    for host in hosts[1:3]:
        host.join(token)
    first.dog("vdi", "create", "vm", "64M")
    # The guest has a gateway of its own, so it needs no reconnect.
    guest = machines.Machine(cluster, 6, first.devices)
    hosts.append(guest)
    with (guest.config / "sheep.conf").open("a") as config:
        config.write(f'gateway = true\nnbd = true\nbind-addr = "{guest.address}"\n'
                     f'seed = "{first.address}:{first.ports[0]}"\ncluster-key = "{first.config}/cluster.key"\n')
    guest.start()
    wait_healthy(first, 4)
    with machines.verified_load(socket_uri(guest, "vm"), 16):
        for host in hosts[:3]:
            assert host.dog("node", "maintenance", host.name)["vdis_not_moved"] == 0
            host.stop()
            host.start()
            wait_healthy(host, 4)
            host.dog("node", "maintenance", host.name, "--end")
        old, new = first.dog("drive", "list", first.name)[0]["path"], first.new_device()
        assert first.dog("drive", "replace", old, new)["state"] == "gone"
        for host in hosts[3:5]:
            host.join(token)
        wait_healthy(first, 6)
        for left, host in [(5, hosts[1]), (4, hosts[2])]:
            first.dog("node", "drain", host.name, "--wait")
            first.dog("node", "stop", host.name)
            wait_until("its removal", lambda left=left: len(first.dog("node", "list")) == left)
        first.stop()
        first.start()
        wait_healthy(first, 4)
        assert [drive["path"] for drive in first.dog("drive", "list", first.name)] == [str(new)]
