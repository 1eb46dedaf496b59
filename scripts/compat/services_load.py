"""Writes S3 objects and NFS files while nodes restart, and verifies them. See test-release-upgrade.sh.

Runs until the file STATE.stop exists, and keeps the number of finished rounds in STATE.rounds. A request goes to the
next node if its node is down. Every acknowledged write must be readable at once, and again at the end.
"""
import argparse
import importlib
import itertools
import sys
import time
from pathlib import Path
from typing import Any

from clients import FileSystem, pattern, require_same, s3_client
from nodes import TIMEOUT_S

errors = importlib.import_module("botocore.exceptions")
SIZES = (1000, 100_000)  # in the catalog, and in a data VDI


class Services:
    def __init__(self, http_ports: list[int], nfs_ports: list[int]) -> None:
        self.gateways = itertools.cycle([s3_client(port, attempts=1) for port in http_ports])
        self.files = FileSystem(nfs_ports, "home")

    def s3(self, operation: str, **arguments: Any) -> Any:
        """Returns the body of the reply, if it has one."""
        deadline = time.monotonic() + TIMEOUT_S
        while True:
            try:
                reply = getattr(next(self.gateways), operation)(Bucket="photos", **arguments)
                return reply["Body"].read() if "Body" in reply else None
            except (errors.BotoCoreError, errors.ClientError) as error:
                status = error.response["ResponseMetadata"]["HTTPStatusCode"] if isinstance(
                    error, errors.ClientError) else 503
                if status != 503 or time.monotonic() > deadline:
                    raise
                time.sleep(0.05)

    def write(self, name: str, data: bytes) -> None:
        self.s3("put_object", Key=name, Body=data)
        self.files.write(name, 0, data)

    def verify(self, name: str, data: bytes) -> None:
        require_same(f"object {name}", self.s3("get_object", Key=name), data)
        require_same(f"file {name}", self.files.read(name), data)


def item(number: int) -> tuple[str, bytes]:
    return f"item{number}", pattern(f"item {number}", 0, SIZES[number % len(SIZES)])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("state", type=Path)
    parser.add_argument("--http", type=int, nargs="+", required=True, metavar="PORT")
    parser.add_argument("--nfs", type=int, nargs="+", required=True, metavar="PORT")
    arguments = parser.parse_args()
    services = Services(arguments.http, arguments.nfs)
    rounds = 0
    while not arguments.state.with_suffix(".stop").exists():
        services.write(*item(rounds))
        services.verify(*item(rounds))
        rounds += 1
        arguments.state.with_suffix(".new").write_text(f"{rounds}\n")
        arguments.state.with_suffix(".new").replace(arguments.state.with_suffix(".rounds"))
        time.sleep(0.1)  # limits the rate
    for number in range(rounds):
        services.verify(*item(number))
    print(f"{rounds} objects and {rounds} files")
    return 0


if __name__ == "__main__":
    sys.exit(main())
