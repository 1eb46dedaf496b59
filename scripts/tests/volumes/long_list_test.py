"""Lists of VDIs that take several pages."""
import json
import subprocess
from contextlib import closing

from interrupter import Interrupter
from local_cluster import BINARIES


def test_a_snapshot_between_two_pages_neither_hides_nor_doubles_a_vdi(cluster):
    node = cluster.start(1, "--journal-size", "32", "--poll-us", "0")[0]
    names = [f"{number}-vm" for number in range(60)]
    for name in names:
        node.dog("vdi", "create", name, "4M")
    for tag in range(100):
        node.dog("vdi", "snapshot", *names, "-s", f"s{tag}")
    # After a rename, the next snapshot gives a VDI a distant number.
    renamed = [f"{name}-renamed" for name in names]
    for old, new in zip(names, renamed):
        node.dog("vdi", "rename", old, new)

    with closing(Interrupter(node)) as proxy:
        proxy.countdown = 2  # the check of the release, and the first page
        proxy.interrupt = lambda: node.dog("vdi", "snapshot", *renamed, "-s", "between")
        listed = json.loads(subprocess.check_output([BINARIES / "dog", "-a", proxy.address, "--json", "vdi", "list"]))
        assert proxy.countdown < 0
    assert [vdi["name"] for vdi in listed if "@" not in vdi["name"]] == renamed
