#!/usr/bin/env python3
"""Clients that mean no good, for test-security.sh; see each function."""
import ctypes
import os
import random
import socket
import ssl
import struct
import subprocess
import sys
import threading
import time
from fixed_data import fixed_data

OPTION_MAGIC, REPLY_MAGIC = 0x49484156454F5054, 0x0003E889045565A9
TLS_REQUIRED = 0x80000005


def connect(address, port):
    s = socket.create_connection((address, int(port)), timeout=10)
    return s


def receive(s, size):
    data = b""
    while len(data) < size:
        more = s.recv(size - len(data))
        if not more:
            raise EOFError
        data += more
    return data


def ask(s, option, data=b""):
    s.sendall(struct.pack(">QII", OPTION_MAGIC, option, len(data)) + data)
    magic, about, kind, size = struct.unpack(">QIII", receive(s, 20))
    assert magic == REPLY_MAGIC and about == option, "no answer to the option"
    return kind, receive(s, size)


def begin_nbd(address, port):
    s = connect(address, port)
    receive(s, 18)
    s.sendall(struct.pack(">I", 3))
    return s


def downgrade(address, port):
    """An NBD client that wants an export without TLS by every option there is, and one that sends plaintext behind STARTTLS."""
    name = struct.pack(">I", 4) + b"disk"
    s = begin_nbd(address, port)
    for option, data in ((3, b""), (6, name + b"\0\0"), (7, name + b"\0\0"), (8, b""), (10, name + b"\0\0\0\0"), (99, b"")):
        kind, text = ask(s, option, data)
        assert kind == TLS_REQUIRED, f"option {option} was answered with {kind:x}"
        assert text, "and does not say why"
    old = begin_nbd(address, port)
    old.sendall(struct.pack(">QII", OPTION_MAGIC, 1, 4) + b"disk")
    assert old.recv(1) == b"", "EXPORT_NAME was answered"
    sly = begin_nbd(address, port)
    sly.sendall(struct.pack(">QII", OPTION_MAGIC, 5, 0) + struct.pack(">QII", OPTION_MAGIC, 3, 0))
    assert sly.recv(1) == b"", "bytes behind STARTTLS were taken"


def old_tls(address, port):
    """A client that speaks TLS 1.1 and no later version."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_ciphers("ALL:@SECLEVEL=0")
    context.minimum_version = context.maximum_version = ssl.TLSVersion.TLSv1_1
    try:
        context.wrap_socket(connect(address, port))
    except ssl.SSLError as error:
        sys.exit(print(f"refused: {error}") or 2)


def cut_off(uri, *command):
    """A client that uses its disk while a command takes it away."""
    import nbd
    h = nbd.NBD()
    h.set_uri_allow_local_file(True)
    h.connect_uri(uri)
    h.pread(4096, 0)
    subprocess.run(command, check=True)
    end = time.monotonic() + 5
    while time.monotonic() < end:
        try:
            h.pread(4096, 0)
        except nbd.Error:
            return
        time.sleep(0.05)
    sys.exit("it reads on")


def only_ports(first, count):
    """A classic BPF program for TCP and UDP over IPv4 from or to these ports."""
    end = first + count
    program = [(0x28, 0, 0, 12), (0x15, 0, 11, 0x0800), (0x30, 0, 0, 23), (0x15, 1, 0, 6), (0x15, 0, 8, 17), (0xB1, 0, 0, 14),
               (0x48, 0, 0, 14), (0x35, 0, 1, first), (0x35, 0, 3, end),
               (0x48, 0, 0, 16), (0x35, 0, 2, first), (0x35, 1, 0, end),
               (0x06, 0, 0, 1 << 18), (0x06, 0, 0, 0)]
    return b"".join(struct.pack("HBBI", *step) for step in program), len(program)


def capture(until, mark, first_port):
    """Looks for the mark in all that crosses the loopback interface by one of 64 ports, until the file exists. To show that it would find
    it, it sends the mark itself at the end, in plain, by TCP and by UDP."""
    first = int(first_port)
    try:
        packets = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))
        packets.setsockopt(socket.SOL_SOCKET, 33, 64 << 20)  # SO_RCVBUFFORCE
        program, length = only_ports(first, 64)
        memory = ctypes.create_string_buffer(program)
        packets.setsockopt(socket.SOL_SOCKET, 26, struct.pack("HL", length, ctypes.addressof(memory)))  # SO_ATTACH_FILTER
        packets.bind(("lo", 0))
    except OSError as error:
        print(f"the traffic cannot be recorded here: {error}")
        sys.exit(77)
    packets.settimeout(0.2)
    mark, own, seen, marked, found_own = mark.encode(), b" of the test itself", 0, 0, 0

    def look():
        nonlocal seen, marked, found_own
        try:
            packet = packets.recv(1 << 18)
        except TimeoutError:
            return
        seen += 1
        if mark in packet:
            found_own += own in packet
            marked += own not in packet

    while not os.path.exists(until):
        look()
    server = socket.create_server(("127.0.0.1", first + 63))
    plain = socket.create_connection(server.getsockname())
    datagrams = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    control = "the mark was seen in plain"
    for send in (lambda: plain.sendall(mark + own), lambda: datagrams.sendto(mark + own, server.getsockname())):
        # What came before it is looked at first. As long as too much of that waits, the system drops what is new.
        before, end, again = found_own, time.monotonic() + 20, 0.0
        while found_own == before and time.monotonic() < end:
            if time.monotonic() >= again:
                send()
                again = time.monotonic() + 0.2
            look()
        if found_own == before:
            control = "NOT EVEN the mark of the test itself was found"
    print(f"{seen} packets, {marked} with the mark; {control}")


def idle_memory(uri, pid, count):
    """What a node's memory grows by for each connection that is under TLS and idle."""
    import nbd

    def resident():
        for line in open(f"/proc/{pid}/status"):
            if line.startswith("VmRSS"):
                return int(line.split()[1])

    def connected():
        h = nbd.NBD()
        h.set_uri_allow_local_file(True)
        h.connect_uri(uri)
        return h

    warm = [connected() for _ in range(20)]
    before = resident()
    held = [connected() for _ in range(int(count))]
    time.sleep(0.5)
    print(f"{(resident() - before) / len(held):.1f} KB for each of {len(held)} idle connections")
    del warm


def handshakes(address, port, rate, seconds):
    """Begins so many TLS handshakes a second with no key that is believed."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    begin, threads, done = time.monotonic(), 16, []

    def go(number):
        count = 0
        while time.monotonic() < begin + float(seconds):
            try:
                context.wrap_socket(connect(address, port)).close()
            except OSError:
                pass
            count += 1
            time.sleep(max(0, begin + (count + number / threads) * threads / float(rate) - time.monotonic()))
        done.append(count)

    running = [threading.Thread(target=go, args=(number,)) for number in range(threads)]
    for thread in running:
        thread.start()
    for thread in running:
        thread.join()
    print(f"{sum(done) / float(seconds):.0f} handshakes a second")


def trickle(address, seconds, count, *ports):
    """Keeps so many connections, over all ports, of which half say a byte a second and half say nothing; those that are closed come again."""
    begin, alive, opened = time.monotonic(), [], 0
    while time.monotonic() < begin + float(seconds):
        while len(alive) < int(count) and time.monotonic() < begin + float(seconds):
            s = socket.socket()
            s.setblocking(False)
            s.connect_ex((address, int(ports[opened % len(ports)])))
            alive.append(s)
            opened += 1
        kept = []
        for i, s in enumerate(alive):
            try:
                if i % 2:
                    s.send(b"\x16")
                kept.append(s)
            except BlockingIOError:
                kept.append(s)
            except OSError:
                s.close()
        alive = kept
        time.sleep(1)
    print(f"{count} connections that say little or nothing")


def record(address, port, path):
    """Keeps what the first connection says within three seconds."""
    server = socket.create_server((address, int(port)))
    server.settimeout(60)
    s, _ = server.accept()
    s.settimeout(60)
    data = s.recv(1 << 16)
    end = time.monotonic() + 3
    s.settimeout(0.5)
    try:
        while time.monotonic() < end and (more := s.recv(1 << 16)):
            data += more
    except TimeoutError:
        pass
    with open(path, "wb") as out:
        out.write(data)
    print(f"{len(data)} bytes")
    sys.exit(not data)


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc = crc >> 8 ^ CRC_TABLE[(crc ^ byte) & 0xFF]
    return crc ^ 0xFFFFFFFF


def crc_of_byte(value):
    for _ in range(8):
        value = value >> 1 ^ (0x82F63B78 if value & 1 else 0)
    return value


CRC_TABLE = [crc_of_byte(value) for value in range(256)]
HELLO, RAFT, JOIN, LEASE_GRANT, PROPOSE, OBJECT, GATEWAY, KNOWN_INCARNATION = 0, 1, 2, 4, 5, 6, 8, 10  # core/peer/message.hpp


def frame(kind, header, payload=b""):
    """What one node says to another, with all its checksums."""
    head = struct.pack("<IBBBBIIII", 0x32504453, 1, kind, *((1, 1) if kind == HELLO else (0, 0)), len(header), len(payload), crc32c(payload),
                       crc32c(header))
    return head + struct.pack("<I", crc32c(head)) + header + payload


def raft(kind, group, term, sender, index, log_term=0, commit=0, entries=(), snapshot=b""):
    """A message about the cluster's log, as core/raft/message.cpp writes it."""
    numbers = struct.pack("<11Q", group, term, sender, index, log_term, commit, 0, 0, 0, 0, len(snapshot))
    voters = struct.pack("<IQI", 1, sender, 0) if snapshot else bytes(8)
    listed = b"".join(struct.pack("<QBI", entry_term, 1, len(data)) + data for entry_term, data in entries)
    body = struct.pack("<BBB", 2, kind, 0) + numbers + voters + struct.pack("<I", len(entries)) + listed + struct.pack("<I", len(snapshot)) + snapshot
    return frame(RAFT, struct.pack("<Q", sender) + body)


def attacks_of_nodes(nodes, own):
    """What has once crashed, stopped or filled nodes that took it from anybody, in the name of each member."""
    group, incarnation = 1, 1 << 32
    for node in nodes:
        def hello(replaced=0, incarnation=incarnation, group=group, node=node):
            return frame(HELLO, struct.pack("<QQQQ", group, replaced, node, incarnation) + own + struct.pack("<IQQ", 0, 0, 0))

        append, snapshot = 4, 6
        for words in ([raft(append, group, 1, node, 1, 1, 9, [(1, b"junk")])], [raft(append, group, 9, node, 0, 0, 9)],
                      [raft(snapshot, group, 99, node, 1 << 40, 9, 0, (), b"junk" * 1000)], [raft(append, group, 1 << 62, node, 5, 1)],
                      [frame(JOIN, struct.pack("<QQ", other + 1, 1) + own + struct.pack("<IHBBQIB", 0, 128, 0, 0, 0, 0, 1)) for other in range(1100)],
                      [frame(PROPOSE, struct.pack("<BQQQQ?", 13, node, incarnation, number, node, number % 2)) for number in range(1000)],
                      [frame(PROPOSE, struct.pack("<BQQQI", 3, node, incarnation, 0, 6) + b"\xc2\x9b\xff\xe2\x80\xae" + struct.pack("<QBB", 1 << 22, 1, 0))],
                      [frame(OBJECT, bytes(500), b"x" * 4096)], [frame(GATEWAY, bytes(100))], [frame(LEASE_GRANT, struct.pack("<QQQ", incarnation, 1, 1))],
                      [frame(KNOWN_INCARNATION, struct.pack("<QQ", node, 7))] * 2):
            yield hello() + b"".join(words)
        yield hello(replaced=group, group=group + 1)
        yield b"".join(hello(incarnation=number) for number in range(1000))


def attack(address, directory, disk, pids, nodes, own_port, *ports):
    """Somebody without a key does to each port (peer, client and NBD, of each node in turn) what has once harmed nodes that let him in: in
    plain, and behind a handshake with a key that nobody believes. Nothing may be answered but a refusal, nobody may call him back, and no
    node's memory may grow by much."""
    import flood

    def resident():
        return [next(int(line.split()[1]) >> 10 for line in open(f"/proc/{pid}/status") if line.startswith("VmRSS")) for pid in pids.split(",")]

    own = bytes(10) + b"\xff\xff" + socket.inet_aton(address) + struct.pack("<H", int(own_port) - 1)
    between_nodes = list(attacks_of_nodes([int(node, 16) for node in nodes.split(",")], own))
    export = struct.pack(">I", 3) + struct.pack(">QII", OPTION_MAGIC, 1, len(disk)) + disk.encode()
    zeroes = struct.pack(">IHHQQI", 0x25609513, 2, 6, 1, 0, 1 << 30)
    of_clients = [flood.read(disk)] * 20 + [order(variant, bytes(40)) * 100 for variant in (1000, 1001, 1002)]
    of_guests = [export + flood.write(i) + bytes(1 << 20) for i in range(20)] + [export + zeroes, export + b"\0" * 4096]
    back = socket.create_server((address, int(own_port)))
    back.settimeout(0.5)
    before, streams, answers = resident(), [], []
    for i, port in enumerate(ports):
        for data in (between_nodes, of_clients, of_guests)[i % 3]:
            streams.append((connect(address, port), (data, 0)))
    flood.push(streams, 3)
    context, refused = known(directory), 0
    for i, port in enumerate(ports):
        for data in (between_nodes, of_clients, of_guests)[i % 3][:12]:
            s = connect(address, port)
            try:
                if i % 3 == 2:  # STARTTLS
                    receive(s, 18)
                    s.sendall(struct.pack(">I", 3))
                    ask(s, 5)
                s = context.wrap_socket(s)
                s.sendall(data)
                if s.recv(1):
                    sys.exit(f"port {port} answers behind a handshake without a key")
            except (EOFError, OSError):
                refused += 1
    for s, _ in streams:
        s.setblocking(True)
        s.settimeout(0.01)
        try:
            answers.append(s.recv(1 << 16))
        except OSError:
            pass
        s.close()
    longest, grown = max(map(len, answers), default=0), max(after - first for first, after in zip(before, resident()))
    assert longest < 1000, f"{longest} bytes were answered"
    assert grown < 64, f"a node has grown by {grown} MB"
    try:
        back.accept()
        sys.exit("a node has called the stranger back")
    except TimeoutError:
        print(f"{len(streams)} attacks in plain, {refused} handshakes refused; no node has grown by more than {grown} MB")


def guest(uri, seconds):
    """An honest client, for so long. No request may take longer than two seconds."""
    import nbd
    h = nbd.NBD()
    h.set_uri_allow_local_file(True)
    h.connect_uri(uri)
    begin, done, slowest = time.monotonic(), 0, 0.0
    while time.monotonic() < begin + float(seconds):
        data, at = fixed_data(65536), (9 << 20) + (done % 32 << 16)
        before = time.monotonic()
        h.pwrite(data, at)
        assert h.pread(len(data), at) == data, "it reads what it did not write"
        slowest = max(slowest, time.monotonic() - before)
        done += 1
    print(f"{done} writes and reads, the slowest {slowest * 1000:.0f} ms")
    sys.exit(done < 3 or slowest > 2)


def order(variant, body=b"", number=1):
    """A request as `dog` sends it."""
    one = struct.pack("<BIII", 0x10, 0, number, variant) + body
    return struct.pack(">I", len(one)) + one


def strangers(address, secret, introduction, own_port, *ports):
    """Somebody without a key says all kinds of things to each port: what another node, dog or an NBD client would say in plain, and TLS that
    is none. No answer may hold the secret, and nobody may connect to the port that the introduction of a node names."""
    chance = random.Random(1)
    record_of = lambda kind, data, size=None: struct.pack(">BHH", kind, 0x0303, len(data) if size is None else size) + data
    with open(introduction, "rb") as file:
        node = file.read()
    hello = record_of(22, b"\1\0\1\xfc\3\3" + chance.randbytes(506))
    said = [node, node + chance.randbytes(5000), node[:len(node) // 2], b"", b"\0" * 70000, b"GET / HTTP/1.1\r\n\r\n",
            order(1001, struct.pack("<IQ", 0, 0)), order(15), order(21), b"".join(order(variant) for variant in range(1000, 1100)),
            struct.pack(">I", 3) + struct.pack(">QII", OPTION_MAGIC, 1, 4) + b"disk",
            hello, hello[:100], hello + hello, record_of(22, b"", 0), record_of(22, b"\1" * 100, 0xFFFF), record_of(23, chance.randbytes(1000)),
            record_of(21, b"\2\0") * 1000, record_of(22, b"\1\xff\xff\xff\3\3") + record_of(22, chance.randbytes(16384)) * 30]
    said += [chance.randbytes(chance.randrange(1, 3000)) for _ in range(100)]
    said += [record_of(22, chance.randbytes(chance.randrange(1, 3000))) for _ in range(100)]
    back = socket.create_server((address, int(own_port)))
    back.settimeout(1)
    closed = 0
    for port in ports:
        for data in said:
            s = connect(address, port)
            s.settimeout(0.05)
            answer = b""
            try:
                s.sendall(data)
                while more := s.recv(1 << 16):
                    answer += more
                closed += 1
            except TimeoutError:
                pass  # it waits for more, as for any slow client
            except OSError:
                closed += 1
            assert secret.encode() not in answer, f"port {port} tells of the cluster"
            s.close()
    try:
        back.accept()
        sys.exit("a node has called the stranger back")
    except TimeoutError:
        print(f"{len(said) * len(ports)} connections; {closed} of them were closed at once")


def replay(address, port, own_port, *command):
    """Carries the connections of a command to the node, and says all of it again when the command has ended."""
    server, heard = socket.create_server((address, int(own_port))), []
    server.settimeout(0.2)

    def carry(source, sink, keep):
        try:
            while data := source.recv(1 << 16):
                keep.append(data)
                sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)
        except OSError:
            pass

    running = subprocess.Popen(command)
    while running.poll() is None:
        try:
            client, _ = server.accept()
        except TimeoutError:
            continue
        client.settimeout(None)
        node = connect(address, port)
        node.settimeout(None)
        heard.append([])
        threading.Thread(target=carry, args=(client, node, heard[-1]), daemon=True).start()
        threading.Thread(target=carry, args=(node, client, []), daemon=True).start()
    assert running.returncode == 0 and heard, "the command failed"
    for connection in heard:
        s = connect(address, port)
        s.settimeout(5)
        try:
            for data in connection:
                s.sendall(data)
                time.sleep(0.02)
            while s.recv(1 << 16):
                pass
        except ConnectionError:
            pass  # closed, as it should be
    print(f"{len(heard)} connections were said again, {sum(map(len, sum(heard, [])))} bytes")


def known(directory):
    """How to connect with the certificate in that directory."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.load_cert_chain(f"{directory}/client-cert.pem", f"{directory}/client-key.pem")
    return context


def as_node(directory, address, port, introduction):
    """Introduces itself to a node as another one, with the certificate of somebody who is none."""
    s = known(directory).wrap_socket(connect(address, port))
    with open(introduction, "rb") as file:
        s.sendall(file.read())
    try:
        answer = s.recv(1)
    except ConnectionError:
        answer = b""
    sys.exit(print("answered") if answer else 0)


def all_orders(directory, address, port):
    """Every request that there is, with zeros of each length for what it says, from whoever has the certificate. Prints which were obeyed."""
    context, s, asked, obeyed = known(directory), None, 0, set()
    for variant in [*range(0, 80), *range(1000, 1100)]:
        for size in range(0, 64):
            s = s or context.wrap_socket(connect(address, port))
            asked += 1
            try:
                s.sendall(order(variant, bytes(size), asked))
                answer = receive(s, struct.unpack(">I", receive(s, 4))[0])
                if struct.unpack("<I", answer[9:13])[0] not in (2, 1000):  # neither an error nor a refusal
                    obeyed.add(variant)
            except (EOFError, OSError):
                s = None
    print(f"{asked} requests; obeyed:", *sorted(obeyed))


if __name__ == "__main__":
    commands = {"downgrade": downgrade, "old-tls": old_tls, "cut-off": cut_off, "capture": capture, "idle-memory": idle_memory,
                "handshakes": handshakes, "trickle": trickle, "record": record, "strangers": strangers, "replay": replay, "as-node": as_node,
                "all-orders": all_orders, "attack": attack, "guest": guest}
    commands[sys.argv[1]](*sys.argv[2:])
