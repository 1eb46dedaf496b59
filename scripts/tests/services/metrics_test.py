"""S3 requests and NFS calls are in the nodes' metrics, each at one node."""
import http.client

import nfs_client
from local_cluster import LIGHT, TIMEOUT_S, wait_until
from ports import HOST

BODY = bytes(range(256)) * 400


def request(port, method, path, body=None):
    connection = http.client.HTTPConnection(HOST, port, timeout=TIMEOUT_S)
    try:
        connection.request(method, path, body)
        reply = connection.getresponse()
    except ConnectionError:
        return 0, b""
    return reply.status, reply.read()


def test_requests_are_counted_once_also_if_they_are_relayed(cluster):
    s3, nfs, mount, metrics = (cluster.ports[first:first + 2] for first in (20, 22, 24, 26))
    each = [["--http-port", s3[index], "--nfs-port", nfs[index], "--nfs-mount-port", mount[index],
             "--metrics-port", metrics[index]] for index in range(2)]
    first, _ = cluster.start(2, *LIGHT, "--http-anonymous", "--nfs", each=each)

    def values(series):
        pages = [request(port, "GET", "/metrics")[1].decode().splitlines() for port in metrics]
        return [float(line.split()[-1]) for page in pages for line in page if line.startswith(f"{series} ")]

    wait_until("the bucket", lambda: request(s3[0], "PUT", "/box")[0] == 200)
    for port in s3:
        assert request(port, "PUT", "/box/key", BODY)[0] == 200
        assert request(port, "GET", "/box/key") == (200, BODY)
        assert request(port, "GET", "/box/absent")[0] == 404
    wait_until("the last request", lambda: sum(values('sheepdog_s3_request_seconds_count{op="GET"}')) == 4)
    assert values('sheepdog_s3_errors_total{op="GET"}') == [0, 0]
    assert sum(values('sheepdog_s3_bytes_total{direction="received"}')) == 2 * len(BODY)
    assert sum(values('sheepdog_s3_bytes_total{direction="sent"}')) >= 2 * len(BODY)

    first.dog("fs", "create", "home")
    for port in nfs:
        client = nfs_client.Client([(HOST, port)])
        root = client.mount("/home")
        handle = client.create(root, f"file{port}")
        client.write(handle, 0, BODY)
        assert client.read(handle, 0, len(BODY)) == BODY
    for op in ("write", "read"):
        assert values(f'sheepdog_nfs_request_seconds_count{{op="{op}"}}') == [1, 1]
        assert values(f'sheepdog_nfs_errors_total{{op="{op}"}}') == [0, 0]
    assert min(values('sheepdog_nfs_bytes_total{direction="sent"}')) > len(BODY)
