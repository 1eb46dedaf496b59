"""Reads the results of a step from its log."""
import re

FAILURE = re.compile(r"^(FAIL|\[  FAILED|E  )|error:|Sanitizer|\*\*\*(Failed|Exception|Timeout)|: Failure$|NOT CAUGHT")


def count(log: str, code: int) -> tuple[int, int]:
    """How many tests passed and failed. A step that reports no totals counts as one test."""
    totals = []
    for line in log.splitlines():
        if m := re.match(r"\d+% tests passed(?:, (\d+) tests? failed)? out of (\d+)", line):  # ctest
            totals.append((int(m[2]) - int(m[1] or 0), int(m[1] or 0)))
        elif m := re.fullmatch(r"(\d+) passed, (\d+) failed", line):
            totals.append((int(m[1]), int(m[2])))
        elif m := re.match(r"(\d+) seeds in ", line) or re.match(r"\[  PASSED  \] (\d+) test", line):
            totals.append((int(m[1]), 0))
        elif m := re.match(r"(\d+) failures of ", line):
            totals.append((-int(m[1]), int(m[1])))
        elif m := re.match(r"(\d+) of (\d+) (planted bugs caught|seeds ran as before)", line):
            totals.append((int(m[1]), int(m[2]) - int(m[1])))
        elif re.fullmatch(r"=+ \d+ .* in [\d.]+s.* =+", line):  # pytest
            found = {word: int(number) for number, word in re.findall(r"(\d+) (passed|failed|error)", line)}
            totals.append((found.get("passed", 0), found.get("failed", 0) + found.get("error", 0)))
    passed = sum(good for good, _ in totals) if totals else int(code == 0)
    return passed, max(sum(bad for _, bad in totals), int(code != 0))


def excerpt(log: str) -> str:
    """The first failures with the lines after them, and the end of the log."""
    lines = log.splitlines()
    shown = sorted({at + more for at, line in enumerate(lines) if FAILURE.search(line) for more in range(12)})
    return "\n".join([*(lines[at][:400] for at in shown[:120] if at < len(lines) - 20), "...", *lines[-20:]])
