"""A bucket is mirrored to a second store over HTTPS, and promoted there once the first is destroyed."""

from guides import Guide, Machine
from guides.backup import OBJECTS, VERSIONS
from guides.ransomware import printed_keys, signed
from guides.undo import contents, upload
from peers import inline_code

PAGE = "guides/mirror.md"
NEW_KEY = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"


def start_site(machine: Machine, host: str) -> None:
    """Each has its own CA, key ring and root keys."""
    machine.do(f"""
        openssl req -x509 {NEW_KEY} -subj /CN=ca -keyout ca.key -out own-ca.pem -addext keyUsage=keyCertSign
        openssl req -x509 {NEW_KEY} -subj /CN={host} -CA own-ca.pem -CAkey ca.key -keyout key.pem -out chain.pem \\
            -addext subjectAltName=DNS:{host} -addext basicConstraints=CA:FALSE
        umask 077; esker admin key new 2026 > key-ring""")
    machine.launch("esker server --address 0.0.0.0:9000 --tls-cert chain.pem --tls-key key.pem --key-ring key-ring")
    machine.await_log()
    machine.await_log("SECRET_ACCESS_KEY=")
    machine.export(AWS_ENDPOINT_URL=f"https://{host}:9000", AWS_DEFAULT_REGION="us-east-1", **printed_keys(machine.log()))
    machine.export(AWS_CA_BUNDLE=str(machine.home / "own-ca.pem"))


def follow(guide: Guide) -> None:
    source, standby = guide.machine(), guide.machine(8)
    start_site(source, "s3.example.com")
    start_site(standby, "dr.example.com")
    standby.path("ca.pem").write_text(source.path("own-ca.pem").read_text())
    source.do("esker bucket add photos --versioned")
    upload(source, {"report.txt": "draft"})
    upload(source, OBJECTS)

    keys = printed_keys(source.run("policy add"))
    standby.run("mirror add", {"ACCESS_KEY": keys["AWS_ACCESS_KEY_ID"], "SECRET_KEY": keys["AWS_SECRET_ACCESS_KEY"]})
    app = printed_keys(standby.run("user add app"))
    standby.await_output("esker mirror status", r"following +3 +0 ")
    shown, printed = guide.block("BUCKET", "text").split(), standby.run("mirror status").split()
    # The lag between them varies.
    assert shown[:12] == printed[:12] and shown[-2:] == printed[-2:]
    standby.run("mirror verify")
    write = "echo app | " + signed(app, "aws s3 cp - s3://photos/app.txt")
    assert "AccessDenied" in standby.do(write, 1)
    upload(source, {"later.txt": "later"})
    standby.await_output("esker mirror status", r"following +4 +0 ")
    assert standby.do(VERSIONS) == source.do(VERSIONS)

    source.destroy()
    standby.run("mirror promote", typed="y\n")
    standby.do(inline_code(PAGE, "lifecycle resume"))
    assert "check.txt" in standby.run("echo promoted")
    standby.do(write)
    assert contents(standby) == OBJECTS | {"later.txt": "later", "check.txt": "promoted\n", "app.txt": "app\n"}
    assert "warning" in standby.run("mirror status").lower()
    standby.run("mirror dismiss")
    assert "warning" not in standby.run("mirror status").lower()
