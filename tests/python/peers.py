"""The sources of imports, and mc. They get an environment of their own, and know no host but the test's."""

import base64
import json
import os
import re
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from tempfile import NamedTemporaryFile
from textwrap import dedent
from threading import Thread
from typing import Any

from stores import CA_FILE, TLS_FILES, Store, eventually

DOCS = Path(__file__).resolve().parents[2] / "docs"
ROOT_KEYS = ("sourceroot", "source-root-secret")
KMS_KEY = "source-key"
NO_CALLS_HOME = {"MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "MINIO_CALLHOME_ENABLE": "off", "AWS_EC2_METADATA_DISABLED": "true"}
# The AWS provider computes for half a minute before it does anything.
RUN_SECONDS_MAX = 240


def environment(variables: Mapping[str, str]) -> dict[str, str]:
    """For a program whose home is the current directory."""
    return {"PATH": os.environ["PATH"], "HOME": os.getcwd(), "TZ": "UTC", **NO_CALLS_HOME, **variables}


@dataclass(frozen=True)
class Finished:
    code: int
    stdout: str
    # Both streams.
    output: str


def run(command: list[str], variables: Mapping[str, str], code: int | None = 0, stdin: str = "") -> Finished:
    """Runs a program, which must exit with this code."""
    done = subprocess.run(command, env=environment(variables), input=stdin, capture_output=True, text=True, timeout=RUN_SECONDS_MAX, check=False)
    assert code in (None, done.returncode), f"{command} exited with {done.returncode}\n{done.stdout}{done.stderr}"
    return Finished(done.returncode, done.stdout, done.stdout + done.stderr)


def code_blocks(page: str, language: str, section: str = "") -> list[str]:
    """The examples of a page in docs/, or of one of its sections."""
    text = (DOCS / page).read_text(encoding="utf-8")
    text = text.split(f"\n## {section}\n")[1].split("\n## ")[0] if section else text
    return [dedent(block) for block in re.findall(rf"^ *```{language}\n(.*?)^ *```", text, re.MULTILINE | re.DOTALL)]


def inline_code(page: str, marker: str) -> str:
    """The one command with this marker in the sentences and tables of a page in docs/."""
    text = re.sub(r"```.*?```", "", (DOCS / page).read_text(encoding="utf-8"), flags=re.DOTALL)
    found = {code for code in re.findall(r"`(.*?)`", text.replace("\n", " ")) if marker in code}
    assert len(found) == 1, f"{page} has {len(found)} inline commands with {marker!r}"
    return found.pop()


class Mc:
    """MinIO's client, with these aliases instead of its default ones."""

    def __init__(self, **stores: Store) -> None:
        aliases = {
            name: {"url": it.url, "accessKey": it.access_key, "secretKey": it.secret_key, "api": "s3v4", "path": "auto"}
            for name, it in stores.items()
        }
        Path(".mc").mkdir(exist_ok=True)
        Path(".mc/config.json").write_text(json.dumps({"version": "10", "aliases": aliases}))
        self.variables = {"MC_CONFIG_DIR": str(Path(".mc").resolve()), "SSL_CERT_FILE": str(CA_FILE)}

    def __call__(self, line: str, *more: str, code: int = 0, stdin: str = "") -> str:
        """Returns the output, with errors if it is to fail."""
        done = run(["mc", *line.split(), *more], self.variables, code, stdin)
        return done.output if code else done.stdout

    def json(self, line: str, *more: str) -> list[Any]:
        return [json.loads(row) for row in self(f"--json {line}", *more).splitlines()]

    @contextmanager
    def running(self, line: str) -> Iterator[Callable[[], list[Any]]]:
        """Runs an endless command until the block ends. Yields a function that returns its lines of JSON so far."""
        with NamedTemporaryFile(dir=".") as output:
            child = subprocess.Popen(["mc", "--json", *line.split()], env=environment(self.variables), stdin=subprocess.DEVNULL, stdout=output)

            def rows() -> list[Any]:
                text = Path(output.name).read_text(encoding="utf-8")
                assert child.poll() is None, f"mc {line} has ended: {text}"
                # The last line may be incomplete.
                return [json.loads(row) for row in text.split("\n")[:-1]]

            try:
                yield rows
            finally:
                child.kill()
                child.wait()


@contextmanager
def own_port() -> Iterator[int]:
    """A port of 127.0.0.1 that the kernel gives to nobody else. A server can still listen on it, since this socket does not."""
    with socket.socket() as claim:
        claim.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        claim.bind(("127.0.0.1", 0))
        yield claim.getsockname()[1]


@contextmanager
def webhook() -> Iterator[tuple[str, list[Any]]]:
    """Accepts messages until the block ends. Yields its URL, and the list that it adds them to."""
    messages: list[Any] = []

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            messages.append(json.loads(self.rfile.read(int(self.headers["content-length"]))))
            self.send_response(204)
            self.end_headers()

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/events", messages
        finally:
            server.shutdown()


def application(name: str) -> str:
    """The path of a program from the folder of applications."""
    assert "ESKER_APPLICATIONS" in os.environ, f"ESKER_APPLICATIONS must name the folder that has {name}; see docs/developing.md"
    return str(Path(os.environ["ESKER_APPLICATIONS"]) / name)


@contextmanager
def serving(name: str, command: list[str], variables: Mapping[str, str], store: Store, health: str = "/") -> Iterator[Store]:
    """Runs a server until the block ends."""
    with running(name, command, variables, lambda: store.send("GET", health).status == 200):
        yield store


@contextmanager
def running(name: str, command: list[str], variables: Mapping[str, str], has_started: Callable[[], bool]) -> Iterator[None]:
    """Runs a program until the block ends."""
    log = Path(f"{name}.log")
    with log.open("w") as output:
        server = subprocess.Popen(command, env=environment(variables), stdin=subprocess.DEVNULL, stdout=output, stderr=output)

    def is_ready() -> bool:
        assert server.poll() is None, f"{name} has ended"
        return has_started()

    try:
        eventually(f"{name} is ready", is_ready)
        yield
    except BaseException:
        print(f"--- the last lines of {name} ---", *log.read_text().splitlines()[-20:], sep="\n", file=sys.stderr)
        raise
    finally:
        server.kill()
        server.wait()


@contextmanager
def minio(name: str = "minio", scheme: str = "http", port: int | None = None, flags: tuple[str, ...] = (), **settings: str) -> Iterator[Store]:
    """Root of a MinIO with one drive and a key for encryption. With the name and the port of an earlier one, it is that again."""
    certificates = Path(f"{name}-certs")
    certificates.mkdir(exist_ok=True)
    if scheme == "https":
        (certificates / "public.crt").symlink_to(TLS_FILES / "server.pem")
        (certificates / "private.key").symlink_to(TLS_FILES / "server.key")
    variables = {
        "MINIO_ROOT_USER": ROOT_KEYS[0],
        "MINIO_ROOT_PASSWORD": ROOT_KEYS[1],
        "MINIO_KMS_SECRET_KEY": f"{KMS_KEY}:{base64.b64encode(bytes(32)).decode()}",
        # It would reserve gigabytes of memory, and refuse a drive on the root file system.
        "MINIO_CI_CD": "on",
        **settings,
    }
    # Whatever its address, it also listens on 127.0.0.1, and shares the port with any other MinIO.
    with own_port() as free:
        port = port or free
        command = ["minio", *flags, "server", "--certs-dir", str(certificates), "--address", f"127.0.0.1:{port}", f"{name}-data"]
        # It lists buckets before it has loaded its users and the buckets' settings. This check waits for both.
        with serving(name, command, variables, Store(f"{scheme}://127.0.0.1:{port}", *ROOT_KEYS), "/minio/health/cluster") as store:
            yield store


@contextmanager
def other_esker(*flags: str, console_port: int = 0) -> Iterator[Store]:
    """Root of a second server from the binary under test."""
    variables = {"ESKER_ROOT_ACCESS_KEY": ROOT_KEYS[0], "ESKER_ROOT_SECRET_KEY": ROOT_KEYS[1]}
    with own_port() as port:
        command = [os.environ["ESKER_BIN"], "server", "--data-dir", "esker-data", *flags]
        command += ["--address", f"127.0.0.1:{port}", "--console-address", f"127.0.0.1:{console_port}"]
        with serving("esker", command, variables, Store(f"http://127.0.0.1:{port}", *ROOT_KEYS)) as store:
            yield store


@contextmanager
def seaweedfs() -> Iterator[Store]:
    """The administrator of a SeaweedFS in one process. One of the first writes waits 20 seconds for its master to warm up."""
    identity = {"name": "root", "credentials": [{"accessKey": ROOT_KEYS[0], "secretKey": ROOT_KEYS[1]}], "actions": ["Admin"]}
    Path("weed.json").write_text(json.dumps({"identities": [identity]}))
    Path("weed-data").mkdir()
    with ExitStack() as stack:
        command = ["weed", "server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-dir=weed-data", "-master.telemetry=false"]
        command += ["-master.volumeSizeLimitMB=64", "-volume.max=100", "-volume.minFreeSpace=0"]
        command += ["-s3", "-s3.config=weed.json", "-s3.port.iceberg=0", "-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock"]
        ports = {name: stack.enter_context(own_port()) for name in ["master", "volume", "filer", "s3"]}
        for name, port in ports.items():
            # Its parts talk through sockets in /tmp that are named after these ports. With fixed ports they would reach the
            # parts of a SeaweedFS in another network namespace.
            grpc = stack.enter_context(own_port())
            stack.callback(Path(f"/tmp/seaweedfs-{name}-grpc-{grpc}.sock").unlink, missing_ok=True)
            command += [f"-{name}.port={port}", f"-{name}.port.grpc={grpc}"]
        yield stack.enter_context(serving("weed", command, {}, Store(f"http://127.0.0.1:{ports['s3']}", *ROOT_KEYS)))
