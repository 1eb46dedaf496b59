#!/usr/bin/env python3
"""The NFS client of bench-files.sh: many calls at once on one connection to /bench. MOUNT is at PORT + 1.

nfs-load.py HOST PORT SECONDS COMMAND
  fill                             makes the file for the next three
  write|read|randread SIZE DEPTH   prints calls per second; the time of writes includes a COMMIT
  small FILES DEPTH                prints files per second that are created, written, committed and removed
  list FILES                       makes a directory of so many, and says how long it takes to list
"""
import itertools
import random
import sys
import time

import nfs_client as nfs
from nfs_client import opaque, u32, u64

LENGTH = 256 << 20


def calls(client, procedure, all_arguments, depth):
    """Returns the beginning of each result, in the order of the replies."""
    head = u32(0, 2, nfs.NFS, 3, procedure, 1) + opaque(u32(0, 0, 0, 0, 0)) + u32(0, 0)
    stream, buffer, results, sent = client.socket.makefile("rb"), memoryview(bytearray(2 << 20)), [], 0

    def receive():
        at = mark = 0
        while not mark >> 31:
            mark = nfs.Reader(stream.read(4)).u32()
            at += stream.readinto(buffer[at:at + (mark & 0x7FFFFFFF)])
        assert buffer[8:28] == bytes(20), f"procedure {procedure} failed: {buffer[8:28].hex()}"
        results.append(bytes(buffer[28:100]))

    for arguments in all_arguments:
        client.xid += 1
        client.socket.sendall(u32(1 << 31 | 4 + len(head) + len(arguments), client.xid) + head + arguments)
        sent += 1
        if sent - len(results) == depth:
            receive()
    while len(results) < sent:
        receive()
    return results


def write(client, file, offsets, size, depth):
    data = u32(size, 0) + opaque(random.randbytes(size))
    count = len(calls(client, nfs.WRITE, (opaque(file) + u64(at) + data for at in offsets), depth))
    client.commit(file)
    return count


def stream(client, file, command, end, size, depth):
    places = range(0, LENGTH, size)
    endless = iter(lambda: random.choice(places), None) if command == "randread" else itertools.cycle(places)
    offsets = itertools.takewhile(lambda _: time.monotonic() < end, endless)
    if command == "write":
        return write(client, file, offsets, size, depth)
    return len(calls(client, nfs.READ, (opaque(file) + u64(at) + u32(size) for at in offsets), depth))


def create(client, directory, numbers, depth):
    arguments = (opaque(directory) + opaque(f"f{i}") + u32(0, 1, 0o644, 0, 0, 0, 0, 0) for i in numbers)
    return [client.made(nfs.Reader(result)) for result in calls(client, nfs.CREATE, arguments, depth)]


def small(client, root, count, depth):
    for first in range(0, count, depth):
        files = create(client, root, range(first, min(first + depth, count)), depth)
        calls(client, nfs.WRITE, (opaque(file) + u64(0) + u32(1024, 0) + opaque(b"x" * 1024) for file in files), depth)
        calls(client, nfs.COMMIT, (opaque(file) + u64(0) + u32(0) for file in files), depth)
    return len(calls(client, nfs.REMOVE, (opaque(root) + opaque(f"f{i}") for i in range(count)), depth))


def main():
    host, port, seconds, command, *rest = (int(word) if word.isdigit() else word for word in sys.argv[1:])
    root = nfs.Client([(host, port + 1)]).mount("/bench")
    client = nfs.Client([(host, port)])
    file = client.create(root, "large")
    client.socket.settimeout(120)
    if command == "fill":
        write(client, file, range(0, LENGTH, 1 << 20), 1 << 20, 8)
    elif command == "list":
        directory = client.mkdir(root, "many")
        create(client, directory, range(rest[0]), 64)
        begin = time.monotonic()
        print(f"{len(client.list(directory))} names listed: {time.monotonic() - begin:.2f} s")
    else:
        begin = time.monotonic()
        count = small(client, root, *rest) if command == "small" else stream(client, file, command, begin + seconds, *rest)
        print(round(count / (time.monotonic() - begin)))


main()
