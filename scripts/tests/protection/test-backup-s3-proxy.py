#!/usr/bin/env python3
"""A faulty proxy in front of an S3 gateway on this machine, for test-backup-s3.sh.

usage: test-backup-s3-proxy.py ADDRESS GATEWAY_PORT PORT TLS_PORT DIRECTORY

A request whose path or query contains fault-NAME gets that fault. With fault-mixed, the first attempt of each request
gets the next transient fault. The next request that matches the regular expression in DIRECTORY/X.hold is delayed: the
file becomes X.held, and once that is deleted the request is forwarded and its status written to X.status.
"""
import contextlib
import http.client
import itertools
import re
import ssl
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

ADDRESS, DIRECTORY = sys.argv[1], Path(sys.argv[5])
GATEWAY_PORT, PORT, TLS_PORT = map(int, sys.argv[2:5])
ERRORS = {"slow": (503, "SlowDown"), "internal": (500, "InternalError"), "hidden": (200, "InternalError"),
          "redirect": (307, "TemporaryRedirect")}
mixed = itertools.cycle(["slow", "lost", "internal", "truncated", "hidden", "html"])
seen = set()
lock = threading.Lock()


class Proxy(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def fault(self):
        named = re.search(r"fault-([a-z]+)", self.path)
        if not named or named[1] != "mixed":
            return named and named[1]
        key = (self.command, self.path.split("?X-Amz")[0])
        with lock:
            if key in seen:
                return None
            seen.add(key)
            # Any other fault of a presigned request makes the next writer wait for the lease.
            return "slow" if "?X-Amz" in self.path else next(mixed)

    def hold(self):
        with lock:
            rules = [path for path in DIRECTORY.glob("*.hold") if re.match(path.read_text(), self.requestline)]
            held = rules and rules[0].rename(rules[0].with_suffix(".held"))
        while held and held.exists():
            time.sleep(0.05)
        return held

    def reply(self, status, body, headers=(), missing=0):
        self.send_response(status)
        for name, value in headers:
            if name.lower() not in ("content-length", "transfer-encoding", "connection", "date", "server"):
                self.send_header(name, value)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body[:len(body) - missing])

    def forward(self, body, fault):
        held = self.hold()
        with contextlib.closing(http.client.HTTPConnection(ADDRESS, GATEWAY_PORT)) as gateway:
            gateway.request(self.command, self.path, body, dict(self.headers))
            reply = gateway.getresponse()
            data = reply.read()
        if held:
            held.with_suffix(".status").write_text(str(reply.status))
        self.close_connection = fault is not None
        if fault != "lost":
            self.reply(reply.status, data, reply.getheaders(), len(data) // 2 if fault == "truncated" else 0)

    def serve(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        fault = self.fault()
        if fault in ERRORS:
            status, code = ERRORS[fault]
            self.reply(status, f"<Error><Code>{code}</Code></Error>".encode(), [("Location", "/")])
        elif fault == "html":
            self.reply(200, b"<html>It works</html>")
        elif fault == "stall":
            self.rfile.read()
        elif fault in ("body", "headers"):  # without end
            self.wfile.write(b"HTTP/1.1 200 OK\r\n" + (b"\r\n" if fault == "body" else b""))
            while True:
                self.wfile.write(b"more: more\r\n" * 1000)
        else:
            self.forward(body, fault)

    do_GET = do_PUT = do_DELETE = serve


ThreadingHTTPServer.request_queue_size = 64
plain, secure = (ThreadingHTTPServer((ADDRESS, port), Proxy) for port in (PORT, TLS_PORT))
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(DIRECTORY / "ca.pem", DIRECTORY / "ca.key")
secure.socket = context.wrap_socket(secure.socket, server_side=True, do_handshake_on_connect=False)
threading.Thread(target=secure.serve_forever, daemon=True).start()
plain.serve_forever()
