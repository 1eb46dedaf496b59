"""The program behind scripts/mutate.sh. It works on a copy of the tree in build/mutants."""
import argparse
import fcntl
import random
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from mutations import Mutation, mutations_of
from search_coverage import DATA_PATH

COPY = Path("build/mutants")
BUG_LIST = Path("core/base/sim_bug_list.hpp")
PREAMBLE = '#include "core/base/sim_bug.hpp"\n#line 1\n'


@dataclass(frozen=True)
class Mutant:
    name: str
    file: Path
    mutation: Mutation

    def place(self) -> str:
        return f"{self.file}:{self.mutation.line}:"


def choose(folders: list[str], count: int, seed: int) -> list[Mutant]:
    """At most one for each line."""
    choices = random.Random(seed)
    files = sorted(file for folder in folders for file in Path("core", folder).rglob("*.cpp")
                   if not re.search(r"_test|testing/|invariants|durability", str(file)))
    found = [(file, mutation) for file in files for mutation in mutations_of(file.read_text())]
    choices.shuffle(found)
    by_line = {(file, mutation.line): (file, mutation) for file, mutation in found}
    return [Mutant(f"mutant_{number}", *each) for number, each in zip(range(count), by_line.values())]


def mutated(file: Path, mutants: list[Mutant]) -> bytes:
    if file == BUG_LIST:
        entries = "".join(f' X({mutant.name}, "{mutant.place()}")' for mutant in mutants)
        return file.read_text().replace("#define SD_BUG_LIST(X)", "#define SD_BUG_LIST(X)" + entries).encode()
    here = [mutant for mutant in mutants if mutant.file == file]
    if not here:
        return file.read_bytes()
    lines = file.read_text().split("\n")
    for mutant in here:
        lines[mutant.mutation.line - 1] = mutant.mutation.with_switch(mutant.name)
    return (PREAMBLE + "\n".join(lines)).encode()


def update_copy(mutants: list[Mutant]) -> None:
    """Writes only the files that differ, so that the build is incremental."""
    folders = ("core", "sim", "runtime", "apps", "proptests", "scripts", "docs")
    for stale in [file for folder in folders for file in (COPY / folder).rglob("*")]:
        if stale.is_file() and not stale.relative_to(COPY).exists():
            stale.unlink()
    for file in [*Path().glob("[A-Z]*"), *(file for folder in folders for file in Path(folder).rglob("*"))]:
        if not file.is_file():
            continue
        target, content = COPY / file, mutated(file, mutants)
        if not target.exists() or target.read_bytes() != content:
            target.parent.mkdir(parents=True, exist_ok=True)
            target.write_bytes(content)


def build(mutants: list[Mutant], jobs: int) -> list[Mutant]:
    """Returns those that compile."""
    while True:
        update_copy(mutants)
        done = subprocess.run(f"cmake --preset search && ninja -C build/search -k 0 -j {jobs} sheepsim", shell=True,
                              cwd=COPY, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        if done.returncode == 0:
            return mutants
        sound = [mutant for mutant in mutants if mutant.place() not in done.stdout]
        if sound == mutants or not sound:
            sys.exit(f"{done.stdout[-4000:]}\nmutate.sh: {COPY} does not build")
        mutants = sound


def report(mutants: list[Mutant], measured: str) -> list[str]:
    """Prints each verdict, and returns the lines of the survivors."""
    verdicts = dict(re.findall(r"^(mutant_\d+) +(.*)$", measured, re.MULTILINE))
    survivors = []
    for mutant in mutants:
        line = f"{mutant.place()} {mutant.mutation.what}"
        if verdicts[mutant.name].startswith("NOT CAUGHT"):
            survivors.append(line)
            print(f"SURVIVED {mutant.name} {line}\n         {verdicts[mutant.name]}")
        else:
            print(f"caught   {mutant.name} {line}\n         {verdicts[mutant.name]}")
    print(f"{len(mutants) - len(survivors)} of {len(mutants)} mutants caught")
    return survivors


def main() -> int:
    parser = argparse.ArgumentParser(prog="mutate.sh")
    for name in ("count", "seconds", "seed", "jobs"):
        parser.add_argument(f"--{name}", type=int, required=True)
    parser.add_argument("--only", default="")
    parser.add_argument("--survivors", default="")
    options = parser.parse_args()
    folders = options.only.split(",") if options.only else list(DATA_PATH)
    mutants = choose(folders, options.count, options.seed)
    if not mutants or options.seconds < 1 or not all(Path("core", folder).is_dir() for folder in folders):
        parser.error("--only takes folders of core/, and --count and --seconds take positive numbers")
    COPY.mkdir(parents=True, exist_ok=True)
    with (COPY / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        print(f"building {len(mutants)} mutants of seed {options.seed} in {COPY}", flush=True)
        mutants = build(mutants, options.jobs)
        done = subprocess.run([str(COPY / "build/search/bin/sheepsim"), "--measure", str(options.seconds), "--jobs",
                               str(options.jobs), "--bug", ",".join(mutant.name for mutant in mutants)],
                              stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        print(done.stdout)
        return 1
    survivors = report(mutants, done.stdout)
    if options.survivors:
        with open(options.survivors, "a") as file:
            file.writelines(line + "\n" for line in survivors)
    return 0


if __name__ == "__main__":
    sys.exit(main())
