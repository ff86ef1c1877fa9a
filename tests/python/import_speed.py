"""Measures `esker import copy` from MinIO: its speed against rclone's, and a node's memory (import 33).

This is a benchmark, which no test runs. It starts its own servers on loopback, and needs minio and rclone on the PATH.
"""

import argparse
import http.client
import json
import os
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import chdir, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

from peers import environment, minio
from stores import Store

MIB = 1 << 20
NODE_KEYS = ("benchmark", "benchmark-secret")
SMALL_BYTES = 4096
PART_BYTES = 16 * MIB
TINY_BYTES = 16
VERSIONS_PER_KEY = 10
# ext4 allows 65,000 links to a file.
LINKS_MAX = 50_000
# As many as an import has in flight.
WRITERS = 16
SAMPLE_SECONDS = 0.05
PROGRESS_SECONDS = 0.5


@dataclass(frozen=True)
class Node:
    store: Store
    binary: Path
    pid: int

    def mebibytes(self, field: str) -> float:
        status = Path(f"/proc/{self.pid}/status").read_text()
        return int(status.split(f"\n{field}:")[1].split()[0]) / 1024

    def imported(self) -> int:
        """How many versions its running import has changed; 0 without one."""
        jobs = json.loads(self.store.ok("GET", "/_esker/Jobs?action=list&ended=false").body)["jobs"]
        return sum(job["changed"] for job in jobs if job["kind"] == "import-copy")


@contextmanager
def fresh_node(binary: Path, parent: Path) -> Iterator[Node]:
    """An empty node with the default settings."""
    keys = {"ESKER_ROOT_ACCESS_KEY": NODE_KEYS[0], "ESKER_ROOT_SECRET_KEY": NODE_KEYS[1]}
    with tempfile.TemporaryDirectory(dir=parent) as folder:
        command = [str(binary), "server", "--data-dir", folder, "--log", "error"]
        command += ["--address", "127.0.0.1:0", "--console-address", "127.0.0.1:0"]
        with subprocess.Popen(command, env=environment(keys), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True) as server:
            try:
                url = ""
                for line in server.stdout or []:
                    if line.startswith("S3 listening on "):
                        url = line.split()[3]
                    elif line == "Ready\n":
                        break
                else:
                    raise SystemExit("the node did not start; see its error above")
                yield Node(Store(url, *NODE_KEYS), binary, server.pid)
            finally:
                server.kill()


def key_names(count: int, per_folder: int) -> list[str]:
    return [f"{number // per_folder:07}/{number:09}" for number in range(count)]


def fill_by_cloning(source: Store, bucket: str, keys: list[str], bodies: list[bytes]) -> None:
    """Gives each key these versions. Only the first key is written through S3, which would take hours for a million.

    MinIO keeps small versions inside the key's xl.meta, which does not name the key.
    """
    source.create(bucket)
    for body in bodies:
        source.put(bucket, keys[0], body)
    folder = Path("minio-data", bucket)
    original = folder / keys[0] / "xl.meta"
    assert list(original.parent.iterdir()) == [original], "this MinIO does not keep small versions in xl.meta"
    for number, key in enumerate(keys[1:], 1):
        clone = folder / key / "xl.meta"
        clone.parent.mkdir(parents=True)
        if number % LINKS_MAX:
            clone.hardlink_to(original)
        else:
            clone.write_bytes(original.read_bytes())
            original = clone


def timed(command: list[str], variables: Mapping[str, str]) -> tuple[float, str]:
    """A command's seconds and output. Unlike `peers.run`, it may take any time."""
    began = time.monotonic()
    done = subprocess.run(command, env=environment(variables), stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{command} exited with {done.returncode}\n{done.stdout}{done.stderr}"
    return time.monotonic() - began, done.stdout


def esker_copy(source: Store, node: Node, bucket: str, changes: int) -> float:
    """The seconds of a pass, which must make so many changes."""
    variables = {
        "AWS_ENDPOINT_URL": node.store.url,
        "AWS_ACCESS_KEY_ID": node.store.access_key,
        "AWS_SECRET_ACCESS_KEY": node.store.secret_key,
        "ESKER_SOURCE_ACCESS_KEY": source.access_key,
        "ESKER_SOURCE_SECRET_KEY": source.secret_key,
    }
    seconds, output = timed([str(node.binary), "import", "copy", source.url, bucket, "--json"], variables)
    assert json.loads(output)["buckets"][0]["changed"] == changes, output
    return seconds


def rclone_copy(flags: list[str], source: Store, node: Node, bucket: str, changes: int) -> float:
    """The seconds of a run. The first one's bucket is versioned, like the one that an import creates."""
    if changes:
        node.store.create(bucket)
    variables: dict[str, str] = {}
    for remote, provider, store in [("OLD", "Minio", source), ("NEW", "Other", node.store)]:
        settings = {"TYPE": "s3", "PROVIDER": provider, "ENDPOINT": store.url}
        settings |= {"ACCESS_KEY_ID": store.access_key, "SECRET_ACCESS_KEY": store.secret_key}
        variables |= {f"RCLONE_CONFIG_{remote}_{name}": value for name, value in settings.items()}
    return timed(["rclone", "copy", *flags, f"old:{bucket}", f"new:{bucket}"], variables)[0]


COPIERS: dict[str, Callable[[Store, Node, str, int], float]] = {
    "esker import copy": esker_copy,
    "rclone copy": partial(rclone_copy, []),
    "rclone copy --transfers 16": partial(rclone_copy, ["--transfers", "16"]),
}


def compare(options: argparse.Namespace, source: Store, bucket: str, objects: int, size: int) -> None:
    """Lets the copiers take turns, each time into a fresh node, and prints a table."""
    names = list(COPIERS)
    first: dict[str, list[float]] = {name: [] for name in names}
    again: dict[str, list[float]] = {name: [] for name in names}
    for turn in range(options.rounds):
        # Whoever goes first may find the source's caches cold.
        for name in names[turn % len(names) :] + names[: turn % len(names)]:
            with fresh_node(options.esker, options.node_dir) as node:
                # What the previous turn left unwritten would delay this one's syncs.
                os.sync()
                first[name].append(COPIERS[name](source, node, bucket, objects))
                again[name].append(COPIERS[name](source, node, bucket, 0))
                sizes = [version.size for version in node.store.versions(bucket)]
                assert sizes == [size] * objects, f"{name} left {len(sizes)} versions with {sum(sizes)} bytes"
    print(f"\n{objects:,} objects of {size:,} bytes, medians of {options.rounds} rounds")
    print(f"{'':28}{'first pass':>11}{'range':>16}{'objects/s':>11}{'MiB/s':>8}{'to import':>11}{'no changes':>12}")
    for name in names:
        seconds, spread = statistics.median(first[name]), f"{min(first[name]):.2f}-{max(first[name]):.2f}"
        ratio = statistics.median(theirs / ours for theirs, ours in zip(first[name], first[names[0]]))
        rates = f"{objects / seconds:11,.1f}{objects * size / MIB / seconds:8.1f}"
        print(f"{name:28}{seconds:9.2f} s{spread:>16}{rates}{ratio:9.2f} x{statistics.median(again[name]):10.2f} s", flush=True)


def speed(options: argparse.Namespace, source: Store) -> None:
    fill_by_cloning(source, "small", key_names(options.small, options.folder_keys), [os.urandom(SMALL_BYTES)])
    compare(options, source, "small", options.small, SMALL_BYTES)
    source.create("large")
    for key in key_names(options.large, options.folder_keys):
        source.upload("large", key, {number + 1: os.urandom(PART_BYTES) for number in range(options.parts)})
    compare(options, source, "large", options.large, options.parts * PART_BYTES)


def watch(title: str, node: Node, versions: int, work: Callable[[], object], progress: Callable[[], int] | None = None) -> float:
    """Prints the node's anonymous memory while `work` runs, with `progress` also at each tenth of the versions. Returns its peak."""
    peak = node.mebibytes("RssAnon")
    print(f"\n{title}\n  before: {peak:.0f} MiB", flush=True)
    began = asked = time.monotonic()
    tenths, last_done, last_time = 0, 0, began
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(work)
        while not running.done():
            # sleep: the interval between samples
            time.sleep(SAMPLE_SECONDS)
            memory, now = node.mebibytes("RssAnon"), time.monotonic()
            peak = max(peak, memory)
            if progress and now - asked >= PROGRESS_SECONDS:
                asked, done = now, progress()
                if tenths < done * 10 // versions < 10:
                    rate = (done - last_done) / (now - last_time)
                    print(f"  {done:>9,} versions: {memory:.0f} MiB, peak so far {peak:.0f} MiB, {rate:,.0f} versions/s", flush=True)
                    tenths, last_done, last_time = done * 10 // versions, done, now
        running.result()
    seconds = time.monotonic() - began
    print(f"  after: {node.mebibytes('RssAnon'):.0f} MiB, peak {peak:.0f} MiB; {seconds:.1f} s, {versions / seconds:,.0f} versions/s")
    # The kernel misses no spike, but it keeps only this sum.
    print(f"  peak since the node's start, with mapped files: {node.mebibytes('VmHWM'):.0f} MiB", flush=True)
    return peak


def watch_puts(node: Node, keys: list[str], bodies: list[bytes]) -> float:
    """Writes the same versions as a client would. The requests are unsigned, since signing in Python would halve their rate."""
    node.store.create("history")
    node.store.ok("DELETE", "/history?publicAccessBlock")
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::history/*"}
    node.store.ok("PUT", "/history?policy", json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
    written = [0] * WRITERS

    def write(writer: int) -> None:
        connection = http.client.HTTPConnection(urlsplit(node.store.url).netloc)
        for key in keys[writer::WRITERS]:
            for body in bodies:
                connection.request("PUT", f"/history/{key}", body)
                reply = connection.getresponse()
                text = reply.read()
                assert reply.status == 200, text
                written[writer] += 1
        connection.close()

    def write_all() -> None:
        with ThreadPoolExecutor(WRITERS) as pool:
            list(pool.map(write, range(WRITERS)))

    return watch(f"The same versions by PUT, {WRITERS} clients", node, len(keys) * len(bodies), write_all, lambda: sum(written))


def memory(options: argparse.Namespace, source: Store) -> None:
    """Any writes fill the index's caches, so a second node that gets the same versions by PUT shows what the import itself adds."""
    keys = key_names(-(-options.versions // VERSIONS_PER_KEY), options.folder_keys)
    bodies = [os.urandom(TINY_BYTES) for _ in range(VERSIONS_PER_KEY)]
    versions = len(keys) * len(bodies)
    fill_by_cloning(source, "history", keys, bodies)
    with fresh_node(options.esker, options.node_dir) as node:
        idle = node.mebibytes("RssAnon")
        copy = partial(esker_copy, source, node, "history")
        peak = watch(f"First pass, {versions:,} versions of {len(keys):,} keys", node, versions, partial(copy, versions), node.imported)
        watch("Pass without changes", node, versions, partial(copy, 0))
    with fresh_node(options.esker, options.node_dir) as node:
        by_put = watch_puts(node, keys, bodies)
    print(f"\nThe first pass's peak: {peak:.0f} MiB, {peak - idle:+.0f} against the idle node, {peak - by_put:+.0f} against that of PUTs")


def positive(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"{text!r} is not a whole number above 0")
    return int(text)


def existing(text: str) -> Path:
    if not Path(text).exists():
        raise argparse.ArgumentTypeError(f"{text!r} does not exist")
    return Path(text).resolve()


def parse_options() -> argparse.Namespace:
    shared = argparse.ArgumentParser(add_help=False)
    shared.add_argument("esker", type=existing, help="the binary to measure")
    shared.add_argument("--source-dir", type=existing, default="/dev/shm", help="where MinIO's data goes (%(default)s)")
    shared.add_argument("--node-dir", type=existing, default=tempfile.gettempdir(), help="where the nodes' data goes (%(default)s)")
    shared.add_argument("--folder-keys", type=positive, default=1000, help="keys in each folder of the source (%(default)s)")
    parser = argparse.ArgumentParser(description=__doc__)
    modes = parser.add_subparsers(required=True, dest="mode")
    mode = modes.add_parser("speed", parents=[shared], help="in turns with rclone")
    mode.add_argument("--small", type=positive, default=20_000, help="objects of 4 KiB (%(default)s)")
    mode.add_argument("--large", type=positive, default=8, help="multipart objects (%(default)s)")
    mode.add_argument("--parts", type=positive, default=16, help="parts of 16 MiB in each of those (%(default)s)")
    mode.add_argument("--rounds", type=positive, default=3, help="turns of each copier (%(default)s)")
    mode.set_defaults(measure=speed)
    mode = modes.add_parser("memory", parents=[shared], help="against a node that gets the same versions by PUT")
    mode.add_argument("--versions", type=positive, default=1_000_000, help="ten for each key (%(default)s)")
    mode.set_defaults(measure=memory)
    return parser.parse_args()


def main() -> None:
    options = parse_options()
    with tempfile.TemporaryDirectory(dir=options.source_dir) as folder, chdir(folder), minio() as source:
        options.measure(options, source)


if __name__ == "__main__":
    main()
