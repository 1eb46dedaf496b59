#!/usr/bin/python3
"""Damages guest data in an unencrypted extent image, for tests. Exits with 1 if the image does not hold the data."""
import argparse
import mmap
import os
import struct
import sys
from collections.abc import Iterator
from pathlib import Path

BLOCK = 4096
MB = 1 << 20
JOURNAL_OFFSET = 6 * MB
MARK = b"rotten"


def blocks(fd: int) -> Iterator[tuple[int, bytes]]:
    """The blocks of the region `extents` with their offsets, without long runs of zeros."""
    buffer, zeros = mmap.mmap(-1, MB), bytes(MB)
    os.preadv(fd, [buffer], 0)
    journal, extents = struct.unpack_from("<QQ", buffer, 24)
    start = JOURNAL_OFFSET + journal
    for offset in range(start, start + extents, MB):
        os.preadv(fd, [buffer], offset)
        if buffer[:] != zeros:
            yield from ((offset + at, buffer[at:at + BLOCK]) for at in range(0, MB, BLOCK))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("image")
    parser.add_argument("data", type=Path, help="every stored copy of each 4 KB block of this file is damaged")
    args = parser.parse_args()
    data = args.data.read_bytes()
    wanted = {data[at + len(MARK):at + BLOCK] for at in range(0, len(data), BLOCK)}
    try:
        fd = os.open(args.image, os.O_RDWR | os.O_DIRECT)
    except OSError:
        fd = os.open(args.image, os.O_RDWR)
    found = [(offset, block) for offset, block in blocks(fd) if block[len(MARK):] in wanted]
    aligned = mmap.mmap(-1, BLOCK)
    for offset, block in found:
        aligned[:] = MARK + block[len(MARK):]
        os.pwrite(fd, aligned, offset)
    return 0 if found else 1


if __name__ == "__main__":
    sys.exit(main())
