"""What the tests of `esker import` share: the command, and the comparison of two stores."""

import json
import os
import re
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any

from peers import Finished, run
from stores import Store, Version, path_of

MIB = 1 << 20
LAST_MONTH = (datetime.now(UTC) - timedelta(days=35)).replace(hour=0, minute=0, second=0, microsecond=0)
KEPT_HEADERS = re.compile(
    "etag|last-modified|expires|cache-control|content-(type|encoding|disposition|language)"
    "|x-amz-(meta-.*|checksum-crc32|object-lock-.*|server-side-encryption)"
)

esker = Store.esker()


def dated(days: float) -> dict[str, str]:
    """The header with which MinIO dates a write, so many days after LAST_MONTH."""
    return {"x-minio-source-mtime": (LAST_MONTH + timedelta(days=days)).isoformat()}


def variables(source: Store | None = None) -> dict[str, str]:
    """What commands need to reach Esker, and a source."""
    keys = {"ESKER_SOURCE_ACCESS_KEY": source.access_key, "ESKER_SOURCE_SECRET_KEY": source.secret_key} if source else {}
    return {name: value for name, value in os.environ.items() if name.startswith("AWS_")} | keys


def command(line: str) -> list[str]:
    return [os.environ["ESKER_BIN"], *line.split()]


def run_esker(line: str, code: int | None = 0) -> Finished:
    return run(command(line), variables(), code)


def run_import(verb: str, source: Store, rest: str, code: int | None = 0) -> Finished:
    """`esker import VERB URL REST`, which never prints the source's secret."""
    done = run(command(f"import {verb} {source.url} {rest}"), variables(source), code)
    assert source.secret_key not in done.output
    return done


def outcome(verb: str, source: Store, rest: str, code: int | None = 0) -> dict[str, Any]:
    """The JSON result for a single bucket."""
    (bucket,) = json.loads(run_import(verb, source, f"{rest} --json", code).stdout)["buckets"]
    return dict(bucket)


def is_filling(bucket: str) -> bool:
    """Finds out with a request that changes nothing in an open bucket."""
    reply = esker.send("DELETE", f"/{bucket}/never-written?versionId=null")
    assert reply.status == 204 or reply.texts("Code") == ["InvalidBucketState"], reply
    return reply.status != 204


def describe(store: Store, bucket: str, version: Version) -> dict[str, object]:
    """All that a client learns about a version by its id (import 8)."""
    target = path_of(bucket, version.key, {"versionId": version.id})
    if version.is_marker:
        return {"status": store.send("GET", target).status}
    reply = store.ok("GET", target, headers={"x-amz-checksum-mode": "ENABLED"})
    seen: dict[str, object] = {name: value for name, value in reply.headers.items() if KEPT_HEADERS.fullmatch(name)}
    if until := reply.headers.get("x-amz-object-lock-retain-until-date"):
        seen["x-amz-object-lock-retain-until-date"] = datetime.fromisoformat(until)
    # The stores have different keys, so only the fact of encryption is kept.
    seen["x-amz-server-side-encryption"] = "x-amz-server-side-encryption" in seen
    if "x-amz-tagging-count" in reply.headers:
        tags = store.ok("GET", f"{target}&tagging")
        seen["tags"] = dict(zip(tags.texts("Key"), tags.texts("Value")))
    return seen | {"body": reply.body}


def assert_alike(source: Store, bucket: str, ignored: tuple[str, ...] = ()) -> None:
    """Both stores list the same versions in the same order, and answer alike for each. Stores differ in the order of keys."""
    expected, found = (sorted(it.versions(bucket), key=lambda version: version.key.encode()) for it in (source, esker))
    # SeaweedFS calls every null version the latest.
    keys = ["", *(version.key for version in expected)]
    expected = [replace(version, is_latest=version.key != previous) for version, previous in zip(expected, keys)]
    assert expected, f"the source has nothing in {bucket}"
    assert found == expected, (f"only at the source: {set(expected) - set(found)}", f"only here: {set(found) - set(expected)}")
    for version in expected:
        theirs, ours = describe(source, bucket, version), describe(esker, bucket, version)
        # With a key ring Esker also encrypts what the source kept in clear.
        if not theirs.get("x-amz-server-side-encryption"):
            ours.pop("x-amz-server-side-encryption", None)
            theirs.pop("x-amz-server-side-encryption", None)
        for name in (theirs.keys() | ours.keys()) - set(ignored):
            assert ours.get(name) == theirs.get(name), f"{version}, {name}: {ours.get(name)!r:.200} for {theirs.get(name)!r:.200}"
