"""The program behind scripts/soak.sh. It runs short rounds, each of which is a command with a new seed."""
import os
import random
import re
import shutil
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from shlex import quote

import fuzzers
import real_programs
import results
import simulations
import steps
from job import CANNOT_RUN_HERE, Job, exit_on_signals, stop_all
from simulations import SEARCH, SERVICESIM, SIM

ROUND_S, ROUND_TIMEOUT_S = 15, 1800
SEARCH_S = 600  # a search first repeats its corpus, so its rounds are long
MUTANTS_S, MUTANTS_FROM_S = 600, 3600  # a round with its build; the shortest soak that has such rounds by default
CORPUS = "soak-corpus"
MAX_FAILURES = 20  # a broken build must not fill the drive
# Every seed draws its own features. Forcing some of these makes their rare combinations common.
FEATURES = [words for _, words, _ in simulations.FEATURES] + [
    "snapshots=1", "snapshots=1 chains=1", "trims=1", "moves=1", "extents=1", "holders=1", "io_limits=1", "keys=1",
    "operates=1", "checks=1", "cache_file=1", "baselines=1", "disks=2"]


@dataclass
class Round:
    command: str
    replay: str = ""  # with the files that a failure has left in $saved; by default the command itself
    real_nodes: bool = False
    length_s: int = ROUND_S  # an estimate


Kind = tuple[float, Callable[[int, Path], Round]]  # its share of the time, and a round for a seed and a directory


def replay_each(program: str, pattern: str) -> str:
    return f'for file in "$saved"/{pattern}; do {program} "$file" || exit; done'


def simulator(program: str, words: str = "") -> Callable[[int, Path], Round]:
    return lambda seed, out: Round(f"{program} --soak {ROUND_S} --seed {seed} --out {quote(str(out))} {words}",
                                   replay_each(f"{program} --replay", "*.txt"))


def cluster(seed: int, directory: Path) -> Round:
    choices = random.Random(seed)
    while True:
        words = " ".join(choices.sample(FEATURES, choices.randrange(4))).split()
        if b"contradictory" not in subprocess.run([SIM, *words], capture_output=True, check=False).stderr:
            return simulator(SIM, " ".join(words))(seed, directory)


def search(length_s: int) -> Callable[[int, Path], Round]:
    return lambda seed, out: Round(
        f"{SEARCH} --search {length_s} --seed {seed} --corpus {CORPUS} --out {quote(str(out))}",
        replay_each(f"{SEARCH} --replay", "*.txt"), length_s=length_s)


def mutants(seed: int, directory: Path) -> Round:
    survivors = quote(str(directory.parent / "surviving-mutants.txt"))
    return Round(f"SD_JOBS=1 scripts/mutate.sh --count 12 --seed {seed} --survivors {survivors}", length_s=MUTANTS_S)


def properties(seed: int, _: Path) -> Round:
    return Round(f"RC_PARAMS=seed={seed} build/sim/bin/prop_test")


def fuzz(seed: int, directory: Path) -> Round:
    name = random.Random(seed).choice(fuzzers.names())
    options = f"-seed={seed % 2 ** 31} -max_total_time={ROUND_S}"
    return Round(fuzzers.command(name, options, Path("build/debug/corpus", name), directory),
                 replay_each(fuzzers.program(name), f"{name}-*"))


def real_nodes(name: str, options: str) -> Callable[[int, Path], Round]:
    return lambda seed, _: Round(f"SD_PRESET=sim {real_programs.script(name)} {options} --seed {seed % 10 ** 6}",
                                 real_nodes=True)


KINDS: dict[str, Kind] = {
    "search": (16, search(SEARCH_S)),
    "mutants": (3, mutants),
    "cluster": (3, cluster),
    "protection": (1, simulator(f"{SIM} --protection")),
    "disasters": (1, simulator(f"{SIM} --disasters")),
    "s3": (1, simulator(f"{SERVICESIM} s3")),
    "nfs": (1, simulator(f"{SERVICESIM} nfs")),
    "fuzz": (4, fuzz),
    "properties": (0.5, properties),
    "chaos": (3, real_nodes("chaos", "--short")),
    "restarts": (1, real_nodes("restarts", "--restarts 1"))}
BUILDS = {"search": "build search", "fuzz": "build debug", "properties": "build sim, tests"}  # besides "build sim"


def keep_failure(directory: Path, failed: Round, log: str) -> None:
    script = directory / "replay.sh"
    script.write_text(f'#!/bin/bash\n# Found by: {failed.command!r}\nsaved=$(dirname "$(realpath "$0")")\n'
                      f"cd {quote(os.getcwd())} || exit\n{failed.replay or failed.command}\n")
    script.chmod(0o755)
    print(f"FAIL  {failed.command}\n{results.excerpt(log)}\nreplay: {quote(str(script))}", flush=True)


def soak(kinds: dict[str, Kind], length_s: int, jobs: int, out: Path) -> tuple[int, int]:
    """Runs the kind that is furthest behind its share. Returns how many tests passed and how many rounds failed."""
    deadline = time.monotonic() + length_s
    spent = dict.fromkeys(kinds, 0.0)
    running: dict[Job, tuple[str, Round]] = {}
    passed: Counter[str] = Counter()
    failures = 0

    def start() -> None:
        kind = min(spent, key=lambda name: spent[name] / kinds[name][0])
        seed = random.randrange(10 ** 9, 10 ** 15)
        directory = out / f"{kind}-{seed}"
        directory.mkdir(parents=True)
        each = kinds[kind][1](seed, directory)
        spent[kind] += each.length_s  # corrected when it ends
        running[Job(each.command, directory / "log", ROUND_TIMEOUT_S, not each.real_nodes)] = kind, each

    try:
        for _ in range(jobs):
            start()
        while running:
            time.sleep(0.1)
            for job, code in [(job, code) for job in running if (code := job.poll()) is not None]:
                kind, ended = running.pop(job)
                log = job.log.read_text(errors="replace")
                spent[kind] += time.monotonic() - job.start - ended.length_s
                if code == CANNOT_RUN_HERE:
                    print(f"{kind}: {log.strip()}", flush=True)
                    spent[kind] = float("inf")
                if code in (0, CANNOT_RUN_HERE):
                    print(*re.findall(r"^SURVIVED .*\n", log, re.MULTILINE), sep="", end="", flush=True)
                    passed[kind] += results.count(log, code)[0]
                    shutil.rmtree(job.log.parent)
                else:
                    failures += 1
                    keep_failure(job.log.parent, ended, log)
                if time.monotonic() < deadline and failures < MAX_FAILURES and min(spent.values()) < float("inf"):
                    start()
    finally:
        stop_all(list(running))
    for kind in kinds:
        print(f"{kind:12} {passed[kind]:8} passed")
    return sum(passed.values()), failures


def main(length: str, only: str, out: str, jobs: str) -> int:
    parsed = re.fullmatch(r"([1-9][0-9]{0,8})([smhd]?)", length)
    names = only.split(",") if only else list(KINDS)
    if not parsed or not set(names) <= set(KINDS):
        problem = f"--only takes {', '.join(KINDS)}" if parsed else "give a time such as 90s, 20m or 8h"
        print(f"soak.sh: {problem} (see --help)", file=sys.stderr)
        return 64
    builds = {"build sim", *(BUILDS.get(name) for name in names)}
    os.environ["SD_JOBS"] = jobs
    for step in steps.builds():
        if step.name in builds and subprocess.run(step.command, shell=True, check=False).returncode != 0:
            return 1
    exit_on_signals()
    length_s = int(parsed[1]) * {"m": 60, "h": 3600, "d": 86400}.get(parsed[2], 1)
    kinds = {name: KINDS[name] for name in names if only or name != "mutants" or length_s >= MUTANTS_FROM_S}
    if "search" in kinds:
        kinds["search"] = (KINDS["search"][0], search(min(SEARCH_S, length_s // 4 + 1)))
    passed, failed = soak(kinds, length_s, int(jobs), Path(out))
    print(f"\n{passed} passed, {failed} failed")
    return int(failed > 0 or passed == 0)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
