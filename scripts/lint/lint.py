#!/usr/bin/python3
"""Lints every source file that is not listed in exempt.txt.

C++ goes through clang-tidy, shell through shellcheck, Perl through perlcritic, Python through flake8, and Python that
is not a test through mypy. JavaScript goes through ESLint, and through tsc, which checks its JSDoc types. clang-tidy
takes its flags from a configured build: run `cmake --preset release` first, or name another with --build.
clang-format checks exempt files too.

The linters that read one file at a time skip those that are unchanged since the commit in the file `baseline`, at which
all linters passed. They read all files if Git does not know that commit, or if the linters' settings have changed.
"""
import argparse
import hashlib
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Callable

HERE = Path(__file__).resolve().parent
FOLDERS = (".ci", "apps", "core", "fuzz", "proptests", "runtime", "scripts", "sim")
TIDY_CONFIG = HERE / "clang-tidy.yaml"
BASELINE = HERE / "baseline"
EXEMPT = HERE / "exempt.txt"
SETTINGS = {Path(name) for name in (".clang-format", "scripts/lint/clang-tidy.yaml", "scripts/lint/perlcritic.ini")}
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "sheepdog-lint"
CACHE_ENTRIES = 2000
# Only Debian's Node.js finds Debian's modules without NODE_PATH. Its ESLint 6 cannot parse `?.` or `??`.
ESLINT = ("env", "NODE_PATH=/usr/share/nodejs:/usr/lib/nodejs", "eslint", "--no-eslintrc", "--format=unix",
          f"--config={HERE / 'eslint.json'}")
TSC = ("tsc", "--noEmit", "--allowJs", "--checkJs", "--strict", "--noImplicitReturns", "--skipLibCheck",
       "--target", "es2020", "--module", "es2020")

Result = subprocess.CompletedProcess[str]


def run(*command: str | Path) -> Result:
    return subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, errors="replace", check=False)


def language(path: Path) -> str | None:
    by_suffix = {".cpp": "c++", ".hpp": "c++", ".h": "c++", ".sh": "shell", ".py": "python",
                 ".pl": "perl", ".pm": "perl", ".t": "perl", ".js": "javascript"}
    if path.suffix:
        return by_suffix.get(path.suffix)
    with path.open("rb") as file:
        interpreter = re.match(rb"#!.*\b(python|perl|(ba|da)?sh\b)", file.readline(200))
    if not interpreter:
        return None
    return "shell" if interpreter[1].endswith(b"sh") else interpreter[1].decode()


def all_files() -> list[Path]:
    return sorted(path for folder in FOLDERS for path in Path(folder).rglob("*")
                  if path.is_file() and not path.is_symlink())


def changed_files() -> set[Path]:
    """Returns the files that have changed or lost their exemption since the baseline, or all if that is unknown."""
    if BASELINE.exists() and Path(".git").exists():
        baseline = BASELINE.read_text().strip()
        differing = run("git", "diff", "-z", "--name-only", "--no-renames", baseline, "--")
        untracked = run("git", "ls-files", "-z", "--others", "--exclude-standard")
        changed = {Path(name) for name in (differing.stdout + untracked.stdout).split("\0") if name}
        if differing.returncode == untracked.returncode == 0 and not changed & SETTINGS:
            earlier = run("git", "show", f"{baseline}:scripts/lint/exempt.txt").stdout.splitlines()
            ended = {Path(line).name for line in set(earlier) - set(EXEMPT.read_text().splitlines())}
            return changed | {path for path in all_files() if path.name in ended}
    return set(all_files())


def new_files() -> dict[str, list[Path]]:
    """Returns the files to lint, by language."""
    exempt = {Path(line) for line in EXEMPT.read_text().splitlines() if not line.startswith("#")}
    moved = {path.name for path in exempt if not path.exists()}
    files = defaultdict(list)
    for path in all_files():
        if path not in exempt and path.name not in moved and (kind := language(path)):
            files[kind].append(path)
    return files


def compiler_flags(build: Path) -> list[str]:
    """Returns the include paths and macros of all targets together."""
    flags = {"-I.", "-DSD_SIM_BUGS", '-DSD_VERSION=""'}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        for word in shlex.split(entry["command"].replace("-isystem ", "-isystem")):
            if word.startswith(("-D", "-isystem", "-I/usr")) and not word.startswith("-DSD_VERSION="):
                flags.add(word.replace(f"{Path.cwd()}/", ""))  # so that checkouts share the cache
    return ["-std=c++23", "-w", *sorted(flags)]


def unity_groups() -> dict[str, str]:
    """For each folder that CMakeLists.txt compiles as a part of another, that other folder."""
    cmake = "".join(path.read_text() for path in Path().glob("CMakeLists.txt"))
    folders = dict(re.findall(r"^sd_folder\((\w+) ([\w/]+)", cmake, re.MULTILINE))
    return {folders[name]: folders[host] for host, names in re.findall(r"^sd_compile_with\((\w+) (.*)\)", cmake, re.M)
            for name in names.split()}


def batches(files: list[Path]) -> dict[str, list[Path]]:
    """Groups C++ files as far as their names allow, because their shared headers take most of the time."""
    hosts = unity_groups()
    groups = defaultdict(list)
    for path in files:
        folder = str(path.parent)
        if folder in ("fuzz", "proptests"):
            groups[str(path)].append(path)
        elif path.stem.endswith("_test"):
            groups[f"{path.parts[0]} tests"].append(path)
        else:
            has_own_unit = folder.startswith(("core/services", "sim/disasters", "sim/protection"))
            if path.parts[0] in ("apps", "core", "sim") and not has_own_unit:
                folder = "sim" if path.parts[0] == "sim" else "/".join(path.parts[:2])  # subfolders of one library
            groups[hosts.get(folder, folder)].append(path)
    return dict(sorted(groups.items(), key=lambda group: -len(group[1])))


def clang_tidy(files: list[Path], flags: list[str]) -> Result:
    """Lints one batch. A clean result is cached until a file that the batch includes changes."""
    text = "".join(f'#include "{path}"\n' for path in files)
    with tempfile.TemporaryDirectory() as directory:
        # The static analyzer follows included .cpp files only from a main file with this name.
        source = Path(directory) / "UnifiedSource.cpp"
        source.write_text(text)
        rule = run("clang++-19", "-M", "-MT", "batch", *flags, source)
        if rule.returncode != 0:
            return rule
        digest = hashlib.blake2b(repr((text, flags, run("clang-tidy-19", "--version").stdout)).encode())
        included = shlex.split(rule.stdout.replace("\\\n", " "))[2:]
        for name in (str(TIDY_CONFIG), *included):
            digest.update(Path(name).read_bytes())
        stamp = CACHE / digest.hexdigest()[:40]
        result = Result([], 0, "")
        if not stamp.exists():
            own = "^(\\./)?(" + "|".join(str(path).replace(".", "\\.") for path in files) + ")$"
            result = run("clang-tidy-19", "--quiet", f"--config-file={TIDY_CONFIG}", f"--header-filter={own}", source,
                         "--", *flags)
        if result.returncode == 0:
            stamp.touch()
        return result


def checks(build: Path, changed: set[Path]) -> dict[str, Callable[[], Result]]:
    files = new_files()
    for kind in ("shell", "perl", "c++"):
        files[kind] = [path for path in files[kind] if path in changed]
    found: dict[str, Callable[[], Result]] = {}
    if formatted := [path for path in all_files()
                     if path in changed and path.suffix in (".cpp", ".hpp") and path.parts[0] != "scripts"]:
        found["clang-format"] = partial(run, "clang-format-19", "--dry-run", "-Werror", *formatted)
    for path in files["shell"]:
        found[f"shellcheck {path}"] = partial(run, "shellcheck", "--external-sources", path)
    for path in files["perl"]:
        found[f"perlcritic {path}"] = partial(run, "perlcritic", "--profile", HERE / "perlcritic.ini", path)
    if python := files["python"]:
        found["flake8"] = partial(run, sys.executable, "-m", "flake8", "--jobs=1", "--max-line-length=120", *python)
    if typed := [path for path in python if not re.search("^test[-_]|_test$", path.stem)]:
        found["mypy"] = partial(run, sys.executable, "-m", "mypy", "--strict", "--follow-imports=silent",
                                "--ignore-missing-imports", f"--cache-dir={build}/mypy", *typed)
    if scripts := files["javascript"]:
        found["eslint"] = partial(run, *ESLINT, *scripts)
        found["tsc"] = partial(run, *TSC, *scripts)
    flags = compiler_flags(build) if files["c++"] else []
    for name, batch in batches(files["c++"]).items():
        found[f"clang-tidy {name}"] = partial(clang_tidy, batch, flags)
    return found


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pattern", nargs="?", default="", help="run only the checks whose names match")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    parser.add_argument("--build", type=Path, default=Path("build/release"))
    parser.add_argument("--all", action="store_true", help="also lint the files that are unchanged since the baseline")
    parser.add_argument("--record", action="store_true", help="make this commit the baseline if all checks pass")
    arguments = parser.parse_args()
    os.environ["GLIBC_TUNABLES"] = "glibc.malloc.hugetlb=1"  # clang-tidy is faster with huge pages
    os.chdir(HERE.parent.parent)
    if not (arguments.build / "compile_commands.json").exists():
        parser.error(f"{arguments.build} is not configured: run `cmake --preset release`")
    if arguments.record and (arguments.pattern or run("git", "status", "--porcelain").stdout):
        parser.error("--record needs all checks, and a checkout without uncommitted changes")
    found = checks(arguments.build, set(all_files()) if arguments.all else changed_files())
    selected = {name: check for name, check in found.items() if re.search(arguments.pattern, name)}
    if not selected:
        parser.error(f"no check matches '{arguments.pattern}'; --all includes unchanged files")
    CACHE.mkdir(parents=True, exist_ok=True)
    for stamp in sorted(CACHE.iterdir(), key=os.path.getmtime)[:-CACHE_ENTRIES]:
        stamp.unlink(missing_ok=True)

    failed = 0
    with ThreadPoolExecutor(arguments.jobs) as pool:
        for name, future in [(name, pool.submit(check)) for name, check in selected.items()]:
            result = future.result()
            print(f"FAIL  {name}\n{result.stdout}" if result.returncode else f"ok    {name}", flush=True)
            failed += result.returncode != 0
    if arguments.record and not failed:
        BASELINE.write_text(run("git", "rev-parse", "HEAD").stdout)
    print(f"{len(selected) - failed} passed, {failed} failed")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
