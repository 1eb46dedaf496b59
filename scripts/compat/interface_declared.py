"""The part of the interface that needs no cluster: commands, flags, settings, scripts and finding codes.

Help texts are read by their layout only, never by their wording.
"""
import re
from collections.abc import Iterator
from pathlib import Path

from interface_kubernetes import kubernetes
from nodes import Failure, Programs

PROGRAMS = ("dog", "sheep", "shepherd", "sheepfs", "storedump", "ecstrip", "sheepsim")
# An indented line of a help text: the names, and what follows them up to the description.
HELP_ROW = re.compile(r"^  (-[\w-]+(?:, ?-[\w-]+)*|[A-Za-z][\w-]*(?:, [a-z-]+)*)((?: \S+)*)", re.MULTILINE)


def help_text(programs: Programs, command: str) -> str:
    return programs.run(f"{command} --help").stdout.decode()


def from_help(programs: Programs, command: str, text: str) -> Iterator[str]:
    yield f"command {command}"
    for names, rest in HELP_ROW.findall(text):
        values = [value for group in re.findall(r"[:(]\{([\w,-]+)\}", rest) for value in group.split(",")]
        for name in re.split(", ?", names):
            is_flag = name.startswith("-")
            if is_flag and name not in ("-h", "--help"):
                yield f"flag {command} {name}"
            yield from (f"value {command} {name if is_flag else 'ARGUMENT'} {value}" for value in values)
            # Only a subcommand has a help text of its own.
            if command.startswith("dog") and not is_flag and not rest:
                inner = help_text(programs, f"{command} {name}")
                if inner not in ("", text):
                    yield from from_help(programs, f"{command} {name}", inner)


def settings(programs: Programs, program: str, entries: set[str]) -> Iterator[str]:
    """The keys of the configuration file, and the environment variables that are seen to set them."""
    template = programs.run(f"{program} --print-config").stdout.decode()
    for name, default in re.findall(r'^#([a-z-]+) = "?(.*?)"?$', template, re.MULTILINE):
        yield f"setting {program} {name}"
        choices = sorted(entry.split()[-1] for entry in entries if entry.startswith(f"value {program} --{name} "))
        value = default if default not in ("", "[]") else choices[0] if choices else "1"
        variable = f"SHEEPDOG_{program}_{name}".upper().replace("-", "_")
        printed = programs.run(f"{program} --print-config", b"", **{variable: value}).stdout.decode()
        if re.search(f"^{name} = ", printed, re.MULTILINE):
            yield f"variable {program} {variable}"


def scripts(source: Path) -> Iterator[str]:
    """Each script, with the flags and commands that its opening comment documents and its code handles.

    A script may move to another folder, unless the manual names it.
    """
    manual = "".join(page.read_text() for page in [source / "README.md", *source.glob("docs/**/*.md")])
    for path in source.glob("scripts/*.*"):
        if path.exists() and (path.is_symlink() or re.search(rf"(?<![\w-]){re.escape(path.name)}", manual)):
            yield f"path scripts/{path.name}"
    for path in sorted(source.glob("scripts/**/*.sh")):
        parts = re.fullmatch(r"#!.*\n((?:#.*\n)*)((?s:.*))", path.read_text())
        if not parts:
            continue
        comment, code = parts.groups()
        yield f"script {path.name}"
        common = {"--keep", "--preset"} if "read_options" in code else set()
        for word in re.findall(r"--[a-z][a-z0-9-]*", comment) + re.findall(rf"{path.name} ([a-z]+)", comment):
            if word in common or re.search(rf"[\s\"'|]{word}(\)| \||!?=[A-Za-z_]+[ \"'])|== {word}\b", code):
                yield f"script {path.name} {word}"
    for variable in re.findall(r"^(SD_\w+)=\$\{\1:-", (source / "scripts/defaults.sh").read_text(), re.MULTILINE):
        yield f"variable scripts {variable}"


def finding_codes(source: Path) -> Iterator[str]:
    """Taken from the source, because most findings need a fault that a short test cannot cause."""
    folders = ("core/client", "core/health", "core/services/monitor")  # the first is that of releases up to 0.2.0
    for path in (path for folder in folders for path in source.glob(f"{folder}/*.?pp")):
        if "test" not in path.name:
            yield from (f"finding {code}" for code in re.findall(r'"([A-Z][A-Z_]{2,}[A-Z])"', path.read_text()))


def require_csi_flags(programs: Programs, entries: set[str]) -> None:
    """Where gRPC is installed, the driver must confirm the flags that were read from its source."""
    offered = set(from_help(programs, "sheepdog-csi", help_text(programs, "sheepdog-csi")))
    if differing := offered ^ {entry for entry in entries if re.match("(command|flag) sheepdog-csi", entry)}:
        raise Failure(f"the help and the source of sheepdog-csi differ in {sorted(differing)}")


def declared(programs: Programs, source: Path) -> set[str]:
    entries = {*scripts(source), *finding_codes(source), *kubernetes(source)}
    if (programs.binaries / "sheepdog-csi").exists():
        require_csi_flags(programs, entries)
    for program in PROGRAMS:
        if (programs.binaries / program).exists():
            entries |= set(from_help(programs, program, help_text(programs, program)))
            if f"flag {program} --print-config" in entries:
                entries |= set(settings(programs, program, entries))
    return entries
