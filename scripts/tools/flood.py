#!/usr/bin/env python3
"""Clients that mean no good, for test-flood.sh: opens connections, does what is asked, says so on a line of its own, and keeps them until
its input ends.

  flood.py nbd-writers PORT DISK COUNT        each sends 31 MB of a write of 32 MB
  flood.py client-readers PORT DISK COUNT     each asks for 16 times 32 MB on the client port and takes no answer
  flood.py idle PORT COUNT                    each says nothing at all
"""
import selectors, socket, struct, sys, time

MB = 1 << 20


def connect(port):
    s = socket.socket()
    s.settimeout(5)
    s.connect(("127.0.0.1", port))
    return s


def receive(s, size):
    data = b""
    while len(data) < size:
        more = s.recv(size - len(data))
        if not more:
            raise OSError("closed")
        data += more
    return data


def nbd(port, disk):
    s = connect(port)
    receive(s, 18)
    s.sendall(struct.pack(">I", 3) + b"IHAVEOPT" + struct.pack(">II", 1, len(disk)) + disk.encode())
    receive(s, 10)
    return s


def write(number):
    return struct.pack(">IHHQQI", 0x25609513, 0, 1, 1, (number % 8) * 32 * MB, 32 * MB)


def read(disk):
    body = b""
    for i in range(16):
        one = struct.pack("<BIII", 0x10, 0, i, 1002) + struct.pack("<Q", len(disk)) + disk.encode() + struct.pack("<QI", 0, 32 * MB)
        body += struct.pack(">I", len(one)) + one
    return body


def push(streams, seconds):
    """Sends to each what it still has to get, as far as the node takes it. Forgets those that the node closes."""
    selector = selectors.DefaultSelector()
    for s, left in streams:
        s.setblocking(False)
        selector.register(s, selectors.EVENT_WRITE, list(left))
    end = time.monotonic() + seconds
    junk = bytes(MB)
    while selector.get_map() and time.monotonic() < end:
        for key, _ in selector.select(0.2):
            head_and_size = key.data
            try:
                if head_and_size[0]:
                    n = key.fileobj.send(head_and_size[0])
                    head_and_size[0] = head_and_size[0][n:]
                else:
                    head_and_size[1] -= key.fileobj.send(junk[: min(MB, head_and_size[1])])
            except BlockingIOError:
                continue
            except OSError:
                selector.unregister(key.fileobj)
                continue
            if not head_and_size[0] and head_and_size[1] == 0:
                selector.unregister(key.fileobj)


def main():
    what, port, *rest = sys.argv[1:]
    port = int(port)
    streams = []
    refused = 0
    if what == "idle":
        for _ in range(int(rest[0])):
            try:
                streams.append((connect(port), (b"", 0)))
            except OSError:
                refused += 1
    else:
        disk, count = rest[0], int(rest[1])
        for i in range(count):
            try:
                if what == "nbd-writers":
                    streams.append((nbd(port, disk), (write(i), 31 * MB)))
                else:
                    streams.append((connect(port), (read(disk), 0)))
            except OSError:
                refused += 1
        push(streams, 2)
    print(f"{what}: {len(streams)} connections, {refused} refused", flush=True)
    if what == "nbd-writers":
        push(streams, 3600)
    sys.stdin.read()


if __name__ == "__main__":
    main()
