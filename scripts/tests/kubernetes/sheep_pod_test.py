"""The script of the chart's sheep pods, on three loopback addresses."""
import json
import os
import re
import shutil
import signal
import subprocess

import pytest

from local_cluster import BINARIES, ROOT, wait_until

ADDRESSES = ["127.0.0.1", "127.0.0.2", "127.0.0.3"]
SCRIPT = ROOT / "apps/csi/sheep-pod.sh"


class Pod:
    def __init__(self, cluster, index):
        self.home, self.ports, self.index = cluster.directory / f"pod{index}", cluster.ports, index
        self.home.mkdir()
        self.log, self.process = self.home / "log", None
        self.variables = os.environ | {
            "PATH": f"{BINARIES}:{os.environ['PATH']}", "ADDRESSES": ",".join(ADDRESSES), "HOST_IP": ADDRESSES[index],
            "PORT": str(self.ports[0]), "DIRECTORY": str(self.home / "data"), "TMPDIR": str(self.home),
            "NODE_NAME": f"n{index}", "DRIVES": "{}", "NODE_ARGS": json.dumps({f"n{index}": [f"--zone={index + 1}"]})}

    def start(self):
        (self.home / "caught-up").unlink(missing_ok=True)  # as in a new container
        options = [f"--nbd-port={self.ports[5]}", "--journal-size=32", "--poll-us=0"]
        with self.log.open("wb") as log:
            self.process = subprocess.Popen([SCRIPT, "run", *options], env=self.variables, stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log, start_new_session=True)

    def kill(self):
        if self.process:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()
            self.process = None

    def probe(self, *words):
        return subprocess.run([SCRIPT, *words], env=self.variables, capture_output=True, check=False).returncode == 0

    def dog(self, *words, data=None):
        return subprocess.check_output([BINARIES / "dog", "-a", f"{ADDRESSES[self.index]}:{self.ports[0]}", *words],
                                       input=data)


def start_until_ready(pods):
    for pod in pods:
        pod.start()
    wait_until("the pods to be ready", lambda: all(pod.probe("ready") for pod in pods))


@pytest.fixture(params=["plain", "with-key"])
def pods(cluster, request):
    if request.param == "with-key":
        request.getfixturevalue("cluster_key")
    made = [Pod(cluster, index) for index in range(3)]
    try:
        start_until_ready(made)
        made[0].dog("vdi", "create", "kept", "8M")
        made[0].dog("vdi", "write", "kept", data=b"a" * 512)
        yield made
    finally:
        for pod in made:
            pod.kill()
            print(pod.log.read_text()[-2000:])


def test_a_restarted_pod_is_ready_only_with_full_redundancy(pods):
    info = json.loads(pods[0].dog("--json", "vdi", "info", "kept"))
    assert (info["min_copies"], info["min_copies_auto"]) == (2, True)
    pods[0].dog("cluster", "recover", "disable")
    pods[2].kill()
    pods[0].dog("vdi", "write", "kept", data=b"b" * 512)
    assert pods[0].probe("ready") and not pods[0].probe("wait", "0")
    pods[2].start()
    pods[2].dog("cluster", "wait", "formatted")
    assert pods[2].probe("alive") and not pods[2].probe("ready")
    pods[0].dog("cluster", "recover", "enable")
    wait_until("the pod to be ready", lambda: pods[2].probe("ready"))
    assert pods[0].probe("wait", "60")


def test_the_first_pod_founds_no_second_cluster_after_losing_its_directory(pods):
    pods[0].kill()
    pods[1].dog("vdi", "write", "kept", data=b"b" * 512)
    for pod in pods[1:]:
        pod.process.terminate()
        pod.process.wait()
        pod.process = None
    shutil.rmtree(pods[0].home / "data")
    pods[0].start()
    wait_until("the first pod to wait", lambda: "may belong to an existing cluster" in pods[0].log.read_text())
    start_until_ready(pods[1:])
    assert pods[0].dog("vdi", "read", "kept", "0", "512") == b"b" * 512


@pytest.mark.parametrize("mistake", [{"HOST_IP": "127.0.0.4"}, {"DRIVES": '{"n1.example": []}'}])
def test_an_unlisted_node_does_not_start(cluster, mistake):
    pod = Pod(cluster, 1)
    result = subprocess.run([SCRIPT, "run", "--check"], env=pod.variables | mistake, capture_output=True, check=False)
    assert result.returncode == 1 and b"to the chart's" in result.stderr


def test_the_chart_has_the_version_of_the_programs():
    version = re.search(r"project\(sheepdog VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
    assert f"version: {version}\nappVersion: {version}\n" in (ROOT / "apps/csi/chart/Chart.yaml").read_text()
