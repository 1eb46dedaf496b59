#!/usr/bin/env python3
"""The client of test-service-pools.sh: test-service-pools.py HTTP_HOST:PORT NFS_HOST:PORT CASE..."""
import http.client
import json
import random
import sys
import time

import boto3
from botocore.exceptions import ClientError

import nfs_client as nfs

MB, DQUOT = 1 << 20, 69
DATA = random.Random(1).randbytes(4 * MB)
BUCKETS = ("one", "two", "three")
s3 = boto3.client("s3", endpoint_url="http://" + sys.argv[1], region_name="us-east-1",
                  aws_access_key_id="ALICE", aws_secret_access_key="secret")
files = nfs.Client(nfs.servers_of(sys.argv[2]))


def request(method, path, headers, body=None):
    connection = http.client.HTTPConnection(sys.argv[1], timeout=60)
    connection.request(method, path, body, headers)
    return connection.getresponse()


def swift(method, path, policy="", body=None):
    token = request("GET", "/auth/v1.0", {"X-Auth-User": "alice", "X-Auth-Key": "secret"}).headers["X-Auth-Token"]
    return request(method, "/v1/AUTH_alice/" + path, {"X-Auth-Token": token, "X-Storage-Policy": policy}, body)


def error_of(call, *arguments, **named):
    try:
        call(*arguments, **named)
    except ClientError as error:
        return error.response["Error"]["Code"]
    except nfs.NfsError as error:
        return error.status
    return None


def create_at(bucket, location):
    s3.create_bucket(Bucket=bucket, CreateBucketConfiguration={"LocationConstraint": location})


def any_location():
    create_at("plain", "west:cold")
    assert s3.get_bucket_location(Bucket="plain")["LocationConstraint"] == "west:cold"


def create():
    create_at("two", "west:fast")
    assert s3.get_bucket_location(Bucket="two")["LocationConstraint"] == "west"
    create_at("region", "fast")
    create_at("ceph", ":default-placement")
    assert error_of(create_at, "bad", ":fsat") == "InvalidLocationConstraint"
    assert error_of(create_at, "plain", ":fast") == "BucketAlreadyOwnedByYou"
    statuses = [swift("PUT", "three", policy).status for policy in ("fsat", "FAST", "fast", "", "default")]
    assert statuses == [400, 201, 202, 202, 409], statuses
    for name in (*BUCKETS, "plain", "region", "ceph"):
        assert swift("HEAD", name).headers["X-Storage-Policy"] == ("fast" if name in BUCKETS else "default"), name
    assert [each["name"] for each in json.load(request("GET", "/info", {}))["swift"]["policies"]] == ["default", "fast"]


def put():
    for name in BUCKETS:
        s3.put_object(Bucket=name, Key="data", Body=DATA)


def free_space(root):
    reply = files.nfs(nfs.FSSTAT, nfs.opaque(root))
    reply.post_op()
    reply.u64()
    return reply.u64()


def write():
    root = files.mount("/home")
    deadline = time.monotonic() + 60
    while free_space(root) != len(DATA):
        assert time.monotonic() < deadline, free_space(root)
        time.sleep(0.05)
    file = files.create(root, "data")
    for at in range(0, len(DATA), MB):
        files.write(file, at, DATA[at:at + MB], 2)
    assert free_space(root) == 0


def refused():
    key = {"Bucket": "two", "Key": "more"}
    upload = s3.create_multipart_upload(**key)["UploadId"]
    errors = [error_of(s3.put_object, **key, Body=b"x"),
              error_of(s3.put_object, Bucket="two", Key="data", Body=DATA[:MB]),
              error_of(s3.copy_object, **key, CopySource="two/data"),
              error_of(s3.upload_part, **key, UploadId=upload, PartNumber=1, Body=DATA)]
    assert set(errors) == {"QuotaExceeded"}, errors
    assert swift("PUT", "three/more", body=b"x").status == swift("PUT", "three/more", body=iter([b"x"])).status == 413
    file = files.lookup(files.mount("/home"), "data")
    assert error_of(files.write, file, len(DATA), b"x") == DQUOT
    # These add nothing to the pool.
    files.write(file, 0, DATA[:MB], 2)
    s3.copy_object(Bucket="two", Key="data", CopySource="two/data", MetadataDirective="REPLACE")
    s3.copy_object(Bucket="plain", Key="data", CopySource="two/data")


def verify():
    for name in BUCKETS:
        assert s3.get_object(Bucket=name, Key="data")["Body"].read() == DATA, name
    file = files.lookup(files.mount("/home"), "data")
    assert b"".join(files.read(file, at, MB) for at in range(0, len(DATA) + MB, MB)) == DATA


def limited():
    file = files.lookup(files.mount("/home"), "data")
    files.socket.settimeout(60)
    began = time.monotonic()
    assert files.read(file, 0, 4096) == DATA[:4096]
    assert files.read(file, MB, MB) == DATA[MB:2 * MB]
    assert time.monotonic() - began > 12


def delete():
    for name in BUCKETS:
        s3.delete_object(Bucket=name, Key="data")
        s3.delete_bucket(Bucket=name)


for case in sys.argv[3:]:
    globals()[case]()
