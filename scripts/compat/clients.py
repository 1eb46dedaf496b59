"""Test data, and S3 and NFS clients for the nodes of the compatibility tests."""
import contextlib
import importlib
import os
from collections.abc import Iterable
from typing import Any

from nodes import HOST, Failure, wait_until

nfs = importlib.import_module("nfs_client")
ACCESS_KEY, SECRET_KEY = "COMPATTESTKEY", "secret-key-for-tests-only"
SECTOR = 512


def pattern(label: str, offset: int, length: int) -> bytes:
    """Data that name their write and their position in every sector, and still compress well. No label: zeros."""
    if not label:
        return bytes(length)
    first, skipped = divmod(offset, SECTOR)
    sectors = range(first, (offset + length + SECTOR - 1) // SECTOR)
    data = b"".join(f"{label:22.22} {sector:8}\n".encode() * (SECTOR // 32) for sector in sectors)
    return data[skipped:skipped + length]


def require_same(what: str, found: object, expected: object) -> None:
    if found == expected:
        return
    if isinstance(found, bytes) and isinstance(expected, bytes):
        at = next((i for i, (a, b) in enumerate(zip(found, expected)) if a != b), min(len(found), len(expected)))
        what = f"{what} ({len(found)} of {len(expected)} bytes) at byte {at}"
        found, expected = found[at:at + 32], expected[at:at + 32]
    raise Failure(f"{what}: found {found!r}, expected {expected!r}")


def s3_client(port: int, attempts: int = 10) -> Any:
    os.environ.update(AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull)
    config = importlib.import_module("botocore.config").Config(
        retries={"total_max_attempts": attempts}, proxies={}, s3={"addressing_style": "path"})
    return importlib.import_module("boto3").client(
        "s3", endpoint_url=f"http://{HOST}:{port}", region_name="us-east-1", aws_access_key_id=ACCESS_KEY,
        aws_secret_access_key=SECRET_KEY, config=config)


class FileSystem:
    """Files of an NFS export, by path. If a server is down, the next of `ports` is used."""

    def __init__(self, ports: Iterable[int], export: str) -> None:
        self.client = nfs.Client([(HOST, port) for port in ports])
        self.root = b""
        wait_until(f"the export /{export}", lambda: self.try_mount(export))

    def try_mount(self, export: str) -> bool:
        with contextlib.suppress(nfs.NfsError):
            self.root = self.client.mount(f"/{export}")
        return bool(self.root)

    def handle(self, path: str) -> Any:
        handle = self.root
        for name in filter(None, path.split("/")):
            handle = self.client.lookup(handle, name)
        return handle

    def entry(self, path: str) -> tuple[Any, str]:
        directory, _, name = path.rpartition("/")
        return self.handle(directory), name

    def write(self, path: str, offset: int, data: bytes) -> None:
        """Creates the file if necessary. The data are durable on return."""
        file_sync = 2
        self.client.write(self.client.create(*self.entry(path)), offset, data, file_sync)

    def read(self, path: str) -> bytes:
        handle, data = self.handle(path), b""
        while more := self.client.read(handle, len(data), 1 << 20):
            data += more
        return data

    def walk(self, directory: str = "") -> dict[str, dict[str, int]]:
        """The attributes of everything below `directory`, by path."""
        found = {}
        for name in self.client.list(self.handle(directory)):
            path = f"{directory}/{name}"
            attributes = self.client.getattr(self.handle(path))
            found[path] = {key: attributes[key] for key in ("type", "mode", "links", "uid", "gid")}
            if attributes["type"] == 2:  # a directory
                found |= self.walk(path)
        return found
