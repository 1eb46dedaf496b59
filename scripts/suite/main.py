"""The program behind scripts/test.sh."""
import argparse
import os
import re
import sys
import time
from dataclasses import astuple
from pathlib import Path

import table
from ledger import Ledger, fingerprint
from runner import Runner, Step, Totals, with_needs
from steps import CALIBRATION, all_steps
from table import Tier

LOGS = Path("build/test-logs")
LEDGER = LOGS / "passed.json"
NOISE = 1.2  # a step counts as over its budget beyond this factor,
NOISE_S = 5  # and by at least this much


def matching(steps: dict[Step, Tier], pattern: str, long: bool) -> list[Step]:
    """Without --long, steps of the long tier are chosen only if no other matches."""
    found = [step for step in steps if re.search(pattern, step.name)]
    if not found:
        raise LookupError("no step matches; see --long --list")
    return found if long else [step for step in found if steps[step] != Tier.LONG] or found


def report_times(tier: Tier, totals: Totals, steps: list[Step], cpu_s: dict[str, float]) -> None:
    """Compares the times with the budgets, which are scaled by how long this machine took for a fixed compilation."""
    reference, = (step for step in steps if step.name == CALIBRATION)
    if CALIBRATION not in cpu_s:
        return
    scale = cpu_s[CALIBRATION] / reference.budget_s
    for step in steps:
        if cpu_s.get(step.name, 0) > step.budget_s * scale * NOISE + NOISE_S:
            print(f"over budget: {step.name}: {cpu_s[step.name]:.0f} s CPU instead of {step.budget_s * scale:.0f}")
    model = re.search(r"^model name\s*: (.*)", Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    limit = table.LIMITS[tier]
    print(f"{totals.wall_s / 60:.1f} minutes, {totals.cpu_s / 60:.1f} CPU minutes; the budget here is "
          f"{limit.cold_s * scale / 60:.0f} cold and {limit.warm_s * scale / 60:.0f} warm "
          f"({model[1] if model else 'this CPU'} takes {scale:.2f} times the reference machine's time)")


def run(steps: dict[Step, Tier], chosen: list[Step], ledger: Ledger, arguments: argparse.Namespace) -> int:
    def on_end(step: Step, passed: bool, cpu_s: float) -> None:
        ledger.passed.pop(step.name, None)
        if passed:
            ledger.passed[step.name] = cpu_s
        ledger.save(LEDGER)

    LOGS.mkdir(parents=True, exist_ok=True)  # each step replaces its own log
    os.environ["SD_JOBS"] = str(arguments.jobs)
    start, runner = time.monotonic(), Runner(LOGS, arguments.jobs, on_end)
    try:
        totals = runner.run(chosen)
    finally:
        if arguments.tier == Tier.LONG and (left := [step.name for step in steps if step.name not in ledger.passed]):
            print(f"\n{len(left)} steps have not passed on this tree; scripts/test.sh --long continues with them:\n"
                  + "; ".join(left))
    totals += Totals(wall_s=time.monotonic() - start + arguments.setup[0], cpu_s=arguments.setup[1])
    if not arguments.only and arguments.tier == Tier.TEST:
        ledger.quick_run = list(astuple(totals))
        ledger.save(LEDGER)
    elif not arguments.only and arguments.tier == Tier.CI and ledger.quick_run:
        print("\nTogether with the last run of scripts/test.sh:")
        wall_s, cpu_s, passed, failed = ledger.quick_run
        totals += Totals(wall_s, cpu_s, int(passed), int(failed))
    if arguments.only or arguments.tier == Tier.LONG:
        print(f"{totals.wall_s / 60:.1f} minutes, {totals.cpu_s / 60:.1f} CPU minutes")
    else:
        report_times(arguments.tier, totals, chosen, ledger.passed)
    print(f"\n{totals.passed} passed, {totals.failed} failed", flush=True)
    return int(totals.failed > 0)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--jobs", type=lambda text: max(1, int(text)), required=True)
    parser.add_argument("--setup", type=float, nargs=2, default=(0, 0), metavar=("SECONDS", "CPU_SECONDS"))
    parser.add_argument("--only", default="")
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--pending", action="store_true")
    parser.add_argument("--ci", dest="tier", action="store_const", const=Tier.CI, default=Tier.TEST)
    parser.add_argument("--long", dest="tier", action="store_const", const=Tier.LONG)
    arguments = parser.parse_args()
    try:
        steps = table.assign(table.parse(table.PATH.read_text()), all_steps())
    except ValueError as error:
        print(f"test.sh: {error}\n\n0 passed, 1 failed")
        return 1
    ledger = Ledger.load(LEDGER, fingerprint(Path()))
    long = arguments.tier == Tier.LONG
    chosen = [step for step, tier in steps.items() if long or tier == arguments.tier or step.name == CALIBRATION]
    if arguments.only:
        try:
            chosen = matching(steps, arguments.only, long)
        except (re.error, LookupError) as error:
            print(f"test.sh: --only '{arguments.only}': {error}", file=sys.stderr)
            return 64
    if arguments.pending or (long and not arguments.only and not arguments.list):
        chosen = [step for step in chosen if step.name not in ledger.passed]
    if arguments.pending:
        print("".join(f"{step.name}\n" for step in chosen), end="")
        return int(bool(chosen))
    chosen = with_needs(list(steps), chosen)
    if arguments.list:
        print("\n".join(step.name for step in chosen))
        return 0
    return run(steps, chosen, ledger, arguments)


if __name__ == "__main__":
    sys.exit(main())
