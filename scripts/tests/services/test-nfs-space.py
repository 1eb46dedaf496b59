#!/usr/bin/env python3
"""The client of test-nfs-space.sh: test-nfs-space.py HOST:PORT FILESYSTEM CASE [NUMBER]"""
import random
import sys

import nfs_client as nfs

MB, NOSPC, DQUOT = 1 << 20, 28, 69
DATA = random.Random(1).randbytes(MB)
client = nfs.Client(nfs.servers_of(sys.argv[1]))
root = client.mount("/" + sys.argv[2])


def status_of(call, *arguments):
    try:
        call(*arguments)
    except nfs.NfsError as error:
        return error.status
    return nfs.OK


def used_and_free():
    reply = client.nfs(nfs.FSSTAT, nfs.opaque(root))
    reply.post_op()
    total, free = reply.u64(), reply.u64()
    return total - free, free


def sparse():
    file = client.create(root, "sparse")
    for i in range(10):
        client.write(file, i * 64 * MB, DATA[:4096])
    client.commit(file)
    assert client.getattr(file)["used"] == used_and_free()[0] == 10 * 4096


def quota(megabytes):
    file = client.lookup(root, "sparse")
    for i in range(megabytes - 1):
        client.write(file, i * MB, DATA)
    assert status_of(client.write, file, 30 * MB, DATA) == DQUOT
    client.write(file, 30 * MB, DATA[9 * 4096:])
    assert used_and_free() == (megabytes * MB, 0)
    assert status_of(client.create, root, "file") == status_of(client.mkdir, root, "directory") == DQUOT
    client.write(file, 0, DATA, 2)
    client.truncate(file, 1)
    assert used_and_free()[0] == 4096


def free(expected):
    assert abs(used_and_free()[1] - expected) < expected / 10, used_and_free()


def create(count):
    for i in range(count):
        client.write(client.create(root, str(i)), 0, DATA[i:i + 40000], 2)


def verify(count):
    for i in range(count):
        assert client.read(client.lookup(root, str(i)), 0, MB) == DATA[i:i + 40000], i


def remove():
    for name in client.list(root):
        client.remove(root, name)


def shrink():
    file = client.lookup(root, "0")
    assert status_of(client.write, file, 8 * MB, DATA, 2) == NOSPC
    assert client.getattr(file)["size"] == 40000
    client.truncate(file, 100)
    assert client.read(file, 0, MB) == DATA[:100]


def full():
    assert used_and_free()[1] == 0


cases = {case.__name__: case for case in (sparse, quota, free, create, verify, remove, shrink, full)}
cases[sys.argv[3]](*map(int, sys.argv[4:]))
