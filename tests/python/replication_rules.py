"""What replication sends and what it leaves, to MinIO over HTTPS, to SeaweedFS and to another Esker (changes 28 to 31)."""

import base64
import hashlib
import random
from datetime import UTC, datetime, timedelta
from pathlib import Path

from importing import MIB, esker, run_esker
from peers import minio, other_esker, seaweedfs
from replicating import EXISTING, add_target, assert_equal, current, jobs, put_rules, rule, settle, status
from stores import Store, eventually, path_of

TEXT = {"content-type": "text/plain"}
UNBLOCK = (
    "<ServerSideEncryptionConfiguration><Rule><BlockedEncryptionTypes><EncryptionType>NONE</EncryptionType></BlockedEncryptionTypes></Rule>"
    "</ServerSideEncryptionConfiguration>"
)


def tag(bucket: str, key: str, value: str) -> None:
    esker.ok("PUT", f"{path_of(bucket, key)}?tagging", f"<Tagging><TagSet><Tag><Key>team</Key><Value>{value}</Value></Tag></TagSet></Tagging>")


def everything_arrives(far: Store, name: str) -> str:
    role = add_target(name, far)
    esker.create(name)
    far.create("copy")
    for number in range(300):
        esker.put(name, f"old/{number}", str(number), TEXT)
    markers = [esker.ok("DELETE", f"/{name}/theirs").headers["x-amz-version-id"] for _ in range(2)]
    far.put("copy", "theirs", "not ours to delete")
    put_rules(name, role, rule("copy", more=EXISTING))
    esker.put(name, "two words+é", "", {**TEXT, "cache-control": "no-cache", "x-amz-meta-a": "b c", "x-amz-tagging": "a=b%20c"})
    esker.ok("DELETE", path_of(name, "theirs", {"versionId": markers[1]}))
    esker.put(name, "streamed", random.Random(1).randbytes(3 * MIB), TEXT)
    esker.upload(name, "parts", {1: random.Random(2).randbytes(5 * MIB), 3: b"end"}, TEXT)
    ids = [esker.put(name, "report", f"draft {number}", TEXT) for number in range(3)]
    assert settle(name)[0]["failed"] == 0
    assert len(far.versions("copy", "report")) == 3 and status(name, "report", ids[0]) == status(name, "old/1") == "COMPLETED"

    far.ok("HEAD", "/copy/theirs")
    far.ok("DELETE", "/copy/theirs")
    tag(name, "streamed", "red")
    esker.ok("DELETE", f"/{name}/old/1")
    marker = esker.ok("DELETE", f"/{name}/old/2").headers["x-amz-version-id"]
    for key, version in [("report", ids[2]), ("old/2", marker)]:
        esker.ok("DELETE", path_of(name, key, {"versionId": version}))
    settle(name)
    assert_equal(name, far, "copy")
    # The removal did not travel, and the object that it uncovered came again.
    assert len(far.versions("copy", "report")) == 4

    versions = len(far.versions("copy"))
    far.put("copy", "old/3", "damaged there", TEXT)
    put_rules(name, role, rule("copy", more=EXISTING))
    (job,) = settle(name)
    assert_equal(name, far, "copy")
    assert len(far.versions("copy")) == versions + 2 and job["failed"] == 0, job
    return role


def rules_select(far: Store, role: str) -> None:
    esker.create("chosen")
    for bucket in ["docs", "red"]:
        far.create(bucket)
    esker.put("chosen", "docs/before", "x")
    by_tag = rule("red", "<Tag><Key>team</Key><Value>red</Value></Tag>", "Disabled")
    put_rules("chosen", role, rule("docs", "<Prefix>docs/</Prefix>", "Disabled"), by_tag)
    for key in ["docs/a", "docs/deleted", "other", "tagged later"]:
        esker.put("chosen", key, "x")
    esker.ok("DELETE", "/chosen/docs/deleted")
    settle("chosen")
    paused = [job["id"] for job in jobs("chosen")]
    for job in paused:
        run_esker(f"job pause {job}")
    tag("chosen", "tagged later", "red")
    assert status("chosen", "tagged later") == "PENDING"
    for job in paused:
        run_esker(f"job resume {job}")
    settle("chosen")
    put_rules("chosen", role, rule("docs", "<Prefix>docs/</Prefix>", "Disabled").replace("Enabled", "Disabled"))
    esker.put("chosen", "docs/meanwhile", "x")
    put_rules("chosen", role, rule("docs", "<Prefix>docs/</Prefix>", "Disabled"))
    settle("chosen")
    assert (list(current(far, "docs")), list(current(far, "red"))) == (["docs/a", "docs/deleted", "docs/meanwhile"], ["tagged later"])
    assert [status("chosen", key) for key in ["docs/a", "docs/before", "other"]] == ["COMPLETED", None, None]


def one_object_stops_no_other(far: Store, role: str) -> None:
    esker.create("odd")
    far.create("odd")
    put_rules("odd", role, rule("odd"))
    key = bytes(32)
    prefix = "x-amz-server-side-encryption-customer-"
    customer = {"algorithm": "AES256", "key": base64.b64encode(key).decode(), "key-md5": base64.b64encode(hashlib.md5(key).digest()).decode()}
    esker.put("odd", "/sealed", "MinIO would drop the slash")
    esker.put("odd", "x" * 300, "MinIO refuses this key")
    esker.ok("PUT", "/odd?encryption", UNBLOCK)
    esker.put("odd", "private", "x", {prefix + name: value for name, value in customer.items()} | {"x-forwarded-proto": "https"})
    esker.put("odd", "sealed", random.Random(3).randbytes(2 * MIB), {**TEXT, "x-amz-server-side-encryption": "AES256"})
    (job,) = settle("odd")
    assert job["failed"] == 3 and [status("odd", key) for key in ["/sealed", "sealed"]] == ["FAILED", "COMPLETED"], job
    shown = run_esker(f"job show {job['id']}").stdout
    assert "/sealed" in shown and "SSE-C" in shown, shown
    (sealed,) = current(far, "odd").values()
    assert sealed[0]["x-amz-server-side-encryption"] == "AES256" and sealed[2] == hash(esker.ok("GET", "/odd/sealed").body)


def locks_arrive(far: Store, role: str) -> None:
    for store in [esker, far]:
        store.ok("PUT", "/locked", headers={"x-amz-bucket-object-lock-enabled": "true"})
    put_rules("locked", role, rule("locked"))
    soon, later = [(datetime.now(UTC) + timedelta(days=days)).strftime("%Y-%m-%dT%H:%M:%SZ") for days in [1, 2]]
    for key in ["extended", "held"]:
        esker.put("locked", key, "x", {**TEXT, "x-amz-object-lock-mode": "GOVERNANCE", "x-amz-object-lock-retain-until-date": soon})
    settle("locked")
    esker.ok("PUT", "/locked/extended?retention", f"<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>{later}</RetainUntilDate></Retention>")
    esker.ok("PUT", "/locked/held?legal-hold", "<LegalHold><Status>ON</Status></LegalHold>")
    settle("locked")
    assert_equal("locked", far, "locked")
    assert len(far.versions("locked")) == 2


def an_operator_skips_what_blocks_a_scan(far: Store, role: str) -> None:
    far.create("unlocked")
    esker.put("locked", "a plain one", "x")
    esker.put("locked", "covered", "x")
    hold = esker.put("locked", "covered", "y", {"x-amz-object-lock-legal-hold": "ON"})
    put_rules("locked", role, rule("unlocked", more=EXISTING))
    esker.put("locked", "waiting", "x")
    for key in ["covered", "extended", "held"]:
        eventually(f"{key} blocks it", lambda key=key: any((job["reason"] or "").startswith(f"{key}: ") for job in jobs("locked")))  # type: ignore[misc]
        if key == "covered":
            # The scan then finds the older version, which the skip of the newer must not concern.
            (job,) = jobs("locked")
            run_esker(f"job pause {job['id']}")
        run_esker("target skip minio-1 locked --yes")
        if key == "covered":
            esker.ok("PUT", f"/locked/covered?legal-hold&versionId={hold}", "<LegalHold><Status>OFF</Status></LegalHold>")
            esker.ok("DELETE", f"/locked/covered?versionId={hold}")
            run_esker(f"job resume {job['id']}")
    (job,) = settle("locked")
    assert job["failed"] == 2 and status("locked", "held") == "FAILED" and list(current(far, "unlocked")) == ["a plain one", "covered", "waiting"], job


with minio(scheme="https") as far_minio:
    minio_role = everything_arrives(far_minio, "minio-1")
    for check in [rules_select, one_object_stops_no_other, locks_arrive, an_operator_skips_what_blocks_a_scan]:
        check(far_minio, minio_role)
Path("ring").write_text(f"far = {base64.b64encode(random.Random(4).randbytes(32)).decode()}\n")
Path("ring").chmod(0o600)
with other_esker("--key-ring", "ring") as far_esker:
    everything_arrives(far_esker, "esker")
with seaweedfs() as far_weed:
    everything_arrives(far_weed, "weed")
    esker.put("weed", "old\\0", "not for old/0")
    for reserved in ["old/0.versions/x", ".uploads/x"]:
        esker.put("weed", reserved, "x")
    assert settle("weed")[0]["failed"] == 3 and far_weed.ok("GET", "/copy/old/0").body == b"0"
print("ok")
