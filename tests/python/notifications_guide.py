"""The examples of docs/notifications.md, compared with the output and the messages that the page shows."""

import json
import os
import sys
from pathlib import Path
from typing import Any

from peers import code_blocks, run, webhook
from stores import Store, eventually

PAGE = "notifications.md"

Path("bin").mkdir()
Path("bin/esker").symlink_to(os.environ["ESKER_BIN"])
shell = {name: value for name, value in os.environ.items() if name.startswith("AWS_")}
shell["PATH"] = os.pathsep.join([os.path.abspath("bin"), os.path.dirname(sys.executable), os.environ["PATH"]])


def assert_alike(shown: Any, sent: Any) -> None:
    """Both have the same members, and the same values except where the page has an ellipsis."""
    if isinstance(shown, dict):
        assert shown.keys() == sent.keys(), (shown, sent)
        for name, value in shown.items():
            assert_alike(value, sent[name])
    elif isinstance(shown, list):
        for pair in zip(shown, sent, strict=True):
            assert_alike(*pair)
    else:
        assert shown == sent or "…" in str(shown), (shown, sent)


(commands,) = code_blocks(PAGE, "sh", "Example with a queue")
(consumer,) = code_blocks(PAGE, "python", "Example with a queue")
# Version 1 of the AWS CLI would call Amazon.
assert "aws sqs" not in commands, commands
run(["sh", "-exc", commands], shell)
printed = run([sys.executable, "-c", consumer], shell).stdout
assert [printed] == code_blocks(PAGE, "text", "Example with a queue"), printed

with webhook() as (url, messages):
    (commands,) = code_blocks(PAGE, "sh", "Example with a webhook")
    assert "https://indexer.example/events" in commands
    run(["sh", "-exc", commands.replace("https://indexer.example/events", url)], shell)
    Store.esker().put("documents", "a report.txt", "hello")
    event, test = map(json.loads, code_blocks(PAGE, "json", "Messages"))
    assert_alike(event, eventually("the event", lambda: next((it for it in messages if "Records" in it), None)))
    assert_alike(test, eventually("the test event", lambda: next((it for it in messages if it.get("Bucket") == "documents"), None)))
print("ok")
