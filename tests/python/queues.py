"""boto3's SQS client against built-in queues, and what a user who is limited to a folder can learn from one."""

import hashlib
import json
import sys
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from urllib.parse import unquote_plus

import boto3
from common import CONFIG, client, fails, policy_of
from stores import Store, eventually

NAME = sys.argv[1]
s3, sqs, iam = client(), boto3.client("sqs"), boto3.client("iam")


def raises(exception: type[Exception], call: Any, **arguments: Any) -> Any:
    try:
        call(**arguments)
    except exception as error:
        return error
    raise AssertionError(f"expected {exception.__name__}")


def attributes(url: str) -> dict[str, str]:
    return sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]


def rule(url: str, prefix: str | None = None) -> dict[str, Any]:
    selection = {} if prefix is None else {"Filter": {"Key": {"FilterRules": [{"Name": "prefix", "Value": prefix}]}}}
    return {"QueueArn": attributes(url)["QueueArn"], "Events": ["s3:ObjectCreated:*"], **selection}


def rules(bucket: str, *all_of_them: dict[str, Any]) -> dict[str, Any]:
    return {"Bucket": bucket, "NotificationConfiguration": {"QueueConfigurations": list(all_of_them)}}


def receive(url: str, consumer: Any = sqs, wait: int = 20) -> list[Any]:
    reply = consumer.receive_message(QueueUrl=url, MaxNumberOfMessages=10, WaitTimeSeconds=wait, MessageSystemAttributeNames=["All"])
    return reply.get("Messages", [])


def keys(messages: list[Any]) -> list[str]:
    return [unquote_plus(record["s3"]["object"]["key"]) for it in messages for record in json.loads(it["Body"]).get("Records", [])]


def await_counts(url: str, visible: int, hidden: int) -> None:
    names = ["ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible"]
    eventually(f"{visible} visible and {hidden} hidden messages", lambda: [int(attributes(url)[name]) for name in names] == [visible, hidden])


def lifetime() -> None:
    errors = sqs.exceptions
    missing = raises(errors.QueueDoesNotExist, sqs.get_queue_url, QueueName=NAME)
    assert missing.response["Error"]["Code"] == "AWS.SimpleQueueService.NonExistentQueue", missing.response
    url = sqs.create_queue(QueueName=NAME)["QueueUrl"]
    assert url == sqs.create_queue(QueueName=NAME)["QueueUrl"] == sqs.get_queue_url(QueueName=NAME)["QueueUrl"]
    assert sqs.list_queues(QueueNamePrefix=NAME)["QueueUrls"] == [url]
    assert (attributes(url)["VisibilityTimeout"], attributes(url)["MessageRetentionPeriod"]) == ("30", "345600")
    raises(errors.QueueNameExists, sqs.create_queue, QueueName=NAME, Attributes={"VisibilityTimeout": "7"})
    raises(errors.InvalidAttributeName, sqs.set_queue_attributes, QueueUrl=url, Attributes={"Colour": "red"})
    raises(errors.InvalidAttributeValue, sqs.set_queue_attributes, QueueUrl=url, Attributes={"VisibilityTimeout": "-1"})
    sqs.set_queue_attributes(QueueUrl=url, Attributes={"VisibilityTimeout": "600"})
    assert attributes(url)["VisibilityTimeout"] == "600"
    unbuilt = raises(errors.ClientError, sqs.send_message, QueueUrl=url, MessageBody="forged")
    assert unbuilt.response["ResponseMetadata"]["HTTPStatusCode"] == 501, unbuilt.response

    s3.create_bucket(Bucket=NAME)
    s3.put_bucket_notification_configuration(**rules(NAME, rule(url)))
    (stored,) = s3.get_bucket_notification_configuration(Bucket=NAME)["QueueConfigurations"]
    assert stored.pop("Id") and stored == rule(url), stored
    (test,) = receive(url)
    assert json.loads(test["Body"])["Event"] == "s3:TestEvent", test
    sqs.delete_message(QueueUrl=url, ReceiptHandle=test["ReceiptHandle"])
    messages(url)
    sqs.delete_queue(QueueUrl=url)
    raises(errors.QueueDoesNotExist, sqs.receive_message, QueueUrl=url)


def messages(url: str) -> None:
    errors, key = sqs.exceptions, "a b+é/%.jpg"
    with ThreadPoolExecutor() as pool:
        poll = pool.submit(receive, url)
        s3.put_object(Bucket=NAME, Key=key, Body=b"")
        (first,) = poll.result()
    assert keys([first]) == [key] and first["MD5OfBody"] == hashlib.md5(first["Body"].encode()).hexdigest(), first
    assert receive(url, wait=0) == []
    await_counts(url, 0, 1)
    sqs.change_message_visibility(QueueUrl=url, ReceiptHandle=first["ReceiptHandle"], VisibilityTimeout=1)
    (again,) = receive(url)
    assert (again["MessageId"], again["Attributes"]["ApproximateReceiveCount"]) == (first["MessageId"], "2"), again
    fails("InvalidParameterValue", sqs.change_message_visibility, QueueUrl=url, ReceiptHandle=first["ReceiptHandle"], VisibilityTimeout=1)
    raises(errors.ReceiptHandleIsInvalid, sqs.delete_message, QueueUrl=url, ReceiptHandle="nonsense")

    good, bad = {"Id": "good", "ReceiptHandle": again["ReceiptHandle"]}, {"Id": "bad", "ReceiptHandle": "nonsense"}
    raises(errors.EmptyBatchRequest, sqs.delete_message_batch, QueueUrl=url, Entries=[])
    raises(errors.BatchEntryIdsNotDistinct, sqs.delete_message_batch, QueueUrl=url, Entries=[good, good])
    raises(errors.TooManyEntriesInBatchRequest, sqs.delete_message_batch, QueueUrl=url, Entries=[{**good, "Id": str(it)} for it in range(11)])
    for reply in [
        sqs.change_message_visibility_batch(QueueUrl=url, Entries=[{**it, "VisibilityTimeout": 60} for it in (good, bad)]),
        sqs.delete_message_batch(QueueUrl=url, Entries=[good, bad]),
    ]:
        assert [[entry["Id"] for entry in reply[part]] for part in ("Successful", "Failed")] == [["good"], ["bad"]], reply
    await_counts(url, 0, 0)
    s3.put_object(Bucket=NAME, Key="purged", Body=b"")
    await_counts(url, 1, 0)
    sqs.purge_queue(QueueUrl=url)
    await_counts(url, 0, 0)


def limited_user() -> None:
    bucket = f"{NAME}-shared"
    s3.create_bucket(Bucket=bucket)
    mine, theirs = (sqs.create_queue(QueueName=f"{NAME}-{name}")["QueueUrl"] for name in ("mine", "theirs"))
    resource, folder = f"arn:aws:s3:::{bucket}", {"StringLike": {"s3:prefix": "public/*"}}
    policy = policy_of(
        {"Effect": "Allow", "Action": ["s3:ListBucket", "s3:ListBucketVersions"], "Resource": resource, "Condition": folder},
        {"Effect": "Allow", "Action": "s3:PutBucketNotification", "Resource": resource},
        {"Effect": "Allow", "Action": "sqs:*", "Resource": attributes(mine)["QueueArn"]},
    )
    iam.create_user(UserName=NAME)
    iam.put_user_policy(UserName=NAME, PolicyName="folder", PolicyDocument=policy)
    key = iam.create_access_key(UserName=NAME)["AccessKey"]
    user = boto3.Session(key["AccessKeyId"], key["SecretAccessKey"])
    subscribe, consumer = user.client("s3", config=CONFIG).put_bucket_notification_configuration, user.client("sqs")

    for prefix in [None, "", "public", "private/"]:
        fails("AccessDenied", subscribe, **rules(bucket, rule(mine, "public/"), rule(mine, prefix)))
        fails("AccessDenied", subscribe, **rules(bucket, rule(mine, prefix)), SkipDestinationValidation=True)
    fails("AccessDenied", subscribe, **rules(bucket, rule(theirs, "public/")))
    for call in [consumer.receive_message, consumer.purge_queue, consumer.delete_queue]:
        denied = raises(consumer.exceptions.ClientError, call, QueueUrl=theirs)
        assert denied.response["ResponseMetadata"]["HTTPStatusCode"] == 403, denied.response

    # Another target's rule has recorded changes before the user's own begins.
    s3.put_bucket_notification_configuration(**rules(bucket, rule(theirs)))
    s3.put_object(Bucket=bucket, Key="private/early", Body=b"")
    subscribe(**rules(bucket, rule(mine, "public/")))
    for name in ["private/secret", "publicity"]:
        s3.put_object(Bucket=bucket, Key=name, Body=b"")
    s3.copy_object(Bucket=bucket, Key="public/copy", CopySource=f"{bucket}/private/secret")
    received: list[Any] = []
    eventually("the event", lambda: received.extend(receive(mine, consumer)) or keys(received))
    received += receive(mine, consumer, wait=1)
    assert set(keys(received)) == {"public/copy"} and "private" not in str(received), received


def revoked_bucket() -> None:
    """Events wait while the queue's policy refuses their bucket."""
    name = f"{NAME}-revoked"
    s3.create_bucket(Bucket=name)
    url = sqs.create_queue(QueueName=name)["QueueUrl"]
    s3.put_bucket_notification_configuration(**rules(name, rule(url)), SkipDestinationValidation=True)
    sqs.set_queue_attributes(QueueUrl=url, Attributes={"Policy": policy_of({"Effect": "Deny", "Principal": "*", "Action": "sqs:SendMessage"})})
    s3.put_object(Bucket=name, Key="waits", Body=b"")
    eventually("the delivery fails", lambda: b"policy must allow" in Store.esker().ok("GET", f"/_esker/Targets?action=list&name={name}").body)
    assert receive(url, wait=0) == []
    sqs.set_queue_attributes(QueueUrl=url, Attributes={"Policy": ""})
    assert eventually("the event", lambda: keys(receive(url))) == ["waits"]


lifetime()
limited_user()
revoked_bucket()
print("ok")
