"""The fixtures that pytest tests of real programs share."""
import contextlib
import os
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

import ports
from local_cluster import BINARIES, Cluster

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    """A directory and ports, without nodes until `cluster.start()`. All of it is removed after the test."""
    # pytest's own temporary paths are too long for Unix sockets.
    with tempfile.TemporaryDirectory(prefix="sheepdog-", dir=os.environ.get("SD_TEST_DIR")) as directory:
        with ports.reserve() as reserved, contextlib.closing(Cluster(Path(directory), reserved)) as made:
            yield made


@pytest.fixture
def cluster_key(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A new key file, which dog uses."""
    key = cluster.directory / "cluster.key"
    subprocess.run([BINARIES / "dog", "security", "key", key], check=True)
    monkeypatch.setenv("SHEEPDOG_CLUSTER_KEY", str(key))
    return key
