"""A session that began on one node of three goes on at another, and reaches every node's metrics and operators' actions."""

import re
import sys
import time

from console_client import Client

session, deadline = Client(f"http://{sys.argv[1]}"), time.monotonic() + 60
# The nodes of a new cluster get the key that seals sessions a moment after they are ready.
while session.sign_in().status == 503:
    assert time.monotonic() < deadline
session.origin = f"http://{sys.argv[2]}"
while (page := session.get("/ui/cluster")).status == 503:
    assert time.monotonic() < deadline
nodes = re.findall("do=drain&amp;target=([0-9a-f]+)", page.data.decode())
assert len(nodes) == 3, page.data
for node in nodes:
    while b"Free on disks" not in (page := session.get(f"/ui/metrics?node={node}")).data:
        assert time.monotonic() < deadline, page.data
assert b"Not found" in session.get("/ui/metrics?node=1").data
drain = session.post(f"/ui/cluster?do=drain&target={nodes[0]}")
assert drain.status == 400 and re.search(b"data-failure>[^<]*replicas", drain.data), drain.data

# Signing out at one node ends the session at the other, and leaves the key's other sessions alone.
other = Client(session.origin)
other.sign_in()
assert session.post("/ui/sign-out").headers["location"] == "/ui/sign-in"
assert session.get("/ui/").status == 303
session.origin = f"http://{sys.argv[1]}"
while session.get("/ui/").status != 303:
    assert time.monotonic() < deadline
assert other.get("/ui/").status == 200
print("ok")
