"""A temporary server, and the variables and steps of the CI workflow. `clients/fixture.rs` runs the recipe for pytest."""

import json
import re

from guides import Guide
from peers import code_blocks

PAGE = "testing.md"


def follow(guide: Guide) -> None:
    guide.unused -= set(code_blocks(PAGE, "python"))
    laptop = guide.machine()
    laptop.do("export TMPDIR=/srv")
    laptop.start("--temporary")
    store = json.loads(laptop.await_log(r"^\{.*\}")[0])
    laptop.export(AWS_ENDPOINT_URL=store["endpoint"], AWS_DEFAULT_REGION=store["region"])
    laptop.export(AWS_ACCESS_KEY_ID=store["accessKey"], AWS_SECRET_ACCESS_KEY=store["secretKey"])
    assert re.findall(r"\w+$", laptop.do("aws s3 ls"), re.MULTILINE) == ["thumbnails", "uploads"]
    assert laptop.path(store["directory"]).is_dir()
    laptop.stop()
    assert not laptop.path(store["directory"]).exists()

    # The binary stands in for the image.
    runner, workflow = guide.machine(2), guide.block("services:", "yaml")
    runner.export(**dict(re.findall(r"^ +((?:ESKER|AWS)_\w+): (.*)", workflow, re.MULTILINE)))
    runner.launch("esker server")
    wait, use = re.findall(r"- run: (.*)", workflow)
    runner.do(wait)
    runner.do(use)
