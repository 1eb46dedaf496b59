"""Machines with Sheepdog installed under a prefix, each with a loopback address and a stand-in for systemctl."""
import contextlib
import json
import os
import select
import shutil
import signal
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import nbd

import loop_devices
from local_cluster import BINARIES, TIMEOUT_S, Cluster

SYSTEMCTL = """#!/bin/sh
prefix=$(dirname "$0")/..
[ "$1" = restart ] || exit 0
[ ! -e "$prefix/broken" ] || exit 1
[ ! -e "$prefix/$2.pid" ] || kill -9 "$(cat "$prefix/$2.pid")"
"{binaries}/$2" --config "$prefix/etc/sheepdog/$2.conf" >>"$prefix/log" 2>&1 </dev/null &
echo $! >"$prefix/$2.pid"
"""


class Machine:
    def __init__(self, cluster: Cluster, number: int, devices: contextlib.ExitStack) -> None:
        self.name, self.address, self.ports = f"m{number}", f"127.0.15.{number}", cluster.ports
        self.prefix, self.devices = cluster.directory / self.name, devices
        self.config, self.socket = self.prefix / "etc/sheepdog", self.prefix / "nbd.sock"
        self.config.mkdir(parents=True)
        (self.prefix / "bin").mkdir()
        try:
            os.link(BINARIES / "dog", self.prefix / "bin/dog")
        except OSError:
            shutil.copy(BINARIES / "dog", self.prefix / "bin/dog")
        (self.prefix / "bin/systemctl").write_text(SYSTEMCTL.format(binaries=BINARIES))
        (self.prefix / "bin/systemctl").chmod(0o755)
        (self.config / "sheep.conf").write_text(
            f'directory = "{self.prefix}/sheep"\nport = {self.ports[0]}\nnbd-port = {self.ports[2]}\n'
            f'nbd-socket = "{self.socket}"\nzone = {number}\njournal-size = 32\npoll-us = 0\n')
        (self.config / "shepherd.conf").write_text(
            f'directory = "{self.prefix}/shepherd"\nbind-addr = "{self.address}"\nport = {self.ports[3]}\n'
            "heartbeat-interval = 0.2\n")

    def new_device(self, file_system: str | None = None) -> Path:
        image = self.prefix / f"image{len(list(self.prefix.glob('image*')))}"
        return self.devices.enter_context(loop_devices.attached(loop_devices.create_image(image, 400, file_system)))

    def run(self, *command: object) -> subprocess.CompletedProcess[str]:
        environment = {"PATH": f"{self.prefix}/bin:{os.environ['PATH']}"}
        return subprocess.run(list(map(str, command)), env=environment, stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=TIMEOUT_S, check=False)

    def dog(self, *arguments: object) -> Any:
        result = self.run("dog", "--json", *arguments)
        assert result.returncode == 0, result.stdout + result.stderr
        return json.loads(result.stdout)

    def own(self) -> list[str]:
        """The options that a real machine would not need."""
        return ["--bind-addr", self.address, "--name", self.name]

    def init(self) -> None:
        self.dog("cluster", "init", "--drive", self.new_device(), *self.own())

    def join(self, token: str) -> None:
        self.dog("cluster", "join", token, "--drive", self.new_device(), *self.own())

    def files(self) -> dict[Path, bytes]:
        return {path: path.read_bytes() for path in (self.prefix / "etc").rglob("*") if path.is_file()}

    def stop(self, unit: str = "sheep", how: signal.Signals = signal.SIGTERM) -> None:
        pid_file = self.prefix / f"{unit}.pid"
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            process = os.pidfd_open(int(pid_file.read_text()))
            signal.pidfd_send_signal(process, how)
            select.select([process], [], [], TIMEOUT_S)
            os.close(process)
        pid_file.unlink(missing_ok=True)

    def start(self, unit: str = "sheep") -> None:
        assert self.run("systemctl", "restart", unit).returncode == 0


@contextlib.contextmanager
def installed(cluster: Cluster, count: int) -> Iterator[list[Machine]]:
    with contextlib.ExitStack() as devices:
        machines = [Machine(cluster, number, devices) for number in range(1, count + 1)]
        try:
            yield machines
        finally:
            for machine in machines:
                for unit in ("sheep", "shepherd"):
                    machine.stop(unit, signal.SIGKILL)
                if (machine.prefix / "log").exists():
                    print(f"---- {machine.name}\n{(machine.prefix / 'log').read_text()[-3000:]}")


@contextlib.contextmanager
def verified_load(uri: str, objects: int) -> Iterator[None]:
    """Checks and overwrites a block in each object, again and again. Fails at the end after any error."""
    guest, done, errors = nbd.NBD(), threading.Event(), []
    guest.connect_uri(uri)
    blocks = [bytes(4096)] * objects

    def work() -> None:
        last = False
        try:
            while not last:
                last = done.wait(0.1)
                for index, block in enumerate(blocks):
                    assert guest.pread(4096, index << 22) == block, f"object {index} has wrong data"
                    blocks[index] = os.urandom(4096)
                    guest.pwrite(blocks[index], index << 22)
                guest.flush()
        except (AssertionError, nbd.Error) as error:
            errors.append(error)

    thread = threading.Thread(target=work, daemon=True)
    thread.start()
    yield
    done.set()
    thread.join(TIMEOUT_S)
    assert not thread.is_alive() and not errors, errors
