#!/usr/bin/python3
"""Sends the object store requests that it must refuse, and checks that they change nothing.

test-http-guards.py CHECK URL [ARGUMENT...]

CHECK is one of the functions in CHECKS; the users `tester` and `guest` must exist
"""

import base64
import hashlib
import hmac
import http.client
import json
import os
import signal
import socket
import subprocess
import sys
import time
import zlib
from urllib.parse import quote, urlsplit

KEYS = {"tester": ("TESTACCESSKEY", "test-secret-key-of-forty-characters-0000"), "guest": ("GUESTKEY", "guest-secret")}
HOST = urlsplit(sys.argv[2]).netloc
failures = []


def expect(what, got, wanted):
    if got != wanted:
        failures.append(what)
        print(f"{what}: {str(got)[:300]} instead of {wanted}")


def send(method, url, body=b"", headers=None):
    link = http.client.HTTPConnection(HOST, timeout=600)  # a sanitized node parses megabytes of JSON slowly
    link.request(method, url, body, headers or {})
    reply = link.getresponse()
    reply.body = reply.read()
    link.close()
    return reply


def sign(user, now, text):
    key = b"AWS4" + KEYS[user][1].encode()
    for part in (now[:8], "us-east-1", "s3", "aws4_request"):
        key = hmac.digest(key, part.encode(), "sha256")
    return hmac.digest(key, text.encode(), "sha256").hex()


def presign(method, path, query=None, headers=None, user="tester"):
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    scope = now[:8] + "/us-east-1/s3/aws4_request"
    signed = dict(headers or {}, host=HOST)
    names = ";".join(sorted(signed))
    query = dict(
        query or {},
        **{
            "X-Amz-Algorithm": "AWS4-HMAC-SHA256",
            "X-Amz-Credential": f"{KEYS[user][0]}/{scope}",
            "X-Amz-Date": now,
            "X-Amz-Expires": "300",
            "X-Amz-SignedHeaders": names,
        },
    )
    query = "&".join(f"{name}={quote(query[name], safe='')}" for name in sorted(query))
    request = "\n".join(
        [
            method,
            path,
            query,
            "".join(f"{name}:{signed[name]}\n" for name in sorted(signed)),
            names,
            signed.get("x-amz-content-sha256", "UNSIGNED-PAYLOAD"),
        ]
    )
    text = "\n".join(["AWS4-HMAC-SHA256", now, scope, hashlib.sha256(request.encode()).hexdigest()])
    return f"{path}?{query}&X-Amz-Signature={sign(user, now, text)}"


def s3(method, path, body=b"", query=None, headers=None, user="tester"):
    return send(method, presign(method, path, query, headers, user), body, headers)


def swift_as(user):
    token = send("GET", "/auth/v1.0", headers={"X-Auth-User": user, "X-Auth-Key": KEYS[user][1]}).headers[
        "X-Auth-Token"
    ]
    return lambda method, path, body=b"", headers=None: send(
        method, "/v1/AUTH_tester" + path, body, {"X-Auth-Token": token, **(headers or {})}
    )


def make(bucket, *keys):
    assert s3("PUT", "/" + bucket).status == 200
    for key in keys:
        assert s3("PUT", f"/{bucket}/{quote(key)}", key.encode()).status == 200


def allow(action, resource, effect="Allow", **more):
    return {"Effect": effect, "Principal": "*", "Action": action, "Resource": "arn:aws:s3:::" + resource, **more}


def deny(action, resource, **more):
    return allow(action, resource, "Deny", **more)


def set_policy(bucket, *statements, status=204):
    expect(
        f"policy {statements}",
        s3("PUT", "/" + bucket, json.dumps({"Statement": statements}), {"policy": ""}).status,
        status,
    )


def post_form(bucket, fields, headers=None):
    parts = [
        f'--b\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'
        for name, value in {**fields, "file": "x"}.items()
    ]
    return send(
        "POST",
        "/" + bucket,
        "".join(parts) + "--b--\r\n",
        {"Content-Type": "multipart/form-data; boundary=b", **(headers or {})},
    )


def unsigned_headers():
    make("links", "secret")
    link = presign("PUT", "/links/upload")
    expect("the link's proper use", send("PUT", link, b"hello").status, 200)
    for header in (
        {"x-amz-acl": "public-read"},
        {"x-amz-copy-source": "/links/secret"},
        {"x-amz-meta-a": "b"},
        {"x-amz-new": "1"},
    ):
        expect(f"unsigned {header}", send("PUT", link, b"", header).status, 403)
    expires = str(int(time.time()) + 300)
    signature = base64.b64encode(
        hmac.digest(KEYS["tester"][1].encode(), f"PUT\n\n\n{expires}\n/links/upload".encode(), "sha1")
    )
    link = f"/links/upload?AWSAccessKeyId={KEYS['tester'][0]}&Expires={expires}&Signature={quote(signature, safe='')}"
    expect("a version 2 link", send("PUT", link, b"hello").status, 200)
    expect("... with an added parameter", send("PUT", link + "&x-amz-copy-source=/links/secret").status, 403)
    expect("the object", (s3("GET", "/links/upload").body, send("GET", "/links/upload").status), (b"hello", 403))
    s3("PUT", "/links/upload", query={"x-amz-copy-source": "/links/secret"})
    expect("a signed parameter acts as a header", s3("GET", "/links/upload").body, b"secret")

    swift = swift_as("tester")
    swift("POST", "", headers={"X-Account-Meta-Temp-URL-Key": "key"})
    swift("PUT", "/links/large?multipart-manifest=put", '[{"path": "/links/secret"}]')

    def temporary(method, name):
        path = "/v1/AUTH_tester/links/" + name
        signature = hmac.digest(b"key", f"{method}\n{expires}\n{path}".encode(), "sha256").hex()
        return f"{path}?temp_url_sig={signature}&temp_url_expires={expires}"

    expect("a temporary URL", send("PUT", temporary("PUT", "temp"), b"hello").status, 201)
    for method, name, more, body, headers in (
        ("PUT", "temp", "", b"", {"X-Copy-From": "/links/secret"}),
        ("COPY", "secret", "", b"", {"Destination": "/links/temp"}),
        ("PUT", "temp", "&multipart-manifest=put", '[{"path": "/links/secret"}]', {}),
        ("PUT", "temp", "", b"", {"X-Object-Manifest": "links/secret"}),
        ("DELETE", "large", "&multipart-manifest=delete", b"", {}),
    ):
        expect(
            f"temporary {method} {more} {headers}",
            send(method, temporary(method, name) + more, body, headers).status,
            400,
        )
    expect("the objects", [swift("GET", "/links/" + name).body for name in ("temp", "secret")], [b"hello", b"secret"])


def unknown_operations():
    make("unknown", "k", "src")
    make("empty")
    for method, query, headers in (
        ("PUT", {"annotation": "", "annotationName": "n"}, {}),
        ("DELETE", {"annotation": ""}, {}),
        ("GET", {"annotation": ""}, {}),
        ("PUT", {"encryption": ""}, {}),
        ("PUT", {"partNumber": "1"}, {}),
        ("PUT", {"versionId": "null"}, {}),
        ("PUT", {"renameObject": ""}, {"x-amz-rename-source": "unknown/src"}),
        ("PUT", {}, {"x-amz-write-offset-bytes": "1"}),
        ("PUT", {"x-amz-write-offset-bytes": "1"}, {}),
        ("PUT", {}, {"x-amz-checksum-sha512": "AA=="}),
        ("PUT", {}, {"content-range": "bytes 1-1/2"}),
        ("PUT", {}, {"x-amz-content-sha256": "STREAMING-NEW"}),
        ("PUT", {}, {"x-amz-copy-source": "/unknown/src", "x-amz-copy-source-range": "bytes=0-1"}),
    ):
        expect(f"{method} {query} {headers}", s3(method, "/unknown/k", b"", query, headers).status, 501)
    expect("a malformed condition", s3("DELETE", "/unknown/k", headers={"x-amz-if-match-size": "many"}).status, 400)
    expect("a bucket's sub-resource", s3("DELETE", "/empty", query={"metadataConfiguration": ""}).status, 501)
    set_policy("unknown", allow("s3:PutObject", "unknown/*"))
    encrypted = {"key": "k", "x-amz-server-side-encryption": "AES256"}
    expect("a form with encryption", post_form("unknown", encrypted).status, 501)
    for lock in ({"x-amz-object-lock-mode": "COMPLIANCE"}, {"x-amz-object-lock-legal-hold": "ON"}):
        expect(f"{lock} in a bucket without locks", s3("PUT", "/unknown/k", headers=lock).status, 400)
        expect("... in a form", post_form("unknown", {"key": "k", **lock}).status, 400)
    swift = swift_as("tester")
    for method, path, headers in (
        ("PUT", "/unknown/k", {"X-Symlink-Target": "unknown/src"}),
        ("PUT", "/unknown/k?extract-archive=tar", {}),
        ("DELETE", "/unknown/k?version-id=1", {}),
        ("DELETE", "/empty?bulk-delete", {}),
        ("POST", "/unknown", {"X-Versions-Location": "empty"}),
    ):
        expect(f"Swift {method} {path} {headers}", swift(method, path, b"", headers).status, 501)
    expect(
        "the object and the bucket",
        (s3("GET", "/unknown/k", query={"v": "2", "x-id": "GetObject"}).body, s3("HEAD", "/empty").status),
        (b"k", 200),
    )
    swift("PUT", "/unknown/large?multipart-manifest=put", '[{"path": "/unknown/src"}]')
    replace = {"x-amz-copy-source": "/unknown/large", "x-amz-metadata-directive": "REPLACE"}
    expect("a copy that would lose the segments", s3("PUT", "/unknown/k", headers=replace).status, 501)


def bodies():
    make("bodies", "k")
    upload = s3("POST", "/bodies/k", query={"uploads": ""}).body.split(b"UploadId>")[1][:-2].decode()
    etag = s3("PUT", "/bodies/k", b"part", {"uploadId": upload, "partNumber": "1"}).headers["ETag"]
    acl, tags = "<AccessControlPolicy><AccessControlList/></AccessControlPolicy>", "<Tagging><TagSet/></Tagging>"
    for method, path, query, text in (
        ("PUT", "/bodies2", {}, "<CreateBucketConfiguration/>"),
        ("PUT", "/bodies", {"tagging": ""}, tags),
        ("PUT", "/bodies/k", {"tagging": ""}, tags),
        ("PUT", "/bodies", {"acl": ""}, acl),
        ("PUT", "/bodies/k", {"acl": ""}, acl),
        ("PUT", "/bodies", {"policy": ""}, json.dumps({"Statement": allow("s3:GetObject", "bodies/*")})),
        (
            "POST",
            "/bodies/k",
            {"uploadId": upload},
            f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
            "</CompleteMultipartUpload>",
        ),
        (
            "PUT",
            "/bodies",
            {"versioning": ""},
            "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
        ),
        ("POST", "/bodies", {"delete": ""}, "<Delete><Object><Key>k</Key></Object></Delete>"),
        ("PUT", "/bodies/k", {}, "data"),
    ):
        body = text.encode()
        digests = {
            "x-amz-content-sha256": hashlib.sha256(body).hexdigest(),
            "content-md5": base64.b64encode(hashlib.md5(body).digest()).decode(),
        }
        if "uploadId" not in query:
            digests["x-amz-checksum-crc32"] = base64.b64encode(zlib.crc32(body).to_bytes(4, "big")).decode()
        for name, value in digests.items():
            expect(
                f"{path} {query} against its {name}", s3(method, path, body + b" ", query, {name: value}).status, 400
            )
        expect(f"{path} {query} as it was signed", s3(method, path, body, query, digests).status // 100, 2)
    chunked = {"content-encoding": "aws-chunked", "x-amz-decoded-content-length": "1"}
    for headers in (
        {"x-amz-content-sha256": "0" * 64, **chunked},
        {"x-amz-content-sha256": "0" * 63},
        {
            "x-amz-content-sha256": "STREAMING-UNSIGNED-PAYLOAD-TRAILER",
            "x-amz-trailer": "x-amz-checksum-crc32",
            **chunked,
        },
    ):
        expect(f"an upload with {headers}", s3("PUT", "/bodies/k", b"1\r\nx\r\n0\r\n\r\n", headers=headers).status, 400)
    for key in ("k&#0;2", "k<![CDATA[2]]>"):
        expect(
            f"the key {key}",
            s3("POST", "/bodies", f"<Delete><Object><Key>{key}</Key></Object></Delete>", {"delete": ""}).status,
            400,
        )
    expect("the object", s3("GET", "/bodies/k").body, b"data")
    short = s3("PUT", "/bodies/short", b"ba", headers={"x-amz-checksum-crc32": "dv+Mqg=="})  # of b"bar"
    expect("the connection after a body that may be cut short", (short.status, short.will_close), (400, True))


def policies():
    make("rules", "blobs/sha256:1", "private", "home/guest/a", "pub/a")
    owner, guest = swift_as("tester"), swift_as("guest")
    set_policy(
        "rules", allow("s3:GetObject", "rules/blobs/sha256:*"), allow("s3:GetObject", "rules/home/${aws:username}/*")
    )
    for key, status in (("blobs/sha256%3A1", 200), ("home/guest/a", 200), ("private", 403)):
        expect(
            f"a guest reads {key}",
            (s3("GET", "/rules/" + key, user="guest").status, guest("GET", "/rules/" + key).status),
            (status, status),
        )

    set_policy(
        "rules", allow(["s3:ListBucket", "s3:GetObject"], "rules*", Condition={"StringLike": {"s3:prefix": "pub/*"}})
    )
    expect(
        "a listing of the prefix",
        (send("GET", "/rules?prefix=pub/").status, guest("GET", "/rules?prefix=pub/").status),
        (200, 200),
    )
    expect("a prefix in a header", send("GET", "/rules", headers={"prefix": "pub/"}).status, 403)
    expect("a prefix on a read", send("GET", "/rules/private?prefix=pub/").status, 403)
    expect("a prefix that Swift's path replaces", guest("GET", "/rules?prefix=pub/&path=").status, 403)

    set_policy("rules", allow("s3:PutObject", "rules/*", Condition={"StringEquals": {"s3:x-amz-acl": "private"}}))
    expect("a form within the policy", post_form("rules", {"key": "f", "acl": "private"}).status, 204)
    expect(
        "a form beside it", post_form("rules", {"key": "f", "acl": "public-read"}, {"x-amz-acl": "private"}).status, 403
    )
    expect("an S3 header in Swift", guest("PUT", "/rules/f", b"x", {"x-amz-acl": "private"}).status, 403)

    owner("PUT", "/rules/large?multipart-manifest=put", '[{"path": "/rules/private"}]')
    owner("PUT", "/rules/dynamic", headers={"X-Object-Manifest": "rules/priv"})
    set_policy(
        "rules",
        deny(["s3:DeleteObject", "s3:PutObjectAcl"], "rules/*"),
        deny(["s3:GetObject", "s3:PutObject"], "rules/private"),
        deny(["s3:ListBucket", "s3:DeleteBucket", "s3:PutBucketAcl"], "rules"),
    )
    for method, path, headers in (
        ("DELETE", "/rules/pub/a", {}),
        ("POST", "/rules/pub/a", {"X-Delete-After": "1"}),
        ("GET", "/rules/private", {}),
        ("PUT", "/rules/private", {}),
        ("PUT", "/rules/copy", {"X-Copy-From": "/rules/private"}),
        ("GET", "/rules/dynamic", {}),
        ("COPY", "/rules/pub/a", {"Destination": "/rules/private"}),
        ("GET", "/rules", {}),
        ("DELETE", "/rules", {}),
        ("POST", "/rules", {"X-Container-Read": ".r:*"}),
    ):
        expect(f"Swift {method} {path} {headers}", owner(method, path, b"", headers).status, 403)
    expect("a bulk delete", b"403 Forbidden" in owner("POST", "?bulk-delete", "rules/pub/a").body, True)
    expect("a denied segment", (owner("GET", "/rules/large").status, s3("GET", "/rules/large").status), (409, 403))
    expect("an ACL with the upload", s3("PUT", "/rules/pub/a", headers={"x-amz-acl": "public-read"}).status, 403)
    expect("the object", s3("GET", "/rules/pub/a").body, b"pub/a")

    s3("DELETE", "/rules", query={"policy": ""})
    owner("POST", "/rules", headers={"X-Container-Read": ".r:*"})
    block = "".join(f"<{name}>true</{name}>" for name in ("BlockPublicPolicy", "IgnorePublicAcls"))
    s3(
        "PUT",
        "/rules",
        f"<PublicAccessBlockConfiguration>{block}</PublicAccessBlockConfiguration>",
        {"publicAccessBlock": ""},
    )
    set_policy(
        "rules",
        allow("s3:GetObject", "rules/*", Condition={"DateGreaterThan": {"aws:CurrentTime": "2000-01-01T00:00:00Z"}}),
        status=403,
    )
    expect("a public container behind the block", send("GET", "/v1/AUTH_tester/rules/pub/a").status, 401)


def user_text():
    make("texts", "a\x01b")
    for query in ({"response-content-disposition": "a\r\nSet-Cookie: b"}, {"response-set-cookie": "b"}):
        reply = s3("GET", "/texts/a%01b", query=query)
        expect(f"a read with {query}", (reply.status, reply.headers["Set-Cookie"]), (400, None))
    expect(
        "a valid replacement",
        s3("GET", "/texts/a%01b", query={"response-content-type": "a/b"}).headers["Content-Type"],
        "a/b",
    )
    set_policy("texts", allow("s3:PutObject", "texts/*"))
    for fields in ({"success_action_redirect": "/\r\nSet-Cookie: b"}, {"x-amz-meta-a\rSet-Cookie": "b"}):
        expect(f"a form with {fields}", post_form("texts", {"key": "f", **fields}).status, 400)
    rule = "<AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod>"
    rule += "<ExposeHeader>a&#13;&#10;Set-Cookie: b</ExposeHeader>"
    s3("PUT", "/texts", f"<CORSConfiguration><CORSRule>{rule}</CORSRule></CORSConfiguration>", {"cors": ""})
    reply = s3("GET", "/texts", headers={"origin": "http://a.example"})
    expect("a CORS rule", (reply.headers["Access-Control-Allow-Origin"], reply.headers["Set-Cookie"]), ("*", None))
    expect("a key with a control character", b"<Key>a&#1;b</Key>" in reply.body, True)
    for header, closes in (("", True), ("Connection: keep-alive\r\n", False)):
        with socket.create_connection(HOST.rsplit(":", 1), timeout=60) as link:
            link.sendall(f"GET /healthcheck HTTP/1.0\r\n{header}\r\n".encode())
            reply = http.client.HTTPResponse(link)
            reply.begin()
            expect(f"HTTP/1.0 {header}", (reply.read(), reply.will_close), (b"OK", closes))
            if closes and reply.will_close:
                expect("the end of the connection", link.recv(1), b"")


def nested_input():
    make("nested", "x")
    swift = swift_as("tester")

    def deep(n):
        return "[" * n + "]" * n

    expect(
        "a deep manifest",
        swift("PUT", "/nested/m?multipart-manifest=put", f'[{{"path": "/nested/x", "etag": {deep(500000)}}}]').status,
        400,
    )
    xml = "<Delete><Object><Key>y</Key></Object>" + "<a>" * 200000 + "</a>" * 200000 + "</Delete>"
    expect("deep XML", s3("POST", "/nested", xml, {"delete": ""}).status, 400)
    expect("large XML", s3("POST", "/nested", b"", {"delete": ""}, {"content-length": str(87 << 20)}).status, 400)
    expect("a deep policy", s3("PUT", "/nested", '{"Statement":' + deep(9000) + "}", {"policy": ""}).status, 400)
    # Three small manifests that expand to 100 MB of inline data.
    segments = [{"path": "/nested/x"}, {"data": base64.b64encode(bytes(1 << 20)).decode()}]
    for level in range(3):
        assert swift("PUT", f"/nested/m{level}?multipart-manifest=put", json.dumps(segments)).status == 201
        segments = [{"path": f"/nested/m{level}"}] * 10
    expect("manifests that multiply", [swift("HEAD", "/nested/" + name).status for name in ("m1", "m2")], [200, 409])


def quota():
    """The bucket `limited` has a quota of 1 MB."""
    upload = {"uploadId": s3("POST", "/limited/k", query={"uploads": ""}).body.split(b"UploadId>")[1][:-2].decode()}
    first, second = (s3("PUT", "/limited/k", bytes(600000), {"partNumber": number, **upload}) for number in "12")
    expect(
        "parts, and an object beside them",
        (first.status, second.status, s3("PUT", "/limited/o", bytes(600000)).status),
        (200, 403, 403),
    )
    parts = f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{first.headers['ETag']}</ETag></Part>"
    parts += "</CompleteMultipartUpload>"
    expect(
        "a completion that fails keeps the upload",
        s3("POST", "/limited/k", parts, upload, {"if-match": "x"}).status,
        404,
    )
    expect("completion counts the parts once", s3("POST", "/limited/k", parts, upload).status, 200)


def former_holder(pid, relay_url, *revoke):
    """Process `pid` serves URL. While it is paused, the command `revoke` removes the key of `guest`."""
    global HOST
    direct, revoked, relayed = (
        http.client.HTTPConnection(host, timeout=60) for host in (HOST, HOST, urlsplit(relay_url).netloc)
    )

    def ask(link, user):
        global HOST
        HOST = f"{link.host}:{link.port}"
        link.request("GET", presign("GET", "/first/k", user=user))

    assert s3("PUT", "/first/k", b"k").status == 200  # a bucket of the first catalog
    set_policy("first", allow("s3:GetObject", "first/*"))
    for link in (direct, revoked, relayed):
        ask(link, "guest")
        assert link.getresponse().read() == b"k"
    os.kill(int(pid), signal.SIGSTOP)
    try:
        ask(relayed, "tester")
        expect("a read on a connection to another node", relayed.getresponse().read(), b"k")
        deadline = time.monotonic() + 60
        while subprocess.run(revoke, check=False).returncode != 0:
            assert time.monotonic() < deadline, "no other node takes over"
        assert s3("PUT", "/first/k", b"new").status == 200
        ask(direct, "tester")
        ask(revoked, "guest")
    finally:
        os.kill(int(pid), signal.SIGCONT)
    expect("a read at the former holder", direct.getresponse().read(), b"new")
    expect("a removed key at the former holder", revoked.getresponse().status, 403)


CHECKS = (unsigned_headers, unknown_operations, bodies, policies, user_text, nested_input, quota, former_holder)
{check.__name__: check for check in CHECKS}[sys.argv[1]](*sys.argv[3:])
sys.exit(1 if failures else 0)
