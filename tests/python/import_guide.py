"""The commands of docs/import.md, in the page's order, with the profile and the policy that it gives for the source."""

import os
import re
from pathlib import Path

from importing import assert_alike, dated, esker, is_filling, variables
from peers import Mc, code_blocks, minio, run
from stores import Store

PAGE = "import.md"
RULE = "<Rule><ID>old</ID><Status>Enabled</Status><Filter/><Expiration><Days>90</Days></Expiration></Rule>"

with minio() as source:
    source.create("photos")
    for day in range(3):
        source.put("photos", "cat.jpg", f"day {day}", dated(day) | {"x-amz-tagging": f"day={day}"})
    source.ok("PUT", "/photos?lifecycle", f"<LifecycleConfiguration>{RULE}</LifecycleConfiguration>")
    source.ok("PUT", "/logs", headers={"x-amz-bucket-object-lock-enabled": "true"})
    source.put("logs", "today", "a line", {"x-amz-object-lock-legal-hold": "ON"})

    mc = Mc(old=source)
    Path("policy.json").write_text(code_blocks(PAGE, "json", "Prepare")[0])
    mc("admin policy create old importer policy.json")
    for user, policy in [("importer", "importer"), ("app", "readwrite")]:
        mc(f"admin user add old {user} secret-of-{user}")
        mc(f"admin policy attach old {policy} --user {user}")
    (profile,) = code_blocks(PAGE, "ini", "Prepare")
    Path("credentials").write_text(profile.replace("…", "importer", 1).replace("…", "secret-of-importer", 1))

    Path("bin").mkdir()
    Path("bin/esker").symlink_to(os.environ["ESKER_BIN"])
    shell = variables() | {
        "AWS_SHARED_CREDENTIALS_FILE": os.path.abspath("credentials"),
        "MC_CONFIG_DIR": os.path.abspath(".mc"),
        "PATH": os.path.abspath("bin") + os.pathsep + os.environ["PATH"],
    }
    for block in code_blocks(PAGE, "sh"):
        block = block.replace("http://minio.example:9000", source.url)
        assert set(re.findall(r"\w+://\S+", block)) <= {source.url}, block
        run(["sh", "-exc", block], shell)

    for bucket in ["photos", "logs"]:
        assert not is_filling(bucket)
        assert_alike(source, bucket)
    Store(esker.url, "app", "secret-of-app").put("photos", "new.jpg", "with the old keys")
print("ok")
