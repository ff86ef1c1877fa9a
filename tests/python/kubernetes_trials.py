"""The Helm chart as docs/kubernetes.md describes it. Runs under kubernetes_cluster.py; takes a trial and its arguments.

Prints one line for each step, with what clients noticed of it.
"""

import base64
import contextlib
import itertools
import json
import os
import random
import re
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import boto3
from botocore.config import Config
from botocore.exceptions import IncompleteReadError, ResponseStreamingError
from common import fails, policy_of
from kubernetes_cluster import (
    MACHINES,
    REPOSITORY,
    STATE,
    VERSION,
    ctr,
    eventually,
    load_image,
    sh,
    write,
)
from peers import inline_code

PAGE = (REPOSITORY / "docs/kubernetes.md").read_text(encoding="utf-8")
IMAGE = "registry.example.com/esker"
INSTALL = "helm install esker deploy/helm/esker"
UPGRADE = "helm upgrade esker deploy/helm/esker --reset-then-reuse-values"
EXEC = "kubectl exec esker-0 -- /usr/bin/esker"
NODES = "--selector app.kubernetes.io/component=node"
# boto3 does not retry a download that has begun.
CUT_SHORT = (IncompleteReadError, ResponseStreamingError)


def block(text: str) -> str:
    """The page's one code block that contains the text."""
    [found] = [code for code in re.findall(r"^```\w+\n(.*?)^```", PAGE, re.MULTILINE | re.DOTALL) if text in code]
    return str(found)


def documented(text: str) -> str:
    """The page's one command that contains the text."""
    [found] = [line for line in block(text).replace("\\\n", "").splitlines() if text in line]
    return found


def mentioned(text: str) -> str:
    """The page's one command within a sentence that contains the text. Those of Esker run in a pod."""
    return re.sub("^esker", EXEC, inline_code("kubernetes.md", text))


def get(what: str) -> Any:
    return json.loads(sh(f"kubectl get {what} --output json"))


def names(what: str) -> set[str]:
    return {item["metadata"]["name"] for item in get(what)["items"]}


def containers() -> set[str]:
    return {pod["status"]["containerStatuses"][0]["containerID"] for pod in get(f"pods {NODES}")["items"]}


def machine_of(pod: str) -> str:
    return str(get(f"pod {pod}")["spec"]["nodeName"])


def secret() -> dict[str, str]:
    return {key: base64.b64decode(value).decode() for key, value in get("secret esker")["data"].items()}


def sign_in() -> None:
    """Points the AWS variables at the Service, with root's keys."""
    keys, address = secret(), get("service esker")["spec"]["clusterIP"]
    eventually("kube-proxy knows a ready pod", lambda: sh(f"echo connected 3<>/dev/tcp/{address}/9000"))
    os.environ.update(
        AWS_ENDPOINT_URL=f"http://{address}:9000",
        AWS_DEFAULT_REGION="us-east-1",
        AWS_ACCESS_KEY_ID=keys["root-access-key"],
        AWS_SECRET_ACCESS_KEY=keys["root-secret-key"],
    )


def client(*keys: str, service: str = "s3") -> Any:
    """A client with boto3's default retries and timeouts."""
    return boto3.Session(*keys).client(service, config=Config(s3={"addressing_style": "path"}))


def status() -> Any:
    printed = sh(f"{EXEC} admin status --json || true")
    assert printed, "esker-0 does not answer"
    return json.loads(printed)


def await_whole(pods: int, nodes_per_pod: int = 1) -> None:
    """Awaits that all pods are up to date and ready, and that all data is where it belongs."""

    def is_rolled_out() -> bool:
        found = get("statefulset esker")
        state = found["status"]
        assert state.get("observedGeneration") == found["metadata"]["generation"], state
        counts = ("replicas", "updatedReplicas", "availableReplicas")
        assert all(state.get(count) == pods for count in counts), state
        return not any("deletionTimestamp" in pod["metadata"] for pod in get(f"pods {NODES}")["items"])

    def is_whole() -> bool:
        found = status()
        states = [node["state"] for node in found["nodes"] if node["state"] != "removed"]
        assert states == ["active"] * pods * nodes_per_pod, states
        assert found["healthy"], found["problems"]
        assert all(found["data"][owed] == 0 for owed in ("moving", "under_replicated", "repairs")), found["data"]
        return is_rolled_out()

    eventually("the pods are rolled out", is_rolled_out)
    eventually("the cluster is whole", is_whole)


def await_record() -> None:
    def is_owned() -> bool:
        owners = get("configmap esker-store")["metadata"].get("ownerReferences", [])
        return [owner["uid"] for owner in owners] == [get("statefulset esker")["metadata"]["uid"]]

    eventually("the store is recorded", is_owned)


def await_log(pod: str, text: str) -> None:
    eventually(f"{pod} logs {text!r}", lambda: text in sh(f"kubectl logs {pod}"))


def refused(command: str, job: str, reason: str) -> None:
    before = containers()
    sh(f"! {command}")
    log = sh(f"kubectl logs job/{job}")
    assert reason in log, log
    assert containers() == before


@contextlib.contextmanager
def step(name: str) -> Iterator[list[str]]:
    begun, notes = time.monotonic(), list[str]()
    yield notes
    print(f"{name}: {time.monotonic() - begun:.0f} s", *notes, sep="; ", flush=True)


class Load:
    """Clients that write and read through the Service, and remember every version that was acknowledged."""

    WRITERS = 3
    # In the index, and a blob on the disks.
    SIZES = (1000, 100_000)

    def __init__(self) -> None:
        sign_in()
        self.s3 = client()
        self.s3.create_bucket(Bucket="load")
        self.seeds = itertools.count()
        self.versions: list[tuple[str, str, int, int]] = []
        self.requests: list[tuple[float, int]] = []

    def call(self, function: Any, **arguments: Any) -> Any:
        begun = time.monotonic()
        response = function(Bucket="load", **arguments)
        self.requests.append((time.monotonic() - begun, response["ResponseMetadata"]["RetryAttempts"]))
        return response

    def put(self, key: str, size: int) -> None:
        seed = next(self.seeds)
        body = random.Random(seed).randbytes(size)
        self.versions.append((key, self.call(self.s3.put_object, Key=key, Body=body)["VersionId"], seed, size))
        assert self.call(self.s3.get_object, Key=key)["Body"].read() == body, f"{key} is stale"

    def verify(self) -> None:
        with step(f"reading all {len(self.versions)} acknowledged versions"):
            sign_in()
            s3 = client()
            for key, version, seed, size in self.versions:
                body = s3.get_object(Bucket="load", Key=key, VersionId=version)["Body"].read()
                assert body == random.Random(seed).randbytes(size), (key, version)

    @contextlib.contextmanager
    def during(self, name: str, excused: tuple[type[Exception], ...] = ()) -> Iterator[None]:
        """A step in which no request may fail."""
        stop, self.requests = threading.Event(), []

        def work(writer: int) -> None:
            for turn in itertools.count():
                with contextlib.suppress(*excused):
                    self.put(f"{writer}/{turn % 5}", self.SIZES[turn % 2])
                if stop.wait(0.3):
                    return

        with step(name) as notes, ThreadPoolExecutor(self.WRITERS) as pool:
            writers = [pool.submit(work, writer) for writer in range(self.WRITERS)]
            try:
                yield
            finally:
                stop.set()
            for writer in writers:
                writer.result()
            retried = sum(retries > 0 for _, retries in self.requests)
            notes.append(f"{len(self.requests)} requests, {retried} retried, slowest {max(self.requests)[0]:.1f} s")


def upgrade(commit: str, binary: str) -> None:
    """From the chart and the binary of a release to ours."""
    sh(f"git -c safe.directory='*' archive {commit} deploy | tar -x -C ~")
    load_image([f"{IMAGE}:released"], binary)
    load_image([f"{IMAGE}:TAG"])
    sh(f"cd; {documented('--create-namespace')} --set image.tag=released")
    await_whole(3)
    load = Load()
    with load.during("a rolling upgrade from the last release"):
        before = containers()
        sh(documented("image.tag=TAG"))
        await_whole(3)
        assert not before & containers()
        sh(documented("admin upgrade finish"))
    await_record()
    sh(documented("helm test"))
    with load.during("deleting the leader's pod"):
        found = status()
        [leader] = [node["address"] for node in found["nodes"] if node["id"] == found["groups"][0]["leader"]]
        sh(f"kubectl delete pod {leader.split('.')[0]}")
        await_whole(3)
    with load.during("killing a node's process", CUT_SHORT):
        victim = get("pod esker-1")["status"]["containerStatuses"][0]["containerID"]
        sh(f"{ctr(machine_of('esker-1'))} tasks kill --signal KILL {victim.removeprefix('containerd://')}")
        eventually("it is restarted", lambda: victim not in containers())
        await_whole(3)
    with load.during("draining two machines"):
        first, second = machine_of("esker-2"), machine_of("esker-1")
        sh(f"kubectl drain {first}")
        assert "disruption budget" in sh(f"! kubectl drain {second} --timeout=15s 2>&1")
        sh(f"kubectl uncordon {first}; kubectl drain {second}; kubectl uncordon {second}")
        await_whole(3)
    load.verify()


def resize() -> None:
    load_image([f"{IMAGE}:{VERSION}"])
    with step("installing three nodes, and helm test"):
        sh(block("--create-namespace"))
        await_whole(3)
    load = Load()
    assert {node["host"] for node in status()["nodes"]} == set(MACHINES)
    assert "3 replicas, 3 voters" in sh(block("esker admin status"))
    refused("helm upgrade esker deploy/helm/esker --set settings.access_log=on", "esker-shrink", "shrinkTo=1")
    refused(f"{UPGRADE} --set nodes=1,shrinkTo=1", "esker-shrink", "nowhere to go")
    with load.during("shrinking to one node"):
        sh(f"{mentioned('cluster set')}; {mentioned('upgrade check')}")
        sh(f"{UPGRADE} --set nodes=1,shrinkTo=1")
        await_whole(1)
    with step("stopping and starting with kubectl scale"):
        sh("kubectl scale statefulset esker --replicas 0")
        eventually("the pod is gone", lambda: not names(f"pods {NODES}"))
        sh("kubectl scale statefulset esker --replicas 1; helm test esker")
        await_whole(1)
    with load.during("growing to three nodes again"):
        sh(f"{EXEC} admin cluster set --replicas 3 --voters 3; {UPGRADE} --set nodes=3")
        await_whole(3)
    first = containers()
    with load.during("growing from three nodes to five"):
        sh(documented("nodes=5"))
        await_whole(5)
        load.put("large", 9 << 20)
    refused("helm rollback esker 1", "esker-keep", "shrinkTo=3")
    history = json.loads(sh(mentioned("helm history") + " --output json"))
    [deployed] = [entry["revision"] for entry in history if entry["status"] == "deployed"]
    sh(mentioned("rollback esker").replace("N", str(deployed)))
    with load.during("shrinking from five nodes to three"):
        sh(documented("shrinkTo=3"))
        await_whole(3)
    eventually("the claims are gone", lambda: names("pvc") == {f"data-esker-{pod}" for pod in range(3)})
    assert containers() == first, "the other pods keep running"
    load.verify()


def single(binary: str) -> None:
    with step("installing one node, and helm test"):
        notes = sh(INSTALL)
        assert "restored an object" in sh("helm test esker --logs")
    keys, load = secret(), Load()
    assert [len(keys[key]) for key in sorted(keys)] == [64, 20, 40]
    exports = "\n".join(re.findall(r"export AWS_\w*ACCESS_KEY.*", notes))
    readme = f"'{sys.executable}' -B tests/python/readme.py $AWS_ACCESS_KEY_ID $AWS_SECRET_ACCESS_KEY '{binary}'"
    sh(f"{exports}\n{readme}")
    load.put("kept", 100_000)
    await_record()
    with step("a backup to a claim"):
        back_up()
    with step("uninstalling and installing again"):
        sh("helm uninstall esker")
        eventually("the release is gone", lambda: not names(f"pods {NODES}") and "esker-store" not in names("cm"))
        assert not names("events --field-selector reason=FailedPreStopHook"), "the pod waited in vain before its stop"
        sh(f"{INSTALL}; helm test esker")
        assert secret() == keys
    load.verify()
    await_record()
    with step("an empty volume does not become a store"):
        sh("kubectl delete pvc data-esker-0 --wait=false; kubectl delete pod esker-0")
        await_log("esker-0", "forbid_new_store is set")


def back_up() -> None:
    iam = client(service="iam")
    iam.create_user(UserName="nightly")
    policy = policy_of({"Effect": "Allow", "Action": "esker:CreateBackup", "Resource": "*"})
    iam.put_user_policy(UserName="nightly", PolicyName="backup", PolicyDocument=policy)
    key = iam.create_access_key(UserName="nightly")["AccessKey"]
    create = documented("generic esker-backup")
    sh(create.replace("…", key["AccessKeyId"], 1).replace("…", key["SecretAccessKey"], 1).replace("…", ""))
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups"}, "spec": spec}
    sh("kubectl create -f -", json.dumps(claim))
    sh(f"{UPGRADE} --values - --set backup.bucket=,backup.endpoint=,backup.claim=backups", block("schedule:"))
    sh(mentioned("create job"))
    eventually("the backup is done", lambda: get("job first")["status"].get("succeeded"))
    assert any((STATE / "volumes" / get("pvc backups")["spec"]["volumeName"] / "esker").iterdir())


def disks() -> None:
    sh(documented("storage.nodePerDisk=true") + ",storage.disks=2,settings.allow_shared_device=true")
    await_whole(3, 2)
    load = Load()

    def erasure() -> Any:
        return json.loads(sh(f"{EXEC} admin erasure status --json"))

    eventually("the store has its code", lambda: erasure()["code"] == "4+2")
    load.put("large", 9 << 20)
    sh(f"{EXEC} admin erasure run")
    eventually("the object is coded", lambda: any(code["bytes"] >= 8 << 20 for code in erasure()["codes"]))
    refused(f"{UPGRADE} --set nodes=1", "esker-shrink", "shrinkTo=1")
    with load.during("replacing a volume"):
        sh(mentioned("delete pvc").replace("data-3", "data-2") + "; kubectl delete pod esker-1")
        eventually("the disk is replaced", lambda: sh(mentioned("disk replace").replace("data-3", "data-2")))
        await_whole(3, 2)
    await_record()
    with load.during("adding index volumes"):
        sh(block("--cascade=orphan"))
        await_whole(3, 3)
        await_record()
    claims = names("pvc")
    with load.during("adding and removing a pod with three volumes"):
        sh(f"{UPGRADE} --set nodes=4")
        await_whole(4, 3)
        sh(documented("shrinkTo=3"))
        await_whole(3, 3)
    eventually("the claims are gone", lambda: names("pvc") == claims)
    load.verify()


def declaration() -> None:
    text, password = block("[users.app]"), "a-secret-of-the-app-0123456789"
    command = documented("--set-file").replace("store.toml", str(write("store.toml", text)))
    sh(documented("generic app-keys").replace("…", password))
    with step("installing three nodes with a declaration"):
        sh(f"{command} --set nodes=3 --wait")
    load = Load()
    app = client("app-key", password)
    app.put_object(Bucket="photos", Key="cat", Body=b"one")
    fails("AccessDenied", app.list_objects_v2, Bucket="load")
    await_whole(3)
    with load.during("a file with a mistake is refused"):
        write("store.toml", text + "[bukets.logs]\n")
        refused(command, "esker-check", "bukets")
    with load.during("a pod restarts with the file that it had"):
        sh("kubectl delete pod esker-0")
        await_whole(3)
    with load.during("a file that the store refuses halts the rollout"):
        write("store.toml", text + 'groups = ["misspelt"]\n')
        sh(command)
        await_log("esker-2", "misspelt")
    with load.during("a rolling upgrade to a changed file"):
        write("store.toml", text + 'keys.second-key.secret = { file = "APP_SECRET" }\n[buckets.logs]\n')
        sh(command)
        await_whole(3)
    with load.during("a pod restarts without the application's Secret"):
        sh("kubectl delete secret app-keys && kubectl delete pod esker-0")
        await_whole(3)
    assert "FailedPreStopHook" not in sh("kubectl get events")
    load.s3.head_bucket(Bucket="logs")
    assert client("second-key", password).get_object(Bucket="photos", Key="cat")["Body"].read() == b"one"
    load.verify()


def new_secret() -> None:
    sh(f"{INSTALL} --set nodes=3")
    await_whole(3)
    load, keys = Load(), secret() | {"cluster-secret": "0123456789abcdef" * 4}
    sh("kubectl create secret generic second " + " ".join(f"--from-literal={key}={keys[key]}" for key in keys))
    for values in ("secret.old=second", "secret.name=second,secret.old=esker", "secret.old="):
        with load.during(f"a rolling upgrade with {values}"):
            sh(f"{UPGRADE} --set {values}")
            await_whole(3)
    with step("uninstalling three nodes"):
        sh("helm uninstall esker")
        eventually("the pods are gone", lambda: not names(f"pods {NODES}"))
    sh(f"{INSTALL} --set nodes=3,secret.name=second")
    await_whole(3)
    load.verify()


def manifests() -> None:
    with step("installing without Helm"):
        sh(block("kubectl apply"))
        await_whole(3)
    load = Load()
    load.put("kept", 100_000)
    with step("all pods are killed, and come back with other addresses"):
        sh(f"kubectl delete pods {NODES} --grace-period=1")
        await_whole(3)
    load.verify()


if __name__ == "__main__":
    os.chdir(REPOSITORY)
    sh("kubectl config set-context --current --namespace esker; kubectl create namespace esker")
    globals()[sys.argv[1]](*sys.argv[2:])
    print("ok")
