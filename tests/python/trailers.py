"""Uploads as boto3 sends them only over HTTPS: in chunks, with the checksum as a trailer."""

# s3-rules 6, 10, 11, 34; lock-lifecycle 12

import contextlib
import socket
import ssl
import sys

import boto3
from botocore import UNSIGNED
from botocore.config import Config
from common import CONFIG, client, fails, policy_of

BUCKET = sys.argv[1]
OBJECT = {"Bucket": BUCKET, "Key": "k"}
BODY = bytes(range(251)) * 1200
s3, anonymous = client(), boto3.client("s3", config=CONFIG.merge(Config(signature_version=UNSIGNED)))


def has_trailer(request, **_):
    assert "x-amz-trailer" in request.headers, request.headers


def read(**arguments):
    """The reply and its bytes, which boto3 compares with the reply's checksum."""
    reply = s3.get_object(**OBJECT, **arguments, ChecksumMode="ENABLED")
    assert "ChecksumCRC32" in reply, reply
    return reply, reply["Body"].read()


for sender in (s3, anonymous):
    for operation in ("PutObject", "UploadPart"):
        sender.meta.events.register(f"before-send.s3.{operation}", has_trailer)

s3.create_bucket(Bucket=BUCKET, ObjectLockEnabledForBucket=True)
fails("AccessDenied", anonymous.put_object, **OBJECT, Body=b"x")
s3.delete_public_access_block(Bucket=BUCKET)
public = {"Effect": "Allow", "Principal": "*", "Action": "s3:PutObject", "Resource": f"arn:aws:s3:::{BUCKET}/*"}
s3.put_bucket_policy(Bucket=BUCKET, Policy=policy_of(public))

for sender in (s3, anonymous):
    for body, extra in [(b"", {}), (BODY, {}), (BODY, {"ContentEncoding": "gzip"})]:
        sender.put_object(**OBJECT, **extra, Body=body)
        reply, stored = read()
        assert (stored, reply.get("ContentEncoding")) == (body, extra.get("ContentEncoding")), reply

    upload = OBJECT | {"UploadId": sender.create_multipart_upload(**OBJECT, ChecksumAlgorithm="CRC32")["UploadId"]}
    part = sender.upload_part(**upload, PartNumber=1, Body=BODY)
    sender.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]})
    reply, stored = read(PartNumber=1)
    assert (stored, reply["ChecksumCRC32"]) == (BODY, part["ChecksumCRC32"]), reply

# A trailer is the digest that a locked version needs.
s3.put_object(**OBJECT, Body=BODY, ObjectLockLegalHoldStatus="ON")

key = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32}
s3.put_object(**OBJECT, **key, Body=BODY)
assert read(**key)[1] == BODY
fails("InvalidRequest", s3.get_object, **OBJECT)

# With this header, botocore dates its signature there and sends no x-amz-date.
s3.meta.events.register("before-sign.s3", lambda request, **_: request.headers.add_header("Date", "now"))
s3.put_object(**OBJECT, Body=BODY)

# pgBackRest sends an IP address as the server's name, which Python won't. The caller checks that the log does not warn of it.
hello, address = ssl.MemoryBIO(), s3.meta.endpoint_url.removeprefix("https://").split(":")
with contextlib.suppress(ssl.SSLWantReadError):
    ssl.create_default_context().wrap_bio(ssl.MemoryBIO(), hello, server_hostname="localhost").do_handshake()
with socket.create_connection((address[0], int(address[1])), timeout=30) as connection:
    connection.sendall(hello.read().replace(b"localhost", b"127.0.0.1"))
    assert connection.recv(1) == b"\x16", "the handshake goes on"
print("ok")
