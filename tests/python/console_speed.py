"""Times a folder of 200 objects and a large one, whose size is ESKER_FOLDER_OBJECTS: a million in a long run.

A long run also times pages with 300 and with 10,000 users and buckets.
"""

import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import boto3

from common import client
from console_client import LONG, Client, create_versioned, fill

LARGE = int(os.environ.get("ESKER_FOLDER_OBJECTS", 1_000_000 if LONG else 1000))


def milliseconds(session: Client, folder: str) -> float:
    began = time.monotonic()
    page = session.get(f"/ui/browse?bucket=big&prefix={folder}/")
    took = time.monotonic() - began
    assert page.data.count(b'name="object"') == 200 and int(page.headers["content-length"]) <= 20_000
    assert (b"Next page" in page.data) == (folder == "large")
    return took * 1000


def costs_after_adding(session: Client, numbers: range) -> dict[str, tuple[float, int]]:
    """Adds a user and a bucket for each number. Returns each page's best time in milliseconds, and its size."""
    iam = boto3.client("iam")

    def add(number: int) -> None:
        iam.create_user(UserName=f"user-{number:05}")
        s3.create_bucket(Bucket=f"bucket-{number:05}")

    def cost(page: str) -> tuple[float, int]:
        began, reply = time.monotonic(), session.get(f"/ui/{page}")
        assert reply.status == 200, page
        return (time.monotonic() - began) * 1000, len(reply.data)

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(add, numbers))
    pages = ["", "users", "user?UserName=user-00000", "usage", "cluster", "jobs", "settings?bucket=big"]
    return {page: min(cost(page) for _ in range(10)) for page in pages}


s3 = client()
create_versioned(s3, "big")
fill(s3, "small", 200)
fill(s3, "large", LARGE)
root = Client(f"http://{sys.argv[1]}")
root.sign_in()
small, large = map(min, zip(*[(milliseconds(root, "small"), milliseconds(root, "large")) for _ in range(10)]))
print(f"best of 10: 200 objects {small:.1f} ms, {LARGE:,} objects {large:.1f} ms")
assert large < 3 * small
found = root.get("/ui/browse?bucket=big&prefix=large/&search=MG_0000999").data
assert found.count(b'name="object"') == 1, found
if LONG:
    few, many = costs_after_adding(root, range(300)), costs_after_adding(root, range(300, 10_000))
    for name, (took, size) in few.items():
        print(f"/ui/{name}: {took:.1f} ms and {size:,} bytes, then {many[name][0]:.1f} ms and {many[name][1]:,} bytes")
    assert all(many[name][1] < 1.1 * size + 2000 for name, (_, size) in few.items())
print("ok")
