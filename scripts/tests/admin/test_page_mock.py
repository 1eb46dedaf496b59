"""Stands between the browser and a real monitor, and edits the replies: for states that a small cluster cannot show."""
import json
import threading
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit

open_url = urllib.request.build_opener(urllib.request.ProxyHandler({})).open


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_GET(self):
        with open_url(self.server.monitor + self.path[1:], timeout=60) as reply:
            body, kind = reply.read(), reply.headers["content-type"]
        if edit := self.server.edits.get(urlsplit(self.path).path.removeprefix("/api/")):
            body = json.dumps(edit(json.loads(body))).encode()
        try:
            self.send_response(200)
            self.send_header("content-type", kind)
            self.end_headers()
            self.wfile.write(body)
        except ConnectionError:
            pass  # the browser has left the page


class MockMonitor(ThreadingHTTPServer):
    request_queue_size = 32

    def __init__(self, monitor):
        super().__init__(("127.0.0.1", 0), Handler)
        self.monitor = monitor
        self.edits = {}  # by route: a function from the real reply to the mock's
        self.url = f"http://127.0.0.1:{self.server_port}/"
        threading.Thread(target=self.serve_forever, daemon=True).start()
