"""Sessions, other origins, stored pages, policies, and the guards against deleting by mistake."""

import json
import socket
import sys
from urllib.parse import quote

import boto3

from browser import Browser, other_origin
from common import client, fails
from console_client import ROOT, Client, create_versioned

s3, iam = client(), boto3.client("iam")
ORIGIN = f"http://{sys.argv[1]}"
DELETE = "/ui/browse?bucket=site&do=delete&object=page.html"
SCRIPT = "<script>localStorage.ran = 1</script>"


def page_is_there() -> None:
    s3.head_object(Bucket="site", Key="page.html")


def stored_pages_do_nothing(browser: Browser) -> None:
    browser.open("object?bucket=site&key=page.html")
    browser.sign_in()
    assert browser.find("pre").text == SCRIPT
    browser.open("object?bucket=site&key=image.svg")
    assert browser.find(".picture img").get_property("naturalWidth") == 9
    browser.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "deny"})
    for key in ("page.html", "image.svg"):
        browser.open(f"download?bucket=site&key={key}")
    browser.open("browse?bucket=site")
    browser.sees("<img src=x>")
    assert browser.execute_script("return [localStorage.length, document.cookie]") == [0, ""]


def other_origins_change_nothing(browser: Browser) -> None:
    # Another port is the same site, so the cookie is sent. Not even the right token helps.
    token = browser.find("#page").get_attribute("data-token")
    with other_origin(
        f'<form method=post action="{ORIGIN}{DELETE}"><button name=token value={token}>Win</button>'
    ) as origin:
        browser.get(origin)
        browser.press("Win")
        browser.sees("did not come from a page of this console")
    page_is_there()


def a_user_is_bound_by_policies(browser: Browser) -> None:
    browser.open("users")
    browser.press("Add user")
    browser.fill("UserName", "anna")
    browser.press("Add")
    browser.fill("PolicyArn", "arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess")
    browser.press("Attach")
    browser.press("Create key")
    access_key, secret = (
        field.get_property("value") for field in browser.find_elements("css selector", "#result input")
    )
    browser.refresh()
    assert access_key in browser.page_source and secret not in browser.page_source
    condition = {"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}
    deny = {"Effect": "Deny", "Action": "s3:*", "Resource": "arn:aws:s3:::plain*", "Condition": condition}
    iam.put_user_policy(
        UserName="anna",
        PolicyName="not-here",
        PolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": [deny]}),
    )
    browser.open("users")
    for resource, answer in (
        ("site/a", "Yes: statement 1"),
        ("plain/a", "No: statement 1 of the policy not-here denies it"),
    ):
        browser.fill("what", "GetObject")
        browser.fill("resource", resource)
        browser.press("Check")
        browser.sees(answer)

    browser.press("Sign out")
    browser.sees("Secret key")
    assert browser.get_cookies() == []
    browser.open("object?bucket=site&key=page.html")
    browser.sign_in((access_key, secret))
    assert "Delete" not in browser.text()
    browser.press("site")
    assert not browser.find_elements("css selector", "#files")
    browser.press("Buckets")
    assert not {"plain", "Users", "Cluster", "Create"} & set(browser.text().split()), browser.text()
    anna = Client(ORIGIN)
    anna.sign_in((access_key, secret))
    assert b"not authorized to perform: s3:DeleteObject" in anna.post(DELETE).data
    page_is_there()
    upload = anna.send("PUT", "/ui/upload?bucket=site&key=new", "x", x_esker_token=anna.token)
    assert b"not authorized to perform: s3:PutObject" in upload.data
    for page in ("browse?bucket=plain", "download?bucket=plain&key=only", "users", "cluster", "metrics"):
        assert anna.get(f"/ui/{page}").status == 403, page
    iam.update_access_key(UserName="anna", AccessKeyId=access_key, Status="Inactive")
    browser.press("Usage")
    browser.sees("Secret key")


def changes_need_a_post_a_token_and_a_session(root: Client) -> None:
    root.get(f"{DELETE}&token={root.token}")
    assert root.post(DELETE, {"token": "1-2"}).status == 403
    assert root.post(DELETE, origin="null").status == 403
    assert root.post(DELETE, cookie=root.cookie[:-4]).status == 401
    assert root.send("PUT", "/ui/upload?bucket=site&key=page.html", "x").status == 403
    assert root.send("DELETE", "/ui/upload?bucket=site&key=page.html", x_esker_token=root.token).status == 400
    page_is_there()
    assert "default-src 'none'" in root.get("/ui/nothing").headers["content-security-policy"]


def signing_out_ends_a_request_whose_body_is_still_arriving() -> None:
    host, port = sys.argv[1].split(":")
    for request in ("PUT /ui/upload?bucket=site&key=page.html", "POST /ui/?bucket=late"):
        user = Client(ORIGIN)
        user.sign_in()
        body = f"token={user.token}"
        with socket.create_connection((host, int(port)), timeout=60) as held, held.makefile("rb") as replies:
            held.sendall(
                f"{request} HTTP/1.1\r\nHost: {sys.argv[1]}\r\nOrigin: {ORIGIN}\r\nCookie: {user.cookie}\r\n"
                f"X-Esker-Token: {user.token}\r\nExpect: 100-continue\r\nContent-Length: {len(body)}\r\n\r\n".encode()
            )
            assert replies.readline().startswith(b"HTTP/1.1 100") and not replies.readline().strip()
            user.post("/ui/sign-out")
            held.sendall(body.encode())
            assert (status := replies.readline()).startswith(b"HTTP/1.1 403"), status
        assert s3.get_object(Bucket="site", Key="page.html")["Body"].read() == SCRIPT.encode()
    assert "late" not in [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]


def downloads_resume_within_one_version(root: Client) -> None:
    path = "/ui/download?bucket=site&key=page.html"
    headers = root.get(path).headers
    assert (headers["content-security-policy"], headers["content-type"]) == ("sandbox", "application/octet-stream")
    assert root.get(path, range="bytes=8-", if_range=headers["etag"]).data == SCRIPT[8:].encode()
    assert root.get(path, range="bytes=8-", if_range='"another"').data == SCRIPT.encode()


def nothing_is_destroyed_by_mistake(root: Client) -> None:
    delete, awkward = "/ui/browse?bucket=plain&do=delete", "a\n/../only"
    s3.put_object(Bucket="plain", Key=awkward)
    assert root.post(delete, {"object": "only"}).status == 400
    assert root.post(delete, {"object": quote(awkward), "for-good": ""}).status == 200
    assert [entry["Key"] for entry in s3.list_objects_v2(Bucket="plain")["Contents"]] == ["only"]
    assert root.post("/ui/settings?bucket=plain&do=delete", {"confirm": "plain"}).status == 409

    assert root.post("/ui/", {"bucket": "vault", "lock": ""}).status == 303
    assert root.post("/ui/browse?bucket=vault&do=delete", {"object": ""}).status == 400
    version, page = s3.put_object(Bucket="vault", Key="k")["VersionId"], "/ui/object?bucket=vault&key=k"
    assert root.post(f"{page}&do=legal-hold&target=ON").status == 200
    assert root.post(f"{page}&do=remove", {"target": version, "confirm": "k"}).status == 403
    assert root.post(f"{page}&do=retention", {"mode": "GOVERNANCE", "until": "2099-01-01T00:00"}).status == 200
    assert s3.head_object(Bucket="vault", Key="k")["ObjectLockRetainUntilDate"].year == 2099
    assert root.post("/ui/settings?bucket=vault&do=quota", {"quota": "1 KiB"}).status == 200
    fails("QuotaExceeded", s3.put_object, Bucket="vault", Key="large", Body=bytes(2000))


def signing_in_is_guarded() -> None:
    visitor = Client(ORIGIN)
    for headers in ({"host": "console.test"}, {"x_forwarded_for": "192.0.2.1"}):
        refusal = visitor.get("/ui/sign-in", **headers)
        assert refusal.status == 403 and b"--console-plain" in refusal.data and b"<form" not in refusal.data
    assert visitor.sign_in(next="//example.net/").headers["location"] == "/ui/"
    assert [visitor.sign_in((ROOT[0], "wrong")).status for _ in range(6)] == [403] * 5 + [429]
    assert visitor.sign_in().status == 429


create_versioned(s3, "site")
s3.put_object(Bucket="site", Key="page.html", Body=SCRIPT, ContentType="text/html")
s3.put_object(
    Bucket="site", Key="image.svg", Body=f'<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9">{SCRIPT}</svg>'
)
s3.put_object(Bucket="site", Key="<img src=x>")
s3.create_bucket(Bucket="plain")
s3.put_object(Bucket="plain", Key="only")
with Browser(sys.argv[1]) as chromium:
    stored_pages_do_nothing(chromium)
    other_origins_change_nothing(chromium)
    a_user_is_bound_by_policies(chromium)
session = Client(ORIGIN)
session.sign_in()
changes_need_a_post_a_token_and_a_session(session)
signing_out_ends_a_request_whose_body_is_still_arriving()
downloads_resume_within_one_version(session)
nothing_is_destroyed_by_mistake(session)
signing_in_is_guarded()
print("ok")
