"""Reserves loopback ports for a test, with the same locks as use_free_ports in lib.sh."""
import contextlib
import fcntl
import os
import socket
from collections.abc import Iterator
from pathlib import Path

HOST = os.environ.get("SD_BIND", "127.0.0.1")
FIRST, RANGE, RANGES = 12000, 64, 296
LOCKS = Path("/tmp/sheepdog-ports")  # all users share it


def port_open(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0


@contextlib.contextmanager
def reserve() -> Iterator[range]:
    """Yields ports that are free, and that no other test takes until the block ends."""
    with contextlib.suppress(FileExistsError):
        LOCKS.mkdir()
        LOCKS.chmod(0o1777)
    for attempt in range(RANGES):
        base = FIRST + (os.getpid() + attempt) % RANGES * RANGE
        (LOCKS / str(base)).mkdir(exist_ok=True)
        with contextlib.ExitStack() as held:
            try:
                lock = os.open(LOCKS / str(base), os.O_RDONLY)
                held.callback(os.close, lock)
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except (BlockingIOError, PermissionError):
                continue
            ports = range(base, base + RANGE)
            if not any(map(port_open, ports)):
                yield ports
                return
    raise RuntimeError(f"no range of {RANGE} ports is free")
