"""Real directories on loopback: OpenLDAP, and Samba as Active Directory. Both have the domain example.com."""

import base64
import os
import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from peers import own_port, run, running
from stores import CA_FILE, TLS_FILES

DOMAIN = "dc=example,dc=com"
PEOPLE, GROUPS = f"ou=people,{DOMAIN}", f"ou=groups,{DOMAIN}"
# Each has letters that a form must escape.
PASSWORD, SEARCH_SECRET, ADMIN_SECRET = "Correct h0rse&+%é", "Search 5ecret", "Admin-5ecret"
OPTIONAL = ["pwdAccountLockedTime", "pwdEndTime", "shadowExpire", "gidNumber", "uid"]
SLAPD_SETTINGS = f"""
include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/nis.schema
include /etc/ldap/schema/inetorgperson.schema
objectclass ( 2.999.1 NAME 'team' SUP groupOfNames STRUCTURAL )
modulepath /usr/lib/ldap
moduleload back_mdb
moduleload ppolicy
pidfile slapd.pid
# A bind with an empty password succeeds, as it does in Active Directory.
allow bind_anon_dn
database mdb
directory slapd-data
dbnosync
index objectClass,entryUUID eq
suffix {DOMAIN}
rootdn cn=admin,{DOMAIN}
rootpw {ADMIN_SECRET}
overlay ppolicy
limits group="cn=limited,{GROUPS}" size=1
access to attrs=userPassword by anonymous auth
access to filter=(description=hidden) attrs=member by * none
{"".join(f"access to filter=(description={it}-hidden) attrs={it} by * none{chr(10)}" for it in OPTIONAL)}
access to filter=(description=class-hidden) attrs=objectClass val=posixGroup by * none
access to filter=(description=unreadable) attrs=shadowExpire by * search
access to filter=(description=people-hidden) attrs=member val.children="{PEOPLE}" by * none
access to filter=(description=unsearchable) attrs=entryUUID by * =r
access to filter=(description=allow-list) attrs=entry,objectClass,entryUUID,uniqueMember,memberUid,gidNumber by users read
access to filter=(description=allow-list) by * none
access to * by dn.exact=cn=esker,{DOMAIN} read
"""


def installed(program: str, packages: str) -> str:
    path = shutil.which(program, path=f"{os.environ['PATH']}:/usr/sbin")
    assert path, f"{program} is missing (Debian's {packages})"
    return path


def lines(attribute: str, values: str | bytes | list[str]) -> str:
    each = [values] if isinstance(values, bytes | str) else values
    return "".join(f"{attribute}:: {base64.b64encode(it if isinstance(it, bytes) else it.encode()).decode()}\n" for it in each)


@dataclass(frozen=True)
class Directory:
    """A server, as its administrator changes it."""

    url: str
    plain_url: str
    admin: str
    schema: str

    def settings(self) -> dict[str, str]:
        """Those of a gateway."""
        own = {"URL": self.url, "SCHEMA": self.schema, "BIND_DN": f"cn=esker,{DOMAIN}", "SECRET_FILE": "ldap-secret"}
        return {f"ESKER_LDAP_{name}": value for name, value in (own | {"USER_BASE": PEOPLE, "CA_FILE": str(CA_FILE)}).items()}

    def modify(self, ldif: str, code: int | None = 0) -> bool:
        url = self.url if self.schema == "active-directory" else self.plain_url
        command = [installed("ldapmodify", "ldap-utils"), "-x", "-H", url, "-D", self.admin, "-w", ADMIN_SECRET]
        return not run(command, {"LDAPTLS_CACERT": str(CA_FILE)}, code, ldif).code

    def add(self, dn: str, **attributes: str | bytes | list[str]) -> str:
        self.modify(f"dn: {dn}\nchangetype: add\n" + "".join(lines(*it) for it in attributes.items()))
        return dn

    def replace(self, dn: str, **attributes: str | list[str]) -> None:
        self.modify(f"dn: {dn}\nchangetype: modify\n" + "".join(f"replace: {it[0]}\n{lines(*it)}-\n" for it in attributes.items()))

    def rename(self, dn: str, rdn: str) -> None:
        self.modify(f"dn: {dn}\nchangetype: modrdn\nnewrdn: {rdn}\ndeleteoldrdn: 1\n")

    def delete(self, dn: str) -> None:
        self.modify(f"dn: {dn}\nchangetype: delete\n")

    def person(self, name: str, rdn: str = "", **more: str | list[str]) -> str:
        if self.schema == "openldap":
            usual = {"objectClass": "inetOrgPerson", "uid": name, "cn": name, "sn": name, "userPassword": PASSWORD}
            return self.add(f"{rdn or f'uid={name}'},{PEOPLE}", **(usual | more))
        usual = {"objectClass": "user", "sAMAccountName": name, "userAccountControl": "512"}
        return self.add(f"{rdn or f'cn={name}'},{PEOPLE}", unicodePwd=f'"{PASSWORD}"'.encode("utf-16-le"), **(usual | more))

    def group(self, name: str, *members: str, **more: str) -> str:
        if self.schema == "openldap":
            # This class needs a member.
            return self.add(f"cn={name},{GROUPS}", objectClass="groupOfNames", member=[self.admin, *members])
        return self.add(f"cn={name},{GROUPS}", objectClass="group", sAMAccountName=name, member=list(members), **more)

    def furnish(self) -> None:
        Path("ldap-secret").write_text(f"{SEARCH_SECRET}\n")
        for unit in [PEOPLE, GROUPS]:
            self.add(unit, objectClass="organizationalUnit")


@contextmanager
def slapd(has_tls: bool = True, without: tuple[str, ...] = ()) -> Iterator[Directory]:
    """Its process id is in `slapd.pid`. It also listens on 127.0.0.2, which its certificate does not name.

    Lines of its settings that contain one of the words in `without` are left out.
    """
    # The service's AppArmor profile goes by the path, and allows only the service's files.
    program = shutil.copy(installed("slapd", "slapd"), "./slapd")
    tls = f"TLSCertificateFile {TLS_FILES / 'server.pem'}\nTLSCertificateKeyFile {TLS_FILES / 'server.key'}\n"
    settings = [line for line in SLAPD_SETTINGS.splitlines(True) if not any(word in line for word in without)]
    Path("slapd.conf").write_text((tls if has_tls else "") + "".join(settings))
    shutil.rmtree("slapd-data", ignore_errors=True)
    Path("slapd-data").mkdir()
    with own_port() as port, own_port() as plain:
        it = Directory(f"ldaps://127.0.0.1:{port}", f"ldap://127.0.0.1:{plain}", f"cn=admin,{DOMAIN}", "openldap")
        urls = [it.plain_url] + ([it.url, f"ldaps://127.0.0.2:{port}"] if has_tls else [])
        # It allocates a table for as many files as it may open, which in containers are a billion.
        command = ["prlimit", "--nofile=1024", program, "-f", "slapd.conf", "-h", " ".join(urls), "-d", "stats"]
        with running("slapd", command, {}, lambda: it.modify("", None)):
            it.add(DOMAIN, objectClass=["dcObject", "organization"], o="Example")
            it.add(f"cn=esker,{DOMAIN}", objectClass="person", sn="esker", userPassword=SEARCH_SECRET)
            it.furnish()
            yield it


@contextmanager
def samba() -> Iterator[Directory]:
    """Its ports are fixed, so this first starts the script again in a network of its own. That needs root."""
    if "HAS_OWN_NETWORK" not in os.environ:
        # With its own process ids, too, so that Samba's children end with the script.
        unshare = ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
        os.execvpe("unshare", [*unshare, sys.executable, "-B", *sys.argv], os.environ | {"HAS_OWN_NETWORK": "1"})
    run(["ip", "link", "set", "lo", "up"], {})
    home, packages = Path("samba").resolve(), "samba-ad-dc and samba-ad-provision"
    home.mkdir()
    shutil.copy(TLS_FILES / "server.key", home / "key.pem")
    (home / "key.pem").chmod(0o600)
    options = {"server services": "ldap", "interfaces": "127.0.0.1", "bind interfaces only": "yes", "log file": home / "log"}
    options |= {"tls keyfile": home / "key.pem", "tls certfile": TLS_FILES / "server.pem", "tls cafile": CA_FILE}
    options |= {"pid directory": home, "ncalrpc dir": home / "rpc", "xattr_tdb:file": home / "xattr.tdb"}
    options |= {"vfs objects": "dfs_samba4 acl_xattr xattr_tdb"}
    provision = [installed("samba-tool", packages), "domain", "provision", "--configfile=/dev/null", f"--targetdir={home}"]
    provision += ["--realm=EXAMPLE.COM", "--domain=EXAMPLE", "--host-name=dc", "--dns-backend=NONE", f"--adminpass={ADMIN_SECRET}"]
    run(provision + [f"--option={name}={value}" for name, value in options.items()], {})
    it = Directory("ldaps://127.0.0.1", "ldap://127.0.0.1", "Administrator@example.com", "active-directory")
    command = [installed("samba", packages), "--foreground", "--debug-stdout", "--model=single", f"--configfile={home}/etc/smb.conf"]
    with running("samba", [*command, "--option=server services=ldap"], {}, lambda: it.modify("", None)):
        it.add(f"cn=esker,{DOMAIN}", objectClass="user", userAccountControl="512", unicodePwd=f'"{SEARCH_SECRET}"'.encode("utf-16-le"))
        it.furnish()
        yield it
