"""Single sign-on in a real browser, against a provider that checks PKCE and the client's secret as real ones do."""

import base64
import hashlib
import json
import os
import re
import secrets
import subprocess
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, urlencode, urlsplit

import boto3
import urllib3

from browser import Browser
from common import CONFIG, policy_of
from console_client import ROOT, Client
from identity_provider import Handler, Key, Provider, encode, thumbprint

SECRET = "a secret+/="
# What the provider says of whoever signs in next.
person: dict[str, Any] = {}
codes: dict[str, dict[str, str]] = {}


class SignIn(Handler):
    def do_GET(self) -> None:
        url = urlsplit(self.path)
        if url.path != "/realm/authorize":
            return super().do_GET() if url.path.startswith("/realm/") else self.send_error(404)
        asked, code = dict(parse_qsl(url.query)), secrets.token_urlsafe()
        assert (asked["response_type"], asked["code_challenge_method"]) == ("code", "S256"), asked
        assert asked["scope"] == "openid email profile groups", asked
        codes[code] = asked
        answer = {"error": "access_denied"} if person.get("declines") else {"code": code}
        self.send_response(302)
        self.send_header("Location", f"{asked['redirect_uri']}?{urlencode(answer | {'state': asked['state']})}")
        self.end_headers()

    def do_POST(self) -> None:
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        asked = codes.pop(form["code"])
        assert base64.b64decode(self.headers["Authorization"].split()[1]) == b"esker:a%20secret%2B%2F%3D"
        assert encode(hashlib.sha256(form["code_verifier"].encode()).digest()) == asked["code_challenge"]
        assert form["redirect_uri"] == asked["redirect_uri"]
        claims: dict[str, Any] = {"nonce": asked["nonce"]} | person
        body = json.dumps({"id_token": self.server.token(**claims)}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def register(provider: Provider, endpoint: str) -> None:
    iam = boto3.client("iam", endpoint_url=endpoint)
    trusted = {"Url": provider.url, "ClientIDList": ["esker"], "ThumbprintList": [thumbprint("authority.pem")]}
    arn = iam.create_open_id_connect_provider(**trusted)["OpenIDConnectProviderArn"]
    for role, policy in (("admins", "AdministratorAccess"), ("staff", "AmazonS3ReadOnlyAccess")):
        trust = {"Effect": "Allow", "Action": "sts:AssumeRoleWithWebIdentity", "Principal": {"Federated": arn}}
        in_group = {"Condition": {"ForAnyValue:StringEquals": {f"{provider.name}:groups": role}}}
        iam.create_role(RoleName=role, AssumeRolePolicyDocument=policy_of(trust | in_group))
        iam.attach_role_policy(RoleName=role, PolicyArn=f"arn:aws:iam::aws:policy/{policy}")


def sign_in(browser: Browser, **claims: Any) -> None:
    person.clear()
    person.update(claims)
    browser.press("Sign in with single sign-on")


def scenario(browser: Browser, provider: Provider, endpoint: str) -> None:
    s3 = boto3.client("s3", endpoint_url=endpoint, config=CONFIG)
    s3.create_bucket(Bucket="team")
    s3.put_object(Bucket="team", Key="plan", Body="the plan")
    browser.open("object?bucket=team&key=plan")
    sign_in(browser)
    browser.sees("The identity provider is not registered")
    register(provider, endpoint)
    refusals: list[tuple[dict[str, Any], str]] = [
        ({"declines": True}, "refused the sign-in: access_denied"),
        ({"groups": ["guests"]}, "no role of this store trusts you"),
        ({"nonce": "of another sign-in"}, "not issued for this sign-in"),
        ({"key": Key(Path("stranger"), "RSA"), "header": {"kid": "rsa"}}, "signature is wrong"),
    ]
    for claims, refusal in refusals:
        sign_in(browser, **claims)
        browser.sees(refusal)
        assert browser.get_cookies() == []

    sign_in(browser, email="anna@example.com", email_verified=True)
    browser.sees("anna@example.com (staff)")
    assert browser.find("pre").text == "the plan" and "Users" not in browser.text()
    browser.press("Share…")
    browser.press("Create link")
    assert urllib3.request("GET", str(browser.find("#result input").get_property("value"))).data == b"the plan"
    copy = Client(browser.origin)
    copy.cookie = "{name}={value}".format(**browser.get_cookies()[0])
    assert copy.get("/ui/").status == 200
    browser.press("Sign out")
    assert copy.get("/ui/").status == 303

    sign_in(browser, groups=["staff", "admins"], preferred_username="bob")
    browser.sees("bob=VVebVXiW (admins)")
    browser.press("Cluster")
    browser.sees("Usable space")
    iam = boto3.client("iam", endpoint_url=endpoint)
    iam.detach_role_policy(RoleName="admins", PolicyArn="arn:aws:iam::aws:policy/AdministratorAccess")
    iam.delete_role(RoleName="admins")
    browser.press("Buckets")
    browser.sees("Secret key")
    # A link with somebody else's code signs nobody in.
    assert Client(browser.origin).get("/ui/sso/callback?code=a&state=b").status == 400


identities = Provider(Path(), [Key(Path("rsa"), "RSA")])
identities.RequestHandlerClass = SignIn
identities.discovery |= {f"{name}_endpoint": f"{identities.url}/{path}" for name, path in (("authorization", "authorize"), ("token", "token"))}
Path("secret").write_text(SECRET + "\n")
flags = f"""server --address 127.0.0.1:0 --console-address 127.0.0.1:0 --sso-issuer {identities.url} --sso-client-id esker
--sso-secret-file secret --sso-role missing,admins,staff --sso-scope groups"""
environment = {"ESKER_ROOT_ACCESS_KEY": ROOT[0], "ESKER_ROOT_SECRET_KEY": ROOT[1]}
with subprocess.Popen([os.environ["ESKER_BIN"], *flags.split()], env=environment, stdout=subprocess.PIPE, text=True) as server:
    try:
        assert server.stdout
        banner = "".join(iter(lambda: server.stdout and server.stdout.readline().removeprefix("Ready\n"), ""))
        s3_address, console = re.findall("listening on http://(.*)", banner)
        with Browser(console, "--ignore-certificate-errors") as chromium:
            scenario(chromium, identities, f"http://{s3_address}")
    finally:
        server.kill()
print("ok")
