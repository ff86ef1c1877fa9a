"""The README's commands for clients, as it prints them. Takes an access key, its secret key, the binary, and optionally `aws`."""

import os
import pathlib
import re
import subprocess
import sys
import tempfile

from common import client

os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"], os.environ["BINARY"] = sys.argv[1:4]
os.environ["PATH"] = os.path.dirname(sys.argv[4] if sys.argv[4:] else sys.executable) + os.pathsep + os.environ["PATH"]
README = (pathlib.Path(__file__).parents[2] / "README.md").read_text(encoding="utf-8")
s3 = client()


def commands(section: str) -> list[str]:
    """The lines of a section that a reader runs against the server."""
    text = README.split(f"\n## {section}\n")[1].split("\n## ")[0]
    return re.findall(r"^(?:aws|echo|sleep|esker undo) .*", text, re.M)


def version_id(word: re.Match[str]) -> str:
    """What a reader puts in place of ID or MARKER: the oldest version, or the newest delete marker."""
    listed = s3.list_object_versions(Bucket="photos")
    return (listed["Versions"][-1] if word[0] == "ID" else listed["DeleteMarkers"][0])["VersionId"]


def current() -> bytes:
    return s3.get_object(Bucket="photos", Key="cat.txt")["Body"].read()


subprocess.run("\n".join(["set -e", 'esker() { "$BINARY" "$@" --yes; }', *commands("Start")]), shell=True, check=True)
assert current() == b"one\n"
with tempfile.TemporaryDirectory() as folder:
    for command in commands("Versions"):
        subprocess.run(re.sub(r"\b(ID|MARKER)\b", version_id, command), shell=True, check=True, cwd=folder)
    assert pathlib.Path(folder, "old.txt").read_text() == "one\n"
assert current() == b"one\n"
assert len(s3.list_object_versions(Bucket="photos")["Versions"]) == 4
print("ok")
