"""Denials that people bring along from Amazon S3. One whose condition key were missing would silently never apply."""

# access 19, 21, 27, 48

import sys

import boto3
from common import CONFIG, client, fails, policy_of

BUCKET = sys.argv[1]
OBJECT = {"Bucket": BUCKET, "Key": "k"}
DENY = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": [f"arn:aws:s3:::{BUCKET}/*"]}
s3, iam = client(), boto3.client("iam", config=CONFIG)
s3.create_bucket(Bucket=BUCKET)

for condition in [
    {"NumericEquals": {"s3:TlsVersion": 1.3}},
    {"NotIpAddress": {"aws:SourceIp": "192.0.2.0/24"}, "Bool": {"aws:ViaAWSService": False}},
    {"Bool": {"aws:PrincipalIsAWSService": False}},
    {"Null": {"s3:if-none-match": True}, "Bool": {"s3:ObjectCreationOperation": True}},
]:
    s3.put_bucket_policy(Bucket=BUCKET, Policy=policy_of(DENY | {"Condition": condition}))
    fails("AccessDenied", s3.put_object, **OBJECT)

# The last one spares the steps of an upload.
upload = OBJECT | {"UploadId": s3.create_multipart_upload(**OBJECT)["UploadId"]}
parts = {"Parts": [{"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"x")["ETag"]}]}
fails("AccessDenied", s3.complete_multipart_upload, **upload, MultipartUpload=parts)
s3.complete_multipart_upload(**upload, MultipartUpload=parts, IfNoneMatch="*")

arn = iam.create_user(UserName="anna")["User"]["Arn"]
here = {"StringEquals": {"s3:LocationConstraint": s3.meta.region_name}}
iam.put_user_policy(UserName="anna", PolicyName="here",
                    PolicyDocument=policy_of({"Effect": "Allow", "Action": "s3:*", "Resource": "*", "Condition": here}))
key = iam.create_access_key(UserName="anna")["AccessKey"]
anna = boto3.client("s3", config=CONFIG, aws_access_key_id=key["AccessKeyId"], aws_secret_access_key=key["SecretAccessKey"])
fails("AccessDenied", anna.create_bucket, Bucket="annas")
anna.create_bucket(Bucket="annas", CreateBucketConfiguration={"LocationConstraint": s3.meta.region_name})

# A user is stored by id: the text stays the same, and so does the meaning of a condition that has the same ARN.
named = DENY | {"Principal": {"AWS": [arn]}}
s3.put_bucket_policy(Bucket=BUCKET, Policy=policy_of(named))
assert s3.get_bucket_policy(Bucket=BUCKET)["Policy"] == policy_of(named)
twice = named | {"Effect": "Allow", "Condition": {"StringEquals": {"aws:PrincipalArn": arn}}}
s3.put_bucket_policy(Bucket=BUCKET, Policy=policy_of(twice))
anna.put_object(**OBJECT)

# She may not list the bucket, so only the audit log names the wrong owner.
try:
    anna.delete_objects(Bucket=BUCKET, Delete={"Objects": [{"Key": "k"}]}, ExpectedBucketOwner="999999999999")
except anna.exceptions.ClientError as error:
    assert error.response["Error"]["Code"] == "AccessDenied" and "owner" not in str(error), error
else:
    raise AssertionError("a wrong owner was accepted")
print("ok")
