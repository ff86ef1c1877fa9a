"""People join and leave a directory's groups during a fault trial (enterprise 10 to 12).

Prints the gateways' settings, then reads a line with their URLs and root's keys, and works until its input ends.
Its argument is the pause between two people, in seconds.
"""

import json
import socket
import sys
from dataclasses import replace
from http.client import HTTPException
from itertools import count, cycle
from pathlib import Path
from select import select
from urllib.parse import urlsplit

from ldap_gateway import FORM, Gateway, Settings, session_in, sign_in_form
from ldap_servers import Directory, slapd
from stores import Headers, Reply, Store, eventually

OBJECT = "/people/object"
# After this long, a client turns to the next gateway.
FROZEN_SECONDS = 2


class Clients:
    """Each request goes to the next gateway."""

    def __init__(self, urls: list[str]) -> None:
        self.urls, self.turns, self.url = urls, cycle(urls), urls[0]
        # A failed trial removes its network, and this address with it. From another address, requests would leave the machine.
        first = urlsplit(urls[0])
        with socket.create_connection((first.hostname, first.port or 80)) as connection:
            self.source = (connection.getsockname()[0], 0)

    def send(self, sender: Store, method: str, target: str, body: str, headers: Headers) -> Reply:
        """The first answer that no fault explains."""

        def attempt() -> Reply | None:
            self.url = next(self.turns)
            gateway = replace(sender, url=self.url, patience=FROZEN_SECONDS, source=self.source)
            try:
                reply = gateway.send(method, target, body, headers)
            except (OSError, HTTPException):
                return None
            return None if reply.status == 503 or b"RequestTimeTooSkewed" in reply.body else reply

        return eventually(f"a gateway answers {method} {target}", attempt)

    def sign_in(self, name: str) -> Reply:
        return self.send(Store(""), "POST", "/", sign_in_form(name), FORM | {"x-forwarded-proto": "https"})

    def read(self, session: Settings) -> Reply:
        keys = Store("", session["AWS_ACCESS_KEY_ID"], session["AWS_SECRET_ACCESS_KEY"])
        reply = self.send(keys, "GET", OBJECT, "", {"x-amz-security-token": session["AWS_SESSION_TOKEN"]})
        assert reply.status in (200, 403), reply
        return reply

    def reads(self, session: Settings) -> bool:
        return self.read(session).status == 200


def visit(directory: Directory, clients: Clients, groups: dict[str, list[str]], name: str, is_denied: bool) -> Settings:
    """A new person signs in, and leaves. Returns her session."""
    dn = directory.person(name)
    for group in list(groups)[: 1 + is_denied]:
        directory.replace(group, member=[*groups[group], dn])
    session = session_in(clients.sign_in(name))
    for _ in clients.urls:
        reply = clients.read(session)
        assert (reply.status == 200) != is_denied, f"{name} at {clients.url}: {reply}"
    # She leaves the group with the Deny last, so that she is never allowed to read.
    for group, members in groups.items():
        directory.replace(group, member=members)
    return session


def main(directory: Directory, pause: float) -> None:
    print(json.dumps(directory.settings() | {"ESKER_LDAP_SECRET_FILE": str(Path("ldap-secret").resolve())}), flush=True)
    access_key, secret_key, *urls = sys.stdin.readline().split()
    root, clients = Store(urls[0], access_key, secret_key), Clients(urls)
    server = Gateway(root, "", "")
    keys = {"AWS_ACCESS_KEY_ID": access_key, "AWS_SECRET_ACCESS_KEY": secret_key}
    deny = {"Effect": "Deny", "Action": "s3:*", "Resource": "*"}
    Path("deny.json").write_text(json.dumps({"Version": "2012-10-17", "Statement": [deny]}))
    bob = directory.person("bob")
    staff, denied = directory.group("staff", bob), directory.group("denied")
    groups = {staff: [bob], denied: [directory.admin]}
    server.run("policy add deny deny.json", 0, **keys)
    for group, policy_name, dn in [("staff", "read-write", staff), ("denied", "deny", denied)]:
        for line in [f"add {group}", f"attach {group} {policy_name}", f"link {group} {dn}"]:
            server.run(f"group {line}", 0, **keys)
    assert [root.send("PUT", target).status for target in ["/people", OBJECT]] == [200, 200]
    stays = session_in(clients.sign_in("bob"))
    print("ready", flush=True)
    left = []
    for number in count():
        left.append(visit(directory, clients, groups, f"person{number}", number % 2 == 1))
        # A refused sign-in suspends her, too. The others are left to the refresh.
        if number % 4:
            assert clients.sign_in(f"person{number}").status == 403, "somebody who has left signs in"
        reply = clients.read(stays)
        assert reply.status == 200, f"a member is refused at {clients.url}: {reply}"
        # A session lasts an hour.
        if number % 100 == 99:
            stays = session_in(clients.sign_in("bob"))
        # sleep: a client thinks between two steps
        if select([sys.stdin], [], [], pause)[0]:
            break
    # Older sessions may have expired.
    eventually("all who left are refused everywhere", lambda: not any(clients.reads(it) for it in left[-200:] for _ in urls))
    assert len(left) >= 4, "too few people for all cases"


with slapd() as started:
    main(started, float(sys.argv[1]))
print("ok")
