#!/usr/bin/python3
"""The clients of test-mirror.sh.

  fill URI URI           writes the initial contents of two disks
  write URI URI [COUNT]  continues a numbered sequence of scattered 4 KB writes, which alternate between the disks,
                         and prints the number of each acknowledged one; without COUNT, until a write fails
  verify URI URI         prints N if the disks hold exactly the writes 1 to N, and fails otherwise
  proxy PORT TO FILE     forwards a loopback port, and keeps the bytes of both directions as the size of FILE
  silent PORT            accepts connections and never replies
"""
import asyncio
import contextlib
import hashlib
import itertools
import os
import sys
import time

import nbd

BLOCK, BLOCKS = 4096, 3072
MARK = b"sequence"


def initial(disk):
    return bytearray(hashlib.shake_128(b"disk %d" % disk).digest(BLOCK * BLOCKS))


def numbered_write(n):
    """(disk, offset, data). No block repeats within 2 * BLOCKS writes, and the data do not compress."""
    head = MARK + n.to_bytes(8, "big")
    return n % 2, n // 2 * 1021 % BLOCKS * BLOCK, head + hashlib.shake_128(head).digest(BLOCK - len(head))


def verify(disks):
    images = [disk.pread(BLOCK * BLOCKS, 0) for disk in disks]
    last = max((int.from_bytes(image[at + 8:at + 16], "big") for image in images for at in range(0, len(image), BLOCK)
                if image[at:at + 8] == MARK), default=0)
    expected = [initial(0), initial(1)]
    for disk, offset, data in map(numbered_write, range(1, last + 1)):
        expected[disk][offset:offset + BLOCK] = data
    if images != expected:
        sys.exit(f"the disks have write {last}, but differ from the state after it")
    return last


def write(disks, count):
    for n in itertools.islice(itertools.count(verify(disks) + 1), count):
        disk, offset, data = numbered_write(n)
        disks[disk].pwrite(data, offset)
        print(n, flush=True)
        if count is None:
            time.sleep(0.002)


async def serve(port, to=None, counter=None):
    async def copy(reader, writer):
        with contextlib.closing(writer), contextlib.suppress(OSError):
            while data := await reader.read(1 << 18):
                os.truncate(counter, os.path.getsize(counter) + len(data))
                writer.write(data)
                await writer.drain()

    async def accept(reader, writer):
        with contextlib.closing(writer), contextlib.suppress(OSError):
            if to is None:
                await reader.read()
                return
            replies, requests = await asyncio.open_connection("127.0.0.1", int(to))
            await asyncio.gather(copy(reader, requests), copy(replies, writer))

    await (await asyncio.start_server(accept, "127.0.0.1", int(port))).serve_forever()


def main(command, *arguments):
    if command in ("proxy", "silent"):
        return asyncio.run(serve(*arguments))
    disks = [nbd.NBD(), nbd.NBD()]
    for disk, uri in zip(disks, arguments):
        disk.connect_uri(uri)
    if command == "fill":
        for number, disk in enumerate(disks):
            disk.pwrite(initial(number), 0)
    elif command == "write":
        write(disks, int(arguments[2]) if arguments[2:] else None)
    else:
        print(verify(disks))


if __name__ == "__main__":
    main(*sys.argv[1:])
