"""Real storage nodes that can lose power, behind a gateway node that keeps it. It needs root and loop devices."""
import contextlib
import fcntl
import os
import signal
import struct
from collections.abc import Iterator

import loop_devices
from local_cluster import LIGHT, Cluster, wait_until

SHUT_DOWN, WITHOUT_SYNC = 0x8004587D, 2  # EXT4_IOC_SHUTDOWN and EXT4_GOING_FLAGS_NOLOGFLUSH


class Rack:
    """Three nodes with their directories on one ext4, which is shut down without a sync."""

    def __init__(self, cluster: Cluster, mount: contextlib.ExitStack) -> None:
        self.cluster, self.mount, self.directory = cluster, mount, cluster.directory / "rack"
        self.image = loop_devices.create_image(cluster.directory / "rack.img", 2000, "ext4")
        mount.enter_context(loop_devices.mounted(self.image, self.directory))
        for name in ("node0", "node1", "node2"):
            (self.directory / name).mkdir()
            (cluster.directory / name).symlink_to(self.directory / name)
        *self.storage, self.gateway = cluster.start(4, *LIGHT, each=[(), (), (), ("--gateway",)])

    def power_off(self) -> None:
        for node in self.storage:
            assert node.process
            node.process.send_signal(signal.SIGSTOP)
        directory = os.open(self.directory, os.O_RDONLY)
        fcntl.ioctl(directory, SHUT_DOWN, struct.pack("I", WITHOUT_SYNC))
        os.close(directory)
        for node in self.storage:
            node.kill()
        self.mount.close()

    def power_on(self) -> None:
        """Also starts the gateway if it was killed."""
        self.mount.enter_context(loop_devices.mounted(self.image, self.directory))
        for node in self.cluster.nodes:
            if not node.process:
                node.start()
        wait_until("the nodes to return", self.cluster.all_up)
        self.cluster.wait_healthy()

    def replays(self) -> int:
        return self.gateway.log.read_text().count("replayed unflushed writes")


@contextlib.contextmanager
def started(cluster: Cluster) -> Iterator[Rack]:
    with contextlib.ExitStack() as mount:
        try:
            yield Rack(cluster, mount)
        finally:
            cluster.close()
