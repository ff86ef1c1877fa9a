"""The user page of app, who may read the buckets day and photos: it names them, and its buttons revoke one at a time."""

import html
import re
import sys

import boto3

from console_client import Client

iam, session = boto3.client("iam"), Client(f"http://{sys.argv[1]}")
session.sign_in()
ARN = iam.get_user(UserName="app")["User"]["Arn"]


def may_read(bucket: str) -> bool:
    reply = iam.simulate_principal_policy(
        PolicySourceArn=ARN, ActionNames=["s3:GetObject"], ResourceArns=[f"arn:aws:s3:::{bucket}/a"]
    )
    return reply["EvaluationResults"][0]["EvalDecision"] == "allowed"


page = session.get("/ui/user?UserName=app").data.decode()
assert "<summary>read-only in day, photos<" in page, page
assert re.findall('name="BucketName" value="(.*?)"', page) == ["day", "photos"]
revoke = html.unescape(re.findall('action="([^"]*RevokeBucket[^"]*)"', page)[0])

assert b"<summary>read-only in photos<" in session.post(revoke, {"BucketName": "day"}).data
assert (may_read("day"), may_read("photos")) == (False, True)
assert session.post(revoke, {"BucketName": "day"}).status == 400
assert session.post(revoke, {"BucketName": "photos"}).status == 200
assert iam.list_user_policies(UserName="app")["PolicyNames"] == []

# The list of users continues after a name.
LINK = "/ui/user?UserName=app"
assert LINK in session.get("/ui/users?after=ap").data.decode()
assert LINK not in session.get("/ui/users?after=app").data.decode()
print("ok")
