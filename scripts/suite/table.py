"""Reads table.txt, which gives each step its tier and its CPU budget."""
import enum
import fnmatch
import re
from dataclasses import dataclass, replace
from pathlib import Path

from runner import Step

PATH = Path(__file__).with_name("table.txt")
LONG_TIMEOUT_FACTOR = 4


class Tier(enum.IntEnum):
    TEST = 0
    CI = 1
    LONG = 2


@dataclass(frozen=True)
class Budget:
    """CPU seconds on the reference machine, with empty caches and with full ones."""
    cold_s: float
    warm_s: float


# Of a tier together with those before it.
LIMITS = {Tier.TEST: Budget(40 * 60, 15 * 60), Tier.CI: Budget(110 * 60, 55 * 60)}
# test.sh installs the packages before any step can run. The rows with these names give that its budget.
SETUP = {Tier.TEST: "setup", Tier.CI: "setup, ci"}


@dataclass(frozen=True)
class Row:
    tier: Tier
    budget: Budget
    name: str  # in the long tier, * stands for any text


def parse(text: str) -> list[Row]:
    rows = []
    for number, line in enumerate(text.splitlines(), 1):
        if not line.strip() or line.startswith("#"):
            continue
        fields = re.fullmatch(r"(test|ci|long) +(\d+)(?:/(\d+))? +(\S.*?)\s*", line)
        if not fields or ("*" in fields[4] and fields[1] != "long"):
            raise ValueError(f"{PATH.name}:{number}: expected a tier, CPU seconds and the name of a step")
        rows.append(Row(Tier[fields[1].upper()], Budget(int(fields[2]), int(fields[3] or fields[2])), fields[4]))
    return rows


def total(rows: list[Row], tier: Tier) -> Budget:
    """The sum of this tier and those before it."""
    budgets = [row.budget for row in rows if row.tier <= tier]
    return Budget(sum(each.cold_s for each in budgets), sum(each.warm_s for each in budgets))


def assign(rows: list[Row], steps: list[Step]) -> dict[Step, Tier]:
    """Returns the steps with their budgets, in the order of the rows. Raises ValueError unless both lists agree."""
    unlisted = {step.name: step for step in steps}
    tiers: dict[str, Tier] = {}
    assigned = {}
    named = {row.name for row in rows}
    for row in rows:
        names = [name for name in unlisted
                 if name == row.name or (name not in named and fnmatch.fnmatchcase(name, row.name))]
        if not names and row.name not in SETUP.values():
            raise ValueError(f"{PATH.name} lists '{row.name}' twice, or there is no such step")
        for step in map(unlisted.pop, names):
            if late := [name for name in step.needs if name not in tiers or tiers[name] > row.tier]:
                raise ValueError(f"'{step.name}' needs '{late[0]}', which {PATH.name} must list before it, "
                                 "in its tier or an earlier one")
            tiers[step.name] = row.tier
            timeout_s = step.timeout_s * (LONG_TIMEOUT_FACTOR if row.tier == Tier.LONG else 1)
            assigned[replace(step, budget_s=row.budget.cold_s, timeout_s=timeout_s)] = row.tier
    if unlisted:
        raise ValueError(f"give these steps a tier and a budget in {PATH.name}: " + "; ".join(unlisted))
    return assigned
