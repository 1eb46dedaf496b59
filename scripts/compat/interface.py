"""Records the interface of a release, or checks that nothing recorded has disappeared. See test-interface.sh."""
import argparse
import re
import sys
from pathlib import Path

from interface_declared import declared
from interface_observer import Observer
from interface_situations import observe
from nodes import Checks, Failure, Programs

LISTS = Path(__file__).parent / "interface"
EXCEPTIONS = LISTS / "exceptions.txt"
OBSERVED_KINDS = {"exit", "json", "metric", "plain", "port", "route"}


def read_list(path: Path) -> set[str]:
    return {line for line in path.read_text().splitlines() if line and not line.startswith("#")}


def require_none(entries: set[str], problem: str) -> None:
    if entries:
        raise Failure("\n".join([f"{len(entries)} {problem}:", *sorted(entries)]))


def compare(checks: Checks, current: set[str], skipped_kinds: set[str]) -> None:
    exceptions = {entry for entry in read_list(EXCEPTIONS) if entry.split()[0] not in skipped_kinds}
    # null promises only that the key exists: whether a value is known yet can depend on timing.
    kept = current | {re.sub(r"^(json .*) (string|number|boolean|array|object)$", r"\1 null", one) for one in current}
    recorded: set[str] = set()
    for path in sorted(set(LISTS.glob("*.txt")) - {EXCEPTIONS}):
        entries = read_list(path)
        recorded |= entries
        for kind in sorted({entry.split()[0] for entry in entries} - skipped_kinds):
            promised = {entry for entry in entries - exceptions if entry.split()[0] == kind}
            with checks.check(f"{path.stem}: {len(promised)} {kind} entries"):
                require_none(promised - kept, "entries have disappeared")
    with checks.check(f"each of the {len(exceptions)} exceptions is needed"):
        require_none(exceptions - (recorded - kept), "exceptions are in no list, or hold again")
    if new := current - recorded:
        print(f"{len(new)} entries are in no list yet; --record adds them")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("binaries", "source", "work"):
        parser.add_argument(name, type=Path)
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--record", metavar="RELEASE")
    mode.add_argument("--no-cluster", action="store_true")
    arguments = parser.parse_args()
    checks = Checks()
    entries: set[str] = set()
    with Programs(arguments.binaries, arguments.work) as programs, checks.check("all situations are reached"):
        entries |= declared(programs, arguments.source)
        if not arguments.no_cluster:
            observe(Observer(programs, entries))
    if checks.failed:
        return checks.summary()
    (arguments.work / "interface.txt").write_text(text := "".join(f"{entry}\n" for entry in sorted(entries)))
    if arguments.record:
        (LISTS / f"{arguments.record}.txt").write_text(text)
    else:
        compare(checks, entries, OBSERVED_KINDS if arguments.no_cluster else set())
    return checks.summary()


if __name__ == "__main__":
    sys.exit(main())
