"""Each call of IAM and STS that Esker has knows all parameters in botocore's model: it heeds them, or says why it can't. So a
parameter that a new botocore adds is noticed here."""

# access 50

import urllib.error
import urllib.parse
import urllib.request

import boto3
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest

# Esker names the first parameter that it does not know, in the order of their bytes. This one also keeps the call from running.
LAST = "zzz"


def refusal(client, operation):
    """The reply to a call with all its parameters, and one more."""
    model = client.meta.service_model
    shape = model.operation_model(operation).input_shape
    form = dict.fromkeys([*(shape.members if shape else []), LAST], "") | {"Action": operation, "Version": model.api_version}
    request = AWSRequest("POST", client.meta.endpoint_url + "/", {"Content-Type": "application/x-www-form-urlencoded"},
                         urllib.parse.urlencode(form).encode())
    SigV4Auth(CREDENTIALS, model.service_name, "us-east-1").add_auth(request)
    try:
        urllib.request.urlopen(urllib.request.Request(request.url, request.data, dict(request.headers)), timeout=30)
    except urllib.error.HTTPError as error:
        return error.read().decode()
    raise AssertionError(f"{operation} takes an unknown parameter")


CREDENTIALS = boto3.Session().get_credentials()
clients = [boto3.client(service) for service in ("iam", "sts")]
replies = [refusal(client, operation) for client in clients for operation in client.meta.service_model.operation_names]
offered = [reply for reply in replies if "<Code>InvalidAction</Code>" not in reply]
wrong = [reply for reply in offered if f"has no parameter {LAST} " not in reply]
assert len(offered) > 90 and not wrong, "\n".join(wrong)
print("ok")
