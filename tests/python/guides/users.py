"""An application and a group get one bucket and no other; a key is rotated; refusals are explained."""

import re

from guides import Guide, Machine
from peers import inline_code

PAGE = "guides/users.md"


def key_in(output: str) -> tuple[str, str]:
    access_key, secret_key = (re.findall(rf"{name}=(\S+)", output)[0] for name in ["KEY_ID", "SECRET_ACCESS_KEY"])
    return access_key, secret_key


def curl(key: tuple[str, str], path: str = "photos/cat.txt", options: str = "") -> str:
    signature = f"--aws-sigv4 aws:amz:us-east-1:s3 --user '{':'.join(key)}' -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD'"
    return f"curl -sS {signature} {options} $AWS_ENDPOINT_URL/{path}"


def follow(guide: Guide) -> None:
    admin = guide.machine()
    admin.serve()
    admin.do("aws s3 mb s3://invoices")
    old = key_in(admin.run("user add shop"))
    assert "cat.txt" in admin.run("aws configure", {"ACCESS_KEY": old[0], "SECRET_KEY": old[1]})
    assert "AccessDenied" in admin.do(curl(old, "invoices"))
    assert " invoices\n" in admin.do("aws --profile shop s3 ls")
    group(admin)

    new = key_in(admin.run("key add shop"))
    assert admin.do(curl(old)) == admin.do(curl(new)) == "meow\n"
    link = f"curl -sS '{admin.do('aws --profile shop s3 presign s3://photos/cat.txt').strip()}'"
    assert admin.do(link) == "meow\n"
    admin.run("key disable", {"OLD_KEY": old[0]})
    assert "InvalidAccessKeyId" in admin.do(curl(old))
    assert "InvalidAccessKeyId" in admin.do(link)
    admin.do(inline_code(PAGE, "key enable").replace("OLD_KEY", old[0]))
    assert admin.do(curl(old)) == "meow\n"
    admin.run("key remove", {"OLD_KEY": old[0]}, typed="y\n")
    assert "InvalidAccessKeyId" in admin.do(curl(old))
    assert admin.do(curl(new)) == "meow\n"

    assert admin.run("policy explain") == admin.guide.block("may not", "text")
    admin.start("esker trace")
    admin.await_log("tracing 1 gateway")
    admin.do(curl(new, "invoices/1.pdf", "-X PUT -d x"))
    admin.await_log(r"AccessDenied: .*shop.*s3:PutObject")
    admin.do(curl((new[0], "wrong")))
    admin.await_log("SignatureDoesNotMatch")


def group(admin: Machine) -> None:
    admin.run("group attach")
    anna = key_in(admin.run("group add-user"))
    assert admin.do(curl(anna)) == "meow\n"
    assert "<Key>cat.txt</Key>" in admin.do(curl(anna, "photos"))
    assert "AccessDenied" in admin.do(curl(anna, options="-X DELETE"))
    assert "AccessDenied" in admin.do(curl(anna, "invoices"))
    admin.run("user disable")
    assert "AccessDenied" in admin.do(curl(anna))
    admin.do(inline_code(PAGE, "user enable"))
    assert admin.do(curl(anna)) == "meow\n"
