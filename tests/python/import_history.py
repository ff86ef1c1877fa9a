"""From MinIO into a cluster, under writes and kills (import 32, 33). The test that runs this script does to the nodes what it
prints, and answers with an empty line."""

import itertools
import json
import random
import subprocess
import sys
import uuid
from dataclasses import replace
from datetime import UTC, datetime, timedelta

from importing import (
    LAST_MONTH,
    MIB,
    assert_alike,
    command,
    dated,
    esker,
    is_filling,
    outcome,
    run_esker,
    run_import,
    variables,
)
from peers import KMS_KEY, Mc, environment, minio
from relay import Relay
from stores import Store, crc32, eventually, path_of

BULK = 160
PART_SIZES = [5 * MIB, 5 * MIB + 1, 7]
SSE_S3 = {"x-amz-server-side-encryption": "AES256"}
SSE_KMS = {"x-amz-server-side-encryption": "aws:kms", "x-amz-server-side-encryption-aws-kms-key-id": KMS_KEY}
HEADERS = {
    "content-type": "text/plain",
    "content-disposition": 'attachment; filename="a.txt"',
    "content-encoding": "br",
    "content-language": "de",
    "cache-control": "no-cache",
    "expires": "Wed, 21 Oct 2043 07:28:00 GMT",
    "x-amz-meta-colour": "red <&>",
    "x-amz-tagging": "team=red&two%20words=a%2Bb",
    "x-amz-checksum-crc32": crc32(b"all"),
}
MULTIPART = {
    "parts/gaps": ([2, 5, 9], {"x-amz-checksum-algorithm": "CRC32"}),
    "parts/encrypted": ([1, 2, 3], SSE_S3),
}


def tagging(value: str) -> str:
    return f"<Tagging><TagSet><Tag><Key>team</Key><Value>{value}</Value></Tag></TagSet></Tagging>"


def retention(mode: str, until: datetime) -> dict[str, str]:
    return {"x-amz-object-lock-mode": mode, "x-amz-object-lock-retain-until-date": f"{until:%Y-%m-%dT%H:%M:%SZ}"}


def write_history(source: Store) -> None:
    source.create("history")
    # import 18, 20: a null version amid others, and a delete marker
    source.put("history", "report", "first", dated(0))
    source.ok("DELETE", "/history/report", headers=dated(2))
    source.set_versioning("history", "Suspended")
    source.put("history", "report", "null", dated(4))
    source.put("history", "replaced", "old null", dated(4))
    source.set_versioning("history", "Enabled")
    source.put("history", "report", "last", dated(6))
    source.put("history", "deleted", "for a while", dated(1))
    source.ok("DELETE", "/history/deleted", headers=dated(5))
    # import 18: one id for two keys, and a folder object
    shared = str(uuid.uuid4())
    for key in ["twin 1", "twin 2+é%"]:
        source.ok("PUT", path_of("history", key, {"versionId": shared}), key, dated(3))
    source.put("history", "folder/", "")
    # import 19: only the list's order tells these apart
    for number in range(5):
        source.put("history", "same-date", "x" * number, dated(3))
    source.put("history", "headers", "all", HEADERS | dated(1))
    # import 23, 24
    for key, (numbers, headers) in MULTIPART.items():
        source.upload("history", key, {n: random.Random(n).randbytes(size) for n, size in zip(numbers, PART_SIZES)}, headers)
    source.put("history", "sse-s3", "secret" * 20_000, SSE_S3)
    source.put("history", "sse-kms", "secret" * 20_000, SSE_KMS)
    for number in range(BULK):
        source.put("history", f"bulk/{number:03}", f"{number:03}" * (20_000 if number % 10 == 0 else 1), dated(number / 20))


def write_locked(source: Store) -> datetime:
    """import 21. Returns when the first retention expires."""
    source.ok("PUT", "/locked", headers={"x-amz-bucket-object-lock-enabled": "true"})

    def lock_briefly() -> datetime | None:
        until = datetime.now(UTC) + timedelta(seconds=2)
        return until if source.send("PUT", "/locked/expired", "x", retention("COMPLIANCE", until)).status == 200 else None

    expiry = eventually("a retention is accepted before it ends", lock_briefly)
    source.put("locked", "free", "x")
    source.put("locked", "held", "x", {"x-amz-object-lock-legal-hold": "ON"})
    source.put("locked", "retained", "x", retention("COMPLIANCE", LAST_MONTH + timedelta(days=400)))
    rule = "<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>3</Days></DefaultRetention></Rule>"
    enabled = "<ObjectLockEnabled>Enabled</ObjectLockEnabled>"
    source.ok("PUT", "/locked?object-lock", f"<ObjectLockConfiguration>{enabled}{rule}</ObjectLockConfiguration>")
    return expiry


def copy_under_writes_and_kills(source: Store, relay: Relay) -> None:
    reads = itertools.count()

    def write(_: str) -> None:
        """On both sides of the job's position."""
        if (number := next(reads)) % 16 == 0:
            source.put("history", "a-live", str(number))
            source.put("history", "z-live", str(number))
            source.ok("DELETE", "/history/z-live")

    relay.before_read, relay.page_size = write, 50
    relay.hold_from("history/bulk/080")
    copy = command(f"import copy {relay.store.url} history")
    with subprocess.Popen(copy, env=environment(variables(source)), stdin=subprocess.DEVNULL, stdout=sys.stderr) as terminal:
        try:
            relay.await_held()
        finally:
            terminal.kill()
    (job,) = (it for it in json.loads(run_esker("job list --json").stdout)["jobs"] if it["kind"] == "import-copy")
    # For each kill: how many reads there have been, and the keys that are in place.
    kills = list[tuple[int, set[str]]]()
    for victim, barrier in [("the job's node", 110), ("the leader", 140)]:
        stored = {f"history/{it.key}" for it in esker.versions("history", "bulk/")}
        kills.append((len(relay.reads), stored))
        input(f"kill {victim}\n")
        relay.hold_from(f"history/bulk/{barrier}")
        relay.await_held()
        input("start it again\n")
    relay.hold_from(None)
    run_esker(f"job watch {job['id']}")
    relay.before_read, relay.page_size = lambda _: None, None
    for position, stored in kills:
        again = stored.intersection(relay.reads[position:])
        assert stored and not again, f"import 4: of {len(stored)} keys that were in place, these were read again: {again}"


def catch_up(source: Store, relay: Relay) -> None:
    """Changes that neither dates nor a plain list reveal (import 4, 20)."""
    source.put("history", "report", "a late arrival between two others", dated(3))
    source.ok("PUT", "/history/headers?tagging", tagging("blue"))
    source.ok("PUT", "/locked/free?legal-hold", "<LegalHold><Status>ON</Status></LegalHold>")
    source.set_versioning("history", "Suspended")
    source.put("history", "replaced", "new null", dated(4))
    source.set_versioning("history", "Enabled")
    relay.reads.clear()
    run_import("copy", relay.store, "history locked")
    assert {"history/report", "history/replaced"} <= set(relay.reads) and "history/bulk/000" not in relay.reads, relay.reads

    relay.reads.clear()
    assert outcome("copy", relay.store, "history")["changed"] == 0
    assert relay.reads == [], "import 33: a pass without changes has read data"


def assert_views_match_rewind(source: Store) -> None:
    """import 16"""
    mc = Mc(old=source)
    for days in [0.51, 2.51, 3.51, 4.51, 7.51]:
        moment = LAST_MONTH + timedelta(days=days)
        rewound = mc.json(f"ls --recursive --rewind {moment:%Y-%m-%dT%H:%M:%SZ} old/history")
        view = esker.ok("GET", f"/history--at-{moment:%Y%m%dt%H%M%Sz}?list-type=2")
        assert view.headers["x-esker-past"] == "imported"
        seen = {key: etag.strip('"') for key, etag in zip(view.texts("Key"), view.texts("ETag"))}
        expected = {row["key"]: row["etag"] for row in rewound if not row.get("isDeleteMarker")}
        assert seen and seen == expected, (moment, seen.items() ^ expected.items())


def roll_back(source: Store) -> None:
    """By the ids and dates that MinIO gave (import 15, 16)."""
    last, _, late, _, first = source.versions("history", "report")
    undo = "undo history/report --yes --incomplete --to"
    esker.ok("PUT", "/history/report", headers={"x-amz-copy-source": f"history/report?versionId={late.id}"})
    assert esker.ok("GET", "/history/report").body == b"a late arrival between two others"
    run_esker(f"{undo} before:{last.id}")
    assert esker.ok("GET", "/history/report").body == b"null"
    run_esker(f"{undo} {first.date + timedelta(hours=1):%Y-%m-%dT%H:%M:%SZ}")
    assert esker.ok("GET", "/history/report").body == b"first"


def main(source: Store) -> None:
    relay = Relay(source)
    expiry = write_locked(source)
    write_history(source)
    eventually("the retention has expired", lambda: datetime.now(UTC) > expiry)
    told = run_import("copy", replace(source, secret_key="a-wrong-secret"), "", code=1).output
    assert f"the source {source.url}" in told and "SignatureDoesNotMatch" in told, told
    run_import("check", relay.store, "")
    assert esker.ok("GET", "/").texts("Name") == [], "import 1: check has written"

    run_import("copy", relay.store, "locked")
    copy_under_writes_and_kills(source, relay)
    catch_up(source, relay)
    run_import("finish", relay.store, "")
    assert relay.writes == []

    for bucket in ["history", "locked"]:
        assert not is_filling(bucket)
        assert_alike(source, bucket)
    for key in MULTIPART:
        parts = [esker.ok("HEAD", f"/history/{key}?partNumber={number}") for number in (1, 2, 3)]
        assert [int(part.headers["content-length"]) for part in parts] == PART_SIZES, key
    assert esker.ok("GET", "/locked?object-lock").texts("Days") == ["3"]
    removals = {it.key: esker.send("DELETE", f"/locked/{it.key}?versionId={it.id}").status for it in esker.versions("locked")}
    assert removals == {"expired": 204, "free": 403, "held": 403, "retained": 403}, removals
    assert_views_match_rewind(source)
    roll_back(source)


with minio() as started:
    main(started)
print("ok")
