"""A vhost-user-blk front end and virtio driver for tests, with split rings. It shares no code with the server.

It follows QEMU's docs/interop/vhost-user.rst, and sends its messages in QEMU's order.
"""
import mmap
import os
import select
import socket
import struct
import threading
from collections.abc import Sequence
from dataclasses import dataclass

# By name, because mypy 1.0 does not know them.
eventfd, eventfd_read, eventfd_write = (getattr(os, f"eventfd{suffix}") for suffix in ("", "_read", "_write"))

GET_FEATURES, SET_FEATURES, SET_OWNER, SET_MEM_TABLE, SET_LOG_BASE = 1, 2, 3, 5, 6
SET_VRING_NUM, SET_VRING_ADDR, SET_VRING_BASE, GET_VRING_BASE = 8, 9, 10, 11
SET_VRING_KICK, SET_VRING_CALL, SET_VRING_ERR = 12, 13, 14
GET_PROTOCOL_FEATURES, SET_PROTOCOL_FEATURES, GET_QUEUE_NUM, SET_VRING_ENABLE = 15, 16, 17, 18
SET_BACKEND_REQ_FD, GET_CONFIG, SET_CONFIG, GET_INFLIGHT_FD, SET_INFLIGHT_FD = 21, 24, 25, 31, 32
BACKEND_CONFIG_CHANGE = 2
VERSION, REPLY, NEED_REPLY = 1, 4, 8
# MQ, LOG_SHMFD, REPLY_ACK, BACKEND_REQ, CONFIG, INFLIGHT_SHMFD
PROTOCOL_FEATURES = sum(1 << bit for bit in (0, 1, 3, 5, 9, 12))

F_SEG_MAX, F_RO, F_FLUSH, F_MQ, F_DISCARD, F_WRITE_ZEROES = (1 << bit for bit in (2, 5, 9, 12, 13, 14))
F_LOG_ALL, F_INDIRECT, F_EVENT_IDX, F_PROTOCOL, F_VERSION_1 = (1 << bit for bit in (26, 28, 29, 30, 32))
FEATURES = F_SEG_MAX | F_FLUSH | F_MQ | F_DISCARD | F_WRITE_ZEROES | F_INDIRECT | F_EVENT_IDX | F_PROTOCOL | F_VERSION_1
NEXT, WRITABLE, INDIRECT = 1, 2, 4
READ, WRITE, FLUSH, GET_ID, DISCARD, WRITE_ZEROES = 0, 1, 4, 8, 11, 13
OK, IOERR, UNSUPP = 0, 1, 2

TIMEOUT_S, PAGE, MB, QUEUE_SIZE = 60, 4096, 1 << 20, 128
# Guest memory is two adjacent regions of one file. A "position" is an offset in that file.
REGION, GUEST_BASE, USER_BASE = 16 * MB, 1 << 32, 0x7000 << 32
REGIONS = [(GUEST_BASE + REGION, REGION, USER_BASE // 2, REGION), (GUEST_BASE, REGION, USER_BASE, 0)]
Descriptor = tuple[int, int, int, int]  # guest address, length, flags, next


class Refused(ConnectionError):
    """The back end rejected a message, signalled a broken ring, or closed the connection."""


def memory_table(regions: Sequence[tuple[int, int, int, int]]) -> bytes:
    return struct.pack("II", len(regions), 0) + b"".join(struct.pack("4Q", *region) for region in regions)


def descriptor_table(descriptors: Sequence[Descriptor]) -> bytes:
    return b"".join(struct.pack("<QIHH", *descriptor) for descriptor in descriptors)


def memory_barrier() -> None:
    with threading.Lock():
        pass


@dataclass
class Request:
    slots: list[int]
    writable: list[tuple[int, int]]  # position, length
    status: int | None = None
    data: bytes = b""
    used_length: int = 0


class Queue:
    def __init__(self, device: "Device", index: int, first: int) -> None:
        self.device, self.index, self.declared_size = device, index, QUEUE_SIZE
        self.table, self.avail_at, self.used_at = ((3 * index + i) * PAGE for i in range(3))
        # Each is flags, index, ring, event index. Items of a view are stored whole, unlike with struct.pack_into.
        self.avail = memoryview(device.memory)[self.avail_at:][:6 + 2 * QUEUE_SIZE].cast("H")
        self.used = memoryview(device.memory)[self.used_at:][:6 + 8 * QUEUE_SIZE].cast("H")
        self.seen = self.avail[1] = self.avail[-1] = self.used[1] = self.used[-1] = first
        self.kick, self.call, self.error = (device.own(eventfd(0, os.O_NONBLOCK)) for _ in range(3))
        self.base: int | None = None  # from the back end, while stopped
        self.free = list(range(QUEUE_SIZE))
        self.in_flight: dict[int, Request] = {}

    def set_addresses(self) -> None:
        rings = (USER_BASE + at for at in (self.table, self.used_at, self.avail_at))
        log = bool(self.device.features & F_LOG_ALL)
        self.device.set(SET_VRING_ADDR, struct.pack("II4Q", self.index, log, *rings, GUEST_BASE + self.used_at))

    def start(self) -> None:
        self.device.set(SET_VRING_NUM, struct.pack("II", self.index, self.declared_size))
        self.device.set(SET_VRING_BASE, struct.pack("II", self.index, self.used[1] if self.base is None else self.base))
        self.base = None
        self.set_addresses()
        for message, fd in (SET_VRING_ERR, self.error), (SET_VRING_KICK, self.kick), (SET_VRING_CALL, self.call):
            self.device.set(message, struct.pack("Q", self.index), [fd])
        eventfd_write(self.kick, 1)
        self.device.set(SET_VRING_ENABLE, struct.pack("II", self.index, 1))

    def stop(self) -> int:
        """Returns the index of the first request that the back end has not taken."""
        self.base = int(struct.unpack("II", self.device.get(GET_VRING_BASE, struct.pack("II", self.index, 0)))[1])
        return self.base

    def offer(self, head: int, request: Request) -> None:
        self.in_flight[head] = request
        index = self.avail[1]
        self.avail[2 + index % QUEUE_SIZE] = head
        memory_barrier()
        self.avail[1] = (index + 1) & 0xffff
        memory_barrier()
        if self.used[-1] == index if self.device.features & F_EVENT_IDX else not self.used[0] & 1:
            eventfd_write(self.kick, 1)

    def submit(self, kind: int, offset: int = 0, data: bytes = b"", length: int = 0, *,
               cuts: Sequence[int] | None = None, direct: int = QUEUE_SIZE) -> Request:
        """Sends `data` and asks for `length` bytes. Header, data and status are split into descriptors at `cuts`.
        All descriptors but the first `direct` go to an indirect table."""
        whole = struct.pack("<IIQ", kind, 0, offset // 512) + data + b"\xee" * (length + 1)
        readable = 16 + len(data)
        edges = sorted({0, readable, len(whole), *((16, len(whole) - 1) if cuts is None else cuts)})
        parts = [(self.device.place(whole[begin:end]), end - begin, WRITABLE * (begin >= readable))
                 for begin, end in zip(edges, edges[1:])]
        request = Request([], [(at, size) for at, size, flags in parts if flags])
        if rest := parts[direct:]:
            table = descriptor_table([(GUEST_BASE + at, size, flags | NEXT * (i < len(rest)), i)
                                      for i, (at, size, flags) in enumerate(rest, 1)])
            parts[direct:] = [(self.device.place(table, 16), len(table), INDIRECT)]
        request.slots = [self.free.pop() for _ in parts]
        for (at, size, flags), slot, after in zip(parts, request.slots, [*request.slots[1:], None]):
            descriptor = GUEST_BASE + at, size, flags | NEXT * (after is not None), after or 0
            self.device.store(self.table + 16 * slot, descriptor_table([descriptor]))
        self.offer(request.slots[0], request)
        return request

    def collect(self) -> None:
        while self.seen != self.used[1]:
            memory_barrier()
            head, length = struct.unpack_from("<II", self.used, 4 + 8 * (self.seen % QUEUE_SIZE))
            assert head in self.in_flight, f"descriptor {head} was completed, but is not in flight"
            request = self.in_flight.pop(head)
            reply = b"".join(self.device.memory[at:at + size] for at, size in request.writable)
            request.data, request.status, request.used_length = reply[:-1], reply[-1], length
            self.free += request.slots
            self.seen = self.avail[-1] = (self.seen + 1) & 0xffff
            memory_barrier()

    def wait(self, request: Request) -> Request:
        """Looks at the ring only after an interrupt, so that a lost interrupt or kick causes a timeout."""
        while request.status is None:
            ready = select.select([self.call, self.error, self.device.socket.fileno()], [], [], TIMEOUT_S)[0]
            assert ready, f"no interrupt: available {self.avail[1]}, used {self.used[1]}, seen {self.seen}"
            if self.call not in ready:
                raise Refused("the device failed")
            eventfd_read(self.call)
            self.collect()
        return request


class Device:
    """Memory, rings and the in-flight buffer outlast a connection, as in QEMU. `first` is the first ring index."""

    def __init__(self, path: str, queues: int = 1, features: int = FEATURES, first: int = 0) -> None:
        self.path, self.features = path, features
        self.owned: list[int] = []
        self.memory_fd = self.new_file(2 * REGION)
        self.memory = mmap.mmap(self.memory_fd, 0)
        self.position = MB
        self.queues = [Queue(self, index, first) for index in range(queues)]
        self.inflight: tuple[bytes, list[int]] | None = None
        self.connect()

    def own(self, fd: int) -> int:
        self.owned.append(fd)
        return fd

    def new_file(self, size: int) -> int:
        fd = self.own(os.memfd_create("guest"))
        os.ftruncate(fd, size)
        return fd

    def close(self) -> None:
        self.socket.close()
        self.backend.close()
        while self.owned:
            os.close(self.owned.pop())

    def store(self, at: int, data: bytes) -> None:
        self.memory[at:at + len(data)] = data

    def place(self, data: bytes, alignment: int = 1) -> int:
        """Copies data to guest memory, which is reused in a circle, and returns its position."""
        at = self.position + -self.position % alignment
        if at + len(data) > len(self.memory):
            at = MB
        self.store(at, data)
        self.position = at + len(data) + PAGE  # no two buffers share a page
        return at

    def exchange(self, message: int, payload: bytes, fds: Sequence[int], flags: int) -> tuple[bytes, list[int]]:
        socket.send_fds(self.socket, [struct.pack("III", message, flags, len(payload)) + payload], fds)
        return self.receive(message)

    def receive(self, message: int) -> tuple[bytes, list[int]]:
        header, fds, _, _ = socket.recv_fds(self.socket, 12, 1)
        if not header:
            raise Refused(f"closed at message {message}")
        replied, flags, size = struct.unpack("III", header)
        assert (replied, flags) == (message, VERSION | REPLY), (message, replied, flags)
        return self.socket.recv(size) if size else b"", [self.own(fd) for fd in fds]

    def get(self, message: int, payload: bytes = b"", fds: Sequence[int] = ()) -> bytes:
        return self.exchange(message, payload, fds, VERSION)[0]

    def number(self, message: int) -> int:
        return int(struct.unpack("Q", self.get(message))[0])

    def set(self, message: int, payload: bytes = b"", fds: Sequence[int] = ()) -> None:
        if self.exchange(message, payload, fds, VERSION | NEED_REPLY)[0] != bytes(8):
            raise Refused(f"message {message} was rejected")

    def config(self, offset: int, size: int) -> int:
        reply = self.get(GET_CONFIG, struct.pack("III", offset, size, 0) + bytes(size))
        if len(reply) != 12 + size:
            raise Refused("no such configuration field")
        return int.from_bytes(reply[12:], "little")

    def open_socket(self) -> None:
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(TIMEOUT_S)
        self.socket.connect(self.path)

    def connect(self) -> None:
        self.open_socket()
        self.offered = self.number(GET_FEATURES)
        self.features &= self.offered
        assert self.number(GET_PROTOCOL_FEATURES) & PROTOCOL_FEATURES == PROTOCOL_FEATURES
        self.socket.sendall(struct.pack("=IIIQ", SET_PROTOCOL_FEATURES, VERSION, 8, PROTOCOL_FEATURES))
        self.backend, theirs = socket.socketpair()
        self.backend.settimeout(TIMEOUT_S)
        with theirs:
            self.set(SET_BACKEND_REQ_FD, b"", [theirs.fileno()])
        self.set(SET_OWNER)

    def start(self) -> "Device":
        self.set(SET_FEATURES, struct.pack("Q", self.features))
        wanted = struct.pack("QQHH4x", 0, 0, len(self.queues), QUEUE_SIZE)
        self.inflight = self.inflight or self.exchange(GET_INFLIGHT_FD, wanted, [], VERSION)
        self.set(SET_INFLIGHT_FD, *self.inflight)
        self.set_memory()
        for queue in self.queues:
            queue.start()
        return self

    def set_memory(self) -> None:
        self.set(SET_MEM_TABLE, memory_table(REGIONS), [self.memory_fd] * len(REGIONS))

    def start_log(self, size: int = (GUEST_BASE + 2 * REGION) // PAGE // 8) -> int:
        """Returns the file of the dirty log."""
        fd = self.new_file(size)
        self.get(SET_LOG_BASE, struct.pack("QQ", size, 0), [fd])
        self.set_logging(True)
        return fd

    def set_logging(self, on: bool) -> None:
        self.features = self.features & ~F_LOG_ALL | F_LOG_ALL * on
        self.set(SET_FEATURES, struct.pack("Q", self.features))
        for queue in self.queues:
            queue.set_addresses()

    def await_config_change(self) -> None:
        message, flags, size = struct.unpack("III", self.backend.recv(12))
        assert (message, flags & ~NEED_REPLY, size) == (BACKEND_CONFIG_CHANGE, VERSION, 0)
        if flags & NEED_REPLY:
            self.backend.sendall(struct.pack("=IIIQ", message, VERSION | REPLY, 8, 0))

    def run(self, kind: int, offset: int = 0, data: bytes = b"", length: int = 0) -> Request:
        return self.queues[0].wait(self.queues[0].submit(kind, offset, data, length))
