"""Runs steps side by side, each once, and reports every result with its time."""
import enum
import re
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import results
from job import CANNOT_RUN_HERE, Job, exit_on_signals, stop_all


class Load(enum.Enum):
    """What a step needs from the machine."""
    ONE_CPU = enum.auto()  # no clock matters to it, so it takes the CPU time that the others leave
    ALL_CPUS = enum.auto()  # likewise, with a process for each CPU
    NODES = enum.auto()  # real programs, which mostly wait
    BUSY_NODES = enum.auto()  # real programs that keep a CPU busy
    ALONE = enum.auto()  # no other real programs run beside it


@dataclass(frozen=True)
class Step:
    name: str
    command: str
    load: Load
    needs: tuple[str, ...] = ()  # earlier steps that must have passed
    timeout_s: float = 3600
    budget_s: float = 0  # of CPU time with empty caches; table.py sets it

    @property
    def in_background(self) -> bool:
        return self.load in (Load.ONE_CPU, Load.ALL_CPUS)


@dataclass(frozen=True)
class Totals:
    wall_s: float = 0
    cpu_s: float = 0
    passed: int = 0
    failed: int = 0

    def __add__(self, other: "Totals") -> "Totals":
        return Totals(self.wall_s + other.wall_s, self.cpu_s + other.cpu_s, self.passed + other.passed,
                      self.failed + other.failed)


def with_needs(steps: list[Step], chosen: list[Step]) -> list[Step]:
    """The chosen steps and those that they need, in the order of `steps`."""
    wanted = {step.name for step in chosen}
    for step in reversed(steps):
        if step.name in wanted:
            wanted.update(step.needs)
    return [step for step in steps if step.name in wanted]


class Runner:
    def __init__(self, logs: Path, cpus: int, on_end: Callable[[Step, bool, float], None]) -> None:
        """`on_end` gets each step that has ended, whether it passed, and its CPU seconds."""
        self.logs, self.on_end = logs, on_end
        # Background steps share one machine, and real programs another.
        self.share = {Load.ONE_CPU: 1 / cpus, Load.ALL_CPUS: 1.0,
                      Load.NODES: 0.5 / cpus, Load.BUSY_NODES: 1 / cpus, Load.ALONE: 1.0}
        self.running: dict[Step, Job] = {}
        self.succeeded: dict[str, bool] = {}
        self.failures: dict[str, Path] = {}
        self.totals = Totals()

    def run(self, steps: list[Step]) -> Totals:
        """Starts the steps in their order, as far as their needs allow. The caller measures the wall-clock time."""
        waiting = list(steps)
        exit_on_signals()
        try:
            while waiting or self.running:
                for in_background in (True, False):
                    self.start_ready(waiting, in_background)
                time.sleep(0.1)
                for step, job in list(self.running.items()):
                    if (code := job.poll()) is not None:
                        self.report(step, self.running.pop(step), code)
        finally:
            stop_all(list(self.running.values()))
        for name, log in self.failures.items():
            print(f"\n---- {name}: {log}\n{results.excerpt(log.read_text(errors='replace'))}")
        if self.failures:
            print("failed steps: " + "; ".join(self.failures))
        return self.totals

    def start_ready(self, waiting: list[Step], in_background: bool) -> None:
        for step in list(waiting):
            if step.in_background != in_background or not all(name in self.succeeded for name in step.needs):
                continue
            if missing := [name for name in step.needs if not self.succeeded[name]]:
                print(f"{step.name:42} NOT RUN: it needs '{missing[0]}'", flush=True)
                self.succeeded[step.name] = False
            elif self.has_room_for(step):
                log = self.logs / (re.sub(r"[^\w.]+", "-", step.name) + ".log")
                self.running[step] = Job(step.command, log, step.timeout_s, idle_priority=in_background)
            else:
                return
            waiting.remove(step)

    def has_room_for(self, step: Step) -> bool:
        used = sum(self.share[other.load] for other in self.running if other.in_background == step.in_background)
        return used < 0.999 if step.in_background else used + self.share[step.load] < 1.001

    def report(self, step: Step, job: Job, code: int) -> None:
        log = job.log.read_text(errors="replace")
        passed, failed = results.count(log, 0 if code == CANNOT_RUN_HERE else code)
        verdict = f"{passed} passed"
        if failed:
            verdict = "FAILED (timeout)" if job.stopped else f"FAILED (exit code {code})"
            self.failures[step.name] = job.log
        elif code == CANNOT_RUN_HERE:
            passed, verdict = 0, "SKIPPED, nothing was tested: " + "".join(log.splitlines()[-1:])
        elif stale := log.count("stale seed:"):
            verdict += f"; {stale} seeds are stale, and SD_REWRITE_GOLDEN=1 records new ones"
        self.succeeded[step.name] = code == 0 and not failed
        self.totals += Totals(cpu_s=job.cpu_s, passed=passed, failed=failed)
        self.on_end(step, self.succeeded[step.name], job.cpu_s)
        print(f"{step.name:42} {time.monotonic() - job.start:5.0f} s {job.cpu_s:5.0f} s CPU of {step.budget_s:<5.0f} "
              f"{verdict}", flush=True)
