"""Signature Version 2: URLs and forms as boto3 presigns them by default, used without any SDK, and signed headers."""

# s3-rules 38; access 27

import urllib.error
import urllib.request

import boto3
from botocore.config import Config
from common import CONFIG, client, fails, policy_of, versioned_bucket


def fetch(url, method, body=None, headers=None):
    """Status, headers and body of a reply, whatever it is."""
    request = urllib.request.Request(url, data=body, method=method, headers=headers or {})
    try:
        with urllib.request.urlopen(request) as reply:
            return reply.status, reply.headers, reply.read()
    except urllib.error.HTTPError as error:
        return error.code, error.headers, error.read()


def post(form, **changed):
    """The status with which a form is answered."""
    fields = form["fields"] | changed | {"file": "hello"}
    parts = (f'--b\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n' for name, value in fields.items())
    body = ("".join(parts) + "--b--\r\n").encode()
    return fetch(form["url"], "POST", body, {"Content-Type": "multipart/form-data; boundary=b"})[0]


def headers_and_forms(s3, bucket):
    old = boto3.client("s3", config=CONFIG.merge(Config(signature_version="s3")))
    at = {"Bucket": bucket, "Key": "by header"}
    old.put_object(**at, Body=b"old", Metadata={"a": "b"})
    assert old.get_object(**at)["Body"].read() == b"old"
    assert old.list_object_versions(Bucket=bucket, Prefix="by")["Versions"][0]["Key"] == at["Key"]
    assert old.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": at["Key"]}]})["Deleted"]
    # botocore signs this as it signs DeleteBucket.
    assert "Version 4" in fails("SignatureDoesNotMatch", old.delete_bucket_encryption, Bucket=bucket)["Error"]["Message"]

    form = s3.generate_presigned_post(bucket, "by form")
    assert "AWSAccessKeyId" in form["fields"], form
    assert [post(form), post(form, key="other"), post(form, signature="AAAA"), post(form, acl="private")] == [204, 403, 403, 403]
    assert post(s3.generate_presigned_post(bucket, "late", ExpiresIn=-1)) == 403
    assert s3.get_object(Bucket=bucket, Key="by form")["Body"].read() == b"hello"

    ways = {
        "REST-HEADER": lambda: old.put_object(**at)["ResponseMetadata"]["HTTPStatusCode"],
        "REST-QUERY-STRING": lambda: fetch(s3.generate_presigned_url("put_object", at), "PUT", b"", {"Content-Type": ""})[0],
        "POST": lambda: post(form),
    }
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    for way, upload in ways.items():
        others = [{"StringNotEquals": {key: value}} for key, value in [("s3:authType", way), ("s3:signatureversion", "AWS")]]
        s3.put_bucket_policy(Bucket=bucket, Policy=policy_of(*(deny | {"Condition": other} for other in others)))
        assert upload() in (200, 204), way
        fails("AccessDenied", s3.put_object, **at)


def main():
    bucket = versioned_bucket()
    s3 = client()

    def url(call, key="a b/ü+1.txt", expires=60, **arguments):
        made = s3.generate_presigned_url(call, {"Bucket": bucket.name, "Key": key, **arguments}, expires)
        assert "AWSAccessKeyId=" in made and "X-Amz-Signature" not in made, made
        return made

    put = url("put_object", ContentType="text/plain", Metadata={"colour": "blue"})
    status, _, body = fetch(put, "PUT", b"hello", {"Content-Type": "text/plain"})
    assert status == 200, body
    status, headers, body = fetch(url("get_object"), "GET")
    assert (status, body) == (200, b"hello"), body
    assert (headers["Content-Type"], headers["x-amz-meta-colour"]) == ("text/plain", "blue"), headers
    assert fetch(url("head_object"), "HEAD")[0] == 200

    first = s3.head_object(Bucket=bucket.name, Key="a b/ü+1.txt")["VersionId"]
    bucket.Object("a b/ü+1.txt").put(Body=b"newer")
    old = url("get_object", VersionId=first, ResponseContentDisposition='attachment; filename="a b.txt"')
    status, headers, body = fetch(old, "GET")
    assert (status, body) == (200, b"hello"), body
    assert headers["Content-Disposition"] == 'attachment; filename="a b.txt"', headers

    upload = s3.create_multipart_upload(Bucket=bucket.name, Key="parts")["UploadId"]
    part = url("upload_part", key="parts", UploadId=upload, PartNumber=1)
    # Version 2 signs the type, and urllib would add one.
    status, headers, body = fetch(part, "PUT", b"part", {"Content-Type": ""})
    assert status == 200, body
    parts = f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{headers['ETag']}</ETag></Part></CompleteMultipartUpload>"
    complete = url("complete_multipart_upload", key="parts", UploadId=upload)
    status, _, body = fetch(complete, "POST", parts.encode(), {"Content-Type": ""})
    assert status == 200, body

    for wrong, method in [
        (url("get_object"), "PUT"),
        (url("get_object").replace("1.txt", "2.txt"), "GET"),
        (url("get_object") + "&versionId=" + first, "GET"),
        (url("get_object", expires=-1), "GET"),
        (url("get_object"), "DELETE"),
        (url("delete_object") + "&versionId=" + first, "DELETE"),
    ]:
        status, _, body = fetch(wrong, method, b"x" if method == "PUT" else None)
        assert status == 403, (status, body)
    assert fetch(url("delete_object"), "DELETE")[0] == 204
    assert fetch(url("get_object"), "GET")[0] == 404
    headers_and_forms(s3, bucket.name)
    print("ok")


main()
