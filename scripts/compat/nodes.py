"""Runs the programs of any release for the compatibility tests.

Nodes use fixed ports, because fixtures store their addresses and default ports are part of the interface. The caller
must therefore be in a network namespace of its own: see in_private_network in namespace.sh.
"""
import contextlib
import json
import os
import shlex
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

HOST = "127.0.0.1"
TIMEOUT_S = 90


class Failure(Exception):
    """A program did not do what the test needs."""


def client_port(node: int) -> int:
    return 7000 + 10 * node


def nbd_port(node: int) -> int:
    return 10809 + node


def http_port(node: int) -> int:
    return 8000 + node


def nfs_port(node: int) -> int:
    return 2049 + 2 * node


def address(node: int) -> str:
    return f"{HOST}:{client_port(node)}"


def service_options(node: int) -> str:
    return f"--http-port {http_port(node)} --nfs --nfs-port {nfs_port(node)} --nfs-mount-port {nfs_port(node) + 1}"


def port_open(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0


def wait_until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    pause_s = 0.05
    while not condition():
        if time.monotonic() > deadline:
            raise Failure(f"timed out waiting for {what}")
        time.sleep(pause_s)
        pause_s = min(1.5 * pause_s, 0.4)  # most conditions start a program, which costs CPU time


class Programs:
    """The programs in `binaries`, run in the directory `work`. Leaving the `with` block kills those that remain."""

    def __init__(self, binaries: Path, work: Path) -> None:
        if not os.environ.get("SD_IN_NAMESPACES"):
            raise Failure("this needs a private network namespace; use the shell script that starts it")
        self.binaries, self.work = binaries.resolve(), work.resolve()
        self.work.mkdir(parents=True, exist_ok=True)
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(self.work), "LC_ALL": "C.UTF-8"}
        self.daemons: dict[str, subprocess.Popen[bytes]] = {}

    def __enter__(self) -> "Programs":
        return self

    def __exit__(self, *_: object) -> None:
        self.kill_all()

    def arguments(self, command: str) -> list[str]:
        program, *words = shlex.split(command)
        return [str(self.binaries / program), *words]

    def run(self, command: str, stdin: bytes = b"", **variables: str) -> subprocess.CompletedProcess[bytes]:
        return subprocess.run(self.arguments(command), input=stdin, capture_output=True, cwd=self.work,
                              env=self.environment | variables, timeout=TIMEOUT_S, check=False)

    def output(self, command: str, stdin: bytes = b"") -> bytes:
        """The standard output of a command that must succeed."""
        result = self.run(command, stdin)
        if result.returncode != 0:
            said = (result.stdout[-1000:] + result.stderr[-1000:]).decode(errors="replace")
            raise Failure(f"`{command}` exited with {result.returncode}: {said}")
        return result.stdout

    def dog(self, command: str, node: int = 0) -> Any:
        return json.loads(self.output(f"dog -a {HOST} -p {client_port(node)} --json {command}"))

    def spawn(self, name: str, command: str) -> subprocess.Popen[bytes]:
        with open(self.work / f"{name}.log", "ab") as log:
            self.daemons[name] = subprocess.Popen(self.arguments(command), stdin=subprocess.DEVNULL, stdout=log,
                                                  stderr=log, cwd=self.work, env=self.environment)
        return self.daemons[name]

    def start(self, name: str, command: str, port: int) -> None:
        """Starts a daemon and waits until it listens."""
        process = self.spawn(name, command)
        wait_until(f"{name} to listen", lambda: process.poll() is not None or port_open(port))
        if process.poll() is not None:
            log = (self.work / f"{name}.log").read_text(errors="replace")
            raise Failure(f"`{command}` exited with {process.returncode}: {log[-1000:]}")

    def start_node(self, node: int, options: str) -> None:
        seed = f"--seed {address(0)}" if node else ""
        self.start(f"node{node}", f"sheep -b {HOST} -p {client_port(node)} {seed} --nbd --nbd-port {nbd_port(node)} "
                   f"--journal-size 32 {options} {shlex.quote(str(self.work))}/node{node}", client_port(node))

    def stop(self, *names: str) -> list[int]:
        """Stops daemons cleanly and returns their exit codes."""
        for name in names:
            self.daemons[name].terminate()
        return [self.daemons[name].wait(TIMEOUT_S) for name in names]

    def kill_all(self) -> None:
        # Freeze all first, so that none reacts to the end of another.
        for number in (signal.SIGSTOP, signal.SIGKILL):
            for process in self.daemons.values():
                process.send_signal(number)
        for process in self.daemons.values():
            process.wait()

    def wait_for_nodes(self, count: int) -> None:
        def all_vote() -> bool:
            with contextlib.suppress(Failure):
                return all(sum(entry["up"] and entry["voter"] for entry in self.dog("node list", node)) == count
                           for node in range(count))
            return False
        wait_until(f"{count} nodes to join", all_vote)

    def wait_healthy(self, node: int = 0) -> None:
        wait_until("a healthy cluster",
                   lambda: self.run(f"dog -a {HOST} -p {client_port(node)} cluster check").returncode == 0)


class Checks:
    """Counts checks, and prints them in the format of lib.sh."""

    def __init__(self) -> None:
        self.passed = self.failed = 0

    @contextlib.contextmanager
    def check(self, what: str) -> Iterator[None]:
        """The block passes unless it raises an exception."""
        try:
            yield
        except Exception as error:
            self.failed += 1
            print(f"FAIL  {what}")
            for line in f"{type(error).__name__}: {error}".splitlines():
                print(f"      | {line}", flush=True)
        else:
            self.passed += 1
            print(f"ok    {what}", flush=True)

    def summary(self) -> int:
        """Prints the totals and returns the exit code."""
        print(f"\n{self.passed} passed, {self.failed} failed")
        return int(self.failed > 0 or self.passed == 0)
