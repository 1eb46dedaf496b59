"""The guided search finds failures that replay, keeps its corpus, and measures itself."""
import re
from pathlib import Path

import pytest

from saved_failure_test import DIFFERENT, SAME, edited, items, run

SEARCH = "sheepsim --jobs 1 --seed 1"


@pytest.fixture(autouse=True)
def in_empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize("simulator", ["cluster", "io-path"])
def test_a_failure_that_the_search_finds_replays(simulator):
    code, output = run(f"{SEARCH} --{simulator} --search 5m --first --bug skip_flush --out found")
    assert code >= 10 and ", 1 failed" in output
    [file] = Path("found").glob("*.txt")
    replayed, output = run("sheepsim --replay", file)
    assert replayed == code and SAME in output
    assert run("sheepsim --replay", edited(file, bug=None, commit="0000000"))[0] == 0


@pytest.mark.parametrize("simulator", ["cluster", "io-path", "protection", "disasters", "store", "cluster-log",
                                       "incidents", "replicas"])
def test_a_branch_is_saved_with_its_run(simulator):
    long_enough = "short_life=0\n" if simulator == "store" else ""
    Path("branch.txt").write_text(f"simulator {simulator}\nseed 1\nbranches 200:7,300:8\n{long_enough}")
    assert run("sheepsim --replay branch.txt --keep --out kept.txt")[0] == 0
    assert items(Path("kept.txt"))["branches"] == "200:7,300:8"
    assert SAME in run("sheepsim --replay kept.txt")[1]
    assert DIFFERENT in run("sheepsim --replay", edited(Path("kept.txt"), branches="200:7", commit="0000000"))[1]


@pytest.mark.parametrize("branches", ["7", "7:", "0:1", "9:1,8:1", "9:1,", "-1:1", "1:99999999999999999999"])
def test_bad_branches_are_refused(branches):
    Path("bad.txt").write_text(f"seed 1\nbranches {branches}\n")
    code, output = run("sheepsim --replay bad.txt")
    assert code == 1 and "branches" in output


def test_a_search_continues_from_its_corpus_and_keeps_other_files():
    command = f"{SEARCH} --io-path --search 1s --corpus corpus"
    assert "and 0 stored runs" in run(command)[1]
    stored = sorted(Path("corpus").iterdir())
    assert run("sheepsim --replay", stored[0])[0] == 0
    others = {"notes.txt": "mine\n", "run-torn.txt": "seed\n", "run-other.txt": "simulator disasters\nseed 1\n"}
    for name, text in others.items():
        Path("corpus", name).write_text(text)
    output = run(command)[1]
    assert f"and {len(stored)} stored runs" in output and "skipped corpus/run-torn.txt" in output
    assert {name: Path("corpus", name).read_text() for name in others} == others


def test_the_measure_counts_only_caught_bugs():
    output = run(f"{SEARCH} --io-path --measure 5m --bug skip_flush,skip_peering")[1]
    assert re.search(r"^skip_flush +[\d.]+ s, io-path-", output, re.MULTILINE) and "2 of 2 planted bugs" in output
    output = run(f"{SEARCH} --io-path --measure 1s --bug stale_access_key")[1]
    assert "NOT CAUGHT: 0 of " in output and "0 of 1 planted bugs" in output


def test_runs_that_another_search_has_made_change_no_verdict():
    def caught_by(bugs):
        output = run(f"{SEARCH} --io-path --measure 1s --bug {bugs}")[1]
        return re.search(r"^skip_peering .* (io-path-\S+),", output, re.MULTILINE)[1]
    assert caught_by("stale_access_key,skip_peering") == caught_by("skip_peering")


@pytest.mark.parametrize("options, message", [
    ("--search 1s nodes=3", "chooses its own seeds and words"),
    ("--corpus x", "--corpus needs --search"),
    ("--search 1s --corpus /dev/null", "cannot use /dev/null"),
    ("--measure 1s --bug plague", "no such bug: plague")])
def test_bad_options_are_refused(options, message):
    code, output = run(f"{SEARCH} {options}")
    assert code == 1 and message in output
