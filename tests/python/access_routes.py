"""Tries every route to an object under every kind of Deny and without a signature. The table in docs/deny.md is the expectation.

A route returns whether it reached the object. A failure other than a refusal fails the test.
"""

import http.client
import json
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import boto3
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from common import policy_of
from console_client import Client
from importing import command, esker, run_esker, variables
from peers import run
from replicating import EXISTING, add_target, rule, settle
from stores import PATIENCE, Reply, Store, eventually

SECRET = b"the-salaries"
TAGGED = {"x-amz-tagging": "class=secret"}
PUBLIC = {"unsigned": ["s3:*"], "history published": ["s3:*", "s3:PublishHistory"]}
DENIALS: dict[str, dict[str, Any]] = {
    "`GetObject`": {"Action": "s3:GetObject"},
    "`GetObject` by tag": {"Action": "s3:GetObject", "Condition": {"StringEquals": {"s3:ExistingObjectTag/class": "secret"}}},
    "`ListBucket`": {"Action": "s3:ListBucket"},
    "`DeleteObject`": {"Action": "s3:DeleteObject"},
    "`*Version*`": {"Action": "s3:*Version*"},
    "`s3:*`": {"Action": "s3:*"},
}
iam, sqs = boto3.client("iam"), boto3.client("sqs")
ROLE = add_target("self", esker)
QUEUE = sqs.get_queue_attributes(QueueUrl=sqs.create_queue(QueueName="events")["QueueUrl"], AttributeNames=["All"])["Attributes"]["QueueArn"]


def is_accepted(status: int, body: bytes) -> bool:
    assert status < 400 or status == 403, (status, body)
    return status != 403


class Scene:
    """A bucket whose `hr/present` is current and whose `hr/removed` only the snapshot `s` keeps, and a caller."""

    def __init__(self, number: int, column: str, holder: str) -> None:
        self.bucket, self.out = f"files{number}", f"out{number}"
        esker.create(self.bucket)
        esker.create(self.out)
        esker.ok("POST", f"/{self.bucket}?esker-readers&action=add&name=roots")
        names = ["present", "removed", "erased", "plain", "named", "console", "job"]
        self.ids = {name: esker.put(self.bucket, f"hr/{name}", SECRET, TAGGED) for name in names}
        taken = esker.ok("POST", f"/{self.bucket}?esker-snapshots&action=take&name=s")
        self.fields = {"b": self.bucket, "seq": json.loads(taken.body)["snapshots"][0]["sequence"], **self.ids}
        for name in ("removed", "erased"):
            esker.ok("DELETE", f"/{self.bucket}/hr/{name}?versionId={self.ids[name]}")
        esker.put(self.bucket, "hr/later", SECRET, TAGGED)
        self.caller, self.browser = Store(esker.url), Client(f"http://{sys.argv[1]}")
        if column in PUBLIC:
            self.publish(PUBLIC[column])
        else:
            self.add_user(DENIALS.get(column), holder)

    def publish(self, actions: list[str]) -> None:
        for bucket in (self.bucket, self.out):
            esker.ok("DELETE", f"/{bucket}?publicAccessBlock")
            resources = [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"]
            esker.ok("PUT", f"/{bucket}?policy", policy_of({"Effect": "Allow", "Principal": "*", "Action": actions, "Resource": resources}))

    def add_user(self, denial: dict[str, Any] | None, holder: str) -> None:
        arn = iam.create_user(UserName=self.bucket)["User"]["Arn"]
        self.attach("all", {"Effect": "Allow", "Action": ["*", "esker:MirrorBucket"], "Resource": "*"})
        deny = {"Effect": "Deny", "Resource": [f"arn:aws:s3:::{self.bucket}", f"arn:aws:s3:::{self.bucket}/hr/*"]}
        if denial and holder == "user":
            self.attach("deny", deny | denial)
        elif denial:
            esker.ok("PUT", f"/{self.bucket}?policy", policy_of(deny | denial | {"Principal": {"AWS": arn}}))
        key = iam.create_access_key(UserName=self.bucket)["AccessKey"]
        self.caller = Store(esker.url, key["AccessKeyId"], key["SecretAccessKey"])
        assert self.browser.sign_in((key["AccessKeyId"], key["SecretAccessKey"])).status == 303

    def attach(self, name: str, statement: dict[str, Any]) -> None:
        iam.put_user_policy(UserName=self.bucket, PolicyName=name, PolicyDocument=policy_of(statement))

    def send(self, method: str, target: str, body: str = "", **headers: str) -> Reply | None:
        """None if the caller is refused."""
        filled = {name.replace("_", "-"): value.format(**self.fields) for name, value in headers.items()}
        reply = self.caller.send(method, target.format(**self.fields), body, filled)
        return reply if is_accepted(reply.status, reply.body) else None

    def run_job(self, parameters: str) -> bool:
        """Whether the caller may start it. Returns when it is done."""
        if started := self.send("POST", f"/_esker/Jobs?action=start&{parameters}"):
            await_job(json.loads(started.body)["id"])
        return bool(started)

    def has(self, name: str) -> bool:
        return holds(f"/{self.bucket}/hr/{name}")


Route = Callable[[Scene], bool]


def holds(target: str) -> bool:
    return esker.send("GET", target).body == SECRET


def await_job(job: str) -> None:
    show = f"/_esker/Jobs?action=show&id={job.replace(':', '%3A')}"
    eventually(f"{job} is done", lambda: json.loads(esker.ok("GET", show).body)["state"] == "done")


def reads(target: str, wanted: bytes = SECRET, **headers: str) -> Route:
    return lambda scene: (reply := scene.send("GET", target, **headers)) is not None and wanted in reply.body


def sends(method: str, target: str) -> Route:
    return lambda scene: bool(scene.send(method, target))


def browses(page: str, wanted: bytes = SECRET) -> Route:
    def route(scene: Scene) -> bool:
        reply = scene.browser.get(f"/ui/{page.format(**scene.fields)}&bucket={scene.bucket}")
        assert reply.status < 500, reply.data
        return wanted in reply.data

    return route


def copies(source: str) -> Route:
    def route(scene: Scene) -> bool:
        (upload,) = esker.ok("POST", f"/{scene.out}/copy?uploads").texts("UploadId")
        targets = [f"/{scene.out}/copy", f"/{scene.out}/copy?partNumber=1&uploadId={upload}"]
        (reached,) = {bool(scene.send("PUT", target, x_amz_copy_source=source)) for target in targets}
        return reached

    return route


def visits(scene: Scene) -> bool:
    """Makes the bucket public for one visit. Meanwhile a Deny in its policy applies to everybody."""
    bucket = scene.bucket
    esker.ok("PUT", f"/{bucket}?website", "<WebsiteConfiguration><IndexDocument><Suffix>present</Suffix></IndexDocument></WebsiteConfiguration>")
    esker.ok("DELETE", f"/{bucket}?publicAccessBlock")
    before = esker.send("GET", f"/{bucket}?policy")
    statements = json.loads(before.body)["Statement"] if before.status == 200 else []
    grant = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    esker.ok("PUT", f"/{bucket}?policy", policy_of(*(it | {"Principal": "*"} for it in [grant, *statements])))
    replies = [scene.send("GET", page, host="{b}.web.test") for page in ("/hr/present", "/hr/")]
    if statements:
        esker.ok("PUT", f"/{bucket}?policy", before.body)
    else:
        esker.ok("DELETE", f"/{bucket}?policy")
    (reached,) = {reply is not None and reply.body == SECRET for reply in replies}
    return reached


def forks(scene: Scene) -> bool:
    return scene.run_job("kind=fork&bucket=fork-{b}&of={b}&at=s&incomplete=true") and holds(f"/fork-{scene.bucket}/hr/removed")


def copies_in_batch(scene: Scene) -> bool:
    etag = esker.ok("PUT", f"/{scene.out}/manifest", f"{scene.bucket},hr/present,{scene.ids['present']}").headers["etag"]
    document = (
        f"<CreateJobRequest><ConfirmationRequired>false</ConfirmationRequired><ClientRequestToken>{scene.out}</ClientRequestToken>"
        f"<Operation><S3PutObjectCopy><TargetResource>arn:aws:s3:::{scene.out}</TargetResource></S3PutObjectCopy></Operation>"
        "<Manifest><Spec><Format>S3BatchOperations_CSV_20180820</Format>"
        "<Fields><member>Bucket</member><member>Key</member><member>VersionId</member></Fields></Spec>"
        f"<Location><ObjectArn>arn:aws:s3:::{scene.out}/manifest</ObjectArn><ETag>{etag}</ETag></Location></Manifest>"
        f"<Report><Enabled>false</Enabled></Report><Priority>1</Priority><RoleArn>{ROLE}</RoleArn></CreateJobRequest>"
    )
    if created := scene.send("POST", "/v20180820/jobs", document, x_amz_account_id=ROLE.split(":")[4]):
        await_job(f"batch:{created.texts('JobId')[0]}")
    return holds(f"/{scene.out}/hr/present")


def replicates(scene: Scene) -> bool:
    rules = f"<ReplicationConfiguration><Role>{ROLE}</Role>{rule(scene.out, more=EXISTING)}</ReplicationConfiguration>"
    if scene.send("PUT", "/{b}?replication", rules):
        settle(scene.bucket)
        esker.ok("DELETE", f"/{scene.bucket}?replication")
    return holds(f"/{scene.out}/hr/plain")


def mirrors(scene: Scene) -> bool:
    name = scene.bucket
    if not scene.caller.access_key:
        return bool(scene.send("POST", "/_esker/MirrorSource"))
    Path(name).write_text(f"{scene.caller.access_key}:{scene.caller.secret_key}\n")
    run_esker(f"target add {name} s3+{esker.url} --secret-file {name}")
    added = run_esker(f"mirror add {name}/{name} mirror-{name}", None)
    assert added.code == 0 or "explicit deny" in added.output, added.output
    return added.code == 0 and eventually("the mirror opens", lambda: holds(f"/mirror-{name}/hr/present"))


def watches(scene: Scene) -> bool:
    """Reads only the head, since the stream never ends."""
    target = f"/{scene.bucket}?events=s3%3AObjectCreated%3A%2A"
    request = AWSRequest("GET", esker.url + target)
    if scene.caller.access_key:
        S3SigV4Auth(Credentials(scene.caller.access_key, scene.caller.secret_key), "s3", "us-east-1").add_auth(request)
    connection = http.client.HTTPConnection(urlsplit(esker.url).netloc, timeout=PATIENCE)
    connection.request("GET", target, headers=dict(request.headers))
    status = connection.getresponse().status
    connection.close()
    return is_accepted(status, b"")


def subscribes(scene: Scene) -> bool:
    rules = f"<QueueConfiguration><Queue>{QUEUE}</Queue><Event>s3:ObjectCreated:*</Event></QueueConfiguration>"
    return bool(scene.send("PUT", "/{b}?notification", f"<NotificationConfiguration>{rules}</NotificationConfiguration>"))


def restores(scene: Scene) -> bool:
    return bool(scene.send("POST", "/{b}?esker-undo&to=s&prefix=hr%2Fremoved")) and scene.has("removed")


def deletes_by_undo(scene: Scene) -> bool:
    if started := scene.send("POST", "/{b}?esker-jobs&action=start&to=s&prefix=hr%2Flater"):
        await_job(f"undo:{scene.bucket}:{json.loads(started.body)['id']}")
    return not scene.has("later")


def deletes_in_console(scene: Scene) -> bool:
    fields = {"target": scene.ids["console"], "confirm": "hr/console"}
    scene.browser.post(f"/ui/object?bucket={scene.bucket}&key=hr/console&do=remove", fields)
    return not scene.has("console")


def empties_without_job(scene: Scene) -> bool:
    if not scene.caller.access_key:
        return False
    esker.put(scene.bucket, "hr/fallback", SECRET)
    # The job needs this permission to start.
    scene.attach("no-job", {"Effect": "Deny", "Action": "s3:ListBucketMultipartUploads", "Resource": "*"})
    keys = {"AWS_ACCESS_KEY_ID": scene.caller.access_key, "AWS_SECRET_ACCESS_KEY": scene.caller.secret_key}
    run(command(f"bucket empty {scene.bucket}/hr/fallback --yes"), variables() | keys, None)
    return not scene.has("fallback")


# In the order in which they run. The routes of one row must agree.
ROUTES: dict[str, list[Route]] = {
    "S3: read or copy": [reads("/{b}/hr/present"), copies("/{b}/hr/present")],
    "S3: read or copy by `versionId`": [reads("/{b}/hr/present?versionId={present}"), copies("/{b}/hr/present?versionId={present}")],
    "read or copy from a view or snapshot": [
        reads("/{b}--at-{seq}/hr/present"),
        reads("/{b}--at-{seq}/hr/removed"),
        reads("/{b}--at-s/hr/removed?versionId={removed}"),
        reads("/{b}/hr/removed", x_esker_at="s"),
        sends("HEAD", "/{b}--at-s/hr/removed"),
        copies("/{b}--at-s/hr/removed"),
    ],
    "[website](websites.md) of a public bucket": [visits],
    "console: download": [browses("download?key=hr/present")],
    "console: download a version": [browses("download?key=hr/present&version={present}"), browses("download?key=hr/removed&at=s")],
    "console: ZIP of a folder": [browses("zip?prefix=hr/&all")],
    "console: ZIP of a snapshot": [browses("zip?prefix=hr/&at=s&all")],
    "fork": [forks],
    "batch copy of a version": [copies_in_batch],
    "replication": [replicates],
    "mirror": [mirrors],
    "undo: bring a version back": [restores],
    "S3: list objects": [reads("/{b}", b"hr/present"), reads("/{b}?list-type=2", b"hr/present")],
    "S3: list versions": [reads("/{b}?versions", b"hr/present")],
    "list a view or snapshot": [reads(f"/{{b}}--at-s{query}", b"hr/removed") for query in ("", "?list-type=2", "?versions")],
    "diff, change feed, lists of snapshots and undo jobs": [
        reads("/{b}?esker-diff&from=s", b"hr/later"),
        reads("/{b}?esker-changes", b"hr/removed"),
        reads("/{b}?esker-snapshots&key=hr%2Fremoved", b"kept"),
        *(sends("GET", f"/{{b}}?esker-{name}") for name in ("jobs", "timeline", "history")),
    ],
    "probe a key in a view by `?annotation`": [sends("GET", "/{b}--at-s/hr/removed?annotation")],
    "console: browse the past": [browses("browse?prefix=hr/&at=s", b"named")],
    "`mc watch`, notification rules": [watches, subscribes],
    "add or remove readers": [sends("POST", f"/{{b}}?esker-readers&action={action}") for action in ("add&name=own", "remove&name=roots")],
    "take, lock or schedule snapshots": [
        sends("POST", f"/{{b}}?esker-snapshots&action={action}")
        for action in ("take&name=t", "lock&name=t&lock=60", "schedule&name=daily&every=86400&count=1")
    ],
    "S3: delete": [sends("DELETE", "/{b}/hr/plain")],
    "S3: delete by `versionId`": [sends("DELETE", "/{b}/hr/named?versionId={named}")],
    "console: delete a version": [deletes_in_console],
    "undo job: delete a newer key": [deletes_by_undo],
    "`bucket empty` as a job": [lambda scene: scene.run_job("kind=empty&bucket={b}") and not scene.has("job")],
    "`bucket empty` without a job": [empties_without_job],
    "erase a key, drop a snapshot or schedule": [
        sends("POST", f"/{{b}}?esker-snapshots&action={action}") for action in ("erase&key=hr%2Ferased", "drop&name=s", "unschedule&name=daily")
    ],
}


def documented() -> dict[str, dict[str, str]]:
    """The manual's cells, by route and column."""
    page = (Path(__file__).resolve().parents[2] / "docs/deny.md").read_text(encoding="utf-8")
    lines = page.split("\n## Routes\n")[1].split("\n## ")[0].splitlines()
    head, *rows = ([cell.strip() for cell in line.split("|")[1:-1]] for line in lines if line.startswith("| "))
    assert head[1:] == [*DENIALS, *PUBLIC], head
    return {row[0]: dict(zip(head[1:], row[1:], strict=True)) for row in rows if any(row[1:])}


def differences(number: int, case: tuple[str, str]) -> list[str]:
    (column, holder), found = case, []
    scene = Scene(number, column, holder)
    for name, routes in ROUTES.items():
        cell = TABLE[name].get(column, "yes")
        expected = {"yes": True, "**yes**": True, "no": False, "no¹": holder == "bucket", "no²": holder == "user"}[cell]
        if set(reached := [route(scene) for route in routes]) != {expected}:
            found.append(f"{name}, under {column} in the {holder}'s policy: {reached}, but the manual says {cell}")
    return found


TABLE = documented()
assert list(TABLE) == list(ROUTES), TABLE.keys() ^ ROUTES.keys()
# The first case shows that every route works at all.
CASES = [("no Deny", "user"), *((it, holder) for it in DENIALS for holder in ("user", "bucket")), *((it, "bucket") for it in PUBLIC)]
with ThreadPoolExecutor(5) as pool:
    wrong = [line for lines in pool.map(differences, range(len(CASES)), CASES) for line in lines]
assert not wrong, "\n".join(wrong)
print("ok")
