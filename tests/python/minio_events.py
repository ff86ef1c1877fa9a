"""A target with MinIO's format (changes 9). The argument names a function below."""

import json
import os
import sys
from typing import Any

import boto3
from peers import minio, run, webhook
from stores import Store, eventually, path_of

BUCKET = "events"
# Their values describe the server, the caller or the moment.
VOLATILE = {"awsRegion", "region", "eventTime", "principalId", "configurationId", "versionId", "sequencer", "userAgent", "responseElements"}

esker = Store.esker()


def command(*arguments: str) -> str:
    return run([os.environ["ESKER_BIN"], *arguments], {name: value for name, value in os.environ.items() if name.startswith("AWS_")}).stdout


def subscribe(store: Store, **filters: str) -> None:
    rules = "".join(f"<FilterRule><Name>{name}</Name><Value>{value}</Value></FilterRule>" for name, value in filters.items())
    events = "<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event>"
    rule = f"<Queue>arn:minio:sqs::hook:webhook</Queue>{events}<Filter><S3Key>{rules}</S3Key></Filter>"
    store.ok("PUT", f"/{BUCKET}?notification", f"<NotificationConfiguration><QueueConfiguration>{rule}</QueueConfiguration></NotificationConfiguration>")


def take(messages: list[Any]) -> Any:
    return eventually("an event", lambda: messages.pop(0) if messages else None)


def stable(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: type(it) if name in VOLATILE else stable(it) for name, it in value.items()}
    return list(map(stable, value)) if isinstance(value, list) else value


def events_of(store: Store, messages: list[Any]) -> list[Any]:
    store.create(BUCKET)
    subscribe(store, prefix="i?/*/", suffix="*.txt")
    for other in ["in/a.txt", "in/a/b.jpg", "out/a/b.txt"]:
        store.put(BUCKET, other, "x")
    key, tags = "in/a/b c+é*=.txt", "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
    version = store.put(BUCKET, key, "x", {"content-type": "text/plain", "cache-control": "no-cache", "x-amz-meta-my-name": 'a "b"'})
    path, found = path_of(BUCKET, key), [take(messages)]
    for request in [
        ("PUT", f"/{BUCKET}/in/a/untyped.txt", "x"),
        ("PUT", f"/{BUCKET}/in/a/copy.txt", "", {"x-amz-copy-source": path}),
        ("PUT", f"{path}?tagging", tags),
        ("DELETE", f"{path}?tagging"),
        ("DELETE", path),
        ("DELETE", f"{path}?versionId={version}"),
    ]:
        store.ok(*request)
        found.append(take(messages))
    return found


def comparison() -> None:
    """The same rule and the same requests give the same messages as in MinIO."""
    with webhook() as (url, theirs), minio(MINIO_NOTIFY_WEBHOOK_ENABLE_hook="on", MINIO_NOTIFY_WEBHOOK_ENDPOINT_hook=url) as store:
        expected = events_of(store, theirs)
    with webhook() as (url, ours):
        command("target", "add", "hook", url, "--format", "minio")
        for sent, model in zip(events_of(esker, ours), expected, strict=True):
            assert stable(sent) == stable(model), (sent, model)
            sequencers = [it["Records"][0]["s3"]["object"]["sequencer"] for it in (sent, model)]
            assert sequencers[0] > sequencers[1], sequencers


def metadata() -> None:
    """An event shows metadata only of its own version, and only if the rule's author may read it."""
    iam = boto3.client("iam", endpoint_url=esker.url)
    iam.create_user(UserName="anna")
    everything = {"Effect": "Allow", "Action": ["s3:*", "sqs:*"], "Resource": "*"}
    denial = {"Effect": "Deny", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{BUCKET}/key"}
    iam.put_user_policy(UserName="anna", PolicyName="most", PolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": [everything, denial]}))
    key = iam.create_access_key(UserName="anna")["AccessKey"]
    esker.create(BUCKET, versioning=None)
    with webhook() as (url, messages):

        def note() -> str | None:
            return take(messages)["Records"][0]["s3"]["object"]["userMetadata"].get("X-Amz-Meta-Note")

        command("target", "add", "hook", url, "--format", "minio")
        command("target", "test", "hook")
        assert take(messages) == {"EventName": "s3:TestEvent", "Key": "/", "Records": []}
        subscribe(esker)
        (job,) = (word for word in command("job", "list").split() if word.startswith("delivery:"))
        command("job", "pause", job)
        for text in ["replaced", "current"]:
            esker.put(BUCKET, "key", "x", {"x-amz-meta-note": text})
        command("job", "resume", job)
        assert [note(), note()] == [None, "current"]
        subscribe(Store(esker.url, key["AccessKeyId"], key["SecretAccessKey"]), prefix="k")
        command("bucket", "notification", "add", f"{BUCKET}/other/", "hook")
        esker.put(BUCKET, "key", "x", {"x-amz-meta-note": "private"})
        assert note() is None


globals()[sys.argv[1]]()
print("ok")
