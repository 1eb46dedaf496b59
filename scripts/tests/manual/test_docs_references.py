"""Checks that the links, commands, options and check codes in the manual exist. Each check yields its problems."""
import functools
import re
import subprocess

from test_docs_markdown import Page, matches

PROGRAMS = ["dog", "sheep", "shepherd", "sheepfs", "storedump", "ecstrip", "sheepdog-csi"]
SOURCE_FOLDERS = ["apps", "core", "fuzz", "proptests", "runtime", "scripts", "sim"]
OPTION = re.compile(r"(?<![\w-])--[a-z][a-z0-9-]*")


def broken_links(root, page):
    for line, target in page.links():
        if re.match(r"[a-z]+:", target):
            continue
        name, _, anchor = target.partition("#")
        path = (page.path.parent / name).resolve() if name else page.path
        if not path.exists():
            yield f"{page.name}:{line}: {target}: no such file"
        elif anchor and path.suffix == ".md" and anchor not in Page(root, str(path)).anchors:
            yield f"{page.name}:{line}: {target}: no such heading"


def missing_pages(root):
    """Pages that messages, comments and scripts refer to."""
    pattern = re.compile(r"\b(docs/[\w/-]+\.md)\b")
    files = [path for folder in SOURCE_FOLDERS for path in sorted((root / folder).rglob("*"))]
    for path in [root / "CMakeLists.txt", *files]:
        if path.is_file() and "__pycache__" not in path.parts:
            for line, name in matches(pattern, path.read_text(errors="replace")):
                if not (root / name).exists():
                    yield f"{path.relative_to(root)}:{line}: {name}: no such page"


def wrong_check_codes(root):
    page, source = Page(root, "docs/troubleshooting.md"), "core/health"
    files = [path for path in (root / source).glob("*.[ch]pp") if not path.stem.endswith(("_test", "_verdict"))]
    code = r"[A-Z]{4,}|[A-Z]+(?:_[A-Z]+)+"
    reported = {name for path in files for name in re.findall(f'"({code})"', path.read_text())}
    reported |= set(re.findall(r'"(SERVICE_[A-Z]+)"', (root / "apps/dog/services/commands_catalog.cpp").read_text()))
    reported |= set(re.findall(f'note, "({code})"', (root / "apps/dog/cluster/reweight.cpp").read_text()))
    listed = {text for _, text in page.spans() if re.fullmatch(code, text)}
    yield from (f"{page.name}: the check code {name} is missing" for name in sorted(reported - listed))
    yield from (f"{page.name}: {source} has no code {name}" for name in sorted(listed - reported))


def unknown_messages(root):
    """Messages in troubleshooting.md that no source has."""
    files = [path for folder in ("apps", "core", "runtime") for path in (root / folder).rglob("*.[ch]pp")]
    sources = re.sub(r'"\s+"', "", "".join(path.read_text() for path in files if not path.stem.endswith("_test")))
    section = (root / "docs/troubleshooting.md").read_text().split("## Messages")[1].split("\n## ")[0]
    for cell in re.findall(r"(?m)^\| (`.*?`) \|", section):
        yield from (f"no source says '{text}'" for text in re.findall("`(.*?)`", cell) if text not in sources)


class Help:
    """The commands and options that the programs and scripts list in their help."""

    def __init__(self, root, binaries):
        self.binaries = binaries
        texts = [self.text(program) for program in PROGRAMS]
        texts.append(self.output("dog", "manual").replace("\\-", "-"))
        # The simulator may not be built, and a script's help is the comment at its top.
        texts += [path.read_text() for path in (root / "apps/sheepsim").glob("*.cpp")]
        for path in [*(root / "scripts").rglob("*.sh"), *(root / "scripts").rglob("*.py")]:
            if header := re.match(r'#!.*\n(?:(?:#.*\n)+|"""[\s\S]*?""")', path.read_text()):
                texts.append(header[0])
        self.all_options = set(OPTION.findall("\n".join(texts)))

    def output(self, program, *arguments):
        return subprocess.run([self.binaries / program, *arguments], check=True, capture_output=True, text=True).stdout

    @functools.cache
    def text(self, *command):
        return self.output(*command, "--help")

    def options(self, command):
        """Maps each option of the command, or of a parent command, to whether it takes a value."""
        found = {}
        for depth in range(len(command)):
            for names, value in re.findall(r"^  (-\S+)( [A-Z])?", self.text(*command[:depth + 1]), re.MULTILINE):
                found.update(dict.fromkeys(names.split(","), bool(value)))
        return found

    def problem(self, words):
        """What is wrong with a command line that starts with one of PROGRAMS, or None."""
        command, rest = words[:1], iter(words[1:])
        for word in rest:
            if option := re.match(r"--[a-z][a-z0-9-]*|-[a-zA-Z]$", word):
                options = self.options(command)
                if option[0] not in options:
                    return f"`{' '.join(command)}` has no option {option[0]}"
                if options[option[0]] and "=" not in word:
                    next(rest, None)
            elif re.fullmatch(r"[a-z][a-z-]*", word) and re.search(r"Usage: .*COMMAND", self.text(*command)):
                # For an unknown subcommand, dog prints the help of its parent.
                if self.text(*command, word) == self.text(*command):
                    return f"`{' '.join(command)}` has no command {word}"
                command.append(word)
        return None


def unknown_commands(programs, page):
    """Write another program's option together with that program's name: a bare `--option` must be one of ours."""
    texts = page.spans()
    for block in page.blocks:
        if block.language == "sh":
            texts += enumerate(block.lines, block.line + 1)
        elif block.language == "console":
            texts += [(number, prompt[1]) for number, text in enumerate(block.lines, block.line + 1)
                      if (prompt := re.match(r"\w+# (.*)", text))]
    for line, text in page.spans():
        if text.startswith("--"):
            for option in sorted(set(OPTION.findall(text)) - programs.all_options):
                yield f"{page.name}:{line}: no program has the option {option}"
    for line, text in texts:
        for part in re.split(r"[|;&]", re.sub(r"(^|\s)#.*", "", text)):
            words = part.split()
            if words and words[0] in PROGRAMS and (problem := programs.problem(words)):
                yield f"{page.name}:{line}: {problem}"
