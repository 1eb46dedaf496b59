"""Small mechanical changes to C++ source. Each becomes a planted bug, so that one build holds many of them.

It reads single lines, and relies on the layout that clang-format gives them.
"""
import re
from collections.abc import Iterator
from dataclasses import dataclass

SWITCH = "SD_BUG(@)"  # stands for the switch of the mutant
# A change to these lines affects only checks, messages or the use of memory.
IGNORED = re.compile(r'SD_[A-Z]+|static_assert|constexpr|["\']|\.reserve\(|shrink_to_fit|stats_?\b|metrics')
STATEMENT = re.compile(r"(\+\+|--)[\w.>-]+;|(?:[\w.:\[\]]|->)+(\(.*\)| [-+|&]?= .*);")
BOUNDS = {" < ": " <= ", " <= ": " < ", " > ": " >= ", " >= ": " > "}


@dataclass(frozen=True)
class Mutation:
    line: int  # from 1
    what: str
    text: str  # of the changed line

    def with_switch(self, name: str) -> str:
        return self.text.replace(SWITCH, f"SD_BUG({name})")


def outside_brackets(text: str, token: str) -> Iterator[int]:
    depth = 0
    for at, character in enumerate(text):
        if depth == 0 and text.startswith(token, at):
            yield at
        depth += (character in "([{") - (character in ")]}")


def split(text: str, operator: str) -> list[str]:
    ends = list(outside_brackets(text, operator))
    return [text[begin:end] for begin, end in zip([0, *(at + len(operator) for at in ends)], [*ends, len(text)])]


def changed_conditions(condition: str) -> Iterator[tuple[str, str]]:
    """Pairs of a description and an expression."""
    if any(len(split(condition, token)) > 1 for token in (" ? ", " = ", ";")):
        return
    operator = " || " if len(split(condition, " || ")) > 1 else " && "
    terms = split(condition, operator)
    for index, term in enumerate(terms):
        changes = [(f"`{term}` is `{term.replace(old, new)}`", f"({SWITCH} ? {term.replace(old, new)} : {term})")
                   for old, new in BOUNDS.items() if len(split(term, old)) == 2 and not term.endswith(" > 0")]
        if len(terms) > 1 and not re.fullmatch(r"!?\w+|.*\.end\(\)", term):  # those mostly guard a dereference
            neutral = f"({SWITCH} || ({term}))" if operator == " && " else f"(!{SWITCH} && ({term}))"
            changes.append((f"`{term}` is dropped", neutral))
        for what, changed in changes:
            yield what, operator.join([*terms[:index], changed, *terms[index + 1:]])


def changed_statements(code: str) -> Iterator[tuple[str, str]]:
    if code.startswith("if (") and (length := next(outside_brackets(code[4:], ")"), 0)):
        condition, rest = code[4:4 + length], code[4 + length:]
        if " = " not in condition:
            yield f"`{condition}` is never true", f"if (!{SWITCH} && ({condition}){rest}"
        for what, changed in changed_conditions(condition):
            yield what, f"if ({changed}{rest}"
    elif found := re.fullmatch(r"(return |const bool \w+ = )(.*);", code):
        for what, changed in changed_conditions(found[2]):
            yield what, f"{found[1]}{changed};"
    elif STATEMENT.fullmatch(code) and code.count("(") == code.count(")"):
        yield f"`{code}` is skipped", f"{{ if (!{SWITCH}) {code} }}"


def mutations_of(source: str) -> Iterator[Mutation]:
    previous = ""
    for number, line in enumerate(source.splitlines(), 1):
        code = line.split("//")[0].strip()
        if line.startswith("  ") and previous.endswith((";", "{", "}")) and not IGNORED.search(code):
            for what, text in changed_statements(code):
                yield Mutation(number, what, line.replace(code, text, 1))
        previous = code or previous
