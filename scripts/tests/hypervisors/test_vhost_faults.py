"""What a broken guest or front end can do to its device. Each fault gets a device that is connected but not started."""
import os
import random
import select
import socket
import tempfile
from contextlib import suppress
from functools import partial
from struct import pack

import vhost_client as v
from vhost_client import GUEST_BASE, INDIRECT, MB, NEXT, PAGE, REGION, USER_BASE, WRITABLE

HEADER, DATA, STATUS, TABLE = (GUEST_BASE + MB + i * PAGE for i in range(4))
END, TOP = GUEST_BASE + 2 * REGION, 1 << 64
FIRST, LAST = (HEADER, 16, NEXT, 1), (STATUS, 1, WRITABLE, 0)
VALID = [FIRST, (DATA, 512, NEXT, 2), LAST]


def expect_refusal(action, *arguments):
    with suppress(ConnectionError):
        action(*arguments)
        raise AssertionError("it was accepted")


def refused(action):
    return partial(expect_refusal, action)


def tolerated(action):
    """The back end may fail the device or go on, but must not hang."""
    def fault(device):
        with suppress(ConnectionError):
            action(device)
            device.number(v.GET_FEATURES)
    return fault


def run_chain(device, descriptors, table=(), head=0, kind=v.WRITE):
    queue = device.queues[0]
    device.store(queue.table, v.descriptor_table(descriptors))
    for address, data in ((HEADER, pack("<IIQ", kind, 0, 0)), (DATA, b"x" * PAGE), (STATUS, b"\xee"),
                          (TABLE, v.descriptor_table(table))):
        device.store(address - GUEST_BASE, data)
    queue.offer(head, request := v.Request([], [(STATUS - GUEST_BASE, 1)]))
    if queue.wait(request).status in (v.IOERR, v.UNSUPP):
        raise v.Refused


def chain(*arguments, **options):
    return refused(lambda device: run_chain(device.start(), *arguments, **options))


def index_jumps(device):
    queue = device.start().queues[0]
    queue.avail[1] = v.QUEUE_SIZE + 1
    os.eventfd_write(queue.kick, 1)
    queue.wait(v.Request([], []))


def leaves_requests(device):
    queue = device.start().queues[0]
    for i in range(32):
        queue.submit(v.WRITE, MB + i * PAGE, bytes(PAGE), direct=0)
        queue.submit(v.READ, MB, length=65536, direct=0)


DESCRIPTORS = {
    "a loop": chain([FIRST, (DATA, 512, NEXT, 0)]),
    "a loop of empty buffers": chain([FIRST, (DATA, 0, NEXT, 1)]),
    "a head outside the table": chain(VALID, head=v.QUEUE_SIZE),
    "a link outside the table": chain([(HEADER, 16, NEXT, v.QUEUE_SIZE)]),
    "a short header": chain([(HEADER, 15, NEXT, 1), LAST]),
    "no status": chain([FIRST, (DATA, 512, 0, 0)]),
    "a status outside memory": chain([*VALID[:2], (END, 1, WRITABLE, 0)]),
    "readable after writable": chain([FIRST, (STATUS, 1, WRITABLE | NEXT, 2), (DATA, 512, 0, 0)]),
    **{f"type {kind}, {size} bytes at {address:#x}": chain([FIRST, (address, size, flags, 2), LAST], kind=kind)
       for kind, flags in [(v.WRITE, NEXT), (v.READ, NEXT | WRITABLE)]
       for address, size in [(GUEST_BASE - 1, 512), (END - 511, 512), (TOP - 256, 512), (DATA, 0xfffffe00)]},
    "lengths that add up to 4 GB": chain(
        [(TABLE, 130 * 16, INDIRECT, 0)], [FIRST, *((GUEST_BASE, 2 * REGION, NEXT, i) for i in range(2, 130)), LAST]),
    "an indirect loop": chain([(TABLE, 32, INDIRECT, 0)], [FIRST, (DATA, 512, NEXT, 1)]),
    "nested tables": chain([(TABLE, 16, INDIRECT, 0)], [(TABLE, 16, INDIRECT, 0)]),
    "a table outside memory": chain([(END - 8, 48, INDIRECT, 0)]),
    **{f"a table of {size} bytes": chain([(TABLE, size, INDIRECT, 0)], VALID) for size in (0, 32, 49)},
    "an available index that jumps": refused(index_jumps),
    "a disconnect with requests in flight": leaves_requests,
}


def message(kind, payload=b"", files=0):
    return refused(lambda device: device.set(kind, payload, [device.memory_fd] * files))


def raw(data):
    def action(device):
        device.socket.sendall(data)
        device.receive(v.GET_FEATURES)
    return refused(action)


def ring(**fields):
    def action(device):
        vars(device.queues[0]).update(fields)
        device.start().run(v.FLUSH)
    return refused(action)


def ignores_replies(device):
    device.socket.setblocking(False)
    with suppress(BlockingIOError, ConnectionError):
        for _ in range(50):
            device.socket.send(pack("III", v.GET_FEATURES, v.VERSION, 0) * 1000)


def removes_rings(device):
    """The queue may pause until its memory is back."""
    leaves_requests(device)
    device.set(v.SET_MEM_TABLE, v.memory_table(v.REGIONS[:1]), [device.memory_fd])
    request = device.queues[0].submit(v.FLUSH)
    device.number(v.GET_FEATURES)
    device.set_memory()
    assert device.queues[0].wait(request).status == v.OK


def short_log(device):
    device.start().start_log(8)
    device.run(v.READ, length=PAGE)


MESSAGES = {
    "an unknown message": message(999),
    "a wrong version": raw(pack("III", v.GET_FEATURES, 2, 0)),
    "a huge payload": raw(pack("III", v.SET_MEM_TABLE, v.VERSION, 0xffffffff)),
    "half a header": lambda device: socket.send_fds(device.socket, [b"\5\0\0"], [device.memory_fd]),
    "a short payload": message(v.SET_VRING_ADDR, bytes(8)),
    "features that were not offered": message(v.SET_FEATURES, pack("Q", TOP - 1)),
    "an unknown queue": message(v.SET_VRING_NUM, pack("II", 1 << 16, 128)),
    **{f"a queue of {size}": ring(declared_size=size) for size in (0, 100, 65536)},
    "a region without a file": message(v.SET_MEM_TABLE, v.memory_table(v.REGIONS), 1),
    "a wrong region count": message(v.SET_MEM_TABLE, pack("I", 1 << 31) + v.memory_table(v.REGIONS)[4:], 2),
    **{f"the region {region}": message(v.SET_MEM_TABLE, v.memory_table([region]), 1)
       for region in [(0, 0, USER_BASE, 0), (0, 1 << 62, USER_BASE, 0), (TOP - PAGE, MB, USER_BASE, 0),
                      (0, MB, USER_BASE, TOP - PAGE), (0, MB, USER_BASE, 2 * REGION)]},
    "a ring outside memory": ring(used_at=-PAGE),
    "a ring that leaves its region": ring(used_at=REGION - 16),
    "a misaligned ring": ring(used_at=2 * PAGE + 1),
    "memory without the running rings": tolerated(removes_rings),
    "a short dirty log": tolerated(short_log),
    "a short in-flight buffer": message(v.SET_INFLIGHT_FD, pack("QQHH4x", 64, 0, 1, 128), 1),
    "a huge in-flight buffer": refused(lambda device: device.get(v.GET_INFLIGHT_FD, bytes(16) + b"\xff" * 8)),
    "a field outside the configuration": refused(lambda device: device.config(0xfffffffc, 8)),
    "a write to the capacity": message(v.SET_CONFIG, pack("=IIIQ", 0, 8, 0, 1)),
    "replies that are never read": ignores_replies,
}


def full_pipe(device):
    _, writer = map(device.own, os.pipe2(os.O_NONBLOCK))
    os.write(writer, bytes(MB))
    os.set_blocking(writer, True)
    return writer


def closed_pipe(end, device):
    ends = os.pipe()
    os.close(ends[1 - end])
    return device.own(ends[end])


def full_eventfd(device):
    fd = device.own(os.eventfd(0))
    os.eventfd_write(fd, TOP - 2)
    return fd


def directory(device):
    with tempfile.TemporaryDirectory() as path:
        return device.own(os.open(path, os.O_RDONLY))


def read_without_interrupt(device):
    queue = device.queues[0]
    queue.submit(v.READ, length=PAGE)
    for _ in range(v.TIMEOUT_S * 100):
        if queue.used[1] != queue.seen or select.select([device.socket, queue.error], [], [], 0.01)[0]:
            return
    raise AssertionError("the request neither completes nor fails")


def as_call(make, device):
    device.queues[0].call = make(device)
    read_without_interrupt(device.start())


def as_kick(make, device):
    device.start().set(v.SET_VRING_KICK, bytes(8), [make(device)])


def as_channel(make, device):
    device.set(v.SET_BACKEND_REQ_FD, b"", [make(device)])
    device.start()


def as_memory(make, device):
    device.memory_fd = make(device)
    device.start()


def call_blocks_later(device):
    """O_NONBLOCK is shared with the back end, so the front end can clear it."""
    call = device.start().queues[0].call
    device.number(v.GET_FEATURES)
    with suppress(BlockingIOError):
        os.eventfd_read(call)
    os.eventfd_write(call, TOP - 2)
    os.set_blocking(call, True)
    read_without_interrupt(device)


def truncates_rings(device):
    leaves_requests(device)
    os.ftruncate(device.memory_fd, 0)
    os.eventfd_write(device.queues[0].kick, 1)
    assert select.select([device.socket, device.queues[0].error], [], [], v.TIMEOUT_S)[0]


def truncates_data(kind, flags, device):
    device.start()
    os.ftruncate(device.memory_fd, REGION)
    run_chain(device, [FIRST, (END - PAGE, PAGE, flags, 2), LAST], kind=kind)


def truncates_log(device):
    os.ftruncate(device.start().start_log(), 0)
    device.run(v.READ, length=PAGE)


def own_inflight_buffer(device):
    """The back end may seal its own."""
    device.inflight = pack("QQHH4x", 65536, 0, 1, v.QUEUE_SIZE), [device.new_file(65536)]
    return device.inflight[1][0]


def truncates_inflight(device):
    fd = own_inflight_buffer(device)
    device.start()
    os.ftruncate(fd, 0)
    device.run(v.READ, length=PAGE)


def corrupts_inflight(device):
    os.write(own_inflight_buffer(device), pack("QHH", 0, 1, v.QUEUE_SIZE) + random.Random(1).randbytes(PAGE))
    device.start()


WRONG_FILES = {
    "a full pipe": full_pipe, "a pipe without a writer": partial(closed_pipe, 0),
    "a pipe without a reader": partial(closed_pipe, 1), "a full eventfd": full_eventfd, "a directory": directory,
    "an empty file": lambda device: device.new_file(0),
}
FILES = {
    **{f"{name} {use.__name__}": outcome(partial(use, make)) for name, make in WRONG_FILES.items()
       for use, outcome in [(as_call, tolerated), (as_kick, tolerated), (as_channel, tolerated), (as_memory, refused)]},
    "a kick without a file": message(v.SET_VRING_KICK, bytes(8)),
    "an unwanted file": tolerated(lambda device: device.get(v.GET_FEATURES, b"", [device.memory_fd])),
    "200 files": message(v.SET_MEM_TABLE, v.memory_table(v.REGIONS), 200),
    "a call eventfd that blocks later": tolerated(call_blocks_later),
}
MEMORY = {
    "truncated rings": truncates_rings,
    "a read into truncated memory": refused(partial(truncates_data, v.READ, NEXT | WRITABLE)),
    "a write from truncated memory": refused(partial(truncates_data, v.WRITE, NEXT)),
    "a truncated dirty log": tolerated(truncates_log),
    "a truncated in-flight buffer": tolerated(truncates_inflight),
    "a corrupt in-flight buffer": tolerated(corrupts_inflight),
}
GROUPS = {"descriptors": DESCRIPTORS, "messages": MESSAGES, "files": FILES, "memory": MEMORY}
