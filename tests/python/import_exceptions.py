"""What MinIO hides, extends or gets wrong, and what an import can't keep. Each function has a bucket of its own. Esker has no
key ring."""

import base64
import hashlib
import json
import sys
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from uuid import UUID

from console_client import Client
from importing import (
    MIB,
    assert_alike,
    dated,
    esker,
    is_filling,
    outcome,
    run_esker,
    run_import,
)
from peers import Mc, code_blocks, minio, other_esker, run
from relay import Disguise, Relay
from stores import CA_FILE, Reply, Store, crc32, eventually, path_of

CUSTOMER_KEY = bytes(range(32))
SSE_C = {
    "x-amz-server-side-encryption-customer-algorithm": "AES256",
    "x-amz-server-side-encryption-customer-key": base64.b64encode(CUSTOMER_KEY).decode(),
    "x-amz-server-side-encryption-customer-key-md5": base64.b64encode(hashlib.md5(CUSTOMER_KEY).digest()).decode(),
}


class Archive(Relay):
    """Refuses to read the key `cold` until it is restored, as Amazon S3 does. MinIO reads from its tiers without a restore."""

    is_restored = False

    def answer(self, method: str, target: str, headers: dict[str, str]) -> Reply | None:
        reply = super().answer(method, target, headers)
        # Replies with tags or locks have no ETag.
        has_data = method == "GET" and reply is not None and "etag" in reply.headers
        if has_data and target.partition("?")[0].endswith("/cold") and not self.is_restored:
            return Reply(403, {}, b"<Error><Code>InvalidObjectState</Code></Error>")
        return reply


def assert_losses_block_finish(source: Store, bucket: str, causes: dict[str, str], flags: str = "") -> None:
    """Each command names these keys with their causes, and nothing else (import 1, 7, 10)."""
    for verb in ["check", "copy", "finish"]:
        losses = outcome(verb, source, f"{bucket} {flags}", code=1)["losses"]
        named = sorted(f"{item} {loss['reason']}" for loss in losses for item in loss["items"] or ["the bucket"])
        assert len(named) == len(causes), (verb, losses)
        assert all(line.startswith(key) and causes[key] in line for line, key in zip(named, sorted(causes))), (verb, losses)
    assert is_filling(bucket)


def a_future_date_is_shifted_and_keeps_its_place(source: Store, bucket: str) -> None:
    """import 13, 20"""
    source.put(bucket, "early", "from the future", dated(400))
    copied = outcome("copy", source, bucket)
    assert "early" in json.dumps(copied["notes"]), copied
    source.put(bucket, "early", "from today")
    run_import("copy", source, bucket)
    run_import("verify", source, f"{bucket} --data")
    run_import("finish", source, bucket)
    versions = esker.versions(bucket)
    assert [it.id for it in versions] == [it.id for it in source.versions(bucket)]
    assert versions[0].date <= datetime.now(UTC)
    assert esker.ok("GET", f"/{bucket}/early").body == b"from the future"


def a_list_continues_when_its_marker_is_removed(source: Store, bucket: str) -> None:
    """import 22"""
    for key in ["a", "b", "c"]:
        for number in range(6):
            source.put(bucket, key, f"{key}{number}")
    relay, removed = Relay(source), list[str]()

    def remove_marker(query: dict[str, str]) -> None:
        if query.get("key-marker", "").startswith("b") and query.get("version-id-marker") and not removed:
            source.ok("DELETE", path_of(bucket, "b", {"versionId": query["version-id-marker"]}))
            removed.append(query["version-id-marker"])
            # The marker's suffix names a cached list, which would still have the version. This is what follows its expiry.
            query["key-marker"] = "b"

    relay.page_size, relay.before_list = 4, remove_marker
    run_import("copy", relay.store, bucket)
    assert removed, "no page has ended within the key"
    assert [it.id for it in esker.versions(bucket) if it.id not in removed] == [it.id for it in source.versions(bucket)]
    run_import("finish", relay.store, f"{bucket} --yes")
    assert_alike(source, bucket)


def keys_that_the_list_hides_are_copied_when_they_are_named(source: Store, bucket: str) -> None:
    """import 25, with the guide's search for them"""
    source.put(bucket, "a", "hides its folder")
    old = source.put(bucket, "a/b", "old")
    assert [it.key for it in source.versions(bucket)] == ["a"], "this MinIO hides nothing"
    for verb in ["check", "copy"]:
        assert "--keys" in run_import(verb, source, bucket).output
    (search,) = (block for block in code_blocks("import.md", "text") if "xl.meta" in block)
    hidden = run(["sh", "-ec", search.replace("/mnt/minio", "minio-data")], {}).stdout
    assert hidden == f"{bucket}/a/b\n", hidden
    Path("hidden.txt").write_text(hidden)
    # Its older versions can't be found, which counts as a loss.
    assert "a/b" in json.dumps(outcome("copy", source, f"{bucket} --keys hidden.txt", code=1)["losses"])
    new = source.put(bucket, "a/b", "new")
    # A key that the list lacks has not been removed, so even --yes leaves it (import 5).
    assert "--keys" in run_import("finish", source, f"{bucket} --yes --accept-losses", code=1).output
    assert [it.id for it in esker.versions(bucket, "a/b")] == [new, old]
    assert esker.ok("GET", f"/{bucket}/a/b?versionId={old}").body == b"old"


def settings_are_kept_and_extensions_are_reported(source: Store, bucket: str) -> None:
    """import 7, 11, 26"""
    mc = Mc(old=source)
    source.put(bucket, "logs/old", "data", dated(0))
    exclusions = "<ExcludedPrefixes><Prefix>tmp/</Prefix></ExcludedPrefixes><ExcludeFolders>true</ExcludeFolders>"
    source.set_versioning(bucket, "Enabled", exclusions)
    rule = "<Rule><ID>{0}</ID><Status>Enabled</Status><Filter><Prefix>{0}/</Prefix></Filter><Expiration>{1}</Expiration></Rule>"
    rules = rule.format("logs", "<Days>60</Days>")
    rules += rule.format("purge", "<Days>90</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions>")
    source.ok("PUT", f"/{bucket}?lifecycle", f"<LifecycleConfiguration>{rules}</LifecycleConfiguration>")
    mc(f"tag set old/{bucket} team=red")
    mc(f"quota set old/{bucket} --size 1KiB")
    mc(f"admin cluster bucket export old/{bucket}")
    (export,) = Path().rglob("*-metadata.zip")
    flags = f"{bucket} --bucket-export {export}"
    Path("truncated.zip").write_bytes(export.read_bytes()[:-30])
    assert "damaged" in run_import("copy", source, f"{bucket} --bucket-export truncated.zip", code=2).output
    assert esker.send("HEAD", f"/{bucket}").status == 404

    for verb in ["check", "copy", "finish"]:
        told = run_import(verb, source, flags, code=1).output
        assert all(name in told for name in ["ExpiredObjectAllVersions", "ExcludedPrefixes", "ExcludeFolders"]), told
    assert is_filling(bucket)
    assert "esker lifecycle resume" in run_import("finish", source, f"{flags} --accept-losses", code=1).output
    assert esker.ok("GET", f"/{bucket}?lifecycle").texts("ID") == ["logs"]
    assert esker.ok("GET", f"/{bucket}?tagging").texts("Value") == ["red"]
    assert esker.ok("GET", f"/{bucket}?versioning").texts("Status") == ["Enabled"]
    assert esker.send("PUT", f"/{bucket}/large", bytes(1 << 10)).texts("Code") == ["QuotaExceeded"]
    created = [it.ok("GET", "/").xml().findtext(f".//Bucket[Name='{bucket}']/CreationDate", "")[:23] for it in (source, esker)]
    assert created[0] and created[0] == created[1], created


def a_bucket_stays_public_only_on_request(source: Store, bucket: str) -> None:
    """import 11"""
    source.put(bucket, "a", "for everybody")
    Mc(old=source)(f"anonymous set download old/{bucket}")
    assert Store(source.url).send("GET", f"/{bucket}/a").status == 200
    assert "public" in run_import("copy", source, bucket, code=1).output
    assert Store(esker.url).send("GET", f"/{bucket}/a").status == 403
    run_import("finish", source, f"{bucket} --keep-public")
    assert Store(esker.url).ok("GET", f"/{bucket}/a").body == b"for everybody"
    assert Store(esker.url).send("PUT", f"/{bucket}/a", "by anybody").status == 403


def a_policy_is_translated_behind_any_proxy(source: Store, bucket: str) -> None:
    """import 31"""
    source.put(bucket, "a", "for unsigned requests")
    Mc(old=source)(f"anonymous set download old/{bucket}")
    proxy = Relay(source, Disguise)
    for verb in ["check", "copy", "finish"]:
        assert "MinIO does not list" in run_import(verb, proxy.store, f"{bucket} --keep-public").output
    statements = json.loads(esker.ok("GET", f"/{bucket}?policy").body)["Statement"]
    assert statements and all("Anonymous" in str(it.get("Condition")) for it in statements), statements


def settings_that_come_in_any_order_do_not_block_finish(source: Store, bucket: str) -> None:
    """import 26"""
    mc, folders = Mc(old=source), ["css", "img", "js", "fonts", "docs"]
    for folder in folders:
        mc(f"anonymous set download old/{bucket}/{folder}")
    tags = "".join(f"<Tag><Key>{folder}</Key><Value>1</Value></Tag>" for folder in folders)
    source.ok("PUT", f"/{bucket}?tagging", f"<Tagging><TagSet>{tags}</TagSet></Tagging>")
    source.put(bucket, "js/a", "for everybody")
    run_import("copy", source, f"{bucket} --keep-public")
    run_import("finish", source, f"{bucket} --keep-public")
    run_import("verify", source, bucket)
    assert Store(esker.url).ok("GET", f"/{bucket}/js/a").body == b"for everybody"
    assert sorted(esker.ok("GET", f"/{bucket}?tagging").texts("Key")) == sorted(folders)


def encrypted_versions_are_not_stored_in_clear_unasked(source: Store, bucket: str) -> None:
    """import 10"""
    source.put(bucket, "secret", "secret", {"x-amz-server-side-encryption": "AES256"})
    source.put(bucket, "reduced", "plain", {"x-amz-storage-class": "REDUCED_REDUNDANCY"})
    assert "--unencrypted" in run_import("copy", source, bucket, code=1).output
    assert esker.send("GET", f"/{bucket}/secret").status == 404
    run_import("finish", source, f"{bucket} --unencrypted")
    assert_alike(source, bucket, ignored=("x-amz-server-side-encryption",))
    assert esker.ok("GET", f"/{bucket}").texts("StorageClass") == ["REDUCED_REDUNDANCY", "STANDARD"]


def finish_refuses_while_the_source_changes(source: Store, bucket: str) -> None:
    """import 7"""
    relay = Relay(source)
    relay.before_list = lambda _: source.put(bucket, "busy", "again")
    run_import("copy", relay.store, bucket)
    assert "still changes" in run_import("finish", relay.store, f"{bucket} --accept-losses", code=1).output
    assert is_filling(bucket)
    relay.before_list = lambda _: None
    run_import("finish", relay.store, bucket)
    assert not is_filling(bucket)
    assert_alike(source, bucket)


def an_open_upload_blocks_finish_until_it_is_aborted(source: Store, bucket: str) -> None:
    """import 10"""
    source.put(bucket, "whole", "data")
    (upload,) = source.ok("POST", f"/{bucket}/half/done?uploads").texts("UploadId")
    source.ok("PUT", path_of(bucket, "half/done", {"partNumber": "1", "uploadId": upload}), "a part")
    assert_losses_block_finish(source, bucket, {"half/done": f"(upload {upload})"})
    # MinIO lists the upload in every bucket.
    source.create(f"{bucket}-other")
    for verb in ["check", "copy", "finish"]:
        run_import(verb, source, f"{bucket}-other")
    source.ok("DELETE", path_of(bucket, "half/done", {"uploadId": upload}))
    run_import("finish", source, bucket)
    assert_alike(source, bucket)


def sse_c_versions_are_left_out_only_with_consent(source: Store, bucket: str) -> None:
    """import 10"""
    source.put(bucket, "empty", "", SSE_C)
    source.put(bucket, "mixed", "secret", SSE_C)
    plain = source.put(bucket, "mixed", "plain")
    # --unencrypted does not apply to them.
    flags = f"--source-ca {CA_FILE} --unencrypted"
    assert_losses_block_finish(source, bucket, {"empty": "SSE-C", "mixed": "SSE-C"}, flags)
    assert "SSE-C" in run_import("finish", source, f"{bucket} {flags} --accept-losses", code=1).output
    assert not is_filling(bucket)
    assert [it.id for it in esker.versions(bucket)] == [plain]


def an_archived_version_is_copied_once_it_can_be_read(source: Store, bucket: str, tier: Store) -> None:
    """import 10"""
    tier.create("tier", versioning=None)
    keys = f"--access-key {tier.access_key} --secret-key {tier.secret_key}"
    Mc(old=source)(f"ilm tier add minio old GLACIER --endpoint {tier.url} {keys} --bucket tier")
    transition = "<Transition><Days>0</Days><StorageClass>GLACIER</StorageClass></Transition>"
    rule = f"<Rule><ID>cold</ID><Status>Enabled</Status><Filter><Prefix>cold</Prefix></Filter>{transition}</Rule>"
    source.ok("PUT", f"/{bucket}?lifecycle", f"<LifecycleConfiguration>{rule}</LifecycleConfiguration>")
    source.put(bucket, "cold", "in the tier", dated(0))
    source.put(bucket, "warm", "on the drive")
    eventually("it is in the tier", lambda: source.ok("HEAD", f"/{bucket}/cold").headers.get("x-amz-storage-class") == "GLACIER")
    source.ok("DELETE", f"/{bucket}?lifecycle")

    archive = Archive(source)
    assert_losses_block_finish(archive.store, bucket, {"cold": "archived"})
    assert [it.key for it in esker.versions(bucket)] == ["warm"]
    archive.is_restored = True
    run_import("finish", archive.store, bucket)
    assert_alike(source, bucket)


def grants_are_dropped_only_with_consent(source: Store, bucket: str) -> None:
    """import 10"""
    source.put(bucket, "private", "data")
    source.put(bucket, "shared", "data", {"x-amz-acl": "public-read"})
    assert Store(source.url).send("GET", f"/{bucket}/shared").status == 200
    assert_losses_block_finish(source, bucket, {"shared": "grants"})
    assert "grants" in run_import("finish", source, f"{bucket} --accept-losses", code=1).output
    assert not is_filling(bucket)
    assert_alike(source, bucket)
    assert Store(esker.url).send("GET", f"/{bucket}/shared").status == 403


class Corrupting(Relay):
    """Changes the last byte of every read of the keys that end in `damaged`."""

    def answer(self, method: str, target: str, headers: dict[str, str]) -> Reply | None:
        reply = super().answer(method, target, headers)
        return replace(reply, body=b"intacT") if reply and reply.body == b"intact" and "damaged?" in target else reply


def damage_is_not_taken_for_a_random_etag(source: Store, bucket: str) -> None:
    """import 9"""
    source.put(bucket, "damaged", "intact")
    bodies = (str(number).encode() for number in range(1_000))
    source.put(bucket, "looks random", next(body for body in bodies if UUID(hashlib.md5(body).hexdigest()).version == 4))
    source.upload(bucket, "part-damaged", {1: b"intact"})
    told = run_import("copy", Corrupting(source).store, bucket, code=1).stdout
    assert told.count("don't match its ETag") == 2 and len(esker.versions(bucket)) == 1, told


def random_etags_are_kept_and_named(source: Store, bucket: str) -> None:
    """import 9. MinIO draws one only for an upload without a Content-MD5."""
    writer, relay = replace(source, sends_md5=False), Corrupting(source)
    for key, body in [("empty", b""), ("small", b"x"), ("large", bytes(2 * MIB))]:
        writer.put(bucket, key, body)
    writer.put(bucket, "summed", b"x", {"x-amz-checksum-crc32": crc32(b"x")})
    writer.upload(bucket, "parts", {1: bytes(5 * MIB), 2: b"end"})
    source.put(bucket, "with an MD5", "x")
    damaged = source.put(bucket, "damaged", "intact")
    copied = outcome("copy", relay.store, bucket, code=1)
    assert [[found["count"] for found in copied[kind]] for kind in ["losses", "notes"]] == [[1], [5]], copied
    source.ok("DELETE", path_of(bucket, "damaged", {"versionId": damaged}))
    run_import("verify", relay.store, f"{bucket} --data")
    writer.put(bucket, "late", "x")
    relay.reads.clear()
    assert "late" in run_import("finish", relay.store, bucket).stdout
    assert f"{bucket}/large" not in relay.reads and not is_filling(bucket)
    assert_alike(source, bucket)


def an_unfinished_import_is_shown_everywhere(source: Store, bucket: str) -> None:
    """import 2. It must be the only one."""
    console = Client(sys.argv[1])
    console.sign_in()
    source.put(bucket, "a", "x")
    for verb, is_importing in [("copy", True), ("finish", False)]:
        job = outcome(verb, source, bucket)["job"]
        pages = [console.get(path).data.decode() for path in ["/ui/", f"/ui/browse?bucket={bucket}"]]
        for shown in pages + [run_esker(line).stdout for line in ["import status", "bucket list", "admin status"]]:
            assert ("importing, read-only" in shown.lower()) == is_importing, shown
        assert ("Upload files" in pages[1]) != is_importing
        (status,) = json.loads(run_esker(f"import status {bucket} --json").stdout)["buckets"]
        assert (status["source"], status["importing"], status["job"]["id"]) == (source.url, is_importing, job)


def slips_in_a_list_of_keys_are_visible(source: Store, bucket: str) -> None:
    """import 25"""
    source.put(bucket, "a", "x")
    for verb in ["check", "copy"]:
        for text, code, expected in [(f"{bucket}/a \n", 1, "'a '"), ("\n", 0, "names no keys")]:
            Path("slips").write_text(text)
            assert expected in run_import(verb, source, f"{bucket} --keys slips", code).output


CASES = [
    an_unfinished_import_is_shown_everywhere,
    damage_is_not_taken_for_a_random_etag,
    slips_in_a_list_of_keys_are_visible,
    a_future_date_is_shifted_and_keeps_its_place,
    a_list_continues_when_its_marker_is_removed,
    keys_that_the_list_hides_are_copied_when_they_are_named,
    settings_are_kept_and_extensions_are_reported,
    a_bucket_stays_public_only_on_request,
    a_policy_is_translated_behind_any_proxy,
    settings_that_come_in_any_order_do_not_block_finish,
    encrypted_versions_are_not_stored_in_clear_unasked,
    finish_refuses_while_the_source_changes,
    an_open_upload_blocks_finish_until_it_is_aborted,
]

with minio() as started:
    for number, case in enumerate(CASES):
        started.create(f"case-{number}")
        case(started, f"case-{number}")
    # MinIO accepts SSE-C only over HTTPS, and can't be its own tier.
    with minio("secure", "https") as secure:
        secure.create("sse-c")
        sse_c_versions_are_left_out_only_with_consent(secure, "sse-c")
        secure.create("archived")
        an_archived_version_is_copied_once_it_can_be_read(secure, "archived", tier=started)
with minio("random", flags=("--no-compat",)) as started:
    started.create("random")
    random_etags_are_kept_and_named(started, "random")
# MinIO has no ACLs.
with other_esker("--acls", "s3") as started:
    started.create("grants")
    grants_are_dropped_only_with_consent(started, "grants")
print("ok")
