"""The guided search finds failures that replay, keeps its corpus, and measures itself."""
import re
from pathlib import Path

import pytest

from local_cluster import ROOT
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
        output = run(f"{SEARCH} --io-path --measure 1s --start /dev/null --bug {bugs}")[1]
        return re.search(r"^skip_peering .* (io-path-\S+),", output, re.MULTILINE)[1]
    assert caught_by("stale_access_key,skip_peering") == caught_by("skip_peering")


def test_a_search_begins_with_the_runs_of_its_starting_corpus():
    def caught_by(lines):
        Path("start.txt").write_bytes(lines)
        output = run(f"{SEARCH} --io-path --measure 5m --bug skip_flush --start start.txt")[1]
        return int(re.search(r"^skip_flush .* io-path-(\d+)-", output, re.MULTILINE)[1])
    seeds = b"".join(b"io-path %d 200:7 - # a comment\r\n\r\n" % seed for seed in range(5000, 5100))
    assert caught_by(b"store 7 - -\n" + seeds) >= 5000 > caught_by(b"")


def test_the_built_in_corpus_has_runs_of_every_simulator():
    built_in = (ROOT / "sim/seeds/corpus.txt").read_text().splitlines()[1:]
    lanes = re.findall(r"^(\S+) +\d+ runs \((\d+) new seeds", run(f"{SEARCH} --search 1s")[1], re.MULTILINE)
    assert set(lanes) == {(line.split()[0], "0") for line in built_in}


def test_a_written_corpus_prefers_new_points_to_a_repeated_run():
    Path("start.txt").write_text("streams 1 - -\n" * 30 + "".join(f"streams {seed} - -\n" for seed in range(2, 200)))
    assert run(f"{SEARCH} --streams --search 1s --start start.txt --write-start new.txt")[0] == 0
    written = Path("new.txt").read_text().splitlines()[1:]
    assert len(written) > 30 and sum(line.startswith("streams 1 - ") for line in written[:30]) < 10
    assert re.search(r"^0 of \d+ runs of the starting", run(f"{SEARCH} --streams --search 1s --start new.txt")[1], re.M)


@pytest.mark.parametrize("changed, follows", [(0, False), (3, True), (10_000, False)])
def test_a_search_varies_the_changed_runs_unless_most_have_changed(changed, follows):
    run(f"{SEARCH} --verdicts --search 1s --start /dev/null --write-start start.txt")
    same = Path("start.txt").read_text().splitlines()[1:]
    lines = [re.sub(r" [0-9a-f]{16}", " 1", line) if number < changed else line
             for number, line in enumerate(same * (10_000 // len(same)))]
    Path("start.txt").write_text("\n".join(lines))
    output = run(f"{SEARCH} --verdicts --search 1s --start start.txt")[1]
    runs, compared = re.search(r"(?s)^verdicts +(\d+) runs.* of (\d+) runs of the starting", output, re.M).groups()
    assert (int(runs) > int(compared)) == follows


@pytest.mark.parametrize("line", ["store 1 -", "store -1 - -", "s3 1 - -", "store 1 7 -", "store 1 - x",
                                  "store 1 - - plague=1"])
def test_a_bad_starting_corpus_is_refused(line):
    Path("start.txt").write_text(f"store 1 - -\n{line}\n")
    code, output = run(f"{SEARCH} --search 1s --start start.txt")
    assert code == 1 and "start.txt:2: " in output


@pytest.mark.parametrize("options, message", [
    ("--search 1s nodes=3", "chooses its own seeds and words"),
    ("--corpus x", "--corpus needs --search"),
    ("--search 1s --corpus /dev/null", "cannot use /dev/null"),
    ("--search 1s --start missing.txt", "cannot read missing.txt"),
    ("--search 1s --blind --start /dev/null", "--start needs"),
    ("--search 1s --write-start missing/new.txt", "cannot write missing/new.txt"),
    ("--search 1s --write-start new.txt --bug skip_flush", "without a planted bug"),
    ("--measure 1s --bug plague", "no such bug: plague")])
def test_bad_options_are_refused(options, message):
    code, output = run(f"{SEARCH} {options}")
    assert code == 1 and message in output
