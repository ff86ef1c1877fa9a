"""Replication from a cluster to MinIO while both are killed. The test that runs this kills Esker's nodes when asked."""

import random
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPException
from itertools import count
from threading import Event

from importing import MIB, esker
from peers import minio, own_port
from replicating import add_target, assert_equal, jobs, put_rules, rule, settle
from stores import eventually, path_of

KEYS = [f"key-{number}" for number in range(40)]
stop = Event()
acknowledged: set[tuple[str, str]] = set()


def ask(request: str) -> None:
    print(request, flush=True)
    input()


def write(seed: int) -> None:
    chance = random.Random(seed)
    for number in count():
        # sleep: paces the writer, whose backlog has to fit the test's time
        if stop.wait(0.05):
            return
        key = chance.choice(KEYS)
        body = chance.randbytes(2 * MIB if number % 100 == 50 else chance.choice([10, 30_000]))
        try:
            if chance.random() < 0.15:
                esker.send("DELETE", path_of("busy", key))
            elif (reply := esker.send("PUT", path_of("busy", key), body, {"content-type": "text/plain"})).status == 200:
                acknowledged.add((key, reply.headers["etag"].strip('"')))
        except (ConnectionError, HTTPException):
            # The node that this client uses was killed.
            pass


def await_progress() -> None:
    before = eventually("the job is listed", lambda: jobs("busy"))[0]["changed"]
    eventually("objects are sent", lambda: any(job["changed"] > before + 30 for job in jobs("busy")))


with own_port() as port, ThreadPoolExecutor() as pool:
    try:
        with minio(port=port) as far:
            esker.create("busy")
            far.create("copy")
            put_rules("busy", add_target("far", far), rule("copy"))
            writers = [pool.submit(write, seed) for seed in range(3)]
            await_progress()
        for victim in ["the job's node", "the leader"]:
            eventually("the failure is reported", lambda: any(job["reason"] for job in jobs("busy")))
            with minio(port=port):
                await_progress()
                ask(f"kill {victim}")
                ask("start it again")
                await_progress()
    finally:
        stop.set()
    for writer in writers:
        writer.result()
    with minio(port=port):
        (settled,) = settle("busy")
        assert settled["failed"] == 0, settled
        assert_equal("busy", far, "copy")
        missing = acknowledged - {(version.key, version.etag) for version in far.versions("copy")}
        assert len(acknowledged) > 100 and not missing, (len(acknowledged), missing)
print("ok")
