"""Single sign-on through a real provider, Vault. Its sign-in page is a script that calls its API, so this test calls that instead."""

from pathlib import Path
from urllib.parse import urlencode, urlsplit

import boto3
import urllib3
from common import policy_of
from console_client import Client
from peers import other_esker, own_port
from stores import CA_FILE, Store
from vault import Vault, unsealed_vault

PROVIDER = "identity/oidc/provider/staff"
PEOPLE = {"anna": ["staff"], "bob": ["staff", "contractors"], "carl": []}


def add_people(vault: Vault) -> dict[str, str]:
    """Returns their tokens for Vault."""
    vault.call("sys/auth/userpass", type="userpass")
    logins = {}
    for name in PEOPLE:
        vault.call(f"auth/userpass/users/{name}", password="a password")
        logins[name] = vault.call(f"auth/userpass/login/{name}", password="a password")["auth"]
        vault.call(f"identity/entity/id/{logins[name]['entity_id']}", metadata={"email": f"{name}@example.com"})
    for group in ("staff", "contractors"):
        vault.call("identity/group", name=group, member_entity_ids=[logins[name]["entity_id"] for name in PEOPLE if group in PEOPLE[name]])
    vault.call("identity/oidc/scope/groups", template='{"groups": {{identity.entity.groups.names}}}')
    vault.call("identity/oidc/scope/email", template='{"email": {{identity.entity.metadata.email}}, "email_verified": true}')
    vault.call(PROVIDER, allowed_client_ids=["*"], scopes_supported=["groups", "email"])
    return {name: login["client_token"] for name, login in logins.items()}


def trust_staff_but_no_contractors(esker: Store, issuer: str, client_id: str) -> None:
    iam = boto3.client("iam", endpoint_url=esker.url, aws_access_key_id=esker.access_key, aws_secret_access_key=esker.secret_key)
    arn = iam.create_open_id_connect_provider(Url=issuer, ClientIDList=[client_id])["OpenIDConnectProviderArn"]
    trust = {"Action": "sts:AssumeRoleWithWebIdentity", "Principal": {"Federated": arn}}
    statements = [
        trust | {"Effect": effect, "Condition": {"ForAnyValue:StringEquals": {f"{issuer.removeprefix('https://')}:groups": group}}}
        for effect, group in (("Allow", "staff"), ("Deny", "contractors"))
    ]
    iam.create_role(RoleName="staff", AssumeRolePolicyDocument=policy_of(*statements))
    iam.attach_role_policy(RoleName="staff", PolicyArn="arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess")


def sign_in(console: Client, vault: Vault, token: str) -> urllib3.BaseHTTPResponse:
    begun = console.get("/ui/sso")
    assert begun.status == 303, begun.data
    answer = vault.call(f"{PROVIDER}/authorize?{urlsplit(begun.headers['location']).query}", token)
    reply = console.get(f"/ui/sso/callback?{urlencode(answer)}", cookie=begun.headers["set-cookie"].split(";")[0])
    console.cookie = "; ".join(cookie.split(";")[0] for cookie in reply.headers.getlist("set-cookie"))
    return reply


def scenario(vault: Vault, port: int) -> None:
    tokens, console = add_people(vault), Client(f"http://127.0.0.1:{port}")
    issuer = f"{vault.server.url}/v1/{PROVIDER}"
    vault.call("identity/oidc/key/esker", allowed_client_ids=["*"])
    vault.call("identity/oidc/client/esker", key="esker", assignments=["allow_all"], redirect_uris=[f"{console.origin}/ui/sso/callback"])
    client = vault.call("identity/oidc/client/esker")["data"]
    Path("secret").write_text(client["client_secret"])
    flags = f"""--sso-issuer {issuer} --sso-client-id {client["client_id"]} --sso-secret-file secret --sso-role staff
        --sso-scope groups --oidc-issuer {issuer} --oidc-ca-file"""

    def sign_with(algorithm: str) -> None:
        vault.call("identity/oidc/key/esker", algorithm=algorithm)
        # The next key has been made already.
        for _ in range(2):
            vault.call("identity/oidc/key/esker/rotate", verification_ttl="24h")

    with other_esker(*flags.split(), str(CA_FILE), console_port=port) as esker:
        trust_staff_but_no_contractors(esker, issuer, client["client_id"])
        esker.create("team")
        esker.put("team", "plan", "the plan")
        for name in ("bob", "carl"):
            assert b"no role of this store trusts you" in sign_in(console, vault, tokens[name]).data, name
            assert console.get("/ui/").status == 303
        for algorithm in ("RS256", "RS384", "RS512", "ES256", "ES384", "EdDSA"):
            sign_with(algorithm)
            reply = sign_in(console, vault, tokens["anna"])
            assert reply.status == 303, (algorithm, reply.data)
            assert b"anna@example.com (staff)" in console.get("/ui/").data
            assert console.get("/ui/download?bucket=team&key=plan").data == b"the plan"
        sign_with("ES512")
        assert b"algorithm must be" in sign_in(console, vault, tokens["anna"]).data
    sign_with("RS256")
    with other_esker(*flags.split(), str(CA_FILE), "--sso-userinfo", console_port=port):
        assert [sign_in(console, vault, tokens[name]).status for name in PEOPLE] == [303, 403, 403]


with unsealed_vault() as provider, own_port() as console_port:
    scenario(provider, console_port)
print("ok")
