"""A shell command that runs in the background with a log and a timeout."""
import contextlib
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

CLEANUP_S = 30
CANNOT_RUN_HERE = 77
ENVIRONMENT = {"ASAN_SYMBOLIZER_PATH": "/usr/lib/llvm-19/bin/llvm-symbolizer", "AWS_EC2_METADATA_DISABLED": "true",
               "PYTHONDONTWRITEBYTECODE": "1"}


def exit_on_signals() -> None:
    """Jobs have their own process groups, so the caller must stop them in a `finally` block."""
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit(130))


class Job:
    def __init__(self, command: str, log: Path, timeout_s: float, idle_priority: bool) -> None:
        self.log, self.start = log, time.monotonic()
        self.deadline = self.start + timeout_s
        self.stopped = False
        self.cpu_s = 0.0  # of the processes that it waited for
        priority = ["chrt", "--idle", "0"] if idle_priority else []
        environment = os.environ | ENVIRONMENT
        environment.pop("SD_BIN", None)  # each command names its build
        with log.open("wb") as output:
            self.process = subprocess.Popen([*priority, "bash", "-o", "pipefail", "-c", command], env=environment,
                                            stdin=subprocess.DEVNULL, stdout=output, stderr=output, process_group=0)

    def poll(self) -> int | None:
        """The exit code, once it has ended; 124 after a timeout. Also enforces the timeout."""
        if self.process.returncode is None:
            pid, status, usage = os.wait4(self.process.pid, os.WNOHANG)
            if pid:
                self.process.returncode = 124 if self.stopped else os.waitstatus_to_exitcode(status)
                self.cpu_s = usage.ru_utime + usage.ru_stime
            elif time.monotonic() > self.deadline:
                self.stop()
        return self.process.returncode

    def stop(self) -> None:
        """The first call lets the command clean up, and the next one kills it."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL if self.stopped else signal.SIGTERM)
        self.stopped, self.deadline = True, time.monotonic() + CLEANUP_S


def stop_all(jobs: list[Job]) -> None:
    for job in jobs:
        job.stop()
    while [job for job in jobs if job.poll() is None]:
        time.sleep(0.05)
