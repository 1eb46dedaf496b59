#!/usr/bin/python3
"""The I/O path of three nodes on the extent store, beside another build and the bare drive.

Needs fio. System calls and instructions need perf with the right to count them. Drive requests come from the whole
drive's counters, so nothing else may use it.
"""
import argparse
import contextlib
import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tools"))
import ports  # noqa: E402
from local_cluster import BINARIES, Cluster  # noqa: E402

GUESTS, CHAIN = 8, 35
COLUMNS = {"rate": ",.0f", "p50, µs": ",.0f", "p99, µs": ",.0f", "CPU, µs": ",.0f", "drive requests": ".1f",
           "system calls": ".1f", "instructions": ",.0f"}
EVENTS = {"raw_syscalls:sys_enter": "system calls", "instructions": "instructions"}
Figures = dict[str, float]


@dataclass(frozen=True)
class Row:
    job: str  # fio's rw:bs:iodepth:fsync
    vdi: str = "plain"
    after_snapshot: bool = False

    def __str__(self) -> str:
        return f"{self.job} {self.vdi}{' snapshot' * self.after_snapshot}"

    def options(self) -> list[str]:
        return [f"--{name}={value}"
                for name, value in zip(("rw", "bs", "iodepth", "fsync"), self.job.split(":"), strict=False)]


ROWS = (Row("randread:4k:1"), Row("randread:4k:32"), Row("read:1M:8"), Row("randwrite:4k:1:1"),
        Row("randwrite:4k:32:32"), Row("randwrite:4k:32"), Row("randwrite:16k:8:8"), Row("write:1M:8:16"),
        Row("randwrite:512:32:32"), Row("randwrite:512:32:32", after_snapshot=True),
        Row("randwrite:4k:32:32", "ec"), Row("randwrite:4k:32:32", "ec", after_snapshot=True),
        Row("read:1M:8", "chain"), Row("randread:4k:4", "guests"))
FILL = ("--rw=write", "--bs=1M", "--iodepth=8", "--end_fsync=1")


def fio(options: Sequence[str], runner: Sequence[str] = ()) -> Figures:
    done = subprocess.run([*runner, "fio", "--output-format=json", "--thread", "--group_reporting", "--randrepeat=0",
                           "--norandommap", *options], capture_output=True, text=True, check=True)
    job = json.loads(done.stdout[done.stdout.index("{"):])["jobs"][0]
    side = job["write" if job["write"]["total_ios"] else "read"]
    latency = side["clat_ns"]["percentile"]
    figures = {"requests": side["total_ios"], "rate": side["iops"], "p50, µs": latency["50.000000"] / 1000,
               "p99, µs": latency["99.000000"] / 1000}
    for count, event in re.findall(r"^(\d+),,([^,]+),", done.stderr, re.M):
        figures[EVENTS[event]] = int(count) / side["total_ios"]
    return figures


def drive_requests(directory: Path) -> int:
    device = directory.stat().st_dev
    counters = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    fields = counters.read_text().split() if counters.exists() else ["0"] * 5
    return int(fields[0]) + int(fields[4])


def can_count() -> bool:
    return bool(shutil.which("perf")) and subprocess.run(
        ["perf", "stat", "-e", ",".join(EVENTS), "true"], capture_output=True, check=False).returncode == 0


class BareDrive:
    def __init__(self, directory: Path, size_mb: int) -> None:
        self.job = ["--name=drive", "--ioengine=io_uring", "--direct=1", f"--filename={directory}/raw",
                    f"--size={size_mb}M"]
        fio([*FILL, *self.job])

    def measure(self, row: Row, seconds: int) -> Figures:
        if row.vdi != "plain" or ":512:" in row.job:  # its sectors may be larger
            return {}
        return fio([*row.options(), "--time_based", f"--runtime={seconds}", *self.job])


class Build:
    def __init__(self, cluster: Cluster, size_mb: int, options: list[str]) -> None:
        self.cluster, self.size_mb = cluster, size_mb
        self.node = cluster.start(3, "--store", "extent", "--store-size", f"{6 * size_mb + 1024}M", *options)[0]
        self.pids = [node.process.pid for node in cluster.nodes if node.process]
        self.filled: set[str] = set()

    def jobs(self, names: list[str]) -> list[str]:
        return ["--ioengine=nbd", f"--size={self.size_mb // len(names)}M",
                *(word for name in names for word in (f"--name={name}", f"--uri={self.node.nbd_uri(name)}"))]

    def prepare(self, row: Row) -> list[str]:
        """Returns the row's VDIs. A new clone stands for a VDI right after a snapshot."""
        names = [f"guest{number}" for number in range(GUESTS)] if row.vdi == "guests" else [row.vdi]
        if row.vdi not in self.filled:
            self.filled.add(row.vdi)
            for name in names:
                self.node.dog("vdi", "create", name, f"{self.size_mb // len(names)}M",
                              *(("--copy-policy", "2:1") if name == "ec" else ()))
            fio([*FILL, *self.jobs(names)])
            for tag in range(CHAIN if row.vdi == "chain" else 0):  # each changes one block in 256
                self.node.dog("vdi", "snapshot", "-s", f"s{tag}", row.vdi)
                fio(["--rw=randwrite", "--bs=4k", "--iodepth=16", f"--io_size={4 * self.size_mb}k", *self.jobs(names)])
        if not row.after_snapshot:
            return names
        if str(row) in self.filled:
            self.node.dog("vdi", "delete", f"{row.vdi}-clone")
        else:
            self.filled.add(str(row))
            self.node.dog("vdi", "snapshot", "-s", "base", row.vdi)
        self.node.dog("vdi", "clone", "-s", "base", row.vdi, f"{row.vdi}-clone")
        return [f"{row.vdi}-clone"]

    def cpu_us(self) -> float:
        ticks = sum(int(field) for pid in self.pids for field in Path(f"/proc/{pid}/stat").read_text().split()[13:15])
        return ticks * 1e6 / os.sysconf("SC_CLK_TCK")

    def measure(self, row: Row, seconds: int) -> Figures:
        job = [*row.options(), "--time_based", *self.jobs(self.prepare(row))]
        cpu, requests = self.cpu_us(), drive_requests(self.cluster.directory)
        figures = fio([f"--runtime={seconds}", *job])
        figures["CPU, µs"] = (self.cpu_us() - cpu) / figures["requests"]
        figures["drive requests"] = (drive_requests(self.cluster.directory) - requests) / figures["requests"]
        if not can_count():
            return figures
        # Counting slows each system call, so it has a run of its own.
        perf = ["perf", "stat", "-x,", "-e", ",".join(EVENTS), "-p", str(self.pids[0]), "--"]
        return fio(["--runtime=1", *job], perf) | figures


def print_row(row: Row, server: str, rounds: list[Figures]) -> None:
    cells = [format(statistics.median(each[name] for each in rounds), style) if name in rounds[0] else ""
             for name, style in COLUMNS.items()]
    if any(cells):
        print(f"| {row} | {server} | {' | '.join(cells)} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--against", type=Path, help="a directory with another build's sheep and dog")
    parser.add_argument("--rows", default="", help="a regular expression; the rows are: " + ", ".join(map(str, ROWS)))
    parser.add_argument("--size", type=int, default=512, help="of a VDI in MB; each build takes 18 times that and 3 GB")
    parser.add_argument("--seconds", type=int, default=3)
    parser.add_argument("--rounds", type=int, default=3, help="of which the median counts")
    parser.add_argument("--dir", help="for the data")
    parser.add_argument("--sheep-args", default="--poll-us 0", help="default: %(default)s")
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        def directory() -> Path:
            return Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="sheepdog-", dir=options.dir)))

        servers: dict[str, BareDrive | Build] = {"drive": BareDrive(directory(), options.size)}
        for name, programs in (("other", options.against), ("this", BINARIES)):
            if programs:
                cluster = Cluster(directory(), stack.enter_context(ports.reserve()), programs)
                stack.callback(cluster.kill)
                servers[name] = Build(cluster, options.size, options.sheep_args.split())
        print(f"| job | server | {' | '.join(COLUMNS)} |\n|---|---|{'--:|' * len(COLUMNS)}")
        for row in (row for row in ROWS if re.search(options.rows, str(row))):
            results: dict[str, list[Figures]] = {name: [] for name in servers}
            for number in range(options.rounds):
                for name in sorted(servers, reverse=number % 2 == 1):
                    results[name].append(servers[name].measure(row, options.seconds))
            for name, rounds in results.items():
                print_row(row, name, rounds)


if __name__ == "__main__":
    main()
