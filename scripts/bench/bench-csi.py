#!/usr/bin/python3
"""Measures the CSI driver against three nodes: creating volumes, binding claims, and the node plugin's memory.

Run it through scripts/tools/with-kubernetes.sh; only the part `create` works without. With SHEEPDOG_CLUSTER_KEY,
`create` and `memory` use TLS.
"""
import argparse
import io
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager, redirect_stdout
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tools"))
import ports  # noqa: E402
from control_plane import ControlPlane, claim  # noqa: E402
from csi_guest import PluginGuest, start_sheep  # noqa: E402
from csi_plugin import Controller  # noqa: E402
from local_cluster import Cluster  # noqa: E402


@contextmanager
def new_cluster() -> Iterator[Cluster]:
    key = os.environ.get("SHEEPDOG_CLUSTER_KEY")
    with tempfile.TemporaryDirectory(prefix="sheepdog-") as directory, ports.reserve() as reserved:
        with redirect_stdout(io.StringIO()), closing(Cluster(Path(directory), reserved)) as cluster:
            start_sheep(cluster, 3, *(["--cluster-key", key] if key else []))
            yield cluster


def creation_cost(count: int) -> list[float]:
    """Elapsed time, CPU time of the driver and the nodes, and log entries."""
    with new_cluster() as cluster, closing(Controller(cluster.directory / "csi", "-a", cluster.addresses())) as csi:
        pids = [csi.process.pid, *(node.process.pid for node in cluster.nodes if node.process)]

        def counters() -> list[float]:
            ticks = sum(int(word) for pid in pids for word in Path(f"/proc/{pid}/stat").read_text().split()[13:15])
            return [time.monotonic(), ticks / os.sysconf("SC_CLK_TCK")]

        csi.create("first")
        entries = cluster.nodes[0].dog("node", "info")["last_index"]
        before = counters()
        for number in range(count):
            csi.create(f"pvc-{number}", 1024)
        spent = [now - then for now, then in zip(counters(), before)]
        return [*spent, cluster.nodes[0].dog("node", "info")["last_index"] - entries]


def create() -> None:
    for name, few, many in zip(("seconds", "CPU seconds", "log entries"), creation_cost(100), creation_cost(1000)):
        print(f"{name} for 100 and 1,000 volumes: {few:.2f} and {many:.2f}, {many / few:.1f} times")


def bind() -> None:
    times = []
    with new_cluster() as cluster, ControlPlane(cluster.directory / "kube") as kube:
        kube.start()
        kube.install(addresses=cluster.addresses().split(","))
        kube.start_controller()
        watch = kube.enter_context(subprocess.Popen(["kubectl", f"--kubeconfig={kube.config}", "get", "pvc", "--watch"],
                                                    stdout=subprocess.PIPE, text=True))
        kube.callback(watch.kill)
        assert watch.stdout
        for number in range(21):
            start = time.monotonic()
            kube.apply(claim(f"c{number}"))
            next(line for line in watch.stdout if line.split()[:2] == [f"c{number}", "Bound"])
            times.append(time.monotonic() - start)
            time.sleep(1)  # stays below the rate limits of the API's clients
    print(f"from kubectl apply to Bound: median {statistics.median(times[1:]):.2f} s, at most {max(times[1:]):.2f} s")


def memory() -> None:
    with new_cluster() as cluster, closing(PluginGuest(cluster, 1)) as guest:
        guest.start_plugin()
        for number in range(50):
            guest.run(f"dd if=/dev/zero of={guest.mount(guest.csi.create(str(number)))}/f bs=1M count=1 conv=fsync")
        sizes = guest.run("for each in $(grep -l ^sheepdog- /proc/[0-9]*/comm); do "
                          "awk '/^Pss:/ { print $2 }' ${each%comm}smaps_rollup; done").split()
    print(f"with 50 volumes: {sum(map(int, sizes)) / 1024:.0f} MB of PSS in {len(sizes)} processes")


if __name__ == "__main__":
    parts = {part.__name__: part for part in (create, bind, memory)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--parts", nargs="+", choices=parts, default=parts)
    for chosen in parser.parse_args().parts:
        parts[chosen]()
