"""Somebody with the source's root keys removes every version. All bytes come back from a locked snapshot, and from the mirror.

The clusters have different key rings, each with a key named `shared`.
"""

import base64
import hashlib
import json
import random

from importing import MIB, esker, run_esker
from mirroring import (
    add_target,
    allow,
    catch_up,
    contents,
    run_at,
    source,
    status,
    user,
)
from stores import Store, eventually, path_of

BUCKETS = {"photos": "Enabled", "plain": None}
OWN_KEY = bytes(range(32))
# The mirror's cluster takes the script for a proxy with TLS.
WITH_OWN_KEY = {"x-forwarded-proto": "https"} | {
    f"x-amz-server-side-encryption-customer-{name}": value
    for name, value in {
        "algorithm": "AES256",
        "key": base64.b64encode(OWN_KEY).decode(),
        "key-md5": base64.b64encode(hashlib.md5(OWN_KEY).digest()).decode(),
    }.items()
}
NAMED_KEY = {"x-amz-server-side-encryption": "aws:kms", "x-amz-server-side-encryption-aws-kms-key-id": "shared"}
ALLOW_OWN_KEYS = """<ServerSideEncryptionConfiguration><Rule><BlockedEncryptionTypes><EncryptionType>NONE</EncryptionType>
</BlockedEncryptionTypes></Rule></ServerSideEncryptionConfiguration>"""


def write(bucket: str, seed: int) -> None:
    data = random.Random(seed).randbytes
    for key, length in {"empty": 0, "small": 100, "folder/medium": 300_000, "large": 9 * MIB}.items():
        source.put(bucket, key, data(length), {"x-amz-meta-round": str(seed), "x-amz-tagging": f"round={seed}"})
    source.put(bucket, "named", data(200_000), NAMED_KEY)
    source.put(bucket, "private", data(200_000), WITH_OWN_KEY)
    source.upload(bucket, "parts", {1: data(5 * MIB), 3: data(1000)}, {"x-amz-checksum-algorithm": "CRC32"})
    source.ok("PUT", f"/{bucket}/large", headers={"x-amz-copy-source": f"{bucket}/large", "x-amz-metadata-directive": "REPLACE"})
    source.ok("PUT", f"/{bucket}/small?tagging", "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>")
    source.put(bucket, "deleted", data(10))
    source.ok("DELETE", f"/{bucket}/deleted")


def current(store: Store, bucket: str) -> dict[str, bytes]:
    keys = store.ok("GET", f"/{bucket}?list-type=2").texts("Key")
    return {key: store.ok("GET", path_of(bucket, key), headers=WITH_OWN_KEY if key == "private" else {}).body for key in keys}


for bucket, versioning in BUCKETS.items():
    source.create(bucket, versioning)
    source.ok("PUT", f"/{bucket}?encryption", ALLOW_OWN_KEYS)
    write(bucket, 1)
source.ok("PUT", "/photos?tagging", "<Tagging><TagSet><Tag><Key>site</Key><Value>a</Value></Tag></TagSet></Tagging>")
eventually("a key is active", lambda: "active" in run_esker("admin key list").stdout)
add_target(esker, "main", user(source, "puller", allow("esker:MirrorBucket")))
run_esker("mirror add main --all")

sequences, objects, versions = {}, {}, {}
for bucket in BUCKETS:
    catch_up(bucket)
    write(bucket, 2)
    run_at(source, f"snapshot take {bucket} safe --lock 1d")
    sequences[bucket], objects[bucket], versions[bucket] = catch_up(bucket), current(source, bucket), contents(source, bucket)
    assert len(objects[bucket]) == 7 and current(esker, bucket) == objects[bucket]
    assert contents(esker, bucket) == versions[bucket]
    assert f"equals its source in {len(versions[bucket])} versions" in run_esker(f"mirror verify {bucket} --data").stdout
    assert esker.ok("GET", f"/{bucket}/parts?partNumber=2").body == objects[bucket]["parts"][5 * MIB :]

for bucket in BUCKETS:
    run_at(source, f"bucket empty {bucket} --yes")
    assert "lock" in run_at(source, f"snapshot drop {bucket} safe --yes", 1).output
    catch_up(bucket)
    assert not esker.versions(bucket) and status(bucket)["kept"]["count"] >= len(versions[bucket])
    assert current(source, f"{bucket}--at-safe") == objects[bucket]
    assert current(esker, f"{bucket}--at-{sequences[bucket]}") == objects[bucket]

# Noncurrent versions come back too.
assert contents(esker, f"photos--at-{sequences['photos']}") == versions["photos"]
run_esker(f"fork plain plain-again --at {sequences['plain']}")
assert current(esker, "plain-again") == objects["plain"]
run_esker("mirror promote photos --force --with-settings --yes")
assert esker.ok("GET", "/photos?tagging").texts("Value") == ["a"]
run_esker(f"undo photos --to {sequences['photos']} --yes")
assert current(esker, "photos") == objects["photos"]
assert json.loads(run_at(source, "reader list photos --json").stdout)["readers"] == []
print("ok")
