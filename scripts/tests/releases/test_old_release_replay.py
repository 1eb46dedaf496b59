"""Replays bytes that were recorded from the programs of release 1739b1e, for test-old-release.sh.

directory DIR                  creates a data directory with the recorded identity file and journal superblocks
request HOST PORT NAME         sends a recorded request of dog; fails if the reply is an error
handshakes HOST PORT COUNT     connects to a peer port COUNT times as an old node
seed HOST PORT                 acts as an old node: closes peer connections, and rejects the request for format levels
"""
import contextlib
import json
import select
import socket
import struct
import sys
from pathlib import Path

RECORDING = json.loads((Path(__file__).parents[2] / "fixtures/release-1739b1e.json").read_text())
HEADER_SIZE = 9
ERROR_VARIANTS = (2, 1000)


def recorded(name):
    return bytes.fromhex(RECORDING[name])


def read_frame(connection):
    length = connection.recv(4, socket.MSG_WAITALL)
    return length + connection.recv(int.from_bytes(length, "big"), socket.MSG_WAITALL)


def directory(path):
    for name in ("obj", "meta", "raft", "journal"):
        Path(path, name).mkdir(parents=True)
    for file, name in (("node", "identity_slot"), ("journal/journal", "journal_superblock")):
        # The first slot is torn.
        Path(path, file).write_bytes(bytes(4096) + recorded(name).ljust(4096, b"\0"))
    Path(path, "lock").write_text("1\n")


def request(host, port, name):
    with socket.create_connection((host, int(port))) as connection:
        connection.sendall(recorded(name))
        reply = read_frame(connection)
    if struct.unpack_from("<I", reply, 4 + HEADER_SIZE)[0] in ERROR_VARIANTS:
        sys.exit(f"rejected: {reply!r}")


def handshakes(host, port, count):
    for _ in range(int(count)):
        with socket.create_connection((host, int(port))) as connection, contextlib.suppress(ConnectionResetError):
            connection.sendall(recorded("peer_hello"))
            assert connection.recv(1) == b"", "the node replied"


def seed(host, port):
    clients, peers = (socket.create_server((host, int(port) + i)) for i in (0, 1))
    while True:
        for listener in select.select([clients, peers], [], [])[0]:
            with listener.accept()[0] as connection, contextlib.suppress(ConnectionError):
                if listener is peers:
                    connection.recv(4096)
                elif read_frame(connection) == recorded("levels_request"):
                    connection.sendall(recorded("levels_reply"))


if __name__ == "__main__":
    {f.__name__: f for f in (directory, request, handshakes, seed)}[sys.argv[1]](*sys.argv[2:])
