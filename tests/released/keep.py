#!/usr/bin/env python3
"""Keeps what later releases must get along with: what a binary stores, offers and measures.

    keep.py BINARY COMMIT

Writes the folder COMMIT beside this file: a data directory as a killed process leaves it, a backup of it, what clients saw of
it, the commands, flags and variables of the binary, and the metrics of the commit. Needs boto3 and zstd. Afterwards, add the
commit to `tests/src/released.rs`.
"""
import contextlib, datetime, hashlib, http.client, json, os, pathlib, re, subprocess, sys, tempfile
from typing import Any, Iterator
import boto3
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.credentials import Credentials

KEYS = {"ESKER_ROOT_ACCESS_KEY": "ESKERTESTACCESSKEY00", "ESKER_ROOT_SECRET_KEY": "esker/test+secret/key0000000000000000000"}
KEPT = ("ETag", "ContentLength", "ContentType", "ContentEncoding", "ContentDisposition", "ContentLanguage", "CacheControl",
        "ExpiresString", "Metadata", "VersionId", "ChecksumCRC32", "ChecksumCRC64NVME", "ChecksumSHA256", "ChecksumType",
        "PartsCount", "ServerSideEncryption")
KEY_RING = f"test = {'A' * 43}=\n"
PART_BYTES = 5 << 20
ODD_KEYS = ("a b+c%2F.txt", "dir/", "dir/ü/名前", "/lead//double", "~!*'()", "k" * 1024)


def text(seed, length):
    """Bytes that differ by seed, and compress well."""
    line = (hashlib.sha256(seed.encode()).hexdigest() + "\n").encode()
    return (line * (length // len(line) + 1))[:length]


def put_versions(s3, bucket, state):
    for turn in range(3):
        s3.put_object(Bucket=bucket, Key="small", Body=text(f"{state}{turn}", 700 + turn), Metadata={"turn": str(turn)})
    s3.delete_object(Bucket=bucket, Key="small")
    s3.put_object(Bucket=bucket, Key="stored", Body=text(state, 50_000), ChecksumAlgorithm="SHA1")
    s3.copy_object(Bucket=bucket, Key="copy of inline", CopySource={"Bucket": bucket, "Key": "before"})
    s3.copy_object(Bucket=bucket, Key="copy of stored", CopySource={"Bucket": bucket, "Key": "stored"})


def upload(s3, bucket, key, lengths, **options):
    """Begins an upload and sends parts, one of them copied; their numbers have gaps."""
    begun = s3.create_multipart_upload(Bucket=bucket, Key=key, Metadata={"made": "of parts"}, **options)
    at = {"Bucket": bucket, "Key": key, "UploadId": begun["UploadId"]}
    parts = []
    for number, length in enumerate(lengths):
        number = 1 + 3 * number
        part = s3.upload_part(**at, PartNumber=number, Body=text(f"{key}{number}", length), **options)
        parts.append({"PartNumber": number, "ETag": part["ETag"]})
    copied = s3.upload_part_copy(**at, PartNumber=1000, CopySource={"Bucket": bucket, "Key": "stored"})
    parts.append({"PartNumber": 1000, "ETag": copied["CopyPartResult"]["ETag"]})
    return at, parts


def fill(s3):
    for bucket, states in {"plain": ["Never"], "kept": ["Enabled"], "paused": ["Enabled", "Suspended"]}.items():
        s3.create_bucket(Bucket=bucket)
        s3.put_object(Bucket=bucket, Key="before", Body=b"written before versioning")
        for state in states:
            if state != "Never":
                s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": state})
            put_versions(s3, bucket, state)
        s3.put_object(Bucket=bucket, Key="empty", Body=b"")
        s3.put_object(Bucket=bucket, Key="large", Body=text(bucket, 3_000_001), ContentType="text/plain", CacheControl="max-age=60",
                      ContentDisposition='attachment; filename="a b.txt"', ContentLanguage="de", ChecksumAlgorithm="SHA256")
        for key in ODD_KEYS:
            s3.put_object(Bucket=bucket, Key=key, Body=key.encode())
        at, parts = upload(s3, bucket, "parts", [PART_BYTES, PART_BYTES])
        s3.complete_multipart_upload(**at, MultipartUpload={"Parts": parts})
        s3.copy_object(Bucket=bucket, Key="copy of parts", CopySource={"Bucket": bucket, "Key": "parts"})
        s3.delete_object(Bucket=bucket, Key="parts")
        upload(s3, bucket, "unfinished", [PART_BYTES, 100_000])
        upload(s3, bucket, "unfinished, by SHA-256", [700], ChecksumAlgorithm="SHA256")
        given_up, _ = upload(s3, bucket, "given up", [700])
        s3.abort_multipart_upload(**given_up)


def configure(s3: Any, iam: Any) -> list[str]:
    """Stores what no list shows: settings, tags, locks, a past and a user. Returns the user's keys."""
    at = {"Bucket": "governed"}
    s3.create_bucket(**at, ObjectLockEnabledForBucket=True, ObjectOwnership="ObjectWriter")
    first = s3.put_object(**at, Key="doc", Body=b"first")
    s3.put_object(**at, Key="doc", Body=b"second", Tagging="a=1&b=2", ACL="private", ObjectLockMode="COMPLIANCE",
                  ObjectLockRetainUntilDate=datetime.datetime(2100, 1, 1), ObjectLockLegalHoldStatus="ON")
    s3.delete_object(**at, Key="doc", VersionId=first["VersionId"])
    s3.put_object(**at, Key="private", Body=b"not for anna")
    retention = {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 3}}
    s3.put_object_lock_configuration(**at, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled", "Rule": retention})
    s3.put_bucket_tagging(**at, Tagging={"TagSet": [{"Key": "team", "Value": "legal"}]})
    s3.put_bucket_cors(**at, CORSConfiguration={"CORSRules": [{"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]}]})
    rule = {"ID": "logs", "Status": "Enabled", "Filter": {"Prefix": "logs/"}, "Expiration": {"Days": 30}}
    s3.put_bucket_lifecycle_configuration(**at, LifecycleConfiguration={"Rules": [rule]})

    def policy(**statement: Any) -> str:
        return json.dumps({"Version": "2012-10-17", "Statement": [{"Action": "s3:GetObject", **statement}]})

    anna = iam.create_user(UserName="anna")["User"]["Arn"]
    iam.put_user_policy(UserName="anna", PolicyName="read", PolicyDocument=policy(Effect="Allow", Resource="*"))
    s3.put_bucket_policy(**at, Policy=policy(Effect="Deny", Principal={"AWS": anna}, Resource="arn:aws:s3:::governed/private"))
    key = iam.create_access_key(UserName="anna")["AccessKey"]
    return [key["AccessKeyId"], key["SecretAccessKey"]]


def encrypt_and_run_jobs(s3: Any, binary: str) -> None:
    """Needs a key ring. The objects are small, since encrypted bytes don't compress."""
    at = {"Bucket": "sealed"}
    s3.create_bucket(**at)
    s3.put_bucket_versioning(**at, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(**at, Key="empty", Body=b"")
    s3.put_object(**at, Key="stored", Body=text("stored", 700))
    first = s3.put_object(**at, Key="two blocks", Body=text("blocks", 65_521), ServerSideEncryption="aws:kms")
    s3.copy_object(**at, Key="copy", CopySource={**at, "Key": "two blocks"})
    upload(s3, "sealed", "unfinished", [700])
    begun, parts = upload(s3, "sealed", "one part", [])
    s3.complete_multipart_upload(**begun, MultipartUpload={"Parts": parts})
    marker = s3.delete_object(**at, Key="stored")
    run(binary, s3, "undo", "sealed", "--to", f"before:{marker['VersionId']}", "--yes")
    s3.put_object(**at, Key="list.csv", Body=f"sealed,two+blocks,{first['VersionId']}".encode())
    run(binary, s3, "batch", "copy", "s3://sealed/list.csv")


def run(binary: str, s3: Any, *arguments: str) -> None:
    keys = dict(zip(["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"], KEYS.values()))
    subprocess.run([binary, *arguments], env=keys | {"AWS_ENDPOINT_URL": s3.meta.endpoint_url}, check=True)


def replies(endpoint: str, user: list[str]) -> list[dict[str, Any]]:
    """The replies to GETs of what `configure` stored. Errors have request ids in them, so only their status is kept."""
    settings = ("object-lock", "tagging", "cors", "lifecycle", "policy", "acl", "ownershipControls", "publicAccessBlock")
    targets = [f"/governed?{name}" for name in settings]
    targets += [f"/governed/doc?{name}" for name in ("tagging", "retention", "legal-hold", "acl")]
    asked = [(list(KEYS.values()), target) for target in [*targets, "/governed--at-4/doc", "/governed--at-4/private"]]
    asked += [(user, target) for target in ("/governed/doc", "/governed/private", "/governed")]
    kept = []
    for keys, target in asked:
        request = AWSRequest("GET", endpoint + target)
        S3SigV4Auth(Credentials(*keys), "s3", "us-east-1").add_auth(request)
        connection = http.client.HTTPConnection(endpoint.removeprefix("http://"), timeout=30)
        connection.request("GET", target, headers=dict(request.headers))
        reply = connection.getresponse()
        body = reply.read().decode() if reply.status == 200 else None
        kept.append({"keys": keys, "target": target, "status": reply.status, "body": body})
    return kept


def seen(s3):
    """Everything that a client can see, as `contents::seen` of the end-to-end tests tells it."""
    out = {}
    for bucket in s3.list_buckets()["Buckets"]:
        name, rows, uploads = bucket["Name"], [], []
        for page in s3.get_paginator("list_object_versions").paginate(Bucket=name):
            for kind in ("Versions", "DeleteMarkers"):
                for version in page.get(kind, []):
                    key, id = version["Key"], version["VersionId"]
                    row = {"kind": kind, "key": key, "id": id, "latest": version["IsLatest"], "date": version["LastModified"].isoformat()}
                    if kind == "Versions":
                        got = s3.get_object(Bucket=name, Key=key, VersionId=id, ChecksumMode="ENABLED")
                        row |= {header: got[header] for header in KEPT if header in got}
                        row["sha256"] = hashlib.sha256(got["Body"].read()).hexdigest()
                    rows.append(row)
        for begun in s3.list_multipart_uploads(Bucket=name).get("Uploads", []):
            listed = s3.list_parts(Bucket=name, Key=begun["Key"], UploadId=begun["UploadId"])
            parts = [[part["PartNumber"], part["Size"], part["ETag"]] for part in listed["Parts"]]
            uploads.append({"key": begun["Key"], "id": begun["UploadId"], "parts": parts})
        out[name] = {"created": bucket["CreationDate"].isoformat(), "versioning": s3.get_bucket_versioning(Bucket=name).get("Status"),
                     "live": [live["Key"] for live in s3.list_objects_v2(Bucket=name).get("Contents", [])],
                     "versions": sorted(rows, key=lambda row: (row["key"], row["date"], row["id"])), "uploads": uploads}
    return out


def interface(binary, command=()):
    """What the help of a command and of all below it names."""
    environment = {"PATH": os.environ["PATH"], "COLUMNS": "200", "NO_COLOR": "1"}
    told = subprocess.run([binary, *command, "--help"], env=environment, check=True, capture_output=True, text=True).stdout
    name = " ".join(command)
    yield from (f"flag  {name or 'esker'} {flag}" for flag in re.findall(r"(?:^|[ ,\[])(--[a-z][a-z0-9-]+)", told, re.M))
    yield from (f"variable  {variable}" for variable in re.findall(r"ESKER_[A-Z_]+", told))
    listed = re.findall(r"^[\w ]*[Cc]ommands:\n(.*?)(?:\n\n|\Z)", told, re.M | re.S)
    for below in re.findall(r"^  ([a-z][a-z-]*)", "\n".join(listed), re.M):
        if below != "help":
            yield f"command  {' '.join([*command, below])}"
            yield from interface(binary, (*command, below))


def metrics(commit):
    """The table of metrics, without what they mean."""
    page = subprocess.run(["git", "show", f"{commit}:docs/metrics.md"], check=True, capture_output=True, text=True).stdout
    return [" | ".join(line.split(" | ")[:3]) + " |" for line in page.splitlines() if line.startswith("| `")]


@contextlib.contextmanager
def serving(binary: str, data: str, **variables: str) -> Iterator[list[Any]]:
    """Clients of S3 and IAM for a node, which is killed afterwards."""
    arguments = ["server", "--data-dir", data, "--address", "127.0.0.1:0", "--console-address", "127.0.0.1:0"]
    server = subprocess.Popen([binary, *arguments], env=KEYS | variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    try:
        said = iter(server.stdout.readline, "")
        endpoint = next(line.split()[-1] for line in said if line.startswith("S3 listening on "))
        next(line for line in said if line.startswith("Ready"))
        config = Config(s3={"addressing_style": "path"})
        root = boto3.Session(*KEYS.values(), region_name="us-east-1")
        yield [root.client(service, endpoint_url=endpoint, config=config) for service in ("s3", "iam")]
    finally:
        server.kill()
        server.wait()


def main():
    binary, commit = sys.argv[1:]
    folder = pathlib.Path(__file__).resolve().parent / commit
    folder.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory() as data, tempfile.TemporaryDirectory() as backup:
        with serving(binary, data) as (s3, iam):
            fill(s3)
            user = configure(s3, iam)
        with serving(binary, data, ESKER_KEY_RING=KEY_RING) as (s3, _):
            encrypt_and_run_jobs(s3, binary)
            replied = json.dumps(replies(s3.meta.endpoint_url, user), indent=1)
            contents = json.dumps(seen(s3), indent=1, ensure_ascii=False)
            run(binary, s3, "backup", backup)
        for name, path in {"data": data, "backup": backup}.items():
            subprocess.run(["tar", "-C", path, "-I", "zstd -19", "-cf", folder / f"{name}.tar.zst", "."], check=True)
    (folder / "key-ring.txt").write_text(KEY_RING)
    (folder / "contents.json").write_text(contents)
    (folder / "replies.json").write_text(replied + "\n")
    (folder / "interface.txt").write_text("\n".join(sorted(set(interface(binary)))) + "\n")
    (folder / "metrics.txt").write_text("\n".join(metrics(commit)) + "\n")


main()
