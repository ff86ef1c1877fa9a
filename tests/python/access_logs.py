"""Access logs and audited reads (enterprise 14 to 19). The arguments are a case and the console's URL."""

import base64
import json
import os
import re
import socket
import sys
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, unquote, urlsplit

import boto3
from botocore.config import Config
from common import CONFIG, client, fails, policy_of, resolve
from console_client import ROOT, Client
from peers import code_blocks, inline_code, own_port, run, running
from stores import Store, eventually

PAGE = "access-logs.md"
# The expression that Amazon gives for tables of Athena, from memory.
ATHENA = re.compile(
    r'([^ ]*) ([^ ]*) \[(.*?)\] ([^ ]*) ([^ ]*) ([^ ]*) ([^ ]*) ([^ ]*) ("[^"]*"|-) (-|[0-9]*) ([^ ]*) ([^ ]*) ([^ ]*) ([^ ]*) ([^ ]*)'
    r' ([^ ]*) ("[^"]*"|-) ([^ ]*)(?: ([^ ]*) ([^ ]*) ([^ ]*) ([^ ]*) ([^ ]*) ([^ ]*) ([^ ]*) ([^ ]*))?.*$'
)
COLUMNS = [
    "owner", "bucket", "time", "address", "requester", "id", "operation", "key", "uri", "status", "error", "sent", "size", "total",
    "turnaround", "referer", "agent", "version", "host_id", "signature", "cipher", "authentication", "host", "tls", "access_point", "acl",
]
Line = dict[str, str]

esker, s3, iam = Store.esker(), client(), boto3.client("iam")
ACCOUNT = boto3.client("sts").get_caller_identity()["Account"]
ANNA = f"arn:aws:iam::{ACCOUNT}:user/anna"
Path("bin").mkdir()
Path("bin/esker").symlink_to(os.environ["ESKER_BIN"])
SHELL = {name: value for name, value in os.environ.items() if name.startswith("AWS_")}
SHELL["PATH"] = os.path.abspath("bin") + os.pathsep + os.environ["PATH"]


def parse(text: str) -> Line:
    found = ATHENA.match(text)
    assert found and found.end(len(COLUMNS)) == len(text) and text.isascii() and text.isprintable(), text
    line = dict(zip(COLUMNS, found.groups()))
    assert line["id"] == line["host_id"] and line["bucket"] == "photos", text
    return line | {"text": text}


def all_lines() -> list[Line]:
    objects = {it.key: esker.ok("GET", f"/logs/{it.key}").body.decode() for it in esker.versions("logs")}
    return [parse(text) | {"object": key} for key, body in objects.items() for text in body.split("\n")[:-1]]


def only_line(**wanted: str) -> Line:
    (line,) = eventually(f"a line with {wanted}", lambda: [line for line in all_lines() if wanted.items() <= line.items()])
    return line


def id_of(reply: Any) -> str:
    return str(reply["ResponseMetadata"]["RequestId"])


def put_logging(**more: Any) -> None:
    enabled = {"TargetBucket": "logs", "TargetPrefix": "photos/", **more}
    s3.put_bucket_logging(Bucket="photos", BucketLoggingStatus={"LoggingEnabled": enabled})
    assert s3.get_bucket_logging(Bucket="photos")["LoggingEnabled"] == enabled


def log_photos() -> str:
    """Logs a bucket with the statement of the guide. Returns the version of its one object."""
    esker.create("photos")
    esker.create("logs")
    version = esker.put("photos", "cat", "meow")
    fails("InvalidTargetBucketForLogging", put_logging)
    (statement,) = code_blocks(PAGE, "json", "Bucket logging")
    s3.put_bucket_policy(Bucket="logs", Policy=policy_of(json.loads(statement)))
    put_logging()
    return version


def add_anna(iam: Any) -> tuple[str, str]:
    iam.create_user(UserName="anna")
    iam.put_user_policy(UserName="anna", PolicyName="all", PolicyDocument=policy_of({"Effect": "Allow", "Action": "s3:*", "Resource": "*"}))
    key = iam.create_access_key(UserName="anna")["AccessKey"]
    return key["AccessKeyId"], key["SecretAccessKey"]


def session_of(keys: tuple[str, str], token: str | None = None) -> Any:
    return boto3.Session(aws_access_key_id=keys[0], aws_secret_access_key=keys[1], aws_session_token=token)


def guide() -> None:
    printed = run(["sh", "-ec", "".join(code_blocks(PAGE, "sh", "Bucket logging"))], SHELL).output
    assert only_line(operation="ESKER.TEST.LOGGING")["object"] in printed, printed
    line = only_line(id=id_of(s3.put_object(Bucket="photos", Key="cat", Body=b"meow")))
    assert (line["operation"], line["key"], line["size"]) == ("REST.PUT.OBJECT", "cat", "4") and line["object"].startswith("photos/"), line
    run(["sh", "-ec", inline_code(PAGE, "logging remove")], SHELL)
    assert "LoggingEnabled" not in s3.get_bucket_logging(Bucket="photos")


def formats() -> None:
    log_photos()
    day, time, folder = r"\d{4}-\d\d-\d\d", r"\d\d-\d\d-\d\d", rf"{ACCOUNT}/us-east-1/photos/\d{{4}}/\d\d/\d\d/"
    cases: list[tuple[dict[str, Any], str]] = [
        ({"SimplePrefix": {}}, f"{day}-{time}"),
        ({"PartitionedPrefix": {"PartitionDateSource": "DeliveryTime"}}, f"{folder}{day}-{time}"),
        ({"PartitionedPrefix": {"PartitionDateSource": "EventTime"}}, f"{folder}{day}-00-00-00"),
    ]
    for key_format, pattern in cases:
        put_logging(TargetObjectKeyFormat=key_format)
        line = only_line(id=id_of(s3.head_object(Bucket="photos", Key="cat")))
        assert re.fullmatch(f"photos/{pattern}-[0-9A-F]{{16}}", line["object"]), line
    grant = {"Grantee": {"Type": "CanonicalUser", "ID": line["owner"]}, "Permission": "READ"}
    fails("NotImplemented", put_logging, TargetGrants=[grant])
    s3.put_bucket_logging(Bucket="photos", BucketLoggingStatus={})
    assert "LoggingEnabled" not in s3.get_bucket_logging(Bucket="photos")


def secrets() -> None:
    version, keys = log_photos(), add_anna(iam)
    issued = session_of(keys).client("sts").get_session_token()["Credentials"]
    temporary = session_of((issued["AccessKeyId"], issued["SecretAccessKey"]), issued["SessionToken"])
    customer_key = base64.b64encode(b"k" * 32).decode()
    hidden, ids = [keys[1], issued["SecretAccessKey"], issued["SessionToken"], customer_key], []

    def send(target: str, **headers: str) -> str:
        ids.append(esker.exchange("GET", target, b"", headers).headers["x-amz-request-id"])
        return ids[-1]

    for algorithm, name in [("s3v4", "SigV4"), ("s3", "SigV2")]:
        signer = temporary.client("s3", config=CONFIG.merge(Config(signature_version=algorithm)))
        url = signer.generate_presigned_url("get_object", {"Bucket": "photos", "Key": "cat"})
        query = urlsplit(url).query
        hidden += [values[0] for parameter, values in parse_qs(query).items() if parameter.endswith("Signature")]
        line = only_line(id=send(f"/photos/cat?{query}", referer=url))
        told = [line[column] for column in ("status", "requester", "version", "signature", "authentication")]
        assert told == ["200", ANNA, version, name, "QueryString"] and line["tls"].startswith("TLSv1."), line
        # What clients make of a link by mistake.
        send(f"/photos/cat?{query.replace('&', '&amp;')}")
        send(f"/photos/cat%3F{query.replace('%', '%25').replace('=', '%3D').replace('&', '%26')}")
        send(f"/photos/cat&{query}", **{"user-agent": url})
    send(f"/photos/cat?x-amz-server-side-encryption-customer-key={customer_key}")

    for text in ['a" 200 - 1 "b', "] [\\", "ü\u202e", "-", "x" * 1024, f"a\r\n{line['owner']} photos [{line['time']}]\n", "\x1b[2J\t"]:
        ids.append(id_of(s3.put_object(Bucket="photos", Key=text)))
        assert unquote(only_line(id=ids[-1])["key"]) == text
    for text in ['" "forged" - -', "\\", "\xff\t\xfe", "x " * 3000]:
        send('/photos/a"b?prefix=%22', **{"user-agent": text, "referer": text})
        send("/photos/cat", **{"user-agent": text, "referer": text})

    only_line(id=ids[-1])
    lines = all_lines()
    assert sorted(line["id"] for line in lines if line["id"] in ids) == sorted(ids), lines
    for text in (unquote(unquote(line["text"])) for line in lines):
        assert not any(secret[-20:] in text or secret[:20] in text for secret in hidden), text


def other_doors() -> None:
    version, keys = log_photos(), add_anna(iam)
    console = Client(sys.argv[2])
    console.sign_in(keys)
    assert console.get("/ui/download?bucket=photos&key=cat").data == b"meow"
    line = only_line(operation="REST.GET.OBJECT", requester=ANNA)
    assert (line["key"], line["version"], line["sent"], line["address"]) == ("cat", version, "4", "127.0.0.1"), line

    s3.delete_public_access_block(Bucket="photos")
    public = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/*"}
    s3.put_bucket_policy(Bucket="photos", Policy=policy_of(public))
    site = {"IndexDocument": {"Suffix": "cat"}, "ErrorDocument": {"Key": "cat"}}
    s3.put_bucket_website(Bucket="photos", WebsiteConfiguration=site)
    for path, key in [("/", "cat"), ("/dog", "dog")]:
        visit = esker.exchange("GET", path, b"", {"host": "photos.web.test"})
        line = only_line(id=visit.headers["x-amz-request-id"])
        told = [line[column] for column in ("operation", "requester", "status", "sent", "host", "uri")]
        assert told == ["WEBSITE.GET.OBJECT", "-", str(visit.status), "4", "photos.web.test", f'"GET {path} HTTP/1.1"'], line
        assert visit.body == b"meow" and line["key"] == key, line

    socket.getaddrinfo = resolve
    esker.create("work")
    etag = s3.put_object(Bucket="work", Key="manifest", Body=b"photos,cat")["ETag"]
    control = session_of(keys).client("s3control", config=CONFIG, endpoint_url=f"http://localhost:{urlsplit(esker.url).port}")
    control.create_job(
        AccountId=ACCOUNT,
        ConfirmationRequired=False,
        Operation={"S3PutObjectCopy": {"TargetResource": "arn:aws:s3:::work"}},
        Priority=1,
        RoleArn=f"arn:aws:iam::{ACCOUNT}:role/any",
        Report={"Enabled": False},
        Manifest={
            "Spec": {"Format": "S3BatchOperations_CSV_20180820", "Fields": ["Bucket", "Key"]},
            "Location": {"ObjectArn": "arn:aws:s3:::work/manifest", "ETag": etag},
        },
    )
    line = only_line(operation="REST.COPY.OBJECT_GET")
    assert (line["requester"], line["key"], line["status"]) == (ANNA, "cat", "200"), line


def audited_reads() -> None:
    def entries(file: str) -> list[dict[str, Any]]:
        return [json.loads(line) for line in Path(file).read_text().split("\n")[:-1]]

    def entry(file: str, request: str) -> dict[str, Any]:
        (found,) = eventually(f"{request} is in {file}", lambda: [it for it in entries(file) if it["request"] == request])
        return found

    (command,) = code_blocks(PAGE, "sh", "Audited reads")
    with own_port() as port, own_port() as console:
        settings = {"ESKER_ADDRESS": f"127.0.0.1:{port}", "ESKER_CONSOLE_ADDRESS": f"127.0.0.1:{console}", "ESKER_DATA_DIR": "data"}
        settings |= {"PATH": SHELL["PATH"], "ESKER_ROOT_ACCESS_KEY": ROOT[0], "ESKER_ROOT_SECRET_KEY": ROOT[1]}
        refused = run([os.environ["ESKER_BIN"], "server", "--audit-reads"], settings, None)
        assert refused.code and "--audit-log" in refused.output, refused
        root = Store(f"http://127.0.0.1:{port}", *ROOT)
        with running("esker", ["sh", "-ec", f"exec {command}"], settings, lambda: root.send("GET", "/").status == 200):
            anna = Store(root.url, *add_anna(boto3.client("iam", endpoint_url=root.url)))
            root.create("photos")
            old, new = root.put("photos", "cat", "meow"), root.put("photos", "cat", "purr")

            def send(method: str, target: str, **headers: str) -> str:
                return anna.ok(method, target, headers=headers).headers["x-amz-request-id"]

            for method, target, expected in [
                ("GET", "/photos/cat", ["GetObject", "cat", new]),
                ("HEAD", f"/photos/cat?versionId={old}", ["HeadObject", "cat", old]),
                ("GET", "/photos?list-type=2", ["ListObjectsV2", None, None]),
            ]:
                read = entry("audit.json.reads", send(method, target))
                assert [read.get(name) for name in ("operation", "key", "version")] == expected, read
                assert read["principal"].endswith(":user/anna") and read["bucket"] == "photos", read
            source = f"photos/cat?versionId={old}"
            assert entry("audit.json", send("PUT", "/photos/copy", **{"x-amz-copy-source": source}))["copy_source"] == source
            entry("audit.json.reads", send("HEAD", "/photos"))
            changes, reads = ({it["operation"] for it in entries(file)} for file in ("audit.json", "audit.json.reads"))
            assert "PutObject" in changes and not changes & reads, (changes, reads)


{case.__name__: case for case in (guide, formats, secrets, other_doors, audited_reads)}[sys.argv[1]]()
print("ok")
