"""The example of docs/changes.md, compared with the output that the page shows."""

import json
import os
import sys
from pathlib import Path

from peers import code_blocks, run

PAGE = "changes.md"

Path("bin").mkdir()
Path("bin/esker").symlink_to(os.environ["ESKER_BIN"])
shell = {name: value for name, value in os.environ.items() if name.startswith("AWS_")}
shell["PATH"] = os.pathsep.join([os.path.abspath("bin"), os.path.dirname(sys.executable), os.environ["PATH"]])


def without_marks_and_times(lines: list[str]) -> list[list[str]]:
    return [[position.split("-")[0], *rest] for position, _, *rest in map(str.split, lines)]


(commands,) = code_blocks(PAGE, "sh", "Example")
shown = code_blocks(PAGE, "text", "Example")[0].splitlines()
printed = run(["sh", "-exc", commands], shell).stdout.splitlines()
assert without_marks_and_times(printed[-len(shown) :]) == without_marks_and_times(shown), printed

shown_change = json.loads(code_blocks(PAGE, "json", "HTTP")[0].splitlines()[0])
change = json.loads(run(["sh", "-c", "esker changes photos --json"], shell).stdout.splitlines()[0])
assert list(change) == list(shown_change), change
assert all(change[name] == shown_change[name] for name in ["sequence", "event", "key", "size", "etag"]), change
print("ok")
