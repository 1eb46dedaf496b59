"""Reserves loopback ports for a test, with the same locks as use_free_ports in lib.sh."""
import contextlib
import fcntl
import os
import socket
from collections.abc import Iterator
from pathlib import Path

HOST = "127.0.0.1"
RANGE = 64


def port_open(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0


@contextlib.contextmanager
def reserve() -> Iterator[range]:
    """Yields ports that are free, and that no other test takes until the block ends."""
    locks = Path(f"/tmp/sheepdog-ports-{os.getuid()}")
    locks.mkdir(exist_ok=True)
    for base in range(12000, 31000, RANGE):
        with (locks / str(base)).open("w") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                continue
            ports = range(base, base + RANGE)
            if not any(map(port_open, ports)):
                yield ports
                return
    raise RuntimeError(f"no range of {RANGE} ports is free")
