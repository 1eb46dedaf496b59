"""The node plugin in guests. The tests make the calls of the kubelet and the attacher."""
import signal
import subprocess
from contextlib import ExitStack, closing

import pytest

from csi_guest import VERIFIER, WRITER, PluginGuest, start_sheep
from csi_plugin import MIB, Refused, capability
from local_cluster import BINARIES, wait_until
from ports import HOST

pytestmark = pytest.mark.kubernetes
NOTHING_MAPPED = "eventually eval '! ls /sys/block/nbd*/pid && ! ls /run/sheepdog-map/*.json'"


@pytest.fixture
def boot(cluster):
    with ExitStack() as running:
        def start(number=1, programs=(), host_pid=True):
            guest = running.enter_context(closing(PluginGuest(cluster, number, programs)))
            guest.start_plugin(host_pid)
            return guest
        yield start


def start_writer(guest, path):
    guest.run(f"( (cd {path} && {WRITER}) >/tmp/written 2>&1; echo $? >/tmp/code) &")
    writes_on(guest)


def writes_on(guest):
    guest.run("n=$(wc -l </tmp/written); eventually eval '[ -e /tmp/code -o $(wc -l </tmp/written) -gt $((n + 1)) ]' "
              "&& tail -n 3 /tmp/written && [ ! -e /tmp/code ]")


def test_csi_sanity(cluster, boot):
    start_sheep(cluster)
    guest = boot(programs=["csi-sanity"])
    for access in ("mount", "block"):
        output = guest.run("csi-sanity --ginkgo.no-color --csi.endpoint /run/csi.sock --csi.mountdir /disk/target "
                           f"--csi.stagingdir /disk/staged --csi.testvolumeaccesstype {access}")
        print(output[-200:])
        assert "89 Passed | 0 Failed" in output  # it skips the tests of a capability that is not advertised
    guest.run(NOTHING_MAPPED)


@pytest.mark.parametrize("tls, host_pid, kind", [(False, False, "ext4"), (True, False, "ext4"), (True, True, "xfs")])
def test_writes_go_on_through_restarts_and_an_outage(cluster, boot, monkeypatch, tls, host_pid, kind):
    key = cluster.directory / "key"
    if tls:
        subprocess.run([BINARIES / "dog", "security", "key", key], check=True)
        monkeypatch.setenv("SHEEPDOG_CLUSTER_KEY", str(key))
    nodes = start_sheep(cluster, 3, *(["--cluster-key", key] if tls else []))
    if tls and host_pid:
        nodes[0].dog("cluster", "secure", "on")
    guest, access = boot(host_pid=host_pid), capability(kind)
    volume = guest.csi.create("a", 300, access=access)
    path = guest.mount(volume, access)
    start_writer(guest, path)

    guest.kill_plugin()
    if host_pid:  # the device then needs neither the plugin nor its Secret, and a wrong key does not reach it
        subprocess.run([BINARIES / "dog", "security", "key", key.with_name("wrong")], check=True)
        guest.run(f"mv /key /key.away && echo {key.with_name('wrong').read_bytes().hex()} | xxd -r -p >/key && "
                  "chmod 600 /key")
        guest.start_plugin()
        with pytest.raises(Refused, match="UNAUTHENTICATED.*Secret"):
            guest.stage(volume, access)
        guest.kill_plugin()
    else:
        guest.run("eventually eval '! grep -x sheepdog-map /proc/[0-9]*/comm | grep .'")
        guest.start_plugin(host_pid)
    writes_on(guest)
    guest.serving_node(cluster, volume).kill()
    writes_on(guest)
    if host_pid:
        guest.run("mv /key.away /key")
        guest.start_plugin()

    survivor = guest.serving_node(cluster, volume)  # it keeps the connection, without a majority
    for node in set(nodes) - {survivor}:
        node.kill()
    wait_until("the condition", lambda: "I/O waits" in guest.stats(volume).volume_condition.message)
    with pytest.raises(Refused, match="UNAVAILABLE.*cannot be flushed"):  # instead of blocking
        guest.csi.NodeUnstageVolume(volume_id=volume, path=f"/disk/staged/{volume}")
    for node in set(nodes) - {survivor}:
        node.start()
    writes_on(guest)

    larger = {"volume_id": volume, "capacity_range": {"required_bytes": 600 * MIB}}
    guest.csi.ControllerExpandVolume(**larger)
    guest.csi.NodeExpandVolume(volume_path=path, **larger)
    assert guest.stats(volume).usage[0].total > 500 * MIB
    guest.run(f"cp /opt/sheepdog-csi {path}/large && touch {path}/stop && eventually grep -x 0 /tmp/code")
    guest.unmount(volume)
    guest.mount(volume, access)
    assert guest.run(f"(cd {path} && cmp large /opt/sheepdog-csi && {VERIFIER})") == guest.run("tail -n 1 /tmp/written")
    guest.expect_no_io_error()


def test_a_second_node_takes_volumes_from_a_frozen_one(cluster, boot):
    start_sheep(cluster)
    first, second = boot(1), boot(2)
    shared = capability("block", "MULTI_NODE_MULTI_WRITER")
    files, raw = first.csi.create("files"), first.csi.create("raw", access=shared)
    path, device = first.mount(files), first.mount(raw, shared)
    second.mount(raw, shared)
    second.stage(raw, capability("block"))  # the kubelet names only the first mode of a claim
    read_raw = f"dd if={device} count=1 iflag=direct 2>/dev/null | head -n 1"
    first.run(f"echo first >{path}/f && sync && echo first | dd of={device} conv=fsync")
    assert second.run(read_raw) == "first"
    with pytest.raises(Refused, match="FAILED_PRECONDITION.*guest1"):
        second.mount(files)
    # With its supervisors stopped, only the cluster can refuse the first node's writes.
    first.run("stopped=$(grep -lx sheepdog-map /proc/[0-9]*/comm | cut -d/ -f3); kill -STOP $stopped")
    first.process.send_signal(signal.SIGSTOP)

    for volume in (files, raw):
        second.csi.detach(volume, first.name)
    second.mount(files)
    second.run(f"grep first {path}/f && echo second >{path}/f && sync && echo second | dd of={device} conv=fsync")
    first.process.send_signal(signal.SIGCONT)
    for target in (f"{path}/f", device):
        first.run(f"! echo stale | dd of={target} conv=fsync,notrunc")
    assert second.run(read_raw) == "second"
    first.run("kill -CONT $stopped")
    wait_until("the condition", lambda: "device has failed" in first.stats(files).volume_condition.message)
    with pytest.raises(Refused, match="FAILED_PRECONDITION.*not attached"):
        first.stage(files)

    second.unmount(files)
    first.csi.NodeUnpublishVolume(volume_id=files, path=path)
    first.mount(files)  # over the failed device, which was never unstaged
    assert first.run(f"cat {path}/f") == "second"
    for volume in (files, raw):
        first.unmount(volume)
    first.run(NOTHING_MAPPED)
    second.expect_no_io_error()


def test_only_an_empty_volume_is_formatted(cluster, boot):
    nodes = start_sheep(cluster)
    guest, block = boot(), capability("block")
    volume = guest.csi.create("a")
    guest.run("rmmod nbd")
    with pytest.raises(Refused, match="FAILED_PRECONDITION.*modprobe nbd"):
        guest.mount(volume)
    guest.run("insmod /lib/nbd.ko")
    path = guest.mount(volume)
    guest.run("unshare -m sh -c 'touch /tmp/copied; sleep 9999' & eventually ls /tmp/copied")  # as a backup pod does
    guest.unmount(volume)
    with pytest.raises(Refused, match="FAILED_PRECONDITION.*holds ext4"):
        guest.mount(volume, capability("xfs"))
    guest.mount(volume, block)
    damaged = guest.run(f"dd if=/dev/zero of={path} bs=4k count=1 conv=fsync 2>/dev/null && md5sum {path}")
    guest.unmount(volume)
    for each in (volume, guest.csi.create("clone", source=volume)):
        with pytest.raises(Refused, match="FAILED_PRECONDITION.*is not formatted"):
            guest.mount(each)
    guest.run(NOTHING_MAPPED)
    guest.mount(volume, block, readonly=True)
    assert guest.run(f"! dd if=/dev/urandom of={path} count=1 conv=fsync 2>/dev/null && md5sum {path}") == damaged
    guest.unmount(volume)

    # This mkfs leaves its superblock incomplete, and kills the plugin.
    for kind, byte in (("ext4", 1080), ("xfs", 126)):
        access = capability(kind)
        volume = guest.csi.create(kind, access=access)
        guest.run(f"mv /opt/mkfs.{kind} /tmp && printf '%s\\n' '#!/bin/sh' '/tmp/mkfs.{kind} \"$@\"' 'echo | dd "
                  f"of=/dev/sheepdog/{volume} bs=1 seek={byte} conv=fsync; kill -9 $PPID' >/opt/mkfs.{kind} && "
                  f"chmod +x /opt/mkfs.{kind}")
        with pytest.raises(Refused, match="UNAVAILABLE"):
            guest.mount(volume, access)
        guest.run(f"mv /tmp/mkfs.{kind} /opt")
        guest.start_plugin()
        guest.run(f"touch {guest.mount(volume, access)}/f")
        assert nodes[0].run_dog("vdi", "getattr", volume, "csi-formatting").returncode == 5
        guest.unmount(volume)

    # As if the plugin was killed between creating a device and storing its mapping.
    guest.csi.attach(volume, guest.name, block)
    guest.stage(volume, block)
    guest.run("kill -9 $(grep -lx sheepdog-map /proc/[0-9]*/comm | cut -d/ -f3); rm /run/sheepdog-map/*.json")
    guest.mount(volume, block)
    guest.unmount(volume)
    guest.run(NOTHING_MAPPED)


def test_a_larger_copy_has_the_synced_files_and_mounts_beside_its_source(cluster, boot):
    start_sheep(cluster)
    guest = boot()
    for kind in ("ext4", "xfs"):
        access, readers = capability(kind), capability(kind, "MULTI_NODE_READER_ONLY")
        source = guest.csi.create(kind, 300, access=access, copy_policy="2:1")
        guest.run(f"echo synced | dd of={guest.mount(source, access)}/f conv=fsync")
        copy = guest.csi.create(f"{kind}-copy", 600, guest.csi.snapshot(kind, source), access)
        with pytest.raises(Refused, match="FAILED_PRECONDITION.*mounted once"):
            guest.mount(copy, readers)
        guest.csi.detach(copy, guest.name)
        for how in (access, readers):
            path = guest.mount(copy, how, readonly=True)
            guest.run(f"grep synced {path}/f && ! touch {path}/g")
            assert guest.stats(copy).usage[0].total > 500 * MIB
            with pytest.raises(Refused, match="NOT_FOUND"):
                guest.csi.NodeExpandVolume(volume_id=source, volume_path=path)
            guest.csi.NodeUnpublishVolume(volume_id=source, path=path)
            guest.csi.NodeUnstageVolume(volume_id=source, path=f"/disk/staged/{copy}")
            guest.run(f"ls {path}/f /disk/staged/{copy}/f /disk/{source}/f")  # the wrong IDs have changed nothing
            guest.unmount(copy)


def test_two_nodes_and_a_witness_survive_the_loss_of_one(cluster, boot):
    nodes = start_sheep(cluster, 2)
    command = [BINARIES / "shepherd", "--witness", f"--listen={HOST}:{cluster.ports[10]}", f"-p{cluster.ports[12]}",
               f"--seed={HOST}:{nodes[0].port}", "--directory", cluster.directory / "witness"]
    with subprocess.Popen(command) as witness, ExitStack() as running:
        running.callback(witness.kill)
        guest = boot()
        wait_until("three voters", lambda: sum(node["voter"] for node in nodes[0].dog("node", "list")) == 3)
        volume = guest.csi.create("a")
        start_writer(guest, guest.mount(volume))
        guest.serving_node(cluster, volume).kill()
        writes_on(guest)
        guest.mount(guest.csi.create("b"))
        guest.expect_no_io_error()
