"""The console by plain HTTP, as a browser without scripts uses it."""

import json
import os
import re
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from urllib.parse import urlencode, urlsplit

import urllib3

LONG = os.environ.get("ESKER_LONG") == "1"
ROOT = (os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"])
WRITERS = 128


class Client:
    def __init__(self, origin: str, **tls: Any) -> None:
        self.origin = origin
        self.pool = urllib3.PoolManager(retries=False, timeout=60, **tls)
        self.cookie = self.token = ""

    def send(self, method: str, path: str, body: str | None = None, **headers: str) -> urllib3.BaseHTTPResponse:
        headers = {"cookie": self.cookie, "origin": self.origin, "accept_encoding": "gzip", **headers}
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        return self.pool.request(method, self.origin + path, body=body, headers=headers)

    def get(self, path: str, **headers: str) -> urllib3.BaseHTTPResponse:
        return self.send("GET", path, **headers)

    def post(self, path: str, fields: dict[str, str] | None = None, **headers: str) -> urllib3.BaseHTTPResponse:
        return self.send("POST", path, urlencode({"token": self.token, **(fields or {})}), **headers)

    def sign_in(self, keys: tuple[str, str] = ROOT, **fields: str) -> urllib3.BaseHTTPResponse:
        reply = self.post("/ui/sign-in", {"access-key": keys[0], "secret-key": keys[1], **fields})
        if reply.status == 303:
            self.cookie = reply.headers["set-cookie"].split(";")[0]
            self.token = re.findall('data-token="(.*?)"', self.get("/ui/").data.decode())[0]
        return reply


def next_second() -> str:
    """Waits for a moment that is after every change so far, and returns it."""
    second = int(time.time() + 0.1) + 1
    # sleep: moments are whole seconds
    time.sleep(second + 0.05 - time.time())
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(second))


def create_versioned(s3: Any, bucket: str) -> None:
    s3.create_bucket(Bucket=bucket)
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})


def fill(s3: Any, folder: str, objects: int) -> None:
    """Fills a folder of the bucket `big`, unsigned and on bare sockets: boto3 would take much longer than the server."""
    s3.delete_public_access_block(Bucket="big")
    anybody = {"Effect": "Allow", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::big/*"}
    s3.put_bucket_policy(Bucket="big", Policy=json.dumps({"Version": "2012-10-17", "Statement": [anybody]}))
    address = urlsplit(s3.meta.endpoint_url)

    def write(first: int) -> None:
        with (
            socket.create_connection((address.hostname, address.port), timeout=60) as connection,
            connection.makefile("rb") as replies,
        ):
            for number in range(first, objects, WRITERS):
                connection.sendall(
                    f"PUT /big/{folder}/img_{number:07}.jpg HTTP/1.1\r\nHost: s3\r\nContent-Length: 1\r\n\r\nx".encode()
                )
                assert (status := replies.readline()).startswith(b"HTTP/1.1 200"), status
                while replies.readline().strip():
                    pass

    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(write, range(WRITERS)))
