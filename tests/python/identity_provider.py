"""An OpenID Connect provider on loopback. OpenSSL makes its keys and signatures."""

import base64
import hashlib
import json
import ssl
import subprocess
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

CERTIFICATES = Path(__file__).resolve().parents[2] / "crates/tls/testdata"


def encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def openssl(*words: str | Path, given: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *words], input=given, capture_output=True, check=True).stdout


def thumbprint(name: str) -> str:
    return hashlib.sha1(ssl.PEM_cert_to_DER_cert((CERTIFICATES / name).read_text())).hexdigest()


class Key:
    """A key pair of a kind: RSA, P-256, P-384 or Ed25519."""

    def __init__(self, path: Path, kind: str) -> None:
        self.path, self.size = path, 48 if kind == "P-384" else 32
        algorithm = ["EC", "-pkeyopt", f"ec_paramgen_curve:{kind}"] if kind.startswith("P-") else [kind]
        openssl("genpkey", "-out", path, "-algorithm", *algorithm)
        der = openssl("pkey", "-in", path, "-pubout", "-outform", "DER")
        self.public = {"kid": path.name, "use": "sig"}
        if kind == "RSA":
            self.public |= {"kty": "RSA", "n": encode(der[-261:-5]), "e": encode(der[-3:])}
        elif kind == "Ed25519":
            self.public |= {"kty": "OKP", "crv": kind, "x": encode(der[-32:])}
        else:
            point = der[-2 * self.size:]
            self.public |= {"kty": "EC", "crv": kind, "x": encode(point[:self.size]), "y": encode(point[self.size:])}

    def sign(self, algorithm: str, message: bytes) -> bytes:
        if algorithm == "EdDSA":
            file = self.path.with_suffix(".message")
            file.write_bytes(message)
            return openssl("pkeyutl", "-sign", "-rawin", "-inkey", self.path, "-in", file)
        pss = ["-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:digest"] if algorithm[0] == "P" else []
        signed = openssl("dgst", f"-sha{algorithm[2:]}", "-sign", self.path, *pss, given=message)
        if algorithm[0] != "E":
            return signed
        # From two integers in DER to two of a fixed size.
        end = 4 + signed[3]
        return b"".join(half.lstrip(b"\0").rjust(self.size, b"\0") for half in (signed[4:end], signed[end + 2:]))


class Handler(BaseHTTPRequestHandler):
    server: "Provider"

    def do_GET(self) -> None:
        self.server.requests += 1
        body = json.dumps({
            "/realm/.well-known/openid-configuration": self.server.discovery,
            "/realm/keys": {"keys": [key.public for key in self.server.keys]},
        }[self.path]).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class Provider(ThreadingHTTPServer):
    """Its chain has its authority, and also a certificate that signed nothing."""

    def __init__(self, folder: Path, keys: list[Key]) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        chain = folder / "chain.pem"
        chain.write_text("".join((CERTIFICATES / f"{name}.pem").read_text() for name in ("server", "authority", "self-signed")))
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(chain, CERTIFICATES / "server.key")
        self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.keys, self.requests = keys, 0
        self.name = f"127.0.0.1:{self.server_port}/realm"
        self.url = f"https://{self.name}"
        self.discovery = {"issuer": self.url, "jwks_uri": f"{self.url}/keys"}
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def token(self, key: Key | None = None, algorithm: str = "RS256", header: dict | None = None, **claims: Any) -> str:
        key = key or self.keys[0]
        head = {"alg": algorithm, "kid": key.public["kid"]} | (header or {})
        usual = {"iss": self.url, "sub": "anna", "aud": "esker", "exp": time.time() + 600, "groups": ["all", "staff"]}
        message = ".".join(encode(json.dumps(part).encode()) for part in (head, usual | claims))
        return f"{message}.{encode(key.sign(algorithm, message.encode()))}"
