"""S3 Batch Operations through boto3's s3control (jobs-events 17 to 26)."""

import csv
import hashlib
import json
import os
import socket
import sys
import time
import uuid
from datetime import datetime, timezone
from typing import Any
from urllib.parse import quote, urlsplit

import boto3
from common import CONFIG, client, fails, resolve

Document = dict[str, Any]

socket.getaddrinfo = resolve
NAME = sys.argv[1]
ARN = f"arn:aws:s3:::{NAME}"
ENDPOINT = f"http://localhost:{urlsplit(os.environ['AWS_ENDPOINT_URL']).port}"
ACCOUNT = boto3.client("sts").get_caller_identity()["Account"]
RESTORE = {"S3PutObjectCopy": {"TargetResource": ARN}}
TAGS = [{"Key": "a b", "Value": "c=d"}]
UNTIL = datetime(2099, 1, 1, tzinfo=timezone.utc)
s3, iam = client(), boto3.client("iam")
control = boto3.client("s3control", config=CONFIG, endpoint_url=ENDPOINT)


def put(key: str, **more: Any) -> str:
    """Stores a version, and returns its row for a manifest."""
    return f"{NAME},{quote(key)},{s3.put_object(Bucket=NAME, Key=key, Body=b'good', **more)['VersionId']}"


def read(key: str) -> bytes:
    return s3.get_object(Bucket=NAME, Key=key)["Body"].read()


def tags(key: str) -> list[Document]:
    return s3.get_object_tagging(Bucket=NAME, Key=key)["TagSet"]


def request(operation: Document, *rows: str, **more: Any) -> Document:
    key = f"manifests/{uuid.uuid4()} +.csv"
    etag = s3.put_object(Bucket=NAME, Key=key, Body="\n".join(rows).encode())["ETag"]
    return {
        "AccountId": ACCOUNT,
        "ConfirmationRequired": False,
        "Operation": operation,
        "Priority": 1,
        "RoleArn": f"arn:aws:iam::{ACCOUNT}:role/any",
        "Report": {"Enabled": True, "Bucket": ARN, "Prefix": "reports", "Format": "Report_CSV_20180820"},
        "Manifest": {
            "Spec": {"Format": "S3BatchOperations_CSV_20180820", "Fields": ["Bucket", "Key", "VersionId"]},
            "Location": {"ObjectArn": f"{ARN}/{key}", "ETag": etag},
        },
    } | more


def create(given: Document, by: Any = control) -> Document:
    return {"AccountId": ACCOUNT, "JobId": by.create_job(**given)["JobId"]}


def wait(job: Document, status: str = "Complete") -> Document:
    deadline = time.monotonic() + 60
    while (shown := control.describe_job(**job)["Job"])["Status"] != status:
        assert "TerminationDate" not in shown and time.monotonic() < deadline, shown
        # sleep: S3 Control has no waiter
        time.sleep(0.05)
    return shown


def report(job: Document) -> list[str]:
    """Task status, HTTP status and error code of each row, once the job is complete."""
    wait(job)
    rows = []
    for file in json.loads(read(f"reports/job-{job['JobId']}/manifest.json"))["Results"]:
        body = read(file["Key"])
        assert hashlib.md5(body).hexdigest() == file["MD5Checksum"]
        rows += [" ".join(row[3:6]).strip() for row in csv.reader(body.decode().splitlines())]
    return rows


def a_confirmed_job_restores_versions() -> None:
    key = 'ä +,"%?/../x'
    rows = [put(key, Tagging="kept=yes"), f"{NAME},gone,null", f"{NAME},{quote(key)},"]
    s3.delete_object(Bucket=NAME, Key=key)
    given = request(RESTORE, *rows, ClientRequestToken=NAME, Description="<d>", Tags=TAGS)
    del given["ConfirmationRequired"]
    job = create(given)
    assert create(given) == job
    fails("IdempotencyException", control.create_job, **given | {"Priority": 2})
    shown = wait(job, "Suspended")
    for name in ["Operation", "Manifest", "Report", "RoleArn", "Priority", "Description"]:
        assert shown[name] == given[name], shown
    fails("NoSuchKey", s3.get_object, Bucket=NAME, Key=key)

    assert control.get_job_tagging(**job)["Tags"] == TAGS
    control.delete_job_tagging(**job)
    assert control.get_job_tagging(**job)["Tags"] == []
    control.put_job_tagging(**job, Tags=TAGS)
    assert control.get_job_tagging(**job)["Tags"] == TAGS
    control.update_job_priority(**job, Priority=7)
    control.update_job_status(**job, RequestedJobStatus="Ready", StatusUpdateReason="looks right")
    shown = wait(job)
    assert (shown["Priority"], shown["StatusUpdateReason"]) == (7, "looks right")
    assert list(shown["ProgressSummary"].values()) == [3, 1, 2]
    assert report(job) == ["succeeded 200", "failed 404 NoSuchVersion", "failed 400 InvalidRequest"], report(job)
    assert (read(key), tags(key)) == (b"good", [{"Key": "kept", "Value": "yes"}])
    fails("JobStatusException", control.update_job_status, **job, RequestedJobStatus="Cancelled")


def every_operation_is_the_ordinary_request() -> None:
    metadata = {"ContentType": "text/x", "UserMetadata": {"by": "job"}}
    copy = {"TargetKeyPrefix": "to", "NewObjectTagging": TAGS, "NewObjectMetadata": metadata, "ChecksumAlgorithm": "SHA1"}
    operations = {
        "S3PutObjectCopy": {"TargetResource": ARN, "StorageClass": "ONEZONE_IA"} | copy,
        "S3PutObjectTagging": {"TagSet": TAGS},
        "S3DeleteObjectTagging": {},
        "S3PutObjectLegalHold": {"LegalHold": {"Status": "ON"}},
    }
    jobs = [create(request({name: given}, put(name, Tagging="old=1"))) for name, given in operations.items()]
    later = UNTIL.replace(year=2100)
    locked = [put(mode, ObjectLockMode=mode, ObjectLockRetainUntilDate=later) for mode in ["GOVERNANCE", "COMPLIANCE"]]
    retention = {"Mode": "GOVERNANCE", "RetainUntilDate": UNTIL}
    shorten = request({"S3PutObjectRetention": {"BypassGovernanceRetention": True, "Retention": retention}}, *locked)
    shorten["Report"]["ReportScope"] = "FailedTasksOnly"
    assert report(create(shorten)) == ["failed 403 AccessDenied"]
    assert s3.get_object_retention(Bucket=NAME, Key="GOVERNANCE")["Retention"] == retention
    assert [report(job) for job in jobs] == [["succeeded 200"]] * 4
    head = s3.head_object(Bucket=NAME, Key="to/S3PutObjectCopy", ChecksumMode="ENABLED")
    assert (head["ContentType"], head["Metadata"], "ChecksumSHA1" in head) == ("text/x", {"by": "job"}, True)
    assert head["StorageClass"] == "ONEZONE_IA"
    assert (tags("to/S3PutObjectCopy"), tags("S3PutObjectTagging"), tags("S3DeleteObjectTagging")) == (TAGS, TAGS, [])
    assert s3.get_object_legal_hold(Bucket=NAME, Key="S3PutObjectLegalHold")["LegalHold"] == {"Status": "ON"}


def wrong_jobs_do_nothing() -> None:
    row = put("untouched")
    given = request(RESTORE, row)
    for code, wrong in [
        ("AccessDenied", {"AccountId": "000000000001"}),
        ("BadRequestException", {"RoleArn": "role"}),
        ("BadRequestException", {"Operation": {"S3ReplicateObject": {}}}),
        ("BadRequestException", {"Report": {"Enabled": True, "Bucket": f"{ARN}-not"}}),
        ("InvalidStorageClass", {"Operation": {"S3PutObjectCopy": {"StorageClass": "NONE"}}}),
    ]:
        fails(code, control.create_job, **given | wrong)
    fails("NotFoundException", control.describe_job, AccountId=ACCOUNT, JobId=str(uuid.uuid4()))
    given["Manifest"]["Location"]["ETag"] = "0" * 32
    jobs = {"ETag": create(given), "Line 2": create(request(RESTORE, row, "x")), "empty": create(request(RESTORE))}
    for why, job in jobs.items():
        assert why in wait(job, "Failed")["FailureReasons"][0]["FailureReason"]
    assert len(s3.list_object_versions(Bucket=NAME, Prefix="untouched")["Versions"]) == 1

    failed = {"AccountId": ACCOUNT, "JobStatuses": ["Failed", "Paused"], "MaxResults": 2}
    first = control.list_jobs(**failed)
    listed = first["Jobs"] + control.list_jobs(**failed, NextToken=first["NextToken"])["Jobs"]
    assert [job["JobId"] for job in listed] == sorted(job["JobId"] for job in jobs.values())


def a_job_may_do_what_its_creator_may_now() -> None:
    statements = [
        {"Effect": "Allow", "Action": ["s3:CreateJob", "s3:GetObject*", "s3:PutObject"], "Resource": "*"},
        {"Effect": "Deny", "Action": "s3:PutObject", "Resource": f"{ARN}/theirs*"},
    ]
    iam.create_user(UserName=NAME)
    policy = json.dumps({"Version": "2012-10-17", "Statement": statements})
    iam.put_user_policy(UserName=NAME, PolicyName="p", PolicyDocument=policy)
    key = iam.create_access_key(UserName=NAME)["AccessKey"]
    user = boto3.Session(key["AccessKeyId"], key["SecretAccessKey"]).client("s3control", endpoint_url=ENDPOINT)
    given = request(RESTORE, put("mine"), put("theirs"))
    late = create(given | {"ConfirmationRequired": True}, by=user)
    assert report(create(given, by=user)) == ["succeeded 200", "failed 403 AccessDenied"]
    shown = wait(create(given | {"Report": given["Report"] | {"Prefix": "theirs"}}, by=user), "Failed")
    assert "the report can't be written" in shown["FailureReasons"][0]["FailureReason"], shown
    assert shown["ProgressSummary"]["NumberOfTasksSucceeded"] == 0
    wait(late, "Suspended")
    iam.delete_access_key(UserName=NAME, AccessKeyId=key["AccessKeyId"])
    control.update_job_status(**late, RequestedJobStatus="Ready")
    assert wait(late, "Failed")["ProgressSummary"]["NumberOfTasksSucceeded"] == 0


s3.create_bucket(Bucket=NAME, ObjectLockEnabledForBucket=True)
a_confirmed_job_restores_versions()
every_operation_is_the_ordinary_request()
wrong_jobs_do_nothing()
a_job_may_do_what_its_creator_may_now()
print("ok")
