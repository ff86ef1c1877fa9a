"""Installs each file of a release as a user would, and runs the README's commands against it.

Takes the release's folder, its version and architectures; `cargo xtask dist --check` passes them. Everything runs outside the
checkout and without Rust. Another architecture than this machine's runs under qemu. The commands come from docs/start/install.md.
"""

import contextlib
import hashlib
import itertools
import json
import os
import platform
import random
import re
import shlex
import shutil
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from pathlib import Path

from common import client
from peers import inline_code

ARTIFACTS, VERSION, ARCHITECTURES = Path(sys.argv[1]).resolve(), sys.argv[2], sys.argv[3:]
HELM, DEBIAN = os.environ["ESKER_HELM"], os.environ["DEBIAN_IMAGE"]
README = Path(__file__).resolve().with_name("readme.py")
PAGE = "start/install.md"
GLIBC = (2, 28)
DEBIAN_NAMES = {"x86_64": "amd64", "aarch64": "arm64"}
ACCESS_KEY, SECRET_KEY = "release-check", os.urandom(16).hex()
SETTINGS = {
    "ESKER_ROOT_ACCESS_KEY": ACCESS_KEY,
    "ESKER_ROOT_SECRET_KEY": SECRET_KEY,
    "AWS_ACCESS_KEY_ID": ACCESS_KEY,
    "AWS_SECRET_ACCESS_KEY": SECRET_KEY,
    "AWS_DEFAULT_REGION": "us-east-1",
    "AWS_EC2_METADATA_DISABLED": "true",
}
SERVER = ["server", "--new-buckets", "versioned"]
TIMEOUT_SECONDS = 600


def run(*command, **options) -> str:
    return subprocess.check_output(command, text=True, timeout=TIMEOUT_SECONDS, **options).strip()


def isolate():
    """Leaves only the programs that the checks use on the PATH, and none of the caller's settings but Docker's."""
    tools = Path("tools").resolve()
    tools.mkdir()
    names = ["date", "docker", "gzip", "install", "readelf", "sha256sum", "skopeo", "sleep", "tar"]
    for name in names + [f"qemu-{name}-static" for name in ARCHITECTURES if name != platform.machine()]:
        (tools / name).symlink_to(shutil.which(name))
    docker = {name: value for name, value in os.environ.items() if name.startswith("DOCKER_")}
    os.environ.clear()
    os.environ.update(SETTINGS, **docker, PATH=str(tools), HOME=os.getcwd(), PYTHONDONTWRITEBYTECODE="1")


def artifact(pattern: str) -> Path:
    found = list(ARTIFACTS.glob(pattern))
    assert len(found) == 1, f"expected one {pattern} in {ARTIFACTS}, found {found}; pass the same --arch as for the build"
    return found[0]


def wait_until(condition, what: str):
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting until {what}"
        # sleep: another process can only be polled.
        time.sleep(0.3)


def connect(address: str, console: str, is_running):
    """Waits for a server, and points the clients at it."""

    def is_ready():
        assert is_running(), "the server has exited"
        with contextlib.suppress(OSError), urllib.request.urlopen(f"http://{console}/health/ready", timeout=10):
            return True

    wait_until(is_ready, "the server is ready")
    os.environ["AWS_ENDPOINT_URL"] = f"http://{address}"


@contextlib.contextmanager
def process(esker: list, *options: str):
    with socket.create_server(("127.0.0.1", 0)) as one, socket.create_server(("127.0.0.1", 0)) as other:
        address, console = (f"127.0.0.1:{listener.getsockname()[1]}" for listener in (one, other))
    command = [*esker, *SERVER, "--address", address, "--console-address", console, *options]
    with open("log", "w") as log, subprocess.Popen(command, cwd=tempfile.mkdtemp(dir="."), stdout=log, stderr=log) as server:
        try:
            connect(address, console, lambda: server.poll() is None)
            yield
            server.terminate()
            assert server.wait(TIMEOUT_SECONDS) == 0
        except BaseException:
            server.kill()
            print(Path("log").read_text())
            raise


@contextlib.contextmanager
def container(*arguments: str):
    options = [f"--env={name}" for name in [*SETTINGS, "AWS_ENDPOINT_URL=http://127.0.0.1:9000"]]
    name = run("docker", "create", "--pull=never", "-p127.0.0.1::9000", "-p127.0.0.1::9001", *options, *arguments)
    try:
        run("docker", "start", name)
        addresses = [run("docker", "port", name, port) for port in ("9000", "9001")]
        connect(*addresses, lambda: inspect(name)["State"]["Running"])
        yield name
    except BaseException:
        print(run("docker", "logs", name))
        raise
    finally:
        run("docker", "rm", "--force", "--volumes", name)


def inspect(name: str) -> dict:
    return json.loads(run("docker", "inspect", name))[0]


def copy_from(name: str, path: str) -> Path:
    run("docker", "cp", f"{name}:{path}", ".")
    return Path(Path(path).name)


class Build:
    """The files of one architecture."""

    def __init__(self, architecture: str):
        self.architecture = architecture
        self.stem = f"esker-{VERSION}-linux-{architecture}"
        self.home = Path(architecture).resolve()
        self.home.mkdir()
        self.binary = self.home / self.stem / "esker"
        self.emulator, self.mounts = [], []
        if architecture != platform.machine():
            qemu, libraries = os.path.realpath(shutil.which(f"qemu-{architecture}-static")), f"/usr/{architecture}-linux-gnu"
            self.emulator = [qemu, "-L", libraries]
            self.mounts = [f"--volume={path}:{path}:ro" for path in (qemu, libraries)]
        self.esker = [*self.emulator, self.binary]

    def documented(self, marker: str, file: Path, version: str) -> str:
        """The page's command that installs this file from the current directory. Each format spells the version its own way."""
        command = inline_code(PAGE, marker).replace("VERSION", version).replace("ARCH", self.architecture)
        assert file.name in command, f"{PAGE} does not name {file.name}: {command}"
        (self.home / file.name).symlink_to(file)
        return command.replace("sudo ", "")

    def walk_through(self, esker: list, binary: Path, licences: Path):
        assert binary.read_bytes() == self.binary.read_bytes(), "the binary differs from the tarball's"
        assert "Tokio Contributors" in licences.read_text()
        assert run(*esker, "--version").split()[:2] == ["esker", VERSION]
        wrapper = Path("wrapper").resolve()
        wrapper.write_text(f'#!/bin/sh\nexec {shlex.join(map(str, esker))} "$@"\n')
        wrapper.chmod(0o755)
        assert run(sys.executable, README, ACCESS_KEY, SECRET_KEY, wrapper).endswith("ok")

    def walk_through_container(self, name: str, emulator: list):
        licences = copy_from(name, "/usr/share/doc/esker/THIRD-PARTY-LICENSES")
        self.walk_through(["docker", "exec", name, *emulator, "/usr/bin/esker"], copy_from(name, "/usr/bin/esker"), licences)

    def tarball(self):
        command, folder = self.documented("tar -xf", artifact(f"{self.stem}.tar.gz"), VERSION), self.home / "bin"
        assert command.endswith(" /usr/local/bin"), f"this could install outside the scratch folder: {command}"
        folder.mkdir()
        run(command.replace("/usr/local/bin", "bin"), shell=True, cwd=self.home)
        esker = [*self.emulator, folder / "esker"]
        with process(esker):
            self.walk_through(esker, esker[-1], self.binary.with_name("THIRD-PARTY-LICENSES"))

    def glibc(self):
        elf = run("readelf", "--wide", "--dynamic", "--version-info", self.binary)
        newest = max(tuple(map(int, version.split("."))) for version in re.findall(r"Name: GLIBC_(\S+)", elf))
        assert newest <= GLIBC, f"the binary needs glibc {newest}"
        for library in re.findall(r"Shared library: \[(.*)\]", elf):
            assert re.match(r"lib(c|m|dl|pthread|rt|util)\.so|ld-linux", library), f"{library} is not part of glibc"

    def wheel(self):
        venv = Path(f"venv-{self.architecture}").resolve()
        tag = f"manylinux_{GLIBC[0]}_{GLIBC[1]}_{self.architecture}"
        run(sys.executable, "-m", "venv", venv)
        folder = venv / "foreign" if self.emulator else venv
        options = ["--platform", tag, "--no-deps", "--target", folder] if self.emulator else []
        wheel = artifact(f"*-py3-none-{tag}.whl")
        pip, *arguments = self.documented(".whl", wheel, wheel.name.split("-")[1]).split()
        run(venv / "bin" / pip, *arguments, "--no-index", *options, cwd=self.home)
        esker = [*self.emulator, folder / "bin/esker"]
        with process(esker):
            self.walk_through(esker, esker[-1], next(folder.rglob("THIRD-PARTY-LICENSES")))

    def package(self):
        """Starts the server with the package's user, settings and command."""
        package = artifact(f"esker_*_{DEBIAN_NAMES[self.architecture]}.deb")
        if self.emulator:
            install = f"dpkg --install --force-architecture --force-depends {package.name}"
        else:
            install = self.documented(".deb", package, package.name.split("_")[1])
        script = f"""
            {install}
            test -s /usr/share/man/man1/esker-server.1.gz
            install -d -o esker /var/lib/esker
            sed -i s/127.0.0.1/0.0.0.0/ /etc/esker/esker.toml
            exec runuser -u esker -- "$@" $(sed -n s/^ExecStart=//p /lib/systemd/system/esker.service)
        """
        with container(*self.mounts, f"--volume={package}:/{package.name}:ro", DEBIAN, "sh", "-ec", script, "sh", *self.emulator) as name:
            self.walk_through_container(name, self.emulator)

    def image(self):
        archive, image = artifact(f"{self.stem}.oci.tar"), f"esker:{VERSION}"
        # This reads it as an OCI archive, and verifies every digest.
        run("skopeo", "copy", f"oci-archive:{archive}", f"dir:oci-{self.architecture}")
        earlier = run("docker", "images", "--quiet", image)
        assert run("docker", "load", "--quiet", "--input", archive).endswith(image)
        # The emulator gets no libraries, so that it uses the image's.
        qemu = self.emulator[:1]
        start = [self.mounts[0], "--no-healthcheck", "--entrypoint", *qemu, image, "/usr/bin/esker"] if qemu else [image]
        try:
            assert inspect(image)["Architecture"] == DEBIAN_NAMES[self.architecture]
            if not qemu:
                command = [image if word == "esker" else word for word in inline_code(PAGE, "docker run").split()]
                assert run(*command) == run(*self.esker, "--version")
            with container("--read-only", "--cap-drop=ALL", *start, *SERVER) as name:
                self.walk_through_container(name, qemu)
                run("docker", "exec", name, *qemu, *inspect(image)["Config"]["Healthcheck"]["Test"][1:])
                assert copy_from(name, "/etc/ssl/certs/ca-certificates.crt").read_text().count("BEGIN CERTIFICATE") > 50
        finally:
            # The user may have had an image of this name, even this one.
            if run("docker", "images", "--quiet", image) != earlier:
                run("docker", "image", "rm", image)
                if earlier:
                    run("docker", "tag", earlier, image)

    def bill_of_materials(self):
        bill = json.loads(artifact(f"{self.stem}.cdx.json").read_text())
        assert bill["metadata"]["component"]["version"] == VERSION
        listed = {(component["name"], component["version"]) for component in bill["components"]}
        linked = set(re.findall(r"^(\S+) v(\d\S+) \(", self.binary.with_name("THIRD-PARTY-LICENSES").read_text(), re.MULTILINE))
        assert linked and linked <= listed, linked - listed


def data_moves(writer: Build, reader: Build):
    """Checksums and erasure coding use each processor's own instructions. A disk is lost on the way, so that parity is read."""
    disks = Path(tempfile.mkdtemp(dir=".")).resolve()
    for number in range(1, 5):
        (disks / f"d{number}").mkdir()
    options = ["--disk", f"{disks}/d{{1...4}}", "--allow-shared-device", "true"]
    bodies = [random.Random(size).randbytes(size) for size in (0, 100, 100_000, *range(300_000, 300_008))]
    key = {"Bucket": "moved", "Key": "key"}
    with process(writer.esker, *options):
        s3 = client()
        s3.create_bucket(Bucket="moved")
        versions = [s3.put_object(**key, Body=body)["VersionId"] for body in bodies]
        history = s3.list_object_versions(Bucket="moved")["Versions"]
    shutil.rmtree(disks / "d4")
    with process(reader.esker, *options):
        s3 = client()
        assert s3.list_object_versions(Bucket="moved")["Versions"] == history
        for version, body in zip(versions, bodies, strict=True):
            reply = s3.get_object(**key, VersionId=version)
            assert (reply["Body"].read(), reply["ETag"]) == (body, f'"{hashlib.md5(body).hexdigest()}"')
        s3.put_object(**key, Body=bodies[2])
        assert s3.get_object(**key)["Body"].read() == bodies[2]


def main():
    isolate()
    verified = run("sha256sum", "--check", "--strict", "SHA256SUMS", cwd=ARTIFACTS).splitlines()
    assert set(verified) == {f"{name}: OK" for name in os.listdir(ARTIFACTS) if name != "SHA256SUMS"}, "a file has no checksum"
    assert re.search(rf'image: "?esker:{re.escape(VERSION)}"?\n', run(HELM, "template", artifact(f"esker-{VERSION}.tgz")))
    print("ok: checksums and chart")
    builds = [Build(architecture) for architecture in ARCHITECTURES]
    for build in builds:
        for check in (build.tarball, build.glibc, build.bill_of_materials, build.wheel, build.package, build.image):
            check()
            print(f"ok: {build.architecture} {check.__name__.replace('_', ' ')}")
    for writer, reader in itertools.permutations(builds, 2):
        data_moves(writer, reader)
        print(f"ok: {reader.architecture} opens data that {writer.architecture} wrote")
    if len(builds) == 1:
        print("not run: moving data between architectures, which needs both")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        os.chdir(scratch)
        main()
