"""Fixtures of the tests of the CSI driver and its chart."""
import subprocess

import pytest

from local_cluster import BINARIES


@pytest.fixture
def cluster_key(cluster, monkeypatch):
    """A new key file, which dog uses."""
    key = cluster.directory / "cluster.key"
    subprocess.run([BINARIES / "dog", "security", "key", key], check=True)
    monkeypatch.setenv("SHEEPDOG_CLUSTER_KEY", str(key))
    return key
