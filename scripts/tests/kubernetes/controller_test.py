"""The CSI controller against real nodes."""
import itertools
import signal
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing

import nbd
import pytest

from csi_plugin import MIB, Controller, Refused, capability
from interrupter import Interrupter
from local_cluster import BINARIES, LIGHT, TIMEOUT_S, Node, wait_until
from ports import HOST

SHARED = capability("block", "MULTI_NODE_MULTI_WRITER")


@pytest.fixture
def start_controller(cluster):
    with ExitStack() as running:
        sockets = (cluster.directory / f"csi{number}.sock" for number in itertools.count())
        yield lambda *options: running.enter_context(closing(Controller(next(sockets), *options)))


@pytest.fixture
def csi(cluster, start_controller):
    cluster.start(3, *LIGHT)
    return start_controller("-a", cluster.addresses())


def refused(pattern):
    return pytest.raises(Refused, match=pattern)


def names(cluster):
    return sorted(vdi["name"] for vdi in cluster.nodes[0].dog("vdi", "list"))


def connect(node, export):
    client = nbd.NBD()
    client.set_export_name(export)
    client.connect_unix(str(node.nbd_socket))
    return client


def test_bad_requests_change_nothing(cluster, csi):
    volume = csi.create("a", 32)
    snapshot = csi.snapshot("s", volume)
    cluster.nodes[0].dog("pool", "set", "default", "--quota", "100M")
    before = names(cluster)
    for expected, arguments in [
            ("INVALID_ARGUMENT.*'replicas' is unknown.*copies", {"replicas": "2"}),
            ("INVALID_ARGUMENT.*no pool 'ssd'.*dog pool list", {"pool": "ssd"}),
            ("INVALID_ARGUMENT.*from 1 to 31", {"copies": "258"}),
            ("INVALID_ARGUMENT.*not both", {"copies": "2", "copy_policy": "2:1"}),
            ("INVALID_ARGUMENT.*between 1 and 3", {"min_copies": "4"}),
            ("INVALID_ARGUMENT.*may mean bits", {"bandwidth": "100Mbit"}),
            ("INVALID_ARGUMENT.*needs a sustained rate", {"burst_iops": "5"}),
            ("INVALID_ARGUMENT.*volumeMode: Block", {"access": capability("ext4", "MULTI_NODE_MULTI_WRITER")}),
            ("INVALID_ARGUMENT.*use ext4 or xfs", {"access": capability("btrfs")}),
            ("INVALID_ARGUMENT.*negative", {"mib": -1}),
            ("RESOURCE_EXHAUSTED", {"copies": "4"}),
            ("RESOURCE_EXHAUSTED.*quota", {"mib": 200}),
            ("RESOURCE_EXHAUSTED.*quota", {"mib": 200, "source": snapshot}),
            ("OUT_OF_RANGE.*at least that size", {"source": snapshot}),
            ("OUT_OF_RANGE.*16 PiB", {"mib": 1 << 42}),
            ("NOT_FOUND", {"source": "csi-a@none"})]:
        with refused(expected):
            csi.create("b", **arguments)
    for arguments in ({"mib": 64}, {"copies": "2"}, {"source": snapshot}):
        with refused("ALREADY_EXISTS"):
            csi.create("a", **arguments)
    with refused("OUT_OF_RANGE.*cannot be smaller"):
        csi.ControllerExpandVolume(volume_id=volume, capacity_range={"limit_bytes": MIB})
    smaller = csi.ControllerExpandVolume(volume_id=volume, capacity_range={"required_bytes": MIB})
    assert smaller.capacity_bytes == 32 * MIB
    csi.DeleteSnapshot(snapshot_id=volume)
    csi.DeleteVolume(volume_id=snapshot)
    assert names(cluster) == before
    assert csi.GetSnapshot(snapshot_id=snapshot).snapshot.ready_to_use
    assert csi.GetCapacity().available_capacity == 68 * MIB


@pytest.mark.parametrize("expected, arguments", [
    ("INVALID_ARGUMENT.*between 1 and 3", {"min_copies": "4"}), ("RESOURCE_EXHAUSTED.*4 zones", {"copies": "4"}),
    ("RESOURCE_EXHAUSTED.*quota", {"mib": 200})])
def test_a_refused_clone_takes_no_snapshot_of_its_source(cluster, csi, expected, arguments):
    node, volume = cluster.nodes[0], csi.create("a")
    node.dog("pool", "set", "default", "--quota", "100M")
    before = node.dog("vdi", "tree")
    with refused(expected):
        csi.create("b", source=volume, **arguments)
    assert node.dog("vdi", "tree") == before


def test_a_class_sets_the_minimum_and_durable_writes(cluster, csi):
    def settings(volume):
        info = cluster.nodes[0].dog("vdi", "info", volume)
        return info["min_copies"], info["durable_writes"]

    cluster.nodes[0].dog("cluster", "alter-copy", "--min-copies", 2)
    volume = csi.create("a", copies="2", min_copies="auto", durable_writes="on")
    assert settings(volume) == (1, True)
    assert settings(csi.create("b", source=volume, copies="2")) == (2, False)
    log = csi.socket.with_suffix(".log").read_text()
    assert "'csi-b' stop whenever one node is down" in log and "'csi-a' stop" not in log
    with refused("INVALID_ARGUMENT.*on or off"):
        csi.create("c", durable_writes="1")


def test_sizes_and_the_capacity_follow_the_capability(cluster, csi):
    small = csi.create("a", 1, access=SHARED)
    with refused("ALREADY_EXISTS"):
        csi.create("a", 1, access=capability("xfs"))
    assert cluster.nodes[0].dog("vdi", "info", csi.create("b", 1, small, capability("xfs")))["size"] == 300 * MIB
    for access, supported in [(SHARED, True), ({"mount": {}}, True),
                              (capability("ext4", "MULTI_NODE_MULTI_WRITER"), False)]:
        assert (csi.GetCapacity(volume_capabilities=[access]).available_capacity > 0) == supported


@pytest.mark.parametrize("has_key", [False, True])
def test_a_listed_node_outside_the_cluster_is_skipped(cluster, start_controller, request, monkeypatch, has_key):
    cluster.start(1, *LIGHT)
    key = ["--cluster-key", request.getfixturevalue("cluster_key")] if has_key else []
    monkeypatch.delenv("SHEEPDOG_CLUSTER_KEY", raising=False)
    alone = Node(cluster.directory / "alone", cluster.ports[2], cluster.ports[4], [*LIGHT, *key])
    cluster.nodes.insert(0, alone)
    alone.start()
    with refused("UNAUTHENTICATED" if has_key else "UNAVAILABLE.*not formatted"):
        start_controller("-a", f"{HOST}:{alone.port}").create("a")
    assert start_controller("-a", cluster.addresses()).create("a") == "csi-a"


def test_any_name_gets_its_own_volume_and_is_listed_once(csi):
    made = [csi.create(name) for name in ("a b", "a-b", "a/b@c?d", "ü" * 64, "ü" * 63, "x.new-1")]
    assert max(len(csi.snapshot("ü" * 63 + str(number), volume)) for number, volume in enumerate(made)) <= 128
    first = csi.ListVolumes(max_entries=4)
    csi.DeleteVolume(volume_id=first.entries[0].volume.volume_id)
    rest = csi.ListVolumes(starting_token=first.next_token)
    assert [entry.volume.volume_id for entry in (*first.entries, *rest.entries)] == sorted(made)


@pytest.mark.parametrize("trash", [False, True])
def test_a_snapshot_outlives_its_volume(cluster, csi, trash):
    node = cluster.nodes[0]
    if trash:
        node.dog("trash", "retention", "1d")
    volume = csi.create("a", copies="1", iops="500")
    connect(node, volume).pwrite(b"x" * 4096, 0)
    snapshot = csi.snapshot("s", volume)
    csi.DeleteVolume(volume_id=volume)
    assert (volume in str(node.dog("trash", "list"))) == trash
    assert csi.snapshot("s", volume) == snapshot
    assert len(csi.ListSnapshots(source_volume_id=volume).entries) == 1
    restored = csi.create("b", 32, snapshot)
    csi.DeleteSnapshot(snapshot_id=snapshot)
    wait_until("the redundancy of the new class", lambda: node.dog("vdi", "info", restored)["copies"] == 3)
    assert csi.create("b", 32, snapshot) == restored
    client = connect(node, restored)
    assert (client.get_size(), client.pread(4096, 0)) == (32 * MIB, b"x" * 4096)


def test_a_clone_moves_to_the_pool_of_its_class(cluster, start_controller):
    node = cluster.start(2, *LIGHT, each=[("--class", "ssd"), ("--class", "hdd")])[0]
    for pool in ("ssd", "hdd"):
        node.dog("pool", "create", pool, "--class", pool, "--copies", 1)
    csi = start_controller("-a", cluster.addresses(), "--timeout", TIMEOUT_S)
    source = csi.create("a", pool="ssd")
    connect(node, source).pwrite(b"x" * 4096, 0)
    clone = csi.create("b", source=source, pool="hdd")
    csi.snapshot("s", clone)  # waits for the move
    assert [node.dog("vdi", "info", each)["pool"] for each in (source, clone)] == ["ssd", "hdd"]
    assert "SHARES_OTHER_POOL" not in node.run_dog("--json", "cluster", "check").stdout
    assert connect(node, clone).pread(4096, 0) == b"x" * 4096


def test_a_group_is_deleted_whole_or_not_at_all(cluster, csi):
    volumes = [csi.create(name) for name in "abc"]
    group = csi.CreateVolumeGroupSnapshot(name="g", source_volume_ids=volumes[:2]).group_snapshot
    members = [each.snapshot_id for each in group.snapshots]
    named = {"group_snapshot_id": group.group_snapshot_id, "snapshot_ids": members}
    with refused("ALREADY_EXISTS"):
        csi.CreateVolumeGroupSnapshot(name="g", source_volume_ids=volumes)
    with refused("INVALID_ARGUMENT.*belongs to a group"):
        csi.DeleteSnapshot(snapshot_id=members[0])
    with refused("INVALID_ARGUMENT.*other snapshots"):
        csi.DeleteVolumeGroupSnapshot(**named | {"snapshot_ids": members[:1]})
    cluster.nodes[0].dog("vdi", "protect", members[1])
    with refused("FAILED_PRECONDITION.*protected"):
        csi.DeleteVolumeGroupSnapshot(**named)
    assert csi.GetVolumeGroupSnapshot(**named).group_snapshot == group


def test_detaching_fences_exactly_that_node(cluster, csi):
    volume = csi.create("a", access=SHARED)
    csi.attach(volume, "a")
    with refused("FAILED_PRECONDITION.*csi~a"):
        csi.attach(volume, "b")
    with refused("ALREADY_EXISTS"):
        csi.attach(volume, "a", SHARED)
    with refused("FAILED_PRECONDITION"):
        csi.DeleteVolume(volume_id=volume)
    csi.ControllerUnpublishVolume(volume_id=volume)

    clients = {}
    for name, node in zip("ab", cluster.nodes):
        csi.attach(volume, name, SHARED)
        clients[name] = connect(node, f"{volume}?exclusive=csi~{name}")
        clients[name].pwrite(name.encode() * 512, 0)
    for name in "aac":
        csi.detach(volume, name)
    with pytest.raises(nbd.Error, match="not permitted"):
        clients["a"].pwrite(b"a" * 512, 0)
    assert clients["b"].pread(512, 0) == b"b" * 512
    assert csi.ListVolumes().entries[0].status.published_node_ids == ["csi~b"]

    node = cluster.nodes[0]
    assert node.run_dog("vdi", "lock", "register", volume, "ha~c").returncode == 9
    assert node.run_dog("vdi", "lock", "unregister", volume, "ha~c").returncode == 5
    node.dog("vdi", "lock", "register", volume, "ha~c", "--group", "writers")
    lock = node.dog("vdi", "lock", "unregister", volume, "csi~b")
    assert (lock["registered"], lock["fenced"]) == (["ha~c"], [])


def test_a_page_costs_only_its_entries_and_snapshots_hide_no_volume(cluster, start_controller):
    node = cluster.start(1, *LIGHT)[0]
    with closing(Interrupter(node)) as proxy:
        csi = start_controller("-a", proxy.address)
        made = [csi.create(f"v{number:02}") for number in range(60)]
        for number in range(20):
            node.dog("vdi", "create", f"another{number}", "1M")
        proxy.reply_bytes = 0
        assert len(csi.ListVolumes().entries) == 60
        whole, listed, token = proxy.reply_bytes, [], ""
        proxy.reply_bytes = 0
        while token or not listed:
            page = csi.ListVolumes(max_entries=10, starting_token=token)
            listed += [entry.volume.volume_id for entry in page.entries]
            token = page.next_token
            for volume in (made[0], made[-1]):
                node.dog("vdi", "snapshot", volume, "-s", f"s{len(listed)}")
        assert listed == made
        assert proxy.reply_bytes < 2 * whole
        assert len(csi.ListSnapshots(source_volume_id=made[0]).entries) == 6
        assert not csi.ListSnapshots(snapshot_id=f"{made[0]}@s1").entries


@pytest.mark.parametrize("killed", [True, False], ids=["killed", "reply-lost"])
def test_every_call_survives_an_interruption_after_each_of_its_requests(cluster, start_controller, killed):
    node = cluster.start(3, *LIGHT)[0]
    with closing(Interrupter(node, drops_reply=True)) as proxy:
        csi = start_controller("-a", proxy.address)
        proxy.interrupt = (lambda: (csi.close(), csi.start())) if killed else lambda: None

        def twice(call, *arguments, **fields):
            proxy.countdown = step
            try:
                call(*arguments, **fields)
            except Refused as refusal:
                assert str(refusal).startswith("UNAVAILABLE")
            interrupted.append(proxy.countdown <= 0)
            proxy.countdown = 0
            return call(*arguments, **fields)

        for step in itertools.count(3):  # the first two only open the session
            interrupted = []
            first = twice(csi.create, "a", copies="2")
            twice(csi.attach, first, "n")
            twice(csi.ControllerExpandVolume, volume_id=first, capacity_range={"required_bytes": 20 * MIB})
            snapshot = twice(csi.snapshot, "s", first)
            second = twice(csi.create, "b", 32, snapshot, copies="2", min_copies="2", bandwidth="10Mi")
            made = node.dog("vdi", "info", second)
            assert (made["size"], made["min_copies"], made["limits"]["bandwidth"]) == (32 * MIB, 2, 10 * MIB)
            group = twice(csi.CreateVolumeGroupSnapshot, name="g", source_volume_ids=[first, second]).group_snapshot
            assert len(csi.ListSnapshots().entries) == 3
            twice(csi.DeleteVolumeGroupSnapshot, group_snapshot_id=group.group_snapshot_id,
                  snapshot_ids=[each.snapshot_id for each in group.snapshots])
            twice(csi.DeleteSnapshot, snapshot_id=snapshot)
            twice(csi.detach, first, "n")
            for volume in (first, second):
                twice(csi.DeleteVolume, volume_id=volume)
            assert names(cluster) == [] and not csi.ListSnapshots().entries
            if not any(interrupted):
                break
        assert step > 10


def test_a_retry_is_aborted_while_the_first_call_runs(cluster, start_controller):
    with closing(Interrupter(cluster.start(1, *LIGHT)[0])) as proxy, ThreadPoolExecutor() as threads:
        csi, resume = start_controller("-a", proxy.address), threading.Event()
        proxy.countdown, proxy.interrupt = 1, lambda: resume.wait(60)
        threads.submit(csi.create, "a")
        wait_until("the first call", lambda: proxy.countdown == 0)
        with refused("ABORTED"):
            csi.create("a")
        resume.set()


def test_a_clone_is_not_reported_before_the_owner_of_its_source_has_made_the_cut(cluster, start_controller):
    nodes = cluster.start(3, *LIGHT, "--heartbeat-timeout", "600000")
    leader = next(each["address"] for each in nodes[0].dog("node", "list") if each["leader"])
    owner, other = [node for node in nodes if f"{HOST}:{node.port}" != leader][:2]
    other.dog("vdi", "create", "source", "16M")
    guest = connect(owner, "source")
    guest.pwrite(b"x" * 512, 0)
    owner.process.send_signal(signal.SIGSTOP)
    csi = start_controller("-a", leader, "--timeout", 2)
    with ThreadPoolExecutor() as threads:
        try:
            by_dog = threads.submit(other.dog, "vdi", "clone", "source", "by-dog")
            wait_until("dog's request", lambda: other.run_dog("vdi", "list", "by-dog").returncode == 0)
            with refused("ABORTED"):
                csi.create("a", 16, "source")
            assert not by_dog.done()
        finally:
            owner.process.send_signal(signal.SIGCONT)
        by_dog.result()
    clones = ["by-dog", start_controller("-a", leader).create("a", 16, "source")]
    guest.pwrite(b"y" * 512, 0)
    assert [bytes(connect(other, clone).pread(512, 0)) for clone in clones] == [b"x" * 512] * 2


def test_a_node_without_a_majority_is_not_believed(cluster, csi, start_controller):
    volume = csi.create("a")
    connect(cluster.nodes[1], volume).pwrite(b"x" * 512, 0)
    assert not csi.ControllerGetVolume(volume_id=volume).status.volume_condition.abnormal
    cluster.nodes[0].kill()
    later = csi.create("b")
    wait_until("the condition", lambda: csi.ControllerGetVolume(volume_id=volume).status.volume_condition.abnormal)
    assert "2 of 3" in csi.ControllerGetVolumeHealth(volume_id=volume).volume_health.health_statuses[0].message
    for node in cluster.nodes[1:]:
        node.process.send_signal(signal.SIGSTOP)
    cluster.nodes[0].start()
    with refused("UNAVAILABLE"):
        start_controller("-a", f"{HOST}:{cluster.nodes[0].port}", "--timeout", 3).ControllerGetVolume(volume_id=later)


def test_a_full_pool_takes_no_volume_snapshot_or_growth(cluster, start_controller):
    node = cluster.start(1, *LIGHT, "--store", "extent", "--store-size", "128")[0]
    node.dog("vdi", "create", "filler", "1G")
    client = connect(node, "filler")
    with pytest.raises(nbd.Error, match="No space"):
        for offset in range(0, 1024 * MIB, MIB):
            client.pwrite(b"x" * MIB, offset, nbd.CMD_FLAG_FUA)
    csi = start_controller("-a", cluster.addresses())
    wait_until("the node to report it", lambda: csi.GetCapacity().maximum_volume_size.value == 0)
    with refused("RESOURCE_EXHAUSTED.*is full"):
        csi.create("a")
    with refused("RESOURCE_EXHAUSTED.*is full"):
        csi.snapshot("s", "filler")
    with refused("RESOURCE_EXHAUSTED.*is full"):
        csi.ControllerExpandVolume(volume_id="filler", capacity_range={"required_bytes": 2048 * MIB})
    assert [(vdi["name"], vdi["size"]) for vdi in node.dog("vdi", "list")] == [("filler", 1024 * MIB)]


@pytest.mark.parametrize("option", ["--cluster-key", "--tls-certificates"])
def test_only_the_key_of_an_admin_works(cluster, start_controller, monkeypatch, option):
    monkeypatch.chdir(cluster.directory)
    if option == "--cluster-key":
        commands = ["key own", "key other", "issue monitor weak --cluster-key own"]
        node, admin, other, weak = "own", "own", "other", "weak/keys.psk"
    else:
        commands = ["init ca", "init ca2", f"issue node n --ca ca --address {HOST}", "issue admin a --ca ca",
                    "issue admin a --ca ca2", "issue monitor m --ca ca"]
        node, admin, other, weak = "ca/n", "ca/a", "ca2/a", "ca/m"
    for command in commands:
        subprocess.run([BINARIES / "dog", "security", *command.split()], check=True)
    with monkeypatch.context() as for_dog:
        for_dog.setenv("SHEEPDOG" + option[1:].upper().replace("-", "_"), admin)
        cluster.start(1, *LIGHT, option, node)
    for expected, keys in [("UNAUTHENTICATED", []), ("UNAUTHENTICATED", [option, "missing"]),
                           ("UNAUTHENTICATED", [option, other]), ("PERMISSION_DENIED", [option, weak])]:
        with refused(f"{expected}.*Secret"):
            start_controller("-a", cluster.addresses(), *keys).create("a")
    assert cluster.nodes[0].dog(option, admin, "vdi", "list") == []
    assert start_controller("-a", cluster.addresses(), option, admin).create("a") == "csi-a"
