#!/usr/bin/python3
"""The client of test-s3-features.sh: test-s3-features.py CHECK URL_WITH_ANONYMOUS URL"""

import http.client
import json
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta, timezone
from urllib.parse import urlsplit

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

ANONYMOUS_URL, URL = sys.argv[2:]
NOW = datetime.now(timezone.utc).replace(microsecond=0)
DAY = timedelta(days=1)
BYPASS = {"BypassGovernanceRetention": True}
alice, bob = (
    boto3.client("s3", "us-east-1", endpoint_url=URL, aws_access_key_id=user, aws_secret_access_key="secret-of-" + user,
                 config=Config(signature_version="s3v4", retries={"max_attempts": 8}))
    for user in ("alice", "bob")
)


def refused(code, call, **arguments):
    try:
        call(**arguments)
    except ClientError as error:
        assert error.response["Error"]["Code"] == code, error
    else:
        raise AssertionError(f"accepted: {arguments}")


def send(method, path, body=b"", headers=None, url=URL):
    link = http.client.HTTPConnection(urlsplit(url).netloc, timeout=60)
    link.request(method, path, body, headers or {})
    reply = link.getresponse()
    reply.body = reply.read()
    link.close()
    return reply


def swift(method, path, headers=None):
    login = send("GET", "/auth/v1.0", headers={"X-Auth-User": "alice", "X-Auth-Key": "secret-of-alice"})
    token = {"X-Auth-Token": login.headers["X-Auth-Token"]}
    return send(method, "/v1/AUTH_alice" + path, headers={**token, **(headers or {})})


def put(bucket, key, **more):
    """Returns the arguments that name the new version."""
    reply = alice.put_object(Bucket=bucket, Key=key, Body=b"data", **more)
    return {"Bucket": bucket, "Key": key, "VersionId": reply.get("VersionId", "null")}


def retain(mode):
    return {"ObjectLockMode": mode, "ObjectLockRetainUntilDate": NOW + DAY}


def enable_lock(bucket, **more):
    alice.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    alice.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled", **more})


def allow(bucket, action, resource, **more):
    statement = {"Effect": "Allow", "Principal": "*", "Action": action, "Resource": f"arn:aws:s3:::{bucket}{resource}"}
    alice.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": {**statement, **more}}))


def contents(bucket):
    listing = {**alice.list_object_versions(Bucket=bucket), **alice.list_multipart_uploads(Bucket=bucket)}
    return [[entry["Key"] for entry in listing.get(kind, [])] for kind in ("Versions", "DeleteMarkers", "Uploads")]


def wait_for(bucket, versions, markers=(), uploads=()):
    deadline = time.monotonic() + 120
    while (found := contents(bucket)) != [versions, list(markers), list(uploads)]:
        assert time.monotonic() < deadline, found
        time.sleep(0.2)


def locks():
    alice.create_bucket(Bucket="locks", ObjectLockEnabledForBucket=True, ACL="public-read-write")
    governed = put("locks", "governed", ACL="public-read", **retain("GOVERNANCE"))
    strict, held = put("locks", "strict", **retain("COMPLIANCE")), put("locks", "held", ObjectLockLegalHoldStatus="ON")
    for version, bypass in ((governed, {}), (strict, BYPASS), (held, BYPASS)):
        alice.put_object_tagging(**version, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
        put("locks", version["Key"])
        alice.delete_object(Bucket="locks", Key=version["Key"])
        refused("AccessDenied", alice.delete_object, **version, **bypass)
        entry = {"Key": version["Key"], "VersionId": version["VersionId"]}
        reply = alice.delete_objects(Bucket="locks", Delete={"Objects": [entry]}, **bypass)
        assert reply["Errors"][0]["Code"] == "AccessDenied"
        assert alice.get_object(**version)["Body"].read() == b"data"
    refused("AccessDenied", alice.put_object_retention, **strict, Retention={}, **BYPASS)
    suspended = {"Status": "Suspended"}
    refused("InvalidBucketState", alice.put_bucket_versioning, Bucket="locks", VersioningConfiguration=suspended)
    alice.copy_object(Bucket="locks", Key="copy", CopySource=dict(strict))
    assert "ObjectLockMode" not in alice.head_object(Bucket="locks", Key="copy")

    # An ACL gives no rights over locks; a policy does.
    assert "ObjectLockMode" not in bob.head_object(**governed)
    refused("AccessDenied", bob.delete_object, **governed, **BYPASS)
    refused("AccessDenied", bob.put_object_legal_hold, **held, LegalHold={"Status": "OFF"})
    refused("AccessDenied", bob.put_object, Bucket="locks", Key="k", **retain("COMPLIANCE"))
    allow("locks", "s3:PutObjectRetention", "/*", Condition={"StringEquals": {"s3:object-lock-mode": "GOVERNANCE"}})
    refused("AccessDenied", bob.put_object, Bucket="locks", Key="k", **retain("COMPLIANCE"))
    bob.put_object(Bucket="locks", Key="k", **retain("GOVERNANCE"))
    allow("locks", "s3:BypassGovernanceRetention", "/*")
    bob.delete_object(**governed, **BYPASS)
    refused("NoSuchVersion", alice.get_object, **governed)


def default_retention():
    alice.create_bucket(Bucket="default")
    refused("BucketAlreadyOwnedByYou", alice.create_bucket, Bucket="default", ObjectLockEnabledForBucket=True)
    enable_lock("default", Rule={"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 2}})
    alice.copy_object(Bucket="default", Key="copy", CopySource=put("default", "put"))
    upload = {"Bucket": "default", "Key": "parts"}
    upload["UploadId"] = alice.create_multipart_upload(**upload, ObjectLockLegalHoldStatus="ON")["UploadId"]
    etag = alice.upload_part(**upload, PartNumber=1, Body=b"data")["ETag"]
    alice.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    hold = {"x-amz-object-lock-legal-hold": "ON"}
    fields = {**alice.generate_presigned_post("default", "form", dict(hold), [hold])["fields"], "file": "data"}
    form = "".join(f'--b\r\nContent-Disposition: form-data; name="{k}"\r\n\r\n{v}\r\n' for k, v in fields.items())
    send("POST", "/default", form + "--b--\r\n", {"Content-Type": "multipart/form-data; boundary=b"})
    swift("PUT", "/default/swift")
    swift("COPY", "/default/parts", {"Destination": "/default/swift-copy"})
    for key in ("put", "copy", "parts", "form", "swift", "swift-copy"):
        head = alice.head_object(Bucket="default", Key=key)
        assert (head["ObjectLockMode"], (head["ObjectLockRetainUntilDate"] - NOW).days) == ("COMPLIANCE", 2), key
        assert ("ObjectLockLegalHoldStatus" in head) == (key in ("parts", "form")), key
    for headers in ({"X-Delete-After": "1"}, {"X-Object-Manifest": "default/put"}):
        assert swift("PUT", "/default/refused", headers).status == 400


def swift_locks():
    alice.create_bucket(Bucket="swift", ObjectLockEnabledForBucket=True)
    version = put("swift", "k", **retain("GOVERNANCE"))
    for headers in ({"X-Delete-After": "1"}, {"X-Object-Manifest": "swift/other"}):
        assert swift("POST", "/swift/k", headers).status == 403
    assert swift("PUT", "/swift/expiring", {"X-Delete-After": "1000"}).status == 201
    alice.put_object_legal_hold(Bucket="swift", Key="expiring", LegalHold={"Status": "ON"})
    assert "X-Delete-At" not in swift("HEAD", "/swift/expiring").headers
    assert swift("COPY", "/swift/expiring", {"Destination": "/swift/k"}).status == 201
    assert [swift("DELETE", path).status for path in ("/swift/k", "/swift")] == [204, 409]
    assert alice.get_object(**version)["Body"].read() == b"data"


def slow_upload():
    alice.create_bucket(Bucket="slow", ACL="public-read-write")
    version = put("slow", "k")
    with socket.create_connection((urlsplit(URL).hostname, urlsplit(URL).port), 60) as link:
        replies = link.makefile("rb")
        link.sendall(b"PUT /slow/k HTTP/1.1\r\nHost: s3\r\nContent-Length: 3\r\nExpect: 100-continue\r\n\r\n")
        assert b" 100 " in replies.readline() + replies.readline()
        enable_lock("slow")
        alice.put_object_legal_hold(**version, LegalHold={"Status": "ON"})
        link.sendall(b"new")
        assert replies.readline().split()[1] in (b"403", b"200")  # refused, or stored as a new version
    assert alice.get_object(**version)["Body"].read() == b"data"


def set_rules(bucket, **by_prefix):
    rules = [{"ID": name, "Status": "Enabled", "Filter": {"Prefix": name}, **rule} for name, rule in by_prefix.items()]
    alice.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": rules})
    assert alice.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"] == rules


def lifecycle():
    soon, old = {"Expiration": {"Days": 1}}, {"NoncurrentVersionExpiration": {"NoncurrentDays": 1}}
    alice.create_bucket(Bucket="versions", ObjectLockEnabledForBucket=True)
    alice.create_bucket(Bucket="plain")
    with ThreadPoolExecutor(8) as pool:  # more than one batch of each
        list(pool.map(lambda _: put("versions", "many"), range(210)))
        list(pool.map(lambda _: alice.create_multipart_upload(Bucket="plain", Key="upload"), range(210)))
    newest = [put("versions", "many") for _ in range(3)]
    put("versions", "all-free")
    put("versions", "all-held", ObjectLockLegalHoldStatus="ON")
    put("versions", "all-retained", **retain("GOVERNANCE"))
    keep_two = {"NoncurrentVersionExpiration": {"NoncurrentDays": 1, "NewerNoncurrentVersions": 2}}
    set_rules("versions", all={**soon, **old}, many=keep_two)

    refused("InvalidStorageClass", set_rules, bucket="plain", a={"Transitions": [{"StorageClass": "GLACIER"}]})
    for key in ("a", "date", "disabled", "later", "soon", "tag-no", "upload"):
        put("plain", key)
    put("plain", "tag-yes", Tagging="a=b")
    set_rules("plain", date={"Expiration": {"Date": datetime(2020, 1, 1, tzinfo=timezone.utc)}},
              disabled={**soon, "Status": "Disabled"}, later={"Expiration": {"Days": 10000}}, soon=soon,
              tag={**soon, "Filter": {"And": {"Prefix": "tag", "Tags": [{"Key": "a", "Value": "b"}]}}},
              upload={"AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 1}})
    assert alice.head_object(Bucket="plain", Key="later")["Expiration"].endswith('00:00:00 GMT", rule-id="later"')
    assert "AbortRuleId" not in alice.create_multipart_upload(Bucket="plain", Key="soon")
    assert alice.create_multipart_upload(Bucket="plain", Key="upload")["AbortRuleId"] == "upload"
    wait_for("plain", ["a", "disabled", "later", "tag-no", "upload"], uploads=["soon"])
    wait_for("versions", ["all-held", "all-retained"] + 3 * ["many"], ["all-held", "all-retained"])
    for version in newest:
        alice.head_object(**version)


def after_restart():
    held, retained = (
        {"Bucket": "versions", "Key": entry["Key"], "VersionId": entry["VersionId"]}
        for entry in alice.list_object_versions(Bucket="versions", Prefix="all")["Versions"]
    )
    refused("AccessDenied", alice.delete_object, **retained)
    alice.put_object_legal_hold(**held, LegalHold={"Status": "OFF"})
    wait_for("versions", ["all-retained"] + 3 * ["many"], ["all-retained"])


def variables():
    alice.create_bucket(Bucket="homes")
    allow("homes", "s3:PutObject", "/${aws:username, 'guests'}/*")
    bob.put_object(Bucket="homes", Key="bob/k")
    refused("AccessDenied", bob.put_object, Bucket="homes", Key="guests/k")
    assert [send("PUT", path).status for path in ("/homes/guests/k", "/homes/bob/k")] == [200, 403]
    allow("homes", "s3:ListBucket", "", Condition={"StringLike": {"s3:prefix": "${aws:userid}/*"}})
    assert bob.list_objects_v2(Bucket="homes", Prefix="bob/")["KeyCount"] == 1
    refused("AccessDenied", bob.list_objects_v2, Bucket="homes", Prefix="guests/")


def anonymous():
    alice.create_bucket(Bucket="members", ACL="authenticated-read")
    put("members", "k", ACL="authenticated-read")
    for request in ("GET /members", "GET /members/k", "PUT /members/k", "DELETE /members/k", "DELETE /members"):
        assert send(*request.split(), url=ANONYMOUS_URL).status == 403, request
    assert send("PUT", "/one/k", headers={"x-amz-copy-source": "/members/k"}, url=ANONYMOUS_URL).status == 403
    assert b"members" not in send("GET", "/", url=ANONYMOUS_URL).body
    assert send("GET", "/v1/AUTH_alice/members/k", url=ANONYMOUS_URL).status == 401
    assert send("PUT", "/new-bucket").status == 403
    assert send("DELETE", "/three", url=ANONYMOUS_URL).status == 204


CHECKS = (locks, default_retention, swift_locks, slow_upload, lifecycle, after_restart, variables, anonymous)
{check.__name__: check for check in CHECKS}[sys.argv[1]]()
