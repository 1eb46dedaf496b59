#!/usr/bin/python3
"""The guest of test-vhost.sh. Each line of input names a method of Guest and its arguments; the reply is one line."""
import os
import random
import select
import struct
import sys
import time
import traceback
from contextlib import closing

import nbd

sys.dont_write_bytecode = True
import test_vhost_faults as faults  # noqa: E402
import vhost_client as v  # noqa: E402
from vhost_client import MB, PAGE  # noqa: E402
from fixed_data import fixed_data  # noqa: E402

SIZE = 12 * MB
rng = random.Random(1)


def wait_until(condition):
    deadline = time.monotonic() + v.TIMEOUT_S
    while not condition():
        assert time.monotonic() < deadline, "timeout"
        time.sleep(0.002)


def extent(offset, length, flags=0):
    return struct.pack("<QII", offset // 512, length // 512, flags)


class Guest:
    def __init__(self):
        self.model = bytearray(SIZE)
        self.device = None
        self.pending = []  # queue, request, expected data

    def connect(self, path, features=v.FEATURES):
        self.disconnect()
        # The ring indexes wrap soon.
        self.device = v.Device(path, 2, features, first=0xffe0).start()
        self.queue = self.device.queues[0]

    def connect_without_event_idx(self, path):
        self.connect(path, v.FEATURES & ~v.F_EVENT_IDX)

    def disconnect(self):
        if self.device:
            self.device.close()
        self.device, self.pending = None, []

    def reconnect(self):
        self.device.connect()
        self.device.start()
        for queue in self.device.queues:
            queue.collect()  # the old process may have died before an interrupt

    def resumes_without_handshake(self):
        """QEMU 7.2 can miss a disconnect. It then stops rings that never ran, and restarts them at the reply."""
        self.device.open_socket()
        self.burst()
        for queue in self.device.queues:
            queue.stop()
        self.device.start()
        self.finish()
        self.verify()

    def move(self, path):
        """Like a live migration, which does not carry the in-flight buffer."""
        self.burst()
        for queue in self.device.queues:
            assert queue.stop() == queue.used[1], "the ring stopped with requests in flight"
        self.device.path, self.device.inflight = path, None
        self.reconnect()
        self.finish()

    def write(self, queue, offset, length, **layout):
        self.model[offset:offset + length] = data = rng.randbytes(length)
        self.pending.append((queue, queue.submit(v.WRITE, offset, data, **layout), b""))

    def read(self, queue, offset, length, **layout):
        request = queue.submit(v.READ, offset, length=length, **layout)
        self.pending.append((queue, request, self.model[offset:offset + length]))

    def finish(self):
        while self.pending:
            queue, request, expected = self.pending.pop()
            assert queue.wait(request).status == v.OK, request.status
            assert request.data == expected, "wrong data"
            assert request.used_length == len(expected) + 1, request.used_length

    def burst(self, count=64):
        for block in rng.sample(range(SIZE // 16384), count):
            operation = rng.choice([self.read, self.write])
            operation(rng.choice(self.device.queues), block * 16384, rng.randint(1, 32) * 512, direct=0)

    def works(self):
        self.burst()
        self.finish()
        assert self.device.run(v.FLUSH).status == v.OK

    def verify(self):
        for offset in range(0, SIZE, MB):
            self.read(self.queue, offset, MB)
        self.finish()

    def agrees_with_nbd(self, uri):
        handle = nbd.NBD()
        handle.connect_uri(uri)
        assert handle.pread(SIZE, 0) == self.model
        self.model[MB:2 * MB] = data = rng.randbytes(MB)
        handle.pwrite(data, MB)
        handle.shutdown()
        self.verify()

    def has_features(self, queues):
        wanted = v.FEATURES | v.F_LOG_ALL
        assert self.device.offered & (wanted | v.F_RO) == wanted, hex(self.device.offered)
        assert self.device.config(0, 8) * 512 == SIZE
        assert self.device.number(v.GET_QUEUE_NUM) == self.device.config(34, 2) >= int(queues)

    def has_serial(self, serial):
        reply = self.device.run(v.GET_ID, length=20)
        assert (reply.status, reply.data) == (v.OK, serial.encode().ljust(20, b"\0")), reply

    def odd_layouts(self):
        for _ in range(100):
            offset, length = 4 * MB - rng.randrange(20) * 512, rng.randint(1, 20) * 512
            for operation in self.write, self.read:
                cuts = rng.sample(range(16), rng.randrange(3)) + rng.sample(range(length + 17), rng.randrange(9))
                operation(self.queue, offset, length, cuts=cuts, direct=rng.choice([0, 1, 3, v.QUEUE_SIZE]))
                self.finish()

    def spans_regions(self):
        for distance in 7, 2 * PAGE:  # the header, then the data
            for operation in self.write, self.read:
                self.device.position = v.REGION - distance
                operation(self.queue, 0, 4 * PAGE)
                self.finish()

    def largest_requests(self):
        length = self.device.config(12, 4) * 65536  # seg_max
        for operation in self.write, self.read:
            operation(self.queue, 512, length, cuts=range(16, length + 17, 65536), direct=0)
            self.finish()

    def full_rings(self):
        for operation in self.write, self.read:
            for i in range(2 * v.QUEUE_SIZE):
                operation(self.device.queues[i % 2], i * PAGE, PAGE, direct=0)
            self.finish()

    def suppresses_interrupts(self):
        queue = self.queue

        def interrupted():
            self.device.number(v.GET_FEATURES)  # lets the back end finish its current step
            return select.select([queue.call], [], [], 0)[0] and os.eventfd_read(queue.call)

        interrupted()
        if self.device.features & v.F_EVENT_IDX:
            queue.avail[-1] = (queue.seen + 1) & 0xffff
        else:
            queue.avail[0] = 1
        self.read(queue, 0, PAGE)
        wait_until(lambda: queue.used[1] != queue.seen)
        assert not interrupted()
        queue.avail[0] = 0
        self.read(queue, 0, PAGE)
        self.finish()

    def zeroes(self):
        for kind, offset, length, unmap in [(v.WRITE_ZEROES, 512, 1536, 0), (v.WRITE_ZEROES, 3 * MB, 2 * MB, 1),
                                            (v.DISCARD, 8 * MB, 4 * MB, 0), (v.DISCARD, MB + 512, PAGE, 0)]:
            assert any(self.model[offset:offset + length])
            assert self.device.run(kind, data=extent(offset, length, unmap)).status == v.OK
            self.model[offset:offset + length] = bytes(length)
        self.verify()

    def invalid_requests(self):
        for number, (status, *request) in enumerate([
                (v.UNSUPP, 99), (v.IOERR, v.READ, SIZE, b"", 512), (v.IOERR, v.READ, 0, b"", 100),
                (v.IOERR, v.WRITE, SIZE - 512, b"x" * 1024), (v.IOERR, v.WRITE, 0, b"x" * 513),
                (v.IOERR, v.WRITE, 1 << 64, b"x" * 512), (v.IOERR, v.WRITE, (1 << 64) - 512, b"x" * 1024),
                (v.IOERR, v.DISCARD, 0, extent(SIZE - 512, 1024)), (v.IOERR, v.DISCARD, 0, extent(1 << 64, MB)),
                (v.IOERR, v.WRITE_ZEROES, 0, extent(0, (1 << 32) + MB)),
                (v.UNSUPP, v.DISCARD, 0, extent(0, MB, 1)), (v.UNSUPP, v.WRITE_ZEROES, 0, extent(0, MB, 2))]):
            assert (got := self.device.run(*request).status) == status, f"request {number}: status {got}"
        assert self.device.run(v.DISCARD, data=extent(0, MB)[:15]).status in (v.IOERR, v.UNSUPP)
        self.verify()

    def changes_data_in_flight(self):
        for block in range(20):
            at = self.device.position = MB
            request = self.queue.submit(v.WRITE, block * 65536, bytes(65536), cuts=[])
            deadline = time.monotonic() + v.TIMEOUT_S
            while self.queue.used[1] == self.queue.seen and time.monotonic() < deadline:
                self.device.store(at + 16, fixed_data(1) * 65536)
            assert self.queue.wait(request).status == v.OK
        self.model[:2 * MB] = self.device.run(v.READ, length=2 * MB).data

    def remaps_memory(self):
        self.burst()
        self.device.set_memory()
        self.finish()

    def logs_dirty_pages(self):
        def logged(fd):
            self.device.number(v.GET_FEATURES)
            bits = int.from_bytes(os.pread(fd, MB, v.GUEST_BASE // PAGE // 8), "little")
            return {page for page in range(bits.bit_length()) if bits >> page & 1}

        for _ in range(2):  # the second log replaces the first
            log = self.device.start_log()
            self.burst()
            written = {page for _, request, _ in self.pending for at, size in request.writable
                       for page in range(at // PAGE, (at + size - 1) // PAGE + 1)}
            written |= {queue.used_at // PAGE for queue in self.device.queues}
            self.finish()
            assert logged(log) == written, logged(log) ^ written
        self.device.set_logging(False)
        self.works()
        assert logged(log) == written

    def overtakes_writes(self):
        """While writes cannot complete, later requests do, until the available ring no longer names the writes."""
        for queue in self.device.queues:
            for i in range(8):
                self.write(queue, (8 * queue.index + i) * PAGE, PAGE)
            for _ in range(v.QUEUE_SIZE + 3):
                assert queue.wait(queue.submit(v.GET_ID, length=20)).status == v.OK
            assert len(queue.in_flight) == 8

    def writes_more(self):
        for queue in self.device.queues:
            self.write(queue, (1 + queue.index) * MB, PAGE)

    def sees_size(self, megabytes):
        size = int(megabytes) * MB
        self.device.await_config_change()
        while self.device.config(0, 8) * 512 != size:
            self.device.await_config_change()
        assert self.device.run(v.WRITE, size - 512, b"x" * 512).status == v.OK
        assert self.device.run(v.READ, size - 1024, length=1024).data == bytes(512) + b"x" * 512

    def cannot_write(self):
        for kind, data in (v.WRITE, b"x" * PAGE), (v.DISCARD, extent(0, MB)), (v.WRITE_ZEROES, extent(0, MB)):
            assert self.device.run(kind, data=data).status in (v.IOERR, v.UNSUPP)

    def is_read_only(self, path):
        self.connect(path)
        assert self.device.offered & v.F_RO
        self.cannot_write()
        self.verify()

    def is_refused(self, path):
        faults.expect_refusal(v.Device, path)

    def survives(self, path, group):
        """Commits each fault on the device at `path`, whose data must not change. This guest must not notice."""
        data = rng.randbytes(PAGE)
        with closing(v.Device(path)) as device:
            assert device.start().run(v.WRITE, 0, data).status == v.OK
        for name, fault in faults.GROUPS[group].items():
            print(name, file=sys.stderr)
            self.burst(2)
            with closing(v.Device(path)) as device:
                fault(device)
                self.finish()
                self.has_features(2)
            with closing(v.Device(path)) as device:
                assert device.start().run(v.READ, length=PAGE).data == data


def main():
    guest = Guest()
    for line in sys.stdin:
        method, *arguments = line.rstrip("\n").split("\t")
        try:
            getattr(guest, method)(*arguments)
            print("ok", flush=True)
        except Exception:
            traceback.print_exc()
            print("failed", flush=True)


if __name__ == "__main__":
    main()
