"""Mutants change behaviour only when they are switched on, and the reports count correctly."""
import subprocess
from pathlib import Path

import mutants
import search_coverage
from local_cluster import ROOT
from mutations import mutations_of

SOURCE = """int f(int a, int b) {
  int sum = 1;
  if (a < b && b != 2) sum = 10;
  sum += a;  // a comment
  const bool odd = a == 1 || (b == 1 && a == 0);
  sum += pick(a,
              pick(a, b));
  return odd ? sum : -sum;
}
"""


def test_each_mutant_compiles_and_differs_only_when_switched_on(tmp_path):
    found = list(mutations_of(SOURCE))
    assert [each.what for each in found] == [
        "`a < b && b != 2` is never true", "`a < b` is `a <= b`", "`a < b` is dropped", "`b != 2` is dropped",
        "`sum += a;` is skipped", "`a == 1` is dropped", "`(b == 1 && a == 0)` is dropped"]
    program = "bool on;\n#define SD_BUG(name) on\nint pick(int a, int) { return a; }\n" + SOURCE + """
        bool differs(int (*g)(int, int), bool with) {
          on = with;
          for (int i = 0; i < 16; ++i) if (f(i / 4, i % 4) != g(i / 4, i % 4)) return true;
          return false;
        }"""
    checks = ""
    for number, each in enumerate(found, 1):
        lines = SOURCE.replace("int f(", f"int f{number}(").split("\n")
        lines[each.line - 1] = each.with_switch("any")
        program += "\n".join(lines)
        checks += f"if (differs(f{number}, false) || !differs(f{number}, true)) return {number};"
    subprocess.run(["g++", "-x", "c++", "-", "-o", tmp_path / "all"], input=f"{program} int main() {{ {checks} }}",
                   text=True, check=True)
    assert subprocess.run([tmp_path / "all"]).returncode == 0


def test_mutants_become_planted_bugs_and_survivors_are_listed(monkeypatch):
    monkeypatch.chdir(ROOT)
    chosen = mutants.choose(["recovery"], 2, seed=1)
    assert chosen == mutants.choose(["recovery"], 2, seed=1) != mutants.choose(["recovery"], 2, seed=2)
    assert b"X(mutant_1, " in mutants.mutated(mutants.BUG_LIST, chosen)
    assert b"SD_BUG(mutant_1)" in mutants.mutated(chosen[1].file, chosen)
    assert mutants.mutated(Path("README.md"), chosen) == Path("README.md").read_bytes()
    [survivor] = mutants.report(chosen, "mutant_1   NOT CAUGHT\nmutant_0   0.1 s, cluster-1-0, safety: wrong\n")
    assert survivor.startswith(chosen[1].place())


def test_lines_are_counted_by_folder():
    counts = search_coverage.line_counts("".join(f"SF:/tree/{file}\nDA:1,5\nDA:2,0\nend_of_record\n" for file in (
        "core/node/shards/a.cpp", "core/node/b.cpp", "core/store/testing/c.cpp", "sim/d.cpp")))
    assert [" ".join(row.split()) for row in search_coverage.table(counts).split("\n")] == [
        "node 1 of 2 lines 50.0 %", "node/shards * 1 of 2 lines 50.0 %", "total 2 of 4 lines 50.0 %",
        "total of * 1 of 2 lines 50.0 %"]
