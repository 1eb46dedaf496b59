"""The fixtures that pytest tests of real programs share."""
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

import loop_devices
import racks
from local_cluster import BINARIES, LIGHT, Cluster, Node, private_cluster

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    """A directory and ports, without nodes until `cluster.start()`. All of it is removed after the test."""
    with private_cluster() as made:
        yield made


@pytest.fixture(scope="session")
def running_node() -> Iterator[Node]:
    with private_cluster() as made:
        yield made.start(1, *LIGHT)[0]


@pytest.fixture
def shared_node(running_node: Node) -> Iterator[Node]:
    """A cluster of one node without VDIs, for tests that inject no fault and change no setting of the cluster."""
    yield running_node
    for vdi in running_node.dog("vdi", "list"):
        running_node.dog("vdi", "delete", "--force", "--permanent", "--", vdi["name"])


@pytest.fixture
def cluster_key(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A new key file, which dog uses."""
    key = cluster.directory / "cluster.key"
    subprocess.run([BINARIES / "dog", "security", "key", key], check=True)
    monkeypatch.setenv("SHEEPDOG_CLUSTER_KEY", str(key))
    return key


@pytest.fixture
def rack(cluster: Cluster) -> Iterator[racks.Rack]:
    if not loop_devices.AVAILABLE:
        pytest.skip("needs root and loop devices")
    with racks.started(cluster) as made:
        yield made
