#!/usr/bin/python3
"""Drives the object store with boto3 and python-swiftclient, and compares every answer with what it should be.

  http-check.py s3 URL...            features of S3; requests go to the URLs in turn
  http-check.py swift URL            features of Swift
  http-check.py survive URL STARTED  writes for some seconds, and checks that what was acknowledged is there. STARTED is made when it begins.
"""
import hashlib
import itertools
import json
import sys
import time
import urllib.request
from fixed_data import fixed_data

access, secret = "TESTACCESSKEY", "test-secret-key-of-forty-characters-0000"


def s3_client(url, service="s3", **more):
    import boto3
    from botocore.config import Config
    options = Config(signature_version="s3v4", retries={"max_attempts": 10, "mode": "standard"}, connect_timeout=5, read_timeout=20,
                     s3={"addressing_style": "path"}, **more)
    return boto3.client(service, endpoint_url=url, aws_access_key_id=access, aws_secret_access_key=secret, region_name="us-east-1", config=options)


def refused(code, call, **arguments):
    from botocore.exceptions import ClientError
    try:
        call(**arguments)
    except ClientError as error:
        got = error.response["Error"]["Code"]
        assert got == code, f"{got} instead of {code}"
        return
    raise AssertionError(f"not refused with {code}")


def check_s3(urls):
    clients = itertools.cycle([s3_client(url) for url in urls])
    s3 = lambda: next(clients)
    bucket = "boto"
    s3().create_bucket(Bucket=bucket)
    refused("NoSuchKey", s3().get_object, Bucket=bucket, Key="nothing")
    refused("NoSuchBucket", s3().list_objects_v2, Bucket="nothing-there")

    # Metadata, ranges, conditions.
    body = fixed_data(300000)
    etag = s3().put_object(Bucket=bucket, Key="a/ä b", Body=body, Metadata={"colour": "red"}, ContentType="text/x")["ETag"]
    assert etag == '"%s"' % hashlib.md5(body).hexdigest()
    got = s3().get_object(Bucket=bucket, Key="a/ä b")
    assert got["Body"].read() == body and got["Metadata"] == {"colour": "red"} and got["ContentType"] == "text/x"
    assert s3().get_object(Bucket=bucket, Key="a/ä b", Range="bytes=100000-199999")["Body"].read() == body[100000:200000]
    refused("InvalidRange", s3().get_object, Bucket=bucket, Key="a/ä b", Range="bytes=400000-")
    refused("PreconditionFailed", s3().get_object, Bucket=bucket, Key="a/ä b", IfMatch='"x"')

    # Listings.
    for name in ("b", "c/1", "c/2", "d"):
        s3().put_object(Bucket=bucket, Key=name, Body=name.encode())
    listing = s3().list_objects_v2(Bucket=bucket, Delimiter="/")
    assert [o["Key"] for o in listing["Contents"]] == ["b", "d"]
    assert [p["Prefix"] for p in listing["CommonPrefixes"]] == ["a/", "c/"]
    pages = s3().get_paginator("list_objects_v2").paginate(Bucket=bucket, PaginationConfig={"PageSize": 2})
    assert [o["Key"] for page in pages for o in page["Contents"]] == ["a/ä b", "b", "c/1", "c/2", "d"]

    # Parts, copies, deletions.
    part = fixed_data(5 << 20)
    upload = s3().create_multipart_upload(Bucket=bucket, Key="parts")["UploadId"]
    tags = [s3().upload_part(Bucket=bucket, Key="parts", UploadId=upload, PartNumber=n, Body=data)["ETag"] for n, data in ((1, part), (2, b"end"))]
    s3().complete_multipart_upload(Bucket=bucket, Key="parts", UploadId=upload,
                                   MultipartUpload={"Parts": [{"PartNumber": n + 1, "ETag": t} for n, t in enumerate(tags)]})
    s3().copy_object(Bucket=bucket, Key="copy", CopySource={"Bucket": bucket, "Key": "parts"})
    s3().delete_object(Bucket=bucket, Key="parts")
    assert s3().get_object(Bucket=bucket, Key="copy")["Body"].read() == part + b"end"
    gone = s3().delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "b"}, {"Key": "d"}]})
    assert len(gone["Deleted"]) == 2

    # Versions, tags, presigned URLs, anonymous access.
    s3().put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    first = s3().put_object(Bucket=bucket, Key="v", Body=b"1")["VersionId"]
    s3().put_object(Bucket=bucket, Key="v", Body=b"2")
    s3().delete_object(Bucket=bucket, Key="v")
    refused("NoSuchKey", s3().get_object, Bucket=bucket, Key="v")
    assert s3().get_object(Bucket=bucket, Key="v", VersionId=first)["Body"].read() == b"1"
    s3().put_object(Bucket=bucket, Key="t", Body=b"t", Tagging="a=1&b=2")
    assert len(s3().get_object_tagging(Bucket=bucket, Key="t")["TagSet"]) == 2
    link = s3().generate_presigned_url("get_object", Params={"Bucket": bucket, "Key": "t"})
    assert urllib.request.urlopen(link).read() == b"t"
    try:
        urllib.request.urlopen(f"{urls[0]}/{bucket}/t")
        raise AssertionError("anybody may read")
    except urllib.error.HTTPError as error:
        assert error.code == 403
    s3().put_object_acl(Bucket=bucket, Key="t", ACL="public-read")
    assert urllib.request.urlopen(f"{urls[0]}/{bucket}/t").read() == b"t"

    # What is not offered is refused when it is asked for, and there is none of it otherwise.
    rule = {"Rules": [{"Status": "Enabled", "Prefix": "", "Transitions": [{"Days": 1, "StorageClass": "GLACIER"}]}]}
    refused("InvalidStorageClass", s3().put_bucket_lifecycle_configuration, Bucket=bucket, LifecycleConfiguration=rule)
    refused("NoSuchLifecycleConfiguration", s3().get_bucket_lifecycle_configuration, Bucket=bucket)
    s3().delete_bucket_lifecycle(Bucket=bucket)
    assert "LoggingEnabled" not in s3().get_bucket_logging(Bucket=bucket)
    refused("InvalidAction", s3_client(urls[0], "iam").list_users)

    listing = s3().list_object_versions(Bucket=bucket)
    for entry in listing.get("Versions", []) + listing.get("DeleteMarkers", []):
        s3().delete_object(Bucket=bucket, Key=entry["Key"], VersionId=entry["VersionId"])
    s3().delete_bucket(Bucket=bucket)


def check_swift(url):
    import swiftclient
    c = swiftclient.Connection(authurl=url + "/auth/v1.0", user="test:tester", key="testing", retries=3)
    c.put_container("swift", {"X-Container-Meta-Colour": "red"})
    assert c.head_container("swift")["x-container-meta-colour"] == "red"
    body = fixed_data(100000)
    assert c.put_object("swift", "dir/one", body, headers={"X-Object-Meta-Size": "big"}) == hashlib.md5(body).hexdigest()
    headers, got = c.get_object("swift", "dir/one")
    assert got == body and headers["x-object-meta-size"] == "big"
    c.put_object("swift", "two", b"22")
    assert [o.get("name", o.get("subdir")) for o in c.get_container("swift", delimiter="/")[1]] == ["dir/", "two"]
    manifest = json.dumps([{"path": "/swift/dir/one"}, {"path": "/swift/two"}])
    c.put_object("swift", "static", manifest, query_string="multipart-manifest=put")
    assert c.get_object("swift", "static")[1] == body + b"22"
    c.put_object("swift", "dynamic", b"", headers={"X-Object-Manifest": "swift/t"})
    assert c.get_object("swift", "dynamic")[1] == b"22"
    c.copy_object("swift", "two", "/swift/three")
    request = urllib.request.Request(url + "/info%20more", headers={"X-Auth-Token": c.get_auth()[1]})
    try:
        urllib.request.urlopen(request)
        raise AssertionError("a bad URL is answered")
    except urllib.error.HTTPError as error:  # as Swift says it, not S3
        assert error.code == 412
    for entry in c.get_container("swift")[1]:
        c.delete_object("swift", entry["name"])
    c.delete_container("swift")
    try:
        swiftclient.Connection(authurl=url + "/auth/v1.0", user="test:tester", key="wrong", retries=0).get_auth()
        raise AssertionError("a wrong key is accepted")
    except swiftclient.ClientException:
        pass


def check_survival(url, started):
    s3 = s3_client(url)
    s3.create_bucket(Bucket="survive")
    acknowledged, longest = {}, 0.0
    end = time.monotonic() + 12
    for n in itertools.count():
        if time.monotonic() > end:
            break
        body = fixed_data(200000 if n % 5 == 0 else 2000)
        begin = time.monotonic()
        try:
            acknowledged[f"key{n}"] = s3.put_object(Bucket="survive", Key=f"key{n}", Body=body)["ETag"]
        except Exception as error:  # not acknowledged: it may be there or not
            print("refused:", error)
        longest = max(longest, time.monotonic() - begin)
        if n == 20:
            open(started, "w").close()
    for key, etag in acknowledged.items():
        got = s3.get_object(Bucket="survive", Key=key)
        assert got["ETag"] == etag and '"%s"' % hashlib.md5(got["Body"].read()).hexdigest() == etag, key
    print(f"{len(acknowledged)} objects are there; the longest request took {longest:.1f} s")
    for key in acknowledged:
        s3.delete_object(Bucket="survive", Key=key)
    assert len(acknowledged) > 20


{"s3": lambda *a: check_s3(a), "swift": check_swift, "survive": check_survival}[sys.argv[1]](*sys.argv[2:])
