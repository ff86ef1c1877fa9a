"""The object page names a version's encryption and class, restores keep both, and an object with a client's key has a page."""

import sys

from common import client
from console_client import Client, create_versioned

s3, root = client(), Client(f"http://{sys.argv[1]}")
# SSE-C needs TLS, which the server takes a trusted proxy's word for.
s3.meta.events.register("before-send", lambda request, **_: request.headers.update({"x-forwarded-proto": "https"}))
create_versioned(s3, "sealed")
rule = {
    "ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"},
    "BlockedEncryptionTypes": {"EncryptionType": ["NONE"]},
}
s3.put_bucket_encryption(Bucket="sealed", ServerSideEncryptionConfiguration={"Rules": [rule]})
stored = {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "team", "StorageClass": "STANDARD_IA"}
old = s3.put_object(Bucket="sealed", Key="k", Body="the old text", **stored)
s3.put_object(Bucket="sealed", Key="k", Body="new", SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32)

root.sign_in()
page = root.get("/ui/object?bucket=sealed&key=k")
assert page.status == 200 and b"SSE-C" in page.data, page.data
page = root.post("/ui/object?bucket=sealed&key=k&do=restore", {"target": old["VersionId"]})
assert b"<dd>aws:kms" in page.data and b"<dd>STANDARD_IA" in page.data and b"the old text" in page.data, page.data
assert s3.head_object(Bucket="sealed", Key="k")["SSEKMSKeyId"] == old["SSEKMSKeyId"]
print("ok")
