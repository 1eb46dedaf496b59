"""A data drive that really hangs holds up neither its node nor the node's other drive."""
import contextlib
import itertools
import subprocess

import nbd
import pytest

import loop_devices
from local_cluster import LIGHT, wait_until
from loop_devices import attached, create_image, frozen, mounted

pytestmark = pytest.mark.skipif(not loop_devices.AVAILABLE, reason="needs root and loop devices")

OPTIONS = (*LIGHT, "--disk-timeout", "6")
STORES = {"extent": ("--store", "extent", "--store-size", "256M", "--store-memory", "16"), "plain": ()}
DRIVES = [("raw", "extent"), *itertools.product(("ext4", "xfs"), STORES)]
QUICK = ("ext4", "extent", "auto", 2)
MATRIX = [(*drive, engine, loops) for drive in DRIVES for engine in ("auto", "threads") for loops in (1, 2)]
GUESTS = "abcd"


@contextlib.contextmanager
def drive_that_can_hang(cluster, kind):
    """Yields the drive, and the file system whose freeze makes it hang."""
    top = cluster.directory
    with mounted(create_image(top / "under.img", 900, "ext4"), top / "under") as under:
        image = create_image(under / "drive.img", 600, None if kind == "raw" else kind)
        with attached(image) if kind == "raw" else mounted(image, top / "drive") as drive:
            try:
                yield drive, under
            finally:
                cluster.kill()


@contextlib.contextmanager
def guests(node):
    """Deep queues, which fill the device's own. Their end must be without an error."""
    for name in GUESTS:
        node.dog("vdi", "create", name, "24M")
    jobs = [word for name in GUESTS for word in (f"--name={name}", f"--uri={node.nbd_uri(name)}")]
    fio = ["fio", "--thread", "--ioengine=nbd"]
    loop_devices.run(*fio, "--rw=write", "--bs=1M", "--end_fsync=1", *jobs)
    fio += ["--rw=randrw", "--bs=4k", "--iodepth=128", "--rate_iops=250,50", "--rwmixread=84", "--time_based",
            "--runtime=300", *jobs]
    with subprocess.Popen(fio, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        try:
            yield
            assert process.poll() is None
            process.terminate()
            output = process.communicate(timeout=60)[0]
            assert output.count("err= 0") == len(GUESTS), output
        finally:
            process.kill()


def drives_of(node):
    return {drive["path"]: drive for drive in node.dog("node", "md", "info")}


def state_of(node, drive):
    return drives_of(node)[str(drive)]["state"]


def write_and_read(node, name):
    node.dog("vdi", "create", name, "32M")
    client = nbd.NBD()
    client.connect_uri(node.nbd_uri(name))
    for offset in range(0, 32 << 20, 4 << 20):
        client.pwrite(b"d" * 4096, offset, nbd.CMD_FLAG_FUA)
        assert client.pread(4096, offset) == b"d" * 4096
    client.shutdown()


def has_exited(process):
    """The kernel keeps a process as a zombie until the calls of all its threads have returned."""
    with open(f"/proc/{process.pid}/stat", encoding="ascii") as stat:
        return stat.read().split()[2] == "Z"


@pytest.mark.parametrize("kind, store, engine, loops",
                         [pytest.param(*each, marks=() if each == QUICK else pytest.mark.long) for each in MATRIX])
def test_the_node_drops_the_drive_and_can_still_stop(cluster, kind, store, engine, loops):
    top = cluster.directory
    # Objects are spread by size, so the two drives have the same.
    with (mounted(create_image(top / "good.img", 600, "ext4"), top / "good") as good,
          drive_that_can_hang(cluster, kind) as (drive, under)):
        own = ["--loops", loops, "--io-engine", engine, "--disks-only", "--disk", good]
        plugged = loops == 1
        node = cluster.start(3, *OPTIONS, *STORES[store], each=[own if plugged else [*own, "--disk", drive], [], []])[0]
        if plugged:
            node.dog("node", "md", "plug", drive)
        with contextlib.ExitStack() as hang:
            with guests(node):
                wait_until("objects on the drive", lambda: drives_of(node)[str(drive)]["objects"] > 3)
                hang.enter_context(frozen(under))
                if kind != "raw":  # a journal commit that hangs blocks even the submission of writes
                    subprocess.Popen(["sync", "--file-system", drive])
                wait_until("the drive to be dropped", lambda: state_of(node, drive) == "gone")
                write_and_read(node, "later")
            assert state_of(node, good) == "used"
            node.process.terminate()
            wait_until("the node's exit", lambda: has_exited(node.process))
        assert node.process.wait() == 0


@pytest.mark.long
@pytest.mark.parametrize("kind", ["raw", "ext4"])
def test_a_drive_that_hangs_when_it_is_opened_is_refused(cluster, kind):
    with drive_that_can_hang(cluster, kind) as (drive, under):
        (node,) = cluster.start(1, *OPTIONS, "--loops", "1")
        first = node.process
        with frozen(under):
            result = node.run_dog("node", "md", "plug", drive)
            assert "it does not respond" in result.stderr
            write_and_read(node, "before")
            first.terminate()
            wait_until("the node's exit", lambda: has_exited(first))
            node.options += ["--disk", drive]
            node.start()
            write_and_read(node, "after")
            assert state_of(node, drive) == "refused"
        assert first.wait() == 0
