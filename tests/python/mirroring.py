"""What the tests of mirrors share. The environment names the mirror's cluster, and the first argument the source's, which has TLS."""

import json
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

from common import policy_of
from importing import command, describe, esker, run_esker, variables
from peers import Finished, run
from stores import CA_FILE, Store, eventually

source = replace(esker, url=sys.argv[1])


def run_at(store: Store, line: str, code: int | None = 0) -> Finished:
    reach = {"AWS_ENDPOINT_URL": store.url, "AWS_ACCESS_KEY_ID": store.access_key, "AWS_SECRET_ACCESS_KEY": store.secret_key}
    return run(command(line), variables() | reach | {"AWS_CA_BUNDLE": str(CA_FILE)}, code)


def user(store: Store, name: str, *statements: dict[str, Any]) -> Store:
    Path("policy.json").write_text(policy_of(*statements))
    run_at(store, f"policy add {name} policy.json")
    key = json.loads(run_at(store, f"user add {name} --policy {name} --json").stdout)["key"]
    return Store(store.url, key["accessKey"], key["secretKey"])


def allow(action: str | list[str], resource: str = "*") -> dict[str, Any]:
    return {"Effect": "Allow", "Action": action, "Resource": resource}


def add_target(at: Store, name: str, to: Store) -> None:
    Path("keys").write_text(f"{to.access_key}:{to.secret_key}\n")
    trust = f"--target-ca {CA_FILE}" if to.url.startswith("https:") else ""
    run_at(at, f"target add {name} s3+{to.url} --secret-file keys {trust}")


def status(bucket: str) -> Any:
    return json.loads(run_esker(f"mirror status {bucket} --json").stdout)


def catch_up(bucket: str) -> int:
    """Returns the mirror's sequence, once it lists what its source does."""
    try:
        eventually(f"{bucket} is mirrored", lambda: status(bucket)["open"] and esker.versions(bucket) == source.versions(bucket))
    except AssertionError as error:
        raise AssertionError(status(bucket)) from error
    return int(status(bucket)["sequence"])


def contents(store: Store, bucket: str, skipped: str = "private") -> list[Any]:
    """Every version with all that a client learns of it. The skipped key needs its client's own key."""
    return [(version, describe(store, bucket, version) if version.key != skipped else None) for version in store.versions(bucket)]
