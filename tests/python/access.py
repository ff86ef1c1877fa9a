"""People and their permissions, by the IAM and STS APIs as boto3 calls them."""

import json
import sys
import time
import urllib.request

import boto3
from botocore.config import Config
from common import CONFIG, fails

NO_RETRIES = Config(retries={"total_max_attempts": 1})
READ = {
    "Version": "2012-10-17",
    "Statement": [
        {"Effect": "Allow", "Action": ["s3:GetObject", "s3:ListBucket"], "Resource": "*"},
        {"Effect": "Deny", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::*/secret/*"},
    ],
}


def keys(key):
    return {"aws_access_key_id": key["AccessKeyId"], "aws_secret_access_key": key["SecretAccessKey"]}


def users(iam, root, bucket):
    user = iam.create_user(UserName="anna", Tags=[{"Key": "team", "Value": "red"}])["User"]
    assert user["Arn"].endswith(":user/anna") and user["UserId"].startswith("AIDA"), user
    fails("EntityAlreadyExists", iam.create_user, UserName="Anna")
    key = iam.create_access_key(UserName="anna")["AccessKey"]
    anna = boto3.client("s3", config=CONFIG, **keys(key))
    assert "LastUsedDate" not in iam.get_access_key_last_used(AccessKeyId=key["AccessKeyId"])["AccessKeyLastUsed"]

    # A key works at once, and may do nothing yet.
    fails("AccessDenied", anna.get_object, Bucket=bucket, Key="open")
    fails("AccessDenied", anna.list_buckets)
    used = iam.get_access_key_last_used(AccessKeyId=key["AccessKeyId"])["AccessKeyLastUsed"]
    assert used["ServiceName"] == "s3" and used["LastUsedDate"] >= key["CreateDate"], used
    root.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    version = root.put_object(Bucket=bucket, Key="mine", Body=b"")["VersionId"]
    written = root.head_object(Bucket=bucket, Key="mine", VersionId=version)["ResponseMetadata"]["HTTPHeaders"]
    assert written["x-esker-written-by"].endswith(":root"), written
    root.delete_object(Bucket=bucket, Key="mine", VersionId=version)
    iam.put_user_policy(UserName="anna", PolicyName="read", PolicyDocument=json.dumps(READ))
    assert anna.get_object(Bucket=bucket, Key="open")["Body"].read() == b"open"
    assert anna.list_objects_v2(Bucket=bucket)["KeyCount"] == 2
    denied = fails("AccessDenied", anna.get_object, Bucket=bucket, Key="secret/plan")
    assert "explicit deny in an identity-based policy" in denied["Error"]["Message"], denied
    fails("AccessDenied", anna.put_object, Bucket=bucket, Key="new", Body=b"")
    fails("AccessDenied", anna.delete_bucket, Bucket=bucket)
    assert [error["Code"] for error in anna.delete_objects(
        Bucket=bucket, Delete={"Objects": [{"Key": "open"}]})["Errors"]] == ["AccessDenied"]
    assert root.get_object(Bucket=bucket, Key="open")["Body"].read() == b"open"

    # Whoever may not list is not told which keys there are.
    iam.put_user_policy(UserName="anna", PolicyName="read", PolicyDocument=json.dumps(
        {"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}}))
    fails("AccessDenied", anna.get_object, Bucket=bucket, Key="missing")
    assert anna.get_object(Bucket=bucket, Key="open")

    identity = boto3.client("sts", config=NO_RETRIES, **keys(key)).get_caller_identity()
    assert identity["Arn"] == user["Arn"], identity
    fails("AccessDenied", boto3.client("iam", config=NO_RETRIES, **keys(key)).list_users)
    return key, anna


def roles(iam, bucket, key):
    account = boto3.client("sts", config=NO_RETRIES).get_caller_identity()["Account"]
    trust = {"Version": "2012-10-17", "Statement": {
        "Effect": "Allow", "Principal": {"AWS": f"arn:aws:iam::{account}:user/anna"}, "Action": "sts:AssumeRole"}}
    role = iam.create_role(RoleName="writer", AssumeRolePolicyDocument=json.dumps(trust))["Role"]
    assert role["AssumeRolePolicyDocument"] == trust, role
    iam.update_role_description(RoleName="writer", Description="Writes")
    assert iam.get_role(RoleName="writer")["Role"]["Description"] == "Writes"
    iam.attach_role_policy(RoleName="writer", PolicyArn="arn:aws:iam::aws:policy/AmazonS3FullAccess")
    sts = boto3.client("sts", config=NO_RETRIES, **keys(key))
    credentials = sts.assume_role(RoleArn=role["Arn"], RoleSessionName="work")["Credentials"]
    session = {**keys(credentials), "aws_session_token": credentials["SessionToken"]}
    writer = boto3.client("s3", config=CONFIG, **session)
    writer.put_object(Bucket=bucket, Key="by-role", Body=b"x")
    upload = {"Bucket": bucket, "Key": "parts"}
    upload["UploadId"] = writer.create_multipart_upload(**upload)["UploadId"]
    for listed in (writer.list_parts(**upload), *writer.list_multipart_uploads(Bucket=bucket)["Uploads"]):
        assert listed["Initiator"]["ID"].endswith("/writer/work") and listed["Owner"]["DisplayName"] == "root", listed
    link = writer.generate_presigned_url("get_object", Params={"Bucket": bucket, "Key": "by-role"})
    assert "x-amz-security-token" in link.lower()
    with urllib.request.urlopen(link, timeout=30) as reply:
        assert reply.read() == b"x"
    forged = {**session, "aws_session_token": credentials["SessionToken"][:-8] + "AAAAAAA="}
    fails("InvalidToken", boto3.client("s3", config=CONFIG, **forged).list_buckets)
    fails("InvalidAccessKeyId", boto3.client("s3", config=CONFIG, **keys(credentials)).list_buckets)


def federation(bucket):
    sts = boto3.client("sts", config=NO_RETRIES)
    reply = sts.get_federation_token(Name="guest", Policy=json.dumps(READ))
    assert reply["FederatedUser"]["Arn"].endswith(":federated-user/guest"), reply
    guest = boto3.client("s3", config=CONFIG, **keys(reply["Credentials"]), aws_session_token=reply["Credentials"]["SessionToken"])
    assert guest.get_object(Bucket=bucket, Key="open")["Body"].read() == b"open"
    fails("AccessDenied", guest.put_object, Bucket=bucket, Key="new")


def revocation(iam, bucket, key, anna):
    iam.update_access_key(UserName="anna", AccessKeyId=key["AccessKeyId"], Status="Inactive")
    end = time.monotonic() + 5
    while True:
        try:
            anna.get_object(Bucket=bucket, Key="open")
            assert time.monotonic() < end, "a key that was revoked still works after 5 seconds"
        except anna.exceptions.ClientError as error:
            assert error.response["Error"]["Code"] == "InvalidAccessKeyId", error
            break
    fails("DeleteConflict", iam.delete_user, UserName="anna")


def main():
    bucket = sys.argv[1]
    root = boto3.client("s3", config=CONFIG)
    iam = boto3.client("iam", config=NO_RETRIES)
    root.create_bucket(Bucket=bucket)
    root.put_object(Bucket=bucket, Key="open", Body=b"open")
    root.put_object(Bucket=bucket, Key="secret/plan", Body=b"plan")
    key, anna = users(iam, root, bucket)
    roles(iam, bucket, key)
    federation(bucket)
    revocation(iam, bucket, key, anna)
    print("ok")


main()
