"""Who may mirror a bucket, steer a mirror, and turn a bucket into one (changes 15, 16, 21, 24, 34). Only the source has a key ring."""

from common import policy_of
from importing import esker, run_esker
from mirroring import add_target, allow, catch_up, run_at, source, status, user
from stores import Store, eventually

LOCKED = {"x-amz-bucket-object-lock-enabled": "true"}
PUBLIC = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::open/*"}
LEGAL = {"Sid": "Legal", "Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::open/legal"}


def only_a_named_permission_mirrors() -> None:
    source.create("open")
    source.create("other")
    add_target(esker, "everything", user(source, "everything", allow("*")))
    assert "esker:MirrorBucket" in run_esker("mirror add everything/open", 1).output
    puller = user(source, "puller", allow("esker:MirrorBucket", "arn:aws:s3:::open"))
    add_target(esker, "main", puller)
    assert "esker:MirrorBucket" in run_esker("mirror add main/other", 1).output
    assert puller.send("GET", "/open").status == 403
    assert esker.ok("GET", "/").texts("Name") == []

    source.ok("DELETE", "/open?publicAccessBlock")
    source.ok("PUT", "/open?policy", policy_of(PUBLIC, LEGAL))
    assert "esker:ManageMirrors" in run_at(user(esker, "clerk", allow("s3:*")), "mirror add main/open", 1).output
    assert "Deny statement Legal" in run_esker("mirror add main --all").stdout
    assert esker.ok("GET", "/").texts("Name") == ["open"]


def a_mirror_waits_for_a_key_ring() -> None:
    catch_up("open")
    source.put("open", "sealed", "x")
    assert "--key-ring" in eventually("the mirror fails", lambda: status("open")["error"])
    assert not esker.versions("open") and "open fails" in run_esker("mirror status").stdout


def a_mirror_is_private_and_read_only() -> None:
    """From here on, the cluster without a key ring is the source."""
    esker.ok("PUT", "/locked", headers=LOCKED)
    esker.ok("DELETE", "/locked?publicAccessBlock")
    esker.ok("DELETE", "/locked?ownershipControls")
    version = esker.put("locked", "a", "x" * 200_000, {"x-amz-acl": "public-read"})
    add_target(source, "back", esker)
    run_at(source, "mirror add back/locked")
    eventually("it opens", lambda: source.send("GET", "/locked/a").status == 200)
    assert source.ok("HEAD", "/locked/a").headers["x-amz-server-side-encryption"] == "AES256"
    assert [Store(store.url).send("GET", "/locked/a").status for store in (esker, source)] == [200, 403]
    hold = "<LegalHold><Status>ON</Status></LegalHold>"
    for method, target, body in [
        ("PUT", "/locked/b", "x"),
        ("DELETE", f"/locked/a?versionId={version}", ""),
        ("DELETE", "/locked/a?tagging", ""),
        ("PUT", "/locked/a?legal-hold", hold),
        ("POST", "/locked/b?uploads", ""),
        ("DELETE", "/locked", ""),
    ]:
        refused = source.send(method, target, body)
        assert refused.status == 403 and b"back/locked" in refused.body, (target, refused)


def handing_over_needs_the_right_to_remove_every_version() -> None:
    add_target(esker, "standby", source)
    managing, removing = allow("esker:ManageMirrors"), ["s3:DeleteObjectVersion", "s3:BypassGovernanceRetention", "s3:PutObject*"]
    spared = {"Effect": "Deny", "Action": removing[0], "Resource": "arn:aws:s3:::locked/legal/*"}
    operators = {
        "manager": [managing],
        "partly": [managing, allow(removing, "arn:aws:s3:::locked/folder/*")],
        "unlocked": [managing, allow([removing[0], removing[2]])],
        "unwriting": [managing, allow(removing[:2])],
        "spared": [managing, allow(removing), spared],
        "remover": [allow(removing)],
        "entitled": [managing, allow(removing, "arn:aws:s3:::locked/*")],
    }
    demote = "/_esker/Mirrors?action=demote&bucket=locked&of=locked&target=standby"
    assert b"not the mirror that is being promoted" in esker.send("POST", f"{demote}&reader=another").body
    for name, statements in operators.items():
        reply = user(esker, name, *statements).send("POST", demote)
        assert reply.status == (200 if name == "entitled" else 403), (name, reply)
    run_at(source, "mirror promote locked --force --yes")


only_a_named_permission_mirrors()
a_mirror_waits_for_a_key_ring()
a_mirror_is_private_and_read_only()
handing_over_needs_the_right_to_remove_every_version()
print("ok")
