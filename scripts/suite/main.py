"""The program behind scripts/test.sh."""
import argparse
import re
import sys
from pathlib import Path

from runner import Runner, select
from steps import all_steps, build_release


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--jobs", type=int, required=True)
    parser.add_argument("--only", default="")
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--long", action="store_true")
    arguments = parser.parse_args()
    jobs = max(1, arguments.jobs)
    steps = all_steps(jobs, arguments.long)
    if arguments.only and not arguments.long:  # --only 'build release' works as it did in release 0.2.0
        steps.append(build_release(jobs))
    try:
        steps = select(steps, arguments.only)
    except (re.error, LookupError) as error:
        print(f"test.sh: --only '{arguments.only}': {error}", file=sys.stderr)
        return 64
    if arguments.list:
        print("\n".join(step.name for step in steps))
        return 0
    logs = Path("build/test-logs")
    logs.mkdir(parents=True, exist_ok=True)  # each step replaces its own log
    return Runner(logs, jobs).run(steps)


if __name__ == "__main__":
    sys.exit(main())
