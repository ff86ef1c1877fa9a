"""Times a folder of 200 objects and a large one, whose size is ESKER_FOLDER_OBJECTS: a million in a long run."""

import json
import os
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

from common import client
from console_client import LONG, Client, create_versioned

LARGE = int(os.environ.get("ESKER_FOLDER_OBJECTS", 1_000_000 if LONG else 1000))
WRITERS = 128
S3 = urlsplit(os.environ["AWS_ENDPOINT_URL"])


def fill(folder: str, objects: int) -> None:
    """Writes unsigned and on bare sockets: boto3 would take much longer than the server."""

    def write(first: int) -> None:
        with (
            socket.create_connection((S3.hostname, S3.port), timeout=60) as connection,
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


def milliseconds(session: Client, folder: str) -> float:
    began = time.monotonic()
    page = session.get(f"/ui/browse?bucket=big&prefix={folder}/")
    took = time.monotonic() - began
    assert page.data.count(b'name="object"') == 200 and int(page.headers["content-length"]) <= 20_000
    assert (b"Next page" in page.data) == (folder == "large")
    return took * 1000


s3 = client()
create_versioned(s3, "big")
s3.delete_public_access_block(Bucket="big")
anybody = {"Effect": "Allow", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::big/*"}
s3.put_bucket_policy(Bucket="big", Policy=json.dumps({"Version": "2012-10-17", "Statement": [anybody]}))
fill("small", 200)
fill("large", LARGE)
root = Client(f"http://{sys.argv[1]}")
root.sign_in()
small, large = map(min, zip(*[(milliseconds(root, "small"), milliseconds(root, "large")) for _ in range(10)]))
print(f"best of 10: 200 objects {small:.1f} ms, {LARGE:,} objects {large:.1f} ms")
assert large < 3 * small
print("ok")
