"""An application's key overwrites a bucket, root's removes its versions, and a locked snapshot brings it back."""

import re

from guides import Guide, Machine
from guides.undo import contents, upload
from peers import inline_code

PAGE = "guides/ransomware.md"
GOOD = {"report.txt": "good report", "2025/large.txt": "large " * 100_000}
SERVER = "esker server --data-dir /srv/esker"
READ = "aws s3 cp s3://photos/report.txt -"


def printed_keys(output: str) -> dict[str, str]:
    """The variables that a command offers to paste."""
    keys = dict(re.findall(r"(AWS_ACCESS_KEY_ID|AWS_SECRET_ACCESS_KEY)=(\S+)", output))
    assert len(keys) == 2, output
    return keys


def signed(keys: dict[str, str], command: str) -> str:
    return " ".join([*(f"{name}={value}" for name, value in keys.items()), command])


def start(store: Machine) -> None:
    store.launch(SERVER)
    store.await_log()


def follow(guide: Guide) -> None:
    store = guide.machine()
    start(store)
    store.await_log("SECRET_ACCESS_KEY=")
    old_root = printed_keys(store.log())
    store.export(AWS_ENDPOINT_URL="http://127.0.0.1:9000", AWS_DEFAULT_REGION="us-east-1", **old_root)
    store.do("esker bucket add photos")
    upload(store, GOOD)
    store.run("Enabled\nesker snapshot schedule", typed="y\n")
    snapshot = store.await_output("esker snapshot list photos", r"daily-\d+t\d+")[0]
    app = printed_keys(store.run("user add app"))

    store.do("echo -n scrambled | " + signed(app, "aws s3 cp - s3://photos/report.txt"))
    assert "AccessDenied" in store.do(signed(app, "aws s3api delete-object --bucket photos --key report.txt --version-id null"), 254)
    assert app["AWS_ACCESS_KEY_ID"] in store.do("esker key list")
    query = "--query 'Credentials.[AccessKeyId,SecretAccessKey,SessionToken]' --output text"
    session = store.do(signed(app, f"aws sts get-session-token {query}")).split()
    temporary = dict(zip(["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"], session, strict=True))
    assert store.do(signed(temporary, READ)) == "scrambled"
    store.run("user disable")
    for keys in [app, temporary]:
        assert "download failed" in store.do(signed(keys, READ), 1)

    store.do("esker snapshot schedule photos daily --off --yes; esker bucket empty photos --yes")
    assert store.do("aws s3api list-object-versions --bucket photos --query Versions") == "null\n"
    upload(store, {"report.txt": "scrambled", "pay.txt": "pay"})
    assert "locked" in store.do(f"esker snapshot drop photos {snapshot} --yes", 1).lower()
    store.do("esker snapshot take photos too-late")
    store.do("aws s3api put-bucket-versioning --bucket photos --versioning-configuration Status=Suspended")
    stranger = printed_keys(store.do("esker user add stranger --policy admin"))

    store.stop()
    store.export(**printed_keys(store.run("--data-dir", {"DATA_DIR": "/srv/esker"}, typed="y\n")))
    start(store)
    assert "403" in store.do(signed(old_root, READ), 1)
    assert stranger["AWS_ACCESS_KEY_ID"] in store.run("esker export")
    store.do(inline_code(PAGE, "user remove").replace("NAME", "stranger"))
    assert "403" in store.do(signed(stranger, READ), 1)

    assert snapshot in store.run("snapshot list")
    assert store.run("esker diff", {"SNAPSHOT": "too-late"}).endswith("scrambled")
    assert store.run("esker diff", {"SNAPSHOT": snapshot}).endswith("good report")
    assert store.run("esker undo", {"SNAPSHOT": snapshot}, typed="y\n").endswith("good report")
    assert contents(store) == GOOD
    renewed = store.run("user remove", typed="y\ny\n")
    for keys in [app, temporary]:
        assert "download failed" in store.do(signed(keys, READ), 1)
    assert store.do(signed(printed_keys(renewed), READ)) == "good report"
    assert "every" in store.do("esker snapshot list photos").lower()
    store.do(inline_code(PAGE, "lifecycle resume"))
    store.destroy()
    replace_keys_of_a_cluster(guide)


def replace_keys_of_a_cluster(guide: Guide) -> None:
    node = guide.machine(2)
    node.path("/etc/esker").mkdir()
    node.path("/etc/esker/esker.toml").write_text('cluster_address = "10.0.0.2:9100"\ncluster_secret = "the-secret-of-this-cluster"\n')
    node.serve("--config /etc/esker/esker.toml")
    printed = node.run("ESKER_CONFIG", typed="y\n")
    assert "guideroot" in printed
    node.do("aws s3 ls")
    node.run("root-key retire", {"OLD_KEY": "guideroot"}, typed="y\n")
    node.await_output("aws s3 ls", "InvalidAccessKeyId")
    node.do(signed(printed_keys(printed), "aws s3 ls"))
