"""From an empty store to restored files without a command line. boto3 checks what the pages did."""

import hashlib
import os
import sys
import tempfile
from pathlib import Path

from selenium.webdriver import Keys

from browser import Browser
from common import client
from console_client import LONG, next_second

s3 = client()
MIB = 1 << 20


def contents() -> dict[str, bytes]:
    keys = [entry["Key"] for entry in s3.list_objects_v2(Bucket="photos").get("Contents", [])]
    return {key: s3.get_object(Bucket="photos", Key=key)["Body"].read() for key in keys}


def creates_a_bucket(browser: Browser) -> None:
    browser.get(browser.origin)
    browser.sign_in()
    browser.press("Create bucket")
    browser.fill("bucket", "My Photos")
    browser.press("Create")
    browser.sees("is not a valid name")
    browser.fill("bucket", "photos")
    browser.press("Create")
    browser.sees("Nothing here")


def drops_a_folder(browser: Browser, disk: Path) -> None:
    (disk / "trip/day 1").mkdir(parents=True)
    (disk / "trip/notes.txt").write_text("Meet at nine\n")
    (disk / "trip/day 1/é+%&#.txt").write_text("")
    data = {"items": [], "files": [str(disk / "trip")], "dragOperationsMask": 1}
    for step in ("dragEnter", "dragOver", "drop"):
        browser.execute_cdp_cmd("Input.dispatchDragEvent", {"type": step, "x": 400, "y": 400, "data": data})
    browser.sees("Uploaded 2 files")
    assert contents() == {"trip/notes.txt": b"Meet at nine\n", "trip/day 1/é+%&#.txt": b""}
    browser.press("trip/")


def deletes_and_undoes(browser: Browser) -> None:
    before = contents()
    browser.press("Select all")
    browser.press("Delete")
    assert contents() == {}
    browser.press("Undo", "All versions are kept")
    assert contents() == before


def goes_back_in_time(browser: Browser, disk: Path) -> None:
    before, moment = contents(), next_second()
    (disk / "notes.txt").write_text("Meet at ten\n")
    browser.find("#files").send_keys(str(disk / "notes.txt"))
    browser.press("Add new version")
    browser.sees("Uploaded 1 file")
    browser.refresh()
    browser.press("Select day 1/")
    browser.press("Delete")
    after = contents()
    assert after == {"trip/notes.txt": b"Meet at ten\n"}

    next_second()
    browser.refresh()
    while "Overwritten" not in browser.text():
        assert browser.find("#slider").get_property("value") != "0", f"the slider never showed {moment}"
        browser.find("#slider").send_keys(Keys.LEFT)
        browser.settle()
    shown = browser.find(".past time").text
    browser.press("Go")
    assert browser.find(".past time").text == shown, "the date field has the slider's moment"
    browser.press("Restore this folder…")
    assert contents() == after
    browser.press("Restore 2 objects")
    browser.sees("Done")
    assert contents() == before
    browser.press("Reverse")
    browser.sees("Reversal")
    browser.sees("Done")
    assert contents() == after


def works_with_versions(browser: Browser) -> None:
    def versions() -> int:
        return len(s3.list_object_versions(Bucket="photos", Prefix="trip/notes.txt")["Versions"])

    browser.open("object?bucket=photos&key=trip/notes.txt")
    browser.press("Compare")
    assert (browser.find("del").text, browser.find("ins").text) == ("− Meet at nine", "+ Meet at ten")
    browser.back()
    browser.press("Restore")
    assert contents()["trip/notes.txt"] == b"Meet at nine\n"
    browser.press("Edit tags")
    browser.fill("tag", "year")
    browser.press("Save tags")
    assert s3.get_object_tagging(Bucket="photos", Key="trip/notes.txt")["TagSet"] == [{"Key": "year", "Value": ""}]
    count = versions()
    browser.press("Delete this version for good…")
    for typed, left in (("notes", count), ("trip/notes.txt", count - 1)):
        browser.fill("confirm", typed)
        browser.press("Delete for good")
        assert versions() == left
    browser.press("Share…")
    browser.press("Create link")
    browser.get(browser.find("#result input").get_property("value"))
    assert browser.text().strip() == "Meet at ten"


def resumes_after_a_reload(browser: Browser, disk: Path) -> None:
    film, mebibytes = disk / "film.bin", 1024 if LONG else 33
    with film.open("wb") as file:
        file.writelines(os.urandom(MIB) for _ in range(mebibytes))

    def parts() -> int:
        uploads = s3.list_multipart_uploads(Bucket="photos").get("Uploads", [])
        return sum(
            len(s3.list_parts(Bucket="photos", Key=u["Key"], UploadId=u["UploadId"]).get("Parts", [])) for u in uploads
        )

    browser.open("browse?bucket=photos")
    browser.execute_cdp_cmd("Network.enable", {})
    last = -(-mebibytes // 16)
    browser.execute_cdp_cmd("Network.setBlockedURLs", {"urls": [f"*partNumber={last}"]})
    browser.find("#files").send_keys(str(film))
    # On a slow machine, the blocked part may run out of tries before the others have arrived.
    browser.until(lambda: parts() == last - 1 or ("Retry" in browser.text() and browser.press("Retry")))
    browser.refresh()
    browser.execute_cdp_cmd("Network.setBlockedURLs", {"urls": []})
    browser.sees("Unfinished uploads")

    # Same name, size and date: only its checksum tells that the first part differs.
    dated = film.stat()
    with film.open("r+b") as file:
        file.write(b"changed")
    os.utime(film, ns=(dated.st_atime_ns, dated.st_mtime_ns))
    browser.find("#files").send_keys(str(film))
    browser.sees("Uploaded 1 file")
    requests = browser.execute_script("return performance.getEntriesByType('resource').map((entry) => entry.name)")
    assert {int(url.split("partNumber=")[1]) for url in requests if "partNumber=" in url} == {1, last}
    stored = s3.get_object(Bucket="photos", Key="film.bin")["Body"].read()
    assert hashlib.sha256(stored).digest() == hashlib.sha256(film.read_bytes()).digest()
    assert browser.execute_script("return localStorage.length + sessionStorage.length") == 0


def works_without_scripts(browser: Browser) -> None:
    browser.execute_cdp_cmd("Emulation.setScriptExecutionDisabled", {"value": True})
    browser.open("browse?bucket=photos")
    browser.sees(" UTC")
    browser.press("Select film.bin")
    browser.press("Delete")
    browser.sees("Deleted 1 object")
    browser.press("Show deleted")
    browser.press("Undelete")
    browser.sees("Brought back 1 object")
    s3.head_object(Bucket="photos", Key="film.bin")


# By a name that is not loopback, to which browsers send no Sec-Fetch-Site without TLS.
with tempfile.TemporaryDirectory() as directory, Browser(sys.argv[1].replace("127.0.0.1", "console.test")) as chromium:
    creates_a_bucket(chromium)
    drops_a_folder(chromium, Path(directory))
    deletes_and_undoes(chromium)
    goes_back_in_time(chromium, Path(directory))
    works_with_versions(chromium)
    resumes_after_a_reload(chromium, Path(directory))
    works_without_scripts(chromium)
print("ok")
