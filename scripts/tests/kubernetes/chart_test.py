"""The chart on a real API server, with real sidecars and a real kubelet."""
import re
from contextlib import closing

import pytest

from control_plane import IMAGE, ControlPlane, claim
from csi_guest import VERIFIER, WRITER, start_sheep
from csi_plugin import MIB
from kubelet_guest import KubeletGuest
from local_cluster import BINARIES, ROOT, wait_until

pytestmark = pytest.mark.kubernetes
FROM_SNAPSHOT = {"apiGroup": "snapshot.storage.k8s.io", "kind": "VolumeSnapshot", "name": "s"}


@pytest.fixture
def kube(cluster):
    with ControlPlane(cluster.directory / "kube") as made:
        made.start()
        yield made
        print(made.run("kubectl", "events", "-A", "--types=Warning")[-5000:])  # shown after a failure


@pytest.fixture
def guest(kube):
    with closing(KubeletGuest(kube)) as made:
        try:
            made.join(kube)
            yield made
        finally:
            print(made.run("tail -n 12 /tmp/*.log /var/log/pods/*/*/*.log | cut -c -400"))


def create_secret(kube, key):
    kube.run("kubectl", "create", "namespace", "sheepdog")
    kube.run("kubectl", "-n", "sheepdog", "create", "secret", "generic", "keys", f"--from-file={key}")
    return {"secret": "keys"}


def take_snapshot(kube, name):
    kube.apply({"apiVersion": "snapshot.storage.k8s.io/v1", "kind": "VolumeSnapshot", "metadata": {"name": "s"},
                "spec": {"volumeSnapshotClassName": "sheepdog", "source": {"persistentVolumeClaimName": name}}})
    kube.wait("volumesnapshot/s", "status.readyToUse", "true")


def run_pod(kube, name, volume, script, block=False):
    use = ({"volumeDevices": [{"name": "v", "devicePath": "/dev/v"}]} if block else
           {"volumeMounts": [{"name": "v", "mountPath": "/data"}], "workingDir": "/data"})
    kube.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": {
        "hostNetwork": True, "restartPolicy": "Never",
        "containers": [{"name": name, "image": f"{IMAGE}:plugin", "command": ["sh", "-c", script], **use}],
        "volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": volume}}]}})


def output_of(kube, pod):
    kube.wait(f"pod/{pod}", "status.phase", "Succeeded")
    return kube.run("kubectl", "logs", pod).split()


def await_rollout(kube, component):
    kube.run("kubectl", "-n", "sheepdog", "rollout", "status", "--timeout=8m", f"daemonset/sheepdog-{component}")


def test_sidecars_drive_claims(cluster, kube):
    node = start_sheep(cluster)[0]
    for values, expected in [({}, "set addresses"), ({"adresses": []}, "adresses"),
                             ({"addresses": ["host"], "sheep": {"enabled": True}}, "INTERNAL-IP")]:
        with pytest.raises(AssertionError, match=expected):
            kube.install(**values)
    kube.install(addresses=cluster.addresses().split(","), storageClasses={
        "sheepdog": {"parameters": {"copies": 2, "iops": 2000000, "csi.storage.k8s.io/fstype": "ext4"}},
        "wrong": {"parameters": {"pool": "ssd"}}})
    kube.start_controller()
    kube.apply(claim("a"))
    volume = kube.volume_of("a")
    made = node.dog("vdi", "info", volume)
    assert (made["copies"], made["limits"]["iops"]) == (2, 2000000)
    kube.run("qemu-io", "-f", "raw", "-c", "write -P 7 0 1M", node.nbd_uri(volume))
    take_snapshot(kube, "a")
    kube.apply(claim("clone", source={"kind": "PersistentVolumeClaim", "name": "a"}))
    clone = kube.volume_of("clone")
    kube.apply(claim("a", "128Mi"))
    wait_until("the expansion", lambda: node.dog("vdi", "info", volume)["size"] == 128 * MIB)

    kube.apply({"apiVersion": "groupsnapshot.storage.k8s.io/v1", "kind": "VolumeGroupSnapshot",
                "metadata": {"name": "g"},
                "spec": {"volumeGroupSnapshotClassName": "sheepdog",
                         "source": {"selector": {"matchLabels": {"app": "test"}}}}})
    kube.wait("volumegroupsnapshot/g", "status.readyToUse", "true")
    assert len(kube.get("volumesnapshots")["items"]) == 3
    kube.run("kubectl", "delete", "--timeout=3m", "volumegroupsnapshot/g", "pvc/a")
    wait_until("the deletion", lambda: node.run_dog("vdi", "info", volume).returncode == 5)
    kube.apply(claim("restored", "96Mi", FROM_SNAPSHOT))
    for each in (clone, kube.volume_of("restored")):
        kube.run("qemu-io", "-f", "raw", "-c", "read -P 7 0 1M", node.nbd_uri(each))

    kube.apply(claim("wrong", storageClassName="wrong"))
    wait_until("the event", lambda: "there is no pool 'ssd'" in kube.run("kubectl", "describe", "pvc/wrong"))
    kube.run("kubectl", "delete", "--timeout=3m", "volumesnapshots,pvc", "--all")
    wait_until("an empty cluster", lambda: node.dog("vdi", "list") == [])
    assert not [line for log in kube.directory.glob("csi-*.log") for line in log.read_text().splitlines()
                if "is forbidden" in line]


def test_a_pod_writes_through_a_plugin_restart_and_the_loss_of_a_sheep(cluster, kube, guest, cluster_key):
    start_sheep(cluster, 3, "--cluster-key", cluster_key)[0].dog("cluster", "secure", "on")
    kube.install(addresses=cluster.addresses().split(","), keys=create_secret(kube, cluster_key))
    kube.start_attacher(kube.start_controller())
    kube.wait(f"csinode/{guest.name}", "spec.drivers[0].name", "sheepdog.csi")
    kube.apply(claim("a"))
    volume = kube.volume_of("a")
    run_pod(kube, "writer", "a", WRITER)
    kube.wait("pod/writer", "status.phase", "Running")

    def writes_on():
        guest.run("log=$(ls /var/log/pods/*/writer/0.log); n=$(wc -l <$log); "
                  "eventually eval '[ $(wc -l <$log) -gt $((n + 2)) ]'")

    writes_on()
    helpers = "grep -lxE 'sheepdog-(map|tls)' /proc/[0-9]*/comm 2>/dev/null | xargs"
    before = guest.run(helpers)
    kube.run("kubectl", "-n", "sheepdog", "rollout", "restart", "daemonset/sheepdog-node")
    await_rollout(kube, "node")
    writes_on()
    assert guest.run(helpers) == before != ""
    guest.serving_node(cluster, volume).kill()
    writes_on()
    kube.apply(claim("a", "128Mi"))
    kube.wait("pvc/a", "status.capacity.storage", "128Mi")
    guest.run("(cd /var/lib/kubelet/pods/*/volumes/*csi/*/mount && touch stop)")
    written = output_of(kube, "writer")[-1]

    take_snapshot(kube, "a")
    kube.apply(claim("restored", "128Mi", FROM_SNAPSHOT))
    run_pod(kube, "verifier", "restored", VERIFIER)
    kube.apply(claim("raw", volumeMode="Block"))
    run_pod(kube, "raw", "raw", "echo raw >/dev/v && sync /dev/v && head -n 1 /dev/v", block=True)
    assert (output_of(kube, "verifier"), output_of(kube, "raw")) == ([written], ["raw"])
    print(f"{written} files were written and verified")
    kube.run("kubectl", "delete", "pods", "--all")
    kube.run("kubectl", "wait", "--timeout=4m", "volumeattachments", "--all", "--for=delete")
    guest.run("! ls /sys/block/nbd*/pid")
    guest.expect_no_io_error()


def test_the_manual_on_the_charts_own_sheep_which_keep_their_data(kube, guest, cluster_key):
    values = {"addresses": [guest.address], "keys": create_secret(kube, cluster_key), "sheep": {
        "enabled": True, "drives": {guest.name: ["/dev/vdb"]}, "extraArgs": ["--poll-us=0", "--journal-size=32"]}}
    page = (ROOT / "docs/kubernetes.md").read_text().replace("debian:stable-slim", f"{IMAGE}:plugin")
    page = page.replace("  containers:", "  hostNetwork: true\n  containers:")
    first, snapshot, second = re.findall(r"^```yaml\n(apiVersion.*?)^```", page, re.S | re.M)
    kube.run("kubectl", "label", "node", guest.name, "sheepdog/storage=true")
    kube.install(**values)
    await_rollout(kube, "sheep")
    dog = (BINARIES / "dog", "--cluster-key", cluster_key, "-a", guest.address)
    assert "/dev/vdb" in kube.run(*dog, "node", "md", "info")
    kube.start_attacher(kube.start_controller())
    kube.run("kubectl", "apply", "-f", "-", text=first)
    output_of(kube, "writer")
    kube.run("kubectl", "apply", "-f", "-", text=snapshot)
    kube.wait("volumesnapshot/monday", "status.readyToUse", "true")

    values["sheep"]["extraArgs"].append("--memory=256")
    kube.install(**values)
    await_rollout(kube, "sheep")
    kube.run("kubectl", "apply", "-f", "-", text=second)
    assert output_of(kube, "reader") == ["hello"]
    volume = kube.volume_of("data")
    kube.run("kubectl", "wait", "--timeout=4m", "volumeattachments", "--all", "--for=delete")

    kube.run("helm", "uninstall", "-n", "sheepdog", "sheepdog", "--cascade=foreground", "--wait")
    guest.run("eventually eval '! pidof sheep'")
    kube.install(**values)
    await_rollout(kube, "sheep")
    kube.run(*dog, "vdi", "export", volume, "copy")
    assert kube.run("debugfs", "-R", "cat greeting", "copy") == "hello\n"
