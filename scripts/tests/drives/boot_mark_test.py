"""A node's boot number advances exactly if its new process may lack writes that the last one acknowledged."""
import struct

import pytest

import loop_devices
from local_cluster import LIGHT, wait_until
from loop_devices import attached, create_image, mounted

pytestmark = pytest.mark.skipif(not loop_devices.AVAILABLE, reason="needs root and loop devices")


def number_of(node):
    return struct.unpack_from("Q", (node.directory / ".boot").read_bytes(), 16)[0]


def start(node, runner=()):
    node.start(runner)
    wait_until("the node to serve", lambda: node.run_dog("vdi", "list").returncode == 0)
    return number_of(node)


@pytest.mark.parametrize("kind", ["raw", "ext4", "xfs", "btrfs"])
def test_only_a_new_attachment_after_a_kill_counts(cluster, kind):
    image = create_image(cluster.directory / "image", 400, None if kind == "raw" else kind)
    link = cluster.directory / "drive"

    def attach():
        return attached(image) if kind == "raw" else mounted(image, cluster.directory / "mount")

    def run_on(drive, action):
        link.unlink(missing_ok=True)
        link.symlink_to(drive)
        try:
            return action()
        finally:
            node.kill()

    def stop_cleanly():
        number = start(node)
        node.process.terminate()
        assert node.process.wait() == 0
        return number

    (node,) = cluster.start(1, *LIGHT)
    first = number_of(node)
    node.options += ["--disk", link]
    with attach() as drive:
        run_on(drive, lambda: node.dog("node", "md", "plug", link))
    with attach() as drive:
        assert run_on(drive, lambda: start(node)) == first + 1
        assert run_on(drive, lambda: start(node, ["unshare", "--mount"])) == first + 1
        assert run_on(drive, stop_cleanly) == first + 1
    with attach() as drive:
        assert run_on(drive, lambda: start(node)) == first + 1
