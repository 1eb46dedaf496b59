"""Real nodes on this machine, for the pytest fixture `cluster`."""
import contextlib
import json
import os
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

from ports import HOST, port_open, reserve

ROOT = Path(__file__).resolve().parents[2]
BINARIES = Path(os.environ.get("SD_BIN", ROOT / "build" / os.environ.get("SD_PRESET", "release") / "bin"))
TIMEOUT_S = 90
LIGHT = ("--journal-size", "32", "--poll-us", "0")  # options of sheep that save CPU time
# Hides the machine's rpcbind from a node, and denies it port 111.
WITHOUT_RPCBIND = ["unshare", "--map-root-user", "--mount", "sh", "-c", 'mount -t tmpfs run /run && exec "$@"', "sh"]


def wait_until(what: str, condition: Callable[[], object], timeout_s: float = TIMEOUT_S) -> None:
    deadline = time.monotonic() + timeout_s
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {timeout_s} s for {what}")
        time.sleep(0.05)


class Node:
    """One sheep. Its directory, log and NBD socket are `directory`, `directory`.log and `directory`.sock."""

    def __init__(self, directory: Path, port: int, nbd_port: int, options: list[str],
                 programs: Path = BINARIES) -> None:
        self.directory, self.port, self.nbd_port, self.options = directory, port, nbd_port, options
        self.log, self.nbd_socket = directory.with_suffix(".log"), directory.with_suffix(".sock")
        self.programs = programs
        self.process: subprocess.Popen[bytes] | None = None

    def start(self, runner: Sequence[str] = ()) -> None:
        """Returns when the node accepts connections. `runner` is a command that runs sheep, such as a profiler."""
        command = [*runner, self.programs / "sheep", "-b", HOST, "-p", self.port, "--nbd",
                   "--nbd-port", self.nbd_port, "--nbd-socket", self.nbd_socket, *self.options, self.directory]
        if "--nfs" in self.options:
            command = [*WITHOUT_RPCBIND, *command]
        with self.log.open("ab") as log:
            process = subprocess.Popen(list(map(str, command)), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.process = process
        wait_until(f"{self.directory.name} to listen", lambda: process.poll() is not None or port_open(self.port))
        assert process.poll() is None, self.log.read_text(errors="replace")

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None

    def run_dog(self, *arguments: object) -> subprocess.CompletedProcess[str]:
        command = [self.programs / "dog", "-a", HOST, "-p", self.port, *arguments]
        return subprocess.run(list(map(str, command)), stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              errors="replace", timeout=TIMEOUT_S, check=False)

    def dog(self, *arguments: object) -> Any:
        """The JSON output of a command that must succeed."""
        result = self.run_dog("--json", *arguments)
        assert result.returncode == 0, result.stdout + result.stderr
        return json.loads(result.stdout)

    def nbd_uri(self, export: str) -> str:
        return f"nbd://{HOST}:{self.nbd_port}/{export}"


class Cluster:
    def __init__(self, directory: Path, ports: range, programs: Path = BINARIES) -> None:
        self.directory, self.ports, self.programs = directory, ports, programs
        self.nodes: list[Node] = []

    def start(self, count: int, *options: str, each: Sequence[Sequence[object]] = ()) -> list[Node]:
        """Starts nodes with these options of sheep, formats with up to three copies, and waits for health.

        `each` has further options for each node.
        """
        for index in range(count):
            seed = ["--seed", f"{HOST}:{self.ports[0]}"] if index else []
            self.nodes.append(Node(self.directory / f"node{index}", self.ports[2 * index], self.ports[-1 - index],
                                   [*seed, *options, *map(str, each[index] if each else ())], self.programs))
            self.nodes[-1].start()
        wait_until(f"{count} nodes to join", self.all_up)
        self.nodes[0].dog("cluster", "format", "-c", min(count, 3))
        self.wait_healthy()
        return self.nodes

    def addresses(self) -> str:
        return ",".join(f"{HOST}:{node.port}" for node in self.nodes)

    def all_up(self) -> bool:
        result = self.nodes[0].run_dog("--json", "node", "list")
        return result.returncode == 0 and sum(node["up"] for node in json.loads(result.stdout)) == len(self.nodes)

    def wait_healthy(self) -> None:
        wait_until("a healthy cluster", lambda: self.nodes[0].run_dog("cluster", "check").returncode == 0)

    def kill(self) -> None:
        for node in self.nodes:
            node.kill()

    def close(self) -> None:
        """Kills the nodes. Fails if one has exited by itself."""
        exited = [node.directory.name for node in self.nodes if node.process and node.process.poll() is not None]
        for node in self.nodes:
            node.kill()
            print(f"---- {node.log.name}\n{node.log.read_text(errors='replace')[-3000:]}")  # shown after a failure
        assert not exited, f"exited during the test: {exited}"


@contextlib.contextmanager
def private_cluster() -> Iterator[Cluster]:
    """A directory and ports, without nodes until `start()`. All of it is removed when the block ends."""
    # pytest's own temporary paths are too long for Unix sockets.
    with tempfile.TemporaryDirectory(prefix="sheepdog-", dir=os.environ.get("SD_TEST_DIR")) as directory:
        with reserve() as ports, contextlib.closing(Cluster(Path(directory), ports)) as cluster:
            yield cluster
