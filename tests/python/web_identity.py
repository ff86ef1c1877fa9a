"""People and workloads get temporary keys for tokens of an OpenID Connect provider."""

# access 55, 56

import os
import sys
import tempfile
import time
import urllib.parse
import urllib.request
from pathlib import Path
from typing import Any

import boto3
from common import CONFIG, client, fails, policy_of
from identity_provider import Key, Provider, thumbprint

BUCKET = sys.argv[1]
INVALID = "InvalidIdentityToken"
iam, sts = boto3.client("iam", config=CONFIG), boto3.client("sts", config=CONFIG)
ROLE = f"arn:aws:iam::{sts.get_caller_identity()['Account']}:role/staff"
ALLOW = {"Effect": "Allow", "Action": "sts:AssumeRoleWithWebIdentity"}


def assume(token: str, **more: Any) -> dict:
    return sts.assume_role_with_web_identity(**{"RoleArn": ROLE, "RoleSessionName": "work", "WebIdentityToken": token} | more)


def s3_of(reply: dict) -> Any:
    key = reply["Credentials"]
    return boto3.client("s3", config=CONFIG, aws_access_key_id=key["AccessKeyId"],
                        aws_secret_access_key=key["SecretAccessKey"], aws_session_token=key["SessionToken"])


def register(provider: Provider, trusted: str = "authority.pem") -> str:
    made = iam.create_open_id_connect_provider(Url=provider.url, ClientIDList=["esker"], ThumbprintList=[thumbprint(trusted)])
    return made["OpenIDConnectProviderArn"]


def tokens(provider: Provider) -> None:
    rsa, p256, p384, edwards = provider.keys
    signers = [(rsa, f"{family}{bits}") for family in ("RS", "PS") for bits in (256, 384, 512)]
    for key, algorithm in [*signers, (p256, "ES256"), (p384, "ES384"), (edwards, "EdDSA")]:
        token = provider.token(key, algorithm)
        assert assume(token)["SubjectFromWebIdentityToken"] == "anna"
        other = provider.token(key, algorithm, sub="bob")
        fails(INVALID, assume, token=f"{other.rpartition('.')[0]}.{token.rpartition('.')[2]}")
    for claims in [{"aud": ["other", "esker"]}, {"aud": "account", "azp": "esker"}, {"header": {"kid": None}}]:
        assert assume(provider.token(**claims))["Audience"] == "esker"
    for code, cause, claims in [
        (INVALID, "audience", {"aud": "other"}),
        (INVALID, "audience", {"azp": "other"}),
        (INVALID, "issuer", {"iss": provider.url + "/"}),
        (INVALID, "issuer", {"iss": provider.url.replace("realm", "Realm")}),
        (INVALID, "subject", {"sub": ""}),
        (INVALID, "expiry", {"exp": None}),
        (INVALID, "expiry", {"exp": "9999999999"}),
        (INVALID, "not valid yet", {"nbf": time.time() + 500}),
        (INVALID, "algorithm", {"header": {"alg": "none"}}),
        (INVALID, "algorithm", {"header": {"alg": "HS256"}}),
        (INVALID, "extension", {"header": {"crit": ["b64"]}}),
        ("ExpiredTokenException", "expired", {"exp": time.time() - 1}),
        ("AccessDenied", "trust policy", {"groups": ["all"]}),
    ]:
        refusal = fails(code, assume, token=provider.token(**claims))
        assert cause in refusal["Error"]["Message"], (claims, refusal)
    fails(INVALID, assume, token="not.a.token")
    fails("AccessDenied", assume, token=provider.token(), RoleArn=ROLE + "2")
    fails("ValidationError", assume, token=provider.token(), DurationSeconds=7200)
    assert provider.requests == 2, "keys are kept"


def in_query(provider: Provider) -> None:
    """As Rust's object_store and minio-py send the call."""
    query = urllib.parse.urlencode({"Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15", "RoleArn": ROLE,
                                    "RoleSessionName": "work", "WebIdentityToken": provider.token()})
    for method in ("POST", "GET"):
        with urllib.request.urlopen(urllib.request.Request(f"{sts.meta.endpoint_url}/?{query}", method=method), timeout=30) as reply:
            assert b"<SessionToken>" in reply.read()


def sessions(provider: Provider, folder: Path) -> None:
    """As a pod of Kubernetes signs in: by a file, and without any keys."""
    (folder / "token").write_text(provider.token() + "\n")
    del os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"]
    os.environ.update(AWS_ROLE_ARN=ROLE, AWS_WEB_IDENTITY_TOKEN_FILE=str(folder / "token"))
    anna = boto3.Session().client("s3", config=CONFIG)
    anna.put_object(Bucket=BUCKET, Key="anna/notes")
    fails("AccessDenied", anna.put_object, Bucket=BUCKET, Key="bob/notes")
    reader = s3_of(assume(provider.token(), Policy=policy_of({"Effect": "Allow", "Action": "s3:Get*", "Resource": "*"})))
    reader.head_object(Bucket=BUCKET, Key="anna/notes")
    fails("AccessDenied", reader.put_object, Bucket=BUCKET, Key="anna/notes")


def addresses(provider: Provider) -> None:
    """In the role's policies an unverified address grants nothing, but a Deny or an exclusion applies to it."""
    def rule(effect: str, operator: str, key: str) -> dict:
        return {"Effect": effect, "Action": "s3:PutObject", "Resource": f"arn:aws:s3:::{BUCKET}/{key}",
                "Condition": {operator: {f"{provider.name}:email": "anna@example.com"}}}

    rules = policy_of(rule("Allow", "StringEquals", "granted"), rule("Allow", "StringNotEquals", "excluded"),
                      rule("Deny", "StringEquals", "anna/denied"))
    iam.put_role_policy(RoleName="staff", PolicyName="mail", PolicyDocument=rules)
    s3_of(assume(provider.token(email="anna@example.com", email_verified=True))).put_object(Bucket=BUCKET, Key="granted")
    for more in ({}, {"email_verified": False}):
        anna = s3_of(assume(provider.token(email="anna@example.com", **more)))
        anna.put_object(Bucket=BUCKET, Key="anna/notes")
        for key in ("granted", "excluded", "anna/denied"):
            fails("AccessDenied", anna.put_object, Bucket=BUCKET, Key=key)
    iam.delete_role_policy(RoleName="staff", PolicyName="mail")


def trust(provider: Provider, allow: dict) -> None:
    def trusting(*statements: dict) -> None:
        iam.update_assume_role_policy(RoleName="staff", PolicyDocument=policy_of(*statements))

    trusting(allow)
    tagged = provider.token(**{"https://aws.amazon.com/tags": {"principal_tags": {"team": ["red"]}}})
    fails("AccessDenied", assume, token=tagged)
    trusting(allow | {"Principal": "*"})
    fails("AccessDenied", assume, token=provider.token())
    trusting(allow, allow | {"Effect": "Deny", "Principal": "*"})
    fails("AccessDenied", assume, token=provider.token())
    trusting(allow | {"Condition": {"StringEquals": {f"{provider.name}:email": "anna@example.com"}}})
    for verified in (True, "true"):
        assume(provider.token(email="anna@example.com", email_verified=verified))
    for more in ({}, {"email_verified": False}, {"EMAIL": "anna@example.com"}):
        fails("AccessDenied", assume, token=provider.token(email="anna@example.com", **more))

    contractors = {"ForAnyValue:StringEquals": {f"{provider.name}:groups": "contractors"}}
    anybody = allow | {"Condition": {"StringLike": {f"{provider.name}:sub": "?*"}}}
    for omission in ({"_claim_names": {"groups": "src1"}}, {"hasgroups": True}):
        trusting(anybody)
        assume(provider.token(groups=None, **omission))
        trusting(anybody, allow | {"Effect": "Deny", "Condition": contractors})
        assume(provider.token(groups=None))
        fails("AccessDenied", assume, token=provider.token(groups=None, **omission))
    for names in ({"email": "src1"}, {"https://aws.amazon.com/tags": "src1"}, ["groups"]):
        fails(INVALID, assume, token=provider.token(_claim_names=names))

    flat = provider.token(**{"https://aws.amazon.com/tags/principal_tags/team": "blue"})
    trusting(allow)
    fails("AccessDenied", assume, token=flat)
    trusting(allow | {"Action": "sts:*"})
    s3_of(assume(tagged)).put_object(Bucket=BUCKET, Key="red/notes")
    s3_of(assume(flat)).put_object(Bucket=BUCKET, Key="blue/notes")
    for name, value in [("tags", "team=red"), ("tags", {"principal_tags": ["red"]}), ("source_identity", ["anna"])]:
        fails(INVALID, assume, token=provider.token(**{f"https://aws.amazon.com/{name}": value}))


def conditions(provider: Provider, allow: dict) -> None:
    """Each row has a condition on a claim, a value with which the token gets keys, and one with which it does not."""
    for effect, operator, claim, operand, accepted, refused in [
        ("Deny", "StringEquals", "actor", "eve", "anna", "eve"),
        ("Deny", "StringEquals", "email", "eve@example.com", "anna@example.com", "eve@example.com"),
        ("Deny", "StringEquals", "roles", "guest", ["staff"], ["staff", "guest"]),
        ("Deny", "ForAnyValue:StringEquals", "roles", "guest", ["staff", "admin"], ["staff", "guest"]),
        ("Deny", "Bool", "is_guest", "true", False, True),
        ("Allow", "StringNotEquals", "environment", "test", "production", "test"),
        ("Allow", "StringNotEquals", "roles", "guest", ["staff"], ["staff", "guest"]),
        ("Allow", "ForAnyValue:StringEquals", "custom:roles", "admin", ["staff", "admin"], ["staff"]),
        ("Allow", "NumericLessThan", "run_attempt", "2", 1, 2),
    ]:
        statement = allow | {"Effect": effect, "Condition": {operator: {f"{provider.name}:{claim}": operand}}}
        statements = [statement] if effect == "Allow" else [allow, statement]
        iam.update_assume_role_policy(RoleName="staff", PolicyDocument=policy_of(*statements))
        assume(provider.token(**{claim: accepted}))
        fails("AccessDenied", assume, token=provider.token(**{claim: refused}))

    original = allow | {"Condition": {"StringEquals": {f"{provider.name}:oaud": "api"}}}
    iam.update_assume_role_policy(RoleName="staff", PolicyDocument=policy_of(original))
    assume(provider.token(aud="api", azp="esker"))
    fails("AccessDenied", assume, token=provider.token(oaud="api"))
    github = allow["Principal"]["Federated"].replace(provider.name, "token.actions.githubusercontent.com")
    everybody = policy_of(allow | {"Principal": {"Federated": github}})
    fails("MalformedPolicyDocument", iam.create_role, RoleName="ci", AssumeRolePolicyDocument=everybody)
    fails("MalformedPolicyDocument", iam.update_assume_role_policy, RoleName="staff", PolicyDocument=everybody)


def other_providers(folder: Path, keys: list[Key]) -> None:
    sound, untrusted, misnamed, plain = (Provider(folder, keys) for _ in range(4))
    fails(INVALID, assume, token=sound.token())
    assert sound.requests == 0, "only registered providers are asked"
    register(sound, "server.pem")
    fails("AccessDenied", assume, token=sound.token())
    misnamed.discovery["issuer"] = sound.url
    plain.discovery["jwks_uri"] = f"http://{plain.name}/keys"
    for provider, trusted in [(untrusted, "self-signed.pem"), (misnamed, "authority.pem"), (plain, "authority.pem")]:
        register(provider, trusted)
        fails("IDPCommunicationError", assume, token=provider.token())


def main(folder: Path) -> None:
    provider = Provider(folder, [Key(folder / kind, kind) for kind in ("RSA", "P-256", "P-384", "Ed25519")])
    arn = register(provider)
    allow = ALLOW | {"Principal": {"Federated": arn}}
    of_staff = {"Condition": {"ForAnyValue:StringEquals": {f"{provider.name}:groups": "staff"}}}
    iam.create_role(RoleName="staff", AssumeRolePolicyDocument=policy_of(allow | of_staff))
    homes = [f"arn:aws:s3:::{BUCKET}/${{{key}}}/*" for key in (f"{provider.name}:sub", "aws:PrincipalTag/team")]
    iam.put_role_policy(RoleName="staff", PolicyName="home",
                        PolicyDocument=policy_of({"Effect": "Allow", "Action": "s3:*", "Resource": homes}))
    client().create_bucket(Bucket=BUCKET)
    tokens(provider)
    in_query(provider)
    addresses(provider)
    sessions(provider, folder)
    conditions(provider, allow)
    trust(provider, allow)

    # The provider changes its keys.
    old, provider.keys = provider.keys, [Key(folder / "next", "P-256")]
    assume(provider.token(algorithm="ES256"))
    other_providers(folder, old)
    fails(INVALID, assume, token=provider.token(old[0]))
    iam.delete_open_id_connect_provider(OpenIDConnectProviderArn=arn)
    fails(INVALID, assume, token=provider.token(algorithm="ES256"))
    print("ok")


with tempfile.TemporaryDirectory() as scratch:
    main(Path(scratch))
