#!/usr/bin/env python3
"""A stand-in for rpcbind's Unix socket: SET, UNSET and DUMP of version 3 (RFC 1833).

  rpcbind-mock.py SOCKET TABLE

TABLE is a text file with one entry per line: PROGRAM VERSION NETID ADDRESS. It is read for every call, so a test can
edit it. Like the real rpcbind with a root client, the mock lets any client remove any entry.
"""
import os
import socketserver
import struct
import sys
from pathlib import Path

SET, UNSET, DUMP = 1, 2, 4
LAST_FRAGMENT = 1 << 31
CALL_HEADER_SIZE = 40  # with empty credentials


def pack_words(*values: int) -> bytes:
    return struct.pack(f">{len(values)}I", *values)


def pack_string(text: str) -> bytes:
    return pack_words(len(text)) + text.encode() + bytes(-len(text) % 4)


def unpack_entry(data: bytes) -> list[str]:
    entry = [str(number) for number in struct.unpack_from(">2I", data)]
    offset = 8
    for _ in ("netid", "address"):
        (size,) = struct.unpack_from(">I", data, offset)
        entry.append(data[offset + 4:offset + 4 + size].decode())
        offset += 4 + size + -size % 4
    return entry


def execute(procedure: int, arguments: bytes, table: Path) -> bytes:
    entries = [line.split() for line in table.read_text().splitlines()]
    if procedure == DUMP:
        return b"".join(pack_words(1, int(program), int(version)) + b"".join(map(pack_string, (netid, address, "0")))
                        for program, version, netid, address in entries) + pack_words(0)
    entry = unpack_entry(arguments)
    others = [other for other in entries if other[:3] != entry[:3]]
    if procedure == SET and others != entries:
        return pack_words(entry in entries)
    table.write_text("".join(" ".join(kept) + "\n" for kept in (others if procedure == UNSET else others + [entry])))
    return pack_words(1)


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        while mark := self.rfile.read(4):
            call = self.rfile.read(int.from_bytes(mark, "big") & ~LAST_FRAGMENT)
            xid, _, _, program, version, procedure = struct.unpack_from(">6I", call)
            assert (program, version) == (100000, 3) and procedure in (SET, UNSET, DUMP)
            results = execute(procedure, call[CALL_HEADER_SIZE:], Path(sys.argv[2]))
            header = pack_words(xid, 1, 0, 0, 0, 0)
            self.wfile.write(pack_words(len(header)) + header)  # two fragments, as a long table would need
            self.wfile.write(pack_words(LAST_FRAGMENT | len(results)) + results)


if __name__ == "__main__":
    os.umask(0)  # any user may connect
    socketserver.UnixStreamServer(sys.argv[1], Handler).serve_forever()
