"""ZIP downloads: hostile keys, objects that can't be read, and a failure midway. A long run adds 10 GiB and 100,000 objects."""

import gzip
import io
import random
import re
import struct
import sys
import tempfile
import time
import zipfile
import zlib
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import boto3
import urllib3

from common import client, policy_of
from console_client import LONG, Client, create_versioned, fill, next_second

s3, iam, root = client(), boto3.client("iam"), Client(f"http://{sys.argv[1]}")
MIB = 1 << 20


def stream(query: str) -> urllib3.BaseHTTPResponse:
    return root.pool.request("GET", f"{root.origin}/ui/zip?{query}&all", headers={"cookie": root.cookie}, preload_content=False)


def read_in_order(rest: bytes) -> dict[str, bytes]:
    """Reads an archive without its directory, as Java's ZipInputStream does: whatever is not an entry ends it."""
    found = {}
    while rest.startswith(b"PK\3\4"):
        flags, method, name_length, extra_length = struct.unpack_from("<6xHH16xHH", rest)
        name, rest, content = rest[30 : 30 + name_length].decode(), rest[30 + name_length + extra_length :], b""
        # Whether checksum and sizes follow the data.
        if flags & 8:
            assert method == zipfile.ZIP_DEFLATED, name
            inflater = zlib.decompressobj(-zlib.MAX_WBITS)
            content, after = inflater.decompress(rest), inflater.unused_data
            assert struct.unpack_from("<4xIII", after) == (zlib.crc32(content), len(rest) - len(after), len(content)), name
            rest = after[16:]
        found[name] = content
    return found


def contents(reply: urllib3.BaseHTTPResponse) -> dict[str, bytes]:
    assert reply.status == 200, reply.data
    with zipfile.ZipFile(io.BytesIO(reply.data)) as archive:
        found = {name: archive.read(name) for name in archive.namelist()}
    assert read_in_order(reply.data) == found
    return found


def files_span_blocks() -> None:
    files = {f"sizes/{size}": random.Random(size).randbytes(size) for size in (0, 65_535, 65_536, MIB + 1)}
    for key, content in files.items():
        s3.put_object(Bucket="files", Key=key, Body=content)
    assert contents(root.get("/ui/zip?bucket=files&prefix=sizes/&all")) == files


def no_key_leaves_the_folder() -> None:
    keys = ["../../up", "/root", "a//b", "a/b", "C:\\x", "empty/", "é"]
    for key in keys:
        s3.put_object(Bucket="files", Key=f"odd/{key}", Body="" if key.endswith("/") else key)
    found = contents(root.get("/ui/zip?bucket=files&prefix=odd/&all"))
    paths = ["%2E%2E/%2E%2E/up", "%2Froot", "a/%2Fb", "a/b", "C%3A%5Cx", "empty/", "é"]
    assert found == {f"odd/{path}": b"" if key.endswith("/") else key.encode() for path, key in zip(paths, keys)}, found
    assert root.post("/ui/zip?bucket=files&prefix=odd/").status == 400
    assert root.post("/ui/zip?bucket=files&prefix=odd/", {"object": "odd/a/b", "token": "0-0"}).status == 403


def what_is_missing_is_named() -> None:
    removed = s3.put_object(Bucket="files", Key="some/removed", Body="r")["VersionId"]
    for key in ("kept", "secret"):
        s3.put_object(Bucket="files", Key=f"some/{key}", Body=key)
    moment = next_second()
    s3.delete_object(Bucket="files", Key="some/removed", VersionId=removed)
    iam.create_user(UserName="anna")
    deny = {"Effect": "Deny", "Action": "s3:*", "Resource": "arn:aws:s3:::files/some/secret"}
    policy = policy_of({"Effect": "Allow", "Action": "s3:*", "Resource": "*"}, deny)
    iam.put_user_policy(UserName="anna", PolicyName="most", PolicyDocument=policy)
    key, anna = iam.create_access_key(UserName="anna")["AccessKey"], Client(root.origin)
    anna.sign_in((key["AccessKeyId"], key["SecretAccessKey"]))
    reply = anna.get(f"/ui/zip?bucket=files&prefix=some/&at={moment}&all")
    assert reply.headers["content-disposition"].endswith("%28incomplete%29.zip"), reply.headers
    found = contents(reply)
    assert re.findall("^(some/.*?):", found.pop("MISSING.txt").decode(), re.MULTILINE) == ["some/removed", "some/secret"]
    assert list(found.values()) == [b"kept"]


def a_failure_midway_leaves_no_archive() -> None:
    inner = io.BytesIO()
    with zipfile.ZipFile(inner, "w") as archive:
        # More than the sockets hold, so that the server has to wait for this script.
        archive.writestr("zeros", bytes(24 * MIB))
    s3.put_object(Bucket="files", Key="cut/a.zip", Body=inner.getvalue())
    s3.put_object(Bucket="files", Key="cut/b", Body="b")
    reply, received = stream("bucket=files&prefix=cut/"), io.BytesIO()
    s3.delete_object(Bucket="files", Key="cut/b")
    try:
        received.writelines(reply.stream(1 << 16))
    except urllib3.exceptions.ProtocolError:
        assert received.tell() > 16 * MIB and not zipfile.is_zipfile(received)
    else:
        raise AssertionError("the reply ended as if it were complete")
    # A failure can also come between two entries, or before the first.
    cut = received.getvalue()
    for data in (cut, cut[cut.rindex(b"PK\3\4") :]):
        with suppress(zlib.error):
            read_in_order(data)
            raise AssertionError("a streaming reader takes it for complete")


def downloads_keep_their_encoding() -> None:
    s3.put_object(Bucket="files", Key="a.json", Body=gzip.compress(b"{}"), ContentEncoding="gzip")
    assert root.get("/ui/download?bucket=files&key=a.json").data == b"{}"


def resident_bytes() -> float:
    metrics = root.get("/metrics").data.decode()
    return float(re.findall("^process_resident_memory_bytes (.*)", metrics, re.MULTILINE)[0])


def streams_in_bounded_memory(prefix: str, entries: int) -> None:
    """Samples the server's memory while the archive is listed and sent."""

    def download(file: Path) -> None:
        with file.open("wb") as saved:
            saved.writelines(stream(f"bucket=big&prefix={prefix}/").stream(MIB))

    with tempfile.TemporaryDirectory() as folder, ThreadPoolExecutor(1) as pool:
        file, began = Path(folder) / "big.zip", time.monotonic()
        peak = before = resident_bytes()
        done = pool.submit(download, file)
        while not done.done():
            peak = max(peak, resident_bytes())
            # sleep: between samples
            time.sleep(0.05)
        done.result()
        took, more = time.monotonic() - began, (peak - before) / MIB
        print(f"{entries:,} entries, {file.stat().st_size / MIB:,.0f} MiB in {took:.0f} s, {more:.0f} MiB more memory")
        with zipfile.ZipFile(file) as archive:
            assert len(archive.namelist()) == entries and archive.testzip() is None
        assert more <= 64


def large_archives() -> None:
    create_versioned(s3, "big")
    fill(s3, "many", 100_000)
    s3.put_object(Bucket="big", Key="part", Body=bytes(256 * MIB))
    # Above 4 GiB, so that its own sizes need ZIP64. Its copy shares its data.
    upload = {"Bucket": "big", "Key": "large/a"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    copies = [s3.upload_part_copy(**upload, PartNumber=number, CopySource="big/part") for number in range(1, 21)]
    parts = [{"PartNumber": number, "ETag": copy["CopyPartResult"]["ETag"]} for number, copy in enumerate(copies, 1)]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    s3.copy_object(Bucket="big", Key="large/b", CopySource="big/large/a")
    streams_in_bounded_memory("large", 2)
    streams_in_bounded_memory("many", 100_000)


create_versioned(s3, "files")
root.sign_in()
no_key_leaves_the_folder()
files_span_blocks()
what_is_missing_is_named()
a_failure_midway_leaves_no_archive()
downloads_keep_their_encoding()
if LONG:
    large_archives()
print("ok")
