"""Single sign-on in a real browser, against a provider that checks PKCE and the client's secret as real ones do."""

import base64
import hashlib
import json
import os
import secrets
import shutil
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, urlencode, urlsplit

import boto3
import urllib3

from browser import Browser
from common import CONFIG, fails, policy_of
from console_client import Client
from identity_provider import Handler, Key, Provider, encode, thumbprint
from peers import ROOT_KEYS, other_esker, own_port

SECRET = "a secret+/="
# What the provider says of whoever signs in next.
person: dict[str, Any] = {}
user_info: dict[str, Any] = {}
codes: dict[str, dict[str, str]] = {}


class SignIn(Handler):
    def do_GET(self) -> None:
        url = urlsplit(self.path)
        if url.path == "/realm/userinfo":
            assert self.headers["Authorization"] == "Bearer for-user-info"
            return self.send_error(503) if "fails" in user_info else self.send_json({"sub": "anna"} | user_info)
        if url.path != "/realm/authorize":
            return super().do_GET() if url.path.startswith("/realm/") else self.send_error(404)
        asked, code = dict(parse_qsl(url.query)), secrets.token_urlsafe()
        assert (asked["response_type"], asked["code_challenge_method"]) == ("code", "S256"), asked
        assert asked["scope"] == "openid email profile groups", asked
        codes[code] = asked
        answer = {"error": person["error"]} if "error" in person else {"code": code}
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
        self.send_json({"id_token": self.server.token(**claims), "access_token": "for-user-info"})

    def send_json(self, document: dict[str, Any]) -> None:
        body = json.dumps(document).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def register(provider: Provider, endpoint: str) -> None:
    iam = boto3.client("iam", endpoint_url=endpoint)
    for slip in (" ", "/.well-known/openid-configuration"):
        fails("InvalidInput", iam.create_open_id_connect_provider, Url=provider.url + slip)
    trusted = {"Url": provider.url, "ClientIDList": ["esker"], "ThumbprintList": [thumbprint("authority.pem")]}
    arn = iam.create_open_id_connect_provider(**trusted)["OpenIDConnectProviderArn"]
    for role, policy in (("admins", "AdministratorAccess"), ("staff", "AmazonS3ReadOnlyAccess")):
        trust = {"Effect": "Allow", "Action": "sts:AssumeRoleWithWebIdentity", "Principal": {"Federated": arn}}
        in_group = {"Condition": {"ForAnyValue:StringEquals": {f"{provider.name}:groups": role}}}
        iam.create_role(RoleName=role, AssumeRolePolicyDocument=policy_of(trust | in_group))
        iam.attach_role_policy(RoleName=role, PolicyArn=f"arn:aws:iam::aws:policy/{policy}")


def sign_in(browser: Browser, **claims: Any) -> None:
    user_info.clear()
    user_info.update(claims.pop("served", {}))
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
        ({"error": "access_denied"}, "refused the sign-in: access_denied"),
        ({"error": "invalid_scope"}, "Every --sso-scope must exist at the provider"),
        ({"groups": ["guests"]}, "no role of this store trusts you"),
        ({"nonce": "of another sign-in"}, "not issued for this sign-in"),
        ({"key": Key(Path("stranger"), "RSA"), "header": {"kid": "rsa"}}, "signature is wrong"),
    ]
    for claims, refusal in refusals:
        sign_in(browser, **claims)
        browser.sees(refusal)
        assert browser.get_cookies() == []

    # Without --sso-userinfo, that endpoint is not needed.
    sign_in(browser, email="anna@example.com", email_verified=True, served={"fails": True})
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


def with_user_info(browser: Browser, provider: Provider, endpoint: str) -> None:
    register(provider, endpoint)
    browser.open("")
    refusals: list[tuple[dict[str, Any], str]] = [
        ({"served": {"fails": True}}, "can’t be reached"),
        ({"served": {"sub": "bob"}}, "about another subject"),
        ({"groups": ["guests"], "served": {"groups": ["admins"]}}, "no role of this store trusts you"),
    ]
    for claims, refusal in refusals:
        sign_in(browser, **claims)
        browser.sees(refusal)
        assert browser.get_cookies() == []
    sign_in(browser, groups=None, served={"groups": ["admins"], "email": "anna@example.com", "email_verified": True})
    browser.sees("anna@example.com (admins)")
    # The token alone would get past a Deny of what only UserInfo says.
    role = boto3.client("iam", endpoint_url=endpoint).get_role(RoleName="staff")["Role"]["Arn"]
    assume = boto3.client("sts", endpoint_url=endpoint).assume_role_with_web_identity
    refused = fails("InvalidIdentityToken", assume, RoleArn=role, RoleSessionName="anna", WebIdentityToken=provider.token())
    assert "--sso-userinfo" in refused["Error"]["Message"]


identities = Provider(Path(), [Key(Path("rsa"), "RSA")])
identities.RequestHandlerClass = SignIn
identities.discovery |= {f"{name}_endpoint": f"{identities.url}/{path}" for name, path in (("authorization", "authorize"), ("token", "token"))}
identities.discovery["userinfo_endpoint"] = f"{identities.url}/userinfo"
Path("secret").write_text(SECRET + "\n")
flags = f"--sso-issuer {identities.url} --sso-client-id esker --sso-secret-file secret --sso-role missing,admins,staff --sso-scope groups"
os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"] = ROOT_KEYS
for test, more in ((scenario, []), (with_user_info, ["--sso-userinfo"])):
    with (
        own_port() as port,
        other_esker(*flags.split(), *more, console_port=port) as server,
        Browser(f"127.0.0.1:{port}", "--ignore-certificate-errors") as chromium,
    ):
        test(chromium, identities, server.url)
    shutil.rmtree("esker-data")
print("ok")
