"""Reads the parts of a Markdown page that test-docs.py checks: headings, fenced blocks, code spans and links."""
import re
from dataclasses import dataclass, field
from pathlib import Path

SPAN = re.compile(r"`([^`]+)`")


@dataclass
class Block:
    language: str
    line: int  # of the opening fence
    headings: list  # anchors of the enclosing headings, outermost first
    not_run: str  # the reason from a comment "<!-- not run: REASON -->" on the line before
    lines: list = field(default_factory=list)


class Page:
    def __init__(self, root: Path, name: str):
        self.name = name
        self.path = root / name
        self.anchors = []
        self.blocks = []
        prose, headings, block, previous = [], {}, None, ""
        for number, line in enumerate(self.path.read_text().splitlines(), 1):
            fence = line.strip().startswith("```")
            prose.append("" if fence or block else line)
            if fence and block:
                self.blocks.append(block)
                block = None
            elif fence:
                comment = re.fullmatch(r"<!-- not run: (.+) -->", previous.strip())
                block = Block(line.strip()[3:], number, list(headings.values()), comment[1] if comment else "")
            elif block:
                block.lines.append(line)
            elif heading := re.match(r"(#+) (.*)", line):
                depth = len(heading[1])
                headings = {d: anchor for d, anchor in headings.items() if d < depth}
                headings[depth] = self.add_anchor(heading[2])
            previous = line
        if block:
            raise SystemExit(f"{name}:{block.line}: the code block is not closed")
        self.prose = "\n".join(prose)

    def add_anchor(self, title):
        """GitHub's rule: lower case, no punctuation, hyphens for spaces, and a counter for repeated titles."""
        anchor = base = re.sub(r"[^\w\- ]", "", title.strip().lower()).replace(" ", "-")
        repeats = 0
        while anchor in self.anchors:
            repeats += 1
            anchor = f"{base}-{repeats}"
        self.anchors.append(anchor)
        return anchor

    def spans(self):
        """(line, text) of each code span."""
        return matches(SPAN, self.prose)

    def links(self):
        """(line, target) of each link and image."""
        without_spans = SPAN.sub(lambda span: "\n" * span[0].count("\n"), self.prose)
        return matches(re.compile(r"\]\(([^)\s]+)\)"), without_spans)


def matches(pattern, text):
    """(line, first group) of each match."""
    return [(text.count("\n", 0, match.start()) + 1, match[1]) for match in pattern.finditer(text)]
