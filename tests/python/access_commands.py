"""Commands name what stays open or stays behind: `policy add`, `policy explain`, `bucket unpublish` and `user remove`."""

import json
from pathlib import Path
from typing import Any

from common import policy_of
from importing import esker, run_esker
from stores import Store, eventually

PUBLIC = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::files/*"}
DENY = {"Effect": "Deny", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::files/hr/*"}


def document(line: str, code: int = 0) -> Any:
    return json.loads(run_esker(f"{line} --json", code).stdout)


def unpublish_fails_while_the_bucket_is_public() -> None:
    run_esker("bucket publish files/one/")
    assert "replaces files/one/" in run_esker("bucket publish files/two/").output
    harmless = PUBLIC | {"Effect": "Deny", "Action": "s3:PutObjectRetention"}
    esker.ok("DELETE", "/files?publicAccessBlock")
    esker.ok("PUT", "/files?policy", policy_of(harmless, PUBLIC, PUBLIC | {"Sid": "Imported"}))
    run_esker("bucket publish files")
    told = document("bucket unpublish files", 1)
    assert (told["published"], told["publicStatements"]) == (True, ["number 2", "Imported"]), told

    esker.ok("PUT", "/files?policy", policy_of(harmless))
    esker.ok("DELETE", "/files?publicAccessBlock")
    esker.ok("DELETE", "/files?ownershipControls")
    esker.put("files", "by-acl", "x", {"x-amz-acl": "public-read"})
    assert not document("bucket unpublish files")["published"]
    assert Store(esker.url).send("GET", "/files/by-acl").status == 403


def the_open_action_is_named() -> None:
    explain = "policy explain --user anna --action GetObject --resource"
    for action, still_allowed in [("s3:GetObject*", None), ("s3:GetObject", "s3:GetObjectVersion")]:
        Path("policy.json").write_text(policy_of(DENY | {"Action": action}))
        added = run_esker("policy add no-hr policy.json --replace").output
        assert ("deny s3:GetObjectVersion too" in added) == bool(still_allowed), added
        run_esker("policy attach anna no-hr")
        for bucket in ("files", "files--at-daily"):
            told = document(f"{explain} {bucket}/hr/x")
            assert (told["decision"], told["stillAllowed"]) == ("explicitDeny", still_allowed), told
    assert document(f"{explain} files--at-daily/open")["allowed"]
    assert "can only be read" in run_esker("policy explain --user anna --action PutObject --resource files--at-1/x", 1).output
    assert b"explicit deny of s3:GetObject in" in anna.send("GET", "/files--at-roots/hr/x").body


def a_removal_lists_what_stays() -> None:
    anna.ok("POST", "/files?esker-snapshots&action=take&name=annas&lock=600")
    anna.ok("POST", "/files?esker-snapshots&action=schedule&name=daily&every=86400&count=1")
    anna.ok("POST", "/files?esker-readers&action=add&name=annas")
    esker.ok("POST", "/files?esker-readers&action=add&name=roots")
    fork = json.loads(anna.ok("POST", "/_esker/Jobs?action=start&kind=fork&bucket=fork&of=files").body)["id"]
    eventually("the fork pauses at the denied key", lambda: document(f"job show {fork}")["state"] == "paused")
    assert document("snapshot list files")["schedules"][0]["author"].endswith(":user/anna")
    told = document("user remove anna")
    stays = [(it["kind"], it["name"]) for it in told["stays"] if not it["name"].startswith("daily-")]
    assert stays == [("schedule", "daily"), ("snapshot", "annas"), ("reader", "annas"), ("job", fork)] and not told["unchecked"], told
    (schedule,) = document("snapshot list files")["schedules"]
    assert schedule["authorRemoved"] and schedule["next"] is None, schedule
    resumed = document("snapshot schedule files daily --every 1d --count 1")
    assert resumed["next"] and resumed["author"].endswith(":root"), resumed


esker.create("files")
esker.put("files", "hr/x", "x")
run_esker("snapshot take files roots")
key = document("user add anna --policy admin")["key"]
anna = Store(esker.url, key["accessKey"], key["secretKey"])
unpublish_fails_while_the_bucket_is_public()
the_open_action_is_named()
a_removal_lists_what_stays()
print("ok")
