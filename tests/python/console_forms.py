"""The forms for queues, targets, rules, schedules, mirrors and erasing, by keyboard alone: as root, and as a user with one bucket.

Arguments: the console's address, and the S3 endpoint and the console's address of a second store with the same root keys.
"""

import http.server
import json
import sys
import threading
from dataclasses import replace
from typing import Any

import boto3
from selenium.webdriver import Keys

from browser import Keyboard
from common import client, fails, policy_of
from console_client import Client
from console_pages import examine
from stores import CA_FILE, Store, eventually

near = Store.esker()
far = replace(near, url=sys.argv[2])
s3, iam, sqs = client(), boto3.client("iam"), boto3.client("sqs", endpoint_url=near.url)
TOKEN = "token-that-no-page-shows"
authorizations: list[str] = []


class Webhook(http.server.BaseHTTPRequestHandler):
    """Refuses the events of poisonous keys."""

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        authorizations.append(self.headers.get("Authorization", ""))
        self.send_response(500 if b"poison" in body else 200)
        self.send_header("Content-Length", "0")
        self.end_headers()


def read(path: str) -> Any:
    return json.loads(near.ok("GET", path).body)


def targets() -> dict[str, Any]:
    return {target["name"]: target for target in read("/_esker/Targets?action=list")["targets"]}


def attributes(queue: str) -> dict[str, str]:
    return sqs.get_queue_attributes(QueueUrl=sqs.get_queue_url(QueueName=queue)["QueueUrl"], AttributeNames=["All"])["Attributes"]


def event_rules() -> list[Any]:
    return s3.get_bucket_notification_configuration(Bucket="photos").get("QueueConfigurations", [])


def replication() -> Any:
    return s3.get_bucket_replication(Bucket="photos")["ReplicationConfiguration"]


def schedules() -> list[tuple[str, int, int, int | None]]:
    listed = read("/photos?esker-snapshots")["schedules"]
    return [(it["name"], it["everySeconds"], it["count"], it["lockSeconds"]) for it in listed]


def send(browser: Keyboard, label: str, fields: dict[str, str]) -> None:
    """Fills in the form that is shown. A space toggles a checkbox."""
    for name, value in fields.items():
        browser.fill(name, value)
    browser.press(label)


def controls(browser: Keyboard) -> set[str]:
    script = "return [...document.querySelectorAll('a, button')].filter((c) => c.checkVisibility()).map((c) => c.innerText)"
    return {text.strip() for text in browser.execute_script(script)}


def adds_and_changes_a_queue(browser: Keyboard) -> None:
    browser.press("Connections")
    browser.press("Queues")
    browser.press("Add a queue…")
    send(browser, "Add queue", {"name": "uploads", "keep": "15"})
    browser.sees("must be from 60 to 1209600 seconds")
    assert not targets()
    send(browser, "Add queue", {"keep": "7"})
    browser.press("Change…", "uploads")
    send(browser, "Save queue", {"visibility": "2", "visibility-unit": "minutes"})
    browser.sees("uploads is changed.")
    stored = attributes("uploads")
    assert (stored["MessageRetentionPeriod"], stored["VisibilityTimeout"]) == ("604800", "120"), stored


def adds_targets(browser: Keyboard, hook: str) -> None:
    ca = CA_FILE.read_text(encoding="ascii")
    secrets = (TOKEN, ca.splitlines()[-3], far.secret_key)
    secure = {"name": "secure", "url": f"https://{hook}/", "secret": f"bearer:{TOKEN}", "ca": ca}
    plain = Client(browser.origin)
    plain.sign_in()
    refusal = plain.post("/ui/targets?do=add", secure | {"url": f"ftp://{hook}/"})
    assert refusal.status == 400 and "The target is invalid" in refusal.data.decode(), refusal.data
    assert not any(secret in refusal.data.decode() for secret in secrets) and "secure" not in targets()

    webhook = {"name": "indexer", "url": f"http://{hook}/events", "secret": f"bearer:{TOKEN} "}
    store = {"name": "far", "url": f"s3+{far.url}", "secret": f"{far.access_key}:{far.secret_key}"}
    for fields in (secure, store, webhook):
        browser.press("Connections")
        browser.press("Add a target…")
        send(browser, "Add target", fields)
        browser.sees("Buckets that send to it")
        assert not any(secret in browser.page_source + browser.current_url for secret in secrets)
    assert targets()["secure"]["ca"].split() == ca.split()
    browser.press("Test")
    browser.sees("indexer confirmed the test event.")
    assert authorizations == [f"Bearer {TOKEN}"], authorizations
    browser.press("Targets")
    browser.press("Test", "s3+http")
    browser.sees("far accepts the keys.")


def sends_events(browser: Keyboard, hook: str) -> None:
    kept = {"Id": "kept", "QueueArn": targets()["uploads"]["arn"], "Events": ["s3:ObjectCreated:Put"]}
    s3.put_bucket_notification_configuration(Bucket="photos", NotificationConfiguration={"QueueConfigurations": [kept]})
    before = event_rules()
    browser.open("settings?bucket=photos")
    browser.press("Send events…")
    other_events = browser.find(":popover-open [name=event]:not([type])")
    browser.reach(other_events)
    browser.type("get")
    send(browser, "Add rule", {"to": "indexer", "ends": ".jpg", "rule": "<b>index"})
    browser.sees("Esker sends no events for reads")
    assert event_rules() == before
    browser.reach(other_events)
    browser.type(Keys.BACKSPACE)
    browser.press("Add rule")
    for text in ("rule <b>index", f"http://{hook}/events"):
        browser.sees(text)
    first, added = event_rules()
    assert [first] == before and added["Events"] == ["s3:ObjectCreated:*", "s3:ObjectRemoved:*"], added
    assert added["Filter"]["Key"]["FilterRules"] == [{"Name": "Suffix", "Value": ".jpg"}], added

    near.put("photos", "poison.jpg", "x")
    eventually("the delivery fails", lambda: targets()["indexer"]["deliveries"][0]["error"])
    browser.open("settings?bucket=photos")
    browser.sees("Failing")
    browser.press("indexer")
    browser.sees("Last error: ")
    browser.press("Skip…")
    send(browser, "Skip", {"confirm": "photos"})
    browser.sees("Skipped ObjectCreated:Put of poison.jpg")
    eventually("nothing waits", lambda: targets()["indexer"]["deliveries"][0]["unread"] == 0)

    browser.press("Remove…")
    browser.sees("1 bucket still sends to it: photos.")
    send(browser, "Remove target", {"confirm": "indexer"})
    browser.sees("indexer is removed.")
    assert targets()["indexer"]["kind"] == "missing"
    browser.open("settings?bucket=photos")
    browser.press("Remove <b>index…")
    browser.press("Remove rule")
    browser.sees("The rule is removed.")
    assert event_rules() == before


def purges_and_removes_a_queue(browser: Keyboard) -> None:
    def has_all() -> bool:
        (delivery,) = targets()["uploads"]["deliveries"]
        return delivery["delivered"] > 0 and delivery["unread"] == 0

    eventually("the queue has its events", has_all)
    browser.open("queues")
    browser.press("Change…", "uploads")
    send(browser, "Save queue", {"keep": "1"})
    browser.sees("This deletes the messages that are older than 1 day")
    assert attributes("uploads")["MessageRetentionPeriod"] == "604800"
    send(browser, "Save queue", {"confirm": "uploads"})
    browser.sees("uploads is changed.")
    assert attributes("uploads")["MessageRetentionPeriod"] == "86400"
    browser.press("Purge…", "uploads")
    send(browser, "Purge queue", {"confirm": "upload"})
    browser.sees("Nothing was changed.")
    assert attributes("uploads")["ApproximateNumberOfMessages"] != "0"
    send(browser, "Purge queue", {"confirm": "uploads"})
    browser.sees("uploads is purged.")
    assert attributes("uploads")["ApproximateNumberOfMessages"] == "0"
    sqs.create_queue(QueueName="spare")
    browser.open("queues")
    browser.press("Remove…", "spare")
    send(browser, "Remove queue", {"confirm": "spare"})
    browser.sees("spare is removed.")
    assert "spare" not in targets()


def replicates(browser: Keyboard) -> None:
    far.create("copies")
    near.put("photos", "2026/a", "a")
    browser.open("settings?bucket=photos")
    browser.press("Replicate…")
    send(browser, "Add rule", {"to": "far", "destination": "Copies", "begins": "2026/", "rule": "year"})
    browser.sees("is not a bucket's name")
    fails("ReplicationConfigurationNotFoundError", s3.get_bucket_replication, Bucket="photos")
    send(browser, "Add rule", {"destination": "copies"})
    browser.sees("To far/copies")
    eventually("the existing object arrives", lambda: far.send("GET", "/copies/2026/a").status == 200)

    stored = replication()
    stored["Rules"].append(
        {
            "ID": "tagged",
            "Priority": 7,
            "Status": "Disabled",
            "Filter": {"And": {"Prefix": "a&b", "Tags": [{"Key": "k", "Value": "v"}]}},
            "DeleteMarkerReplication": {"Status": "Disabled"},
            "Destination": {"Bucket": "arn:aws:s3:::copies", "StorageClass": "STANDARD"},
        }
    )
    s3.put_bucket_replication(Bucket="photos", ReplicationConfiguration=stored)
    year, tagged = replication()["Rules"]
    browser.open("settings?bucket=photos")
    browser.press("Replicate…")
    send(browser, "Add rule", {"destination": "copies", "begins": "raw/", "markers": " ", "rule": "raw"})
    browser.sees("The rule is added.")
    *others, raw = replication()["Rules"]
    assert others == [year, tagged] and raw["DeleteMarkerReplication"] == {"Status": "Enabled"}, (others, raw)
    for name, rest in (("year", [tagged, raw]), ("raw", [tagged]), ("tagged", [])):
        browser.press(f"Remove {name}…")
        browser.press("Remove rule")
        browser.sees("The rule is removed.")
        assert not rest or replication()["Rules"] == rest
    fails("ReplicationConfigurationNotFoundError", s3.get_bucket_replication, Bucket="photos")


def names_a_snapshot_once(browser: Keyboard) -> None:
    for name in ("monday", "tuesday"):
        near.ok("POST", f"/photos?esker-snapshots&action=take&name={name}")
        near.put("photos", "notes", name)
    browser.open("browse?bucket=photos&at=monday")
    browser.sees("Other snapshots: tuesday")
    assert browser.text().count("monday") == 1, browser.text()


def schedules_snapshots(browser: Keyboard) -> None:
    browser.open("snapshots?bucket=photos")
    browser.press("Add a schedule…")
    send(browser, "Save schedule", {"name": "daily", "every": "1", "count": "7", "lock": "2"})
    browser.sees("will be locked for 2 days")
    assert not schedules()
    send(browser, "Save schedule", {"confirm": "daily"})
    assert schedules() == [("daily", 86_400, 7, 172_800)]
    browser.press("Change…")
    send(browser, "Save schedule", {"lock": "0"})
    browser.sees("Later ones would not be locked.")
    assert schedules() == [("daily", 86_400, 7, 172_800)]
    send(browser, "Save schedule", {"confirm": "daily"})
    assert schedules() == [("daily", 86_400, 7, None)]
    browser.press("Add a schedule…")
    send(browser, "Save schedule", {"name": "daily", "every": "2", "count": "7"})
    browser.sees("There is a schedule daily already.")
    browser.press("Cancel")
    browser.press("Remove…", "Every 1 day")
    browser.press("Remove schedule")
    assert not schedules()


def add_mirror(browser: Keyboard, bucket: str) -> None:
    far.put(bucket, "a", "a")
    browser.open("mirrors")
    browser.press("Add a mirror…")
    send(browser, "Add mirror", {"to": "far", "of": bucket, "keep": "3"})
    browser.sees("Planned promotion")
    assert read(f"/_esker/Mirrors?action=show&bucket={bucket}")["keepRemoved"] == {"seconds": 259_200}


def promotes_by_force(browser: Keyboard) -> None:
    deny = {"Sid": "Legal", "Effect": "Deny", "Principal": "*", "Action": "s3:DeleteObject", "Resource": "arn:aws:s3:::lost/*"}
    far.create("lost")
    far.ok("PUT", "/lost?policy", policy_of(deny))
    add_mirror(browser, "lost")
    browser.press("Promote by force…")
    for text in ("lost has all changes as of", "The Deny statement Legal"):
        browser.sees(text)
    send(browser, "Promote by force", {"confirm": "last"})
    browser.sees("Nothing was changed.")
    assert near.send("PUT", "/lost/b", "b").status == 403
    send(browser, "Promote by force", {"confirm": "lost"})
    browser.sees("lost takes writes")
    near.put("lost", "b", "b")
    browser.press("Mirrors")
    browser.sees("lost was promoted by force")
    browser.press("Dismiss", "promoted by force")
    assert "warnings" not in read("/_esker/Mirrors?action=list")


def promotes_as_planned(browser: Keyboard) -> None:
    back = {"url": f"s3+{near.url}", "secret": f"{near.access_key}:{near.secret_key}"}
    far.ok("POST", "/_esker/Targets?action=add&name=back", json.dumps(back))
    far.create("moving")
    add_mirror(browser, "moving")
    browser.press("Finish promotion")
    browser.sees("check that step 1 is done")
    far.put("moving", "last", "write")
    shown = browser.until(lambda: browser.open("mirror?bucket=moving") or browser.find_elements("css selector", "[readonly]"))
    bucket, of, reader = (str(field.get_property("value")) for field in shown)

    own, browser.origin = browser.origin, f"http://{sys.argv[3]}"
    browser.open("mirrors")
    browser.sign_in()
    browser.press("Hand over…")
    send(browser, "Stop writes", {"bucket": bucket, "of": of, "reader": reader, "to": "back", "confirm": bucket})
    browser.sees("moving has stopped taking writes.")
    assert far.send("PUT", "/moving/late", "x").status == 403

    browser.origin = own
    browser.open("mirror?bucket=moving")
    browser.press("Finish promotion")
    browser.sees("far/moving is now its mirror.")
    assert near.ok("GET", "/moving/last").body == b"write"
    near.put("moving", "new", "x")
    eventually("the old source follows", lambda: far.send("GET", "/moving/new").status == 200)


def sees_an_import(browser: Keyboard) -> None:
    far.create("old")
    far.put("old", "a", "a")
    source = {"source": far.url, "region": "us-east-1", "accessKey": far.access_key, "secretKey": far.secret_key}
    near.ok("POST", "/_esker/Jobs?action=start&kind=import-copy&bucket=old", json.dumps(source))
    browser.until(lambda: browser.open("imports") or "Done" in browser.text(), "the copy ends")
    for text in (f"from {far.url}", "Last job: Import old"):
        browser.sees(text)
    examine(browser, "imports")


def erases(browser: Keyboard) -> None:
    near.create("papers")
    for key in ("passport", "passport-photo"):
        s3.put_object(Bucket="papers", Key=key, Body=b"private")
    near.ok("POST", "/papers?esker-snapshots&action=take&name=old")
    s3.put_object(Bucket="papers", Key="visas/2019", Body=b"private")
    browser.open("erase?bucket=papers&key=visas")
    browser.press("Show the plan for all of it")
    browser.sees("the bucket (1 version")
    browser.open("erase?bucket=papers&key=pasport")
    browser.sees("Check the spelling")
    examine(browser, "erase-nothing")
    browser.fill("confirm", "pasport")
    browser.press("Erase for good")
    browser.open("object?bucket=papers&key=passport")
    browser.press("Erase…")
    browser.sees("snapshot: old")
    examine(browser, "erase")
    send(browser, "Erase for good", {"confirm": "passport-photo"})
    assert not read("/_esker/Jobs?action=list&bucket=papers")["jobs"]
    send(browser, "Erase for good", {"confirm": "passport"})
    browser.sees("Erase papers/passport for good")
    browser.until(lambda: near.send("GET", "/papers--at-old/passport").status == 403)
    assert [entry["Key"] for entry in s3.list_objects_v2(Bucket="papers")["Contents"]] == ["passport-photo", "visas/2019"]
    browser.open("erase?bucket=papers&key=long-gone")
    send(browser, "Erase for good", {"deleted": " ", "confirm": "long-gone"})
    browser.sees("Erase papers/long-gone for good")


def works_with_one_bucket(browser: Keyboard) -> None:
    def allow(name: str, actions: list[str], *resources: str) -> None:
        document = policy_of({"Effect": "Allow", "Action": actions, "Resource": resources})
        iam.put_user_policy(UserName="mia", PolicyName=name, PolicyDocument=document)

    iam.create_user(UserName="mia")
    allow("photos", ["s3:*", "esker:TakeSnapshot"], "arn:aws:s3:::photos", "arn:aws:s3:::photos/*")
    allow("queues", ["sqs:SendMessage", "sqs:ListQueues", "sqs:GetQueueAttributes"], "*")
    key = iam.create_access_key(UserName="mia")["AccessKey"]
    keys = (key["AccessKeyId"], key["SecretAccessKey"])
    browser.open("")
    browser.press("Sign out")
    browser.sign_in(keys)

    browser.press("Connections")
    browser.sees("in flight")
    assert not controls(browser) & {"Targets", "Mirrors", "Imports", "Add a queue…", "Change…", "Purge…", "Remove…"}
    plain = Client(browser.origin)
    plain.sign_in(keys)
    for page in ("targets", "target?name=far", "mirrors", "mirror?bucket=lost", "imports", "erase?bucket=photos&key=a"):
        assert plain.get(f"/ui/{page}").status == 403, page
    assert plain.post("/ui/queues?do=remove", {"name": "uploads", "confirm": "uploads"}).status == 403
    assert targets()["uploads"]["kind"] == "queue"

    browser.open("settings?bucket=photos")
    assert not controls(browser) & {"Replicate…", "Erase…"}
    browser.press("Send events…")
    send(browser, "Add rule", {"to": "nowhere", "begins": "mia/", "rule": "mine"})
    browser.sees("There is no such queue or target.")
    send(browser, "Add rule", {"to": "uploads"})
    browser.sees("rule mine")
    assert [rule["Id"] for rule in event_rules()] == ["kept", "mine"]

    allow("far", ["iam:PassRole"], targets()["far"]["arn"])
    browser.until(lambda: browser.open("settings?bucket=photos") or "Replicate…" in controls(browser))
    browser.press("Replicate…")
    send(browser, "Add rule", {"to": "far", "destination": "copies"})
    browser.sees("To far/copies")
    assert replication()["Role"] == targets()["far"]["arn"]
    assert far.url not in browser.page_source and "Running" not in browser.text()

    browser.press("Snapshots")
    browser.press("Add a schedule…")
    assert not browser.find_elements("css selector", "[name=lock-unit]")
    send(browser, "Save schedule", {"name": "hourly", "every": "1", "every-unit": "hours", "count": "24"})
    browser.sees("hourly takes a snapshot every 1 hour, and keeps 24.")
    assert schedules() == [("hourly", 3600, 24, None)] and not controls(browser) & {"Change…", "Remove…"}


with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Webhook) as server, Keyboard(sys.argv[1]) as chromium:
    threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
    address = f"127.0.0.1:{server.server_port}"
    near.create("photos")
    chromium.open("")
    chromium.sign_in()
    adds_and_changes_a_queue(chromium)
    adds_targets(chromium, address)
    sends_events(chromium, address)
    purges_and_removes_a_queue(chromium)
    replicates(chromium)
    names_a_snapshot_once(chromium)
    schedules_snapshots(chromium)
    promotes_by_force(chromium)
    promotes_as_planned(chromium)
    sees_an_import(chromium)
    erases(chromium)
    works_with_one_bucket(chromium)
    server.shutdown()
print("ok")
