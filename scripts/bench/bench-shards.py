#!/usr/bin/python3
"""Counts the instructions of each thread of a node with four drives that serves eight guests, in a cluster of three.

Needs fio and valgrind, which counts user space only and runs one thread at a time.
"""
import argparse
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tools"))
import ports  # noqa: E402
from local_cluster import Cluster, Node  # noqa: E402

GUESTS, DRIVES, REQUESTS = 8, 4, 1500
JOBS = {"4 KB reads": ["--rw=randread"], "4 KB writes, flushed": ["--rw=randwrite", "--fsync=32"]}


def run_guests(node: Node, *options: str) -> None:
    jobs = [word for guest in range(GUESTS) for word in (f"--name={guest}", f"--uri={node.nbd_uri(f'guest{guest}')}")]
    subprocess.run(["fio", "--thread", "--ioengine=nbd", "--size=64M", "--randrepeat=0", *options, *jobs], check=True,
                   stdout=subprocess.DEVNULL)


def start(cluster: Cluster, loops: int) -> Node:
    """Returns the node that is counted."""
    drives = [cluster.directory / f"drive{number}" for number in range(DRIVES)]
    for drive in drives:
        drive.mkdir()
    own = ["--disks-only", *(word for drive in drives for word in ("--disk", drive))]
    node = cluster.start(3, "--store", "extent", "--store-size", "2G", "--journal-size", "64", "--poll-us", "0",
                         "--loops", str(loops), each=[[], [], own])[2]
    node.dog("cluster", "sideline", "off")  # valgrind makes it slow
    for guest in range(GUESTS):
        node.dog("vdi", "create", f"guest{guest}", "64M")
    run_guests(node, "--rw=write", "--bs=1M", "--end_fsync=1")
    assert node.process
    node.process.terminate()
    node.process.wait()
    node.start(["valgrind", "--tool=callgrind", "--instr-atstart=no", "--separate-threads=yes", "--fair-sched=yes",
                f"--callgrind-out-file={cluster.directory}/profile"])
    cluster.wait_healthy()
    return node


def measure(cluster: Cluster, loops: int, depth: int) -> None:
    node = start(cluster, loops)

    def control(option: str) -> None:
        assert node.process
        subprocess.run(["callgrind_control", option, str(node.process.pid)], check=True, capture_output=True)

    control("--instr=on")
    for dump, (name, job) in enumerate(JOBS.items(), 1):
        for option in ("--zero", "--dump"):  # the first round warms up
            run_guests(node, *job, "--bs=4k", f"--iodepth={depth}", f"--io_size={4 * REQUESTS}k")
            control(option)
        threads = [int(count) for profile in sorted(cluster.directory.glob(f"profile.{dump}-*"))
                   for count in re.findall(r"^totals: (\d+)", profile.read_text(), re.M)]
        shares = ", ".join(f"{count / sum(threads):.0%}" for count in threads if count > sum(threads) / 100)
        print(f"| {name} | {loops} | {sum(threads) // (GUESTS * REQUESTS):,} | {shares} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--loops", type=int, nargs="+", default=[1, 4])
    parser.add_argument("--depth", type=int, default=8, help="of each guest's queue")
    parser.add_argument("--keep", type=Path, help="a directory for the profiles")
    options = parser.parse_args()
    print("| job | shards | instructions for a request | shares of the threads |\n|---|--:|--:|---|")
    for loops in options.loops:
        with tempfile.TemporaryDirectory(prefix="sheepdog-") as directory, ports.reserve() as reserved:
            cluster = Cluster(Path(directory), reserved)
            try:
                measure(cluster, loops, options.depth)
            finally:
                cluster.kill()
                for profile in Path(directory).glob("profile.*") if options.keep else ():
                    shutil.copy(profile, options.keep / f"{loops}-{profile.name}")


if __name__ == "__main__":
    main()
