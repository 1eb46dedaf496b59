#!/usr/bin/env python3
"""The client of test-nfs-routing.sh and test-listeners.sh.

  test-nfs-routing.py HOST:PORT[,HOST:PORT...] FUNCTION [ARGUMENTS...]
"""
import os
import signal
import sys
from concurrent.futures import ThreadPoolExecutor

import nfs_client as nfs
from nfs_client import opaque, u32, u64

NLM, PORTMAP, RELAY = 100021, 100000, 0x20736400
ACCES, XDEV, ROFS = 13, 18, 30


def status_of(work, *arguments):
    try:
        work(*arguments)
    except nfs.NfsError as error:
        return error.status
    return nfs.OK


def record(xid, procedure, arguments=b"", program=nfs.NFS):
    call = u32(xid, 0, 2, program, 3, procedure, 0, 0, 0, 0) + arguments
    return u32(1 << 31 | len(call)) + call


def next_xid(client):
    """Of the next reply; None when the connection has ended."""
    client.socket.settimeout(60)
    try:
        return nfs.Reader(client.receive(nfs.Reader(client.receive(4)).u32() & 0x7FFFFFFF)).u32()
    except ConnectionError:
        return None


def catalog(client, name):
    print(client.mount("/" + name)[7])


def first_mount(client):
    clients = [nfs.Client([server]) for server in client.servers * 2]
    with ThreadPoolExecutor(len(clients)) as pool:
        (root,) = set(pool.map(lambda one: one.mount("/"), clients))
    assert client.list(root) == []
    client.write(client.create(root, "new"), 0, b"text", 2)
    client.rename(root, "new", root, "file")
    directory = client.mkdir(root, "directory")
    client.link(client.lookup(root, "file"), root, "a")  # the file system of this name will hide it
    assert client.mount("/directory") == directory and client.lookup(root, "..") == root
    assert all(one.read(one.lookup(root, "file"), 0, 9) == b"text" for one in clients)


def root_attributes(client):
    print(client.nfs(nfs.GETATTR, opaque(client.mount("/"))).take(nfs.ATTRIBUTES).hex())


def overlay(client, closed, *names):
    root = client.mount("/")
    for size in (*range(144, 300, 4), 65536):
        listed = client.list(root, size)
        assert set(listed) == {"file", "directory", *names}, (size, listed)
    assert len(listed) == len(set(listed))
    for name in names:
        assert client.lookup(root, name) == client.mount("/" + name)
        assert status_of(client.create, root, name) == nfs.EXIST
        assert status_of(client.rmdir, root, name) == status_of(client.rename, root, "file", root, name) == ACCES
        assert status_of(client.rename, root, "file", client.lookup(root, name), "file") == XDEV
    assert status_of(client.lookup, root, closed) == status_of(client.mount, "/../" + closed) == nfs.NOENT
    assert status_of(client.mount, "/" + closed) == ACCES


def excluded(client, closed, *names):
    root = client.mount("/")
    assert sorted(client.list(root)) == list(names)
    assert status_of(client.create, root, "new") == ROFS
    assert status_of(client.lookup, root, closed) == status_of(client.lookup, root, "file") == nfs.NOENT
    client.nfs(nfs.FSINFO, opaque(root))


def exports(client, *names):
    reply, found = client.call(nfs.MOUNT, 5, b""), []
    while reply.u32():
        found.append(reply.opaque().decode())
        while reply.u32():
            reply.opaque()
    assert found == ["/" + name for name in names], found


def write(client, text, *names):
    for name in names:
        client.write(client.create(client.mount("/" + name), "data"), 0, (name + text).encode() * 50_000, 2)


def read(client, text, *names):
    for one in (nfs.Client([server]) for server in client.servers):
        for name in names:
            assert one.read(one.lookup(one.mount("/" + name), "data"), 0, 1 << 20) == (name + text).encode() * 50_000


def mounts(client, *names):
    read(client, "one", *names)
    listed = client.call(nfs.MOUNT, 2, b"").data
    assert all(opaque("/" + name) in listed for name in names), listed


def silent(client, pid, dead, alive):
    """The holder of `dead` falls silent, with more calls for it than a connection admits."""
    stuck, other = opaque(client.mount("/" + dead)), opaque(client.mount("/" + alive))
    client.nfs(nfs.GETATTR, stuck)
    client.nfs(nfs.GETATTR, other)
    os.kill(int(pid), signal.SIGSTOP)
    try:
        client.socket.sendall(b"".join(record(xid, nfs.GETATTR, stuck) for xid in range(200)) + record(200, 0))
        answered = set(iter(lambda: next_xid(client), None))
        assert 200 in answered, "the call behind the stalled ones got no reply"
        client.nfs(nfs.GETATTR, other)
        client.nfs(nfs.GETATTR, stuck)
    finally:
        os.kill(int(pid), signal.SIGCONT)


def in_catalog(handle, number):
    return opaque(handle[:7] + bytes([number]) + handle[8:])


def absent_catalog(client, name):
    assert status_of(client.nfs, nfs.GETATTR, in_catalog(client.mount("/" + name), 9)) == nfs.STALE


def flood(client, pid, name):
    """Many connections fill every lane with calls that must wait, and read no reply."""
    handle = client.mount("/" + name)
    calls = b"".join(record(xid, nfs.GETATTR, in_catalog(handle, 4 + xid % 12)) for xid in range(12 * 64))
    others = [nfs.Client(client.servers) for _ in range(16)]
    for other in others:
        other.connect()
        other.socket.sendall(calls)
    for _ in range(20):
        client.nfs(nfs.GETATTR, opaque(handle))
        with open(f"/proc/{pid}/maps") as maps:
            guard_pages = maps.read().count(" ---p ")
        assert guard_pages < 2000, f"{guard_pages} stacks"


def plain_relay(client, secret):
    """Prints whether the holder accepts a relay record, and a relay line, without TLS."""
    for greeting in record(0, 1, bytes(16) + opaque(secret), RELAY), f"RELAY {secret} 127.0.0.1\r\n".encode():
        client.connect()
        client.socket.sendall(greeting + record(7, 0, u32(0)))
        print("accepted" if next_xid(client) == 7 else "refused", end=" ")


def locks(client):
    lock = opaque("client") + opaque(client.mount("/")) + opaque("owner") + u32(1) + u64(0) + u64(0)
    for procedure, arguments, status in ((1, u32(1) + lock, 2), (2, u32(1, 1) + lock + u32(0, 1), 2),
                                         (3, u32(1, 1) + lock, 0), (4, lock, 0)):  # TEST, LOCK, CANCEL, UNLOCK
        reply = client.call(NLM, procedure, opaque("cookie") + arguments, version=4)
        assert (reply.opaque(), reply.u32()) == (b"cookie", status)


def portmap(client):
    host, port = client.servers[0]
    finder = nfs.Client([(host, 111)])
    assert finder.call(PORTMAP, 3, u32(NLM, 4, 6, 0), version=2).u32() == port
    assert finder.call(PORTMAP, 3, u32(NLM, 4, 17, 0), version=2).u32() == 0  # UDP
    address = finder.call(PORTMAP, 3, u32(NLM, 4) + opaque("tcp") + opaque(host + ".0.111") + opaque("")).opaque()
    assert address.decode() == f"{host}.{port >> 8}.{port & 255}"
    locks(client)


def fsinfo(client):
    """Does not wait for the reply, so the cluster need not be formatted."""
    client.connect()
    client.socket.sendall(record(1, nfs.FSINFO, opaque("")) + record(2, 0))
    assert next_xid(client)


if __name__ == "__main__":
    globals()[sys.argv[2]](nfs.Client(nfs.servers_of(sys.argv[1])), *sys.argv[3:])
