"""The simulators keep, replay and shrink failures, and say what their seeds have tested."""
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest

from local_cluster import ROOT

SIMULATORS = ROOT / "build/sim/bin"  # they need the planted bugs
SAME, DIFFERENT = "this is the saved run", "this run differs from the saved one"


def run(command: str, *arguments: object) -> tuple[int, str]:
    program, *words = command.split()
    done = subprocess.run([SIMULATORS / program, *words, *map(str, arguments)], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=600, check=False)
    return done.returncode, done.stdout


def items(file: Path) -> dict[str, str]:
    return dict(re.findall(r"^(\w+)[ =](.*)$", file.read_text(), re.MULTILINE))


def edited(file: Path, **changes: str | None) -> Path:
    """A copy with other values for these items, or without them."""
    text = file.read_text()
    for key, value in changes.items():
        text, count = re.subn(rf"^{key} .*\n", "" if value is None else f"{key} {value}\n", text, flags=re.MULTILINE)
        assert count == 1
    copy = file.with_name("edited.txt")
    copy.write_text(text)
    return copy


@dataclass
class Case:
    simulator: str
    program: str  # replays its files
    options: str  # most seeds fail with these, and soon
    size: str  # a word that shrinking reduces


CASES = [
    # The first bug breaks an assertion, which ends the process. Checkers catch the others.
    Case("cluster", "sheepsim", "--bug raft_skip_persist nodes=1 ops=20 chaos_ms=300 faults=none", "ops"),
    Case("protection", "sheepsim", "--protection --bug time_not_stamped faults=none chaos_ms=1000", "chaos_ms"),
    Case("s3", "servicesim s3", "--bug service_runs_old_requests nodes=1 faults=freeze bursts=4", "bursts"),
    Case("nfs", "servicesim nfs", "--bug nfs_verifier_kept nodes=1 faults=power_cut bursts=4", "bursts")]


@pytest.fixture(autouse=True)
def in_empty_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def first_failure(case: Case) -> Path:
    for seed in range(1, 100):
        assert run(f"{case.program} {case.options} --keep --seed {seed}")[0] == 0
        file = Path(f"seed-{seed}.txt")
        if items(file)["outcome"] != "ok":
            return file
    pytest.fail("no seed catches the planted bug")


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.simulator)
def test_a_failure_is_kept_replayed_and_shrunk(case: Case) -> None:
    kept = first_failure(case)
    saved = items(kept)
    assert saved["simulator"] == case.simulator and f"--bug {saved['bug']} " in case.options
    assert re.fullmatch(r"[0-9a-f]{7,}(-modified)?|unknown", saved["commit"])
    failure, output = run(case.program, "--replay", kept)
    assert failure != 0 and SAME in output and saved["hash"] in output

    code, output = run(case.program, "--replay", edited(kept, hash="0123456789abcdef", commit="0000000"))
    assert code == failure and DIFFERENT in output and "0123456789abcdef, commit 0000000" in output
    code, output = run(case.program, "--replay", edited(kept, bug=None, commit="0000000"))
    assert code == 0 and DIFFERENT in output and "does not show that the failure is fixed" in output

    assert run(case.program, "--replay", kept, "--shrink", "--out", "small.txt")[0] == failure
    small = items(Path("small.txt"))
    assert small["outcome"] == saved["outcome"] and int(small[case.size]) < int(saved[case.size])
    code, output = run(case.program, "--replay", "small.txt")
    assert code == failure and SAME in output


@pytest.mark.parametrize("case", [CASES[0], CASES[2]], ids=lambda case: case.program)
def test_a_soak_saves_the_runs_that_failed(case: Case) -> None:
    seed = items(first_failure(case))["seed"]
    code, output = run(f"{case.program} {case.options} --soak 1s --seed {seed} --out found")
    assert code != 0 and f"replay: {case.program} --replay found/" in output
    assert SAME in run(case.program, "--replay", next(Path("found").glob(f"*-{seed}.txt")))[1]


def keep_short_run() -> Path:
    assert run("sheepsim --seed 1 ops=5 chaos_ms=300 faults=none --keep --out short.txt")[0] == 0
    return Path("short.txt")


def test_another_trace_at_the_same_commit_is_nondeterminism() -> None:
    kept = keep_short_run()
    code, output = run("sheepsim --replay", edited(kept, hash="0123456789abcdef"))
    commit_is_exact = re.fullmatch(r"[0-9a-f]+", items(kept)["commit"])
    assert DIFFERENT in output and code == (15 if commit_is_exact else 0)


def test_files_of_old_releases_and_with_carriage_returns_are_replayed() -> None:
    kept = keep_short_run()
    code, output = run("sheepsim --replay", edited(kept, simulator=None, commit=None, outcome=None, hash=None))
    assert code == 0 and "the file has no trace hash" in output and items(kept)["hash"] in output
    kept.write_bytes(kept.read_bytes().replace(b"\n", b"\r\n"))
    assert SAME in run("sheepsim --replay", kept)[1]


@pytest.mark.parametrize("program, text, message", [
    ("sheepsim", "", "the line with the seed is missing"),
    ("sheepsim", "seed seven\n", "bad.txt:1: the seed must be a number"),
    ("sheepsim", "seed 1\nseed 2\n", "bad.txt:2: seed is given twice"),
    ("sheepsim", "seed 1\nhash 12\n", "bad.txt:2: the hash must have 16"),
    ("sheepsim", "seed 1\ncolour blue\n", "bad.txt:2: expected KEY=VALUE"),
    ("sheepsim", "seed 1\ncolour=1\n", "not understood: colour=1"),
    ("sheepsim", "seed 1\nbug plague\n", "no such bug: plague"),
    ("sheepsim", "simulator s3\nseed 1\n", 'a run of the simulator "s3"'),
    ("sheepsim --protection", "seed 1\n", 'a run of the simulator "cluster"'),
    ("servicesim nfs", "simulator s3\nseed 1\n", 'a run of the simulator "s3"'),
    ("servicesim s3", "simulator s3\nseed 1\nfaults=plague\n", "not understood: faults=plague"),
    ("servicesim s3", "simulator s3\nseed 1\nbug plague\n", "no such bug: plague")])
def test_a_bad_file_is_refused(program: str, text: str, message: str) -> None:
    Path("bad.txt").write_text(text)
    code, output = run(program, "--replay", "bad.txt")
    assert code != 0 and message in output


@pytest.mark.parametrize("program", ["sheepsim ops=5 chaos_ms=300", "servicesim s3 bursts=1"])
def test_files_that_cannot_be_read_or_written_are_errors(program: str) -> None:
    for path in ("missing/run.txt", "."):
        for options, message in (("--replay", "cannot read"), ("--seed 1 --keep --out", "cannot write")):
            code, output = run(f"{program} {options}", path)
            assert code != 0 and f"{message} {path}: " in output and "written to" not in output


def test_skipped_seeds_are_not_counted() -> None:
    words = "regions=16 ops=1 chaos_ms=100 faults=none nodes=1"
    code, output = run(f"sheepsim {words} --seeds 1..12")
    skipped, counted = (int(re.findall(rf"^(\d+) seeds {what}", output, re.MULTILINE)[0]) for what in ("skipped", "in"))
    assert code == 0 and skipped > 0 and counted > 0 and skipped + counted == 12
    seed = next(seed for seed in range(1, 13) if run(f"sheepsim {words} --seed {seed}")[0] == 2)
    assert run(f"sheepsim {words} --seed {seed}")[1] == f"seed {seed}: skipped: it cannot have regions=16\n"
    assert run(f"sheepsim {words} --seeds {seed}..{seed}")[0] == 2


@pytest.mark.parametrize("command, struck, missing", [
    ("sheepsim nodes=1 ops=1 chaos_ms=300 faults=partition,reconnect", "reconnect 20", "partition"),
    ("servicesim s3 bursts=1 nodes=1 faults=crash", "", "crash")])
def test_a_batch_fails_if_a_forced_fault_never_strikes(command: str, struck: str, missing: str) -> None:
    code, output = run(command, "--seeds", "1..20")
    assert code != 0 and "failures of" not in output
    assert struck in output and f"forced, but never struck: {missing}\n" in output
