#!/usr/bin/python3
"""Generates docs/reference.md from the --help output of the programs, or checks that the page is current."""
import argparse
import difflib
import os
import re
import subprocess
import sys
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PAGE = ROOT / "docs/reference.md"
INTRODUCTION = """# Reference

Generated from `--help` by `scripts/reference.py`. The help of each command also has examples. See
[configuration](configuration.md) for files and variables, and [troubleshooting](troubleshooting.md) for exit codes.
"""
HELP_COLUMN = 30  # where CLI11 starts descriptions
MORE_SYNTAX = re.compile(r"[\[({-]|in \[|REQUIRED|OR |Excludes:|Needs:|\.\.\.|\d+\]")  # a long name crosses that column


@dataclass
class Entry:
    syntax: str
    description: str


@dataclass
class Help:
    summary: str
    sections: dict[str, list[Entry]] = field(default_factory=dict)

    def entries(self, section: str) -> list[Entry]:
        return self.sections.get(section, [])

    def options(self) -> list[Entry]:
        groups = (entries for name, entries in self.sections.items() if name not in ("Positionals", "Subcommands"))
        return [entry for entries in groups for entry in entries
                if entry.syntax.startswith("-") and not entry.syntax.startswith("-h,")]


def read_help(program: Path, *words: str) -> Help:
    environment = {name: value for name, value in os.environ.items() if not name.startswith("SHEEPDOG_")}
    text = subprocess.run([program, *words, "--help"], env=environment, stdout=subprocess.PIPE, text=True,
                          check=True).stdout
    summary, rest = text.split("\nUsage: ", 1)
    result = Help(" ".join(summary.split()))
    # A section is a heading after an empty line, with indented entries. The footer follows the last one.
    for block in rest.split("\n\n")[1:]:
        heading, *lines = block.strip("\n").split("\n")
        if not re.fullmatch(r"[A-Z][\w ]*:", heading) or heading.startswith("Example"):
            break
        entries = result.sections.setdefault(heading[:-1], [])
        for line in lines:
            if line.startswith(" " * HELP_COLUMN):
                entries[-1].description = f"{entries[-1].description} {line.strip()}".strip()
            elif line[HELP_COLUMN - 1:HELP_COLUMN] == " " and not MORE_SYNTAX.match(line, HELP_COLUMN):
                entries.append(Entry(line[:HELP_COLUMN].strip(), line[HELP_COLUMN:]))
            else:
                entries.append(Entry(line.strip(), ""))
    return result


def option_cells(entry: Entry) -> tuple[str, str]:
    """Returns an option's name with its value, and its description with its default."""
    names, _, rest = entry.syntax.partition(" ")
    rest = re.sub(r" \[(\S+)\](?= |$)", r"=\1", rest)  # CLI11 2.4 shows a default as " [X]", and 2.1 as "=X"
    value = re.match(r"[A-Z]+=[A-Z_]+\b(?= |$)|[A-Z][A-Z0-9_:/@]*?(?=:INT|:UINT|:\(|:\{|:FLOAT|[= ]|$)", rest)
    choices = re.match(r"\w+:\{([^}]*)\}", rest)
    shown = choices[1].replace(",", "|") if choices else value[0] if value else ""
    shown = {"UINT": "N", "INT": "N", "FLOAT": "N"}.get(shown, shown)
    default = re.search(r"=(\S+)", rest[value.end() if value else 0:])
    description = entry.description.replace("<", "\\<")
    # A default that depends on the machine is explained in the description.
    if default and "default" not in description.lower():
        description += f" (default: {default[1]})"
    return f"`{f'{names} {shown}'.strip()}`", description


def option_table(entries: list[Entry]) -> str:
    rows = "".join("|{}|{}|\n".format(*(cell.replace("|", "\\|") for cell in option_cells(entry)))
                   for entry in entries)
    return f"\n|Option|Meaning|\n|---|---|\n{rows}"


def argument(entry: Entry) -> str:
    name = entry.syntax.split()[0].upper() + ("..." if "..." in entry.syntax else "")
    return name if "REQUIRED" in entry.syntax else f"[{name}]"


def command_list(dog: Path, words: list[str], aliases: list[str]) -> str:
    """Lists a command of dog with its options, and then its subcommands."""
    own = read_help(dog, *words)
    text = ""
    if own.options() or own.entries("Positionals") or not own.entries("Subcommands"):
        arguments = [argument(entry) for entry in own.entries("Positionals")]
        also = "".join(f" (`{alias}`)" for alias in aliases)
        text = f"- **`{' '.join(words + arguments)}`**{also}: {own.summary}\n"
        text += "".join("  - {}: {}\n".format(*option_cells(entry)) for entry in own.options())
    for entry in own.entries("Subcommands"):
        name, *others = entry.syntax.split(", ")
        text += command_list(dog, [*words, name], others)
    return text


def page(programs: Path) -> str:
    text = INTRODUCTION
    sheep = read_help(programs / "sheep").options()
    text += "\n## sheep\n" + option_table(sheep)
    shepherd = read_help(programs / "shepherd").options()
    shared = ", ".join(f"`{entry.syntax.split()[0]}`" for entry in shepherd if entry in sheep)
    text += f"\n## shepherd\n\nAs for `sheep`: {shared}.\n"
    text += option_table([entry for entry in shepherd if entry not in sheep])
    for name in ("sheepfs", "storedump", "sheepdog-csi"):
        text += f"\n## {name}\n" + option_table(read_help(programs / name).options())
    dog = read_help(programs / "dog")
    text += "\n## dog\n" + option_table(dog.options())
    for entry in dog.entries("Subcommands"):
        name, *aliases = entry.syntax.split(", ")
        text += f"\n### dog {name}\n\n" + command_list(programs / "dog", [name], aliases)
    return text


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="write nothing; fail if the page is out of date")
    parser.add_argument("--programs", type=Path, default=ROOT / "build/release/bin")
    arguments = parser.parse_args()
    text = page(arguments.programs)
    if not arguments.check:
        PAGE.write_text(text)
        return 0
    changes = list(difflib.unified_diff(PAGE.read_text().splitlines(True), text.splitlines(True)))
    if changes:
        print("".join(changes) + "FAIL  docs/reference.md is out of date: run scripts/reference.py")
    return int(bool(changes))


if __name__ == "__main__":
    sys.exit(main())
