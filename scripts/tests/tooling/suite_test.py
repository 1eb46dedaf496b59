"""The test runner and the soak: no failure may get lost."""
import re
import subprocess

import pytest

import results
import runner
import soak
from local_cluster import ROOT
from runner import Load, Step


@pytest.fixture(autouse=True)
def in_tree(monkeypatch):
    monkeypatch.chdir(ROOT)
    monkeypatch.setattr(runner, "exit_on_signals", lambda: None)


def test_every_step_runs_once_and_every_failure_is_reported(tmp_path, capsys):
    ended = {}
    totals = runner.Runner(tmp_path, 1, lambda step, passed, _: ended.update({step.name: passed})).run([
        Step("broken", f"echo run >>{tmp_path}/runs; echo FAIL first; exit 3", Load.ALL_CPUS),
        Step("dependent", f"echo run >>{tmp_path}/runs", Load.NODES, ("broken",)),
        Step("miscounted", "echo FAIL second; echo 2 passed, 1 failed", Load.ONE_CPU),
        Step("hung", "trap 'exit 0' TERM; sleep 600", Load.NODES, timeout_s=0.2),
        Step("skipped", "echo no device; exit 77", Load.ALONE),
        Step("good", "true", Load.ALONE)])
    output = capsys.readouterr().out
    assert (totals.passed, totals.failed) == (3, 3)
    assert ended == {"broken": False, "miscounted": False, "hung": False, "skipped": False, "good": True}
    assert (tmp_path / "runs").read_text() == "run\n"
    for expected in ("FAIL first", "FAIL second", "dependent +NOT RUN", "hung.*timeout", "skipped.*SKIPPED.*no device"):
        assert re.search(expected, output)


@pytest.mark.parametrize("log, code, expected", [
    ("90% tests passed, 1 tests failed out of 10", 8, (9, 1)),
    ("100% tests passed out of 10", 0, (10, 0)),
    ("30 seeds in 1.0 s\n2 failures of safety: 3 4", 11, (28, 2)),
    ("=== 1 failed, 4 passed, 2 deselected, 1 error in 61.20s (0:01:01) ===", 1, (4, 2)),
    ("5 passed, 0 failed", 1, (5, 1))])
def test_totals(log, code, expected):
    assert results.count(log, code) == expected


def test_the_soak_keeps_only_failures_and_they_can_be_replayed(tmp_path):
    def failing(seed, _):
        return soak.Round(f"echo seed {seed}; exit 11")

    tally = soak.soak({"good": (1, lambda *_: soak.Round("true")), "bad": (1, failing)}, 0, 2, tmp_path)
    kept, = tmp_path.iterdir()
    replayed = subprocess.run([kept / "replay.sh"], capture_output=True, text=True, cwd="/")
    assert tally == (1, 1) and (replayed.returncode, replayed.stdout) == (11, (kept / "log").read_text())


@pytest.mark.parametrize("arguments", [[], ["0"], ["soon"], ["-5m"], ["1m", "--only", "nothing"]])
def test_the_soak_refuses_bad_arguments(arguments):
    assert subprocess.run(["scripts/soak.sh", *arguments], capture_output=True).returncode == 64
