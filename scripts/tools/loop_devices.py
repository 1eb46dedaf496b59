"""Loop devices and mounts for tests. They need root."""
import contextlib
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

from local_cluster import wait_until

AVAILABLE = os.geteuid() == 0 and os.path.exists("/dev/loop-control")


def run(*command: object) -> str:
    return subprocess.run(list(map(str, command)), capture_output=True, text=True, check=True).stdout.strip()


def create_image(image: Path, size_mb: int, file_system: str | None = None) -> Path:
    run("truncate", "-s", f"{size_mb}M", image)
    if file_system:
        run(f"mkfs.{file_system}", "-q", image)
    return image


@contextlib.contextmanager
def attached(image: Path) -> Iterator[Path]:
    device = run("losetup", "--find", "--show", image)
    try:
        yield Path(device)
    finally:
        run("losetup", "--detach", device)


@contextlib.contextmanager
def mounted(image: Path, directory: Path) -> Iterator[Path]:
    """On a new loop device. A mount namespace of another test may keep an earlier mount alive, with nothing dirty."""
    directory.mkdir(exist_ok=True)
    with attached(image) as device:
        run("mount", device, directory)
        try:
            yield directory
        finally:
            subprocess.run(["sync", "--file-system", directory], capture_output=True, check=False)
            wait_until(f"{directory} to be unused",
                       lambda: subprocess.run(["umount", directory], capture_output=True, check=False).returncode == 0)
            run("blockdev", "--flushbufs", device)


@contextlib.contextmanager
def frozen(directory: Path) -> Iterator[None]:
    """A loop device with its file in that file system hangs at its first write."""
    run("fsfreeze", "--freeze", directory)
    try:
        yield
    finally:
        run("fsfreeze", "--unfreeze", directory)
