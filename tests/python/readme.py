"""The aws commands of the README, as it prints them. Takes an access key and its secret key."""

import os
import pathlib
import re
import subprocess
import sys
import tempfile

from common import client

os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"] = sys.argv[1:]
os.environ["PATH"] = os.path.dirname(sys.executable) + os.pathsep + os.environ["PATH"]
README = (pathlib.Path(__file__).parents[2] / "README.md").read_text(encoding="utf-8")
s3 = client()


def oldest(word: re.Match[str]) -> str:
    """The version id that a reader puts in place of ID or MARKER."""
    return s3.list_object_versions(Bucket="photos")["Versions" if word[0] == "ID" else "DeleteMarkers"][-1]["VersionId"]


with tempfile.TemporaryDirectory() as folder:
    for command in re.findall(r"^(?:echo \w+ \| )?aws .*cat\.txt.*|^aws s3 mb .*", README, re.M):
        subprocess.run(re.sub(r"\b(ID|MARKER)\b", oldest, command), shell=True, check=True, cwd=folder)
    assert pathlib.Path(folder, "old.txt").read_text() == "one\n"
assert s3.get_object(Bucket="photos", Key="cat.txt")["Body"].read() == b"one\n"
assert len(s3.list_object_versions(Bucket="photos")["Versions"]) == 3
print("ok")
