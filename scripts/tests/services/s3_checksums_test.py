"""Checksums, trailers and headers, as current S3 clients send them."""
import base64
import datetime
import hashlib
import hmac
import http.client
import re
import zlib

import boto3
import pytest

from local_cluster import TIMEOUT_S, wait_until
from ports import HOST

PARTS = [b"a" * (5 << 20), b"b" * 1000]
WHOLE = b"".join(PARTS)
SIZE_HEADER = "x-amz-transition-default-minimum-object-size"


def encoded(digest):
    return base64.b64encode(digest).decode()


def crc32(data):
    return zlib.crc32(data).to_bytes(4, "big")


def sha256(data):
    return hashlib.sha256(data).digest()


def checksums(**values):
    return {"x-amz-checksum-" + name: value for name, value in values.items()}


class Gateway:
    def __init__(self, port):
        self.port = port

    def ask(self, method, path, body=b"", headers=None):
        connection = http.client.HTTPConnection(HOST, self.port, timeout=TIMEOUT_S)
        connection.request(method, path, body, headers or {})
        reply = connection.getresponse()
        reply.text = reply.read().decode(errors="replace")
        return reply

    def upload(self, begin, end, repeats=1):
        """Sends each part with a CRC32, as boto3 does by default. Returns the replies to the completion."""
        begun = self.ask("POST", "/box/key?uploads", headers=begin).text
        path = "/box/key?uploadId=" + re.search("<UploadId>(.*?)<", begun)[1]
        listed = ""
        for number, part in enumerate(PARTS, 1):
            own = encoded(crc32(part))
            etag = self.ask("PUT", f"{path}&partNumber={number}", part, checksums(crc32=own)).getheader("etag")
            listed += f"<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag>"
            listed += f"<ChecksumCRC32>{own}</ChecksumCRC32></Part>"
        document = f"<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>"
        return [self.ask("POST", path, document, end) for _ in range(repeats)]

    def stored(self, algorithm, path="/box/key"):
        return self.ask("HEAD", path, headers=checksums(mode="ENABLED")).getheader("x-amz-checksum-" + algorithm)


@pytest.fixture
def gateway(cluster):
    port = cluster.ports[20]
    cluster.start(1, "--journal-size", "32", "--poll-us", "0", "--http-anonymous", "--http-port", str(port))
    wait_until("the bucket", lambda: Gateway(port).ask("PUT", "/box").status == 200)
    return Gateway(port)


def test_multipart_checksums(gateway):
    composite = encoded(crc32(b"".join(map(crc32, PARTS))))
    for sent in (composite, composite + "-2"):
        assert gateway.upload(checksums(algorithm="CRC32"), checksums(crc32=sent))[0].status == 200
        assert gateway.stored("crc32") == composite + "-2"
    for wrong in (checksums(crc32=composite + "-3"), checksums(crc32=composite, type="FULL_OBJECT")):
        assert "BadDigest" in gateway.upload(checksums(algorithm="CRC32"), wrong)[0].text

    assert gateway.upload(checksums(algorithm="SHA256"), {})[0].status == 200
    assert gateway.stored("sha256") == encoded(sha256(b"".join(map(sha256, PARTS)))) + "-2"

    assert "BadDigest" in gateway.upload({}, checksums(crc32=encoded(crc32(b"other"))))[0].text
    assert gateway.upload({}, checksums(crc32=encoded(crc32(WHOLE))))[0].status == 200
    assert gateway.upload({}, checksums(sha256=encoded(sha256(WHOLE))))[0].status == 200
    assert gateway.stored("sha256") == encoded(sha256(WHOLE))
    assert gateway.stored("sha256", "/box/key?partNumber=1") is None


def test_nothing_that_is_asked_for_is_dropped(gateway):
    tags = "<Tags><Tag><Key>team</Key><Value>a</Value></Tag></Tags>"
    assert gateway.ask("PUT", "/tagged", f"<CreateBucketConfiguration>{tags}</CreateBucketConfiguration>").status == 200
    assert "<Key>team</Key>" in gateway.ask("GET", "/tagged?tagging").text

    gateway.ask("PUT", "/box?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
    first, repeated = gateway.upload(checksums(algorithm="CRC32"), {}, repeats=2)
    assert repeated.getheader("x-amz-version-id") == first.getheader("x-amz-version-id") is not None

    copy = {"x-amz-copy-source": "/box/key", "x-amz-storage-class": "REDUCED_REDUNDANCY"}
    assert encoded(sha256(WHOLE)) in gateway.ask("PUT", "/box/key", headers=copy | checksums(algorithm="SHA256")).text
    assert (gateway.stored("sha256"), gateway.stored("crc32")) == (encoded(sha256(WHOLE)), None)
    assert gateway.ask("HEAD", "/box/key").getheader("x-amz-storage-class") == "REDUCED_REDUNDANCY"

    rule = "<Rule><Status>Enabled</Status><Filter/><Expiration><Days>8</Days></Expiration></Rule>"
    rules = f"<LifecycleConfiguration>{rule}</LifecycleConfiguration>"
    assert gateway.ask("PUT", "/box?lifecycle", rules, {SIZE_HEADER: "small"}).status == 400
    for sent, expected in (({SIZE_HEADER: "varies_by_storage_class"}, "varies_by_storage_class"),
                           ({}, "all_storage_classes_128K")):
        assert gateway.ask("PUT", "/box?lifecycle", rules, sent).getheader(SIZE_HEADER) == expected
        assert gateway.ask("GET", "/box?lifecycle").getheader(SIZE_HEADER) == expected


def test_an_expired_version_does_not_uncover_an_older_one(cluster, gateway):
    cluster.nodes[0].dog("http", "user", "add", "u", "--access-key", "key", "--secret-key", "secret")
    cluster.nodes[0].dog("bucket", "create", "own", "--owner", "u")
    client = boto3.client("s3", "us-east-1", endpoint_url=f"http://{HOST}:{gateway.port}", aws_access_key_id="key",
                          aws_secret_access_key="secret")
    client.put_bucket_versioning(Bucket="own", VersioningConfiguration={"Status": "Enabled"})
    client.put_object(Bucket="own", Key="key", Body=b"older")
    login = gateway.ask("GET", "/auth/v1.0", headers={"X-Auth-User": "u", "X-Auth-Key": "secret"})
    token = {"X-Auth-Token": login.getheader("X-Auth-Token")}
    assert gateway.ask("PUT", "/v1/AUTH_u/own/key", "newer", token | {"X-Delete-After": "1"}).status == 201
    wait_until("the expiry", lambda: len(client.list_object_versions(Bucket="own")["Versions"]) == 1)
    assert gateway.ask("GET", "/v1/AUTH_u/own/key", headers=token).status == 404


@pytest.mark.parametrize("gap", ["", "\r\n"])
def test_an_empty_line_may_precede_the_signature_of_the_trailers(cluster, gateway, gap):
    cluster.nodes[0].dog("http", "user", "add", "u", "--access-key", "key", "--secret-key", "secret")
    cluster.nodes[0].dog("bucket", "create", "own", "--owner", "u")
    now = datetime.datetime.now(datetime.timezone.utc).strftime("%Y%m%dT%H%M%SZ")
    scope = f"{now[:8]}/us-east-1/s3/aws4_request"
    key = b"AWS4secret"
    for part in scope.split("/"):
        key = hmac.digest(key, part.encode(), "sha256")

    def sign(kind, *lines):
        return hmac.digest(key, "\n".join(["AWS4-HMAC-SHA256" + kind, now, scope, *lines]).encode(), "sha256").hex()

    def hashed(text):
        return sha256(text.encode()).hex()

    mode = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER"
    headers = {"host": f"{HOST}:{gateway.port}", "x-amz-content-sha256": mode, "x-amz-date": now,
               "x-amz-decoded-content-length": "4", "x-amz-trailer": "x-amz-checksum-crc32"}
    names = ";".join(headers)
    listed = "".join(f"{name}:{value}\n" for name, value in headers.items())
    signature = sign("", hashed("\n".join(["PUT", "/own/key", "", listed, names, mode])))
    headers["authorization"] = f"AWS4-HMAC-SHA256 Credential=key/{scope},SignedHeaders={names},Signature={signature}"
    body = ""
    for chunk in ("data", ""):
        signature = sign("-PAYLOAD", signature, hashed(""), hashed(chunk))
        body += f"{len(chunk):x};chunk-signature={signature}\r\n" + (chunk and chunk + "\r\n")
    trailer = f"x-amz-checksum-crc32:{encoded(crc32(b'data'))}\n"
    body += f"{trailer}{gap}x-amz-trailer-signature:{sign('-TRAILER', signature, hashed(trailer))}\r\n\r\n"
    assert gateway.ask("PUT", "/own/key", body, headers).status == 200
    assert gateway.ask("PUT", "/own/key", body.replace("signature:", "signature:0"), headers).status == 403
