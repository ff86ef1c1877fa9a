"""Measures thin versions on real files: what they take beside MinIO and restic, and what they cost.

    python3 benches/thin.py target/dist/esker

It needs curl, git, minio and restic, and runs in a network namespace of its own, so that none of
them reaches another host.
"""

import argparse
import hashlib
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple
from urllib.parse import quote

sys.dont_write_bytecode = True

from thin_files import databases, dumps, tars

MIB = 1 << 20
ACCESS_KEY, SECRET_KEY = "benchmark", "benchmark-secret"
ENVIRONMENT = {
    "PATH": os.environ["PATH"],
    "ESKER_ROOT_ACCESS_KEY": ACCESS_KEY,
    "ESKER_ROOT_SECRET_KEY": SECRET_KEY,
    "MINIO_ROOT_USER": ACCESS_KEY,
    "MINIO_ROOT_PASSWORD": SECRET_KEY,
    "MINIO_UPDATE": "off",
    "MINIO_CALLHOME_ENABLE": "off",
    "MINIO_BROWSER": "off",
    # Otherwise it refuses a drive on the root file system.
    "MINIO_CI_CD": "1",
    "MINIO_COMPRESSION_ENABLE": "on",
    "MINIO_COMPRESSION_EXTENSIONS": "*",
    "MINIO_COMPRESSION_MIME_TYPES": "*",
    "RESTIC_PASSWORD": SECRET_KEY,
}
CURL = ["curl", "--silent", "--show-error", "--fail-with-body"]
CURL += ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{ACCESS_KEY}:{SECRET_KEY}"]
CURL += ["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
VERSIONED = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
SETTINGS = [["history"], ["compress"], ["compress", "history"]]
TURNS = 7


class Scale(NamedTuple):
    states: int
    file_bytes: int
    large_bytes: int
    long_states: int
    long_bytes: int
    turn_bytes: int


FULL = Scale(30, 10 * MIB, 1024 * MIB, 1000, 2 * MIB, 256 * MIB)
BRIEF = Scale(4, 2 * MIB, 16 * MIB, 20, MIB // 4, 4 * MIB)


class Version(NamedTuple):
    url: str
    size: int
    sha256: str


def run(*command: str | Path) -> str:
    done = subprocess.run(command, env=ENVIRONMENT, check=False, capture_output=True, text=True)
    if done.returncode != 0:
        raise SystemExit(f"{command[0]} failed: {done.stderr}{done.stdout}")
    return done.stdout


def until(what: str, is_reached: Callable[[], bool], seconds: int = 120) -> None:
    deadline = time.monotonic() + seconds
    while not is_reached():
        if time.monotonic() > deadline:
            raise SystemExit(f"{what}: not within {seconds} s")
        # sleep: other processes change without telling
        time.sleep(0.2)


def occupied(folder: Path) -> int:
    return int(run("du", "--summarize", "--block-size=1", folder).split()[0])


def judged(text: str, target: str, is_met: bool) -> str:
    return f"{text} ({target})" if is_met else f"**{text} ({target}: missed)**"


class Store:
    """A running server with the versioned bucket `bench`."""

    def __init__(self, pid: int, port: int, data: Path) -> None:
        self.pid, self.port, self.data = pid, port, data
        self.endpoint = f"http://127.0.0.1:{port}"

    def is_ready(self) -> bool:
        return (
            subprocess.run([*CURL, self.endpoint], check=False, capture_output=True).returncode == 0
        )

    def add_bucket(self) -> None:
        run(*CURL, "-X", "PUT", f"{self.endpoint}/bench")
        run(*CURL, "-X", "PUT", "--data", VERSIONED, f"{self.endpoint}/bench?versioning=")

    def put(self, file: Path) -> Version:
        url = f"{self.endpoint}/bench/file"
        version = run(*CURL, "--upload-file", file, "--write-out", "%header{x-amz-version-id}", url)
        with file.open("rb") as content:
            digest = hashlib.file_digest(content, "sha256").hexdigest()
        return Version(f"{url}?versionId={quote(version, safe='')}", file.stat().st_size, digest)

    def memory(self, field: str) -> int:
        lines = Path(f"/proc/{self.pid}/status").read_text().splitlines()
        return next(int(line.split()[1]) * 1024 for line in lines if line.startswith(field))


class Esker(Store):
    def call(self, action: str, *flags: str) -> dict:
        # Some versions of curl sign a query in the order in which it is written.
        query = [f"action={action}", "bucket=bench", *(f"{flag}=true" for flag in sorted(flags))]
        method = "GET" if action == "show" else "POST"
        return json.loads(
            run(*CURL, "-X", method, f"{self.endpoint}/_esker/Thin?{'&'.join(query)}")
        )

    def metric(self, name: str) -> int:
        lines = run("curl", "-fsS", f"http://127.0.0.1:{self.port + 1}/metrics").splitlines()
        return sum(int(line.split()[-1]) for line in lines if line.startswith(name))

    def thin(self, setting: list[str]) -> dict:
        """Runs a pass, and returns its census."""
        self.call("set", *setting)
        self.call("run")
        until("the pass", lambda: not self.call("show")["running"], seconds=3600)
        census = self.call("show")["last"]["census"]
        if census["failed"]:
            raise SystemExit(f"versions could not be rewritten: {census}")
        return census

    def collect(self) -> None:
        """Waits until the garbage is gone, and the segments have not shrunk for five seconds."""
        until("garbage collection", lambda: self.metric("esker_metadata_garbage_entries") == 0)
        sizes = []

        def has_settled() -> bool:
            sizes.append(occupied(self.data / "segments"))
            return sizes[-25:] == [sizes[-1]] * 25

        until("compaction", has_settled, seconds=600)


@contextmanager
def started(command: list[str | Path], data: Path) -> Iterator[int]:
    with data.with_suffix(".log").open("a") as log:
        environment = {**ENVIRONMENT, "HOME": str(data.parent)}
        process = subprocess.Popen(command, env=environment, stdout=log, stderr=log)
        try:
            yield process.pid
        finally:
            process.kill()
            process.wait()


@contextmanager
def esker(binary: Path, data: Path, port: int = 9000) -> Iterator[Esker]:
    command = [binary, "server", "--data-dir", data, "--address", f"127.0.0.1:{port}"]
    command += ["--console-address", f"127.0.0.1:{port + 1}"]
    with started([*command, "--garbage-grace", "0s", "--upkeep-interval", "1s"], data) as pid:
        store = Esker(pid, port, data)
        until("the start of Esker", store.is_ready)
        yield store


@contextmanager
def minio(data: Path, port: int = 9100) -> Iterator[Store]:
    with started(["minio", "server", "--address", f"127.0.0.1:{port}", data], data) as pid:
        store = Store(pid, port, data)
        until("the start of MinIO", store.is_ready)
        yield store


def check(versions: list[Version]) -> None:
    for version in versions:
        with subprocess.Popen([*CURL, version.url], stdout=subprocess.PIPE) as download:
            if hashlib.file_digest(download.stdout, "sha256").hexdigest() != version.sha256:
                raise SystemExit(f"{version.url} has other bytes than were stored")


def stored(census: dict) -> int:
    return sum(census[form]["storedBytes"] for form in ["whole", "compressed", "deltas"])


def size_row(binary: Path, folder: Path, states: Iterator[Path], target: int) -> list[str]:
    """Gives each state to a node for each setting, to MinIO and to restic."""
    with ExitStack() as stack:
        ports = range(9000, 9000 + 2 * len(SETTINGS), 2)
        nodes = [stack.enter_context(esker(binary, folder / str(port), port)) for port in ports]
        peer = stack.enter_context(minio(folder / "minio"))
        restic = ["restic", "--no-cache", "--repo", folder / "restic"]
        run(*restic, "init", "--repository-version", "2")
        versions = {store: [] for store in [*nodes, peer]}
        for store in versions:
            store.add_bucket()
        for state in states:
            run(*restic, "backup", state)
            for store, written in versions.items():
                written.append(store.put(state))
        logical = sum(version.size for version in versions[peer])

        def share(size: int) -> str:
            return f"{100 * size / logical:.1f} %"

        sizes = [stored(node.thin(setting)) for node, setting in zip(nodes, SETTINGS, strict=True)]
        cells = [share(size) for size in sizes]
        cells[0] = judged(cells[0], f"≤ {target} %", 100 * sizes[0] <= target * logical)
        for node in nodes:
            node.collect()
            cells.append(share(occupied(node.data / "segments")))
        for written in versions.values():
            check(written)
        peers = [occupied(peer.data / "bench"), occupied(folder / "restic" / "data")]
        return [f"{logical / MIB:.0f} MiB", *cells, *map(share, peers)]


def sizes(arguments: argparse.Namespace, scale: Scale, folder: Path) -> None:
    count, stride = scale.states, arguments.stride
    files = {
        f"tars, {stride} commits apart": (tars(folder / "tar", count, stride), 7),
        "SQL dumps": (dumps(folder / "dump", count, scale.file_bytes), 9),
        "SQLite files": (databases(folder / "sqlite", count, scale.file_bytes), 15),
    }
    print(f"\n{run('minio', '--version').splitlines()[0]}; {run('restic', 'version')}")
    heads = ["history", "compress", "both"]
    heads = ["files", "size", *heads, *(f"{head}, on disk" for head in heads), "MinIO", "restic"]
    print(f"| {' | '.join(heads)} |\n|---|{'---:|' * (len(heads) - 1)}")
    for name, (states, target) in files.items():
        with tempfile.TemporaryDirectory(dir=folder) as stores:
            cells = size_row(arguments.esker, Path(stores), states, target)
        print(f"| {count} {name} | {' | '.join(cells)} |", flush=True)


def rates(node: Esker, scale: Scale, versions: dict[str, Version], targeted: set[str]) -> None:
    """The versions take turns, in which one connection reads one of them again and again."""
    turns, reads = {name: [] for name in versions}, {}
    for _ in range(TURNS):
        for name, version in versions.items():
            count = max(1, scale.turn_bytes // version.size)
            before = node.metric("esker_storage_read_bytes_total")
            requests = ["--output", os.devnull, version.url] * count
            times = run(*CURL, "--fail-early", "--write-out", "%{time_total}\n", *requests).split()
            turns[name].append(count * version.size / sum(map(float, times)) / 1e6)
            read = node.metric("esker_storage_read_bytes_total") - before
            reads[name] = read / (count * version.size)
    print(
        "\n| GET | MB/s | slowest to fastest turn | stored bytes read for each |\n|---|---:|---:|---:|"
    )
    for name, measured in turns.items():
        rate = statistics.median(measured)
        text = judged(f"{rate:.0f}", "≥ 300", rate >= 300) if name in targeted else f"{rate:.0f}"
        spread = f"{min(measured):.0f} to {max(measured):.0f}"
        print(f"| {name} | {text} | {spread} | {reads[name]:.2f} |", flush=True)


def large(arguments: argparse.Namespace, scale: Scale, folder: Path) -> None:
    with esker(arguments.esker, folder / "node") as node:
        node.add_bucket()
        versions = [node.put(state) for state in dumps(folder / "dump", 4, scale.large_bytes)]
    # A new process, whose peak is not that of the uploads.
    with esker(arguments.esker, folder / "node") as node:
        idle, began = node.memory("VmRSS"), time.monotonic()
        census = node.thin(["history"])
        took, thinning = time.monotonic() - began, node.memory("VmHWM") - idle
        if [census[form]["count"] for form in ["deltas", "compressed", "whole"]] != [2, 1, 1]:
            raise SystemExit(f"the versions don't have the forms that are to be measured: {census}")
        check(versions)
        peak = node.memory("VmHWM") - idle
        memory = judged(f"{peak / MIB:.0f} MiB", "≤ 128 MiB", peak <= 128 * MIB)
        delta = 100 * census["deltas"]["storedBytes"] / census["deltas"]["bytes"]
        print(f"\nFour dumps of {versions[0].size / MIB:.0f} MiB: history took {took:.0f} s.")
        print(f"They take {stored(census) / MIB:.0f} MiB, and a delta {delta:.1f} % of its size.")
        print(
            f"Peak memory above the idle {idle / MIB:.0f} MiB: {thinning / MIB:.0f} MiB in the pass,"
        )
        print(f"and {memory} once each version has been read.")
        node.collect()
        forms = {"whole": versions[3], "compressed": versions[2], "delta": versions[0]}
        rates(node, scale, forms, {"delta"})


def long(arguments: argparse.Namespace, scale: Scale, folder: Path) -> None:
    with esker(arguments.esker, folder / "node") as node:
        node.add_bucket()
        # The last two become the current version and a base.
        states = dumps(folder / "dump", scale.long_states + 2, scale.long_bytes)
        versions = [node.put(state) for state in states]
        census = node.thin(["history"])
        check(versions)
        node.collect()
        share = 100 * stored(census) / sum(version.size for version in versions)
        print(f"\n{len(versions)} dumps of {versions[0].size / MIB:.1f} MiB take {share:.1f} %,")
        print(f"as {census['deltas']['count']} deltas of {census['compressed']['count']} bases.")
        measured = {f"version {number}": versions[number - 1] for number in [2, scale.long_states]}
        rates(node, scale, {**measured, "whole": versions[-1]}, set())


def main() -> None:
    parts = {part.__name__: part for part in [sizes, large, long]}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("esker", type=Path, help="a binary built with --profile dist")
    parser.add_argument("--only", choices=parts, nargs="+", default=parts)
    parser.add_argument("--brief", action="store_true", help="small files, to see that it works")
    parser.add_argument("--stride", type=int, default=10, help="commits between two tars")
    parser.add_argument("--scratch", type=Path, default=Path(), help="a folder with 10 GiB free")
    parser.add_argument("--isolated", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if not arguments.isolated:
        unshare = ["unshare", "--map-root-user", "--net"]
        os.execvp("unshare", [*unshare, sys.executable, *sys.argv, "--isolated"])
    run("ip", "link", "set", "lo", "up")
    arguments.esker = arguments.esker.resolve()
    for name in arguments.only:
        with tempfile.TemporaryDirectory(dir=arguments.scratch.resolve()) as folder:
            parts[name](arguments, BRIEF if arguments.brief else FULL, Path(folder))


if __name__ == "__main__":
    main()
