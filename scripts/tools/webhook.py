#!/usr/bin/env python3
"""A receiver of alerts, for tests. It prints a line for each alert. It refuses the first request, and sends the second
elsewhere: neither has arrived.

  webhook.py PORT
"""
import http.server
import json
import sys

refusals = [503, 302]


class Receiver(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        assert self.headers["content-type"] == "application/json"
        message = json.loads(self.rfile.read(int(self.headers["content-length"])))
        if refusals:
            self.send_response(refusals.pop(0))
            self.send_header("location", "/login")
        else:
            for alert in message["alerts"]:
                print(alert["status"], alert["code"], alert["node"], flush=True)
            self.send_response(204)
        self.end_headers()


http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Receiver).serve_forever()
