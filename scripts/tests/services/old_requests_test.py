"""No old request of an S3 or NFS client runs after a newer one, and no old handle or ID names something new."""
import contextlib
import http.client
import re
import signal

import pytest

import nfs_client as nfs
from local_cluster import TIMEOUT_S, wait_until
from nfs_client import opaque, u32, u64
from ports import HOST

FILE_SYNC = 2


def start(cluster, count):
    """Returns the HTTP port and an NFS client of each node."""
    ports = [cluster.ports[20 + 3 * index:] for index in range(count)]
    cluster.start(count, "--journal-size", "32", "--poll-us", "0", "--http-anonymous", "--nfs",
                  each=[["--http-port", p[0], "--nfs-port", p[1], "--nfs-mount-port", p[2]] for p in ports])
    cluster.nodes[0].dog("fs", "create", "home")
    wait_until("the bucket", lambda: s3(connect(ports[0][0]), "PUT", "")[0] == 200)
    wait_until("all gateways", lambda: all(s3(connect(p[0]), "HEAD", "")[0] == 200 for p in ports))
    return [p[0] for p in ports], [nfs.Client([(HOST, p[1])]) for p in ports]


def connect(port):
    return http.client.HTTPConnection(HOST, port, timeout=TIMEOUT_S)


def s3(connection, method, key, body=None):
    connection.request(method, "/box/" + key, body)
    reply = connection.getresponse()
    return reply.status, reply.read()


def test_a_node_that_wakes_up_runs_no_request_from_before_its_removal(cluster):
    ports, clients = start(cluster, 3)
    file = clients[0].create(clients[0].mount("/home"), "file")
    clients[2].write(file, 0, b"zero", FILE_SYNC)
    old = {key: connect(ports[2]) for key in ("put", "deleted", "not-accepted")}
    for key in ("put", "deleted"):
        assert s3(old[key], "PUT", key, b"zero")[0] == 200

    cluster.nodes[2].process.send_signal(signal.SIGSTOP)
    wait_until("the node to be removed", lambda: not cluster.all_up())
    call = u32(1, 0, 2, nfs.NFS, 3, nfs.WRITE, 0, 0, 0, 0) + opaque(file) + u64(0) + u32(4, FILE_SYNC) + opaque("old!")
    clients[2].socket.sendall(u32(1 << 31 | len(call)) + call)
    old["put"].request("PUT", "/box/put", b"old!")
    old["deleted"].request("DELETE", "/box/deleted")
    old["not-accepted"].request("PUT", "/box/not-accepted", b"old!")
    clients[0].write(file, 0, b"new!", FILE_SYNC)
    for key in old:
        assert s3(connect(ports[0]), "PUT", key, b"new!")[0] == 200

    cluster.nodes[2].process.send_signal(signal.SIGCONT)
    clients[2].socket.settimeout(TIMEOUT_S)
    for outcome in (lambda: clients[2].receive(4), *(connection.getresponse for connection in old.values())):
        with contextlib.suppress(ConnectionError):
            outcome()
    cluster.wait_healthy()
    assert [s3(connect(ports[2]), "GET", key)[1] for key in old] == [b"new!"] * 3
    assert clients[2].read(file, 0, 4) == b"new!"


def test_a_handle_from_before_a_restore_is_stale(cluster):
    (client,) = start(cluster, 1)[1]
    cluster.nodes[0].dog("catalog", "save", "nfs", "monday")
    log = client.create(client.mount("/home"), "log")
    cluster.nodes[0].dog("catalog", "restore", "nfs", "monday", "--yes")
    ledger = client.create(client.mount("/home"), "ledger")
    client.write(ledger, 0, b"ledger", FILE_SYNC)
    with pytest.raises(nfs.NfsError, match=f"status {nfs.STALE}$"):
        client.write(log, 0, b"line", FILE_SYNC)
    assert client.read(ledger, 0, 100) == b"ledger"


def test_an_upload_id_from_before_a_restore_names_no_new_upload(cluster):
    (port,) = start(cluster, 1)[0]

    def begin_upload():
        return re.search("<UploadId>(.*)</UploadId>", s3(connect(port), "POST", "key?uploads")[1].decode())[1]

    cluster.nodes[0].dog("catalog", "save", "s3", "monday")
    old = begin_upload()
    cluster.nodes[0].dog("catalog", "restore", "s3", "monday", "--yes")
    new = begin_upload()
    assert s3(connect(port), "PUT", f"key?partNumber=1&uploadId={old}", b"old")[0] == 404
    assert s3(connect(port), "PUT", f"key?partNumber=1&uploadId={new}", b"new")[0] == 200
