"""Storage classes through boto3's transfers, which send large files in parts, under a policy that requires one."""

import io

from boto3.s3.transfer import TransferConfig
from common import client, fails, policy_of, versioned_bucket

NAME = versioned_bucket().name
IN_PARTS = TransferConfig(multipart_threshold=1)
LABEL = {"StorageClass": "STANDARD_IA"}
s3 = client()

only = {"StringNotEquals": {"s3:x-amz-storage-class": "STANDARD_IA"}}
deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": f"arn:aws:s3:::{NAME}/cold/*", "Condition": only}
s3.put_bucket_policy(Bucket=NAME, Policy=policy_of(deny))
fails("AccessDenied", s3.put_object, Bucket=NAME, Key="cold/put")
fails("InvalidStorageClass", s3.put_object, Bucket=NAME, Key="archive", StorageClass="DEEP_ARCHIVE")

source = {"Bucket": NAME, "Key": "cold/put"}
s3.put_object(**source, Body=b"x", **LABEL)
s3.upload_fileobj(io.BytesIO(b"x"), NAME, "cold/parts", ExtraArgs=LABEL, Config=IN_PARTS)
s3.copy(source, NAME, "cold/copied parts", ExtraArgs=LABEL, Config=IN_PARTS)
s3.copy_object(Bucket=NAME, Key="plain", CopySource=source)

listed = {entry["Key"]: entry["StorageClass"] for entry in s3.list_objects_v2(Bucket=NAME)["Contents"]}
assert listed == dict.fromkeys(["cold/put", "cold/parts", "cold/copied parts"], "STANDARD_IA") | {"plain": "STANDARD"}, listed
for key in ["cold/parts", "cold/copied parts"]:
    got = s3.get_object(Bucket=NAME, Key=key)
    assert (got["StorageClass"], got["Body"].read(), got["ETag"].endswith('-1"')) == ("STANDARD_IA", b"x", True), got
assert "StorageClass" not in s3.head_object(Bucket=NAME, Key="plain")
print("ok")
