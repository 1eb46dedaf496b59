#!/usr/bin/python3
"""Imitates the client port of a sheep of release 1739b1e, and prints the number of each request that it receives.

    mock-sheep-1739b1e.py ADDRESS PORT

The replies were recorded from that release: one formatted node with the VDI "old". Only the request ID is replaced.
"""
import socketserver
import struct
import sys

UNKNOWN_REQUEST = 1110
REPLIES = {
    1000: (  # ClusterStatus
        "100000000001000000010000008d0000000000000001007e14018b8d5e2df3010100000001000000010000000000000000001000"
        "00000000e9114500a7c109d5e9114500a7c109d502000000000000000100000000000000000100000000000000e9114500a7c109"
        "d501000000000000000f000000000000003132372e302e302e313a32313030300952007f80000101010000000100c02709000000"
        "000000000000"),
    1001: (  # VdiList
        "10000000000100000001000000350000000000000001000000000000007680d00003000000000000006f6c640000100000000000"
        "01000000000000000000000000000000000000000000"),
    1006: (  # ClusterCheck
        "10000000000100000001000000460000000000000001000000000000000000000032000000000000006e65772056444973206861"
        "7665206f6e6520636f70793a206c6f73696e67206f6e65206469736b206c6f7365732064617461"),
    1007: (  # VdiCreate in the current layout: "the request is malformed"
        "100000000001000000e80300000400000018000000000000007468652072657175657374206973206d616c666f726d6564"),
    UNKNOWN_REQUEST: (  # UpgradeStatus: "not supported by this version"
        "100000000001000000e8030000270000002b000000000000007265717565737420313131303a206e6f7420737570706f72746564"
        "20627920746869732076657273696f6e"),
}
REQUEST_ID = slice(5, 9)


class Connection(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        while len(prefix := self.rfile.read(4)) == 4:
            request = self.rfile.read(int.from_bytes(prefix, "big"))
            (number,) = struct.unpack_from("<I", request, REQUEST_ID.stop)
            print(number, flush=True)
            reply = bytearray.fromhex(REPLIES.get(number, REPLIES[UNKNOWN_REQUEST]))
            reply[REQUEST_ID] = request[REQUEST_ID]
            self.wfile.write(len(reply).to_bytes(4, "big") + reply)


if __name__ == "__main__":
    socketserver.TCPServer((sys.argv[1], int(sys.argv[2])), Connection).serve_forever()
