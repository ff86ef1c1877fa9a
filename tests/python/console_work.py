"""Daily work by keyboard alone: as root, and as a user with one folder."""

import re
import sys
import tempfile
import zipfile
from pathlib import Path

import boto3
import urllib3
from selenium.webdriver import Keys

from browser import Keyboard
from common import CONFIG, client, fails, policy_of
from console_client import create_versioned, next_second

s3, iam = client(), boto3.client("iam")
S3 = s3.meta.endpoint_url
REVERSED = "home/anna/\u202efdp.exe"


def put(path: str, body: str = "") -> None:
    bucket, key = path.split("/", 1)
    s3.put_object(Bucket=bucket, Key=key, Body=body)


def names(browser: Keyboard) -> list[str]:
    return [link.text for link in browser.find_elements("css selector", "td.name a")]


def controls(browser: Keyboard) -> set[str]:
    script = "return [...document.querySelectorAll('a, button, label')].filter((c) => c.checkVisibility()).map((c) => c.innerText)"
    return {text.strip() for text in browser.execute_script(script)}


def unpacked(browser: Keyboard, folder: Path, label: str) -> dict[str, bytes]:
    with zipfile.ZipFile(browser.downloaded(folder, lambda: browser.press(label))) as archive:
        return {name: archive.read(name) for name in archive.namelist()}


def a_browser_on_the_port_of_s3_finds_the_console(browser: Keyboard) -> None:
    assert urllib3.request("GET", S3, headers={"accept": "text/html"}, redirect=False).status == 403
    browser.get(S3)
    browser.sign_in()
    assert f"export AWS_ENDPOINT_URL={S3}" in str(browser.find("textarea").get_property("value"))


def gives_a_program_a_bucket(browser: Keyboard) -> None:
    browser.press("Users")
    browser.press("Give access…")
    browser.fill("program", "backup")
    browser.fill("granted", "hom")
    browser.press("Create key")
    browser.sees("There is no bucket named “hom”")
    assert iam.list_users()["Users"] == []
    browser.fill("granted", "home")
    browser.fill("level", "Read and write")
    browser.fill("seconds", "After 30")
    browser.press("Create key")
    browser.sees("It expires on")
    shell = dict(re.findall("export AWS_(.*)=(.*)", str(browser.find("#result textarea").get_property("value"))))
    program = boto3.client(
        "s3",
        shell["DEFAULT_REGION"],
        endpoint_url=shell["ENDPOINT_URL"],
        aws_access_key_id=shell["ACCESS_KEY_ID"],
        aws_secret_access_key=shell["SECRET_ACCESS_KEY"],
        config=CONFIG,
    )
    program.put_object(Bucket="home", Key="anna/notes.txt", Body="by the program")
    fails("AccessDenied", program.list_objects_v2, Bucket="other")
    browser.press("Users")
    row = browser.find("tbody tr").text
    assert "append-only in home" in row and "Never" not in row, row


def changes_settings(browser: Keyboard) -> None:
    put("other/public/a", "a")
    put("other/public-not/a", "a")
    browser.open("settings?bucket=other")
    browser.press("Make public…")
    browser.fill("folder", "public")
    browser.press("Make public")
    statuses = [urllib3.request("GET", f"{S3}/other/{folder}/a").status for folder in ("public", "public-not")]
    assert statuses == [200, 403]
    browser.press("Turn on Object Lock…")
    browser.fill("period", "2")
    browser.press("Save")
    browser.sees("can’t be removed for 2 days")
    assert "Suspend versioning" not in controls(browser)
    browser.press("Edit CORS rules…")
    browser.fill("document", '[{"AllowedOrigins":["*"],"AllowedMethods":["GET"]}]')
    browser.press("Save")
    assert s3.get_bucket_cors(Bucket="other")["CORSRules"][0]["AllowedMethods"] == ["GET"]
    browser.press("Buckets")
    rows = [row.text.split()[:4] for row in browser.find_elements("css selector", "td.name")]
    assert rows == [["home", "Encrypted"], ["other", "Public", "Locked", "Encrypted"]], rows
    browser.open("settings?bucket=other")
    browser.press("Make private")
    assert urllib3.request("GET", f"{S3}/other/public/a").status == 403


def previews_lifecycle_rules(browser: Keyboard) -> None:
    tagged = {"ID": "tagged", "Status": "Enabled", "Filter": {"Tag": {"Key": "a", "Value": "b"}}, "Expiration": {"Days": 9}}
    s3.put_bucket_lifecycle_configuration(Bucket="home", LifecycleConfiguration={"Rules": [tagged]})
    browser.open("lifecycle?bucket=home")
    browser.sees("Objects tagged a=b")
    assert "Edit" not in controls(browser), "the form would drop the tag"
    browser.press("Add a rule")
    browser.fill("keys", "anna/")
    browser.fill("older-days", "30")
    browser.press("Preview")
    browser.sees("Remove older versions for good 30 days after they were replaced.")
    assert "removes noncurrent versions 0 1 (5 B)" in browser.find("tbody tr").text, browser.text()
    assert s3.get_bucket_lifecycle_configuration(Bucket="home")["Rules"] == [tagged]
    browser.press("Save rules")
    rules = s3.get_bucket_lifecycle_configuration(Bucket="home")["Rules"]
    assert rules[0] == tagged and rules[1]["NoncurrentVersionExpiration"] == {"NoncurrentDays": 30}, rules
    browser.press("Remove…")
    s3.delete_bucket_lifecycle(Bucket="home")
    browser.press("Save rules")
    browser.sees("the rules have changed meanwhile")


def finds_and_downloads(browser: Keyboard, disk: Path) -> None:
    assert '"\\u202efdp.exe"' in names(browser) and "\u202e" not in browser.text()
    browser.press("Size")
    assert names(browser)[:2] == ["trip/", "Holiday video.mp4"]
    browser.fill("search", "VIDEO" + Keys.ENTER)
    browser.until(lambda: "search=" in browser.current_url)
    assert names(browser) == ["Holiday video.mp4"]
    browser.press("Search subfolders too")
    assert names(browser) == ["Holiday video.mp4", "trip/video.txt"]
    browser.open("browse?bucket=home&prefix=anna/")
    browser.press("Select trip/")
    browser.press("Select notes.txt")
    selection = unpacked(browser, disk / "selection", "Download ZIP")
    assert selection == {"anna/notes.txt": b"by the program", "anna/trip/video.txt": b"v"}, selection

    browser.press("notes.txt")
    for text in ("2 versions, 19 B", "by backup", "by root"):
        browser.sees(text)
    browser.press("Select all")
    versions = unpacked(browser, disk / "versions", "Download ZIP")
    assert sorted(versions.values()) == [b"by the program", b"first"], versions
    old = browser.downloaded(disk / "old", lambda: browser.press("Download", "by root"))
    assert re.fullmatch(r"notes \(\S+ \S+ UTC\)\.txt", old.name) and old.read_text() == "first", old


def works_in_one_folder(browser: Keyboard, disk: Path) -> None:
    iam.create_user(UserName="anna")
    own = {"Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::home/${aws:username}/*"}
    lists = {"Effect": "Allow", "Action": ["s3:ListBucket", "s3:ListBucketVersions"], "Resource": "arn:aws:s3:::home"}
    condition = {"Condition": {"StringLike": {"s3:prefix": "${aws:username}/*"}}}
    iam.put_user_policy(UserName="anna", PolicyName="home", PolicyDocument=policy_of(own, lists | condition))
    key = iam.create_access_key(UserName="anna")["AccessKey"]
    browser.press("Sign out")
    browser.sign_in((key["AccessKeyId"], key["SecretAccessKey"]))
    assert names(browser) == ["home/anna/"]
    browser.press("home/anna/")
    offered = controls(browser)
    assert {"Upload files", "Restores", "Download all"} <= offered, offered
    assert not offered & {"Users", "Cluster", "Usage", "Settings", "Lifecycle", "Snapshots", "home"}, offered
    finds_and_downloads(browser, disk / "anna")

    next_second()
    s3.delete_object(Bucket="home", Key="anna/trip/video.txt")
    next_second()
    browser.open("browse?bucket=home&prefix=anna/")
    assert browser.find(".bars .deletions").get_attribute("d")
    browser.press("Before the previous change")
    past = unpacked(browser, disk / "past", "Download all")
    assert [body for name, body in past.items() if name.endswith(" UTC)/trip/video.txt")] == [b"v"], past
    browser.press("Restore this folder…")
    browser.press("Restore 1 object")
    browser.sees("Done")
    s3.head_object(Bucket="home", Key="anna/trip/video.txt")
    browser.press("Reverse")
    browser.sees("Reversal of restore")
    browser.sees("Done")
    browser.press("Open the folder")
    browser.press("Restores")
    assert len(names(browser)) == 2


with tempfile.TemporaryDirectory() as directory, Keyboard(sys.argv[1]) as chromium:
    a_browser_on_the_port_of_s3_finds_the_console(chromium)
    for name in ("home", "other"):
        create_versioned(s3, name)
    for path, body in (("notes.txt", "first"), ("Holiday video.mp4", "x" * 99), ("trip/video.txt", "v")):
        put(f"home/anna/{path}", body)
    put(REVERSED)
    gives_a_program_a_bucket(chromium)
    changes_settings(chromium)
    previews_lifecycle_rules(chromium)
    for name in ("root", "anna"):
        (Path(directory) / name).mkdir()
    chromium.open("browse?bucket=home&prefix=anna/")
    finds_and_downloads(chromium, Path(directory) / "root")
    works_in_one_folder(chromium, Path(directory))
print("ok")
