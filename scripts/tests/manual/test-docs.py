#!/usr/bin/python3
"""Tests the manual: runs the commands of the user pages, and checks links, command names and options on all pages.

The blocks of a page run in order, in one shell, on a fresh cluster from `dog cluster init` and `join`:

- A ```sh block runs as typed. Any command that fails, fails the page.
- A ```ini block that starts with "# /PATH" or "# add to /PATH" is written or appended to that file.
- "<!-- not run: REASON -->" on the line before a block skips it.
"""
import argparse
import os
import pty
import re
import subprocess
import sys
import tempfile
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
import test_docs_references as references  # noqa: E402
from test_docs_markdown import Page  # noqa: E402

ROOT = Path(__file__).resolve().parents[3]
USER_PAGES = ["operations", "volumes", "backups", "s3", "files", "monitoring", "troubleshooting", "configuration",
              "disasters",
              "locks", "catalogs", "vhost-user", "stores", "protection", "pools", "limits", "install"]
README_SECTION = "try-it-by-hand"
# Pages of which only some sections run. test-tutorial.py follows the tutorial and the rest of the install page.
SECTIONS = {"README.md": {README_SECTION},
            "docs/disasters.md": {"a-lost-majority"},  # loss_record_test.py and rebuild_cluster_test.py have the rest
            "docs/install.md": {"set-up-by-hand", "other-roles"}}
PAGE_TIMEOUT_S = 400
CANNOT_RUN_HERE = 77


def steps(page):
    """The blocks to run, each with its first and last line as shell code."""
    for block in page.blocks:
        if block.not_run or (page.name in SECTIONS and SECTIONS[page.name].isdisjoint(block.headings)):
            continue
        if block.language == "sh":
            yield block, "", "end_block $?"
        elif block.language == "ini" and (file := re.fullmatch(r"# (add to )?(/\S+)", block.lines[0])):
            yield block, f"cat {'>>' if file[1] else '>'}{file[2]} <<'END'", "END"


def as_script(page):
    """A shell script in which every command has the line number that it has on the page."""
    lines, seen = [], Counter()
    for block, first, last in steps(page):
        section = block.headings[-1].replace("-", "_")
        seen[section] += 1
        lines += [""] * (block.line - 1 - len(lines))
        lines += [f"begin_block {section}_{seen[section]}; {first}", *block.lines, last]
    return "\n".join(lines) + "\n"


def run_page(page, binaries):
    """Returns the exit code and the output."""
    # Nothing of the caller's environment may point a client at another cluster or a proxy.
    environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LANG": "C.UTF-8", "SD_BIN": str(binaries)}
    keyboard, terminal = pty.openpty()
    os.write(keyboard, b"yes\n" * 10)  # for commands that ask for confirmation
    with tempfile.NamedTemporaryFile("w") as script:
        script.write(as_script(page))
        script.flush()
        result = subprocess.run(
            ["timeout", "--verbose", "--signal=KILL", str(PAGE_TIMEOUT_S),
             ROOT / "scripts/tests/manual/test-docs-page.sh", page.name, script.name],
            env=environment, stdin=terminal, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace")
    os.close(keyboard)
    os.close(terminal)
    return result.returncode, result.stdout


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", nargs="+", choices=["references", "README", *USER_PAGES], help="run only these parts")
    parser.add_argument("--verbose", action="store_true", help="show the output of pages that pass, too")
    arguments = parser.parse_args()
    parts = arguments.only or ["references", *USER_PAGES, "README"]
    binaries = Path(os.environ.get("SD_BIN", ROOT / "build" / os.environ.get("SD_PRESET", "release") / "bin")).resolve()
    results = Counter()

    def report(what, problems):
        problems = list(problems)
        results["failed" if problems else "passed"] += 1
        print("FAIL " if problems else "ok   ", what, *(f"\n      | {line}" for line in problems), flush=True)

    if "references" in parts:
        programs = references.Help(ROOT, binaries)
        for path in [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]:
            page = Page(ROOT, str(path.relative_to(ROOT)))
            report(f"{page.name}: links, commands and options exist",
                   [*references.broken_links(ROOT, page), *references.unknown_commands(programs, page)])
        report("the pages named in the sources exist", references.missing_pages(ROOT))
        report("the listed check codes are those of `dog cluster check`", references.wrong_check_codes(ROOT))
        report("the listed messages exist", references.unknown_messages(ROOT))

    pages = [Page(ROOT, f"docs/{name}.md") for name in parts if name in USER_PAGES]
    if "README" in parts and README_SECTION in (readme := Page(ROOT, "README.md")).anchors:
        pages.append(readme)
    with ThreadPoolExecutor(4) as pool:
        for page, (code, output) in zip(pages, pool.map(lambda page: run_page(page, binaries), pages)):
            if code == CANNOT_RUN_HERE:
                print(f"skip  {page.name}: {output.strip()}")
                results["skipped"] += 1
                continue
            if arguments.verbose:
                print(output)
            blocks = len(list(steps(page)))
            problems = [*output.splitlines()[-40:], f"exit code {code}"] if code or not blocks else []
            report(f"{page.name}: {blocks} blocks run as typed", problems)

    if pages and results["skipped"] == len(pages) and not results["failed"]:
        return CANNOT_RUN_HERE
    print(f"\n{results['passed']} passed, {results['failed']} failed")
    return 1 if results["failed"] else 0


if __name__ == "__main__":
    sys.exit(main())
