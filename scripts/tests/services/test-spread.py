"""The clients of test-spread.sh: test-spread.py DOG ADDRESS BASE_PORT HTTP_BASE_PORT CHECK [ARGUMENT...]"""
import collections
import http.client
import json
import os
import re
import signal
import socket
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from botocore.auth import S3SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from fixed_data import fixed_data

DOG, ADDRESS, BASE, HTTP_BASE = sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4])
NODES = [0, 1, 2]
BUCKETS = [f"bucket{i}" for i in range(6)]


def dog(*words, check=True):
    command = [DOG, "-a", ADDRESS, "-p", str(BASE + 2 * NODES[0]), *map(str, words)]
    return subprocess.run(command, check=check, stdout=subprocess.PIPE).stdout


def until(what, condition):
    deadline = time.monotonic() + 90
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(0.1)


class Client:
    """Keeps its connection and never retries."""

    def __init__(self, node, key="alice"):
        self.link, self.key = http.client.HTTPConnection(ADDRESS, HTTP_BASE + node, timeout=60), key

    def sign(self, method, path, headers=None):
        base = f"http://{ADDRESS}:{self.link.port}"
        request = AWSRequest(method, base + path, headers)
        S3SigV4QueryAuth(Credentials(self.key, "secret"), "s3", "us-east-1").add_auth(request)
        return request.url[len(base):]

    def raw(self, method, path, body=b"", headers=None, status=None):
        self.link.request(method, path, body, headers or {})
        reply = self.link.getresponse()
        reply.body = reply.read()
        assert reply.status in (status or range(200, 300)), f"{method} {path[:60]}: {reply.status} {reply.body[:300]}"
        return reply

    def __call__(self, method, path, body=b"", headers=None, status=None):
        return self.raw(method, self.sign(method, path, headers), body, headers, status)


def call(body, kind="application/json", status=range(600)):
    record = dog("vdi", "read", ".http.catalog", 4096, 4096)
    port, secret = re.search(rb":(\d+)\W+([0-9a-f]{32})", record).groups()
    headers = {"Authorization": b"Bearer " + secret, "Content-Type": kind}
    return Client(int(port) - HTTP_BASE).raw("POST", "/_admin", body, headers, status).body


def ask(operation, catalog, **more):
    return json.loads(call(json.dumps({"do": operation, "catalog": catalog, **more})) or "{}")


def catalog_of(bucket):
    return json.loads(dog("--json", "bucket", "info", bucket))["catalog"]


def one_of_each():
    found = {catalog_of(bucket): bucket for bucket in BUCKETS}
    return [found[catalog] for catalog in range(3)]


def is_spread():
    return len({ask("catalog-status", catalog).get("holder") for catalog in range(3)} - {None}) == 3


def spread():
    until("three holders", is_spread)


def holder(catalog):
    print(int(ask("catalog-status", int(catalog))["holder"].split(":")[-1]) - HTTP_BASE)


def share():
    s3, early = Client(0), []

    def third_catalog_exists():  # the nodes may not all have reported yet
        early.append(f"early{len(early)}")
        s3("PUT", "/" + early[-1])
        return catalog_of(early[-1]) == 2

    until("three catalogs", third_catalog_exists)
    for bucket in early:
        s3("DELETE", "/" + bucket)
    for bucket in BUCKETS:
        s3("PUT", "/" + bucket)
    spread()

    def work():
        states = [ask("catalog-status", catalog) for catalog in range(3)]
        return collections.Counter({state["holder"]: state["operations"] for state in states})

    def load(bucket):
        client = Client(0)
        for i in range(50):
            client("PUT", f"/{bucket}/k{i}", bucket)
            assert client("GET", f"/{bucket}/k{i}").body == bucket.encode()

    before = work()
    list(ThreadPoolExecutor(6).map(load, BUCKETS))
    done = work() - before
    print(sorted(done.values()), "operations")
    assert done.total() >= 600 and max(done.values()) * 2 <= done.total()


def copies():
    s3, (a, b, c) = Client(1), one_of_each()
    parts = [fixed_data((5 << 20) + 7), fixed_data(100)]

    def upload(path, requests):
        name = re.search("<UploadId>(.*?)<", s3("POST", path + "?uploads").body.decode())[1]
        listed = ""
        for number, (body, headers) in enumerate(requests, 1):
            reply = s3("PUT", f"{path}?partNumber={number}&uploadId={name}", body, headers)
            etag = re.search("[0-9a-f]{32}", reply.headers["etag"] or reply.body.decode())[0]
            listed += f"<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>"
        s3("POST", f"{path}?uploadId={name}", f"<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>")

    upload(f"/{a}/parts", [(part, {}) for part in parts])
    for key, size in ("empty", 0), ("inline", 65536), ("large", 1_300_000):
        s3("PUT", f"/{a}/{key}", fixed_data(size))
    for key in "parts", "empty", "inline", "large":
        source = s3("GET", f"/{a}/{key}")
        s3("PUT", f"/{b}/{key}", headers={"x-amz-copy-source": f"/{a}/{key}"})
        s3("DELETE", f"/{a}/{key}")
        copy = s3("GET", f"/{b}/{key}")
        assert (copy.body, copy.headers["etag"]) == (source.body, source.headers["etag"]), key
    assert s3("GET", f"/{b}/parts?partNumber=2").body == parts[1]
    source = {"x-amz-copy-source": f"/{b}/parts", "x-amz-copy-source-range": "bytes=4000001-5242900"}
    upload(f"/{c}/cut", [(b"", source)])
    assert s3("GET", f"/{c}/cut").body == b"".join(parts)[4000001:5242901]


def swift():
    client, (a, b, c) = Client(2), one_of_each()
    token = client.raw("GET", "/auth/v1.0", headers={"X-Auth-User": "alice", "X-Auth-Key": "secret"}).headers

    def send(method, path, body=b"", status=None, **headers):
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        headers = {"X-Auth-Token": token["X-Auth-Token"], **headers}
        return client.raw(method, "/v1/AUTH_alice" + path, body, headers, status)

    segments = {f"/{b}/segment": fixed_data(1_100_000), f"/{c}/segment": fixed_data(10)}
    for path, body in segments.items():
        send("PUT", path, body)
    send("PUT", f"/{a}/static?multipart-manifest=put", json.dumps([{"path": path} for path in segments]))
    send("COPY", f"/{a}/static", Destination=f"/{b}/flat")
    send("COPY", f"/{a}/static?multipart-manifest=get", Destination=f"/{c}/static")
    client("PUT", f"/{b}/static", headers={"x-amz-copy-source": f"/{a}/static"})
    for path in f"/{a}/static", f"/{b}/flat", f"/{b}/static", f"/{c}/static":
        assert send("GET", path).body == client("GET", path).body == b"".join(segments.values()), path
    send("PUT", f"/{c}/dynamic", X_Object_Manifest=f"{b}/seg")
    assert send("GET", f"/{c}/dynamic").body == segments[f"/{b}/segment"]
    send("DELETE", f"/{a}/static?multipart-manifest=delete")
    assert b"Deleted: 2" in send("POST", "?bulk-delete", f"{b}/static\n{c}/static").body
    for path in *segments, f"/{c}/static":
        send("HEAD", path, status=[404])
    assert send("GET", "").body.decode().split() == BUCKETS


def accounts():
    dog("http", "user", "add", "bob", "--access-key", "bob", "--secret-key", "secret")
    dog("http", "user", "limit", "bob", "--bytes", "3K", "--buckets", "3")
    s3, names = Client(0, "bob"), ["bob0", "bob1", "bob2"]
    for name in names:
        s3("PUT", f"/{name}")
        s3("PUT", f"/{name}/k", bytes(1024))
    assert sorted(map(catalog_of, names)) == [0, 1, 2]
    assert b"TooManyBuckets" in s3("PUT", "/bob3", status=[400]).body
    assert re.findall("<Name>(.*?)<", s3("GET", "/").body.decode()) == names
    for name in names:
        assert b"QuotaExceeded" in s3("PUT", f"/{name}/more", b"x", status=range(400, 500)).body
        Client(1)("PUT", f"/{name}", status=[409])
    assert [(user["buckets"], user["bytes"]) for user in ask("user-list", 0) if user["id"] == "bob"] == [(3, 3072)]
    first = min(names, key=catalog_of)
    s3("DELETE", f"/{first}/k")
    s3("DELETE", f"/{first}")
    assert ask("user-remove", 0, id="bob")["status"] == 409
    dog("http", "user", "key", "remove", "bob")
    for name in names:
        s3("GET", f"/{name}/k", status=[403])


def recreate():
    clients, seen = [Client(node) for node in NODES], set()
    for creator in clients:
        creator("PUT", "/again")
        seen.add(catalog_of("again"))
        for s3 in clients:
            body = fixed_data(200_000)
            s3("PUT", "/again/k", body)
            assert creator("GET", "/again/k").body == body
        creator("DELETE", "/again/k")
        creator("DELETE", "/again")
    assert len(seen) == 3


def relay():
    s3 = Client(0)

    def head(method, path, more=""):
        return f"{method} {s3.sign(method, path)} HTTP/1.1\r\nHost: {ADDRESS}:{HTTP_BASE}\r\n{more}\r\n".encode()

    def connect(message):
        link = socket.create_connection((ADDRESS, HTTP_BASE), 60)
        link.sendall(message)
        return link, link.makefile("rb")

    pipeline = b"".join(
        head("PUT", f"/{bucket}/piped", "Transfer-Encoding: chunked\r\n") + b"7\r\n%b\r\n0\r\n\r\n" % bucket.encode()
        + head("HEAD", f"/{bucket}/piped") + head("GET", f"/{bucket}/piped") for bucket in BUCKETS)
    replies = connect(pipeline + head("HEAD", "/bucket1", "Connection: close\r\n"))[1].read().decode()
    assert replies.count("HTTP/1.1 200") == 19 and re.findall(r"bucket\d", replies) == BUCKETS, replies
    for bucket in one_of_each():
        link, reply = connect(head("PUT", f"/{bucket}/late", "Content-Length: 4\r\nExpect: 100-continue\r\n"))
        assert b" 100 " in reply.readline() + reply.readline()
        link.sendall(b"late")
        assert b" 200 " in reply.readline() and s3("GET", f"/{bucket}/late").body == b"late"
        for expect in "", "Expect: 100-continue\r\n":  # the body never comes
            unsigned = f"PUT /{bucket}/k HTTP/1.1\r\nHost: x\r\nContent-Length: 99999999\r\n{expect}\r\n"
            assert b" 403 " in connect(unsigned.encode())[1].read()
    assert b" 503 " in connect(b"RELAY wrong 127.0.0.1\r\n" + head("GET", "/bucket0/k0"))[1].readline()


def admin():
    for body in b"\x81" * 900_000, b"\x9f" * 900_000, b"\x7f" * 900_000, b"\x9b" + b"\xff" * 8, b"\xa1\x61", b"":
        call(body, "application/cbor", [400])
    for request in [], {"do": 1}, {"do": "report"}, {"do": "check", "cursor": 5}, {"do": "find_key", "arguments": []}:
        call(json.dumps(request), status=[400])
    assert "no catalog" in ask("contents", 1 << 40)["error"]
    Client(0).raw("POST", "/_admin", "{}", {"Authorization": "Bearer "}, [403])


def foreign():
    """Rolls a catalog back without its data VDI, so that a row names slots which have been reused."""
    s3, (_, other, bucket) = Client(0), one_of_each()
    s3("PUT", f"/{bucket}/old", fixed_data(600_000))
    dog("vdi", "snapshot", ".http.2.catalog", "-s", "early")
    s3("DELETE", f"/{bucket}/old")
    for i in range(3):
        s3("PUT", f"/{bucket}/new{i}", fixed_data(600_000))
    dog("vdi", "create", ".http.offline", "4M")
    until("the rollback", lambda: dog("vdi", "rollback", ".http.2.catalog", "-s", "early", "--force", check=False))
    dog("vdi", "delete", ".http.offline", "--force")
    for node in NODES:
        until("the service", lambda: Client(node)("GET", f"/{bucket}/k0", status=range(600)).status == 200)
    spread()
    s3 = Client(0)
    for headers in {}, {"Range": "bytes=300000-300009"}:
        s3("GET", f"/{bucket}/old", headers=headers, status=[500])
    s3("PUT", f"/{other}/old", headers={"x-amz-copy-source": f"/{bucket}/old"}, status=[500])
    steps = [ask("check", 2, data=True)]
    while "cursor" in steps[-1]:
        steps.append(ask("check", 2, data=True, cursor=steps[-1]["cursor"]))
    assert [problem["name"] for step in steps for problem in step["problems"]] == [f"{bucket}/old"]
    s3("DELETE", f"/{bucket}/old")


def paused(node, pid):
    NODES.remove(int(node))
    relayed, direct, path = Client(NODES[0]), Client(int(node)), f"/{one_of_each()[1]}/paused"
    relayed("PUT", path, b"old")
    assert direct("GET", path).body == b"old"
    os.kill(int(pid), signal.SIGSTOP)
    try:
        until("a successor", lambda: relayed("GET", path, status=[200, 503]).body == b"old")
        relayed("PUT", path, b"new")
        direct.link.request("GET", direct.sign("GET", path))
    finally:
        os.kill(int(pid), signal.SIGCONT)
    assert direct.link.getresponse().read() == b"new"


def handover(node, loaded):
    NODES.remove(int(node))
    for bucket in BUCKETS:
        until("a successor", lambda: Client(NODES[0])("GET", f"/{bucket}/k0", status=[200, 503]).status == 200)
    done = False

    def load(through):
        s3 = Client(through)
        while not done:
            for bucket in BUCKETS:
                body = fixed_data(1000 if through == NODES[0] else 200_000)
                s3("PUT", f"/{bucket}/load{through}", body)
                assert s3("GET", f"/{bucket}/load{through}").body == body
            Path(loaded).touch()

    loads = ThreadPoolExecutor(2).map(load, NODES)
    try:
        spread()
    finally:
        done = True
    list(loads)


globals()[sys.argv[5]](*sys.argv[6:])
