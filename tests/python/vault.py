"""A real Vault on loopback, which keeps its data in memory."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from peers import application, own_port, serving
from stores import TLS_FILES, Store, eventually

# One of its libraries would look for the desktop's key ring.
VARIABLES = {"DBUS_SESSION_BUS_ADDRESS": "disabled:"}


class Vault:
    def __init__(self, server: Store) -> None:
        self.server, self.root = server, ""
        made = self.call("sys/init", secret_shares=1, secret_threshold=1)
        self.root, self.unseal_key = made["root_token"], made["keys"][0]

    def call(self, path: str, token: str = "", **fields: Any) -> Any:
        """Writes the fields, or reads if there are none."""
        method, body = ("POST", json.dumps(fields)) if fields else ("GET", "")
        return self.send(method, path, body, token)

    def send(self, method: str, path: str, body: str = "", token: str = "") -> Any:
        return json.loads(self.server.ok(method, f"/v1/{path}", body, {"x-vault-token": token or self.root}).body or "null")

    def seal(self) -> None:
        self.send("POST", "sys/seal")

    def unseal(self) -> None:
        self.call("sys/unseal", key=self.unseal_key)
        eventually("Vault is active", lambda: self.server.send("GET", "/v1/sys/health").status == 200)


@contextmanager
def unsealed_vault() -> Iterator[Vault]:
    """Its process id is in `vault.pid`."""
    with own_port() as port:
        server = Store(f"https://127.0.0.1:{port}")
        tls = {"tls_cert_file": str(TLS_FILES / "server.pem"), "tls_key_file": str(TLS_FILES / "server.key")}
        settings = {"storage": {"inmem": {}}, "listener": {"tcp": {"address": f"127.0.0.1:{port}", **tls}}, "api_addr": server.url}
        Path("vault.json").write_text(json.dumps(settings | {"disable_mlock": True, "disable_clustering": True, "pid_file": "vault.pid"}))
        with serving("vault", [application("vault"), "server", "-config=vault.json"], VARIABLES, server, "/v1/sys/init"):
            vault = Vault(server)
            vault.unseal()
            yield vault
