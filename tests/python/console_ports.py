"""What the console's port serves with TLS, with `--console-pages off`, and with `--metrics-address`."""

import http.client
import json
import ssl
import sys

from common import client
from console_client import Client

plain, tls, off, parted, metrics, authority = sys.argv[1:]


def statuses(address: str) -> list[int]:
    return [Client(f"http://{address}").get(path).status for path in ("/ui/sign-in", "/health/live", "/metrics")]


assert statuses(tls) == [400, 200, 200]
assert statuses(off) == statuses(metrics) == [404, 200, 200]
assert statuses(parted) == [200, 404, 404]

context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
context.load_verify_locations(authority)
secure = Client(f"https://{tls}", ssl_context=context)
cookie = secure.sign_in().headers["set-cookie"]
assert cookie.startswith("__Host-") and cookie.endswith("; Path=/; Secure; HttpOnly; SameSite=Lax"), cookie
assert (secure.get("/").status, secure.get("/", accept="text/html").status) == (200, 303)

# Conditions see the browser's own connection.
condition = {"NumericGreaterThan": {"s3:TlsVersion": "1.1"}, "Bool": {"aws:SecureTransport": "true"}}
deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::odd"}
policy = json.dumps({"Version": "2012-10-17", "Statement": [{**deny, "Condition": condition}]})
secure.post("/ui/", {"bucket": "odd"})
assert secure.post("/ui/settings?bucket=odd&do=policy", {"document": policy}).status == 200
assert secure.get("/ui/browse?bucket=odd").status == 403

# Browsers get their share of the connections, and no more.
browsers: list[http.client.HTTPConnection] = []
status = 200
while status == 200:
    browsers.append(http.client.HTTPConnection(plain, timeout=60))
    browsers[-1].request("HEAD", "/ui/sign-in")
    status = browsers[-1].getresponse().status
    assert len(browsers) < 900
assert status == 503 and statuses(plain)[1:] == [200, 200]

s3, session = client(), Client(f"http://{parted}")
s3.create_bucket(Bucket="shared")
s3.put_object(Bucket="shared", Key="a b")
session.sign_in()
assert session.cookie.split("=")[0] not in cookie, "two stores on one host would sign each other out"
assert (
    b"https://s3.example.net/shared/a%20b?" in session.post("/ui/object?bucket=shared&key=a+b&do=share&seconds=60").data
)
print("ok")
