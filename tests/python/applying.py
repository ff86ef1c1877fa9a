"""What the tests of `esker export` and `esker apply` share."""

import json
import os
import re
import subprocess
from functools import cache
from pathlib import Path

import boto3
from common import CONFIG
from stores import PATIENCE, Store

ESKER = os.environ["ESKER_BIN"]
ROOT = Store.esker()
SECRET = os.environ["S"] = "a-secret-of-the-test"


def environment(store):
    keys = {"AWS_ACCESS_KEY_ID": store.access_key, "AWS_SECRET_ACCESS_KEY": store.secret_key}
    return os.environ | keys | {"AWS_ENDPOINT_URL": store.url}


@cache
def sdk(service, store=ROOT):
    keys = {"aws_access_key_id": store.access_key, "aws_secret_access_key": store.secret_key}
    return boto3.client(service, endpoint_url=store.url, config=CONFIG, **keys)


def esker(line, store=ROOT, code=0, stdin=b""):
    """Standard output and standard error, of which neither may show a secret."""
    command = [ESKER, *line.split()]
    done = subprocess.run(command, env=environment(store), input=stdin, capture_output=True, timeout=5 * PATIENCE, check=False)
    out, err = done.stdout.decode(), done.stderr.decode()
    assert done.returncode == code and SECRET not in out + err, f"{line}: {done.returncode}\n{out}{err}"
    return out, err


def apply(toml, flags="--yes", store=ROOT, code=0):
    """All that it prints. After a success, nothing may be left to do."""
    Path("store.toml").write_text(toml)
    printed = "".join(esker(f"apply store.toml {flags}", store, code))
    if code == 0:
        assert json.loads(esker(f"apply store.toml --json {flags.replace('--yes', '--check')}", store)[0])["changes"] == []
    return printed


def export(store=ROOT):
    return esker("export", store)[0]


def commits_nothing(action, store=ROOT):
    """The server also commits on its own now and then, so one quiet turn is the proof."""

    def index():
        return re.search(rb'"applied_?[iI]ndex": ?(\d+)', store.ok("GET", "/_esker/Status").body)[1]

    for _ in range(10):
        before = index()
        action()
        if index() == before:
            return
    raise AssertionError("every turn has committed something")
