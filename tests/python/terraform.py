"""What Terraform's provider sends for a bucket with versioning, Object Lock, tags and CORS rules: it creates all of them, reads them
back without a difference, changes them and destroys them. The provider itself is not needed for that. A second argument
names a key of the server's ring, and adds encryption."""

import json
import os
import socket
import sys
from urllib.parse import urlsplit

import boto3
from botocore.client import BaseClient
from botocore.config import Config
from botocore.exceptions import ClientError
from common import client, fails, resolve

# What the provider takes for "there is none" when it reads a bucket.
ABSENT = {
    "get_bucket_policy": "NoSuchBucketPolicy",
    "get_bucket_cors": "NoSuchCORSConfiguration",
    "get_bucket_website": "NoSuchWebsiteConfiguration",
    "get_bucket_lifecycle_configuration": "NoSuchLifecycleConfiguration",
    "get_bucket_replication": "ReplicationConfigurationNotFoundError",
    "get_bucket_encryption": "ServerSideEncryptionConfigurationNotFoundError",
    "get_object_lock_configuration": "ObjectLockConfigurationNotFoundError",
}
READ = ["get_bucket_acl", "get_bucket_versioning", "get_bucket_accelerate_configuration", "get_bucket_request_payment", "get_bucket_logging"]
RULES = [{"AllowedOrigins": ["https://example.com"], "AllowedMethods": ["GET", "PUT"], "AllowedHeaders": ["*"], "MaxAgeSeconds": 3000}]


class Tags:
    """A bucket's tags, which the provider reads and changes by the S3 Control API."""

    def __init__(self, name):
        no_retries = Config(retries={"total_max_attempts": 1})
        identity = boto3.client("sts", config=no_retries).get_caller_identity()
        # The account's id goes before the host's name, which an address doesn't have.
        port = urlsplit(os.environ["AWS_ENDPOINT_URL"]).port
        self.control = boto3.client("s3control", config=no_retries, endpoint_url=f"http://localhost:{port}")
        self.bucket = {"AccountId": identity["Account"], "ResourceArn": f"arn:aws:s3:::{name}"}

    def read(self):
        return {tag["Key"]: tag["Value"] for tag in self.control.list_tags_for_resource(**self.bucket)["Tags"]}

    def add(self, tags):
        self.control.tag_resource(Tags=[{"Key": key, "Value": value} for key, value in tags.items()], **self.bucket)

    def remove(self, keys):
        self.control.untag_resource(TagKeys=keys, **self.bucket)


def read(s3, name, tags):
    """The whole bucket, as `terraform refresh` has it."""
    state = {"region": s3.head_bucket(Bucket=name)["BucketRegion"], "tags": tags.read()}
    for call in [*READ, *ABSENT]:
        try:
            reply = getattr(s3, call)(Bucket=name)
            del reply["ResponseMetadata"]
            state[call] = json.loads(json.dumps(reply, default=str))
        except ClientError as error:
            assert error.response["Error"]["Code"] == ABSENT.get(call), error
            if call == "get_bucket_encryption":
                assert "encryption configuration was not found" in error.response["Error"]["Message"], error
    return state


def encrypt(s3: BaseClient, name: str, key: str) -> None:
    """aws_s3_bucket_server_side_encryption_configuration, and a state file that the S3 backend writes with `encrypt = true`."""

    def rule() -> dict:
        (only,) = s3.get_bucket_encryption(Bucket=name)["ServerSideEncryptionConfiguration"]["Rules"]
        return only

    def write_state(**headers: str) -> dict:
        s3.put_object(Bucket=name, Key="terraform.tfstate", Body=b"{}", **headers)
        state = s3.get_object(Bucket=name, Key="terraform.tfstate")
        assert state["Body"].read() == b"{}"
        s3.delete_object(Bucket=name, Key="terraform.tfstate", VersionId=state["VersionId"])
        return state

    default = rule()
    assert default["ApplyServerSideEncryptionByDefault"] == {"SSEAlgorithm": "AES256"}, default
    arn = write_state(ServerSideEncryption="aws:kms", SSEKMSKeyId=f"alias/{key}")["SSEKMSKeyId"]
    wanted = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": arn}, "BucketKeyEnabled": True}
    s3.put_bucket_encryption(Bucket=name, ServerSideEncryptionConfiguration={"Rules": [wanted]})
    assert rule() == {**default, **wanted}, "a second plan finds nothing to do"
    state = write_state()
    assert (state["SSEKMSKeyId"], state["BucketKeyEnabled"]) == (arn, True), state
    assert write_state(ServerSideEncryption="AES256")["ServerSideEncryption"] == "AES256"
    s3.delete_bucket_encryption(Bucket=name)
    assert rule() == default


def main():
    socket.getaddrinfo = resolve
    s3, name = client(), sys.argv[1]
    s3.create_bucket(Bucket=name, ObjectLockEnabledForBucket=True)
    if len(sys.argv) > 2:
        encrypt(s3, name, sys.argv[2])
    tags = Tags(name)
    assert tags.read() == {}
    tags.add({"team": "red", "env": "test"})
    versioning = {"Bucket": name, "VersioningConfiguration": {"Status": "Enabled", "MFADelete": "Disabled"}}
    s3.put_bucket_versioning(**versioning)
    lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}}
    s3.put_object_lock_configuration(Bucket=name, ObjectLockConfiguration=lock)
    s3.put_bucket_cors(Bucket=name, CORSConfiguration={"CORSRules": RULES})

    state = read(s3, name, tags)
    assert state["tags"] == {"team": "red", "env": "test"}, state
    assert state["get_bucket_versioning"] == versioning["VersioningConfiguration"], state
    assert state["get_object_lock_configuration"]["ObjectLockConfiguration"] == lock, state
    assert state["get_bucket_cors"]["CORSRules"] == RULES, state
    assert read(s3, name, tags) == state, "a second plan finds nothing to do"

    tags.remove(["env"])
    tags.add({"team": "blue"})
    lock["Rule"]["DefaultRetention"] = {"Mode": "GOVERNANCE", "Years": 1}
    s3.put_object_lock_configuration(Bucket=name, ObjectLockConfiguration=lock)
    s3.put_bucket_cors(Bucket=name, CORSConfiguration={"CORSRules": RULES[:1] + [{"AllowedOrigins": ["*"], "AllowedMethods": ["GET"]}]})
    changed = read(s3, name, tags)
    assert changed["tags"] == {"team": "blue"} and len(changed["get_bucket_cors"]["CORSRules"]) == 2, changed
    assert changed["get_object_lock_configuration"]["ObjectLockConfiguration"] == lock, changed

    s3.delete_bucket_cors(Bucket=name)
    s3.put_object_lock_configuration(Bucket=name, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    kept = fails("InvalidBucketState", s3.put_bucket_versioning, Bucket=name, VersioningConfiguration={"Status": "Suspended"})
    # The provider goes on only if it finds this.
    expected = "An Object Lock configuration is present on this bucket, so the versioning state cannot be changed"
    assert expected in kept["Error"]["Message"], kept
    s3.delete_bucket(Bucket=name)
    fails("404", s3.head_bucket, Bucket=name)
    print("ok")


main()
