"""A proxy for a node's client port, with which a test acts between two requests of a program."""
import socket
import threading
from collections.abc import Callable
from contextlib import suppress

from local_cluster import Node
from ports import HOST


def read_frame(connection: socket.socket) -> bytes:
    head = connection.recv(4, socket.MSG_WAITALL)
    return head and head + connection.recv(int.from_bytes(head, "big"), socket.MSG_WAITALL)


class Interrupter:
    """Serves one connection at a time, and calls `interrupt` before it forwards the reply number `countdown`."""

    def __init__(self, node: Node, drops_reply: bool = False) -> None:
        self.node, self.drops_reply = node, drops_reply
        self.countdown = self.reply_bytes = 0
        self.interrupt: Callable[[], object] = lambda: None
        self.listener = socket.create_server((HOST, 0))
        self.port = self.listener.getsockname()[1]
        self.address = f"{HOST}:{self.port}"
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self) -> None:
        with suppress(OSError):
            while True:
                with self.listener.accept()[0] as client, socket.create_connection((HOST, self.node.port)) as node:
                    self.forward(client, node)

    def forward(self, client: socket.socket, node: socket.socket) -> None:
        while request := read_frame(client):
            node.sendall(request)
            reply = read_frame(node)
            self.reply_bytes += len(reply)
            self.countdown -= 1
            if self.countdown == 0:
                self.interrupt()
                if self.drops_reply:
                    return
            client.sendall(reply)

    def close(self) -> None:
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
