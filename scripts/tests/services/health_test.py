"""The cluster check knows about S3, and a salvage names what buckets have lost."""
import contextlib
import http.client
import json
import socket
import sqlite3

import boto3

from local_cluster import TIMEOUT_S, wait_until
from ports import HOST

BODY = bytes(range(256)) * 1024


def start(cluster, count=1):
    port = cluster.ports[20]
    cluster.start(count, "--journal-size", "32", "--poll-us", "0",
                  each=[["--http-anonymous", "--http-port", port]] + [[]] * (count - 1))
    wait_until("the bucket", lambda: s3(cluster, "PUT", "/box")[0] == 200)
    return cluster.nodes[0]


def s3(cluster, method, path, body=None, headers=None):
    connection = http.client.HTTPConnection(HOST, cluster.ports[20], timeout=TIMEOUT_S)
    try:
        connection.request(method, path, body, headers or {})
        reply = connection.getresponse()
        return reply.status, reply.read()
    except ConnectionError:
        return 0, b""


def findings(node):
    result = node.run_dog("--json", "cluster", "check")
    return {each["code"] for each in json.loads(result.stdout or "{}").get("findings", [])}


def test_a_port_that_is_taken_is_a_finding_until_it_is_free(cluster):
    node = start(cluster)
    node.kill()
    with socket.create_server((HOST, cluster.ports[20])):
        node.start()
        wait_until("the finding", lambda: "SERVICE_FAILED" in findings(node))
    wait_until("S3", lambda: s3(cluster, "HEAD", "/box")[0] == 200)
    cluster.wait_healthy()


def test_internal_vdis_follow_the_default_redundancy(cluster):
    node = start(cluster, 2)
    assert s3(cluster, "PUT", "/box/key", BODY)[0] == 200
    node.dog("vdi", "alter-copy", ".http.catalog", "-c", 1)
    assert "WEAK_SERVICE" in findings(node)
    wait_until("the conversion", lambda: node.run_dog("cluster", "alter-copy", "-c", 2).stdout.count("Converting"))
    cluster.wait_healthy()
    assert s3(cluster, "GET", "/box/key") == (200, BODY)


def damage_tables(node, tables):
    """Changes their first pages in the catalog's object files, once the journal has written them there."""
    def pages():
        found = []
        for path in (node.directory / "obj").rglob("*00004000"):
            with contextlib.suppress(sqlite3.DatabaseError):
                database = sqlite3.connect(f"file:{path}?immutable=1", uri=True)
                if database.execute("SELECT count(*) FROM disks").fetchone()[0] > 0:
                    roots = dict(database.execute("SELECT name, rootpage FROM sqlite_master").fetchall())
                    found += [(path, roots[table]) for table in tables]
        return found

    wait_until("the catalog in its file", pages)
    for path, page in pages():
        with path.open("r+b") as file:
            file.seek((page - 1) * 4096 + 2000)
            file.write(b"damaged!")


def test_a_salvage_finds_the_data_of_a_bucket_again_and_names_lost_settings(cluster):
    node = start(cluster)
    node.dog("http", "user", "add", "u", "--access-key", "key", "--secret-key", "secret")
    node.dog("bucket", "create", "photos", "--owner", "u", "--copies", 1)
    client = boto3.client("s3", "us-east-1", endpoint_url=f"http://{HOST}:{cluster.ports[20]}", aws_access_key_id="key",
                          aws_secret_access_key="secret")
    client.put_object(Bucket="photos", Key="a", Body=BODY)
    assert s3(cluster, "PUT", "/vault", headers={"x-amz-bucket-object-lock-enabled": "true"})[0] == 200
    node.dog("catalog", "salvage", "s3", "--yes")  # leaves no rows in the catalog's log
    damage_tables(node, ["settings", "disks"])

    result = node.run_dog("catalog", "salvage", "s3", "--yes")
    assert any("vault" in line and "object lock" in line for line in result.stdout.splitlines()), result
    client.put_object(Bucket="photos", Key="b", Body=BODY[::-1])
    assert client.get_object(Bucket="photos", Key="a")["Body"].read() == BODY
    assert len({bucket["disk"] for bucket in node.dog("bucket", "list")}) == 2
