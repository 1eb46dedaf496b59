#!/usr/bin/env python3
"""Speaks NFSv3 with one or several servers of one cluster, and says what is not as it should be.

nfs-check.py HOST:PORT[,HOST:PORT...] FILESYSTEM COMMAND
  model OPERATIONS SEED   random operations on one file and on bytes in memory
  bad                     forged handles, broken streams, names of every kind
  moved WRITES            a file grows while other clients give it names and take them away
  many FILES              a directory of so many files, listed
  load SECONDS DIRECTORY  creates, writes, commits and removes files; then checks all that was acknowledged. Servers may
                          be killed meanwhile
  count STOPFILE          counts in a large file, a small file and a name, in this order, until STOPFILE exists
  counted                 of a snapshot of that: the three show one moment, and cannot be changed. Prints the count
  once XID                makes, renames and removes a directory, by calls with these numbers. Prints its handle
  paused PID              the first server serves and is this process. After a pause it must not serve old contents, and
                          the second server must close the connections that it had passed on to it
  full STATUS             writes until that is refused with STATUS, and makes room again
  refused FILLER          fills the drive of a node that does not serve with this file; a refused write keeps the size
  small FILES             seconds for creating, writing, committing and removing so many small files
"""
import os
import random
import select
import signal
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import nfs_client as nfs  # noqa: E402


def model(client, root, count, seed):
    rng = random.Random(seed)
    data = bytearray()
    file = client.create(root, f"model{seed}")
    for step in range(count):
        offset = rng.randrange(max(1, len(data) + 1))
        size = rng.choice([rng.randrange(1, 5000), rng.randrange(1, 300_000)])
        what = rng.choice(["write", "write", "gap", "read", "read", "cut", "grow", "commit", "sync"])
        if what in ("write", "sync", "gap"):
            if what == "gap":
                offset = min(len(data) + rng.randrange(200_000), 12 << 20)
            bytes_ = rng.randbytes(size)
            client.write(file, offset, bytes_, 2 if what == "sync" else 0)
            data.extend(bytes(max(0, offset - len(data))))
            data[offset:offset + size] = bytes_
        elif what == "read":
            assert client.read(file, offset, size) == data[offset:offset + size], f"step {step}: read at {offset}"
        elif what in ("cut", "grow"):
            length = offset if what == "cut" else min(len(data) + rng.randrange(5 << 20), 12 << 20)
            client.truncate(file, length)
            del data[length:]
            data.extend(bytes(length - len(data)))
        else:
            client.commit(file)
        assert client.getattr(file)["size"] == len(data), f"step {step}: size after {what}"
    for at in range(0, len(data), 1 << 20):
        assert client.read(file, at, 1 << 20) == data[at:at + (1 << 20)], f"at the end: {at}"
    client.remove(root, f"model{seed}")


def fails(status, work):
    try:
        work()
    except nfs.NfsError as error:
        assert error.status == status, f"status {error.status} in place of {status}"
        return
    raise AssertionError(f"succeeded in place of status {status}")


def bad(client, root):
    file = client.create(root, "file")
    forged = bytearray(file)
    forged[8] ^= 1
    fails(10001, lambda: client.getattr(bytes(forged)))
    client.remove(root, "file")
    fails(nfs.STALE, lambda: client.getattr(file))
    for name, status in (("a/b", 22), ("a\0b", 22), ("x" * 256, 63), ("", 13), (".", 17), ("..", 17)):
        fails(status, lambda name=name: client.create(root, name))
    client.create(root, "x" * 255)
    client.remove(root, "x" * 255)
    client.mkdir(root, "directory")
    client.create(client.lookup(root, "directory"), "inside")
    fails(nfs.NOTEMPTY, lambda: client.rmdir(root, "directory"))
    fails(21, lambda: client.remove(root, "directory"))
    fails(10003, lambda: client.nfs(nfs.READDIR, nfs.opaque(root) + nfs.u64(5) + b"stranger" + nfs.u32(4096)))
    client.remove(client.lookup(root, "directory"), "inside")
    client.rmdir(root, "directory")
    # Streams that break off, or are no RPC: the connection ends, the server goes on.
    for rubbish in (b"\xff" * 4096, nfs.u32(1 << 31 | 8) + b"12345678", nfs.u32(0x7FFFFFFF), b"GET / HTTP/1.0\r\n\r\n"):
        with socket.create_connection(client.servers[0], timeout=10) as other:
            other.sendall(rubbish)
            other.shutdown(socket.SHUT_WR)
            while other.recv(4096):
                pass
    # AUTH_SYS with 17 groups is denied.
    call = nfs.u32(76, 0, 2, nfs.NFS, 3, 0, 1) + nfs.opaque(nfs.u32(0, 0, 0, 0, 17, *range(17))) + nfs.u32(0, 0)
    with socket.create_connection(client.servers[0], timeout=10) as other:
        other.sendall(nfs.u32(1 << 31 | len(call)) + call)
        assert other.recv(64)[4:20] == nfs.u32(76, 1, 1, 1)
    # A call in fragments of one byte.
    call = nfs.u32(77, 0, 2, nfs.NFS, 3, 0, 0, 0, 0, 0)
    with socket.create_connection(client.servers[0], timeout=10) as other:
        other.sendall(b"".join(nfs.u32(1 | (1 << 31 if i + 1 == len(call) else 0)) + call[i:i + 1] for i in range(len(call))))
        assert other.recv(8)[4:8] == nfs.u32(77)
    for program, version, procedure, expected in ((1, 3, 0, 1), (nfs.NFS, 4, 0, 2), (nfs.NFS, 3, 99, 3), (nfs.NFS, 3, 1, 4)):
        call = nfs.u32(78, 0, 2, program, version, procedure, 0, 0, 0, 0)
        with socket.create_connection(client.servers[0], timeout=10) as other:
            other.sendall(nfs.u32(1 << 31 | len(call)) + call)
            reply = other.recv(64)
            assert reply[24:28] == nfs.u32(expected), f"program {program} version {version} procedure {procedure}"


def moved(client, root, count):
    file, step, done = client.create(root, "moved"), 64 << 10, False

    def link(name):
        other = nfs.Client(client.servers)
        while not done:
            other.link(file, root, name)
            other.remove(root, name)

    with ThreadPoolExecutor() as pool:
        others = [pool.submit(link, f"moved{i}") for i in range(3)]
        try:
            for i in range(count):
                client.write(file, i * step, nfs.u64(i + 1))
                time.sleep(i % 4 / 1000)
        finally:
            done = True
    for other in others:
        other.result()
    lost = [i for i in range(count) if client.read(file, i * step, 8) != nfs.u64(i + 1)]
    assert not lost, f"{len(lost)} writes are lost"
    client.remove(root, "moved")


def many(client, root, count):
    directory = client.mkdir(root, "many")
    for i in range(count):
        client.create(directory, f"file{i}")
    begin = time.monotonic()
    names = client.list(directory)
    print(f"{len(names)} names listed in {time.monotonic() - begin:.2f} s")
    assert sorted(names) == sorted(f"file{i}" for i in range(count))


def load(client, root, seconds, name):
    """What was answered must be there, whoever was killed: names at once, contents after COMMIT with the verifier of the
    writes."""
    rng = random.Random(1)
    directory = client.mkdir(root, name)
    files, end, i = {}, time.monotonic() + seconds, 0
    while time.monotonic() < end:
        i += 1
        if files and rng.random() < 0.3:
            gone = rng.choice(sorted(files))
            client.remove(directory, gone)
            del files[gone]
            continue
        data = rng.randbytes(rng.choice([100, 5000, 100_000, 1_000_000]))
        handle = client.create(directory, f"f{i}", guarded=True)
        while True:
            verifiers = {client.write(handle, at, data[at:at + 262144]) for at in range(0, len(data), 262144)}
            if verifiers == {client.commit(handle)}:
                break
        files[f"f{i}"] = data
        if rng.random() < 0.2:
            client.rename(directory, f"f{i}", directory, f"g{i}")
            files[f"g{i}"] = files.pop(f"f{i}")
    names = client.list(directory)
    assert sorted(names) == sorted(files), f"names differ: {sorted(set(names) ^ set(files))[:10]}"
    for file, data in files.items():
        handle = client.lookup(directory, file)
        assert client.getattr(handle)["size"] == len(data), file
        for at in range(0, len(data), 1 << 20):
            assert client.read(handle, at, 1 << 20) == data[at:at + (1 << 20)], f"{file} at {at}"
    print(f"{i} operations, {len(files)} files checked, longest wait {client.longest:.2f} s")


def small(client, root, count):
    directory = client.mkdir(root, f"small{os.getpid()}")
    begin = time.monotonic()
    for i in range(count):
        handle = client.create(directory, f"f{i}")
        client.write(handle, 0, b"x" * 1024)
        client.commit(handle)
    for i in range(count):
        client.remove(directory, f"f{i}")
    print(f"{count} small files in {time.monotonic() - begin:.2f} s")


def counting(client, root, stop):
    files = [(client.create(root, "large"), 1 << 20), (client.create(root, "small"), 0)]
    directory, n = client.mkdir(root, "count"), 0
    client.create(directory, "0")
    while not os.path.exists(stop):
        n += 1
        for file, at in files:
            client.write(file, at, nfs.u64(n))
        client.rename(directory, str(n - 1), directory, str(n))
        print(n, flush=True)


def counted(client, root):
    files = [(client.lookup(root, "large"), 1 << 20), (client.lookup(root, "small"), 0)]
    first, second = (nfs.Reader(client.read(file, at, 8)).u64() for file, at in files)
    (third,) = map(int, client.list(client.lookup(root, "count")))
    assert first >= second >= third >= first - 1, (first, second, third)
    fails(30, lambda: client.write(files[0][0], 0, b"x"))
    fails(30, lambda: client.truncate(files[0][0], 2 << 20))
    fails(30, lambda: client.remove(root, "small"))
    print(first)


def once(client, root, xid):
    client.xid = xid
    print(client.mkdir(root, "once").hex())
    client.rename(root, "once", root, "twice")
    client.rmdir(root, "twice")


def paused(client, root, pid):
    direct, relayed = nfs.Client(client.servers[:1]), nfs.Client(client.servers[1:])
    file = direct.create(root, "paused")
    direct.write(file, 0, b"old", 2)
    assert relayed.read(file, 0, 3) == b"old"
    os.kill(pid, signal.SIGSTOP)
    try:
        assert select.select([relayed.socket], [], [], 60)[0], "the relayed connection stays open"
        relayed.write(file, 0, b"new", 2)
        # The read is sent first, so it is waiting when the node resumes.
        real_receive = direct.receive
        direct.receive = lambda size: os.kill(pid, signal.SIGCONT) or real_receive(size)
        assert direct.read(file, 0, 3) == b"new"
    finally:
        os.kill(pid, signal.SIGCONT)
    relayed.remove(root, "paused")


def refused(client, root, filler):
    file, data, size = client.create(root, "refused"), random.Random(1).randbytes(1 << 20), 0

    def append(count):
        nonlocal size
        for _ in range(count):
            client.write(file, size, data)
            size += len(data)

    append(5)  # this allocates 32 MB ahead, so the following writes do not need the catalog
    client.commit(file)
    space = os.statvfs(os.path.dirname(filler))
    with open(filler, "wb") as out:
        os.posix_fallocate(out.fileno(), 0, space.f_bavail * space.f_frsize - (8 << 20))
    try:
        fails(28, lambda: append(200))
        assert client.getattr(file)["size"] == size, "the refused write has changed the size"
    finally:
        os.unlink(filler)


def full(client, root, status):
    file, data, written = client.create(root, "full"), random.Random(2).randbytes(1 << 20), []

    def fill():
        for at in range(0, 1 << 30, len(data)):
            client.write(file, at, data)
            written.append(at)

    fails(status, fill)
    client.commit(file)
    assert client.getattr(file)["size"] == written[-1] + len(data), "the refused write has changed the size"
    assert all(client.read(file, at, len(data)) == data for at in written)
    client.remove(root, "full")
    end = time.monotonic() + 60
    while True:
        try:
            return client.write(client.create(root, "after"), 0, data, 2)
        except nfs.NfsError:
            assert time.monotonic() < end, "the space does not come back"
            time.sleep(0.1)


def main():
    servers, filesystem, command, *rest = sys.argv[1:]
    client = nfs.Client(nfs.servers_of(servers))
    root = client.mount("/" + filesystem)
    work = {"model": model, "bad": bad, "moved": moved, "many": many, "load": load, "small": small,
            "count": counting, "counted": counted, "once": once, "paused": paused, "full": full,
            "refused": refused}[command]
    work(client, root, *(int(word) if word.isdigit() else word for word in rest))


main()
