#!/usr/bin/python3
"""The client of test-catalog.sh. It prints the names that failed, each with its status.

  test-catalog-client.py HOST PORT put|get|delete NAME:COUNT[:SIZE]...    NAME is BUCKET/KEY or /EXPORT/FILE
  test-catalog-client.py HOST PORT damage DIRECTORY PATTERN...
"""
import http.client
import re
import sys
from pathlib import Path

import nfs_client

host, port, action, *arguments = sys.argv[1:]
s3 = http.client.HTTPConnection(host, int(port), timeout=60)
nfs = nfs_client.Client([(host, int(port) + 1)])


def request(method, path, body=None):
    s3.request(method, "/" + path, body)
    reply = s3.getresponse()
    return reply.status, reply.read()


def on_object(name, body):
    status, got = request(action.upper(), name, body if action == "put" else None)
    if action == "put" and status == 404:
        made = request("PUT", name.split("/")[0])
        assert made[0] == 200, made
        status, got = request("PUT", name, body)
    if status >= 300:
        return status
    return "wrong data" if action == "get" and got != body else None


def on_file(name, body):
    export, file = name.encode().rsplit(b"/", 1)
    try:
        root = nfs.mount(export)
        if action == "put":
            nfs.write(nfs.create(root, file), 0, body, stable=2)
        elif action == "delete":
            nfs.remove(root, file)
        elif nfs.read(nfs.lookup(root, file), 0, len(body)) != body:
            return "wrong data"
    except nfs_client.NfsError as error:
        return error.status
    return None


def damage(directory, text):
    found = 0
    for path in Path(directory).glob("node*/obj/" + "[0-9a-f]" * 16):
        with open(path, "r+b") as file:
            for match in re.finditer(text, file.read()):
                file.seek(match.start())
                file.write(b"!")
                found += 1
    assert found >= 2, f"{text} is not stored"


def main():
    if action == "damage":
        for text in arguments[1:]:
            damage(arguments[0], text.encode())
        return None
    failures = []
    for argument in arguments:
        prefix, count, size = (argument + ":0").split(":")[:3]
        for name in (f"{prefix}{n}" for n in range(int(count))):
            # In the middle of an inline body, the mark is on a page that no other row shares.
            body = f"<{name.replace('@daily', '')}>".encode().center(int(size), b".")
            if status := (on_file if name.startswith("/") else on_object)(name, body):
                failures.append(f"{name}: {status}")
                if action == "put":
                    break
    return "; ".join(failures) or None


sys.exit(main())
