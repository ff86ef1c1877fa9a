"""The key service, with a real Vault (enterprise 1 to 6). The argument names a case."""

import base64
import json
import os
import signal
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Event, Thread
from typing import Any

from console_client import Client
from peers import ROOT_KEYS, Finished, code_blocks, inline_code, own_port, run, running
from stores import CA_FILE, TLS_FILES, Headers, Reply, Store, eventually
from vault import VARIABLES, Vault, unsealed_vault

TEXT = b"nobody may find this on a disk. "
# One for the index, and one for a segment.
BODIES = {"small": TEXT, "large": TEXT * 10_000}
ESKER = os.environ["ESKER_BIN"]
Settings = dict[str, str]


@dataclass
class Gateway:
    store: Store
    console: str
    variables: Settings

    def run(self, line: str, code: int | None = 0, **variables: str) -> Finished:
        reach = {"AWS_ENDPOINT_URL": self.store.url, "AWS_ACCESS_KEY_ID": ROOT_KEYS[0], "AWS_SECRET_ACCESS_KEY": ROOT_KEYS[1]}
        return run([ESKER, *line.split()], reach | variables, code)

    def json(self, line: str) -> Any:
        return json.loads(self.run(f"{line} --json").stdout)

    def finding(self, kind: str, text: str = "") -> str:
        def found() -> str | None:
            return next((it["text"] for it in self.json("admin status")["findings"] if it["kind"] == kind and text in it["text"]), None)

        return eventually(f"the status has {kind} with {text!r}", found)

    def await_renewed(self) -> None:
        def is_renewed() -> bool:
            return not any(key["error"] for it in self.json("admin status")["key_service"]["gateways"] for key in it["keys"])

        eventually("all keys are unwrapped", is_renewed)

    def fill(self, bucket: str = "data") -> None:
        self.store.create(bucket)
        for key, body in BODIES.items():
            self.store.put(bucket, key, body)

    def assert_reads(self, bucket: str = "data") -> None:
        for key, body in BODIES.items():
            reply = self.store.ok("GET", f"/{bucket}/{key}")
            assert reply.body == body and "x-amz-server-side-encryption" in reply.headers, reply.headers

    def refusal(self, ring: str) -> str:
        """Why a server with these settings and another ring does not start."""
        with own_port() as port, own_port() as console:
            addresses = {"ESKER_ADDRESS": f"127.0.0.1:{port}", "ESKER_CONSOLE_ADDRESS": f"127.0.0.1:{console}"}
            refused = run([ESKER, "server"], self.variables | addresses | {"ESKER_KEY_RING": ring}, None)
        assert refused.code, refused
        return refused.output

    def assert_locked(self, method: str, target: str, body: bytes = b"") -> None:
        reply = self.store.send(method, target, body)
        assert reply.status == 503 and reply.texts("LockedKey"), reply


@contextmanager
def launched(variables: Settings, name: str = "esker", command: tuple[str, ...] = (ESKER, "server")) -> Iterator[Gateway]:
    """A server that may still wait for its cluster. With the name of an earlier one, it has that one's data."""
    with own_port() as port, own_port() as console:
        own = {"ESKER_ADDRESS": f"127.0.0.1:{port}", "ESKER_CONSOLE_ADDRESS": f"127.0.0.1:{console}", "ESKER_DATA_DIR": f"{name}-data"}
        if "ESKER_DISK" in variables:
            del own["ESKER_DATA_DIR"]
        own |= {"ESKER_ROOT_ACCESS_KEY": ROOT_KEYS[0], "ESKER_ROOT_SECRET_KEY": ROOT_KEYS[1]}
        own |= {"ESKER_KEY_LEASE": "2s"} if "ESKER_KEY_SERVICE" in variables else {}
        server = Gateway(Store(f"http://127.0.0.1:{port}", *ROOT_KEYS), f"http://127.0.0.1:{console}", own | variables)
        with running(name, list(command), server.variables, lambda: Store(server.console).send("GET", "/health/live").status == 200):
            yield server


def await_ready(server: Gateway) -> Gateway:
    eventually("the server is ready", lambda: Store(server.console).send("GET", "/health/ready").status == 200)
    return server


@contextmanager
def gateway(variables: Settings, name: str = "esker") -> Iterator[Gateway]:
    with launched({"ESKER_KEY_RING": "ring"} | variables, name) as server:
        yield await_ready(server)


def login(vault: Vault, method: str, secret: str, file: str = "secret") -> Settings:
    Path(f"{file}.new").write_text(f"{secret}\n")
    Path(f"{file}.new").replace(file)
    service = {"ESKER_KEY_SERVICE": vault.server.url, "ESKER_KEY_SERVICE_CA_FILE": str(CA_FILE)}
    return service | {"ESKER_KEY_SERVICE_LOGIN": method, "ESKER_KEY_SERVICE_SECRET_FILE": file}


def as_operator(vault: Vault, line: str, code: int = 0) -> Finished:
    return run([ESKER, "admin", "key", *line.split()], login(vault, "token", vault.root, "operator"), code)


def allow(vault: Vault, *keys: str, policy: str = "esker") -> None:
    vault.call(f"sys/policy/{policy}", policy="".join(f'path "transit/decrypt/{key}" {{ capabilities = ["update"] }}\n' for key in keys))


def token(vault: Vault, policy: str = "esker", **fields: str) -> str:
    return str(vault.call("auth/token/create", policies=[policy], **fields)["auth"]["client_token"])


def set_up(vault: Vault, *keys: str) -> Settings:
    """Writes a ring whose keys are each wrapped by a transit key of their name. Returns a login that may only decrypt."""
    vault.call("sys/mounts/transit", type="transit")
    for key in keys:
        vault.call(f"transit/keys/{key}", type="aes256-gcm96")
    Path("ring").write_text("".join(as_operator(vault, f"new {key} --wrap transit/{key} --escrow escrow-{key}").stdout for key in keys))
    allow(vault, *keys)
    return login(vault, "token", token(vault))


def assert_absent(pattern: str, *secrets: bytes) -> None:
    files = [path for path in Path().glob(pattern) if path.is_file()]
    assert files, pattern
    for path in files:
        content = path.read_bytes()
        assert not any(secret in content for secret in secrets), path


def guide(vault: Vault) -> None:
    Path("bin").mkdir()
    Path("bin/esker").symlink_to(ESKER)
    Path(".vault-token").write_text(vault.root)
    shell = VARIABLES | {"VAULT_ADDR": vault.server.url, "VAULT_CACERT": str(CA_FILE), "ESKER_KEY_SERVICE_CA_FILE": str(CA_FILE)}
    shell |= {"PATH": os.pathsep.join([os.path.abspath("bin"), os.environ["PATH"], os.environ["ESKER_APPLICATIONS"]])}
    commands = "".join(code_blocks("key-service.md", "sh", "Set it up"))
    assert commands.count("https://vault.example:8200") == 1 and commands.count("\nesker server") == 1
    commands = commands.replace("https://vault.example:8200", vault.server.url).replace("\nesker server", "\nexec esker server")
    with launched(shell | {"ESKER_KEY_LEASE": "2s"}, command=("sh", "-ec", commands)) as server:
        await_ready(server).fill()
        server.assert_reads()
        assert f"the key service at {vault.server.url} wraps 1 key for 1 gateway" in server.run("admin status").stdout
        vault.seal()
        assert "Unseal it" in server.finding("key_locked", "sealed")
        server.assert_locked("GET", "/data/small")
        server.assert_locked("PUT", "/data/new", TEXT)
        assert len(server.store.versions("data")) == len(BODIES)
        console = Client(server.console)
        console.sign_in(ROOT_KEYS)
        assert b"the key 2027 is locked on this server" in console.get("/ui/cluster").data
        assert b'esker_gateway_wrapped_keys{state="locked"} 1' in console.get("/metrics").data
        vault.unseal()
        server.assert_reads()
    log, plain = Path("esker.log").read_text(), Path("escrow-2027").read_bytes().split()[-1]
    assert "2027: ok" in log and "loses all data" in log, log
    assert_absent("esker-data/**/*", TEXT, plain, base64.b64decode(plain))
    assert_absent("esker.log", plain, Path("secret-id").read_bytes(), b"hvs.")
    assert_absent("key-ring", plain)

    # The escrow stands in for a ring from before Vault.
    Path("key-ring").write_bytes(Path("escrow-2027").read_bytes())
    run(["sh", "-ec", inline_code("key-service.md", "key wrap")], shell | login(vault, "token", vault.root, "operator"))
    assert "2027: ok" in as_operator(vault, "check wrapped-ring").output
    assert_absent("wrapped-ring", plain)


@contextmanager
def token_reviewer(valid: set[str]) -> Iterator[str]:
    """The one call of Kubernetes' API server that Vault makes."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            asked = json.loads(self.rfile.read(int(self.headers["content-length"])))["spec"]["token"]
            user = {"username": "system:serviceaccount:store:esker", "uid": "1"}
            self.send_response(201)
            self.end_headers()
            self.wfile.write(json.dumps({"status": {"authenticated": asked in valid, "user": user, "audiences": ["vault"]}}).encode())

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def account_token(number: int) -> str:
    account = {"namespace": "store", "serviceaccount": {"name": "esker", "uid": "1"}}
    claims = {"aud": ["vault"], "sub": "system:serviceaccount:store:esker", "kubernetes.io": account, "iat": 1, "exp": 4e9, "jti": str(number)}
    return ".".join(base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") for part in ({"alg": "RS256"}, claims, "signature"))


def logins(vault: Vault) -> None:
    def tokens() -> set[str]:
        return set(vault.call("auth/token/accessors?list=true")["data"]["keys"])

    def await_logins(count: int) -> None:
        before, seen = tokens(), set[str]()
        eventually("tokens expire and are replaced", lambda: seen.update(tokens() - before) or len(seen) >= count)

    with gateway(set_up(vault, "one")) as server:
        server.fill()
        login(vault, "token", token(vault, ttl="1s"))
        server.finding("key_locked", "The token has expired")
        login(vault, "token", token(vault))
        server.assert_reads()

    role = {"token_policies": ["esker"], "token_ttl": "2s"}
    vault.call("sys/auth/machines", type="approle")
    vault.call("auth/machines/role/esker", role_id="the-role", **role)
    secret_id = vault.send("POST", "auth/machines/role/esker/secret-id")["data"]["secret_id"]
    # With this lease, a token has expired by the next round, but is still young enough to be tried.
    machines = {"ESKER_KEY_SERVICE_LOGIN_PATH": "machines", "ESKER_KEY_LEASE": "12s"}
    with gateway(login(vault, "approle:the-role", secret_id) | machines) as server:
        await_logins(2)
        server.assert_reads()
        assert_absent("esker.log", b"can't unwrap", secret_id.encode(), b"hvs.")

    # The revocation must not wait for the token's end.
    role["token_ttl"] = "1h"
    valid = {account_token(1)}
    with token_reviewer(valid) as reviewer:
        vault.call("sys/auth/kubernetes", type="kubernetes")
        vault.call("auth/kubernetes/config", kubernetes_host=reviewer, kubernetes_ca_cert=CA_FILE.read_text(), disable_local_ca_jwt=True)
        vault.call("auth/kubernetes/role/esker", bound_service_account_names="esker", bound_service_account_namespaces="store", audience="vault", **role)
        with gateway(login(vault, "kubernetes:esker", account_token(1))) as server:
            server.assert_reads()
            valid.clear()
            server.finding("key_locked", "auth/kubernetes/login")
            valid.add(account_token(2))
            login(vault, "kubernetes:esker", account_token(2))
            server.assert_reads()
            assert_absent("esker.log", account_token(1).encode(), b"hvs.")


def rotation(vault: Vault) -> None:
    settings = set_up(vault, "one")
    plain = run([ESKER, "admin", "key", "new", "plain"], {}).stdout
    with gateway({"ESKER_KEY_RING": plain}) as server:
        server.fill()
    mixed = plain + Path("ring").read_text()
    Path("mixed").write_text(mixed)
    with gateway(settings | {"ESKER_KEY_RING": "mixed"}) as server:
        server.run("admin key activate one")
        server.fill("later")
    vault.send("POST", "transit/keys/one/rotate")
    wrapped = as_operator(vault, "wrap mixed --wrap transit/one --escrow all").stdout
    assert wrapped.count(" vault:v2:") == 2 and Path("mixed").read_text() == mixed
    assert Path("all").read_text() == plain + Path("escrow-one").read_text() and Path("all").stat().st_mode & 0o777 == 0o600
    vault.call("transit/keys/one/config", min_decryption_version=2)
    assert "min_decryption_version" in as_operator(vault, "check mixed", 1).stdout
    Path("ring").write_text(wrapped)
    assert len(json.loads(as_operator(vault, "wrap ring --wrap transit/one --json").stdout)["lines"]) == 2
    checked = json.loads(as_operator(vault, "check ring --json").stdout)["keys"]
    assert checked == [{"name": name, "wrapped_by": "transit/one", "error": None} for name in ("plain", "one")], checked
    with gateway(settings) as server:
        server.assert_reads()
        server.assert_reads("later")


def first_start(vault: Vault) -> None:
    settings = set_up(vault, "one")
    vault.seal()
    with gateway(settings) as server:
        (warning,) = log_lines("Vault is sealed. Unseal it")
        assert "the key is locked: requests that need it get 503, jobs wait" in warning, warning
        server.store.create("early")
        for body in BODIES.values():
            server.assert_locked("PUT", "/early/a", body)
        server.assert_locked("POST", "/early/a?uploads")
        assert server.store.ok("GET", "/early?encryption").texts("SSEAlgorithm") == ["AES256"]
        rule = b"<Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule>"
        server.store.ok("PUT", "/early?encryption", b"<ServerSideEncryptionConfiguration>" + rule + b"</ServerSideEncryptionConfiguration>")
        assert server.store.ok("GET", "/early?encryption").texts("SSEAlgorithm") == ["aws:kms"]
        server.store.ok("DELETE", "/early?encryption")
        assert server.json("admin key list")["active"] == "one"
        vault.unseal()
        server.await_renewed()
        server.fill()
    with own_port() as nobody, gateway(settings | {"ESKER_KEY_SERVICE": f"https://127.0.0.1:{nobody}"}) as server:
        server.finding("key_locked", "can't be reached")
        for key, body in BODIES.items():
            server.assert_locked("GET", f"/data/{key}")
            server.assert_locked("PUT", "/early/a", body)
        assert not server.store.versions("early")
    assert_absent("esker-data/**/*", TEXT)


def sealing(vault: Vault) -> None:
    begun, locked = Event(), Event()

    class Slow(Store):
        def exchange(self, method: str, target: str, body: bytes, headers: Headers) -> Reply:
            def pieces() -> Iterator[bytes]:
                # More than the sockets hold, so the server has begun to read.
                yield body[:-1]
                begun.set()
                assert locked.wait(60)
                yield body[-1:]

            return super().exchange(method, target, pieces(), {**headers, "content-length": str(len(body))})  # type: ignore[arg-type]

    source, long = Store.esker(), TEXT * 500_000
    for bucket in ("key-service-import", "key-service-mirror"):
        source.create(bucket)
    Path("keys").write_text(f"{source.access_key}:{source.secret_key}\n")
    keys = {"ESKER_SOURCE_ACCESS_KEY": source.access_key, "ESKER_SOURCE_SECRET_KEY": source.secret_key}
    with gateway(set_up(vault, "one")) as server, ThreadPoolExecutor() as pool:
        server.fill()
        server.run(f"target add main s3+{source.url} --secret-file keys")
        server.run("mirror add main/key-service-mirror")
        eventually("the mirror opens", lambda: server.json("mirror status key-service-mirror")["open"])
        (upload,) = server.store.ok("POST", "/data/parts?uploads").texts("UploadId")
        put = pool.submit(Slow(server.store.url, *ROOT_KEYS).put, "data", "long", long)
        assert begun.wait(60)
        vault.seal()
        server.finding("key_locked")
        locked.set()
        put.result()
        server.assert_locked("PUT", f"/data/parts?partNumber=1&uploadId={upload}", TEXT)

        for bucket in ("key-service-import", "key-service-mirror"):
            for key, body in BODIES.items():
                source.put(bucket, key, body)
        server.run(f"import copy {source.url} key-service-import --detach", **keys)
        eventually("the import waits", lambda: 'error="The key one is locked' in "".join(log_lines("import")))
        eventually("the mirror waits", lambda: "is locked" in (server.json("mirror status key-service-mirror")["error"] or ""))
        vault.unseal()
        server.run(f"import finish {source.url} key-service-import --yes", **keys)
        eventually("the mirror follows", lambda: len(server.store.versions("key-service-mirror")) == len(BODIES))
        server.assert_reads("key-service-import")
        server.assert_reads("key-service-mirror")
        assert server.store.ok("GET", "/data/long").body == long
        assert not any(job["failed"] for job in server.json("job list --all")["jobs"])
    assert_absent("esker-data/**/*", TEXT)


def jobs(vault: Vault) -> None:
    Path("keys").write_text(":".join(ROOT_KEYS))
    with gateway(set_up(vault, "one", "two")) as server, gateway({"ESKER_KEY_RING": "escrow-one"}, "far") as far:
        far.store.create("replica")
        server.fill()
        server.store.create("copies")
        # The manifest gets the key that stays usable, so that the job gets as far as its tasks.
        server.run("admin key activate two")
        server.store.put("copies", "manifest.csv", "".join(f"data,{key}\n" for key in BODIES))
        allow(vault, "two")
        server.finding("key_locked", "the key one")
        role = server.json(f"target add far s3+{far.store.url} --secret-file keys")["arn"]
        rule = "<Status>Enabled</Status><Prefix/><ExistingObjectReplication><Status>Enabled</Status></ExistingObjectReplication>"
        rule += "<Destination><Bucket>arn:aws:s3:::replica</Bucket></Destination>"
        server.store.ok("PUT", "/data?replication", f"<ReplicationConfiguration><Role>{role}</Role><Rule>{rule}</Rule></ReplicationConfiguration>")
        server.run("batch copy s3://copies/manifest.csv --to s3://copies --detach")

        def job(kind: str) -> Any:
            (found,) = (job for job in server.json("job list --all")["jobs"] if job["kind"] == kind)
            return found

        eventually("the replication waits", lambda: "The key one is locked" in (job("replication")["reason"] or ""))
        eventually("the batch job waits", lambda: any("The key one is locked" in line for line in log_lines("batch:")))
        assert not far.store.versions("replica") and len(server.store.versions("copies")) == 1
        allow(vault, "one", "two")
        eventually("the batch job ends", lambda: job("batch")["state"] == "done")
        eventually("the replication catches up", lambda: job("replication")["changed"] == len(BODIES) and not job("replication")["reason"])
        assert job("batch")["changed"] == len(BODIES) and not job("batch")["failed"] and not job("replication")["failed"]
        server.assert_reads("copies")
        far.assert_reads("replica")
    assert_absent("esker-data/**/*", TEXT)


def disks(vault: Vault) -> None:
    for number in range(1, 5):
        Path(f"disks/{number}").mkdir(parents=True)
    settings = set_up(vault, "one") | {"ESKER_DISK": os.path.abspath("disks/{1...4}"), "ESKER_ALLOW_SHARED_DEVICE": "true"}
    vault.seal()
    with gateway(settings) as server:
        server.store.create("early")
        server.assert_locked("PUT", "/early/a", TEXT)
        vault.unseal()
        server.await_renewed()
        server.fill()
        assert "wraps 1 key for 1 gateway" in server.run("admin status").stdout
        vault.seal()
        server.finding("key_locked", "Vault is sealed")
        assert [key["locked_on"] for key in server.json("admin key list")["keys"]] == [["this server"]]
        server.assert_locked("GET", "/data/large")
        vault.unseal()
        server.assert_reads()
    assert_absent("disks/**/*", TEXT)


def new_ca(vault: Vault) -> None:
    def trust(source: str) -> None:
        Path("copy").write_bytes((TLS_FILES / source).read_bytes())
        Path("copy").replace("ca.pem")

    set_up(vault, "one")
    vault.call("sys/auth/approle", type="approle")
    vault.call("auth/approle/role/esker", role_id="the-role", token_policies=["esker"])
    secret_id = vault.send("POST", "auth/approle/role/esker/secret-id")["data"]["secret_id"]
    trust("authority.pem")
    with gateway(login(vault, "approle:the-role", secret_id) | {"ESKER_KEY_SERVICE_CA_FILE": "ca.pem"}) as server:
        server.fill()
        trust("self-signed.pem")
        server.finding("key_locked", "--key-service-ca-file")
        server.assert_locked("GET", "/data/small")
        trust("authority.pem")
        server.assert_reads()


def log_lines(text: str) -> list[str]:
    return [line for line in Path("esker.log").read_text().splitlines() if text in line]


def revocation(vault: Vault) -> None:
    with gateway(set_up(vault, "one", "two")) as server:
        server.fill()
        server.run("admin key activate two")
        allow(vault, "two")
        server.finding("key_locked", "transit/decrypt/one with 403")
        server.assert_locked("GET", "/data/small")
        server.fill("later")
        server.assert_reads("later")
        assert "is locked on this server" in server.run("admin key activate one", 1).output
        job = server.json("admin key rewrap --from one --detach")["id"]
        eventually("the job waits", lambda: log_lines('error="The key one is locked'))
        vault.seal()
        server.finding("key_locked", "the key two")
        vault.unseal()
        allow(vault, "one", "two")
        eventually("the job ends", lambda: server.json(f"job show {job}")["changed"] == len(BODIES))
        assert server.json(f"job show {job}")["failed"] == 0
        allow(vault, "two")
        server.finding("key_locked", "transit/decrypt/one with 403")
        server.assert_reads()


def swapped(vault: Vault) -> None:
    settings = set_up(vault, "one")
    lines = [Path("ring").read_text().split(), as_operator(vault, "new two --wrap transit/one").stdout.split()]
    lines[0][-1], lines[1][-1] = lines[1][-1], lines[0][-1]
    Path("swapped").write_text("".join(" ".join(line) + "\n" for line in lines))
    with gateway(settings) as server:
        server.fill()
    assert "the new key two can't be used" in server.refusal("swapped")
    Path("known").write_text(" ".join(lines[0]) + "\n")
    with gateway(settings | {"ESKER_KEY_RING": "known"}) as server:
        assert [key["name"] for key in server.json("admin key list")["keys"]] == ["one"]
        server.finding("key_locked", "does not match the fingerprint")
        server.assert_locked("GET", "/data/small")
        server.assert_locked("PUT", "/data/new", TEXT)
    assert as_operator(vault, "check swapped", 1).stdout.count("does not match the fingerprint") == 2
    assert not as_operator(vault, "wrap swapped --wrap transit/one", 1).stdout


def mistyped(vault: Vault) -> None:
    settings = set_up(vault, "one")
    *start, fingerprint, ciphertext = Path("ring").read_text().split()
    Path("mistyped").write_text(" ".join([*start, fingerprint[::-1], ciphertext]))
    vault.seal()
    with gateway(settings | {"ESKER_KEY_RING": "mistyped"}) as server:
        server.store.create("early")
        vault.unseal()
        server.finding("key_locked", "does not match the fingerprint")
        server.assert_locked("PUT", "/early/a", TEXT)
    # Each refusal names the next step.
    assert "the name is used up" in server.refusal("ring")
    Path("ring").write_text(as_operator(vault, "new two --wrap transit/one").stdout)
    assert "--allow-missing-keys" in server.refusal("ring")
    with gateway(settings | {"ESKER_ALLOW_MISSING_KEYS": "true"}) as server:
        assert server.store.send("PUT", "/early/a", TEXT).status == 503
        server.run("admin key activate two")
        server.fill()
    with gateway(settings) as server:
        server.assert_reads()
        assert [(key["name"], key["envelopes"]) for key in server.json("admin key list")["keys"]] == [("one", 0), ("two", len(BODIES))]
        assert not server.json("admin status")["findings"]
    assert_absent("esker-data/**/*", TEXT)


def hanging(vault: Vault) -> None:
    settings, process = set_up(vault, "one", "two"), int(Path("vault.pid").read_text())
    with gateway(settings | {"ESKER_KEY_LEASE": "30s"}) as server:
        os.kill(process, signal.SIGSTOP)
        server.finding("key_service_failing", "timed out")
        assert log_lines("the key works for another")
        server.fill()
        server.assert_reads()
        assert server.json("admin status")["healthy"]
        server.finding("key_locked", "the key one")
        server.assert_locked("GET", "/data/small")
    with gateway(settings) as server:
        server.assert_locked("PUT", "/data/new", TEXT)
        server.run("user add anna")
        os.kill(process, signal.SIGCONT)
        server.assert_reads()


def restore(vault: Vault) -> None:
    settings = set_up(vault, "one")
    with gateway(settings) as server:
        server.fill()
        vault.seal()
        server.finding("key_locked")
        server.run("backup backups")
    assert_absent("backups/**/*", TEXT)
    run([ESKER, "restore", "backups", "--identity-key", "esker-data/identity.key", "--data-dir", "restored-data"], {})
    with gateway(settings, "restored") as server:
        server.assert_locked("GET", "/data/small")
        vault.unseal()
        server.assert_reads()
        vault.call("transit/keys/one/config", deletion_allowed=True)
        vault.send("DELETE", "transit/keys/one")
        server.finding("key_locked", "if it was deleted")
    with gateway({"ESKER_KEY_RING": "escrow-one"}, "restored") as server:
        server.assert_reads()


def cluster(vault: Vault) -> None:
    def is_unanswered(node: Gateway, peer: str) -> bool:
        # It may fail while a leader is elected.
        done = node.run("admin key list --json", None)
        return not done.code and json.loads(done.stdout)["unanswered"] == [peer]

    settings = set_up(vault, "one", "two")
    allow(vault, "one", policy="narrow")
    with ExitStack() as stack:
        peers = [f"127.0.0.1:{stack.enter_context(own_port())}" for _ in range(3)]
        shared = {"ESKER_KEY_RING": "ring", "ESKER_PEERS": ",".join(peers), "ESKER_CLUSTER_SECRET": "the secret of the cluster"}
        each = [settings, settings, login(vault, "token", token(vault, "narrow"), "narrow")]
        servers = [launched(shared | own | {"ESKER_CLUSTER_ADDRESS": peer}, f"node{at}") for at, (peer, own) in enumerate(zip(peers, each))]
        last = stack.enter_context(ExitStack())
        nodes = [owner.enter_context(server) for owner, server in zip([stack, stack, last], servers)]
        for node in nodes:
            await_ready(node)
        for node in nodes:
            node.finding("key_locked", f"the key two is locked on {peers[2]}")
            assert [key["locked_on"] for key in node.json("admin key list")["keys"]] == [[], [peers[2]]]
            assert f"is locked on {peers[2]}" in node.run("admin key activate two", 1).output
        allow(vault, "one", "two", policy="narrow")
        nodes[0].await_renewed()
        nodes[0].run("admin key activate two")
        nodes[0].fill()
        nodes[2].assert_reads()
        last.close()
        eventually("the list names the stopped gateway", lambda: is_unanswered(nodes[0], peers[2]))
        assert f"No answer from {peers[2]}" in nodes[0].run("admin key activate one").stdout


def failures(vault: Vault) -> None:
    settings = set_up(vault, "one")
    vault.call("sys/auth/approle", type="approle")
    for changed, expected in [
        ({"ESKER_KEY_SERVICE_SECRET_FILE": "nowhere"}, "--key-service-secret-file nowhere: there is no such file"),
        ({"ESKER_KEY_SERVICE_SECRET_FILE": "ring"}, "one secret and nothing else"),
        ({"ESKER_KEY_SERVICE_LOGIN": "approle:nobody"}, "Check the role"),
        (login(vault, "token", token(vault, "default"), "powerless"), "must allow `update`"),
    ]:
        assert expected in (output := run([ESKER, "admin", "key", "check", "ring"], settings | changed, 1).output), output
    untrusting = {name: value for name, value in settings.items() if name != "ESKER_KEY_SERVICE_CA_FILE"}
    assert "--key-service-ca-file" in (output := run([ESKER, "admin", "key", "check", "ring"], untrusting, 1).output), output
    config = {name.removeprefix("ESKER_").lower(): value for name, value in settings.items()} | {"key_ring": "ring"}
    Path("esker.toml").write_text("".join(f'{name} = "{value}"\n' for name, value in config.items()))
    assert "one: ok" in run([ESKER, "admin", "key", "check", "--config", "esker.toml"], {}).stdout

    escrow = Path("escrow-one").read_text()
    for line, expected in [
        ("new two --wrap transit/misspelt --escrow unused", "Check the transit key's name"),
        ("new two --wrap nowhere/one", "Check the transit engine's mount"),
        ("new two --wrap transit/keys/one", "--wrap takes MOUNT/KEY, not the key's path in Vault: try --wrap transit/one."),
        ("new two --wrap transit/one --escrow escrow-one", "needs a new file"),
    ]:
        done = as_operator(vault, line, 1)
        assert expected in done.output and not done.stdout, done
    assert vault.call("transit/keys?list=true")["data"]["keys"] == ["one"]
    assert Path("escrow-one").read_text() == escrow and not Path("unused").exists()


CASES: list[Callable[[Vault], None]] = [guide, logins, rotation, first_start, sealing, jobs, disks, new_ca]
CASES += [revocation, swapped, mistyped, hanging, restore, cluster, failures]
with unsealed_vault() as started:
    {case.__name__: case for case in CASES}[sys.argv[1]](started)
print("ok")
