"""dog cluster init and join, and the life of the cluster that they make."""
import http.client
import os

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
    first.stop()
    read = third.run("qemu-io", "-r", "-f", "raw", "-c", "read -P 7 0 32M", socket_uri(third, "vm@old"))
    assert read.returncode == 0 and "failed" not in read.stdout
    assert third.dog("status")["status"] == "DEGRADED"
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
    assert second.run(*join, token, "--dry-run").returncode == 0
    assert second.files() == before and not (second.prefix / "sheep").exists()
    (second.prefix / "token").write_text(f"\ufeff{token[:70]}\r\n{token[70:]}\r\n")
    second.dog(*join[1:], "--token-file", second.prefix / "token")
    assert second.run(*join, token).returncode == 3


def healthz(host):
    connection = http.client.HTTPConnection(host.address, host.ports[3], timeout=10)
    try:
        connection.request("GET", "/healthz")
        reply = connection.getresponse()
    except ConnectionError:
        return 0, ""
    return reply.status, reply.read().decode()


def test_other_roles_get_only_their_rights(hosts):
    node, monitor, witness, client = hosts[:4]
    node.init()
    node.dog("vdi", "create", "vm", "4M")
    monitor.dog("cluster", "join", token_of(node, "--as", "monitor"))
    wait_until("the monitor", lambda: healthz(monitor)[0] == 200)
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


def test_a_drive_is_found_by_its_label_under_another_name(hosts):
    host = hosts[0]
    image = loop_devices.create_image(host.prefix / "own", 400)
    with loop_devices.attached(image) as device:
        host.dog("cluster", "init", "--drive", device, *host.own())
        host.dog("vdi", "create", "vm", "8M")
        assert host.run("qemu-io", "-f", "raw", "-c", "write -P 7 0 8M", socket_uri(host, "vm")).returncode == 0
        host.stop()
        moved = host.devices.enter_context(loop_devices.attached(image))
    host.start()
    wait_healthy(host, 1)
    assert [drive["path"] for drive in host.dog("drive", "list")] == [str(moved)]
    assert "failed" not in host.run("qemu-io", "-f", "raw", "-c", "read -P 7 0 8M", socket_uri(host, "vm")).stdout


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
