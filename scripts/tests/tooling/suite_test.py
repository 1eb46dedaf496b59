"""The test runner and the soak: no failure may get lost."""
import re
import subprocess

import pytest

import results
import runner
import soak
import steps
from local_cluster import ROOT
from runner import Load, Step


@pytest.fixture(autouse=True)
def in_tree(monkeypatch):
    monkeypatch.chdir(ROOT)
    monkeypatch.setattr(runner, "exit_on_signals", lambda: None)


def test_every_step_runs_once_and_every_failure_is_reported(tmp_path, capsys):
    code = runner.Runner(tmp_path, 1).run([
        Step("broken", f"echo run >>{tmp_path}/runs; echo FAIL first; exit 3", Load.ALL_CPUS),
        Step("dependent", f"echo run >>{tmp_path}/runs", Load.NODES, ("broken",)),
        Step("miscounted", "echo FAIL second; echo 2 passed, 1 failed", Load.ONE_CPU),
        Step("hung", "trap 'exit 0' TERM; sleep 600", Load.NODES, timeout_s=0.2),
        Step("skipped", "echo no device; exit 77", Load.ALONE),
        Step("good", "true", Load.ALONE)])
    output = capsys.readouterr().out
    assert code == 1 and output.endswith("\n3 passed, 3 failed\n")
    assert (tmp_path / "runs").read_text() == "run\n"
    for expected in ("FAIL first", "FAIL second", "dependent +NOT RUN", "hung.*timeout", "skipped.*SKIPPED.*no device"):
        assert re.search(expected, output)


@pytest.mark.parametrize("log, code, expected", [
    ("90% tests passed, 1 tests failed out of 10", 8, (9, 1)),
    ("30 seeds in 1.0 s\n2 failures of safety: 3 4", 11, (28, 2)),
    ("=== 1 failed, 4 passed, 2 deselected, 1 error in 61.20s (0:01:01) ===", 1, (4, 2)),
    ("5 passed, 0 failed", 1, (5, 1))])
def test_totals(log, code, expected):
    assert results.count(log, code) == expected


@pytest.mark.parametrize("long", [False, True])
def test_steps_have_their_own_names_and_need_only_earlier_ones(long):
    earlier = set()
    for step in steps.all_steps(2, long):
        assert step.name not in earlier and earlier.issuperset(step.needs)
        earlier.add(step.name)


def test_every_script_is_run():
    commands = " ".join(step.command for step in steps.all_steps(2, long=True))
    scripts = list(ROOT.glob("scripts/tests/*/test-*"))
    for script in scripts:
        callers = [other for other in scripts if other != script and f"/{script.name}" in other.read_text()]
        assert f"/{script.name}" in commands or callers, script


def test_a_selection_includes_its_builds():
    assert [step.name for step in runner.select(steps.all_steps(2, False), "^test-vdi$")] == ["build sim", "test-vdi"]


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
