"""A site that `aws` publishes, as a browser and a stranger see it, and a bad deployment that `esker undo` takes back."""

# websites 2, 3, 4, 5, 6, 7, 8, 9

import os
import subprocess
import sys
from pathlib import Path
from urllib.parse import quote, urlsplit

import urllib3

from browser import Browser
from common import client, fails, policy_of
from console_client import ROOT, create_versioned, next_second

WEBSITES, CONSOLE = sys.argv[1:]
s3 = client()
S3 = urlsplit(s3.meta.endpoint_url)
HOST = f"blog.web.test:{S3.port}"
AWS, ESKER = str(Path(sys.executable).with_name("aws")), os.environ["ESKER_BIN"]
FILES = {
    "index.html": '<h1>Home</h1><link rel="stylesheet" href="style.css"><a href="docs">Docs</a>',
    "style.css": "h1 { color: rgb(1, 2, 3) }",
    "docs/index.html": "<h1>Manual</h1>",
    "404.html": "<h1>Oops</h1>",
    "private/salaries.html": "<h1>Salaries</h1>",
}


def run(*words: str) -> None:
    subprocess.run(words, check=True, stdout=subprocess.DEVNULL)


def visit(path: str, method: str = "GET", at: str = S3.netloc, **headers: str) -> urllib3.BaseHTTPResponse:
    headers = {name.replace("_", "-"): value for name, value in ({"host": HOST} | headers).items()}
    return urllib3.request(method, f"http://{at}{path}", headers=headers, redirect=False, retries=False)


def redirect(path: str, **more: str) -> tuple[int, str]:
    reply = visit(path, **more)
    return reply.status, reply.headers["location"]


def publishes() -> None:
    for name, text in FILES.items():
        (file := Path("site") / name).parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
    create_versioned(s3, "blog")
    run(AWS, "s3", "sync", "site", "s3://blog")
    assert visit("/").headers["x-amz-error-code"] == "NoSuchWebsiteConfiguration"
    run(AWS, "s3", "website", "s3://blog", "--index-document", "index.html", "--error-document", "404.html")
    assert visit("/").status == 403 and b"AccessDenied" in visit("/").data
    s3.delete_public_access_block(Bucket="blog")
    # Even a policy that lets everybody read versions.
    everything = {"Effect": "Allow", "Principal": "*", "Action": "s3:Get*", "Resource": "arn:aws:s3:::blog/*"}
    private = everything | {"Effect": "Deny", "Resource": "arn:aws:s3:::blog/private/*"}
    s3.put_bucket_policy(Bucket="blog", Policy=policy_of(everything, private))


def shows_and_rolls_back(browser: Browser) -> str:
    browser.open("settings?bucket=blog")
    browser.sign_in()
    browser.sees(f"Served at http://blog.web.test:{WEBSITES.split(':')[1]}")
    browser.get(f"http://{HOST}/")
    assert browser.find("h1").value_of_css_property("color") == "rgba(1, 2, 3, 1)"
    browser.press("Docs")
    browser.sees("Manual")
    assert browser.current_url == f"http://{HOST}/docs/"
    good = next_second()
    bad = s3.put_object(Bucket="blog", Key="index.html", Body="broken", ContentType="text/html")["VersionId"]
    s3.delete_object(Bucket="blog", Key="docs/index.html")
    assert (visit("/").data, visit("/docs/").status) == (b"broken", 404)
    assert "x-amz-delete-marker" not in visit("/docs/").headers
    run(ESKER, "undo", "blog", "--to", good, "--yes")
    browser.get(f"http://{HOST}/?after-undo")
    browser.sees("Home")
    assert visit("/docs/").status == 200
    return bad


def strangers_get_only_the_public_present(bad: str) -> None:
    assert visit(f"/blog/index.html?versionId={bad}", host=S3.netloc).data == b"broken"
    for reply in (visit(f"/index.html?versionId={bad}"), visit("/index.html", x_esker_at="1")):
        assert reply.data.decode() == FILES["index.html"], reply.data
    assert visit("/" + quote(f"index.html?versionId={bad}")).status == 404
    assert visit("/", host="blog--at-7.web.test").headers["x-amz-error-code"] == "NoSuchBucket"
    signed = urlsplit(s3.generate_presigned_url("get_object", {"Bucket": "blog", "Key": "private/salaries.html"}))
    for path in ("/private/salaries.html", "/private/nothing", f"/private/salaries.html?{signed.query}"):
        reply = visit(path, authorization=f"AWS {ROOT[0]}:x")
        assert (reply.status, reply.data.decode()) == (403, FILES["404.html"]), path
    missing = visit("/nothing", range="bytes=0-1")
    assert (missing.status, missing.data.decode()) == (404, FILES["404.html"])
    assert visit("/", range="bytes=4-7").data == b"Home"
    assert visit("/", if_none_match=visit("/", "HEAD").headers["etag"]).status == 304
    assert [visit("/index.html", method).status for method in ("PUT", "DELETE", "POST")] == [405] * 3
    assert b"Home" not in visit("/", at=CONSOLE).data


def redirects_hold_on_every_way_to_an_object() -> None:
    etag = visit("/404.html").headers["etag"]
    missing = visit("/nothing", if_none_match=etag)
    assert (missing.status, missing.headers["etag"]) == (404, etag)
    assert "etag" not in visit("/", if_match='"other"').headers
    etag = s3.put_object(Bucket="blog", Key="moved/index.html", WebsiteRedirectLocation="/docs/")["ETag"]
    s3.put_object(Bucket="blog", Key="404.html", WebsiteRedirectLocation="/docs/")
    for headers in ({}, {"if_none_match": etag}, {"if_match": '"other"'}, {"range": "bytes=5-"}):
        for path in ("/moved/index.html", "/moved/", "/nothing", "/private/salaries.html"):
            for method in ("GET", "HEAD"):
                assert redirect(path, method=method, **headers) == (301, "/docs/"), (method, path, headers)
    # A download that is resumed must not go on with another page.
    assert (visit("/", range="bytes=9999-").status, visit("/", if_match='"other"').status) == (416, 412)
    for host, origin, status in [
        (HOST, "", 404),
        (HOST, f"http://{HOST}", 404),
        (HOST, f"https://{HOST.upper()}", 404),
        ("blog.web.test", "https://blog.web.test:443", 404),
        ("blog.web.test:80", "http://blog.web.test", 404),
        ("blog.web.test", "http://blog.web.test:8080", 301),
        ("blog.web.test", "http://other.web.test", 301),
    ]:
        s3.put_object(Bucket="blog", Key="404.html", WebsiteRedirectLocation=f"{origin}/not%20yet?from=404")
        assert (visit("/nothing", host=host).status, visit("/not%20yet", host=host).status) == (301, status), origin


def redirects() -> None:
    fails("InvalidRedirectLocation", s3.put_object, Bucket="blog", Key="old", WebsiteRedirectLocation="docs/")
    s3.put_object(Bucket="blog", Key="old", Body="old", WebsiteRedirectLocation="/docs/")
    assert redirect("/old") == (301, "/docs/") and s3.get_object(Bucket="blog", Key="old")["Body"].read() == b"old"
    s3.copy_object(Bucket="blog", Key="copy", CopySource="blog/old")
    assert visit("/copy").data == b"old"
    s3.copy_object(Bucket="blog", Key="copy", CopySource="blog/copy", WebsiteRedirectLocation="https://a.test/")
    assert redirect("/copy") == (301, "https://a.test/")
    sealed = s3.put_object(Bucket="blog", Key="sealed", ContentType="a/b", ServerSideEncryption="aws:kms")
    source = {"Bucket": "blog", "Key": "sealed", "VersionId": sealed["VersionId"]}
    s3.copy_object(Bucket="blog", Key="sealed", CopySource=source, WebsiteRedirectLocation="/")
    restored = s3.head_object(Bucket="blog", Key="sealed")
    kept = [restored[name] for name in ("ContentType", "ServerSideEncryption", "WebsiteRedirectLocation")]
    assert kept == ["a/b", "aws:kms", "/"]
    rules = [
        {"Condition": {"KeyPrefixEquals": "manual/"}, "Redirect": {"ReplaceKeyPrefixWith": "docs/"}},
        {"Condition": {"HttpErrorCodeReturnedEquals": "404"}, "Redirect": {"HostName": "b.test", "HttpRedirectCode": "307"}},
    ]
    site = {"IndexDocument": {"Suffix": "index.html"}, "RoutingRules": rules}
    s3.put_bucket_website(Bucket="blog", WebsiteConfiguration=site)
    assert s3.get_bucket_website(Bucket="blog")["RoutingRules"] == rules
    assert redirect("/manual/a%20b") == (301, f"http://{HOST}/docs/a%20b")
    assert redirect("/nothing") == (307, "http://b.test/nothing")
    away = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::blog/*"}
    condition = {"Condition": {"StringLike": {"s3:x-amz-website-redirect-location": "http*"}}}
    s3.put_bucket_policy(Bucket="blog", Policy=policy_of(away | condition))
    s3.put_object(Bucket="blog", Key="inside", WebsiteRedirectLocation="/")
    fails("AccessDenied", s3.put_object, Bucket="blog", Key="away", WebsiteRedirectLocation="https://a.test/")
    s3.delete_bucket_website(Bucket="blog")
    fails("NoSuchWebsiteConfiguration", s3.get_bucket_website, Bucket="blog")


def a_bucket_named_like_a_host_takes_only_the_port_of_websites() -> None:
    s3.create_bucket(Bucket="www.example.test")
    everything = {"RedirectAllRequestsTo": {"HostName": "example.test", "Protocol": "https"}}
    s3.put_bucket_website(Bucket="www.example.test", WebsiteConfiguration=everything)
    assert redirect("/a?b", at=WEBSITES, host="WWW.example.test") == (301, "https://example.test/a?b")
    assert visit("/blog/style.css", host="www.example.test").data.decode() == FILES["style.css"]
    assert visit("/style.css", at=WEBSITES).status == 200
    assert visit("/blog/style.css", at=WEBSITES, host=WEBSITES).status == 404


publishes()
with Browser(CONSOLE) as chromium:
    bad_version = shows_and_rolls_back(chromium)
strangers_get_only_the_public_present(bad_version)
a_bucket_named_like_a_host_takes_only_the_port_of_websites()
redirects_hold_on_every_way_to_an_object()
redirects()
print("ok")
