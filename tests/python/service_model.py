"""Each member of each request that botocore can send is listed in `members.txt`: as handled, refused or ignored. So a member that a
new botocore adds is noticed here, and not by somebody whose request was not done as they asked."""

import copy
import re
import sys
from datetime import datetime, timezone
from pathlib import Path

from botocore.exceptions import ClientError
from common import client

HERE = Path(__file__).parent
TIME = datetime(2030, 1, 1, tzinfo=timezone.utc)
SAMPLES = {"string": "a" * 32, "integer": 1, "long": 1, "boolean": True, "timestamp": TIME, "map": {"a": "b"}}


def supported():
    """The operations of the table in the documentation, but for those that it calls missing."""
    page = (HERE.parents[1] / "docs/s3-compatibility.md").read_text()
    return re.findall(r"^\| (\w+) \| (?:yes|partly) \|", page, re.MULTILINE)


def listed():
    """What `members.txt` says: operation, kind, members."""
    kinds, name = {}, None
    for line in (HERE / "members.txt").read_text().splitlines():
        if line.startswith("  "):
            kind, members = line.strip().split(": ")
            kinds[name][kind] = members.split()
        elif line and not line.startswith("#"):
            name, _, members = line.partition(":")
            kinds[name] = {"handled": members.split()}
    return kinds


def members(shape, closed, path=()):
    """All members of a request by their paths, but for those inside of others that are refused or ignored as a whole."""
    if shape.type_name == "list":
        yield from members(shape.member, closed, path)
    elif shape.type_name == "structure":
        for name, member in shape.members.items():
            inner = (*path, name)
            yield ".".join(inner), member
            if ".".join(inner) not in closed:
                yield from members(member, closed, inner)


def compare(model, kinds):
    """What botocore and the list disagree on."""
    wrong = []
    for operation in supported():
        if operation not in model.operation_names:
            continue
        known = kinds.get(operation, {})
        closed = known.get("refused", []) + known.get("ignored", [])
        shape = model.operation_model(operation).input_shape
        found = {path for path, _ in members(shape, closed)} if shape else set()
        told = {member for members in known.values() for member in members}
        wrong += [f"{operation}: {member} is not listed" for member in sorted(found - told)]
        wrong += [f"{operation}: there is no {member}" for member in sorted(told - found)]
    return wrong


def requests(s3, name):
    """Requests that succeed, for each operation that refuses a member."""
    s3.create_bucket(Bucket=name)
    s3.put_object(Bucket=name, Key="a", Body=b"a")
    upload = s3.create_multipart_upload(Bucket=name, Key="a")["UploadId"]
    etag = s3.upload_part(Bucket=name, Key="a", UploadId=upload, PartNumber=1, Body=b"a")["ETag"]
    bucket = {"Bucket": name}
    key = {**bucket, "Key": "a"}
    part, copied = {**key, "UploadId": upload}, {"CopySource": f"{name}/a"}
    retention = {"Mode": "GOVERNANCE", "RetainUntilDate": TIME}
    rule = {"Prefix": "", "Status": "Enabled", "Destination": {"Bucket": "arn:aws:s3:::copy"}}
    return {
        "AbortMultipartUpload": part,
        "CompleteMultipartUpload": {**part, "MultipartUpload": {"Parts": [{"PartNumber": 1, "ETag": etag}]}},
        "CopyObject": {**key, "Key": "b", **copied},
        "CreateBucket": {"Bucket": f"{name}-new", "CreateBucketConfiguration": {}},
        "CreateMultipartUpload": key,
        "DeleteObject": key,
        "DeleteObjects": {**bucket, "Delete": {"Objects": [{"Key": "a"}]}},
        "PutBucketAcl": {**bucket, "ACL": "private"},
        "PutBucketLogging": {**bucket, "BucketLoggingStatus": {}},
        "PutBucketNotificationConfiguration": {**bucket, "NotificationConfiguration": {}},
        # It has no target, so only a 501 shows that a member was refused.
        "PutBucketReplication": {**bucket, "ReplicationConfiguration": {"Role": "none", "Rules": [rule]}},
        "PutObject": key,
        "PutObjectAcl": {**key, "ACL": "private"},
        "PutObjectLockConfiguration": {
            **bucket, "ObjectLockConfiguration": {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}}},
        "PutObjectRetention": {**key, "Retention": retention},
        "UploadPart": {**part, "PartNumber": 1, "Body": b"a"},
    }


def sample(shape):
    """A value that says something."""
    if shape.type_name == "list":
        return [sample(shape.member)]
    if shape.type_name == "structure":
        wanted = shape.required_members or list(shape.members)[:1]
        return {name: sample(shape.members[name]) for name in wanted}
    return getattr(shape, "enum", None) and shape.enum[0] or SAMPLES[shape.type_name]


def with_member(request, path, shape):
    """The same request with one more member."""
    request = copy.deepcopy(request)
    inside = request
    for name in path.split(".")[:-1]:
        inside = inside[name]
        inside = inside[0] if isinstance(inside, list) else inside
    inside[path.split(".")[-1]] = sample(shape)
    return request


def is_refused(s3, operation, request):
    call = getattr(s3, re.sub(r"(?<!^)(?=[A-Z])", "_", operation).lower())
    try:
        return bool(call(**request).get("Errors"))
    except ClientError as error:
        status = error.response["ResponseMetadata"]["HTTPStatusCode"]
        assert status in (400, 501), f"{operation} {request}: {error}"
        return status == 501 or operation != "PutBucketReplication"


def main():
    s3 = client()
    model, kinds = s3.meta.service_model, listed()
    wrong = compare(model, kinds)
    samples = requests(s3, sys.argv[1])
    for operation, known in kinds.items():
        shapes = dict(members(model.operation_model(operation).input_shape, known.get("refused", [])))
        for path in known.get("refused", []):
            if not is_refused(s3, operation, with_member(samples[operation], path, shapes[path])):
                wrong.append(f"{operation}: {path} is not refused")
    assert not wrong, "\n".join(wrong)
    print("ok")


main()
