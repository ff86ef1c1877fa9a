"""Every operation, member and enum value of botocore's S3 and SQS is classified, and the server does what its class says. So
what a new botocore adds is noticed here, and not by somebody whose request was not done as they asked.

Prints the request id, operation and bucket of each refusal, for comparison with the access log."""

import re
from collections.abc import Iterator
from typing import Any, NamedTuple

from botocore import xform_name
from botocore.exceptions import ClientError
from model_requests import Requests
from model_table import (
    ENUMS,
    OPERATIONS,
    Member,
    check_page,
    element_of,
    is_refused,
    members,
    unclassified,
)

# Handled members whose samples are wrong, or name what this store lacks, with the error which shows that they were evaluated.
EVALUATED = {
    "ContentMD5$": "BadDigest",
    "^CompleteMultipartUpload Checksum(?!Type|CRC64)": "BadDigest",
    "ContinuationToken$": "InvalidArgument",
    "EmailAddress$|AmazonCustomerByEmail$": "UnresolvableGrantByEmailAddress",
    "MFADelete Enabled$": "AccessDenied",
    # It needs a Filter, which the older operation lacks.
    "^PutBucketLifecycle .*NewerNoncurrentVersions$": "InvalidRequest",
}


class Reply(NamedTuple):
    status: int
    code: str = ""
    message: str = ""

    def refuses(self, *names: str) -> bool:
        """Whether it is a refusal with one of these names in its message, which is all that most clients show."""
        return self.status in (400, 501) and any(name.lower() in self.message.lower() for name in names)


def send(client: Any, operation: Any, request: dict[str, Any]) -> Reply:
    try:
        result = getattr(client, xform_name(operation.name))(**request)
    except ClientError as error:
        head, cause = error.response["ResponseMetadata"], error.response["Error"]
        prefix = "sqs:" if operation.service_model.service_name == "sqs" else ""
        name = prefix + operation.name + ("Configuration" if operation.deprecated else "")
        print(head["RequestId"], f'operation="{name}"', f"bucket={request['Bucket']} " if "Bucket" in request else "path=")
        return Reply(head["HTTPStatusCode"], cause["Code"], cause["Message"])
    if "Body" in result:
        result["Body"].read()
    failed = result.get("Errors") or result.get("Failed")
    return Reply(400, failed[0]["Code"], failed[0]["Message"]) if failed else Reply(200)


def fits(reply: Reply, plain: Reply, member: Member, value: str) -> bool:
    kind = ENUMS[member.enum].kinds[value] if value else member.kind
    if kind.startswith("needs "):
        return reply.refuses(kind.split()[1])
    if is_refused(kind):
        # Events are refused by their families.
        name = ":".join(value.split(":")[:2]) or member.name
        return reply.refuses(name, member.path.split(".")[-2] if member.name == "Status" else member.wire_name)
    case = f"{member.operation} {member.path} {value}".strip()
    codes = (code for pattern, code in EVALUATED.items() if member.kind == "handled" and re.search(pattern, case))
    return reply.code == next(codes, plain.code)


def walk(requests: Requests, operation: Any) -> Iterator[str]:
    """Yields whatever the server does otherwise than the tables say."""
    client, entry = requests.clients[operation.service_model.service_name], OPERATIONS[operation.name]
    request = requests.plain(operation)
    # Without a valid signature, only the request's target can tell the log what it was.
    assert send(requests.strangers[operation.service_model.service_name], operation, request).status in (400, 403), operation
    plain = send(client, operation, request)
    if not (plain.refuses(entry.missing) if entry.missing else plain.status == (404 if "404" in entry.harmless else 200)):
        yield f"{operation.name}: {plain}"
    for member in members(operation):
        is_new_leaf = member.path not in request and element_of(member.shape).type_name != "structure"
        for value in member.values or ([""] if is_new_leaf or member.kind != "handled" else []):
            reply = send(client, operation, requests.with_member(operation, member, value))
            if not fits(reply, plain, member, value):
                yield f"{operation.name} {member.path} {value}: {reply}"


def main() -> None:
    requests = Requests()
    models = {service: client.meta.service_model for service, client in requests.clients.items()}
    services = {service: [model.operation_model(name) for name in model.operation_names] for service, model in models.items()}
    operations = services["s3"] + services["sqs"]
    wrong = unclassified(operations)
    assert not wrong, "\n".join(wrong)
    # Configurations are put before they are read, and deleted last.
    operations.sort(key=lambda operation: operation.name.startswith("Delete") - operation.name.startswith("Put"))
    wrong = [fault for operation in operations for fault in walk(requests, operation)]
    assert not wrong, "\n".join(wrong)
    check_page(services)
    print("ok")


main()
