"""Guests that mount volumes, in the network of with-kubernetes.sh."""
import os
import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from csi_plugin import Plugin, capability
from linux_guest import Guest
from local_cluster import BINARIES, Cluster, Node
from ports import HOST

# Writes files to the current directory until `stop` exists, and reads each back past the page cache.
WRITER = ("i=0; while [ ! -e stop ]; do i=$((i + 1)); "
          "head -c 65536 /dev/urandom | tee f$i | md5sum >f$i.sum && sync f$i f$i.sum && "
          "dd if=f$i bs=64k iflag=direct 2>/dev/null | md5sum | cmp - f$i.sum || exit 1; echo $i; sleep 1; done")
VERIFIER = "for sum in f*.sum; do md5sum <${sum%.sum} | cmp - $sum || exit 1; done; ls f*.sum | wc -l"


def start_sheep(cluster: Cluster, count: int = 3, *options: str) -> list[Node]:
    return cluster.start(count, "--journal-size", "32", "--poll-us", "0", *options,
                         each=[("--zone", index + 1) for index in range(count)])


def find_program(name: str) -> Path:
    found = shutil.which(name, path=f"{BINARIES}:{os.environ['PATH']}:/usr/sbin")
    assert found, f"{name} is missing"
    return Path(found)


class NetworkGuest(Guest):
    def __init__(self, work: Path, number: int, programs: Sequence[Path], options: Sequence[str] = (),
                 prelude: str = "") -> None:
        self.name, self.address = f"guest{number}", f"{HOST}{number}"
        versions = os.environ.get("SD_GUEST_QEMU", ""), os.environ.get("SD_GUEST_LINUX", "6.1")
        network = ["-netdev", f"tap,id=n,ifname=tap{number},script=no,downscript=no",
                   "-device", f"virtio-net-pci,netdev=n,romfile=,mac=02:00:00:00:00:0{number}"]
        super().__init__(work, versions, programs, ["-m", "2500", *network, *options],
                         "failover net_failover virtio_net libcrc32c xfs loop overlay",
                         f"hostname {self.name}; ip link set eth0 up; ip addr add {self.address}/24 dev eth0\n"
                         + prelude)

    def serving_node(self, cluster: Cluster, volume: str) -> Node:
        endpoint = self.run(f"eventually grep 'endpoint.*:.*:' $(grep -l '\"{volume}\"' /run/sheepdog-map/*.json) && "
                            "cat /tmp/attempt")
        return next(node for node in cluster.nodes if f":{node.port}" in endpoint)

    def expect_no_io_error(self) -> None:
        self.run("! dmesg | grep -Ei 'i/o error|ext4-fs error|xfs.*(corrupt|shut)'")


class PluginGuest(NetworkGuest):
    """Runs the plugin without a kubelet. Volumes are staged at /disk/staged/ID, and published at /disk/ID."""

    def __init__(self, cluster: Cluster, number: int, more_programs: Sequence[str] = ()) -> None:
        work = cluster.directory / f"guest{number}"
        (work / "initrd").mkdir(parents=True)
        self.options = f"--endpoint /run/csi.sock --controller -a {cluster.addresses()} --timeout 60"
        if key := os.environ.get("SHEEPDOG_CLUSTER_KEY"):
            shutil.copy(key, work / "initrd/key")
            self.options += " --cluster-key /key"
        names = "sheepdog-csi socat setpriv mkfs.ext4 e2fsck resize2fs mkfs.xfs xfs_growfs blkdiscard".split()
        super().__init__(work, number, list(map(find_program, [*names, *more_programs])),
                         prelude="mount -t tmpfs disk /disk; mount --make-shared /disk; "
                                 "/opt/socat tcp-listen:9000,fork unix:/run/csi.sock 2>/dev/null &")
        self.csi = Plugin(f"{self.address}:9000")

    def start_plugin(self, host_pid: bool = True) -> None:
        container = "unshare -m --propagation shared" + ("" if host_pid else " -p -f --mount-proc")
        self.run(f"{container} sheepdog-csi {self.options} --node-name {self.name} 2>/dev/console &")
        assert self.csi.NodeGetInfo().node_id == f"csi~{self.name}"

    def kill_plugin(self) -> None:
        """Supervisors have another name, as in a pod they have another cgroup."""
        self.run("kill -9 $(grep -lx sheepdog-csi /proc/[0-9]*/comm | cut -d/ -f3); rm /run/csi.sock")

    def stage(self, volume: str, access: dict[str, Any] | None = None) -> None:
        self.csi.NodeStageVolume(volume_id=volume, staging_target_path=f"/disk/staged/{volume}",
                                 volume_capability=access or capability())

    def mount(self, volume: str, access: dict[str, Any] | None = None, readonly: bool = False) -> str:
        access = access or capability()
        self.csi.ControllerPublishVolume(volume_id=volume, node_id=f"csi~{self.name}", volume_capability=access)
        self.stage(volume, access)
        self.csi.NodePublishVolume(volume_id=volume, staging_target_path=f"/disk/staged/{volume}",
                                   target_path=f"/disk/{volume}", volume_capability=access, readonly=readonly)
        return f"/disk/{volume}"

    def unmount(self, volume: str) -> None:
        self.csi.NodeUnpublishVolume(volume_id=volume, path=f"/disk/{volume}")
        self.csi.NodeUnstageVolume(volume_id=volume, path=f"/disk/staged/{volume}")
        self.csi.ControllerUnpublishVolume(volume_id=volume, node_id=f"csi~{self.name}")

    def stats(self, volume: str) -> Any:
        return self.csi.NodeGetVolumeStats(volume_id=volume, path=f"/disk/{volume}")
