"""The table of scripts/measure-search.sh: the lines of core/ that a profile of sheepsim has reached, by folder."""
import re
import subprocess
import sys
from collections import Counter
from pathlib import Path

# The folders of core/ in which a mistake loses or corrupts data.
DATA_PATH = ("replication", "recovery", "volume", "gateway", "member", "node/shards", "store")


def line_counts(lcov: str) -> dict[tuple[str, int], int]:
    """Executions by file and line, from a trace file of LCOV. Test code and services are left out."""
    counts = {}
    for record in lcov.split("end_of_record"):
        file = re.search(r"^SF:(?:.*/)?(core/.*)$", record, re.MULTILINE)
        if file and not re.search(r"/testing/|/services/", file[1]):
            for line, count in re.findall(r"^DA:(\d+),(\d+)", record, re.MULTILINE):
                counts[file[1], int(line)] = int(count)
    return counts


def table(counts: dict[tuple[str, int], int]) -> str:
    lines: Counter[str] = Counter()
    reached: Counter[str] = Counter()
    for (file, _), count in counts.items():
        folder = next((name for name in DATA_PATH if file.startswith(f"core/{name}/")), None)
        for row in [f"{folder} *", "total of *", "total"] if folder else [file.split("/")[1], "total"]:
            lines[row] += 1
            reached[row] += count > 0
    return "\n".join(f"{row:16} {reached[row]:6} of {lines[row]:6} lines {100 * reached[row] / lines[row]:5.1f} %"
                     for row in sorted(lines, key=lambda name: (name.startswith("total"), name)))


def main(program: str, raw_profile: str) -> None:
    profile, missed = Path(raw_profile).with_suffix(".profdata"), Path(raw_profile).with_name("unreached-lines.txt")
    subprocess.run(["llvm-profdata-19", "merge", raw_profile, "-o", str(profile)], check=True)
    counts = line_counts(subprocess.check_output(
        ["llvm-cov-19", "export", "-format=lcov", "-skip-functions", f"-instr-profile={profile}", program], text=True))
    sources = {file: Path(file).read_text().split("\n") for file in {file for file, _ in counts}}
    missed.write_text("".join(f"{file}:{line}:{sources[file][line - 1]}\n"
                              for (file, line), count in counts.items() if count == 0))
    print(f"{table(counts)}\n{missed} lists the other lines")


if __name__ == "__main__":
    main(*sys.argv[1:])
