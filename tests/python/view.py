"""Reads a view in which a, dir/b and gone say "old"; gone has been removed for good since."""

from with_s3fs import S3FileSystem

import sys

from common import client, fails

KEYS = ["a", "dir/b", "gone"]


def with_boto3(view: str) -> None:
    s3 = client()
    for operation, member in [
        ("list_objects", "Contents"),
        ("list_objects_v2", "Contents"),
        ("list_object_versions", "Versions"),
    ]:
        pages = s3.get_paginator(operation).paginate(Bucket=view, PaginationConfig={"PageSize": 1})
        assert [entry["Key"] for page in pages for entry in page.get(member, [])] == KEYS, operation
    assert s3.get_object(Bucket=view, Key="a")["Body"].read() == b"old"
    fails("NoSuchKey", s3.get_object, Bucket=view, Key="later")
    fails("InvalidObjectState", s3.get_object, Bucket=view, Key="gone")
    fails("MethodNotAllowed", s3.delete_object, Bucket=view, Key="a")


def with_file_system(view: str) -> None:
    files = S3FileSystem()
    assert files.find(view) == [f"{view}/{key}" for key in KEYS]
    assert files.cat(f"{view}/a") == b"old"
    assert not files.exists(f"{view}/later")
    with files.open(f"{view}/dir/b") as file:
        file.seek(1)
        assert file.read() == b"ld"


with_boto3(sys.argv[1])
with_file_system(sys.argv[1])
print("ok")
