"""Measures small PUTs on clusters whose nodes all have the same, capped processor time.

Each cluster is measured with one Raft group, and then with two for each node. Every node gets the
same number of connections, since that decides how many writes share a message and a sync. Run it
as root, since the cap is a control group:

    python3 benches/groups.py target/release/esker
"""

import argparse
import json
import os
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple

BUCKETS = 48
PERIOD_MICROS = 10_000
QUOTA_MICROS = 1_000
FIRST_PORT = 21_000
ACCESS_KEY, SECRET_KEY = "benchmark", "benchmark-secret"
ENVIRONMENT = {
    "PATH": os.environ["PATH"],
    "AWS_ENDPOINT_URL": f"http://127.0.0.1:{FIRST_PORT}",
    "AWS_ACCESS_KEY_ID": ACCESS_KEY,
    "AWS_SECRET_ACCESS_KEY": SECRET_KEY,
    "ESKER_ROOT_ACCESS_KEY": ACCESS_KEY,
    "ESKER_ROOT_SECRET_KEY": SECRET_KEY,
    "ESKER_CLUSTER_SECRET": "the secret of the benchmark",
}


class Load(NamedTuple):
    connections: int
    seconds: int


def address(node: int, listener: int) -> str:
    return f"127.0.0.1:{FIRST_PORT + 3 * node + listener}"


def endpoint(node: int) -> str:
    return f"http://{address(node, 0)}"


def run(*command: str) -> str:
    done = subprocess.run(command, env=ENVIRONMENT, check=True, stdout=subprocess.PIPE, text=True)
    return done.stdout


@contextmanager
def started(command: list[str], log: Path) -> Iterator[subprocess.Popen[bytes]]:
    with log.open("w") as output:
        process = subprocess.Popen(command, env=ENVIRONMENT, stdout=output, stderr=output)
        try:
            yield process
        finally:
            process.kill()
            process.wait()


@contextmanager
def capped(pid: int) -> Iterator[None]:
    """Limits a process to a tenth of a core, with either version of control groups."""
    root = Path("/sys/fs/cgroup")
    is_unified = (root / "cgroup.controllers").exists()
    group = (root if is_unified else root / "cpu") / f"esker-bench-{pid}"
    group.mkdir()
    try:
        if is_unified:
            (group / "cpu.max").write_text(f"{QUOTA_MICROS} {PERIOD_MICROS}")
        else:
            (group / "cpu.cfs_period_us").write_text(str(PERIOD_MICROS))
            (group / "cpu.cfs_quota_us").write_text(str(QUOTA_MICROS))
        (group / "cgroup.procs").write_text(str(pid))
        yield
    finally:
        for member in (group / "cgroup.procs").read_text().split():
            (group.parent / "cgroup.procs").write_text(member)
        group.rmdir()


def await_settled(esker: str, nodes: int) -> None:
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        command = [esker, "admin", "status", "--json", "--endpoint", address(0, 2)]
        told = subprocess.run(command, env=ENVIRONMENT, check=False, capture_output=True)
        status = json.loads(told.stdout) if told.returncode == 0 else {}
        if status.get("healthy") and len(status["nodes"]) == nodes:
            return
        time.sleep(0.5)
    raise SystemExit(f"the cluster of {nodes} nodes did not become healthy")


def measure(esker: str, pids: list[int], folder: Path, prefix: str, load: Load) -> str:
    """Loads new buckets, each through the next node, and returns the PUTs a second."""
    buckets = [f"{prefix}-{number}" for number in range(BUCKETS)]
    connections = max(1, load.connections * len(pids) // BUCKETS)
    for bucket in buckets:
        signed = ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{ACCESS_KEY}:{SECRET_KEY}"]
        unsigned_body = ["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
        run("curl", "-fsS", "-X", "PUT", *signed, *unsigned_body, f"{endpoint(0)}/{bucket}")
    with ExitStack() as stack:
        for pid in pids:
            stack.enter_context(capped(pid))
        clients = []
        for number, bucket in enumerate(buckets):
            command = [esker, "bench", "put", "--bucket", bucket, "--size", "1KiB", "--keep"]
            command += ["--endpoint", endpoint(number % len(pids)), "--threads", "1"]
            command += ["--concurrency", str(connections), "--warm-up", "8s"]
            command += ["--duration", f"{load.seconds}s", "--json", str(folder / f"{bucket}.json")]
            clients.append(stack.enter_context(started(command, folder / f"{bucket}.log")))
        failed = sum(client.wait() != 0 for client in clients)
    rate = 0.0
    for bucket in buckets:
        end = json.loads((folder / f"{bucket}.json").read_text().splitlines()[-1])
        rate += end["kinds"]["put"]["done"] / end["elapsed_us"] * 1e6
    return f"{rate:.0f}" + (f" ({failed} clients had failures)" if failed else "")


def row(esker: str, nodes: int, load: Load) -> str:
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=".")))
        peers = ",".join(address(node, 2) for node in range(nodes))
        pids = []
        for node in range(nodes):
            command = [esker, "server", "--data-dir", str(folder / str(node)), "--peers", peers]
            command += ["--address", address(node, 0), "--console-address", address(node, 1)]
            command += ["--cluster-address", address(node, 2), "--host", f"host-{node}"]
            command += ["--voters", "3", "--erasure", "off"]
            pids.append(stack.enter_context(started(command, folder / f"{node}.log")).pid)
        await_settled(esker, nodes)
        one = measure(esker, pids, folder, "one", load)
        count = str(2 * nodes)
        run(esker, "admin", "cluster", "set", "--groups", count)
        await_settled(esker, nodes)
        return f"| {nodes} | {one} | {measure(esker, pids, folder, 'many', load)} |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("esker", help="a release binary")
    parser.add_argument("--nodes", type=int, nargs="+", default=[3, 6, 12])
    parser.add_argument("--seconds", type=int, default=20)
    parser.add_argument("--connections", type=int, default=64, help="for each node")
    arguments = parser.parse_args()
    load = Load(arguments.connections, arguments.seconds)
    print("| nodes | PUTs/s, one group | PUTs/s, two groups a node |\n|---:|---:|---:|")
    for nodes in arguments.nodes:
        print(row(arguments.esker, nodes, load), flush=True)


if __name__ == "__main__":
    main()
