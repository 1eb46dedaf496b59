#!/usr/bin/python3
"""What idle VDIs cost one node: its memory, and the instructions for a request to another VDI. Needs valgrind."""
import argparse
import re
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import nbd

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tools"))
import ports  # noqa: E402
from local_cluster import Cluster, Node  # noqa: E402

BLOCK, REQUESTS, VDIS_PER_CUT = 4096, 3000, 64
UNTIL_IDLE_S = 20  # longer than a VDI keeps its machines


def pid_of(node: Node) -> int:
    assert node.process
    return node.process.pid


def resident_kb(node: Node) -> int:
    status = Path(f"/proc/{pid_of(node)}/status").read_text()
    return int(re.findall(r"RssAnon:\s*(\d+)", status)[0])


def add_vdis(node: Node, names: list[str], snapshots: int) -> None:
    """Each has been read, so it has had an owner and its machines."""
    for name in names:
        node.dog("vdi", "create", name, "100G")
        client = nbd.NBD()
        client.connect_uri(node.nbd_uri(name))
        client.pread(BLOCK, 0)
        client.shutdown()
    for tag in range(snapshots):
        for first in range(0, len(names), VDIS_PER_CUT):
            node.dog("vdi", "snapshot", "-s", f"s{tag}", *names[first:first + VDIS_PER_CUT])


def count_instructions(cluster: Cluster, node: Node) -> tuple[int, int]:
    """For a read and for a write, in all threads, with the node's ticks in that time."""
    assert node.process
    node.process.send_signal(signal.SIGTERM)
    node.process.wait()
    profile = cluster.directory / "profile"
    node.start(["valgrind", "--tool=callgrind", "--instr-atstart=no", f"--callgrind-out-file={profile}"])
    cluster.wait_healthy()
    client = nbd.NBD()
    client.connect_uri(node.nbd_uri("guest"))

    def control(*options: str) -> None:
        subprocess.run(["callgrind_control", *options, str(pid_of(node))], check=True, capture_output=True)

    def count(dump: int, writes: bool) -> int:
        for option in ("--zero", "--dump"):  # the first round warms up
            for number in range(REQUESTS):
                offset = number % 1024 * BLOCK
                if writes:
                    client.pwrite(b"x" * BLOCK, offset)
                else:
                    client.pread(BLOCK, offset)
            control(option)
        return int(re.findall(r"^summary: (\d+)", Path(f"{profile}.{dump}").read_text(), re.M)[0]) // REQUESTS

    control("--instr=on")
    write = count(1, writes=True)
    return count(2, writes=False), write


def measure(vdis: int, snapshots: int) -> None:
    with tempfile.TemporaryDirectory(prefix="sheepdog-") as directory, ports.reserve() as reserved:
        cluster = Cluster(Path(directory), reserved)
        try:
            (node,) = cluster.start(1, "--journal-size", "32", "--poll-us", "0")
            node.dog("vdi", "create", "guest", "4M")
            before = resident_kb(node)
            add_vdis(node, [f"idle{number}" for number in range(vdis)], snapshots)
            time.sleep(UNTIL_IDLE_S)
            grown = resident_kb(node) - before
            read, write = count_instructions(cluster, node)
        finally:
            cluster.kill()
    print(f"| {vdis} | {grown} | {grown * 1024 // (vdis * (snapshots + 1))} | {read} | {write} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--vdis", type=int, nargs="+", default=[10, 10000])
    parser.add_argument("--snapshots", type=int, default=10, help="of each VDI")
    options = parser.parse_args()
    print("| VDIs | added memory, KB | for each entry, bytes | instructions for a read | for a write |")
    print("|--:|--:|--:|--:|--:|")
    for vdis in options.vdis:
        measure(vdis, options.snapshots)


if __name__ == "__main__":
    main()
