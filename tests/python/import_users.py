"""`esker import users` with an export of a real MinIO: old keys get the old decisions (import 27–32)."""

import json
import zipfile
from pathlib import Path
from urllib.parse import urlencode

from importing import MIB, esker, run_esker, run_import
from peers import ROOT_KEYS, Mc, minio
from stores import Store

OBJECTS = "arn:aws:s3:::team/*"
EVERYTHING = {"Effect": "Allow", "Action": ["s3:*"], "Resource": ["arn:aws:s3:::*"]}
POLICIES = {
    # Copied unchanged, the first would allow too little and the second too much.
    "everyday": [{"Effect": "Allow", "Action": ["s3:GetObject", "s3:PutObject", "s3:DeleteObject", "s3:ListBucket"], "Resource": [OBJECTS]}],
    "guarded": [EVERYTHING, {"Effect": "Deny", "Action": ["s3:GetObject", "s3:DeleteObject"], "Resource": [OBJECTS]}],
    "monitor": [{"Effect": "Allow", "Action": ["admin:ServerInfo"]}, {"Effect": "Allow", "Action": ["s3:GetObject"], "Resource": [OBJECTS]}],
    "one-folder": [{"Effect": "Allow", "Action": ["s3:GetObject"], "Resource": ["arn:aws:s3:::team/docs/*"]}],
}
USERS = {
    "app": "everyday",
    "ci@example.com": "guarded",
    "reader": "readonly",
    "writer": "readwrite",
    "boss": "consoleAdmin",
    "watcher": "monitor,writeonly",
    "disabled": "readwrite",
    "member": "",
    "former-member": "",
    "nobody": "",
}
# By access key: the parent, and further flags.
SERVICE_ACCOUNTS = {
    "app-1": "app",
    "app-2": "app --expiry-duration 24h",
    "app-3": "app --policy one-folder.json",
    "app-off": "app",
    "wider-than-parent": "reader --policy everyday.json",
    "of-root": ROOT_KEYS[0],
}
KEYS = [*USERS, *SERVICE_ACCOUNTS]
# ID is a version of docs/a, and SPARE one that only this key's requests may remove.
REQUESTS = [
    "GET /team/docs/a",
    "GET /team/docs/a?versionId=ID",
    "GET /team/docs/a?tagging",
    "GET /team/top",
    "GET /other/top",
    "GET /team?list-type=2",
    "GET /team?versions",
    "GET /other?list-type=2",
    "GET /team?versioning",
    "PUT /team/new",
    "PUT /team/tagged",
    "PUT /team/owned",
    "PUT /team/copy",
    "PUT /team/rolled-back",
    "PUT /other/new",
    "DELETE /team/new",
    "DELETE /team/spare?versionId=SPARE",
    "PUT /guest-book/new",
]


def secret_of(key: str) -> str:
    return "8 chars!" if key == "app" else f"secret/of+{key}"


def write_identities(source: Store, mc: Mc) -> None:
    def attach(policies: str, holder: str, is_group: bool) -> None:
        """`mc admin policy attach` spends a second on deriving keys for the same effect."""
        query = urlencode({"policyName": policies, "userOrGroup": holder, "isGroup": json.dumps(is_group)})
        source.ok("PUT", f"/minio/admin/v3/set-user-or-group-policy?{query}")

    for name, statements in POLICIES.items():
        Path(f"{name}.json").write_text(json.dumps({"Version": "2012-10-17", "Statement": statements}))
        mc(f"admin policy create old {name} {name}.json")
    for user, policies in USERS.items():
        mc(f"admin user add old {user}", secret_of(user))
        if policies:
            attach(policies, user, is_group=False)
    for group, member in [("staff", "member"), ("alumni", "former-member")]:
        mc(f"admin group add old {group} {member}")
        attach("everyday", group, is_group=True)
    for key, rest in SERVICE_ACCOUNTS.items():
        mc(f"admin accesskey create old {rest} --access-key {key} --secret-key {secret_of(key)}")
    mc("admin group disable old alumni")
    mc("admin user disable old disabled")
    mc("admin accesskey disable old app-off")


def write_buckets(source: Store) -> dict[str, str]:
    """Returns each key's spare version."""
    for bucket in ["team", "other", "guest-book"]:
        source.create(bucket)
        source.put(bucket, "top", "data")
    source.put("team", "docs/a", "data", {"x-amz-tagging": "team=red"})
    deny = {"Effect": "Deny", "Principal": {"AWS": ["*"]}, "Action": ["s3:PutObject"], "Resource": ["arn:aws:s3:::guest-book/*"]}
    source.ok("PUT", "/guest-book?policy", json.dumps({"Version": "2012-10-17", "Statement": [deny]}))
    return {key: source.put("team", "spare", key) for key in KEYS}


def allowed(store: Store, key: str, version: str, spare: str) -> set[str]:
    """The requests that succeed with this key, and the buckets that it sees."""
    user, found = Store(store.url, key, secret_of(key)), set[str]()
    headers = {
        "/team/tagged": {"x-amz-tagging": "a=b"},
        "/team/owned": {"x-amz-acl": "bucket-owner-full-control"},
        "/team/copy": {"x-amz-copy-source": "team/docs/a"},
        "/team/rolled-back": {"x-amz-copy-source": f"team/docs/a?versionId={version}"},
    }
    for request in REQUESTS:
        method, target = request.replace("=ID", f"={version}").replace("=SPARE", f"={spare}").split()
        own = headers.get(target, {})
        reply = user.send(method, target, "data" if method == "PUT" and "x-amz-copy-source" not in own else "", own)
        assert reply.status < 300 or reply.status == 403, (key, request, reply)
        found |= {request} if reply.status < 300 else set()
    return found | {f"sees {name}" for name in user.send("GET", "/").texts("Name")}


def has_no_users() -> bool:
    return not any(user in run_esker("user list").stdout for user in ["watcher", "reader", "boss"])


def bad_archives_are_refused_whole(export: Path) -> None:
    data = export.read_bytes()
    Path("truncated.zip").write_bytes(data[: len(data) // 2])
    with zipfile.ZipFile(export) as archive:
        files = {name: archive.read(name) for name in archive.namelist()}
        entry = archive.getinfo("iam-assets/svcaccts.json")
    inside = entry.header_offset + 30 + len(entry.filename) + entry.compress_size // 2
    Path("flipped.zip").write_bytes(data[:inside] + bytes([data[inside] ^ 1]) + data[inside + 1 :])
    with zipfile.ZipFile("oversized.zip", "w", zipfile.ZIP_DEFLATED, compresslevel=1) as archive:
        for name, content in files.items():
            # Valid JSON, but for its size.
            archive.writestr(name, content + b" " * (129 * MIB if name.endswith("/users.json") else 0))
    for name, word in [("truncated.zip", "damaged"), ("flipped.zip", "damaged"), ("oversized.zip", "more than")]:
        told = run_esker(f"import users {name}", code=2).output
        assert name in told and word in told, told
    assert has_no_users()


def main(source: Store) -> None:
    mc = Mc(old=source)
    write_identities(source, mc)
    spares = write_buckets(source)
    version = source.versions("team", "docs/a")[0].id
    mc("admin cluster iam export old")
    export = Path("old-iam-info.zip")

    bad_archives_are_refused_whole(export)
    import_users = f"import users {export} --root-user {ROOT_KEYS[0]}"
    planned = run_esker(f"{import_users} --dry-run", code=1).output
    assert has_no_users()
    told = run_esker(import_users, code=1).output
    for text in [planned, told]:
        assert "not kept  policy monitor" in text and "s3:DeleteObjectVersion" in text, text
        assert not any(secret_of(key) in text for key in KEYS), "a secret is printed"
    keys = run_esker("key list").stdout
    run_esker(import_users, code=1)
    assert run_esker("key list").stdout == keys, "a repetition has changed something"

    assert "binds users" in run_import("check", source, "guest-book", code=1).output
    run_import("copy", source, "", code=1)
    run_import("finish", source, "--accept-losses", code=1)
    decisions = {key: [allowed(store, key, version, spares[key]) for store in (source, esker)] for key in KEYS}
    for key, (before, after) in decisions.items():
        assert after <= before, f"{key} has gained {after - before}"
        assert before - after <= {"PUT /guest-book/new"}, f"{key} has lost {before - after}"
        assert "PUT /guest-book/new" not in after
    assert [key for key in KEYS if not decisions[key][0]] == ["disabled", "former-member", "nobody", "app-off"], decisions


with minio() as started:
    main(started)
print("ok")
