"""From SeaweedFS, which has none of MinIO's extensions, and lists folders in an order of its own."""

import random

from importing import MIB, assert_alike, is_filling, outcome, run_import
from peers import seaweedfs
from relay import Disguise, Relay

with seaweedfs() as source:
    relay = Relay(source)
    source.create("weed", versioning=None)
    source.put("weed", "report", "from before versioning")
    source.set_versioning("weed", "Enabled")
    for key in ["a.b", "a/b", "a0", "report", "two words+é"]:
        for number in range(2):
            source.put("weed", key, f"{key} {number}", {"content-type": "text/plain", "x-amz-meta-number": str(number)})
    source.put("weed", "tagged", "x", {"x-amz-tagging": "team=red"})
    source.ok("DELETE", "/weed/a0")
    source.upload("weed", "parts", {1: random.Random(1).randbytes(5 * MIB), 2: b"end"})

    assert "MinIO" not in run_import("check", Relay(source, Disguise).store, "weed").output
    run_import("copy", relay.store, "")
    relay.reads.clear()
    assert outcome("copy", relay.store, "weed")["changed"] == 0 and relay.reads == [], relay.reads
    source.put("weed", "a0", "back again")
    run_import("finish", relay.store, "weed")
    assert not is_filling("weed") and relay.writes == []
    # It answers 404 for a delete marker, where S3 has 405.
    assert_alike(source, "weed", ignored=("status",))
print("ok")
