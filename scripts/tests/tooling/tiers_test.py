"""The table of tiers and budgets, and how scripts/test.sh follows it."""
import re
import sys
from pathlib import Path

import pytest

import fuzzers
import main
import real_programs
import runner
import steps
import table
from local_cluster import ROOT
from runner import Load, Step
from table import Tier

ROWS = table.parse(table.PATH.read_text())


@pytest.fixture(autouse=True)
def in_tree(monkeypatch):
    monkeypatch.chdir(ROOT)
    monkeypatch.setattr(runner, "exit_on_signals", lambda: None)


@pytest.mark.parametrize("tier, cold_minutes, warm_minutes", [(Tier.TEST, 40, 15), (Tier.CI, 110, 55)])
def test_the_budgets_fit(tier, cold_minutes, warm_minutes):
    assert table.LIMITS[tier] == table.Budget(cold_minutes * 60, warm_minutes * 60)
    total = table.total(ROWS, tier)
    assert total.cold_s <= cold_minutes * 60 and total.warm_s <= warm_minutes * 60, "move or shorten another step"


def test_every_step_has_its_own_name_and_a_row():
    assert len(table.assign(ROWS, steps.all_steps())) == len(steps.all_steps())


def test_every_test_of_real_programs_is_run():
    commands = " ".join(step.command for step in steps.all_steps())
    for path in real_programs.standalone_tests():
        if path.stem in real_programs.ONLY_MARKED:
            assert re.search(r"^pytestmark = pytest\.mark\.(long|kubernetes)$", path.read_text(), re.MULTILINE), path
        else:
            assert str(path) in commands, path


def test_a_new_test_is_found_unless_another_runs_it(tmp_path):
    files = {"test-a.sh": '# see ./test-b.sh\npython3 "$here/test-helper.py"', "test-b.sh": "", "test-helper.py": "",
             "c_test.py": "", "library.py": ""}
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    assert [path.name for path in real_programs.standalone_tests(tmp_path)] == ["c_test.py", "test-a.sh", "test-b.sh"]


def test_the_quick_tier_has_one_build():
    commands = " ".join(step.command for step, tier in table.assign(ROWS, steps.all_steps()).items()
                        if tier == Tier.TEST)
    assert set(re.findall(r"(?:build/|--preset |SD_PRESET=)([\w-]+)", commands)) == {"sim"}


def test_ci_runs_every_fuzzer_from_a_corpus():
    in_ci = {row.name for row in ROWS if row.tier == Tier.CI}
    for name in fuzzers.names():
        assert f"fuzz run {name}" in in_ci and list(Path("fuzz/corpus", name).iterdir())


@pytest.mark.parametrize("text, error", [
    ("test 1 a", "give these steps a tier.*: b"), ("test 1 a\ntest 1 b\nci 1 c", "'c'.*no such step"),
    ("test 1 a\ntest 1 b\nci 1 b", "'b' twice"), ("ci 1 a\ntest 1 b", "'b' needs 'a'"),
    ("test 1 b\ntest 1 a", "'b' needs 'a'"), ("test 1 *", ":1: expected"), ("\ntest soon a", ":2: expected")])
def test_a_wrong_table_is_an_error(text, error):
    with pytest.raises(ValueError, match=error):
        table.assign(table.parse(text), [Step("a", "", Load.NODES), Step("b", "", Load.NODES, ("a",))])


@pytest.fixture
def suite(tmp_path, monkeypatch, capsys):
    """Runs a small suite. Returns its exit code, the steps that ran, and its output."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("SD_JOBS", "1")
    tiers = {"calibration": "test", "build": "test", "quick": "test", "lint": "ci", "guest": "long", "arm": "long"}
    monkeypatch.setattr(table, "PATH", tmp_path / "table.txt")
    table.PATH.write_text("".join(f"{tier} 1 {name}\n" for name, tier in tiers.items()))
    monkeypatch.setattr(main, "all_steps", lambda: [
        Step(name, f"echo {name} >>ran; test ! -e {name}.fails", Load.ONE_CPU,
             ("build",) if name in ("quick", "guest") else ()) for name in tiers])

    def run(*options):
        Path("ran").write_text("")
        monkeypatch.setattr(sys, "argv", ["main.py", "--jobs", "1", *options])
        return main.main(), Path("ran").read_text().split(), capsys.readouterr().out
    return run


def test_ci_adds_its_steps_to_the_quick_tier_and_no_time_fails_a_run(suite):
    code, ran, output = suite("--setup", "99999", "99999")
    assert (code, ran) == (0, ["calibration", "build", "quick"]) and "the budget here is" in output
    code, ran, output = suite("--ci")
    assert (code, ran) == (0, ["calibration", "lint"]) and output.endswith("\n5 passed, 0 failed\n")


def test_long_continues_with_what_has_not_passed_on_this_tree(suite):
    suite()
    Path("guest.fails").touch()
    code, ran, output = suite("--long")
    assert (code, ran) == (1, ["build", "lint", "guest", "arm"]) and "continues with them:\nguest\n" in output
    assert suite("--long", "--pending") == (1, [], "guest\n")
    Path("guest.fails").unlink()
    assert suite("--long")[:2] == (0, ["build", "guest"])
    assert suite("--long", "--pending") == (0, [], "")
    Path("README.md").write_text("changed")
    assert len(suite("--long", "--pending")[2].split()) == 6


def test_a_damaged_record_means_that_nothing_has_passed(suite):
    suite()
    main.LEDGER.write_text("[")
    assert suite("--pending") == (1, [], "calibration\nbuild\nquick\n")


def test_a_selection_includes_its_builds_and_prefers_the_short_tiers(suite):
    assert suite("--only", "quick|guest")[1] == ["build", "quick"]
    assert suite("--only", "guest")[1] == ["build", "guest"]
    assert suite("--only", "nothing")[0] == suite("--only", "(")[0] == 64
