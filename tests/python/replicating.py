"""What the tests of replication share: rules, waiting for a backlog, and the comparison of current objects."""

import json
import re
from pathlib import Path
from typing import Any

from importing import esker, run_esker
from stores import CA_FILE, Store, eventually, path_of

COMPARED = re.compile("etag|cache-control|content-(type|encoding|disposition|language)|x-amz-(meta-.*|object-lock-.*|server-side-encryption)")
EXISTING = "<ExistingObjectReplication><Status>Enabled</Status></ExistingObjectReplication>"


def add_target(name: str, store: Store) -> str:
    """Returns the ARN that rules name as their Role."""
    Path("keys").write_text(f"{store.access_key}:{store.secret_key}\n")
    trust = f"--target-ca {CA_FILE}" if store.url.startswith("https:") else ""
    added = run_esker(f"target add {name} s3+{store.url} --secret-file keys {trust} --json")
    assert store.secret_key not in added.output
    run_esker(f"target test {name}")
    return str(json.loads(added.stdout)["arn"])


def rule(destination: str, selection: str = "", markers: str = "Enabled", more: str = "") -> str:
    return (
        f"<Rule><Filter>{selection}</Filter><Status>Enabled</Status>{more}"
        f"<DeleteMarkerReplication><Status>{markers}</Status></DeleteMarkerReplication>"
        f"<Destination><Bucket>arn:aws:s3:::{destination}</Bucket></Destination></Rule>"
    )


def put_rules(bucket: str, role: str, *rules: str) -> None:
    esker.ok("PUT", f"/{bucket}?replication", f"<ReplicationConfiguration><Role>{role}</Role>{''.join(rules)}</ReplicationConfiguration>")


def jobs(bucket: str) -> list[Any]:
    """None while the cluster elects its leader."""
    listed = run_esker(f"job list --bucket {bucket} --json", None)
    return [job for job in json.loads(listed.stdout)["jobs"] if job["kind"] == "replication"] if listed.code == 0 else []


def settle(bucket: str) -> list[Any]:
    """The bucket's replications, once they have neither a backlog nor a scan."""
    seen: list[Any] = []

    def settled() -> list[Any] | None:
        seen[:] = jobs(bucket)
        return seen if all(job["remaining"] == 0 and "scan" not in job["parameters"] for job in seen) else None

    try:
        return eventually(f"{bucket} is replicated", settled)
    except AssertionError as error:
        raise AssertionError(seen) from error


def status(bucket: str, key: str, version: str | None = None) -> str | None:
    return esker.ok("HEAD", path_of(bucket, key, {"versionId": version} if version else None)).headers.get("x-amz-replication-status")


def current(store: Store, bucket: str) -> dict[str, Any]:
    """Bytes, headers and tags of each current object."""
    objects = {}
    for version in store.versions(bucket):
        if version.is_latest and not version.is_marker:
            reply, tags = store.ok("GET", path_of(bucket, version.key)), store.ok("GET", f"{path_of(bucket, version.key)}?tagging")
            headers = {name: value for name, value in reply.headers.items() if COMPARED.fullmatch(name)}
            objects[version.key] = (headers, sorted(zip(tags.texts("Key"), tags.texts("Value"))), hash(reply.body))
    return objects


def assert_equal(bucket: str, store: Store, destination: str) -> None:
    here, there = current(esker, bucket), current(store, destination)
    differing = {key: (here.get(key), there.get(key)) for key in here.keys() | there.keys() if here.get(key) != there.get(key)}
    assert here and not differing, differing
