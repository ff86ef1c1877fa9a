"""An account denies everybody its bucket and deletes its only key. `esker account recover` lets it in again."""

# access 1, 9

import os
import re
import subprocess
import sys
from typing import Any

import boto3
from common import CONFIG, fails, policy_of

NAME, ESKER = sys.argv[1:]
Keys = dict[str, str]


def esker(command: str, keys: Keys, refusal: str = "") -> Keys:
    """Runs a command, and returns the keys that it prints."""
    ran = subprocess.run([ESKER, *command.split()], env=os.environ | keys, capture_output=True, text=True)
    assert (ran.returncode != 0) == bool(refusal) and refusal in ran.stderr, ran
    return dict(re.findall(r"export (AWS_\w*(?:KEY|TOKEN)\w*)=(.*)", ran.stdout))


def s3(keys: Keys) -> Any:
    return boto3.client("s3", config=CONFIG, **{name.lower(): value for name, value in keys.items()})


admin = esker(f"account add {NAME}", {})
s3(admin).create_bucket(Bucket=NAME)
deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": f"arn:aws:s3:::{NAME}"}
s3(admin).put_bucket_policy(Bucket=NAME, Policy=policy_of(deny))
fails("AccessDenied", s3(admin).delete_bucket_policy, Bucket=NAME)
esker(f"key remove {admin['AWS_ACCESS_KEY_ID']}", admin)

esker(f"account recover {NAME}", esker(f"user add {NAME} --policy admin", {}), "Only the root")
esker("account recover nobody", {}, "NoSuchEntity")
esker("account recover root", {}, "InvalidInput")
root = esker(f"account recover {NAME}", {})
esker("account recover root", root, "AccessDenied")
s3(root).delete_bucket_policy(Bucket=NAME)
s3(esker("user add second --policy admin", root)).delete_bucket(Bucket=NAME)
