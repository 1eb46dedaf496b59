"""A lack of threads delays a node or refuses its start, and never fails a drive."""
import os
import shutil
import subprocess

import nbd
import pytest

from local_cluster import BINARIES, LIGHT, Node, wait_until
from ports import HOST

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to run the node as a user of its own")


@pytest.mark.parametrize("engine", ["auto", "threads"])
def test_the_node_names_the_limit_and_goes_on_when_it_is_raised(cluster, engine):
    top, user = cluster.directory, 100000 + cluster.ports[0]
    as_user = ["setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups"]
    drive = top / "drive"
    drive.mkdir()
    for program in ("sheep", "dog"):
        shutil.copy(BINARIES / program, top)
    for path in (top, drive):
        os.chown(path, user, user)
    node = Node(top / "node", cluster.ports[0], cluster.ports[-1], [*LIGHT, "--loops", "2", "--io-engine", engine], top)

    def set_limit(threads):
        subprocess.run([*as_user, "prlimit", f"--pid={node.process.pid}", f"--nproc={threads}:"], check=True)

    start = ["prlimit", "--nproc=2", *as_user, top / "sheep", "-b", HOST, "-p", str(node.port), *node.options,
             node.directory]
    refused = subprocess.run(start, capture_output=True, text=True, timeout=60, check=False)
    assert refused.returncode == 2 and "cannot start a thread" in refused.stderr

    cluster.nodes.append(node)
    node.start(as_user)
    wait_until("the node to join", cluster.all_up)
    set_limit(1)
    node.dog("cluster", "format", "-c", 1)
    node.dog("vdi", "create", "disk", "8M")
    client = nbd.NBD()
    client.connect_uri(node.nbd_uri("disk"))
    client.pwrite(b"d" * 4096, 0, nbd.CMD_FLAG_FUA)
    plug = [top / "dog", "-a", HOST, "-p", str(node.port), "node", "md", "plug", drive]
    with subprocess.Popen(plug, stdout=subprocess.DEVNULL) as plugging:
        wait_until("the warning", lambda: "a drive waits for its thread" in node.log.read_text())
        set_limit(200)
    assert plugging.returncode == 0
    wait_until("the drive", lambda: [each["state"] for each in node.dog("node", "md", "info")] == ["used", "used"])
    assert client.pread(4096, 0) == b"d" * 4096
