#!/usr/bin/python3
"""A small load generator for the object store: signed requests over kept connections, from two processes.

  http-load.py HOST PORT SECONDS KEYS [PID]

With PID it measures only that node's CPU time for a PUT of 1 KB, at a tenth of KEYS random keys and at KEYS.
"""
import datetime
import hashlib
import hmac
import multiprocessing
import os
import socket
import sys
import time

host, port, seconds, keys = sys.argv[1], int(sys.argv[2]), float(sys.argv[3]), int(sys.argv[4])
connections = 32


def sign(method, path, query=""):
    """The head of a request, signed with version 4; the body is not."""
    now = datetime.datetime.utcnow()
    date, day = now.strftime("%Y%m%dT%H%M%SZ"), now.strftime("%Y%m%d")
    names = "host;x-amz-content-sha256;x-amz-date"
    canonical = f"{method}\n{path}\n{query}\nhost:{host}:{port}\nx-amz-content-sha256:UNSIGNED-PAYLOAD\nx-amz-date:{date}\n\n{names}\nUNSIGNED-PAYLOAD"
    scope = f"{day}/us-east-1/s3/aws4_request"
    key = b"AWS4bench"
    for part in (day, "us-east-1", "s3", "aws4_request"):
        key = hmac.new(key, part.encode(), hashlib.sha256).digest()
    text = f"AWS4-HMAC-SHA256\n{date}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"
    signature = hmac.new(key, text.encode(), hashlib.sha256).hexdigest()
    return (f"{method} {path}{'?' + query if query else ''} HTTP/1.1\r\nHost: {host}:{port}\r\nx-amz-date: {date}\r\n"
            f"x-amz-content-sha256: UNSIGNED-PAYLOAD\r\nAuthorization: AWS4-HMAC-SHA256 Credential=bench/{scope},SignedHeaders={names},"
            f"Signature={signature}\r\n").encode()


class Connection:
    def __init__(self):
        self.socket = socket.create_connection((host, port))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.buffer = bytearray(1 << 20)

    def send(self, head, body=b""):
        self.socket.sendall(head + b"Content-Length: %d\r\n\r\n" % len(body) + (body if len(body) < 100000 else b""))
        if len(body) >= 100000:
            self.socket.sendall(body)

    def receive(self):
        n = self.socket.recv_into(self.buffer)
        end = self.buffer.find(b"\r\n\r\n", 0, n)
        head = bytes(self.buffer[:end]).lower()
        assert head.startswith(b"http/1.1 2"), bytes(self.buffer[:n])
        length = int(head.split(b"content-length: ")[1].split(b"\r\n")[0]) if b"content-length" in head else 0
        left = length - (n - end - 4)
        while left > 0:
            left -= self.socket.recv_into(self.buffer)
        return length

    def ask(self, method, path, query="", body=b""):
        self.send(sign(method, path, query), body)
        return self.receive()


def work(method, size, count, first, step, results):
    """Each connection has one request under way."""
    pool = [Connection() for _ in range(count)]
    body = os.urandom(size) if method == "PUT" else b""
    # Signing costs this side more than the server: heads are made before.
    paths = [f"/bench/{size}-{first + i * step}" for i in range(64 if size < 1 << 22 else 4)]
    heads = [sign(method, path) for path in paths]
    done, at, begin = 0, 0, time.monotonic()
    for c in pool:
        c.send(heads[at % len(heads)], body)
        at += 1
    while time.monotonic() < begin + seconds or at < len(heads):  # a GET needs each key stored
        for c in pool:
            c.receive()
            done += 1
            c.send(heads[at % len(heads)], body)
            at += 1
    for c in pool:
        c.receive()
        done += 1
    results.put(done / (time.monotonic() - begin))


def measure(method, size, count):
    results = multiprocessing.Queue()
    workers = [multiprocessing.Process(target=work, args=(method, size, max(1, count // 2), i, 2, results)) for i in range(2 if count > 1 else 1)]
    for w in workers:
        w.start()
    rate = sum(results.get() for _ in workers)
    for w in workers:
        w.join()
    print(f"{method} {size // 1024:6} KB x {count:2}   {rate:8.0f} /s   {rate * size / 1e6:8.0f} MB/s", flush=True)


def cpu_ms(pid):
    with open(f"/proc/{pid}/stat") as stat:
        return sum(map(int, stat.read().rsplit(")")[-1].split()[11:13])) * 1000 / os.sysconf("SC_CLK_TCK")


def put_random(count):
    pool, body = [Connection() for _ in range(8)], os.urandom(1024)
    for _ in range(count // len(pool)):
        for c in pool:
            c.send(sign("PUT", f"/bench/{os.urandom(16).hex()}"), body)
        for c in pool:
            c.receive()


def measure_growth(pid):
    """Each sample is centred on its number of keys, and spans several checkpoints."""
    stored, sample, costs = 0, keys // 10, []
    for size in (keys // 10, keys):
        put_random(size - sample // 2 - stored)
        before = cpu_ms(pid)
        put_random(sample)
        costs.append((cpu_ms(pid) - before) / sample)
        stored = size + sample // 2
        print(f"PUT 1 KB at {size:7} keys: {costs[-1]:.3f} ms of CPU", flush=True)
    print(f"ratio: {costs[1] / costs[0]:.2f}")


Connection().ask("PUT", "/bench")
if len(sys.argv) > 5:
    measure_growth(sys.argv[5])
    sys.exit()
for size, count in ((4096, connections), (1 << 20, 8), (64 << 20, 2)):
    measure("PUT", size, count)
    measure("GET", size, count)


def fill(first):
    pool = [Connection() for _ in range(connections // 2)]
    for i in range(first, keys, len(pool) * 2):
        for n, c in enumerate(pool):
            c.send(sign("PUT", f"/bench/list/{i + 2 * n:08}"))
        for c in pool:
            c.receive()


workers = [multiprocessing.Process(target=fill, args=(i,)) for i in range(2)]
[w.start() for w in workers]
[w.join() for w in workers]
lister, times = Connection(), []
for i in range(20):
    begin = time.monotonic()
    lister.ask("GET", "/bench", f"list-type=2&prefix=list%2F&start-after=list%2F{i * keys // 21:08}")
    times.append(time.monotonic() - begin)
print(f"a page of 1,000 keys out of {keys}: {sorted(times)[10] * 1000:.1f} ms (median), {max(times) * 1000:.1f} ms (longest)")
