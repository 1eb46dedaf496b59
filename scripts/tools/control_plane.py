"""A real Kubernetes control plane, in the network of with-kubernetes.sh. The chart's controller runs beside it."""
import json
import os
import subprocess
import threading
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any

from csi_plugin import Controller, Refused, capability
from local_cluster import ROOT, wait_until
from ports import HOST

IMAGE = "test.invalid/sheepdog"
LONG_LEASES = ["--leader-election-lease-duration=120s", "--leader-election-renew-deadline=100s"]  # for busy machines


def claim(name: str, size: str = "64Mi", source: dict[str, str] | None = None, **spec: object) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name, "labels": {"app": "test"}},
            "spec": {"accessModes": ["ReadWriteOnce"], "storageClassName": "sheepdog", "dataSource": source,
                     "resources": {"requests": {"storage": size}}, **spec}}


class ControlPlane(ExitStack):
    def __init__(self, directory: Path) -> None:
        super().__init__()
        self.directory = directory
        directory.mkdir()
        self.config = self.write_config("admin", "test")

    def write_config(self, name: str, token: str) -> Path:
        server = {"server": f"https://{HOST}:6443", "insecure-skip-tls-verify": True}
        path = self.directory / f"{name}.config"
        path.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "t",
            "clusters": [{"name": "t", "cluster": server}], "users": [{"name": "t", "user": {"token": token}}],
            "contexts": [{"name": "t", "context": {"cluster": "t", "user": "t"}}]}))
        return path

    def spawn(self, *command: str) -> None:
        path = self.directory / f"{command[0]}.log"
        with path.open("ab") as log:
            process = self.enter_context(subprocess.Popen(command, cwd=self.directory, stdout=log, stderr=log))
        self.callback(lambda: print(f"---- {path.name}\n{path.read_text()[-1200:]}"))  # shown after a failure
        self.callback(process.kill)

    def run(self, *command: object, text: str = "", check: bool = True) -> str:
        variables = os.environ | {"KUBECONFIG": str(self.config), "HOME": str(self.directory)}
        result = subprocess.run(list(map(str, command)), input=text, capture_output=True, text=True, check=False,
                                cwd=self.directory, env=variables)
        assert not check or result.returncode == 0, result.stdout + result.stderr
        return result.stdout

    def get(self, *what: str) -> Any:
        return json.loads(self.run("kubectl", "get", "-o", "json", *what))

    def apply(self, resource: dict[str, Any]) -> None:
        self.run("kubectl", "apply", "-f", "-", text=json.dumps(resource))

    def wait(self, what: str, field: str, value: str, *options: str) -> None:
        self.run("kubectl", "wait", "--timeout=8m", what, f"--for=jsonpath={{.{field}}}={value}", *options)

    def volume_of(self, name: str) -> str:
        self.wait(f"pvc/{name}", "status.phase", "Bound")
        return str(self.get("pv", self.get("pvc", name)["spec"]["volumeName"])["spec"]["csi"]["volumeHandle"])

    def start(self) -> None:
        (self.directory / "tokens").write_text("test,admin,1,system:masters\n")
        self.run("openssl", "genrsa", "-out", "accounts.key", 2048)
        self.spawn("etcd", "--unsafe-no-fsync")
        self.spawn("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", f"--bind-address={HOST}",
                   f"--advertise-address={HOST}", "--cert-dir=certs", "--token-auth-file=tokens", "--allow-privileged",
                   "--authorization-mode=RBAC", "--service-account-issuer=test",
                   "--service-account-key-file=accounts.key", "--service-account-signing-key-file=accounts.key",
                   "--service-cluster-ip-range=10.78.0.0/24", "--kubelet-preferred-address-types=InternalIP")
        wait_until("the API server", lambda: self.run("kubectl", "get", "--raw", "/readyz", check=False) == "ok", 300)
        self.run("kubectl", "create", "-k", ROOT / "build/kubernetes/crd")
        self.run("kubectl", "wait", "crd", "--all", "--for=condition=Established")
        common = [f"--kubeconfig={self.config}", "--leader-elect=false", "--secure-port=0"]
        self.spawn("kube-controller-manager", *common, "--flex-volume-plugin-dir=flex",
                   "--root-ca-file=certs/apiserver.crt", "--node-monitor-grace-period=10m")
        self.spawn("kube-scheduler", *common)
        self.spawn("snapshot-controller", common[0], "--feature-gates=CSIVolumeGroupSnapshot=true")

    def install(self, **values: object) -> None:
        fixed = {"image": f"{IMAGE}:plugin", "sidecars": {"registrar": f"{IMAGE}:registrar"},
                 "controller": {"replicas": 0}}
        self.run("helm", "upgrade", "--install", "sheepdog", ROOT / "apps/csi/chart", "-n", "sheepdog",
                 "--create-namespace", "-f", "-", text=json.dumps(fixed | values))

    def start_controller(self) -> Controller:
        """Runs the containers of the chart's Deployment as processes, with their arguments and service account."""
        pod = self.get("-n", "sheepdog", "deployment", "sheepdog-controller")["spec"]["template"]["spec"]
        token = self.run("kubectl", "-n", "sheepdog", "create", "token", pod["serviceAccountName"]).strip()
        socket, key = self.directory / "csi.sock", os.environ.get("SHEEPDOG_CLUSTER_KEY", "")
        arguments = {each["name"]: [word.replace("/csi/csi.sock", str(socket)).replace("/keys/cluster.key", key)
                                    for word in each["args"]] for each in pod["containers"]}
        assert arguments["plugin"][:2] == ["--controller", f"--endpoint=unix://{socket}"]
        plugin = self.enter_context(closing(Controller(socket, *arguments["plugin"][2:])))
        config = self.write_config("controller", token)
        for name in ("provisioner", "resizer", "snapshotter"):
            self.spawn(f"csi-{name}", *arguments[name], f"--kubeconfig={config}", *LONG_LEASES,
                       "--leader-election-namespace=sheepdog")
        return plugin

    def start_attacher(self, plugin: Controller) -> None:
        """Stands in for external-attacher, for volumes of one node at a time."""
        stop = threading.Event()

        def reconcile() -> None:
            while not stop.wait(2):
                for attachment in self.get("volumeattachments")["items"]:
                    try:
                        self.reconcile_attachment(plugin, attachment)
                    except Refused as refusal:
                        print(refusal)

        thread = threading.Thread(target=reconcile)
        thread.start()
        self.callback(thread.join)
        self.callback(stop.set)

    def reconcile_attachment(self, plugin: Controller, attachment: dict[str, Any]) -> None:
        leaving, spec = "deletionTimestamp" in attachment["metadata"], attachment["spec"]
        if attachment["status"]["attached"] and not leaving:
            return
        if not (drivers := self.get("csinode", spec["nodeName"])["spec"]["drivers"]):
            raise Refused("the node plugin has not registered yet")
        names = {"volume_id": self.get("pv", spec["source"]["persistentVolumeName"])["spec"]["csi"]["volumeHandle"],
                 "node_id": drivers[0]["nodeID"]}
        patch = ["kubectl", "patch", "volumeattachment", attachment["metadata"]["name"], "--type=merge", "-p"]
        if leaving:
            plugin.ControllerUnpublishVolume(**names)
        self.run(*patch, json.dumps({"metadata": {"finalizers": [] if leaving else ["test.invalid/attacher"]}}))
        if not leaving:
            plugin.ControllerPublishVolume(**names, volume_capability=capability())
            self.run(*patch, json.dumps({"status": {"attached": True}}), "--subresource=status")
