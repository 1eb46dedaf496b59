#!/usr/bin/env python3
"""The monitor's page, as shepherd serves it, with a made up cluster behind it: to see how it does with one that is too
large to be started on this machine.

  monitor-model.py PORT NODES DISKS
"""
import json
import math
import os
import random
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

port, node_count, disk_count = map(int, sys.argv[1:])
page = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../runtime/services/monitor/page.html")
TB, MB = 1 << 40, 1 << 20
chance = random.Random(1)
owners = [f"10.0.{i // 100}.{i % 100 + 1}:7000" for i in range(node_count)]
used = [chance.uniform(0.5, 0.7) for _ in owners]
down = owners[node_count // 3]
disks = [{"name": f"vm-{i:05}", "size": 100 << 30, "used": (i * 7919 % 100) << 30, "stored": chance.randrange(300 << 30), "redundancy": "3 copies", "snapshot": False,
          "owner": chance.choice(owners), "clients": 1,
          "read": chance.randrange(MB), "written": chance.randrange(MB), "requests": chance.randrange(200)}
         for i in range(disk_count)]


def point(ms):
    wave = 1 + 0.4 * math.sin(ms / 200000) + chance.uniform(-0.05, 0.05)
    return [ms, int(3e9 * wave), int(1.2e9 * wave), int(60000 * wave), int(900 * wave), int(TB * 8 * sum(used)), TB * 8 * node_count]


def finding(since):
    return {"severity": "error", "code": "NODE_DOWN", "node": down, "since": since,
            "text": f"node {down} is down; restart it. Its data is not reassigned until the grace time ends"}


def overview(since):
    now = int(time.time() * 1000)
    nodes = []
    for i, address in enumerate(owners):
        node = {"address": address, "zone": i // 10, "state": "up", "up": True, "role": "store", "leader": i == 0}
        if address == down:
            node.update(state="down, its share is kept", up=False)
        else:
            node.update(size=8 * TB, free=int(8 * TB * (1 - used[i])), clients=chance.randrange(90), read=chance.randrange(30 * MB),
                        written=chance.randrange(12 * MB), trouble="")
        nodes.append(node)
    return {"time": now, "findings": [finding(since)], "formatted": True, "epoch": 17, "disks": disk_count, "snapshots": 0,
            "disk_bytes": sum(d["size"] for d in disks),
            "size": 8 * TB * node_count, "free": int(8 * TB * (node_count - sum(used))),
            "recovery": {"under_way": False, "enabled": True, "done": 0, "all": 0, "rate": 0, "seconds_left": None},
            "nodes": nodes, "point": point(now), "events": []}


def history(since):
    now = int(time.time() * 1000)
    return {"time": now, "point": [], "points": [point(now - 2000 * i) for i in range(719, 0, -1)],
            "events": [{"time": since, "severity": "error", "text": finding(since)["text"]}]}


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def answer(self, kind, text):
        self.send_response(200)
        self.send_header("content-type", kind)
        self.end_headers()
        self.wfile.write(text.encode())

    def do_GET(self):
        since, asked = int(time.time() * 1000) - 95000, urlsplit(self.path)
        if asked.path == "/":
            with open(page, encoding="utf-8") as file:
                self.answer("text/html; charset=utf-8", file.read())
        elif asked.path == "/api/overview":
            self.answer("application/json", json.dumps(overview(since)))
        elif asked.path == "/api/disks":
            query = parse_qs(asked.query)
            first = int(query.get("first", ["0"])[0])
            found = [disk for disk in disks if query.get("search", [""])[0] in disk["name"]]
            self.answer("application/json", json.dumps({"matching": len(found), "first": first, "disks": found[first:first + 100]}))
        elif asked.path == "/api/events":
            self.answer("text/event-stream", "event: history\ndata: " + json.dumps(history(since)) + "\n\n")
            try:
                while True:
                    self.wfile.write(("event: overview\ndata: " + json.dumps(overview(since)) + "\n\n").encode())
                    time.sleep(2)
            except OSError:
                pass  # the page was closed


ThreadingHTTPServer(("127.0.0.1", port), Handler).serve_forever()
