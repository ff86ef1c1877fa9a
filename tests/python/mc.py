"""MinIO's client against Esker. Each argument names a function below, which gets a bucket of its own."""

import json
import os
import sys
from datetime import timedelta
from itertools import pairwise
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from peers import Mc, run, webhook
from stores import Store, eventually

esker = Store.esker()
mc = Mc(esker=esker)


def keys(line: str) -> list[str]:
    return [row["key"] for row in mc.json(line)]


def files(bucket: str) -> None:
    top = f"esker/{bucket}"
    mc(f"mb {top}")
    Path("dir/sub").mkdir(parents=True)
    Path("dir/a.txt").write_text("one")
    # Large enough for several parts.
    large = bytes(range(256)) * (68 << 10)
    Path("dir/sub/large é.bin").write_bytes(large)
    mc(f"mirror dir {top}/dir")
    assert mc(f"diff dir {top}/dir") == ""
    Path("dir/new.txt").write_text("new")
    assert "new.txt" in mc(f"diff dir {top}/dir")
    mc(f"cp --attr colour=red dir/new.txt {top}/copy.txt")
    mc(f"mv {top}/copy.txt {top}/moved.txt")
    mc(f"pipe --part-size 5MiB {top}/piped", stdin="from a pipe")
    assert mc(f"cat {top}/piped {top}/moved.txt") == "from a pipenew"
    assert sorted(keys(f"ls {top}")) == ["dir/", "moved.txt", "piped"]
    (stat,) = mc.json(f"stat {top}/moved.txt")
    assert (stat["size"], stat["metadata"]["X-Amz-Meta-Colour"]) == (3, "red"), stat
    (usage,) = mc.json(f"du {top}/dir")
    assert (usage["size"], usage["objects"]) == (len(large) + 3, 2), usage
    assert mc(f"find {top} --name *.txt").split() == [f"{top}/dir/a.txt", f"{top}/moved.txt"]
    mc(f"mirror {top}/dir back")
    assert Path("back/sub/large é.bin").read_bytes() == large
    mc(f"rm --recursive --force {top}/dir/")
    assert keys(f"ls --recursive {top}") == ["moved.txt", "piped"]
    assert "not empty" in mc(f"rb {top}", code=1)
    mc(f"rb --force {top}")
    assert esker.send("HEAD", f"/{bucket}").status == 404


def versions(bucket: str) -> None:
    top = f"esker/{bucket}"
    mc(f"mb --with-versioning {top}")
    first = esker.put(bucket, "a", "one")
    then = esker.versions(bucket)[0].date + timedelta(milliseconds=1)
    mc(f"pipe --part-size 5MiB {top}/a", stdin="two")
    mc(f"rm {top}/a")
    listed = mc.json(f"ls --versions {top}")
    assert [row.get("isDeleteMarker", False) for row in listed] == [True, False, False], listed
    assert [row["versionId"] for row in mc.json(f"ls --rewind {then.isoformat()} {top}")] == [first]
    assert mc(f"cat --version-id {first} {top}/a") == "one"
    for expected in ["two", "one"]:
        mc(f"undo {top}/a")
        assert mc(f"cat {top}/a") == expected
    mc(f"rm --versions --force {top}/a")
    assert esker.versions(bucket) == []


def tags_and_rules(bucket: str) -> None:
    top = f"esker/{bucket}"
    esker.create(bucket)
    esker.put(bucket, "a", "one")
    for target in [top, f"{top}/a"]:
        mc(f"tag set {target} team=red&env=test")
        assert mc.json(f"tag list {target}")[0]["tagset"] == {"team": "red", "env": "test"}
    mc(f"tag remove {top}/a")
    assert esker.ok("GET", f"/{bucket}/a?tagging").texts("Key") == []
    mc(f"ilm rule add --prefix logs/ --expire-days 30 --noncurrent-expire-days 7 {top}")
    exported = mc(f"ilm rule export {top}")
    (rule,) = json.loads(exported)["Rules"]
    assert (rule["Expiration"]["Days"], rule["NoncurrentVersionExpiration"]["NoncurrentDays"]) == (30, 7), rule
    mc(f"ilm rule remove --id {rule['ID']} {top}")
    assert esker.send("GET", f"/{bucket}?lifecycle").status == 404
    mc(f"ilm rule import {top}", stdin=exported)
    assert rule["ID"] in mc(f"ilm rule list {top}")


def locks(bucket: str) -> None:
    top = f"esker/{bucket}"
    mc(f"mb --with-lock {top}")
    version = esker.put(bucket, "a", "one")
    remove = f"rm --version-id {version} {top}/a"
    mc(f"retention set governance 1d {top}/a")
    assert mc.json(f"retention info {top}/a")[0]["mode"] == "GOVERNANCE"
    assert "object lock" in mc(remove, code=1)
    mc(f"legalhold set {top}/a")
    assert mc.json(f"legalhold info {top}/a")[0]["legalhold"] == "ON"
    assert "object lock" in mc(remove, "--bypass", code=1)
    mc(f"legalhold clear {top}/a")
    mc(remove, "--bypass")
    assert esker.versions(bucket) == []
    mc(f"retention set --default compliance 2d {top}")
    assert esker.ok("GET", f"/{bucket}?object-lock").texts("Days") == ["2"]


def links(bucket: str) -> None:
    anybody = Store(esker.url)
    esker.create(bucket)
    command = mc.json(f"share upload esker/{bucket}/shared")[0]["share"].split()
    fields = [word.split("=", 1) for flag, word in pairwise(command) if flag == "-F"]
    assert fields[-1][0] == "file", command
    part = '--cut\r\nContent-Disposition: form-data; name="{}"\r\n\r\n{}\r\n'
    form = "".join(part.format(name, value) for name, value in [*fields[:-1], ["file", "by a form"]]) + "--cut--\r\n"
    posted = anybody.exchange("POST", f"/{bucket}/", form.encode(), {"content-type": "multipart/form-data; boundary=cut"})
    assert posted.status == 204, posted
    link = urlsplit(mc.json(f"share download esker/{bucket}/shared")[0]["share"])
    assert anybody.ok("GET", f"{link.path}?{link.query}").body == b"by a form"
    assert anybody.send("GET", link.path).status == 403


def watch(bucket: str) -> None:
    """changes 14"""
    esker.create(bucket)
    top = f"esker/{bucket}"
    with mc.running(f"watch {top}") as everything, mc.running(f"watch --prefix in/ --suffix .jpg --events put {top}") as filtered:

        def are_established() -> bool:
            """A watch begins at the end of the feed, and prints nothing when it does."""
            esker.put(bucket, "in/probe.jpg", "x")
            return bool(everything() and filtered())

        def events(rows: list[Any]) -> list[tuple[str, str]]:
            assert all(row["status"] == "success" for row in rows), rows
            pairs = [(row["events"]["type"], row["events"]["path"].split(f"/{bucket}/", 1)[1]) for row in rows]
            return [pair for pair in pairs if pair[1] != "in/probe.jpg"]

        eventually("both watches are established", are_established)
        written = ["in/a b+é.jpg", "in/b.txt", "out/c.jpg"]
        for key in written:
            esker.put(bucket, key, "123")
        esker.ok("DELETE", f"/{bucket}/in/gone.jpg")
        esker.put(bucket, "in/last.jpg", "123")
        *created, last = [("s3:ObjectCreated:Put", key) for key in [*written, "in/last.jpg"]]
        eventually("both have the last event", lambda: last in events(everything()) and last in events(filtered()))
        assert events(everything()) == [*created, ("s3:ObjectRemoved:DeleteMarkerCreated", "in/gone.jpg"), last], everything()
        assert events(filtered()) == [created[0], last], filtered()
        assert filtered()[-1]["events"]["size"] == 3, filtered()


def events(bucket: str) -> None:
    """changes 7, 11"""
    esker.create(bucket)
    top, arn = f"esker/{bucket}", f"arn:minio:sqs::{bucket}:webhook"
    add = f"event add {top} {arn} --prefix in/ --suffix .jpg"
    assert "destination" in mc(add, code=1).lower()
    with webhook() as (url, messages):
        run([os.environ["ESKER_BIN"], "target", "add", bucket, url], {name: it for name, it in os.environ.items() if name.startswith("AWS_")})
        # Its default events include reads.
        mc(add)
        (rule,) = mc.json(f"event ls {top}")
        assert (rule["arn"], rule["prefix"], rule["suffix"]) == (arn, "in/", ".jpg"), rule
        assert sorted(rule["event"]) == ["s3:ObjectAccessed:*", "s3:ObjectCreated:*", "s3:ObjectRemoved:*"], rule
        for key in ["out/a.jpg", "in/b.txt", "in/c d.jpg"]:
            esker.put(bucket, key, "123")
        records = eventually("an event", lambda: [it["Records"][0] for it in messages if "Records" in it])
        assert {record["s3"]["object"]["key"] for record in records} == {"in/c+d.jpg"}, records
        mc(f"event rm {top} {arn} --event put,delete,get --prefix in/ --suffix .jpg")
        assert mc.json(f"event ls {top}") == []


def extensions(bucket: str) -> None:
    """s3-rules 39–42"""
    assert mc.json("ready esker")[-1]["healthy"]
    esker.create(bucket)
    for colour in ["red", "blue"]:
        esker.put(bucket, colour, "x", {"x-amz-tagging": f"team={colour}", "x-amz-meta-colour": colour})
    assert mc(f"find esker/{bucket} --tags team=red").split() == [f"esker/{bucket}/red"]
    assert mc(f"find esker/{bucket} --metadata X-Amz-Meta-Colour=blue").split() == [f"esker/{bucket}/blue"]
    assert "esker policy" in mc("admin policy list esker", code=1)
    assert "esker bucket quota" in mc(f"quota set esker/{bucket} --size 1GiB", code=1)
    assert "mc rm --versions" in mc(f"rm --force --purge esker/{bucket}/red", code=1)
    assert len(esker.versions(bucket)) == 2


for name in sys.argv[1:]:
    globals()[name]("mc-" + name.replace("_", "-"))
print("ok")
