"""A guest with containerd, a kubelet and the image of test-kubernetes.sh."""
import json
import shutil
import subprocess
from pathlib import Path

from control_plane import IMAGE, ControlPlane
from csi_guest import NetworkGuest, find_program
from local_cluster import BINARIES, ROOT, wait_until

RUNTIME = ROOT / "build/kubernetes/containerd/usr"
# Containers cannot start from an initramfs, so the init script runs again from a drive.
PRELUDE = """
if [ ! -e /etc/kubelet.json ]; then
  mount -t ext4 /dev/vda /disk && cp -a /bin /etc /init /lib* /opt /disk && cd /disk && mkdir dev proc run sys tmp
  exec switch_root /disk /init
fi
"""
FILES = {
    "etc/passwd": "root:x:0:0::/root:/bin/sh\n", "etc/hosts": "127.0.0.1 localhost\n", "etc/resolv.conf": "",
    "etc/os-release": "PRETTY_NAME=test\n", "etc/machine-id": "1" * 32,
    "etc/containerd/config.toml": 'version = 2\n[plugins."io.containerd.grpc.v1.cri"]\n'
                                  f'sandbox_image = "{IMAGE}:pause"\ndisable_apparmor = true\n',
    # All pods use the host's network, but a node is ready only with some configuration.
    "etc/cni/net.d/lo.conf": json.dumps({"cniVersion": "0.3.1", "name": "lo", "type": "loopback"}),
    "etc/kubelet.json": json.dumps({
        "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "makeIPTablesUtilChains": False,
        "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
        "authorization": {"mode": "AlwaysAllow"}, "runtimeRequestTimeout": "10m"})}


def tag_image(kube: ControlPlane, archive: str) -> None:
    """The sandbox and the registrar are further tags of our image."""
    layout = kube.directory / "layout"
    shutil.unpack_archive(BINARIES.parent / "image.tar", layout)
    ours = f"{layout}:{kube.run('umoci', 'list', '--layout', layout).strip()}"
    kube.run("umoci", "tag", "--image", ours, "plugin")
    kube.run("umoci", "config", "--image", ours, "--tag=pause", "--config.entrypoint=bash", "--config.cmd=-c",
             "--config.cmd=trap exit TERM; sleep infinity & wait")
    kube.run("tar", "-C", find_program("csi-node-driver-registrar").parent, "-cf", "layer", "csi-node-driver-registrar")
    kube.run("umoci", "raw", "add-layer", "--image", ours, "--tag=registrar", "layer")
    kube.run("umoci", "config", "--image", f"{layout}:registrar", "--config.entrypoint=/csi-node-driver-registrar")
    kube.run("tar", "-C", layout, "-cf", archive, "oci-layout", "index.json", "blobs")


def unpack_image(kube: ControlPlane, store: Path) -> None:
    """Fills containerd's store on the host, because that takes an emulated CPU many minutes."""
    tag_image(kube, "image.tar")
    config, socket = kube.directory / "containerd.toml", kube.directory / "containerd.sock"
    config.write_text('version = 2\ndisabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]')
    with subprocess.Popen([RUNTIME / "bin/containerd", "-l=error", f"-c={config}", f"-a={socket}", f"--root={store}",
                           f"--state={kube.directory}/state"]) as containerd:
        try:
            wait_until("containerd", socket.exists)
            kube.run(RUNTIME / "bin/ctr", "-a", socket, "-n=k8s.io", "images", "import", "--base-name", IMAGE,
                     "image.tar")
        finally:
            containerd.terminate()


class KubeletGuest(NetworkGuest):
    """/dev/vdb is an empty drive."""

    def __init__(self, kube: ControlPlane) -> None:
        work, root = kube.directory, kube.directory / "root"
        for name, text in (FILES | {"etc/kubeconfig": kube.config.read_text()}).items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text)
        unpack_image(kube, root / "var/lib/containerd")
        kube.run("mkfs.ext4", "-q", "-E", "assume_storage_prezeroed=1", "-d", root, "vda", "8G")
        kube.run("truncate", "-s", "2G", "vdb")
        runtime = [RUNTIME / name
                   for name in ("bin/containerd", "bin/containerd-shim-runc-v2", "sbin/runc")]
        drives = [word for name in ("vda", "vdb")
                  for word in ("-drive", f"file={work / name},format=raw,if=virtio,cache=unsafe")]
        super().__init__(work, 1, [*runtime, *map(find_program, ("kubelet", "mount", "umount", "losetup"))],
                         drives, PRELUDE)

    def join(self, kube: ControlPlane) -> None:
        self.run("mount -t cgroup2 -o nsdelegate none /sys/fs/cgroup && mkdir -p /dev/shm /dev/pts /lib/modules && "
                 "ln -s /proc/self/fd /dev/fd && mount --make-rshared /")
        self.run("containerd >/tmp/containerd.log 2>&1 &")
        self.run("eventually grep 'Start streaming server' /tmp/containerd.log")
        self.run(f"kubelet --config /etc/kubelet.json --kubeconfig /etc/kubeconfig --node-ip {self.address} "
                 "--housekeeping-interval 1m >/tmp/kubelet.log 2>&1 &")
        for condition in ("create", "condition=Ready"):
            kube.run("kubectl", "wait", "--timeout=4m", f"node/{self.name}", f"--for={condition}")
