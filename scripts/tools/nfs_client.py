"""A small NFSv3 client for tests: one call at a time, to one of several servers. When a connection ends it asks the next
server again, with the same xid, as kernels do."""
import os
import random
import socket
import struct
import time

NFS, MOUNT = 100003, 100005
OK, NOENT, EXIST, NOTEMPTY, STALE = 0, 2, 17, 66, 70
GETATTR, SETATTR, LOOKUP, ACCESS, READLINK, READ, WRITE, CREATE, MKDIR, SYMLINK = range(1, 11)
MKNOD, REMOVE, RMDIR, RENAME, LINK, READDIR, READDIRPLUS, FSSTAT, FSINFO, PATHCONF, COMMIT = range(11, 22)
JUKEBOX = 10008
ATTRIBUTES = 84


class NfsError(Exception):
    def __init__(self, status):
        super().__init__(f"NFS status {status}")
        self.status = status


def u32(*values):
    return struct.pack(f">{len(values)}I", *values)


def u64(value):
    return struct.pack(">Q", value)


def opaque(data):
    data = data.encode() if isinstance(data, str) else data
    return u32(len(data)) + data + bytes(-len(data) % 4)


class Reader:
    def __init__(self, data):
        self.data, self.at = data, 0

    def take(self, size):
        found = self.data[self.at:self.at + size]
        assert len(found) == size, "the reply is too short"
        self.at += size
        return found

    def u32(self):
        return struct.unpack(">I", self.take(4))[0]

    def u64(self):
        return struct.unpack(">Q", self.take(8))[0]

    def opaque(self):
        size = self.u32()
        found = self.take(size)
        self.take(-size % 4)
        return found

    def attributes(self):  # fattr3
        kind, mode, links, uid, gid, size, used = struct.unpack(">IIIIIQQ", self.take(ATTRIBUTES)[:36])
        return {"type": kind, "mode": mode, "links": links, "uid": uid, "gid": gid, "size": size, "used": used}

    def post_op(self):
        return self.attributes() if self.u32() else None

    def wcc(self):
        if self.u32():
            self.take(24)
        return self.post_op()


class Client:
    def __init__(self, servers, uid=0, patience=60):
        self.servers, self.uid, self.patience = list(servers), uid, patience
        self.socket, self.next = None, 0
        self.xid = random.randrange(1 << 31)
        self.longest = 0.0  # wait for one reply

    def connect(self):
        host, port = self.servers[self.next % len(self.servers)]
        self.socket = socket.create_connection((host, port), timeout=10)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def receive(self, size):
        data = bytearray()
        while len(data) < size:
            more = self.socket.recv(size - len(data))
            if not more:
                raise ConnectionError("the server closed the connection")
            data += more
        return bytes(data)

    def call(self, program, procedure, arguments, version=3):
        self.xid = (self.xid + 1) & 0xFFFFFFFF
        credentials = u32(0) + opaque("test") + u32(self.uid, self.uid, 0)
        call = u32(self.xid, 0, 2, program, version, procedure, 1) + opaque(credentials) + u32(0, 0) + arguments
        begin = time.monotonic()
        while True:
            try:
                if self.socket is None:
                    self.connect()
                self.socket.sendall(u32(len(call) | 1 << 31) + call)
                reply = b""
                last = False
                while not last:
                    head = struct.unpack(">I", self.receive(4))[0]
                    last = bool(head >> 31)
                    reply += self.receive(head & 0x7FFFFFFF)
                break
            except OSError:
                if self.socket:
                    self.socket.close()
                self.socket = None
                self.next += 1
                if time.monotonic() - begin > self.patience:
                    raise
                time.sleep(0.05)
        self.longest = max(self.longest, time.monotonic() - begin)
        result = Reader(reply)
        assert (result.u32(), result.u32(), result.u32()) == (self.xid, 1, 0), "not accepted"
        result.u32(), result.opaque()
        accepted = result.u32()
        assert accepted == 0, f"accept_stat {accepted}"
        return result

    def nfs(self, procedure, arguments, check=True):
        end = time.monotonic() + self.patience
        while True:
            result = self.call(NFS, procedure, arguments)
            status = result.u32()
            if status != JUKEBOX or time.monotonic() > end:
                break
            time.sleep(0.1)
        if status != OK and check:
            raise NfsError(status)
        return result if check else (status, result)

    def mount(self, path):
        result = self.call(MOUNT, 1, opaque(path))
        status = result.u32()
        if status != OK:
            raise NfsError(status)
        return result.opaque()

    def made(self, result):
        assert result.u32()
        handle = result.opaque()
        return handle

    def lookup(self, directory, name):
        return self.nfs(LOOKUP, opaque(directory) + opaque(name)).opaque()

    def create(self, directory, name, guarded=False):
        return self.made(self.nfs(CREATE, opaque(directory) + opaque(name) + u32(int(guarded), 1, 0o644, 0, 0, 0, 0, 0)))

    def mkdir(self, directory, name):
        return self.made(self.nfs(MKDIR, opaque(directory) + opaque(name) + u32(1, 0o755, 0, 0, 0, 0, 0)))

    def remove(self, directory, name):
        self.nfs(REMOVE, opaque(directory) + opaque(name))

    def rmdir(self, directory, name):
        self.nfs(RMDIR, opaque(directory) + opaque(name))

    def rename(self, directory, name, to, new_name):
        self.nfs(RENAME, opaque(directory) + opaque(name) + opaque(to) + opaque(new_name))

    def link(self, file, directory, name):
        self.nfs(LINK, opaque(file) + opaque(directory) + opaque(name))

    def getattr(self, file):
        return self.nfs(GETATTR, opaque(file)).attributes()

    def truncate(self, file, size):
        self.nfs(SETATTR, opaque(file) + u32(0, 0, 0, 1) + u64(size) + u32(0, 0, 0))

    def write(self, file, offset, data, stable=0):
        """Returns the write verifier: if it changes before COMMIT, the data must be sent again."""
        result = self.nfs(WRITE, opaque(file) + u64(offset) + u32(len(data), stable) + opaque(data))
        result.wcc()
        assert result.u32() == len(data)
        result.u32()
        return result.take(8)

    def commit(self, file):
        result = self.nfs(COMMIT, opaque(file) + u64(0) + u32(0))
        result.wcc()
        return result.take(8)

    def read(self, file, offset, size):
        result = self.nfs(READ, opaque(file) + u64(offset) + u32(size))
        result.post_op()
        result.u32(), result.u32()
        return result.opaque()

    def list(self, directory, size=65536):
        names, cookie, verifier, end = [], 0, bytes(8), False
        while not end:
            result = self.nfs(READDIR, opaque(directory) + u64(cookie) + verifier + u32(size))
            result.post_op()
            verifier = result.take(8)
            while result.u32():
                result.u64()
                names.append(os.fsdecode(result.opaque()))
                cookie = result.u64()
            end = bool(result.u32())
        return [name for name in names if name not in (".", "..")]


def servers_of(text):
    """HOST:PORT,HOST:PORT"""
    return [(host, int(port)) for host, port in (one.rsplit(":", 1) for one in text.split(","))]
