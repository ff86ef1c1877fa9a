"""Keys, headers and settings with which a replication could stall or damage a MinIO (changes 29, 31). Esker has a key ring."""

import base64
import hashlib
import io
import json
import tarfile
from pathlib import Path

from importing import esker
from peers import KMS_KEY, Mc, minio
from relay import Disguise, Relay
from replicating import EXISTING, add_target, put_rules, rule, settle, status
from stores import Store, path_of

ENCRYPTION = "x-amz-server-side-encryption"
KMS_DEFAULT = (
    "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm>"
    f"<KMSMasterKeyID>{KMS_KEY}</KMSMasterKeyID></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>"
)


def completed(far: Store, bucket: str) -> set[str]:
    """The keys that read COMPLETED. The destination must list exactly those, and have their bytes."""
    settle(bucket)
    keys = {key for key in esker.ok("GET", f"/{bucket}").texts("Key") if status(bucket, key) == "COMPLETED"}
    listed = set(far.ok("GET", f"/{bucket}").texts("Key"))
    assert keys == listed, (keys, listed)
    for key in keys:
        assert far.ok("GET", path_of(bucket, key)).body == esker.ok("GET", path_of(bucket, key)).body, key
    return keys


def no_key_harms_another(far: Store, role: str) -> None:
    for store in [esker, far]:
        store.create("paths")
    put_rules("paths", role, rule("paths"))
    first = {"a", "c d/e", "c d/", "e/", "f/", "p"}
    for key in [*first, "deleted", "q/xl.meta"]:
        esker.put("paths", key, "" if key.endswith("/") else key)
    esker.ok("DELETE", "/paths/deleted")
    assert completed(far, "paths") == first

    harmless = {"a/", "ab", "f", "q"}
    for key in ["a/b", "a/b/c/", "c d", "deleted/x", "e__XLDIR__", "u__XLDIR__/v", "p/xl.meta", *harmless]:
        esker.put("paths", key, "" if key.endswith("/") else key)
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        tar.addfile(tarfile.TarInfo("a"))
    esker.put("paths", "archive", archive.getvalue(), {"x-amz-meta-snowball-auto-extract": "true"})
    esker.ok("DELETE", path_of("paths", "c d"))
    assert completed(far, "paths") == first | harmless
    assert far.ok("GET", "/paths/a/b").body == b"a/b"

    # A scan finds a copy that has become hidden, and sends a key whose obstacle is gone.
    far.put("paths", "c d", "x")
    far.ok("DELETE", path_of("paths", "c d"))
    for version in far.versions("paths", "deleted"):
        far.ok("DELETE", path_of("paths", "deleted", {"versionId": version.id}))
    put_rules("paths", role, rule("paths"))
    assert completed(far, "paths") == (first | harmless | {"deleted/x"}) - {"c d/e"}


def a_scan_keeps_a_folder_rather_than_its_namesake(far: Store, role: str) -> None:
    for store in [esker, far]:
        store.create("pairs")
    for number in range(10):
        for key in [f"{number}", f"{number}/below"]:
            esker.put("pairs", key, key)
    put_rules("pairs", role, rule("pairs", more=EXISTING))
    assert completed(far, "pairs") == {f"{number}/below" for number in range(10)}


def a_folder_counts_only_if_some_of_it_is_sent(far: Store, role: str) -> None:
    for store in [esker, far]:
        store.create("tagged")
    red = {"x-amz-tagging": "team=red"}
    for key in ["blue", "long", "long/z", "private", "untagged"]:
        esker.put("tagged", key, key, red)
    esker.put("tagged", "blue/b", "x", {"x-amz-tagging": "team=blue"})
    esker.put("tagged", "untagged/b", "x")
    # These fill the first page of their folder.
    for number in range(250):
        esker.put("tagged", f"long/{number}", "")
    secret = bytes(32)
    customer = {"algorithm": "AES256", "key": base64.b64encode(secret).decode(), "key-md5": base64.b64encode(hashlib.md5(secret).digest()).decode()}
    sse_c = {f"{ENCRYPTION}-customer-{name}": value for name, value in customer.items()}
    esker.put("tagged", "private/b", "x", red | sse_c | {"x-forwarded-proto": "https"})
    put_rules("tagged", role, rule("tagged", "<Tag><Key>team</Key><Value>red</Value></Tag>", "Disabled", EXISTING))
    settle("tagged")
    listed = far.ok("GET", "/tagged").texts("Key")
    assert set(listed) == {"blue", "long/z", "private", "untagged"}, listed


def copies_take_the_default_key(far: Store, role: str, bucket: str) -> None:
    for store in [esker, far]:
        store.create(bucket)
    far.ok("PUT", f"/{bucket}?encryption", KMS_DEFAULT)
    criteria = "<SourceSelectionCriteria><SseKmsEncryptedObjects><Status>Disabled</Status></SseKmsEncryptedObjects></SourceSelectionCriteria>"
    put_rules(bucket, role, rule(bucket, more=criteria))
    assert criteria in esker.ok("GET", f"/{bucket}?replication").body.decode()
    text = {"content-type": "text/plain"}
    esker.put(bucket, "in/body", "one", text)
    esker.upload(bucket, "in/parts", {1: b"two"}, text)
    esker.put(bucket, "in/excluded", "x", {ENCRYPTION: "aws:kms"})
    assert completed(far, bucket) == {"in/body", "in/parts"} and status(bucket, "in/excluded") is None
    assert {far.ok("HEAD", f"/{bucket}/in/{key}").headers[ENCRYPTION] for key in ["body", "parts"]} == {"aws:kms"}
    assert not far.ok("GET", f"/{bucket}?uploads").texts("UploadId")

    # All ETags differ there, but a scan sends only the object whose bytes do.
    far.put(bucket, "in/body", "eno", text)
    put_rules(bucket, role, rule(bucket, more=criteria))
    assert len(completed(far, bucket)) == 2 and len(far.versions(bucket)) == 4


def limited_user(far: Store) -> Store:
    """It may write only to one folder, and may not read the bucket's encryption."""
    grants = [(["s3:ListBucket"], "limited"), (["s3:GetObject", "s3:PutObject", "s3:AbortMultipartUpload"], "limited/in/*")]
    statements = [{"Effect": "Allow", "Action": actions, "Resource": f"arn:aws:s3:::{resource}"} for actions, resource in grants]
    Path("policy.json").write_text(json.dumps({"Version": "2012-10-17", "Statement": statements}))
    mc = Mc(far=far)
    for line in ["user add far writer writer-secret", "policy create far limited policy.json", "policy attach far limited --user writer"]:
        mc(f"admin {line}")
    return Store(far.url, "writer", "writer-secret")


def a_proxy_does_not_hide_minio(far: Store) -> None:
    proxy = Relay(far, Disguise)
    for store in [esker, far]:
        store.create("proxied")
    put_rules("proxied", add_target("proxy", proxy.store), rule("proxied"))
    for key in ["a", "a/hidden"]:
        esker.put("proxied", key, key)
        assert completed(far, "proxied") == {"a"}
    assert status("proxied", "a/hidden") == "FAILED"


with minio() as started:
    root = add_target("root", started)
    no_key_harms_another(started, root)
    a_proxy_does_not_hide_minio(started)
    a_scan_keeps_a_folder_rather_than_its_namesake(started, root)
    a_folder_counts_only_if_some_of_it_is_sent(started, root)
    copies_take_the_default_key(started, root, "kms")
    copies_take_the_default_key(started, add_target("writer", limited_user(started)), "limited")
print("ok")
