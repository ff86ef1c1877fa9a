"""Every page, light and dark, narrow and wide: no finding of axe, nothing cut off, every control reached by Tab.

With ESKER_WRITE_DOCS=1 it also writes the screenshots of docs/console.md, and with ESKER_SCREENSHOTS=FOLDER those of all pages.
"""

import io
import json
import os
import sys
import wave
from functools import partial
from importlib.resources import files
from pathlib import Path

import boto3
from selenium.webdriver import ActionChains, Keys

from browser import Browser
from common import client
from console_client import LONG, create_versioned, next_second
from stores import Store, eventually

AXE = (files("axe_selenium_python") / "node_modules/axe-core/axe.min.js").read_text(encoding="utf-8")
LOOKS = [(360, "dark"), *([(360, "light"), (1280, "dark")] if LONG else []), (1280, "light")]
DOCUMENTED = {"past", "restore", "object"}
FINDINGS = """
const cutOff = [...document.querySelectorAll('html, .card')].filter((box) => box.scrollWidth > box.clientWidth);
// `checkboxgroup` wants a fieldset around checkboxes that have their own labels. WCAG does not, and axe 4 dropped the rule.
const rules = { checkboxgroup: { enabled: false } };
const { violations } = await axe.run({ rules, resultTypes: ['violations'], restoreScroll: true });
return [...cutOff.map((box) => `cut off: ${box.innerText}`), ...violations.map((v) => `${v.id}: ${v.nodes[0].html}`)];
"""
# Returns how often Tab must be pressed. A date field has a stop for each of its parts.
WATCH_FOCUS = """
const controls = [...document.querySelectorAll('a, button:enabled, input, select, textarea, summary')].filter((c) => c.checkVisibility());
controls[0].focus();
window.unreached = new Set(controls.slice(1));
document.onkeyup = () => unreached.delete(document.activeElement);
document.onkeydown = () => unreached.size > 0;
return controls.length + 2 + 7 * controls.filter((control) => control.type == 'datetime-local').length;
"""


def fill_store() -> dict[str, str]:
    """Returns the pages that show it, by name."""
    s3, iam = client(), boto3.client("iam")

    def put(name: str, body: bytes, kind: str = "image/jpeg") -> str:
        return s3.put_object(Bucket="photos", Key=f"2026/trip/{name}", Body=body, ContentType=kind)["VersionId"]

    create_versioned(s3, "photos")
    s3.create_bucket(Bucket="scratch")
    next_second()
    for name, size in (("harbour.jpg", 2_200_000), ("lighthouse.jpg", 1_400_000), ("raw/0001.dng", 900_000)):
        put(name, bytes(size))
    notes = b"Saturday\nMeet at the station\nat nine\n\nSunday\nFerry to the lighthouse\n"
    old = put("notes.txt", notes, "text/plain")
    moment = next_second()
    new = put("notes.txt", notes.replace(b"nine", b"ten"), "text/plain")
    put("copy of harbour.jpg", b"\0")
    s3.delete_object(Bucket="photos", Key="2026/trip/harbour.jpg")
    s3.create_multipart_upload(Bucket="photos", Key="2026/trip/ferry.mp4")
    rule = {"Status": "Enabled", "Filter": {}, "NoncurrentVersionExpiration": {"NoncurrentDays": 3000}}
    s3.put_bucket_lifecycle_configuration(Bucket="photos", LifecycleConfiguration={"Rules": [rule]})
    anna, policy = iam.create_user(UserName="anna")["User"]["Arn"], "arn:aws:iam::aws:policy/append-only"
    iam.attach_user_policy(UserName="anna", PolicyArn=policy)
    iam.create_access_key(UserName="anna")
    iam.create_group(GroupName="family")
    folder, key = "bucket=photos&prefix=2026/trip/", "bucket=photos&key=2026/trip/notes.txt"
    return {
        "buckets": "",
        "folder": f"browse?{folder}&deleted=1",
        "past": f"browse?{folder}&at={moment}",
        "object": f"object?{key}",
        "compare": f"compare?{key}&old={old}&new={new}",
        "settings": "settings?bucket=photos",
        "lifecycle": "lifecycle?bucket=photos&edit=rule-1",
        "usage": "usage?bucket=photos",
        "users": f"users?who={anna}&what=s3:DeleteObjectVersion&resource=photos/2026/*",
        "user": "user?UserName=anna",
        "group": "group?GroupName=family",
        "policy": f"policy?PolicyArn={policy}",
        "cluster": "cluster",
        "metrics": "metrics",
        "failure": "browse?bucket=missing",
        "restore": f"restore?{folder}&at={moment}",
    }


def look(browser: Browser, width: int, height: int, scheme: str) -> None:
    browser.resize(width, height)
    features = [{"name": "prefers-color-scheme", "value": scheme}]
    browser.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": features})


def examine(browser: Browser, name: str) -> None:
    assert ("data-failure" in browser.page_source) == (name == "failure"), name
    if not browser.execute_script("return 'axe' in window"):
        browser.execute_script(AXE)
    for width, scheme in LOOKS:
        look(browser, width, 720, scheme)
        findings = browser.execute_script(FINDINGS)
        assert not findings, (name, width, scheme, findings)
    if name in DOCUMENTED and os.environ.get("ESKER_WRITE_DOCS"):
        browser.save_screenshot(Path(__file__).parents[2] / f"docs/images/console-{name}.png")
    if folder := os.environ.get("ESKER_SCREENSHOTS"):
        for width, scheme in [(390, "dark"), (390, "light"), (1440, "dark"), (1440, "light")]:
            look(browser, width, 844, scheme)
            browser.resize(width, browser.execute_script("return document.documentElement.scrollHeight"))
            browser.save_screenshot(Path(folder) / f"{name}-{width}-{scheme}.png")
    ActionChains(browser, duration=0).send_keys(Keys.TAB * browser.execute_script(WATCH_FOCUS)).perform()
    unreached = browser.execute_script("return [...unreached].map((control) => control.outerHTML)")
    assert not unreached, (name, unreached)


def use_snapshots(browser: Browser) -> None:
    """Takes, browses, forks and drops a snapshot of a bucket without versioning."""
    s3, page = client(), "snapshots?bucket=scratch"
    s3.put_object(Bucket="scratch", Key="draft.txt", Body=b"draft")
    follow(browser, page)
    for name, lock in (("a-locked-one-with-a-long-name", "1"), ("before", "")):
        browser.press("Take a snapshot…")
        browser.fill("name", name)
        browser.fill("lock", lock)
        browser.press("Take snapshot")
        browser.sees(f"Took the snapshot {name}.")
    s3.delete_object(Bucket="scratch", Key="draft.txt")
    browser.press("before")
    browser.sees("draft.txt")
    browser.sees("The snapshot before, taken on ")
    follow(browser, page)
    browser.press("Fork…", "before")
    examine(browser, "snapshots")
    browser.fill("new", "forked")
    browser.press("Create fork")
    browser.sees("Forking into forked.")
    follow(browser, page)
    browser.press("Drop…", "before")
    browser.fill("confirm", "before")
    browser.press("Drop snapshot")
    browser.sees("Dropped the snapshot before.")
    browser.until(lambda: browser.open("browse?bucket=forked") or "draft.txt" in browser.text())


def use_mirrors(browser: Browser) -> None:
    """Pauses and resumes a mirror of another bucket of the same store."""
    root = Store.esker()
    target = {"url": f"s3+{root.url}", "secret": f"{root.access_key}:{root.secret_key}"}
    root.ok("POST", "/_esker/Targets?action=add&name=main", json.dumps(target))
    root.ok("POST", "/_esker/Mirrors?action=add&bucket=mirrored&target=main&of=forked")
    eventually("the mirror opens", lambda: root.send("GET", "/mirrored/draft.txt").status == 200)
    follow(browser, "browse?bucket=mirrored")
    browser.sees("read-only mirror of main/forked")
    follow(browser, "jobs")
    browser.press("Pause", "mirrored")
    browser.sees("Paused")
    examine(browser, "mirrors")
    browser.press("Resume", "mirrored")
    browser.sees("Following")


def see_connections(browser: Browser) -> None:
    """The pages about where data goes, with a queue, a replication, a schedule, and the mirror and fork from before."""
    root, s3 = Store.esker(), client()
    boto3.client("sqs", endpoint_url=root.url).create_queue(QueueName="thumbnails")
    arns = {it["name"]: it["arn"] for it in json.loads(root.ok("GET", "/_esker/Targets?action=list").body)["targets"]}
    events = {"QueueConfigurations": [{"QueueArn": arns["thumbnails"], "Events": ["s3:ObjectCreated:*"]}]}
    s3.put_bucket_notification_configuration(Bucket="photos", NotificationConfiguration=events)
    create_versioned(s3, "copies")
    rule = {"Status": "Enabled", "Prefix": "2026/", "Destination": {"Bucket": "arn:aws:s3:::copies"}}
    s3.put_bucket_replication(Bucket="photos", ReplicationConfiguration={"Role": arns["main"], "Rules": [rule]})
    root.ok("POST", "/photos?esker-snapshots&action=schedule&name=daily&every=86400&count=7")
    for name, page, text in (
        ("settings-rules", "settings?bucket=photos", "To main/copies"),
        ("targets", "targets", "From photos to copies"),
        ("target", "target?name=main&skip=photos", "Skip what photos can’t send?"),
        ("queues", "queues?change=thumbnails", "Change thumbnails"),
        ("schedule", "snapshots?bucket=photos&schedule=daily", "Every 1 day, keeps 7"),
        ("mirror-list", "mirrors", "mirrored"),
        ("mirror", "mirror?bucket=mirrored", "Planned promotion"),
        ("no-imports", "imports", "No import is unfinished"),
        ("buckets-marked", "", "Snapshots keep 5 B of removed versions"),
    ):
        follow(browser, page)
        browser.sees(text)
        examine(browser, name)
    rows = [cell.text.split() for cell in browser.find_elements("css selector", "td.name")]
    marked = {row[0]: row[1] for row in rows if {"Mirror", "Fork"} & set(row)}
    assert marked == {"forked": "Fork", "mirrored": "Mirror"}, rows


def use_trace(browser: Browser) -> None:
    """A refusal appears by itself, and what is being typed stays."""
    follow(browser, "trace")
    browser.fill("status", "4xx")
    browser.press("Filter")
    browser.sees("No requests yet")
    browser.fill("user", "half-typed")
    assert Store.esker().send("GET", "/photos/%3Cb%3Emissing").status == 404
    browser.sees("photos/<b>missing\nNoSuchKey")
    assert browser.find("#filter-user").get_attribute("value") == "half-typed"
    examine(browser, "trace")


def use_previews(browser: Browser) -> None:
    """Players load their objects, and a page that poses as a PDF does not run."""
    sound = io.BytesIO()
    with wave.open(sound, "wb") as samples:
        samples.setparams((1, 1, 8000, 0, "NONE", ""))
        samples.writeframes(bytes(16000))
    # A player goes by the bytes, so the same sound serves for both.
    for key, player in (("a.wav", "audio"), ("a.webm", "video")):
        client().put_object(Bucket="scratch", Key=key, Body=sound.getvalue())
        follow(browser, f"object?bucket=scratch&key={key}")
        duration = f"return document.querySelector('{player}').duration == 2"
        browser.until(partial(browser.execute_script, duration), player)
    page = b"<!doctype html><script>top.hasRun = true</script>"
    client().put_object(Bucket="scratch", Key="a.pdf", Body=page, ContentType="text/html")
    follow(browser, "object?bucket=scratch&key=a.pdf")
    shown = "return document.querySelector('iframe').contentDocument?.contentType"
    browser.until(lambda: browser.execute_script(shown) in (None, "application/pdf"), "the PDF viewer")
    assert not browser.execute_script("return 'hasRun' in window")


def lock_out(browser: Browser) -> None:
    """Disables, enables and removes a user who has keys and a policy."""
    iam = boto3.client("iam")
    follow(browser, "user?UserName=anna")
    browser.press("Disable user")
    browser.sees("This user is disabled")
    assert iam.list_user_policies(UserName="anna")["PolicyNames"] == ["esker-disabled"]
    browser.press("Enable user")
    assert iam.list_user_policies(UserName="anna")["PolicyNames"] == []
    browser.press("Remove…")
    examine(browser, "user-removal")
    browser.press("Cancel")
    browser.press("Remove…")
    browser.fill("confirm", "anna")
    browser.press("Remove user")
    assert iam.list_users()["Users"] == []


def search_buckets(browser: Browser) -> None:
    for number in range(51):
        client().create_bucket(Bucket=f"a-log-{number:02}")
    follow(browser, "?search=LOG-")
    assert "a-log-49" in browser.text() and "photos" not in browser.text()
    browser.press("Next page")
    assert "a-log-50" in browser.text() and "a-log-49" not in browser.text()
    follow(browser, "?search=nowhere")
    browser.sees("No match")


def follow(browser: Browser, page: str) -> None:
    """Goes to a page within the document, as links do, so that axe stays loaded."""
    script = (
        "document.activeElement.blur(); history.pushState(null, '', arguments[0]); dispatchEvent(new Event('popstate'))"
    )
    browser.execute_script(script, f"/ui/{page}")
    browser.settle()


if __name__ == "__main__":
    pages = fill_store()
    with Browser(sys.argv[1]) as chromium:
        chromium.open("sign-in")
        loaded = dict(
            chromium.execute_script(
                "return performance.getEntries().filter((e) => e.transferSize).map((e) => [e.name, e.transferSize])"
            )
        )
        print(f"first page: {sum(loaded.values())} bytes in {len(loaded)} requests")
        assert len(loaded) <= 4 and sum(loaded.values()) <= 60_000, loaded
        examine(chromium, "sign-in")
        chromium.sign_in()
        for title, address in pages.items():
            follow(chromium, address)
            examine(chromium, title)
        chromium.press("Restore 3 objects")
        chromium.sees("Done")
        examine(chromium, "job")
        follow(chromium, "jobs")
        for task in ("Restore photos/2026/trip/ to an earlier moment", "undo:photos:", "Apply lifecycle rules"):
            chromium.sees(task)
        examine(chromium, "jobs")
        # The server's days last a few seconds.
        chromium.until(lambda: chromium.open(pages["usage"]) or chromium.find_elements("css selector", ".chart"))
        chromium.sees("Within a day\n2.1 MiB")
        follow(chromium, pages["lifecycle"])
        chromium.fill("older-days", "1")
        chromium.press("Preview")
        examine(chromium, "lifecycle-preview")
        use_snapshots(chromium)
        use_mirrors(chromium)
        use_trace(chromium)
        lock_out(chromium)
        use_previews(chromium)
        see_connections(chromium)
        search_buckets(chromium)
    print("ok")
