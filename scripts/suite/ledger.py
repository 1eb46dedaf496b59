"""Remembers which steps have passed on this source tree, so that --long can continue."""
import hashlib
import json
import os
from dataclasses import asdict, dataclass, field
from pathlib import Path

SOURCES = (".ci .clang-format CMakeLists.txt CMakePresets.json README.md "
           "apps core docs fuzz proptests runtime scripts sim").split()


def fingerprint(tree: Path) -> str:
    """Stands for the commit together with any uncommitted changes, and needs no Git."""
    digest = hashlib.blake2b(digest_size=16)
    for path in sorted(path for name in SOURCES for path in (tree / name, *(tree / name).rglob("*"))):
        if path.is_file() and "__pycache__" not in path.parts:
            digest.update(os.fsencode(path.relative_to(tree)) + b"\0" + hashlib.blake2b(path.read_bytes()).digest())
    return digest.hexdigest()


@dataclass
class Ledger:
    tree: str
    passed: dict[str, float] = field(default_factory=dict)  # the CPU seconds of each step that has passed
    quick_run: list[float] = field(default_factory=list)  # the last Totals of the test tier, which CI adds to its own

    @classmethod
    def load(cls, path: Path, tree: str) -> "Ledger":
        """A missing or damaged file, or that of another tree, counts as empty."""
        try:
            ledger = cls(**json.loads(path.read_text()))
        except (OSError, ValueError, TypeError):
            return cls(tree)
        return ledger if ledger.tree == tree else cls(tree)

    def save(self, path: Path) -> None:
        draft = path.with_suffix(f".{os.getpid()}")
        draft.write_text(json.dumps(asdict(self), indent=1))
        draft.replace(path)
